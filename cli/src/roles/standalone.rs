//! `waggle standalone`: a team's production server in one process.

pub(super) mod acme;
mod config;
mod curator;
pub(crate) mod grow;

use std::net::SocketAddr;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use anyhow::{Context as _, Result, anyhow};
use serde_json::json;
use tokio_util::sync::CancellationToken;
use tonic::transport::Channel;
use waggle_client::commands::curate::ServiceArgs;
use waggle_client::context;
use waggle_client::failure::{self, Failure};
use waggle_client::output::{print, print_error};
use waggle_config::identity::{self, Access, DataDir};
use waggle_config::limits::DRAIN_TIME_MAX;
use waggle_config::runtime::clock::{Clock, System};
use waggle_config::runtime::tasks::{Kind, Tasks};
use waggle_config::{GatewayConfig, NodeConfig};
use waggle_domain::base::id::TenantId;
use waggle_gateway::{Connect, Gateway, GatewayOptions, Secret};
use waggle_node::Node;
use waggle_runtime::{logging, metrics_listener, observe};

use self::acme::Acme;
use super::only_node::Home;
use super::{dev, gateway, node, shutdown};

#[derive(clap::Args)]
pub(crate) struct Args {
    /// The address at which people reach this server, such as `https://memory.example.org`.
    #[arg(long, value_name = "URL", value_parser = config::url)]
    url: String,
    /// Data directory. Default: ~/.local/share/waggle-standalone.
    #[arg(long, value_name = "DIR")]
    data: Option<PathBuf>,
    /// Serve HTTPS with this PEM certificate chain, which is reloaded when it changes. Without it, a proxy must do that.
    #[arg(long, value_name = "FILE", requires = "certificate_key_file")]
    certificate_file: Option<PathBuf>,
    /// The certificate's private key.
    #[arg(long, value_name = "FILE", requires = "certificate_file")]
    certificate_key_file: Option<PathBuf>,
    /// Obtain and renew the certificate by ACME, from Let's Encrypt or from the directory at this URL. This accepts the authority's
    /// terms, and the authority must reach this server at port 443.
    #[arg(long, value_name = "URL", num_args = 0..=1, default_missing_value = acme::LETS_ENCRYPT, value_parser = acme::directory)]
    #[arg(conflicts_with = "certificate_file")]
    acme: Option<String>,
    /// Listen address for people and agents. Default: the URL's port with a certificate, and 127.0.0.1:7700 behind a proxy.
    #[arg(long, value_name = "ADDR")]
    listen: Option<SocketAddr>,
    /// Listen address for status, metrics and the operator's commands. Default: 127.0.0.1:7701.
    #[arg(long, value_name = "ADDR")]
    admin_listen: Option<SocketAddr>,
    /// Back up continuously to a directory, or to s3://BUCKET/PREFIX. The first start with a public URL needs this, or `none`.
    #[arg(long, value_name = "LOCATION")]
    backup_to: Option<String>,
    /// Bases to keep, of which one is taken every six hours.
    #[arg(long, value_name = "NUMBER", default_value_t = 28, requires = "backup_to", value_parser = clap::value_parser!(u32).range(1..))]
    backup_keep: u32,
    /// Encrypt backups to this public key of age. May be repeated.
    #[arg(long, value_name = "KEY", requires = "backup_to")]
    backup_recipient: Vec<String>,
    /// Offer the client archives of this folder; `make dist-client` builds them. Default: those that were installed with
    /// this program.
    #[arg(long, value_name = "DIR")]
    downloads: Option<PathBuf>,
    /// Embed with this model instead of the built-in one, pulling it if needed. Stored text is re-embedded in the background.
    #[arg(long, value_name = "MODEL")]
    model: Option<String>,
    #[command(flatten)]
    curator: ServiceArgs,
    /// The team's tenant.
    #[arg(long, value_name = "ID", default_value = "team")]
    tenant_id: TenantId,
    /// Start despite a corrupt write-ahead log. DATA LOSS: discards all acknowledged writes after the corrupt record
    /// (data_damaged_log).
    #[arg(long)]
    accept_damaged_log: bool,
    /// Print JSON instead of the banner. The server prints one line when it is ready.
    #[arg(long)]
    json: bool,
}

const NO_BACKUP: &str = "none";

impl Args {
    fn root(&self) -> PathBuf {
        let default = || context::default_data_dir().with_file_name("waggle-standalone");
        self.data.clone().unwrap_or_else(default)
    }

    fn backup_location(&self) -> Option<&str> {
        self.backup_to.as_deref().filter(|to| *to != NO_BACKUP)
    }

    /// The value of `gateway.backup`.
    fn backup_choice(&self) -> &'static str {
        match self.backup_to.as_deref() {
            Some(NO_BACKUP) => "none",
            None if config::public_host(&self.url).is_some() => "undecided",
            _ => "scheduled",
        }
    }

    fn acme(&self, dir: &DataDir, clock: &Arc<dyn Clock>) -> Result<Option<Acme>> {
        let prepare = |directory| Acme::prepare(directory, &self.url, &dir.root().join("acme"), clock);
        self.acme.as_deref().map(prepare).transpose()
    }
}

/// Continuous backup, which belongs to the commands above the roles.
pub(crate) struct Backup<Work> {
    /// Takes the data directory, the location and further options. Returns the work for a thread.
    pub(crate) prepare: fn(&std::path::Path, &str, &[String]) -> Result<Work>,
    /// Archives what is left.
    pub(crate) finish: fn(),
}

pub(crate) fn run(args: &Args, follower: &Backup<impl FnOnce() + Send + 'static>) -> Result<()> {
    dev::keep_files_private();
    let clock: Arc<dyn Clock> = Arc::new(System::new());
    let root = args.root();
    refuse_cluster(&DataDir::new(&root))?;
    args.curator.checked_model()?;
    // A server that has run before must come up again, and shows a condition instead.
    if args.backup_choice() == "undecided" && !DataDir::new(&root).started().exists() {
        let what = "a server with a public URL needs a backup, or the loss of its disk loses everything";
        let next = "pass --backup-to with a directory on another disk, with s3://BUCKET/PREFIX, or with none";
        return Err(Failure::new(failure::USAGE, what).next(next).into());
    }
    let home = Home::claim(&root, &*clock)?;
    let acme = args.acme(&home.claimed.dir, &clock)?;
    let config::Settings {
        node, gateway, started, ..
    } = config::load(
        args,
        &home.claimed.dir,
        home.claimed.identity.node,
        acme.as_ref().map(Acme::file),
    )?;
    logging::start(gateway.log().filter(), gateway.log().format())?;
    if let Some(folder) = args
        .downloads
        .as_ref()
        .filter(|folder| !folder.join("SHA256SUMS").is_file())
    {
        print_error(&format!(
            "warning: {} has no SHA256SUMS, so no client is offered; `make dist-client` fills it",
            folder.display()
        ));
    }
    if root.join("dev-key").exists() && args.tenant_id.as_str() != "dev" {
        print_error("warning: what `waggle dev` stored here is in the tenant dev; pass --tenant-id dev to serve it");
    }
    let recipients = args.backup_recipient.iter().map(|key| format!("--recipient={key}"));
    let mut options: Vec<String> = recipients.chain([format!("--keep={}", args.backup_keep)]).collect();
    options.extend(args.json.then(|| "--json".to_owned()));
    let backup = args
        .backup_location()
        .map(|to| (follower.prepare)(home.claimed.dir.root(), to, &options));
    let backup = backup.transpose()?;
    dev::runtime()?.block_on(Box::pin(serve(
        args,
        &home,
        (&node, &gateway, acme, started),
        clock,
        (backup, follower.finish),
    )))
}

/// This process reaches no other node, so it would never have a quorum.
fn refuse_cluster(dir: &DataDir) -> Result<()> {
    let Ok(identity::Identity { cluster, node }) = identity::Identity::load(dir) else {
        return Ok(());
    };
    if !waggle_node::has_other_nodes(&dir.cluster(), waggle_node::Identity { cluster, node }) {
        return Ok(());
    }
    let what = format!("{} belongs to a cluster of several nodes", dir.root().display());
    let next =
        "disable this service, and run `waggle node` and `waggle gateway` as docs/operate/single-node.md describes";
    Err(Failure::new(failure::CONFIGURATION, what).next(next).into())
}

async fn serve(
    args: &Args,
    home: &Home,
    (node_config, config, acme, started): (&NodeConfig, &GatewayConfig, Option<Acme>, super::preflight::Started),
    clock: Arc<dyn Clock>,
    (backup, finish_backup): (Option<impl FnOnce() + Send + 'static>, fn()),
) -> Result<()> {
    let (tasks, dir) = (Tasks::new(), &home.claimed.dir);
    shutdown::on_signals(&tasks)?;
    let reload = super::tls::on_hangup(&tasks)?;
    started.watch(&tasks)?;
    let metrics = observe::start(&tasks)?;
    let (mut public, admin) = gateway::listeners(config, &clock, &tasks)?;
    if let Some(acme) = &acme {
        public.tls = public.tls.map(|server| acme.answering_challenges(&server));
    }
    let admin_scheme = if admin.tls.is_some() { "https" } else { "http" };
    let node = start_node(args, home, node_config, &clock, &tasks).await?;
    let drained = CancellationToken::new();
    let (is_outdated, upgrade) = (
        node.placement().format < waggle_config::format::supported().highest,
        node.finalize_later(backup.is_some()),
    );
    let (running, channel) = home.serve(node, drained.clone(), &tasks);
    let mut bootstrap = home.bootstrap(channel.clone(), &*clock);
    // Somebody has replaced that key with one that expires, and a restart must not undo that.
    if bootstrap.has_ended(&dir.operator_key()).await? {
        tracing::warn!(
            "secrets/operator-key was revoked or rotated, and stays so; `waggle cluster operator-key --data {}` makes a key",
            dir.root().display()
        );
    } else {
        bootstrap.operator(&dir.operator_key(), config.environment()).await?;
    }
    home.claimed.mark_started()?;

    let options = GatewayOptions {
        public,
        admin: Some(admin),
        public_hosts: config.public_hosts().to_vec(),
        browser_origins: config.allowed_origins().to_vec(),
        environment: config.environment().to_owned(),
        pepper: Secret::new(home.pepper.clone()),
        cluster_secret: Secret::new(home.cluster_secret.clone()),
        nodes: vec![(home.claimed.identity.node, channel.clone())],
        connect: Connect::nowhere(),
        limits: config.limits().clone(),
        limits_for_all: false,
        clock: Arc::clone(&clock),
        metrics: Some(metrics),
        spool_dir: dir.root().join("uploads"),
        converter: waggle_client::converter::convert,
        drain_time: DRAIN_TIME_MAX,
        // There is no other gateway to go to.
        leave_time: Duration::ZERO,
        conformance: false,
    };
    let gateway = gateway::configure(Gateway::bind(options).await?, config, &tasks)?;
    metrics_listener::serve(config.metrics(), gateway.monitoring_routes(), drained.clone(), &tasks).await?;

    // Nothing can refuse the start any more. An earlier release cannot open the data after the upgrade, so a backup comes first.
    let awaits_backup = is_outdated && backup.is_some();
    let start_backup = |backup| {
        std::thread::Builder::new()
            .name("backup".to_owned())
            .spawn(backup)
            .context("start the backup")
    };
    let (mut backup, stopping) = (backup, tasks.stopping());
    if awaits_backup {
        tracing::info!("the data format will be upgraded once the backup has all that is stored");
    }
    if awaits_backup && invited_file(dir).exists() {
        tasks.spawn(Kind::Job, "format upgrade", async move {
            if let Some(Err(error)) = stopping.run_until_cancelled(upgrade).await {
                tracing::error!(%error, "the data format was not upgraded; the next start tries again");
            }
        });
    } else {
        // The first administrator needs the new format.
        backup.take_if(|_| awaits_backup).map(start_backup).transpose()?;
        stopping
            .run_until_cancelled(upgrade)
            .await
            .transpose()
            .context("upgrade the data format")?;
    }
    let link = first_link(args, home, config, (&gateway, channel), &*clock).await?;
    let place = curator::Place {
        dir,
        tenant: args.tenant_id.as_str(),
        environment: config.environment(),
        gateway: &gateway,
        clock: &clock,
    };
    Box::pin(curator::start(&args.curator, place, bootstrap, &tasks)).await?;

    let (address, mcp_url) = (gateway.public_address(), format!("{}/mcp", args.url));
    let admin_url = format!(
        "{admin_scheme}://{}",
        gateway.admin_address().unwrap_or(config.admin_listen())
    );
    identity::write(&dir.admin_url(), admin_url.as_bytes(), Access::Everyone)?;
    let ready = json!({
        "mcp_url": mcp_url,
        "listen": address,
        "admin_url": admin_url,
        "tenant": args.tenant_id.as_str(),
        "data_dir": dir.root(),
        "setup_link": link,
        "version": env!("CARGO_PKG_VERSION"),
    });
    let is_proxied = config.https().is_none() && args.url.starts_with("https://");
    print(&if args.json {
        format!("{ready}\n")
    } else {
        banner(args, home, (address, is_proxied), &admin_url, link.as_deref())
    })?;
    identity::write(&invited_file(dir), b"1\n", Access::Everyone)?;
    tracing::info!(mcp_url, admin_url, "ready");
    backup.map(start_backup).transpose()?;
    if let Some(acme) = acme {
        tasks.spawn(Kind::Job, "ACME", Box::pin(acme.keep_renewed(reload, tasks.stopping())));
    }

    gateway.serve(tasks.stopping()).await?;
    tokio::task::spawn_blocking(finish_backup).await?;
    drained.cancel();
    running.end(&tasks).await?;
    dev::ended_well(&tasks)
}

async fn start_node(
    args: &Args,
    home: &Home,
    config: &NodeConfig,
    clock: &Arc<dyn Clock>,
    tasks: &Tasks,
) -> Result<Node> {
    let (store, recall) = (node::store(config, args.accept_damaged_log), config.recall());
    let mut options = node::options(&home.claimed, store, home.place(), config.raft(), recall)?;
    options.no_other_copies = true;
    let models_dir = options.engine.embedding.models_dir.as_deref();
    let reranker = super::rerank::load(models_dir, recall.rerank_model(), recall.rerank_time_max())?;
    let node = node::start_when_there_is_space(options, clock, tasks)
        .await
        .context("start the node")?;
    if let Some(reranker) = reranker {
        node.set_reranker(reranker);
    }
    if let Some((url, key_file)) = recall.qdrant() {
        node.use_qdrant(url, key_file).context("use recall.qdrant_url")?;
    }
    node.set_federation_verify_interval(config.federation_verify_interval());
    if let Some(host) = config::public_host(&args.url) {
        node.set_public_host(&host);
    }
    node.set_federation_listen(config.federation_listen());
    node.set_upkeep(config.repair_after(), config.verify_interval());
    Ok(node)
}

/// Exists once the first administrator's link has been printed, or a restore has kept an administrator.
pub(super) fn invited_file(dir: &DataDir) -> PathBuf {
    dir.root().join("identity/invited")
}

/// A restore that has ended the sign-ins leads to a new link too. With an identity provider, `oidc.grants` names the administrators.
async fn first_link(
    args: &Args,
    home: &Home,
    config: &GatewayConfig,
    (gateway, channel): (&Gateway, Channel),
    clock: &dyn Clock,
) -> Result<Option<String>> {
    let (mut bootstrap, tenant) = (home.bootstrap(channel, clock), args.tenant_id.as_str());
    if invited_file(&home.claimed.dir).exists() {
        return Ok(None);
    }
    bootstrap.team(tenant).await?;
    if config.oidc().is_some() || config.sign_in().is_none() {
        return Ok(None);
    }
    let key_id = bootstrap.first_administrator(tenant, config.environment()).await?;
    let path = gateway
        .invite(key_id)
        .await
        .map_err(|why| anyhow!("invite the first administrator: {why}"))?;
    Ok(Some(format!("{}{path}", args.url)))
}

fn banner(
    args: &Args,
    home: &Home,
    (address, is_proxied): (SocketAddr, bool),
    admin_url: &str,
    link: Option<&str>,
) -> String {
    let (dir, url, tenant) = (&home.claimed.dir, &args.url, &args.tenant_id);
    let proxy = if is_proxied {
        ", over plain HTTP: your proxy must serve the URL"
    } else if args.acme.is_some() {
        "; a first certificate takes a few seconds, and the log says when it has come"
    } else {
        ""
    };
    let backup = match args.backup_location() {
        Some(location) => {
            let mut needed = vec![dir.pepper(), dir.cluster_secret(), config::file(dir)];
            needed.extend(args.certificate_file.iter().chain(&args.certificate_key_file).cloned());
            let mut needed = Vec::from_iter(needed.iter().map(|file| file.display().to_string()));
            needed.extend((!args.backup_recipient.is_empty()).then(|| "the private key of the backups".to_owned()));
            format!(
                "{location}; a restore also needs your own copies of {}",
                needed.join(", ")
            )
        }
        None => "none, so the loss of this disk loses everything; pass --backup-to".to_owned(),
    };
    let next = match link {
        Some(link) => {
            format!("Open this link to become the first administrator. It works once, within seven days:\n\n  {link}")
        }
        None => format!(
            "If no administrator can sign in, run on this machine:\n\n  export WAGGLE_ADMIN_URL={admin_url} WAGGLE_KEY=\"$(cat '{}')\"\n  \
             waggle person invite NAME --tenant-id {tenant}    # with --again for a listed person\n  \
             waggle person promote NAME --tenant-id {tenant}",
            dir.operator_key().display()
        ),
    };
    format!(
        "waggle {version} is ready at {url}\n\n  agents    {url}/mcp/agent\n  listens   {address}{proxy}\n  admin     {admin_url}\n  data      {data}\n  \
         settings  {settings}\n  backups   {backup}\n\n{next}\n",
        version = env!("CARGO_PKG_VERSION"),
        data = dir.root().display(),
        settings = config::file(dir).display(),
    )
}
