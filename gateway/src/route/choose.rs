//! Which node to ask: the leader where it is known, else replicas in turn; and whether the one that was asked is still the
//! right one.

use std::future::Future;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use futures::StreamExt;
use futures::stream::FuturesUnordered;
use tokio::time::Instant;
use tonic::Response;
use waggle_domain::base::id::TenantId;
use waggle_domain::cluster::meta::{NodeId, ReplicaState, ShardId, Slot};
use waggle_proto::wire;
use waggle_proto::wire::meta_service_client::MetaServiceClient;

use super::{Cluster, NodeChannel, timed};
use crate::fault::Fault;

/// A call that is not answered for this long makes us ask the other replicas whether its node leads at all.
const SUSPICIOUS_AFTER: Duration = Duration::from_millis(1_000);
/// How soon the replicas are asked again while none of them says that it leads.
const LEADERLESS_AFTER: Duration = Duration::from_millis(250);
/// What the others have left once one node has answered: whoever stands still is not waited for.
const OTHERS_HAVE: Duration = Duration::from_millis(250);
/// For so long a node that left a question unanswered gets none that others can answer.
const SILENT_FOR: Duration = Duration::from_secs(10);

/// The leader that was found last, and when.
pub(super) type Claimed = tokio::sync::Mutex<Option<(Instant, Option<NodeId>)>>;

impl Cluster {
    /// The replica to ask: the leader if we know it, else the voters in turn.
    pub(super) fn replica(
        &self,
        placement: &wire::Placement,
        shard: u32,
        attempt: usize,
    ) -> Option<(NodeId, NodeChannel)> {
        if let Some(leader) = self.leaders.read().get(&shard).copied()
            && let Some(channel) = self.way_to(leader)
        {
            return Some((leader, channel));
        }
        let replicas = placement.shards.iter().find(|known| known.shard == shard)?;
        let reachable: Vec<(NodeId, NodeChannel)> = replicas
            .replicas
            .iter()
            .filter_map(|replica| {
                let node = NodeId(replica.node);
                self.way_to(node).map(|channel| (node, channel))
            })
            .collect();
        reachable.get(attempt.checked_rem(reachable.len())?).cloned()
    }

    /// Whether a node has left a question unanswered in the last moments.
    pub(super) fn was_silent(&self, node: NodeId) -> bool {
        let silent = self.silent.read();
        silent.get(&node).is_some_and(|at| at.elapsed() < SILENT_FOR)
    }

    /// Replicas in turn, for reads that need not be the newest.
    pub(super) fn any_replica(&self, placement: &wire::Placement, shard: u32) -> Option<(NodeId, NodeChannel)> {
        let replicas = placement.shards.iter().find(|known| known.shard == shard)?;
        let voting = replicas
            .replicas
            .iter()
            .filter(|replica| replica.state == u32::from(ReplicaState::Voting.number()))
            .filter_map(|replica| {
                let node = NodeId(replica.node);
                self.nodes.get(node).map(|channel| (node, channel))
            });
        let mut reachable: Vec<(NodeId, NodeChannel)> = voting.collect();
        let silent = self.silent.read();
        let is_silent = |node: &NodeId| {
            silent.get(node).is_some_and(|at| at.elapsed() < SILENT_FOR) || self.detours.through(*node).is_some()
        };
        if reachable.iter().any(|(node, _)| !is_silent(node)) {
            reachable.retain(|(node, _)| !is_silent(node));
        }
        drop(silent);
        let at = self.turn.fetch_add(1, Ordering::Relaxed);
        reachable.get(at.checked_rem(reachable.len())?).cloned()
    }

    /// The voters of a shard that respond, and are reached directly. None if the shard has only one.
    pub(super) fn responsive_voters(&self, placement: &wire::Placement, shard: u32) -> Vec<NodeId> {
        let known = placement.shards.iter().find(|known| known.shard == shard);
        let replicas = known
            .into_iter()
            .filter(|known| known.replicas.len() > 1)
            .flat_map(|known| &known.replicas);
        let voters = replicas.filter(|replica| replica.state == u32::from(ReplicaState::Voting.number()));
        voters
            .map(|replica| NodeId(replica.node))
            .filter(|node| !self.was_silent(*node) && self.detours.through(*node).is_none())
            .collect()
    }

    /// Ends when a node no longer reports its status. One that is only slow keeps its call.
    pub(super) async fn stops_responding(&self, node: NodeId) {
        loop {
            tokio::time::sleep(SUSPICIOUS_AFTER / 2).await;
            let Some(channel) = self.nodes.get(node) else { return };
            if node_status(channel, SUSPICIOUS_AFTER / 2).await.is_none() {
                return;
            }
        }
    }

    /// The node to ask about the meta shard. Without a placement any node may know it.
    pub(super) fn meta_replica(&self, attempt: usize) -> Option<(NodeId, NodeChannel)> {
        let placement = self.placement.load_full();
        let holder = placement
            .as_ref()
            .and_then(|placement| self.replica(placement, ShardId::META.0, attempt));
        holder.or_else(|| {
            let all = self.nodes.all();
            let at = self.turn.fetch_add(1, Ordering::Relaxed);
            all.get(at.checked_rem(all.len())?).cloned()
        })
    }

    /// Ends when a call has not been answered for long and another node leads the shard in a later term: whoever was asked
    /// may be cut off, or stand still, and its answer will never come. A node that was voted out and does not know it says
    /// that it leads, too. Ends also when the node that was asked is found to be reached through another one only.
    pub(super) async fn leads_elsewhere(&self, placement: &wire::Placement, shard: u32, asked: NodeId) -> NodeId {
        let mut pause = SUSPICIOUS_AFTER;
        let way = self.detours.through(asked);
        loop {
            tokio::time::sleep(pause).await;
            self.detours.suspect(asked);
            let known = Arc::clone(self.claimed.write().entry(shard).or_default());
            // Held while it is asked: of many calls that wait for the same node one asks for all.
            let mut known = known.lock().await;
            let leader = match *known {
                Some((at, leader)) if at.elapsed() < look_again_after(leader) => leader,
                _ => {
                    let leader = self.claimed_leader(placement, shard).await;
                    *known = Some((Instant::now(), leader));
                    leader
                }
            };
            drop(known);
            pause = look_again_after(leader);
            if let Some(leader) = leader
                && leader != asked
            {
                return leader;
            }
            let way_now = self.detours.through(asked);
            if way_now.is_some() && way_now != way {
                return asked;
            }
        }
    }

    /// Whoever says that it leads a shard, in the latest term of those that say so.
    async fn claimed_leader(&self, placement: &wire::Placement, shard: u32) -> Option<NodeId> {
        let replicas = placement.shards.iter().find(|known| known.shard == shard);
        let holders = replicas
            .into_iter()
            .flat_map(|known| &known.replicas)
            .map(|replica| NodeId(replica.node))
            .filter_map(|node| self.nodes.get(node).map(|channel| (node, channel)));
        let asked = holders.map(|(node, channel)| async move {
            let status = node_status(channel, SUSPICIOUS_AFTER).await?;
            let mut shards = status.shards.iter();
            let led = shards.find(|known| known.shard == shard && known.is_leader && known.is_led);
            Some(led.map(|led| (led.term, node)))
        });
        let claims = soon_answered(asked).await;
        claims.into_iter().flatten().max().map(|(_, leader)| leader)
    }

    pub(super) fn remember_leader(&self, shard: u32, node: NodeId) {
        if self.leaders.read().get(&shard) != Some(&node) {
            self.leaders.write().insert(shard, node);
        }
    }

    pub(super) fn forget_leader(&self, shard: u32, node: NodeId) {
        let mut leaders = self.leaders.write();
        if leaders.get(&shard) == Some(&node) {
            leaders.remove(&shard);
        }
    }
}

const fn look_again_after(leader: Option<NodeId>) -> Duration {
    match leader {
        Some(_) => SUSPICIOUS_AFTER,
        None => LEADERLESS_AFTER,
    }
}

/// Answers of nodes that are asked side by side: the first, and what comes within a moment after it.
pub(super) async fn soon_answered<T>(asked: impl IntoIterator<Item = impl Future<Output = Option<T>>>) -> Vec<T> {
    let mut asked: FuturesUnordered<_> = asked.into_iter().collect();
    let mut answers = Vec::new();
    while answers.is_empty()
        && let Some(answer) = asked.next().await
    {
        answers.extend(answer);
    }
    let others = async {
        while let Some(answer) = asked.next().await {
            answers.extend(answer);
        }
    };
    // Those that are late are not needed.
    let _ = tokio::time::timeout(OTHERS_HAVE, others).await;
    answers
}

pub(super) async fn node_status(channel: NodeChannel, patience: Duration) -> Option<wire::NodeStatusReply> {
    let mut client = MetaServiceClient::new(channel);
    let request = timed(wire::NodeStatusRequest {}, patience);
    let reply = tokio::time::timeout(patience, client.node_status(request)).await;
    reply.ok().and_then(Result::ok).map(Response::into_inner)
}

/// The shard of a tenant.
pub(super) fn shard_of(placement: &wire::Placement, tenant: &TenantId) -> Result<u32, Fault> {
    let pin = placement.pins.iter().find(|pin| pin.tenant == tenant.as_str());
    pin.map(|pin| pin.shard)
        .or_else(|| placement.slots.get(usize::from(Slot::of(tenant).0)).copied())
        .ok_or_else(|| {
            tracing::error!(version = placement.version, "placement names no shard for a slot");
            Fault::unavailable("the placement of the cluster is incomplete", Duration::from_secs(2))
        })
}

#[cfg(test)]
mod tests {
    use futures::future::{BoxFuture, pending, ready};

    use super::*;

    fn answers(answer: Option<u32>) -> BoxFuture<'static, Option<u32>> {
        Box::pin(ready(answer))
    }

    #[tokio::test]
    async fn a_node_that_stands_still_is_not_waited_for() {
        let still: BoxFuture<'static, Option<u32>> = Box::pin(pending());
        let mut heard = soon_answered([still, answers(Some(2)), answers(None), answers(Some(3))]).await;
        heard.sort_unstable();
        assert_eq!(heard, [2, 3]);
    }

    #[tokio::test]
    async fn who_has_nothing_to_say_ends_no_waiting() {
        let late: BoxFuture<'static, Option<u32>> = Box::pin(async {
            tokio::time::sleep(2 * OTHERS_HAVE).await;
            Some(2)
        });
        assert_eq!(soon_answered([answers(None), late]).await, [2]);
        assert!(soon_answered([answers(None), answers(None)]).await.is_empty());
    }
}
