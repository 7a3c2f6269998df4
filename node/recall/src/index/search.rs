//! One search: filter, candidates by keyword and by embedding, and their scores.

use std::collections::HashSet;

use waggle_domain::base::id::Item;
use waggle_domain::base::time::Millis;
use waggle_domain::governance::permissions::Permissions;
use waggle_language::text::{self, Form, QueryTerms};

use super::external::External;
use super::filter::{Compiled, count, keep};
use super::lanes::{self, Lane};
use super::query::{Counts, Hit, IndexAnswer, IndexQuery};
use super::scratch::{Scratch, with_scratches};
use super::top::Top;
use super::{TenantIndex, explain, meaning, ranking};
use crate::lexical::{Collection, Weighted, bit};
use waggle_vectors::NO_ROW;

/// What a lane found: its best, and among them the very best, whose neighbours count, first.
pub(super) type Found = Vec<(f32, u32)>;

/// One index that a search reads.
pub(super) struct Segment<'a> {
    pub(super) index: &'a TenantIndex,
    pub(super) filter: Compiled,
    pub(super) scratch: &'a mut Scratch,
    /// Items that pass the filter.
    pub(super) passed: usize,
}

/// What a search knows beside its query.
#[derive(Clone, Copy, Default)]
pub struct Focus<'a> {
    /// Only the documents that these allow are searched.
    pub permissions: Option<&'a Permissions>,
    /// An index that holds its vectors ignores it.
    pub external: Option<External<'a>>,
    /// Only these items are searched.
    pub among: Option<&'a HashSet<Item>>,
    /// This speaker's turns get no score for the name with which they all start.
    pub speaker: Option<&'a str>,
}

/// What the keyword lane found.
pub(super) struct ByWords {
    pub(super) lanes: Vec<Lane>,
    /// For each term, whether a document that passes the filter contains it.
    pub(super) known: Vec<bool>,
    /// The share of the query's idf in words that occur.
    pub(super) idf_share: f32,
}

impl TenantIndex {
    /// Answers a query. Reads no clock; an answer depends on the living documents and the query only.
    pub fn search(&self, query: &IndexQuery<'_>, focus: Focus<'_>) -> IndexAnswer {
        let permissions = focus.permissions;
        let external = focus.external.filter(|_| self.external);
        self.with_segments(|indexes| {
            with_scratches(indexes, |scratches| {
                let mut answer = IndexAnswer::default();
                let marked = indexes.iter().zip(scratches).map(|(index, scratch)| {
                    let filter = Compiled::new(query.filter, &index.names).permitted(permissions, &index.names);
                    let (in_scope, mut passed) = filter.mark(index, &mut scratch.passes);
                    if let Some(among) = focus.among {
                        keep(&mut scratch.passes, |slot| among.contains(&index.columns.item[slot]));
                        passed = count(&scratch.passes);
                    }
                    answer.awaiting_vectors += index.awaiting_among(&scratch.passes);
                    answer.counts = Counts {
                        documents: answer.counts.documents + if permissions.is_some() { in_scope } else { index.len() },
                        in_scope: answer.counts.in_scope + in_scope,
                        passed: answer.counts.passed + passed,
                        ..Counts::default()
                    };
                    Segment {
                        index,
                        filter,
                        scratch,
                        passed,
                    }
                });
                let mut segments: Vec<Segment<'_>> = marked.collect();
                self.search_segments(indexes, &mut segments, query, external, focus.speaker, &mut answer);
                answer
            })
        })
    }

    fn search_segments(
        &self,
        indexes: &[&Self],
        segments: &mut [Segment<'_>],
        query: &IndexQuery<'_>,
        external: Option<External<'_>>,
        speaker: Option<&str>,
        answer: &mut IndexAnswer,
    ) {
        let terms = text::query_terms(query.text);
        answer.query_terms = terms.words;
        if query.text.trim().is_empty() && query.vector.is_none() {
            let passing = segments.iter().map(|one| (one.index, one.scratch.passes.as_slice()));
            let newest = self.newest_among(passing, query.limit);
            answer.hits = newest.into_iter().map(|item| Hit::implied(item, 1.0)).collect();
            answer.candidates = answer.counts.passed;
            return;
        }
        let by_words = search_words(indexes, segments, query, &terms, speaker);
        for Segment { index, scratch, .. } in segments.iter_mut() {
            scratch.forget_meanings(index.columns.len());
        }
        let pools = match (external, &mut *segments) {
            (Some(external), [only]) => vec![self.search_stored_vectors(query, external, &by_words.lanes[0], only)],
            (_, segments) => meaning::search(indexes, segments, query, &by_words.lanes),
        };
        answer.candidates = pools.iter().map(|pool| pool.slots.len()).sum();
        let cosines = pools.iter().flat_map(|pool| &pool.cosines);
        answer.best_cosine = cosines.flatten().copied().reduce(f32::max);
        let homes = ranking::rank(segments, &pools, (query, &terms), &by_words, answer);
        self.note_segments(homes.into_iter());
        if query.explain || answer.hits.is_empty() {
            for one in segments.iter() {
                one.index
                    .count_removed(query, &one.filter, one.scratch, &mut answer.counts);
            }
        }
        if query.explain {
            explain::add_matches(indexes, &terms, (&by_words.lanes, &pools), &mut answer.hits);
        }
    }

    /// The best documents of this segment by their BM25 in `scratch`, from `floor` on.
    fn best_by_words(&self, query: &IndexQuery<'_>, scratch: &Scratch, floor: f32) -> Found {
        let mut top = Top::new(&self.columns, query.tuning.candidates_per_lane);
        for (first, scores) in (0..).step_by(64).zip(scratch.words.chunks(64)) {
            // Most blocks hold nothing that can still win, and this test takes a few vector instructions.
            let bar = top.bar().max(floor);
            if scores.iter().fold(false, |any, score| any | (*score >= bar)) {
                for (slot, score) in (first..).zip(scores) {
                    if *score >= bar && bit(&scratch.passes, slot) {
                        top.offer(*score, slot);
                    }
                }
            }
        }
        top.finish(query.tuning.neighbours_of)
    }

    /// The turns around a turn that the filter leaves, too: what may not be read may not lend its score either.
    pub(super) fn around(&self, slot: usize, passes: &[u64]) -> [Option<u32>; 4] {
        // Without a session, the neighbours may be from any conversation.
        if self.columns.session[slot] == 0 {
            return [None; 4];
        }
        let chain = self.columns.chain[slot];
        let position = self.columns.turn_index[slot];
        // The turns of a session are mostly in adjacent slots, which are in the cache already.
        let adjacent = [-2, -1, 1, 2].map(|step: i32| {
            let near = (slot as u32)
                .checked_add_signed(step)
                .filter(|near| bit(passes, *near))?;
            let is_there = Some(self.columns.turn_index[near as usize]) == position.checked_add_signed(step);
            (is_there && self.columns.chain[near as usize] == chain).then_some(near)
        });
        if chain != super::NO_CHAIN && !adjacent.contains(&None) {
            return adjacent;
        }
        self.chains
            .around(chain, position)
            .map(|near| near.filter(|near| bit(passes, *near)))
    }

    /// The time that a period is compared with: a stated start, or else when it was said.
    pub(crate) fn time_of(&self, item: Item) -> Option<Millis> {
        self.with_slot(item, |index, slot| Millis(index.columns.when[slot]))
    }

    /// Whether an item passes [`super::Filter::bounds`].
    pub(crate) fn is_within(&self, item: Item, bounds: (Millis, Millis), now: Millis) -> bool {
        self.with_slot(item, |index, slot| index.columns.is_within(slot, bounds, now)) == Some(true)
    }

    /// Whether an item has a vector in the index.
    pub fn has_vector(&self, item: Item) -> bool {
        self.with_slot(item, |index, slot| index.columns.vector_row[slot] != NO_ROW) == Some(true)
    }
}

/// Scores a speaker's own turns again by the query's other words. What others say about that person still matches by the name.
fn score_without_name(
    index: &TenantIndex,
    name: &str,
    terms: &[Weighted<'_>],
    collection: Collection<'_>,
    scores: &mut [f32],
) {
    let Some(speaker) = index.names.speakers.find(name) else {
        return;
    };
    let of_name = text::query_terms(name).terms;
    let mut others = Vec::new();
    let mut frequencies = Vec::new();
    for (term, frequency) in terms.iter().zip(collection.frequencies) {
        if of_name.iter().all(|part| part.text != term.text) {
            others.push(Weighted { ..*term });
            frequencies.push(*frequency);
        }
    }
    let collection = Collection {
        frequencies: &frequencies,
        ..collection
    };
    let mut without_name = vec![0.0; scores.len()];
    index.lexicon.score(&others, &collection, &mut without_name);
    for (slot, score) in without_name.into_iter().enumerate() {
        if index.columns.speaker[slot] == speaker {
            scores[slot] = score;
        }
    }
}

/// One bit for each of so many slots that does not pass, up to the last such slot. Those are mostly memories that have ended, and a
/// stored index has its memories first.
fn left_out(passes: &[u64], slots: usize) -> Vec<u64> {
    let mut bits = Vec::from_iter(passes.iter().map(|word| !word));
    if let Some(last) = bits.get_mut(slots / 64) {
        *last &= (1 << (slots % 64)) - 1;
    }
    bits.truncate(bits.iter().rposition(|word| *word != 0).map_or(0, |last| last + 1));
    bits
}

/// BM25, with the terms' frequencies and the average length of all segments together.
fn search_words(
    indexes: &[&TenantIndex],
    segments: &mut [Segment<'_>],
    query: &IndexQuery<'_>,
    terms: &QueryTerms,
    speaker: Option<&str>,
) -> ByWords {
    let weighted: Vec<Weighted<'_>> = terms
        .terms
        .iter()
        .map(|term| Weighted {
            text: &term.text,
            weight: if term.form == Form::Written {
                query.tuning.written_form_weight
            } else {
                1.0
            },
            is_word: term.form.is_word(),
        })
        .collect();
    let mut frequencies = vec![0; weighted.len()];
    for one in segments.iter().filter(|one| one.passed > 0) {
        let left_out = left_out(&one.scratch.passes, one.index.columns.len());
        for (term, frequency) in weighted.iter().zip(&mut frequencies) {
            *frequency += one.index.lexicon.frequency_without(term.text, &left_out);
        }
    }
    // The best scores of the segments so far. Nothing below the last of them can be a candidate.
    let mut best: Vec<f32> = Vec::new();
    let mut floor = f32::MIN_POSITIVE;
    let most = query.tuning.candidates_per_lane.max(1);
    let total_length: u64 = indexes.iter().map(|index| index.total_length).sum();
    let documents: usize = indexes.iter().map(|index| index.len()).sum();
    let (count, mut idf_share) = (segments.iter().map(|one| one.passed).sum(), 0.0);
    let found = segments.iter_mut().map(|Segment { index, scratch, .. }| {
        let collection = Collection {
            count,
            average_length: total_length as f32 / documents.max(1) as f32,
            lengths: &index.columns.length,
            frequencies: &frequencies,
            k1: query.tuning.k1,
            b: query.tuning.b,
        };
        scratch.words.clear();
        scratch.words.resize(index.columns.len(), 0.0);
        idf_share = index.lexicon.score(&weighted, &collection, &mut scratch.words);
        if let Some(name) = speaker {
            score_without_name(index, name, &weighted, collection, &mut scratch.words);
        }
        let found = index.best_by_words(query, scratch, floor);
        best.extend(found.iter().map(|(score, _)| *score));
        if best.len() > most {
            floor = *best.select_nth_unstable_by(most - 1, |a, b| b.total_cmp(a)).1;
            best.truncate(most);
        }
        found
    });
    let lanes = lanes::best(indexes, found.collect(), query.tuning);
    ByWords {
        lanes,
        known: frequencies.iter().map(|frequency| *frequency > 0).collect(),
        idf_share,
    }
}
