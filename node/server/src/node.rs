//! Starting and stopping a node.

use std::fmt;
use std::net::SocketAddr;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use futures::future::BoxFuture;
use tokio::sync::Notify;
use tonic::service::Routes;
use tonic::service::interceptor::InterceptedService;
use tonic::{Request, Status};
use waggle_config::format::Unsupported;
use waggle_config::runtime::clock::Clock;
use waggle_config::runtime::tasks::{Reason, Tasks};
use waggle_domain::base::format::FormatRange;
use waggle_domain::cluster::meta::{NodeId, NodeState, Placement};
use waggle_proto::rpc;
use waggle_proto::wire::{
    approval_service_server, archive_service_server, audit_service_server, backup_service_server,
    backup_status_service_server, cluster_service_server, document_service_server, erasure_service_server,
    handle_service_server, health_service_server, history_service_server, hook_service_server, insight_service_server,
    memory_service_server, meta_service_server, quota_service_server, transcript_service_server,
    transfer_service_server, usage_service_server,
};
use waggle_shard::Settings;
use waggle_store::{Identity, StoreOptions};

use crate::cluster::{self, Dial, Incoming, PEER_BYTES_MAX};
use crate::engine::kept_files::KeptFiles;
use crate::engine::repair::Upkeep;
use crate::engine::{Engine, EngineOptions};
use crate::federation::Site;
use crate::guards::quotas::SharedRates;
use crate::jobs::reembed::{self, Reembed};
use crate::jobs::retention::RetentionRuns;
use crate::jobs::scrub::{Scrubber, Scrubs};
use crate::jobs::sweep::Sweeps;
use crate::jobs::{self, Jobs};
use crate::migrate::raise::Raise;
use crate::relay::RelayLayer;
use crate::rpc::{
    ApprovalCalls, ArchiveCalls, AuditCalls, BackupCalls, ClusterCalls, ErasureCalls, HealthCalls, HistoryCalls,
    InsightCalls, MemoryCalls, MetaCalls, QuotaCalls, TenantCount, TopicCache, TranscriptCalls, TransferCalls,
    UsageCalls,
};
use crate::start::{self, Started};
use crate::start_error::StartError;
use crate::status::{self, NodeStatus};

/// Largest gRPC message: the largest call is a turn of 2 MiB, the largest answer 200 memories and 200 turns.
const MESSAGE_BYTES_MAX: usize = waggle_config::limits::RPC_BYTES_MAX;
/// How often a node that ends looks whether its last calls have let go of it.
const LET_GO_POLL: Duration = Duration::from_millis(10);
const BACKUP_POLL: Duration = Duration::from_millis(250);
/// How long a node that ends waits for the outcome of proposals whose shard has another leader now.
const IN_DOUBT_MAX: Duration = Duration::from_millis(500);

/// What a node is started with.
#[derive(Clone)]
pub struct NodeOptions {
    /// Where it keeps everything.
    pub data_dir: PathBuf,
    /// Bounds of the store and the expected identity.
    pub store: StoreOptions,
    /// Whose data it is.
    pub identity: Identity,
    /// Damage of the log is accepted although other nodes hold replicas, because none of them has all of it either.
    pub no_other_copies: bool,
    /// Where it keeps what it knows of the cluster.
    pub cluster_dir: PathBuf,
    /// How it came into the cluster.
    pub origin: ClusterOrigin,
    /// Where others reach it, host:port; empty in a cluster of one process.
    pub address: String,
    /// What fails together with it; may be empty.
    pub zone: String,
    /// Its share of the replicas, in percent of an ordinary node's: see [`waggle_domain::cluster::meta::NodeInfo::WEIGHTS`].
    pub weight: u32,
    /// Drawn when its data directory was made.
    pub incarnation: [u8; 16],
    /// What its release supports.
    pub formats: FormatRange,
    /// The way to other nodes.
    pub dial: Arc<dyn Dial>,
    /// Settings of consensus.
    pub raft: Settings,
    /// Sizes and times.
    pub engine: EngineOptions,
}

impl fmt::Debug for NodeOptions {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("NodeOptions")
            .field("identity", &self.identity)
            .field("data_dir", &self.data_dir)
            .finish_non_exhaustive()
    }
}

/// How a node came into its cluster. Only a node that was here before may have replicas, and then it must have them.
#[derive(Clone, Debug)]
pub enum ClusterOrigin {
    /// The cluster begins with this node, and no start of it was ever completed.
    New {
        /// Data shards.
        shard_count: u32,
        /// Replicas that each shard is to have as soon as there are nodes for them.
        replication: u32,
        /// By what gateways will know its secrets.
        secret_marks: Vec<u8>,
    },
    /// It has just joined a cluster, and no start of it was ever completed.
    Joined(Box<Placement>),
    /// It was here before.
    Known,
}

/// A running node.
pub struct Node {
    site: Arc<Site>,
    engine: Arc<Engine>,
    incoming: Arc<Incoming>,
    files: Arc<KeptFiles>,
    jobs: Jobs,
    scrubs: Arc<Scrubs>,
    wake_retention: Arc<Notify>,
    rates: Arc<SharedRates>,
    topics: Arc<TopicCache>,
    tenants: Arc<TenantCount>,
    /// Streams to other nodes.
    streams: Tasks,
}

/// Lets a call of another node in, or refuses it.
pub type Admit = Arc<dyn Fn(Request<()>) -> Result<Request<()>, Status> + Send + Sync>;

// Futures and services leave this crate without type parameters, boxed or as routes: their code is then made here once, and not
// again by every program and test that uses a node.
impl Node {
    /// Opens the data and starts the replicas. With one voter, waits until every shard leads and everything acknowledged is
    /// applied; with several the others may be away, and [`Self::status`] says what is missing.
    pub fn start(options: NodeOptions, clock: Arc<dyn Clock>) -> BoxFuture<'static, Result<Self, StartError>> {
        Box::pin(Self::open(options, clock, true))
    }

    /// Starts a node on data that is being restored or verified. It keeps its replicas running and nothing else: retention
    /// or ageing would remove what the backup holds, and federation would reach the peers of the original cluster.
    pub fn start_without_jobs(
        options: NodeOptions,
        clock: Arc<dyn Clock>,
    ) -> BoxFuture<'static, Result<Self, StartError>> {
        Box::pin(Self::open(options, clock, false))
    }

    /// Uses Qdrant for the tenants whose policy enables it. Call it before serving. Fails only on invalid settings.
    pub fn use_qdrant(&self, url: &str, api_key_file: Option<&std::path::Path>) -> std::io::Result<()> {
        crate::engine::qdrant::connect(&self.engine, url, api_key_file).map_err(std::io::Error::other)
    }

    async fn open(options: NodeOptions, clock: Arc<dyn Clock>, runs_jobs: bool) -> Result<Self, StartError> {
        crate::telemetry::describe();
        let files = KeptFiles::new(options.cluster_dir.join("uploads"));
        let port_file = options.cluster_dir.join("federation-port");
        let cluster_dir = options.cluster_dir.clone();
        let Started {
            engine,
            observer,
            reconciler,
            streams,
        } = start::start(options, clock).await?;
        status::warn_if_gone(&engine);
        let node = Self {
            site: Site::new(Arc::clone(&engine), streams.clone(), port_file),
            jobs: Jobs::new(Arc::clone(&engine)),
            incoming: Arc::clone(&reconciler.incoming),
            engine,
            files,
            streams,
            scrubs: Arc::default(),
            wake_retention: Arc::default(),
            rates: Arc::default(),
            topics: Arc::new(TopicCache::new()),
            tenants: Arc::default(),
        };
        let (jobs, engine) = (&node.jobs, || Arc::clone(&node.engine));
        let (incoming, scrubs) = (|| Arc::clone(&node.incoming), || Arc::clone(&node.scrubs));
        reconciler.start_jobs(jobs);
        if !runs_jobs {
            return Ok(node);
        }
        node.site.start_jobs(jobs);
        jobs.start(cluster::NodeProbes(engine()));
        jobs.start(cluster::Moves::new(engine()));
        jobs.start(jobs::StoreIndexes::new(
            engine(),
            Arc::clone(&observer),
            jobs.stopping(),
        ));
        jobs.start(jobs::LateVectors::new(engine(), observer));
        jobs.start(jobs::Sentences(engine()));
        jobs.start(jobs::Preload::new(engine()));
        jobs.start(jobs::QdrantSync(engine()));
        jobs.start(jobs::RequestIds(engine()));
        jobs.start(jobs::Verification::new(engine()));
        jobs.start(jobs::Gauges::new(engine(), Arc::clone(&jobs.board)));
        jobs.start(jobs::KeyExpiry::new(engine()));
        jobs.start(jobs::Suspensions::new(engine()));
        jobs.start(jobs::trash::Trash(engine()));
        jobs.start(Sweeps::new(engine()));
        jobs.start(Scrubber::new(engine(), incoming(), scrubs(), jobs.stopping()));
        jobs.start(RetentionRuns {
            engine: engine(),
            scrubs: scrubs(),
            wake: Arc::clone(&node.wake_retention),
        });
        jobs.start(jobs::Files {
            engine: engine(),
            incoming: incoming(),
            uploads: Arc::clone(&node.files),
        });
        if reembed::is_needed(&node.engine.options.embedding, &cluster_dir) && node.engine.embedder.is_available() {
            jobs.start(Reembed::new(engine()));
        }
        Ok(node)
    }

    /// Hands every shard that this node leads to another node, as far as there is one, and waits for the outcome of what it
    /// had proposed. Gives how many stayed.
    pub fn hand_over(&self) -> BoxFuture<'_, usize> {
        Box::pin(self.hand_all_over())
    }

    /// Reranks queries with this model from now on. Only the first call has an effect.
    pub fn set_reranker(&self, reranker: crate::Reranker) {
        self.engine.reranker.get_or_init(|| reranker);
    }

    /// Sets how often received records are compared with the peers'. Without it, or with zero, they never are.
    pub fn set_federation_verify_interval(&self, interval: Duration) {
        self.site.verify_interval.get_or_init(|| interval);
    }

    /// Sets `node.repair_after` and `node.verify_interval`, in place of their defaults. Only the first call has an effect.
    pub fn set_upkeep(&self, repair_after: Duration, verify_interval: Duration) {
        self.engine.repair.configured.get_or_init(|| Upkeep {
            repair_after,
            verify_interval,
        });
    }

    /// Installs the `[transcripts]` section of the configuration in the cluster's policy, once this node leads the meta shard.
    pub fn set_configured_transcripts(&self, section: Option<&str>) {
        *self.site.configured.lock() = section.map(str::to_owned);
    }

    /// Sets the UDP address for other sites. It is bound only once a peer has been invited.
    pub fn set_federation_listen(&self, address: SocketAddr) {
        self.site.set_listen(address);
    }

    /// Sets the host that invitations name if the address for other sites is a wildcard.
    pub fn set_public_host(&self, host: &str) {
        self.site.public_host.get_or_init(|| host.to_owned());
    }

    /// Lets this node raise old data to the oldest format that is served, whenever it leads the meta shard.
    pub fn start_raising(&self) {
        self.jobs.start(Raise(Arc::clone(&self.engine)));
    }

    /// Finalizes the newest format if this node is the whole cluster. Older releases cannot open the data afterwards.
    pub fn finalize_if_alone(&self) -> BoxFuture<'_, Result<(), Status>> {
        Box::pin(async { Ok(self.engine.finalize_if_alone().await?) })
    }

    /// Like [`Self::finalize_if_alone`], but it does not keep the node from stopping. With `awaits_backup`, it first waits until
    /// continuous backup has archived all that is stored now.
    pub fn finalize_later(&self, awaits_backup: bool) -> BoxFuture<'static, Result<(), Status>> {
        let (engine, now) = (Arc::downgrade(&self.engine), self.engine.clock.wall());
        Box::pin(async move {
            while let Some(engine) = engine.upgrade() {
                let is_due = engine.placement.load().format < engine.formats.highest;
                if !(is_due && awaits_backup) || engine.last_backup.archived_until() >= Some(now) {
                    return Ok(engine.finalize_if_alone().await?);
                }
                drop(engine);
                tokio::time::sleep(BACKUP_POLL).await;
            }
            Ok(())
        })
    }

    async fn hand_all_over(&self) -> usize {
        let stayed = cluster::transfer_all_for_shutdown(&self.engine).await;
        // Only the new leaders know it, and nothing of theirs arrives once streams have ended: a call would hang until its
        // gateway loses patience.
        let in_doubt = || {
            let handles = self.engine.shards.handles();
            handles
                .iter()
                .any(|handle| !handle.leads() && handle.status().proposals_in_flight > 0)
        };
        let deadline = tokio::time::Instant::now() + IN_DOUBT_MAX;
        while in_doubt() && tokio::time::Instant::now() < deadline {
            tokio::time::sleep(LET_GO_POLL).await;
        }
        stayed
    }

    /// Ends streams of other processes that would last as long as their connections. The server can be stopped after it.
    pub(crate) fn end_streams(&self) {
        self.engine.ending.cancel();
    }

    /// The gRPC services for gateways.
    pub fn services(&self) -> Routes {
        let engine = || Arc::clone(&self.engine);
        let memory = MemoryCalls { engine: engine() };
        let backup = BackupCalls { engine: engine() };
        let usage = UsageCalls { engine: engine() };
        let audit = AuditCalls { engine: engine() };
        let insight = InsightCalls {
            engine: engine(),
            topics: Arc::clone(&self.topics),
        };
        let history = HistoryCalls { engine: engine() };
        let hooks = MemoryCalls { engine: engine() };
        let handles = MemoryCalls { engine: engine() };
        let documents = MemoryCalls { engine: engine() };
        let quotas = QuotaCalls {
            engine: engine(),
            rates: Arc::clone(&self.rates),
        };
        let approvals = ApprovalCalls { engine: engine() };
        let meta = MetaCalls {
            tenants: Arc::clone(&self.tenants),
            jobs: Arc::clone(&self.jobs.board),
            engine: engine(),
            site: Arc::clone(&self.site),
        };
        let erasure = ErasureCalls {
            scrubs: Arc::clone(&self.scrubs),
            wake: Arc::clone(&self.wake_retention),
            engine: engine(),
            site: Arc::clone(&self.site),
        };
        let transfer = TransferCalls {
            engine: engine(),
            files: Arc::clone(&self.files),
        };
        let transcripts = TranscriptCalls { engine: engine() };
        rpc::routes(vec![
            memory_service_server::service(memory, MESSAGE_BYTES_MAX),
            backup_status_service_server::service(backup.clone(), MESSAGE_BYTES_MAX),
            backup_service_server::service(backup, MESSAGE_BYTES_MAX),
            health_service_server::service(HealthCalls { engine: engine() }, MESSAGE_BYTES_MAX),
            archive_service_server::service(ArchiveCalls { engine: engine() }, MESSAGE_BYTES_MAX),
            usage_service_server::service(usage, MESSAGE_BYTES_MAX),
            audit_service_server::service(audit, MESSAGE_BYTES_MAX),
            insight_service_server::service(insight, MESSAGE_BYTES_MAX),
            handle_service_server::service(handles, MESSAGE_BYTES_MAX),
            document_service_server::service(documents, MESSAGE_BYTES_MAX),
            hook_service_server::service(hooks, MESSAGE_BYTES_MAX),
            quota_service_server::service(quotas, MESSAGE_BYTES_MAX),
            approval_service_server::service(approvals, MESSAGE_BYTES_MAX),
            history_service_server::service(history, MESSAGE_BYTES_MAX),
            erasure_service_server::service(erasure, MESSAGE_BYTES_MAX),
            meta_service_server::service(meta, MESSAGE_BYTES_MAX),
            transfer_service_server::service(transfer, MESSAGE_BYTES_MAX),
            transcript_service_server::service(transcripts, MESSAGE_BYTES_MAX),
        ])
    }

    /// The same, and beside them the service for other nodes.
    pub(crate) fn services_with_cluster(&self, admit: Admit) -> Routes {
        let cluster = ClusterCalls {
            scrubs: Arc::clone(&self.scrubs),
            site: Arc::clone(&self.site),
            engine: Arc::clone(&self.engine),
            incoming: Arc::clone(&self.incoming),
        };
        let service = cluster_service_server::service(cluster, PEER_BYTES_MAX);
        let route = service.route();
        let admitted = InterceptedService::new(service, move |request| admit(request));
        let router = self.services().into_axum_router();
        router.route_service(&route, admitted).into()
    }

    /// How it stands.
    pub async fn status(&self) -> NodeStatus {
        let probed = tokio::task::spawn_blocking(self.status_probe()).await;
        probed.unwrap_or_else(|_| self.status_probe()())
    }

    /// The placement that it serves.
    pub fn placement(&self) -> Placement {
        Placement::clone(&self.engine.placement.load())
    }

    /// For the server of this node, behind the check of who calls.
    pub fn relay(&self) -> RelayLayer {
        RelayLayer::new(self.engine.node, &self.engine.peers)
    }

    /// Whether a node has left the cluster for good, as far as this one has heard.
    pub(crate) fn has_left(&self) -> impl Fn(NodeId) -> bool + Clone + Send + Sync + 'static + use<> {
        let placement = Arc::clone(&self.engine.placement);
        move |node| {
            let placement = placement.load();
            placement.node(node).is_some_and(|info| info.state == NodeState::Gone)
        }
    }

    /// Ends when the cluster has gone to a format version that this node does not support. The process must end then.
    pub fn outgrown(&self) -> impl Future<Output = Unsupported> + Send + 'static + use<> {
        let (outgrown, placement) = (self.engine.outgrown.clone(), Arc::clone(&self.engine.placement));
        let supported = self.engine.formats;
        async move {
            outgrown.cancelled().await;
            Unsupported {
                active: placement.load().format,
                supported,
            }
        }
    }

    /// Ends when the process must start again, to go on with its repair in place.
    pub fn needs_restart(&self) -> impl Future<Output = ()> + Send + 'static + use<> {
        self.engine.in_place.restart.clone().cancelled_owned()
    }

    /// A way to ask for the status without holding the node.
    pub fn status_probe(&self) -> impl Fn() -> NodeStatus + Clone + Send + Sync + 'static + use<> {
        let (engine, jobs) = (Arc::clone(&self.engine), Arc::clone(&self.jobs.board));
        move || status::of(&engine, jobs.all())
    }

    /// Stops background work, then consensus; logs are flushed by then. All gRPC servers must have ended before: whoever
    /// still holds a service keeps the database open. Gives who held it up, if anybody did.
    pub fn shutdown(self, time_max: Duration) -> BoxFuture<'static, Result<(), String>> {
        Box::pin(self.close(time_max))
    }

    async fn close(self, time_max: Duration) -> Result<(), String> {
        if !self.jobs.stop(time_max).await {
            return Err("a background task did not stop".to_owned());
        }
        self.site.close();
        drop(self.site);
        self.engine.embedder.shutdown();
        self.streams.stop_because(Reason::Asked);
        if !self.streams.finish(time_max).await {
            return Err("a stream to another node did not close".to_owned());
        }
        self.engine.shards.halt(time_max).await;
        self.engine.database.retain_row_sums(|_| false);
        let deadline = tokio::time::Instant::now() + time_max;
        while Arc::strong_count(&self.engine) > 1 && tokio::time::Instant::now() < deadline {
            tokio::time::sleep(LET_GO_POLL).await;
        }
        match Arc::try_unwrap(self.engine) {
            Ok(engine) => {
                let Engine {
                    shards,
                    storage,
                    verifier,
                    database,
                    ..
                } = engine;
                shards.shutdown(time_max).await.map_err(|late| late.to_string())?;
                tokio::task::spawn_blocking(move || {
                    verifier.close();
                    storage.close();
                    if database.is_below_reserve() == Ok(false)
                        && let Err(fault) = database.flush()
                    {
                        tracing::warn!(%fault, "the next start will replay the write-ahead log");
                    }
                })
                .await
                .map_err(|failed| failed.to_string())
            }
            Err(shared) => {
                let held = Arc::strong_count(&shared);
                Err(format!(
                    "{} calls or listeners still use the node",
                    held.saturating_sub(1)
                ))
            }
        }
    }
}
