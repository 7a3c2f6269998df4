//! How far a backup reaches in its cluster's logs. Unlike a time, this does not depend on any clock.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

/// For each shard that the backup covers, the first log entry that it lacks.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Position(pub(super) BTreeMap<u32, u64>);

impl Position {
    pub(super) fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// The entries of all shards together.
    pub(super) fn entries(&self) -> u64 {
        self.0.values().sum()
    }

    /// Whether it has an entry that `other` lacks, in a shard that both cover.
    pub(super) fn is_ahead_of(&self, other: &Self) -> bool {
        let mut shared = self
            .0
            .iter()
            .filter_map(|(shard, next)| Some((next, other.0.get(shard)?)));
        shared.any(|(own, others)| own > others)
    }
}

/// The index and checksum of a log entry. A node that was returned to an older copy of its disk has another entry there.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Anchor {
    pub(super) index: u64,
    checksum: u64,
}

impl Anchor {
    pub(super) fn of(index: u64, command: &[u8]) -> Self {
        let mut checksum = [0; 8];
        checksum.copy_from_slice(&blake3::hash(command).as_bytes()[..8]);
        let checksum = u64::from_le_bytes(checksum);
        Self { index, checksum }
    }
}
