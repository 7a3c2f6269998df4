//! How a placement changes: pure decisions of the meta shard's leader and of a shard's leader. Every step is one
//! compare-and-set on the placement's version; whoever leads next goes on from what is stored.
//!
//! A new replica is added as `Joining`, becomes `Voting` when the shard's leader has made it a voter, and the replica that
//! it replaces becomes `Leaving` only then; so a shard never has fewer voters on the way than it had before.

mod balance;
pub mod growth;
mod membership;
pub mod moves;
mod node_states;
mod outlook;
pub mod repair;
pub mod upgrade;

use std::cell::LazyCell;
use std::collections::BTreeMap;

use crate::cluster::meta::{NodeId, NodeInfo, NodeState, Placement, Replica, ReplicaState, ShardId, ShardPlacement};

pub use balance::Health;
pub(crate) use balance::rebalance;
pub use membership::{Leading, Membership, Step, step, with_memberships};
pub use node_states::{check_takers, with_node_state};
pub use outlook::outlook;

/// Why a placement is not accepted.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Refused(pub String);

/// The next change of a placement, if it is not what it should be: one step of every shard that needs one. New replicas go to
/// nodes that answer before others.
pub fn next(now: &Placement, health: &dyn Fn(NodeId) -> Health) -> Option<Placement> {
    next_with(now, health, &mut |_, _| None)
}

/// What repair does to a shard: whether it changed the placement, or `None` if it leaves the shard to the ordinary rules.
type Repair<'a> = &'a mut dyn FnMut(&mut Placement, &ShardPlacement) -> Option<bool>;

fn next_with(now: &Placement, health: &dyn Fn(NodeId) -> Health, repair: Repair<'_>) -> Option<Placement> {
    let mut next = now.clone();
    next.version += 1;
    let mut changed = forget_empty_node(&mut next);
    let wanted = wanted_replicas(&next);
    for shard in &now.shards {
        changed |= improve(&mut next, health, shard, wanted, repair);
    }
    changed.then_some(next)
}

/// Gives a shard the replicas that it lacks, or takes those that it has too many of.
fn improve(
    next: &mut Placement,
    health: &dyn Fn(NodeId) -> Health,
    shard: &ShardPlacement,
    wanted: usize,
    repair: Repair<'_>,
) -> bool {
    // A replica that does not vote yet is no loss, and its shard would wait for it: its node may never come back.
    let given_up = shard
        .replicas
        .iter()
        .find(|replica| replica.state == ReplicaState::Joining && !may_hold(next, replica.node));
    if let Some(id) = given_up
        .map(|replica| replica.id)
        .or_else(|| replaceable(next, health, shard))
    {
        set_state(next, shard.shard, id, ReplicaState::Leaving);
        // Its leader may have made it a voter already, and keeps a leaving voter only while another replica waits. So the replacement
        // is part of the same change.
        if let Some(changed) = next.shard(shard.shard).cloned() {
            add_missing(next, health, &changed, wanted);
        }
        return true;
    }
    let staying = staying(next, shard);
    if staying.len() < wanted {
        return add_missing(next, health, shard, wanted);
    }
    if let Some(changed) = repair(next, shard) {
        return changed;
    }
    // Enough replicas vote elsewhere: those on nodes that give theirs away may go.
    let voting = staying
        .iter()
        .filter(|replica| replica.state == ReplicaState::Voting)
        .count();
    if voting < wanted {
        return false;
    }
    let surplus = shard
        .replicas
        .iter()
        .find(|replica| replica.state != ReplicaState::Leaving && !may_hold(next, replica.node))
        .or_else(|| {
            (staying.len() > wanted)
                .then(|| balance::spare(next, health, &staying))
                .flatten()
        });
    match surplus.map(|replica| replica.id) {
        Some(id) => set_state(next, shard.shard, id, ReplicaState::Leaving),
        None => false,
    }
}

fn staying<'s>(placement: &Placement, shard: &'s ShardPlacement) -> Vec<&'s Replica> {
    let stays = |replica: &&Replica| replica.state != ReplicaState::Leaving && may_hold(placement, replica.node);
    shard.replicas.iter().filter(stays).collect()
}

/// Returns whether a node was found for any of the replicas that the shard lacks.
fn add_missing(next: &mut Placement, health: &dyn Fn(NodeId) -> Health, shard: &ShardPlacement, wanted: usize) -> bool {
    let mut nodes = Vec::from_iter(staying(next, shard).iter().map(|replica| replica.node));
    let mut added = false;
    // A leaving voter stays while a newcomer waits to vote. During a repair in place, a newcomer on a node that cannot take it
    // would thus keep the damaged replica for good. The node that is being vacated is the better place.
    let is_vacating = |replica: &Replica| replica.state == ReplicaState::Leaving && may_hold(next, replica.node);
    let frees_a_node = shard.replicas.iter().any(is_vacating);
    while nodes.len() < wanted {
        let Some(node) = best_node(next, health, shard, &nodes) else {
            break;
        };
        if frees_a_node && health(node) != Health::Able {
            break;
        }
        nodes.push(node);
        added |= add_replica(next, shard.shard, node);
    }
    added
}

/// A replica that cannot come, because its node is lost or has no room for it, while another node could take one.
fn replaceable(next: &Placement, health: &dyn Fn(NodeId) -> Health, shard: &ShardPlacement) -> Option<u64> {
    let stuck = shard.replicas.iter().find(|replica| {
        replica.state == ReplicaState::Joining && matches!(health(replica.node), Health::Lost | Health::Small)
    })?;
    let other = best_node(next, health, shard, &[])?;
    (health(other) == Health::Able).then_some(stuck.id)
}

/// A decommissioned node that holds nothing any more is gone.
fn forget_empty_node(next: &mut Placement) -> bool {
    let empty = next
        .nodes
        .iter()
        .find(|node| node.state == NodeState::Decommissioning && next.replicas_on(node.id).next().is_none())
        .map(|node| node.id);
    match empty {
        Some(id) => set_node_state(next, id, NodeState::Gone),
        None => false,
    }
}

/// As many as the cluster wants and its nodes allow; odd, because an even number of voters costs a copy and survives
/// nothing more.
pub fn wanted_replicas(placement: &Placement) -> usize {
    let nodes = placement.nodes.iter().filter(|node| holds(node)).count();
    let most = usize::try_from(placement.replication).unwrap_or(1).min(nodes).max(1);
    if most.is_multiple_of(2) { most - 1 } else { most }
}

fn holds(node: &NodeInfo) -> bool {
    matches!(node.state, NodeState::Active | NodeState::Draining)
}

fn may_hold(placement: &Placement, node: NodeId) -> bool {
    placement.node(node).is_some_and(holds)
}

/// What a node has to bear: its replicas, or the shards that it leads, for its weight. Fine enough that two shares differ here
/// whenever they differ at all: with weights up to 1000 by a millionth or more.
fn load(count: usize, weight: u32) -> u64 {
    let count = u64::try_from(count).unwrap_or(u64::MAX);
    count.saturating_mul(1_000_000_000) / u64::from(weight.max(1))
}

/// The best place for one more replica: a node that answers and has room before one that does not, a zone that has none
/// before one that has, then the node that has the least to bear with it, then rendezvous hashing (Thaler and Ravishankar 1998), so
/// that every leader would choose the same.
fn best_node(
    placement: &Placement,
    health: &dyn Fn(NodeId) -> Health,
    shard: &ShardPlacement,
    taken: &[NodeId],
) -> Option<NodeId> {
    let zones: Vec<&str> = taken
        .iter()
        .filter_map(|node| placement.node(*node))
        .map(|node| node.zone.as_str())
        .collect();
    // Counted once, and only if there is a candidate.
    let held = LazyCell::new(|| {
        let mut held: BTreeMap<NodeId, usize> = BTreeMap::new();
        for replica in placement.shards.iter().flat_map(|shard| &shard.replicas) {
            *held.entry(replica.node).or_default() += 1;
        }
        held
    });
    placement
        .nodes
        .iter()
        .filter(|node| node.state == NodeState::Active)
        .filter(|node| !shard.replicas.iter().any(|replica| replica.node == node.id) && !taken.contains(&node.id))
        .min_by_key(|node| {
            let zone_taken = zones.iter().filter(|zone| **zone == node.zone).count();
            let borne = load(held.get(&node.id).map_or(1, |held| held + 1), node.weight);
            let is_unable = health(node.id) != Health::Able;
            (
                is_unable,
                zone_taken,
                borne,
                std::cmp::Reverse(score(shard.shard, node.id)),
            )
        })
        .map(|node| node.id)
}

fn score(shard: ShardId, node: NodeId) -> u64 {
    xxhash_rust::xxh3::xxh3_64_with_seed(&node.0.to_be_bytes(), u64::from(shard.0))
}

/// The replica that should lead each shard: voters on active nodes, every node its share.
pub fn preferred_leaders(placement: &Placement) -> BTreeMap<ShardId, (u64, NodeId)> {
    let mut led: BTreeMap<NodeId, usize> = BTreeMap::new();
    let mut preferred = BTreeMap::new();
    for shard in &placement.shards {
        let best = shard
            .replicas
            .iter()
            .filter(|replica| replica.state == ReplicaState::Voting)
            .filter_map(|replica| Some((replica, placement.node(replica.node)?)))
            .filter(|(_, node)| node.state == NodeState::Active)
            .min_by_key(|(replica, node)| {
                let led = led.get(&replica.node).copied().unwrap_or(0);
                let borne = load(led + 1, node.weight);
                (borne, std::cmp::Reverse(score(shard.shard, replica.node)))
            });
        if let Some((replica, _)) = best {
            *led.entry(replica.node).or_default() += 1;
            preferred.insert(shard.shard, (replica.id, replica.node));
        }
    }
    preferred
}

/// One more replica, which does not vote yet; the version is raised by the caller.
fn add_replica(placement: &mut Placement, shard: ShardId, node: NodeId) -> bool {
    let id = placement.next_replica;
    let Some(place) = placement.shards.iter_mut().find(|known| known.shard == shard) else {
        return false;
    };
    placement.next_replica += 1;
    place.replicas.push(Replica {
        id,
        node,
        state: ReplicaState::Joining,
    });
    true
}

/// A replica in another state; the version is raised by the caller.
fn set_state(placement: &mut Placement, shard: ShardId, id: u64, state: ReplicaState) -> bool {
    let found = placement
        .shards
        .iter_mut()
        .filter(|known| known.shard == shard)
        .flat_map(|known| &mut known.replicas)
        .find(|replica| replica.id == id);
    match found {
        Some(replica) if replica.state != state => {
            replica.state = state;
            true
        }
        _ => false,
    }
}

fn set_node_state(placement: &mut Placement, id: NodeId, state: NodeState) -> bool {
    match placement.nodes.iter_mut().find(|node| node.id == id) {
        Some(node) if node.state != state => {
            node.state = state;
            true
        }
        _ => false,
    }
}

/// A cluster with another number of replicas for each shard.
pub fn with_replication(now: &Placement, replication: u32) -> Result<Placement, Refused> {
    if !matches!(replication, 1 | 3 | 5) {
        return Err(Refused("the replication factor is 1, 3 or 5".to_owned()));
    }
    let mut next = now.clone();
    next.version += 1;
    next.replication = replication;
    Ok(next)
}

/// Whether `next` may follow `now`: what no bug of a proposer may do to a cluster.
pub fn check(now: &Placement, next: &Placement) -> Result<(), Refused> {
    let refuse = |why: &str| Err(Refused(why.to_owned()));
    if next.cluster != now.cluster {
        return refuse("it is of another cluster");
    }
    let pinned_to = next.pins.iter().map(|(_, shard)| shard);
    if next.slots.len() != now.slots.len()
        || next
            .slots
            .iter()
            .chain(pinned_to)
            .any(|slot| next.shard(*slot).is_none())
    {
        return refuse("a slot has no shard");
    }
    moves::check(now, next)?;
    upgrade::check(now, next)?;
    if !matches!(next.replication, 1 | 3 | 5) {
        return refuse("the replication factor is 1, 3 or 5");
    }
    if next.next_replica < now.next_replica {
        return refuse("replica numbers went back");
    }
    for node in &now.nodes {
        match next.node(node.id) {
            None => return refuse("a node is missing"),
            Some(after) if node.state == NodeState::Gone && after.state != NodeState::Gone => {
                return refuse("a node that was gone came back");
            }
            Some(_) => {}
        }
    }
    for shard in &now.shards {
        if next.shard(shard.shard).is_none() {
            return refuse("a shard is missing");
        }
    }
    for shard in &next.shards {
        let old: &[Replica] = now.shard(shard.shard).map_or(&[], |known| &known.replicas);
        if shard
            .replicas
            .iter()
            .all(|replica| replica.state == ReplicaState::Leaving)
        {
            return refuse("a shard would have no replica");
        }
        for (position, replica) in shard.replicas.iter().enumerate() {
            let known = old
                .iter()
                .any(|before| before.id == replica.id && before.node == replica.node);
            if !known && replica.id < now.next_replica {
                return refuse("a replica number was used before");
            }
            if replica.id >= next.next_replica {
                return refuse("a replica number was not allocated");
            }
            if next.node(replica.node).is_none() {
                return refuse("a replica is on an unknown node");
            }
            if shard
                .replicas
                .iter()
                .take(position)
                .any(|other| other.node == replica.node)
            {
                return refuse("a node has two replicas of a shard");
            }
        }
    }
    Ok(())
}

#[cfg(test)]
mod tests;
