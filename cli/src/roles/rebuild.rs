//! Like `waggle cluster init`, but the new cluster starts with the rows of an earlier one. Restore and recovery share it.

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use anyhow::{Context as _, Result, anyhow, bail};
use serde_json::{Value, json};
use waggle_client::failure::{self, Failure};
use waggle_client::output::{OutputArgs, cell, table};
use waggle_config::certificates::Role;
use waggle_config::checked::{self, LogFormat};
use waggle_config::identity::{self, Access};
use waggle_config::limits::DRAIN_TIME_MAX;
use waggle_config::peer_tls::PeerTls;
use waggle_config::runtime::clock::{Clock, System};
use waggle_domain::base::id::TenantId;
use waggle_domain::cluster::meta::{NodeId, NodeInfo};
use waggle_gateway::secret_marks;
use waggle_node::{ClusterOrigin, NoPeers, Node, NodeOptions, Rebuild, Shape, Start, StoreOptions};
use waggle_runtime::logging;

use super::node::{self, Place};
use super::prepare::{self, Claimed, FIRST_NODE, WhenNew};
use super::{dev, standalone};

#[derive(clap::Args, Default)]
pub(crate) struct NewCluster {
    /// The configuration file of the new cluster's first node. Its data directory must be empty.
    #[arg(long, value_name = "FILE", required_unless_present = "data")]
    config: Option<PathBuf>,
    /// Instead of --config, an empty data directory for `waggle standalone` or `waggle dev`.
    #[arg(long, value_name = "DIR", conflicts_with_all = ["config", "replication"])]
    data: Option<PathBuf>,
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
    #[arg(long, value_name = "NUMBER", value_parser = crate::roles::init::replication)]
    replication: Option<u32>,
    /// Whether every row is read back.
    #[arg(skip)]
    is_checked: bool,
}

impl NewCluster {
    /// For the first node of a bootstrapped cluster.
    pub(crate) fn of_node(config: &Path, pepper_file: PathBuf, cluster_secret_file: PathBuf) -> Self {
        Self {
            config: Some(config.to_owned()),
            pepper_file: Some(pepper_file),
            cluster_secret_file: Some(cluster_secret_file),
            ..Self::default()
        }
    }

    /// For a trial, which needs no working keys.
    pub(crate) fn in_directory(dir: PathBuf) -> Self {
        Self {
            data: Some(dir),
            new_secrets: true,
            ..Self::default()
        }
    }

    /// For a drill, which may try the operator's copies of the pepper and the cluster secret.
    pub(crate) fn for_drill(dir: PathBuf, secrets: Option<(PathBuf, PathBuf)>) -> Self {
        let (pepper_file, cluster_secret_file) = secrets.unzip();
        Self {
            data: Some(dir),
            pepper_file,
            cluster_secret_file,
            is_checked: true,
            ..Self::default()
        }
    }

    /// Identifies the old secrets, unless new ones are to be made.
    pub(crate) fn secret_marks(&self) -> Result<Option<Vec<u8>>> {
        if self.pepper_file.is_none() {
            return Ok(None);
        }
        let [pepper, secret] = self.secrets(&[])?;
        Ok(Some(secret_marks(pepper.as_bytes(), secret.as_bytes())))
    }

    /// Claims the empty data directory of the first node.
    fn claim(&self, clock: &Arc<dyn Clock>) -> Result<(Claimed, NodeOptions)> {
        let config = self
            .config
            .as_deref()
            .map(|path| checked::node(&crate::config_file::load(path)))
            .transpose()?;
        let (root, id) = match &config {
            Some(config) => {
                let tls = PeerTls::load(config.tls().clone(), Role::Node, Arc::clone(clock))?;
                (config.data_dir(), NodeId(tls.subject().id))
            }
            None => (self.data.as_deref().context("pass --config or --data")?, FIRST_NODE),
        };
        // A schedule of drills comes here again.
        if !tracing::dispatcher::has_been_set() {
            let format = config.as_ref().map_or(LogFormat::Auto, |config| config.log().format());
            logging::start("warn", format)?;
        }
        let claimed = prepare::claim(root, WhenNew::Create(id))?;
        let root = claimed.dir.root().display();
        if !claimed.is_new || claimed.dir.store().exists() {
            let setting = if config.is_some() { "node.data_dir" } else { "--data" };
            return Err(
                Failure::new(failure::CONFLICT, format!("{root} already holds a node's data"))
                    .next(format!("move it away, or set {setting} to an empty directory"))
                    .into(),
            );
        }
        if claimed.identity.node != id {
            bail!(
                "{root} was created for {}, but the certificate is for {id}",
                claimed.identity.node
            );
        }
        let place = |address: &str, zone: &str, weight| Place {
            address: address.to_owned(),
            zone: zone.to_owned(),
            weight,
            origin: ClusterOrigin::Known,
            dial: Arc::new(NoPeers),
        };
        let options = if let Some(config) = &config {
            let place = place(config.advertise(), config.zone(), config.weight());
            node::options(
                &claimed,
                node::store(config, false),
                place,
                config.raft(),
                config.recall(),
            )?
        } else {
            let (settings, place) = (dev::settings::prepare(None)?, place("", "", NodeInfo::WEIGHT));
            node::options(
                &claimed,
                StoreOptions::development,
                place,
                &settings.raft,
                &settings.recall,
            )?
        };
        Ok((claimed, options))
    }

    /// The pepper and the cluster secret, checked against those of the old cluster.
    fn secrets(&self, old_marks: &[u8]) -> Result<[String; 2]> {
        let files = self.pepper_file.as_ref().zip(self.cluster_secret_file.as_ref());
        let Some((pepper, secret)) = files.filter(|_| !self.new_secrets) else {
            let mut bytes = [0; 64];
            prepare::random(&mut bytes)?;
            return Ok([hex::encode(&bytes[..32]), hex::encode(&bytes[32..])]);
        };
        let secrets = [identity::read_secret(pepper)?, identity::read_secret(secret)?];
        if !old_marks.is_empty() && secret_marks(secrets[0].as_bytes(), secrets[1].as_bytes()) != old_marks {
            let what = format!(
                "{} and {} are not the secrets of the old cluster",
                pepper.display(),
                secret.display()
            );
            let next = if self.is_checked {
                "replace your copies with the files that its gateways use"
            } else {
                "name the files that its gateways used, or pass --new-secrets and issue new API keys"
            };
            return Err(Failure::new(failure::CONFIGURATION, what).next(next).into());
        }
        Ok(secrets)
    }

    /// A store that is only read, and on which no node ever runs.
    pub(crate) fn unfinished(&self, shape: Shape) -> Result<Rebuild> {
        let clock: Arc<dyn Clock> = Arc::new(System::new());
        dev::keep_files_private();
        let (_, options) = self.claim(&clock)?;
        Ok(Rebuild::create(&options, shape, clock.wall())?)
    }

    /// Creates the cluster. `old` describes the source, and `fill` supplies its rows.
    pub(crate) fn build(&self, old: Shape, fill: impl FnOnce(&mut Rebuild) -> Result<()>) -> Result<Built> {
        let clock: Arc<dyn Clock> = Arc::new(System::new());
        let [pepper, secret] = self.secrets(&old.secret_marks)?;
        dev::keep_files_private();
        let runtime = dev::runtime()?;
        let (claimed, mut options) = self.claim(&clock)?;
        let (dir, id) = (&claimed.dir, claimed.identity.node);
        let shards = self.shards.unwrap_or(old.shards);
        let replication = if self.data.is_some() {
            1
        } else {
            self.replication.unwrap_or(old.replication)
        };
        let shape = Shape {
            shards,
            replication,
            secret_marks: secret_marks(pepper.as_bytes(), secret.as_bytes()),
            ..old
        };
        let mut rebuild = Rebuild::create(&options, shape, clock.wall())?;
        fill(&mut rebuild)?;
        if self.is_checked {
            rebuild.check_at_finish();
        }
        let (invited, keeps_access) = (rebuild.invited()?, rebuild.keeps_access());
        let suspended = rebuild.settle_members()?;
        let has_administrators = rebuild.has_administrators();
        let uses_qdrant = rebuild.uses_qdrant()?;
        for (path, text) in [(dir.pepper(), pepper), (dir.cluster_secret(), secret)] {
            identity::write(&path, format!("{text}\n").as_bytes(), Access::Owner)?;
        }
        let counts = rebuild.finish()?;

        options.store.start = Start::Known(options.identity);
        runtime.block_on(async {
            let started = Node::start_without_jobs(options, Arc::clone(&clock)).await;
            let started = started.context("start the node")?;
            node::init(&claimed, &started, &*clock).await?;
            let stopped = started.shutdown(DRAIN_TIME_MAX).await;
            stopped.map_err(|held| anyhow!("stop the node: {held}"))
        })?;
        if has_administrators {
            identity::write(&standalone::invited_file(dir), b"1\n", Access::Everyone)?;
        }
        let settings = dir.config("standalone");
        if let (None, Some(folder)) = (&self.config, settings.parent()) {
            std::fs::create_dir_all(folder).with_context(|| format!("create {}", folder.display()))?;
        }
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
            "sign_ins_kept": keeps_access,
            "need_invitations": Vec::from_iter(invited.iter().map(|(tenant, name)| json!({"tenant_id": tenant.as_str(), "name": name}))),
            "suspended_projects": Vec::from_iter(suspended.iter().map(|(tenant, name)| json!({"tenant_id": tenant.as_str(), "name": name}))),
            "uses_qdrant": uses_qdrant,
            "operator_key_file": dir.operator_key(),
            "pepper_file": dir.pepper(),
            "cluster_secret_file": dir.cluster_secret(),
        });
        let deleted = match counts.deleted_tenants {
            0 => String::new(),
            count => format!(" {count} tenants were deleted later and are left out."),
        };
        let peers = match counts.paused_peers {
            0 => "",
            _ => "Federation is paused. Once the old cluster is gone, run `waggle site resume PEER`.\n",
        };
        let sign_ins = if keeps_access {
            "Sign-ins, invitations and promotions go on.\n".to_owned()
        } else {
            sign_in_notice(&invited)
        };
        let members = members_notice(&suspended, keeps_access);
        let qdrant = if uses_qdrant {
            qdrant_notice(&claimed.identity.cluster.to_string())
        } else {
            String::new()
        };
        let keys = if self.new_secrets {
            "The secrets are new, so no old API key works.\n"
        } else {
            ""
        };
        let next = match &self.config {
            Some(config) => format!(
                "run `waggle node --config {}`, restart the gateways, and join more nodes from empty directories",
                config.display()
            ),
            None => format!(
                "put your copy of the settings at {1}, and run `waggle standalone --url URL --data {0}`, or `waggle dev --data {0}` \
                 if that made the backup",
                dir.root().display(),
                settings.display()
            ),
        };
        let text = format!(
            "Created cluster {} on node {} with {shards} data shards: {} tenants, {} memories.\n\
             Later erasures removed {} memories and revoked {} keys.{deleted}\n\
             A new operator key is in {}, beside the pepper and the cluster secret.\n{keys}{peers}{sign_ins}{members}{qdrant}\nNext: {next}.\n",
            claimed.identity.cluster,
            id.0,
            counts.tenants,
            counts.memories,
            counts.erased_memories,
            counts.revoked_keys,
            dir.operator_key().display(),
        );
        Ok(Built { fields, text })
    }
}

/// They are not deleted here, because the restore may be a trial beside the running cluster.
fn qdrant_notice(cluster: &str) -> String {
    format!(
        "\nQdrant still has the former cluster's collections, and no erasure here reaches their vectors.\n\
         Once that cluster is gone, delete its `waggle_*` collections. Those of this cluster start with `waggle_{}_`.\n",
        cluster.replace('-', "")
    )
}

fn sign_in_notice(invited: &BTreeSet<(TenantId, String)>) -> String {
    let rows: Vec<_> = invited
        .iter()
        .map(|(tenant, name)| vec![tenant.to_string(), cell(&json!(name))])
        .collect();
    format!(
        "\nAll sign-ins, promotions and open invitations have ended.\n\
         Whoever has neither an API key nor a work account needs a new invitation:\n\
         `waggle person invite NAME --again --tenant-id TENANT`. \n{}",
        if rows.is_empty() {
            String::new()
        } else {
            table(&["TENANT", "INVITED"], &rows)
        }
    )
}

fn members_notice(suspended: &[(TenantId, String)], keeps_access: bool) -> String {
    let mut text = String::new();
    if !keeps_access {
        text += "\nA project that got members after the last backup is open again. Check `waggle project list` before people connect.\n";
    }
    if !suspended.is_empty() {
        let rows = Vec::from_iter(
            suspended
                .iter()
                .map(|(tenant, name)| vec![tenant.to_string(), name.clone()]),
        );
        text += "These projects admit nobody until you run `waggle project confirm --tenant-id TENANT`:\n";
        text += &table(&["TENANT", "SUSPENDED"], &rows);
    }
    text
}

/// The report on a new cluster.
pub(crate) struct Built {
    pub(crate) fields: Value,
    pub(crate) text: String,
}

impl Built {
    pub(crate) fn show(self, output: OutputArgs) -> Result<()> {
        output.show(&self.fields, || self.text)
    }
}
