//! Whether an edit changes what a statement says, or only how it says that.

use waggle_domain::base::kind::Kind;
use waggle_domain::base::time::Millis;

use crate::fragment::sentences;
use crate::read::{PairOutcome, StatementInput, compare, has_denial, read_statement};
use crate::values::{Value, values};
use crate::wording::Wording;

/// Of a longer text, only this much is compared.
const COMPARED_BYTES_MAX: usize = 2_000;

/// An edit that has changed a value: an amount, a date, a name or a choice.
pub struct Correction {
    old: Wording,
    new: Wording,
    /// The amounts and dates that the edit has replaced.
    replaced: Vec<Value>,
    said_at: Millis,
}

fn start_of(text: &str) -> &str {
    &text[..text.floor_char_boundary(COMPARED_BYTES_MAX)]
}

impl Correction {
    /// `None` for an edit that only mends the spelling, rewords or adds.
    pub fn of(old_text: &str, new_text: &str, said_at: Millis) -> Option<Self> {
        let old_text = start_of(old_text);
        let new_text = start_of(new_text);
        let old_values = values(old_text, said_at);
        let mut added = values(new_text, said_at);
        let mut replaced = old_values.clone();
        replaced.retain(|value| !added.contains(value));
        added.retain(|value| !old_values.contains(value));
        replaced.retain(|value| added.iter().any(|other| other.kind == value.kind));
        let old = Wording::of(old_text);
        let new = Wording::of(new_text);
        // A statement without an amount, a date or a name has its value in an ordinary word, as in "Indent with tabs".
        let changes_a_word = old_values.is_empty() && !old.has_inner_name() && new.changes_a_word_of(&old);
        // "Never fire the kiln on a Sunday" and "Fire the kiln on any day" have no word in each other's place.
        let lifts_a_ban = new.shared(&old) > 1
            && has_denial(old_text, said_at)
            && !has_denial(new_text, said_at)
            && !old_text.starts_with(new_text.trim_end_matches('.'));
        let is_change = !replaced.is_empty()
            || lifts_a_ban
            || new.changes_a_name_of(&old)
            || changes_a_word
            || are_opposed(old_text, new_text, said_at);
        is_change.then_some(Self {
            old,
            new,
            replaced,
            said_at,
        })
    }

    /// Whether a text says the old statement, and nothing else.
    pub fn is_only_repeated_by(&self, text: &str) -> bool {
        let ranges = sentences(start_of(text));
        !ranges.is_empty() && ranges.into_iter().all(|range| self.is_only_in(&text[range]))
    }

    fn is_only_in(&self, sentence: &str) -> bool {
        let wording = Wording::of(sentence);
        let own = values(sentence, self.said_at);
        let mut dropped = self.old.terms.difference(&self.new.terms).peekable();
        let has_old_value = match dropped.peek() {
            _ if !self.replaced.is_empty() => self.replaced.iter().any(|value| own.contains(value)),
            Some(_) => dropped.any(|term| wording.terms.contains(term)),
            // The edit has only added a negation.
            None => true,
        };
        let shared = wording.shared(&self.old);
        let is_mostly_old = 2 * shared > wording.terms.len() && 2 * shared > self.old.terms.len();
        has_old_value && is_mostly_old && !wording.has_number_beside(&self.old) && !wording.changes_a_name_of(&self.old)
    }
}

fn are_opposed(old: &str, new: &str, said_at: Millis) -> bool {
    let [old, new] = [old, new].map(|content| {
        read_statement(&StatementInput {
            label: "",
            content,
            kind: Kind::Fact,
            author: "",
            observed_at: said_at,
        })
    });
    let outcome = compare((&old, Kind::Fact), (&new, Kind::Fact));
    matches!(outcome, PairOutcome::Contradicts { .. } | PairOutcome::Updates { .. })
}

#[cfg(test)]
mod tests {
    use super::*;

    const NOW: Millis = Millis(1_700_000_000_000);

    #[test]
    fn only_another_value_is_a_correction() {
        let fee = "The mooring fee is 40 euros per week.";
        for (old, new, is_correction) in [
            (fee, "The mooring fee is 55 euros per week.", true),
            (fee, "Mooring costs €55 a week.", true),
            (fee, "The mooring fee is €40 per week.", false),
            (fee, "The harbour charge is 40 euros a week.", false),
            (fee, "The mooring fee is 40 euros per week, from 3 May.", false),
            ("The audit is on Tuesday.", "The audit is on Thursday.", true),
            ("Ines leads the night shift.", "Karl leads the night shift.", true),
            (
                "We chose Postgres for the ledger.",
                "We chose MySQL for the ledger.",
                true,
            ),
            (
                "We chose Postgres for the ledger.",
                "We picked Postgres for the ledger.",
                false,
            ),
            ("The hull is painted blue.", "The hull is painted green.", true),
            ("The hull is pianted blue.", "The hull is painted blue.", false),
            ("The hull is painted blue.", "the hull is painted blue", false),
            ("We use Redis for sessions.", "We do not use Redis for sessions.", true),
            (
                "Never paint the hull in winter.",
                "Paint the hull whenever you like.",
                true,
            ),
            (
                "Never paint the hull in winter.",
                "Don't paint the hull in winter.",
                false,
            ),
            (
                "The mooring fee is due weekly, and is not refunded.",
                "The mooring fee is due weekly.",
                false,
            ),
        ] {
            assert_eq!(Correction::of(old, new, NOW).is_some(), is_correction, "{new}");
        }
    }

    #[test]
    fn a_text_that_says_more_is_no_repetition() {
        let old = "Our mooring fee is 40 euros per week.";
        let correction = Correction::of(old, &old.replace("40", "55"), NOW).unwrap();
        for (text, repeats) in [
            ("Understood, the mooring fee is 40 euros per week", true),
            ("Your weekly mooring fee is €40.", true),
            ("The mooring fee is 55 euros per week.", false),
            ("The mooring fee is due every week.", false),
            ("A taxi to the harbour costs 40 euros.", false),
            ("The mooring fee is 40 euros per week, and power is 9 euros.", false),
        ] {
            assert_eq!(correction.is_only_repeated_by(text), repeats, "{text}");
        }
    }
}
