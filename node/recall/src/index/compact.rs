//! Getting rid of dead slots.

use super::columns::{NEVER, Row, flag};
use super::{TenantIndex, each_bit, set_bit};
use waggle_vectors::NO_ROW;

/// Fewer dead slots than this are not worth a compaction.
const DEAD_MIN: usize = 1_024;

impl TenantIndex {
    /// Builds the index anew without its dead slots when they are a quarter of it. Returns whether it did. Costs time in
    /// proportion to the index, so its owner calls it between changes, not within one.
    pub fn compact_if_needed(&mut self) -> bool {
        if self.dead < DEAD_MIN || self.dead * 4 < self.columns.len() {
            return false;
        }
        let mut renumbered: Vec<u32> = vec![u32::MAX; self.columns.len()];
        let mut fresh = Self::new(&self.model, self.dimensions);
        fresh.external = self.external;
        fresh.is_cut = self.is_cut;
        fresh.stored = std::mem::take(&mut self.stored);
        fresh.opened_rows = self.opened_rows;
        fresh.statements = std::mem::take(&mut self.statements);
        for slot in each_bit(&self.alive) {
            let Some(mut row) = self.columns.row(slot as usize) else {
                continue;
            };
            let number = fresh.columns.len() as u32;
            renumbered[slot as usize] = number;
            row.namespace = fresh.names.namespaces.number(self.names.namespaces.name(row.namespace));
            row.project = fresh.names.projects.number(self.names.projects.name(row.project));
            row.session = fresh.names.sessions.number(self.names.sessions.name(row.session));
            row.agent = fresh.names.agents.number(self.names.agents.name(row.agent));
            row.author = fresh.names.authors.number(self.names.authors.name(row.author));
            row.speaker = fresh.names.speakers.number(self.names.speakers.name(row.speaker));
            if let Some(lists) = &mut row.lists {
                lists.tags = lists
                    .tags
                    .iter()
                    .map(|tag| fresh.names.tags.number(self.names.tags.name(*tag)))
                    .collect();
                if let Some(also) = &mut lists.also {
                    for session in &mut also.sessions {
                        *session = fresh.names.sessions.number(self.names.sessions.name(*session));
                    }
                    for agent in &mut also.agents {
                        *agent = fresh.names.agents.number(self.names.agents.name(*agent));
                    }
                }
            }
            row.vector_row = NO_ROW;
            fresh.push_row(row);
        }
        let renumber = |slot: u32| {
            renumbered
                .get(slot as usize)
                .copied()
                .filter(|number| *number != u32::MAX)
        };
        fresh.lexicon = self.lexicon.compacted(renumber);
        fresh.vectors = self.vectors.compacted(renumber, |slot, row| {
            if let Some(place) = fresh.columns.vector_row.get_mut(slot as usize) {
                *place = row;
            }
        });
        let passages = self.passages.compacted(renumber, |slot, row| fresh.add_part(slot, row));
        fresh.passages = passages;
        *self = fresh;
        true
    }

    /// Gives the next slot to a row of another index, whose names have been renumbered.
    pub(super) fn push_row(&mut self, mut row: Row) {
        let slot = self.columns.len() as u32;
        self.speakers.add(row.speaker, self.names.speakers.name(row.speaker));
        self.link(slot, &mut row);
        self.boxed += row.summary.as_ref().map_or(0, |summary| summary.resident_bytes());
        self.total_length += u64::from(row.length);
        self.ended += usize::from(row.valid_to != NEVER);
        if row.valid_to != NEVER {
            set_bit(&mut self.ending, slot);
        }
        if row.kind != 0 {
            self.latest_start = self.latest_start.max(row.valid_from);
        }
        self.awaiting += usize::from(row.flags & flag::AWAITS_VECTOR != 0);
        set_bit(&mut self.alive, slot);
        self.columns.push(row);
        self.slots.insert(slot, &self.columns.item);
    }
}
