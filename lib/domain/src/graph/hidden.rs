//! The parts of a turn that recall leaves out. From format 8.

use crate::base::id::{MemoryId, TurnId};

/// A range of bytes in a turn.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct HiddenSpan {
    pub start: u32,
    pub end: u32,
    /// The span is hidden while this memory is gone, so it needs no change when the memory returns. Without one it always is.
    /// It may also hold the ID of a deleted turn. A release before 0.7.0 then keeps the span hidden for good.
    pub memory: Option<MemoryId>,
}

/// One row for each turn that has any. It holds no text, and outlives the turn, which a backup may bring back.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct HiddenSpans {
    pub turn: TurnId,
    /// The size of the text that the offsets count in. A redaction may have given this tenant's copy another.
    pub turn_bytes: u32,
    pub spans: Vec<HiddenSpan>,
}

impl HiddenSpans {
    /// The spans of one turn. Further ones widen these.
    pub const SPANS_MAX: usize = 256;

    pub const fn new(turn: TurnId, turn_bytes: u32) -> Self {
        Self {
            turn,
            turn_bytes,
            spans: Vec::new(),
        }
    }

    pub fn add(&mut self, new: HiddenSpan) {
        let covers = |span: &HiddenSpan| span.memory == new.memory && span.start <= new.start && new.end <= span.end;
        if self.spans.iter().any(covers) {
            return;
        }
        if self.spans.len() < Self::SPANS_MAX {
            self.spans.push(new);
            return;
        }
        let of_memory = self.spans.iter().rposition(|span| span.memory == new.memory);
        let wider = &mut self.spans[of_memory.unwrap_or(Self::SPANS_MAX - 1)];
        wider.start = wider.start.min(new.start);
        wider.end = wider.end.max(new.end);
        if of_memory.is_none() {
            wider.memory = None;
        }
    }

    /// The same for a text of this size. If that differs, no offset can be trusted, and each span is the whole text.
    #[must_use]
    pub fn fitted(self, turn_bytes: u32) -> Self {
        if self.turn_bytes == turn_bytes {
            return self;
        }
        let mut whole = Self::new(self.turn, turn_bytes);
        for span in self.spans {
            whole.add(HiddenSpan {
                start: 0,
                end: turn_bytes,
                ..span
            });
        }
        whole
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn span(start: u32, memory: u8) -> HiddenSpan {
        HiddenSpan {
            start,
            end: start + 1,
            memory: Some(MemoryId::from_bytes([memory; 16])),
        }
    }

    #[test]
    fn a_full_row_hides_more_and_never_less() {
        let mut row = HiddenSpans::new(TurnId::from_bytes([1; 16]), 1_000);
        for start in 0..300 {
            row.add(span(2 * start, 1));
        }
        row.add(span(900, 2));
        assert_eq!(row.spans.len(), HiddenSpans::SPANS_MAX);
        assert_eq!(
            row.spans.last(),
            Some(&HiddenSpan {
                start: 510,
                end: 901,
                memory: None
            })
        );
    }

    #[test]
    fn another_size_hides_the_whole_text() {
        let mut row = HiddenSpans::new(TurnId::from_bytes([1; 16]), 10);
        row.add(span(2, 1));
        row.add(span(5, 1));
        assert_eq!(row.clone().fitted(10), row);
        assert_eq!(row.fitted(12).spans, [HiddenSpan { end: 12, ..span(0, 1) }]);
    }
}
