//! A user's standing facts and preferences. They depend on no query and no vector, so they change only with the data.

use std::cmp::Reverse;
use std::collections::BTreeSet;
use std::ops::Range;

use waggle_domain::base::id::{Item, Principal, TurnId};
use waggle_domain::base::kind::Kind;
use waggle_domain::base::owner::is_end_user;
use waggle_domain::federation::RecordKey;
use waggle_domain::graph::memory::{Memory, PASTED, State, TurnSpan};
use waggle_domain::graph::transcript::Turn;
use waggle_domain::state::curation::is_extracted;
use waggle_language::deleted::without_deleted;
use waggle_language::standing::{Standing, standing};

use super::candidates::{self, Class, Weights};
use super::quotes::{Quote, is_curated_turn};
use super::relevance::evidence_of;
use super::{Page, has, memo};
use crate::index::Items;
use crate::pipeline::{Request, Source, newest};

/// Newest turns that are quoted from.
const TURNS_MAX: usize = 2_000;
/// Lines of a profile before a budget is applied.
const LINES_MAX: usize = 150;

/// A line of a profile.
#[derive(Debug)]
pub enum ProfileLine {
    /// A memory.
    Memory(Box<Memory>),
    /// A sentence of the user's.
    Quote(Quote),
}

enum Candidate {
    Memory(Box<Memory>),
    Sentence(TurnId, Range<usize>),
}

/// What was stored or curated, and the user's own statements that no curator has read, most important first.
pub fn profile(source: Source<'_>, request: &Request) -> Vec<ProfileLine> {
    let (rows, project) = (source.rows, request.scope.project_key());
    let mut listing = request.clone();
    (listing.strict_scope, listing.reader) = (true, None);
    let mut ranked = Vec::new();
    let weights = Weights {
        wants_said: true,
        of: weight,
    };
    let memories = candidates::ranked(source, &listing, &weights).into_iter();
    let (extracted, stored): (Vec<Memory>, Vec<Memory>) = memories.map(|(_, one)| one.memory).partition(is_extracted);
    for memory in stored {
        let rank = standing(&memory.content).map_or(Standing::Preference, |own| own.max(Standing::Preference));
        ranked.push((rank, Candidate::Memory(Box::new(memory))));
    }
    (listing.items, listing.limit) = (Items::Turns, TURNS_MAX);
    for item in newest(source, &listing) {
        let Item::Turn(id) = item else { continue };
        let turn = source.index.read().turn(id);
        let sentences = turn
            .and_then(|turn| memo::standing_sentences(rows, turn))
            .unwrap_or_default();
        ranked.extend(
            sentences
                .iter()
                .map(|(rank, range)| (*rank, Candidate::Sentence(id, range.clone()))),
        );
    }
    let rated = |memory: Memory| Some((standing(&memory.content)?, Candidate::Memory(Box::new(memory))));
    ranked.extend(extracted.into_iter().filter_map(rated));
    ranked.sort_by_key(|(rank, _)| Reverse(*rank));

    // In a team's project, "I" is the reader alone.
    let is_users = |author: &Principal| {
        is_end_user(&project)
            || request
                .reader
                .as_ref()
                .is_some_and(|reader| reader.authors.contains(author))
    };
    let mut seen: BTreeSet<String> = BTreeSet::new();
    let lines = ranked.into_iter().filter_map(|(_, candidate)| {
        let (text, line) = match candidate {
            Candidate::Memory(memory) => {
                let belongs =
                    memory.scope.project_key() == project && (!is_extracted(&memory) || is_users(&memory.author));
                (
                    belongs.then(|| memory.content.to_lowercase())?,
                    ProfileLine::Memory(memory),
                )
            }
            Candidate::Sentence(id, range) => {
                let turn = rows
                    .turn(id)
                    .filter(|turn| turn.scope.project_key() == project && is_users(&turn.author))?;
                let quote = quote(source, request, turn, range)?;
                (quote.text.to_lowercase(), ProfileLine::Quote(quote))
            }
        };
        let words = text
            .split(|c: char| !c.is_alphanumeric())
            .filter(|word| !word.is_empty());
        let text = format!(" {} ", words.collect::<Vec<_>>().join(" "));
        (!seen.iter().any(|shown| shown.contains(&text)) && seen.insert(text)).then_some(line)
    });
    lines.take(LINES_MAX).collect()
}

/// Of extracted memories, only the user's own facts and preferences.
fn weight(source: Source<'_>, candidate: &candidates::Candidate) -> Option<f32> {
    let memory = &candidate.memory;
    let is_own =
        matches!(memory.kind, Kind::Fact | Kind::Preference) && has(memory, "speaker:user") && !has(memory, PASTED);
    match candidate.class {
        _ if is_extracted(memory) => is_own.then_some(0.0),
        Class::Demoted => None,
        _ => super::page::weight(source, candidate),
    }
}

/// False if what was taken from a part of a turn has since been deleted, corrected or ended.
pub(super) fn is_intact(source: Source<'_>, request: &Request, turn: &Turn, range: &Range<usize>) -> bool {
    let rows = source.rows;
    let is_revised = |memory: Memory| {
        let overlaps = |span: TurnSpan| {
            span.turn == turn.id && (span.start as usize) < range.end && range.start < span.end as usize
        };
        (memory.text_version > 1 || memory.state_at(request.now) == State::Closed)
            && evidence_of(rows, &memory)
                .into_iter()
                .filter_map(|evidence| evidence.turn)
                .any(overlaps)
    };
    without_deleted(rows, turn.clone()).is_some_and(|left| left.text.get(range.clone()) == turn.text.get(range.clone()))
        && !turn.memories.iter().filter_map(|id| rows.memory(*id)).any(is_revised)
}

fn quote(source: Source<'_>, request: &Request, turn: Turn, range: Range<usize>) -> Option<Quote> {
    let (rows, text) = (source.rows, turn.text.get(range.clone())?.to_owned());
    let holds = text.len() <= Page::LINE_BYTES_MAX
        && !is_curated_turn(rows, &turn)
        && rows.origin_site(RecordKey::Turn(turn.id), &turn.author).is_none()
        && is_intact(source, request, &turn, &range);
    holds.then_some(Quote {
        text,
        turn: turn.id,
        at: turn.observed_at,
        author: turn.author,
        odds: 1.0,
    })
}
