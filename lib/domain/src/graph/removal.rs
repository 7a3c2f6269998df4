//! Why something was removed, and the keys of the rows that keep track of removals. From format 4.

use crate::base::id::{ErasedId, Principal, TurnId};
use crate::base::statement::Fingerprint;
use crate::base::time::Millis;

/// The policy setting for the number of days that a deletion stays in the trash.
pub(crate) const TRASH_DAYS: &str = "trash.days";
/// Its default. Before format 10, a tenant that was first written to before format 4 has 0 instead.
pub(crate) const TRASH_DAYS_DEFAULT: u32 = 14;

/// The numbers are persisted.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum RemovalCause {
    Deleted = 1,
    Cleared = 2,
    /// A restore removed it because the backup lacks it.
    RolledBack = 3,
    /// Retention or transcript ageing.
    Expired = 4,
    Evicted = 5,
    Erased = 6,
    /// The removal was undone.
    Restored = 7,
}

impl RemovalCause {
    pub fn from_number(number: u8) -> Option<Self> {
        [
            Self::Deleted,
            Self::Cleared,
            Self::RolledBack,
            Self::Expired,
            Self::Evicted,
            Self::Erased,
            Self::Restored,
        ]
        .into_iter()
        .find(|cause| *cause as u8 == number)
    }

    pub const fn word(self) -> &'static str {
        match self {
            Self::Deleted => "deleted",
            Self::Cleared => "cleared",
            Self::RolledBack => "rolled_back",
            Self::Expired => "expired",
            Self::Evicted => "evicted",
            Self::Erased => "erased",
            Self::Restored => "restored",
        }
    }

    pub(crate) const fn uses_trash(self) -> bool {
        matches!(self, Self::Deleted | Self::Cleared | Self::RolledBack)
    }
}

/// In the order in which a batch is restored. The numbers are persisted.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum RemovedKind {
    Session = 1,
    Turn = 2,
    Memory = 3,
    Evidence = 4,
    Link = 5,
}

impl RemovedKind {
    pub fn from_number(number: u8) -> Option<Self> {
        [Self::Session, Self::Turn, Self::Memory, Self::Evidence, Self::Link]
            .into_iter()
            .find(|kind| *kind as u8 == number)
    }
}

/// The latest removal of one item. It holds no text, and never expires.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Removal {
    pub kind: RemovedKind,
    pub cause: RemovalCause,
    pub at: Millis,
    pub author: Principal,
    /// Counts the tenant's removals from 1. All that one call removes has the same number.
    pub batch: u64,
    /// The peer that sent the removal. Empty for this site.
    pub site: String,
    /// The item's version when it was removed, or 0 if it has none.
    pub version: u32,
    /// It went only because a memory, turn or session did.
    pub is_dependent: bool,
    /// When its text left the tenant's rows. `None` while it is in the trash.
    pub gone_at: Option<Millis>,
}

/// The source of a deleted memory, on its way to a copy or a peer, whose recall must leave it out too. From format 5.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct HiddenPassages {
    pub project_key: String,
    pub turn: TurnId,
    /// Empty if the memory was in other words, which hides the whole turn.
    pub statements: Vec<Fingerprint>,
}

impl HiddenPassages {
    pub const fn new(project_key: String, turn: TurnId, statements: Vec<Fingerprint>) -> Self {
        Self {
            project_key,
            turn,
            statements,
        }
    }
}

/// The bytes are persisted, and sort as the keys do.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum RemovalKey {
    State,
    Record(ErasedId),
    /// An item in the trash.
    Entry(ErasedId),
    /// Index of the trash by batch.
    Batch(u64, RemovedKind, ErasedId),
    /// Index of the trash by the end of the period, in milliseconds.
    Expiry(u64, ErasedId),
    /// Index: a memory or turn, and the evidence or link in the trash that refers to it. Also the mark of a turn with
    /// deleted passages, and each memory that was deleted from it.
    Dependent(ErasedId, ErasedId),
    /// The batch of an unfinished clear, by a hash of its author and target.
    Clearing(u64),
    /// One difference of a restore: list, phase, item and version.
    Difference(u64, u8, ErasedId, u32),
    /// The record of an erasure, by its selector's kind and digest. From format 5, like the following.
    Erasure(u8, ErasedId),
    /// Index: a turn, and a note that a curator retired because of it.
    Retired(ErasedId, ErasedId),
    /// Who gave a memory evidence that it no longer has, and where, because it may still have their wording. By memory, number
    /// and evidence.
    Former(ErasedId, u32, ErasedId),
    /// The hidden spans of a turn. From format 8, like the following.
    Hidden(ErasedId),
    /// By a hash of a person or service.
    Watches(u64),
    /// Where a note was moved to. From format 9, like the following.
    Moved(ErasedId),
    /// What an erasure by text found in a section.
    ErasedParts(ErasedId),
    /// When a source's folder was last imported, by the digests of its project and of the source.
    FolderImported(u64, u64),
    /// When the sections that keep text out of imports last changed.
    GuardsChanged,
    /// When an export last brought a tombstone that may be a section's, by the digest of its project.
    OrphanImported(u64),
    /// When the first import since then reached the end of a source's folder, by the digests of its project and of the source.
    FolderCompared(u64, u64),
    /// The record of an erased text. From format 10.
    ErasedText(ErasedId),
}

impl RemovalKey {
    pub fn to_bytes(self) -> Vec<u8> {
        match self {
            Self::State => vec![1],
            Self::Record(id) => [&[2][..], &id.bytes()].concat(),
            Self::Entry(id) => [&[3][..], &id.bytes()].concat(),
            Self::Batch(batch, kind, id) => [&[4][..], &batch.to_be_bytes(), &[kind as u8], &id.bytes()].concat(),
            Self::Expiry(at, id) => [&[5][..], &at.to_be_bytes(), &id.bytes()].concat(),
            Self::Dependent(parent, id) => [&[6][..], &parent.bytes(), &id.bytes()].concat(),
            Self::Erasure(kind, digest) => [&[9, kind][..], &digest.bytes()].concat(),
            Self::Retired(turn, note) => [&[10][..], &turn.bytes(), &note.bytes()].concat(),
            Self::Former(memory, number, id) => {
                [&[11][..], &memory.bytes(), &number.to_be_bytes(), &id.bytes()].concat()
            }
            Self::Hidden(turn) => [&[12][..], &turn.bytes()].concat(),
            Self::Watches(owner) => [&[13][..], &owner.to_be_bytes()].concat(),
            Self::Moved(original) => [&[14][..], &original.bytes()].concat(),
            Self::ErasedParts(section) => [&[15][..], &section.bytes()].concat(),
            Self::FolderImported(project, source) => {
                [&[16][..], &project.to_be_bytes(), &source.to_be_bytes()].concat()
            }
            Self::GuardsChanged => vec![17],
            Self::ErasedText(id) => [&[20][..], &id.bytes()].concat(),
            Self::OrphanImported(project) => [&[18][..], &project.to_be_bytes()].concat(),
            Self::FolderCompared(project, source) => {
                [&[19][..], &project.to_be_bytes(), &source.to_be_bytes()].concat()
            }
            Self::Clearing(hash) => [&[7][..], &hash.to_be_bytes()].concat(),
            Self::Difference(list, phase, id, version) => [
                &[8][..],
                &list.to_be_bytes(),
                &[phase],
                &id.bytes(),
                &version.to_be_bytes(),
            ]
            .concat(),
        }
    }

    pub fn from_bytes(bytes: &[u8]) -> Option<Self> {
        let id = |at: usize| Some(ErasedId::from_bytes(*bytes.get(at..)?.first_chunk()?));
        let number = || Some(u64::from_be_bytes(*bytes.get(1..)?.first_chunk()?));
        Some(match (bytes.first()?, bytes.len()) {
            (1, 1) => Self::State,
            (2, 17) => Self::Record(id(1)?),
            (3, 17) => Self::Entry(id(1)?),
            (4, 26) => Self::Batch(number()?, RemovedKind::from_number(*bytes.get(9)?)?, id(10)?),
            (5, 25) => Self::Expiry(number()?, id(9)?),
            (6, 33) => Self::Dependent(id(1)?, id(17)?),
            (7, 9) => Self::Clearing(number()?),
            (8, 30) => Self::Difference(
                number()?,
                *bytes.get(9)?,
                id(10)?,
                u32::from_be_bytes(*bytes.last_chunk()?),
            ),
            (9, 18) => Self::Erasure(*bytes.get(1)?, id(2)?),
            (10, 33) => Self::Retired(id(1)?, id(17)?),
            (11, 37) => Self::Former(id(1)?, u32::from_be_bytes(*bytes.get(17..)?.first_chunk()?), id(21)?),
            (12, 17) => Self::Hidden(id(1)?),
            (13, 9) => Self::Watches(number()?),
            (14, 17) => Self::Moved(id(1)?),
            (15, 17) => Self::ErasedParts(id(1)?),
            (16, 17) => Self::FolderImported(number()?, u64::from_be_bytes(*bytes.last_chunk()?)),
            (17, 1) => Self::GuardsChanged,
            (20, 17) => Self::ErasedText(id(1)?),
            (18, 9) => Self::OrphanImported(number()?),
            (19, 17) => Self::FolderCompared(number()?, u64::from_be_bytes(*bytes.last_chunk()?)),
            _ => return None,
        })
    }
}
