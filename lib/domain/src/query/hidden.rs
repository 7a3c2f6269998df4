//! Reads what format 8 has stored about the hidden parts of turns.

use std::ops::Range;

use super::undelete::returned;
use crate::base::id::{MemoryId, TurnId};
use crate::graph::hidden::HiddenSpans;
use crate::graph::removal::RemovalKey;
use crate::state::forget::Watches;
use crate::state::recovery::RemovalRow;
use crate::state::tables::typed::TenantRows;

impl TenantRows<'_> {
    /// With the spans of memories that have returned.
    pub fn hidden_spans(&self, turn: TurnId) -> Option<HiddenSpans> {
        match self.removal_row(RemovalKey::Hidden(turn.into()))? {
            RemovalRow::Hidden(spans) => Some(spans),
            _ => None,
        }
    }

    /// The ranges that are hidden now, in a text of this size. A span ends when the memory or the turn that it names is back.
    pub fn hidden_ranges(&self, turn: TurnId, turn_bytes: usize) -> Vec<Range<usize>> {
        let is_back = |id: MemoryId| {
            returned(*self, id).is_some() || self.turn_without_body(TurnId::from_bytes(id.bytes())).is_some()
        };
        self.ranges_unless(turn, turn_bytes, &is_back)
    }

    /// For apply, which must decide as format 8 did. There, only a memory's return ends a span.
    pub(crate) fn has_hidden_ranges_in_format_8(&self, turn: TurnId) -> bool {
        !self
            .ranges_unless(turn, 0, &|id| returned(*self, id).is_some())
            .is_empty()
    }

    fn ranges_unless(&self, turn: TurnId, turn_bytes: usize, is_back: &dyn Fn(MemoryId) -> bool) -> Vec<Range<usize>> {
        let Some(stored) = self.hidden_spans(turn) else {
            return Vec::new();
        };
        let mut ranges = Vec::new();
        for span in stored.fitted(u32::try_from(turn_bytes).unwrap_or(u32::MAX)).spans {
            if !span.memory.is_some_and(is_back) {
                ranges.push(span.start as usize..span.end as usize);
            }
        }
        ranges
    }

    pub fn watches(&self, owner: u64) -> Watches {
        match self.removal_row(RemovalKey::Watches(owner)) {
            Some(RemovalRow::Watches(watches)) => watches,
            _ => Watches::default(),
        }
    }
}
