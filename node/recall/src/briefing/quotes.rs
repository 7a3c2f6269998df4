//! What the user said that is durable and that no rule extracted, such as "tabs not spaces, always".

use std::cmp::Reverse;
use std::collections::BTreeSet;

use waggle_memory::extract::unextracted_sentences;
use waggle_memory::federation::RecordKey;
use waggle_memory::id::{Principal, TurnId};
use waggle_memory::kind::Role;
use waggle_memory::memory::{Memory, Vector};
use waggle_memory::rank::durability::{cosine, durability};
use waggle_memory::tables::Item;
use waggle_memory::time::Millis;

use super::{LINES_MAX, Line, Subject, one_line};
use crate::index::Items;
use crate::pipeline::{Request, Source, is_statement, newest};

/// Newest turns in scope that are examined.
const TURNS_MAX: usize = 200;
/// A longer message is mostly pasted material.
const MESSAGE_BYTES_MAX: u64 = 2_000;
/// Sentences embedded for one briefing.
const SENTENCES_MAX: usize = 48;

/// A sentence that a briefing may quote.
#[derive(Clone, Debug)]
pub struct Quote {
    /// The sentence.
    pub text: String,
    /// The turn that contains it.
    pub turn: TurnId,
    /// When it was said.
    pub at: Millis,
    /// By whom.
    pub author: Principal,
}

/// The distinct sentences that [`super::compose`] needs vectors for, newest first. Turns of other sites are left out.
pub fn quotable(source: Source<'_>, request: &Request) -> Vec<Quote> {
    let rows = source.rows;
    let mut listing = request.clone();
    (listing.items, listing.limit) = (Items::Turns, TURNS_MAX);
    let turns = newest(source, &listing).into_iter().filter_map(|item| {
        let Item::Turn(id) = item else { return None };
        let (turn, info) = rows.turn_without_body(id)?;
        let is_local = rows.origin_site(RecordKey::Turn(id), &turn.author).is_none();
        (turn.role == Role::User && info.original_size <= MESSAGE_BYTES_MAX && is_local).then(|| rows.turn(id))?
    });
    let quotes = turns.flat_map(|turn| {
        let quote = |text: &str| Quote {
            text: text.to_owned(),
            turn: turn.id,
            at: turn.observed_at,
            author: turn.author.clone(),
        };
        let sentences = unextracted_sentences(&turn.text, turn.observed_at);
        sentences.into_iter().map(quote).collect::<Vec<_>>()
    });
    let mut seen = BTreeSet::new();
    let distinct = quotes.filter(|quote| seen.insert(quote.text.to_lowercase()));
    distinct.take(SENTENCES_MAX).collect()
}

/// The most durable quotes, newest first, marked where a later quote or one of `memories` concerns the same subject.
pub(super) fn lines(source: Source<'_>, quotes: &[(Quote, Vector)], memories: &[Memory]) -> Vec<Line> {
    let (rows, tuning) = (source.rows, source.tuning);
    let rating = |vector: &Vector| durability(vector).filter(|p| *p >= tuning.briefing_durability);
    // A turn may have been erased while its sentences were embedded.
    let quotes = quotes
        .iter()
        .filter(|(quote, _)| rows.turn_without_body(quote.turn).is_some());
    let mut rated: Vec<_> = quotes
        .filter_map(|(quote, vector)| Some((rating(vector)?, quote, vector)))
        .collect();
    rated.sort_by(|a, b| b.0.total_cmp(&a.0));
    rated.truncate(LINES_MAX);
    rated.sort_by_key(|(_, quote, _)| Reverse(quote.at));

    let mut statements: Vec<(Millis, Vector)> = rated
        .iter()
        .map(|(_, quote, vector)| (quote.at, (*vector).clone()))
        .collect();
    for memory in memories
        .iter()
        .filter(|memory| !rated.is_empty() && is_statement(memory))
    {
        let vector = rows
            .vector(Item::Memory(memory.id))
            .filter(|vector| rating(vector).is_some());
        statements.extend(vector.map(|vector| (memory.valid_from, vector)));
    }
    let line = |(_, quote, vector): (f32, &Quote, &Vector)| {
        let mut later = statements.iter().filter(|(at, _)| *at > quote.at);
        let is_outdated = later.any(|(_, later)| cosine(later, vector) >= tuning.outdated_quote_cosine);
        let mark = if is_outdated { "(possibly outdated) " } else { "" };
        Line {
            text: one_line(&format!("{mark}{}", quote.text), super::LINE_BYTES_MAX),
            subject: Subject::Quote(quote.clone()),
        }
    };
    rated.into_iter().map(line).collect()
}
