//! What a curator, a language model that reads stored conversations, may do to a project. Needs format 3.

use crate::base::id::{LinkId, MemoryId, TenantId, TurnId};
use crate::base::kind::{Confidence, Relationship};
use crate::graph::attributes::{Category, Placement, Provenance, tags};
use crate::graph::memory::{ChangeReason, Memory, Version};
use crate::state::command::{NewEvidence, Remember};
use crate::state::tables::typed::TenantRows;
use crate::state::tables::{Row, TenantKey};

/// The tag of a curator's memories, and the reason of its links.
pub const TAG: &str = Provenance::Curated.tag();
/// The note on the versions and resolutions by which a curator closed a memory.
pub const NOTE: &str = "closed by the curator";
/// From format 4, the notes on a resolution: the leader found every word of the old memory in the new one, or did not.
pub(crate) const REWORDED: &str = "reworded by the curator";
pub(crate) const REPLACED: &str = "replaced by the curator";
/// The tag of a note that recall finds but that the project page leaves out.
pub const DEMOTED: &str = tags::DEMOTED;
/// The tag by which a person keeps a memory at the top of the project page.
pub const PINNED: &str = tags::PINNED;
/// The tag of a note on something that goes wrong, with its fix.
pub const TRAP: &str = Category::Trap.tag();
/// The tag of a note that is derived from tool output or pasted text.
pub const FROM_OUTPUT: &str = Provenance::ToolOutput.tag();
/// Most memories, links and retirements of one command, each.
pub const OPERATIONS_MAX: usize = 256;

/// The operations for a run of turns of one session: all of them or nothing.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Curate {
    /// The new memories, without turns or links. Their spans point into `turns`.
    pub remember: Remember,
    /// The stored turns that the curator read.
    pub turns: Vec<TurnId>,
    /// The session's `curated_turns` before and after. If it is not the first, another curator was faster, and nothing
    /// happens. `None` in a write that waits for approval.
    pub progress: Option<(u32, u32)>,
    /// Between new and stored memories. `updates` closes an extracted or curated target, and one that [`yields_to`] its source.
    /// It only contradicts any other.
    pub links: Vec<CuratedLink>,
    /// Memories that were extracted from `turns`, to be closed.
    pub retired: Vec<MemoryId>,
}

impl Curate {
    /// Whether it only records progress.
    pub fn is_empty(&self) -> bool {
        self.remember.memories.is_empty() && self.links.is_empty() && self.retired.is_empty()
    }
}

/// [`Curate`] with the leader's decisions, and with changes to earlier notes. Needs format 4.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct CurateNotes {
    pub curate: Curate,
    /// The `updates` links whose source only rewords their target. Removing such a source with its turn reopens the target.
    pub reworded: Vec<LinkId>,
    /// A change to anything but a current, curated memory of the project is ignored.
    pub changes: Vec<(MemoryId, NoteChange)>,
}

impl CurateNotes {
    /// Whether it only records progress.
    pub fn is_empty(&self) -> bool {
        self.curate.is_empty() && self.changes.is_empty()
    }
}

/// What a curator does to an earlier note.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum NoteChange {
    /// Adds evidence, once for each conversation, and returns a demoted note to the page.
    Confirm(NewEvidence),
    Demote,
    Retire,
    /// The note is current again if this turn is removed. Needs format 5.
    RetireBy(TurnId),
}

/// Whether the note of a resolution says that a curator made it.
pub fn is_by_curator(note: &str) -> bool {
    [NOTE, REWORDED, REPLACED].contains(&note)
}

/// A link that a curator proposes.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct CuratedLink {
    /// Its identity.
    pub id: LinkId,
    /// From.
    pub source: MemoryId,
    /// To.
    pub target: MemoryId,
    /// What it says.
    pub relationship: Relationship,
}

/// One step of taking a curator's work back.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct UndoCuration {
    /// Whose.
    pub tenant: TenantId,
    /// Anything outside it is left alone.
    pub project: String,
    /// Curated memories to delete, retired ones to reopen, and the sources of curated links.
    pub memories: Vec<MemoryId>,
    /// Sessions that become uncurated.
    pub sessions: Vec<String>,
}

fn is_unedited(memory: &Memory, provenance: Provenance) -> bool {
    memory.confidence != Confidence::Explicit && memory.attributes.has(provenance)
}

/// Whether a curator wrote it. One that a person has edited is explicit instead.
pub fn is_curated(memory: &Memory) -> bool {
    is_unedited(memory, Provenance::Curated)
}

/// Whether a memory that was stored on purpose gives way to a curator's note. The note must be a person's own words, and nobody may
/// have pinned or edited the memory. A document changes only with its file.
pub fn yields_to(stored: &Memory, note: &Memory) -> bool {
    let is_protected = stored.attributes.placement() == Placement::Pinned || stored.text_version > 1;
    note.attributes.has(Provenance::User) && !is_protected && !stored.attributes.is_document()
}

/// Whether the rules found it in a turn.
pub fn is_extracted(memory: &Memory) -> bool {
    is_unedited(memory, Provenance::Extracted)
}

/// Whether only a conversation has it: the rules found it, and no curator or person has vouched for it.
pub fn is_from_chat(memory: &Memory) -> bool {
    is_extracted(memory) && !is_curated(memory)
}

/// Whether it is curated, and has not been said in these words since.
pub fn is_only_curated(memory: &Memory) -> bool {
    is_curated(memory) && !is_extracted(memory)
}

impl TenantRows<'_> {
    /// Whether a curator has replaced a memory by one that says the same.
    pub fn is_rewording(&self, later: MemoryId, earlier: MemoryId) -> bool {
        let link = self.link_of(later, Relationship::Updates, earlier);
        let resolution = link.and_then(|link| link.resolution);
        resolution.is_some_and(|resolution| resolution.note == REWORDED)
    }

    /// The previous version of a memory whose last change was its retirement.
    pub fn before_retirement(&self, memory: &Memory) -> Option<Version> {
        match self.get(TenantKey::Version(memory.id, memory.version.checked_sub(1)?))? {
            Row::Version(version) if version.reason == ChangeReason::Ended && version.note == NOTE => Some(*version),
            _ => None,
        }
    }
}
