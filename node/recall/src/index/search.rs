//! One search: filter, candidates by keyword and by embedding, and their scores.

use std::cell::RefCell;
use std::collections::HashSet;

use waggle_domain::base::id::Item;
use waggle_domain::base::time::Millis;
use waggle_domain::governance::permissions::Permissions;
use waggle_language::text::{self, Form, QueryTerms};

use super::external::External;
use super::filter::{Compiled, count, keep};
use super::lanes::{self, Lane};
use super::query::{Counts, Hit, IndexAnswer, IndexQuery};
use super::top::Top;
use super::{TenantIndex, explain, meaning, ranking};
use crate::lexical::{Collection, Weighted, bit};
use crate::vectors::NO_ROW;

/// Numbers of one search, one place a slot. A thread keeps those of the largest segment for its next search.
#[derive(Default)]
pub(super) struct Scratch {
    pub(super) passes: Vec<u64>,
    /// BM25; 0 where no word matches.
    pub(super) words: Vec<f32>,
    /// Centred meaning; NaN where there is none.
    pub(super) meaning: Vec<f32>,
}

thread_local! {
    static SCRATCH: RefCell<Scratch> = RefCell::default();
}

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
            let mut scratches: Vec<Scratch> = indexes.iter().map(|_| Scratch::default()).collect();
            let largest = (0..indexes.len()).max_by_key(|number| indexes[*number].columns.len());
            scratches[largest.unwrap_or(0)] = SCRATCH.take();
            let mut answer = IndexAnswer::default();
            let marked = indexes.iter().zip(&mut scratches).map(|(index, scratch)| {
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
            SCRATCH.set(scratches.swap_remove(largest.unwrap_or(0)));
            answer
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
            scratch.meaning.clear();
            scratch.meaning.resize(index.columns.len(), f32::NAN);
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

    /// The best documents of this segment by their BM25 in `scratch`.
    fn best_by_words(&self, query: &IndexQuery<'_>, scratch: &Scratch) -> Found {
        let mut top = Top::new(&self.columns, query.tuning.candidates_per_lane);
        for (first, scores) in (0..).step_by(64).zip(scratch.words.chunks(64)) {
            // Most blocks hold nothing that can still win, and this test takes a few vector instructions.
            let bar = top.bar().max(f32::MIN_POSITIVE);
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
        self.chains
            .around(self.columns.chain[slot], self.columns.turn_index[slot])
            .map(|near| near.filter(|near| bit(passes, *near)))
    }

    /// The time that a period is compared with: a stated start, or else when it was said.
    pub(crate) fn time_of(&self, item: Item) -> Option<Millis> {
        self.with_slot(item, |index, slot| Millis(index.columns.when[slot]))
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
    let frequency = |term: &Weighted<'_>| -> usize {
        let own = segments.iter().map(|one| {
            let leaves_out = one.index.dead > 0 || one.passed < one.index.len();
            let counted = leaves_out.then_some(one.scratch.passes.as_slice());
            one.index.lexicon.frequency_among(term.text, counted)
        });
        own.sum()
    };
    let frequencies: Vec<usize> = weighted.iter().map(frequency).collect();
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
        index.best_by_words(query, scratch)
    });
    let lanes = lanes::best(indexes, found.collect(), query.tuning);
    ByWords {
        lanes,
        known: frequencies.iter().map(|frequency| *frequency > 0).collect(),
        idf_share,
    }
}
