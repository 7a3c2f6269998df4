//! Relays calls around a partial network partition, in which the gateway cannot reach a leader that other nodes still follow.
//!
//! A node that fails to respond becomes a suspect, which a background task probes. A suspect gets a relay only after
//! [`RELAY_AFTER`], and only if another node still follows it. That follower forwards its calls until the direct route works
//! again or the relay fails.

use std::collections::HashMap;
use std::time::Duration;

use futures::StreamExt as _;
use futures::stream::FuturesUnordered;
use parking_lot::RwLock;
use tokio::time::Instant;
use tokio_util::sync::CancellationToken;
use waggle_domain::cluster::meta::NodeId;
use waggle_proto::wire;

use super::choose::node_status;
use super::{Cluster, NodeChannel};

/// If a node has been unreachable for this long and another node still follows it, the fault is in the route. Had the node
/// failed, its followers would have elected a new leader within this time.
const RELAY_AFTER: Duration = Duration::from_millis(2_500);
/// The interval between probes of the suspects.
const PROBE_INTERVAL: Duration = Duration::from_millis(500);
/// Timeout for a node to report its status.
const PROBE_TIMEOUT: Duration = Duration::from_millis(500);

/// A node that failed to respond on its direct route.
struct Suspect {
    since: Instant,
    /// The node that forwards calls to it.
    relay: Option<NodeId>,
}

/// The suspects and their relays.
#[derive(Default)]
pub(super) struct RelayRoutes(RwLock<HashMap<NodeId, Suspect>>);

impl RelayRoutes {
    /// The node that relays calls to `node`, if it has a relay.
    pub(super) fn relay_for(&self, node: NodeId) -> Option<NodeId> {
        self.0.read().get(&node).and_then(|suspect| suspect.relay)
    }

    /// Starts probing a node that is unreachable or whose response is overdue. An existing suspect keeps its start time.
    pub(super) fn suspect(&self, node: NodeId) {
        let since = Instant::now();
        let mut suspects = self.0.write();
        suspects.entry(node).or_insert(Suspect { since, relay: None });
    }

    /// Records that `node` was not reached through `relay`, or directly if that is `None`. Its relay is dropped only if that is
    /// the route that failed.
    pub(super) fn record_failure(&self, node: NodeId, relay: Option<NodeId>) {
        self.suspect(node);
        if let Some(suspect) = self.0.write().get_mut(&node)
            && relay.is_some()
            && suspect.relay == relay
        {
            suspect.relay = None;
        }
    }

    /// Records a response on either route. A relayed node stays a suspect, because the response does not show that the direct
    /// route works.
    pub(super) fn record_response(&self, node: NodeId) {
        // Every call passes through here and there is rarely a suspect, so check under the read lock first.
        if self.0.read().get(&node).is_some_and(|suspect| suspect.relay.is_none()) {
            self.0.write().remove(&node);
        }
    }

    fn record_direct_response(&self, node: NodeId) {
        let suspect = self.0.write().remove(&node);
        if suspect.is_some_and(|suspect| suspect.relay.is_some()) {
            tracing::info!(%node, "a node is directly reachable again");
        }
    }

    /// Makes `follower` the relay for `node`, if `node` has none and has been a suspect for [`RELAY_AFTER`].
    fn offer_relay(&self, node: NodeId, follower: NodeId) {
        if let Some(suspect) = self.0.write().get_mut(&node)
            && suspect.relay.is_none()
            && suspect.since.elapsed() >= RELAY_AFTER
        {
            suspect.relay = Some(follower);
            tracing::warn!(%node, through = %follower, "a node is not directly reachable; relaying calls through another node");
        }
    }

    fn all(&self) -> Vec<NodeId> {
        self.0.read().keys().copied().collect()
    }
}

impl Cluster {
    /// A channel to the node, through its relay if it has one.
    pub(super) fn channel_to(&self, node: NodeId) -> Option<NodeChannel> {
        match self.relays.relay_for(node) {
            Some(relay) => self.nodes.through(relay, node),
            None => self.nodes.get(node),
        }
    }

    /// The node that relays calls to `node`, if it has a relay.
    pub(crate) fn relay_for(&self, node: NodeId) -> Option<NodeId> {
        self.relays.relay_for(node)
    }

    /// Probes the suspects and updates their relays until `shutdown`.
    pub(crate) async fn watch_relays(&self, shutdown: &CancellationToken) {
        loop {
            tokio::select! {
                () = shutdown.cancelled() => return,
                () = tokio::time::sleep(PROBE_INTERVAL) => {}
            }
            let probes = self.relays.all().into_iter().map(|node| self.probe_suspect(node));
            futures::future::join_all(probes).await;
        }
    }

    async fn probe_suspect(&self, node: NodeId) {
        let relay = self.relays.relay_for(node);
        let relayed_channel = relay.and_then(|relay| self.nodes.through(relay, node));
        let (responds_directly, responds_via_relay, follower) = tokio::join!(
            responds(self.nodes.get(node)),
            responds(relayed_channel),
            self.find_follower(node)
        );
        if responds_directly || self.nodes.get(node).is_none() {
            self.relays.record_direct_response(node);
            return;
        }
        if !responds_via_relay {
            self.relays.record_failure(node, relay);
        }
        if let Some(follower) = follower {
            self.relays.offer_relay(node, follower);
        }
    }

    /// Finds a node that follows `leader` in some shard and has had recent contact with it.
    async fn find_follower(&self, leader: NodeId) -> Option<NodeId> {
        let others = self.nodes.all().into_iter().filter(|(node, _)| *node != leader);
        let mut requests: FuturesUnordered<_> = others
            .map(|(node, channel)| async move { Some((node, node_status(channel, PROBE_TIMEOUT).await?)) })
            .collect();
        let follows = |shard: &wire::ShardStatus| shard.is_led && !shard.is_leader && shard.leader_node == leader.0;
        while let Some(response) = requests.next().await {
            if let Some((node, status)) = response
                && status.shards.iter().any(follows)
            {
                return Some(node);
            }
        }
        None
    }
}

async fn responds(channel: Option<NodeChannel>) -> bool {
    match channel {
        Some(channel) => node_status(channel, PROBE_TIMEOUT).await.is_some(),
        None => false,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const FAR: NodeId = NodeId(1);
    const NEAR: NodeId = NodeId(2);

    #[test]
    fn only_a_leader_that_stays_unresponsive_is_relayed() {
        let relays = RelayRoutes::default();
        relays.offer_relay(FAR, NEAR);
        assert_eq!(relays.relay_for(FAR), None, "it answers");
        relays.suspect(FAR);
        relays.offer_relay(FAR, NEAR);
        assert_eq!(relays.relay_for(FAR), None, "there may be an election");
        for suspect in relays.0.write().values_mut() {
            suspect.since = Instant::now()
                .checked_sub(RELAY_AFTER)
                .expect("a machine that runs for seconds");
        }
        relays.offer_relay(FAR, NEAR);
        assert_eq!(relays.relay_for(FAR), Some(NEAR));
        relays.record_response(FAR);
        assert_eq!(relays.relay_for(FAR), Some(NEAR), "it has answered on this way");
        relays.record_failure(FAR, None);
        assert_eq!(relays.relay_for(FAR), Some(NEAR), "a call that went directly before");
        relays.record_failure(FAR, Some(NEAR));
        assert_eq!(relays.relay_for(FAR), None, "this way does not work either");
        relays.offer_relay(FAR, NodeId(3));
        assert_eq!(relays.relay_for(FAR), Some(NodeId(3)));
        relays.record_direct_response(FAR);
        assert_eq!(relays.relay_for(FAR), None);
    }
}
