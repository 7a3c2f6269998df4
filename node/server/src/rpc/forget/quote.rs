//! Recognises the user's request by the words that an agent has quoted from it.

use std::collections::BTreeSet;
use std::ops::Range;

use waggle_domain::base::order::Order as _;
use waggle_language::fragment::sentences;
use waggle_language::wording::Wording;

/// A shorter request, such as "Yes, go ahead", also opens exchanges about other things.
const DISTINCT_TERMS_MIN: usize = 4;
/// Shorter terms are mostly the small words of a language that the analyser does not know.
const TELLING_BYTES_MIN: usize = 4;

/// The sentences of a quote, the longest first.
pub(super) struct Quote(Vec<Wording>);

impl Quote {
    /// `None` for a text without words.
    pub(super) fn of(text: &str) -> Option<Self> {
        let mut all = Vec::from_iter(
            sentences(text)
                .into_iter()
                .map(|range| Wording::of(&text[range]).into_request()),
        );
        all.retain(|sentence| sentence.word_count() > 0);
        all.order_by_key(|sentence| std::cmp::Reverse((sentence.terms.len(), sentence.word_count())));
        (!all.is_empty()).then_some(Self(all))
    }

    pub(super) fn is_distinct(&self) -> bool {
        self.0[0].terms.len() >= DISTINCT_TERMS_MIN
    }

    /// Whether a message has a copy of the quote's longest sentence.
    pub(super) fn is_in(&self, message: &str) -> bool {
        let is_copy = |range: Range<usize>| Wording::of(&message[range]).is_copy_of(&self.0[0]);
        sentences(message).into_iter().any(is_copy)
    }

    /// Whether a message has a sentence with just the terms of that one.
    pub(super) fn is_exactly_in(&self, message: &str) -> bool {
        let is_same = |range: Range<usize>| Wording::of(&message[range]).terms == self.0[0].terms;
        sentences(message).into_iter().any(is_same)
    }

    /// The sentences of a text that repeat any of the quote's.
    pub(super) fn repeated_in(&self, text: &str) -> Vec<Range<usize>> {
        let mut ranges = sentences(text);
        ranges.retain(|range| {
            let sentence = Wording::of(&text[range.clone()]);
            self.0.iter().any(|quoted| sentence.repeats(quoted))
        });
        ranges
    }

    /// The sentences of an answer that are about the quote, and not about the other tasks of its message. Such a sentence has more of the
    /// terms that only the quote has than of those that only the tasks have.
    pub(super) fn answered_in(&self, message: &str, answer: &str) -> Vec<Range<usize>> {
        let quoted = BTreeSet::from_iter(self.0.iter().flat_map(|sentence| sentence.terms.iter().cloned()));
        let repetitions = self.repeated_in(message);
        let mut of_tasks = BTreeSet::new();
        for range in sentences(message)
            .into_iter()
            .filter(|range| !repetitions.contains(range))
        {
            of_tasks.extend(Wording::of(&message[range]).terms);
        }
        let mut ranges = sentences(answer);
        ranges.retain(|range| {
            let mut terms = Wording::of(&answer[range.clone()]).terms;
            terms.retain(|term| term.len() >= TELLING_BYTES_MIN && quoted.contains(term) != of_tasks.contains(term));
            2 * terms.intersection(&quoted).count() > terms.len()
        });
        ranges
    }

    /// Whether the quote has three quarters of every sentence of a message. The message then asked for nothing else.
    pub(super) fn covers(&self, message: &str) -> bool {
        let quoted = BTreeSet::from_iter(self.0.iter().flat_map(|sentence| &sentence.terms));
        sentences(message).into_iter().all(|range| {
            let sentence = Wording::of(&message[range]);
            let shared = sentence.terms.iter().filter(|term| quoted.contains(term)).count();
            let is_about_another =
                shared < sentence.terms.len() && self.0.iter().any(|one| sentence.changes_a_name_of(one));
            4 * shared >= 3 * sentence.terms.len() && !is_about_another
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_answer_is_about_the_quote_if_it_has_more_of_its_words_than_of_the_tasks() {
        for (quoted, task, about_quote, about_task) in [
            (
                "Only for me: I start dialysis in Leeds on Monday.",
                "Book the Leeds warehouse for the stocktake.",
                "I noted the dialysis privately.",
                "The Leeds warehouse is booked for Monday.",
            ),
            (
                "Entre nous, mon frère est en prison.",
                "Quel est le prix du beurre ?",
                "C'est noté pour ton frère.",
                "Il est de huit euros.",
            ),
        ] {
            let answer = format!("{about_task} {about_quote}");
            let found = Quote::of(quoted)
                .unwrap()
                .answered_in(&format!("{quoted} {task}"), &answer);
            assert_eq!(
                Vec::from_iter(found.into_iter().map(|range| answer[range].trim())),
                [about_quote]
            );
        }
    }

    #[test]
    fn a_quote_finds_its_message_and_covers_it_only_without_other_tasks() {
        let quote = Quote::of("Oh dear. Drop what I told you about the landlord's lawsuit.").unwrap();
        for (message, is_in, covers) in [
            (
                "Oh dear. Drop what I told you about the landlord's lawsuit.",
                true,
                true,
            ),
            ("Drop what I told you about the landlord's lawsuit! Thanks.", true, true),
            (
                "Drop what I told you about the landlord's lawsuit. Then order more clay.",
                true,
                false,
            ),
            ("Oh dear. The landlord wants the rent.", false, false),
        ] {
            assert_eq!(
                (quote.is_in(message), quote.covers(message)),
                (is_in, covers),
                "{message}"
            );
        }
        assert!(quote.is_distinct() && !Quote::of("Yes, go ahead.").unwrap().is_distinct());
        assert!(Quote::of(" … ").is_none());
    }
}
