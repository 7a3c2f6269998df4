//! Compares the wording of two texts by character sequences, which needs no stemmer and works in any language.

use std::collections::BTreeSet;

use crate::search_words::STOP;
use crate::text::is_unspaced;

const SEQUENCE_CHARS: usize = 4;
/// One in this many of a note's sequences must occur in its source.
const SHARED_ONE_IN: usize = 10;

/// Whether a note is worded from `source`.
pub fn is_worded_from(note: &str, source: &str) -> bool {
    let own = sequences(note);
    SHARED_ONE_IN * own.intersection(&sequences(source)).count() >= own.len().max(1)
}

/// Whether a note orders what a sentence of `source` forbids in the same words, or forbids what it orders. Knows only English.
pub fn reverses(note: &str, source: &str) -> bool {
    let (is_ban, wanted) = order(note);
    let mut sentences = source.split(['.', '!', ';', '\n']).map(order);
    sentences.any(|(other, said)| said == wanted && other.is_some_and(|other| other != is_ban.unwrap_or(false)))
}

/// Whether a sentence opens with a ban or with "always", and its other words.
fn order(sentence: &str) -> (Option<bool>, Vec<String>) {
    let lower = sentence.to_lowercase().replace(['\'', '’'], "");
    let words: Vec<&str> = lower
        .split(|c: char| !c.is_alphanumeric())
        .filter(|word| !matches!(*word, "" | "please"))
        .collect();
    let (is_ban, rest) = match words.as_slice() {
        ["never" | "dont", rest @ ..] | ["do", "not", rest @ ..] => (Some(true), rest),
        ["always", rest @ ..] => (Some(false), rest),
        rest => (None, rest),
    };
    (is_ban, rest.iter().map(|word| (*word).to_owned()).collect())
}

/// Of each word with a space on either side, and pairs of characters in scripts without spaces.
fn sequences(text: &str) -> BTreeSet<String> {
    let characters: Vec<char> = text.to_lowercase().chars().collect();
    let is_letter = |c: char| c.is_alphanumeric() || is_unspaced(c);
    let runs = characters.chunk_by(|a, b| is_letter(*a) == is_letter(*b) && is_unspaced(*a) == is_unspaced(*b));
    let mut found = BTreeSet::new();
    for run in runs.filter(|run| run.iter().all(|c| is_letter(*c))) {
        if run.iter().all(|c| is_unspaced(*c)) {
            // Hiragana alone is mostly grammar.
            let is_grammar = |pair: &&[char]| pair.iter().all(|c| ('\u{3041}'..='\u{3096}').contains(c));
            found.extend(run.windows(2).filter(|pair| !is_grammar(pair)).map(String::from_iter));
        } else if !STOP.contains(&String::from_iter(run).as_str()) {
            let padded = [&[' '], run, &[' ']].concat();
            found.extend(padded.windows(SEQUENCE_CHARS).map(String::from_iter));
        }
    }
    found
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_opposite_order_is_a_reversal() {
        let typed = "Please don't moor at night. Always reef early! You never log the wind";
        let notes = [
            "Always moor at night.",
            "Moor at night.",
            "Never reef early.",
            "Never moor at night.",
            "Always log the wind.",
        ];
        assert_eq!(
            notes.map(|note| reverses(note, typed)),
            [true, true, true, false, false]
        );
    }

    #[test]
    fn another_form_of_the_same_words_overlaps_in_any_language() {
        for (note, typed, unrelated) in [
            (
                "Give depths in fathoms.",
                "no, depth in fathom here",
                "fix the ferry build",
            ),
            (
                "Указывать глубину в саженях.",
                "нет, глубины тут в саженях",
                "почини сборку парома",
            ),
            (
                "Indicar las profundidades en brazas.",
                "no, la profundidad va en brazas",
                "arregla el ferri",
            ),
            (
                "수심은 패덤 단위로 표기한다.",
                "아니, 수심을 패덤으로 써",
                "빌드를 고쳐 줘",
            ),
            (
                "水深はファゾムで書いてください。",
                "違う、水深はファゾムで",
                "ビルドを直してください",
            ),
        ] {
            assert!(
                is_worded_from(note, typed) && !is_worded_from(note, unrelated),
                "{note}"
            );
        }
    }
}
