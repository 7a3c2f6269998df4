//! Making a cluster: its first node starts without a listener, writes the first entry and the first operator's key, and
//! ends. From then on it starts like any other node.

use std::path::PathBuf;
use std::sync::Arc;

use anyhow::{Context as _, Result, bail};
use waggle_client::failure::{self, Failure};
use waggle_config::certificates::Subject;
use waggle_config::limits::DRAIN_TIME_MAX;
use waggle_config::runtime::clock::Clock;
use waggle_config::{NodeConfig, identity};
use waggle_domain::cluster::meta::{ClusterId, NodeId, ShardId};
use waggle_gateway::secret_marks;
use waggle_node::{ClusterOrigin, NoPeers, Node};
use waggle_runtime::logging;

use super::dev;
use super::node::{self, Place};
use super::prepare::{self, WhenNew};

/// What is there now.
pub(crate) struct Made {
    pub(crate) cluster: ClusterId,
    pub(crate) node: NodeId,
    /// As the cluster has them: a run that was interrupted may have made it with others than this one was told.
    pub(crate) shards: usize,
    pub(crate) replication: u32,
    pub(crate) operator_key: PathBuf,
    pub(crate) pepper: PathBuf,
    pub(crate) cluster_secret: PathBuf,
}

/// May be repeated after it was interrupted, and is refused once it is done.
pub(crate) fn run(
    config: &NodeConfig,
    subject: Subject,
    shard_count: u32,
    replication: u32,
    clock: Arc<dyn Clock>,
) -> Result<Made> {
    dev::keep_files_private();
    logging::start("warn", config.log().format())?;
    let claimed = prepare::claim(config.data_dir(), WhenNew::Create(NodeId(subject.id)))?;
    if !claimed.is_new {
        return Err(Failure::new(
            failure::CONFLICT,
            format!(
                "{} already belongs to cluster {}",
                claimed.dir.root().display(),
                claimed.identity.cluster
            ),
        )
        .next("start it with `waggle node`, or specify an empty directory")
        .into());
    }
    if claimed.identity.node.0 != subject.id {
        bail!(
            "{} was initialised for {}, but the certificate is for node {}",
            claimed.dir.root().display(),
            claimed.identity.node,
            subject.id
        );
    }
    prepare::ensure_secrets(&claimed.dir)?;
    let pepper = identity::read_secret(&claimed.dir.pepper())?;
    let cluster_secret = identity::read_secret(&claimed.dir.cluster_secret())?;
    let place = Place {
        address: config.advertise().to_owned(),
        zone: config.zone().to_owned(),
        weight: config.weight(),
        origin: ClusterOrigin::New {
            shard_count,
            replication,
            secret_marks: secret_marks(pepper.as_bytes(), cluster_secret.as_bytes()),
        },
        dial: Arc::new(NoPeers),
    };
    let options = node::options(
        &claimed,
        node::store(config, false),
        place,
        config.raft(),
        config.recall(),
    )?;
    let placement = dev::runtime()?.block_on(async {
        let node = Node::start(options, Arc::clone(&clock))
            .await
            .context("start the node")?;
        node::init(&claimed, &node, &*clock).await?;
        let placement = node.placement();
        match node.shutdown(DRAIN_TIME_MAX).await {
            Ok(()) => Ok(placement),
            Err(held) => bail!("stop the node: {held}"),
        }
    })?;
    claimed.mark_started()?;
    Ok(Made {
        cluster: claimed.identity.cluster,
        node: claimed.identity.node,
        shards: placement
            .shards
            .iter()
            .filter(|shard| shard.shard != ShardId::META)
            .count(),
        replication: placement.replication,
        operator_key: claimed.dir.operator_key(),
        pepper: claimed.dir.pepper(),
        cluster_secret: claimed.dir.cluster_secret(),
    })
}

pub(crate) fn replication(text: &str) -> Result<u32, String> {
    match text.parse() {
        Ok(number @ (1 | 3 | 5)) => Ok(number),
        _ => Err("must be 1, 3 or 5".to_owned()),
    }
}
