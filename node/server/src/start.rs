//! Opening a node's data and starting what works on it.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicI64};
use std::time::Duration;

use parking_lot::{Mutex, RwLock};
use tokio::sync::Semaphore;
use tokio_util::sync::CancellationToken;
use waggle_config::format;
use waggle_config::runtime::clock::Clock;
use waggle_config::runtime::places::Places;
use waggle_config::runtime::tasks::{Reason, Tasks};
use waggle_domain::base::id::Principal;
use waggle_domain::base::time::Millis;
use waggle_domain::cluster::meta::{NodeInfo, NodeState, Placement, Replica, ShardId, ShardPlacement};
use waggle_domain::state::command::{ClusterCommand, Command};
use waggle_domain::state::tables::typed;
use waggle_encoder::DIMENSIONS;
use waggle_recall::cache::IndexCache;
use waggle_recall::rank::Tuning;
use waggle_shard::{Config, Member, Origin, Ports, Proposal, ReplicaConfig, ShardHandle, Shards};
use waggle_store::{Database, RaftStore};

use crate::cluster::{
    GrpcTransport, Hosted, HostedReplica, Incoming, Peers, PlacementCache, Reconciler, in_place, origin_if_empty,
};
use crate::engine::embed::Embedder;
use crate::engine::in_place::InPlace;
use crate::engine::indexing::IndexObserver;
use crate::engine::move_board::MoveBoard;
use crate::engine::permits::Permits;
use crate::engine::verifier::{self, Verifier};
use crate::engine::{Engine, EngineOptions};
use crate::node::{ClusterOrigin, NodeOptions};
use crate::start_error::StartError;

/// Exports at once.
const EXPORTS_MAX: usize = waggle_config::limits::TRANSFERS_MAX;
/// Those of one tenant.
const EXPORTS_PER_TENANT_MAX: usize = waggle_config::limits::TRANSFERS_PER_TENANT_MAX;
/// Longest time until a shard with one voter leads.
const ALONE_READY_MAX: Duration = Duration::from_secs(60);

/// A node's parts.
pub(crate) struct Started {
    pub(crate) engine: Arc<Engine>,
    pub(crate) observer: Arc<IndexObserver>,
    pub(crate) reconciler: Reconciler,
    pub(crate) streams: Tasks,
}

/// See [`crate::Node::start`].
pub(crate) async fn start(options: NodeOptions, clock: Arc<dyn Clock>) -> Result<Started, StartError> {
    check_other_copies(&options)?;
    let (own, store_dir) = (options.clone(), options.data_dir.clone());
    let discarding = tokio::task::spawn_blocking(move || in_place::discard_if_due(&own));
    discarding.await.map_err(|join| StartError::Init(join.to_string()))??;
    let error = match Box::pin(open(options.clone(), Arc::clone(&clock), &store_dir, None)).await {
        Err(error) => error,
        started => return started,
    };
    let Some(waiting) = Box::pin(in_place::options_to_wait(&options, &error, clock.wall())).await else {
        return Err(error);
    };
    tracing::error!(%error, "the database does not open; this node hosts nothing until it is repaired in place");
    Box::pin(open(
        waiting,
        clock,
        &store_dir,
        Some(format!("its database does not open: {error}")),
    ))
    .await
}

/// With `unopened`, the options name an empty database, and no replica is started.
async fn open(
    options: NodeOptions,
    clock: Arc<dyn Clock>,
    store_dir: &Path,
    unopened: Option<String>,
) -> Result<Started, StartError> {
    let engine_options = options.engine.clone();
    let (data_dir, store) = (options.data_dir.clone(), options.store.clone());
    let opening = tokio::task::spawn_blocking(move || Database::open(&data_dir, &store));
    let (database, embedder) = tokio::join!(opening, start_encoder(&engine_options));
    let database = database.map_err(|join| StartError::Init(join.to_string()))??;
    let indexes = Arc::new(IndexCache::new(
        embedder.model(),
        DIMENSIONS,
        engine_options.index_bytes_max,
    ));
    let observer = Arc::new(IndexObserver::new(Arc::clone(&indexes), Arc::clone(&database)));

    let node = options.identity.node;
    let placement = placement_at_start(&options, &database, &*clock)?;
    format::check(placement.format, options.formats)?;
    let hosted = hosted_at_start(&options, &placement)?;
    let known = Arc::new(PlacementCache::new(
        placement.clone(),
        placement_file(&options.cluster_dir),
    ));
    known
        .persist(&placement)
        .map_err(|error| StartError::Cluster(error.to_string()))?;
    let peers = Arc::new(Peers::new(node, Arc::clone(&options.dial)));
    peers.look_up_in(Arc::clone(&known));
    embedder.use_peers(node, &peers, Arc::clone(&known));
    let streams = Tasks::new();

    let storage = RaftStore::start(Arc::clone(&database), Box::new(end_process))?;
    let qdrant = Arc::new(crate::engine::qdrant::Qdrant::default());
    let verifier = Arc::new(Verifier::new(Arc::clone(&database), &options.cluster_dir));
    let wire = Arc::new(GrpcTransport::new(Arc::clone(&peers), streams.clone()));
    let ports = Ports {
        storage: Arc::clone(&storage),
        wire: Arc::clone(&wire) as _,
        observer: Arc::new(verifier::Observer {
            verifier: Arc::clone(&verifier),
            next: Arc::new(crate::engine::qdrant::Observer {
                qdrant: Arc::clone(&qdrant),
                next: Arc::clone(&observer) as _,
            }),
        }) as _,
        clock: Arc::new(StampClock(Arc::clone(&clock))) as _,
    };
    let mut replicas = replicas_at_start(&options, &hosted, &placement);
    if let Some(cause) = &unopened {
        replicas
            .drain(..)
            .for_each(|lost| database.damage().record(lost.shard, cause));
    }
    let mut in_place = InPlace::load(&options.cluster_dir);
    (in_place.unopened, in_place.is_catching_up) = (unopened, Database::has_set_aside(store_dir).into());
    let config = Config {
        replicas,
        settings: options.raft.clone(),
    };
    let shards = Shards::start(config, ports.clone())
        .await
        .inspect_err(|_| streams.stop_because(Reason::Asked))?;
    // A replica that is joining has no voters yet: its leader reaches this node only after it has started.
    let held = hosted.all();
    let is_alone = |handle: &ShardHandle| {
        let joins = held.get(&handle.shard()).is_some_and(|entry| entry.joining);
        handle.status().voters.len() <= 1 && !joins
    };
    let alone = shards.handles().iter().all(is_alone);
    let has_shards = !shards.handles().is_empty();
    if alone && has_shards {
        shards.wait_ready(ALONE_READY_MAX).await?;
    }
    if matches!(options.origin, ClusterOrigin::New { .. }) {
        init_cluster(&shards, &placement).await?;
    }
    // A running read cannot be interrupted, so one key's slow reads must not hold all permits.
    let reads = Permits::new(engine_options.reads_max, engine_options.reads_max / 2);
    let processors = std::thread::available_parallelism().map_or(1, usize::from);
    let engine = Arc::new(Engine {
        node,
        address: options.address.clone(),
        last_backup: crate::backup::LastBackup::load(&options.cluster_dir),
        backup_reports: crate::backup::Reports::load(&options.cluster_dir),
        shards,
        storage,
        database,
        placement: known,
        peers,
        moves: MoveBoard::default(),
        agenda: Arc::clone(&observer.agenda),
        arrivals: Arc::clone(&observer.arrivals),
        qdrant,
        indexes,
        stored: Default::default(),
        embedder,
        clock,
        tuning: tuning(&engine_options),
        reranker: Default::default(),
        options: engine_options,
        reads,
        long_texts: Permits::new(processors, processors),
        loads: Arc::new(Semaphore::new(processors)),
        warming: Default::default(),
        exports: Places::new(EXPORTS_MAX, EXPORTS_PER_TENANT_MAX),
        ending: CancellationToken::new(),
        disks: RwLock::default(),
        repair: Default::default(),
        verifier,
        load: Default::default(),
        unfit_at: Mutex::default(),
        too_small_at: Mutex::default(),
        clock_ahead_ms: AtomicI64::new(0),
        leaving: AtomicBool::new(false),
        formats: options.formats,
        activated: Mutex::default(),
        watches: Default::default(),
        section_guards: Default::default(),
        erased_texts: Default::default(),
        switch_waited_for: tokio::sync::Notify::new(),
        caught_up_terms: Mutex::default(),
        compressing: Default::default(),
        in_place,
        outgrown: CancellationToken::new(),
    });
    wire.engine.get_or_init(|| Arc::downgrade(&engine));
    let reconciler = Reconciler {
        engine: Arc::clone(&engine),
        ports,
        hosted,
        store_dir: store_dir.to_owned(),
        incoming: Arc::new(Incoming::new(options.cluster_dir.join("incoming"))),
        led_since: Mutex::default(),
        start_retry_at: Mutex::default(),
        address: options.address,
        zone: options.zone,
        weight: options.weight,
    };
    Ok(Started {
        engine,
        observer,
        reconciler,
        streams,
    })
}

/// A start that accepts damage forgets acknowledged entries. Together with one other voter that lacks them, too, this node
/// could elect a leader without them. Asked before the store is opened, because opening it ends the damage.
fn check_other_copies(options: &NodeOptions) -> Result<(), StartError> {
    if !options.store.accept_damaged_log || options.no_other_copies {
        return Ok(());
    }
    let kept = PlacementCache::read(&placement_file(&options.cluster_dir), options.identity.cluster);
    // Whatever their state: consensus is ahead of the placement.
    let shared = |shard: &&ShardPlacement| {
        let is_here = |replica: &Replica| replica.node == options.identity.node;
        shard.replicas.iter().any(is_here) && !shard.replicas.iter().all(is_here)
    };
    let why = match kept.map(|placement| placement.shards.iter().filter(shared).count()) {
        Some(0) => return Ok(()),
        Some(shards) => format!("Other nodes host replicas of {shards} of this node's shards"),
        None => "This node's cluster state cannot be read, so other nodes may host replicas".to_owned(),
    };
    let node = options.identity.node.0;
    Err(StartError::OtherCopies { node, why })
}

/// Whether the data in this directory belongs to a cluster that has other nodes.
pub fn has_other_nodes(cluster_dir: &Path, identity: waggle_store::Identity) -> bool {
    let is_other = |node: &NodeInfo| node.id != identity.node && node.state != NodeState::Gone;
    PlacementCache::read(&placement_file(cluster_dir), identity.cluster)
        .is_some_and(|placement| placement.nodes.iter().any(is_other))
}

fn placement_file(cluster_dir: &Path) -> PathBuf {
    cluster_dir.join("placement")
}

/// The newest placement that is to be had without asking anybody: that of the meta shard if a replica of it is here, or
/// the one that a former process kept.
fn placement_at_start(options: &NodeOptions, database: &Database, clock: &dyn Clock) -> Result<Placement, StartError> {
    let stored = database.read(ShardId::META, typed::placement)?;
    let kept = PlacementCache::read(&placement_file(&options.cluster_dir), options.identity.cluster);
    let newest = stored.into_iter().chain(kept).max_by_key(|placement| placement.version);
    match (newest, &options.origin) {
        (Some(placement), _) => Ok(placement),
        (None, ClusterOrigin::Joined(placement)) => Ok(Placement::clone(placement)),
        (
            None,
            ClusterOrigin::New {
                shard_count,
                replication,
                secret_marks,
            },
        ) => {
            let node = NodeInfo {
                id: options.identity.node,
                address: options.address.clone(),
                zone: options.zone.clone(),
                weight: options.weight,
                state: NodeState::Active,
                joined_at: clock.wall(),
                incarnation: options.incarnation,
                formats: options.formats,
            };
            let cluster = options.identity.cluster;
            Ok(Placement {
                secret_marks: secret_marks.clone(),
                ..Placement::initial(cluster, node, *shard_count, *replication)
            })
        }
        (None, ClusterOrigin::Known) => Err(StartError::NoPlacement),
    }
}

fn hosted_at_start(options: &NodeOptions, placement: &Placement) -> Result<Hosted, StartError> {
    let file = options.cluster_dir.join("replicas");
    if let Some(hosted) = Hosted::open(file.clone()).map_err(StartError::Cluster)? {
        return Ok(hosted);
    }
    // The first start, or data from before this list was kept: then there was one node, which holds everything.
    let held = match options.origin {
        ClusterOrigin::Joined(_) => BTreeMap::new(),
        ClusterOrigin::New { .. } | ClusterOrigin::Known => placement
            .replicas_on(options.identity.node)
            .map(|(shard, replica)| {
                let entry = HostedReplica {
                    replica: replica.id,
                    joining: false,
                };
                (shard, entry)
            })
            .collect(),
    };
    Hosted::create(file, held).map_err(|error| StartError::Cluster(error.to_string()))
}

fn replicas_at_start(options: &NodeOptions, hosted: &Hosted, placement: &Placement) -> Vec<ReplicaConfig> {
    let is_new = matches!(options.origin, ClusterOrigin::New { .. });
    let replicas = hosted.all().into_iter();
    replicas
        .map(|(shard, entry)| ReplicaConfig {
            shard,
            replica: entry.replica,
            origin: if entry.joining {
                origin_if_empty(placement, shard, entry.replica, options.identity.node)
            } else if is_new {
                let member = Member::new(options.identity.node, options.address.clone());
                Origin::New {
                    members: BTreeMap::from([(entry.replica, member)]),
                }
            } else {
                Origin::Known
            },
        })
        .collect()
}

/// The first entry of a cluster; again it changes nothing.
async fn init_cluster(shards: &Shards, placement: &Placement) -> Result<(), StartError> {
    let Some(meta) = shards.get(ShardId::META) else {
        return Err(StartError::Init(
            "this node hosts no replica of the meta shard".to_owned(),
        ));
    };
    let proposal = Proposal {
        principal: Principal("system".to_owned()),
        request: None,
        command: Command::Cluster(ClusterCommand::InitCluster(placement.clone())),
    };
    let proposed = meta
        .propose(proposal, Duration::from_secs(30))
        .await
        .map_err(|error| StartError::Init(error.to_string()))?;
    match proposed.outcome {
        waggle_domain::state::outcome::Outcome::Rejected(rejection) => Err(StartError::Init(rejection.to_string())),
        _ => Ok(()),
    }
}

/// Without a usable model the node starts all the same and says "lexical only"; nothing is ever embedded with noise.
async fn start_encoder(options: &EngineOptions) -> Embedder {
    waggle_language::text::enable_languages(&options.embedding.languages);
    let options = options.clone();
    let loaded = tokio::task::spawn_blocking(move || Embedder::load(&options)).await;
    loaded.unwrap_or_else(|error| Embedder::lexical_only(format!("loading the model failed: {error}")))
}

fn tuning(options: &EngineOptions) -> Tuning {
    let mut tuning = Tuning {
        exact_scan_max: options.exact_scan_max,
        ..Tuning::default()
    };
    if let Some(percent) = options.embedding.min_similarity_percent {
        tuning.meaning_floor = f32::from(percent) / 100.0;
    }
    tuning
}

/// After a failed synced write nobody knows what is on the disk: going on could lose what was acknowledged.
fn end_process(fault: &waggle_store::Fault) {
    tracing::error!(%fault, "a synced write failed; exiting, and the next start replays the log on disk");
    std::process::abort();
}

/// Wall time for stamps, from the clock of the node.
struct StampClock(Arc<dyn Clock>);

impl waggle_shard::Clock for StampClock {
    fn now(&self) -> Millis {
        self.0.wall()
    }
}
