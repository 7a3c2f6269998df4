//! Leads from a replaced note to its successor.
//!
//! "Paused until March" replaces "Postgres migration: status green". People rarely repeat the subject, so only the old note matches a
//! question about the migration. The reply shows the current note in its place, with the old label.

use std::collections::{BTreeMap, BTreeSet};

use waggle_domain::base::id::{Item, MemoryId};
use waggle_domain::graph::memory::{Memory, State};

use super::order;
use super::request::{Context, Request};
use super::result::{Body, Entry};
use crate::index::Hit;

/// The replaced notes that one query reads. Those that rank lower are dropped.
const FOLLOWED_MAX: usize = 40;

/// By successor, the label of the note in whose place it stands.
pub(super) type Labels = BTreeMap<MemoryId, String>;

/// Whoever asks for what has ended, or for another time, gets the old note itself.
pub(super) fn are_followed(request: &Request) -> bool {
    request.follows_replacements && !request.closed_too() && request.recorded_by().is_none()
}

/// Returns whether a hit was of a note that has ended.
pub(super) fn substitute(cx: &Context<'_>, hits: &mut Vec<Hit>, labels: &mut Labels) -> bool {
    if !are_followed(cx.request) {
        return false;
    }
    let mut placed = BTreeSet::new();
    let mut sources = Vec::new();
    let mut followed = 0;
    for hit in std::mem::take(hits) {
        let Item::Memory(id) = hit.item else {
            hits.push(hit);
            continue;
        };
        if !cx.source.index.read().has_ended(hit.item, cx.request.now) {
            if placed.insert(id) {
                hits.push(hit);
            }
            continue;
        }
        // The index has folded the turns that said it into this hit. They stay findable, as outdated.
        for turn in &hit.turns {
            sources.push(Hit {
                superseded: true,
                ..Hit::implied(Item::Turn(*turn), hit.score)
            });
        }
        followed += 1;
        if followed <= FOLLOWED_MAX
            && let Some(old) = cx.memory(id)
            && let Some(successor) = successor_of(cx, id)
            && placed.insert(successor.id)
        {
            if old.label != successor.label {
                labels.entry(successor.id).or_insert(old.label);
            }
            hits.push(Hit {
                item: Item::Memory(successor.id),
                turns: Vec::new(),
                ..hit
            });
        }
    }
    hits.append(&mut sources);
    followed > 0
}

/// A successor that was deleted or retired, or that the caller cannot read, ends the way.
pub(super) fn successor_of(cx: &Context<'_>, id: MemoryId) -> Option<Memory> {
    let mut chain = order::successors(cx, id);
    let open = chain.find(|memory| memory.state_at(cx.request.now) != State::Closed)?;
    Some(open).filter(|memory| cx.holds(memory) && cx.is_in_scope(memory) && cx.has_type(memory))
}

pub(super) fn mark(entries: &mut [Entry], mut labels: Labels) {
    for entry in entries {
        if let Body::Memory(hit) = &mut entry.body {
            hit.replaces = labels.remove(&hit.memory.id);
        }
    }
}
