//! Replaces the replicas of nodes that are damaged or have stopped answering: add, promote, and only then remove.
//!
//! Without a spare node, a damaged one may be repaired in place: its replicas are removed, and it is then given new ones.
//!
//! A failed node keeps its state in the placement, because it may return and erasures must still reach its disk.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use super::{Health, add_replica, best_node, may_hold, next_with, rebalance, set_state, wanted_replicas};
use crate::cluster::meta::{NodeId, NodeInfo, NodeState, Placement, Replica, ReplicaState, ShardId, ShardPlacement};
use crate::governance::policy::Policy;

/// Repair starts no copy while this many are running in the cluster.
const COPIES_MAX: usize = 8;
/// The same for the node that would receive it.
const COPIES_PER_NODE_MAX: usize = 2;
/// A node that returns after a failure must answer for this many times `repair_after` before it is trusted with replicas again.
const PROBATION_FACTOR: u32 = 3;

/// A cluster that was created with format 6 or later has this setting, which no policy file removes.
pub(crate) const IN_PLACE_BY_DEFAULT: &str = "defaults.repair_in_place";

/// Whether the cluster's policy lets a damaged node discard its replicas.
pub fn is_in_place(policy: &Policy) -> bool {
    policy
        .resolve("repair.in_place", "")
        .or_else(|| policy.resolve(IN_PLACE_BY_DEFAULT, ""))
        == Some(1)
}

/// What the probes of one node have shown.
#[derive(Clone, Debug, Default)]
struct Observed {
    silent_since: Option<Duration>,
    has_failed: bool,
    on_probation_until: Option<Duration>,
    damaged: BTreeSet<ShardId>,
    disputed: BTreeSet<ShardId>,
    stalled: BTreeSet<u64>,
    discardable: BTreeSet<u64>,
}

/// The failure detector. Its times are those of a monotonic clock.
#[derive(Clone, Debug, Default)]
pub struct Monitor {
    nodes: BTreeMap<NodeId, Observed>,
}

impl Monitor {
    /// Records that a node did not answer. With a `repair_after` of zero, silence is never a failure.
    pub fn silent(&mut self, node: NodeId, now: Duration, repair_after: Duration) {
        let observed = self.nodes.entry(node).or_default();
        let since = *observed.silent_since.get_or_insert(now);
        observed.has_failed = !repair_after.is_zero() && now.saturating_sub(since) >= repair_after;
        if observed.has_failed || observed.on_probation_until.is_some() {
            observed.on_probation_until = Some(now + repair_after * PROBATION_FACTOR);
        }
    }

    /// Records a node's answer: the shards of which its copy is damaged, and those whose replicas have no majority that agrees.
    pub fn answered(&mut self, node: NodeId, now: Duration, damaged: BTreeSet<ShardId>, disputed: BTreeSet<ShardId>) {
        let observed = self.nodes.entry(node).or_default();
        *observed = Observed {
            on_probation_until: observed.on_probation_until.filter(|until| now < *until),
            damaged,
            disputed,
            ..Observed::default()
        };
    }

    /// Adds to a node's answer: the replicas of any node that it sees make no progress, and its own that it would discard.
    pub fn reported(&mut self, node: NodeId, stalled: BTreeSet<u64>, discardable: BTreeSet<u64>) {
        let observed = self.nodes.entry(node).or_default();
        (observed.stalled, observed.discardable) = (stalled, discardable);
    }

    /// Whether a node that answers sees this replica make no progress.
    pub fn is_stalled(&self, replica: u64) -> bool {
        self.nodes
            .values()
            .any(|seen| seen.silent_since.is_none() && seen.stalled.contains(&replica))
    }

    /// Whether a node answers and has reported no damage to this shard.
    pub fn is_sound(&self, node: NodeId, shard: ShardId) -> bool {
        !self.is(node, |seen| {
            seen.silent_since.is_some() || seen.damaged.contains(&shard)
        })
    }

    /// Whether a node has reported damage to any shard.
    pub fn is_damaged(&self, node: NodeId) -> bool {
        self.is(node, |seen| !seen.damaged.is_empty())
    }

    fn is(&self, node: NodeId, test: impl Fn(&Observed) -> bool) -> bool {
        self.nodes.get(&node).is_some_and(test)
    }

    fn is_disputed(&self, shard: &ShardPlacement) -> bool {
        let says_so = |seen: &Observed| seen.silent_since.is_none() && seen.disputed.contains(&shard.shard);
        shard.replicas.iter().any(|replica| self.is(replica.node, says_so))
    }

    fn has_quorum(&self, shard: &ShardPlacement) -> bool {
        let answers = |voter: &&Replica| !self.is(voter.node, |seen| seen.silent_since.is_some());
        2 * voters(shard).filter(answers).count() > voters(shard).count()
    }

    /// A node's health with what the monitor knows. A cautious caller also avoids nodes that have failed lately.
    fn health(&self, node: NodeId, reported: Health, is_cautious: bool) -> Health {
        match self.nodes.get(&node) {
            Some(seen) if seen.has_failed => Health::Lost,
            Some(seen) if reported.answers() && !seen.damaged.is_empty() => Health::Small,
            Some(seen) if reported == Health::Able && is_cautious && seen.on_probation_until.is_some() => Health::Full,
            _ => reported,
        }
    }
}

fn voters(shard: &ShardPlacement) -> impl Iterator<Item = &Replica> {
    shard.replicas.iter().filter(|it| it.state == ReplicaState::Voting)
}

fn joining(shard: &ShardPlacement) -> impl Iterator<Item = &Replica> {
    shard.replicas.iter().filter(|it| it.state == ReplicaState::Joining)
}

/// The next change of a placement: repair and what operators have asked for, or else balancing. While repair is paused it starts
/// no copy, and finishes those that are running.
pub fn decide(
    now: &Placement,
    health: &dyn Fn(NodeId) -> Health,
    monitor: &Monitor,
    is_paused: bool,
) -> Option<Placement> {
    // A copy for a shard without a quorum makes no progress, and must not hold up the others.
    let running = now.shards.iter().filter(|shard| monitor.has_quorum(shard));
    let mut round = Round {
        monitor,
        health,
        wanted: wanted_replicas(now),
        receivers: running.flat_map(joining).map(|replica| replica.node).collect(),
        may_copy: !is_paused,
    };
    if let Some(next) = now
        .nodes
        .iter()
        .filter(|_| !is_paused)
        .find_map(|node| round.in_place(now, node))
    {
        return Some(next);
    }
    let repaired = next_with(
        now,
        &|node| monitor.health(node, health(node), false),
        &mut |next, shard| round.repair(next, shard),
    );
    if repaired.is_some() {
        return repaired;
    }
    let mut is_safe = true;
    let balanced = rebalance(now, |node| monitor.health(node, health(node), true))?;
    for (before, after) in now.shards.iter().zip(&balanced.shards) {
        let is_damaged = before.replicas.iter().any(|replica| monitor.is_damaged(replica.node));
        is_safe &= after.replicas.len() <= before.replicas.len() || !(is_damaged || monitor.is_disputed(before));
    }
    is_safe.then_some(balanced)
}

struct Round<'a> {
    monitor: &'a Monitor,
    health: &'a dyn Fn(NodeId) -> Health,
    wanted: usize,
    /// The node of each running copy.
    receivers: Vec<NodeId>,
    may_copy: bool,
}

impl Round<'_> {
    /// Removes all replicas of a damaged node in one change, because it discards its whole database.
    fn in_place(&self, now: &Placement, node: &NodeInfo) -> Option<Placement> {
        let monitor = self.monitor;
        let seen = monitor.nodes.get(&node.id)?;
        if node.state != NodeState::Active || seen.silent_since.is_some() || seen.damaged.is_empty() {
            return None;
        }
        let (mut next, mut has_voter) = (now.clone(), false);
        next.version += 1;
        for (id, own) in now
            .replicas_on(node.id)
            .filter(|(_, own)| own.state != ReplicaState::Leaving)
        {
            let shard = now.shard(id)?;
            let others = || shard.replicas.iter().filter(|other| other.id != own.id);
            let is_sound = |other: &Replica| {
                other.state == ReplicaState::Voting
                    && may_hold(now, other.node)
                    && monitor.is_sound(other.node, id)
                    && !monitor.is_damaged(other.node)
                    && !monitor.is_stalled(other.id)
            };
            let is_safe = others().all(is_sound) && others().count() >= 2 && !monitor.is_disputed(shard);
            // A node whose database does not open starts no replica, so it does not know a new one.
            let is_offered = own.state == ReplicaState::Joining || seen.discardable.contains(&own.id);
            if !is_offered || !is_safe || self.spare_node(now, shard, &[]).is_some() {
                return None;
            }
            has_voter |= own.state == ReplicaState::Voting;
            set_state(&mut next, id, own.id, ReplicaState::Leaving);
        }
        has_voter.then_some(next)
    }

    fn repair(&mut self, next: &mut Placement, shard: &ShardPlacement) -> Option<bool> {
        let monitor = self.monitor;
        if voters(shard).any(|voter| !may_hold(next, voter.node)) {
            // An operator's decommission comes first.
            return None;
        }
        if monitor.is_disputed(shard) {
            return Some(false);
        }
        let has_failed = |voter: &&Replica| {
            monitor.is(voter.node, |seen| seen.has_failed || !seen.damaged.is_empty())
                && next
                    .node(voter.node)
                    .is_some_and(|node| node.state == NodeState::Active)
        };
        let is_sound = |voter: &Replica| monitor.is_sound(voter.node, shard.shard);
        let failed = voters(shard).filter(has_failed).min_by_key(|voter| is_sound(voter))?;
        if !monitor.has_quorum(shard) || !voters(shard).any(is_sound) {
            return Some(false);
        }
        if voters(shard).count() > self.wanted {
            return Some(set_state(next, shard.shard, failed.id, ReplicaState::Leaving));
        }
        if joining(shard).next().is_some() || !self.may_copy || self.receivers.len() >= COPIES_MAX {
            return Some(false);
        }
        let staying = voters(shard).filter(|voter| voter.id != failed.id);
        let staying: Vec<NodeId> = staying.map(|voter| voter.node).collect();
        let Some(node) = self.spare_node(next, shard, &staying) else {
            return Some(false);
        };
        if self.receivers.iter().filter(|busy| **busy == node).count() >= COPIES_PER_NODE_MAX {
            // Waiting keeps the best zone, and ending the round's copies saves a search for each further shard.
            self.may_copy = false;
            return Some(false);
        }
        self.receivers.push(node);
        Some(add_replica(next, shard.shard, node))
    }

    fn spare_node(&self, placement: &Placement, shard: &ShardPlacement, staying: &[NodeId]) -> Option<NodeId> {
        [true, false].into_iter().find_map(|is_cautious| {
            let health = |node| self.monitor.health(node, (self.health)(node), is_cautious);
            let is_spare =
                |node: NodeId| health(node) == Health::Able && shard.replicas.iter().all(|it| it.node != node);
            let has_spare = placement
                .nodes
                .iter()
                .any(|node| node.state == NodeState::Active && is_spare(node.id));
            has_spare.then(|| best_node(placement, &health, shard, staying))?
        })
    }
}

#[cfg(test)]
mod tests;
