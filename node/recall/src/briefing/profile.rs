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

use super::quotes::{Quote, is_curated_turn};
use super::relevance::evidence_of;
use super::{Page, memo, page};
use crate::index::Items;
use crate::pipeline::{Request, Source, newest};

/// Newest turns that are quoted from, and newest extracted memories, which reach back further.
const TURNS_MAX: usize = 2_000;
const EXTRACTED_MAX: usize = 500;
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

/// The project's page and the user's own statements that no curator has read, most important first.
pub fn profile(source: Source<'_>, request: &Request) -> Vec<ProfileLine> {
    let (rows, project) = (source.rows, request.scope.project_key());
    let mut listing = request.clone();
    (listing.strict_scope, listing.reader) = (true, None);
    let mut ranked = Vec::new();
    for memory in page(source, &listing)
        .lines
        .into_iter()
        .filter(|memory| !is_extracted(memory))
    {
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
    (listing.items, listing.limit) = (Items::Memories, EXTRACTED_MAX);
    (listing.kinds, listing.tags) = (vec![Kind::Fact, Kind::Preference], vec!["speaker:user".to_owned()]);
    ranked.extend(newest(source, &listing).into_iter().filter_map(|item| {
        let Item::Memory(id) = item else { return None };
        let memory = rows
            .memory(id)
            .filter(|memory| is_extracted(memory) && !super::has(memory, PASTED))?;
        Some((standing(&memory.content)?, Candidate::Memory(Box::new(memory))))
    }));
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

/// `None` if what was taken from the sentence has since been deleted, corrected or ended.
fn quote(source: Source<'_>, request: &Request, turn: Turn, range: Range<usize>) -> Option<Quote> {
    let rows = source.rows;
    let text = turn.text.get(range.clone())?.to_owned();
    let turn = without_deleted(rows, turn)?;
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
    let holds = turn.text.get(range.clone()) == Some(&text)
        && text.len() <= Page::LINE_BYTES_MAX
        && !is_curated_turn(rows, &turn)
        && rows.origin_site(RecordKey::Turn(turn.id), &turn.author).is_none()
        && !turn.memories.iter().filter_map(|id| rows.memory(*id)).any(is_revised);
    holds.then_some(Quote {
        text,
        turn: turn.id,
        at: turn.observed_at,
        author: turn.author,
        odds: 1.0,
    })
}
