//! `waggle cluster grow`: prepares a stopped standalone server, and the machines that will join it, for a cluster.

mod files;
mod steps;

use std::net::IpAddr;
use std::os::unix::fs::MetadataExt as _;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use anyhow::{Context as _, Result};
use tokio_util::sync::CancellationToken;
use tonic::transport::Channel;
use waggle_client::failure::{self, Failure};
use waggle_client::output::print;
use waggle_config::NodeConfig;
use waggle_config::identity::{DataDir, Identity};
use waggle_config::runtime::clock::{Clock, System};
use waggle_config::runtime::tasks::{Reason, Tasks};
use waggle_domain::base::time::Millis;
use waggle_domain::cluster::meta::NodeId;
use waggle_gateway::join_token::{self, Token};
use waggle_proto::wire::meta_service_client::MetaServiceClient;
use waggle_proto::wire::{CreateJoinTokenRequest, PlanClusterRequest};
use waggle_runtime::logging;

use super::acme::Acme;
use super::config;
use crate::roles::dev;
use crate::roles::only_node::Home;

const NODE_PORT: u16 = 7710;
const REPLICATION: u32 = 3;
const MACHINES_MAX: usize = 32;
/// The longest life that a join token may have.
const TOKEN_LIFE: i64 = 7 * 86_400 * Millis::SECOND;
/// Where the packaged units may write.
const PACKAGED_STATE: &str = "/var/lib/waggle";

#[derive(clap::Args)]
pub(crate) struct Args {
    /// The address at which the other machines reach this one. The port is 7710 unless given. A name means IPv4.
    #[arg(long, value_name = "HOST[:PORT]", value_parser = Address::parse)]
    this_machine: Address,
    /// The address of a machine that will join. Give it at least twice.
    #[arg(long, value_name = "HOST[:PORT]", value_parser = Address::parse, required = true)]
    add_machine: Vec<Address>,
    /// Also run a gateway on this added machine. Two gateways need a load balancer, which rules out --acme.
    #[arg(long, value_name = "HOST[:PORT]", value_parser = Address::parse, conflicts_with = "acme")]
    second_gateway: Option<Address>,
    /// A new or empty directory for the other machines' bundles, which contain secrets.
    #[arg(long, value_name = "DIR")]
    out: PathBuf,
    #[command(flatten)]
    server: super::Args,
}

#[derive(Clone, Debug, PartialEq, Eq)]
struct Address {
    /// An IPv6 address has its brackets.
    host: String,
    port: u16,
}

impl Address {
    fn parse(text: &str) -> Result<Self, String> {
        let wrong = || "it must be like node-2.example.org, 10.0.0.2:7710 or [fd00::2]".to_owned();
        if text.contains(['/', '@', '?', '#']) {
            return Err(wrong());
        }
        // With this scheme, no port counts as the default and is dropped.
        let url = reqwest::Url::parse(&format!("node://{text}")).map_err(|_| wrong())?;
        let address = Self {
            host: url.host_str().ok_or_else(wrong)?.to_ascii_lowercase(),
            port: url.port().unwrap_or(NODE_PORT),
        };
        if address.port == 0 || address.ip().is_some_and(|ip| ip.is_unspecified()) {
            return Err(wrong());
        }
        Ok(address)
    }

    fn ip(&self) -> Option<IpAddr> {
        self.host.trim_matches(['[', ']']).parse().ok()
    }

    fn is_loopback(&self) -> bool {
        self.host == "localhost" || self.ip().is_some_and(|ip| ip.is_loopback())
    }

    /// A name may resolve to any address of its machine, and behind NAT no interface has the address that others use.
    fn listen(&self) -> String {
        match self.ip() {
            Some(ip) if ip.is_loopback() => self.to_string(),
            Some(IpAddr::V6(_)) => format!("[::]:{}", self.port),
            None if self.is_loopback() => format!("127.0.0.1:{}", self.port),
            _ => format!("0.0.0.0:{}", self.port),
        }
    }
}

impl std::fmt::Display for Address {
    fn fmt(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(formatter, "{}:{}", self.host, self.port)
    }
}

/// A machine that will join.
struct Machine {
    node: NodeId,
    address: Address,
    token: String,
    has_gateway: bool,
    bundle: PathBuf,
}

/// The cluster that the server becomes.
struct Plan<'a> {
    args: &'a Args,
    dir: &'a DataDir,
    first: NodeId,
    others: Vec<Machine>,
    /// For the CA's key and all pairs, which belong on a machine outside the cluster.
    authority: PathBuf,
}

impl Plan<'_> {
    fn is_packaged(&self) -> bool {
        // A container has the same directory, but no units.
        let has_units = Path::new("/etc/waggle/standalone.env").exists();
        has_units && self.dir.root().starts_with(PACKAGED_STATE)
    }
}

pub(crate) fn run(args: &Args) -> Result<()> {
    dev::keep_files_private();
    check_addresses(args)?;
    let root = args.server.root();
    check_owner(&root)?;
    let dir = DataDir::new(&root);
    if Identity::load(&dir).is_err() || !config::file(&dir).exists() {
        let what = format!("{} is not the data directory of a standalone server", root.display());
        return Err(Failure::new(failure::CONFIGURATION, what)
            .next("give the flags that the server runs with, including --data")
            .into());
    }
    super::refuse_cluster(&dir)?;
    let out = std::path::absolute(&args.out)?;
    check_empty(&out)?;
    let clock: Arc<dyn Clock> = Arc::new(System::new());
    let home = Home::claim(&root, &*clock)?;
    let dir = &home.claimed.dir;
    let acme = args.server.acme(dir, &clock)?;
    let first = home.claimed.identity.node;
    let settings = config::load(&args.server, dir, first, acme.as_ref().map(Acme::file))?;
    logging::start("error", settings.gateway.log().format())?;

    let admitting = admit(args, &home, &settings.node, &out, &clock);
    let plan = Plan {
        args,
        dir,
        first,
        others: dev::runtime()?.block_on(Box::pin(admitting))?,
        authority: out.join("authority"),
    };
    files::write(&plan, &settings, clock.wall())?;
    steps::write_drop_ins(&plan, &settings)?;
    let steps = steps::of(&plan, &settings)?;
    if args.server.json {
        return print(&format!("{}\n", serde_json::to_string_pretty(&steps)?));
    }
    print(&steps.for_people())
}

fn check_addresses(args: &Args) -> Result<(), Failure> {
    let refuse = |what: String| Err(Failure::new(failure::USAGE, what));
    if !(2..MACHINES_MAX).contains(&args.add_machine.len()) {
        return refuse(format!(
            "give --add-machine 2 to {} times: a cluster survives the loss of a machine only if it has three",
            MACHINES_MAX - 1
        ));
    }
    let mut seen = vec![&args.this_machine];
    for address in &args.add_machine {
        if seen.contains(&address) {
            return refuse(format!("{address} is given twice"));
        }
        if address.is_loopback() != args.this_machine.is_loopback() {
            return refuse(format!(
                "{address} and {} cannot reach each other, because only one is a loopback address",
                args.this_machine
            ));
        }
        seen.push(address);
    }
    match &args.second_gateway {
        Some(address) if !args.add_machine.contains(address) => {
            refuse(format!("--second-gateway {address} is not among the added machines"))
        }
        _ => Ok(()),
    }
}

/// The database gets new files, which the server's user could not read if root wrote them.
fn check_owner(root: &Path) -> Result<(), Failure> {
    let user = rustix::process::geteuid().as_raw();
    match std::fs::metadata(root) {
        Ok(found) if found.uid() != user => {
            let what = format!("{} belongs to another user", root.display());
            Err(Failure::new(failure::USAGE, what).next(format!(
                "run this as its owner, with `sudo -u '#{}'` and an --out that this user can write",
                found.uid()
            )))
        }
        _ => Ok(()),
    }
}

fn check_empty(out: &Path) -> Result<()> {
    std::fs::create_dir_all(out).with_context(|| format!("create {}", out.display()))?;
    if std::fs::read_dir(out)?.next().is_none() {
        return Ok(());
    }
    let what = format!("{} is not empty", out.display());
    Err(Failure::new(failure::CONFLICT, what)
        .next("give --out a new directory")
        .into())
}

/// Runs the node without a listener, for as long as it takes to store the replication factor and the join tokens.
async fn admit(
    args: &Args,
    home: &Home,
    config: &NodeConfig,
    out: &Path,
    clock: &Arc<dyn Clock>,
) -> Result<Vec<Machine>> {
    let tasks = Tasks::new();
    let node = super::start_node(&args.server, home, config, clock, &tasks).await?;
    let placement = node.placement();
    let last = placement.nodes.iter().map(|node| node.id.0).max().unwrap_or_default();
    let replication = placement.replication.max(REPLICATION);
    let done = CancellationToken::new();
    let (running, channel) = home.serve(node, done.clone(), &tasks);
    let mut meta = MetaServiceClient::new(channel);
    let work = async {
        // With a factor of 1, balancing would move the only copy of some shards to the untried machines.
        let request = PlanClusterRequest {
            principal: "system".to_owned(),
            replication,
            shards: 0,
            apply: true,
        };
        meta.plan_cluster(request)
            .await
            .context("raise the replication factor")?;
        let mut machines = Vec::new();
        for (id, address) in (last + 1..).zip(&args.add_machine) {
            machines.push(Machine {
                node: NodeId(id),
                address: address.clone(),
                token: new_token(&mut meta, &home.claimed.identity, &args.this_machine, clock.wall()).await?,
                has_gateway: args.second_gateway.as_ref() == Some(address),
                bundle: out.join(format!("node-{id}")),
            });
        }
        anyhow::Ok(machines)
    };
    let machines = work.await;
    drop(meta);
    tasks.stop_because(Reason::Asked);
    done.cancel();
    running.end(&tasks).await?;
    machines
}

async fn new_token(
    meta: &mut MetaServiceClient<Channel>,
    first: &Identity,
    address: &Address,
    now: Millis,
) -> Result<String> {
    let (id, secret) = join_token::draw()?;
    let request = CreateJoinTokenRequest {
        principal: "system".to_owned(),
        id: id.0.clone(),
        secret_hash: join_token::hash(&secret),
        expires_at: now.plus(TOKEN_LIFE).0,
    };
    meta.create_join_token(request).await.context("create a join token")?;
    let token = Token {
        cluster: first.cluster,
        id,
        secret,
        contacts: vec![(first.node, address.to_string())],
    };
    Ok(token.text())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_address_says_where_its_machine_listens() {
        for (given, reached, listen) in [
            ("10.0.0.2", "10.0.0.2:7710", "0.0.0.0:7710"),
            ("Node-2.example.org:443", "node-2.example.org:443", "0.0.0.0:443"),
            ("[fd00::2]", "[fd00::2]:7710", "[::]:7710"),
            ("localhost:7712", "localhost:7712", "127.0.0.1:7712"),
        ] {
            let address = Address::parse(given).expect("an address");
            assert_eq!(address.to_string(), reached);
            assert_eq!(address.listen(), listen);
        }
        for wrong in [
            "",
            "0.0.0.0",
            "https://a.example.org",
            "a b",
            "a:0",
            "a:70000",
            "fd00::2",
        ] {
            assert!(Address::parse(wrong).is_err(), "{wrong}");
        }
    }
}
