//! Lists the newest items that pass a filter. A list of memories costs what the memories cost, however many turns there are.

use waggle_domain::base::id::Item;
use waggle_domain::governance::permissions::Permissions;

use super::filter::Compiled;
use super::{Filter, TenantIndex, each_bit};

impl TenantIndex {
    pub(crate) fn newest(&self, filter: &Filter, permissions: Option<&Permissions>, limit: usize) -> Vec<Item> {
        self.with_segments(|segments| {
            let passes = segments.iter().map(|index| {
                let compiled = Compiled::new(filter, &index.names).permitted(permissions, &index.names);
                compiled.passing(index)
            });
            let passes: Vec<Vec<u64>> = passes.collect();
            self.newest_among(segments.iter().copied().zip(passes.iter().map(Vec::as_slice)), limit)
        })
    }

    /// Of the slots that are set for each segment.
    pub(super) fn newest_among<'a>(
        &self,
        segments: impl Iterator<Item = (&'a Self, &'a [u64])>,
        limit: usize,
    ) -> Vec<Item> {
        let mut kept = Vec::new();
        let cut = |kept: &mut Vec<_>| {
            if kept.len() > limit {
                kept.select_nth_unstable(limit);
                kept.truncate(limit);
            }
        };
        for (number, (index, passes)) in segments.enumerate() {
            for slot in each_bit(passes) {
                kept.push((index.columns.age(slot), number));
                if kept.len() > limit.saturating_mul(2).max(1_024) {
                    cut(&mut kept);
                }
            }
        }
        cut(&mut kept);
        kept.sort_unstable();
        kept.dedup_by_key(|(age, _)| *age);
        self.note_segments(kept.iter().map(|((_, item), number)| (*item, *number)));
        kept.into_iter().map(|((_, item), _)| item).collect()
    }
}
