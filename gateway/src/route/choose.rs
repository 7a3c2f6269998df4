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
const PROBE_AFTER: Duration = Duration::from_millis(1_000);
/// How soon the replicas are asked again while none of them says that it leads.
const LEADERLESS_PROBE_INTERVAL: Duration = Duration::from_millis(250);
/// What the others have left once one node has answered: whoever stands still is not waited for.
const STRAGGLER_TIMEOUT: Duration = Duration::from_millis(250);
/// For so long a node that left a question unanswered gets none that others can answer.
const UNRESPONSIVE_FOR: Duration = Duration::from_secs(10);

/// The leader that was found last, and when.
pub(super) type LeaderProbe = tokio::sync::Mutex<Option<(Instant, Option<NodeId>)>>;

impl Cluster {
    /// The replica to ask: the leader if we know it, else the voters in turn.
    pub(super) fn replica(
        &self,
        placement: &wire::Placement,
        shard: u32,
        attempt: usize,
    ) -> Option<(NodeId, NodeChannel)> {
        if let Some(leader) = self.leaders.read().get(&shard).copied()
            && let Some(channel) = self.channel_to(leader)
        {
            return Some((leader, channel));
        }
        let replicas = placement.shards.iter().find(|known| known.shard == shard)?;
        let reachable: Vec<(NodeId, NodeChannel)> = replicas
            .replicas
            .iter()
            .filter_map(|replica| {
                let node = NodeId(replica.node);
                self.channel_to(node).map(|channel| (node, channel))
            })
            .collect();
        reachable.get(attempt.checked_rem(reachable.len())?).cloned()
    }

    /// Whether a node has left a question unanswered in the last moments.
    pub(super) fn was_unresponsive(&self, node: NodeId) -> bool {
        let unresponsive = self.unresponsive.read();
        unresponsive
            .get(&node)
            .is_some_and(|at| at.elapsed() < UNRESPONSIVE_FOR)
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
        let unresponsive = self.unresponsive.read();
        let is_avoided = |node: &NodeId| {
            unresponsive.get(node).is_some_and(|at| at.elapsed() < UNRESPONSIVE_FOR)
                || self.relays.relay_for(*node).is_some()
        };
        if reachable.iter().any(|(node, _)| !is_avoided(node)) {
            reachable.retain(|(node, _)| !is_avoided(node));
        }
        drop(unresponsive);
        let at = self.round_robin.fetch_add(1, Ordering::Relaxed);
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
            .filter(|node| !self.was_unresponsive(*node) && self.relays.relay_for(*node).is_none())
            .collect()
    }

    /// Ends when a node no longer reports its status. One that is only slow keeps its call.
    pub(super) async fn stops_responding(&self, node: NodeId) {
        loop {
            tokio::time::sleep(PROBE_AFTER / 2).await;
            let Some(channel) = self.nodes.get(node) else { return };
            if node_status(channel, PROBE_AFTER / 2).await.is_none() {
                return;
            }
        }
    }

    /// The node to ask about the meta shard. Without a placement any node may know it.
    pub(super) fn meta_replica(&self, attempt: usize) -> Option<(NodeId, NodeChannel)> {
        let placement = self.placement.load_full();
        let replica = placement
            .as_ref()
            .and_then(|placement| self.replica(placement, ShardId::META.0, attempt));
        replica.or_else(|| {
            let all = self.nodes.all();
            let at = self.round_robin.fetch_add(1, Ordering::Relaxed);
            all.get(at.checked_rem(all.len())?).cloned()
        })
    }

    /// Ends when a call has not been answered for long and another node leads the shard in a later term: whoever was asked
    /// may be cut off, or stand still, and its answer will never come. A node that was voted out and does not know it says
    /// that it leads, too. Ends also when the node that was asked is found to be reached through another one only.
    pub(super) async fn wait_for_reroute(&self, placement: &wire::Placement, shard: u32, target: NodeId) -> NodeId {
        let mut pause = PROBE_AFTER;
        let initial_relay = self.relays.relay_for(target);
        loop {
            tokio::time::sleep(pause).await;
            self.relays.suspect(target);
            let cached = Arc::clone(self.leader_probes.write().entry(shard).or_default());
            // Held while it is asked: of many calls that wait for the same node one asks for all.
            let mut cached = cached.lock().await;
            let leader = match *cached {
                Some((at, leader)) if at.elapsed() < probe_interval(leader) => leader,
                _ => {
                    let leader = self.probe_leader(placement, shard).await;
                    *cached = Some((Instant::now(), leader));
                    leader
                }
            };
            drop(cached);
            pause = probe_interval(leader);
            if let Some(leader) = leader
                && leader != target
            {
                return leader;
            }
            let current_relay = self.relays.relay_for(target);
            if current_relay.is_some() && current_relay != initial_relay {
                return target;
            }
        }
    }

    /// Whoever says that it leads a shard, in the latest term of those that say so.
    async fn probe_leader(&self, placement: &wire::Placement, shard: u32) -> Option<NodeId> {
        let replicas = placement.shards.iter().find(|known| known.shard == shard);
        let channels = replicas
            .into_iter()
            .flat_map(|known| &known.replicas)
            .map(|replica| NodeId(replica.node))
            .filter_map(|node| self.nodes.get(node).map(|channel| (node, channel)));
        let requests = channels.map(|(node, channel)| async move {
            let status = node_status(channel, PROBE_AFTER).await?;
            let mut shards = status.shards.iter();
            let led = shards.find(|known| known.shard == shard && known.is_leader && known.is_led);
            Some(led.map(|led| (led.term, node)))
        });
        let claims = gather_responses(requests).await;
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

const fn probe_interval(leader: Option<NodeId>) -> Duration {
    match leader {
        Some(_) => PROBE_AFTER,
        None => LEADERLESS_PROBE_INTERVAL,
    }
}

/// Answers of nodes that are asked side by side: the first, and what comes within a moment after it.
pub(super) async fn gather_responses<T>(requests: impl IntoIterator<Item = impl Future<Output = Option<T>>>) -> Vec<T> {
    let mut requests: FuturesUnordered<_> = requests.into_iter().collect();
    let mut responses = Vec::new();
    while responses.is_empty()
        && let Some(response) = requests.next().await
    {
        responses.extend(response);
    }
    let stragglers = async {
        while let Some(response) = requests.next().await {
            responses.extend(response);
        }
    };
    // Those that are late are not needed.
    let _ = tokio::time::timeout(STRAGGLER_TIMEOUT, stragglers).await;
    responses
}

pub(super) async fn node_status(channel: NodeChannel, timeout: Duration) -> Option<wire::NodeStatusReply> {
    let mut client = MetaServiceClient::new(channel);
    let request = timed(wire::NodeStatusRequest {}, timeout);
    let reply = tokio::time::timeout(timeout, client.node_status(request)).await;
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

    fn responds(response: Option<u32>) -> BoxFuture<'static, Option<u32>> {
        Box::pin(ready(response))
    }

    #[tokio::test]
    async fn a_stalled_node_is_not_waited_for() {
        let stalled: BoxFuture<'static, Option<u32>> = Box::pin(pending());
        let mut responses = gather_responses([stalled, responds(Some(2)), responds(None), responds(Some(3))]).await;
        responses.sort_unstable();
        assert_eq!(responses, [2, 3]);
    }

    #[tokio::test]
    async fn a_failed_request_does_not_start_the_straggler_timeout() {
        let late: BoxFuture<'static, Option<u32>> = Box::pin(async {
            tokio::time::sleep(2 * STRAGGLER_TIMEOUT).await;
            Some(2)
        });
        assert_eq!(gather_responses([responds(None), late]).await, [2]);
        assert!(gather_responses([responds(None), responds(None)]).await.is_empty());
    }
}
