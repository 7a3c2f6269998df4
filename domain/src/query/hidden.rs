//! Reads what format 8 has stored about the hidden parts of turns.

use std::ops::Range;

use super::undelete::returned;
use crate::base::id::TurnId;
use crate::base::time::Millis;
use crate::graph::hidden::HiddenSpans;
use crate::graph::removal::RemovalKey;
use crate::graph::transcript::Turn;
use crate::state::forget::Watches;
use crate::state::recovery::RemovalRow;
use crate::state::tables::typed::TenantRows;
use crate::state::tables::{Row, TenantKey};

/// The lowest ID of a turn that was recorded at this time.
fn first_id(at: Millis) -> TenantKey {
    let time = u128::from(at.0.max(0).unsigned_abs());
    TenantKey::Turn(TurnId::from_bytes((time << 80).to_be_bytes()))
}

impl TenantRows<'_> {
    /// With the spans of memories that have returned.
    #[doc(hidden)]
    pub fn hidden_spans(&self, turn: TurnId) -> Option<HiddenSpans> {
        match self.removal_row(RemovalKey::Hidden(turn.into()))? {
            RemovalRow::Hidden(spans) => Some(spans),
            _ => None,
        }
    }

    /// The ranges that are hidden now, in a text of this size.
    #[doc(hidden)]
    pub fn hidden_ranges(&self, turn: TurnId, turn_bytes: usize) -> Vec<Range<usize>> {
        let Some(stored) = self.hidden_spans(turn) else {
            return Vec::new();
        };
        let mut ranges = Vec::new();
        for span in stored.fitted(u32::try_from(turn_bytes).unwrap_or(u32::MAX)).spans {
            if span.memory.is_none_or(|id| returned(*self, id).is_none()) {
                ranges.push(span.start as usize..span.end as usize);
            }
        }
        ranges
    }

    #[doc(hidden)]
    pub fn watches(&self, owner: u64) -> Watches {
        match self.removal_row(RemovalKey::Watches(owner)) {
            Some(RemovalRow::Watches(watches)) => watches,
            _ => Watches::default(),
        }
    }

    /// The turns of all projects that this site recorded in a period. A compressed text is left empty.
    #[doc(hidden)]
    pub fn turns_recorded_in(&self, period: Range<Millis>, newest_first: bool, limit: usize) -> Vec<Turn> {
        let from = first_id(period.start);
        let to = first_id(period.end);
        let rows = if newest_first {
            self.range_back(from, to, limit)
        } else {
            self.range(from, to, limit)
        };
        let mut turns = Vec::new();
        for (_, row) in rows {
            if let Row::Turn(turn) = row {
                turns.push(*turn);
            }
        }
        turns
    }
}
