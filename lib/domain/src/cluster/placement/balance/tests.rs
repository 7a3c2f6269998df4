//! Clusters that grow by nodes and zones. The first node is in zone "a".

use super::*;
use crate::cluster::placement::tests::{able, cluster, holders, node, settle};
use crate::cluster::placement::{next, preferred_leaders, with_node_state};

fn held(placement: &Placement) -> Vec<usize> {
    let nodes = placement.nodes.iter().filter(|node| node.state != NodeState::Gone);
    nodes.map(|node| placement.replicas_on(node.id).count()).collect()
}

/// The nodes of what joins or leaves.
fn on_the_way(placement: &Placement) -> Vec<(ReplicaState, u64)> {
    let replicas = placement.shards.iter().flat_map(|shard| &shard.replicas);
    replicas
        .filter(|replica| replica.state != ReplicaState::Voting)
        .map(|replica| (replica.state, replica.node.0))
        .collect()
}

#[test]
fn every_node_that_joins_later_gets_its_share() {
    let mut placement = settle(cluster(7, 3, &[(2, "a"), (3, "a")]));
    for (joins, shares) in [
        (4, vec![6, 6, 6, 6]),
        (5, vec![4, 5, 5, 5, 5]),
        (6, vec![4, 4, 4, 4, 4, 4]),
    ] {
        placement.nodes.push(node(joins, "a"));
        placement = settle(placement);
        let mut found = held(&placement);
        found.sort_unstable();
        assert_eq!(found, shares, "with node {joins}");
    }
}

#[test]
fn a_node_gets_replicas_and_leaders_for_its_weight() {
    let mut placement = settle(cluster(19, 3, &[(2, "a"), (3, "a"), (4, "a"), (5, "a")]));
    assert_eq!(held(&placement), [12, 12, 12, 12, 12]);
    // 60 replicas for six ordinary nodes: 20 and 10 each, and a shard has one replica on a node at most.
    for (node, weight, shares) in [(2, 200, [10, 20, 10, 10, 10]), (2, 50, [13, 7, 13, 13, 14])] {
        let changed = placement.nodes.iter_mut().find(|known| known.id == NodeId(node));
        changed.expect("the node").weight = weight;
        placement = settle(placement);
        let mut found = held(&placement);
        assert_eq!(found[1], shares[1], "weight {weight}: {found:?}");
        found.remove(1);
        found.sort_unstable();
        assert_eq!(found, [shares[0], shares[2], shares[3], shares[4]], "weight {weight}");
        let leaders = preferred_leaders(&placement);
        let led = leaders.values().filter(|(_, leader)| leader.0 == node).count();
        let (share, all) = (
            usize::try_from(weight).expect("small"),
            usize::try_from(400 + weight).expect("small"),
        );
        let fair = (20 * share + all / 2) / all;
        assert!(led.abs_diff(fair) <= 1, "weight {weight}: it leads {led} of 20");
    }
}

#[test]
fn nodes_of_any_weights_and_zones_come_to_rest() {
    // A generator of its own keeps the cases the same for ever.
    let mut state = 1_u64;
    let mut draw = |below: u64| {
        state = state
            .wrapping_mul(6_364_136_223_846_793_005)
            .wrapping_add(1_442_695_040_888_963_407);
        (state >> 33) % below
    };
    for _ in 0..100 {
        let zones = ["a", "b", "c", "d"];
        let nodes: Vec<(u64, &str)> = (2..4 + draw(5))
            .map(|id| (id, zones[usize::try_from(draw(4)).expect("small")]))
            .collect();
        let mut placement = cluster(u32::try_from(1 + draw(12)).expect("small"), 3, &nodes);
        for node in &mut placement.nodes {
            node.weight = u32::try_from(10 + draw(991)).expect("small");
        }
        // It panics where it goes on for ever.
        settle(placement);
    }
}

#[test]
fn a_zone_that_appears_later_gets_a_replica_of_every_shard() {
    let mut placement = settle(cluster(3, 3, &[(2, "a"), (3, "b")]));
    assert_eq!(holders(&placement), vec![vec![1, 2, 3]; 4]);
    placement.nodes.push(node(4, "c"));
    for nodes in holders(&settle(placement)) {
        assert!(nodes.contains(&3) && nodes.contains(&4), "{nodes:?}");
    }
}

#[test]
fn one_replica_moves_at_a_time_and_the_old_one_stays_until_the_new_one_votes() {
    let mut placement = settle(cluster(4, 3, &[(2, "a"), (3, "a")]));
    placement.nodes.push(node(4, "a"));
    let moving = rebalance(&placement, able).expect("node 4 is empty");
    assert_eq!(on_the_way(&moving), [(ReplicaState::Joining, 4)]);
    assert_eq!(
        (next(&moving, &able), rebalance(&moving, able)),
        (None, None),
        "it copies"
    );

    let mut arrived = moving.clone();
    let shard = arrived.shards.iter_mut().find(|shard| shard.replicas.len() == 4);
    shard.expect("the one that moves").replicas[3].state = ReplicaState::Voting;
    let leaving = on_the_way(&next(&arrived, &able).expect("one too many"));
    assert!(matches!(leaving[..], [(ReplicaState::Leaving, 1..=3)]), "{leaving:?}");
}

#[test]
fn nothing_goes_to_a_node_that_is_not_able_and_what_was_on_its_way_to_a_lost_one_is_given_up() {
    let mut placement = settle(cluster(4, 3, &[(2, "a"), (3, "a")]));
    placement.nodes.push(node(4, "a"));
    assert_eq!(rebalance(&placement, |_| Health::Full), None);
    let moving = rebalance(&placement, able).expect("node 4 is empty");
    assert_eq!(
        rebalance(&moving, |_| Health::Silent),
        None,
        "it may be back in a moment"
    );
    for health in [Health::Lost, Health::Small] {
        let given_up = rebalance(&moving, |_| health).expect("nobody waits for it");
        assert_eq!(on_the_way(&given_up), [(ReplicaState::Leaving, 4)]);
    }
}

#[test]
fn a_replica_that_a_shard_needs_is_waited_for() {
    let mut placement = settle(cluster(2, 3, &[(2, "a"), (3, "a")]));
    placement.nodes.push(node(4, "a"));
    let replaced = with_node_state(&placement, NodeId(2), NodeState::Decommissioning).expect("allowed");
    let joins = next(&replaced, &able).expect("new replicas on node 4");
    assert_eq!(rebalance(&joins, |_| Health::Lost), None, "there is nobody else");
}

#[test]
fn a_replica_that_cannot_come_gives_way_to_a_node_that_can_take_one() {
    let mut placement = settle(cluster(2, 3, &[(2, "a"), (3, "a")]));
    placement.nodes.push(node(4, "a"));
    let replaced = with_node_state(&placement, NodeId(2), NodeState::Decommissioning).expect("allowed");
    let mut now = next(&replaced, &able).expect("new replicas on node 4");
    now.nodes.push(node(5, "a"));
    for health in [Health::Lost, Health::Small] {
        let but_four = |node: NodeId| if node.0 == 4 { health } else { Health::Able };
        let given_up = next(&now, &but_four).expect("node 5 is there");
        let left = on_the_way(&given_up);
        assert_eq!(left, [(ReplicaState::Leaving, 4), (ReplicaState::Joining, 5)].repeat(3));
    }
    let silent = |node: NodeId| if node.0 == 4 { Health::Silent } else { Health::Able };
    assert_eq!(next(&now, &silent), None, "it may be back in a moment");
}

#[test]
fn nothing_moves_from_or_beside_a_node_that_is_silent_or_drained() {
    let mut placement = settle(cluster(4, 3, &[(2, "a"), (3, "a")]));
    placement.nodes.push(node(4, "a"));
    let silent = |node: NodeId| if node.0 == 2 { Health::Silent } else { Health::Able };
    assert_eq!(rebalance(&placement, silent), None, "a fourth voter would help nobody");
    let drained = with_node_state(&placement, NodeId(2), NodeState::Draining).expect("allowed");
    assert_eq!(rebalance(&drained, able), None, "it comes back in a moment");
    let drained = with_node_state(&placement, NodeId(4), NodeState::Draining).expect("allowed");
    assert_eq!(rebalance(&drained, able), None, "it gets nothing");
}

#[test]
fn when_a_node_is_lost_in_the_middle_of_a_move_its_replica_is_the_one_that_goes() {
    let mut placement = settle(cluster(4, 3, &[(2, "a"), (3, "a")]));
    placement.nodes.push(node(4, "a"));
    let mut arrived = rebalance(&placement, able).expect("node 4 is empty");
    let shard = arrived.shards.iter_mut().find(|shard| shard.replicas.len() == 4);
    shard.expect("the one that moves").replicas[3].state = ReplicaState::Voting;
    for lost in 1..=3 {
        let silent = |node: NodeId| if node.0 == lost { Health::Silent } else { Health::Able };
        let leaving = next(&arrived, &silent).expect("one too many");
        assert_eq!(on_the_way(&leaving), [(ReplicaState::Leaving, lost)]);
    }
}
