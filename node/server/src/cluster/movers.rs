//! Drives moves, on the node that leads the meta shard. It keeps nothing that matters: each round begins with what the meta
//! shard and the two shards have stored, and every step may be taken twice, so whoever leads next goes on from there.
//!
//! Copy; then, within [`FREEZE_MAX`]: freeze the source, take in the rest, prove that both have the same rows, seal the
//! target, fence the source, change the owner. After that only forward; before it, whatever goes wrong ends in an abort.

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
use waggle_domain::base::format::FormatVersion;
use waggle_domain::cluster::meta::ShardId;
use waggle_domain::cluster::placement::moves::{self, Move, MoveState};
use waggle_domain::cluster::unit::MoveId;
use waggle_domain::state::moving::{Gate, Phase};
use waggle_proto::log::decode_gate;
use waggle_proto::wire::step_move_request::Step;
use waggle_proto::wire::{self, ProveMoveReply, ProveMoveRequest, PullMoveReply, PullMoveRequest, StepMoveRequest};

use super::moving::{at_leader, is_refusal, prove_here, pull_here, step_here};
use crate::engine::Engine;
use crate::error::CallError;
use crate::jobs::{Job, Round, Scope};
use changes::change;
use proof::{check_stamps, evidence};

/// Pause between two rounds.
const ROUND_EVERY: Duration = Duration::from_millis(100);
/// The same without a move. A new placement begins a round at once.
const IDLE_ROUND_EVERY: Duration = Duration::from_secs(5);
/// Pause between two rounds of a move whose target already serves.
const GRACE_POLL: Duration = Duration::from_secs(2);
/// Writes wait at most this long; then the move is given up.
const FREEZE_MAX: Duration = Duration::from_secs(2);
/// Changes that may still be missing when writes are stopped.
const LAG_MAX: u64 = 256;
/// Changes that a source notes at most: a move that cannot keep up is given up.
const RECORDED_CHANGES_MAX: u64 = 4_000_000;
/// A move that was not committed after this long is given up.
const MOVE_TIME_MAX: Duration = Duration::from_secs(6 * 3_600);
/// How much longer than the longest call the source keeps the rows.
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
    /// Each move by itself: one that waits for a shard without a leader must not keep the writes of another one waiting.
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
            // The placement allows only so many at a time.
            if self.running.insert(mv.id) {
                let (engine, mv) = (Arc::clone(&self.engine), mv.clone());
                self.drivers.push(Box::pin(async move {
                    let rows_before = engine.moves.seen(mv.id).rows;
                    drive(&engine, &mv).await;
                    let seen = engine.moves.seen(mv.id);
                    if seen.activated {
                        // While shards are added, hundreds of moves wait to drop their source's rows.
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

/// Everything before the commit.
async fn copy(engine: &Arc<Engine>, mv: &Move) -> Result<(), Status> {
    match try_copy(engine, mv).await {
        Err(status) if is_refusal(&status) => abort(engine, mv, status.message()).await,
        Err(status) => {
            let age = engine.clock.wall().0.saturating_sub(mv.started_at.0);
            let is_late = u128::try_from(age).unwrap_or(0) > MOVE_TIME_MAX.as_millis();
            let frozen_since = engine.moves.seen(mv.id).frozen;
            if is_late || frozen_since.is_some_and(|since| since.elapsed() >= FREEZE_MAX) {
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
        // Here, too: a target that takes nothing keeps the notes coming.
        check_recorded_changes(gate.noted().unwrap_or(0))?;
        step(engine, mv, mv.target, Step::BeginImport, |_| {}).await?;
        engine.moves.note(mv.id, |seen| seen.step = "copying");
        let pulled = pull(engine, mv).await?;
        check_recorded_changes(pulled.noted + pulled.lag)?;
        if !pulled.copied || pulled.lag > LAG_MAX {
            return Ok(());
        }
        if uses_running_checksum(engine) && !prepare_proofs(engine, mv).await? {
            return Ok(());
        }
    }
    let until = engine.moves.frozen_since(mv.id) + FREEZE_MAX;
    let result = tokio::time::timeout_at(until, cut_over(engine, mv)).await;
    match result {
        // At once: nobody serves the unit in between.
        Ok(Ok(())) => complete(engine, mv).await,
        Ok(Err(status)) => Err(status),
        Err(_) => Err(Status::deadline_exceeded(format!(
            "writes would have waited longer than {} s{}",
            FREEZE_MAX.as_secs(),
            if uses_running_checksum(engine) {
                ""
            } else {
                "; a large tenant moves only after `waggle cluster finalize-upgrade`"
            }
        ))),
    }
}

fn check_recorded_changes(noted: u64) -> Result<(), Status> {
    if noted <= RECORDED_CHANGES_MAX {
        return Ok(());
    }
    Err(CallError::invalid("move", "writes arrive faster than they can be copied").into())
}

/// Before format 5, a node of an earlier release may take part, and both ends hash all rows during the freeze.
fn uses_running_checksum(engine: &Engine) -> bool {
    engine.placement.load().may_use(FormatVersion::FIFTH)
}

/// Whether both ends have their running checksum. They scan for it while writes go on.
async fn prepare_proofs(engine: &Arc<Engine>, mv: &Move) -> Result<bool, Status> {
    engine.moves.note(mv.id, |seen| seen.step = "hashing");
    let prepare = |shard| request_proof(engine, mv, shard, None, true);
    let (at_source, at_target) = tokio::try_join!(prepare(mv.source), prepare(mv.target))?;
    Ok(!at_source.hash.is_empty() && !at_target.hash.is_empty())
}

/// From the freeze to the commit.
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
    report_step("proving");
    let used_running_checksum = uses_running_checksum(engine);
    // At once, because writes wait for it. Nothing is noted any more since the freeze.
    let (at_source, at_target) = tokio::try_join!(
        request_proof(engine, mv, mv.source, None, false),
        request_proof(engine, mv, mv.target, Some(pulled.noted), false),
    )?;
    if at_source.noted != pulled.noted {
        // The rows came from a leader that was behind.
        return Err(Status::unavailable("the target is missing the latest rows"));
    }
    if uses_running_checksum(engine) != used_running_checksum {
        return Err(Status::unavailable("the format changed between the two checksums"));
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

/// After the commit: only forward.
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
    // Reads that began before the fence may still be on their way at the source.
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

/// After the abort: the source goes on, the target forgets.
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
    // At once: until then writes of the unit wait.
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
        is_summed: uses_running_checksum(engine),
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
