//! The commands and rows of the trash and of a tenant's restore (docs/develop/design/removal.md). From format 4.

use std::collections::BTreeMap;

use crate::base::id::{ErasedId, MemoryId, TenantId};
use crate::base::time::Millis;
use crate::governance::erasure::record::ErasureRecord;
use crate::governance::erasure::text::ErasedText;
use crate::graph::hidden::HiddenSpans;
use crate::graph::memory::{Vector, Version};
use crate::graph::record::Record;
use crate::graph::removal::{HiddenPassages, Removal, RemovalKey, RemovedKind};
use crate::graph::section::{ErasedParts, SectionRecord};
use crate::graph::transcript::Session;
use crate::state::forget::Watches;
use crate::state::tables::{Row, TenantKey};

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Recovery {
    pub tenant: TenantId,
    pub step: RecoveryStep,
}

/// Every step can be repeated.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum RecoveryStep {
    /// Brings items of one project back from the trash.
    Untrash {
        project: String,
        ids: Vec<ErasedId>,
    },
    /// Makes deletions final, unless their batch is later than this one.
    Purge {
        last_batch: u64,
        ids: Vec<ErasedId>,
    },
    /// Opens a list of differences under a new number. The next number is for its undo. An unfinished one is dropped.
    Begin(u64),
    Stage(u64, Vec<Difference>),
    /// Applies the staged list, or the one that undoes the last restore. The tenant is closed until all of it is applied.
    Switch {
        list: u64,
        keeps_later: bool,
    },
    /// Applies the next part of that list.
    Continue,
    /// Drops the lists that were made by this time.
    Discard(Millis),
    /// Replaces rows in the trash by their masked forms. Rejected if the tenant's number of erasures has changed, because
    /// they may then have erased text. Needs format 5.
    Mask {
        erasures: u64,
        items: Vec<Difference>,
    },
}

/// One thing that a restore changes.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Difference {
    /// A memory comes without its versions.
    Put(Record, Option<Vector>),
    Version(MemoryId, Box<Version>),
    Remove(RemovedKind, ErasedId),
    /// Needs format 5.
    Hide(HiddenPassages),
    /// Needs format 8.
    HideSpans(HiddenSpans),
    /// Needs format 9.
    Section(Box<SectionRecord>),
}

impl Difference {
    pub fn id(&self) -> ErasedId {
        self.place().1
    }

    /// Items are put before others are removed, so that each is saved for an undo before a removal changes it.
    fn place(&self) -> (u8, ErasedId, u32) {
        match self {
            Self::Put(Record::Session(session), _) => (1, session.removal_id(), 0),
            Self::Put(Record::Turn(turn, _), _) => (2, turn.id.into(), 0),
            Self::Put(Record::Memory(record), _) => (3, record.memory.id.into(), 0),
            Self::Version(id, version) => (4, (*id).into(), version.version),
            Self::Remove(RemovedKind::Link, id) => (5, *id, 0),
            Self::Put(Record::Link(link), _) => (6, link.id.into(), 0),
            Self::Remove(RemovedKind::Memory, id) => (7, *id, 0),
            Self::Remove(_, id) => (8, *id, 0),
            Self::Put(Record::Tombstone(id, _), _) => (9, (*id).into(), 0),
            Self::Put(Record::Redirect(redirect), _) => (10, redirect.from.into(), 0),
            Self::Hide(passages) => (11, passages.turn.into(), 0),
            Self::HideSpans(hidden) => (12, hidden.turn.into(), 0),
            // A section can have a row in each of several sources.
            Self::Section(record) => (
                13,
                record.key.memory.into(),
                (record.key.source ^ record.key.page) as u32,
            ),
        }
    }

    pub(crate) fn key(&self, list: u64) -> RemovalKey {
        let (phase, id, version) = self.place();
        RemovalKey::Difference(list, phase, id, version)
    }

    /// Its rough size.
    pub(crate) fn bytes(&self) -> usize {
        1_000
            + match self {
                Self::Put(Record::Memory(record), _) => record.bytes_about() + record.memory.metadata.len(),
                Self::Put(Record::Turn(turn, _), _) => turn.text.len(),
                Self::Put(Record::Link(link), _) => {
                    link.reason.len() + link.resolution.as_ref().map_or(0, |settled| settled.note.len())
                }
                Self::Version(_, version) => version.content.len() + version.note.len(),
                Self::HideSpans(hidden) => 32 * hidden.spans.len(),
                Self::Section(record) => 32 * record.row.place.units.len(),
                Self::Put(..) | Self::Remove(..) | Self::Hide(_) => 0,
            }
    }
}

impl Session {
    pub(crate) fn removal_id(&self) -> ErasedId {
        ErasedId::of_session(&crate::base::scope::name_key(&self.project), &self.session_id)
    }
}

/// A part of a backup, on its way to the tenant's leader.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct RestorePage {
    pub contents: Vec<Difference>,
    /// The backup has no other item of this kind above the first ID and up to the second.
    pub covers: Option<(RemovedKind, ErasedId, ErasedId)>,
    /// The time of the last erasure that had searched the tenant when the backup was made.
    pub searched_at: Millis,
    /// The projects of the memories that its links and versions belong to, which redaction needs.
    pub projects: BTreeMap<MemoryId, String>,
    /// One page has the records of erased texts. For a copy, the tenant that was backed up adds its later ones.
    pub erased_texts: Option<Vec<ErasedText>>,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub enum RemovalRow {
    State(RemovalState),
    Record(Removal),
    Entry(TrashEntry),
    Index,
    Clearing(u64),
    Difference(Difference),
    /// Under `TenantKey::Trash`: a row as it was. Under `RemovalKey::Former`: evidence without its text.
    Trashed(Box<Row>),
    Erasure(ErasureRecord),
    Hidden(HiddenSpans),
    Watches(Watches),
    Moved(crate::federation::Move),
    ErasedParts(ErasedParts),
    Time(Millis),
    ErasedText(ErasedText),
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct RemovalState {
    /// The days in the trash where no policy sets them.
    pub default_days: u32,
    pub last_batch: u64,
    /// A list that is being staged, and since when.
    pub staging: Option<(u64, Millis)>,
    pub switching: Option<Switching>,
    /// The list that undoes the last restore, and when that ended.
    pub undo: Option<(u64, Millis)>,
    /// The list that was switched to last.
    pub switched: u64,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Switching {
    /// The first key that is still to be applied.
    pub next: RemovalKey,
    pub batch: u64,
    pub keeps_later: bool,
    /// False for a tenant that was empty.
    pub keeps_undo: bool,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct TrashEntry {
    /// The key that its main row had.
    pub key: TenantKey,
    pub kind: RemovedKind,
    pub batch: u64,
    pub project: String,
    /// The memories and the turn that it refers to.
    pub parents: Vec<ErasedId>,
    pub expires_at: Millis,
}
