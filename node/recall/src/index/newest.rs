//! Lists the newest items that pass a filter. A list of memories costs what the memories cost, however many turns there are.

use std::sync::Arc;

use waggle_domain::base::id::Item;
use waggle_domain::base::kind::Confidence;
use waggle_domain::governance::permissions::Permissions;

use super::filter::Compiled;
use super::{Filter, TenantIndex, each_bit};

/// A memory or turn, with what a briefing chooses by before it reads the row.
pub(crate) struct Listed {
    pub(crate) item: Item,
    pub(crate) is_explicit: bool,
    pub(crate) author: Option<Arc<str>>,
}

impl TenantIndex {
    pub(crate) fn newest(&self, filter: &Filter, permissions: Option<&Permissions>, limit: usize) -> Vec<Listed> {
        self.with_segments(|segments| {
            let passes = segments.iter().map(|index| {
                let compiled = Compiled::new(filter, &index.names).permitted(permissions, &index.names);
                compiled.passing(index)
            });
            let passes: Vec<Vec<u64>> = passes.collect();
            let passing = segments.iter().copied().zip(passes.iter().map(Vec::as_slice));
            let listed = |(item, number, slot): (Item, usize, u32)| {
                let (index, slot) = (segments[number], slot as usize);
                Listed {
                    item,
                    is_explicit: index.columns.confidence[slot] == Confidence::Explicit,
                    author: index.names.authors.shared(index.columns.author[slot]),
                }
            };
            self.newest_slots(passing, limit).into_iter().map(listed).collect()
        })
    }

    /// Of the slots that are set for each segment.
    pub(super) fn newest_among<'a>(
        &self,
        segments: impl Iterator<Item = (&'a Self, &'a [u64])>,
        limit: usize,
    ) -> Vec<Item> {
        let newest = self.newest_slots(segments, limit).into_iter();
        newest.map(|(item, ..)| item).collect()
    }

    /// Each with the number of its segment, and its slot there.
    fn newest_slots<'a>(
        &self,
        segments: impl Iterator<Item = (&'a Self, &'a [u64])>,
        limit: usize,
    ) -> Vec<(Item, usize, u32)> {
        let mut kept = Vec::new();
        let cut = |kept: &mut Vec<_>| {
            if kept.len() > limit {
                kept.select_nth_unstable(limit);
                kept.truncate(limit);
            }
        };
        for (number, (index, passes)) in segments.enumerate() {
            for slot in each_bit(passes) {
                kept.push((index.columns.age(slot), number, slot));
                if kept.len() > limit.saturating_mul(2).max(1_024) {
                    cut(&mut kept);
                }
            }
        }
        cut(&mut kept);
        kept.sort_unstable();
        kept.dedup_by_key(|(age, ..)| *age);
        self.note_segments(kept.iter().map(|((_, item), number, _)| (*item, *number)));
        kept.into_iter()
            .map(|((_, item), number, slot)| (item, number, slot))
            .collect()
    }
}
