//! Requests for votes at a replica that sleeps.

use super::Mode;
use crate::handle::ShardHandle;
use crate::types::ReplicaId;

/// What becomes of a candidate's request at this replica.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum VoteRequestAction {
    /// Consensus decides.
    PassToRaft,
    /// It is refused: the leader's node lives.
    Refuse,
    /// It is refused, and the leader that slept here says that it is there.
    RefuseAndWake,
}

impl ShardHandle {
    /// Whether a request for votes is refused without asking consensus, whose lease ran out while the replica slept.
    pub(crate) fn screen_vote_request(&self, candidate: ReplicaId, is_transfer: bool) -> VoteRequestAction {
        match &self.dormancy().lock().mode {
            Mode::Awake => VoteRequestAction::PassToRaft,
            _ if is_transfer => VoteRequestAction::PassToRaft,
            Mode::Leading { .. } => VoteRequestAction::RefuseAndWake,
            // The leader itself asks for votes: it has started anew and leads no longer.
            Mode::Following { leader, node, .. } if *leader != candidate && node.is_alive() => {
                VoteRequestAction::Refuse
            }
            Mode::Following { .. } => VoteRequestAction::PassToRaft,
        }
    }
}
