//! Draining, decommissioning and taking back nodes: what is allowed, and what would never end.

use super::{Health, Refused, best_node, holds, may_hold, set_node_state, wanted_replicas};
use crate::cluster::meta::{NodeId, NodeState, Placement, ReplicaState, ShardPlacement};

/// A node in another state. Refused: what would lose data or cannot be undone.
pub fn with_node_state(now: &Placement, id: NodeId, state: NodeState) -> Result<Placement, Refused> {
    let Some(node) = now.node(id) else {
        return Err(Refused(format!("there is no node {}; see `waggle nodes list`", id.0)));
    };
    if node.state == NodeState::Gone {
        return Err(Refused(format!(
            "node {} was permanently removed; join the machine as a new node with a new ID",
            id.0
        )));
    }
    if state == NodeState::Gone {
        return Err(Refused(
            "a node is removed only after all its replicas have moved".to_owned(),
        ));
    }
    if (node.state, state) == (NodeState::Decommissioning, NodeState::Draining) {
        return Err(Refused(format!(
            "node {0} is being decommissioned and already has no leaders; `waggle nodes resume {0}` cancels that",
            id.0
        )));
    }
    let mut next = now.clone();
    next.version += 1;
    set_node_state(&mut next, id, state);
    if state == NodeState::Decommissioning {
        let left = wanted_replicas(&next);
        let most = now.shards.iter().map(|shard| shard.replicas.len()).max().unwrap_or(0);
        if next.nodes.iter().all(|node| !holds(node)) || (left < wanted_replicas(now) && most > left) {
            return Err(Refused(format!(
                "without node {} the cluster keeps {left} replicas of each shard instead of {} (the number is odd, for a majority); join another node first, or \
                 drain this one and then lower the replication factor",
                id.0,
                wanted_replicas(now)
            )));
        }
        if let Some(shard) = next.shards.iter().find(|shard| lacks_a_place(&next, shard, left)) {
            let draining = next.nodes.iter().filter(|node| node.state == NodeState::Draining);
            let draining: Vec<String> = draining.map(|node| format!("resume node {}", node.id.0)).collect();
            let is_settled = shard
                .replicas
                .iter()
                .all(|replica| replica.state == ReplicaState::Voting);
            let next = match (draining.is_empty(), is_settled) {
                (false, _) => format!("{} first, or join another one", draining.join(" or ")),
                (true, true) => "join another node first".to_owned(),
                (true, false) => "one of its replicas is still being copied, so try again in a moment".to_owned(),
            };
            return Err(Refused(format!(
                "no eligible node has space for {} of node {}; {next}",
                shard.shard, id.0
            )));
        }
    }
    Ok(next)
}

/// Whether nodes that answer and have room can take what a decommission gives away. Without them it would wait for ever, and nobody
/// would know.
pub fn check_takers(next: &Placement, health: &dyn Fn(NodeId) -> Health) -> Result<(), Refused> {
    let wanted = wanted_replicas(next);
    for shard in &next.shards {
        let staying = staying_on(next, shard);
        if staying.len() >= wanted {
            continue;
        }
        if let Some(node) = best_node(next, health, shard, &staying).filter(|node| health(*node) != Health::Able) {
            let why = match health(node) {
                Health::Silent | Health::Lost => "does not answer",
                Health::Full | Health::Small | Health::Able => "is full or corrupt",
            };
            return Err(Refused(format!(
                "{} would have to go to node {1}, which {why}; repair node {1} first, or join another one",
                shard.shard, node.0
            )));
        }
    }
    Ok(())
}

/// Whether a shard has to give a replica away and nobody would take it.
fn lacks_a_place(placement: &Placement, shard: &ShardPlacement, wanted: usize) -> bool {
    let staying = staying_on(placement, shard);
    staying.len() < wanted && best_node(placement, &|_| Health::Able, shard, &staying).is_none()
}

/// Nodes that keep their replica of a shard.
fn staying_on(placement: &Placement, shard: &ShardPlacement) -> Vec<NodeId> {
    let replicas = shard.replicas.iter();
    replicas
        .filter(|replica| replica.state != ReplicaState::Leaving && may_hold(placement, replica.node))
        .map(|replica| replica.node)
        .collect()
}
