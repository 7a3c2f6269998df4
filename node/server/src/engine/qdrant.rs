//! Qdrant as the vector index of chosen tenants. It holds a copy that each shard's leader maintains, and only proposes
//! candidates. See docs/operate/qdrant.md.

pub(crate) mod client;
pub(crate) mod mirror;

use std::collections::BTreeMap;
use std::path::Path;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, OnceLock, Weak};
use std::time::Duration;

use parking_lot::Mutex;
use tokio::time::Instant;
use waggle_domain::base::id::TenantId;
use waggle_domain::cluster::meta::ShardId;
use waggle_domain::graph::memory::Vector;
use waggle_domain::state::command::Command;
use waggle_domain::state::outcome::Effects;
use waggle_domain::state::tables::typed::TenantRows;
use waggle_recall::cache::Home;
use waggle_recall::index::Candidates;
use waggle_shard::ApplyObserver;

use crate::engine::Engine;
use crate::error::CallError;
use client::Client;
use mirror::{Mirror, Snapshot};

/// How long a tenant does without Qdrant after a failed search.
const PAUSE: Duration = Duration::from_secs(10);
const UNAVAILABLE: &str = "qdrant_unavailable: Qdrant does not respond; this node compared the vectors itself";
const NOT_READY: &str =
    "qdrant_not_ready: Qdrant's copy is not known to be complete; this node compared the vectors itself";
const NO_CLIENT: &str = "the tenant's policy enables Qdrant, and this node lacks recall.qdrant_url; set it and restart the node, \
    or delete Qdrant's collection and disable it in the policy";

/// A node's connection and the tenants that it mirrors. Inert until [`connect`].
#[derive(Default)]
pub(crate) struct Qdrant {
    pub(crate) client: OnceLock<Client>,
    pub(crate) mirrors: Mutex<BTreeMap<Home, Arc<Mutex<Mirror>>>>,
    /// Those of the follower reads in flight.
    watches: Mutex<Vec<(Home, Weak<Mutex<Mirror>>)>>,
    /// Set and cleared by the background task, so that recall does not wait for each timeout.
    pub(crate) is_down: AtomicBool,
    /// When a search of a tenant failed. It may be slow for that tenant alone.
    pub(crate) failed_at: Mutex<BTreeMap<Home, Instant>>,
}

impl Qdrant {
    pub(crate) fn is_configured(&self) -> bool {
        self.client.get().is_some()
    }

    pub(crate) fn mirror(&self, home: &Home) -> Option<Arc<Mutex<Mirror>>> {
        self.mirrors.lock().get(home).cloned()
    }

    pub(crate) fn track(&self, home: &Home) {
        self.mirrors.lock().entry(home.clone()).or_default();
    }

    /// A mirror that records the tenant's changes while the caller holds it. `None` if Qdrant cannot be used from here.
    pub(crate) fn watch(&self, home: Home) -> Option<Arc<Mutex<Mirror>>> {
        if !self.is_configured() || self.is_paused(&home) {
            return None;
        }
        let mirror = Arc::new(Mutex::new(Mirror::default()));
        mirror.lock().begin_rebuild();
        let mut watches = self.watches.lock();
        watches.retain(|(_, mirror)| mirror.strong_count() > 0);
        watches.push((home, Arc::downgrade(&mirror)));
        Some(mirror)
    }

    fn for_watches(&self, concerns: impl Fn(&Home) -> bool, change: impl Fn(&mut Mirror)) {
        let watches = self.watches.lock();
        let concerned = watches.iter().filter(|(home, _)| concerns(home));
        for mirror in concerned.filter_map(|(_, mirror)| mirror.upgrade()) {
            change(&mut mirror.lock());
        }
    }

    fn is_paused(&self, home: &Home) -> bool {
        let mut failed_at = self.failed_at.lock();
        failed_at.retain(|_, at| at.elapsed() < PAUSE);
        self.is_down.load(Ordering::Relaxed) || failed_at.contains_key(home)
    }

    pub(crate) fn report_down(&self, error: &str) {
        if !self.is_down.swap(true, Ordering::Relaxed) {
            tracing::warn!(error, "Qdrant is unavailable; recall falls back to the stored vectors");
        }
    }
}

/// Checks the settings. Sends nothing, so a node starts while Qdrant is down.
pub(crate) fn connect(engine: &Engine, url: &str, api_key_file: Option<&Path>) -> Result<(), String> {
    let cluster = engine.placement.load().cluster;
    let (model, dimensions) = engine.indexes.vector_space();
    let client = Client::new(url, api_key_file, cluster, model, dimensions)?;
    let set = engine.qdrant.client.set(client);
    set.map_err(|_| "Qdrant is already configured".to_owned())
}

pub(crate) fn is_enabled(rows: TenantRows<'_>) -> bool {
    let policies = rows.settings();
    policies.number("qdrant.enabled", "") == Some(1) && !policies.tenant.is_deleted()
}

pub(crate) fn leads(engine: &Engine, shard: ShardId) -> bool {
    engine.shards.get(shard).is_some_and(|handle| handle.leads())
}

/// Whether the tenant's policy enables Qdrant. If so, a leader starts to mirror it. Blocks.
pub(crate) fn adopt(engine: &Engine, home: &Home) -> Result<bool, CallError> {
    let read = engine
        .database
        .read(home.shard, |tables| is_enabled(TenantRows::new(tables, &home.tenant)));
    let enabled = read.map_err(|fault| CallError::unreadable("read a policy", &fault))?;
    if enabled && leads(engine, home.shard) {
        engine.qdrant.track(home);
    }
    Ok(enabled)
}

/// The candidates for a query, or the warning that explains why there are none. Neither if the tenant does not use Qdrant.
/// A follower passes the mirror of its read, and leaves the call to the leader instead of falling back.
pub(crate) async fn candidates(
    engine: &Arc<Engine>,
    shard: ShardId,
    tenant: &TenantId,
    vector: Option<&Vector>,
    of_follower: Option<&Mutex<Mirror>>,
) -> Result<(Option<Candidates>, Option<String>), CallError> {
    let (Some(client), Some(vector)) = (engine.qdrant.client.get(), vector) else {
        return Ok((None, None));
    };
    let home = Home {
        shard,
        tenant: tenant.clone(),
    };
    let asked = home.clone();
    if !engine.blocking(move |engine| adopt(engine, &asked)).await? {
        return Ok((None, None));
    }
    match Box::pin(search(&engine.qdrant, client, &home, vector, of_follower)).await {
        Ok(candidates) => Ok((Some(candidates), None)),
        Err(_) if of_follower.is_some() => Err(CallError::not_leader(0)),
        Err(warning) => {
            metrics::counter!("waggle_qdrant_fallbacks_total").increment(1);
            Ok((None, Some(warning.to_owned())))
        }
    }
}

async fn search(
    qdrant: &Qdrant,
    client: &Client,
    home: &Home,
    vector: &Vector,
    of_follower: Option<&Mutex<Mirror>>,
) -> Result<Candidates, &'static str> {
    if qdrant.is_paused(home) {
        return Err(UNAVAILABLE);
    }
    // Read before the search: an item stops being pending only once Qdrant has it.
    let snapshot = match of_follower {
        Some(mirror) => mirror.lock().snapshot(),
        None => qdrant.mirror(home).and_then(|mirror| mirror.lock().snapshot()),
    };
    let Snapshot {
        marker: expected,
        pending,
    } = snapshot.ok_or(NOT_READY)?;
    let (marker, candidates) = match client.tenant(&home.tenant).search(vector).await {
        Ok(found) => found,
        Err(error) => {
            tracing::warn!(error, tenant = %home.tenant, "a search in Qdrant failed; Qdrant is paused for this tenant");
            qdrant.failed_at.lock().insert(home.clone(), Instant::now());
            return Err(UNAVAILABLE);
        }
    };
    if marker < Some(expected) {
        return Err(NOT_READY);
    }
    Ok(Candidates { pending, ..candidates })
}

/// Why Qdrant may still hold vectors of the tenant's first `erasures` erasures, which this leader has applied.
pub(crate) async fn erasure_pending(
    engine: &Engine,
    shard: ShardId,
    tenant: &TenantId,
    erasures: u64,
) -> Option<String> {
    let Some(client) = engine.qdrant.client.get() else {
        // Another leader may have made a copy, which this one cannot reach.
        let enabled = engine
            .database
            .read(shard, |tables| is_enabled(TenantRows::new(tables, tenant)));
        return enabled.unwrap_or(true).then(|| NO_CLIENT.to_owned());
    };
    let home = Home {
        shard,
        tenant: tenant.clone(),
    };
    let is_done = match engine.qdrant.mirror(&home) {
        Some(mirror) => mirror.lock().has_sent_erasure(erasures),
        // An earlier leader or policy may have left a copy.
        None => match Box::pin(client.markers()).await {
            Ok(markers) => markers.iter().all(|marker| marker.tenant != *tenant),
            Err(error) => return Some(format!("Qdrant is unavailable: {error}")),
        },
    };
    (!is_done).then(|| "Qdrant has not confirmed the deletions".to_owned())
}

/// Records applied changes for the mirrors, then passes them on.
pub(crate) struct Observer {
    pub(crate) qdrant: Arc<Qdrant>,
    pub(crate) next: Arc<dyn ApplyObserver>,
}

impl ApplyObserver for Observer {
    fn committed(&self, shard: ShardId, commands: &[Command]) {
        self.next.committed(shard, commands);
    }

    fn applied(&self, shard: ShardId, log_index: u64, effects: &[Effects]) {
        if self.qdrant.is_configured() {
            let mut mirrors = self.qdrant.mirrors.lock();
            for effect in effects {
                if let Some(unit) = &effect.moved {
                    mirrors.retain(|home, _| home.shard != shard || !unit.contains(&home.tenant));
                }
                self.qdrant.for_watches(
                    |home| home.shard == shard && effect.tenant.as_ref() == Some(&home.tenant),
                    |mirror| mirror.changed(&effect.changed),
                );
                if let Some(tenant) = effect.tenant.clone()
                    && let Some(mirror) = mirrors.get(&Home { shard, tenant })
                {
                    mirror.lock().changed(&effect.changed);
                }
            }
        }
        self.next.applied(shard, log_index, effects);
    }

    fn replaced(&self, shard: ShardId) {
        self.qdrant.mirrors.lock().retain(|home, _| home.shard != shard);
        self.qdrant
            .for_watches(|home| home.shard == shard, |mirror| *mirror = Mirror::default());
        self.next.replaced(shard);
    }
}
