//! After a change of the model, the leader of each shard queues every item that lacks a vector of the new one.
//!
//! The queue is replicated and the job `late_vectors` works it off. After a restart or a failover, the scan skips what is
//! done or queued. A node that has once scanned a large tenant looks only at what has changed since.

use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use waggle_config::checked::embedding::EmbeddingConfig;
use waggle_domain::base::id::{Item, TenantId};
use waggle_domain::cluster::meta::ShardId;
use waggle_domain::state::command::{AttachVectors, Command, RequeueVectors, TenantCommand};
use waggle_domain::state::tables::typed::TenantRows;
use waggle_recall::cache::Home;

use super::{Job, Round, Scope};
use crate::engine::indexing::stored::{CHANGES_MAX, EMBEDDED};
use crate::engine::{Engine, tenants_with};
use crate::error::CallError;

/// Pause while the new model does not work or the disk is full.
const BLOCKED_RETRY: Duration = Duration::from_secs(3);
const PAGE: usize = AttachVectors::ITEMS_MAX;
/// Exists once `embedding.model` has been set on this node.
const MARKER_FILE: &str = "embedding-configured";

/// Whether this node may hold vectors of another model. One that never had the setting does not scan. Blocks.
pub(crate) fn is_needed(config: &EmbeddingConfig, cluster_dir: &Path) -> bool {
    let marker = cluster_dir.join(MARKER_FILE);
    if config.model.is_empty() {
        return marker.exists();
    }
    if let Err(error) = std::fs::write(&marker, "") {
        tracing::warn!(%error, "to return to the built-in model later, set embedding.model to builtin");
    }
    true
}

/// What was scanned in one term of a shard's leadership.
#[derive(Default)]
struct Progress {
    term: u64,
    /// The placement version at which all tenants were done. A later one may bring more tenants.
    placement: Option<u64>,
    tenants: BTreeSet<TenantId>,
}

pub(crate) struct Reembed {
    engine: Arc<Engine>,
    shards: BTreeMap<ShardId, Progress>,
}

impl Reembed {
    pub(crate) const fn new(engine: Arc<Engine>) -> Self {
        let shards = BTreeMap::new();
        Self { engine, shards }
    }
}

impl Job for Reembed {
    const NAME: &str = "reembed";
    const SCOPE: Scope = Scope::DataLeaders;
    const INTERVAL: Duration = Duration::from_secs(1);

    async fn run(&mut self, round: &mut Round) {
        for shard in round.shards.clone() {
            let Some(handle) = round.check(self.engine.shard(shard)) else {
                continue;
            };
            let (term, progress) = (handle.status().term, self.shards.entry(shard).or_default());
            if progress.term != term {
                *progress = Progress {
                    term,
                    ..Progress::default()
                };
            }
            let scanned = round.check(Box::pin(scan_shard(&self.engine, shard, progress)).await);
            if scanned.is_some() && progress.placement.is_none() {
                round.next_in = Some(BLOCKED_RETRY);
            }
        }
    }
}

async fn scan_shard(engine: &Arc<Engine>, shard: ShardId, progress: &mut Progress) -> Result<(), CallError> {
    let version = engine.placement.load().version;
    if progress.placement == Some(version) {
        return Ok(());
    }
    // A new leader may not have applied all of its predecessor's writes yet.
    let handle = engine.shard(shard)?;
    handle.linearizable_read(engine.options.call_time_max).await?;
    let listing = engine.blocking(move |engine| tenants_with(engine, shard, &|_| true));
    // One tenant's failure does not hold up the others.
    let (mut outcome, mut complete) = (Ok(()), true);
    for tenant in listing.await? {
        if progress.tenants.contains(&tenant) {
            continue;
        }
        match scan_tenant(engine, shard, &tenant).await {
            Ok(true) => {
                progress.tenants.insert(tenant);
            }
            Ok(false) => return outcome,
            Err(error) => (outcome, complete) = (Err(error), false),
        }
    }
    progress.placement = complete.then_some(version);
    outcome
}

/// False if the scan has to be repeated: the disk is full, or the new model does not work.
async fn scan_tenant(engine: &Arc<Engine>, shard: ShardId, tenant: &TenantId) -> Result<bool, CallError> {
    let home = Home {
        shard,
        tenant: tenant.clone(),
    };
    let reading = home.clone();
    let (generation, is_done) = engine.blocking(move |engine| earlier_scan(engine, &reading)).await?;
    if is_done {
        return Ok(true);
    }
    let (mut after, mut queued) = (None, 0_usize);
    loop {
        let reading = tenant.clone();
        let read = engine.blocking(move |engine| {
            engine.with_rows(shard, &reading, |rows| {
                let mut items = page(rows, after);
                let last = items.last().copied();
                items.retain(|item| is_stale(rows, *item, engine.embedder.model()));
                Ok((last, items))
            })
        });
        let (last, items) = read.await?;
        if last.is_none() {
            if queued > 0 {
                tracing::info!(%tenant, queued, "queued stored text for re-embedding");
            }
            if let Some(generation) = generation {
                let noted =
                    move |engine: &Engine| engine.note_embedded(&home, generation).map_err(|fault| failed(&fault));
                engine.blocking(noted).await?;
            }
            return Ok(true);
        }
        after = last;
        if items.is_empty() {
            continue;
        }
        let is_first = queued == 0;
        queued += items.len();
        let command = Command::Tenant(TenantCommand::RequeueVectors(RequeueVectors {
            tenant: tenant.clone(),
            items,
        }));
        // The old vectors stay until the new model has worked once, so a wrong setting costs nothing.
        if engine.has_no_room(shard) || (is_first && !engine.embedder.works().await) {
            return Ok(false);
        }
        engine.execute(shard, command).await?;
    }
}

fn failed(fault: &waggle_store::Fault) -> CallError {
    CallError::unreadable("keep the record of a scan for vectors", fault)
}

/// The generation of the tenant's journal, if it has one, and whether an earlier scan still holds.
fn earlier_scan(engine: &Engine, Home { shard, tenant }: &Home) -> Result<(Option<u64>, bool), CallError> {
    let journal = engine
        .database
        .journal(*shard, tenant, Some(EMBEDDED), CHANGES_MAX)
        .map_err(|fault| failed(&fault))?;
    let (Some(journal), model) = (journal, engine.embedder.model()) else {
        return Ok((None, false));
    };
    engine.with_rows(*shard, tenant, |rows| {
        let was_scanned = journal.is_whole
            && journal
                .manifests
                .get(EMBEDDED)
                .is_some_and(|own| own == model.as_bytes());
        let mut vectors = journal.changed.iter().filter_map(|item| rows.vector(*item));
        Ok((
            Some(journal.generation),
            was_scanned && vectors.all(|vector| vector.model == model),
        ))
    })
}

/// The items after `after`: memories, then turns.
fn page(rows: TenantRows<'_>, after: Option<Item>) -> Vec<Item> {
    let (memories, turn) = match after {
        None => (rows.memories_after(None, PAGE), None),
        Some(Item::Memory(id)) => (rows.memories_after(Some(id), PAGE), None),
        Some(Item::Turn(id)) => (Vec::new(), Some(id)),
    };
    if memories.is_empty() {
        let turns = rows.turns_without_body(turn, PAGE);
        turns.iter().map(|(turn, _)| Item::Turn(turn.id)).collect()
    } else {
        memories.iter().map(|memory| Item::Memory(memory.id)).collect()
    }
}

/// An item without a vector counts too: the new model may read a script that the old one could not.
fn is_stale(rows: TenantRows<'_>, item: Item, model: &str) -> bool {
    match rows.vector(item) {
        Some(vector) => vector.model != model,
        None => !rows.awaits_vector(item),
    }
}
