//! Lists the newest items that pass a filter. A list of memories costs what the memories cost, however many turns there are.

use std::cmp::Reverse;
use std::collections::HashSet;

use waggle_domain::base::id::{Item, TurnId};
use waggle_domain::base::time::Millis;
use waggle_domain::governance::permissions::Permissions;

use super::columns::{Age, flag};
use super::filter::Compiled;
use super::{Filter, IndexedTurn, TenantIndex, each_bit};

pub(crate) struct ListedActivity {
    pub(crate) turn: IndexedTurn,
    /// Equal for the turns of one conversation.
    pub(crate) conversation: u64,
    pub(crate) at: Millis,
}

impl TenantIndex {
    pub(crate) fn newest(&self, filter: &Filter, permissions: Option<&Permissions>, limit: usize) -> Vec<Item> {
        self.with_segments(|segments| {
            let passes = segments.iter().map(|index| {
                let compiled = Compiled::new(filter, &index.names).permitted(permissions, &index.names);
                compiled.passing(index)
            });
            let passes: Vec<Vec<u64>> = passes.collect();
            let passing = segments.iter().copied().zip(passes.iter().map(Vec::as_slice));
            self.newest_among(passing, limit)
        })
    }

    /// The user's last turn in each conversation, among the newest `limit` turns. Without a session, each turn stands for itself.
    pub(crate) fn newest_of_each_conversation(
        &self,
        filter: &Filter,
        permissions: Option<&Permissions>,
        limit: usize,
    ) -> Vec<TurnId> {
        self.with_segments(|segments| {
            let passes = Vec::from_iter(segments.iter().map(|index| index.passing(filter, permissions)));
            let passing = segments.iter().copied().zip(passes.iter().map(Vec::as_slice));
            let mut newest = self.newest_slots(passing, limit);
            // The turns of a hand-off may all have one time.
            newest.sort_by_key(|(_, number, slot)| {
                let columns = &segments[*number].columns;
                Reverse((columns.valid_from[*slot as usize], columns.turn_index[*slot as usize]))
            });
            let mut seen = HashSet::new();
            let mut turns = Vec::new();
            for (_, number, slot) in newest {
                let columns = &segments[number].columns;
                if let Some(turn) = segments[number].turn_in(slot).filter(|turn| turn.is_by_user)
                    && (columns.session[slot as usize] == 0 || seen.insert((number, columns.chain[slot as usize])))
                {
                    turns.push(turn.id);
                }
            }
            turns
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
            let compile = |index: &&Self| Compiled::new(filter, &index.names).permitted(permissions, &index.names);
            let filters = Vec::from_iter(segments.iter().map(compile));
            let newest = [flag::HAS_FAILURE, flag::HAS_SUCCESS].map(|wanted| {
                let passes = segments
                    .iter()
                    .zip(&filters)
                    .map(|(index, filter)| filter.passing_with(index, wanted));
                let passes = Vec::from_iter(passes);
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
        let (mut kept, mut oldest) = (Vec::new(), i64::MIN);
        // Returns a time before which nothing can be among the newest.
        let cut = |kept: &mut Vec<(Age, usize, u32)>| {
            let ((Reverse(at), _), ..) = *kept.select_nth_unstable(limit).1;
            kept.truncate(limit);
            at
        };
        for (number, (index, passes)) in segments.enumerate() {
            let blocks = passes.iter().zip(index.columns.valid_from.chunks(64)).enumerate();
            let latest = |(block, (_, times)): (usize, (&u64, &[i64]))| {
                (Reverse(times.iter().copied().fold(i64::MIN, i64::max)), block)
            };
            let mut blocks = Vec::from_iter(blocks.filter(|(_, (word, _))| **word != 0).map(latest));
            blocks.sort();
            for (Reverse(latest), block) in blocks {
                if latest < oldest {
                    break;
                }
                let slots = each_bit(&passes[block..=block]).map(|at| block as u32 * 64 + at);
                kept.extend(slots.map(|slot| (index.columns.age(slot), number, slot)));
                if kept.len() > limit.saturating_mul(2).max(1_024) {
                    oldest = oldest.max(cut(&mut kept));
                }
            }
        }
        if kept.len() > limit {
            cut(&mut kept);
        }
        kept.sort_unstable();
        kept.dedup_by_key(|(age, ..)| *age);
        self.note_segments(kept.iter().map(|((_, item), number, _)| (*item, *number)));
        kept.into_iter()
            .map(|((_, item), number, slot)| (item, number, slot))
            .collect()
    }
}
