//! Decides whether a shard has a live leader, and feeds the quorum check (CheckQuorum) in `check_quorum.rs`.
//!
//! Raft state alone is not enough: an openraft leader that has lost its quorum does not step down, and a follower remembers a
//! failed leader until the next election. A leader therefore counts as live only after recent contact, through Raft messages
//! while the shard is awake and through node heartbeats while it is dormant.

use std::sync::atomic::Ordering;
use std::time::Duration;

use openraft::async_runtime::watch::WatchReceiver;
use openraft::{Instant as _, RaftMetrics, ServerState};
use tokio::time::Instant;

use super::{Mode, State, Wake};
use crate::check_quorum::Observation;
use crate::handle::ShardHandle;
use crate::ports::Target;
use crate::types::{ReplicaId, Types};

/// A dormant leader considers a follower unresponsive after this many consecutive leader lists without a response.
const MISSED_RESPONSES_MAX: u32 = 2;
/// After this many leases without contact the shard counts as leaderless, even if Raft still names a leader.
const LEADER_TIMEOUT_LEASES: u32 = 3;

impl Mode {
    /// Whether a dormant replica has a live leader. On the leader, a majority must be responsive; on a follower, the leader's
    /// node must be alive. `None` if the replica is awake.
    pub(super) fn has_live_leader(&self) -> Option<bool> {
        match self {
            Self::Awake => None,
            Self::Leading {
                followers,
                missed_responses,
                ..
            } => {
                let unresponsive = missed_responses
                    .values()
                    .filter(|count| **count >= MISSED_RESPONSES_MAX)
                    .count();
                let members = followers.len() + 1;
                Some(2 * (members - unresponsive) > members)
            }
            Self::Following { node, .. } => Some(node.is_alive()),
        }
    }

    /// Whether the leader is confirmed in this period of dormancy: on the leader by a majority's responses, and on a follower by
    /// node heartbeats. A leader that has just become dormant is unconfirmed until its followers respond.
    pub(super) fn is_leader_confirmed(&self) -> bool {
        match self {
            Self::Awake => false,
            Self::Leading {
                followers,
                pending,
                missed_responses,
                ..
            } => {
                let has_confirmed =
                    |target: &&Target| !pending.contains(&target.to) && !missed_responses.contains_key(&target.to);
                2 * (followers.iter().filter(has_confirmed).count() + 1) > followers.len() + 1
            }
            Self::Following { node, .. } => node.is_alive(),
        }
    }
}

impl ShardHandle {
    /// The followers that confirm this replica's dormancy as leader. They get no heartbeats meanwhile.
    pub fn dormant_followers(&self) -> Vec<ReplicaId> {
        let state = self.dormancy().lock();
        let Mode::Leading {
            followers,
            pending,
            missed_responses,
            ..
        } = &state.mode
        else {
            return Vec::new();
        };
        let responds = |replica: &ReplicaId| {
            !pending.contains(replica)
                && missed_responses
                    .get(replica)
                    .is_none_or(|count| *count < MISSED_RESPONSES_MAX)
        };
        followers.iter().map(|target| target.to).filter(responds).collect()
    }

    /// Whether the shard has a leader with recent contact.
    pub(crate) fn has_live_leader(&self, metrics: &RaftMetrics<Types>) -> bool {
        let state = self.dormancy().lock();
        state
            .mode
            .has_live_leader()
            .unwrap_or_else(|| self.has_live_leader_awake(&state, metrics))
    }

    pub(super) fn has_live_leader_awake(&self, state: &State, metrics: &RaftMetrics<Types>) -> bool {
        let timeout = LEADER_TIMEOUT_LEASES * Duration::from_millis(self.raft().config().election_timeout_max);
        let is_recent = |at: Option<Instant>| at.is_some_and(|at| at.elapsed() < timeout);
        if metrics.state != ServerState::Leader {
            return metrics.current_leader.is_some() && is_recent(state.leader_seen_at);
        }
        let is_only_voter = metrics.membership_config.membership().voter_ids().count() == 1;
        let acknowledged = metrics
            .last_quorum_acked
            .is_some_and(|at| at.into_inner().elapsed() < timeout);
        is_only_voter || acknowledged || is_recent(state.leader_seen_at)
    }

    /// Checks whether a majority responds to this leader, and suspends or resumes its appends accordingly. Call it once per watchdog pass.
    /// Without a suspension, its appends would keep renewing the followers' leases, and so block an election.
    ///
    /// The result also flags the leader's later messages. A follower that still receives them could not otherwise know that the
    /// majority may have elected another leader.
    pub(crate) fn check_quorum(&self, lease_passes: u32) {
        // Lock order: the state, then the metrics. Borrowing the metrics blocks Raft from updating them, and a blocked update
        // blocks all other readers, so the reverse order could deadlock.
        let mut state = self.dormancy().lock();
        let (quorum_lost, observation) = match &state.mode {
            Mode::Leading { .. } if !state.mode.is_leader_confirmed() => (false, Observation::Unconfirmed),
            Mode::Leading { .. } | Mode::Following { .. } => (false, Observation::Healthy),
            Mode::Awake => {
                let metrics = self.raft().metrics();
                let metrics = metrics.borrow_watched();
                if metrics.state == ServerState::Leader
                    && metrics.membership_config.membership().voter_ids().count() > 1
                {
                    let progress = (metrics.vote, metrics.last_quorum_acked.map(|at| at.into_inner()));
                    (
                        !self.has_live_leader_awake(&state, &metrics),
                        Observation::Leading(progress),
                    )
                } else {
                    (false, Observation::Healthy)
                }
            }
        };
        state.quorum.observe(observation, lease_passes);
        let (signals, suspended) = (&self.dormancy().signals, state.quorum.is_suspended());
        signals.quorum_lost.store(quorum_lost, Ordering::Relaxed);
        if signals.suspended.swap(suspended, Ordering::Relaxed) != suspended {
            tracing::debug!(shard = %self.shard(), suspended, "the quorum check suspended or resumed appends");
        }
    }

    /// Records contact with the leader, and wakes this replica if it is dormant.
    pub(crate) fn record_leader_contact(&self) {
        let mut state = self.dormancy().lock();
        state.leader_seen_at = Some(Instant::now());
        self.wake_locked(&mut state, Wake::Message);
    }
}
