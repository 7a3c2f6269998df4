//! Coordinates moves of a unit (a slot or a tenant) between shards, as a live migration with a short write freeze.
//!
//! The coordinator runs on the leader of the meta shard and needs no durable state of its own. Each round starts from what the meta
//! shard, the source and the target have stored, and every step is idempotent, so the next leader can resume a move.
//!
//! The target first copies the rows while the source keeps serving. The cutover must then finish within [`FREEZE_MAX`]: freeze
//! writes at the source, import the remaining changes, compare the checksums of both sides, seal the target, fence the source, and
//! commit the new owner. Before that commit, a move that cannot finish is aborted. After it, the move only rolls forward. The
//! target is activated after the commit, so at most one shard accepts the unit's writes (I-12 in docs/develop/invariants.md).

mod changes;
mod proof;

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use futures::future::BoxFuture;
use futures::stream::FuturesUnordered;
use futures::{FutureExt as _, StreamExt as _};
use tokio::sync::watch::Receiver;
use tokio::time::Instant;
use tonic::Status;
use waggle_domain::cluster::meta::ShardId;
use waggle_domain::cluster::placement::moves::{self, Move, MoveState};
use waggle_domain::cluster::unit::MoveId;
use waggle_domain::state::moving::{Gate, Phase};
use waggle_proto::log::decode_gate;
use waggle_proto::wire::step_move_request::Step;
use waggle_proto::wire::{self, ProveMoveReply, ProveMoveRequest, PullMoveReply, PullMoveRequest, StepMoveRequest};

use super::moving::{at_leader, is_refusal, prove_here, pull_here, step_here};
use crate::engine::Engine;
use crate::engine::move_board::Seen;
use crate::error::CallError;
use crate::jobs::{Job, Round, Scope};
use changes::change;
use proof::{check_stamps, evidence};

/// Interval between two rounds.
const ROUND_EVERY: Duration = Duration::from_millis(100);
/// The interval while no move is active. A new placement starts a round immediately.
const IDLE_ROUND_EVERY: Duration = Duration::from_secs(5);
/// Interval between two rounds of a move whose target is already serving.
const GRACE_POLL: Duration = Duration::from_secs(2);
/// Maximum duration of the write freeze. A move that needs longer is aborted.
const FREEZE_MAX: Duration = Duration::from_secs(2);
/// The same for a slot without rows, for which no write is likely to wait.
const EMPTY_FREEZE_MAX: Duration = Duration::from_secs(30);
/// Writes are frozen only once the target lags by at most this many changes.
const LAG_MAX: u64 = 256;
/// Maximum number of changes that the source records for a move. A move that exceeds it cannot keep up with the writes, and is
/// aborted.
const RECORDED_CHANGES_MAX: u64 = 4_000_000;
/// An uncommitted move that is older than this is aborted at its next error.
const MOVE_TIME_MAX: Duration = Duration::from_secs(6 * 3_600);
/// The source keeps the moved rows for the maximum call timeout plus this margin.
const GRACE_MARGIN: Duration = Duration::from_secs(5);

/// Tests of several moves in a row set `WAGGLE_TEST_MOVE_GRACE_SECONDS`. A release ignores it.
fn shortened_grace() -> Option<Duration> {
    let seconds = std::env::var("WAGGLE_TEST_MOVE_GRACE_SECONDS").ok();
    let seconds = seconds.filter(|_| cfg!(debug_assertions))?;
    seconds.parse().ok().map(Duration::from_secs)
}

pub(crate) struct Moves {
    engine: Arc<Engine>,
    changed: Receiver<u64>,
    /// One future for each move, so that a move that waits for a leaderless shard does not prolong another move's write freeze.
    drivers: FuturesUnordered<BoxFuture<'static, MoveId>>,
    running: BTreeSet<MoveId>,
}

impl Moves {
    pub(crate) fn new(engine: Arc<Engine>) -> Self {
        Self {
            changed: engine.placement.watch(),
            engine,
            drivers: FuturesUnordered::new(),
            running: BTreeSet::new(),
        }
    }
}

impl Job for Moves {
    const NAME: &str = "moves";
    const SCOPE: Scope = Scope::MetaLeader;
    const INTERVAL: Duration = ROUND_EVERY;

    async fn run(&mut self, round: &mut Round) {
        let placement = self.engine.placement.load().clone();
        if placement.moves.iter().all(|mv| mv.state.is_over()) {
            round.next_in = Some(IDLE_ROUND_EVERY);
        }
        if round.shards.is_empty() {
            return self.reset();
        }
        self.engine.moves.keep(&placement.moves);
        for mv in placement.moves.iter().filter(|mv| !mv.state.is_over()) {
            // No limit is needed here: the placement bounds the number of concurrent moves.
            if self.running.insert(mv.id) {
                let (engine, mv) = (Arc::clone(&self.engine), mv.clone());
                self.drivers.push(Box::pin(async move {
                    let rows_before = engine.moves.seen(mv.id).rows;
                    drive(&engine, &mv).await;
                    let seen = engine.moves.seen(mv.id);
                    if seen.activated {
                        // Poll slowly: while shards are being added, hundreds of moves wait to drop their source's rows.
                        tokio::time::sleep(GRACE_POLL).await;
                    } else if seen.rows == rows_before {
                        tokio::time::sleep(ROUND_EVERY).await;
                    }
                    mv.id
                }));
            }
        }
    }

    async fn woken(&mut self) {
        tokio::select! {
            _ = self.changed.changed() => {}
            Some(id) = self.drivers.next() => { self.running.remove(&id); }
        }
        while let Some(Some(id)) = self.drivers.next().now_or_never() {
            self.running.remove(&id);
        }
    }

    fn reset(&mut self) {
        self.drivers.clear();
        self.running.clear();
        self.engine.moves.clear();
    }
}

async fn drive(engine: &Arc<Engine>, mv: &Move) {
    let done = match mv.state {
        MoveState::Copying => copy(engine, mv).await,
        MoveState::Committed => complete(engine, mv).await,
        MoveState::Aborting => undo(engine, mv).await,
        MoveState::Done | MoveState::Aborted => Ok(()),
    };
    if let Err(status) = done {
        tracing::debug!(id = %mv.id, state = mv.state.word(), why = status.message(), "a move continues in the next round");
    }
}

/// Advances an uncommitted move. Aborts it on a permanent error, or on any error once the move or its freeze has taken too long.
async fn copy(engine: &Arc<Engine>, mv: &Move) -> Result<(), Status> {
    match try_copy(engine, mv).await {
        Err(status) if is_refusal(&status) => abort(engine, mv, status.message()).await,
        Err(status) => {
            let age = engine.clock.wall().0.saturating_sub(mv.started_at.0);
            let is_late = u128::try_from(age).unwrap_or(0) > MOVE_TIME_MAX.as_millis();
            let seen = engine.moves.seen(mv.id);
            if is_late || seen.frozen.is_some_and(|since| since.elapsed() >= freeze_max(&seen)) {
                return abort(engine, mv, status.message()).await;
            }
            Err(status)
        }
        Ok(()) => Ok(()),
    }
}

async fn try_copy(engine: &Arc<Engine>, mv: &Move) -> Result<(), Status> {
    let gate = step(engine, mv, mv.source, Step::BeginExport, |_| {}).await?;
    let is_frozen = gate
        .moving
        .as_ref()
        .is_some_and(|moving| matches!(moving.phase, Phase::Frozen { .. } | Phase::Fenced { .. }));
    if !is_frozen {
        // Check before the pull as well: if the target imports nothing, the source still keeps recording changes.
        check_recorded_changes(gate.noted().unwrap_or(0))?;
        step(engine, mv, mv.target, Step::BeginImport, |_| {}).await?;
        engine.moves.note(mv.id, |seen| seen.step = "copying");
        let pulled = pull(engine, mv).await?;
        check_recorded_changes(pulled.noted + pulled.lag)?;
        engine.moves.note(mv.id, |seen| seen.is_empty = is_empty(&pulled));
        if !pulled.copied || pulled.lag > LAG_MAX {
            return Ok(());
        }
        if !prepare_proofs(engine, mv).await? {
            return Ok(());
        }
    }
    let limit = freeze_max(&engine.moves.seen(mv.id));
    let until = engine.moves.frozen_since(mv.id) + limit;
    let result = tokio::time::timeout_at(until, cut_over(engine, mv)).await;
    match result {
        // Activate the target immediately: until then, neither shard serves the unit.
        Ok(Ok(())) => complete(engine, mv).await,
        Ok(Err(status)) => Err(status),
        Err(_) => Err(Status::deadline_exceeded(format!(
            "writes would have waited longer than {} s",
            limit.as_secs()
        ))),
    }
}

const fn is_empty(pulled: &PullMoveReply) -> bool {
    pulled.copied && pulled.rows == 0 && pulled.noted == 0 && pulled.lag == 0
}

/// A coordinator that takes over a frozen move has seen no copy, and keeps to the short limit.
const fn freeze_max(seen: &Seen) -> Duration {
    if seen.is_empty { EMPTY_FREEZE_MAX } else { FREEZE_MAX }
}

fn check_recorded_changes(noted: u64) -> Result<(), Status> {
    if noted <= RECORDED_CHANGES_MAX {
        return Ok(());
    }
    Err(CallError::invalid("move", "writes arrive faster than they can be copied").into())
}

/// Starts the running checksum on both sides, and returns whether both are ready. Their initial scans do not block writes.
async fn prepare_proofs(engine: &Arc<Engine>, mv: &Move) -> Result<bool, Status> {
    engine.moves.note(mv.id, |seen| seen.step = "hashing");
    let prepare = |shard| request_proof(engine, mv, shard, None, true);
    let (at_source, at_target) = tokio::try_join!(prepare(mv.source), prepare(mv.target))?;
    Ok(!at_source.hash.is_empty() && !at_target.hash.is_empty())
}

/// Runs the cutover, from the write freeze to the commit.
async fn cut_over(engine: &Arc<Engine>, mv: &Move) -> Result<(), Status> {
    let report_step = |word: &'static str| engine.moves.note(mv.id, |seen| seen.step = word);
    report_step("freezing");
    step(engine, mv, mv.source, Step::FreezeWrites, |_| {}).await?;
    let pulled = loop {
        let pulled = pull(engine, mv).await?;
        if pulled.at_end {
            break pulled;
        }
    };
    if engine.moves.seen(mv.id).is_empty && !is_empty(&pulled) {
        // The next round goes on with the short limit.
        engine.moves.note(mv.id, |seen| seen.is_empty = false);
        return Err(Status::unavailable("the first rows arrived just before the freeze"));
    }
    report_step("proving");
    // Request both checksums concurrently, because writes are blocked. The source has recorded no changes since the freeze.
    let (at_source, at_target) = tokio::try_join!(
        request_proof(engine, mv, mv.source, None, false),
        request_proof(engine, mv, mv.target, Some(pulled.noted), false),
    )?;
    if at_source.noted != pulled.noted {
        // The target pulled its rows from a stale leader of the source.
        return Err(Status::unavailable("the target is missing the latest rows"));
    }
    let evidence = evidence(&at_source, &at_target)?;
    check_stamps(&at_source, &at_target, engine.clock.wall())?;
    report_step("fencing");
    step(engine, mv, mv.target, Step::Seal, |request| {
        request.rows = at_source.rows;
        request.hash.clone_from(&at_source.hash);
        (request.stamp_wall, request.stamp_logical) = (at_source.stamp_wall, at_source.stamp_logical);
    })
    .await?;
    step(engine, mv, mv.source, Step::FenceReads, |_| {}).await?;
    report_step("committing");
    let at = engine.clock.wall();
    let id = mv.id;
    change(engine, id, move |now| moves::commit(now, id, &evidence, at)).await?;
    engine.moves.thaw(mv.id);
    tracing::info!(
        id = %mv.id,
        unit = %mv.unit,
        to = %mv.target,
        rows = at_source.rows,
        frozen_ms = engine.moves.seen(mv.id).frozen_ms,
        "a slot or tenant has moved to its new shard"
    );
    Ok(())
}

/// Rolls a committed move forward: activates the target and, after a grace period, drops the source's rows.
async fn complete(engine: &Arc<Engine>, mv: &Move) -> Result<(), Status> {
    engine.moves.thaw(mv.id);
    let seen = engine.moves.seen(mv.id);
    if !seen.activated {
        engine.moves.note(mv.id, |seen| seen.step = "activating");
        step(engine, mv, mv.target, Step::Activate, |_| {}).await?;
        engine.moves.note(mv.id, |seen| {
            seen.activated = true;
            seen.committed = Some(Instant::now());
            seen.step = "serving";
        });
    }
    // Reads that began before the fence may still be in progress at the source.
    let grace = shortened_grace().unwrap_or(engine.options.call_time_max + GRACE_MARGIN);
    let waited = engine.moves.seen(mv.id).committed.map(|since| since.elapsed());
    if waited.is_none_or(|waited| waited < grace) {
        return Ok(());
    }
    step(engine, mv, mv.source, Step::Drop, |request| request.owner = mv.target.0).await?;
    let at = engine.clock.wall();
    let id = mv.id;
    change(engine, id, move |now| moves::finish(now, id, at)).await?;
    tracing::info!(id = %mv.id, unit = %mv.unit, "a move is done");
    Ok(())
}

/// Rolls back an aborted move: the source resumes writes, and the target discards its copy.
async fn undo(engine: &Arc<Engine>, mv: &Move) -> Result<(), Status> {
    engine.moves.note(mv.id, |seen| seen.step = "undoing");
    step(engine, mv, mv.source, Step::Unfreeze, |_| {}).await?;
    engine.moves.thaw(mv.id);
    step(engine, mv, mv.target, Step::Discard, |_| {}).await?;
    let at = engine.clock.wall();
    let id = mv.id;
    change(engine, id, move |now| moves::finish(now, id, at)).await
}

async fn abort(engine: &Arc<Engine>, mv: &Move, why: &str) -> Result<(), Status> {
    tracing::warn!(id = %mv.id, unit = %mv.unit, why, "a move was aborted; the source shard keeps serving");
    let at = engine.clock.wall();
    let id = mv.id;
    let why = why.to_owned();
    change(engine, id, move |now| moves::abort(now, id, &why, at)).await?;
    // Roll back immediately: a frozen unit's writes are blocked until then.
    undo(engine, mv).await
}

async fn step(
    engine: &Arc<Engine>,
    mv: &Move,
    shard: ShardId,
    step: Step,
    fill: impl FnOnce(&mut StepMoveRequest),
) -> Result<Gate, Status> {
    let mut request = StepMoveRequest {
        shard: shard.0,
        id: mv.id.0,
        unit: Some(wire::unit(&mv.unit)),
        step: step.into(),
        ..StepMoveRequest::default()
    };
    fill(&mut request);
    let reply = at_leader(
        engine,
        shard,
        || step_here(engine, request.clone()),
        |mut client| {
            let request = request.clone();
            async move { client.step_move(request).await }
        },
    )
    .await?;
    decode_gate(&reply.gate).map_err(|why| CallError::invalid("gate", why.to_string()).into())
}

async fn pull(engine: &Arc<Engine>, mv: &Move) -> Result<PullMoveReply, Status> {
    let request = PullMoveRequest {
        id: mv.id.0,
        unit: Some(wire::unit(&mv.unit)),
        source: mv.source.0,
        target: mv.target.0,
    };
    let pulled = at_leader(
        engine,
        mv.target,
        || pull_here(engine, request.clone()),
        |mut client| {
            let request = request.clone();
            async move { client.pull_move(request).await }
        },
    )
    .await?;
    engine
        .moves
        .note(mv.id, |seen| (seen.rows, seen.lag) = (pulled.rows, pulled.lag));
    Ok(pulled)
}

async fn request_proof(
    engine: &Arc<Engine>,
    mv: &Move,
    shard: ShardId,
    noted: Option<u64>,
    prepare: bool,
) -> Result<ProveMoveReply, Status> {
    let request = ProveMoveRequest {
        shard: shard.0,
        id: mv.id.0,
        unit: Some(wire::unit(&mv.unit)),
        noted,
        is_summed: true,
        prepare,
    };
    at_leader(
        engine,
        shard,
        || prove_here(engine, request.clone()),
        |mut client| {
            let request = request.clone();
            async move { client.prove_move(request).await }
        },
    )
    .await
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_unit_that_is_known_to_be_empty_may_stay_frozen_for_long() {
        let limit = |rows, lag, copied| {
            let pulled = PullMoveReply {
                rows,
                lag,
                copied,
                ..PullMoveReply::default()
            };
            freeze_max(&Seen {
                is_empty: is_empty(&pulled),
                ..Seen::default()
            })
        };
        assert_eq!(limit(0, 0, true), EMPTY_FREEZE_MAX);
        let others = [limit(1, 0, true), limit(0, 1, true), limit(0, 0, false)];
        assert_eq!(others, [FREEZE_MAX; 3]);
        assert_eq!(freeze_max(&Seen::default()), FREEZE_MAX);
    }
}
