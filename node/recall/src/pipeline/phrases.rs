//! What an agent says by the form of its query: a phrase in quotation marks, and the whole name of a speaker.

use std::collections::HashSet;
use std::ops::Range;
use std::sync::Arc;

use waggle_domain::base::id::Item;
use waggle_language::text::cues::subject_terms;
use waggle_language::text::is_unspaced;

use super::Source;
use super::exchange;

use super::request::{Context, Request};
use crate::index::Filter;

/// The items with all words of a phrase that are read, to see whether they have the phrase.
pub const READ_MAX: usize = 2_000;
const PHRASES_MAX: usize = 8;
const QUOTATION_MARKS: [char; 6] = ['"', '“', '”', '„', '«', '»'];

/// What became of a query's quoted phrases. In the last two cases the search is an ordinary one.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Phrases {
    None,
    Found,
    Missing,
    TooCommon,
}

/// Limits a search to the items that have one of its quoted phrases, if there are any.
pub fn narrow(source: Source<'_>, request: &mut Request) -> Phrases {
    let phrases = quoted(&request.query);
    if phrases.is_empty() {
        return Phrases::None;
    }
    if phrases.len() > PHRASES_MAX {
        return Phrases::TooCommon;
    }
    let cx = Context::new(source, request);
    let mut candidates = HashSet::new();
    for phrase in &phrases {
        let index = source.index.read();
        candidates.extend(index.having_all_words(phrase, &any_time(&cx), cx.rows.permissions()));
    }
    if let Some(earlier) = &request.narrowing {
        candidates.retain(|item| earlier.items.contains(item));
    }
    if candidates.len() > READ_MAX {
        return Phrases::TooCommon;
    }
    let phrases = Vec::from_iter(phrases.into_iter().map(plain));
    candidates.retain(|item| {
        let text = plain(&text_of(&cx, *item));
        phrases.iter().any(|phrase| find_words(&text, phrase).is_some())
    });
    if candidates.is_empty() {
        return Phrases::Missing;
    }
    let narrowing = Arc::make_mut(request.narrowing.get_or_insert_default());
    narrowing.items = candidates;
    narrowing.is_exact = true;
    Phrases::Found
}

/// The speaker of a channel or a meeting whom the query names, and the query without that name. Each of their turns starts with the
/// name, so their "Yes." would otherwise be nearer to "What did Ben say about the launch?" than their answer is.
pub fn speaker(source: Source<'_>, request: &Request) -> Option<(String, String)> {
    let cx = Context::new(source, request);
    let query = request.query.to_lowercase();
    let index = source.index.read();
    let mut named = Vec::new();
    for (name, turns) in index.speakers_named_in(&request.query, &any_time(&cx), cx.rows.permissions()) {
        if let Some(place) = find_words(&query, &name.to_lowercase())
            && turns.into_iter().any(|turn| super::is_in_group(&index, turn))
        {
            named.push((name, place));
        }
    }
    let [(name, place)] = named.as_slice() else {
        return None;
    };
    let (before, after) = (&query[..place.start], &query[place.end..]);
    let rest = format!("{} {}", before.trim(), after.trim());
    // "Who reviewed Ben's change?" is about Ben, and so is a query that has only his name.
    let is_about_them = after.starts_with(['\'', '’']) || subject_terms(&rest).is_empty();
    (!is_about_them).then(|| (name.clone(), rest.trim().to_owned()))
}

fn any_time(cx: &Context<'_>) -> Filter {
    Filter {
        period: None,
        ..cx.filter.clone()
    }
}

/// A turn is read without its hidden words, so that a phrase cannot test for them.
fn text_of(cx: &Context<'_>, item: Item) -> String {
    let text = match item {
        Item::Memory(id) => cx
            .memory(id)
            .map(|memory| format!("{} {}", memory.label, memory.content)),
        Item::Turn(id) => exchange::read(cx, id).map(|turn| turn.text),
    };
    text.unwrap_or_default()
}

pub(super) fn has_quotation(query: &str) -> bool {
    query.contains(QUOTATION_MARKS)
}

/// A mark without a partner, as in `a 27" screen`, quotes nothing.
fn quoted(query: &str) -> Vec<&str> {
    let pieces = Vec::from_iter(query.split(QUOTATION_MARKS));
    let mut phrases = Vec::new();
    for pair in pieces[1..].chunks_exact(2) {
        if pair[0].contains(char::is_alphanumeric) {
            phrases.push(pair[0]);
        }
    }
    phrases
}

/// The words in lower case, with one space between them.
fn plain(text: &str) -> String {
    let words = text
        .split(|c: char| !c.is_alphanumeric())
        .filter(|word| !word.is_empty());
    Vec::from_iter(words).join(" ").to_lowercase()
}

/// Where `words` stand in a text, other than inside a longer word.
fn find_words(text: &str, words: &str) -> Option<Range<usize>> {
    let continues = |c: char| c.is_alphanumeric() && !is_unspaced(c);
    for (start, _) in text.match_indices(words) {
        let end = start + words.len();
        let joins_before = text[..start].ends_with(continues) && words.starts_with(continues);
        let joins_after = text[end..].starts_with(continues) && words.ends_with(continues);
        if !joins_before && !joins_after {
            return Some(start..end);
        }
    }
    None
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_pair_of_marks_quotes() {
        assert_eq!(
            quoted(r#"bugs of "CUST-17" or „Zug fällt aus“"#),
            ["CUST-17", "Zug fällt aus"]
        );
        assert!(quoted(r#"a 27" screen"#).is_empty() && quoted(r#""" and "?""#).is_empty());
    }

    #[test]
    fn a_phrase_matches_whole_words_in_any_case_and_script() {
        let has = |text, phrase| find_words(&plain(text), &plain(phrase)).is_some();
        assert!(has("Export\ncrashes for cust-17.", "crashes for CUST-17"));
        assert!(!has("for CUST-170", "CUST-17") && !has("crashes, says the export", "export crashes"));
        assert!(has("来週の予算会議は中止", "予算会議"));
    }
}
