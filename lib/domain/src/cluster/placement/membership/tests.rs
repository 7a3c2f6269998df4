//! The voters of a shard, step by step, as its leader changes them.

use super::*;
use crate::cluster::meta::{NodeId, NodeState};
use crate::cluster::placement::tests::{able, cluster, node, settle};
use crate::cluster::placement::{add_replica, next, set_state, with_node_state};

/// Lets a leader work on one shard until it has nothing to do; gives what it did.
fn steps(placement: &Placement, leader: u64, mut voters: Vec<u64>, caught_up: &[u64]) -> Vec<Step> {
    let mut members = voters.clone();
    let mut done = Vec::new();
    while let Some(step) = step(
        placement,
        ShardId(1),
        &Leading {
            leader,
            voters: &voters,
            members: &members,
            caught_up,
            half_changed: false,
        },
    ) {
        done.push(step.clone());
        match step {
            Step::AddLearner(replica) => members.push(replica.id),
            Step::SetVoters(new) => voters = new,
            Step::Remove(over) => members.retain(|id| !over.contains(id)),
            Step::HandOver(_) => break,
        }
        assert!(done.len() < 20, "it does not settle: {done:?}");
    }
    done
}

#[test]
fn a_shard_grows_from_one_voter_to_three_in_one_change() {
    let mut placement = cluster(1, 3, &[(2, "b"), (3, "c")]);
    placement = next(&placement, &able).expect("it grows");
    let ids: Vec<u64> = placement.shards[1].replicas.iter().map(|replica| replica.id).collect();
    let words = |steps: &[Step]| {
        steps
            .iter()
            .map(|step| match step {
                Step::AddLearner(replica) => format!("add {}", replica.node.0),
                Step::SetVoters(voters) => format!("{} voters", voters.len()),
                Step::HandOver(_) => "hand over".to_owned(),
                Step::Remove(over) => format!("remove {}", over.len()),
            })
            .collect::<Vec<_>>()
            .join(", ")
    };
    assert_eq!(words(&steps(&placement, 1, vec![1], &ids)), "add 2, add 3, 3 voters");
    // With one of the two behind there would be two voters: wait.
    assert_eq!(words(&steps(&placement, 1, vec![1], &ids[..2])), "add 2, add 3");
}

#[test]
fn a_leader_that_is_to_leave_hands_over_first_and_unknown_newcomers_are_left_alone() {
    let settled = settle(cluster(1, 3, &[(2, "b"), (3, "c")]));
    let ids: Vec<u64> = settled.shards[1].replicas.iter().map(|replica| replica.id).collect();
    let mut leaving = settled.clone();
    set_state(&mut leaving, ShardId(1), ids[0], ReplicaState::Leaving);
    assert_eq!(
        steps(&leaving, ids[0], ids.clone(), &ids),
        [Step::HandOver(vec![ids[1], ids[2]])]
    );
    assert_eq!(
        steps(&leaving, ids[1], ids.clone(), &ids),
        [Step::SetVoters(vec![ids[1], ids[2]]), Step::Remove(vec![ids[0]])]
    );
    let newcomer = settled.next_replica;
    let with_newcomer = [ids.clone(), vec![newcomer]].concat();
    assert_eq!(
        steps(&settled, ids[0], with_newcomer, &ids),
        [],
        "a later placement may know it"
    );
}

#[test]
fn a_dead_voter_is_replaced_in_one_change() {
    let settled = settle(cluster(1, 3, &[(2, "b"), (3, "c"), (4, "d")]));
    let voters: Vec<u64> = settled.shards[1].replicas.iter().map(|replica| replica.id).collect();
    let (leader, dead, other) = (voters[0], voters[1], voters[2]);
    let lost = settled.shards[1].replicas[1].node;
    let leaving = with_node_state(&settled, lost, NodeState::Decommissioning).expect("a fourth node is there");
    let joins = next(&leaving, &able).expect("a new replica");
    let newcomer = joins.shards[1].replicas[3].clone();
    // With four voters, of whom one is dead, nobody else could fail.
    let mut replaced = vec![leader, other, newcomer.id];
    replaced.sort_unstable();
    assert_eq!(
        steps(&joins, leader, voters.clone(), &[leader, other, newcomer.id]),
        [Step::AddLearner(newcomer.clone()), Step::SetVoters(replaced.clone())]
    );
    let told = Membership {
        shard: ShardId(1),
        voters: replaced.clone(),
        members: vec![leader, dead, other, newcomer.id],
    };
    let told = with_memberships(&joins, &[told]).expect("the voters have changed");
    let voting = told.shards[1].replicas.iter();
    let mut voting: Vec<u64> = voting
        .filter(|replica| replica.state == ReplicaState::Voting)
        .map(|replica| replica.id)
        .collect();
    voting.sort_unstable();
    assert_eq!(voting, replaced);
    // A leader does not vote itself out; it hands over when it is told to leave.
    let mut all = vec![leader, dead, other, newcomer.id];
    all.sort_unstable();
    assert_eq!(
        steps(&joins, dead, voters, &all),
        [Step::AddLearner(newcomer), Step::SetVoters(all)]
    );
}

#[test]
fn a_newcomer_votes_before_a_leader_that_is_to_leave_looks_for_an_heir() {
    let mut settled = settle(cluster(1, 3, &[(2, "b"), (3, "c")]));
    let ids: Vec<u64> = settled.shards[1].replicas.iter().map(|replica| replica.id).collect();
    // The last one of those that are to stay has died, and node 4 came to help.
    for leaving in &ids[..2] {
        set_state(&mut settled, ShardId(1), *leaving, ReplicaState::Leaving);
    }
    settled.nodes.push(node(4, "d"));
    let newcomer = settled.next_replica;
    assert!(add_replica(&mut settled, ShardId(1), NodeId(4)));
    let steps = steps(&settled, ids[0], ids.clone(), &[ids[0], ids[1], newcomer]);
    assert_eq!(
        steps[1..],
        [
            Step::SetVoters(vec![ids[0], ids[2], newcomer]),
            Step::HandOver(vec![ids[2], newcomer])
        ]
    );
}

#[test]
fn a_change_of_voters_that_stands_half_way_is_finished() {
    let placement = settle(cluster(1, 3, &[(2, "b"), (3, "c")]));
    let replicas = &placement.shard(ShardId(1)).expect("a shard").replicas;
    let voters: Vec<u64> = replicas.iter().map(|replica| replica.id).collect();
    let leading = |half_changed| Leading {
        leader: voters[0],
        voters: &voters,
        members: &voters,
        caught_up: &voters,
        half_changed,
    };
    assert_eq!(step(&placement, ShardId(1), &leading(false)), None);
    let mut sorted = voters.clone();
    sorted.sort_unstable();
    assert_eq!(
        step(&placement, ShardId(1), &leading(true)),
        Some(Step::SetVoters(sorted))
    );
}
