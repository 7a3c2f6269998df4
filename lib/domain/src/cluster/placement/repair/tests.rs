//! Simulates the meta leader, the shards' leaders and the probes while nodes fail.

use super::*;
use crate::cluster::placement::tests::{cluster, holders, node, settle};
use crate::cluster::placement::{Membership, check, with_memberships, with_node_state};

const REPAIR_AFTER: Duration = Duration::from_secs(600);
/// The time of one round, and of one copy.
const TICK: Duration = Duration::from_secs(60);

struct Simulation {
    placement: Placement,
    monitor: Monitor,
    now: Duration,
    down: BTreeSet<u64>,
    damaged: BTreeMap<u64, BTreeSet<ShardId>>,
    disputed: BTreeSet<ShardId>,
    is_paused: bool,
}

impl Simulation {
    fn new(placement: Placement) -> Self {
        Self {
            placement,
            monitor: Monitor::default(),
            now: Duration::ZERO,
            down: BTreeSet::new(),
            damaged: BTreeMap::new(),
            disputed: BTreeSet::new(),
            is_paused: false,
        }
    }

    fn of_five() -> Self {
        Self::new(settle(cluster(9, 3, &[(2, "b"), (3, "c"), (4, "a"), (5, "b")])))
    }

    /// Returns whether the placement changed.
    fn tick(&mut self) -> bool {
        self.now += TICK;
        for node in &self.placement.nodes {
            if self.down.contains(&node.id.0) {
                self.monitor.silent(node.id, self.now, REPAIR_AFTER);
            } else {
                let damaged = self.damaged.get(&node.id.0).cloned().unwrap_or_default();
                self.monitor.answered(node.id, self.now, damaged, self.disputed.clone());
            }
        }
        let version = self.placement.version;
        let is_up = |replica: &Replica| !self.down.contains(&replica.node.0);
        let reached = |shard: &ShardPlacement| {
            let members = shard.replicas.iter().filter(|it| it.state != ReplicaState::Leaving);
            let votes = |it: &&Replica| it.state == ReplicaState::Voting || is_up(it);
            Membership {
                shard: shard.shard,
                voters: members.clone().filter(votes).map(|it| it.id).collect(),
                members: members.map(|it| it.id).collect(),
            }
        };
        let changing = self.placement.shards.iter();
        let changing = changing.filter(|shard| voters(shard).count() < shard.replicas.len());
        let found: Vec<_> = changing
            .filter(|shard| self.monitor.has_quorum(shard))
            .map(reached)
            .collect();
        if let Some(next) = with_memberships(&self.placement, &found) {
            self.placement = next;
        }
        let health = |node: NodeId| {
            if self.down.contains(&node.0) {
                Health::Silent
            } else {
                Health::Able
            }
        };
        if let Some(next) = decide(&self.placement, &health, &self.monitor, self.is_paused) {
            if next.shards.len() < 100 {
                check(&self.placement, &next).unwrap();
            }
            assert!(
                next.shards.iter().all(|shard| voters(shard).count() >= 3),
                "removed before it added"
            );
            let running = next.shards.iter().filter(|shard| self.monitor.has_quorum(shard));
            assert!(running.flat_map(joining).count() <= COPIES_MAX);
            self.placement = next;
        }
        self.placement.version > version
    }

    /// Runs until nothing has changed for longer than any timer, and returns the number of copies.
    fn settle(&mut self) -> u64 {
        let (before, mut quiet) = (self.placement.next_replica, 0);
        for _ in 0..5_000 {
            quiet = if self.tick() { 0 } else { quiet + 1 };
            if TICK * quiet > REPAIR_AFTER * (PROBATION_FACTOR + 1) {
                return self.placement.next_replica - before;
            }
        }
        panic!("the placement keeps changing");
    }

    fn held_by(&self, node: u64) -> u64 {
        self.placement.replicas_on(NodeId(node)).count() as u64
    }
}

#[test]
fn a_dead_node_loses_its_replicas_after_the_delay_and_gets_some_back_when_it_returns() {
    let mut run = Simulation::of_five();
    let held = run.held_by(1);
    run.down.insert(1);
    assert!((0..10).all(|_| !run.tick()), "a restart is no failure");
    assert_eq!(run.settle(), held);
    assert_eq!(run.held_by(1), 0);
    assert_eq!(run.placement.nodes[0].state, NodeState::Active);
    run.down.clear();
    assert!((0..25).all(|_| !run.tick()), "it is on probation");
    run.settle();
    assert!(run.held_by(1) >= held - 1);
}

#[test]
fn nothing_moves_for_a_drained_node_while_paused_or_without_a_spare_node_or_a_quorum() {
    let mut drained = Simulation::of_five();
    drained.placement = with_node_state(&drained.placement, NodeId(1), NodeState::Draining).unwrap();
    let mut paused = Simulation::of_five();
    paused.is_paused = true;
    let three = || Simulation::new(settle(cluster(4, 3, &[(2, "b"), (3, "c")])));
    let mut without_quorum = three();
    without_quorum.placement.nodes.push(node(4, "d"));
    without_quorum.down.insert(2);
    for mut run in [drained, paused, three(), without_quorum] {
        run.down.insert(1);
        let before = holders(&run.placement);
        assert_eq!(run.settle(), 0);
        assert_eq!(holders(&run.placement), before);
    }
}

#[test]
fn a_damaged_node_is_emptied_except_of_shards_without_an_agreeing_majority_or_a_sound_copy() {
    let mut run = Simulation::of_five();
    let held: Vec<ShardId> = run.placement.replicas_on(NodeId(1)).map(|(shard, _)| shard).collect();
    run.damaged.insert(1, BTreeSet::from([held[0]]));
    run.disputed.insert(held[1]);
    run.settle();
    assert!(
        run.placement
            .replicas_on(NodeId(1))
            .map(|(shard, _)| shard)
            .eq([held[1]])
    );

    let mut run = Simulation::new(settle(cluster(1, 3, &[(2, "b"), (3, "c")])));
    run.placement.nodes.push(node(4, "d"));
    run.damaged = (1..=3).map(|node| (node, BTreeSet::from([ShardId(1)]))).collect();
    run.settle();
    assert_eq!(holders(&run.placement)[1], [1, 2, 3]);
}

#[test]
fn a_node_that_returns_at_any_step_of_its_repair_leaves_three_voters() {
    for ticks in 10..20 {
        let mut run = Simulation::of_five();
        run.down.insert(3);
        (0..ticks).for_each(|_| _ = run.tick());
        run.down.clear();
        run.settle();
        assert!(
            run.placement
                .shards
                .iter()
                .all(|shard| voters(shard).count() == 3 && shard.replicas.len() == 3)
        );
    }
}

#[test]
fn flapping_nodes_and_a_lost_zone_among_100_nodes_cause_a_bounded_number_of_copies() {
    const SEED: u64 = 68;
    let roll = |of: u64, sides: u64| xxhash_rust::xxh3::xxh3_64_with_seed(&of.to_be_bytes(), SEED) % sides;
    let mut placement = cluster(399, 3, &[]);
    placement.nodes = (1..=100).map(|id| node(id, &format!("zone-{}", id % 10))).collect();
    for (number, shard) in (0..).zip(&mut placement.shards) {
        let replica = |place: u64| Replica {
            id: 1 + 3 * number + place,
            node: NodeId(1 + (number + place * [1, 3, 11, 27][(number / 100 % 4) as usize]) % 100),
            state: ReplicaState::Voting,
        };
        shard.replicas = (0..3).map(replica).collect();
    }
    placement.next_replica = 1_201;
    let mut run = Simulation::new(placement);
    assert!(!run.tick(), "it begins balanced");

    // Outages of up to 9 minutes for the first three, and of up to 25 for the others.
    let flapping = [15, 35, 55, 75, 95];
    let zone: Vec<u64> = (1..=10).map(|number| number * 10).collect();
    let failing: u64 = zone.iter().chain(&flapping[3..]).map(|node| run.held_by(*node)).sum();
    for minute in 0..900 {
        run.down = BTreeSet::from_iter(zone.iter().copied());
        for (number, node) in flapping.into_iter().enumerate() {
            let outage = if number < 3 {
                1 + roll(node << 32 | (minute / 30), 9)
            } else {
                12 + roll(node << 32 | (minute / 30), 14)
            };
            run.down.extend((minute % 30 < outage).then_some(node));
        }
        run.tick();
    }
    let copies = run.placement.next_replica - 1_201;
    assert!(zone.iter().all(|node| run.held_by(*node) == 0));
    assert!(
        copies <= failing + failing / 10,
        "{copies} copies for {failing} replicas"
    );
    run.down = BTreeSet::from_iter(zone);
    assert!(
        run.settle() <= 3 * 14,
        "only the nodes that have stopped flapping are filled"
    );
}

#[test]
fn a_damaged_node_gives_up_all_its_replicas_only_if_the_others_are_sound_and_no_node_is_spare() {
    let three = settle(cluster(4, 3, &[(2, "b"), (3, "c")]));
    let own =
        |placement: &Placement, node| BTreeSet::from_iter(placement.replicas_on(NodeId(node)).map(|(_, it)| it.id));
    let damaged = |placement: &Placement, node| {
        let mut monitor = Monitor::default();
        monitor.answered(NodeId(node), TICK, [ShardId(1)].into(), BTreeSet::new());
        monitor.reported(NodeId(node), BTreeSet::new(), own(placement, node));
        monitor
    };
    let leaving = |placement: &Placement, monitor: &Monitor, is_paused| {
        let next = decide(placement, &|_| Health::Able, monitor, is_paused).unwrap_or_else(|| placement.clone());
        check(placement, &next).unwrap();
        let all = next.shards.iter().flat_map(|shard| &shard.replicas);
        BTreeSet::from_iter(all.filter(|it| it.state == ReplicaState::Leaving).map(|it| it.id))
    };
    assert_eq!(leaving(&three, &damaged(&three, 3), false), own(&three, 3));
    assert!(leaving(&three, &damaged(&three, 3), true).is_empty());
    let obstacles: [&dyn Fn(&mut Monitor); 6] = [
        &|monitor| monitor.silent(NodeId(2), TICK, REPAIR_AFTER),
        &|monitor| monitor.silent(NodeId(3), TICK, REPAIR_AFTER),
        &|monitor| monitor.answered(NodeId(2), TICK, [ShardId(2)].into(), BTreeSet::new()),
        &|monitor| monitor.answered(NodeId(2), TICK, BTreeSet::new(), [ShardId(2)].into()),
        &|monitor| monitor.reported(NodeId(1), own(&three, 2).into_iter().take(1).collect(), BTreeSet::new()),
        &|monitor| monitor.reported(NodeId(3), BTreeSet::new(), own(&three, 3).into_iter().skip(1).collect()),
    ];
    for (number, obstacle) in obstacles.into_iter().enumerate() {
        let mut monitor = damaged(&three, 3);
        obstacle(&mut monitor);
        assert!(leaving(&three, &monitor, false).is_empty(), "{number}");
    }
    let only_copies = settle(cluster(4, 1, &[(2, "b")]));
    let with_spare = settle(cluster(4, 3, &[(2, "b"), (3, "c"), (4, "a")]));
    for placement in [only_copies, with_spare] {
        assert!(leaving(&placement, &damaged(&placement, 1), false).is_empty());
    }
}

#[test]
fn a_repair_in_place_does_not_wait_for_a_dead_spare_node() {
    let mut placement = settle(cluster(1, 3, &[(2, "b"), (3, "c")]));
    placement.nodes.push(node(4, "d"));
    let own = BTreeSet::from_iter(placement.replicas_on(NodeId(3)).map(|(_, replica)| replica.id));
    let mut monitor = Monitor::default();
    monitor.answered(NodeId(3), TICK, [ShardId(1)].into(), BTreeSet::new());
    monitor.reported(NodeId(3), BTreeSet::new(), own);
    monitor.silent(NodeId(4), TICK, REPAIR_AFTER);
    let health = |node| {
        if node == NodeId(4) {
            Health::Silent
        } else {
            Health::Able
        }
    };

    let vacating = decide(&placement, &health, &monitor, false).unwrap();
    assert!(vacating.shards.iter().all(|shard| voters(shard).count() == 2));
    // A newcomer on node 4 would make the leaders keep the damaged voters.
    assert_eq!(decide(&vacating, &health, &monitor, false), None);
}
