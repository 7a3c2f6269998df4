//! Recognises statements that make no sense alone.

use std::ops::Range;

const PRONOUNS: [&str; 7] = ["it", "them", "this", "that", "these", "those", "there"];

/// Whether a text was cut inside a quotation or inline code, only announces what follows, or is too short to name what its
/// last word points to. An open bracket is no sign, because extraction trims a closing one from the end of a statement.
pub fn is_fragment(text: &str) -> bool {
    let count = |mark: char| text.matches(mark).count();
    let is_open = count('“') > count('”');
    let words: Vec<&str> = text.trim_end_matches(['.', '!']).split_whitespace().take(6).collect();
    let points_back = words.len() < 6 && words.last().is_some_and(|last| PRONOUNS.contains(last));
    is_open || points_back || count('`') % 2 == 1 || text.trim_end().ends_with(':')
}

/// The sentence of a text that has this span. A line break ends one too.
pub fn sentence_around(text: &str, span: Range<usize>) -> Range<usize> {
    let ends = sentence_ends(text);
    let start = ends.clone().take_while(|end| *end <= span.start).last().unwrap_or(0);
    start..ends.into_iter().find(|end| *end >= span.end).unwrap_or(text.len())
}

/// The same division for a whole text, without the space around each sentence.
pub fn sentences(text: &str) -> Vec<Range<usize>> {
    let mut found = Vec::new();
    let mut start = 0;
    for end in sentence_ends(text).chain([text.len()]) {
        let rest = text[start..end].trim_start();
        if !rest.is_empty() {
            let first = end - rest.len();
            found.push(first..first + rest.trim_end().len());
        }
        start = end;
    }
    found
}

fn sentence_ends(text: &str) -> impl Iterator<Item = usize> + Clone {
    text.char_indices().filter_map(|(at, c)| {
        let end = at + c.len_utf8();
        let is_stop = matches!(c, '.' | '!' | '?') && text[end..].starts_with(char::is_whitespace);
        let is_abbreviation = || {
            ["e.g.", "i.e.", "vs.", "etc."]
                .iter()
                .any(|short| text[..end].ends_with(short))
        };
        (matches!(c, '\n' | '。' | '！' | '？') || (is_stop && !is_abbreviation())).then_some(end)
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_cut_text_is_a_fragment() {
        assert!(is_fragment("Call it “Blue Ferry") && is_fragment("The steps are:"));
        assert!(is_fragment("The auditors ask for them.") && !is_fragment("Keep invoices, the auditors ask for them"));
        assert!(!is_fragment("Call `flush()` first (it is cheap)"));
    }
}
