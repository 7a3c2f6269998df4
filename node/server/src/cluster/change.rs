//! Changing the placement: a command of the meta shard, wherever its leader is.

use std::sync::Arc;
use std::time::Duration;

use tokio::time::Instant;
use waggle_domain::base::id::Principal;
use waggle_domain::cluster::meta::{Placement, ShardId};
use waggle_domain::state::command::{ClusterCommand, Command};
use waggle_domain::state::outcome::Outcome;
use waggle_proto::wire;
use waggle_shard::Proposal;

use crate::engine::Engine;
use crate::error::CallError;

/// Longest time for a change of the placement to be accepted.
const CHANGE_TIME_MAX: Duration = Duration::from_secs(5);

/// Proposes the next placement, wherever the meta shard's leader is.
pub(crate) async fn change_placement(
    engine: &Arc<Engine>,
    now: &Placement,
    next: Placement,
) -> Result<Placement, CallError> {
    if let Some(meta) = engine.shards.get(ShardId::META)
        && meta.leads()
    {
        return change_placement_here(engine, next).await;
    }
    let deadline = Instant::now() + CHANGE_TIME_MAX;
    let answer = engine
        .peers
        .ask_leader(now, ShardId::META, &engine.silent_nodes(), deadline, |mut client| {
            let next = wire::placement(&next);
            async move { client.change_placement(next).await }
        })
        .await;
    match answer {
        Ok(placement) => Ok(wire::placement_of(placement)?),
        Err(status) => Err(CallError::unavailable(status.message(), Duration::from_millis(200))),
    }
}

/// The same as the meta shard's leader.
pub(crate) async fn change_placement_here(engine: &Arc<Engine>, next: Placement) -> Result<Placement, CallError> {
    let proposal = Proposal {
        principal: Principal("system".to_owned()),
        request: None,
        command: Command::Cluster(ClusterCommand::ChangePlacement(next.clone())),
    };
    let proposed = engine.propose(ShardId::META, proposal, CHANGE_TIME_MAX).await?;
    match proposed.outcome {
        Outcome::Rejected(rejection) => Err(rejection.into()),
        _ => {
            tracing::info!(version = next.version, "the placement changed");
            Ok(next)
        }
    }
}
