//! Channels for the holder of a gateway's configuration. A node of `gateway.nodes` is tried where that lists it, because that may
//! be the better address from here, and otherwise where the cluster says that it is now.

use std::collections::BTreeMap;

use anyhow::{Context as _, Result};
use tokio::sync::watch;
use tonic::transport::Channel;
use waggle_config::certificates::{Role, Subject};
use waggle_config::checked::NodeAddress;
use waggle_config::peer_tls::PeerTls;
use waggle_domain::cluster::meta::NodeId;
use waggle_node::{Dial, DialError, TlsDial};

/// The fault tests list proxies, and cut a link by closing one.
const LISTED_ONLY: &str = "WAGGLE_LISTED_ADDRESSES_ONLY";

pub(super) struct ListedNodes {
    /// Each with the address that it advertises.
    listed: BTreeMap<NodeId, (Channel, watch::Sender<String>)>,
    others: TlsDial,
}

impl ListedNodes {
    pub(super) fn new(tls: PeerTls, nodes: &[NodeAddress]) -> Result<Self> {
        let mut listed = BTreeMap::new();
        for NodeAddress { node, address } in nodes {
            let subject = Subject {
                role: Role::Node,
                id: *node,
            };
            let (advertised, fallback) = watch::channel(String::new());
            let channel = tls.channel_with_fallback(subject, address, fallback);
            let channel = channel.with_context(|| format!("understand gateway.nodes: {node}@{address}"))?;
            listed.insert(NodeId(*node), (channel, advertised));
        }
        Ok(Self {
            listed,
            others: TlsDial::new(tls, &[]),
        })
    }

    pub(super) fn channels(&self) -> impl Iterator<Item = (NodeId, Channel)> {
        self.listed.iter().map(|(node, (channel, _))| (*node, channel.clone()))
    }

    pub(super) fn note_advertised(&self, node: NodeId, address: &str) {
        if let Some((_, advertised)) = self
            .listed
            .get(&node)
            .filter(|_| std::env::var_os(LISTED_ONLY).is_none())
        {
            advertised.send_replace(address.to_owned());
        }
    }
}

impl Dial for ListedNodes {
    fn channel(&self, node: NodeId, address: &str) -> Result<Channel, DialError> {
        self.note_advertised(node, address);
        match self.listed.get(&node) {
            Some((channel, _)) => Ok(channel.clone()),
            None => self.others.channel(node, address),
        }
    }
}
