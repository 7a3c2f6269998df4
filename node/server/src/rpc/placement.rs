//! What operators and gateways ask about the shape of the cluster: its placement, who may join, what a node is for, who
//! leads, and whether replicas are equal.

use std::collections::BTreeSet;
use std::pin::Pin;
use std::sync::Arc;
use std::time::Duration;

use futures::{Stream, StreamExt as _};
use waggle_domain::base::id::{Principal, TenantId};
use waggle_domain::base::time::Millis;
use waggle_domain::cluster::meta::{JoinToken, KeyId, NodeId, NodeState, Placement, ShardId, Slot};
use waggle_domain::cluster::placement::{self, growth};
use waggle_domain::state::command::{ClusterCommand, Command};
use waggle_domain::state::outcome::{Outcome, Rejection};
use waggle_domain::state::tables::typed;
use waggle_proto::wire::{
    self, CreateJoinTokenReply, CreateJoinTokenRequest, FinalizeUpgradeReply, FinalizeUpgradeRequest, PlanClusterReply,
    PlanClusterRequest, SetNodeStateRequest, TransferLeaderReply, TransferLeaderRequest,
};
use waggle_shard::Proposal;

use crate::cluster::{PREPARE_TIMEOUT, best_target, transfer_leadership};
use crate::engine::{Engine, leader_eligibility};
use crate::error::CallError;

/// Tries when somebody else changes the placement at the same time.
const TRIES_MAX: usize = 8;
const TRANSFER_TIME_MAX: Duration = Duration::from_secs(5);

pub(super) type Placements = Pin<Box<dyn Stream<Item = Result<wire::Placement, tonic::Status>> + Send>>;

/// The placement now, if it is newer than `known_version`, and after every change.
pub(super) fn watch(engine: &Arc<Engine>, known_version: u64) -> Placements {
    let changes = engine.placement.watch();
    // Weak: a watcher in another process must not keep this node from stopping.
    let state = (Arc::downgrade(&engine.placement), changes, known_version);
    let ending = engine.ending.clone().cancelled_owned();
    let placements = futures::stream::unfold(state, |(known, mut changes, seen)| async move {
        loop {
            let now = known.upgrade()?.load().clone();
            if now.version > seen {
                let seen = now.version;
                return Some((Ok(wire::placement(&now)), (known, changes, seen)));
            }
            changes.changed().await.ok()?;
        }
    });
    Box::pin(placements.take_until(ending))
}

async fn propose(engine: &Arc<Engine>, principal: &str, command: Command) -> Result<Outcome, CallError> {
    let proposal = Proposal {
        principal: Principal(principal.to_owned()),
        request: None,
        command,
    };
    Ok(engine
        .propose(ShardId::META, proposal, engine.options.call_time_max)
        .await?
        .outcome)
}

/// The placement as the meta shard has it, proven to be the newest.
pub(super) async fn newest(engine: &Arc<Engine>) -> Result<Placement, CallError> {
    engine
        .shard(ShardId::META)?
        .linearizable_read(engine.options.call_time_max)
        .await?;
    let stored = engine
        .blocking(|engine| {
            engine
                .database
                .read(ShardId::META, typed::placement)
                .map_err(|fault| CallError::unreadable("read the placement", &fault))
        })
        .await?;
    stored.ok_or_else(|| CallError::halted("read the placement", &"it is not there"))
}

pub(super) async fn create_join_token(
    engine: &Arc<Engine>,
    request: CreateJoinTokenRequest,
) -> Result<CreateJoinTokenReply, CallError> {
    let is_word = |text: &str| !text.is_empty() && text.len() <= 64 && text.bytes().all(|b| b.is_ascii_alphanumeric());
    if !is_word(&request.id) || request.secret_hash.len() != 32 {
        return Err(CallError::invalid(
            "join_token",
            "has an id of letters and digits and a hash of 32 bytes",
        ));
    }
    let token = JoinToken {
        id: KeyId(request.id),
        secret_hash: request.secret_hash,
        expires_at: Millis(request.expires_at),
        used_by: None,
    };
    if let Outcome::Rejected(rejection) = propose(
        engine,
        &request.principal,
        ClusterCommand::CreateJoinToken(token).into(),
    )
    .await?
    {
        return Err(rejection.into());
    }
    let placement = newest(engine).await?;
    Ok(CreateJoinTokenReply {
        cluster_id: placement.cluster.0.to_vec(),
        nodes: placement
            .nodes
            .iter()
            .filter(|node| node.state != NodeState::Gone && !node.address.is_empty())
            .map(wire::node_info)
            .collect(),
    })
}

pub(super) async fn set_node_state(
    engine: &Arc<Engine>,
    request: SetNodeStateRequest,
) -> Result<wire::Placement, CallError> {
    let state = wire::node_state_of(request.state)?;
    for _ in 0..TRIES_MAX {
        let now = newest(engine).await?;
        if now.node(NodeId(request.node)).is_none() {
            return Err(CallError::not_found("node", &request.node.to_string()));
        }
        if now.node(NodeId(request.node)).is_some_and(|node| node.state == state) {
            return Ok(wire::placement(&now));
        }
        let next = placement::with_node_state(&now, NodeId(request.node), state)
            .map_err(|refused| CallError::invalid("node", refused.0))?;
        if state == NodeState::Decommissioning {
            let checked = placement::check_takers(&next, &|node| leader_eligibility::health(engine, node));
            checked.map_err(|refused| CallError::invalid("node", refused.0))?;
        }
        match propose(
            engine,
            &request.principal,
            ClusterCommand::ChangePlacement(next.clone()).into(),
        )
        .await?
        {
            Outcome::Rejected(Rejection::VersionConflict { .. }) => {}
            Outcome::Rejected(rejection) => return Err(rejection.into()),
            _ => {
                let learned = next.clone();
                engine
                    .blocking(move |engine| {
                        engine.learn(&learned);
                        Ok(())
                    })
                    .await?;
                return Ok(wire::placement(&next));
            }
        }
    }
    Err(CallError::unavailable(
        "the placement keeps changing; try again",
        Duration::from_millis(500),
    ))
}

/// `None` with so many tenants that few slots are empty.
async fn occupied_slots(engine: &Arc<Engine>) -> Result<Option<BTreeSet<Slot>>, CallError> {
    let read = engine.blocking(|engine| {
        let page = engine.database.read(ShardId::META, |tables| {
            super::lists::tenants(tables, None, TenantId::before_all())
        });
        page.map_err(|fault| CallError::unreadable("list the tenants", &fault))
    });
    let (tenants, has_more) = read.await?;
    Ok((!has_more).then(|| tenants.iter().map(|tenant| Slot::of(&tenant.id)).collect()))
}

/// What a change of the cluster's shape would do; does it if asked.
pub(super) async fn plan(engine: &Arc<Engine>, request: PlanClusterRequest) -> Result<PlanClusterReply, CallError> {
    for _ in 0..TRIES_MAX {
        let now = newest(engine).await?;
        let changes = request.replication != 0 && request.replication != now.replication;
        let mut next = if changes {
            placement::with_replication(&now, request.replication)
                .map_err(|refused| CallError::invalid("replication", refused.0))?
        } else {
            now.clone()
        };
        let (mut grows, mut slots_to_move) = (false, 0);
        if request.shards != 0 {
            let health = |node| leader_eligibility::health(engine, node);
            let occupied = occupied_slots(engine).await?;
            let is_empty = |slot| occupied.as_ref().is_some_and(|occupied| !occupied.contains(&slot));
            grows = growth::grow(&mut next, request.shards, &health, &is_empty, engine.clock.wall())
                .map_err(|refused| CallError::invalid("shards", refused.0))?;
            slots_to_move = growth::slots_to_move(&next);
        }
        if grows {
            next.version = now.version + 1;
        }
        let after = next.clone();
        // In a large cluster it takes a while.
        let steps = engine.blocking(move |_| Ok(placement::outlook(&after))).await?;
        let reply = PlanClusterReply {
            replication_before: now.replication,
            replication_after: next.replication,
            replicas_possible: u32::try_from(placement::wanted_replicas(&next)).unwrap_or(u32::MAX),
            steps,
            placement_version: next.version,
            shards_before: growth::data_shards(&now),
            shards_after: growth::data_shards(&next),
            slots_to_move: u32::try_from(slots_to_move).unwrap_or(u32::MAX),
        };
        if !(changes || grows) || !request.apply {
            return Ok(reply);
        }
        if next.replication < now.replication {
            check_all_answer(engine, &now)?;
        }
        match propose(engine, &request.principal, ClusterCommand::ChangePlacement(next).into()).await? {
            Outcome::Rejected(Rejection::VersionConflict { .. }) => {}
            Outcome::Rejected(rejection) => return Err(rejection.into()),
            _ => return Ok(reply),
        }
    }
    Err(CallError::unavailable(
        "the placement keeps changing; try again",
        Duration::from_millis(500),
    ))
}

/// With fewer replicas those on draining nodes go, or any. Of a node that is away nobody knows whether it comes back, so its
/// copies must not be the ones that stay.
fn check_all_answer(engine: &Engine, now: &Placement) -> Result<(), CallError> {
    let silent = engine.silent_nodes();
    let holds = |node: &NodeId| now.node(*node).is_some_and(|node| node.state == NodeState::Active);
    match silent.into_iter().find(holds) {
        Some(node) => Err(CallError::invalid(
            "replication",
            format!(
                "node {0} is unreachable, and its replicas could be the ones that are kept: start it, or run `waggle \
                 nodes drain {0}` to allow their removal",
                node.0
            ),
        )),
        None => Ok(()),
    }
}

/// Raises the format version of the cluster, if every node supports the next; with `dry_run` only says so.
pub(super) async fn finalize_upgrade(
    engine: &Arc<Engine>,
    request: FinalizeUpgradeRequest,
) -> Result<FinalizeUpgradeReply, CallError> {
    for _ in 0..TRIES_MAX {
        let now = newest(engine).await?;
        let next =
            placement::upgrade::finalize(&now).map_err(|refused| CallError::invalid("format_version", refused.0))?;
        let changed = next.is_some() && !request.dry_run;
        let next = next.unwrap_or_else(|| now.clone());
        let reply = FinalizeUpgradeReply {
            before: now.format.0,
            after: next.format.0,
            placement_version: if changed { next.version } else { now.version },
        };
        if !changed {
            return Ok(reply);
        }
        match propose(
            engine,
            &request.principal,
            ClusterCommand::ChangePlacement(next.clone()).into(),
        )
        .await?
        {
            Outcome::Rejected(Rejection::VersionConflict { .. }) => {}
            Outcome::Rejected(rejection) => return Err(rejection.into()),
            _ => {
                engine
                    .blocking(move |engine| {
                        engine.learn(&next);
                        Ok(())
                    })
                    .await?;
                tracing::info!(
                    before = reply.before,
                    after = reply.after,
                    "the format version of the cluster was raised"
                );
                return Ok(reply);
            }
        }
    }
    Err(CallError::unavailable(
        "the placement keeps changing; try again",
        Duration::from_millis(500),
    ))
}

pub(super) async fn transfer_leader(
    engine: &Arc<Engine>,
    request: TransferLeaderRequest,
) -> Result<TransferLeaderReply, CallError> {
    let shard = engine.replica(ShardId(request.shard))?;
    let status = shard.status();
    if !shard.leads() {
        let leader = status.leader.map_or(0, |(_, member)| member.node);
        return Err(CallError::not_leader(leader));
    }
    let on_node = |voter: &u64| status.members.get(voter).map_or(0, |member| member.node);
    if request.to_node > 0 && on_node(&status.replica) == request.to_node {
        // The same question again, or somebody else was faster.
        return Ok(TransferLeaderReply {
            leader_node: request.to_node,
            took_ms: 0,
        });
    }
    let among: Vec<u64> = status
        .voters
        .iter()
        .copied()
        .filter(|voter| *voter != status.replica)
        .filter(|voter| request.to_node == 0 || on_node(voter) == request.to_node)
        .collect();
    if request.to_node > 0 && engine.placement.load().node(NodeId(request.to_node)).is_none() {
        return Err(CallError::not_found("node", &request.to_node.to_string()));
    }
    if among.is_empty() {
        return Err(CallError::invalid(
            "to_node",
            "no other voter of this shard is on that node",
        ));
    }
    // Asleep it does not know who answers.
    shard.wake(TRANSFER_TIME_MAX).await?;
    let Some(to) = best_target(&shard, &among) else {
        // Not "try again elsewhere": this is the leader, and only the caller can choose another voter.
        return Err(CallError::invalid(
            "to_node",
            "there is no voter that responds to the leader, so leadership was not transferred",
        ));
    };
    let ready_by = tokio::time::Instant::now() + PREPARE_TIMEOUT;
    let took = transfer_leadership(engine, &shard, to, ready_by, TRANSFER_TIME_MAX).await?;
    let leader = shard.status().leader.map_or(0, |(_, member)| member.node);
    Ok(TransferLeaderReply {
        leader_node: leader,
        took_ms: u64::try_from(took.as_millis()).unwrap_or(u64::MAX),
    })
}
