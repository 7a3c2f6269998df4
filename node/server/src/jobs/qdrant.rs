//! The background task that copies vectors to Qdrant, for the tenants whose shards this node leads.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::{Duration, Instant};

use parking_lot::Mutex;
use uuid::Uuid;
use waggle_domain::base::id::{Item, MemoryId, TurnId};
use waggle_domain::graph::memory::Vector;
use waggle_domain::state::tables::typed::TenantRows;
use waggle_recall::cache::Home;

use super::{Job, Round};
use crate::engine::Engine;
use crate::engine::qdrant::client::{self, BATCH, Client};
use crate::engine::qdrant::mirror::{Mirror, Snapshot};
use crate::engine::qdrant::{is_enabled, leads};
use crate::error::CallError;

const PROGRESS_EVERY: Duration = Duration::from_secs(10);
/// The marker during a rebuild, which a follower may not have heard of yet.
const INCOMPLETE: i64 = 0;

pub(crate) struct QdrantSync(pub(crate) Arc<Engine>);

impl Job for QdrantSync {
    const NAME: &str = "qdrant";
    const INTERVAL: Duration = Duration::from_secs(1);
    /// Recall falls back until a round succeeds.
    const BACKOFF_MAX: Duration = Duration::from_secs(2);

    async fn run(&mut self, result: &mut Round) {
        if let Some(client) = self.0.qdrant.client.get()
            && let Err(error) = Box::pin(round(&self.0, client)).await
        {
            result.fail(&error);
        }
    }
}

/// Why a tenant was not brought up to date.
enum Failure {
    Qdrant(String),
    /// The tenant is moving, or this replica cannot be read.
    State(CallError),
}

impl From<String> for Failure {
    fn from(error: String) -> Self {
        Self::Qdrant(error)
    }
}

impl From<CallError> for Failure {
    fn from(error: CallError) -> Self {
        Self::State(error)
    }
}

fn owns(engine: &Engine, home: &Home) -> bool {
    engine.placement.load().shard_of(&home.tenant) == Some(home.shard) && leads(engine, home.shard)
}

async fn round(engine: &Arc<Engine>, client: &Client) -> Result<(), String> {
    let qdrant = &engine.qdrant;
    let tracked: Vec<Home> = qdrant.mirrors.lock().keys().cloned().collect();
    let mut work = BTreeMap::new();
    for home in tracked {
        if owns(engine, &home) {
            work.insert(home, None);
        } else {
            qdrant.mirrors.lock().remove(&home);
        }
    }
    // A full Qdrant refuses writes but still searches, and a search adds what is unsent. So only this read decides whether it is down.
    let markers = client.markers().await.inspect_err(|error| qdrant.report_down(error))?;
    if qdrant.is_down.swap(false, Ordering::Relaxed) {
        qdrant.failed_at.lock().clear();
        tracing::info!("Qdrant is available again");
    }
    for marker in markers {
        let Some(shard) = engine.placement.load().shard_of(&marker.tenant) else {
            continue;
        };
        let tenant = marker.tenant.clone();
        let home = Home { shard, tenant };
        if !owns(engine, &home) {
            continue;
        }
        if client.is_current(&marker) {
            work.insert(home, Some(marker));
        } else {
            client.purge(&marker).await?;
        }
    }
    let mut result = Ok(());
    for (home, marker) in work {
        match Box::pin(update(engine, client, &home, marker)).await {
            Ok(()) => {}
            Err(Failure::Qdrant(error)) => result = Err(error),
            Err(Failure::State(error)) => tracing::debug!(?error, tenant = %home.tenant, "Qdrant is updated later"),
        }
    }
    result
}

async fn update(
    engine: &Arc<Engine>,
    client: &Client,
    home: &Home,
    marker: Option<client::Marker>,
) -> Result<(), Failure> {
    if !read(engine, home, is_enabled).await? {
        engine.qdrant.mirrors.lock().remove(home);
        if let Some(marker) = marker {
            client.purge(&marker).await?;
        }
        return Ok(());
    }
    engine.qdrant.track(home);
    let Some(mirror) = engine.qdrant.mirror(home) else {
        return Ok(());
    };
    // The sequence number is read before any row, so a change that the rows do not show stays pending.
    let (sequence, snapshot) = {
        let mirror = mirror.lock();
        (mirror.sequence(), mirror.snapshot())
    };
    let stored = marker.map(|marker| marker.version);
    match snapshot {
        Some(Snapshot { marker, pending }) if stored >= Some(marker) => {
            if !pending.is_empty() {
                let applied = applied_index(engine, home).await?;
                send(engine, client, home, &pending, applied).await?;
                mirror.lock().sent(sequence, applied);
            }
            Ok(())
        }
        _ => rebuild(engine, client, home, &mirror).await,
    }
}

async fn send(engine: &Arc<Engine>, client: &Client, home: &Home, items: &[Item], applied: i64) -> Result<(), Failure> {
    let tenant = client.tenant(&home.tenant);
    for batch in items.chunks(BATCH) {
        let batch = batch.to_vec();
        let stored: Vec<(Item, Option<Vector>)> = read(engine, home, move |rows| {
            batch.into_iter().map(|item| (item, rows.vector(item))).collect()
        })
        .await?;
        let (mut present, mut absent) = (Vec::new(), Vec::new());
        for (item, vector) in stored {
            match vector {
                Some(vector) if client.is_comparable(&vector) => present.push((item, vector)),
                _ => absent.push(tenant.id(item)),
            }
        }
        tenant.delete(&absent).await?;
        tenant.upsert(&present, applied).await?;
    }
    Ok(())
}

/// Compares the whole copy with the stored vectors, and sends only the differences.
async fn rebuild(engine: &Arc<Engine>, client: &Client, home: &Home, mirror: &Mutex<Mirror>) -> Result<(), Failure> {
    mirror.lock().begin_rebuild();
    let sequence = mirror.lock().sequence();
    let applied = applied_index(engine, home).await?;
    let tenant = client.tenant(&home.tenant);
    client.prepare().await?;
    tenant.upsert(&[], INCOMPLETE).await?;
    let mut surplus = tenant.versions().await?;
    let (mut compared, mut sent, mut reported) = (0_usize, 0_usize, Instant::now());
    let mut after: Option<Item> = None;
    loop {
        if !owns(engine, home) {
            return Ok(());
        }
        let first = after.unwrap_or(Item::Memory(MemoryId::from_bytes([0; 16])));
        let last = Item::Turn(TurnId::from_bytes([0xff; 16]));
        let mut page = read(engine, home, move |rows| rows.vectors_between(first, last, BATCH)).await?;
        page.retain(|item, _| Some(*item) != after);
        after = page.keys().next_back().copied();
        if after.is_none() {
            break;
        }
        page.retain(|_, vector| client.is_comparable(vector));
        compared += page.len();
        let mut different = Vec::new();
        for (item, vector) in page {
            if surplus.remove(&tenant.id(item)) != Some(client::version(&vector)) {
                different.push((item, vector));
            }
        }
        if !different.is_empty() {
            sent += different.len();
            tenant.upsert(&different, INCOMPLETE).await?;
        }
        if reported.elapsed() >= PROGRESS_EVERY {
            tracing::info!(tenant = %home.tenant, compared, sent, "rebuilding the copy in Qdrant");
            reported = Instant::now();
        }
    }
    let surplus: Vec<Uuid> = surplus.into_keys().collect();
    tenant.delete(&surplus).await?;
    tenant.upsert(&[], applied).await?;
    // The collection may have been lost, and created again by another node, since the first page.
    if tenant.count().await? != compared as u64 {
        tracing::warn!(tenant = %home.tenant, "the copy in Qdrant changed during its rebuild, which starts again");
        return Ok(());
    }
    mirror.lock().sent(sequence, applied);
    tracing::info!(tenant = %home.tenant, compared, sent, deleted = surplus.len(), "rebuilt the copy in Qdrant");
    Ok(())
}

async fn read<T, F>(engine: &Arc<Engine>, home: &Home, from_rows: F) -> Result<T, CallError>
where
    T: Send + 'static,
    F: FnOnce(TenantRows<'_>) -> T + Send + 'static,
{
    let home = home.clone();
    engine
        .blocking(move |engine| engine.with_rows(home.shard, &home.tenant, |rows| Ok(from_rows(rows))))
        .await
}

async fn applied_index(engine: &Arc<Engine>, home: &Home) -> Result<i64, CallError> {
    let shard = home.shard;
    let index = engine.blocking(move |engine| engine.applied_index(shard)).await?;
    Ok(i64::try_from(index).unwrap_or(i64::MAX))
}
