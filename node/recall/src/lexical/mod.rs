//! Words: for each term the slots that hold it, with counts, and BM25 over them. Keeps no text: a term is known by a
//! keyed hash of it, so the index of a tenant cannot be read back into words.

mod postings;

use std::collections::HashMap;
use std::hash::{BuildHasher, BuildHasherDefault, Hasher, RandomState};

use postings::Postings;

/// Terms and where they stand. Slots are given in ascending order and never taken back; who owns the slots tells the
/// living from the dead.
pub(crate) struct Lexicon {
    terms: Terms,
    /// The terms of long texts, by the number of the passage. Such a text scores as its best passage.
    passage_terms: Terms,
    passages: Vec<Passage>,
    /// Keyed, so that nobody can choose words whose hashes collide.
    hasher: RandomState,
    posting_bytes: usize,
    /// Reused while counting the terms of one document.
    counting: Vec<u64>,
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
    /// Which slots count, as bits; None while all do.
    pub(crate) counted: Option<&'a [u64]>,
    pub(crate) k1: f32,
    pub(crate) b: f32,
}

impl Lexicon {
    pub(crate) fn new() -> Self {
        Self {
            terms: HashMap::default(),
            passage_terms: HashMap::default(),
            passages: Vec::new(),
            hasher: RandomState::new(),
            posting_bytes: 0,
            counting: Vec::new(),
        }
    }

    /// Notes a term of the document that [`Self::commit`] will name.
    pub(crate) fn count(&mut self, term: &str) {
        let hash = self.hasher.hash_one(term);
        self.counting.push(hash);
    }

    /// Adds the noted terms to `slot`, which must be higher than all before.
    pub(crate) fn commit(&mut self, slot: u32) {
        self.posting_bytes += post(&mut self.terms, &mut self.counting, slot);
    }

    /// Adds the noted terms as one more passage of `slot`, which must not be lower than any before.
    pub(crate) fn commit_passage(&mut self, slot: u32, length: u16) {
        self.posting_bytes += post(&mut self.passage_terms, &mut self.counting, self.passages.len() as u32);
        self.passages.push(Passage { slot, length });
    }

    /// Adds each slot's BM25 to `scores`, divided by the summed idf of all query words. A word that occurs nowhere counts in
    /// that sum, so a chance match on one word stays small. Returns which of the terms exist among what counts.
    /// The second result is the share of the query's idf in words that occur.
    pub(crate) fn score(
        &self,
        terms: &[Weighted<'_>],
        collection: &Collection<'_>,
        scores: &mut [f32],
    ) -> (Vec<bool>, f32) {
        let average = collection.average_length;
        // Lengths repeat, so their part of the formula is worked out once for each that is common.
        let norm =
            |length: u16| collection.k1 * (1.0 - collection.b + collection.b * f32::from(length) / average.max(1.0));
        let table: Vec<f32> = (0..256_u16).map(norm).collect();
        let norm = |length: u16| table.get(usize::from(length)).copied().unwrap_or_else(|| norm(length));
        let hashes: Vec<u64> = terms.iter().map(|term| self.hasher.hash_one(term.text)).collect();
        let frequencies: Vec<usize> = hashes
            .iter()
            .map(|hash| self.slots_with(*hash, collection.counted))
            .collect();
        let rarity = |frequency: usize| idf(collection.count.max(1), frequency);
        let words = terms.iter().zip(&frequencies).filter(|(term, _)| term.is_word);
        let occurring = words.clone().filter(|(_, frequency)| **frequency > 0);
        let occurring: f32 = occurring.map(|(_, frequency)| rarity(*frequency)).sum();
        let full: f32 = words.map(|(_, frequency)| rarity(*frequency)).sum();
        let mut passage_scores = vec![0.0_f32; self.passages.len()];
        for ((term, hash), frequency) in terms.iter().zip(&hashes).zip(&frequencies) {
            // What holds the term outside is scored all the same: an empty answer tells that it exists.
            let gain = term.weight * rarity((*frequency).max(1)) * (collection.k1 + 1.0) / full.max(f32::EPSILON);
            if let Some(postings) = self.terms.get(hash) {
                for (slot, count) in postings.iter() {
                    let slot = slot as usize;
                    let (Some(length), Some(score)) = (collection.lengths.get(slot), scores.get_mut(slot)) else {
                        break;
                    };
                    *score += gain * count / (count + norm(*length));
                }
            }
            for (number, count) in self.passage_terms.get(hash).into_iter().flat_map(Postings::iter) {
                let length = self.passages[number as usize].length;
                passage_scores[number as usize] += gain * count / (count + norm(length));
            }
        }
        let mut rest = passage_scores.as_slice();
        for of_slot in self.passages.chunk_by(|a, b| a.slot == b.slot) {
            let (own, later) = rest.split_at(of_slot.len());
            scores[of_slot[0].slot as usize] += own.iter().copied().fold(0.0, f32::max);
            rest = later;
        }
        (
            frequencies.iter().map(|frequency| *frequency > 0).collect(),
            occurring / full.max(f32::EPSILON),
        )
    }

    /// In how many slots the term stands, dead ones included.
    pub(crate) fn frequency(&self, term: &str) -> usize {
        self.slots_with(self.hasher.hash_one(term), None)
    }

    /// Calls `found` once for each slot that holds the term.
    pub(crate) fn slots_of(&self, term: &str, found: impl FnMut(u32)) {
        self.each_slot(self.hasher.hash_one(term), found);
    }

    fn slots_with(&self, hash: u64, counted: Option<&[u64]>) -> usize {
        if counted.is_none() && !self.passage_terms.contains_key(&hash) {
            return self.terms.get(&hash).map_or(0, Postings::count);
        }
        let mut count = 0;
        self.each_slot(hash, |slot| {
            count += usize::from(counted.is_none_or(|bits| bit(bits, slot)))
        });
        count
    }

    fn each_slot(&self, hash: u64, mut found: impl FnMut(u32)) {
        let in_passages = self.passage_terms.get(&hash).into_iter().flat_map(Postings::iter);
        let mut long: Vec<u32> = in_passages.map(|(at, _)| self.passages[at as usize].slot).collect();
        long.dedup();
        if let Some(postings) = self.terms.get(&hash) {
            let short = postings.iter().filter(|(slot, _)| long.binary_search(slot).is_err());
            short.for_each(|(slot, _)| found(slot));
        }
        long.into_iter().for_each(found);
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
        Self {
            posting_bytes: lists.map(Postings::bytes_used).sum(),
            terms,
            passage_terms,
            passages,
            hasher: self.hasher.clone(),
            counting: Vec::new(),
        }
    }

    /// Bytes held, slack of growing lists included.
    pub(crate) fn resident_bytes(&self) -> usize {
        // One control byte for each place of the table; lists grow by doubling, so they are three quarters full.
        (self.terms.capacity() + self.passage_terms.capacity()) * 8 / 7 * (size_of::<(u64, Postings)>() + 1)
            + self.posting_bytes * 4 / 3
            + self.passages.capacity() * size_of::<Passage>()
    }
}

/// Empties `counted` into the postings of `number`, and returns the bytes that they grew by.
fn post(terms: &mut Terms, counted: &mut Vec<u64>, number: u32) -> usize {
    counted.sort_unstable();
    let mut grown = 0;
    for same in counted.chunk_by(|a, b| a == b) {
        let postings = terms.entry(same[0]).or_default();
        let before = postings.bytes_used();
        postings.push(number, same.len());
        grown += postings.bytes_used() - before;
    }
    counted.clear();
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
fn idf(documents: usize, frequency: usize) -> f32 {
    let (n, df) = (documents as f32, frequency as f32);
    (1.0 + (n - df + 0.5).max(0.0) / (df + 0.5)).ln()
}

pub(crate) fn bit(bits: &[u64], slot: u32) -> bool {
    bits.get(slot as usize / 64)
        .is_some_and(|word| word >> (slot % 64) & 1 == 1)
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
mod tests {
    use super::*;

    #[test]
    fn rare_words_and_short_texts_score_higher() {
        let mut lexicon = Lexicon::new();
        for (slot, text) in ["red fox", "red dog", "red fox and many more words than the others"]
            .iter()
            .enumerate()
        {
            text.split(' ').for_each(|word| lexicon.count(word));
            lexicon.commit(slot as u32);
        }
        let mut scores = [0.0; 3];
        let collection = Collection {
            count: 3,
            average_length: 13.0 / 3.0,
            lengths: &[2, 2, 9],
            counted: None,
            k1: 0.9,
            b: 0.4,
        };
        let terms = [
            Weighted {
                text: "red",
                weight: 1.0,
                is_word: true,
            },
            Weighted {
                text: "fox",
                weight: 1.0,
                is_word: true,
            },
        ];
        assert_eq!(lexicon.score(&terms, &collection, &mut scores).0, [true, true]);
        assert!(scores[0] > scores[2] && scores[2] > scores[1], "{scores:?}");
        let kept = lexicon.compacted(|slot| slot.checked_sub(1));
        let mut slots = Vec::new();
        kept.slots_of("fox", |slot| slots.push(slot));
        assert_eq!(slots, [1]);
    }
}
