//! Replicas go where they are better off: to a zone that their shard is not in yet, and from full nodes to empty ones.
//!
//! One at a time in the whole cluster, because each is a copy of a shard; and every move makes the cluster better by the
//! same measure, so they come to an end.

use std::collections::BTreeMap;

use super::{add_replica, load, may_hold, score, set_state, wanted_replicas};
use crate::base::order::Order as _;
use crate::cluster::meta::{NodeId, NodeInfo, NodeState, Placement, Replica, ReplicaState, ShardId, ShardPlacement};

/// What is known of a node besides its place.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Health {
    /// It answers and has room.
    Able,
    /// It answers, and its disk has reached the reserve.
    Full,
    /// It answers, and had no room for a whole replica a while ago.
    Small,
    /// It does not answer.
    Silent,
    /// It has not answered for a long time.
    Lost,
}

impl Health {
    /// Whether the node answers.
    pub const fn answers(self) -> bool {
        matches!(self, Self::Able | Self::Full | Self::Small)
    }
}

/// The next move of a replica, when [`super::next`] has nothing to do: the new replica is added here, and `next` takes away
/// the one that it replaces once it votes. A new one whose node is lost or has no room is given up, if
/// nobody needs it.
///
/// Replicas of a shard stay where they are while one of its nodes is silent or on its way out: with one more voter the shard
/// would survive less, not more.
pub(crate) fn rebalance(now: &Placement, health: impl Fn(NodeId) -> Health) -> Option<Placement> {
    let wanted = wanted_replicas(now);
    // Copied only for a change: most of the time there is none.
    let with = |change: &dyn Fn(&mut Placement) -> bool| {
        let mut next = now.clone();
        next.version += 1;
        change(&mut next).then_some(next)
    };
    // Every shard is looked at, because a repair of one shard can wait for another to give up its newcomer.
    for (shard, replica) in unsettled(now) {
        let voters = shard.replicas.iter().filter(|replica| {
            let votes = replica.state == ReplicaState::Voting;
            votes && may_hold(now, replica.node)
        });
        let cannot_come = matches!(health(replica.node), Health::Lost | Health::Small);
        if replica.state == ReplicaState::Joining && voters.count() >= wanted && cannot_come {
            return with(&|next| set_state(next, shard.shard, replica.id, ReplicaState::Leaving));
        }
    }
    if unsettled(now).next().is_some() {
        return None;
    }
    // With too few nodes for three replicas the one copy stays with the node that has proven itself.
    let waits_for_nodes = wanted == 1 && now.replication > 1;
    if waits_for_nodes || now.nodes.iter().any(|node| node.state == NodeState::Decommissioning) {
        return None;
    }
    let (_, shard, to) = Places::new(now, &health).best_move(wanted)?;
    with(&|next| add_replica(next, shard, to))
}

/// The first replica of each shard that joins or leaves.
fn unsettled(placement: &Placement) -> impl Iterator<Item = (&ShardPlacement, &Replica)> {
    placement.shards.iter().filter_map(|shard| {
        let found = shard
            .replicas
            .iter()
            .find(|replica| replica.state != ReplicaState::Voting);
        found.map(|replica| (shard, replica))
    })
}

/// More zones first, then the larger difference of what the two nodes bear; then by chance, the same for every leader.
type Gain = (bool, u64, u64);

struct Place<'a> {
    zone: &'a str,
    weight: u32,
    held: usize,
    /// Its load with one more replica.
    load_after: u64,
    /// It can give a replica away, or get one.
    is_stable: bool,
    is_able: bool,
}

/// All nodes, looked at once: this runs again and again on the node that leads the meta shard.
struct Places<'a> {
    placement: &'a Placement,
    nodes: BTreeMap<NodeId, Place<'a>>,
}

impl<'a> Places<'a> {
    fn new(placement: &'a Placement, health: &impl Fn(NodeId) -> Health) -> Self {
        let mut nodes: BTreeMap<NodeId, Place<'a>> = placement
            .nodes
            .iter()
            .map(|node| {
                let (health, is_active) = (health(node.id), node.state == NodeState::Active);
                let place = Place {
                    zone: &node.zone,
                    weight: node.weight,
                    held: 0,
                    load_after: 0,
                    is_stable: is_active && health.answers(),
                    is_able: is_active && health == Health::Able,
                };
                (node.id, place)
            })
            .collect();
        for replica in placement.shards.iter().flat_map(|shard| &shard.replicas) {
            if let Some(place) = nodes.get_mut(&replica.node) {
                place.held += 1;
            }
        }
        for place in nodes.values_mut() {
            place.load_after = load(place.held + 1, place.weight);
        }
        Self { placement, nodes }
    }

    fn best_move(&self, wanted: usize) -> Option<(Gain, ShardId, NodeId)> {
        let shards = self.placement.shards.iter();
        let complete = shards.filter(|shard| shard.replicas.len() == wanted);
        let mut able: Vec<_> = self.nodes.iter().filter(|(_, place)| place.is_able).collect();
        able.order_by_key(|(_, place)| place.load_after);
        complete.filter_map(|shard| self.best_of(shard, &able)).max()
    }

    /// The best node for a replica of this shard that lies elsewhere. `able` has the least loaded nodes first.
    fn best_of(&self, shard: &ShardPlacement, able: &[(&NodeId, &Place<'_>)]) -> Option<(Gain, ShardId, NodeId)> {
        let holders: Vec<&Place<'_>> = shard
            .replicas
            .iter()
            .filter_map(|replica| self.nodes.get(&replica.node))
            .collect();
        if !holders.iter().all(|holder| holder.is_stable) {
            return None;
        }
        let in_zone = |zone: &str| holders.iter().filter(|holder| holder.zone == zone).count();
        let is_holder = |node: NodeId| shard.replicas.iter().any(|replica| replica.node == node);
        // A shard that has no zone twice gains only from a node that would bear less.
        let has_zone_twice = holders.iter().any(|holder| in_zone(holder.zone) > 1);
        let heaviest = holders.iter().map(|holder| load(holder.held, holder.weight)).max()?;
        let useful = able
            .iter()
            .copied()
            .take_while(|(_, place)| has_zone_twice || place.load_after < heaviest);
        let free = useful.filter(|(node, _)| !is_holder(**node));
        let moves = free.flat_map(|(node, place)| {
            holders.iter().filter_map(move |from| {
                let (gains, loses) = (
                    in_zone(place.zone) == 0,
                    in_zone(from.zone) == 1 && from.zone != place.zone,
                );
                // With the replica, the other node still bears less than this one did: so the moves end.
                let (before, after) = (load(from.held, from.weight), place.load_after);
                let is_better = (gains && !loses) || (gains == loses && after < before);
                let lighter = before.saturating_sub(load(place.held, place.weight));
                is_better.then(|| {
                    (
                        (gains && !loses, lighter, score(shard.shard, *node)),
                        shard.shard,
                        *node,
                    )
                })
            })
        });
        moves.max()
    }
}

fn zones_of(placement: &Placement, nodes: impl Iterator<Item = NodeId>) -> usize {
    let mut zones: Vec<&str> = nodes
        .filter_map(|node| placement.node(node))
        .map(|node| node.zone.as_str())
        .collect();
    zones.sort_unstable();
    zones.dedup();
    zones.len()
}

/// Of too many replicas the one that goes: one that does not vote yet, or else one on a node that does not answer, or that is being
/// drained, so that an operator can say which machine does not work; then the one without which the shard is in most zones, on the
/// node that bears most.
///
/// None: as many vote as are wanted, and the one more is on its way to replace another.
pub(super) fn spare<'a>(
    placement: &Placement,
    health: &dyn Fn(NodeId) -> Health,
    staying: &[&'a Replica],
) -> Option<&'a Replica> {
    let is_voting = |replica: &Replica| replica.state == ReplicaState::Voting;
    let is_on = |replica: &Replica, state| placement.node(replica.node).is_some_and(|node| node.state == state);
    // How well off the cluster is without it.
    let worth = |gone: &Replica| {
        let others = staying.iter().filter(|replica| replica.id != gone.id);
        let zones = zones_of(placement, others.map(|replica| replica.node));
        let weight = placement.node(gone.node).map_or(NodeInfo::WEIGHT, |node| node.weight);
        (zones, load(placement.replicas_on(gone.node).count(), weight))
    };
    let joining: Vec<&&Replica> = staying.iter().filter(|replica| !is_voting(replica)).collect();
    if let [newcomer] = joining[..]
        && staying.len() == wanted_replicas(placement) + 1
        && staying
            .iter()
            .filter(|replica| is_voting(replica) && is_on(replica, NodeState::Active))
            .any(|replica| worth(replica) > worth(newcomer))
    {
        return None;
    }
    let key = |replica: &Replica| {
        let drains = is_on(replica, NodeState::Draining);
        let is_silent = !health(replica.node).answers();
        (!is_voting(replica), is_silent, drains, worth(replica), replica.id)
    };
    staying.iter().copied().max_by_key(|replica| key(replica))
}

#[cfg(test)]
mod tests;
