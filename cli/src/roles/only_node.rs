//! The node of `waggle dev` and `waggle standalone`, which their gateway reaches in memory.

use std::sync::Arc;

use anyhow::Result;
use tokio_util::sync::CancellationToken;
use tonic::transport::Channel;
use waggle_config::identity;
use waggle_config::limits::RPC_BYTES_MAX;
use waggle_config::runtime::clock::Clock;
use waggle_config::runtime::tasks::Tasks;
use waggle_domain::cluster::meta::NodeInfo;
use waggle_gateway::secret_marks;
use waggle_node::{ClusterOrigin, NoPeers, Node, RunningNode};
use waggle_proto::wire::meta_service_client::MetaServiceClient;
use waggle_runtime::channel;

use super::bootstrap::Bootstrap;
use super::node::Place;
use super::prepare::{self, Claimed, FIRST_NODE, WhenNew};

/// More than one, so that one process runs the same routing as a cluster; each costs about 200 KB resident.
const DATA_SHARDS: u32 = 4;

/// A data directory with all that one process needs.
pub(super) struct Home {
    pub(super) claimed: Claimed,
    pub(super) pepper: String,
    pub(super) cluster_secret: String,
}

impl Home {
    pub(super) fn claim(root: &std::path::Path, clock: &dyn Clock) -> Result<Self> {
        let claimed = prepare::claim(root, WhenNew::Create(FIRST_NODE))?;
        prepare::ensure_secrets(&claimed.dir)?;
        prepare::ensure_certificates(&claimed.dir, claimed.identity.node, clock)?;
        Ok(Self {
            pepper: identity::read_secret(&claimed.dir.pepper())?,
            cluster_secret: identity::read_secret(&claimed.dir.cluster_secret())?,
            claimed,
        })
    }

    pub(super) fn place(&self) -> Place {
        Place {
            address: String::new(),
            zone: String::new(),
            weight: NodeInfo::WEIGHT,
            origin: if self.claimed.is_new {
                ClusterOrigin::New {
                    shard_count: DATA_SHARDS,
                    replication: 1,
                    secret_marks: secret_marks(self.pepper.as_bytes(), self.cluster_secret.as_bytes()),
                }
            } else {
                ClusterOrigin::Known
            },
            dial: Arc::new(NoPeers),
        }
    }

    /// Serves a started node to this process and `until` then to `waggle backup create`.
    pub(super) fn serve(&self, node: Node, until: CancellationToken, tasks: &Tasks) -> (RunningNode, Channel) {
        if let Err(error) = super::local_socket::serve(self.claimed.dir.root(), &node, until, tasks) {
            tracing::warn!("`waggle backup create` cannot reach this server: {error:#}");
        }
        let (channel, incoming) = channel::in_memory();
        (RunningNode::serve_in_memory(node, incoming, tasks), channel)
    }

    pub(super) fn bootstrap<'a>(&'a self, channel: Channel, clock: &'a dyn Clock) -> Bootstrap<'a> {
        Bootstrap {
            meta: MetaServiceClient::new(channel).max_decoding_message_size(RPC_BYTES_MAX),
            pepper: &self.pepper,
            clock,
        }
    }
}
