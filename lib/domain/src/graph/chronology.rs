//! Which of two statements was made later. Arrival order says nothing: an old log can be imported today.

use crate::base::time::Millis;
use crate::graph::memory::{Evidence, Memory};

/// Evidence records that are read to date a memory, newest first.
pub(crate) const EVIDENCE_MAX: usize = 64;
/// A statement dated this shortly before it was stored counts as made on arrival, so that a slow client or a skewed clock
/// does not reverse a live conversation.
const LIVE: i64 = 60 * Millis::SECOND;

/// When a memory was last asserted: by a turn, by an edit, or by a direct write, which counts from its stated start.
pub fn last_asserted<'a>(memory: &Memory, evidence: impl IntoIterator<Item = &'a Evidence>) -> Millis {
    let asserted = |evidence: &Evidence| match evidence.turn {
        None if memory.valid_from_stated => memory.valid_from.min(evidence.observed_at),
        _ => evidence.observed_at,
    };
    let said = evidence.into_iter().map(asserted).max();
    let said = said.unwrap_or(memory.valid_from.min(memory.recorded_at));
    if memory.text_version > 1 {
        said.max(memory.updated_at)
    } else {
        said
    }
}

/// Whether a statement made at `said` and stored at `stored` precedes one made at `other`.
pub fn precedes(said: Millis, stored: Millis, other: Millis) -> bool {
    said < other && said < stored.plus(-LIVE)
}
