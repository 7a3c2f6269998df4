//! The second half of `waggle erase`, on every node: purging logs, then scrubbing the database files and snapshots.
//!
//! The state is in memory only. The leader keeps asking until all nodes confirm, so a restarted node starts again.

mod confirm;

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::{Duration, Instant};

use parking_lot::Mutex;
use tokio::sync::Notify;
use tokio_util::sync::CancellationToken;
use tonic::Status;
use waggle_domain::base::id::TenantId;
use waggle_domain::cluster::meta::{ShardId, Slot};
use waggle_domain::state::moving::Access;
use waggle_domain::state::tables::typed::{self, TenantRows};
use waggle_domain::state::tables::{Key, ReadTables, TenantKey};
use waggle_proto::wire::{ScrubReply, ScrubRequest};
use waggle_store::Scrub;

use super::Round;
use crate::cluster::Incoming;
use crate::engine::Engine;

const POLL_EVERY: Duration = Duration::from_millis(200);
/// A purge of entries that continuous backup lacks costs it a new base, so an erasure waits this long for it.
const ARCHIVE_WAIT_MAX: Duration = Duration::from_secs(10);
/// A job that no leader has asked about for this long is forgotten.
const JOB_TTL: Duration = Duration::from_secs(600);

/// This node's scrub jobs, at most one per tenant.
#[derive(Default)]
pub(crate) struct Scrubs {
    jobs: Mutex<BTreeMap<String, Job>>,
    wake: Notify,
}

struct Job {
    request: ScrubRequest,
    asked_at: Instant,
    /// `None` once it is complete.
    waiting_for: Option<String>,
}

impl Scrubs {
    /// Starts a job unless this one is known, and reports its state.
    pub(crate) fn request(&self, request: ScrubRequest) -> ScrubReply {
        let mut jobs = self.jobs.lock();
        if let Some(job) = jobs.get_mut(&request.tenant).filter(|job| job.request == request) {
            job.asked_at = Instant::now();
            return ScrubReply {
                waiting_for: job.waiting_for.clone(),
            };
        }
        let waiting_for = Some("the scrub is in progress".to_owned());
        let job = Job {
            request,
            asked_at: Instant::now(),
            waiting_for: waiting_for.clone(),
        };
        jobs.insert(job.request.tenant.clone(), job);
        self.wake.notify_one();
        ScrubReply { waiting_for }
    }

    fn pending(&self) -> Vec<ScrubRequest> {
        let mut jobs = self.jobs.lock();
        jobs.retain(|_, job| job.asked_at.elapsed() < JOB_TTL);
        let pending = jobs.values().filter(|job| job.waiting_for.is_some());
        pending.map(|job| job.request.clone()).collect()
    }

    fn report(&self, request: &ScrubRequest, waiting_for: Option<String>) {
        let mut jobs = self.jobs.lock();
        if let Some(job) = jobs.get_mut(&request.tenant).filter(|job| job.request == *request) {
            job.waiting_for = waiting_for;
        }
    }
}

/// Advances this node's scrubs, one at a time.
pub(crate) struct Scrubber {
    engine: Arc<Engine>,
    incoming: Arc<Incoming>,
    scrubs: Arc<Scrubs>,
    stop: CancellationToken,
    active: Vec<Progress>,
}

impl Scrubber {
    pub(crate) const fn new(
        engine: Arc<Engine>,
        incoming: Arc<Incoming>,
        scrubs: Arc<Scrubs>,
        stop: CancellationToken,
    ) -> Self {
        Self {
            engine,
            incoming,
            scrubs,
            stop,
            active: Vec::new(),
        }
    }
}

impl super::Job for Scrubber {
    const NAME: &str = "scrub";
    const INTERVAL: Duration = Duration::from_secs(60);

    async fn run(&mut self, round: &mut Round) {
        let pending = self.scrubs.pending();
        self.active.retain(|progress| pending.contains(&progress.request));
        for request in pending {
            if !self.active.iter().any(|progress| progress.request == request) {
                self.active.push(Progress {
                    request,
                    began: Instant::now(),
                    shards: None,
                    files: None,
                });
            }
        }
        for progress in &mut self.active {
            self.engine.embedder.forget_quotes();
            let result = progress.advance(&self.engine, &self.incoming, &self.stop).await;
            self.scrubs.report(&progress.request, result.err());
            round.next_in = Some(POLL_EVERY);
        }
    }

    async fn woken(&mut self) {
        self.scrubs.wake.notified().await;
    }

    fn reset(&mut self) {
        self.active.clear();
    }
}

struct Progress {
    request: ScrubRequest,
    began: Instant,
    /// The result of [`affected_shards`].
    shards: Option<Vec<(ShardId, u64)>>,
    files: Option<Scrub>,
}

impl Progress {
    /// Does all that is possible now. An error is what the job waits for.
    async fn advance(
        &mut self,
        engine: &Arc<Engine>,
        incoming: &Incoming,
        stop: &CancellationToken,
    ) -> Result<(), String> {
        if engine.in_place.unopened.is_some() {
            return Err("its database does not open; it must be repaired or decommissioned".to_owned());
        }
        let mut files = match self.files.take() {
            Some(files) => files,
            None => self.purge_logs(engine, stop).await?,
        };
        // It holds the engine, so that a node which stops waits for it.
        let (engine, stop) = (Arc::clone(engine), stop.clone());
        // Not through `Engine::blocking`: a compaction would hold a permit that reads need.
        let scrubbing = tokio::task::spawn_blocking(move || {
            let waiting_for = engine.database.scrub(&mut files, &|| stop.is_cancelled());
            (files, waiting_for)
        });
        let (files, waiting_for) = scrubbing.await.map_err(text)?;
        self.files = Some(files);
        if let Some(reason) = waiting_for.map_err(text)? {
            return Err(reason.to_owned());
        }
        if !incoming.remove_idle(Duration::ZERO).await {
            return Err("a snapshot is being received".to_owned());
        }
        Ok(())
    }

    /// Then scrubs the stored indexes, whose manifests are in the database.
    async fn purge_logs(&mut self, engine: &Arc<Engine>, stop: &CancellationToken) -> Result<Scrub, String> {
        let tenant: TenantId = self.request.tenant.parse().map_err(text)?;
        let shards = match self.shards.clone() {
            Some(shards) => shards,
            None => {
                let (tenant, request) = (tenant.clone(), self.request.clone());
                let found = engine.blocking(move |engine| Ok(affected_shards(engine, &tenant, &request)));
                let found = found
                    .await
                    .map_err(|error| Status::from(error).message().to_owned())??;
                self.shards = Some(found.clone());
                found
            }
        };
        for (shard, index) in shards.clone() {
            if index == NOT_HOSTED {
                continue;
            }
            let Some(handle) = engine.shards.get(shard) else {
                self.shards = None;
                return Err(format!("the replica of {shard} is being removed"));
            };
            if !engine.database.is_log_purged(shard, index).map_err(text)? {
                if self.began.elapsed() < ARCHIVE_WAIT_MAX && engine.last_backup.is_awaited(shard, index) {
                    return Err(format!("continuous backup has yet to read the log of {shard}"));
                }
                handle.purge_log_through(index).await.map_err(text)?;
                return Err(format!("the log of {shard} is being purged"));
            }
        }
        let (engine, stop) = (Arc::clone(engine), stop.clone());
        let begun = tokio::task::spawn_blocking(move || {
            engine.scrub_indexes(&tenant, &|| stop.is_cancelled()).map_err(text)?;
            engine
                .verifier
                .cancel_all("an erasure had to remove the rows that it was reading");
            Ok(engine.database.begin_scrub(&tenant, shards))
        });
        begun.await.map_err(text)?
    }
}

/// In place of a log index: the node has no replica of the shard, so all of its files are obsolete.
const NOT_HOSTED: u64 = u64::MAX;

/// The shards that may have left the tenant's data in this node's files, each with its applied index. Blocks.
fn affected_shards(engine: &Engine, tenant: &TenantId, request: &ScrubRequest) -> Result<Vec<(ShardId, u64)>, String> {
    let placement = engine.placement.load();
    if placement.version < request.placement_version {
        return Err("the node has not received the current placement".to_owned());
    }
    let mut affected = Vec::new();
    for known in placement.shards.iter().filter(|known| known.shard != ShardId::META) {
        let shard = known.shard;
        let Some(handle) = engine.shards.get(shard) else {
            let is_expected = known.replicas.iter().any(|replica| replica.node == engine.node);
            if is_expected || engine.database.applied_state(shard).map_err(text)?.is_some() {
                return Err(format!("the replica of {shard} is being added or removed"));
            }
            affected.push((shard, NOT_HOSTED));
            continue;
        };
        let (is_owner, has_caught_up) = (placement.shard_of(tenant) == Some(shard), handle.status().is_whole);
        let inspect = |tables: &dyn ReadTables| {
            let has_rows = tables.get(&Key::Tenant(tenant.clone(), TenantKey::State)).is_some();
            let has_erased = TenantRows::new(tables, tenant).retention().erasures >= request.erasures;
            match typed::access(tables, tenant) {
                Access::Open if is_owner && has_erased => Ok(true),
                // A shard that the tenant has left still has its writes in the log.
                Access::Open | Access::Elsewhere(_) if !is_owner && !has_rows && has_caught_up => {
                    Ok(typed::gate(tables, Slot::of(tenant)).is_some())
                }
                Access::Open | Access::Elsewhere(_) => Err(format!("the replica of {shard} is catching up")),
                Access::Noted(_) | Access::ReadOnly | Access::Closed => Err("the tenant is moving".to_owned()),
            }
        };
        if engine.database.read(shard, inspect).map_err(text)?? {
            let applied = engine.applied_index(shard);
            affected.push((
                shard,
                applied.map_err(|_| format!("the state of {shard} is unreadable"))?,
            ));
        }
    }
    Ok(affected)
}

fn text(error: impl ToString) -> String {
    error.to_string()
}
