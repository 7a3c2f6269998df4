//! The expiry and size of stored turns.

use crate::base::id::MemoryId;
use crate::base::scope::namespace_of;
use crate::base::time::Millis;
use crate::governance::policy::Policies;
use crate::graph::memory::State;
use crate::graph::transcript::storage::{Queue, TranscriptRow};
use crate::graph::transcript::{Turn, settings};
use crate::state::tables::Row;
use crate::state::tables::typed::TenantRows;

/// Whether a linked turn ages: it is past its time to live, the policy lets it, and all its memories have expired.
pub fn has_expired(rows: TenantRows<'_>, policies: &Policies, turn: &Turn, now: Millis) -> bool {
    let namespace = namespace_of(&turn.scope.project);
    let is_closed = |id: &MemoryId| {
        rows.memory(*id)
            .is_none_or(|memory| memory.state_at(now) == State::Closed)
    };
    !turn.memories.is_empty()
        && policies.number(settings::AGE_EXPIRED, &namespace) == Some(1)
        && Queue::Archive
            .cutoff(policies, &namespace, now)
            .is_some_and(|cutoff| turn.recorded_at < cutoff)
        && turn.memories.iter().all(is_closed)
}

/// The memory that a row takes beyond its encoded size.
pub fn decompressed_bytes(row: &Row) -> usize {
    match row {
        Row::Transcript(row) => match row.as_ref() {
            TranscriptRow::Body(body) => body.text.len(),
            _ => 0,
        },
        _ => 0,
    }
}
