//! Nearest by meaning: what duplicate detection asks before a write.

use std::collections::HashMap;

use waggle_domain::base::id::{Item, MemoryId};
use waggle_domain::base::time::Millis;
use waggle_domain::governance::permissions::Permissions;
use waggle_domain::graph::memory::Vector;
use waggle_language::text;

use super::TenantIndex;
use super::columns::flag;
use super::filter::{Compiled, Verdict};
use super::query::Filter;
use super::top::Top;
use crate::lexical::bit;
use waggle_vectors::Query;
use waggle_vectors::stored::RowBuffer;

/// Up to so many documents all are compared; above, those that share a rare word. So a write costs about the same in a
/// large tenant as in a small one. What is lost: near duplicates without any rare word in common, which no rule merges
/// below a cosine of 0.97.
pub(super) const COMPARED_MAX: usize = 4_000;
/// Rarest words that are looked at.
const WORDS_MAX: usize = 8;
/// The start of a text whose keywords are compared.
const KEYWORD_BYTES_MAX: usize = 2_000;

impl TenantIndex {
    /// The items that pass `filter` and whose cosine with a vector of this index's model is highest, best first, at most
    /// `limit`; `text` is what the vector was made from. The vector is unit length: component i is
    /// `components[i] * scale`.
    pub fn nearest(
        &self,
        text: &str,
        components: &[i8],
        scale: f32,
        filter: &Filter,
        limit: usize,
    ) -> Vec<(Item, f32)> {
        if components.len() != self.dimensions {
            return Vec::new();
        }
        let query = self.vectors.query(components, scale);
        let mut found = self.gather(|index| index.own_nearest(text, &query, filter, limit));
        // Stable, so that ties keep the order that their segment gave them.
        found.sort_by(|a, b| b.1.total_cmp(&a.1));
        found.truncate(limit);
        found
    }

    fn own_nearest(&self, text: &str, prepared: &Query, filter: &Filter, limit: usize) -> Vec<(Item, f32)> {
        let compiled = Compiled::new(filter, &self.names);
        if compiled.excludes_all() {
            return Vec::new();
        }
        let mut top = Top::new(&self.columns, limit);
        if self.len() > COMPARED_MAX {
            // Only these are looked at: nothing here grows with the tenant.
            let passes = |slot: &u32| {
                bit(&self.alive, *slot) && compiled.verdict(&self.columns, *slot as usize) == Verdict::Passes
            };
            let slots = self.slots_sharing_rare_words(text).into_iter().filter(passes);
            self.compare_wholes(prepared, slots, |slot, cosine| top.offer(cosine, slot));
        } else {
            let passes = compiled.passing(self);
            self.scan_wholes(
                prepared,
                |slot| bit(&passes, slot),
                |slot, cosine| top.offer(cosine, slot),
            );
        }
        let found = top.sorted();
        found
            .into_iter()
            .take(limit)
            .filter_map(|(cosine, slot)| Some((*self.columns.item.get(slot as usize)?, cosine)))
            .collect()
    }

    /// Raises each memory's score to its cosine with a vector. A memory without a vector of that model keeps its score.
    pub(crate) fn raise_to_cosines(&self, vector: &Vector, scored: &mut [(f32, MemoryId)]) {
        if vector.model != self.model || !vector.has_rows_of(self.dimensions) {
            return;
        }
        let query = self
            .vectors
            .query(&vector.components[..self.dimensions], f32::from_bits(vector.scale_bits));
        let mut buffer = RowBuffer::default();
        for (score, id) in scored {
            let dots = self.with_slot(Item::Memory(*id), |index, slot| {
                index.dots([&query], slot as u32, &mut buffer)
            });
            if let Some([(whole, _)]) = dots.flatten() {
                *score = score.max(whole);
            }
        }
    }

    /// For each memory that has a word of `text`, the share of the text's words that it has. Rare words count more.
    pub(crate) fn keyword_shares(&self, text: &str) -> HashMap<MemoryId, f32> {
        let documents = self.sum(|index| index.slots.len()) as f32;
        let mut shares: HashMap<MemoryId, f32> = HashMap::new();
        let mut total = 0.0;
        for term in text::word_terms(&text[..text.floor_char_boundary(KEYWORD_BYTES_MAX)]) {
            let frequency = self.sum(|index| index.lexicon.frequency(&term)).max(1);
            let weight = (documents / frequency as f32).ln_1p();
            total += weight;
            self.with_segments(|segments| {
                for index in segments {
                    index.lexicon.slots_of(&term, |slot| {
                        if let Item::Memory(id) = index.columns.item[slot as usize]
                            && bit(&index.alive, slot)
                        {
                            *shares.entry(id).or_default() += weight;
                        }
                    });
                }
            });
        }
        shares.values_mut().for_each(|share| *share /= total);
        shares
    }

    /// The user's short statements after a moment that contain `term`, newest first and at most `limit`. None if the term
    /// is too common to name anything.
    pub(crate) fn later_mentions(
        &self,
        term: &str,
        after: Millis,
        (filter, permissions): (&Filter, Option<&Permissions>),
        limit: usize,
    ) -> Vec<Item> {
        if self.sum(|index| index.lexicon.frequency(term)) > COMPARED_MAX {
            return Vec::new();
        }
        let mut found = self.gather(|index| {
            let compiled = Compiled::new(filter, &index.names).permitted(permissions, &index.names);
            let (columns, mut found) = (&index.columns, Vec::new());
            index.lexicon.slots_of(term, |slot| {
                let at = slot as usize;
                if bit(&index.alive, slot)
                    && columns.valid_from(at) > after
                    && columns.flags[at] & (flag::SECONDARY | flag::LONG | flag::ENDS_WITH_QUESTION) == 0
                    && compiled.verdict(columns, at) == Verdict::Passes
                {
                    found.push(columns.age(slot));
                }
            });
            found
        });
        found.sort_unstable();
        found.into_iter().take(limit).map(|(_, item)| item).collect()
    }

    /// Slots, dead ones included, that hold one of the rarest words of `text`.
    pub(super) fn slots_sharing_rare_words(&self, text: &str) -> Vec<u32> {
        let terms = text::query_terms(text);
        let mut words: Vec<(usize, &str)> = terms
            .terms
            .iter()
            .map(|term| (self.lexicon.frequency(&term.text), term.text.as_str()))
            .filter(|(frequency, _)| *frequency > 0)
            .collect();
        words.sort_unstable();
        let mut slots = Vec::new();
        let mut taken = 0;
        for (frequency, word) in words.into_iter().take(WORDS_MAX) {
            taken += frequency;
            if taken > COMPARED_MAX {
                break;
            }
            self.lexicon.slots_of(word, |slot| slots.push(slot));
        }
        slots.sort_unstable();
        slots.dedup();
        slots
    }
}
