//! Level-triggered reconciliation of this node with the placement.
//!
//! Four background jobs do the work. Two learn new placements, from the local meta replica and from other nodes. One starts and
//! removes replicas. One reconciles the membership and leadership of the shards that this node leads and, on the leader of the meta
//! shard, decides the next placement.
//!
//! Every round starts from stored state. An interrupted round therefore needs no recovery: it is run again, on this node or
//! another.

use std::collections::{BTreeMap, HashMap};
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use parking_lot::Mutex;
use tokio::sync::watch::Receiver;
use tokio::time::Instant;
use tokio_stream::StreamExt as _;
use tonic::Status;
use waggle_domain::cluster::meta::{NodeId, NodeState, Placement, ShardId};
use waggle_domain::cluster::placement::moves::MoveState;
use waggle_domain::cluster::placement::{self, growth, repair};
use waggle_domain::state::tables::typed;
use waggle_proto::wire;
use waggle_proto::wire::meta_service_client::MetaServiceClient;
use waggle_shard::{Member, Origin, Ports, Position, ReplicaConfig, ShardHandle};
use waggle_store::RaftStore;

use super::change::change_placement;
use super::{Hosted, Incoming, leading};
use crate::engine::agenda::MetaChanges;
use crate::engine::{Engine, leader_eligibility};
use crate::error::CallError;
use crate::jobs::{Job, Jobs, Round};

/// Maximum interval between two rounds. A new placement starts a round immediately.
const ROUND_EVERY: Duration = Duration::from_millis(200);
/// The interval while every replica on this node is dormant.
const IDLE_ROUND_EVERY: Duration = Duration::from_secs(2);
/// How long after a leader change a shard is exempt from transfer to its preferred leader.
const REBALANCE_DELAY: Duration = Duration::from_secs(10);
/// Maximum number of leadership transfers in one pass of rebalancing or shedding. It does not apply to shedding with a stalled
/// disk.
const TRANSFERS_PER_ROUND_MAX: usize = 4;
/// Delay before retrying a replica that failed to start.
const START_RETRY_DELAY: Duration = Duration::from_secs(5);
/// How long to wait for a removed replica to stop.
pub(super) const STOP_TIME_MAX: Duration = Duration::from_secs(10);
/// How long to wait for a new placement to be written to the cache file.
const PERSIST_TIMEOUT: Duration = Duration::from_secs(1);
/// How long to watch a peer that sends no new placement before switching to the next peer.
const WATCH_IDLE_TIMEOUT: Duration = Duration::from_secs(5);

/// State shared by the reconciliation jobs.
pub(crate) struct Reconciler {
    pub(crate) engine: Arc<Engine>,
    pub(crate) ports: Ports<RaftStore>,
    pub(crate) hosted: Hosted,
    /// The directory of the node's own database, even if that does not open.
    pub(crate) store_dir: std::path::PathBuf,
    pub(crate) incoming: Arc<Incoming>,
    /// The last observed leader of each shard (0 for none), and when it was first observed.
    pub(crate) led_since: Mutex<HashMap<ShardId, (u64, Instant)>>,
    /// For each replica that failed to start, the earliest time of the next attempt.
    pub(crate) start_retry_at: Mutex<HashMap<ShardId, Instant>>,
    /// The address that this node advertises in the placement, along with the zone and weight below.
    pub(crate) address: String,
    pub(crate) zone: String,
    pub(crate) weight: u32,
}

/// Chooses how a replica starts if it has no data. The first replica of an added shard bootstraps the Raft group, because there is
/// no leader to wait for. Any other replica joins.
pub(crate) fn origin_if_empty(placement: &Placement, shard: ShardId, replica: u64, node: NodeId) -> Origin {
    if !growth::is_founder(placement, shard, replica) {
        return Origin::Joining;
    }
    let address = placement.node(node).map_or("", |info| info.address.as_str());
    Origin::New {
        members: BTreeMap::from([(replica, Member::new(node, address))]),
    }
}

impl Reconciler {
    pub(crate) fn start_jobs(self, jobs: &Jobs) {
        let reconciler = Arc::new(self);
        let changed = || reconciler.engine.placement.watch();
        jobs.start(LocalPlacement {
            reconciler: Arc::clone(&reconciler),
            changes: reconciler.engine.agenda.meta_changes(),
            applied: None,
        });
        jobs.start(RemotePlacement {
            reconciler: Arc::clone(&reconciler),
            next_peer: 0,
        });
        jobs.start(Replicas(Arc::clone(&reconciler), changed()));
        jobs.start(Leadership(Arc::clone(&reconciler), changed()));
    }
}

/// Starts and removes this node's replicas.
struct Replicas(Arc<Reconciler>, Receiver<u64>);

impl Job for Replicas {
    const NAME: &str = "replicas";
    const WAITS_FOR_RAISE: bool = false;
    const INTERVAL: Duration = ROUND_EVERY;

    async fn run(&mut self, round: &mut Round) {
        self.0.reconcile_replicas().await;
        round.next_in = self.0.idle_interval();
    }

    async fn woken(&mut self) {
        let _ = self.1.changed().await;
    }
}

/// Reconciles the membership and leadership of the shards that this node leads.
struct Leadership(Arc<Reconciler>, Receiver<u64>);

impl Job for Leadership {
    const NAME: &str = "leadership";
    const WAITS_FOR_RAISE: bool = false;
    const CALLS_PEERS: bool = true;
    const INTERVAL: Duration = ROUND_EVERY;

    async fn run(&mut self, round: &mut Round) {
        self.0.reconcile_leadership().await;
        round.next_in = self.0.idle_interval();
    }

    async fn woken(&mut self) {
        let _ = self.1.changed().await;
    }
}

/// Reads the placement and the repair policy from this node's replica of the meta shard.
struct LocalPlacement {
    reconciler: Arc<Reconciler>,
    changes: MetaChanges,
    applied: Option<u64>,
}

impl Job for LocalPlacement {
    const NAME: &str = "local_placement";
    const WAITS_FOR_RAISE: bool = false;
    const INTERVAL: Duration = IDLE_ROUND_EVERY;

    async fn run(&mut self, round: &mut Round) {
        let engine = &self.reconciler.engine;
        let count = Some(self.changes.count());
        if count == self.applied || engine.shards.get(ShardId::META).is_none() {
            return;
        }
        let learned = engine.blocking_for(None, |engine| {
            if let Ok(Some(placement)) = engine.database.read(ShardId::META, typed::placement) {
                engine.learn(&placement);
            }
            if let Ok(policy) = engine.database.read(ShardId::META, typed::cluster_policy) {
                let is_paused = policy.resolve("repair.paused", "") == Some(1);
                engine.repair.is_paused.store(is_paused, Ordering::Relaxed);
                *engine.repair.is_in_place.lock() = Some(repair::is_in_place(&policy));
            }
            Ok(())
        });
        self.applied = round.check(learned.await).and(count);
    }

    async fn woken(&mut self) {
        self.changes.next().await;
    }
}

/// Watches the other nodes for placements, round-robin.
///
/// This also runs on nodes that host a meta replica. A replica that was removed from the meta shard may never learn of its removal
/// through Raft, and its node would trust the stale rows indefinitely.
struct RemotePlacement {
    reconciler: Arc<Reconciler>,
    next_peer: usize,
}

impl Job for RemotePlacement {
    const NAME: &str = "remote_placement";
    const WAITS_FOR_RAISE: bool = false;
    const CALLS_PEERS: bool = true;
    const INTERVAL: Duration = ROUND_EVERY;
    const WAITS_AT_START: bool = true;

    async fn run(&mut self, _: &mut Round) {
        let engine = &self.reconciler.engine;
        let placement = engine.placement.load().clone();
        let mut others: Vec<NodeId> = placement
            .nodes
            .iter()
            .filter(|node| node.id != engine.node && node.state != NodeState::Gone)
            .map(|node| node.id)
            .collect();
        let silent = engine.silent_nodes();
        if others.iter().any(|node| !silent.contains(node)) {
            others.retain(|node| !silent.contains(node));
        }
        let Some(node) = others
            .get(self.next_peer.checked_rem(others.len()).unwrap_or(0))
            .copied()
        else {
            return;
        };
        self.next_peer = self.next_peer.wrapping_add(1);
        let fallback = placement.node(node).map_or("", |info| info.address.as_str());
        if let Ok(channel) = engine.peers.channel(node, fallback) {
            let ended = watch(&self.reconciler, channel, placement.version).await;
            tracing::debug!(%node, %ended, "lost the placement stream from this node");
        }
    }
}

/// Learns placements from one peer until the stream closes or is idle for too long, and returns the reason. The next round watches
/// another peer.
async fn watch(reconciler: &Arc<Reconciler>, channel: tonic::transport::Channel, known_version: u64) -> Status {
    let mut client = MetaServiceClient::new(channel);
    let request = wire::WatchPlacementRequest { known_version };
    let mut placements = match tokio::time::timeout(WATCH_IDLE_TIMEOUT, client.watch_placement(request)).await {
        Ok(Ok(response)) => response.into_inner(),
        Ok(Err(status)) => return status,
        Err(_) => return Status::deadline_exceeded("no response"),
    };
    loop {
        match tokio::time::timeout(WATCH_IDLE_TIMEOUT, placements.next()).await {
            Ok(Some(Ok(placement))) => match wire::placement_of(placement) {
                Ok(placement) => {
                    let _ = reconciler
                        .engine
                        .blocking(move |engine| {
                            engine.learn(&placement);
                            Ok(())
                        })
                        .await;
                }
                Err(bad) => return Status::internal(bad.to_string()),
            },
            Ok(Some(Err(status))) => return status,
            Ok(None) => return Status::unavailable("the stream has ended"),
            // The peer may itself be cut off from new placements.
            Err(_) => return Status::ok("no new placement"),
        }
    }
}

impl Reconciler {
    /// Returns the longer interval if all replicas are dormant and this node is fit to lead. No work is missed, because any change
    /// of membership or leadership wakes its shard.
    fn idle_interval(&self) -> Option<Duration> {
        let handles = self.engine.shards.handles();
        let is_idle = !handles.is_empty() && handles.iter().all(ShardHandle::is_dormant);
        (is_idle && !leader_eligibility::is_unfit(&self.engine)).then_some(IDLE_ROUND_EVERY)
    }

    /// Starts the replicas that the placement assigns to this node, and removes those that it has dropped.
    async fn reconcile_replicas(self: &Arc<Self>) {
        let placement = self.engine.placement.load().clone();
        let node = self.engine.node;
        let is_copying = |id| placement.move_of(id).is_some_and(|mv| mv.state == MoveState::Copying);
        // Keep the checksums of moves that are newer than this placement: they may already have started.
        self.engine
            .database
            .retain_row_sums(|id| is_copying(id) || id.0 >= placement.next_move);
        if self.repair_in_place(&placement).await {
            return;
        }
        let hosted = self.hosted.all();
        for (shard, replica) in placement.replicas_on(node) {
            // A replica that is listed as hosted but is not running failed to start in an earlier round, and is retried.
            let hosts_other_replica = hosted.get(&shard).is_some_and(|entry| entry.replica != replica.id);
            if !hosts_other_replica
                && self.engine.shards.get(shard).is_none()
                && self.may_start(shard)
                && let Err(error) = self.start_replica(shard, replica.id).await
            {
                self.start_retry_at
                    .lock()
                    .insert(shard, Instant::now() + START_RETRY_DELAY);
                tracing::error!(%shard, replica = replica.id, error, "a replica could not be started");
            }
        }
        for (shard, entry) in hosted {
            let wanted = placement.replicas_on(node).find(|(wanted, _)| *wanted == shard);
            match wanted {
                Some((_, replica)) if replica.id == entry.replica && entry.joining && self.is_member(shard) => {
                    let (this, replica) = (Arc::clone(self), replica.id);
                    self.run_blocking(move || this.record_membership(shard, replica)).await;
                }
                Some((_, replica)) if replica.id == entry.replica => {}
                // Replica IDs are never reused. An ID that this placement has allocated but does not list was removed permanently.
                _ if entry.replica < placement.next_replica => self.remove_replica(shard).await,
                _ => {}
            }
        }
    }

    fn may_start(&self, shard: ShardId) -> bool {
        let start_retry_at = self.start_retry_at.lock().get(&shard).copied();
        start_retry_at.is_none_or(|at| Instant::now() >= at)
    }

    fn is_member(&self, shard: ShardId) -> bool {
        self.engine
            .shards
            .get(shard)
            .is_some_and(|handle| handle.status().members.contains_key(&handle.replica()))
    }

    /// Records that a joining replica has become a member, once its applied state says so. Raft knows of the membership before the
    /// snapshot is installed. If it were recorded that early, a node killed in between would find a member without data and refuse
    /// to start.
    fn record_membership(&self, shard: ShardId, replica: u64) -> Result<(), String> {
        let stored = self.engine.database.applied_state(shard);
        let Some(bytes) = stored.map_err(|fault| fault.to_string())? else {
            return Ok(());
        };
        let position = Position::decode(&bytes).map_err(|malformed| malformed.to_string())?;
        if position.membership.membership().get_node(&replica).is_none() {
            return Ok(());
        }
        // Sync the applied state first: the list of hosted replicas is durable immediately, and must not get ahead of it.
        let synced = self.engine.database.sync("sync what a new member holds");
        synced.map_err(|fault| fault.to_string())?;
        self.hosted.joined(shard).map_err(|error| error.to_string())
    }

    async fn start_replica(self: &Arc<Self>, shard: ShardId, replica: u64) -> Result<(), String> {
        // Only a replica that has not yet become a member may be empty.
        let origin = match self.hosted.all().get(&shard) {
            Some(entry) if !entry.joining => Origin::Known,
            _ => origin_if_empty(&self.engine.placement.load(), shard, replica, self.engine.node),
        };
        let this = Arc::clone(self);
        // List the replica before starting it: after a crash, only listed replicas are restarted.
        let listed = tokio::task::spawn_blocking(move || this.hosted.add(shard, replica)).await;
        listed
            .map_err(|error| error.to_string())?
            .map_err(|error| error.to_string())?;
        let config = ReplicaConfig { shard, replica, origin };
        tracing::info!(%shard, replica, "starting a new replica");
        self.engine
            .shards
            .add(config, &self.ports)
            .await
            .map_err(|error| error.to_string())
    }

    /// Stops a replica that has been removed from its shard, and deletes its data.
    async fn remove_replica(self: &Arc<Self>, shard: ShardId) {
        tracing::info!(%shard, "removing a replica that has left its shard");
        if let Err(late) = self.engine.shards.remove(shard, STOP_TIME_MAX).await {
            tracing::error!(%late, "a removed replica has not stopped yet; its data is deleted once it does");
            return;
        }
        self.incoming.remove(shard).await;
        self.ports.observer.replaced(shard);
        let this = Arc::clone(self);
        self.run_blocking(move || {
            let held_by = this.engine.storage.wait_released(shard, STOP_TIME_MAX);
            if held_by > 0 {
                return Err(format!("{held_by} tasks of the replica are still running"));
            }
            // First record that the replica may be empty. Otherwise a crash before the last step would leave a member without data.
            this.hosted.leaves(shard).map_err(|error| error.to_string())?;
            let dropped = this.engine.database.drop_shard(shard);
            dropped.map_err(|fault| fault.to_string())?;
            // Delete the snapshot files after the rows, which may record an unfinished installation that needs those files.
            this.engine.storage.remove_snapshots(shard);
            this.hosted.remove(shard).map_err(|error| error.to_string())
        })
        .await;
    }

    pub(super) async fn run_blocking(&self, work: impl FnOnce() -> Result<(), String> + Send + 'static) {
        let done = tokio::task::spawn_blocking(work).await;
        match done {
            Ok(Ok(())) => {}
            Ok(Err(why)) => tracing::error!(why, "could not reconcile this node's replicas; retrying"),
            Err(error) => tracing::error!(%error, "could not reconcile this node's replicas; retrying"),
        }
    }

    /// Reconciles the shards that this node leads. On the leader of the meta shard, also decides the next placement.
    async fn reconcile_leadership(self: &Arc<Self>) {
        let placement = self.engine.placement.load().clone();
        if leader_eligibility::is_unfit(&self.engine) {
            // Shed leadership first, and for all shards at once if the disk is stalled: the steps below would block on the disk.
            let is_disk_stalled = leader_eligibility::is_disk_stalled(&self.engine);
            let limit = if is_disk_stalled {
                usize::MAX
            } else {
                TRANSFERS_PER_ROUND_MAX
            };
            leading::shed_leadership(&self.engine, &placement, limit).await;
        }
        let memberships = leading::reconcile_membership(&self.engine, &placement).await;
        let reported =
            placement::with_memberships(&placement, &memberships).or_else(|| self.with_own_node_info(&placement));
        let leads_meta = self.engine.shards.get(ShardId::META).is_some_and(|meta| meta.leads());
        let next = reported.or_else(|| leads_meta.then(|| self.decide(&placement)).flatten());
        if let Some(next) = next {
            if let Err(error) = self.commit_placement(&placement, next).await {
                tracing::debug!(?error, "the placement was not changed; retrying in the next round");
            }
            return;
        }
        self.record_leaders();
        let is_active = placement
            .node(self.engine.node)
            .is_some_and(|node| node.state == NodeState::Active);
        let may_transfer = |shard: ShardId| {
            let since = self.led_since.lock().get(&shard).map(|(_, since)| *since);
            !is_active || since.is_some_and(|since| since.elapsed() > REBALANCE_DELAY)
        };
        let transferred = leading::balance(&self.engine, &placement, may_transfer, TRANSFERS_PER_ROUND_MAX).await;
        if transferred.is_empty() && !is_active {
            // No preferred leader could take over, but a drained node must lead nothing, so try any eligible voter.
            leading::shed_leadership(&self.engine, &placement, TRANSFERS_PER_ROUND_MAX).await;
        }
    }

    /// Returns the next placement, if it should change. Only the leader of the meta shard calls this.
    fn decide(&self, current: &Placement) -> Option<Placement> {
        let health = |node| leader_eligibility::health(&self.engine, node);
        let monitor = self.engine.repair.monitor.read().clone();
        let next = repair::decide(
            current,
            &health,
            &monitor,
            self.engine.repair.is_paused.load(Ordering::Relaxed),
        );
        #[cfg(feature = "planted-bugs")]
        let next = next.map(|next| super::planted::remove_before_add(current, next, &monitor));
        next
    }

    fn record_leaders(&self) {
        let mut led_since = self.led_since.lock();
        for handle in self.engine.shards.handles() {
            let leader = handle.status().leader.map_or(0, |(replica, _)| replica);
            let entry = led_since.entry(handle.shard()).or_insert((leader, Instant::now()));
            if entry.0 != leader {
                *entry = (leader, Instant::now());
            }
        }
    }

    /// Returns an updated placement if this node restarted with a different address, zone, weight or range of supported formats.
    fn with_own_node_info(&self, placement: &Placement) -> Option<Placement> {
        let mut next = placement.clone();
        let node = next.nodes.iter_mut().find(|node| node.id == self.engine.node)?;
        let formats = self.engine.formats;
        let recorded = (&node.address, &node.zone, node.weight, node.formats);
        let is_up_to_date = recorded == (&self.address, &self.zone, self.weight, formats);
        // A node that does not support the cluster's format is about to exit, and must not register its formats.
        if is_up_to_date || !formats.contains(placement.format) {
            return None;
        }
        (node.address, node.zone) = (self.address.clone(), self.zone.clone());
        (node.weight, node.formats) = (self.weight, formats);
        next.version += 1;
        Some(next)
    }

    async fn commit_placement(&self, current: &Placement, next: Placement) -> Result<(), CallError> {
        let changed = change_placement(&self.engine, current, next).await?;
        let learned = changed.clone();
        let persisted = self.engine.blocking(move |engine| {
            engine.learn(&learned);
            Ok(())
        });
        // The new placement takes effect in memory before its file is written. Bound the wait for that write: it blocks for as long
        // as the disk is stalled, which is when this job must shed leadership.
        tokio::time::timeout(PERSIST_TIMEOUT, persisted).await.unwrap_or(Ok(()))
    }
}
