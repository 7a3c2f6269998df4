//! Whether somebody leads. Consensus alone does not say: a leader that lost its majority stays in office, and a follower
//! remembers a dead leader until another one is elected. What was heard lately does, and the liveness of nodes for shards
//! that sleep.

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

/// Lists without an answer after which a follower of a sleeping leader counts as away.
const UNANSWERED_MAX: u32 = 2;
/// So many leases without a word of the leader, and there is none, whatever consensus remembers.
const SILENT_LEASES: u32 = 3;

impl Mode {
    /// Whether a replica that sleeps has a leader: a majority answers it, or its node is alive. None: it is awake.
    pub(super) fn is_led(&self) -> Option<bool> {
        match self {
            Self::Awake => None,
            Self::Leading {
                followers, unanswered, ..
            } => {
                let away = unanswered.values().filter(|count| **count >= UNANSWERED_MAX).count();
                let members = followers.len() + 1;
                Some(2 * (members - away) > members)
            }
            Self::Following { node, .. } => Some(node.lives()),
        }
    }

    /// Whether a leader was heard in this sleep: by a majority if the replica leads. One that fell asleep a moment ago, and whose
    /// followers did not answer, has learned nothing.
    pub(super) fn heard_leader(&self) -> bool {
        match self {
            Self::Awake => false,
            Self::Leading {
                followers,
                asked,
                unanswered,
                ..
            } => {
                let heard = |target: &&Target| !asked.contains(&target.to) && !unanswered.contains_key(&target.to);
                2 * (followers.iter().filter(heard).count() + 1) > followers.len() + 1
            }
            Self::Following { node, .. } => node.lives(),
        }
    }
}

impl ShardHandle {
    /// The followers that confirm this replica's dormancy as leader. They get no heartbeats meanwhile.
    pub fn dormant_followers(&self) -> Vec<ReplicaId> {
        let state = self.rest().lock();
        let Mode::Leading {
            followers,
            asked,
            unanswered,
            ..
        } = &state.mode
        else {
            return Vec::new();
        };
        let responds = |replica: &ReplicaId| {
            !asked.contains(replica) && unanswered.get(replica).is_none_or(|count| *count < UNANSWERED_MAX)
        };
        followers.iter().map(|target| target.to).filter(responds).collect()
    }

    /// Whether somebody leads and was heard lately.
    pub(crate) fn is_led(&self, metrics: &RaftMetrics<Types>) -> bool {
        let state = self.rest().lock();
        state
            .mode
            .is_led()
            .unwrap_or_else(|| self.is_led_awake(&state, metrics))
    }

    pub(super) fn is_led_awake(&self, state: &State, metrics: &RaftMetrics<Types>) -> bool {
        let longest = SILENT_LEASES * Duration::from_millis(self.raft().config().election_timeout_max);
        let lately = |at: Option<Instant>| at.is_some_and(|at| at.elapsed() < longest);
        if metrics.state != ServerState::Leader {
            return metrics.current_leader.is_some() && lately(state.led_at);
        }
        let is_alone = metrics.membership_config.membership().voter_ids().count() == 1;
        let acknowledged = metrics
            .last_quorum_acked
            .is_some_and(|at| at.into_inner().elapsed() < longest);
        is_alone || acknowledged || lately(state.led_at)
    }

    /// Looks whether a majority answers a leader, for all that it tells its followers from here on: they hear it, and cannot know
    /// that the others have another leader by now. Suspends or resumes its appends accordingly.
    pub(crate) fn note_majority(&self, lease_passes: u32) {
        // The lock first, as everywhere here: who holds the metrics keeps consensus from writing them, and then nobody else reads.
        let mut state = self.rest().lock();
        let (alone, observation) = match &state.mode {
            Mode::Leading { .. } if !state.mode.heard_leader() => (false, Observation::Unconfirmed),
            Mode::Leading { .. } | Mode::Following { .. } => (false, Observation::Healthy),
            Mode::Awake => {
                let metrics = self.raft().metrics();
                let metrics = metrics.borrow_watched();
                if metrics.state == ServerState::Leader
                    && metrics.membership_config.membership().voter_ids().count() > 1
                {
                    let progress = (metrics.vote, metrics.last_quorum_acked.map(|at| at.into_inner()));
                    (!self.is_led_awake(&state, &metrics), Observation::Leading(progress))
                } else {
                    (false, Observation::Healthy)
                }
            }
        };
        state.quorum.observe(observation, lease_passes);
        let (signals, suspended) = (&self.rest().signals, state.quorum.is_suspended());
        signals.alone.store(alone, Ordering::Relaxed);
        if signals.suspended.swap(suspended, Ordering::Relaxed) != suspended {
            tracing::debug!(shard = %self.shard(), suspended, "the quorum check suspended or resumed appends");
        }
    }

    /// The leader was heard: it is there, and whoever slept under it wakes.
    pub(crate) fn hears_leader(&self) {
        let mut state = self.rest().lock();
        state.led_at = Some(Instant::now());
        self.wake_locked(&mut state, Wake::Message);
    }
}
