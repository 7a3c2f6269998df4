//! The summaries of memories, which [`crate::project`] selects and ranks by.

use std::collections::HashSet;
use std::sync::Arc;

use waggle_domain::base::id::{Item, MemoryId};
use waggle_domain::governance::permissions::Permissions;
use waggle_domain::graph::memory::Vector;

use super::filter::Compiled;
use super::top::Top;
use super::{Filter, Items, TenantIndex, each_bit};
use crate::briefing::Summary;
use crate::project::{Candidate, Summaries};

impl TenantIndex {
    /// Keeps the summaries of documents that have just been added. Without one, each list reads that memory's rows.
    pub fn add_summaries(&mut self, summaries: Summaries) {
        for Candidate { id, summary } in summaries.0 {
            if let Some(slot) = self.slot_of(Item::Memory(id)) {
                self.set_summary(slot as usize, Some(summary));
            }
        }
    }

    pub(super) fn set_summary(&mut self, slot: usize, summary: Option<Arc<Summary>>) {
        if summary.is_none() && self.columns.summary[slot].is_none() {
            return;
        }
        self.boxed += summary.as_deref().map_or(0, Summary::resident_bytes);
        let old = std::mem::replace(&mut self.columns.summary[slot], summary);
        self.boxed -= old.as_deref().map_or(0, Summary::resident_bytes);
    }

    /// False for a turn, and for a memory whose summary has no link.
    pub(crate) fn may_have_links(&self, item: Item) -> bool {
        let is_linked = |index: &Self, slot: usize| {
            index.columns.summary[slot]
                .as_ref()
                .is_none_or(|summary| summary.link_count > 0)
        };
        matches!(item, Item::Memory(_)) && self.with_slot(item, is_linked) != Some(false)
    }

    pub(crate) fn visit_memories(
        &self,
        filter: &Filter,
        permissions: Option<&Permissions>,
        mut visit: impl FnMut(MemoryId, Option<&Arc<Summary>>),
    ) {
        self.visit_segments(filter, permissions, |_, index, passes| {
            for slot in each_bit(passes) {
                if let Item::Memory(id) = index.columns.item[slot as usize] {
                    visit(id, index.columns.summary[slot as usize].as_ref());
                }
            }
        });
    }

    /// As [`Self::visit_memories`], but of those that have a vector and a summary, only the `limit` wanted ones that are nearest.
    pub(crate) fn visit_nearest_memories(
        &self,
        (filter, permissions): (&Filter, Option<&Permissions>),
        (vector, limit): (&Vector, usize),
        is_wanted: &dyn Fn(&Summary) -> bool,
        mut visit: impl FnMut(MemoryId, Option<&Arc<Summary>>),
    ) {
        let query = self
            .vectors
            .query(vector.whole_text(), f32::from_bits(vector.scale_bits));
        let mut found = Vec::new();
        let mut compared = 0;
        self.visit_segments(filter, permissions, |segment, index, passes| {
            let mut comparable = Vec::new();
            let mut add = |slot: u32, cosine: f32| {
                let summary = index.columns.summary[slot as usize].clone();
                found.push((cosine, index.columns.item[slot as usize], segment, summary));
            };
            for slot in each_bit(passes) {
                match &index.columns.summary[slot as usize] {
                    Some(summary) if !is_wanted(summary) => {}
                    Some(_) if vector.model == index.model && index.row_of(slot).is_some() => comparable.push(slot),
                    _ => add(slot, f32::INFINITY),
                }
            }
            let mut top = Top::new(&index.columns, limit);
            index.compare_wholes(&query, comparable.into_iter(), |slot, cosine| top.offer(cosine, slot));
            for (cosine, slot) in top.finish(0) {
                add(slot, cosine);
                compared += 1;
            }
        });
        found.sort_unstable_by(|a, b| b.0.total_cmp(&a.0).then(a.1.cmp(&b.1)));
        found.truncate(found.len() - compared + limit.min(compared));
        self.note_segments(found.iter().map(|(_, item, segment, _)| (*item, *segment)));
        for (_, item, _, summary) in found {
            if let Item::Memory(id) = item {
                visit(id, summary.as_ref());
            }
        }
    }

    /// Gives `visit` each segment's number and its memories that pass.
    fn visit_segments(
        &self,
        filter: &Filter,
        permissions: Option<&Permissions>,
        mut visit: impl FnMut(usize, &Self, &[u64]),
    ) {
        let mut own = filter.clone();
        own.items = Items::Memories;
        // A filter may name thousands of projects, of which each segment has one.
        let named: Option<HashSet<&str>> = filter
            .projects
            .as_ref()
            .map(|keys| keys.iter().map(String::as_str).collect());
        self.with_segments(|segments| {
            for (number, index) in segments.iter().enumerate() {
                if let Some(named) = named.as_ref().filter(|_| segments.len() > 1) {
                    let mut keys = index.names.projects.all();
                    keys.retain(|key| named.contains(key.as_str()));
                    own.projects = Some(keys);
                }
                let compiled = Compiled::new(&own, &index.names).permitted(permissions, &index.names);
                if !compiled.excludes_all() {
                    visit(number, index, &compiled.passing(index));
                }
            }
        });
    }
}
