//! How a replica stands, for whoever routes, balances or watches.

use std::collections::BTreeMap;
use std::sync::atomic::Ordering;

use openraft::ServerState;
use openraft::async_runtime::watch::WatchReceiver;
use waggle_domain::cluster::meta::ShardId;

use crate::handle::{CATCH_UP_INDEX_UNKNOWN, ShardHandle};
use crate::types::{LogId, Member, ReplicaId};

/// A replica's part in its shard.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Role {
    /// Receives entries and does not vote.
    Learner,
    /// Follows.
    Follower,
    /// Asks for votes.
    Candidate,
    /// Leads.
    Leader,
    /// Stopped or halted.
    Stopped,
}

/// How a replica stands, as consensus last reported it: a moment behind what callers were answered. For a read that must
/// see a write use [`ShardHandle::linearizable_read`].
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Status {
    /// The shard.
    pub shard: ShardId,
    /// The replica.
    pub replica: ReplicaId,
    /// Its part.
    pub role: Role,
    /// The leader that it knows; it may be long gone.
    pub leader: Option<(ReplicaId, Member)>,
    /// Somebody leads and was heard in the last seconds: by a majority if this replica leads, by this replica if not.
    pub is_led: bool,
    /// Its term.
    pub term: u64,
    /// Last entry of its log.
    pub last_index: Option<u64>,
    /// Last entry that it knows to be committed.
    pub committed_index: Option<u64>,
    /// Last entry that a majority has, as the leader said; this replica may not have it yet.
    pub cluster_committed_index: Option<u64>,
    /// Last entry in its tables.
    pub applied_index: Option<u64>,
    /// Committed entries that are not in its tables yet. None: it has not heard from its present leader how far the others are.
    pub lacks: Option<u64>,
    /// Whether it has applied all that was committed when it first heard from a leader after its start. An entry may have
    /// megabytes, so that few lacking ones say nothing about a replica that was away.
    pub is_whole: bool,
    /// Up to here entries may be removed from its log.
    pub snapshot_index: Option<u64>,
    /// Last entry removed from its log.
    pub purged_index: Option<u64>,
    /// Voters, in a joint configuration those of both.
    pub voters: Vec<ReplicaId>,
    /// A change of the voters is in progress.
    pub is_joint: bool,
    /// It has reached the joint configuration, and that is committed: somebody must finish it.
    pub half_changed: bool,
    /// Everybody.
    pub members: BTreeMap<ReplicaId, Member>,
    /// Proposals in flight.
    pub proposals_in_flight: usize,
    /// It sleeps: nobody used the shard for a while.
    pub dormant: bool,
    /// Why it has halted.
    pub halted: Option<String>,
}

impl ShardHandle {
    /// How the replica stands.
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
        // From its present leader: what it heard before may be of long ago.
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

    /// Remembers the first commit index that is heard, and tells whether it is applied.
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
