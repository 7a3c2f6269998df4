//! The target's side of a move: it takes the rows in, and loads their indexes.

use std::sync::Arc;
use std::time::Duration;

use tokio::time::Instant;
use waggle_domain::base::time::Millis;
use waggle_domain::cluster::meta::ShardId;
use waggle_domain::cluster::unit::{MoveId, Unit};
use waggle_domain::state::moving::{Chunk, MoveStep, Phase, Progress, Step};
use waggle_domain::state::tables::typed::TenantRows;
use waggle_proto::log::decode_chunk;
use waggle_proto::wire::{self, ExportMoveRequest, PullMoveReply, PullMoveRequest};
use waggle_recall::cache::Home;

use super::{SCAN_WAIT_MAX, STEP_TIME_MAX, at_leader, export_here, failed, not_yet, phase_of, propose, read};
use crate::engine::Engine;
use crate::error::CallError;
use crate::jobs::{is_worth_loading, written_since};

/// How long rows are taken in for one call.
const PULL_TIME: Duration = Duration::from_millis(500);
/// The index of fewer items loads in about the time of a search.
const PRELOADED_ITEMS_MIN: u64 = 100;

/// A chunk that follows `from`.
struct Fetched {
    from: Progress,
    chunk: Chunk,
    /// The source's changes that are still missing after it.
    lag: u64,
}

/// Takes rows in until there are no more, or for a moment.
pub(crate) async fn pull_here(engine: &Arc<Engine>, request: PullMoveRequest) -> Result<PullMoveReply, CallError> {
    let id = MoveId(request.id);
    let unit = wire::unit_of(request.unit.clone())?;
    let target = ShardId(request.target);
    // A new leader first applies what was committed before it.
    engine.shard(target)?.linearizable_read(STEP_TIME_MAX).await?;
    let started = Instant::now();
    let mut ahead: Option<Fetched> = None;
    loop {
        let looked_for = unit.clone();
        let reached = match read(engine, target, move |view| phase_of(view, id, &looked_for)).await? {
            Phase::Importing(reached) => reached,
            Phase::Sealed(reached) => return Ok(pulled(&reached, 0, true)),
            _ => return Err(not_yet(id)),
        };
        // A former coordinator may have committed another chunk under the same number.
        let Fetched { from, chunk, lag } = match ahead.take() {
            Some(ahead) if ahead.from == reached => ahead,
            _ => fetch(engine, &request, reached).await?,
        };
        let now = Progress {
            chunks: from.chunks + 1,
            rows: from.rows + chunk.rows.len() as u64,
            cursor: chunk.cursor.clone(),
            copied: chunk.copied,
            noted: chunk.noted,
        };
        let has_time = started.elapsed() < PULL_TIME;
        if !chunk.rows.is_empty() || now.copied != from.copied || now.noted != from.noted {
            // The move waits: not even a deletion could be committed on disks that it had filled.
            if engine.has_no_room(target) {
                let why = format!("the disks of {target} have reached their reserve");
                return Err(CallError::unavailable(why, Duration::from_secs(1)));
            }
            let step = MoveStep {
                id,
                unit: unit.clone(),
                step: Step::Import(Box::new(chunk)),
            };
            let fetch_ahead = async {
                if has_time && !now.copied {
                    ahead = fetch(engine, &request, now.clone()).await.ok();
                }
            };
            tokio::join!(propose(engine, target, step), fetch_ahead).0?;
        }
        let at_end = now.copied && lag == 0;
        if at_end && now.rows > 0 {
            note_arrivals(engine, target, id, unit.clone()).await?;
        }
        if at_end || !has_time {
            return Ok(pulled(&now, lag, at_end));
        }
    }
}

async fn fetch(engine: &Arc<Engine>, request: &PullMoveRequest, from: Progress) -> Result<Fetched, CallError> {
    let ask = ExportMoveRequest {
        shard: request.source,
        id: request.id,
        unit: request.unit.clone(),
        chunks: from.chunks,
        cursor: from.cursor.clone(),
        copied: from.copied,
        noted: from.noted,
    };
    let asked = at_leader(
        engine,
        ShardId(request.source),
        || export_here(engine, ask.clone()),
        |mut client| {
            let ask = ask.clone();
            async move { client.export_move(ask).await }
        },
    );
    let answer = Box::pin(asked).await.map_err(|status| {
        let why = format!("the source returned no rows: {}", status.message());
        CallError::unavailable(why, Duration::from_millis(50))
    })?;
    let chunk = decode_chunk(&answer.chunk).map_err(|why| CallError::invalid("chunk", why.to_string()))?;
    let lag = answer.noted.saturating_sub(chunk.noted);
    Ok(Fetched { from, chunk, lag })
}

fn pulled(reached: &Progress, lag: u64, at_end: bool) -> PullMoveReply {
    PullMoveReply {
        rows: reached.rows,
        lag,
        copied: reached.copied,
        noted: reached.noted,
        at_end,
    }
}

async fn note_arrivals(engine: &Arc<Engine>, shard: ShardId, id: MoveId, unit: Unit) -> Result<(), CallError> {
    // Loading an index would also take over the tenant's collection, which the source still uses.
    if engine.qdrant.is_configured() {
        return Ok(());
    }
    let large = read(engine, shard, move |view| {
        let mut tenants = view.tenants_of(&unit).map_err(|fault| failed(&fault))?;
        tenants.retain(|tenant| {
            let counters = TenantRows::new(view, tenant).state().counters;
            counters.memories() + counters.turns >= PRELOADED_ITEMS_MIN
        });
        Ok(tenants)
    });
    for tenant in large.await? {
        let home = Home { shard, tenant };
        if engine.arrivals.begin(home.clone(), id) {
            engine.indexes.forget_where(|other| *other == home);
        }
    }
    Ok(())
}

/// Whether the switch need not wait for indexes any more. A load outlasts this call, and one that fails is left to the first search.
pub(super) async fn load_indexes(engine: &Arc<Engine>, shard: ShardId, id: MoveId) -> bool {
    let load = async {
        for tenant in engine.arrivals.awaited(shard, id) {
            for cover in written_since(engine, shard, tenant, Millis(0)).await? {
                if is_worth_loading(engine, &cover) {
                    engine.warm(&cover).await?;
                }
            }
        }
        Ok::<(), CallError>(())
    };
    tokio::time::timeout(SCAN_WAIT_MAX, Box::pin(load)).await.is_ok()
}
