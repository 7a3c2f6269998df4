//! Divides prose into sentences. Stored digests depend on the result, so a change makes imports rewrite their sections.

use std::ops::Range;

/// The sentences of a text, without the white space between them. A blank line or a list's next item also ends one.
pub fn ranges(text: &str) -> Vec<Range<usize>> {
    let mut all = Vec::new();
    let mut start = 0;
    for (at, character) in text.char_indices() {
        let (before, after) = text.split_at(at + character.len_utf8());
        let is_end = match character {
            // The number of a list's item is no sentence.
            '.' | '!' | '?' => {
                after.starts_with(char::is_whitespace) && !is_marker(before.get(start..).unwrap_or_default().trim())
            }
            '。' | '！' | '？' => true,
            '\n' => starts_item(after),
            _ => false,
        };
        if is_end {
            all.extend(trimmed(text, start..before.len()));
            start = before.len();
        }
    }
    all.extend(trimmed(text, start..text.len()));
    all
}

/// A sentence without its bullet or number, which changes whenever an item is added above it.
pub fn without_marker(sentence: &str) -> &str {
    match sentence.trim_start().split_once(char::is_whitespace) {
        Some((first, rest)) if is_marker(first) => rest,
        _ => sentence,
    }
}

/// The number with which a sentence starts, if that could be a list's marker.
pub fn leading_number(sentence: &str) -> Option<u16> {
    let (first, _) = sentence.trim_start().split_once(char::is_whitespace)?;
    first.strip_suffix(['.', ')'])?.parse().ok()
}

fn starts_item(rest: &str) -> bool {
    let line = rest.trim_start_matches([' ', '\t']);
    line.starts_with('\n') || line.split(char::is_whitespace).next().is_some_and(is_marker)
}

fn is_marker(word: &str) -> bool {
    let number = word.strip_suffix(['.', ')']);
    matches!(word, "-" | "*" | "+" | "•") || number.is_some_and(|digits| digits.parse::<u16>().is_ok())
}

fn trimmed(text: &str, range: Range<usize>) -> Option<Range<usize>> {
    let part = text.get(range.clone())?;
    let start = range.end - part.trim_start().len();
    let end = range.start + part.trim_end().len();
    (start < end).then_some(start..end)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn sentences_end_at_stops_items_and_blank_lines() {
        let text = "Use v1.9 now.\nOr\nwait! Steps:\n1. Stop it\n  - gently\n\n潮。汐";
        let found = Vec::from_iter(ranges(text).into_iter().filter_map(|range| text.get(range)));
        let expected = [
            "Use v1.9 now.",
            "Or\nwait!",
            "Steps:",
            "1. Stop it",
            "- gently",
            "潮。",
            "汐",
        ];
        assert_eq!(found, expected);
        assert_eq!(without_marker("12. Stop it"), "Stop it");
    }
}
