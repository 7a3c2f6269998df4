//! The flags that outlive removed items.
//!
//! Ana deletes the note "The stocktake is on Friday", which an import of her folder had stored. Two weeks later, the trash has let the note
//! go. Her file still has the sentence, and the next import must not store it again. No row has the text any more, so the deletion has
//! left two flags: `Deleted` for the note's ID, and `StatementDeleted` for the sentence's fingerprint. The import asks
//! `rows.has_flag(RemovalFlag::Deleted(id))`, and leaves the note out. Restoring the note from the trash would have cleared both.
//!
//! To learn only whether an item is live, in the trash, deleted or erased, call `TenantRows::fate`.

use super::id::{ErasedId, MemoryId, MessageId, TurnId};
use super::statement::Fingerprint;

/// One fact about something that was removed.
///
/// A flag is stored as a row without a value, whose key is a hash of the variant and its fields, or for `Gone` the item's ID. It
/// therefore holds no text, and it can only be looked up, never listed by kind.
/// Flags stay until their item returns, and every backup has them.
///
/// | Flag | Written by | Read by | From format |
/// |---|---|---|---|
/// | `Gone` | Clears, erasures, removals of turns and evidence, imports, a peer's removals | Imports, hand-offs, forgetting, federation, restores | 1 |
/// | `TitleRemoved` | Clears, erasures, removals of turns, hidden spans | Imports, restores, erasures of one's own session | 1 |
/// | `MessageGone` | Removals of turns, rejected approvals | Hand-offs, imports | 1 |
/// | `Erased` | Erasures, here or at a peer | Everything that brings items back, the feed | 3 |
/// | `Deleted` | Deletions, a peer's notices | Imports of documents and notes, removals of sections, readers of turns, notices to peers | 3 |
/// | `StatementDeleted` | Deletions, a peer's notices, restores | Extraction, the curator, imports of documents and notes, readers of turns, notices to peers | 3 |
/// | `MergeErased` | Erasures | Restores | 3 |
/// | `HasDeletedPassage` | Deletions, imports, restores, a peer's notices | Readers of turns, exports, imports, restores, notices to peers | 4 |
/// | `VersionErased` | Erasures of edits, here or at a peer | Restores, federation | 4 |
/// | `EditorErased` | Erasures of edits in format 4 | Restores | 4 |
/// | `GenerationErased` | Erasures of edits, here or at a peer | The feed | 4 |
/// | `MetadataKept` | Updates | Erasures of edits | 4 |
/// | `MetadataReplaced` | Updates | Erasures of edits, restores | 4 |
/// | `ConversationMessageGone` | Removals of turns, rejected approvals | Hand-offs | 5 |
/// | `WordingDropped` | Erasures of edits, here or at a peer | Federation | 5 |
/// | `ProjectErased` | Erasures, restores | Restores | 4 |
/// | `ImportedDeletion` | Imports, and restores of any format before 8 | Readers of turns | 7 |
/// | `TextErased` | Erasures by text in format 8 | Imports of documents | 8 |
/// | `SectionSearched` | Erasures by text | Imports of documents | 8 |
/// | `OnlyHistoryErased` | Erasures by text | Imports of documents | 8 |
/// | `ErasureConfirmed` | A peer's confirmations | Changes of share rules | 8 |
/// | `MovedWording` | A peer's moves | Readers of a line's writer | 9 |
/// | `WordsErased` | Erasures by text, here or at a peer, and restores | Imports of documents | 9 |
/// | `ErasedAfterRemoval` | A peer's erasures | Imports of documents | 9 |
/// | `MessageIdGone` | Removals of turns, in a tenant with records of erased texts | Imports of conversations | 10 |
/// | `Reviewed` | An administrator's review | The list of what erasures left to review | 10 |
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum RemovalFlag<'a> {
    /// The turn, link or evidence with this ID was removed. A memory has a tombstone instead, and this flag only if none was written.
    Gone(ErasedId),
    /// The session with this project key and name lost its title, which quotes a turn.
    TitleRemoved(&'a str, &'a str),
    /// A message was removed or rejected. The fields are its project key, session, identity and content.
    MessageGone(&'a str, &'a str, MessageId, Fingerprint),
    /// The item was erased, so nothing may bring it back.
    Erased(ErasedId),
    /// Somebody deleted this one memory, as opposed to clearing its project.
    Deleted(MemoryId),
    /// Somebody deleted a memory with this statement from the project with this key.
    StatementDeleted(&'a str, Fingerprint),
    /// What a duplicate added to this version of a memory was erased.
    MergeErased(MemoryId, u32),
    /// A deleted memory came from this turn. Format 8 stores hidden spans instead.
    HasDeletedPassage(TurnId),
    /// This version of a memory has an erased edit, or follows one.
    VersionErased(MemoryId, u32),
    /// This author's edits of a memory were erased.
    EditorErased(MemoryId, &'a str),
    /// This generation of a memory began with an erasure of edits, and not with a return from the trash.
    GenerationErased(MemoryId, u32),
    /// The edit of this version left the metadata alone. Versions do not keep metadata.
    MetadataKept(MemoryId, u32),
    /// The edit of this version replaced metadata, which no later erasure can search.
    MetadataReplaced(MemoryId, u32),
    /// A message of a coding client's session was removed, in whatever project and however it was masked.
    ConversationMessageGone(&'a str, MessageId),
    /// This site dropped its copy of a memory, because the copy had only this erased wording.
    WordingDropped(MemoryId, &'a str),
    /// The name of the project with this key was erased.
    ProjectErased(&'a str),
    /// An imported file gave this statement of a turn as deleted, or with `None` the whole turn.
    ImportedDeletion(TurnId, Option<Fingerprint>),
    /// A sentence, heading or tag of a document had an erased text. The fields are the project key and its words.
    TextErased(&'a str, &'a str),
    /// Each part of this section that had the erased text has the flag `TextErased` or `WordsErased`.
    SectionSearched(MemoryId),
    /// This section was erased only for what its earlier versions had.
    OnlyHistoryErased(MemoryId),
    /// This peer confirmed the erasure of an item before the feed got that far.
    ErasureConfirmed(&'a str, ErasedId),
    /// A peer has moved a note with this writer and wording to this ID, so the writer is known by more than that peer's word.
    MovedWording(MemoryId, &'a str),
    /// A sentence, heading or tag of a document had an erased text. The fields are the digests of its project and of its words.
    WordsErased(u64, u64),
    /// A peer has erased a memory that this site had removed, so the record of its removal does not name that peer.
    ErasedAfterRemoval(MemoryId),
    /// A message was removed that an import may have masked, so that the next import may give it another content. The fields are its
    /// project key, session and identity.
    MessageIdGone(&'a str, &'a str, MessageId),
    /// A memory was reviewed after the erasure of an author or a session at this time. A later one calls for another review.
    Reviewed(MemoryId, crate::base::time::Millis),
}

impl RemovalFlag<'_> {
    pub fn gone(item: impl Into<ErasedId>) -> Self {
        Self::Gone(item.into())
    }

    pub fn erased(item: impl Into<ErasedId>) -> Self {
        Self::Erased(item.into())
    }

    /// The key of its row. Keys are stored, so no hash here may ever change.
    pub fn key(self) -> ErasedId {
        let numbered = |memory: MemoryId, number: u32| [&memory.bytes()[..], &number.to_be_bytes()].concat();
        match self {
            Self::Gone(item) => item,
            Self::TitleRemoved(project_key, session) => hashed(project_key, session, &[]),
            Self::MessageGone(project_key, session, message, content) => hashed(
                project_key,
                session,
                &[&message.bytes()[..], &content.0.to_be_bytes()].concat(),
            ),
            Self::MessageIdGone(project_key, session, message) => hashed(project_key, session, &message.bytes()),
            Self::Erased(item) => hashed("", "\0erased", &item.bytes()),
            Self::Deleted(memory) => hashed("", "\0deleted", &memory.bytes()),
            Self::StatementDeleted(project_key, exact) => hashed(project_key, "\0statement", &exact.0.to_be_bytes()),
            Self::MergeErased(memory, version) => hashed("", "\0merge", &numbered(memory, version)),
            Self::HasDeletedPassage(turn) => hashed("", "\0source", &turn.bytes()),
            Self::VersionErased(memory, version) => hashed("", "\0edited", &numbered(memory, version)),
            Self::EditorErased(memory, author) => hashed(author, "\0editor", &memory.bytes()),
            Self::GenerationErased(memory, generation) => hashed("", "\0generation", &numbered(memory, generation)),
            Self::MetadataKept(memory, version) => hashed("", "\0metadata", &numbered(memory, version)),
            Self::MetadataReplaced(memory, version) => hashed("", "\0replaced", &numbered(memory, version)),
            Self::ConversationMessageGone(session, message) => hashed("\0conversation", session, &message.bytes()),
            Self::WordingDropped(memory, content) => {
                hashed("", "\0wording", &[&memory.bytes()[..], content.as_bytes()].concat())
            }
            Self::MovedWording(memory, wording) => hashed(wording, "\0moved", &memory.bytes()),
            Self::ProjectErased(project_key) => hashed(project_key, "", b"project"),
            Self::ImportedDeletion(turn, exact) => {
                let mut bytes = turn.bytes().to_vec();
                if let Some(exact) = exact {
                    bytes.extend(exact.0.to_be_bytes());
                }
                hashed("", "\0passage", &bytes)
            }
            Self::TextErased(project_key, words) => hashed(project_key, "\0text", words.as_bytes()),
            Self::WordsErased(project, words) => {
                hashed("", "\0words", &[project, words].map(u64::to_be_bytes).concat())
            }
            Self::ErasedAfterRemoval(memory) => hashed("", "\0later", &memory.bytes()),
            Self::Reviewed(memory, at) => {
                hashed("", "\0reviewed", &[&memory.bytes()[..], &at.0.to_be_bytes()].concat())
            }
            Self::SectionSearched(memory) => hashed("", "\0searched", &memory.bytes()),
            Self::OnlyHistoryErased(memory) => hashed("", "\0history", &memory.bytes()),
            Self::ErasureConfirmed(peer, item) => hashed(peer, "\0confirmed", &item.bytes()),
        }
    }
}

fn hashed(first: &str, second: &str, rest: &[u8]) -> ErasedId {
    let mut hasher = xxhash_rust::xxh3::Xxh3::new();
    for name in [first, second] {
        // The length first, so that no two pairs of names read the same.
        hasher.update(&u64::try_from(name.len()).unwrap_or(u64::MAX).to_be_bytes());
        hasher.update(name.as_bytes());
    }
    hasher.update(rest);
    ErasedId::from_bytes(hasher.digest128().to_be_bytes())
}

/// The released names of the flags' keys.
impl ErasedId {
    /// Marks a memory or turn as erased on request, which no import undoes. Written from format 3 on.
    pub(crate) fn on_request(id: impl Into<Self>) -> Self {
        RemovalFlag::erased(id).key()
    }

    /// A session of a project. A session has no ID of its own, so removal records and the trash know it by this one.
    pub fn of_session(project_key: &str, session: &str) -> Self {
        RemovalFlag::TitleRemoved(project_key, session).key()
    }

    /// A message of a session with what it said: another text under the same name is another message.
    pub fn of_message(project_key: &str, session: &str, message: MessageId, content: Fingerprint) -> Self {
        RemovalFlag::MessageGone(project_key, session, message, content).key()
    }
}
