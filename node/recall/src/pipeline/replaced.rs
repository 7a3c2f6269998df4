//! Marks the turns that repeat a note which has been replaced since.
//!
//! A note that an agent stored has no link to the chat in which its user said the same. After a replacement, that chat would give the
//! old value as if it were current. The successor is about the same subject and so is among the hits, and its links lead to the note.

use waggle_domain::base::id::Item;
use waggle_domain::base::kind::Relationship;
use waggle_domain::base::time::Millis;
use waggle_domain::graph::memory::{Memory, State};
use waggle_domain::graph::transcript::Turn;
use waggle_language::fragment::sentences;
use waggle_language::wording::Wording;

use super::request::Context;
use super::result::{Body, Entry};
use crate::index::Hit;

/// The replaced notes that the turns of one page are compared with.
const REPLACED_MAX: usize = 16;
/// The memories beyond the page that may be successors.
const UNREAD_MAX: usize = 32;
/// The start of a note or a turn that is compared.
const COMPARED_BYTES_MAX: usize = 2_000;

struct Replaced {
    project_key: String,
    /// The sentences that its successor does not repeat.
    sentences: Vec<Wording>,
    at: Millis,
}

fn wordings(text: &str) -> Vec<Wording> {
    let start = &text[..text.floor_char_boundary(COMPARED_BYTES_MAX)];
    sentences(start)
        .into_iter()
        .map(|range| Wording::of(&start[range]))
        .collect()
}

/// `unread` are the hits beyond the page.
pub(super) fn mark(cx: &Context<'_>, entries: &mut [Entry], unread: &[Hit]) {
    if cx.request.recorded_by().is_some() || !entries.iter().any(|entry| matches!(entry.body, Body::Turn(..))) {
        return;
    }
    let replaced = replaced_by_hits(cx, entries, unread);
    if replaced.is_empty() {
        return;
    }
    for entry in entries {
        if let Body::Turn(hit, other) = &entry.body {
            let mut turns = [&hit.turn].into_iter().chain(other.iter().map(|other| &other.turn));
            entry.possibly_outdated |= !hit.superseded && turns.any(|turn| repeats_any(turn, &replaced));
        }
    }
}

fn repeats_any(turn: &Turn, replaced: &[Replaced]) -> bool {
    let project_key = turn.scope.project_key();
    let mut earlier = replaced
        .iter()
        .filter(|old| old.project_key == project_key && turn.recorded_at <= old.at)
        .peekable();
    if earlier.peek().is_none() {
        return false;
    }
    let said = wordings(&turn.text);
    earlier
        .flat_map(|old| &old.sentences)
        .any(|old| said.iter().any(|sentence| sentence.repeats(old)))
}

fn replaced_by_hits(cx: &Context<'_>, entries: &[Entry], unread: &[Hit]) -> Vec<Replaced> {
    let mut successors: Vec<Memory> = Vec::new();
    // The index knows which memories have links, so few rows are read for this.
    for hit in unread
        .iter()
        .filter(|hit| cx.source.index.read().may_have_links(hit.item))
        .take(UNREAD_MAX)
    {
        if let Item::Memory(id) = hit.item {
            successors.extend(cx.memory(id).filter(|memory| memory.link_count > 0));
        }
    }
    successors.reverse();
    for entry in entries.iter().rev() {
        if let Body::Memory(hit) = &entry.body
            && hit.memory.link_count > 0
        {
            successors.push(hit.memory.clone());
        }
    }
    let mut all = Vec::new();
    while let Some(successor) = successors.pop() {
        let room = REPLACED_MAX - all.len();
        for id in cx.rows.targets(successor.id, Relationship::Updates, room) {
            let is_replaced = |old: &Memory| {
                old.superseded_by == Some(successor.id) && old.state_at(cx.request.at()) == State::Closed
            };
            let Some(old) = cx.rows.memory(id).filter(is_replaced) else {
                continue;
            };
            let kept = wordings(&successor.content);
            let mut sentences = wordings(&old.content);
            sentences.retain(|sentence| kept.iter().all(|other| other != sentence));
            all.push(Replaced {
                project_key: old.scope.project_key(),
                sentences,
                at: successor.recorded_at,
            });
            successors.push(old);
        }
        if all.len() >= REPLACED_MAX {
            break;
        }
    }
    all
}
