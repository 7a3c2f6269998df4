//! Reports the status of a replica, for routing, leader balancing and monitoring. It is derived from openraft's metrics, which
//! lag slightly, so it is no substitute for a linearizable read.

use std::collections::BTreeMap;
use std::sync::atomic::Ordering;

use openraft::ServerState;
use openraft::async_runtime::watch::WatchReceiver;
use waggle_domain::cluster::meta::ShardId;

use crate::handle::{CATCH_UP_INDEX_UNKNOWN, ShardHandle};
use crate::types::{LogId, Member, ReplicaId};

/// A replica's role in its shard.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Role {
    /// Receives entries and does not vote.
    Learner,
    /// Replicates the leader's log.
    Follower,
    /// Is campaigning for leadership.
    Candidate,
    /// Is the leader, as far as it knows.
    Leader,
    /// Stopped or halted.
    Stopped,
}

/// The status of a replica as Raft last reported it, which can lag behind responses that callers have already received. For a
/// read that must see a write, use [`ShardHandle::linearizable_read`].
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Status {
    /// The shard.
    pub shard: ShardId,
    /// The replica.
    pub replica: ReplicaId,
    /// Its role.
    pub role: Role,
    /// The last known leader, which may have failed long ago.
    pub leader: Option<(ReplicaId, Member)>,
    /// Whether the shard has a live leader: in the last few seconds, this replica had contact with the leader or, if it is the
    /// leader, with a majority.
    pub is_led: bool,
    /// Its term.
    pub term: u64,
    /// Last entry of its log.
    pub last_index: Option<u64>,
    /// Last entry that it knows to be committed.
    pub committed_index: Option<u64>,
    /// The commit index that the leader reported. This replica may not have that entry yet.
    pub cluster_committed_index: Option<u64>,
    /// Last entry applied to its tables.
    pub applied_index: Option<u64>,
    /// Its lag: the number of committed entries that it has not applied. `None` until the current leader has reported a commit index.
    pub lacks: Option<u64>,
    /// Whether it has caught up since it started, by applying everything that was committed at its first contact with a leader.
    /// An entry can be megabytes in size, so a small lag does not show that a replica has recovered from downtime.
    pub is_whole: bool,
    /// The index up to which its log may be purged.
    pub snapshot_index: Option<u64>,
    /// Last entry purged from its log.
    pub purged_index: Option<u64>,
    /// The voters. In a joint configuration, those of both sets.
    pub voters: Vec<ReplicaId>,
    /// Whether a membership change is in progress: the configuration is joint, or is not committed yet.
    pub is_joint: bool,
    /// Whether a joint configuration is committed, so that the leader must still complete the change.
    pub half_changed: bool,
    /// All voters and learners.
    pub members: BTreeMap<ReplicaId, Member>,
    /// Proposals in flight.
    pub proposals_in_flight: usize,
    /// Whether it is dormant because the shard is idle.
    pub dormant: bool,
    /// The error that halted it, if any.
    pub halted: Option<String>,
}

impl ShardHandle {
    /// Returns the current status of the replica.
    pub fn status(&self) -> Status {
        let metrics = self.inner.raft.metrics().borrow_watched().clone();
        let membership = metrics.membership_config.membership();
        let leader = metrics
            .current_leader
            .map(|replica| (replica, membership.get_node(&replica).cloned().unwrap_or_default()));
        let index = |log_id: Option<LogId>| log_id.map(|log_id| log_id.index);
        let halted = metrics.running_state.as_ref().err().map(ToString::to_string);
        let is_led = halted.is_none() && self.has_live_leader(&metrics);
        let dormant = self.is_dormant();
        let applied = index(metrics.last_applied).unwrap_or(0);
        // Only a commit index from the current term counts, because an earlier one may be arbitrarily stale.
        let committed = metrics
            .cluster_committed
            .filter(|last| last.leader_id.term == metrics.current_term)
            .map(|last| last.index);
        let lacks = if dormant {
            Some(0)
        } else {
            committed.map(|last| last.saturating_sub(applied))
        };
        Status {
            shard: self.inner.shard,
            replica: self.inner.replica,
            role: if halted.is_some() {
                Role::Stopped
            } else {
                role(metrics.state)
            },
            leader,
            is_led,
            term: metrics.current_term,
            last_index: metrics.last_log_index,
            committed_index: index(metrics.local_committed),
            cluster_committed_index: index(metrics.cluster_committed),
            applied_index: index(metrics.last_applied),
            lacks,
            is_whole: dormant || self.has_caught_up(committed.filter(|_| is_led), applied),
            snapshot_index: index(metrics.snapshot),
            purged_index: index(metrics.purged),
            voters: membership.voter_ids().collect(),
            half_changed: membership.get_joint_config().len() > 1
                && metrics.membership_config == metrics.committed_membership_config,
            is_joint: membership.get_joint_config().len() > 1
                || metrics.membership_config != metrics.committed_membership_config,
            members: membership
                .nodes()
                .map(|(replica, member)| (*replica, member.clone()))
                .collect(),
            proposals_in_flight: self.proposals_in_flight(),
            dormant,
            halted,
        }
    }

    /// Records the first commit index seen since the start, and returns whether it has been applied.
    fn has_caught_up(&self, committed: Option<u64>, applied: u64) -> bool {
        let catch_up_index = &self.inner.catch_up_index;
        if let Some(committed) = committed {
            let _ = catch_up_index.compare_exchange(
                CATCH_UP_INDEX_UNKNOWN,
                committed,
                Ordering::Relaxed,
                Ordering::Relaxed,
            );
        }
        applied >= catch_up_index.load(Ordering::Relaxed)
    }
}

const fn role(state: ServerState) -> Role {
    match state {
        ServerState::Learner => Role::Learner,
        ServerState::Follower => Role::Follower,
        ServerState::Candidate => Role::Candidate,
        ServerState::Leader => Role::Leader,
        ServerState::Shutdown => Role::Stopped,
    }
}
