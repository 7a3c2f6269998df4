//! Commits the decisions of many moves as one change of the placement. Every node saves each placement, which costs more than all
//! else in the move of an empty slot.

use std::sync::Arc;
use std::time::Duration;

use tokio::sync::oneshot;
use tonic::Status;
use waggle_domain::cluster::meta::{Placement, ShardId};
use waggle_domain::cluster::placement::Refused;
use waggle_domain::cluster::placement::moves::{ACTIVE_MAX, with_measured};
use waggle_domain::cluster::unit::MoveId;
use waggle_domain::state::tables::typed;

use crate::cluster::change::change_placement_here;
use crate::engine::Engine;
use crate::engine::move_board::Decision;
use crate::error::CallError;

/// Tries when somebody else changes the placement at the same time.
const TRIES_MAX: usize = 16;
/// How long a decision waits for others while many moves run.
const GATHER_TIME: Duration = Duration::from_millis(50);

/// One change of a move, from what the meta shard has stored. A refused change is never tried again.
pub(super) async fn change(
    engine: &Arc<Engine>,
    id: MoveId,
    next: impl Fn(&Placement) -> Result<Placement, Refused> + Send + Sync + 'static,
) -> Result<(), Status> {
    let (done, mut result) = oneshot::channel();
    let next = Box::new(next);
    engine.moves.decisions.lock().push(Decision { id, next, done });
    let result = tokio::select! {
        biased;
        result = &mut result => result,
        _turn = engine.moves.deciding.lock() => {
            commit_waiting(engine).await;
            result.await
        }
    };
    // The move that was committing it ran out of time. The next round reads the outcome.
    result.unwrap_or_else(|_| Err(Status::unavailable("the change of the placement was interrupted")))
}

async fn commit_waiting(engine: &Arc<Engine>) {
    let running = engine
        .placement
        .load()
        .moves
        .iter()
        .filter(|known| !known.state.is_over())
        .count();
    if running > ACTIVE_MAX {
        tokio::time::sleep(GATHER_TIME).await;
    }
    let mut decisions = std::mem::take(&mut *engine.moves.decisions.lock());
    let result = commit(engine, &mut decisions).await;
    for decision in decisions {
        let _ = decision.done.send(result.clone());
    }
}

/// Answers and removes the decisions that are refused.
async fn commit(engine: &Arc<Engine>, decisions: &mut Vec<Decision>) -> Result<(), Status> {
    for _ in 0..TRIES_MAX {
        let stored = engine
            .few_rows(ShardId::META, |_, tables| typed::placement(tables))
            .await?;
        let mut next = stored.ok_or_else(|| Status::unavailable("no placement is stored here"))?;
        let version = next.version + 1;
        // A move that has stopped waiting is about to be aborted.
        decisions.retain(|decision| !decision.done.is_closed());
        for decision in std::mem::take(decisions) {
            match (decision.next)(&next) {
                Ok(changed) => {
                    next = with_measured(changed, decision.id, engine.moves.measured(decision.id));
                    decisions.push(decision);
                }
                Err(refused) => _ = decision.done.send(Err(CallError::invalid("move", refused.0).into())),
            }
        }
        if decisions.is_empty() {
            return Ok(());
        }
        next.version = version;
        match change_placement_here(engine, next).await {
            Ok(changed) => {
                let learned = engine.blocking_for(None, move |engine| {
                    engine.learn(&changed);
                    Ok(())
                });
                return Ok(learned.await?);
            }
            Err(error) if error.is_version_conflict() => {}
            Err(error) => return Err(error.into()),
        }
    }
    Err(Status::unavailable("the placement keeps changing"))
}
