//! Replica selection: picks the node for an attempt, and detects when an attempt in flight is waiting for the wrong node.
//!
//! A call goes to the cached leader, or round-robin over the replicas while no leader is known. The leader cache and the record
//! of unresponsive nodes are only hints: a node that cannot serve a call refuses it, so a stale hint costs time but not
//! correctness.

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

/// Once a call has waited this long, the gateway probes the replicas to check that its node is still the leader.
const PROBE_AFTER: Duration = Duration::from_millis(1_000);
/// The interval between leader probes while no replica claims to be the leader.
const LEADERLESS_PROBE_INTERVAL: Duration = Duration::from_millis(250);
/// How long the remaining nodes get after the first response, so that a stalled node does not delay the result.
const STRAGGLER_TIMEOUT: Duration = Duration::from_millis(250);
/// How long a node that failed to respond is avoided for requests that other nodes can serve.
const UNRESPONSIVE_FOR: Duration = Duration::from_secs(10);

/// The time of a shard's last leader probe, and the leader that it found, if any.
pub(super) type LeaderProbe = tokio::sync::Mutex<Option<(Instant, Option<NodeId>)>>;

impl Cluster {
    /// Picks the cached leader, or else rotates through the shard's replicas by attempt number.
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

    /// Whether the node failed to respond within the last [`UNRESPONSIVE_FOR`].
    pub(super) fn was_unresponsive(&self, node: NodeId) -> bool {
        let unresponsive = self.unresponsive.read();
        unresponsive
            .get(&node)
            .is_some_and(|at| at.elapsed() < UNRESPONSIVE_FOR)
    }

    /// Picks a voter round-robin for a bounded-staleness read. Unresponsive and relayed nodes are used only if there is no
    /// other.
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

    /// The shard's voters that are responsive and directly reachable. Empty if the shard has a single replica.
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

    /// Completes when the node fails a status probe. A node that is only slow still passes the probes, so its call continues.
    pub(super) async fn stops_responding(&self, node: NodeId) {
        loop {
            tokio::time::sleep(PROBE_AFTER / 2).await;
            let Some(channel) = self.nodes.get(node) else { return };
            if node_status(channel, PROBE_AFTER / 2).await.is_none() {
                return;
            }
        }
    }

    /// Picks a replica of the meta shard. Without a placement, any node may host one, so all nodes are tried round-robin.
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

    /// Completes when an overdue attempt at `target` should be abandoned, and returns the node to try next.
    ///
    /// That is the case when a probe finds another leader: `target` may be partitioned or stalled, and never respond. It is
    /// also the case when `target` gets a new relay, and then `target` itself is returned.
    pub(super) async fn wait_for_reroute(&self, placement: &wire::Placement, shard: u32, target: NodeId) -> NodeId {
        let mut pause = PROBE_AFTER;
        let initial_relay = self.relays.relay_for(target);
        loop {
            tokio::time::sleep(pause).await;
            self.relays.suspect(target);
            let cached = Arc::clone(self.leader_probes.write().entry(shard).or_default());
            // The lock is held during the probe, so that all calls waiting on this shard share one probe.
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

    /// Asks the shard's replicas which of them is the leader. The claim with the highest term wins, because a deposed leader
    /// may not know yet that it was replaced.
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

/// Runs `requests` concurrently, and returns the first response and those that arrive within [`STRAGGLER_TIMEOUT`] after it. A
/// request that yields `None` does not count as a response.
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
    // Later responses are not needed, so the timeout is not an error.
    let _ = tokio::time::timeout(STRAGGLER_TIMEOUT, stragglers).await;
    responses
}

pub(super) async fn node_status(channel: NodeChannel, timeout: Duration) -> Option<wire::NodeStatusReply> {
    let mut client = MetaServiceClient::new(channel);
    let request = timed(wire::NodeStatusRequest {}, timeout);
    let reply = tokio::time::timeout(timeout, client.node_status(request)).await;
    reply.ok().and_then(Result::ok).map(Response::into_inner)
}

/// The shard that the tenant is pinned to, or else the shard of the tenant's slot.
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
