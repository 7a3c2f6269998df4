//! Search in an index that holds no vectors. An external service proposes candidates; they pass the same filter as any
//! other item, and their cosines come from the stored vectors, so a stale candidate can neither appear nor rank wrongly.

use waggle_domain::base::id::Item;
use waggle_domain::graph::memory::Vector;

use super::centring::centre;
use super::filter::{Compiled, Verdict};
use super::lanes::Lane;
use super::meaning::Pool;
use super::query::{Filter, IndexQuery, QueryVector};
use super::search::{Found, Segment};
use super::top::Top;
use super::{TenantIndex, each_bit};
use crate::lexical::bit;

/// The most vectors that a search reads when the candidates are missing or too few.
const EXACT_MAX: usize = 100_000;
/// With fewer nearest candidates left by the filter, all items that pass it are compared.
const PASSING_MIN: usize = 100;

/// Items that may be near a query.
#[derive(Clone, Debug, Default)]
pub struct Candidates {
    /// The nearest in the tenant, unfiltered.
    pub nearest: Vec<Item>,
    /// Whether the service has more than `nearest`.
    pub truncated: bool,
    /// Changed items that the service may not have yet.
    pub pending: Vec<Item>,
}

/// What an index without vectors needs for a search.
#[derive(Clone, Copy)]
pub struct External<'a> {
    /// Reads an item's stored vector.
    pub vector_of: &'a dyn Fn(Item) -> Option<Vector>,
    /// `None` if the service gave no usable response.
    pub candidates: Option<&'a Candidates>,
}

impl TenantIndex {
    /// An empty index that keeps words and columns, but no vectors.
    pub fn without_vectors(model: &str, dimensions: usize) -> Self {
        Self {
            external: true,
            ..Self::new(model, dimensions)
        }
    }

    /// Whether it was made by [`Self::without_vectors`].
    pub(crate) fn is_external(&self) -> bool {
        self.external
    }

    /// As [`Self::nearest`]; an index without vectors reads them through `vector_of`.
    pub fn nearest_stored(
        &self,
        text: &str,
        vector: &Vector,
        filter: &Filter,
        limit: usize,
        vector_of: &dyn Fn(Item) -> Option<Vector>,
    ) -> Vec<(Item, f32)> {
        let (components, scale) = (vector.whole_text(), f32::from_bits(vector.scale_bits));
        if !self.external {
            return self.nearest(text, components, scale, filter, limit);
        }
        let compiled = Compiled::new(filter, &self.names);
        let slots: Vec<u32> = if self.len() > super::nearest::COMPARED_MAX {
            self.slots_sharing_rare_words(text)
        } else {
            each_bit(&self.alive).collect()
        };
        let mut top = Top::new(&self.columns, limit);
        for slot in slots {
            if bit(&self.alive, slot)
                && compiled.verdict(&self.columns, slot as usize) == Verdict::Passes
                && let Some(stored) = self.stored(slot, components.len(), vector_of)
            {
                top.offer(dots(&stored, QueryVector { components, scale }).0, slot);
            }
        }
        let found = top.sorted().into_iter().take(limit);
        found
            .map(|(cosine, slot)| (self.columns.item[slot as usize], cosine))
            .collect()
    }

    pub(super) fn search_stored_vectors(
        &self,
        query: &IndexQuery<'_>,
        external: External<'_>,
        by_words: &Lane,
        segment: &mut Segment<'_>,
    ) -> Pool {
        let Some(vector) = query.vector else {
            return self.pool(by_words, Lane::default(), segment.scratch, &[], |_| None);
        };
        let stored = |slot: u32| self.stored(slot, vector.components.len(), external.vector_of);
        let centred = centre(std::slice::from_ref(segment), vector, query.tuning, |_, slot, sum| {
            let Some(stored) = stored(slot) else { return false };
            let scale = f32::from_bits(stored.scale_bits);
            let components = sum.iter_mut().zip(&stored.components);
            components.for_each(|(sum, component)| *sum += f32::from(*component) * scale);
            true
        });
        let centred_vector = QueryVector {
            components: &centred.components,
            scale: centred.scale,
        };
        let compare = |slot: u32| {
            let stored = stored(slot)?;
            Some(self.nearness(
                slot,
                [dots(&stored, centred_vector), dots(&stored, vector)],
                centred.offset,
            ))
        };
        let Segment { scratch, passed, .. } = segment;
        let slots = self.slots_to_compare(external.candidates, &by_words.found, *passed, &scratch.passes);
        let (found, cosines) = self.nearest_of(query, &slots, scratch, compare);
        let nearest = Lane {
            found,
            leading: query.tuning.neighbours_of,
        };

        Pool {
            is_centred: centred.is_centred,
            ..self.pool(by_words, nearest, scratch, &cosines, compare)
        }
    }

    /// Only slots that pass the filter, each once and ascending.
    fn slots_to_compare(
        &self,
        candidates: Option<&Candidates>,
        by_words: &Found,
        passed: usize,
        passes: &[u64],
    ) -> Vec<u32> {
        let passing = |items: &[Item]| -> Vec<u32> {
            let known = items.iter().filter_map(|item| self.slot_of(*item));
            known.filter(|slot| bit(passes, *slot)).collect()
        };
        let mut slots = Vec::new();
        let mut are_enough = false;
        if let Some(candidates) = candidates {
            slots = passing(&candidates.nearest);
            are_enough = !candidates.truncated || slots.len() >= PASSING_MIN;
            slots.extend(passing(&candidates.pending));
        }
        if !are_enough && passed <= EXACT_MAX {
            return each_bit(passes).collect();
        }
        slots.extend(by_words.iter().map(|(_, slot)| *slot));
        slots.sort_unstable();
        slots.dedup();
        slots
    }

    /// A slot's stored vector, if it can be compared with a query.
    fn stored(&self, slot: u32, dimensions: usize, vector_of: &dyn Fn(Item) -> Option<Vector>) -> Option<Vector> {
        let stored = vector_of(self.columns.item[slot as usize])?;
        let scale = f32::from_bits(stored.scale_bits);
        let is_comparable = stored.model == self.model && stored.has_rows_of(dimensions);
        (is_comparable && scale.is_finite() && scale > 0.0).then_some(stored)
    }
}

/// The dot products with the whole text and with its best part, which is NaN if it has none.
fn dots(stored: &Vector, query: QueryVector<'_>) -> (f32, f32) {
    let scale = f32::from_bits(stored.scale_bits) * query.scale;
    let mut dots = stored.dots(query.components).map(|dot| dot as f32 * scale);
    (dots.next().unwrap_or(0.0), dots.fold(f32::NAN, f32::max))
}

#[cfg(test)]
mod tests {
    use crate::rank::Tuning;
    use waggle_domain::base::id::MemoryId;
    use waggle_domain::base::kind::Confidence;
    use waggle_domain::base::time::Millis;

    use super::*;
    use crate::index::{Document, Preferences};

    fn item(number: u32) -> Item {
        Item::Memory(MemoryId::from_bytes(u128::from(number).to_be_bytes()))
    }

    /// Items 1 to 3 match the query, in this order; all others are orthogonal to it.
    fn vector_of(of: Item) -> Option<Vector> {
        let known = [(1, [100, 0]), (2, [80, 60]), (3, [60, 80])];
        let known = known.into_iter().find(|(number, _)| item(*number) == of);
        Some(Vector {
            model: "m".to_owned(),
            scale_bits: 0.01_f32.to_bits(),
            components: known.map_or(vec![0, 100], |(_, components)| components.to_vec()),
        })
    }

    fn document(number: u32) -> Document {
        Document {
            item: item(number),
            namespace: if number == 2 { "secret" } else { "open" }.to_owned(),
            project_key: String::new(),
            session: String::new(),
            agent_key: String::new(),
            also_sessions: Vec::new(),
            also_agent_keys: Vec::new(),
            speaker: String::new(),
            kind: None,
            confidence: Confidence::Explicit,
            tags: Vec::new(),
            label: String::new(),
            text: "filler".to_owned(),
            aliases: Vec::new(),
            valid_from: Millis(0),
            valid_from_stated: false,
            valid_to: None,
            observed_at: Millis(0),
            recorded_at: Millis(0),
            turn_index: None,
            from_turns: Vec::new(),
            vector: vector_of(item(number)),
            awaits_vector: false,
        }
    }

    #[test]
    fn candidates_are_filtered_and_completed() {
        let mut index = TenantIndex::without_vectors("m", 2);
        (0..2_000).for_each(|number| index.upsert(&document(number)));
        assert_eq!((index.vector_count(), index.awaiting_count()), (0, 0));
        let filter = Filter {
            namespaces: Some(vec!["open".to_owned()]),
            ..Filter::current(Millis(1))
        };
        let tuning = Tuning::default();
        let query = IndexQuery {
            text: "unrelated",
            vector: Some(QueryVector {
                components: &[100, 0],
                scale: 0.01,
            }),
            filter: &filter,
            prefer: Preferences::default(),
            now: Millis(1),
            limit: 10,
            explain: false,
            tuning: &tuning,
        };
        let given = |nearest: &[u32], truncated: bool, pending: &[u32]| {
            Some(Candidates {
                nearest: nearest.iter().copied().map(item).collect(),
                truncated,
                pending: pending.iter().copied().map(item).collect(),
            })
        };
        for (case, candidates, expected) in [
            ("hidden and deleted", given(&[2, 3, 9_999], false, &[]), vec![3]),
            ("not yet sent", given(&[3], false, &[1, 2]), vec![1, 3]),
            ("too few pass", given(&[2], true, &[]), vec![1, 3]),
            ("no response", None, vec![1, 3]),
        ] {
            let external = External {
                vector_of: &vector_of,
                candidates: candidates.as_ref(),
            };
            let focus = crate::index::Focus {
                external: Some(external),
                ..Default::default()
            };
            let hits = index.search(&query, focus).hits;
            let matches = hits.iter().filter(|hit| hit.cosine.is_some_and(|cosine| cosine > 0.0));
            let found: Vec<Item> = matches.map(|hit| hit.item).collect();
            assert_eq!(found, expected.into_iter().map(item).collect::<Vec<_>>(), "{case}");
        }
        let near = index.nearest_stored("", &vector_of(item(1)).unwrap(), &filter, 2, &vector_of);
        assert_eq!((near[0].0, near[1].0), (item(1), item(3)));
    }
}
