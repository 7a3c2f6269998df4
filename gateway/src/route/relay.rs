//! Nodes that cannot be reached from here although others reach them. What is meant for such a node goes through another one,
//! until the direct way works again.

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

/// A node that has not answered here for so long and still leads, as another one says, is well: if it were not, the others would
/// have elected somebody by now.
const RELAY_AFTER: Duration = Duration::from_millis(2_500);
/// How often nodes that did not answer are looked at.
const PROBE_INTERVAL: Duration = Duration::from_millis(500);
/// How long a node may take to say how it stands.
const PROBE_TIMEOUT: Duration = Duration::from_millis(500);

/// What is known of a node that did not answer.
struct Suspect {
    since: Instant,
    /// Who passes calls on to it.
    relay: Option<NodeId>,
}

/// Nodes that did not answer when they were asked last.
#[derive(Default)]
pub(super) struct RelayRoutes(RwLock<HashMap<NodeId, Suspect>>);

impl RelayRoutes {
    /// The node through which another one is asked, if that is necessary.
    pub(super) fn relay_for(&self, node: NodeId) -> Option<NodeId> {
        self.0.read().get(&node).and_then(|suspect| suspect.relay)
    }

    /// A node has not answered yet, or was not reached: it is looked at from now on.
    pub(super) fn suspect(&self, node: NodeId) {
        let since = Instant::now();
        let mut suspects = self.0.write();
        suspects.entry(node).or_insert(Suspect { since, relay: None });
    }

    /// A node was not reached on this detour, or on its direct way.
    pub(super) fn record_failure(&self, node: NodeId, relay: Option<NodeId>) {
        self.suspect(node);
        if let Some(suspect) = self.0.write().get_mut(&node)
            && relay.is_some()
            && suspect.relay == relay
        {
            suspect.relay = None;
        }
    }

    /// A node has answered, on whichever way it was asked.
    pub(super) fn record_response(&self, node: NodeId) {
        // Nearly always there are none, and every call comes by here.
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

    /// A node does not answer here, and another one hears it lead.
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
    /// The way to a node, which may lead through another one.
    pub(super) fn channel_to(&self, node: NodeId) -> Option<NodeChannel> {
        match self.relays.relay_for(node) {
            Some(relay) => self.nodes.through(relay, node),
            None => self.nodes.get(node),
        }
    }

    /// The node through which another one is asked, if that is necessary.
    pub(crate) fn relay_for(&self, node: NodeId) -> Option<NodeId> {
        self.relays.relay_for(node)
    }

    /// Looks at nodes that did not answer, and for ways to them. Until `shutdown`.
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

    /// Another node that follows this one in some shard.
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
