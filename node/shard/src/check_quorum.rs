//! Suspends the appends of a leader that has lost its quorum, so that the other replicas can elect a new one.
//!
//! An openraft leader does not step down when its lease expires, and every append that still reaches a follower makes
//! that follower refuse votes. openraft's `quorum_loss_probe_interval` does not fit: it would silence every dormant
//! leader, which wakes with an expired lease.
//!
//! Time is counted in passes of the node's watch (`node_heartbeat.rs`), so a pause of this process is not a loss of quorum.

use openraft::type_config::alias::InstantOf;

use crate::types::{Types, Vote};

/// Leases without a quorum acknowledgement before the first suspension. A slow sync must not cost an election.
const GRACE_LEASES: u64 = 2;
/// Length of a suspension: the followers' lease, their longest election timeout, and the election itself.
const SUSPENDED_LEASES: u64 = 3;
/// Time between suspensions, in which the leader finds its quorum again or learns of its successor.
const PROBE_LEASES: u64 = 1;

/// A leader's vote, and the send time of the last request that a quorum acknowledged.
type Progress = (Vote, Option<InstantOf<Types>>);

/// What one pass sees of a replica.
#[derive(Clone, Copy)]
pub(crate) enum Observation {
    /// Not a leader, the only voter, or dormant with a majority that responds to node heartbeats.
    Healthy,
    /// A dormant leader that no majority has confirmed.
    Unconfirmed,
    /// An awake leader.
    Leading(Progress),
}

/// How long one replica has led without a quorum.
#[derive(Default)]
pub(crate) struct CheckQuorum {
    progress: Option<Progress>,
    silent_passes: u64,
    silent_leases: u64,
}

impl CheckQuorum {
    pub(crate) fn observe(&mut self, observation: Observation, lease_passes: u32) {
        match observation {
            Observation::Healthy => self.silent_passes = 0,
            // The rest of the grace period is kept for reaching a quorum after waking.
            Observation::Unconfirmed => self.silent_passes += u64::from(!self.is_overdue()),
            Observation::Leading(progress) => {
                let stalled = self.progress.replace(progress) == Some(progress);
                self.silent_passes = if stalled { self.silent_passes + 1 } else { 0 };
            }
        }
        self.silent_leases = self.silent_passes / u64::from(lease_passes.max(1));
    }

    /// No quorum for a whole lease. The leader must not become dormant: node heartbeats block elections, too.
    pub(crate) fn is_overdue(&self) -> bool {
        self.silent_leases > 0
    }

    pub(crate) fn is_suspended(&self) -> bool {
        self.silent_leases
            .checked_sub(GRACE_LEASES)
            .is_some_and(|leases| leases % (SUSPENDED_LEASES + PROBE_LEASES) < SUSPENDED_LEASES)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn leading(term: u64) -> Observation {
        Observation::Leading((Vote::new_committed(term, 1), None))
    }

    /// One character per pass, two passes per lease: `S` while suspended.
    fn timeline(check: &mut CheckQuorum, observation: Observation, passes: usize) -> String {
        (0..passes)
            .map(|_| {
                check.observe(observation, 2);
                if check.is_suspended() { 'S' } else { '.' }
            })
            .collect()
    }

    #[test]
    fn a_leader_without_a_quorum_alternates_between_suspension_and_probing() {
        let mut check = CheckQuorum::default();
        assert_eq!(timeline(&mut check, leading(1), 14), "....SSSSSS..SS");
        assert_eq!(timeline(&mut check, leading(2), 5), "....S");
        assert_eq!(timeline(&mut check, Observation::Healthy, 1), ".");
    }

    #[test]
    fn a_dormant_leader_never_wakes_suspended() {
        for (dormant, after_waking) in [(Observation::Healthy, "...S"), (Observation::Unconfirmed, ".SSS")] {
            let mut check = CheckQuorum::default();
            check.observe(leading(1), 2);
            assert_eq!(timeline(&mut check, dormant, 8), "........");
            assert_eq!(timeline(&mut check, leading(1), 4), after_waking);
        }
    }
}
