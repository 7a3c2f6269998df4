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
const NOTES_MAX: u64 = 4_000_000;
/// A move that was not committed after this long is given up.
const MOVE_TIME_MAX: Duration = Duration::from_secs(6 * 3_600);
/// How much longer than the longest call the source keeps the rows.
const GRACE_MORE: Duration = Duration::from_secs(5);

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
    driven: FuturesUnordered<BoxFuture<'static, MoveId>>,
    busy: BTreeSet<MoveId>,
}

impl Moves {
    pub(crate) fn new(engine: Arc<Engine>) -> Self {
        Self {
            changed: engine.placement.watch(),
            engine,
            driven: FuturesUnordered::new(),
            busy: BTreeSet::new(),
        }
    }
}

impl Job for Moves {
    const NAME: &str = "moves";
    const SCOPE: Scope = Scope::MetaLeader;
    const INTERVAL: Duration = ROUND_EVERY;

    async fn run(&mut self, round: &mut Round) {
        let placement = self.engine.placement.load().clone();
        if placement.moves.iter().all(|known| known.state.is_over()) {
            round.next_in = Some(IDLE_ROUND_EVERY);
        }
        if round.shards.is_empty() {
            return self.reset();
        }
        self.engine.moves.keep(&placement.moves);
        for known in placement.moves.iter().filter(|known| !known.state.is_over()) {
            // The placement allows only so many at a time.
            if self.busy.insert(known.id) {
                let (engine, known) = (Arc::clone(&self.engine), known.clone());
                self.driven.push(Box::pin(async move {
                    let rows_before = engine.moves.seen(known.id).rows;
                    drive(&engine, &known).await;
                    let seen = engine.moves.seen(known.id);
                    if seen.activated {
                        // While shards are added, hundreds of moves wait to drop their source's rows.
                        tokio::time::sleep(GRACE_POLL).await;
                    } else if seen.rows == rows_before {
                        tokio::time::sleep(ROUND_EVERY).await;
                    }
                    known.id
                }));
            }
        }
    }

    async fn woken(&mut self) {
        tokio::select! {
            _ = self.changed.changed() => {}
            Some(id) = self.driven.next() => { self.busy.remove(&id); }
        }
        while let Some(Some(id)) = self.driven.next().now_or_never() {
            self.busy.remove(&id);
        }
    }

    fn reset(&mut self) {
        self.driven.clear();
        self.busy.clear();
        self.engine.moves.clear();
    }
}

async fn drive(engine: &Arc<Engine>, known: &Move) {
    let done = match known.state {
        MoveState::Copying => copy(engine, known).await,
        MoveState::Committed => complete(engine, known).await,
        MoveState::Aborting => undo(engine, known).await,
        MoveState::Done | MoveState::Aborted => Ok(()),
    };
    if let Err(status) = done {
        tracing::debug!(id = %known.id, state = known.state.word(), why = status.message(), "a move continues in the next round");
    }
}

/// Everything before the commit.
async fn copy(engine: &Arc<Engine>, known: &Move) -> Result<(), Status> {
    match try_copy(engine, known).await {
        Err(status) if is_refusal(&status) => give_up(engine, known, status.message()).await,
        Err(status) => {
            let age = engine.clock.wall().0.saturating_sub(known.started_at.0);
            let is_late = u128::try_from(age).unwrap_or(0) > MOVE_TIME_MAX.as_millis();
            let waits = engine.moves.seen(known.id).frozen;
            if is_late || waits.is_some_and(|since| since.elapsed() >= FREEZE_MAX) {
                return give_up(engine, known, status.message()).await;
            }
            Err(status)
        }
        Ok(()) => Ok(()),
    }
}

async fn try_copy(engine: &Arc<Engine>, known: &Move) -> Result<(), Status> {
    let gate = step(engine, known, known.source, Step::BeginExport, |_| {}).await?;
    let is_frozen = gate
        .moving
        .as_ref()
        .is_some_and(|moving| matches!(moving.phase, Phase::Frozen { .. } | Phase::Fenced { .. }));
    if !is_frozen {
        // Here, too: a target that takes nothing keeps the notes coming.
        check_notes(gate.noted().unwrap_or(0))?;
        step(engine, known, known.target, Step::BeginImport, |_| {}).await?;
        engine.moves.note(known.id, |seen| seen.step = "copying");
        let pulled = pull(engine, known).await?;
        check_notes(pulled.noted + pulled.lag)?;
        if !pulled.copied || pulled.lag > LAG_MAX {
            return Ok(());
        }
        if is_summed(engine) && !prepare_proofs(engine, known).await? {
            return Ok(());
        }
    }
    let until = engine.moves.frozen_since(known.id) + FREEZE_MAX;
    let switched = tokio::time::timeout_at(until, switch(engine, known)).await;
    match switched {
        // At once: nobody serves the unit in between.
        Ok(Ok(())) => complete(engine, known).await,
        Ok(Err(status)) => Err(status),
        Err(_) => Err(Status::deadline_exceeded(format!(
            "writes would have waited longer than {} s{}",
            FREEZE_MAX.as_secs(),
            if is_summed(engine) {
                ""
            } else {
                "; a large tenant moves only after `waggle cluster finalize-upgrade`"
            }
        ))),
    }
}

fn check_notes(noted: u64) -> Result<(), Status> {
    if noted <= NOTES_MAX {
        return Ok(());
    }
    Err(CallError::invalid("move", "writes arrive faster than they can be copied").into())
}

/// Before format 5, a node of an earlier release may take part, and both ends hash all rows during the freeze.
fn is_summed(engine: &Engine) -> bool {
    engine.placement.load().may_use(FormatVersion::FIFTH)
}

/// Whether both ends have their running checksum. They scan for it while writes go on.
async fn prepare_proofs(engine: &Arc<Engine>, known: &Move) -> Result<bool, Status> {
    engine.moves.note(known.id, |seen| seen.step = "hashing");
    let prepare = |shard| ask_for_proof(engine, known, shard, None, true);
    let (at_source, at_target) = tokio::try_join!(prepare(known.source), prepare(known.target))?;
    Ok(!at_source.hash.is_empty() && !at_target.hash.is_empty())
}

/// From the freeze to the commit.
async fn switch(engine: &Arc<Engine>, known: &Move) -> Result<(), Status> {
    let says = |word: &'static str| engine.moves.note(known.id, |seen| seen.step = word);
    says("freezing");
    step(engine, known, known.source, Step::FreezeWrites, |_| {}).await?;
    let pulled = loop {
        let pulled = pull(engine, known).await?;
        if pulled.at_end {
            break pulled;
        }
    };
    says("proving");
    let was_summed = is_summed(engine);
    // At once, because writes wait for it. Nothing is noted any more since the freeze.
    let (at_source, at_target) = tokio::try_join!(
        ask_for_proof(engine, known, known.source, None, false),
        ask_for_proof(engine, known, known.target, Some(pulled.noted), false),
    )?;
    if at_source.noted != pulled.noted {
        // The rows came from a leader that was behind.
        return Err(Status::unavailable("the target is missing the latest rows"));
    }
    if is_summed(engine) != was_summed {
        return Err(Status::unavailable("the format changed between the two checksums"));
    }
    let evidence = evidence(&at_source, &at_target)?;
    check_stamps(&at_source, &at_target, engine.clock.wall())?;
    says("fencing");
    step(engine, known, known.target, Step::Seal, |request| {
        request.rows = at_source.rows;
        request.hash.clone_from(&at_source.hash);
        (request.stamp_wall, request.stamp_logical) = (at_source.stamp_wall, at_source.stamp_logical);
    })
    .await?;
    step(engine, known, known.source, Step::FenceReads, |_| {}).await?;
    says("committing");
    let at = engine.clock.wall();
    let id = known.id;
    change(engine, id, move |now| moves::commit(now, id, &evidence, at)).await?;
    engine.moves.thaw(known.id);
    tracing::info!(
        id = %known.id,
        unit = %known.unit,
        to = %known.target,
        rows = at_source.rows,
        frozen_ms = engine.moves.seen(known.id).frozen_ms,
        "a slot or tenant has moved to its new shard"
    );
    Ok(())
}

/// After the commit: only forward.
async fn complete(engine: &Arc<Engine>, known: &Move) -> Result<(), Status> {
    engine.moves.thaw(known.id);
    let seen = engine.moves.seen(known.id);
    if !seen.activated {
        engine.moves.note(known.id, |seen| seen.step = "activating");
        step(engine, known, known.target, Step::Activate, |_| {}).await?;
        engine.moves.note(known.id, |seen| {
            seen.activated = true;
            seen.committed = Some(Instant::now());
            seen.step = "serving";
        });
    }
    // Reads that began before the fence may still be on their way at the source.
    let grace = shortened_grace().unwrap_or(engine.options.call_time_max + GRACE_MORE);
    let waited = engine.moves.seen(known.id).committed.map(|since| since.elapsed());
    if waited.is_none_or(|waited| waited < grace) {
        return Ok(());
    }
    step(engine, known, known.source, Step::Drop, |request| {
        request.owner = known.target.0
    })
    .await?;
    let at = engine.clock.wall();
    let id = known.id;
    change(engine, id, move |now| moves::finish(now, id, at)).await?;
    tracing::info!(id = %known.id, unit = %known.unit, "a move is done");
    Ok(())
}

/// After the abort: the source goes on, the target forgets.
async fn undo(engine: &Arc<Engine>, known: &Move) -> Result<(), Status> {
    engine.moves.note(known.id, |seen| seen.step = "undoing");
    step(engine, known, known.source, Step::Unfreeze, |_| {}).await?;
    engine.moves.thaw(known.id);
    step(engine, known, known.target, Step::Discard, |_| {}).await?;
    let at = engine.clock.wall();
    let id = known.id;
    change(engine, id, move |now| moves::finish(now, id, at)).await
}

async fn give_up(engine: &Arc<Engine>, known: &Move, why: &str) -> Result<(), Status> {
    tracing::warn!(id = %known.id, unit = %known.unit, why, "a move was aborted; the source shard keeps serving");
    let at = engine.clock.wall();
    let id = known.id;
    let why = why.to_owned();
    change(engine, id, move |now| moves::abort(now, id, &why, at)).await?;
    // At once: until then writes of the unit wait.
    undo(engine, known).await
}

async fn step(
    engine: &Arc<Engine>,
    known: &Move,
    shard: ShardId,
    step: Step,
    fill: impl FnOnce(&mut StepMoveRequest),
) -> Result<Gate, Status> {
    let mut request = StepMoveRequest {
        shard: shard.0,
        id: known.id.0,
        unit: Some(wire::unit(&known.unit)),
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

async fn pull(engine: &Arc<Engine>, known: &Move) -> Result<PullMoveReply, Status> {
    let request = PullMoveRequest {
        id: known.id.0,
        unit: Some(wire::unit(&known.unit)),
        source: known.source.0,
        target: known.target.0,
    };
    let pulled = at_leader(
        engine,
        known.target,
        || pull_here(engine, request.clone()),
        |mut client| {
            let request = request.clone();
            async move { client.pull_move(request).await }
        },
    )
    .await?;
    engine
        .moves
        .note(known.id, |seen| (seen.rows, seen.lag) = (pulled.rows, pulled.lag));
    Ok(pulled)
}

async fn ask_for_proof(
    engine: &Arc<Engine>,
    known: &Move,
    shard: ShardId,
    noted: Option<u64>,
    prepare: bool,
) -> Result<ProveMoveReply, Status> {
    let request = ProveMoveRequest {
        shard: shard.0,
        id: known.id.0,
        unit: Some(wire::unit(&known.unit)),
        noted,
        is_summed: is_summed(engine),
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
