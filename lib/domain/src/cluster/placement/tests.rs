//! Clusters that grow, shrink and lose nodes, step by step, as their leaders would change them.

use super::*;
use crate::base::format::FormatRange;
use crate::base::time::Millis;
use crate::cluster::meta::ClusterId;

pub(super) fn able(_: NodeId) -> Health {
    Health::Able
}

pub(super) fn node(id: u64, zone: &str) -> NodeInfo {
    NodeInfo {
        id: NodeId(id),
        address: format!("10.0.0.{id}:7710"),
        zone: zone.to_owned(),
        weight: NodeInfo::WEIGHT,
        state: NodeState::Active,
        joined_at: Millis(0),
        incarnation: [0; 16],
        formats: FormatRange::SUPPORTED,
    }
}

pub(super) fn cluster(shards: u32, replication: u32, nodes: &[(u64, &str)]) -> Placement {
    let mut placement = Placement::initial(ClusterId([7; 16]), node(1, "a"), shards, replication);
    for (id, zone) in nodes {
        placement.nodes.push(node(*id, zone));
    }
    placement
}

/// Lets the meta shard's leader and the shards' leaders work until nothing changes any more.
pub(super) fn settle(mut placement: Placement) -> Placement {
    for _ in 0..1_000 {
        let reported = placement.shards.iter().find_map(|shard| {
            let staying: Vec<u64> = shard
                .replicas
                .iter()
                .filter(|replica| replica.state != ReplicaState::Leaving)
                .map(|replica| replica.id)
                .collect();
            let found = Membership {
                shard: shard.shard,
                voters: staying.clone(),
                members: staying,
            };
            with_memberships(&placement, &[found])
        });
        let decided = reported.or_else(|| next(&placement, &able));
        let Some(next) = decided.or_else(|| rebalance(&placement, able)) else {
            return placement;
        };
        check(&placement, &next).expect("an allowed step");
        assert_eq!(next.version, placement.version + 1);
        let fewest = next
            .shards
            .iter()
            .map(|shard| {
                shard
                    .replicas
                    .iter()
                    .filter(|r| r.state == ReplicaState::Voting)
                    .count()
            })
            .min();
        assert!(fewest >= Some(1), "a shard without voters on the way");
        placement = next;
    }
    panic!("it does not settle: {placement:?}");
}

pub(super) fn holders(placement: &Placement) -> Vec<Vec<u64>> {
    placement
        .shards
        .iter()
        .map(|shard| {
            let mut nodes: Vec<u64> = shard.replicas.iter().map(|replica| replica.node.0).collect();
            nodes.sort_unstable();
            nodes
        })
        .collect()
}

#[test]
fn one_node_keeps_everything_and_two_are_no_better() {
    for nodes in [&[][..], &[(2, "b")]] {
        let placement = cluster(2, 3, nodes);
        let decided = next(&placement, &able).or_else(|| rebalance(&placement, able));
        assert_eq!(decided, None, "two voters survive no more than one");
    }
}

#[test]
fn with_the_third_node_every_shard_gets_three_voters() {
    let settled = settle(cluster(4, 3, &[(2, "b"), (3, "c")]));
    assert_eq!(holders(&settled), vec![vec![1, 2, 3]; 5]);
}

#[test]
fn five_nodes_share_the_replicas_and_no_zone_has_two_of_a_shard() {
    let nodes = [(2, "a"), (3, "b"), (4, "b"), (5, "c")];
    let settled = settle(cluster(9, 3, &nodes));
    for shard in &settled.shards {
        let mut zones: Vec<&str> = shard
            .replicas
            .iter()
            .filter_map(|replica| settled.node(replica.node))
            .map(|node| node.zone.as_str())
            .collect();
        zones.sort_unstable();
        assert_eq!(zones, ["a", "b", "c"], "{}", shard.shard);
    }
}

#[test]
fn leaders_are_dealt_evenly_and_never_to_a_draining_node() {
    let settled = settle(cluster(8, 3, &[(2, "b"), (3, "c")]));
    let count = |placement: &Placement, node: u64| {
        let leaders = preferred_leaders(placement);
        leaders.values().filter(|(_, leader)| leader.0 == node).count()
    };
    assert_eq!([1, 2, 3].map(|node| count(&settled, node)), [3, 3, 3]);
    let drained = with_node_state(&settled, NodeId(2), NodeState::Draining).expect("allowed");
    assert_eq!(count(&drained, 2), 0);
    assert_eq!(holders(&drained), holders(&settled), "a drain moves no replica");
    assert_eq!(next(&drained, &able), None);
}

#[test]
fn a_decommissioned_node_is_replaced_first_and_gone_at_the_end() {
    let settled = settle(cluster(3, 3, &[(2, "b"), (3, "c"), (4, "d")]));
    let leaving = with_node_state(&settled, NodeId(2), NodeState::Decommissioning).expect("a fourth node is there");
    let after = settle(leaving);
    assert_eq!(holders(&after), vec![vec![1, 3, 4]; 4]);
    assert_eq!(after.node(NodeId(2)).map(|node| node.state), Some(NodeState::Gone));
    let back = with_node_state(&after, NodeId(2), NodeState::Active);
    assert!(back.is_err(), "a number is used once");
}

#[test]
fn a_drain_does_not_end_a_decommission() {
    let settled = settle(cluster(3, 3, &[(2, "b"), (3, "c"), (4, "d")]));
    let leaving = with_node_state(&settled, NodeId(2), NodeState::Decommissioning).expect("a fourth node is there");
    let refused = with_node_state(&leaving, NodeId(2), NodeState::Draining).expect_err("it would stay");
    assert!(
        refused.0.contains("`waggle nodes resume 2` cancels that"),
        "{}",
        refused.0
    );
}

#[test]
fn a_node_that_is_needed_cannot_be_decommissioned() {
    let settled = settle(cluster(3, 3, &[(2, "b"), (3, "c")]));
    let refused = with_node_state(&settled, NodeId(2), NodeState::Decommissioning).expect_err("only three nodes");
    assert_eq!(
        refused.0,
        "without node 2 the cluster keeps 1 replicas of each shard instead of 3 (the number is odd, for a majority); join another node first, or drain this one \
         and then lower the replication factor"
    );
}

#[test]
fn a_decommission_that_nobody_could_take_over_is_refused() {
    let settled = settle(cluster(3, 3, &[(2, "b"), (3, "c"), (4, "d")]));
    let idle = (1..=4).find(|node| settled.replicas_on(NodeId(*node)).next().is_none());
    let idle = idle.unwrap_or(4);
    let drained = with_node_state(&settled, NodeId(idle), NodeState::Draining).expect("allowed");
    let other = (1..=4).find(|node| *node != idle).expect("another node");
    let refused = with_node_state(&drained, NodeId(other), NodeState::Decommissioning).expect_err("no place");
    assert!(
        refused.0.contains(&format!("resume node {idle} first")),
        "{}",
        refused.0
    );
}

#[test]
fn a_lower_factor_takes_the_replicas_of_a_drained_node() {
    let mut settled = settle(cluster(3, 3, &[(2, "b"), (3, "c")]));
    settled = with_node_state(&settled, NodeId(1), NodeState::Draining).expect("allowed");
    settled.replication = 1;
    let first = next(&settled, &able).expect("a replica too many");
    let leaving = first.shards.iter().flat_map(|shard| &shard.replicas);
    let leaving: Vec<u64> = leaving
        .filter(|replica| replica.state == ReplicaState::Leaving)
        .map(|replica| replica.node.0)
        .collect();
    assert_eq!(leaving, [1; 4]);
}

#[test]
fn a_replica_that_never_arrived_is_given_up_with_its_node() {
    let mut settled = settle(cluster(1, 3, &[(2, "b"), (3, "c")]));
    settled.nodes.push(node(4, "d"));
    let leaving = with_node_state(&settled, NodeId(2), NodeState::Decommissioning).expect("a fourth node is there");
    let joins = next(&leaving, &able).expect("a new replica on node 4");
    let on = |placement: &Placement, node: u64| -> Vec<ReplicaState> {
        let replicas = placement.shards.iter().flat_map(|shard| &shard.replicas);
        replicas
            .filter(|replica| replica.node.0 == node)
            .map(|replica| replica.state)
            .collect()
    };
    assert_eq!(on(&joins, 4), [ReplicaState::Joining; 2]);
    // Node 4 dies before it has anything, and node 5 takes its place.
    let mut helped = joins;
    helped.nodes.push(node(5, "e"));
    let replaced = with_node_state(&helped, NodeId(4), NodeState::Decommissioning).expect("a fifth node is there");
    let given_up = next(&replaced, &able).expect("a step");
    assert!(
        !on(&given_up, 4).contains(&ReplicaState::Joining),
        "nobody waits for node 4"
    );
    assert_eq!(holders(&settle(given_up)), vec![vec![1, 3, 5]; 2]);
}

#[test]
fn of_too_many_replicas_the_one_that_does_not_vote_goes() {
    let settled = settle(cluster(1, 3, &[(2, "b"), (3, "c"), (4, "d")]));
    let holder = settled.shards[1].replicas[0].node;
    let leaving = with_node_state(&settled, holder, NodeState::Decommissioning).expect("a fourth node is there");
    let joins = next(&leaving, &able).expect("a new replica");
    let taken_back = with_node_state(&joins, holder, NodeState::Active).expect("allowed");
    let other = settled.shards[1].replicas[1].node;
    let drained = with_node_state(&taken_back, other, NodeState::Draining).expect("allowed");
    let after = next(&drained, &able).expect("one replica too many");
    for shard in &after.shards {
        let voting = shard
            .replicas
            .iter()
            .filter(|replica| replica.state == ReplicaState::Voting);
        assert_eq!(voting.count(), 3, "{shard:?}");
    }
}

#[test]
fn what_no_proposer_may_do_is_refused() {
    let now = settle(cluster(2, 3, &[(2, "b"), (3, "c")]));
    let refused = |change: &dyn Fn(&mut Placement)| {
        let mut next = now.clone();
        change(&mut next);
        check(&now, &next).expect_err("refused").0
    };
    assert_eq!(refused(&|p| p.cluster = ClusterId([8; 16])), "it is of another cluster");
    assert_eq!(refused(&|p| p.slots[0] = ShardId(99)), "a slot has no shard");
    assert_eq!(refused(&|p| p.replication = 2), "the replication factor is 1, 3 or 5");
    assert_eq!(refused(&|p| p.next_replica = 1), "replica numbers went back");
    assert_eq!(refused(&|p| drop(p.nodes.pop())), "a node is missing");
    assert_eq!(
        refused(&|p| p.shards[1].replicas.clear()),
        "a shard would have no replica"
    );
    assert_eq!(
        refused(&|p| p.shards[1].replicas[0].id = 2),
        "a replica number was used before"
    );
    assert_eq!(
        refused(&|p| p.shards[1].replicas[0].id = 99),
        "a replica number was not allocated"
    );
    assert_eq!(
        refused(&|p| p.shards[1].replicas[0].node = NodeId(2)),
        "a replica number was used before"
    );
}

#[test]
fn a_decommission_needs_a_node_that_answers() {
    let settled = settle(cluster(3, 3, &[(2, "b"), (3, "c"), (4, "d")]));
    let idle = NodeId(4);
    let holder = settled
        .shards
        .iter()
        .find(|shard| shard.replicas.iter().all(|replica| replica.node != idle));
    let leaving = holder.expect("a shard without node 4").replicas[0].node;
    let next = with_node_state(&settled, leaving, NodeState::Decommissioning).expect("a fourth node is there");
    assert_eq!(check_takers(&next, &able), Ok(()));
    let silent = |node: NodeId| if node == idle { Health::Silent } else { Health::Able };
    let refused = check_takers(&next, &silent).expect_err("nobody would take them");
    assert!(refused.0.contains("node 4, which does not answer"), "{}", refused.0);
}

#[test]
fn the_outlook_says_what_a_change_would_move_and_nothing_when_all_is_done() {
    let settled = settle(cluster(1, 1, &[(2, "b"), (3, "c")]));
    assert_eq!(outlook(&settled), Vec::<String>::new());
    let three = with_replication(&settled, 3).expect("allowed");
    let mut said = outlook(&three);
    said.sort();
    assert_eq!(
        said,
        [
            "shd_0: a new replica on nod_1",
            "shd_0: a new replica on nod_2",
            "shd_0: the replica on nod_1 votes",
            "shd_0: the replica on nod_2 votes",
            "shd_1: a new replica on nod_2",
            "shd_1: a new replica on nod_3",
            "shd_1: the replica on nod_2 votes",
            "shd_1: the replica on nod_3 votes",
        ]
    );
    assert!(with_replication(&settled, 2).is_err());
    let mut one = settle(three);
    one = with_replication(&one, 1).expect("allowed");
    let said = outlook(&one);
    assert_eq!(
        said.iter().filter(|line| line.ends_with("leaves")).count(),
        4,
        "{said:?}"
    );
    assert_eq!(
        said.iter().filter(|line| line.ends_with("are removed")).count(),
        4,
        "{said:?}"
    );
}
