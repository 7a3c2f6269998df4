//! Finds the sentences of a turn that repeat a statement.

use std::cmp::Reverse;
use std::collections::BTreeSet;
use std::ops::Range;

use futures::future::join_all;
use waggle_domain::base::id::MemoryId;
use waggle_domain::base::order::Order as _;
use waggle_domain::graph::speaker;
use waggle_language::fragment::sentences;
use waggle_language::wording::Wording;
use waggle_recall::rank::durability::cosine;

use crate::call::Call;
use crate::rpc::lines::wait_for_vector;

/// The sentences of a deletion that are compared.
const STATEMENTS_MAX: usize = 64;
/// The bytes of those that a watch keeps in memory.
const WATCHED_BYTES_MAX: usize = 8 * 1024;
/// The pairs of sentences that are compared by meaning in one turn: those that share the most words.
const EMBEDDED_MAX: usize = 16;
/// The statements that one sentence is paired with.
const PARTNERS_MAX: usize = 2;
/// The likeness of two sentences if one has half of its words in the other.
const HALF_THE_WORDS: f32 = 0.6;

struct Sentence {
    text: String,
    wording: Wording,
}

impl Sentence {
    fn new(text: &str) -> Self {
        let (_, words) = speaker::split(text);
        Self {
            text: words.to_owned(),
            wording: Wording::of(words),
        }
    }

    /// A sentence about somebody else has nothing in common with a statement, however many words they share.
    fn shared(&self, other: &Self) -> usize {
        match self.wording.shared(&other.wording) {
            0 => 0,
            _ if self.wording.changes_a_name_of(&other.wording) => 0,
            shared => shared,
        }
    }

    /// From 0 to 1, like a cosine. One shared word is no repetition.
    fn likeness_by_words(&self, other: &Self) -> f32 {
        let shared = self.shared(other);
        let shorter = self.wording.terms.len().min(other.wording.terms.len());
        if shared < 2 || 2 * shared < shorter {
            0.0
        } else if shared > 2 && 4 * shared >= 3 * shorter || self.wording.terms == other.wording.terms {
            1.0
        } else {
            HALF_THE_WORDS
        }
    }
}

/// A sentence of a turn, and how much it is like the nearest statement.
#[derive(Clone)]
pub(super) struct Match {
    pub(super) range: Range<usize>,
    pub(super) likeness: f32,
    /// The position of the statement with which it has most words in common.
    pub(super) statement: usize,
}

/// The sentences of a text.
pub(super) type Wordings = Vec<(Range<usize>, Wording)>;

pub(super) fn wordings_of(text: &str) -> Wordings {
    let all = sentences(text).into_iter();
    all.map(|range| (range.clone(), Wording::of(&text[range]))).collect()
}

/// What must not be repeated.
#[derive(Default)]
pub(super) struct Statements(Vec<Sentence>);

impl Statements {
    /// Adds the sentences of a text that have at least this many words of substance.
    pub(super) fn add(&mut self, text: &str, terms_min: usize) {
        for range in sentences(text) {
            let new = Sentence::new(&text[range]);
            let is_known = self.0.iter().any(|known| known.wording.terms == new.wording.terms);
            if new.wording.terms.len() >= terms_min && !is_known && self.0.len() < STATEMENTS_MAX {
                self.0.push(new);
            }
        }
    }

    /// In the same order.
    pub(super) fn of(watched: &[(MemoryId, String)]) -> Self {
        Self(watched.iter().map(|(_, text)| Sentence::new(text)).collect())
    }

    /// Adds the sentences of an item to those that a watch keeps, as far as there is room.
    pub(super) fn add_to(&self, watched: &mut Vec<(MemoryId, String)>, item: MemoryId) {
        for sentence in &self.0 {
            let room = WATCHED_BYTES_MAX - watched.iter().map(|(_, text)| text.len()).sum::<usize>();
            let text = &sentence.text[..sentence.text.floor_char_boundary(room)];
            if !text.is_empty() && watched.len() < STATEMENTS_MAX {
                watched.push((item, text.to_owned()));
            }
        }
    }

    /// The sentences of a text that repeat a statement, each with the position of that statement. In the exchange that the
    /// statements came from, three quarters of the words suffice. Elsewhere a sentence needs all of them.
    pub(super) fn repeated_in(&self, text: &str, is_source: bool) -> Vec<(Range<usize>, usize)> {
        self.repeated_among(&wordings_of(text), is_source)
    }

    /// The same for a text that has been split already.
    pub(super) fn repeated_among(&self, sentences: &Wordings, is_source: bool) -> Vec<(Range<usize>, usize)> {
        let repeats = if is_source {
            Wording::repeats
        } else {
            Wording::repeats_all_of
        };
        let mut found = Vec::new();
        for (range, sentence) in sentences {
            for (position, statement) in self.0.iter().enumerate() {
                if repeats(sentence, &statement.wording) {
                    found.push((range.clone(), position));
                }
            }
        }
        found
    }

    /// The sentences of a text that resemble a statement by their words alone.
    pub(super) fn resembled_in(&self, text: &str) -> Vec<Range<usize>> {
        let mut ranges = sentences(text);
        ranges.retain(|range| {
            let sentence = Sentence::new(&text[range.clone()]);
            self.0.iter().any(|one| one.likeness_by_words(&sentence) > 0.0)
        });
        ranges
    }

    /// The sentences of a text that share a word with a statement, the most similar first. Meaning counts only beside a shared
    /// word, because the model finds any two sentences of a language that it does not know alike.
    pub(super) async fn matches(&self, call: &Call, text: &str, by_meaning: bool) -> Vec<Match> {
        let mut found = Vec::new();
        let mut pairs = Vec::new();
        for range in sentences(text) {
            let sentence = Sentence::new(&text[range.clone()]);
            let mut partners = Vec::from_iter(self.0.iter().filter(|one| one.shared(&sentence) > 0));
            if partners.is_empty() {
                continue;
            }
            let by_words = partners.iter().map(|one| one.likeness_by_words(&sentence));
            let likeness = by_words.fold(0.0, f32::max);
            partners.order_by_key(|one| Reverse(one.shared(&sentence)));
            let shared = partners[0].shared(&sentence);
            let statement = self.0.iter().position(|one| one.shared(&sentence) == shared);
            for partner in partners.into_iter().take(PARTNERS_MAX).filter(|_| likeness < 1.0) {
                let texts = [sentence.text.clone(), partner.text.clone()];
                pairs.push((partner.shared(&sentence), found.len(), texts));
            }
            found.push(Match {
                range,
                likeness,
                statement: statement.unwrap_or_default(),
            });
        }
        pairs.order_by_key(|(shared, ..)| Reverse(*shared));
        pairs.truncate(if by_meaning { EMBEDDED_MAX } else { 0 });

        let texts = BTreeSet::from_iter(pairs.iter().flat_map(|(.., texts)| texts.clone()));
        let texts = Vec::from_iter(texts);
        let vectors = join_all(Vec::from_iter(
            texts.iter().map(|text| wait_for_vector(call, text.clone())),
        ))
        .await;
        let vector_of = |text: &String| vectors[texts.binary_search(text).ok()?].as_ref();
        for (_, position, [one, other]) in &pairs {
            if let Some((one, other)) = vector_of(one).zip(vector_of(other)) {
                found[*position].likeness = found[*position].likeness.max(cosine(one, other));
            }
        }
        found.order_by(|a, b| b.likeness.total_cmp(&a.likeness));
        found
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn one_shared_word_is_no_repetition() {
        for (statement, sentence, likeness) in [
            ("I live in Leeds.", "The live view is on port 8080.", 0.0),
            (
                "I live in Leeds.",
                "Saved: you live in Leeds, Yorkshire.",
                HALF_THE_WORDS,
            ),
            (
                "The kiln is fired on Sundays.",
                "Sundays for firing the kiln, then!",
                1.0,
            ),
            (
                "Der Ofen braucht neue Ziegel.",
                "Notiert: Der Ofen braucht neue Ziegel.",
                1.0,
            ),
        ] {
            let found = Sentence::new(statement).likeness_by_words(&Sentence::new(sentence));
            assert!((found - likeness).abs() < f32::EPSILON, "{sentence}: {found}");
        }
    }
}
