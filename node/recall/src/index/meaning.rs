//! The candidates by embedding, and the meaning and cosine of every candidate.

use crate::lexical::bit;
use crate::vectors::{NO_ROW, Query};

use super::query::IndexQuery;
use super::search::{Found, Scratch};
use super::top::Top;
use super::{TenantIndex, each_bit};

/// Rows that the sign scan hands to the exact comparison.
const SHORTLIST: usize = 2_000;

/// The candidates of a search.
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

impl TenantIndex {
    pub(super) fn search_meaning(
        &self,
        query: &IndexQuery<'_>,
        by_words: &Found,
        passed: usize,
        scratch: &mut Scratch,
    ) -> Pool {
        let Some(vector) = query.vector.filter(|vector| vector.components.len() == self.dimensions) else {
            return self.pool(query, by_words, Found::new(), scratch, |_| None, |_| None);
        };
        let centred = self.centre(vector, (&scratch.passes, passed), query.tuning, |slot, sum| {
            let row = self.row_of(slot);
            row.inspect(|row| self.vectors.add_to(*row, sum)).is_some()
        });
        let given = self.vectors.query(vector.components, vector.scale);
        let prepared = self.vectors.query(&centred.components, centred.scale);
        let meaning_of = |slot: u32| {
            let (whole, part) = self.dots(&prepared, slot)?;
            Some(self.meaning(slot, whole, part) - centred.offset)
        };
        let nearest = match self.shortlist(query, &prepared, passed, &scratch.passes) {
            Some(slots) => self.nearest_of(query, &slots, scratch, meaning_of),
            None => self.scan(query, &prepared, centred.offset, scratch),
        };
        let cosine_of = |slot: u32| self.dots(&given, slot).map(|(whole, part)| whole.max(part));
        Pool {
            is_centred: centred.is_centred,
            ..self.pool(query, by_words, nearest, scratch, meaning_of, cosine_of)
        }
    }

    /// A long memory is as near as its best passage. A message is half that, half its whole text, because a single sentence
    /// of it may not be what it is about. `part` is NaN for an item with one vector.
    pub(super) fn meaning(&self, slot: u32, whole: f32, part: f32) -> f32 {
        if !part.is_nan() && self.columns.is_turn(slot as usize) {
            f32::midpoint(whole, part)
        } else {
            whole.max(part)
        }
    }

    /// The slots worth comparing; None if the index is small enough to compare all.
    fn shortlist(&self, query: &IndexQuery<'_>, prepared: &Query, passed: usize, passes: &[u64]) -> Option<Vec<u32>> {
        let exact_max = query.tuning.exact_scan_max;
        if self.vectors.len() + self.passages.len() <= exact_max {
            return None;
        }
        let wanted = |slot| bit(passes, slot);
        let with_passages = self.passage_rows.iter().filter(|(slot, _)| wanted(**slot));
        if passed <= exact_max && passed + with_passages.map(|(_, rows)| rows.len()).sum::<usize>() <= exact_max {
            return Some(each_bit(passes).collect());
        }
        let mut slots = self.vectors.shortlist(prepared, SHORTLIST, wanted);
        slots.extend(self.passages.shortlist(prepared, SHORTLIST, wanted));
        slots.sort_unstable();
        slots.dedup();
        Some(slots)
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
        query: &IndexQuery<'_>,
        by_words: &Found,
        nearest: Found,
        scratch: &mut Scratch,
        meaning_of: impl Fn(u32) -> Option<f32>,
        cosine_of: impl Fn(u32) -> Option<f32>,
    ) -> Pool {
        let mut slots: Vec<u32> = by_words.iter().chain(&nearest).map(|(_, slot)| *slot).collect();
        for found in [by_words, &nearest] {
            for (_, slot) in found.iter().take(query.tuning.neighbours_of) {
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
            nearest,
            slots,
            is_centred: false,
        }
    }

    fn row_of(&self, slot: u32) -> Option<u32> {
        Some(self.columns.vector_row[slot as usize]).filter(|row| *row != NO_ROW)
    }

    /// The dot products with a slot's whole text and with its best part, which is NaN if it has none.
    fn dots(&self, query: &Query, slot: u32) -> Option<(f32, f32)> {
        let whole = self.vectors.cosine(query, self.row_of(slot)?);
        let parts = self.passage_rows.get(&slot).into_iter().flatten();
        let parts = parts.map(|row| self.passages.cosine(query, *row));
        Some((whole, parts.fold(f32::NAN, f32::max)))
    }

    /// Replaces a slot's vectors by the rows of `components`: the whole text, then its passages.
    pub(super) fn set_vectors(&mut self, slot: u32, components: &[i8], scale: f32) {
        let row = std::mem::replace(&mut self.columns.vector_row[slot as usize], NO_ROW);
        if row != NO_ROW {
            self.vectors.remove(row);
        }
        for row in self.passage_rows.remove(&slot).unwrap_or_default() {
            self.passages.remove(row);
        }
        let mut rows = components.chunks_exact(self.dimensions.max(1));
        if let Some(whole) = rows.next() {
            self.columns.vector_row[slot as usize] = self.vectors.insert(slot, whole, scale);
        }
        let passages: Vec<u32> = rows.map(|row| self.passages.insert(slot, row, scale)).collect();
        if !passages.is_empty() {
            self.passage_rows.insert(slot, passages);
        }
    }
}
