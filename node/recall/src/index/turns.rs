//! The turns around a turn, without reading them.

use std::collections::BTreeSet;
use std::ops::RangeInclusive;

use waggle_domain::base::id::{Item, MemoryId, TurnId};
use waggle_domain::base::time::Millis;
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
        self.with_slot(Item::Turn(id), |index, slot| index.turn_in(slot as u32))?
    }

    pub(crate) fn has_coding_agents(&self) -> bool {
        self.sum(|index| index.coding_agents().count()) > 0
    }

    /// The numbers of this segment's agents that are coding clients.
    pub(super) fn coding_agents(&self) -> impl Iterator<Item = u32> {
        CODING_CLIENTS.iter().filter_map(|name| self.names.agents.find(name))
    }

    /// A turn, if it is in a named session of a coding client.
    pub(crate) fn coding_turn(&self, id: TurnId) -> Option<IndexedTurn> {
        self.with_slot(Item::Turn(id), |index, slot| {
            let is_coding = index.coding_agents().any(|agent| agent == index.columns.agent[slot]);
            index
                .turn_in(slot as u32)
                .filter(|_| is_coding && index.columns.session[slot] != 0)
        })?
    }

    /// The turns at these positions of a turn's session, in order. Who may read one may read them all.
    pub(crate) fn turns_near(&self, id: TurnId, positions: RangeInclusive<u32>) -> Vec<IndexedTurn> {
        let near = self.with_slot(Item::Turn(id), |index, slot| {
            let slots = index.chains.within(index.columns.chain[slot], positions);
            slots.filter_map(|slot| index.turn_in(slot)).collect()
        });
        near.unwrap_or_default()
    }

    /// The turns around a turn that `joins` ties to it, each to the next, up to `reach` on either side.
    pub(crate) fn turns_joined(
        &self,
        id: TurnId,
        reach: u32,
        joins: impl Fn(&IndexedTurn, &IndexedTurn) -> bool,
    ) -> Vec<IndexedTurn> {
        let joined = self.with_slot(Item::Turn(id), |index, slot| {
            let mut turns = Vec::from_iter(index.turn_in(slot as u32));
            let (earlier, later) = index
                .chains
                .beside(index.columns.chain[slot], index.columns.turn_index[slot]);
            for before in earlier.take(reach as usize).filter_map(|slot| index.turn_in(slot)) {
                if !joins(&before, &turns[0]) {
                    break;
                }
                turns.insert(0, before);
            }
            for after in later.take(reach as usize).filter_map(|slot| index.turn_in(slot)) {
                if !joins(&turns[turns.len() - 1], &after) {
                    break;
                }
                turns.push(after);
            }
            turns
        });
        joined.unwrap_or_default()
    }

    /// How many named speakers a turn's session has near it.
    pub(crate) fn speakers_around(&self, id: TurnId) -> usize {
        const REACH: u32 = 100;
        let count = self.with_slot(Item::Turn(id), |index, slot| {
            let columns = &index.columns;
            let position = columns.turn_index[slot];
            let positions = position.saturating_sub(REACH)..=position.saturating_add(REACH);
            let near = index.chains.within(columns.chain[slot], positions);
            let mut speakers = BTreeSet::from_iter(near.map(|near| columns.speaker[near as usize]));
            speakers.remove(&0);
            // Without a session, the neighbours may be from any conversation.
            if columns.session[slot] == 0 { 0 } else { speakers.len() }
        });
        count.unwrap_or(0)
    }

    /// False for a memory that came from no turn, and for a reply that is long itself.
    pub(crate) fn may_have_short_reply(&self, item: Item) -> bool {
        let may = self.with_slot(item, |index, slot| match item {
            Item::Memory(_) => !index.columns.source_turns(slot).is_empty(),
            Item::Turn(_) => {
                index.columns.flags[slot] & (flag::SECONDARY | flag::LONG | flag::BY_TOOL)
                    != flag::SECONDARY | flag::LONG
            }
        });
        may.unwrap_or(true)
    }

    /// False if no memory that the item is, or is the source of, has an end.
    pub(crate) fn may_be_replaced(&self, item: Item) -> bool {
        match item {
            Item::Memory(_) => self.with_slot(item, |index, slot| index.columns.valid_to[slot]) != Some(NEVER),
            // The index knows only the first turns of a memory.
            Item::Turn(_) => self.ended > 0,
        }
    }

    /// One of the turns that a memory was extracted from, if the index still has any.
    pub(crate) fn source_turn(&self, memory: MemoryId) -> Option<TurnId> {
        self.with_slot(Item::Memory(memory), |index, slot| {
            let mut turns = index.columns.source_turns(slot).iter().copied();
            turns.find(|turn| index.slot_of(Item::Turn(*turn)).is_some())
        })?
    }

    pub(crate) fn has_ended(&self, item: Item, now: Millis) -> bool {
        self.ended > 0
            && matches!(item, Item::Memory(_))
            && self.with_slot(item, |index, slot| index.columns.valid_to[slot] <= now.0) == Some(true)
    }

    pub(super) fn turn_in(&self, slot: u32) -> Option<IndexedTurn> {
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
