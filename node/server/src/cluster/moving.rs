//! Moves as the leaders of the two shards see them: steps in the log, rows that are read and taken in, and the proof that
//! both have the same. What is decided here is decided by the logs; who asks may be wrong, late or gone.

mod import;

use std::collections::BTreeSet;
use std::future::Future;
use std::sync::Arc;
use std::time::Duration;

use tokio::time::Instant;
use tonic::{Response, Status};
use waggle_domain::base::id::Principal;
use waggle_domain::base::time::{Millis, Stamp};
use waggle_domain::cluster::meta::ShardId;
use waggle_domain::cluster::placement::moves::MoveState;
use waggle_domain::cluster::unit::{MoveId, Unit};
use waggle_domain::query::turns::decompressed_bytes;
use waggle_domain::state::command::{Command, ShardCommand};
use waggle_domain::state::moving::{Chunk, Gate, MoveStep, MovedRow, Phase, Progress, Step};
use waggle_domain::state::outcome::Outcome;
use waggle_domain::state::tables::{Key, ReadTables, Row, ShardKey, typed};
use waggle_proto::log::{encode_chunk, encode_gate, encode_row};
use waggle_proto::wire::step_move_request::Step as WireStep;
use waggle_proto::wire::{
    self, ExportMoveReply, ExportMoveRequest, ProveMoveReply, ProveMoveRequest, StepMoveReply, StepMoveRequest,
};
use waggle_shard::Proposal;
use waggle_store::{Fault, Proof, ShardView};

use crate::engine::Engine;
use crate::engine::peers::{ClusterClient, elsewhere};
use crate::error::CallError;
pub(crate) use import::pull_here;

/// Bytes of rows in one chunk: one entry of the log.
const CHUNK_BYTES: usize = 512 * 1024;
/// Notes that are looked at for one chunk.
const NOTES_MAX: usize = 2_048;
/// Longest search for a leader on other nodes before we look at ourselves again.
const ASK_TIME_MAX: Duration = Duration::from_secs(3);
const ASK_AGAIN: Duration = Duration::from_millis(20);
/// How long a step waits for this node to hear of the decision that it rests on.
const HEAR_TIME_MAX: Duration = Duration::from_millis(500);
/// Enough to scan a small unit, so that its move needs no further round.
const SCAN_WAIT_MAX: Duration = Duration::from_millis(200);
/// Longest time of one step.
const STEP_TIME_MAX: Duration = Duration::from_secs(5);

/// Whether a step that was not taken will never be.
pub(super) fn is_refusal(status: &Status) -> bool {
    elsewhere(status).is_none()
}

/// Asks the leader of a shard, here or wherever it is, until somebody has answered or it has been long enough.
pub(crate) async fn at_leader<R, H, F>(
    engine: &Arc<Engine>,
    shard: ShardId,
    here: impl Fn() -> H,
    send: impl Fn(ClusterClient) -> F,
) -> Result<R, Status>
where
    H: Future<Output = Result<R, CallError>>,
    F: Future<Output = Result<Response<R>, Status>>,
{
    let deadline = Instant::now() + STEP_TIME_MAX;
    loop {
        let answer = if engine.shards.get(shard).is_some_and(|handle| handle.leads()) {
            here().await.map_err(Status::from)
        } else {
            let placement = engine.placement.load().clone();
            let until = deadline.min(Instant::now() + ASK_TIME_MAX);
            let silent = engine.silent_nodes();
            let asked = engine.peers.ask_leader(&placement, shard, &silent, until, &send);
            asked.await
        };
        match answer {
            Err(status) if !is_refusal(&status) && Instant::now() + ASK_AGAIN < deadline => {
                tokio::time::sleep(ASK_AGAIN).await;
            }
            done => return done,
        }
    }
}

/// Takes one step of a move in the log of a shard.
pub(crate) async fn step_here(engine: &Arc<Engine>, request: StepMoveRequest) -> Result<StepMoveReply, CallError> {
    let shard = ShardId(request.shard);
    let step = step_of(request)?;
    let mut changed = engine.placement.watch();
    let until = Instant::now() + HEAR_TIME_MAX;
    while let Err(error) = check_decided(engine, &step) {
        if !matches!(tokio::time::timeout_at(until, changed.changed()).await, Ok(Ok(()))) {
            return Err(error);
        }
    }
    let slot = step.unit.slot();
    propose(engine, shard, step).await?;
    let gate = read(engine, shard, move |view| Ok(typed::gate(view, slot))).await?;
    Ok(StepMoveReply {
        gate: encode_gate(&gate.unwrap_or_default()),
    })
}

fn step_of(request: StepMoveRequest) -> Result<MoveStep, CallError> {
    let unknown = || CallError::invalid("step", "is not known");
    let step = match WireStep::try_from(request.step).map_err(|_| unknown())? {
        WireStep::None => return Err(unknown()),
        WireStep::BeginExport => Step::BeginExport,
        WireStep::FreezeWrites => Step::FreezeWrites,
        WireStep::FenceReads => Step::FenceReads,
        WireStep::Unfreeze => Step::Unfreeze,
        WireStep::Drop => Step::Drop {
            to: ShardId(request.owner),
        },
        WireStep::BeginImport => Step::BeginImport,
        WireStep::Seal => Step::Seal {
            rows: request.rows,
            hash: request
                .hash
                .as_slice()
                .try_into()
                .map_err(|_| CallError::invalid("hash", "has 32 bytes"))?,
            stamp: Stamp {
                wall: Millis(request.stamp_wall),
                logical: request.stamp_logical,
            },
        },
        WireStep::Activate => Step::Activate,
        WireStep::Discard => Step::Discard,
    };
    Ok(MoveStep {
        id: MoveId(request.id),
        unit: wire::unit_of(request.unit)?,
        step,
    })
}

/// What ends a move is believed only if the meta shard has decided so: nothing undoes it (I-12).
fn check_decided(engine: &Engine, step: &MoveStep) -> Result<(), CallError> {
    let wanted = match step.step {
        Step::Activate | Step::Drop { .. } => [MoveState::Committed, MoveState::Done],
        Step::Unfreeze | Step::Discard => [MoveState::Aborting, MoveState::Aborted],
        _ => return Ok(()),
    };
    let placement = engine.placement.load();
    let decided = placement
        .move_of(step.id)
        .is_some_and(|known| known.unit == step.unit && wanted.contains(&known.state));
    if decided {
        return Ok(());
    }
    Err(CallError::unavailable(
        format!("this node has not heard that {} may {}", step.id, step.step.word()),
        Duration::from_millis(50),
    ))
}

async fn propose(engine: &Arc<Engine>, shard: ShardId, step: MoveStep) -> Result<(), CallError> {
    let proposal = Proposal {
        principal: Principal("system".to_owned()),
        request: None,
        command: Command::Shard(ShardCommand::MoveStep(Box::new(step))),
    };
    let proposed = engine.propose(shard, proposal, STEP_TIME_MAX).await?;
    match proposed.outcome {
        Outcome::Rejected(rejection) => Err(rejection.into()),
        _ => Ok(()),
    }
}

/// Reads a shard at one moment.
async fn read<T: Send + 'static>(
    engine: &Arc<Engine>,
    shard: ShardId,
    read: impl FnOnce(&ShardView<'_>) -> Result<T, CallError> + Send + 'static,
) -> Result<T, CallError> {
    engine
        // Writes may be waiting for it, and only so many moves run at once.
        .blocking_for(None, move |engine| {
            let view = engine.database.view(shard);
            let answer = read(&view)?;
            view.check().map_err(|fault| failed(&fault))?;
            Ok(answer)
        })
        .await
}

fn failed(fault: &Fault) -> CallError {
    CallError::unreadable("read the rows of a move", fault)
}

/// How far a move is in a shard; it must be on its way there.
fn phase_of(view: &dyn ReadTables, id: MoveId, unit: &Unit) -> Result<Phase, CallError> {
    let gate: Option<Gate> = typed::gate(view, unit.slot());
    gate.and_then(|gate| gate.moving)
        .filter(|moving| moving.id == id && moving.unit == *unit)
        .map(|moving| moving.phase)
        .ok_or_else(|| not_yet(id))
}

/// This replica may lag; whoever asks decides when it has been long enough.
fn not_yet(id: MoveId) -> CallError {
    CallError::unavailable(format!("{id} is not that far in this shard"), Duration::from_millis(50))
}

/// Rows of the source behind the point that the target has reached.
pub(crate) async fn export_here(
    engine: &Arc<Engine>,
    request: ExportMoveRequest,
) -> Result<ExportMoveReply, CallError> {
    let (id, unit) = (MoveId(request.id), wire::unit_of(request.unit)?);
    let shard = ShardId(request.shard);
    let reached = Progress {
        chunks: request.chunks,
        rows: 0,
        cursor: request.cursor,
        copied: request.copied,
        noted: request.noted,
    };
    if !engine.shard(shard)?.leads() {
        return Err(CallError::not_leader(0));
    }
    read(engine, shard, move |view| {
        let noted = match phase_of(view, id, &unit)? {
            Phase::Exporting { noted } | Phase::Frozen { noted, .. } | Phase::Fenced { noted, .. } => noted,
            Phase::Importing(_) | Phase::Sealed(_) => return Err(not_yet(id)),
        };
        let chunk = if reached.copied {
            changed_rows(view, id, reached)
        } else {
            let page = view
                .page_of(&unit, &reached.cursor, CHUNK_BYTES)
                .map_err(|fault| failed(&fault))?;
            Chunk {
                number: reached.chunks,
                rows: page.rows,
                cursor: page.cursor,
                copied: page.at_end,
                noted: reached.noted,
            }
        };
        Ok(ExportMoveReply {
            chunk: encode_chunk(&chunk),
            noted,
        })
    })
    .await
}

/// Rows that changed since, as they are now: a later change of one of them has a note of its own.
fn changed_rows(view: &ShardView<'_>, id: MoveId, reached: Progress) -> Chunk {
    let note = |number| Key::Shard(ShardKey::MoveNote(id, number));
    let notes = view.scan(&note(reached.noted.saturating_add(1)), &note(u64::MAX), NOTES_MAX);
    let mut chunk = Chunk {
        number: reached.chunks,
        rows: Vec::new(),
        cursor: reached.cursor,
        copied: true,
        noted: reached.noted,
    };
    let (mut seen, mut bytes) = (BTreeSet::new(), 0);
    for (at, note) in notes {
        let (Key::Shard(ShardKey::MoveNote(_, number)), Row::MoveNote(tenant, key)) = (at, note) else {
            continue;
        };
        if bytes >= CHUNK_BYTES {
            break;
        }
        chunk.noted = number;
        if !seen.insert((tenant.clone(), key.clone())) {
            continue;
        }
        let row = view.get(&Key::Tenant(tenant.clone(), key.clone()));
        bytes += row
            .as_ref()
            .map_or(0, |row| encode_row(row).len() + decompressed_bytes(row))
            + 64;
        chunk.rows.push(MovedRow { tenant, key, row });
    }
    chunk
}

/// Counts and hashes the rows of a move. With a number of notes it is the target that is asked.
pub(crate) async fn prove_here(engine: &Arc<Engine>, request: ProveMoveRequest) -> Result<ProveMoveReply, CallError> {
    let (id, unit, shard) = (MoveId(request.id), wire::unit_of(request.unit)?, ShardId(request.shard));
    engine.shard(shard)?.linearizable_read(STEP_TIME_MAX).await?;
    let sum = running_sum(engine, shard, id, &unit).await?;
    if request.prepare {
        let has_indexes = import::load_indexes(engine, shard, id).await;
        let hash = sum
            .filter(|_| has_indexes)
            .map(|sum| sum.hash.to_vec())
            .unwrap_or_default();
        return Ok(ProveMoveReply {
            hash,
            ..ProveMoveReply::default()
        });
    }
    let database = Arc::clone(&engine.database);
    read(engine, shard, move |view| {
        let noted = match (phase_of(view, id, &unit)?, request.noted) {
            (Phase::Frozen { noted, .. } | Phase::Fenced { noted, .. }, None) => noted,
            (Phase::Importing(reached) | Phase::Sealed(reached), Some(noted))
                if reached.copied && reached.noted == noted =>
            {
                noted
            }
            _ => return Err(not_yet(id)),
        };
        // In these phases the rows no longer change, so the checksum of now is that of the view.
        let proof = database.row_sum(shard, id).ok_or_else(|| not_yet(id))?;
        let stamp = typed::last_stamp(view);
        Ok(ProveMoveReply {
            rows: proof.rows,
            hash: proof.hash.to_vec(),
            noted,
            stamp_wall: stamp.wall.0,
            stamp_logical: stamp.logical,
        })
    })
    .await
}

/// Starts the running checksum of a move if need be, and waits a moment for its scan.
async fn running_sum(
    engine: &Arc<Engine>,
    shard: ShardId,
    id: MoveId,
    unit: &Unit,
) -> Result<Option<Proof>, CallError> {
    // It holds the engine, so that a node which stops waits for it. The scan outlasts this call.
    let (held, unit) = (Arc::clone(engine), unit.clone());
    let scan = tokio::task::spawn_blocking(move || held.database.begin_row_sum(shard, id, &unit));
    if let Ok(Ok(Err(fault))) = tokio::time::timeout(SCAN_WAIT_MAX, scan).await {
        return Err(failed(&fault));
    }
    Ok(engine.database.row_sum(shard, id))
}
