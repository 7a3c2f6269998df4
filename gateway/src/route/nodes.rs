//! Channels to nodes: those that the configuration names, and those that placements tell of.

use std::collections::BTreeMap;

use parking_lot::RwLock;
use tonic::service::interceptor::InterceptedService;
use tonic::transport::Channel;
use waggle_domain::cluster::meta::{NodeId, NodeState};
use waggle_proto::introduction::Introduction;
use waggle_proto::wire;

use crate::options::Connect;

/// To a node. Every call says for which cluster it is meant.
pub(crate) type NodeChannel = InterceptedService<Channel, Introduction>;

/// A way to a node.
struct NodeRoute {
    /// None: as the configuration names it.
    address: Option<String>,
    channel: Channel,
}

/// See the module.
pub(super) struct Nodes {
    ways: RwLock<BTreeMap<NodeId, NodeRoute>>,
    connect: Connect,
    /// Knows the cluster once a placement has told of it.
    pub(super) introduction: Introduction,
}

impl Nodes {
    pub(super) fn new(seeds: Vec<(NodeId, Channel)>, connect: Connect) -> Self {
        let ways = seeds
            .into_iter()
            .map(|(node, channel)| (node, NodeRoute { address: None, channel }))
            .collect();
        Self {
            ways: RwLock::new(ways),
            connect,
            introduction: Introduction::default(),
        }
    }

    pub(super) fn get(&self, node: NodeId) -> Option<NodeChannel> {
        self.ways.read().get(&node).map(|way| self.introduced(way))
    }

    /// To a node by way of another one.
    pub(super) fn through(&self, other: NodeId, node: NodeId) -> Option<NodeChannel> {
        let ways = self.ways.read();
        let channel = ways.get(&other)?.channel.clone();
        Some(InterceptedService::new(channel, self.introduction.relayed_to(node)))
    }

    pub(super) fn all(&self) -> Vec<(NodeId, NodeChannel)> {
        self.ways
            .read()
            .iter()
            .map(|(node, way)| (*node, self.introduced(way)))
            .collect()
    }

    fn introduced(&self, way: &NodeRoute) -> NodeChannel {
        InterceptedService::new(way.channel.clone(), self.introduction.clone())
    }

    /// The nodes that the configuration names.
    pub(super) fn seeds(&self) -> Vec<u64> {
        let ways = self.ways.read();
        ways.iter()
            .filter(|(_, way)| way.address.is_none())
            .map(|(node, _)| node.0)
            .collect()
    }

    /// For questions that nodes of any cluster answer.
    pub(super) fn all_unintroduced(&self) -> Vec<Channel> {
        self.ways.read().values().map(|way| way.channel.clone()).collect()
    }

    /// Opens ways to nodes that are new or have moved; closes those to nodes that are gone. What the configuration names
    /// keeps its channel, which then tries both addresses.
    pub(super) fn learn(&self, infos: &[wire::NodeInfo]) {
        let mut ways = self.ways.write();
        for info in infos {
            let node = NodeId(info.id);
            if info.state == u32::from(NodeState::Gone.number()) {
                ways.remove(&node);
                continue;
            }
            self.connect.note_advertised(node, &info.address);
            let known = ways.get(&node);
            let fits = known.is_some_and(|way| way.address.as_ref().is_none_or(|address| *address == info.address));
            if fits || info.address.is_empty() {
                continue;
            }
            match self.connect.open(node, &info.address) {
                Ok(channel) => {
                    let address = Some(info.address.clone());
                    ways.insert(node, NodeRoute { address, channel });
                }
                Err(why) => tracing::warn!(%node, why, "no route to a cluster node"),
            }
        }
    }
}
