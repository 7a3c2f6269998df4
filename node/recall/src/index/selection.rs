//! The summaries of memories, which [`crate::project`] selects and ranks by.

use std::sync::Arc;

use waggle_domain::base::id::{Item, MemoryId};
use waggle_domain::governance::permissions::Permissions;

use super::filter::Compiled;
use super::{Filter, Items, TenantIndex, each_bit};
use crate::briefing::Summary;
use crate::project::{Candidate, Summaries};

impl TenantIndex {
    /// Keeps the summaries of documents that have just been added. Without one, each list reads that memory's rows.
    pub fn add_summaries(&mut self, summaries: Summaries) {
        for Candidate { id, summary } in summaries.0 {
            if let Some(slot) = self.slots.get(&Item::Memory(id)) {
                self.set_summary(*slot as usize, Some(summary));
            }
        }
    }

    pub(super) fn set_summary(&mut self, slot: usize, summary: Option<Arc<Summary>>) {
        self.boxed += summary.as_deref().map_or(0, Summary::resident_bytes);
        let old = std::mem::replace(&mut self.columns.summary[slot], summary);
        self.boxed -= old.as_deref().map_or(0, Summary::resident_bytes);
    }

    pub(crate) fn visit_memories(
        &self,
        filter: &Filter,
        permissions: Option<&Permissions>,
        mut visit: impl FnMut(MemoryId, Option<&Arc<Summary>>),
    ) {
        let mut filter = filter.clone();
        filter.items = Items::Memories;
        self.with_segments(|segments| {
            for index in segments {
                let compiled = Compiled::new(&filter, &index.names).permitted(permissions, &index.names);
                for slot in each_bit(&compiled.passing(index)) {
                    if let Item::Memory(id) = index.columns.item[slot as usize] {
                        visit(id, index.columns.summary[slot as usize].as_ref());
                    }
                }
            }
        });
    }
}
