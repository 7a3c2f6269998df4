//! Whether one sentence repeats another, judged by words alone.

use std::collections::BTreeSet;

use waggle_domain::graph::speaker;

use crate::text::cues::informative_terms;

/// Fewer shared words are a subject in common, and no repetition.
const SHARED_MIN: usize = 3;
/// From this similarity of their letters, two words are spellings of one.
const RESPELLING_MIN: f64 = 0.7;
/// The first words of a sentence among which a swap is sought.
const SWAPPED_MAX: usize = 64;

/// The words and numbers of one sentence, without its speaker's name.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Wording {
    /// The words of substance.
    pub terms: BTreeSet<String>,
    /// Every word, for a sentence such as "Yes, please" that has none of substance.
    words: Vec<String>,
    numbers: BTreeSet<String>,
    /// The positions of the words that begin with a capital.
    capitals: Vec<usize>,
}

impl Wording {
    pub fn of(sentence: &str) -> Self {
        let (_, text) = speaker::split(sentence);
        let mut words = Vec::new();
        let mut capitals = Vec::new();
        for piece in text.split_inclusive(|c: char| !c.is_alphanumeric()) {
            let word = piece.trim_end_matches(|c: char| !c.is_alphanumeric());
            // "Noted, the kiln is hot" does not begin with a name.
            let is_opener = words.is_empty() && piece.ends_with([',', ':', '!']);
            if word.starts_with(char::is_uppercase) && !is_opener {
                capitals.push(words.len());
            }
            words.extend((!word.is_empty()).then(|| word.to_lowercase()));
        }
        Self {
            terms: informative_terms(text),
            words,
            numbers: numbers_in(text),
            capitals,
        }
    }

    /// For a request, whose first word is a verb that may have been misquoted, and no name.
    #[must_use]
    pub fn into_request(mut self) -> Self {
        self.capitals.retain(|at| *at > 0);
        self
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

    pub(crate) fn has_number_beside(&self, other: &Self) -> bool {
        !self.numbers.is_subset(&other.numbers)
    }

    /// Whether a word after the first looks like a name.
    pub(crate) fn has_inner_name(&self) -> bool {
        self.capitals.iter().any(|at| *at > 0 && self.is_term(*at))
    }

    /// Whether this sentence has another name in the place of one of the other's. "I" for "Hana" changes none.
    pub fn changes_a_name_of(&self, other: &Self) -> bool {
        let mut pairs = self.swaps(&self.capitals, other, &other.capitals).into_iter();
        pairs.any(|(own, theirs)| self.is_term(own) && other.is_term(theirs))
    }

    /// Whether it has another word of substance in the place of one of the other's, and not merely another spelling.
    pub fn changes_a_word_of(&self, other: &Self) -> bool {
        let [all_own, all_theirs] = [self, other].map(|one| Vec::from_iter(0..one.words.len()));
        self.swaps(&all_own, other, &all_theirs)
            .into_iter()
            .any(|(own, theirs)| {
                let likeness = strsim::normalized_damerau_levenshtein(&self.words[own], &other.words[theirs]);
                let is_new = !informative_terms(&self.words[own]).is_subset(&other.terms);
                // The "t" of "don't" is no word.
                let is_fragment = |word: &String| word.len() == 1 && word.starts_with(char::is_alphabetic);
                let are_words = !is_fragment(&self.words[own]) && !is_fragment(&other.words[theirs]);
                are_words && likeness < RESPELLING_MIN && is_new && other.is_term(theirs)
            })
    }

    fn is_term(&self, position: usize) -> bool {
        !informative_terms(&self.words[position]).is_empty()
    }

    /// The pairs among these positions whose words the other sentence lacks, and which follow or precede the same word.
    fn swaps(&self, own: &[usize], other: &Self, theirs: &[usize]) -> Vec<(usize, usize)> {
        let unshared = |one: &Self, positions: &[usize], two: &Self| {
            let all = positions.iter().copied().take(SWAPPED_MAX);
            Vec::from_iter(all.filter(|at| !two.words.contains(&one.words[*at])))
        };
        let is_same = |a: usize, b: usize| self.words.get(a).is_some_and(|word| other.words.get(b) == Some(word));
        let theirs = unshared(other, theirs, self);
        let mut pairs = Vec::new();
        for a in unshared(self, own, other) {
            for b in theirs.iter().copied() {
                if is_same(a + 1, b + 1) || (a > 0 && b > 0 && is_same(a - 1, b - 1)) {
                    pairs.push((a, b));
                }
            }
        }
        pairs
    }

    /// Whether this sentence has exactly the words of `original`, or three quarters of them and at least three. A sentence that has
    /// another number or name in the place of one of the original's says something else.
    pub fn repeats(&self, original: &Self) -> bool {
        if self.changes_a_number_of(original) || original.words.is_empty() {
            return false;
        }
        if original.terms.is_empty() {
            return self.words == original.words;
        }
        let shared = self.shared(original);
        let has_most = shared >= SHARED_MIN && 4 * shared >= 3 * original.terms.len();
        self.terms == original.terms || (has_most && !self.changes_a_name_of(original))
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
    fn a_statement_about_somebody_else_is_no_repetition() {
        let original = Wording::of("Ines glazes the large bowls on Fridays.");
        for (sentence, repeats) in [
            ("Karl glazes the large bowls on Fridays.", false),
            ("I hear that Karl Berg glazes the large bowls on Fridays.", false),
            ("Ines glazes the large bowls on Mondays.", false),
            ("I glaze the large bowls on Fridays.", true),
            ("She glazes the large bowls on Fridays.", true),
            ("Noted: glazes the large bowls on Fridays.", true),
            ("Remember that Ines paints the large bowls on Fridays.", true),
        ] {
            let other = Wording::of(sentence);
            assert_eq!(other.repeats(&original), repeats, "{sentence}");
            assert!(!other.repeats_all_of(&original), "{sentence}");
        }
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
