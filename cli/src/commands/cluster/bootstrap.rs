//! `waggle cluster bootstrap`: prepares one process of a cluster from a shared seed, with no operator step.
//!
//! The CA key, the pepper and the cluster secret are derived from the seed, so processes need no shared storage. It runs
//! before every start and can be interrupted and repeated.

mod waiting;

use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use anyhow::{Context as _, Result};
use waggle_client::failure::{self, Failure};
use waggle_client::output::print_error;
use waggle_config::certificates::{self, Role, Subject};
use waggle_config::checked::{self, NodeAddress};
use waggle_config::identity::{self, Access, DataDir};
use waggle_config::peer_tls::PeerTls;
use waggle_config::runtime::clock::{Clock, System};
use waggle_config::runtime::tasks::Tasks;
use waggle_config::{GatewayConfig, NodeConfig, keys};
use waggle_node::TlsDial;

use crate::commands::backup::{IdentityArgs, interval, restore_unattended};
use crate::roles::rebuild::NewCluster;
use crate::roles::{dev, init, shutdown};
use waiting::{Creates, Peers};

const SEED_BYTES_MIN: usize = 32;

// Changing one of these changes the secrets of every bootstrapped cluster.
const CA_KEY: &str = "waggle bootstrap 1 certificate authority";
const PEPPER: &str = "waggle bootstrap 1 pepper";
const CLUSTER_SECRET: &str = "waggle bootstrap 1 cluster secret";

#[derive(clap::Args)]
pub(crate) struct Args {
    /// The configuration file of the node or gateway. The certificates and secrets that it names are written.
    #[arg(long, value_name = "FILE")]
    config: PathBuf,
    /// A file with at least 32 random characters, the same for the whole cluster. It grants full access.
    #[arg(long, value_name = "FILE")]
    seed_file: PathBuf,
    /// Replace a CA or pepper that this seed did not make. That ends every certificate or key of its cluster.
    #[arg(long)]
    force: bool,
    /// For a node: all nodes as ID@HOST:PORT, separated by commas. A node finds its ID by node.advertise.
    #[arg(long, value_name = "LIST", value_delimiter = ',', value_parser = node_address)]
    nodes: Vec<NodeAddress>,
    /// Let the first of --nodes create the cluster once all of them run this command and have no data. Safe on every start.
    #[arg(long)]
    create_if_all_empty: bool,
    /// Let the first of --nodes create the cluster if it has no data and no other node responds. For the first start only: after
    /// the loss of a disk, it would create a second cluster.
    #[arg(long, conflicts_with = "create_if_all_empty")]
    create: bool,
    /// With --create-if-all-empty, restore the newest backup in this directory or s3://BUCKET/PREFIX. It needs the same seed.
    #[arg(long, value_name = "LOCATION", requires = "create_if_all_empty")]
    restore_from: Option<String>,
    /// The backup or the timeline to restore. Required if the location has several timelines, and none has taken over from the others.
    #[arg(long, value_name = "ID", requires = "restore_from")]
    restore_id: Option<String>,
    #[command(flatten)]
    identity: IdentityArgs,
    /// Only renew the certificate, at this interval, such as 24h. It runs beside the node or gateway.
    #[arg(long, value_name = "INTERVAL", value_parser = interval)]
    renew_every: Option<Duration>,
    /// Data shards of a new cluster.
    #[arg(long, value_name = "NUMBER", default_value_t = 16, value_parser = clap::value_parser!(u32).range(1..=1024))]
    shards: u32,
    /// Replicas of each shard of a new cluster: 1, 3 or 5.
    #[arg(long, value_name = "NUMBER", default_value_t = 3, value_parser = crate::roles::init::replication)]
    replication: u32,
    /// How long a new node waits for the cluster.
    #[arg(long, value_name = "SECONDS", default_value_t = 600, value_parser = clap::value_parser!(u64).range(1..=86_400))]
    timeout: u64,
}

fn node_address(text: &str) -> Result<NodeAddress, String> {
    NodeAddress::parse(text.trim()).ok_or_else(|| "expected ID@HOST:PORT, such as 1@node-1:7710".to_owned())
}

struct Seed(String);

impl Seed {
    fn read(path: &Path) -> Result<Self> {
        let text = identity::read_key(path)?;
        if text.len() < SEED_BYTES_MIN {
            let what = format!(
                "the seed in {} is shorter than {SEED_BYTES_MIN} characters",
                path.display()
            );
            return Err(misconfigured(what, "generate one with `openssl rand -hex 32`"));
        }
        Ok(Self(text.to_owned()))
    }

    fn derive(&self, purpose: &str) -> [u8; 32] {
        blake3::derive_key(purpose, self.0.as_bytes())
    }

    /// In a cluster that was installed by hand, another CA would shut this process out, and another pepper would end every key.
    fn refuse_foreign(&self, ca: &Path, pepper: &Path) -> Result<()> {
        let has_content = |path: &Path| std::fs::metadata(path).is_ok_and(|file| file.len() > 0);
        let foreign = if has_content(ca) && !certificates::is_from_seed(ca, &self.derive(CA_KEY))? {
            ca
        } else if has_content(pepper)
            && std::fs::read(pepper)?.trim_ascii() != hex::encode(self.derive(PEPPER)).as_bytes()
        {
            pepper
        } else {
            return Ok(());
        };
        Err(misconfigured(
            format!(
                "{} was not made from this seed, and replacing it would end every key or certificate that rests on it",
                foreign.display()
            ),
            "renew such a cluster's certificates with `waggle cert renew`; to start a new cluster here, pass --force",
        ))
    }

    fn write_secrets(&self, pepper: &Path, cluster_secret: &Path) -> Result<()> {
        for (purpose, path) in [(PEPPER, pepper), (CLUSTER_SECRET, cluster_secret)] {
            let text = format!("{}\n", hex::encode(self.derive(purpose)));
            identity::write(path, text.as_bytes(), Access::Owner)?;
        }
        Ok(())
    }
}

pub(crate) fn run(args: &Args) -> Result<()> {
    dev::keep_files_private();
    let raw = crate::config_file::load(&args.config);
    let clock: Arc<dyn Clock> = Arc::new(System::new());
    let prepare = || {
        if raw.role() == Some(keys::Role::Gateway) {
            gateway(args, &checked::gateway(&raw)?, &Seed::read(&args.seed_file)?, &*clock)
        } else {
            node(
                args,
                &checked::node(&raw)?,
                &Seed::read(&args.seed_file)?,
                Arc::clone(&clock),
            )
        }
    };
    let Some(every) = args.renew_every else {
        return prepare();
    };
    dev::runtime()?.block_on(async {
        let tasks = Tasks::new();
        shutdown::on_signals(&tasks)?;
        while tasks
            .stopping()
            .run_until_cancelled(tokio::time::sleep(every))
            .await
            .is_some()
        {
            prepare()?;
        }
        Ok(())
    })
}

fn gateway(args: &Args, config: &GatewayConfig, seed: &Seed, clock: &dyn Clock) -> Result<()> {
    if !args.force {
        seed.refuse_foreign(&config.tls().ca, config.pepper_file())?;
    }
    // Nodes authorise gateways by role, so all can have one ID.
    let subject = Subject {
        role: Role::Gateway,
        id: 1,
    };
    certificates::create_from_seed(config.tls(), &seed.derive(CA_KEY), subject, clock.wall())?;
    seed.write_secrets(config.pepper_file(), config.cluster_secret_file())?;
    print_error("wrote the gateway's certificate and secrets");
    Ok(())
}

fn node(args: &Args, config: &NodeConfig, seed: &Seed, clock: Arc<dyn Clock>) -> Result<()> {
    let id = own_id(&args.nodes, config.advertise())?;
    let Some(token_file) = config.join_token_file() else {
        let what = "node.join_token_file is not set".to_owned();
        return Err(misconfigured(what, "set it to a path that this command can write"));
    };
    let subject = Subject { role: Role::Node, id };
    let dir = DataDir::new(config.data_dir());
    if !args.force {
        seed.refuse_foreign(&config.tls().ca, &dir.pepper())?;
    }
    certificates::create_from_seed(config.tls(), &seed.derive(CA_KEY), subject, clock.wall())?;
    if dir.started().exists() || args.renew_every.is_some() {
        print_error(&format!("node {id} is already in a cluster; renewed its certificate"));
        if args.restore_from.is_some() {
            print_error("nothing was restored, because this node has data");
        }
        return Ok(());
    }

    let tls = PeerTls::load(config.tls().clone(), Role::Node, Arc::clone(&clock))?;
    let peers = Peers {
        own: id,
        nodes: &args.nodes,
        dial: TlsDial::new(tls.clone(), config.dial()),
        clock: &*clock,
        has_data: dir.incarnation().exists(),
    };
    let is_first = args.nodes.first().is_some_and(|first| first.node == id);
    let creates = match (args.create, args.create_if_all_empty) {
        _ if !is_first || dir.joined().exists() => Creates::Never,
        (true, _) => Creates::IfNoneResponds,
        (_, true) => Creates::IfAllEmpty,
        _ => Creates::Never,
    };
    let token = dev::runtime()?.block_on(Box::pin(async {
        let waiting = peers.wait_for_token(creates, Duration::from_secs(args.timeout));
        // A node that has begun to join knows of a cluster, so it is not empty.
        tokio::select! {
            token = waiting => token,
            Err(error) = waiting::announce_empty(config.listen(), &tls), if args.create_if_all_empty && !is_first && !peers.has_data => Err(error),
        }
    }))?;
    if let Some(token) = token {
        identity::write(token_file, token.text().as_bytes(), Access::Owner)?;
        print_error(&format!("node {id} will join cluster {}", token.cluster));
    } else if let Some(location) = &args.restore_from {
        let secrets = tempfile::tempdir().context("create a temporary directory")?;
        let [pepper, secret] = ["pepper", "cluster-secret"].map(|name| secrets.path().join(name));
        seed.write_secrets(&pepper, &secret)?;
        let built = restore_unattended(
            location,
            args.restore_id.clone(),
            &args.identity,
            &NewCluster::of_node(&args.config, pepper, secret),
        )?;
        print_error(&format!("node {id} restored {} memories", built.fields["memories"]));
    } else {
        seed.write_secrets(&dir.pepper(), &dir.cluster_secret())?;
        let made = init::run(config, subject, args.shards, args.replication, Arc::clone(&clock))?;
        print_error(&format!("node {id} created cluster {}", made.cluster));
    }
    Ok(())
}

fn own_id(nodes: &[NodeAddress], advertise: &str) -> Result<u64> {
    for (index, node) in nodes.iter().enumerate() {
        let mut earlier = nodes[..index].iter();
        if earlier.any(|other| other.node == node.node || other.address == node.address) {
            let what = format!("--nodes repeats the ID or address of {}@{}", node.node, node.address);
            return Err(misconfigured(what, "list each node once"));
        }
    }
    match nodes.iter().find(|node| node.address == advertise) {
        Some(node) => Ok(node.node),
        None => Err(misconfigured(
            format!("--nodes has no node at {advertise}"),
            "list this node with the address in its node.advertise",
        )),
    }
}

fn misconfigured(what: String, next: &str) -> anyhow::Error {
    Failure::new(failure::CONFIGURATION, what).next(next).into()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_ca_or_pepper_of_another_origin_is_kept() {
        let folder = tempfile::tempdir().unwrap();
        let path = |name: &str| folder.path().join(name);
        let files = checked::TlsFiles {
            ca: path("ca.pem"),
            certificate: path("own.pem"),
            key: path("own.key"),
        };
        let (own, other) = (Seed("a".repeat(32)), Seed("b".repeat(32)));
        let refuses = |seed: &Seed| seed.refuse_foreign(&files.ca, &path("pepper")).is_err();
        assert!(!refuses(&own));
        let subject = Subject {
            role: Role::Node,
            id: 1,
        };
        certificates::create_from_seed(&files, &own.derive(CA_KEY), subject, System::new().wall()).unwrap();
        assert!(!refuses(&own) && refuses(&other));
        own.write_secrets(&path("pepper"), &path("secret")).unwrap();
        assert!(!refuses(&own));
        other.write_secrets(&path("pepper"), &path("secret")).unwrap();
        assert!(refuses(&own));
    }

    #[test]
    fn a_node_finds_its_id_by_its_address() {
        for (nodes, expected) in [
            ("1@a:1,4@b:1", Some(4)),
            ("1@a:1,2@c:1", None),
            ("1@a:1,1@b:1", None),
            ("1@b:1,2@b:1", None),
        ] {
            let parsed: Vec<NodeAddress> = nodes.split(',').filter_map(NodeAddress::parse).collect();
            assert_eq!(own_id(&parsed, "b:1").ok(), expected, "{nodes}");
        }
    }
}
