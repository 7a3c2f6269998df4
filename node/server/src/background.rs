//! What a node does by itself: vectors that follow their text, request ids that are forgotten, numbers for the metrics.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use tokio::sync::mpsc;
use tokio_util::sync::CancellationToken;
use waggle_memory::command::{AttachVectors, Command, LateVector};
use waggle_memory::id::{Principal, TenantId};
use waggle_memory::meta::ShardId;
use waggle_memory::outcome::Outcome;
use waggle_memory::tables::Item;
use waggle_memory::tables::typed::TenantRows;
use waggle_memory::time::Millis;
use waggle_shard::{Proposal, ShardHandle};

use crate::cluster::Incoming;
use crate::embed::passages;
use crate::engine::{self, Engine};
use crate::error::CallError;
use crate::indexing::IndexObserver;
use crate::rpc::KeptFiles;
use crate::steady_time::SteadyTime;

/// Texts embedded for one AttachVectors, or more if the last item has several.
const LATE_BATCH: usize = 32;
/// How long the encoder is left alone after it took nothing.
const LATE_EVERY: Duration = Duration::from_millis(500);
/// How often it is looked whether a shard has to be looked through.
const LOOK_EVERY: Duration = Duration::from_secs(2);
/// How often request ids are forgotten.
const EXPIRE_EVERY: Duration = Duration::from_secs(60);
/// Commands of one round for one shard: more than a hundred thousand request ids a minute cannot come.
const EXPIRE_COMMANDS_MAX: usize = 100;
/// A follower that has not come back for the files of a snapshot by then gets new ones.
const SNAPSHOT_IDLE_MAX: Duration = Duration::from_secs(900);
/// How long a request id is kept.
const REQUEST_KEPT: i64 = waggle_config::limits::REQUEST_ID_KEPT.as_millis() as i64;
/// How often gauges are set.
const GAUGES_EVERY: Duration = Duration::from_secs(5);

/// Who proposes the system's own commands.
fn system() -> Principal {
    Principal("system".to_owned())
}

/// Embeds what was stored as text first. Work that a former process left is found at start in the tables.
pub(crate) async fn late_vectors(
    engine: Arc<Engine>,
    mut announced: mpsc::Receiver<(ShardId, TenantId)>,
    observer: Arc<IndexObserver>,
    stop: CancellationToken,
) {
    // With the number of their texts, as last read.
    let mut waiting: BTreeMap<(ShardId, TenantId), u64> = BTreeMap::new();
    // Work goes on at once while a batch succeeds; after failures, and with nothing to do, it pauses.
    let mut go_on = true;
    loop {
        tokio::select! {
            biased;
            () = stop.cancelled() => return,
            next = announced.recv() => match next {
                Some(next) => { waiting.entry(next).or_default(); }
                None => return,
            },
            () = tokio::time::sleep(match (waiting.is_empty(), go_on) {
                (true, _) => LOOK_EVERY,
                (false, true) => Duration::ZERO,
                (false, false) => LATE_EVERY,
            }) => {}
        }
        for shard in observer.take_unheard() {
            let found = engine
                .blocking(move |engine| Ok(engine::awaiting_vectors(engine, shard)))
                .await;
            match found {
                Ok(Ok(tenants)) => {
                    for tenant in tenants {
                        waiting.entry((shard, tenant)).or_default();
                    }
                }
                // A snapshot is being installed, most of all.
                Ok(Err(_)) | Err(_) => observer.look_through(shard),
            }
        }
        while let Ok(next) = announced.try_recv() {
            waiting.entry(next).or_default();
        }
        go_on = false;
        for ((shard, tenant), mut count) in waiting.clone() {
            if stop.is_cancelled() {
                return;
            }
            let attached = attach_batch(&engine, shard, &tenant, &mut count, &stop).await;
            waiting.insert((shard, tenant.clone()), count);
            match attached {
                Ok(Attached::All) => {
                    waiting.remove(&(shard, tenant));
                }
                Ok(Attached::Some) => go_on = true,
                Ok(Attached::None) => {}
                Err(error) if error.is_passing() => {}
                Err(error) => {
                    tracing::warn!(?error, %shard, "background embedding is delayed");
                }
            }
        }
        engine.embedder.set_awaiting_vectors(waiting.values().sum());
    }
}

/// How far the waiting items of a tenant are.
enum Attached {
    /// Nothing waits any more.
    All,
    /// A batch is done; there may be more.
    Some,
    /// The encoder takes nothing right now.
    None,
}

/// Embeds some waiting items of a tenant, and notes how many there are.
async fn attach_batch(
    engine: &Arc<Engine>,
    shard: ShardId,
    tenant: &TenantId,
    count: &mut u64,
    stop: &CancellationToken,
) -> Result<Attached, CallError> {
    // The leader does it; here the tenant waits in case this replica leads next, until the leader is done with it.
    let Ok(handle) = engine.shard(shard) else {
        // The replica has left this node.
        return Ok(Attached::All);
    };
    let leads = handle.leads();
    let reading = tenant.clone();
    let read = engine.blocking(move |engine| {
        engine.with_rows(shard, &reading, |rows| {
            let texts = if leads { waiting_texts(engine, rows) } else { Vec::new() };
            Ok((rows.state().awaiting_vectors, texts))
        })
    });
    let (awaiting, texts) = match read.await {
        Ok(found) => found,
        // It moved away with all that waits. The rows say so: what this node knows of the placement may be older than a
        // move that brought the tenant here.
        Err(error) if error.is_wrong_shard() => return Ok(Attached::All),
        Err(error) => return Err(error),
    };
    *count = awaiting;
    if awaiting == 0 {
        return Ok(Attached::All);
    }
    // Vectors need space, too, and can wait for it.
    if texts.is_empty() || engine.has_no_room(shard) {
        return Ok(Attached::None);
    }
    let items: Vec<(Item, u32, usize)> = texts
        .iter()
        .map(|(item, version, texts)| (*item, *version, texts.len()))
        .collect();
    let texts = texts.into_iter().flat_map(|(.., texts)| texts).collect();
    // Long texts take their time, and nobody waits for them at the end: they are found again at the next start. Only this
    // wait is given up; a read that was dropped would still hold the node.
    let vectors = tokio::select! {
        biased;
        () = stop.cancelled() => return Ok(Attached::None),
        vectors = engine.embedder.late(texts) => vectors,
    };
    let Some(vectors) = vectors else {
        return Ok(Attached::None);
    };
    let mut vectors = vectors.into_iter();
    let items = items
        .into_iter()
        .map(|(item, text_version, count)| LateVector {
            item,
            text_version,
            vector: passages::join(vectors.by_ref().take(count).collect()),
        })
        .collect();
    let command = Command::AttachVectors(AttachVectors {
        tenant: tenant.clone(),
        items,
    });
    match propose(engine, shard, command, stop).await? {
        // On its way to another shard: here or there it is tried again.
        None | Some(Outcome::Rejected(_)) => Ok(Attached::None),
        Some(_) => Ok(Attached::Some),
    }
}

/// Proposes a command of the system, which is harmless to repeat. None: the node stops. It does not wait for a quorum then
/// that may be away as long as a call lasts.
async fn propose(
    engine: &Arc<Engine>,
    shard: ShardId,
    command: Command,
    stop: &CancellationToken,
) -> Result<Option<Outcome>, CallError> {
    let proposal = Proposal {
        principal: system(),
        request: None,
        command,
    };
    tokio::select! {
        biased;
        () = stop.cancelled() => Ok(None),
        proposed = engine.propose(shard, proposal, engine.options.call_time_max) => Ok(Some(proposed?.outcome)),
    }
}

fn waiting_texts(engine: &Engine, rows: TenantRows<'_>) -> Vec<(Item, u32, Vec<String>)> {
    let (mut waiting, mut count) = (Vec::new(), 0);
    for item in rows.awaiting_vectors(None, LATE_BATCH) {
        let found = match item {
            Item::Memory(id) => rows.memory(id).map(|memory| {
                (
                    memory.text_version,
                    passages::texts(engine, &memory.label, &memory.content),
                )
            }),
            Item::Turn(id) => rows
                .turn(id)
                .map(|turn| (0, passages::turn_texts(engine, turn.role, &turn.text))),
        };
        let (version, texts) = found.unwrap_or((0, vec![String::new()]));
        count += texts.len();
        waiting.push((item, version, texts));
        if count >= LATE_BATCH {
            break;
        }
    }
    waiting
}

/// Forgets request ids after their time, on every shard, and removes files that nobody came for.
pub(crate) async fn expire(
    engine: Arc<Engine>,
    incoming: Arc<Incoming>,
    files: Arc<KeptFiles>,
    stop: CancellationToken,
) {
    let mut time = SteadyTime::new(engine.clock.wall(), engine.clock.monotonic());
    loop {
        tokio::select! {
            () = stop.cancelled() => return,
            () = tokio::time::sleep(EXPIRE_EVERY) => {}
        }
        remove_idle_snapshots(&engine).await;
        incoming.remove_idle(SNAPSHOT_IDLE_MAX).await;
        files.sweep().await;
        let now = time.now(engine.clock.wall(), engine.clock.monotonic());
        if engine.clock_ahead_ms.load(Ordering::Relaxed) != 0 {
            // By a wrong clock all of them might be old, and a call that is repeated would happen twice.
            continue;
        }
        let before: Millis = now.plus(-REQUEST_KEPT);
        let led = engine.shards.handles().into_iter().filter(|handle| handle.leads());
        for shard in led.map(|handle| handle.shard()).collect::<Vec<_>>() {
            if let Err(error) = expire_requests_of(&engine, shard, before, &stop).await {
                tracing::debug!(?error, %shard, "request ID expiry is postponed");
            }
        }
    }
}

/// Each command forgets a thousand; a busy shard gets more in a minute.
async fn expire_requests_of(
    engine: &Arc<Engine>,
    shard: ShardId,
    before: Millis,
    stop: &CancellationToken,
) -> Result<(), CallError> {
    for _ in 0..EXPIRE_COMMANDS_MAX {
        // Most of the time nothing is due, and then nothing goes into the log.
        let due = engine.blocking(move |engine| Ok(engine::requests_due(engine, shard, before)));
        if !due.await?
            || propose(engine, shard, Command::ExpireRequests { before }, stop)
                .await?
                .is_none()
        {
            return Ok(());
        }
    }
    Ok(())
}

async fn remove_idle_snapshots(engine: &Arc<Engine>) {
    let shards: Vec<ShardId> = engine.shards.handles().iter().map(ShardHandle::shard).collect();
    let removed = engine.blocking(move |engine| {
        for shard in shards {
            engine.storage.remove_idle_snapshots(shard, SNAPSHOT_IDLE_MAX);
        }
        Ok(())
    });
    // It only fails when the node ends.
    let _ = removed.await;
}

/// Sets the gauges of storage, index and encoder.
pub(crate) async fn gauges(engine: Arc<Engine>, stop: CancellationToken) {
    loop {
        tokio::select! {
            () = stop.cancelled() => return,
            () = tokio::time::sleep(GAUGES_EVERY) => {}
        }
        // Not in line with reads: a busy node is one that somebody looks at.
        let engine = Arc::clone(&engine);
        let _ = tokio::task::spawn_blocking(move || crate::status::set_gauges(&engine)).await;
    }
}
