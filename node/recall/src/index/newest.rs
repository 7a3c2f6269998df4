//! Lists the newest items that pass a filter. A list of memories costs what the memories cost, however many turns there are.

use std::cmp::Reverse;
use std::sync::Arc;

use waggle_domain::base::id::Item;
use waggle_domain::base::kind::Confidence;
use waggle_domain::base::time::Millis;
use waggle_domain::governance::permissions::Permissions;

use super::columns::flag;
use super::filter::{Compiled, keep};
use super::{Filter, IndexedTurn, TenantIndex, each_bit};

/// A memory or turn, with what a briefing chooses by before it reads the row.
pub(crate) struct Listed {
    pub(crate) item: Item,
    pub(crate) is_explicit: bool,
    /// False also where the document was not classified.
    pub(crate) is_suggestion: bool,
    pub(crate) author: Option<Arc<str>>,
}

pub(crate) struct ListedActivity {
    pub(crate) turn: IndexedTurn,
    /// Equal for the turns of one conversation.
    pub(crate) conversation: u64,
    pub(crate) at: Millis,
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
                    is_suggestion: index.columns.flags[slot] & flag::SUGGESTION != 0,
                    author: index.names.authors.shared(index.columns.author[slot]),
                }
            };
            self.newest_slots(passing, limit).into_iter().map(listed).collect()
        })
    }

    /// The newest activities of coding clients that have a failure, and as many that have a success, newest first.
    pub(crate) fn newest_activities(
        &self,
        filter: &Filter,
        permissions: Option<&Permissions>,
        limit: usize,
    ) -> Vec<ListedActivity> {
        self.with_segments(|segments| {
            let passing = |index: &&Self| {
                Compiled::new(filter, &index.names)
                    .permitted(permissions, &index.names)
                    .passing(index)
            };
            let passes: Vec<Vec<u64>> = segments.iter().map(passing).collect();
            let newest = [flag::HAS_FAILURE, flag::HAS_SUCCESS].map(|wanted| {
                let mut passes = passes.clone();
                for (index, bits) in segments.iter().zip(&mut passes) {
                    keep(bits, |slot| index.columns.flags[slot] & wanted != 0);
                }
                self.newest_slots(segments.iter().copied().zip(passes.iter().map(Vec::as_slice)), limit)
            });
            let listed = |(_, number, slot): (Item, usize, u32)| {
                let (index, at) = (segments[number], slot as usize);
                let is_coding = index.coding_agents().any(|agent| agent == index.columns.agent[at]);
                Some(ListedActivity {
                    turn: index.turn_in(slot).filter(|_| is_coding)?,
                    conversation: (number as u64) << 32 | u64::from(index.columns.chain[at]),
                    at: index.columns.valid_from(at),
                })
            };
            let mut all: Vec<ListedActivity> = newest.into_iter().flatten().filter_map(listed).collect();
            all.sort_by_key(|one| Reverse((one.at, one.turn.id)));
            all.dedup_by_key(|one| one.turn.id);
            all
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
