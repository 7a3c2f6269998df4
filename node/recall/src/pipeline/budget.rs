//! Tells which entries cannot be in a response of a given size, so that they need not be prepared.
//!
//! Every size here is a lower bound of what the gateway writes. One that was too high would move a hit to the next page.

use waggle_domain::base::kind::Role;
use waggle_domain::state::curation::is_extracted;

use super::result::{Body, Entry, TurnHit};

/// The names and the fixed values of a hit's fields.
const MEMORY_BYTES: usize = 115;
const TURN_BYTES: usize = 135;
/// Its entry in the ranking.
const RANK_BYTES: usize = 80;
const ID_BYTES: usize = 39;
/// Longer content is cut to a passage of unknown length.
const WHOLE_CONTENT_BYTES_MAX: usize = 600;

/// How many entries are worth preparing: up to the first that overflows.
pub fn entries_within(entries: &[Entry], bytes_max: usize) -> usize {
    let mut bytes = 0;
    let overflowing = entries.iter().position(|entry| {
        bytes += least_bytes(entry);
        bytes > bytes_max
    });
    overflowing.map_or(entries.len(), |at| at + 1)
}

pub(super) fn least_bytes(entry: &Entry) -> usize {
    let own = match &entry.body {
        Body::Turn(hit, other) => of_turn(hit) + other.as_deref().map_or(0, of_turn),
        Body::Memory(hit) => {
            let memory = &hit.memory;
            let content = Some(memory.content.len()).filter(|bytes| *bytes <= WHOLE_CONTENT_BYTES_MAX);
            let texts = content.unwrap_or(0) + memory.label.len() + of_field("project", &memory.scope.project);
            MEMORY_BYTES + texts + ID_BYTES * entry.hit.turns.len()
        }
    };
    RANK_BYTES + own
}

/// The same for an agent's lines, before the turns are cut to excerpts of `excerpt_bytes`.
pub(super) fn least_line_bytes(entry: &Entry, excerpt_bytes: Option<usize>) -> usize {
    /// A handle, a date and a line break.
    const LINE_BYTES: usize = 22;
    let line = |hit: &TurnHit, percent: usize| {
        let excerpt = excerpt_bytes.map_or(usize::MAX, |bytes| bytes * percent / 100);
        LINE_BYTES + hit.turn.text.trim().len().min(excerpt)
    };
    match &entry.body {
        // It may only lend its handle to the line of its turn.
        Body::Memory(hit) if is_extracted(&hit.memory) => 0,
        Body::Memory(hit) => LINE_BYTES + hit.memory.content.trim().len().min(WHOLE_CONTENT_BYTES_MAX * 4 / 5),
        // These are a little below the smallest shares that the excerpts get.
        Body::Turn(hit, None) => line(hit, 35),
        Body::Turn(hit, Some(other)) if other.turn.role == Role::Assistant => line(hit, 35) + line(other, 30),
        Body::Turn(hit, Some(other)) => line(hit, 35) + line(other, 15),
    }
}

fn of_turn(hit: &TurnHit) -> usize {
    let scope = &hit.turn.scope;
    let place = of_field("project", &scope.project) + of_field("session_id", &scope.session_id);
    TURN_BYTES + place + hit.turn.text.len() + ID_BYTES * hit.memories.len()
}

fn of_field(name: &str, value: &str) -> usize {
    if value.is_empty() {
        0
    } else {
        name.len() + value.len() + r#""":"","#.len()
    }
}
