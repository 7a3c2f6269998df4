//! The candidates by embedding, and the meaning and cosine of every candidate.

use std::cell::RefCell;
use std::collections::BTreeMap;

use crate::lexical::bit;
use crate::vectors::stored::RowBuffer;
use crate::vectors::{Query, Shortlist, Vectors};

use super::centring::centre;
use super::lanes::{self, Lane};
use super::query::IndexQuery;
use super::search::{Found, Scratch, Segment};
use super::top::Top;
use super::{TenantIndex, each_bit};

/// Rows that the sign scan hands to the exact comparison, of so many that pass the filter. Among 15,000 real vectors, 400 hold the
/// nearest ten. The list grows with the square root from there.
fn shortlist_length(passed: usize) -> f32 {
    (400.0 * (passed as f32 / 15_000.0).sqrt()).clamp(400.0, 4_000.0)
}

/// Which vectors are compared exactly.
#[derive(Clone, Copy)]
enum Compared {
    /// All, in one scan.
    All,
    /// Those that pass the filter, one by one.
    Passing,
    Shortlist,
}

/// The candidates of a search in one segment.
#[derive(Default)]
pub(super) struct Pool {
    /// The nearest by meaning.
    pub(super) nearest: Found,
    /// Those, the best by words, and the turns next to the best of both; ascending.
    pub(super) slots: Vec<u32>,
    /// For each of `slots`, the best cosine of any of its vectors with the query as given.
    pub(super) cosines: Vec<Option<f32>>,
    /// Whether the scope was large enough to centre the query.
    pub(super) is_centred: bool,
}

pub(super) fn search(
    indexes: &[&TenantIndex],
    segments: &mut [Segment<'_>],
    query: &IndexQuery<'_>,
    by_words: &[Lane],
) -> Vec<Pool> {
    let first = indexes[0];
    let Some(vector) = query
        .vector
        .filter(|vector| vector.components.len() == first.dimensions)
    else {
        let pool = |(one, by_words): (&mut Segment<'_>, &Lane)| {
            one.index
                .pool(by_words, Lane::default(), one.scratch, |_| None, |_| None)
        };
        return segments.iter_mut().zip(by_words).map(pool).collect();
    };
    let buffer = RefCell::new(RowBuffer::default());
    let centred = centre(segments, vector, query.tuning, |index, slot, sum| {
        index.add_whole(slot, sum, &mut buffer.borrow_mut())
    });
    let given = first.vectors.query(vector.components, vector.scale);
    let prepared = first.vectors.query(&centred.components, centred.scale);
    let meaning_of = |index: &TenantIndex, slot: u32| {
        let (whole, part) = index.dots(&prepared, slot, &mut buffer.borrow_mut())?;
        Some(index.meaning(slot, whole, part) - centred.offset)
    };
    let cosine_of = |index: &TenantIndex, slot: u32| {
        let (whole, part) = index.dots(&given, slot, &mut buffer.borrow_mut())?;
        Some(whole.max(part))
    };
    // By segment and slot. Comparing a row while it is in the buffer costs less than reading it from its file again.
    let cosines = RefCell::new(BTreeMap::new());
    let compared = compared(segments, query.tuning.exact_scan_max);
    let mut shortlists = match compared {
        Compared::Shortlist => shortlists(segments, &prepared),
        Compared::All | Compared::Passing => Vec::new(),
    };
    let found = segments.iter_mut().enumerate().map(|(number, one)| {
        let (index, passes) = (one.index, &one.scratch.passes);
        let slots = match compared {
            _ if one.passed == 0 => return Found::new(),
            Compared::All if index.stored.is_empty() => {
                return index.scan(query, &prepared, centred.offset, one.scratch);
            }
            Compared::All | Compared::Passing => each_bit(passes).collect(),
            Compared::Shortlist => std::mem::take(&mut shortlists[number]),
        };
        index.nearest_of(query, &slots, one.scratch, |slot| {
            if matches!(compared, Compared::Shortlist) && !index.stored.is_empty() {
                cosines.borrow_mut().insert((number, slot), cosine_of(index, slot)?);
            }
            meaning_of(index, slot)
        })
    });
    let nearest = lanes::best(indexes, found.collect(), query.tuning);
    let pools =
        segments
            .iter_mut()
            .zip(by_words)
            .zip(nearest)
            .enumerate()
            .map(|(number, ((one, by_words), nearest))| {
                let index = one.index;
                let cosine_of = |slot: u32| {
                    cosines
                        .borrow()
                        .get(&(number, slot))
                        .copied()
                        .or_else(|| cosine_of(index, slot))
                };
                Pool {
                    is_centred: centred.is_centred,
                    ..index.pool(
                        by_words,
                        nearest,
                        one.scratch,
                        |slot| meaning_of(index, slot),
                        cosine_of,
                    )
                }
            });
    pools.collect()
}

/// The slots of each segment that are worth comparing. The segments share one list of whole texts and one of passages, because the
/// nearest rows may all be in any one of them.
fn shortlists(segments: &[Segment<'_>], prepared: &Query) -> Vec<Vec<u32>> {
    let passed: usize = segments.iter().map(|one| one.passed).sum();
    let mut slots = vec![Vec::new(); segments.len()];
    let tables: [fn(&TenantIndex) -> &Vectors; 2] = [|index| &index.vectors, |index| &index.passages];
    for table_of in tables {
        let mut near = Shortlist::new(shortlist_length(passed) as usize);
        for (number, one) in segments.iter().enumerate().filter(|(_, one)| one.passed > 0) {
            table_of(one.index).offer(prepared, number, &mut near, |slot| bit(&one.scratch.passes, slot));
        }
        for (number, rows) in near.finish(segments.len()).into_iter().enumerate() {
            slots[number].extend(table_of(segments[number].index).slots_of(rows));
        }
    }
    for own in &mut slots {
        own.sort_unstable();
        own.dedup();
    }
    slots
}

fn compared(segments: &[Segment<'_>], exact_max: usize) -> Compared {
    let is_within = |count: &dyn Fn(&Segment<'_>) -> usize| segments.iter().map(count).sum::<usize>() <= exact_max;
    let passing_rows = |one: &Segment<'_>| {
        let passages = one
            .index
            .passage_rows
            .iter()
            .filter(|(slot, _)| bit(&one.scratch.passes, **slot));
        one.passed + passages.map(|(_, rows)| rows.len()).sum::<usize>()
    };
    if is_within(&|one| one.index.vectors.len() + one.index.passages.len()) {
        Compared::All
    } else if is_within(&|one| one.passed) && is_within(&passing_rows) {
        Compared::Passing
    } else {
        Compared::Shortlist
    }
}

impl TenantIndex {
    /// A long memory is as near as its best passage. A message is half that, half its whole text, because a single sentence
    /// of it may not be what it is about. `part` is NaN for an item with one vector.
    pub(super) fn meaning(&self, slot: u32, whole: f32, part: f32) -> f32 {
        if !part.is_nan() && self.columns.is_turn(slot as usize) {
            f32::midpoint(whole, part)
        } else {
            whole.max(part)
        }
    }

    /// Compares every vector that passes the filter.
    fn scan(&self, query: &IndexQuery<'_>, prepared: &Query, offset: f32, scratch: &mut Scratch) -> Found {
        let mut top = Top::new(&self.columns, query.tuning.candidates_per_lane);
        let (passes, meanings) = (&scratch.passes, &mut scratch.meaning);
        let wanted = |slot| bit(passes, slot);
        // `max` ignores the initial NaN.
        self.passages.scan(prepared, wanted, |slot, dot| {
            meanings[slot as usize] = dot.max(meanings[slot as usize]);
        });
        self.vectors.scan(prepared, wanted, |slot, dot| {
            let meaning = self.meaning(slot, dot, meanings[slot as usize]) - offset;
            meanings[slot as usize] = meaning;
            top.offer(meaning, slot);
        });
        top.finish(query.tuning.neighbours_of)
    }

    /// Compares `slots`, which pass the filter and are distinct.
    pub(super) fn nearest_of(
        &self,
        query: &IndexQuery<'_>,
        slots: &[u32],
        scratch: &mut Scratch,
        meaning_of: impl Fn(u32) -> Option<f32>,
    ) -> Found {
        let mut top = Top::new(&self.columns, query.tuning.candidates_per_lane);
        for slot in slots {
            if let Some(meaning) = meaning_of(*slot) {
                scratch.meaning[*slot as usize] = meaning;
                top.offer(meaning, *slot);
            }
        }
        top.finish(query.tuning.neighbours_of)
    }

    /// Joins both sorts of candidates, and compares those that were not compared yet.
    pub(super) fn pool(
        &self,
        by_words: &Lane,
        nearest: Lane,
        scratch: &mut Scratch,
        meaning_of: impl Fn(u32) -> Option<f32>,
        cosine_of: impl Fn(u32) -> Option<f32>,
    ) -> Pool {
        let mut slots: Vec<u32> = by_words
            .found
            .iter()
            .chain(&nearest.found)
            .map(|(_, slot)| *slot)
            .collect();
        for lane in [by_words, &nearest] {
            for (_, slot) in lane.found.iter().take(lane.leading) {
                let [_, before, after, _] = self.around(*slot as usize, &scratch.passes);
                slots.extend(before.into_iter().chain(after));
            }
        }
        slots.sort_unstable();
        slots.dedup();
        let compare = |slot: &u32| {
            let meaning = &mut scratch.meaning[*slot as usize];
            if meaning.is_nan() {
                *meaning = meaning_of(*slot)?;
            }
            cosine_of(*slot)
        };
        Pool {
            cosines: slots.iter().map(compare).collect(),
            nearest: nearest.found,
            slots,
            is_centred: false,
        }
    }
}
