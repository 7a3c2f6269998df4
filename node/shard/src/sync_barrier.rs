//! Holds back a follower's response to a heartbeat until the entries that it received before are synced.
//!
//! openraft responds to a heartbeat at once, so a follower with a stalled disk would look healthy. Its leader would then keep its
//! lease and accept writes that cannot commit, count it towards a quorum for membership changes and leadership transfers, and wait
//! for it before purging erased entries.
//!
//! Invariant: the barrier is an entry that the current leader has sent and the follower has not refused. It is therefore either
//! synced, or sent again.

use openraft::raft::{AppendEntriesRequest, FlushPoint};
use parking_lot::Mutex;

use crate::types::Types;

/// The end of the last append that had entries.
#[derive(Default)]
pub(crate) struct SyncBarrier(Mutex<Option<FlushPoint<Types>>>);

impl SyncBarrier {
    /// Call it for each append, in their order. For one without entries, returns what must be synced before its response.
    pub(crate) fn observe(&self, request: &AppendEntriesRequest<Types>) -> Option<FlushPoint<Types>> {
        let mut barrier = self.0.lock();
        let Some(last) = request.entries.last() else {
            return barrier.clone().filter(|point| point.vote == request.vote);
        };
        *barrier = Some(FlushPoint::new(request.vote, Some(last.log_id)));
        None
    }

    /// The follower refused an append, whose entries will therefore not be synced.
    pub(crate) fn clear(&self) {
        *self.0.lock() = None;
    }
}
