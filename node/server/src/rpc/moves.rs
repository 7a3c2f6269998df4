//! What operators ask about moves, answered by the leader of the meta shard.

use std::sync::Arc;
use std::time::Duration;

use waggle_domain::base::id::Principal;
use waggle_domain::cluster::meta::{Placement, ShardId};
use waggle_domain::cluster::placement::Refused;
use waggle_domain::cluster::placement::moves::{self, MoveState};
use waggle_domain::cluster::unit::{MoveId, Unit};
use waggle_domain::state::command::{ClusterCommand, Command};
use waggle_domain::state::outcome::{Outcome, Rejection};
use waggle_domain::state::tables::typed;
use waggle_proto::wire::{self, AbortMoveRequest, ListMovesReply, MoveInfo, StartMoveRequest};
use waggle_shard::Proposal;

use super::placement::newest;
use crate::engine::Engine;
use crate::error::CallError;

/// Tries when somebody else changes the placement at the same time.
const TRIES_MAX: usize = 8;

pub(super) async fn start(engine: &Arc<Engine>, request: StartMoveRequest) -> Result<MoveInfo, CallError> {
    let unit = wire::unit_of(request.unit)?;
    // Proves that the rows are those of now.
    let now = newest(engine).await?;
    if let Unit::Tenant(tenant) = &unit {
        let tenant = tenant.clone();
        let known = engine
            .blocking(move |engine| {
                let found = engine
                    .database
                    .read(ShardId::META, |tables| typed::tenant_info(tables, &tenant));
                found.map_err(|fault| CallError::halted("look for a tenant", &fault))
            })
            .await?;
        if known.is_none() {
            return Err(CallError::invalid(
                "tenant",
                "there is no such tenant; see `waggle tenant list`",
            ));
        }
    }
    let target = ShardId(request.target);
    let at = engine.clock.wall();
    // The same question again: its first answer may have been lost.
    let under_way = now
        .moves
        .iter()
        .find(|known| known.unit == unit && known.target == target && !known.state.is_over());
    if let Some(known) = under_way {
        return Ok(engine.moves.describe(known));
    }
    change(engine, &request.principal, "move", |now| {
        moves::start(now, unit.clone(), target, at)
    })
    .await
}

pub(super) async fn abort(engine: &Arc<Engine>, request: AbortMoveRequest) -> Result<MoveInfo, CallError> {
    let (id, at) = (MoveId(request.id), engine.clock.wall());
    // The same question again, here too.
    if let Some(known) = newest(engine).await?.move_of(id)
        && matches!(known.state, MoveState::Aborting | MoveState::Aborted)
    {
        return Ok(engine.moves.describe(known));
    }
    change(engine, &request.principal, "move", |now| {
        let next = moves::abort(now, id, "aborted by an operator", at)?;
        Ok((moves::with_measured(next, id, engine.moves.measured(id)), id))
    })
    .await
}

pub(super) async fn list(engine: &Arc<Engine>) -> Result<ListMovesReply, CallError> {
    let placement = newest(engine).await?;
    let moves = placement.moves.iter().map(|known| engine.moves.describe(known));
    Ok(ListMovesReply { moves: moves.collect() })
}

async fn change(
    engine: &Arc<Engine>,
    principal: &str,
    field: &str,
    next: impl Fn(&Placement) -> Result<(Placement, MoveId), Refused>,
) -> Result<MoveInfo, CallError> {
    for _ in 0..TRIES_MAX {
        let now = newest(engine).await?;
        let (next, id) = next(&now).map_err(|refused| CallError::invalid(field, refused.0))?;
        let proposal = Proposal {
            principal: Principal(principal.to_owned()),
            request: None,
            command: Command::Cluster(ClusterCommand::ChangePlacement(next.clone())),
        };
        match engine
            .propose(ShardId::META, proposal, engine.options.call_time_max)
            .await?
            .outcome
        {
            Outcome::Rejected(Rejection::VersionConflict { .. }) => continue,
            Outcome::Rejected(rejection) => return Err(rejection.into()),
            _ => {}
        }
        let learned = next.clone();
        engine
            .blocking(move |engine| {
                engine.learn(&learned);
                Ok(())
            })
            .await?;
        if let Some(known) = next.move_of(id) {
            tracing::info!(%id, unit = %known.unit, from = %known.source, to = %known.target, state = known.state.word(), "a move was requested or aborted");
            return Ok(engine.moves.describe(known));
        }
    }
    Err(CallError::unavailable(
        "the placement keeps changing; try again",
        Duration::from_millis(500),
    ))
}
