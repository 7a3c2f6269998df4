//! Erasure on request and by age. The leader selects what to remove, and the command carries only IDs: a pattern never
//! reaches the log.

pub mod literal;
pub mod record;
pub mod retention;
pub mod text;

use record::ErasureRecord;
use retention::Spared;
use text::ErasedText;

use crate::base::id::{ErasedId, EvidenceId, Item, LinkId, MemoryId, Principal, TenantId, TurnId};
use crate::base::statement::Statement;
use crate::base::time::Millis;

/// One step of an erasure or a retention run. Needs format 2.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Erasure {
    pub tenant: TenantId,
    pub step: Step,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Step {
    /// Removes the targets that still exist, and requests a scrub of every node's files even if there are none.
    Remove(Vec<Target>),
    /// Every node has scrubbed its files after the removal with this number.
    ConfirmScrub(u64),
    /// Records that an administrator has read these memories, and found no erased words in them. Needs format 10.
    MarkReviewed(Vec<MemoryId>),
    /// Stores records of erased texts, or lifts them. Needs format 10.
    KeepTexts(Vec<ErasedText>),
    /// Changes the retention policy. `None` keeps a setting.
    Configure {
        enabled: Option<bool>,
        days: Option<u32>,
        interval_hours: Option<u32>,
    },
    /// Starts a retention run unless one is in progress. Records a skipped run if retention is disabled.
    BeginRun { now: Millis, batch_size: u32 },
    /// Removes the items that are still expired. Rejected once the run has ended.
    Prune { run: u64, items: Vec<Item> },
    /// Ends a run. It failed if `error` is not empty.
    FinishRun { run: u64, spared: Spared, error: String },
}

/// Something that an erasure removes.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Target {
    /// With its versions, aliases, evidence and links.
    Memory(MemoryId),
    /// Evidence of a memory that stays.
    Evidence(MemoryId, Vec<EvidenceId>),
    /// With the evidence that quotes it and the title of its session.
    Turn(TurnId),
    Link(LinkId),
    /// The title of a session, by project key and session ID.
    Title(String, String),
    /// A session without turns, by project key and session ID. One that has new turns only loses its title.
    Session(String, String),
    /// The held write and the note of an approval.
    Approval(u64),
    /// The tags and metadata that duplicate writes merged into a memory that stays, by the versions that they replaced. Needs
    /// format 3.
    Merges(MemoryId, Vec<u32>),
    /// Every memory deleted so far, whose text can no longer be searched: none is undeleted. Needs format 3.
    EarlierDeletions,
    /// The name of an erased project. Needs format 4.
    ProjectName(ProjectName),
    /// What some authors changed in somebody else's memory. Needs format 4.
    Edits(Box<ErasedEdits>),
    /// The resolution of this link is about to go, so the memory that it closed is current again. Needs format 4.
    Closure(LinkId),
    /// What an author or a session gave to a memory that somebody else supports. Needs format 5, like the following.
    Contribution(Box<Contribution>),
    /// A note that this turn supported is erased for another reason, so a curator reads the turn again.
    Curation(TurnId),
    /// Ends an erasure by recording its selector.
    Record(ErasureRecord),
    /// What imports of documents must leave out. Needs format 8.
    Marks(Vec<ErasedId>),
    /// The same from format 9.
    Parts(ErasedParts),
}

/// What an erasure by text found in one section. It travels to the sites and copies that have the section's row. From format 9.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ErasedParts {
    pub section: MemoryId,
    /// The digest of its project.
    pub project: u64,
    /// The digest of the words of each whole sentence, line, heading and tag that had the text. Nothing shorter has one, because a code could
    /// be guessed from it.
    pub parts: Vec<u64>,
    /// The text is within single sentences, so the others may be stored again.
    pub is_searched: bool,
    /// The section's last text was free of it.
    pub spares_body: bool,
    pub is_in_heading: bool,
    /// The peers that had the section when this site stored this. It does not travel.
    pub holders: Vec<String>,
    /// The record of the erased text, if masking by it leaves nothing of that text in the section. Needs format 10.
    pub text: Option<ErasedId>,
}

impl ErasedParts {
    /// The most that travel. Each version of a section can add its own.
    pub const PARTS_MAX: usize = 4_096;
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Contribution {
    /// Its `authors` are empty for a session.
    pub edits: ErasedEdits,
    pub evidence: Vec<EvidenceId>,
    /// The memory's first wording is part of it.
    pub is_origin: bool,
}

impl Contribution {
    pub const fn new(edits: ErasedEdits, evidence: Vec<EvidenceId>, is_origin: bool) -> Self {
        Self {
            edits,
            evidence,
            is_origin,
        }
    }
}

/// Rows that still name a project whose contents are gone. The name of an end user's project is their ID.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct ProjectName {
    pub project_key: String,
    pub tombstones: Vec<MemoryId>,
    /// Numbers in the change feed.
    pub changes: Vec<u64>,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ErasedEdits {
    pub memory: MemoryId,
    /// The version that the leader saw. If the text has changed since, it is left for the next run.
    pub version: u32,
    pub authors: Vec<Principal>,
    /// What the rules read in the text that remains.
    pub statement: Statement,
}
