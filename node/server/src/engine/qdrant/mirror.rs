//! What a leader, or a follower for one read, knows about Qdrant's copy of one tenant.

use std::collections::BTreeMap;

use waggle_domain::base::id::{Item, MemoryId, TurnId};
use waggle_proto::wire::read_index_reply::QdrantCopy;

/// With more unsent changes, the list is dropped and the whole copy is compared instead.
const PENDING_MAX: usize = 10_000;
/// With more, the list is not sent to followers, and the leader serves the recalls.
const SHARED_MAX: usize = 1_000;

/// What a search needs to know of a complete copy.
#[derive(Debug, PartialEq, Eq)]
pub(crate) struct Snapshot {
    /// The lowest marker that it has.
    pub(crate) marker: i64,
    pub(crate) pending: Vec<Item>,
}

impl Snapshot {
    pub(crate) fn into_wire(self) -> Option<QdrantCopy> {
        if self.pending.len() > SHARED_MAX {
            return None;
        }
        let mut copy = QdrantCopy {
            marker: self.marker,
            ..QdrantCopy::default()
        };
        for item in self.pending {
            match item {
                Item::Memory(id) => copy.unsent_memories.push(id.bytes().to_vec()),
                Item::Turn(id) => copy.unsent_turns.push(id.bytes().to_vec()),
            }
        }
        Some(copy)
    }

    pub(crate) fn from_wire(copy: QdrantCopy) -> Option<Self> {
        let ids = |list: Vec<Vec<u8>>| list.into_iter().map(|id| <[u8; 16]>::try_from(id).ok());
        let memories = ids(copy.unsent_memories).map(|id| Some(Item::Memory(MemoryId::from_bytes(id?))));
        let turns = ids(copy.unsent_turns).map(|id| Some(Item::Turn(TurnId::from_bytes(id?))));
        Some(Self {
            marker: copy.marker,
            pending: memories.chain(turns).collect::<Option<_>>()?,
        })
    }
}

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

    pub(crate) fn snapshot(&self) -> Option<Snapshot> {
        Some(Snapshot {
            marker: self.marker()?,
            pending: self.pending.keys().copied().collect(),
        })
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

    /// Adds the leader's snapshot to the changes recorded since [`Self::begin_rebuild`].
    pub(crate) fn complete_with(&mut self, snapshot: &Snapshot) {
        self.changed(&snapshot.pending);
        self.sent(0, snapshot.marker);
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
        let snapshot = mirror.snapshot().unwrap();
        assert_eq!((snapshot.marker, snapshot.pending), (7, vec![item(2)]));
        assert!(mirror.has_sent_erasure(1));
        assert!(!mirror.has_sent_erasure(2));
    }

    #[test]
    fn a_follower_gets_all_unsent_items_or_no_snapshot() {
        let snapshot = |memories| Snapshot {
            marker: 7,
            pending: (0..memories)
                .map(item)
                .chain([Item::Turn(TurnId::from_bytes([3; 16]))])
                .collect(),
        };
        let sent = |memories| snapshot(memories).into_wire().and_then(Snapshot::from_wire);
        assert_eq!(sent(SHARED_MAX - 1), Some(snapshot(SHARED_MAX - 1)));
        assert_eq!(sent(SHARED_MAX), None);
    }

    #[test]
    fn a_followers_own_changes_join_those_of_the_leader() {
        let of = |numbers: &[usize]| Snapshot {
            marker: 7,
            pending: numbers.iter().copied().map(item).collect(),
        };
        let mut mirror = Mirror::default();
        mirror.begin_rebuild();
        mirror.changed(&[item(1)]);
        mirror.complete_with(&of(&[2]));
        mirror.changed(&[item(3)]);
        assert_eq!(mirror.snapshot(), Some(of(&[1, 2, 3])));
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
