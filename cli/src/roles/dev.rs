//! `waggle dev`: node and gateway in one process, over the same services and messages that a cluster uses.

mod policy;
pub(super) mod settings;
mod sites;

use std::net::SocketAddr;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use anyhow::{Context as _, Result};
use waggle_client::context::{self, Context};
use waggle_client::failure::{self, Failure};
use waggle_client::output::print;
use waggle_config::checked::LogFormat;
use waggle_config::identity::{self, Access, DataDir};
use waggle_config::keys;
use waggle_config::limits::{CallLimits, DRAIN_TIME_MAX};
use waggle_config::runtime::clock::{Clock, System};
use waggle_config::runtime::tasks::{Reason, Tasks};
use waggle_gateway::{Connect, Gateway, GatewayOptions, Listen, Secret};
use waggle_node::{Node, StoreOptions};
use waggle_runtime::{logging, observe};

use super::banner::Ready;
use super::dev_cluster::{self, Wanted};
use super::only_node::Home;
use super::{node, open_files, prepare, shutdown};

pub(crate) const TENANT: &str = context::DEV_TENANT;

#[derive(clap::Args)]
pub(crate) struct Args {
    /// Data directory. Default: ~/.local/share/waggle.
    #[arg(long, value_name = "DIR")]
    data: Option<PathBuf>,
    /// Listen address for MCP and REST, over plain HTTP; port 0 selects a free port.
    #[arg(long, value_name = "ADDR", default_value = "127.0.0.1:7700")]
    listen: SocketAddr,
    /// Listen address for health, status, metrics and the admin API; loopback only. Default: 127.0.0.1:7701, or a free
    /// port when --listen has port 0.
    #[arg(long, value_name = "ADDR")]
    admin_listen: Option<SocketAddr>,
    /// Allowed Host header; required if --listen is not loopback. May be repeated.
    #[arg(long = "public-host", value_name = "HOST")]
    public_hosts: Vec<String>,
    /// Allowed browser origin, as scheme://host:port. May be repeated.
    #[arg(long = "allow-origin", value_name = "ORIGIN")]
    origins: Vec<String>,
    /// Run a local cluster with this many node processes.
    #[arg(long, value_name = "NUMBER", default_value_t = 1, value_parser = clap::value_parser!(u64).range(1..=9))]
    nodes: u64,
    /// With --nodes: number of gateway processes.
    #[arg(long, value_name = "NUMBER", default_value_t = 1, value_parser = clap::value_parser!(u64).range(1..=9))]
    gateways: u64,
    /// With --nodes: number of data shards in a new cluster.
    #[arg(long, value_name = "NUMBER", default_value_t = 16, value_parser = clap::value_parser!(u32).range(1..=1024))]
    shards: u32,
    /// Start this many joined sites, which share the projects shared/* both ways. Each listens 100 ports above the last.
    #[arg(long, value_name = "NUMBER", default_value_t = 1, value_parser = clap::value_parser!(u16).range(1..=5))]
    sites: u16,
    /// With --sites: share conversations too.
    #[arg(long, requires = "sites")]
    share_turns: bool,
    /// UDP address for other sites, if it differs from --listen. Bound only once a peer has been invited.
    #[arg(long, value_name = "ADDR", conflicts_with = "sites")]
    federation_listen: Option<SocketAddr>,
    /// Stop when standard input ends, so that a site does not outlive `waggle dev --sites`.
    #[arg(long, hide = true)]
    stop_with_stdin: bool,
    /// When ready, print one line of JSON instead of the banner.
    #[arg(long)]
    json: bool,
    /// Apply this policy file to the cluster before serving. It stays in force after a start without the flag.
    #[arg(long, value_name = "FILE", conflicts_with = "sites")]
    policy: Option<PathBuf>,
    /// Embed with this model instead of the built-in one, pulling it if needed. Stored text is re-embedded in the
    /// background.
    #[arg(long, value_name = "NAME|DIR", conflicts_with = "sites")]
    model: Option<String>,
    /// Rerank the best hits of queries with a cross-encoder, pulling it if needed.
    #[arg(long, conflicts_with = "sites")]
    rerank: bool,
    /// Qdrant's gRPC endpoint, for tenants whose policy sets qdrant.enabled.
    #[arg(long, value_name = "URL", conflicts_with = "sites")]
    qdrant_url: Option<String>,
    /// Offer the client archives of this folder on the root page; `make dist-client` builds them.
    #[arg(long, value_name = "DIR", conflicts_with = "sites")]
    downloads: Option<PathBuf>,
    /// Apply rate limits to the printed key.
    #[arg(long)]
    limits: bool,
    /// Run the hooks of this file, and reload it on SIGHUP.
    #[arg(long, value_name = "FILE", conflicts_with = "sites")]
    hooks: Option<PathBuf>,
    /// Start despite a corrupt write-ahead log. DATA LOSS: discards all acknowledged writes after the corrupt record
    /// (data_damaged_log).
    #[arg(long)]
    accept_damaged_log: bool,
    /// Serve the fixtures of the MCP conformance suite.
    #[arg(long, hide = true)]
    conformance_fixtures: bool,
}

pub(crate) fn run(args: Args) -> Result<()> {
    keep_files_private();
    logging::start(keys::LOG_FILTER, LogFormat::Auto)?;
    if args.sites > 1 {
        return runtime()?.block_on(Box::pin(sites::serve(args)));
    }
    if args.nodes == 1 && args.gateways == 1 {
        let settings = settings::prepare(args.model.as_deref())?;
        if args.rerank {
            crate::commands::model::ensure(settings.embedding.models_dir.as_deref(), super::rerank::MODEL)?;
        }
        return runtime()?.block_on(Box::pin(serve(args, settings)));
    }
    refuse_what_one_process_has(&args)?;
    let root = args.data.clone().unwrap_or_else(|| {
        let alone = context::default_data_dir();
        alone.with_file_name("waggle-cluster")
    });
    let wanted = Wanted {
        root,
        listen: args.listen,
        nodes: args.nodes,
        gateways: args.gateways,
        shards: args.shards,
        json: args.json,
        stop_with_stdin: args.stop_with_stdin,
    };
    runtime()?.block_on(Box::pin(dev_cluster::serve(wanted)))
}

/// Nodes and gateways of their own are configured by files that are written at each start.
fn refuse_what_one_process_has(args: &Args) -> Result<()> {
    let given = [
        ("--admin-listen", args.admin_listen.is_some()),
        ("--public-host", !args.public_hosts.is_empty()),
        ("--allow-origin", !args.origins.is_empty()),
        ("--model", args.model.is_some()),
        ("--downloads", args.downloads.is_some()),
        ("--rerank", args.rerank),
        ("--limits", args.limits),
        ("--hooks", args.hooks.is_some()),
        ("--qdrant-url", args.qdrant_url.is_some()),
        ("--policy", args.policy.is_some()),
        ("--federation-listen", args.federation_listen.is_some()),
        ("--accept-damaged-log", args.accept_damaged_log),
    ];
    let given: Vec<&str> = given
        .into_iter()
        .filter(|(_, is_given)| *is_given)
        .map(|(name, _)| name)
        .collect();
    if given.is_empty() {
        return Ok(());
    }
    let what = format!("{} works with one node and one gateway only", given.join(", "));
    Err(Failure::new(failure::USAGE, what)
        .next("omit it; gateway settings can be passed as variables, such as WAGGLE__GATEWAY__PUBLIC_HOSTS")
        .into())
}

/// Whatever a server writes is for its own user, also in a directory that others may enter.
pub(crate) fn keep_files_private() {
    rustix::process::umask(rustix::fs::Mode::from_raw_mode(0o077));
}

/// The runtime of a server.
pub(crate) fn runtime() -> Result<tokio::runtime::Runtime> {
    open_files::raise();
    tokio::runtime::Builder::new_multi_thread()
        .enable_all()
        .thread_name("waggle")
        // A busy thread sees sockets and timers only after this many tasks. Heartbeats and key lookups wait for that at each hop.
        .event_interval(7)
        .build()
        .context("start the runtime")
}

async fn serve(args: Args, settings: settings::Settings) -> Result<()> {
    let tasks = Tasks::new();
    shutdown::on_signals(&tasks)?;
    if args.stop_with_stdin {
        shutdown::on_end_of_stdin(&tasks)?;
    }
    let metrics = observe::start(&tasks)?;
    let clock: Arc<dyn Clock> = Arc::new(System::new());
    let policy_text = args.policy.as_deref().map(policy::read).transpose()?;
    let home = Home::claim(&args.data.clone().unwrap_or_else(context::default_data_dir), &*clock)?;
    let claimed = &home.claimed;
    prepare::ensure_config_files(&claimed.dir, claimed.identity.node, claimed.is_new)?;
    let has_tenant_admin = settings::report_others(&claimed.dir, claimed.identity.node);

    let mut options = node::options(
        claimed,
        |start| StoreOptions {
            accept_damaged_log: args.accept_damaged_log,
            ..StoreOptions::development(start)
        },
        home.place(),
        &settings.raft,
        &settings.recall,
    )?;
    options.engine.embedding = settings.embedding;
    let rerank_model = if args.rerank {
        super::rerank::MODEL
    } else {
        settings.recall.rerank_model()
    };
    let reranker = super::rerank::load(
        options.engine.embedding.models_dir.as_deref(),
        rerank_model,
        settings.recall.rerank_time_max(),
    )?;
    // A cluster of one.
    options.no_other_copies = true;
    let node = Node::start(options, Arc::clone(&clock))
        .await
        .context("start the node")?;
    if let Some(reranker) = reranker {
        node.set_reranker(reranker);
    }
    if let Some(url) = &args.qdrant_url {
        node.use_qdrant(url, None).context("use --qdrant-url")?;
    } else if let Some((url, key_file)) = settings.recall.qdrant() {
        node.use_qdrant(url, key_file).context("use recall.qdrant_url")?;
    }
    node.set_federation_verify_interval(settings.verify_interval);
    node.set_federation_listen(args.federation_listen.unwrap_or(args.listen));
    node.finalize_if_alone().await.context("upgrade the data format")?;
    let (running, channel) = home.serve(node, tasks.stopping(), &tasks);

    let mut bootstrap = home.bootstrap(channel.clone(), &*clock);
    bootstrap.operator(&claimed.dir.operator_key(), "dev").await?;
    let api_key = bootstrap.developer(&claimed.dir.dev_key(), TENANT).await?;
    claimed.mark_started()?;
    if let Some(text) = policy_text {
        policy::install(channel.clone(), text).await?;
    }
    bootstrap.share_all(TENANT).await?;
    let public_host = args.public_hosts.first().cloned();
    let gateway = Gateway::bind(GatewayOptions {
        public: Listen::plain(args.listen),
        admin: Some(Listen::plain(admin_address(&args))),
        public_hosts: args.public_hosts,
        browser_origins: args.origins,
        environment: "dev".to_owned(),
        pepper: Secret::new(home.pepper.clone()),
        cluster_secret: Secret::new(home.cluster_secret.clone()),
        nodes: vec![(claimed.identity.node, channel)],
        connect: Connect::nowhere(),
        limits: CallLimits::standard(),
        limits_for_all: args.limits,
        clock,
        metrics: Some(metrics),
        spool_dir: claimed.dir.root().join("uploads"),
        converter: waggle_client::converter::convert,
        drain_time: DRAIN_TIME_MAX,
        // There is no other gateway to go to.
        leave_time: Duration::ZERO,
        conformance: args.conformance_fixtures,
    })
    .await?
    .with_tenant_admin(has_tenant_admin)
    .with_downloads(args.downloads.as_deref().map(super::gateway::downloads).transpose()?);
    gateway.enable_sign_in(Default::default(), None);
    super::hooks::load_and_watch(gateway.hooks(), args.hooks, &tasks)?;

    let mcp_url = format!(
        "http://{}/mcp",
        name_in_url(gateway.public_address(), public_host.as_deref())
    );
    let admin_url = gateway
        .admin_address()
        .map(|address| format!("http://{address}"))
        .unwrap_or_default();
    identity::write(&claimed.dir.admin_url(), admin_url.as_bytes(), Access::Everyone)?;
    save_context(&claimed.dir, &mcp_url, &admin_url, gateway.public_address().port());
    let data_dir = claimed.dir.root();
    let program = program_as_called();
    let ready = Ready {
        mcp_url: &mcp_url,
        admin_url: &admin_url,
        api_key: &api_key,
        tenant: TENANT,
        data_dir,
        limits: args.limits,
        program: &program,
    };
    print(&if args.json { ready.json() } else { ready.text() })?;
    tracing::info!(mcp_url, admin_url, "ready");

    gateway.serve(tasks.stopping()).await?;
    // The gateway is empty; nobody calls the node any more.
    running.end(&tasks).await?;
    ended_well(&tasks)
}

/// A process that was not asked to stop failed.
pub(super) fn ended_well(tasks: &Tasks) -> Result<()> {
    match tasks.reason() {
        None | Some(Reason::Asked) => {
            tracing::info!("server stopped");
            Ok(())
        }
        Some(reason) => Err(anyhow::anyhow!("{reason}")),
    }
}

/// How clients call the server: a gateway that listens beyond this machine answers to its public names only.
fn name_in_url(address: SocketAddr, public_host: Option<&str>) -> String {
    match public_host {
        Some(host) if !address.ip().is_loopback() => {
            let has_port = host
                .rsplit_once(':')
                .is_some_and(|(_, port)| port.parse::<u16>().is_ok());
            let is_bare_v6 = host.parse::<std::net::Ipv6Addr>().is_ok();
            match (has_port, is_bare_v6) {
                (_, true) => format!("[{host}]:{}", address.port()),
                (true, false) => host.to_owned(),
                (false, false) => format!("{host}:{}", address.port()),
            }
        }
        _ => address.to_string(),
    }
}

fn admin_address(args: &Args) -> SocketAddr {
    let port = if args.listen.port() == 0 { 0 } else { 7701 };
    args.admin_listen
        .unwrap_or_else(|| SocketAddr::from(([127, 0, 0, 1], port)))
}

/// Client commands work without it, with flags; so it is no reason to fail.
fn save_context(dir: &DataDir, mcp_url: &str, admin_url: &str, port: u16) {
    let context = Context {
        mcp_url: mcp_url.to_owned(),
        admin_url: admin_url.to_owned(),
        tenant: TENANT.to_owned(),
        key_file: dir.dev_key(),
        operator_key_file: dir.operator_key(),
        data_dir: dir.root().to_owned(),
    };
    match context.save_for(port) {
        Ok(name) if name == context::DEV => {}
        Ok(name) => tracing::warn!(
            "another `waggle dev` is running and is the default for client commands; for this one use --context \
             {name}, or set WAGGLE_CONTEXT={name}"
        ),
        Err(error) => tracing::warn!("no context for client commands; they need --url and --key-file: {error:#}"),
    }
}

/// So that the printed commands can be pasted: the binary of a fresh build is in no PATH.
pub(super) fn program_as_called() -> String {
    std::env::args()
        .next()
        .filter(|program| !program.contains(char::is_whitespace))
        .unwrap_or_else(|| "waggle".to_owned())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_url_names_a_host_that_the_gateway_answers_to() {
        let named = |address: &str, host: Option<&str>| name_in_url(address.parse().expect("an address"), host);
        assert_eq!(named("127.0.0.1:7700", None), "127.0.0.1:7700");
        assert_eq!(named("127.0.0.1:7700", Some("mem.local")), "127.0.0.1:7700");
        assert_eq!(named("0.0.0.0:7700", Some("mem.local")), "mem.local:7700");
        assert_eq!(named("0.0.0.0:7700", Some("mem.local:80")), "mem.local:80");
        assert_eq!(named("[::]:7700", Some("fd00::1")), "[fd00::1]:7700");
    }
}
