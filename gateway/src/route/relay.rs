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
const CUT_OFF_AFTER: Duration = Duration::from_millis(2_500);
/// How often nodes that did not answer are looked at.
const LOOK_EVERY: Duration = Duration::from_millis(500);
/// How long a node may take to say how it stands.
const PATIENCE: Duration = Duration::from_millis(500);

/// What is known of a node that did not answer.
struct Silence {
    since: Instant,
    /// Who passes calls on to it.
    through: Option<NodeId>,
}

/// Nodes that did not answer when they were asked last.
#[derive(Default)]
pub(super) struct RelayRoutes(RwLock<HashMap<NodeId, Silence>>);

impl RelayRoutes {
    /// The node through which another one is asked, if that is necessary.
    pub(super) fn through(&self, node: NodeId) -> Option<NodeId> {
        self.0.read().get(&node).and_then(|silence| silence.through)
    }

    /// A node has not answered yet, or was not reached: it is looked at from now on.
    pub(super) fn suspect(&self, node: NodeId) {
        let since = Instant::now();
        let mut silent = self.0.write();
        silent.entry(node).or_insert(Silence { since, through: None });
    }

    /// A node was not reached on this detour, or on its direct way.
    pub(super) fn missed(&self, node: NodeId, through: Option<NodeId>) {
        self.suspect(node);
        if let Some(silence) = self.0.write().get_mut(&node)
            && through.is_some()
            && silence.through == through
        {
            silence.through = None;
        }
    }

    /// A node has answered, on whichever way it was asked.
    pub(super) fn answered(&self, node: NodeId) {
        // Nearly always there are none, and every call comes by here.
        if self
            .0
            .read()
            .get(&node)
            .is_some_and(|silence| silence.through.is_none())
        {
            self.0.write().remove(&node);
        }
    }

    fn answers_directly(&self, node: NodeId) {
        let silence = self.0.write().remove(&node);
        if silence.is_some_and(|silence| silence.through.is_some()) {
            tracing::info!(%node, "a node is directly reachable again");
        }
    }

    /// A node does not answer here, and another one hears it lead.
    fn is_heard(&self, node: NodeId, by: NodeId) {
        if let Some(silence) = self.0.write().get_mut(&node)
            && silence.through.is_none()
            && silence.since.elapsed() >= CUT_OFF_AFTER
        {
            silence.through = Some(by);
            tracing::warn!(%node, through = %by, "a node is not directly reachable; relaying calls through another node");
        }
    }

    fn all(&self) -> Vec<NodeId> {
        self.0.read().keys().copied().collect()
    }
}

impl Cluster {
    /// The way to a node, which may lead through another one.
    pub(super) fn way_to(&self, node: NodeId) -> Option<NodeChannel> {
        match self.detours.through(node) {
            Some(through) => self.nodes.through(through, node),
            None => self.nodes.get(node),
        }
    }

    /// The node through which another one is asked, if that is necessary.
    pub(crate) fn detour(&self, node: NodeId) -> Option<NodeId> {
        self.detours.through(node)
    }

    /// Looks at nodes that did not answer, and for ways to them. Until `shutdown`.
    pub(crate) async fn watch_detours(&self, shutdown: &CancellationToken) {
        loop {
            tokio::select! {
                () = shutdown.cancelled() => return,
                () = tokio::time::sleep(LOOK_EVERY) => {}
            }
            let looks = self.detours.all().into_iter().map(|node| self.look_at(node));
            futures::future::join_all(looks).await;
        }
    }

    async fn look_at(&self, node: NodeId) {
        let through = self.detours.through(node);
        let detour = through.and_then(|through| self.nodes.through(through, node));
        let (directly, on_detour, heard_by) =
            tokio::join!(answers(self.nodes.get(node)), answers(detour), self.hears(node));
        if directly || self.nodes.get(node).is_none() {
            self.detours.answers_directly(node);
            return;
        }
        if !on_detour {
            self.detours.missed(node, through);
        }
        if let Some(by) = heard_by {
            self.detours.is_heard(node, by);
        }
    }

    /// Another node that follows this one in some shard.
    async fn hears(&self, leader: NodeId) -> Option<NodeId> {
        let others = self.nodes.all().into_iter().filter(|(node, _)| *node != leader);
        let mut asked: FuturesUnordered<_> = others
            .map(|(node, channel)| async move { Some((node, node_status(channel, PATIENCE).await?)) })
            .collect();
        let follows = |shard: &wire::ShardStatus| shard.is_led && !shard.is_leader && shard.leader_node == leader.0;
        while let Some(answer) = asked.next().await {
            if let Some((node, status)) = answer
                && status.shards.iter().any(follows)
            {
                return Some(node);
            }
        }
        None
    }
}

async fn answers(channel: Option<NodeChannel>) -> bool {
    match channel {
        Some(channel) => node_status(channel, PATIENCE).await.is_some(),
        None => false,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const FAR: NodeId = NodeId(1);
    const NEAR: NodeId = NodeId(2);

    #[test]
    fn only_a_leader_that_was_silent_for_long_is_asked_through_another_node() {
        let detours = RelayRoutes::default();
        detours.is_heard(FAR, NEAR);
        assert_eq!(detours.through(FAR), None, "it answers");
        detours.suspect(FAR);
        detours.is_heard(FAR, NEAR);
        assert_eq!(detours.through(FAR), None, "there may be an election");
        for silence in detours.0.write().values_mut() {
            silence.since = Instant::now()
                .checked_sub(CUT_OFF_AFTER)
                .expect("a machine that runs for seconds");
        }
        detours.is_heard(FAR, NEAR);
        assert_eq!(detours.through(FAR), Some(NEAR));
        detours.answered(FAR);
        assert_eq!(detours.through(FAR), Some(NEAR), "it has answered on this way");
        detours.missed(FAR, None);
        assert_eq!(detours.through(FAR), Some(NEAR), "a call that went directly before");
        detours.missed(FAR, Some(NEAR));
        assert_eq!(detours.through(FAR), None, "this way does not work either");
        detours.is_heard(FAR, NodeId(3));
        assert_eq!(detours.through(FAR), Some(NodeId(3)));
        detours.answers_directly(FAR);
        assert_eq!(detours.through(FAR), None);
    }
}
