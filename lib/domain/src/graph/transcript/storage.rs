//! How turns are stored and aged: sizes, compressed bodies, and the queues that make a sweep cost only what is due.
//!
//! These rows exist from format 2 on. A turn of format 1 has none until the leader indexes it.

use crate::base::id::{EvidenceId, MemoryId, TenantId, TurnId};
use crate::base::scope::namespace_of;
use crate::base::time::Millis;
use crate::governance::policy::Policies;
use crate::graph::transcript::{Turn, settings};

/// A shorter text saves less than the extra row costs.
pub const COMPRESS_BYTES_MIN: usize = 256;

/// The form in which a turn's text is stored.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Codec {
    /// Plain text that the leader has yet to compress.
    Pending,
    /// Plain text that compression would not shrink.
    Raw,
    /// A [`Body`] row. The turn's own row has an empty text.
    Zstd,
}

/// The storage and lifecycle state of one turn.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct TurnInfo {
    /// Whose policy applies.
    pub namespace: String,
    /// The start of its time to live.
    pub recorded_at: Millis,
    /// Bytes of the text.
    pub original_size: u64,
    /// Bytes of the frame, or of the text if there is none.
    pub compressed_size: u64,
    /// The form of the text.
    pub codec: Codec,
    /// Whether a memory rests on it. A linked turn is in no archive queue: see `turns::has_expired`.
    pub linked: bool,
    /// The start of its grace period.
    pub archived_at: Option<Millis>,
}

impl TurnInfo {
    /// The state of a turn that is stored as plain text.
    pub fn of(turn: &Turn) -> Self {
        Self {
            namespace: namespace_of(&turn.scope.project),
            recorded_at: turn.recorded_at,
            original_size: turn.text.len() as u64,
            compressed_size: turn.text.len() as u64,
            codec: if turn.text.len() < COMPRESS_BYTES_MIN {
                Codec::Raw
            } else {
                Codec::Pending
            },
            linked: !turn.memories.is_empty(),
            archived_at: None,
        }
    }

    /// The queues that it waits in, each with the time that orders it there.
    pub fn queues(&self) -> impl Iterator<Item = (Queue, Millis)> + use<> {
        let ageing = match self.archived_at {
            Some(at) => Some((Queue::Prune, at)),
            None => (!self.linked).then_some((Queue::Archive, self.recorded_at)),
        };
        let compression = (self.codec == Codec::Pending).then_some((Queue::Compress, self.recorded_at));
        ageing.into_iter().chain(compression)
    }

    /// Whether the work of a queue is due for it.
    pub fn is_due(&self, queue: Queue, policies: &Policies, now: Millis) -> bool {
        let cutoff = queue.cutoff(policies, &self.namespace, now);
        self.queues()
            .any(|(own, since)| own == queue && cutoff.is_some_and(|cutoff| since < cutoff))
    }
}

/// Work that a turn waits for. Queues are ordered by start time, not by deadline, so a policy change rewrites nothing.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Queue {
    /// Turns whose codec is pending.
    Compress = 0,
    /// Unlinked turns.
    Archive = 1,
    /// Archived turns.
    Prune = 2,
}

impl Queue {
    const ALL: [Self; 3] = [Self::Compress, Self::Archive, Self::Prune];

    /// Entries strictly before this time are due. `None` if nothing can be.
    pub fn cutoff(self, policies: &Policies, namespace: &str, now: Millis) -> Option<Millis> {
        match self {
            Self::Compress => Some(Millis(i64::MAX)),
            Self::Archive => settings::TTL.cutoff(policies, namespace, now),
            Self::Prune => settings::GRACE.cutoff(policies, namespace, now),
        }
    }
}

/// An entry of a queue.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Queued {
    /// The turn.
    pub id: TurnId,
    /// When it began to wait.
    pub since: Millis,
    /// Bytes of its text.
    pub size: u64,
}

/// A compressed text. Only the frame is persisted; decoding the row restores the text, so this crate needs no codec.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Body {
    /// One zstd frame, made by the leader.
    pub frame: Vec<u8>,
    /// What the frame decodes to.
    pub text: String,
}

/// The sums over the indexed turns of a namespace.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Totals {
    /// All turns.
    pub rows: u64,
    /// Archived turns.
    pub archived: u64,
    /// Turns that a memory rests on.
    pub linked: u64,
    /// Bytes of text.
    pub original_bytes: u64,
    /// Bytes as stored.
    pub compressed_bytes: u64,
}

impl Totals {
    /// Counts a turn in or out, with `u64::saturating_add` or `u64::saturating_sub`.
    pub fn count(&mut self, info: &TurnInfo, by: fn(u64, u64) -> u64) {
        self.rows = by(self.rows, 1);
        self.archived = by(self.archived, u64::from(info.archived_at.is_some()));
        self.linked = by(self.linked, u64::from(info.linked));
        self.original_bytes = by(self.original_bytes, info.original_size);
        self.compressed_bytes = by(self.compressed_bytes, info.compressed_size);
    }
}

/// The key of a [`TranscriptRow`]. Its bytes sort as it does, because a namespace has no NUL.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum TranscriptKey {
    /// A [`TurnInfo`].
    Info(TurnId),
    /// A [`Body`].
    Body(TurnId),
    /// The [`Totals`] of a namespace.
    Totals(String),
    /// An entry of a namespace's queue.
    Queued(Queue, String, Millis, TurnId),
}

impl TranscriptKey {
    /// The persisted form.
    pub fn to_bytes(&self) -> Vec<u8> {
        let mut bytes = Vec::new();
        match self {
            Self::Info(id) | Self::Body(id) => {
                bytes.push(if matches!(self, Self::Info(_)) { 1 } else { 2 });
                bytes.extend(id.bytes());
            }
            Self::Totals(namespace) => {
                bytes.push(3);
                bytes.extend(namespace.bytes());
            }
            Self::Queued(queue, namespace, since, id) => {
                bytes.extend([4, *queue as u8]);
                bytes.extend(namespace.bytes());
                bytes.push(0);
                // With the sign bit flipped, negative times sort first.
                bytes.extend((since.0 ^ i64::MIN).to_be_bytes());
                bytes.extend(id.bytes());
            }
        }
        bytes
    }

    /// Reads what [`Self::to_bytes`] wrote.
    pub fn from_bytes(bytes: &[u8]) -> Option<Self> {
        let text = |bytes: &[u8]| String::from_utf8(bytes.to_vec()).ok();
        Some(match bytes {
            [1, id @ ..] => Self::Info(TurnId::from_bytes(id.try_into().ok()?)),
            [2, id @ ..] => Self::Body(TurnId::from_bytes(id.try_into().ok()?)),
            [3, namespace @ ..] => Self::Totals(text(namespace)?),
            [4, queue, rest @ ..] => {
                let (rest, id) = rest.split_last_chunk::<16>()?;
                let (rest, since) = rest.split_last_chunk::<8>()?;
                Self::Queued(
                    *Queue::ALL.get(usize::from(*queue))?,
                    text(rest.strip_suffix(&[0])?)?,
                    Millis(i64::from_be_bytes(*since) ^ i64::MIN),
                    TurnId::from_bytes(*id),
                )
            }
            _ => return None,
        })
    }
}

/// The value under a [`TranscriptKey`].
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum TranscriptRow {
    /// The state of a turn.
    Info(TurnInfo),
    /// Its compressed text.
    Body(Body),
    /// The sums of a namespace.
    Totals(Totals),
    /// A queue entry, with the size of the turn's text so that a batch can be limited without reading it.
    Queued(u64),
}

/// A change to stored turns. Needs format 2.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ChangeTurns {
    /// Whose.
    pub tenant: TenantId,
    /// What to do.
    pub change: TurnChange,
}

/// Apply checks each turn again, and skips those for which the change no longer holds.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum TurnChange {
    /// Indexes the turns and stores their frames. A turn without a frame stays plain text.
    Compress(Vec<(TurnId, Option<Body>)>),
    /// Archives those that are unlinked and past their time to live.
    Archive(Vec<TurnId>),
    /// Archives linked turns whose memories have all expired, where the policy says so. Needs format 3.
    ArchiveExpired(Vec<TurnId>),
    /// Removes those that are past their grace period.
    Prune(Vec<TurnId>),
    /// Removes them, linked or not.
    Delete(Vec<TurnId>),
    /// Adds all of these links, or none.
    Link(Vec<TurnLink>),
}

/// Evidence that ties a stored memory to a byte range of a stored turn.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct TurnLink {
    /// The id of the new evidence.
    pub evidence: EvidenceId,
    /// The memory.
    pub memory: MemoryId,
    /// The turn, of the same project.
    pub turn: TurnId,
    /// First byte.
    pub start: u32,
    /// One past the last byte.
    pub end: u32,
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn key_bytes_read_back_and_keep_the_order() {
        let mut keys = Vec::new();
        for id in [0, 0xff].map(|byte| TurnId::from_bytes([byte; 16])) {
            keys.extend([TranscriptKey::Info(id), TranscriptKey::Body(id)]);
            for namespace in ["", "a", "a/b", "ab", "é"] {
                keys.push(TranscriptKey::Totals(namespace.to_owned()));
                for since in [i64::MIN, -1, 0, 256, i64::MAX].map(Millis) {
                    keys.extend(Queue::ALL.map(|queue| TranscriptKey::Queued(queue, namespace.to_owned(), since, id)));
                }
            }
        }
        keys.sort();
        assert!(keys.iter().map(TranscriptKey::to_bytes).is_sorted());
        for key in keys {
            assert_eq!(TranscriptKey::from_bytes(&key.to_bytes()), Some(key));
        }
    }
}
