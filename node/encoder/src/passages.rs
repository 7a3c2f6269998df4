//! Passages of a long text. One vector for a page says little about any of its sentences, so each passage gets its own.

use std::ops::Range;

use unicode_segmentation::UnicodeSegmentation;

/// A text up to this long has no passages.
pub const SHORT_BYTES_MAX: usize = 512;
/// Passages of one text. Those of a longer text span several sentences.
pub const PASSAGES_MAX: usize = 32;
/// A shorter sentence is joined with the next.
const PASSAGE_BYTES_MIN: usize = 48;
/// A longer sentence is split.
const SENTENCE_BYTES_MAX: usize = 400;
/// Sentences of a user's message that get a vector. A longer message is mostly pasted material.
pub const SENTENCES_MAX: usize = 12;

/// Consecutive byte ranges that cover `text`; none for a short text. Stored vectors depend on this division.
pub fn passages(text: &str) -> Vec<Range<usize>> {
    if text.len() <= SHORT_BYTES_MAX {
        return Vec::new();
    }
    divide(text, text.len().div_ceil(PASSAGES_MAX).max(PASSAGE_BYTES_MIN))
}

/// The first sentences of a user's message; none if it has only one. Stored vectors depend on this division.
pub fn sentences(text: &str) -> Vec<Range<usize>> {
    let start = text.floor_char_boundary((SENTENCES_MAX + 1) * (SENTENCE_BYTES_MAX + PASSAGE_BYTES_MIN));
    let mut found = divide(&text[..start], PASSAGE_BYTES_MIN);
    if let [.., before, last] = found.as_mut_slice()
        && last.len() < PASSAGE_BYTES_MIN / 2
    {
        before.end = last.end;
        found.pop();
    }
    found.truncate(if found.len() > 1 { SENTENCES_MAX } else { 0 });
    found
}

fn divide(text: &str, bytes_min: usize) -> Vec<Range<usize>> {
    let mut found = Vec::new();
    let (mut start, mut end) = (0, 0);
    for mut rest in text.split_sentence_bounds() {
        while !rest.is_empty() {
            let length = first_part(rest);
            rest = &rest[length..];
            end += length;
            if end - start >= bytes_min || end == text.len() {
                found.push(start..end);
                start = end;
            }
        }
    }
    found
}

/// The length of a sentence, or of a first part that ends at a space where there is one.
fn first_part(sentence: &str) -> usize {
    if sentence.len() <= SENTENCE_BYTES_MAX {
        return sentence.len();
    }
    let end = sentence.floor_char_boundary(SENTENCE_BYTES_MAX);
    sentence[..end].rfind(' ').map_or(end, |space| space + 1)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn passages_cover_any_long_text_within_the_limit() {
        for piece in [
            "A sentence of about fifty bytes stands right here. ",
            "word ",
            "語",
            "a\n",
            "x",
        ] {
            for bytes in [SHORT_BYTES_MAX + 60, 5_000, 65_536] {
                let text = piece.repeat(bytes / piece.len());
                let found = passages(&text);
                assert!((2..=PASSAGES_MAX).contains(&found.len()), "{piece:?}, {bytes}");
                assert_eq!(found.into_iter().map(|range| &text[range]).collect::<String>(), text);
            }
        }
        assert!(passages("Short. Very short.").is_empty());
    }

    #[test]
    fn a_message_has_sentences_only_if_it_has_several_of_some_length() {
        let sentence = "A sentence of about fifty bytes stands right here. ";
        assert!(sentences(&format!("Hi! {sentence}Thanks.")).is_empty());
        assert_eq!(sentences(&sentence.repeat(2)).len(), 2);
        assert_eq!(sentences(&sentence.repeat(5_000)).len(), SENTENCES_MAX);
    }
}
