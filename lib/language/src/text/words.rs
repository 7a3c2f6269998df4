//! English word lists: what is left out, what counts as a negation, and forms that a stemmer cannot relate.

use crate::search_words::{IRREGULAR, STOP};

/// Words by which a sentence says that something is not, must not be, or was turned down.
const NEGATIONS: &[&str] = &[
    "avoid",
    "avoided",
    "ban",
    "banned",
    "cannot",
    "disallowed",
    "except",
    "forbid",
    "forbidden",
    "forbids",
    "neither",
    "never",
    "no",
    "nobody",
    "none",
    "nor",
    "not",
    "nothing",
    "prohibited",
    "reject",
    "rejected",
    "rejects",
    "without",
];

/// Words that the reader of times and amounts knows, beside numbers, months and weekdays.
const ABOUT_TIME: &[&str] = &[
    "a",
    "afternoon",
    "ago",
    "an",
    "coming",
    "couple",
    "date",
    "day",
    "days",
    "evening",
    "far",
    "few",
    "how",
    "last",
    "long",
    "many",
    "month",
    "months",
    "morning",
    "much",
    "next",
    "night",
    "of",
    "often",
    "old",
    "past",
    "previous",
    "recently",
    "since",
    "soon",
    "tall",
    "the",
    "this",
    "time",
    "today",
    "tomorrow",
    "tonight",
    "upcoming",
    "week",
    "weekend",
    "weekends",
    "weeks",
    "what",
    "when",
    "which",
    "year",
    "years",
    "yesterday",
];

const NUMBERS: &[&str] = &[
    "zero", "one", "two", "three", "four", "five", "six", "seven", "eight", "nine", "ten", "eleven", "twelve",
];

pub(super) fn is_stop(word: &str) -> bool {
    word.len() <= 6 && STOP.binary_search(&word).is_ok()
}

pub(super) fn is_negation(word: &str) -> bool {
    NEGATIONS.binary_search(&word).is_ok()
}

pub(super) fn is_about_time(word: &str) -> bool {
    ABOUT_TIME.binary_search(&word).is_ok()
}

/// The word whose stem an irregular form shares.
pub(super) fn regular(word: &str) -> Option<&'static str> {
    let index = IRREGULAR.binary_search_by(|(form, _)| (*form).cmp(word)).ok()?;
    IRREGULAR.get(index).map(|(_, base)| *base)
}

/// The value of a number in words, up to twelve, beyond which nobody mixes words and digits.
pub(super) fn number(word: &str) -> Option<u32> {
    NUMBERS
        .iter()
        .position(|known| *known == word)
        .and_then(|value| u32::try_from(value).ok())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_lists_are_sorted_for_binary_search() {
        assert!(STOP.is_sorted());
        assert!(NEGATIONS.is_sorted());
        assert!(ABOUT_TIME.is_sorted());
        assert!(NEGATIONS.iter().all(|word| !is_stop(word)));
        let mut forms: Vec<&str> = IRREGULAR.iter().map(|(form, _)| *form).collect();
        let given = forms.clone();
        forms.sort_unstable();
        assert_eq!(given, forms);
    }
}
