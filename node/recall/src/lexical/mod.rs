//! Words: for each term the slots that hold it, with counts, and BM25 over them. Keeps no text: a term is known by a
//! keyed hash of it, so the index of a tenant cannot be read back into words.

mod encoding;
mod key;
mod postings;

use std::collections::HashMap;
use std::hash::{BuildHasher, BuildHasherDefault, Hasher};
use std::hint::select_unpredictable;

pub(crate) use encoding::EncodedLexicon;
pub(crate) use key::HashKey;
use postings::Postings;

/// Passages that are scored together.
const WINDOW: usize = 4_096;

/// Terms and where they stand. Slots are given in ascending order and never taken back; who owns the slots tells the
/// living from the dead.
pub(crate) struct Lexicon {
    terms: Terms,
    /// The terms of long texts, by the number of the passage. Such a text scores as its best passage. A term's counts
    /// in the two tables add up to the number of its documents.
    passage_terms: Terms,
    passages: Vec<Passage>,
    /// Of the document that is being added.
    first_passage: u32,
    /// Keyed, so that nobody can choose words whose hashes collide.
    pub(crate) hasher: HashKey,
    posting_bytes: usize,
}

type Terms = HashMap<u64, Postings, BuildHasherDefault<AlreadyHashed>>;

#[derive(Clone, Copy)]
struct Passage {
    slot: u32,
    /// In terms.
    length: u16,
}

/// One term of a query with its share of the score.
pub(crate) struct Weighted<'a> {
    pub(crate) text: &'a str,
    pub(crate) weight: f32,
    /// False for a second spelling, which can add to a match but is not needed for a full one.
    pub(crate) is_word: bool,
}

/// What BM25 needs to know about the documents.
pub(crate) struct Collection<'a> {
    /// Documents that a query may find. Rarity is counted among them: a name that is on every page of one project is no
    /// clue there, however rare it is elsewhere in the tenant, and closed namespaces do not show through scores.
    pub(crate) count: usize,
    /// Mean of `lengths` over all living documents.
    pub(crate) average_length: f32,
    /// Terms of each slot; for a long text, of its average passage.
    pub(crate) lengths: &'a [u16],
    /// For each term of the query, in how many of the `count` documents it stands.
    pub(crate) frequencies: &'a [usize],
    pub(crate) k1: f32,
    pub(crate) b: f32,
}

impl Lexicon {
    pub(crate) fn new() -> Self {
        Self {
            terms: HashMap::default(),
            passage_terms: HashMap::default(),
            passages: Vec::new(),
            first_passage: 0,
            hasher: HashKey::random(),
            posting_bytes: 0,
        }
    }

    /// Adds terms, as sorted hashes, to `slot`, which must be higher than all before.
    pub(crate) fn commit(&mut self, slot: u32, hashes: &[u64]) {
        let is_long = self.passages.last().is_some_and(|last| last.slot == slot);
        let is_counted = |hash, _: &Postings| {
            is_long
                && self
                    .passage_terms
                    .get(&hash)
                    .is_some_and(|long| long.reaches(self.first_passage))
        };
        self.posting_bytes += post(&mut self.terms, hashes, slot, is_counted);
        self.first_passage = self.passages.len() as u32;
    }

    /// Adds terms as one more passage of the slot that [`Self::commit`] will name.
    pub(crate) fn commit_passage(&mut self, slot: u32, length: u16, hashes: &[u64]) {
        let is_counted = |_, postings: &Postings| postings.reaches(self.first_passage);
        self.posting_bytes += post(&mut self.passage_terms, hashes, self.passages.len() as u32, is_counted);
        self.passages.push(Passage { slot, length });
    }

    /// Gives back the spare room of the lists.
    pub(crate) fn shrink(&mut self) {
        self.terms
            .values_mut()
            .chain(self.passage_terms.values_mut())
            .for_each(Postings::shrink);
        self.passages.shrink_to(self.passages.len() + self.passages.len() / 16);
    }

    /// Adds each slot's BM25 to `scores`, divided by the summed idf of all query words. A word that occurs nowhere counts in
    /// that sum, so a chance match on one word stays small. Returns the share of the query's idf in words that occur.
    pub(crate) fn score(&self, terms: &[Weighted<'_>], collection: &Collection<'_>, scores: &mut [f32]) -> f32 {
        let average = collection.average_length;
        // Lengths repeat, so their part of the formula is worked out once for each that is common.
        let norm =
            |length: u16| collection.k1 * (1.0 - collection.b + collection.b * f32::from(length) / average.max(1.0));
        let table: [f32; 256] = std::array::from_fn(|length| norm(length as u16));
        let norm = |length: u16| table.get(usize::from(length)).copied().unwrap_or_else(|| norm(length));
        let hashes: Vec<u64> = terms.iter().map(|term| self.hasher.hash_one(term.text)).collect();
        let frequencies = collection.frequencies;
        let rarity = |frequency: usize| idf(collection.count.max(1), frequency);
        let words = terms.iter().zip(frequencies).filter(|(term, _)| term.is_word);
        let occurring = words.clone().filter(|(_, frequency)| **frequency > 0);
        let occurring: f32 = occurring.map(|(_, frequency)| rarity(*frequency)).sum();
        let full: f32 = words.map(|(_, frequency)| rarity(*frequency)).sum();
        let mut in_passages = Vec::new();
        for ((term, hash), frequency) in terms.iter().zip(&hashes).zip(frequencies) {
            // What holds the term outside is scored all the same: an empty answer tells that it exists.
            let gain = term.weight * rarity((*frequency).max(1)) * (collection.k1 + 1.0) / full.max(f32::EPSILON);
            if let Some(postings) = self.terms.get(hash) {
                let end = scores.len().min(collection.lengths.len());
                let (scores, lengths) = (&mut scores[..end], &collection.lengths[..end]);
                postings.iter().visit_below(end, |slot, count| {
                    scores[slot] += gain * count / (count + norm(lengths[slot]));
                });
            }
            in_passages.extend(self.passage_terms.get(hash).map(|postings| (gain, postings)));
        }
        self.add_best_passages(&in_passages, norm, scores);
        occurring / full.max(f32::EPSILON)
    }

    /// In how many slots the term stands, dead ones included.
    pub(crate) fn frequency(&self, term: &str) -> usize {
        self.slots_with(self.hasher.hash_one(term))
    }

    /// The same without the slots that are set in `left_out`. It reads the postings only as far as those go.
    pub(crate) fn frequency_without(&self, term: &str, left_out: &[u64]) -> usize {
        let hash = self.hasher.hash_one(term);
        let all = self.slots_with(hash);
        if all == 0 || left_out.is_empty() {
            return all;
        }
        let own = self.bits_of(hash, left_out.len());
        let both = own
            .iter()
            .zip(left_out)
            .map(|(own, left_out)| (own & left_out).count_ones() as usize);
        all.saturating_sub(both.sum())
    }

    /// One bit for each slot that holds the term, as far as so many words of 64 go.
    pub(crate) fn slots_as_bits(&self, term: &str, words: usize) -> Vec<u64> {
        self.bits_of(self.hasher.hash_one(term), words)
    }

    fn bits_of(&self, hash: u64, words: usize) -> Vec<u64> {
        let mut bits = vec![0; words];
        let mut set = |slot: usize| bits[slot / 64] |= 1 << (slot % 64);
        if let Some(postings) = self.terms.get(&hash) {
            postings.iter().visit_below(64 * words, |slot, _| set(slot));
        }
        if let Some(postings) = self.passage_terms.get(&hash) {
            let end = self
                .passages
                .partition_point(|passage| (passage.slot as usize) < 64 * words);
            postings
                .iter()
                .visit_below(end, |number, _| set(self.passages[number].slot as usize));
        }
        bits
    }

    /// Calls `found` once for each slot that holds the term.
    pub(crate) fn slots_of(&self, term: &str, found: impl FnMut(u32)) {
        self.each_slot(self.hasher.hash_one(term), found);
    }

    fn slots_with(&self, hash: u64) -> usize {
        let lists = [&self.terms, &self.passage_terms].map(|terms| terms.get(&hash));
        lists.into_iter().flatten().map(Postings::count).sum()
    }

    fn each_slot(&self, hash: u64, mut found: impl FnMut(u32)) {
        let mut short = self
            .terms
            .get(&hash)
            .into_iter()
            .flat_map(Postings::iter)
            .map(|(slot, _)| slot)
            .peekable();
        let mut last = None;
        let mut once = |slot: u32| {
            if last.replace(slot) != Some(slot) {
                found(slot);
            }
        };
        if let Some(postings) = self.passage_terms.get(&hash) {
            for (number, _) in postings.iter() {
                let long = self.passages[number as usize].slot;
                while let Some(slot) = short.next_if(|slot| *slot < long) {
                    once(slot);
                }
                once(long);
            }
        }
        short.for_each(once);
    }

    /// Sums the terms' gains in one window of passages at a time, which stays in the cache, and visits only those that match.
    fn add_best_passages(&self, terms: &[(f32, &Postings)], norm: impl Fn(u16) -> f32, scores: &mut [f32]) {
        if terms.is_empty() {
            return;
        }
        let mut cursors = Vec::from_iter(terms.iter().map(|(gain, postings)| (*gain, postings.iter())));
        let mut sums = [0.0_f32; WINDOW];
        // The last slot that had a match, its score without passages, and its best passage so far.
        let (mut last, mut own, mut best) = (u32::MAX, 0.0_f32, 0.0_f32);
        for (first, passages) in (0..).step_by(WINDOW).zip(self.passages.chunks(WINDOW)) {
            let mut matches = [0_u64; WINDOW / 64];
            for (gain, cursor) in &mut cursors {
                cursor.visit_below(first + passages.len(), |number, count| {
                    let at = number % WINDOW;
                    sums[at] += *gain * count / (count + norm(passages[at].length));
                    matches[at / 64] |= 1 << (at % 64);
                });
            }
            each_bit(&matches).for_each(|at| {
                let slot = passages[at as usize].slot;
                let sum = std::mem::take(&mut sums[at as usize]);
                let score = &mut scores[slot as usize];
                // Whether the next match is in the same text cannot be predicted. The bits of positive floats have their order.
                own = f32::from_bits(select_unpredictable(slot == last, own.to_bits(), score.to_bits()));
                best = f32::from_bits(select_unpredictable(slot == last, best.to_bits(), 0).max(sum.to_bits()));
                *score = own + best;
                last = slot;
            });
        }
    }

    /// The same for the slots that `renumber` keeps, under their new numbers, which must keep their order.
    pub(crate) fn compacted(&self, renumber: impl Fn(u32) -> Option<u32>) -> Self {
        let mut passages = Vec::new();
        let mut keep = |passage: &Passage| {
            let slot = renumber(passage.slot)?;
            passages.push(Passage { slot, ..*passage });
            Some(passages.len() as u32 - 1)
        };
        let numbers: Vec<Option<u32>> = self.passages.iter().map(&mut keep).collect();
        let terms = renumbered(&self.terms, &renumber);
        let passage_terms = renumbered(&self.passage_terms, |number| numbers[number as usize]);
        let lists = terms.values().chain(passage_terms.values());
        let mut kept = Self {
            first_passage: passages.len() as u32,
            posting_bytes: lists.map(Postings::bytes_used).sum(),
            terms,
            passage_terms,
            passages,
            hasher: self.hasher,
        };
        for hash in self.passage_terms.keys() {
            let mut repeats = kept.slots_with(*hash);
            kept.each_slot(*hash, |_| repeats -= 1);
            if let Some(postings) = kept.passage_terms.get_mut(hash) {
                postings.discount(repeats);
            }
        }
        kept
    }

    /// Bytes held, slack of growing lists included.
    pub(crate) fn resident_bytes(&self) -> usize {
        // One control byte for each place of the table; lists grow by doubling, so they are three quarters full.
        (self.terms.capacity() + self.passage_terms.capacity()) * 8 / 7 * (size_of::<(u64, Postings)>() + 1)
            + self.posting_bytes * 4 / 3
            + self.passages.capacity() * size_of::<Passage>()
    }
}

/// Adds `number` to the postings of these hashes, and returns the bytes that they grew by.
fn post(terms: &mut Terms, hashes: &[u64], number: u32, is_counted: impl Fn(u64, &Postings) -> bool) -> usize {
    let mut grown = 0;
    for same in hashes.chunk_by(|a, b| a == b) {
        let postings = terms.entry(same[0]).or_default();
        let (before, is_counted) = (postings.bytes_used(), is_counted(same[0], postings));
        postings.push(number, same.len());
        postings.discount(usize::from(is_counted));
        grown += postings.bytes_used() - before;
    }
    grown
}

fn renumbered(terms: &Terms, renumber: impl Fn(u32) -> Option<u32>) -> Terms {
    let mut kept = Terms::default();
    for (hash, postings) in terms {
        let mut fresh = Postings::default();
        for (number, count) in postings.iter() {
            if let Some(number) = renumber(number) {
                fresh.push(number, count as usize);
            }
        }
        if fresh.count() > 0 {
            fresh.shrink();
            kept.insert(*hash, fresh);
        }
    }
    kept
}

/// Always positive, so a word that all documents share still counts for a little.
pub(crate) fn idf(documents: usize, frequency: usize) -> f32 {
    let (n, df) = (documents as f32, frequency as f32);
    (1.0 + (n - df + 0.5).max(0.0) / (df + 0.5)).ln()
}

pub(crate) fn bit(bits: &[u64], slot: u32) -> bool {
    bits.get(slot as usize / 64)
        .is_some_and(|word| word >> (slot % 64) & 1 == 1)
}

/// The numbers of the bits that are set, ascending.
pub(crate) fn each_bit(bits: &[u64]) -> impl Iterator<Item = u32> + '_ {
    (0_u32..).zip(bits).flat_map(|(word, bits)| {
        let mut left = *bits;
        std::iter::from_fn(move || {
            if left == 0 {
                return None;
            }
            let at = left.trailing_zeros();
            left &= left - 1;
            Some(word * 64 + at)
        })
    })
}

/// The keys are hashes already.
#[derive(Default)]
struct AlreadyHashed(u64);

impl Hasher for AlreadyHashed {
    fn finish(&self) -> u64 {
        self.0
    }

    fn write(&mut self, bytes: &[u8]) {
        for byte in bytes {
            self.0 = self.0.rotate_left(8) ^ u64::from(*byte);
        }
    }

    fn write_u64(&mut self, hash: u64) {
        self.0 = hash;
    }
}

#[cfg(test)]
mod tests;
