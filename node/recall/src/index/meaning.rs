//! The candidates by embedding, and the meaning and cosine of every candidate.

use std::cell::RefCell;

use crate::lexical::bit;
use waggle_vectors::stored::RowBuffer;
use waggle_vectors::{Query, Shortlist, Vectors};

use super::centring::centre;
use super::lanes::{self, Lane};
use super::query::IndexQuery;
use super::rows::Dots;
use super::scratch::Scratch;
use super::search::{Found, Segment};
use super::top::Top;
use super::{TenantIndex, each_bit};

/// Rows that the sign scan hands to the exact comparison, of so many that pass the filter. Among 15,000 real vectors, 400 hold the
/// nearest ten. The list grows with the square root from there.
fn shortlist_length(passed: usize) -> f32 {
    (400.0 * (passed as f32 / 15_000.0).sqrt()).clamp(400.0, 1_000.0)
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

/// How near a slot is to the query.
#[derive(Clone, Copy)]
pub(super) struct Nearness {
    /// To the centred query.
    meaning: f32,
    /// The best cosine of any of its vectors with the query as given.
    cosine: f32,
}

/// The slots that were compared one by one, ascending, each with its cosine.
type Cosines = Vec<(u32, f32)>;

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
            one.index.pool(by_words, Lane::default(), one.scratch, &[], |_| None)
        };
        return segments.iter_mut().zip(by_words).map(pool).collect();
    };
    let buffer = RefCell::new(RowBuffer::default());
    let centred = centre(segments, vector, query.tuning, |index, slot, sum| {
        index.add_whole(slot, sum, &mut buffer.borrow_mut())
    });
    let given = first.vectors.query(vector.components, vector.scale);
    let prepared = first.vectors.query(&centred.components, centred.scale);
    let compare = |index: &TenantIndex, slot: u32| {
        let dots = index.dots([&prepared, &given], slot, &mut buffer.borrow_mut())?;
        Some(index.nearness(slot, dots, centred.offset))
    };
    let compared = compared(segments, query.tuning.exact_scan_max);
    let mut shortlists = match compared {
        Compared::Shortlist => shortlists(segments, &prepared),
        Compared::All | Compared::Passing => Vec::new(),
    };
    let mut found = Vec::new();
    let mut cosines = Vec::new();
    for (number, one) in segments.iter_mut().enumerate() {
        let index = one.index;
        let (nearest, own_cosines) = match compared {
            _ if one.passed == 0 => Default::default(),
            Compared::All if index.stored.is_empty() => {
                (index.scan(query, &prepared, centred.offset, one.scratch), Vec::new())
            }
            Compared::All | Compared::Passing => {
                let slots = Vec::from_iter(each_bit(&one.scratch.passes));
                index.nearest_of(query, &slots, one.scratch, |slot| compare(index, slot))
            }
            Compared::Shortlist => {
                let slots = std::mem::take(&mut shortlists[number]);
                index.prefetch(&slots);
                index.nearest_of(query, &slots, one.scratch, |slot| compare(index, slot))
            }
        };
        found.push(nearest);
        cosines.push(own_cosines);
    }
    let mut pools = Vec::new();
    for (number, nearest) in lanes::best(indexes, found, query.tuning).into_iter().enumerate() {
        let Segment { index, scratch, .. } = &mut segments[number];
        pools.push(Pool {
            is_centred: centred.is_centred,
            ..index.pool(&by_words[number], nearest, scratch, &cosines[number], |slot| {
                compare(index, slot)
            })
        });
    }
    pools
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
            slots[number].extend(table_of(segments[number].index).owners_of(rows));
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
        let passages = each_bit(&one.scratch.passes).flat_map(|slot| one.index.parts_of(slot));
        one.passed + passages.count()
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
    fn meaning(&self, slot: u32, whole: f32, part: f32) -> f32 {
        if !part.is_nan() && self.columns.is_turn(slot as usize) {
            f32::midpoint(whole, part)
        } else {
            whole.max(part)
        }
    }

    /// From its products with the centred query and with the query as given. `offset` is that of the centred one.
    pub(super) fn nearness(&self, slot: u32, [centred, given]: [Dots; 2], offset: f32) -> Nearness {
        Nearness {
            meaning: self.meaning(slot, centred.0, centred.1) - offset,
            cosine: given.0.max(given.1),
        }
    }

    /// Compares every vector that passes the filter.
    fn scan(&self, query: &IndexQuery<'_>, prepared: &Query, offset: f32, scratch: &mut Scratch) -> Found {
        let mut top = Top::new(&self.columns, query.tuning.candidates_per_lane);
        let (passes, meanings) = scratch.for_scan();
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

    /// Compares `slots`, which pass the filter and ascend.
    pub(super) fn nearest_of(
        &self,
        query: &IndexQuery<'_>,
        slots: &[u32],
        scratch: &mut Scratch,
        compare: impl Fn(u32) -> Option<Nearness>,
    ) -> (Found, Cosines) {
        let mut top = Top::new(&self.columns, query.tuning.candidates_per_lane);
        let mut cosines = Vec::with_capacity(slots.len());
        for slot in slots {
            if let Some(near) = compare(*slot) {
                scratch.set_meaning(*slot, near.meaning);
                top.offer(near.meaning, *slot);
                cosines.push((*slot, near.cosine));
            }
        }
        (top.finish(query.tuning.neighbours_of), cosines)
    }

    /// Joins both sorts of candidates, and compares those that were not compared yet.
    pub(super) fn pool(
        &self,
        by_words: &Lane,
        nearest: Lane,
        scratch: &mut Scratch,
        known: &[(u32, f32)],
        compare: impl Fn(u32) -> Option<Nearness>,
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
        self.prefetch(&slots);
        let cosine_of = |slot: &u32| {
            if let Ok(at) = known.binary_search_by_key(slot, |(slot, _)| *slot) {
                return Some(known[at].1);
            }
            let near = compare(*slot)?;
            scratch.set_meaning(*slot, near.meaning);
            Some(near.cosine)
        };
        Pool {
            cosines: slots.iter().map(cosine_of).collect(),
            nearest: nearest.found,
            slots,
            is_centred: false,
        }
    }
}
