//! The federation rows of a tenant. They move with it between shards.

use super::Refusal;
use crate::base::time::{Millis, Stamp};

/// A position in a feed. The sender restarts from 0 if `stamp` or `rules` do not match its own.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Checkpoint {
    pub sequence: u64,
    /// The stamp of that entry. A site restored from an older copy reuses sequences, but with other stamps.
    pub stamp: Stamp,
    /// A hash of both sides' rules. Wider rules need the records that narrower ones skipped.
    pub rules: u64,
}

/// Progress with one peer.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct PeerState {
    /// How far its feed is merged here.
    pub checkpoint: Checkpoint,
    /// The newest sequence that it reported.
    pub head: u64,
    /// How far it has merged our feed.
    pub acknowledged: u64,
    pub acknowledged_at: Millis,
    /// The number of its records in quarantine.
    pub quarantined: u32,
}

/// A refused record. Its content is not kept: a retry fetches the current state from the peer.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Quarantined {
    pub reason: Refusal,
    pub at: Millis,
}
