//! Labels: the name of the slot where it is known, else the first words.

use waggle_domain::base::kind::Kind;

use crate::read::Sentence;
use crate::read::list::list;
use crate::read::words::is_in;
use crate::text::{query_terms, word_terms};

/// Words of a label that is not a slot name, and its bytes.
const WORDS: usize = 8;
const BYTES_MAX: usize = 200;

/// The label of a statement.
pub(crate) fn label(kind: Kind, sentence: &Sentence, content: &str) -> String {
    let named = match kind {
        Kind::Decision | Kind::Preference => choice_name(kind, sentence),
        Kind::Fact => slot_name(sentence),
        _ => None,
    };
    let label = named
        .filter(|n| n.chars().any(char::is_alphanumeric))
        .unwrap_or_else(|| first_words(content));
    if label.trim().is_empty() {
        capital(kind.word())
    } else {
        label
    }
}

fn choice_name(kind: Kind, sentence: &Sentence) -> Option<String> {
    let word = if kind == Kind::Decision {
        "decision"
    } else {
        "preference"
    };
    let category = match &sentence.choice {
        Some(choice) => choice.chosen.first().and_then(|c| choice.category(c)),
        None => sentence
            .slots
            .claims
            .iter()
            .find(|c| c.slot.contains("|choice|"))
            .map(|c| c.slot_text.clone()),
    }?;
    Some(capital(&format!("{} {word}", category.replace('-', " "))))
}

fn slot_name(sentence: &Sentence) -> Option<String> {
    let claim = sentence.slots.claims.iter().find(|c| {
        let attribute = c.slot.split('|').nth(1).unwrap_or_default();
        attribute == "is" || attribute.ends_with("when") || is_in(list!("expire where port at"), attribute)
    })?;
    let mut text = claim.slot_text.clone();
    if let Some(stem) = text.strip_suffix(" tokens expiry") {
        text = format!("{stem} expiry");
    }
    (text.len() <= 80).then(|| capital(&text))
}

fn capital(text: &str) -> String {
    let mut chars = text.chars();
    chars
        .next()
        .map_or_else(String::new, |first| first.to_uppercase().chain(chars).collect())
}

/// The first words of a text, cut between words, on one line.
pub fn first_words(content: &str) -> String {
    let mut out = String::new();
    for word in content.split_whitespace().take(WORDS) {
        if !out.is_empty() && out.len() + 1 + word.len() > BYTES_MAX {
            break;
        }
        if !out.is_empty() {
            out.push(' ');
        }
        out.extend(word.chars().take(BYTES_MAX / 4));
    }
    out.trim_end_matches(['.', ',', ';', ':', '!', '?']).to_owned()
}

/// Whether a label only repeats how a text starts. A client may have cut it, and put it on one line.
pub fn label_starts_text(label: &str, text: &str) -> bool {
    let plain = |text: &str| String::from_iter(text.split_whitespace()).to_lowercase();
    plain(text).starts_with(&plain(label.trim_end_matches(['…', '.'])))
}

/// Whether an edit has made a label wrong. "Globex renewal" outlasts a new date, and "Pro plan 59 euros" no new price.
pub fn label_is_outdated(label: &str, old: &str, new: &str) -> bool {
    /// A shorter start of a text is taken for a title.
    const STATEMENT_WORDS_MIN: usize = 3;
    let is_negated = |text: &str| query_terms(text).analysis.negated;
    let removed = &word_terms(old) - &word_terms(new);
    if !word_terms(label).is_disjoint(&removed) || (is_negated(label) && is_negated(old) && !is_negated(new)) {
        return true;
    }
    // "We deploy on Fridays" keeps all its words in "We do not deploy on Fridays".
    let is_statement = label.split_whitespace().count() >= STATEMENT_WORDS_MIN && label_starts_text(label, old);
    is_statement && !new.lines().any(|line| label_starts_text(label, line)) && !label_starts_text(label, new)
}

#[cfg(test)]
mod tests {
    use super::label_is_outdated;

    #[test]
    fn an_edit_outdates_only_a_label_with_words_that_it_removed() {
        for (label, old, new, is_outdated) in [
            (
                "Lease of the depot",
                "It ends on the 3rd of May",
                "It ends in June",
                false,
            ),
            (
                "Toll 4 euros",
                "A crossing costs 4 euros",
                "A crossing costs 5 euros",
                true,
            ),
            ("No dogs aboard", "Dogs are not allowed", "Dogs are allowed", true),
            (
                "We sail on Fridays",
                "We sail on Fridays",
                "We do not sail on Fridays",
                true,
            ),
            (
                "Spring refit list",
                "Spring refit list\n- hull",
                "Urgent!\nSpring refit list\n- hull",
                false,
            ),
            ("Berths", "Berths 1 and 2 are free", "Free berths: 3", false),
        ] {
            assert_eq!(label_is_outdated(label, old, new), is_outdated, "{label}");
        }
    }
}
