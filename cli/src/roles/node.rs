//! `waggle node`: stores memories, takes part in consensus, answers gateways and other nodes over mutual TLS.

use std::os::unix::process::CommandExt as _;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use anyhow::{Context as _, Result, bail};
use tokio::net::TcpListener;
use tokio_util::sync::CancellationToken;
use tonic::transport::Server;
use waggle_client::failure::{self, Failure};
use waggle_config::NodeConfig;
use waggle_config::certificates::{Role, Subject};
use waggle_config::checked::{self, RaftConfig, RecallConfig};
use waggle_config::identity::{self, Access, Identity};
use waggle_config::peer_tls::PeerTls;
use waggle_config::runtime::clock::{Clock, System};
use waggle_config::runtime::tasks::{Reason, Tasks};
use waggle_domain::base::time::Millis;
use waggle_domain::cluster::meta::{NodeId, NodeInfo, NodeState};
use waggle_gateway::join_token::{self, Token};
use waggle_node::{
    ClusterOrigin, Dial, Health, JoinError, JoinRequest, Node, NodeOptions, RunningNode, Start, StoreOptions, TlsDial,
};
use waggle_proto::wire::meta_service_client::MetaServiceClient;
use waggle_runtime::{channel, logging, metrics_listener, observe};

use super::bootstrap::Bootstrap;
use super::preflight::{self, Process};
use super::prepare::{self, Claimed, WhenNew};
use super::{dev, listen, open_files, shutdown};

/// Connections that wait to be accepted.
const BACKLOG: u32 = 1_024;
/// How long a new node asks to be let in.
const JOIN_TIME_MAX: Duration = Duration::from_secs(60);

#[derive(clap::Args)]
pub(crate) struct Args {
    /// The configuration file.
    #[arg(long, value_name = "FILE")]
    config: PathBuf,
    /// Exit when standard input closes, so that the process does not outlive its parent.
    #[arg(long, hide = true)]
    stop_with_stdin: bool,
    /// Start despite a corrupt write-ahead log. DATA LOSS: discards all acknowledged writes after the corrupt record
    /// (data_damaged_log).
    #[arg(long)]
    accept_damaged_log: bool,
    /// With --accept-damaged-log on a replicated node: confirm that no other node has an intact replica.
    #[arg(long, requires = "accept_damaged_log")]
    no_other_copies: bool,
}

pub(crate) fn run(args: Args) -> Result<()> {
    dev::keep_files_private();
    let raw = crate::config_file::load(&args.config);
    let config = checked::node(&raw)?;
    let started = preflight::start(&args.config, &raw, Process::Node)?;
    let clock: Arc<dyn Clock> = Arc::new(System::new());
    // Before anything is opened: without certificates there is no service.
    let tls = PeerTls::load(config.tls().clone(), Role::Node, Arc::clone(&clock))?;
    logging::start(config.log().filter(), config.log().format())?;
    dev::runtime()?.block_on(Box::pin(serve(&args, config, tls, clock, started)))
}

/// Waits while the database does not open on a full disk, because the data is sound and a restart would not help.
pub(super) async fn start_when_there_is_space(
    options: NodeOptions,
    clock: &Arc<dyn Clock>,
    tasks: &Tasks,
) -> Result<Node> {
    const RETRY_EVERY: Duration = Duration::from_secs(5);
    loop {
        match Node::start(options.clone(), Arc::clone(clock)).await {
            Err(error @ waggle_node::StartError::Open(_)) if error.lacks_space() => {
                tracing::error!(path = %options.data_dir.display(), "the disk is full; waiting for free space to open the database");
            }
            started => return Ok(started?),
        }
        if tokio::time::timeout(RETRY_EVERY, tasks.stopping().cancelled())
            .await
            .is_ok()
        {
            anyhow::bail!("stopped while waiting for free disk space");
        }
    }
}

async fn serve(
    args: &Args,
    config: NodeConfig,
    tls: PeerTls,
    clock: Arc<dyn Clock>,
    started: preflight::Started,
) -> Result<()> {
    let tasks = Tasks::new();
    shutdown::on_signals(&tasks)?;
    if args.stop_with_stdin {
        shutdown::on_end_of_stdin(&tasks)?;
    }
    let metrics = observe::start(&tasks)?;
    super::tls::watch(&tls, &tasks)?;
    started.watch(&tasks)?;
    let dial: Arc<dyn Dial> = Arc::new(TlsDial::new(tls.clone(), config.dial()));
    let (claimed, origin) = tokio::select! {
        entered = enter(&config, &tls, Arc::clone(&dial)) => entered?,
        () = tasks.stopping().cancelled_owned() => return dev::ended_well(&tasks),
    };
    tls.is_for(Subject {
        role: Role::Node,
        id: claimed.identity.node.0,
    })?;
    let place = Place {
        address: config.advertise().to_owned(),
        zone: config.zone().to_owned(),
        weight: config.weight(),
        origin,
        dial,
    };
    let mut options = options(
        &claimed,
        store(&config, args.accept_damaged_log),
        place,
        config.raft(),
        config.recall(),
    )?;
    options.no_other_copies = args.no_other_copies;
    let models_dir = options.engine.embedding.models_dir.as_deref();
    let reranker = super::rerank::load(
        models_dir,
        config.recall().rerank_model(),
        config.recall().rerank_time_max(),
    )?;
    // Taken now, so that a start that must fail does so before the log is read; others are refused until the node answers.
    let socket = listen::bind(config.listen()).with_context(|| format!("listen at {}", config.listen()))?;
    let stop = CancellationToken::new();
    let health = Health::new(metrics, &tasks);
    let admin = TcpListener::bind(config.admin_listen())
        .await
        .with_context(|| format!("listen at {}", config.admin_listen()))?;
    health.serve_admin(admin, stop.clone(), &tasks);
    metrics_listener::serve(config.metrics(), health.routes(), stop.clone(), &tasks).await?;
    let node = start_when_there_is_space(options, &clock, &tasks)
        .await
        .context("start the node")?;
    if let Some((url, api_key_file)) = config.recall().qdrant() {
        node.use_qdrant(url, api_key_file).context("use recall.qdrant_url")?;
    }
    claimed.mark_started()?;
    let listener = socket
        .listen(BACKLOG)
        .with_context(|| format!("listen at {}", config.listen()))?;
    let address = listener.local_addr().context("get the listening address")?;
    if let Some(reranker) = reranker {
        node.set_reranker(reranker);
    }
    node.set_federation_verify_interval(config.federation_verify_interval());
    node.set_upkeep(config.repair_after(), config.verify_interval());
    node.set_configured_transcripts(config.transcripts());
    node.start_raising();
    node.set_federation_listen(config.federation_listen());
    let (outgrown, needs_restart) = (node.outgrown(), node.needs_restart());
    health.started(node.status_probe());
    let running = RunningNode::serve_tls(node, listener, &tls, claimed.identity.cluster, stop, &tasks);
    tracing::info!(%address, node = %claimed.identity.node, cluster = %claimed.identity.cluster, "ready");
    let unsupported = tokio::select! {
        () = tasks.stopping().cancelled_owned() => None,
        () = needs_restart => {
            tasks.stop_because(Reason::Asked);
            // Its database is about to be discarded, so it need not close well.
            if let Err(error) = running.end(&tasks).await {
                tracing::warn!(%error, "the node did not stop in time");
            }
            return if shutdown::was_signalled() { Ok(()) } else { Err(restart()) };
        }
        unsupported = outgrown => {
            tasks.stop_because(Reason::Asked);
            Some(unsupported)
        }
    };
    running.end(&tasks).await?;
    match unsupported {
        Some(unsupported) => Err(unsupported.into()),
        None => dev::ended_well(&tasks),
    }
}

/// Replaces this process with a new one that has the same ID, so that no supervisor is needed. Returns only if that fails.
fn restart() -> anyhow::Error {
    tracing::warn!("starting again, to discard the damaged replicas");
    let mut arguments = std::env::args_os();
    let name = arguments.next().unwrap_or_default();
    // An upgrade may have replaced the file.
    let program = std::env::current_exe().ok().filter(|path| path.exists());
    let mut command = std::process::Command::new(program.unwrap_or_else(|| name.clone().into()));
    anyhow::Error::new(command.arg0(name).args(arguments).exec()).context("start this node again")
}

/// Bounds of the store, from the configuration.
pub(super) fn store(config: &NodeConfig, accept_damaged_log: bool) -> impl FnOnce(Start) -> StoreOptions + use<> {
    let store_bytes = usize::try_from(config.store_bytes_max()).unwrap_or(usize::MAX);
    let reserve = config.disk_reserve_bytes();
    move |start| StoreOptions {
        reserve_bytes: reserve,
        accept_damaged_log,
        open_files_max: open_files::for_tables(),
        ..StoreOptions::with_budget(start, store_bytes)
    }
}

/// The data directory, and how this node came into its cluster. One without an identity joins with its token, or is
/// refused: nothing forms itself from an empty directory.
async fn enter(config: &NodeConfig, tls: &PeerTls, dial: Arc<dyn Dial>) -> Result<(Claimed, ClusterOrigin)> {
    let node = NodeId(tls.subject().id);
    let Some(token_file) = config.join_token_file() else {
        let claimed = prepare::claim(config.data_dir(), WhenNew::Refuse)?;
        return known(claimed);
    };
    let locked = prepare::lock_root(config.data_dir())?;
    match locked.identity {
        Some(_) if locked.dir.started().exists() => {
            drop(locked);
            known(prepare::claim(config.data_dir(), WhenNew::Refuse)?)
        }
        // A join that did not end is begun again; the cluster recognises the directory.
        known_identity => {
            let text = identity::read_key(token_file).context("read node.join_token_file")?;
            let token = Token::parse(&text).map_err(|bad| Failure::new(failure::CONFIGURATION, bad.to_string()))?;
            if let Some(found) = known_identity
                && (found.cluster, found.node) != (token.cluster, node)
            {
                let root = locked.dir.root().display();
                let what = format!(
                    "{root} belongs to {} in cluster {}, but the certificate is for {node} and the token for cluster \
                     {}",
                    found.node, found.cluster, token.cluster
                );
                return Err(Failure::new(failure::CONFIGURATION, what)
                    .code("data_wrong_identity")
                    .next("start it with its own certificate and a token of its cluster, or specify an empty directory")
                    .into());
            }
            let request = JoinRequest {
                node: NodeInfo {
                    id: node,
                    address: config.advertise().to_owned(),
                    zone: config.zone().to_owned(),
                    weight: config.weight(),
                    state: NodeState::Active,
                    joined_at: Millis(0),
                    incarnation: prepare::incarnation(&locked.dir)?,
                    formats: waggle_config::format::supported(),
                },
                token: token.id.clone(),
                secret_hash: join_token::hash(&token.secret),
                contacts: token.contacts.clone(),
            };
            let placement = waggle_node::join(&request, dial, JOIN_TIME_MAX)
                .await
                .map_err(not_let_in)?;
            if placement.cluster != token.cluster {
                bail!(
                    "the token is for cluster {}, but cluster {} responded",
                    token.cluster,
                    placement.cluster
                );
            }
            tracing::info!(%node, cluster = %token.cluster, "joined");
            let claimed = match known_identity {
                Some(_) => {
                    drop(locked);
                    prepare::claim(config.data_dir(), WhenNew::Refuse)?
                }
                None => {
                    identity::write(&locked.dir.joined(), b"1\n", Access::Everyone)?;
                    locked.create(Identity {
                        cluster: token.cluster,
                        node,
                    })?
                }
            };
            Ok((claimed, ClusterOrigin::Joined(Box::new(placement))))
        }
    }
}

/// The page of the error says what a node that lost its directory does.
fn not_let_in(error: JoinError) -> anyhow::Error {
    let (code, next) = match &error {
        JoinError::Unsupported(unsupported) => return (*unsupported).into(),
        JoinError::NumberTaken(_) => (
            failure::CONFIGURATION,
            "node IDs cannot be reused: a node that lost its directory must join with a new ID and a certificate for \
             that ID",
        ),
        JoinError::Refused(_) => (
            failure::CONFIGURATION,
            "write a new token from `waggle cluster join-token` to node.join_token_file",
        ),
        JoinError::Unreachable { .. } => (
            failure::UNAVAILABLE,
            "check the addresses in the token, firewalls, and that one CA signed all certificates; then restart",
        ),
    };
    Failure::new(code, error.to_string()).next(next).into()
}

fn known(claimed: Claimed) -> Result<(Claimed, ClusterOrigin)> {
    if claimed.is_new {
        return Err(Failure::new(
            failure::CONFIGURATION,
            format!("the first start in {} did not complete", claimed.dir.root().display()),
        )
        .next(if claimed.dir.joined().exists() {
            "it joined a cluster: set node.join_token_file again"
        } else {
            "run `waggle cluster init` again"
        })
        .into());
    }
    Ok((claimed, ClusterOrigin::Known))
}

/// The first operator of a new cluster.
pub(super) async fn init(claimed: &Claimed, node: &Node, clock: &dyn Clock) -> Result<()> {
    let pepper = identity::read_secret(&claimed.dir.pepper())?;
    let (client, incoming) = channel::in_memory();
    let (services, done) = (node.services(), CancellationToken::new());
    let server = Server::builder()
        .add_routes(services)
        .serve_with_incoming_shutdown(incoming, done.clone().cancelled_owned());
    let work = async {
        let meta = MetaServiceClient::new(client);
        let made = Bootstrap {
            meta,
            pepper: &pepper,
            clock,
        }
        .operator(&claimed.dir.operator_key(), "prod")
        .await;
        done.cancel();
        made
    };
    let (served, made) = tokio::join!(server, work);
    served.context("serve the first calls")?;
    made?;
    tracing::info!(key = %claimed.dir.operator_key().display(), "created the first operator key");
    Ok(())
}

/// Where a node is among the others.
pub(super) struct Place {
    pub(super) address: String,
    pub(super) zone: String,
    pub(super) weight: u32,
    pub(super) origin: ClusterOrigin,
    pub(super) dial: Arc<dyn Dial>,
}

/// What a node is started with.
pub(super) fn options(
    claimed: &Claimed,
    store: impl FnOnce(Start) -> StoreOptions,
    place: Place,
    raft: &RaftConfig,
    recall: &RecallConfig,
) -> Result<NodeOptions> {
    let identity = waggle_node::Identity {
        cluster: claimed.identity.cluster,
        node: claimed.identity.node,
    };
    let start = if claimed.has_store || !claimed.is_new {
        Start::Known(identity)
    } else {
        Start::Fresh(identity)
    };
    Ok(NodeOptions {
        data_dir: claimed.dir.store(),
        store: store(start),
        identity,
        no_other_copies: false,
        cluster_dir: claimed.dir.cluster(),
        origin: place.origin,
        address: place.address,
        zone: place.zone,
        weight: place.weight,
        incarnation: claimed.incarnation,
        formats: waggle_config::format::supported(),
        dial: place.dial,
        raft: waggle_node::raft_settings(raft),
        engine: waggle_node::engine_options(recall).context("fit recall.index_bytes_max into this machine")?,
    })
}
