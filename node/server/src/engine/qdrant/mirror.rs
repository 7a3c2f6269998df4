//! What a leader knows about Qdrant's copy of one tenant.

use std::collections::BTreeMap;

use waggle_memory::tables::Item;

/// With more unsent changes, the list is dropped and the whole copy is compared instead.
const PENDING_MAX: usize = 10_000;

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
enum State {
    #[default]
    Unknown,
    Rebuilding,
    /// Complete except for the pending items. Holds the last marker written.
    Complete(i64),
}

#[derive(Default)]
pub(crate) struct Mirror {
    state: State,
    /// Unsent items, each with the sequence number of its last change.
    pending: BTreeMap<Item, u64>,
    sequence: u64,
    /// An erasure count, and the sequence number when it was first asked about.
    erasure: (u64, u64),
}

impl Mirror {
    pub(crate) fn changed(&mut self, items: &[Item]) {
        self.sequence += 1;
        for item in items {
            self.pending.insert(*item, self.sequence);
        }
        if self.pending.len() > PENDING_MAX {
            self.pending.clear();
            self.state = State::Unknown;
        }
    }

    /// The lowest marker that a complete copy has. `None` if the copy must be rebuilt.
    pub(crate) fn marker(&self) -> Option<i64> {
        match self.state {
            State::Complete(marker) => Some(marker),
            State::Unknown | State::Rebuilding => None,
        }
    }

    pub(crate) fn snapshot(&self) -> Option<(i64, Vec<Item>)> {
        Some((self.marker()?, self.pending.keys().copied().collect()))
    }

    pub(crate) fn sequence(&self) -> u64 {
        self.sequence
    }

    pub(crate) fn begin_rebuild(&mut self) {
        self.state = State::Rebuilding;
    }

    /// Qdrant has every change up to `sequence`.
    pub(crate) fn sent(&mut self, sequence: u64, marker: i64) {
        self.pending.retain(|_, changed| *changed > sequence);
        if self.state != State::Unknown {
            self.state = State::Complete(marker);
        }
    }

    /// Later writes do not delay the result.
    pub(crate) fn has_sent_erasure(&mut self, erasures: u64) -> bool {
        if self.erasure.0 < erasures {
            self.erasure = (erasures, self.sequence);
        }
        self.marker().is_some() && self.pending.values().all(|changed| *changed > self.erasure.1)
    }
}

#[cfg(test)]
mod tests {
    use waggle_memory::id::MemoryId;

    use super::*;

    fn item(number: usize) -> Item {
        Item::Memory(MemoryId::from_bytes((number as u128).to_be_bytes()))
    }

    #[test]
    fn a_change_during_a_send_stays_pending() {
        let mut mirror = Mirror::default();
        mirror.begin_rebuild();
        mirror.changed(&[item(1), item(2)]);
        assert!(!mirror.has_sent_erasure(1));
        let sequence = mirror.sequence();
        mirror.changed(&[item(2)]);
        mirror.sent(sequence, 7);
        assert_eq!(mirror.snapshot(), Some((7, vec![item(2)])));
        assert!(mirror.has_sent_erasure(1));
        assert!(!mirror.has_sent_erasure(2));
    }

    #[test]
    fn an_overflow_during_a_rebuild_needs_another_rebuild() {
        let mut mirror = Mirror::default();
        mirror.begin_rebuild();
        mirror.changed(&(0..=PENDING_MAX).map(item).collect::<Vec<_>>());
        mirror.sent(0, 7);
        assert_eq!(mirror.snapshot(), None);
    }
}
