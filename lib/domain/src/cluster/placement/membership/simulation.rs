//! Simulates the meta leader, the shards' leaders and an operator as separate actors. A leader works from a copy of the placement that
//! may be old, and its reports arrive late or never. Nodes go down and return, and are decommissioned and resumed.

use std::collections::{BTreeSet, VecDeque};

use super::*;
use crate::cluster::meta::{NodeId, NodeState};
use crate::cluster::placement::tests::{cluster, settle};
use crate::cluster::placement::{Health, check, next, rebalance, with_node_state};

const FACTOR: usize = 3;
const SEEDS: u64 = 400;
const EVENTS: usize = 300;

/// One Raft group, and what its leader knows.
struct Group {
    shard: ShardId,
    leader: u64,
    voters: Vec<u64>,
    members: Vec<u64>,
    known: Placement,
    /// Each report is a compare-and-set on the version of the placement that it was made from.
    reports: VecDeque<(u64, Membership)>,
}

struct Simulation {
    seed: u64,
    rolls: u64,
    placement: Placement,
    groups: Vec<Group>,
    down: BTreeSet<NodeId>,
    /// How often a resumed node had already lost its vote, unknown to the placement.
    late_resumptions: usize,
}

impl Simulation {
    fn new(seed: u64) -> Self {
        let others = [(2, "b"), (3, "c"), (4, "d"), (5, "e")];
        let count = if seed.is_multiple_of(2) { 3 } else { 4 };
        let mut placement = settle(cluster(2, 3, &others[..count]));
        // A third of the runs start as a repair in place ends: with two voters, and a newcomer.
        for place in placement.shards.iter_mut().filter(|_| seed % 3 == 2) {
            place.replicas[FACTOR - 1].state = ReplicaState::Joining;
        }
        let mut groups = Vec::new();
        for place in &placement.shards {
            let voting = place
                .replicas
                .iter()
                .filter(|replica| replica.state == ReplicaState::Voting);
            let voters = Vec::from_iter(voting.map(|replica| replica.id));
            groups.push(Group {
                shard: place.shard,
                leader: voters[0],
                members: voters.clone(),
                voters,
                known: placement.clone(),
                reports: VecDeque::new(),
            });
        }
        Self {
            seed,
            rolls: 0,
            placement,
            groups,
            down: BTreeSet::new(),
            late_resumptions: 0,
        }
    }

    fn roll(&mut self, sides: usize) -> usize {
        self.rolls += 1;
        let hash = xxhash_rust::xxh3::xxh3_64_with_seed(&self.rolls.to_be_bytes(), self.seed);
        (hash % sides as u64) as usize
    }

    fn commit(&mut self, changed: Option<Placement>) -> bool {
        let Some(changed) = changed else { return false };
        check(&self.placement, &changed).unwrap();
        self.placement = changed;
        true
    }

    fn decide(&mut self) -> bool {
        let health = |node| {
            if self.down.contains(&node) {
                Health::Lost
            } else {
                Health::Able
            }
        };
        let changed = next(&self.placement, &health).or_else(|| rebalance(&self.placement, health));
        self.commit(changed)
    }

    /// The members whose nodes run.
    fn running(&self, group: &Group) -> Vec<u64> {
        let mut running = Vec::new();
        for replica in &self.placement.shard(group.shard).unwrap().replicas {
            if group.members.contains(&replica.id) && !self.down.contains(&replica.node) {
                running.push(replica.id);
            }
        }
        running
    }

    /// One round of a shard's leader. Returns whether it changed the membership.
    fn lead(&mut self, number: usize) -> bool {
        let running = self.running(&self.groups[number]);
        let group = &mut self.groups[number];
        let electable = Vec::from_iter(group.voters.iter().copied().filter(|id| running.contains(id)));
        if electable.len() * 2 <= group.voters.len() {
            return false;
        }
        if !electable.contains(&group.leader) {
            group.leader = electable[0];
        }
        let leading = Leading {
            leader: group.leader,
            voters: &group.voters,
            members: &group.members,
            caught_up: &running,
            half_changed: false,
        };
        match step(&group.known, group.shard, &leading) {
            Some(Step::AddLearner(replica)) => group.members.push(replica.id),
            Some(Step::Remove(over)) => group.members.retain(|id| !over.contains(id)),
            Some(Step::HandOver(heirs)) => {
                let heir = heirs.into_iter().find(|id| electable.contains(id));
                group.leader = heir.unwrap_or(group.leader);
            }
            Some(Step::SetVoters(voters)) => {
                assert!(
                    voters.len() >= FACTOR.min(group.voters.len()),
                    "seed {}: from {:?} to {voters:?} by {:?}",
                    self.seed,
                    group.voters,
                    group.known.shard(group.shard)
                );
                group.voters = voters;
            }
            None => {
                let found = Membership {
                    shard: group.shard,
                    voters: group.voters.clone(),
                    members: group.members.clone(),
                };
                group.reports.push_back((group.known.version, found));
                return false;
            }
        }
        true
    }

    fn deliver_report(&mut self, number: usize) -> bool {
        while let Some((version, found)) = self.groups[number].reports.pop_front() {
            if version == self.placement.version && self.commit(with_memberships(&self.placement, &[found])) {
                return true;
            }
        }
        false
    }

    fn set_state(&mut self, node: NodeId, state: NodeState) {
        let Ok(changed) = with_node_state(&self.placement, node, state) else {
            return;
        };
        for (shard, replica) in changed.replicas_on(node) {
            let group = self.groups.iter().find(|group| group.shard == shard).unwrap();
            let is_unreported = replica.state == ReplicaState::Voting && !group.voters.contains(&replica.id);
            self.late_resumptions += usize::from(is_unreported && state == NodeState::Active);
        }
        self.commit(Some(changed));
    }

    fn nodes_in(&self, state: NodeState) -> Vec<NodeId> {
        let found = self.placement.nodes.iter().filter(|node| node.state == state);
        found.map(|node| node.id).collect()
    }

    fn event(&mut self) {
        let group = self.roll(self.groups.len());
        let node = NodeId(1 + self.roll(self.placement.nodes.len()) as u64);
        match self.roll(40) {
            0 => self.down = BTreeSet::from([node]),
            1 => self.down.clear(),
            2 => self.set_state(node, NodeState::Decommissioning),
            3 => {
                if let Some(dead) = self.down.first().copied() {
                    self.set_state(dead, NodeState::Decommissioning);
                }
            }
            4 | 5 => {
                if let Some(leaving) = self.nodes_in(NodeState::Decommissioning).pop() {
                    self.set_state(leaving, NodeState::Active);
                }
            }
            6..=11 => _ = self.decide(),
            12..=14 => _ = self.deliver_report(group),
            15..=23 => self.groups[group].known = self.placement.clone(),
            _ => _ = self.lead(group),
        }
    }

    /// Lets everybody work without delays, until nobody has anything to do.
    fn settle(&mut self) {
        for _ in 0..200 {
            let mut is_busy = self.decide();
            for group in 0..self.groups.len() {
                self.groups[group].known = self.placement.clone();
                is_busy |= self.lead(group);
                is_busy |= self.deliver_report(group);
            }
            if !is_busy {
                return;
            }
        }
        panic!("seed {}: it does not settle: {:?}", self.seed, self.placement.shards);
    }

    fn assert_complete(&self) {
        for group in &self.groups {
            let replicas = &self.placement.shard(group.shard).unwrap().replicas;
            let votes = |replica: &Replica| replica.state == ReplicaState::Voting && group.voters.contains(&replica.id);
            assert!(
                replicas.len() == FACTOR && group.members.len() == FACTOR && replicas.iter().all(votes),
                "seed {}: {replicas:?} with the voters {:?}",
                self.seed,
                group.voters
            );
        }
    }
}

#[test]
fn no_step_lowers_the_voters_below_the_factor_and_every_change_ends() {
    let mut late_resumptions = 0;
    for seed in 0..SEEDS {
        let mut run = Simulation::new(seed);
        for _ in 0..EVENTS {
            run.event();
        }
        run.down.clear();
        run.settle();
        run.assert_complete();
        late_resumptions += run.late_resumptions;
    }
    assert!(late_resumptions >= 20, "only {late_resumptions} met the race");
}

#[test]
fn a_dead_node_that_was_resumed_too_late_can_be_decommissioned_again() {
    let mut run = Simulation::new(0);
    let dead = run.placement.shards[0].replicas[1].node;
    run.down.insert(dead);
    run.set_state(dead, NodeState::Decommissioning);
    run.decide();
    for group in 0..run.groups.len() {
        run.groups[group].known = run.placement.clone();
        while run.lead(group) {}
    }
    run.set_state(dead, NodeState::Active);
    assert!(run.late_resumptions > 0);
    run.settle();
    for group in &run.groups {
        assert_eq!(run.running(group).len(), FACTOR, "{:?}", run.placement.shards);
    }

    run.set_state(dead, NodeState::Decommissioning);
    run.settle();
    assert_eq!(run.nodes_in(NodeState::Gone), [dead]);
    run.assert_complete();
}

#[test]
fn a_newcomer_on_a_lost_node_is_given_up_while_another_shard_waits() {
    let mut run = Simulation::new(0);
    run.placement.shards[0].replicas[0].state = ReplicaState::Joining;
    let last = run.placement.shards.last().unwrap().clone();
    let is_free = |node: &NodeId| last.replicas.iter().all(|replica| replica.node != *node);
    let spare = run.nodes_in(NodeState::Active).into_iter().find(is_free).unwrap();
    assert!(crate::cluster::placement::add_replica(
        &mut run.placement,
        last.shard,
        spare
    ));
    let health = |node| if node == spare { Health::Lost } else { Health::Able };
    let changed = rebalance(&run.placement, health).unwrap();
    let mut replicas = changed.shard(last.shard).unwrap().replicas.iter();
    assert_eq!(
        replicas.find(|replica| replica.node == spare).unwrap().state,
        ReplicaState::Leaving
    );
}
