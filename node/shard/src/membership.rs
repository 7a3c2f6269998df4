//! Who is in a shard and who leads it. Changes are made by the leader only, one at a time: each is finished or left in
//! a state from which the next leader goes on with the same call. openraft uses joint consensus, unless every old quorum intersects
//! every new one.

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

/// How often a leader asks again for the transfer of its office. The first request can come before the other side has
/// the last entry, and then nothing happens.
const TRANSFER_RETRY_INTERVAL: Duration = Duration::from_millis(50);

/// What the leader knows of another member.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Follower {
    /// The last entry that it is known to have.
    pub matched: Option<u64>,
    /// Since it last acknowledged anything; None if it never did.
    pub heard_ago: Option<Duration>,
}

impl ShardHandle {
    /// Begins to send the log to a replica that does not vote. One that is a member already is a success.
    pub async fn add_learner(&self, replica: ReplicaId, member: Member, within: Duration) -> Result<(), ProposeError> {
        // `AddNodes` never replaces a member; `SetNodes` could split the shard.
        let change = ChangeMembers::AddNodes(BTreeMap::from([(replica, member)]));
        self.change(change, true, within).await
    }

    /// Makes these members the voters. Former voters stay as learners.
    pub async fn set_voters(&self, voters: BTreeSet<ReplicaId>, within: Duration) -> Result<(), ProposeError> {
        self.change(ChangeMembers::ReplaceAllVoters(voters), true, within).await
    }

    /// Forgets learners.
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

    /// How far each other member is; empty unless this replica leads.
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

    /// Hands the office to another voter and waits until it leads. Gives the new leader and how long nobody led, as seen
    /// from here.
    pub async fn transfer_leader(&self, to: ReplicaId, within: Duration) -> Result<Duration, Unavailable> {
        let started = Instant::now();
        let deadline = started + within;
        // Its heir has to follow awake: one that sleeps would be as far from the office as from the last entry.
        self.wake(within).await?;
        let mut metrics = self.raft().metrics();
        if metrics.borrow_watched().state != ServerState::Leader {
            return Err(Unavailable::NotLeader {
                hint: self.leader_hint(),
            });
        }
        loop {
            // Consensus that waits for its disk takes nothing once its queue is full.
            match timeout_at(deadline, self.raft().trigger().transfer_leader(to)).await {
                Ok(triggered) => triggered.map_err(|fatal| stopped(&fatal))?,
                Err(_) => return Err(Unavailable::NoQuorum),
            }
            let retry_at = (Instant::now() + TRANSFER_RETRY_INTERVAL).min(deadline);
            loop {
                let leader = metrics.borrow_watched().current_leader;
                if leader.is_some_and(|leader| leader != self.status().replica) {
                    return Ok(started.elapsed());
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
