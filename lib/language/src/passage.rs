//! Selects the passage of a long text that best matches a query, for results that cannot show the entire text.

use std::collections::HashMap;
use std::ops::Range;

use rust_stemmers::{Algorithm, Stemmer};
use unicode_normalization::UnicodeNormalization;
use unicode_normalization::char::is_combining_mark;

use waggle_domain::base::order::Order as _;

use crate::search_words::{IRREGULAR, STOP};

/// Query terms beyond this number are ignored.
const TERMS_MAX: usize = 96;
/// Longer words are compared without stemming.
const STEMMED_BYTES_MAX: usize = 64;
const ELLIPSIS: &str = "…";

/// The terms of a query. The default has none and selects the start of every text.
#[derive(Clone, Debug, Default)]
pub struct PassageFinder {
    stems: Vec<String>,
    /// The first two bytes of every word that may match, in lower case. The second is 0 where any does.
    starts: Vec<[u8; 2]>,
}

/// An occurrence of a query term.
struct Match {
    start: usize,
    term: usize,
}

impl PassageFinder {
    /// Terms match regardless of case, accents and English inflection, and also as parts of identifiers.
    pub fn new(query: &str) -> Self {
        let stemmer = Stemmer::create(Algorithm::English);
        let mut stems: Vec<String> = Vec::new();
        for_each_word(query, &mut |_, word| {
            let stem = stem(&stemmer, word);
            if stems.len() < TERMS_MAX && !STOP.contains(&word) && !stems.contains(&stem) {
                stems.push(stem);
            }
        });
        let mut starts = Vec::new();
        for stem in &stems {
            let prefix = prefix_of(stem);
            let forms = IRREGULAR.iter().filter(|(_, base)| base.starts_with(prefix));
            for word in forms.map(|(form, _)| *form).chain([prefix]) {
                starts.push([0, 1].map(|at| word.as_bytes().get(at).copied().unwrap_or(0)));
            }
        }
        Self { stems, starts }
    }

    /// `text` if it fits, otherwise its best passage, or its start when no term occurs. An ellipsis marks each cut end;
    /// only the trailing one may exceed `bytes_max`.
    pub fn excerpt(&self, text: &str, bytes_max: usize) -> String {
        if text.len() <= bytes_max {
            return text.to_owned();
        }
        let length = bytes_max.saturating_sub(ELLIPSIS.len());
        // A third each for leading context, the matches and trailing context.
        let third = length / 3;
        let start = match self.best_window(text, third) {
            Some(window) if third > 0 && window.end > 2 * third => {
                let earliest = window.start.saturating_sub(third);
                let start = natural_start(text, earliest..window.start);
                // Near the end of the text, unused space goes to leading context.
                natural_start(text, start.min(text.len() - length)..start)
            }
            _ => 0,
        };
        let (lead, length) = if start == 0 {
            ("", bytes_max)
        } else {
            (ELLIPSIS, length)
        };
        let end = text.floor_char_boundary(start + length);
        let trail = if end < text.len() { ELLIPSIS } else { "" };
        format!("{lead}{}{trail}", &text[start..end])
    }

    /// Offsets of the first and last match in the earliest window of `width` bytes with the highest score. Each term
    /// counts once, and weighs more the rarer it is in the text.
    pub fn best_window(&self, text: &str, width: usize) -> Option<Range<usize>> {
        if self.stems.is_empty() {
            return None;
        }
        let matches = self.matches(text);
        let mut totals = vec![0_usize; self.stems.len()];
        for found in &matches {
            totals[found.term] += 1;
        }
        let weight = |term: usize| 500 + 1_000 / totals[term];
        let mut in_window = vec![0_usize; self.stems.len()];
        let (mut first, mut score, mut best_score) = (0_usize, 0_usize, 0_usize);
        let mut best = None;
        for last in &matches {
            if in_window[last.term] == 0 {
                score += weight(last.term);
            }
            in_window[last.term] += 1;
            while matches[first].start + width < last.start {
                let term = matches[first].term;
                in_window[term] -= 1;
                if in_window[term] == 0 {
                    score -= weight(term);
                }
                first += 1;
            }
            if score > best_score {
                best_score = score;
                best = Some(matches[first].start..last.start);
            }
        }
        best
    }

    fn matches(&self, text: &str) -> Vec<Match> {
        let stemmer = Stemmer::create(Algorithm::English);
        let mut matches = Vec::new();
        // Stemming is slow, and a long text repeats its words.
        let mut known: HashMap<String, Option<usize>> = HashMap::new();
        let mut add = |start: usize, word: &str| {
            if !self.stems.iter().any(|stem| word.starts_with(prefix_of(stem))) {
                return;
            }
            let term = known.get(word).copied().unwrap_or_else(|| {
                let stem = stem(&stemmer, word);
                let term = self.stems.iter().position(|known| *known == stem);
                known.insert(word.to_owned(), term);
                term
            });
            matches.extend(term.map(|term| Match { start, term }));
        };
        let mut may_start = [0_u128; 128];
        for [first, second] in self.starts.iter().filter(|start| start.is_ascii()) {
            may_start[usize::from(*first)] |= if *second == 0 { u128::MAX } else { 1 << second };
        }
        let mut end = 0;
        for token in text
            .as_bytes()
            .split(|byte| byte.is_ascii() && !byte.is_ascii_alphanumeric())
        {
            let start = end;
            end += token.len() + 1;
            let Some((first, rest)) = token.split_first() else {
                continue;
            };
            // Most tokens are one plain word, which its first two letters rule out.
            let is_plain = token.is_ascii()
                && !token
                    .windows(2)
                    .any(|pair| pair[0].is_ascii_lowercase() && pair[1].is_ascii_uppercase());
            let second = rest.first().map_or(0, u8::to_ascii_lowercase);
            if !is_plain || may_start[usize::from(first.to_ascii_lowercase())] >> second & 1 == 1 {
                for_each_word(&text[start..end - 1], &mut |at, word| add(start + at, word));
            }
        }
        matches.order_by_key(|found| found.start);
        matches
    }
}

/// What every word with this stem starts with. Stemming only rewrites the ending.
fn prefix_of(stem: &str) -> &str {
    &stem[..stem.ceil_char_boundary(stem.len().saturating_sub(2).max(1))]
}

/// The first sentence start in `range`, otherwise the first word start, otherwise the first character.
fn natural_start(text: &str, range: Range<usize>) -> usize {
    let from = text.ceil_char_boundary(range.start);
    let part = &text[from..range.end];
    let after = |mark: &str| part.find(mark).map(|at| at + mark.len());
    let word = after(" ");
    let sentence = [". ", "! ", "? ", "\n", "。"].into_iter().filter_map(after).min();
    from + sentence.or(word).unwrap_or(0)
}

fn stem(stemmer: &Stemmer, word: &str) -> String {
    if word.is_ascii() && word.len() <= STEMMED_BYTES_MAX {
        stemmer.stem(word).into_owned()
    } else {
        word.to_owned()
    }
}

/// Thai, Lao, Myanmar, Khmer, kana, Han and Hangul, which are matched character by character.
fn is_unsegmented(c: char) -> bool {
    matches!(
        u32::from(c),
        0x0E00..=0x0EFF | 0x1000..=0x109F | 0x1780..=0x17FF | 0x3040..=0x9FFF | 0xAC00..=0xD7AF | 0xFF66..=0xFF9F
    )
}

/// Passes the offset and normalised form of every word, and of every part of a camel-case word, to `visit`.
fn for_each_word(text: &str, visit: &mut dyn FnMut(usize, &str)) {
    let mut folded = String::new();
    let mut emit = |start: usize, end: usize| {
        let word = &text[start..end];
        folded.clear();
        if word.is_ascii() {
            folded.push_str(word);
            folded.make_ascii_lowercase();
        } else {
            folded.extend(
                word.nfkd()
                    .filter(|c| !is_combining_mark(*c))
                    .flat_map(char::to_lowercase),
            );
        }
        if !folded.is_empty() {
            let irregular = IRREGULAR.binary_search_by(|(form, _)| (*form).cmp(folded.as_str()));
            visit(start, irregular.map_or(folded.as_str(), |at| IRREGULAR[at].1));
        }
    };
    let (mut word_start, mut part_start, mut previous) = (0_usize, 0_usize, ' ');
    for (at, c) in text.char_indices().chain([(text.len(), ' ')]) {
        let in_word = c.is_alphanumeric() || is_combining_mark(c);
        if !in_word || is_unsegmented(c) || is_unsegmented(previous) {
            emit(word_start, at);
            if part_start > word_start {
                emit(part_start, at);
            }
            word_start = if in_word { at } else { at + c.len_utf8() };
            part_start = word_start;
        } else if previous.is_lowercase() && c.is_uppercase() {
            emit(part_start, at);
            part_start = at;
        }
        previous = c;
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::PassageFinder;

    #[test]
    fn the_matching_sentence_is_shown_wherever_it_is() {
        let filler = "The team reviewed the build. ";
        for (query, sentence) in [
            (
                "what did the team say about the landlord",
                "Our landlord raises the rent.",
            ),
            ("reimbursement", "Flights are reimbursed monthly."),
            ("what did we buy", "Ana bought a plotter."),
            ("zurich", "The office is in Zürich."),
            ("retry limit", "Set maxRetryLimit to 7."),
            ("房租", "房东将在春天提高房租。"),
        ] {
            for before in 0..=60 {
                let text = format!("{}{sentence} {}", filler.repeat(before), filler.repeat(60 - before));
                for bytes_max in [160, 600] {
                    let excerpt = PassageFinder::new(query).excerpt(&text, bytes_max);
                    assert!(excerpt.contains(sentence), "{query}, {before}: {excerpt}");
                }
            }
        }
    }

    #[test]
    fn without_a_match_the_start_is_shown() {
        assert_eq!(PassageFinder::new("four").excerpt("one two three", 7), "one two…");
        assert_eq!(PassageFinder::new("two").excerpt("one two", 7), "one two");
    }

    proptest! {
        #[test]
        fn an_excerpt_is_a_bounded_substring(
            text in "[bB é語。.]{0,200}",
            query in "[bB é語]{0,8}",
            bytes_max in 0_usize..120
        ) {
            let excerpt = PassageFinder::new(&query).excerpt(&text, bytes_max);
            prop_assert!(excerpt.len() <= bytes_max + 3);
            prop_assert!(text.contains(excerpt.trim_matches('…')));
        }
    }
}
