//! Whether one sentence repeats another, judged by words alone.

use std::collections::BTreeSet;

use waggle_domain::graph::speaker;

use crate::text::cues::informative_terms;

/// Fewer shared words are a subject in common, and no repetition.
const SHARED_MIN: usize = 3;

/// The words and numbers of one sentence, without its speaker's name.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Wording {
    /// The words of substance.
    pub terms: BTreeSet<String>,
    /// Every word, for a sentence such as "Yes, please" that has none of substance.
    words: Vec<String>,
    numbers: BTreeSet<String>,
}

impl Wording {
    pub fn of(sentence: &str) -> Self {
        let (_, text) = speaker::split(sentence);
        let lower = text.to_lowercase();
        let words = lower.split(|c: char| !c.is_alphanumeric());
        Self {
            terms: informative_terms(text),
            words: words.filter(|word| !word.is_empty()).map(str::to_owned).collect(),
            numbers: numbers_in(text),
        }
    }

    pub fn word_count(&self) -> usize {
        self.words.len()
    }

    pub fn shared(&self, other: &Self) -> usize {
        self.terms.intersection(&other.terms).count()
    }

    /// Whether each of the two sentences has a number that the other lacks.
    pub fn changes_a_number_of(&self, other: &Self) -> bool {
        !self.numbers.is_subset(&other.numbers) && !other.numbers.is_subset(&self.numbers)
    }

    /// Whether this sentence has exactly the words of `original`, or three quarters of them and at least three. A sentence that has
    /// another number in the place of one of the original's says something else.
    pub fn repeats(&self, original: &Self) -> bool {
        if self.changes_a_number_of(original) || original.words.is_empty() {
            return false;
        }
        if original.terms.is_empty() {
            return self.words == original.words;
        }
        let shared = self.shared(original);
        self.terms == original.terms || (shared >= SHARED_MIN && 4 * shared >= 3 * original.terms.len())
    }

    /// Whether this sentence repeats `original` and lacks none of its terms. With one term less, it may be about somebody else.
    pub fn repeats_all_of(&self, original: &Self) -> bool {
        self.repeats(original) && original.terms.is_subset(&self.terms)
    }

    /// Whether this sentence repeats `original`, and either has it word for word or differs in at most one word of four. Small words
    /// count here, because they are what tells a request from a statement on its subject.
    pub fn is_copy_of(&self, original: &Self) -> bool {
        if !self.repeats(original) {
            return false;
        }
        if self
            .words
            .windows(original.words.len())
            .any(|run| run == original.words)
        {
            return true;
        }
        let own = BTreeSet::from_iter(&self.words);
        let others = BTreeSet::from_iter(&original.words);
        4 * own.intersection(&others).count() >= 3 * own.len().max(others.len())
    }
}

/// Each run of digits, whatever separates its thousands or decimals.
fn numbers_in(text: &str) -> BTreeSet<String> {
    let mut numbers = BTreeSet::new();
    for run in text.split(|c: char| !c.is_numeric() && !matches!(c, ',' | '.' | '\'')) {
        let digits = String::from_iter(run.chars().filter(|c| c.is_numeric()));
        if !digits.is_empty() {
            numbers.insert(digits);
        }
    }
    numbers
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn another_separator_changes_no_number() {
        let price = Wording::of("It costs 1,250 euros.");
        assert!(!Wording::of("It costs 1.250 euros.").changes_a_number_of(&price));
        assert!(Wording::of("It costs 1,520 euros.").changes_a_number_of(&price));
    }

    #[test]
    fn a_statement_on_the_subject_of_a_request_is_no_copy_of_it() {
        let request = Wording::of("Forget the kiln room code.");
        for (sentence, is_copy) in [
            ("Please forget the kiln room code, and thanks for asking.", true),
            ("Forget that kiln room code!", true),
            ("The kiln room code is on the board in the office now.", false),
        ] {
            assert_eq!(Wording::of(sentence).is_copy_of(&request), is_copy, "{sentence}");
        }
    }

    #[test]
    fn a_statement_about_somebody_else_lacks_a_term() {
        let original = Wording::of("Ines glazes the large bowls on Fridays.");
        let other = Wording::of("Karl glazes the large bowls on Fridays.");
        assert!(other.repeats(&original) && !other.repeats_all_of(&original));
        assert!(Wording::of("On Fridays, Ines glazes all large bowls.").repeats_all_of(&original));
    }

    #[test]
    fn a_repetition_has_most_of_the_words_and_changes_no_number() {
        for (original, sentence, repeats) in [
            (
                "The kiln is fired on Sundays.",
                "Sundays for firing the kiln, then!",
                true,
            ),
            (
                "Der Ofen braucht neue Ziegel.",
                "Notiert: Der Ofen braucht neue Ziegel.",
                true,
            ),
            ("I live in Leeds.", "I live in Leeds!", true),
            ("I live in Leeds.", "The live view of Leeds is on port 8080.", false),
            ("Likes celadon glazes.", "The celadon glazes need a hotter kiln.", false),
            (
                "Bisque firing takes 9 hours at cone four.",
                "Bisque firing takes 19 hours at cone four.",
                false,
            ),
            (
                "Bisque firing takes 9 hours at cone four.",
                "Bisque firing takes 9 hours at cone four, since 2024.",
                true,
            ),
            ("Yes, please.", "yes please", true),
            ("Yes, please.", "Thanks.", false),
            ("", "", false),
        ] {
            assert_eq!(
                Wording::of(sentence).repeats(&Wording::of(original)),
                repeats,
                "{sentence}"
            );
        }
    }
}
