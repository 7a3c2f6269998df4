//! A memory as every reader sees it: its whole text, its writer, its age and its state.

pub(crate) mod inferred;

use crate::base::format::FormatVersion;
use crate::base::id::{MemoryId, Principal};
use crate::base::kind::Confidence;
use crate::base::time::Millis;
use crate::graph::attributes::facts::{LineFacts, Standing};
use crate::graph::attributes::{Placement, Provenance};
use crate::graph::episode::CODING_CLIENTS;
use crate::graph::memory::Memory;
use crate::graph::transcript::Turn;
use crate::state::curation::{is_curated, is_extracted};
use crate::state::tables::typed::TenantRows;

/// Most steps from a memory to the one that stands for it: a suggestion, its rule, and that rule's copy, with room to spare.
const CONTINUATIONS_MAX: usize = 4;

/// What people have decided about a memory.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum LineState {
    /// It was stored directly, curated or said to an application, and needs no decision.
    Plain,
    /// It was typed in a coding conversation, and nobody has confirmed or dismissed it.
    Suggested,
    /// It was extracted or curated, and somebody has vouched for it since.
    Confirmed,
    /// It was extracted, and somebody has ended it without confirming it.
    Dismissed,
    Pinned,
}

/// Answers from a memory's stored facts, and infers what an older row lacks.
pub struct Line<'a> {
    rows: TenantRows<'a>,
    memory: &'a Memory,
    facts: LineFacts,
}

impl Line<'_> {
    /// The stored sentence of which its content is a clause.
    pub fn sentence(&self) -> Option<&str> {
        // An older peer may have edited the text and then changed it back.
        self.facts.sentence.as_deref().filter(|_| self.memory.text_version == 1)
    }

    /// Whether its confirmation was stored, and with it any sentence. Otherwise only its turn has the sentence.
    pub fn has_stored_confirmation(&self) -> bool {
        self.facts.standing == Some(Standing::Confirmed)
    }

    /// Who wrote the present words. `None` while its author's first ones stand.
    pub fn editor(&self) -> Option<Principal> {
        let stored = self.facts.writer.clone();
        stored.or_else(|| inferred::editor(self.rows, self.memory))
    }

    /// When somebody last said, stored, reworded or confirmed it. A tag or a pin does not make it newer, and a first write counts
    /// from its stated start.
    pub fn stated_at(&self) -> Millis {
        match self.facts.stated_at {
            Some(at) => inferred::restated_at_peer(self.rows, self.memory).map_or(at, |later| later.max(at)),
            None => inferred::stated_at(self.rows, self.memory),
        }
    }

    pub fn state(&self) -> LineState {
        let memory = self.memory;
        let attributes = &memory.attributes;
        if attributes.placement() == Placement::Pinned {
            return LineState::Pinned;
        }
        if memory.confidence == Confidence::Explicit {
            let is_confirmed = self.has_stored_confirmation() || attributes.has(Provenance::Extracted);
            return if is_confirmed {
                LineState::Confirmed
            } else {
                LineState::Plain
            };
        }
        if !is_extracted(memory) {
            return LineState::Plain;
        }
        if self.is_dismissed() {
            return LineState::Dismissed;
        }
        let is_suggested = match self.facts.standing {
            _ if is_curated(memory) => false,
            Some(standing) => standing != Standing::Said,
            None => inferred::is_from_episode(self.rows, memory),
        };
        if is_suggested {
            LineState::Suggested
        } else {
            LineState::Plain
        }
    }

    fn is_dismissed(&self) -> bool {
        let memory = self.memory;
        if memory.valid_to.is_none() || memory.superseded_by.is_some() || self.facts.continued_in.is_some() {
            return false;
        }
        self.facts.dismissed_at == memory.valid_to || inferred::was_ended_by_hand(self.rows, memory)
    }

    /// The ID of the memory that has taken its place, which may be gone or hidden.
    pub const fn continued_in(&self) -> Option<MemoryId> {
        self.facts.continued_in
    }

    /// The memory that says the same in its place, if the reader may see one. Its state decides whether the statement holds.
    pub fn continuation(&self) -> Option<Memory> {
        let mut last = self.rows.resolved(self.facts.continued_in?)?;
        for _ in 1..CONTINUATIONS_MAX {
            match LineFacts::of(&last).continued_in.and_then(|id| self.rows.resolved(id)) {
                Some(next) => last = next,
                None => break,
            }
        }
        // The two may have been merged by hand.
        Some(last).filter(|last| last.id != self.memory.id)
    }

    /// The lines that it stands for. Each must name the other, so that nobody ends a line with a memory that claims to be its copy.
    pub fn originals(&self) -> Vec<MemoryId> {
        let mut originals = self.facts.originals();
        originals.retain(|id| {
            let named = self
                .rows
                .memory(*id)
                .and_then(|original| LineFacts::of(&original).continued_in);
            named.is_some_and(|named| self.rows.follow(named) == self.memory.id)
        });
        originals
    }

    /// Whose words its content is, whoever has changed its label, curated it or copied it.
    pub fn content_writer(&self) -> Principal {
        let memory = self.memory;
        let versions = self.rows.versions(memory.id, Memory::VERSIONS_KEPT_MAX as usize);
        if let Some(edited) = versions.into_iter().find(|version| version.content != memory.content) {
            return edited.replaced_by;
        }
        // An edit from before a memory arrived here has left no version.
        let earlier_editor = self.facts.writer.clone().filter(|_| memory.text_version == 1);
        let writer = self
            .facts
            .copied_writer
            .clone()
            .or(earlier_editor)
            .or_else(|| self.rows.speaker_of(memory));
        writer.unwrap_or_else(|| memory.author.clone())
    }

    /// The line of another scope that it was made from.
    pub const fn copy_of(&self) -> Option<MemoryId> {
        self.facts.copy_of
    }
}

impl<'a> TenantRows<'a> {
    /// A memory as a line.
    pub fn line(&self, memory: &'a Memory) -> Line<'a> {
        let mut facts = LineFacts::of(memory);
        // Until then apply keeps a later peer's facts without updating them.
        if facts != LineFacts::default() && self.format() < FormatVersion::SEVENTH {
            facts = LineFacts::default();
        }
        Line {
            rows: *self,
            memory,
            facts,
        }
    }

    /// Short for [`Line::stated_at`].
    pub fn last_stated(&self, memory: &Memory) -> Millis {
        self.line(memory).stated_at()
    }

    /// Whether its state is [`LineState::Dismissed`].
    pub fn was_dismissed(&self, memory: &Memory) -> bool {
        memory.valid_to.is_some() && self.line(memory).state() == LineState::Dismissed
    }

    /// Whether a hook or a log import stored the turn. `observe_conversation` may use the same agent IDs.
    pub fn is_of_episode(&self, turn: &Turn) -> bool {
        CODING_CLIENTS.contains(&turn.scope.agent_id.as_str())
            && (turn.pair == turn.pair.in_episode() || inferred::was_handed_off(*self, turn))
    }
}
