//! A change of mind often names only the old choice, and so does not match the question: "drop celery, take huey" after
//! "We use Celery for background jobs". It is found through the words of the best hit.

use std::collections::BTreeSet;

use waggle_domain::base::id::Item;
use waggle_domain::base::kind::Kind;
use waggle_domain::graph::memory::State;
use waggle_language::text::cues::{chosen_terms, gives_up, is_about_sibling, is_change};
use waggle_language::text::{speaker_of, word_terms};

use super::request::Context;
use super::updates::Statement;
use crate::index::Hit;

/// A statement with more terms beside the query's is about too many things to tell which one was chosen.
const NAMES_MAX: usize = 6;
/// A term in more later statements than this is an everyday word.
const MENTIONS_MAX: usize = 8;

/// Adds the latest statement that names what the best hit chose. If that gives the choice up, it goes first and the best
/// hit is returned as outdated.
pub(super) fn add(cx: &Context<'_>, hits: &mut Vec<Hit>) -> Option<Item> {
    let best = hits.first().filter(|_| !cx.terms.is_empty())?.clone();
    let earlier = Statement::of(cx, &best).filter(|statement| statement.asserts && !statement.stored)?;
    let is_decision = matches!(best.item, Item::Memory(id) if cx.rows.memory(id)?.kind == Kind::Decision);
    let names = names(cx, &earlier.claim);
    let mut mentions = BTreeSet::new();
    for name in names.iter().filter(|_| names.len() <= NAMES_MAX) {
        let within = (&cx.filter, cx.rows.permissions());
        let index = cx.source.index.read();
        let found = index.later_mentions(name, earlier.at, within, MENTIONS_MAX + 1);
        if found.len() <= MENTIONS_MAX {
            mentions.extend(found);
        }
    }
    let follow_ups = mentions.into_iter().filter_map(|item| {
        let is_source = matches!(item, Item::Turn(id) if best.turns.contains(&id));
        let later = Statement::of(cx, &Hit::implied(item, best.score)).filter(|later| later.asserts)?;
        let is_near = later.cosine(&earlier) >= cx.tuning.follow_up_cosine;
        let gives_up = gives_up(&later.text, &names);
        let follows = (gives_up && (is_decision || is_near || names.len() <= 2)
            || is_decision && (is_near || is_change(&later.text)))
            && !is_source
            && !is_retracted(cx, item)
            && !is_about_sibling(&cx.request.query, &word_terms(&earlier.text), &later.text);
        // Of a turn and its memory, the memory.
        follows.then_some((
            later.at,
            matches!(item, Item::Memory(_)),
            item,
            gives_up && (is_decision || is_near),
        ))
    });
    let (_, _, item, replaces) = follow_ups.max()?;
    let has = |hit: &Hit| hit.item == item || matches!(item, Item::Turn(id) if hit.turns.contains(&id));
    let mut hit = match hits.iter().position(has) {
        Some(0) => return None,
        Some(at) => hits.remove(at),
        None => Hit::implied(item, best.score),
    };
    hit.score = best.score;
    hits.insert(usize::from(!replaces), hit);
    replaces.then_some(best.item)
}

/// The terms by which a later statement may refer to what a text chose: its capitalised names, or else all its terms,
/// without the query's.
fn names(cx: &Context<'_>, text: &str) -> BTreeSet<String> {
    let speaker = word_terms(speaker_of(text).unwrap_or_default());
    let own = |text: &str| &(&chosen_terms(text) - &cx.terms) - &speaker;
    let words: Vec<&str> = text.split_whitespace().collect();
    let inner = words
        .windows(2)
        .filter(|pair| !pair[0].ends_with(['.', '!', '?', ':']))
        .map(|pair| pair[1]);
    let capitalised: Vec<&str> = inner.filter(|word| word.starts_with(char::is_uppercase)).collect();
    Some(own(&capitalised.join(" ")))
        .filter(|names| !names.is_empty())
        .unwrap_or_else(|| own(text))
}

/// Whether an item is a turn that has memories, none of them current.
fn is_retracted(cx: &Context<'_>, item: Item) -> bool {
    let Item::Turn(id) = item else { return false };
    let ids = cx.rows.turn_row(id).map(|turn| turn.memories);
    let mut memories = ids.into_iter().flatten().filter_map(|id| cx.rows.memory(id)).peekable();
    memories.peek().is_some() && memories.all(|memory| memory.state_at(cx.request.now) != State::Current)
}
