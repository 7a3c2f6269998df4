//! `waggle gateway`: MCP and REST in front of nodes in other processes.

use std::path::{Path, PathBuf};
use std::sync::Arc;

use anyhow::{Context as _, Result, ensure};
use tokio_util::sync::CancellationToken;
use waggle_config::certificates::Role;
use waggle_config::certificates::https::HttpsCertificate;
use waggle_config::limits::DRAIN_TIME_MAX;
use waggle_config::peer_tls::PeerTls;
use waggle_config::runtime::clock::{Clock, System};
use waggle_config::runtime::tasks::{Kind, Tasks};
use waggle_config::{GatewayConfig, checked, identity};
use waggle_gateway::{Connect, Gateway, GatewayOptions, Listen, Secret};
use waggle_node::Dial as _;
use waggle_runtime::{logging, metrics_listener, observe};

use super::listed_nodes::ListedNodes;
use super::preflight::{self, Process};
use super::standalone::acme::{self, Acme};
use super::{dev, shutdown};

#[derive(clap::Args)]
pub(crate) struct Args {
    /// The configuration file.
    #[arg(long, value_name = "FILE")]
    config: PathBuf,
    /// Obtain and renew the certificate of gateway.public_url by ACME, as `waggle standalone --acme` does. This is for a lone
    /// gateway, which the authority reaches at port 443.
    #[arg(long, value_name = "URL", num_args = 0..=1, default_missing_value = acme::LETS_ENCRYPT, value_parser = acme::directory)]
    #[arg(requires = "acme_dir")]
    acme: Option<String>,
    /// The directory in which --acme keeps its account and the certificate.
    #[arg(long, value_name = "DIR", requires = "acme")]
    acme_dir: Option<PathBuf>,
    /// Exit when standard input closes, so that the process does not outlive its parent.
    #[arg(long, hide = true)]
    stop_with_stdin: bool,
}

pub(crate) fn run(args: Args) -> Result<()> {
    let mut raw = crate::config_file::load(&args.config);
    let clock: Arc<dyn Clock> = Arc::new(System::new());
    let (mut acme, mut flags) = (None, Vec::new());
    if let (Some(directory), Some(folder)) = (&args.acme, &args.acme_dir) {
        let config = checked::gateway(&raw)?;
        ensure!(!config.public_url().is_empty(), "--acme needs gateway.public_url");
        let prepared = Acme::prepare(directory, config.public_url(), folder, &clock)?;
        let file = prepared.file().display().to_string();
        for key in ["https.certificate_file", "https.key_file"] {
            raw.overlay_flag(key, "--acme", &file);
            flags.push((key, "--acme", file.clone()));
        }
        acme = Some(prepared);
    }
    let config = checked::gateway(&raw)?;
    let started = preflight::start(&args.config, &raw, Process::Gateway)?.with_flags(flags);
    let tls = PeerTls::load(config.tls().clone(), Role::Gateway, Arc::clone(&clock))?;
    let pepper = secret(config.pepper_file())?;
    let cluster_secret = secret(config.cluster_secret_file())?;
    logging::start(config.log().filter(), config.log().format())?;
    dev::runtime()?.block_on(Box::pin(serve(
        config,
        tls,
        (pepper, cluster_secret),
        acme,
        clock,
        started,
        args.stop_with_stdin,
    )))
}

async fn serve(
    config: GatewayConfig,
    tls: PeerTls,
    (pepper, cluster_secret): (Secret, Secret),
    acme: Option<Acme>,
    clock: Arc<dyn Clock>,
    started: preflight::Started,
    stop_with_stdin: bool,
) -> Result<()> {
    let tasks = Tasks::new();
    shutdown::on_signals(&tasks)?;
    if stop_with_stdin {
        shutdown::on_end_of_stdin(&tasks)?;
    }
    let metrics = observe::start(&tasks)?;
    super::tls::watch(&tls, &tasks)?;
    started.watch(&tasks)?;
    let dial = Arc::new(ListedNodes::new(tls.clone(), config.nodes())?);
    let nodes = dial.channels().collect();
    let listed = Arc::clone(&dial);
    let connect = Connect::by(move |node, address| dial.channel(node, address).map_err(|error| error.to_string()));
    let connect = connect.on_advertised(move |node, address| listed.note_advertised(node, address));
    dev::keep_files_private();
    let (mut public, admin) = listeners(&config, &clock, &tasks)?;
    if let Some(acme) = &acme {
        public.tls = public.tls.map(|server| acme.answering_challenges(&server));
    }
    let own = GatewayOptions {
        public,
        admin: Some(admin),
        public_hosts: config.public_hosts().to_vec(),
        browser_origins: config.allowed_origins().to_vec(),
        environment: config.environment().to_owned(),
        pepper,
        cluster_secret,
        nodes,
        connect,
        limits: config.limits().clone(),
        limits_for_all: false,
        clock,
        metrics: Some(metrics),
        // Gateways of one machine listen at different ports.
        spool_dir: std::env::temp_dir().join(format!("waggle-uploads-{}", config.listen().port())),
        converter: waggle_client::converter::convert,
        drain_time: DRAIN_TIME_MAX,
        leave_time: config.leave_time(),
        conformance: false,
    };
    let gateway = configure(Gateway::bind(own).await?, &config, &tasks)?;
    // Probes are answered until the drain is over.
    let drained = CancellationToken::new();
    metrics_listener::serve(config.metrics(), gateway.monitoring_routes(), drained.clone(), &tasks).await?;
    let admin_address = gateway.admin_address().unwrap_or(config.admin_listen());
    tracing::info!(address = %gateway.public_address(), %admin_address, "ready");
    if let Some(acme) = acme {
        let reload = super::tls::on_hangup(&tasks)?;
        tasks.spawn(Kind::Job, "ACME", Box::pin(acme.keep_renewed(reload, tasks.stopping())));
    }
    gateway.serve(tasks.stopping()).await?;
    drained.cancel();
    tasks.finish(DRAIN_TIME_MAX).await;
    dev::ended_well(&tasks)
}

/// Applies the settings that are not options of [`Gateway::bind`].
pub(super) fn configure(gateway: Gateway, config: &GatewayConfig, tasks: &Tasks) -> Result<Gateway> {
    let gateway = gateway
        .with_public_url(config.public_url())
        .with_warnings(config.warnings())
        .with_downloads(config.downloads().map(downloads).transpose()?)
        .with_tenant_admin(config.tenant_admin())
        .with_backup_choice(config.backup())
        .with_follower_reads(config.follower_reads());
    super::hooks::load_and_watch(gateway.hooks(), config.hooks_file().map(Path::to_owned), tasks)?;
    if let Some(oidc) = config.oidc() {
        gateway.enable_oidc(oidc.clone())?;
    }
    if let Some(sign_in) = config.sign_in() {
        let provider_secret = sign_in
            .provider_secret_file
            .as_deref()
            .map(identity::read_key)
            .transpose()?;
        gateway.enable_sign_in(sign_in.clone(), provider_secret.map(Secret::new));
    }
    if let Some(section) = config.transcripts() {
        tasks.spawn(Kind::Job, "transcripts policy", gateway.install_transcripts(section));
    }
    Ok(gateway)
}

/// The public and the admin listener, with HTTPS where it is configured.
pub(super) fn listeners(config: &GatewayConfig, clock: &Arc<dyn Clock>, tasks: &Tasks) -> Result<(Listen, Listen)> {
    let mut public = Listen::plain(config.listen()).with_idle_time(config.idle_time());
    let mut admin = Listen::plain(config.admin_listen());
    if let Some(https) = config.https() {
        let certificate = HttpsCertificate::load(https.clone(), Arc::clone(clock))?;
        let server = certificate.server_config().context("set up HTTPS")?;
        admin.tls = https.admin.then(|| Arc::clone(&server));
        public.tls = Some(server);
        super::tls::watch_https(certificate, tasks)?;
    }
    Ok((public, admin))
}

fn secret(path: &Path) -> Result<Secret> {
    Ok(Secret::new(identity::read_secret(path)?))
}

pub(super) fn downloads(folder: &Path) -> Result<PathBuf> {
    std::fs::read_dir(folder).with_context(|| format!("read the folder of client archives, {}", folder.display()))?;
    Ok(folder.to_owned())
}
