//! The long digests of a section's units. From format 9. They are stored, so a change makes imports end corrections.
//!
//! The upper 64 bits cover a unit's words, and the lower ones its spelling. Neither covers HTML tags or Markdown's escapes, which
//! converters write differently from version to version.

use super::sentences;
use crate::base::statement::Fingerprint;

/// The digest of a text's words, whatever their emphasis, punctuation and case.
pub fn of_words(text: &str) -> u64 {
    let lower = text.to_lowercase();
    let mut words = Vec::from_iter(lower.split(|c: char| !c.is_alphanumeric()));
    words.retain(|word| !word.is_empty());
    if words.is_empty() {
        words.extend(lower.split_whitespace());
    }
    Fingerprint::of("all words", &words.join(" ")).0
}

pub fn of_unit(text: &str) -> u128 {
    u128::from(of_words(text)) << 64 | u128::from(Fingerprint::of("spelling", text).0)
}

/// The part of a unit's digest that is [`of_words`].
pub const fn words_in(digest: u128) -> u64 {
    (digest >> 64) as u64
}

/// An erasure does not know whether a text is code, where tags count, or an item of a list, whose number does not.
pub(crate) fn of_erased(text: &str) -> [u64; 3] {
    let plain = without_markup(text);
    [text, &plain, sentences::without_marker(&plain)].map(of_words)
}

/// The text without HTML tags and escapes, on one line.
pub fn without_markup(text: &str) -> String {
    let mut plain = String::new();
    let mut rest = text;
    while let Some(first) = rest.chars().next() {
        let after = rest.get(first.len_utf8()..).unwrap_or_default();
        let escapes = |c: char| c.is_ascii_punctuation() || c == '\n';
        rest = after;
        if first == '\\' && after.starts_with(escapes) {
            plain.extend(after.chars().next());
            rest = after.get(1..).unwrap_or_default();
        } else if first == '<'
            && let Some((name, behind)) = tag_at(after)
        {
            plain.extend(name.eq_ignore_ascii_case("br").then_some(' '));
            rest = behind;
        } else {
            plain.push(first);
        }
    }
    Vec::from_iter(plain.split_whitespace()).join(" ")
}

/// For the text after a `<`: the tag's name, and what follows the tag. An address in angle brackets is no tag.
fn tag_at(text: &str) -> Option<(&str, &str)> {
    let (inside, behind) = text.split_at(text.find(['<', '>'])?);
    let inside = inside.trim_start_matches('/').trim_end_matches(['/', ' ']);
    let (name, attributes) = inside.split_once(char::is_whitespace).unwrap_or((inside, "="));
    let is_name =
        name.starts_with(|c: char| c.is_ascii_alphabetic()) && name.chars().all(|c| c.is_ascii_alphanumeric());
    (is_name && attributes.contains('=')).then_some((name, behind.strip_prefix('>')?))
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Looking for a tag's end at every character would run into the test runner's time limit.
    #[test]
    fn a_long_text_without_tags_is_read_once() {
        let text = "a".repeat(1 << 20);
        assert!(without_markup(&text) == text);
    }

    #[test]
    fn tags_and_escapes_are_no_text() {
        for (written, plain) in [
            (
                r"Above \$150, ask <span class='mark'>An</span>a.",
                "Above $150, ask Ana.",
            ),
            ("One<br />two\\\nthree", "One two three"),
            (
                "Mail <ana@shop.example> if a <b and c> d",
                "Mail <ana@shop.example> if a <b and c> d",
            ),
            (r"C:\Users \<b\>", r"C:\Users <b>"),
        ] {
            assert_eq!(without_markup(written), plain);
        }
    }
}
