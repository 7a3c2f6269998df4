//! Finds the cluster of a gateway's configuration, for commands that talk to nodes directly.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use anyhow::{Result, anyhow};
use futures::StreamExt as _;
use futures::stream::FuturesUnordered;
use tokio::time::{Instant, sleep, timeout};
use tonic::transport::Channel;
use waggle_client::failure::{self, Failure};
use waggle_config::GatewayConfig;
use waggle_config::certificates::Role;
use waggle_config::peer_tls::PeerTls;
use waggle_config::runtime::clock::System;
use waggle_domain::cluster::meta::{NodeId, NodeState, Placement};
use waggle_node::Dial;
use waggle_proto::seeds::{may_be_stray, most_told, votes};
use waggle_proto::wire::meta_service_client::MetaServiceClient;
use waggle_proto::wire::{self, GetPlacementRequest};

use super::listed_nodes::ListedNodes;

const ATTEMPT_TIME_MAX: Duration = Duration::from_secs(10);
const SEARCH_TIME_MAX: Duration = Duration::from_secs(30);
const SEARCH_PAUSE: Duration = Duration::from_millis(200);

#[derive(clap::Args, Default)]
pub(crate) struct Expected {
    /// Use only this cluster, as `waggle status` names it [default: that of most of gateway.nodes].
    #[arg(long, value_name = "ID")]
    cluster_id: Option<String>,
}

pub(crate) struct Found {
    pub(super) placement: Placement,
    pub(super) channels: BTreeMap<NodeId, Channel>,
    /// Nodes that have named this cluster.
    pub(super) answered: Vec<NodeId>,
    dial: Arc<dyn Dial>,
}

impl Found {
    pub(super) async fn of_gateway(config: &GatewayConfig, expected: &Expected) -> Result<Self> {
        let tls = PeerTls::load(config.tls().clone(), Role::Gateway, Arc::new(System::new()))?;
        let dial = Arc::new(ListedNodes::new(tls, config.nodes())?);
        Self::among(dial.channels().collect(), dial, expected).await
    }

    pub(super) async fn among(
        channels: BTreeMap<NodeId, Channel>,
        dial: Arc<dyn Dial>,
        expected: &Expected,
    ) -> Result<Self> {
        let (deadline, seeds) = (
            Instant::now() + SEARCH_TIME_MAX,
            Vec::from_iter(channels.keys().map(|node| node.0)),
        );
        loop {
            let Answers {
                nodes,
                mut told,
                others,
                last,
            } = ask_all(&channels, expected).await;
            let Some(chosen) = most_told(&told).cloned() else {
                if Instant::now() < deadline && others < channels.len() {
                    sleep(SEARCH_PAUSE).await;
                    continue;
                }
                let what = format!("reach a node of gateway.nodes: {last}");
                return Err(Failure::new(failure::UNAVAILABLE, what)
                    .next("check `waggle status`")
                    .into());
            };
            let placement = read(chosen.clone())?;
            if expected.cluster_id.is_none() && may_be_stray(&chosen, &seeds) {
                let what = format!(
                    "only cluster {} answers, and most of gateway.nodes are not in it",
                    placement.cluster
                );
                let next = "start the other nodes, or let them join; if this is the right cluster, pass --cluster-id";
                return Err(Failure::new(failure::UNAVAILABLE, what).next(next).into());
            }
            let answers = nodes.into_iter().zip(told.drain(..));
            let answered = answers.filter(|(_, told)| told.cluster_id == chosen.cluster_id);
            let mut found = Self {
                answered: answered.map(|(node, _)| node).collect(),
                placement,
                channels,
                dial,
            };
            found.learn(chosen)?;
            return Ok(found);
        }
    }

    /// Takes the connections of a later search for the same cluster, and keeps its own placement.
    pub(super) fn take_connections(&mut self, later: Self) {
        (self.channels, self.answered, self.dial) = (later.channels, later.answered, later.dial);
    }

    /// Takes a placement of the same cluster. Seeds keep their channels, which also try the advertised address.
    pub(super) fn learn(&mut self, told: wire::Placement) -> Result<()> {
        self.placement = read(told)?;
        for node in self.placement.nodes.iter().filter(|node| node.state != NodeState::Gone) {
            // A node without a usable address is like one that is down.
            if let Ok(channel) = self.dial.channel(node.id, &node.address) {
                self.channels.entry(node.id).or_insert(channel);
            }
        }
        Ok(())
    }
}

fn read(told: wire::Placement) -> Result<Placement> {
    wire::placement_of(told).map_err(|bad| anyhow!("read the placement: {bad}"))
}

struct Answers {
    nodes: Vec<NodeId>,
    /// The placement of each of `nodes`.
    told: Vec<wire::Placement>,
    /// Nodes of another cluster than the expected one.
    others: usize,
    last: String,
}

/// A majority does not wait for the rest.
async fn ask_all(channels: &BTreeMap<NodeId, Channel>, expected: &Expected) -> Answers {
    let ask = async |(node, channel): (&NodeId, &Channel)| {
        let mut meta = MetaServiceClient::new(channel.clone());
        (
            *node,
            timeout(ATTEMPT_TIME_MAX, meta.get_placement(GetPlacementRequest {})).await,
        )
    };
    let mut asked: FuturesUnordered<_> = channels.iter().map(ask).collect();
    let (mut nodes, mut told, mut last) = (Vec::new(), Vec::new(), "it is empty".to_owned());
    let mut others = 0;
    while let Some((node, answer)) = asked.next().await {
        match answer.map(|answer| answer.map(tonic::Response::into_inner)) {
            Ok(Ok(placement)) if expected.allows(&placement) => {
                nodes.push(node);
                told.push(placement);
            }
            Ok(Ok(placement)) => {
                others += 1;
                last = format!(
                    "{node} is in cluster {}, not in that of --cluster-id",
                    hex::encode(placement.cluster_id)
                );
            }
            Ok(Err(status)) => last = format!("{node}: {}", status.message()),
            Err(_) => last = format!("{node} did not respond"),
        }
        if told
            .last()
            .is_some_and(|newest| 2 * votes(&told, newest) > channels.len())
        {
            break;
        }
    }
    Answers {
        nodes,
        told,
        others,
        last,
    }
}

impl Expected {
    fn allows(&self, placement: &wire::Placement) -> bool {
        let id = self
            .cluster_id
            .as_ref()
            .map(|id| id.trim_start_matches("clu_").replace('-', ""));
        id.is_none_or(|id| id.eq_ignore_ascii_case(&hex::encode(&placement.cluster_id)))
    }
}
