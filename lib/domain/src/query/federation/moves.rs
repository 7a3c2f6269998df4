//! Follows a moved note to its copy.

use std::collections::BTreeSet;

use crate::base::id::{ErasedId, MemoryId};
use crate::base::removal_flag::RemovalFlag;
use crate::federation::{Move, RecordKey, Sharing};
use crate::graph::attributes::facts::LineFacts;
use crate::graph::memory::Memory;
use crate::graph::removal::RemovalKey;
use crate::state::recovery::RemovalRow;
use crate::state::tables::typed::TenantRows;

/// The longest chain of moves that is followed.
const CHAIN_MAX: usize = 32;

impl TenantRows<'_> {
    /// The move of a note. If its copy has been moved too, this names the last one.
    pub fn move_of(&self, original: MemoryId) -> Option<Move> {
        let mut moved = self.one_move(original)?;
        for _ in 0..CHAIN_MAX {
            let Some(next) = self
                .one_move(moved.copy)
                .filter(|_| self.resolved(moved.copy).is_none())
            else {
                break;
            };
            moved.copy = next.copy;
            moved.is_narrowed |= next.is_narrowed;
        }
        Some(moved)
    }

    fn one_move(&self, original: MemoryId) -> Option<Move> {
        let RemovalRow::Moved(moved) = self.removal_row(RemovalKey::Moved(original.into()))? else {
            return None;
        };
        let generation = self
            .record(RecordKey::Memory(original))
            .map_or(0, |record| record.generation);
        (generation == moved.generation && !self.was_erased(original)).then_some(moved)
    }

    /// The peers that get the notes of one project, and not those of another.
    pub fn sites_left_behind(&self, source: &str, destination: &str) -> BTreeSet<String> {
        let view = self.policy_view();
        let is_left = |peer: &&str| {
            let sharing = Sharing::of_view(&view, peer);
            sharing.of_project(source).send && !sharing.of_project(destination).send
        };
        Sharing::peers(&view.settings.tenant)
            .filter(is_left)
            .map(str::to_owned)
            .collect()
    }

    /// The key of the flag which says that this site knew the memory's wording and writer before it arrived under `copy`.
    pub(crate) fn known_wording(&self, copy: MemoryId, memory: &Memory) -> ErasedId {
        let facts = LineFacts::of(memory);
        let writer = facts.writer.as_ref().unwrap_or(&memory.author);
        let parts = [
            &writer.0,
            &memory.label,
            &memory.content,
            facts.sentence.as_deref().unwrap_or_default(),
        ];
        RemovalFlag::MovedWording(copy, &parts.join("\0")).key()
    }
}
