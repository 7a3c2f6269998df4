//! What the user said that is durable and that no rule extracted, such as "tabs not spaces, always".

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};

use waggle_domain::base::id::{Item, Principal, TurnId};
use waggle_domain::base::order::Order as _;
use waggle_domain::base::time::Millis;
use waggle_domain::federation::RecordKey;
use waggle_domain::graph::memory::{Memory, Vector};
use waggle_domain::graph::speaker;
use waggle_domain::graph::transcript::Turn;
use waggle_domain::state::tables::typed::TenantRows;
use waggle_language::revision::shows_change;

use super::surroundings::{reply_weight, work_weight};
use super::{FIRST_LINES, Line, Subject, one_line};
use crate::durability::Rating;
use crate::index::Items;
use crate::pipeline::{Request, Source, is_statement, newest};
use crate::rank::durability::cosine;

/// Newest turns in scope that are examined.
const TURNS_MAX: usize = 200;
/// A longer message is mostly pasted material.
pub(super) const MESSAGE_BYTES_MAX: u64 = 2_000;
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
    /// The factor on its odds of being durable, from its repetitions and its reply.
    pub odds: f32,
}

/// The distinct sentences that [`super::compose`] needs vectors for, newest first. Turns of other sites are left out.
pub fn quotable(source: Source<'_>, request: &Request) -> Vec<Quote> {
    let rows = source.rows;
    let mut listing = request.clone();
    (listing.items, listing.limit) = (Items::Turns, TURNS_MAX);
    let turns = newest(source, &listing).into_iter().filter_map(|item| {
        let Item::Turn(id) = item else { return None };
        let indexed = source.index.read().turn(id)?;
        let sentences = super::memo::quotable_sentences(rows, indexed)?;
        let (turn, sentences) = crate::turns::read_parts(rows, id, &sentences)?;
        let is_local = rows.origin_site(RecordKey::Turn(id), &turn.author).is_none();
        is_local.then_some((turn, sentences))
    });
    let mut quotes: Vec<Quote> = Vec::new();
    let mut seen: BTreeMap<String, (usize, BTreeSet<String>)> = BTreeMap::new();
    let factor = source.tuning.context_odds;
    let mut curated_by_session = BTreeMap::new();
    for (turn, sentences) in turns {
        let session = (turn.scope.project.clone(), turn.scope.session_id.clone());
        let curated = *curated_by_session
            .entry(session)
            .or_insert_with(|| curated_turns(rows, &turn));
        // What mattered in a curated turn is a memory by now.
        if turn.turn_index < curated {
            continue;
        }
        for text in sentences.iter().filter_map(|range| turn.text.get(range.clone())) {
            let quoted = speaker::part_of(&turn.text, text);
            let (at, sessions) = seen
                .entry(quoted.to_lowercase())
                .or_insert((quotes.len(), BTreeSet::new()));
            let is_new_session = sessions.insert(turn.scope.session_id.clone());
            let is_full = quotes.len() == SENTENCES_MAX;
            match quotes.get_mut(*at) {
                Some(quote) if is_new_session => quote.odds *= factor,
                Some(_) => {}
                None if is_full => {}
                None => quotes.push(Quote {
                    text: quoted,
                    turn: turn.id,
                    at: turn.observed_at,
                    author: turn.author.clone(),
                    odds: factor.powi(reply_weight(source, &turn, true) + work_weight(source, &turn, text)),
                }),
            }
        }
    }
    quotes
}

pub(super) fn is_curated_turn(rows: TenantRows<'_>, turn: &Turn) -> bool {
    turn.turn_index < curated_turns(rows, turn)
}

fn curated_turns(rows: TenantRows<'_>, turn: &Turn) -> u32 {
    let session = rows.session(&turn.scope.project_key(), &turn.scope.session_id);
    session.map_or(0, |session| session.curated_turns)
}

/// The most durable quotes, newest first, and then the others. Each is marked where a later quote or one of `memories` shows a change.
pub(super) fn lines(source: Source<'_>, quotes: &[(Quote, Vector)], memories: &[&Memory]) -> Vec<Line> {
    let (rows, tuning) = (source.rows, source.tuning);
    let rating = |quote: &Quote, vector: &Vector| {
        Some(Rating::of(&quote.text, Some(vector)).durable_with(quote.odds))
            .filter(|p| *p >= tuning.briefing_durability)
    };
    let rated = quotes
        .iter()
        .filter_map(|(quote, vector)| Some((rating(quote, vector)?, quote, vector)));
    // A turn may have been erased while its sentences were embedded.
    let mut rated: Vec<_> = rated
        .filter(|(_, quote, _)| rows.turn_row(quote.turn).is_some())
        .collect();
    rated.order_by(|a, b| b.0.total_cmp(&a.0));
    let first = rated.len().min(FIRST_LINES);
    rated[..first].order_by_key(|(_, quote, _)| Reverse(quote.at));

    let mut statements: Vec<(Millis, &str, Vector)> = rated
        .iter()
        .map(|(_, quote, vector)| (quote.at, quote.text.as_str(), (*vector).clone()))
        .collect();
    for memory in memories
        .iter()
        .filter(|memory| !rated.is_empty() && is_statement(memory))
    {
        let vector = rows.vector(Item::Memory(memory.id));
        statements.extend(vector.map(|vector| (rows.last_stated(memory), memory.content.as_str(), vector)));
    }
    let line = |(_, quote, vector): (f32, &Quote, &Vector)| {
        let mut later = statements.iter().filter(|(at, ..)| *at > quote.at);
        let is_outdated = later.any(|(_, text, later)| {
            cosine(later, vector) >= tuning.outdated_quote_cosine
                && speaker::of(text) == speaker::of(&quote.text)
                && shows_change(text, &quote.text)
        });
        let mark = if is_outdated { "(possibly outdated) " } else { "" };
        Line {
            text: one_line(&format!("{mark}{}", quote.text), super::LINE_BYTES_MAX),
            subject: Subject::Quote(quote.clone()),
        }
    };
    rated.into_iter().map(line).collect()
}
