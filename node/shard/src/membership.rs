//! Membership changes and leadership transfer (TimeoutNow).
//!
//! Only the leader changes the membership, one change at a time. A change either completes, or leaves a state from which the next
//! leader can resume it with the same call. openraft uses joint consensus, unless every old quorum intersects every new one.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use openraft::async_runtime::watch::WatchReceiver;
use openraft::{ChangeMembers, Instant as _, ServerState};
use tokio::time::{Instant, timeout, timeout_at};

use crate::error::{ProposeError, Unavailable};
use crate::handle::ShardHandle;
use crate::propose::{stopped, write_error};
use crate::types::{Member, ReplicaId};

/// How often the leader repeats a transfer request. A request has no effect if it arrives before the target has the last entry.
const TRANSFER_RETRY_INTERVAL: Duration = Duration::from_millis(50);

/// The replication progress of another member, as the leader sees it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Follower {
    /// The last entry that it is known to have.
    pub matched: Option<u64>,
    /// The time since its last acknowledgement, or `None` if there was none.
    pub heard_ago: Option<Duration>,
}

impl ShardHandle {
    /// Adds a learner, which receives the log but does not vote. Succeeds if the replica is already a member.
    pub async fn add_learner(&self, replica: ReplicaId, member: Member, within: Duration) -> Result<(), ProposeError> {
        // `AddNodes` never replaces an existing member, whereas `SetNodes` could cause a split brain.
        let change = ChangeMembers::AddNodes(BTreeMap::from([(replica, member)]));
        self.change(change, true, within).await
    }

    /// Makes these members the voters. Former voters stay as learners.
    pub async fn set_voters(&self, voters: BTreeSet<ReplicaId>, within: Duration) -> Result<(), ProposeError> {
        self.change(ChangeMembers::ReplaceAllVoters(voters), true, within).await
    }

    /// Removes learners from the shard.
    pub async fn remove_learners(&self, replicas: BTreeSet<ReplicaId>, within: Duration) -> Result<(), ProposeError> {
        self.change(ChangeMembers::RemoveNodes(replicas), false, within).await
    }

    async fn change(
        &self,
        change: ChangeMembers<ReplicaId, Member>,
        retain: bool,
        within: Duration,
    ) -> Result<(), ProposeError> {
        self.wake(within).await?;
        let steps = async {
            let membership = Arc::clone(&self.raft().metrics().borrow_watched().membership_config);
            if let Some(voters) = joint_to_finish(membership.membership().get_joint_config(), &change) {
                self.raft()
                    .change_membership(ChangeMembers::ReplaceAllVoters(voters), true)
                    .await?;
            }
            self.raft().change_membership(change, retain).await
        };
        match timeout(within, steps).await {
            Ok(Ok(_)) => Ok(()),
            Ok(Err(openraft::errors::RaftError::APIError(error))) => Err(write_error(error)),
            Ok(Err(openraft::errors::RaftError::Fatal(fatal))) => Err(stopped(&fatal).into()),
            Err(_) => Err(crate::error::Indeterminate::DeadlineAfterPropose { after: within }.into()),
        }
    }

    /// The replication progress of every other member. Empty unless this replica is the leader.
    pub fn followers(&self) -> BTreeMap<ReplicaId, Follower> {
        let metrics = self.raft().metrics().borrow_watched().clone();
        let heard = metrics.heartbeat.unwrap_or_default();
        let replication = metrics.replication.unwrap_or_default();
        replication
            .into_iter()
            .filter(|(replica, _)| *replica != metrics.id)
            .map(|(replica, matched)| {
                let is_log_intact = !self
                    .dormancy()
                    .signals
                    .acknowledgements
                    .is_reverted(replica, metrics.current_term);
                let heard = heard.get(&replica).copied().flatten().filter(|_| is_log_intact);
                let follower = Follower {
                    matched: matched.filter(|_| is_log_intact).map(|log_id| log_id.index),
                    heard_ago: heard.map(|at| at.into_inner().elapsed()),
                };
                (replica, follower)
            })
            .collect()
    }

    /// The members that have lost entries which they had acknowledged to this leader.
    pub fn reverted_followers(&self) -> Vec<ReplicaId> {
        let term = self.raft().metrics().borrow_watched().current_term;
        let is_reverted = |replica: &ReplicaId| self.dormancy().signals.acknowledgements.is_reverted(*replica, term);
        self.followers().into_keys().filter(is_reverted).collect()
    }

    /// Transfers leadership to the voter `to`, and waits until another replica is the leader. Returns the elapsed time, which
    /// bounds how long the shard was leaderless as seen from this replica.
    pub async fn transfer_leader(&self, to: ReplicaId, within: Duration) -> Result<Duration, Unavailable> {
        let started = Instant::now();
        let deadline = started + within;
        // The target must be awake to take over. Waking the leader also wakes its followers.
        self.wake(within).await?;
        let mut metrics = self.raft().metrics();
        if metrics.borrow_watched().state != ServerState::Leader {
            return Err(Unavailable::NotLeader {
                hint: self.leader_hint(),
            });
        }
        let term = metrics.borrow_watched().current_term;
        loop {
            if metrics.borrow_watched().current_term == term {
                // This needs a timeout: if Raft is blocked on its disk, its queue fills up and accepts no more requests.
                match timeout_at(deadline, self.raft().trigger().transfer_leader(to)).await {
                    Ok(triggered) => triggered.map_err(|fatal| stopped(&fatal))?,
                    Err(_) => return Err(Unavailable::NoQuorum),
                }
            }
            let retry_at = (Instant::now() + TRANSFER_RETRY_INTERVAL).min(deadline);
            loop {
                let (leader, leader_term) = {
                    let now = metrics.borrow_watched();
                    (now.current_leader, now.current_term)
                };
                if leader.is_some_and(|leader| leader != self.status().replica) {
                    return Ok(started.elapsed());
                }
                // The transfer expired, and this replica was elected again. Another attempt would block its writes once more.
                if leader.is_some() && leader_term > term {
                    return Err(Unavailable::NoQuorum);
                }
                match timeout_at(retry_at, metrics.changed()).await {
                    Ok(Ok(())) => {}
                    Ok(Err(_)) => return Err(Unavailable::ShuttingDown),
                    Err(_) => break,
                }
            }
            if Instant::now() >= deadline {
                return Err(Unavailable::NoQuorum);
            }
        }
    }

    fn leader_hint(&self) -> Member {
        self.status().leader.map(|(_, member)| member).unwrap_or_default()
    }
}

/// The target of an interrupted change, if that must be finished before `change`.
///
/// openraft would add one more set of voters to the joint configuration. Each set needs its own majority, and the log's codec refuses
/// more than four. A change to one of the present sets is exempt, so that it can leave out a set whose majority is lost.
fn joint_to_finish(
    voter_sets: &[BTreeSet<ReplicaId>],
    change: &ChangeMembers<ReplicaId, Member>,
) -> Option<BTreeSet<ReplicaId>> {
    let ends_joint = matches!(change, ChangeMembers::ReplaceAllVoters(voters) if voter_sets.contains(voters));
    if voter_sets.len() < 2 || ends_joint {
        return None;
    }
    voter_sets.last().cloned()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_joint_configuration_never_gains_a_third_set_of_voters() {
        let joint = [BTreeSet::from([1, 2, 3]), BTreeSet::from([1, 2, 4])];
        let to = |voters: [ReplicaId; 3]| ChangeMembers::ReplaceAllVoters(BTreeSet::from(voters));
        assert_eq!(joint_to_finish(&joint, &to([1, 5, 6])).as_ref(), joint.last());
        assert_eq!(joint_to_finish(&joint, &to([1, 2, 3])), None);
        assert_eq!(joint_to_finish(&joint, &to([1, 2, 4])), None);
        assert_eq!(joint_to_finish(&joint[..1], &to([1, 5, 6])), None);
    }
}
