//! One search: filter, candidates by keyword and by embedding, and their scores.

use std::cell::RefCell;

use waggle_domain::base::id::Item;
use waggle_domain::base::time::Millis;
use waggle_domain::governance::permissions::Permissions;
use waggle_language::text::{self, Form, QueryTerms};

use super::external::External;
use super::filter::Compiled;
use super::query::{Counts, Hit, IndexAnswer, IndexQuery};
use super::scoring::Scorer;
use super::top::Top;
use super::{TenantIndex, each_bit};
use crate::lexical::{Collection, Weighted, bit};
use crate::vectors::NO_ROW;

/// Numbers of one search, one place a slot. A thread keeps them for its next search.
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

impl TenantIndex {
    /// Answers a query. Takes no lock and reads no clock; an answer depends on the living documents and the query only.
    pub fn search(&self, query: &IndexQuery<'_>) -> IndexAnswer {
        self.search_permitted(query, None)
    }

    /// As [`Self::search`], among the documents that `permissions` allow.
    pub fn search_permitted(&self, query: &IndexQuery<'_>, permissions: Option<&Permissions>) -> IndexAnswer {
        SCRATCH.with_borrow_mut(|scratch| self.search_with(query, permissions, None, scratch))
    }

    /// As [`Self::search_permitted`]. An index that holds its vectors ignores `external`.
    pub fn search_external(
        &self,
        query: &IndexQuery<'_>,
        permissions: Option<&Permissions>,
        external: External<'_>,
    ) -> IndexAnswer {
        let external = self.external.then_some(external);
        SCRATCH.with_borrow_mut(|scratch| self.search_with(query, permissions, external, scratch))
    }

    fn search_with(
        &self,
        query: &IndexQuery<'_>,
        permissions: Option<&Permissions>,
        external: Option<External<'_>>,
        scratch: &mut Scratch,
    ) -> IndexAnswer {
        let terms = text::query_terms(query.text);
        let filter = Compiled::new(query.filter, &self.names).permitted(permissions, &self.names);
        let (in_scope, passed) = filter.mark(self, &mut scratch.passes);
        let mut answer = IndexAnswer {
            query_terms: terms.words,
            awaiting_vectors: self.awaiting_among(&scratch.passes),
            counts: Counts {
                documents: if permissions.is_some() { in_scope } else { self.len() },
                in_scope,
                passed,
                ..Counts::default()
            },
            ..IndexAnswer::default()
        };
        if query.text.trim().is_empty() && query.vector.is_none() {
            answer.hits = self.newest(query, &scratch.passes);
            answer.candidates = passed;
            return answer;
        }
        let (by_words, (known, idf_share)) = self.search_words(query, &terms, passed, scratch);
        scratch.meaning.clear();
        scratch.meaning.resize(self.columns.len(), f32::NAN);
        let pool = match external {
            Some(external) => self.search_stored_vectors(query, external, &by_words, passed, scratch),
            None => self.search_meaning(query, &by_words, passed, scratch),
        };
        let scorer = Scorer {
            index: self,
            query,
            terms: &terms,
            filter: &filter,
            scratch,
            pool: &pool,
        };
        answer.candidates = pool.slots.len();
        answer.best_cosine = pool.cosines.iter().flatten().copied().reduce(f32::max);
        answer.no_match = !scorer.anything_matches(&known);
        if answer.no_match {
            answer.closest = scorer.closest();
        } else {
            (answer.hits, answer.weak) = scorer.hits(idf_share);
        }
        if query.explain || answer.hits.is_empty() {
            self.count_removed(query, &filter, scratch, &mut answer.counts);
        }
        if query.explain {
            self.explain(&terms, by_words, pool.nearest, &mut answer.hits);
        }
        answer
    }

    /// No words and no meaning: what passes, newest first.
    fn newest(&self, query: &IndexQuery<'_>, passes: &[u64]) -> Vec<Hit> {
        let mut top = Top::new(&self.columns, query.limit);
        each_bit(passes).for_each(|slot| top.offer(1.0, slot));
        let mut found = top.sorted();
        found.truncate(query.limit);
        found
            .into_iter()
            .map(|(score, slot)| Hit::implied(self.columns.item[slot as usize], score))
            .collect()
    }

    /// The best documents by BM25, and for each term whether a document that passes the filter contains it.
    fn search_words(
        &self,
        query: &IndexQuery<'_>,
        terms: &QueryTerms,
        passed: usize,
        scratch: &mut Scratch,
    ) -> (Found, (Vec<bool>, f32)) {
        scratch.words.clear();
        scratch.words.resize(self.columns.len(), 0.0);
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
        let collection = Collection {
            count: passed,
            average_length: self.total_length as f32 / self.len().max(1) as f32,
            lengths: &self.columns.length,
            counted: (self.dead > 0 || passed < self.len()).then_some(&scratch.passes),
            k1: query.tuning.k1,
            b: query.tuning.b,
        };
        let known = self.lexicon.score(&weighted, &collection, &mut scratch.words);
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
        (top.finish(query.tuning.neighbours_of), known)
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
        Some(Millis(self.columns.when[*self.slots.get(&item)? as usize]))
    }

    /// Whether an item has a vector in the index.
    pub fn has_vector(&self, item: Item) -> bool {
        self.slots
            .get(&item)
            .is_some_and(|slot| self.columns.vector_row[*slot as usize] != NO_ROW)
    }
}
