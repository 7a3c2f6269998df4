//! The turns around a turn, without reading them.

use std::ops::RangeInclusive;

use waggle_domain::base::id::{Item, TurnId};
use waggle_domain::graph::episode::CODING_CLIENTS;

use super::TenantIndex;
use super::columns::{NEVER, flag};

/// What the index knows of a turn.
#[derive(Clone, Copy)]
pub(crate) struct IndexedTurn {
    pub(crate) id: TurnId,
    pub(crate) turn_index: u32,
    pub(crate) is_by_user: bool,
    pub(crate) is_by_tool: bool,
    /// It opens an episode, whoever wrote it.
    pub(crate) is_prompt: bool,
    pub(crate) is_long: bool,
    /// A hash of its text, role and position, under a random key of this index.
    pub(crate) fingerprint: u64,
}

impl TenantIndex {
    pub(crate) fn turn(&self, id: TurnId) -> Option<IndexedTurn> {
        self.turn_in(*self.slots.get(&Item::Turn(id))?)
    }

    /// The numbers of the agents that are coding clients.
    pub(crate) fn coding_agents(&self) -> impl Iterator<Item = u32> {
        CODING_CLIENTS.iter().filter_map(|name| self.names.agents.find(name))
    }

    /// A turn, if it is in a named session of a coding client.
    pub(crate) fn coding_turn(&self, id: TurnId) -> Option<IndexedTurn> {
        let slot = *self.slots.get(&Item::Turn(id))?;
        let is_coding = self
            .coding_agents()
            .any(|agent| agent == self.columns.agent[slot as usize]);
        self.turn_in(slot)
            .filter(|_| is_coding && self.columns.session[slot as usize] != 0)
    }

    /// The turns at these positions of a turn's session, in order. Who may read one may read them all.
    pub(crate) fn turns_near(&self, id: TurnId, positions: RangeInclusive<u32>) -> Vec<IndexedTurn> {
        let Some(slot) = self.slots.get(&Item::Turn(id)).map(|slot| *slot as usize) else {
            return Vec::new();
        };
        let slots = self.chains.within(self.columns.chain[slot], positions);
        slots.filter_map(|slot| self.turn_in(slot)).collect()
    }

    /// False for a memory that came from no turn, and for a reply that is long itself.
    pub(crate) fn may_have_short_reply(&self, item: Item) -> bool {
        self.slots
            .get(&item)
            .map(|slot| *slot as usize)
            .is_none_or(|slot| match item {
                Item::Memory(_) => !self.columns.source_turns(slot).is_empty(),
                Item::Turn(_) => {
                    self.columns.flags[slot] & (flag::SECONDARY | flag::LONG | flag::BY_TOOL)
                        != flag::SECONDARY | flag::LONG
                }
            })
    }

    /// False if no memory that the item is, or is the source of, has an end.
    pub(crate) fn may_be_replaced(&self, item: Item) -> bool {
        let has_end = |slot: &u32| self.columns.valid_to[*slot as usize] != NEVER;
        match item {
            Item::Memory(_) => self.slots.get(&item).is_none_or(has_end),
            // The index knows only the first turns of a memory.
            Item::Turn(_) => self.ended > 0,
        }
    }

    fn turn_in(&self, slot: u32) -> Option<IndexedTurn> {
        let (columns, slot) = (&self.columns, slot as usize);
        let Item::Turn(id) = columns.item[slot] else {
            return None;
        };
        Some(IndexedTurn {
            id,
            turn_index: columns.turn_index[slot],
            is_by_user: columns.flags[slot] & flag::SECONDARY == 0,
            is_by_tool: columns.flags[slot] & flag::BY_TOOL != 0,
            is_prompt: columns.flags[slot] & (flag::SECONDARY | flag::BY_SYSTEM) != flag::SECONDARY,
            is_long: columns.flags[slot] & flag::LONG != 0,
            fingerprint: columns.fingerprint[slot],
        })
    }
}
