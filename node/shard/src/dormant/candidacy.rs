//! Screens vote and pre-vote requests at a dormant replica (leader stickiness).
//!
//! Raft's lease expires during dormancy, so Raft alone would let a candidate depose a healthy leader. This check stands in for
//! the lease. It can only refuse a request: Raft alone grants votes.

use super::Mode;
use crate::handle::ShardHandle;
use crate::types::ReplicaId;

/// What this replica does with a vote request.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum VoteRequestAction {
    /// Raft decides.
    PassToRaft,
    /// Refuse, because the leader's node is alive.
    Refuse,
    /// Refuse, because this replica is the dormant leader. It wakes and sends a heartbeat.
    RefuseAndWake,
}

impl ShardHandle {
    /// Decides whether to refuse a vote request before it reaches Raft, whose lease has expired during dormancy.
    pub(crate) fn screen_vote_request(&self, candidate: ReplicaId, is_transfer: bool) -> VoteRequestAction {
        match &self.dormancy().lock().mode {
            Mode::Awake => VoteRequestAction::PassToRaft,
            _ if is_transfer => VoteRequestAction::PassToRaft,
            Mode::Leading { .. } => VoteRequestAction::RefuseAndWake,
            // A request from the leader itself is not refused: it has restarted and is no longer the leader.
            Mode::Following { leader, node, .. } if *leader != candidate && node.is_alive() => {
                VoteRequestAction::Refuse
            }
            Mode::Following { .. } => VoteRequestAction::PassToRaft,
        }
    }
}
