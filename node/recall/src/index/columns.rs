//! What the index knows of each slot beside words and vector: one column for each thing that filters or ranking look at.

use std::cmp::Reverse;
use std::sync::Arc;

use waggle_domain::base::id::{Item, TurnId};
use waggle_domain::base::kind::Confidence;
use waggle_domain::base::time::Millis;

use super::runs::{Column as _, Runs};
use crate::briefing::Summary;

/// Bits of a slot.
pub(super) mod flag {
    pub(in crate::index) const NEGATED: u16 = 1;
    pub(in crate::index) const AWAITS_VECTOR: u16 = 2;
    pub(in crate::index) const SAYS_WHEN: u16 = 4;
    pub(in crate::index) const SAYS_NUMBER: u16 = 8;
    /// Said by the assistant, a tool or the system.
    pub(in crate::index) const SECONDARY: u16 = 16;
    pub(in crate::index) const ENDS_WITH_QUESTION: u16 = 32;
    /// Indexed in passages.
    pub(in crate::index) const LONG: u16 = 64;
    pub(in crate::index) const BY_TOOL: u16 = 128;
    /// A turn with the role `system`. In an episode, it is a prompt that no person wrote.
    pub(in crate::index) const BY_SYSTEM: u16 = 256;
    /// An activity with a failed command, and one with a command that passed.
    pub(in crate::index) const HAS_FAILURE: u16 = 512;
    pub(in crate::index) const HAS_SUCCESS: u16 = 1024;
    /// A user's turn that was embedded without its sentences. Only segment files note it.
    pub(in crate::index) const LACKS_SENTENCES: u16 = 4096;
}

/// Orders items of any segment: newer first, then by id.
pub(super) type Age = (Reverse<i64>, Item);

/// An open end.
pub(super) const NEVER: i64 = i64::MAX;

macro_rules! columns {
    ($($(#[$doc:meta])* $name:ident: $column:ident<$type:ty>),* $(,)?) => {
        /// One slot.
        #[derive(Clone, Debug)]
        pub(super) struct Row { $($(#[$doc])* pub(super) $name: $type),* }

        /// All slots, column by column: a filter reads only the columns that it looks at.
        #[derive(Default)]
        pub(super) struct Columns { $($(#[$doc])* pub(super) $name: $column<$type>),* }

        impl Columns {
            pub(super) fn push(&mut self, row: Row) {
                $(self.$name.add(row.$name);)*
            }

            pub(super) fn row(&self, slot: usize) -> Option<Row> {
                (slot < self.len()).then(|| Row { $($name: self.$name[slot].clone()),* })
            }

            pub(super) fn shrink(&mut self) {
                $(self.$name.shrink();)*
            }

            pub(super) fn resident_bytes(&self) -> usize {
                0 $(+ self.$name.resident_bytes())*
            }
        }
    };
}

columns! {
    item: Vec<Item>,
    flags: Vec<u16>,
    /// Number of the kind; 0 for a turn.
    kind: Vec<u8>,
    confidence: Vec<Confidence>,
    namespace: Runs<u32>,
    project: Runs<u32>,
    session: Vec<u32>,
    agent: Runs<u32>,
    speaker: Runs<u32>,
    /// 0 for a turn.
    author: Runs<u32>,
    valid_from: Vec<i64>,
    /// [`NEVER`] for an open end.
    valid_to: Runs<i64>,
    /// What a period looks at.
    when: Vec<i64>,
    recorded_at: Vec<i64>,
    /// Terms, saturated; for a long text, of its average passage.
    length: Vec<u16>,
    /// One slot in 2^n has a level of n or more. It follows from the id, so every replica draws the same sample.
    sample_level: Vec<u8>,
    /// Of everything that cannot be changed in place.
    fingerprint: Vec<u64>,
    /// Position in the session; `u32::MAX` for a memory.
    turn_index: Vec<u32>,
    /// Its session as a chain of turns.
    chain: Vec<u32>,
    /// Row of the vector.
    vector_row: Vec<u32>,
    /// `None` if all are empty, as for every turn.
    lists: Runs<Option<Box<Lists>>>,
    /// `None` for a turn.
    summary: Runs<Option<Arc<Summary>>>,
}

#[derive(Clone, Debug)]
pub(super) struct Lists {
    pub(super) tags: Box<[u32]>,
    pub(super) from_turns: Box<[TurnId]>,
    /// Of the few memories that belong to more than one session or agent.
    pub(super) also: Option<Box<Also>>,
}

/// Sessions and agents of the further evidence of a memory: it belongs to each of them.
#[derive(Clone, Debug, Default)]
pub(super) struct Also {
    pub(super) sessions: Vec<u32>,
    pub(super) agents: Vec<u32>,
}

impl Lists {
    pub(super) fn boxed(self) -> Option<Box<Self>> {
        (!self.tags.is_empty() || !self.from_turns.is_empty() || self.also.is_some()).then(|| Box::new(self))
    }

    pub(super) fn boxed_bytes(&self) -> usize {
        let also = self.also.as_ref().map_or(0, |also| {
            size_of::<Also>() + (also.sessions.capacity() + also.agents.capacity()) * size_of::<u32>()
        });
        size_of::<Self>() + size_of_val::<[u32]>(&self.tags) + size_of_val::<[TurnId]>(&self.from_turns) + also
    }
}

impl Columns {
    pub(super) fn len(&self) -> usize {
        self.item.len()
    }

    pub(super) fn tags(&self, slot: usize) -> &[u32] {
        self.lists[slot].as_ref().map_or(&[], |lists| &lists.tags)
    }

    pub(super) fn source_turns(&self, slot: usize) -> &[TurnId] {
        self.lists[slot].as_ref().map_or(&[], |lists| &lists.from_turns)
    }

    pub(super) fn also(&self, slot: usize) -> Option<&Also> {
        self.lists[slot].as_ref()?.also.as_deref()
    }

    pub(super) fn is_turn(&self, slot: usize) -> bool {
        self.kind[slot] == 0
    }

    /// Newer first, then by id: how equal scores are ordered.
    pub(super) fn tie(&self, a: u32, b: u32) -> std::cmp::Ordering {
        let (a, b) = (a as usize, b as usize);
        self.valid_from[b]
            .cmp(&self.valid_from[a])
            .then(self.item[a].cmp(&self.item[b]))
    }

    pub(super) fn age(&self, slot: u32) -> Age {
        (Reverse(self.valid_from[slot as usize]), self.item[slot as usize])
    }

    /// When a turn was said, or a memory last stated.
    pub(super) fn stated_at(&self, slot: usize) -> Millis {
        Millis(
            self.summary[slot]
                .as_ref()
                .map_or(self.valid_from[slot], |summary| summary.said_at),
        )
    }

    pub(super) fn is_within(&self, slot: usize, bounds: (Millis, Millis), now: Millis) -> bool {
        if !self.is_turn(slot)
            && let Some(summary) = &self.summary[slot]
        {
            return summary.last_event_within(bounds, now).is_some();
        }
        (bounds.0..bounds.1).contains(&self.valid_from(slot))
    }

    pub(super) fn valid_from(&self, slot: usize) -> Millis {
        Millis(self.valid_from[slot])
    }
}
