//! Like `waggle cluster init`, but the new cluster starts with the rows of an earlier one. Restore and recovery share it.

use std::path::PathBuf;
use std::sync::Arc;

use anyhow::{Context as _, Result, anyhow, bail};
use serde_json::json;
use waggle_config::certificates::Role;
use waggle_config::checked;
use waggle_config::identity::{self, Access};
use waggle_config::limits::DRAIN_TIME_MAX;
use waggle_config::peer_tls::PeerTls;
use waggle_config::runtime::clock::{Clock, System};
use waggle_gateway::secret_marks;
use waggle_memory::meta::NodeId;
use waggle_node::{ClusterOrigin, NoPeers, Node, Rebuild, Shape, Start};

use super::node::{self, Place};
use super::prepare::{self, WhenNew};
use super::{dev, logging};
use crate::commands;
use crate::failure::{self, Failure};
use crate::output::OutputArgs;

#[derive(clap::Args)]
pub(crate) struct NewCluster {
    /// The configuration file of the new cluster's first node. Its data directory must be empty.
    #[arg(long, value_name = "FILE")]
    config: PathBuf,
    /// The old cluster's pepper, which its API keys need.
    #[arg(long, value_name = "FILE", required_unless_present = "new_secrets")]
    pepper_file: Option<PathBuf>,
    /// The old cluster's secret.
    #[arg(long, value_name = "FILE", required_unless_present = "new_secrets")]
    cluster_secret_file: Option<PathBuf>,
    /// Generate both secrets because the old ones are lost. No old API key will work.
    #[arg(long, conflicts_with_all = ["pepper_file", "cluster_secret_file"])]
    new_secrets: bool,
    /// Data shards [default: as before].
    #[arg(long, value_name = "NUMBER", value_parser = clap::value_parser!(u32).range(1..=1024))]
    shards: Option<u32>,
    /// Replicas of each shard: 1, 3 or 5 [default: as before].
    #[arg(long, value_name = "NUMBER", value_parser = commands::cluster::replication)]
    replication: Option<u32>,
}

impl NewCluster {
    /// The pepper and the cluster secret, checked against those of the old cluster.
    fn secrets(&self, old_marks: &[u8]) -> Result<[String; 2]> {
        let files = self.pepper_file.as_ref().zip(self.cluster_secret_file.as_ref());
        let Some((pepper, secret)) = files.filter(|_| !self.new_secrets) else {
            let mut bytes = [0; 64];
            prepare::random(&mut bytes)?;
            return Ok([prepare::hex(&bytes[..32]), prepare::hex(&bytes[32..])]);
        };
        let secrets = [identity::read_secret(pepper)?, identity::read_secret(secret)?];
        if !old_marks.is_empty() && secret_marks(secrets[0].as_bytes(), secrets[1].as_bytes()) != old_marks {
            let what = format!(
                "{} and {} are not the secrets of the old cluster",
                pepper.display(),
                secret.display()
            );
            return Err(Failure::new(failure::CONFIGURATION, what)
                .next("name the files that its gateways used, or pass --new-secrets and issue new API keys")
                .into());
        }
        Ok(secrets)
    }

    /// Creates the cluster and prints the result. `old` describes the source, and `fill` supplies its rows.
    pub(crate) fn build(
        &self,
        old: Shape,
        output: OutputArgs,
        fill: impl FnOnce(&mut Rebuild) -> Result<()>,
    ) -> Result<()> {
        let config = checked::node(&commands::config::load(&self.config))?;
        let clock: Arc<dyn Clock> = Arc::new(System::new());
        let tls = PeerTls::load(config.tls().clone(), Role::Node, Arc::clone(&clock))?;
        let [pepper, secret] = self.secrets(&old.secret_marks)?;
        dev::keep_files_private();
        logging::start("warn", config.log().format())?;
        let runtime = dev::runtime()?;
        let id = NodeId(tls.subject().id);
        let claimed = prepare::claim(config.data_dir(), WhenNew::Create(id))?;
        let dir = &claimed.dir;
        if !claimed.is_new || dir.store().exists() {
            let what = format!("{} already holds a node's data", dir.root().display());
            return Err(Failure::new(failure::CONFLICT, what)
                .next("move it away, or set node.data_dir to an empty directory")
                .into());
        }
        if claimed.identity.node != id {
            bail!(
                "{} was created for {}, but the certificate is for {id}",
                dir.root().display(),
                claimed.identity.node
            );
        }
        let place = Place {
            address: config.advertise().to_owned(),
            zone: config.zone().to_owned(),
            weight: config.weight(),
            origin: ClusterOrigin::Known,
            dial: Arc::new(NoPeers),
        };
        let store = node::store(&config, false);
        let mut options = node::options(&claimed, store, place, config.raft(), config.recall())?;
        let shards = self.shards.unwrap_or(old.shards);
        let replication = self.replication.unwrap_or(old.replication);
        let shape = Shape {
            shards,
            replication,
            secret_marks: secret_marks(pepper.as_bytes(), secret.as_bytes()),
            ..old
        };
        let mut rebuild = Rebuild::create(&options, shape, clock.wall())?;
        fill(&mut rebuild)?;
        for (path, text) in [(dir.pepper(), pepper), (dir.cluster_secret(), secret)] {
            identity::write(&path, format!("{text}\n").as_bytes(), Access::Owner)?;
        }
        let counts = rebuild.finish()?;

        options.store.start = Start::Known(options.identity);
        runtime.block_on(async {
            let started = Node::start(options, Arc::clone(&clock)).await;
            let started = started.context("start the node")?;
            node::init(&claimed, &started, &*clock).await?;
            let stopped = started.shutdown(DRAIN_TIME_MAX).await;
            stopped.map_err(|held| anyhow!("stop the node: {held}"))
        })?;
        claimed.mark_started()?;

        let fields = json!({
            "cluster_id": claimed.identity.cluster.to_string(),
            "node": id.0,
            "shards": shards,
            "replication": replication,
            "tenants": counts.tenants,
            "memories": counts.memories,
            "rows": counts.rows,
            "erased_memories": counts.erased_memories,
            "revoked_keys": counts.revoked_keys,
            "deleted_tenants": counts.deleted_tenants,
            "paused_peers": counts.paused_peers,
            "operator_key_file": dir.operator_key(),
            "pepper_file": dir.pepper(),
            "cluster_secret_file": dir.cluster_secret(),
        });
        output.show(&fields, || {
            let deleted = match counts.deleted_tenants {
                0 => String::new(),
                count => format!(" {count} tenants were deleted later and are left out."),
            };
            let peers = match counts.paused_peers {
                0 => "",
                _ => "Federation is paused. Once the old cluster is gone, run `waggle site resume PEER`.\n",
            };
            format!(
                "Created cluster {} on node {} with {shards} data shards: {} tenants, {} memories.\n\
                 Later erasures removed {} memories and revoked {} keys.{deleted}\n\
                 A new operator key is in {}, beside the pepper and the cluster secret.\n{peers}\n\
                 Next: run `waggle node --config {}`, restart the gateways, and join more nodes from empty directories.\n",
                claimed.identity.cluster,
                id.0,
                counts.tenants,
                counts.memories,
                counts.erased_memories,
                counts.revoked_keys,
                dir.operator_key().display(),
                self.config.display(),
            )
        })
    }
}
