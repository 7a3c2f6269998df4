//! Changes of the placement by moves, and those that no proposer may make.

use super::*;
use crate::base::format::FormatRange;
use crate::cluster::meta::{ClusterId, NodeId, NodeInfo, NodeState, Slot};
use crate::cluster::placement;

fn cluster() -> Placement {
    let node = NodeInfo {
        id: NodeId(1),
        address: String::new(),
        zone: String::new(),
        weight: NodeInfo::WEIGHT,
        state: NodeState::Active,
        joined_at: Millis(0),
        incarnation: [0; 16],
        formats: FormatRange::SUPPORTED,
    };
    Placement::initial(ClusterId([7; 16]), node, 2, 1)
}

const EVIDENCE: Evidence = Evidence {
    frozen: true,
    fenced: true,
    at_source: ([3; 32], 5),
    at_target: ([3; 32], 5),
    sealed: true,
};

fn tenant(text: &str) -> TenantId {
    text.parse().expect("a tenant")
}

/// The unit of slot 0, which shard 1 owns.
fn slot() -> Unit {
    Unit::Slot(Slot(0))
}

fn started(now: &Placement, unit: Unit, to: u32) -> (Placement, MoveId) {
    let (next, id) = start(now, unit, ShardId(to), Millis(1)).expect("it begins");
    placement::check(now, &next).expect("allowed");
    (next, id)
}

fn through(now: &Placement, unit: Unit, to: u32) -> Placement {
    let (moving, id) = started(now, unit, to);
    let committed = commit(&moving, id, &EVIDENCE, Millis(2)).expect("committed");
    placement::check(&moving, &committed).expect("allowed");
    let done = finish(&committed, id, Millis(3)).expect("done");
    placement::check(&committed, &done).expect("allowed");
    done
}

#[test]
fn a_slot_changes_its_owner_with_the_commit_and_not_before() {
    let now = cluster();
    let (moving, id) = started(&now, slot(), 2);
    assert_eq!(moving.owner_of(&slot()), Some(ShardId(1)));
    let committed = commit(&moving, id, &EVIDENCE, Millis(2)).expect("committed");
    assert_eq!(committed.owner_of(&slot()), Some(ShardId(2)));
    assert!(abort(&committed, id, "too late", Millis(3)).is_err(), "only forward");
    let given_up = abort(&moving, id, "why not", Millis(2)).expect("given up");
    assert_eq!(given_up.owner_of(&slot()), Some(ShardId(1)));
    assert!(
        commit(&given_up, id, &EVIDENCE, Millis(3)).is_err(),
        "never after an abort"
    );
}

#[test]
fn without_evidence_from_both_shards_nothing_is_committed() {
    let (moving, id) = started(&cluster(), slot(), 2);
    let lacks = |change: &dyn Fn(&mut Evidence)| {
        let mut evidence = EVIDENCE;
        change(&mut evidence);
        commit(&moving, id, &evidence, Millis(2)).is_err()
    };
    assert!(lacks(&|e| e.frozen = false) && lacks(&|e| e.fenced = false) && lacks(&|e| e.sealed = false));
    assert!(lacks(&|e| e.at_target.1 = 4) && lacks(&|e| e.at_target.0 = [4; 32]));
}

#[test]
fn a_tenant_lives_apart_until_it_is_moved_back() {
    let now = cluster();
    let acme = tenant("acme");
    let home = now.shard_of(&acme).expect("a shard");
    let other = if home == ShardId(1) { 2 } else { 1 };
    let apart = through(&now, Unit::Tenant(acme.clone()), other);
    assert_eq!(apart.shard_of(&acme), Some(ShardId(other)));
    assert_eq!(apart.slots, now.slots, "its slot stays where it is");
    let refused = start(&apart, Unit::Slot(Slot::of(&acme)), ShardId(other), Millis(4)).expect_err("a pin");
    assert!(refused.0.contains("is pinned"), "{}", refused.0);
    let back = through(&apart, Unit::Tenant(acme.clone()), home.0);
    assert_eq!((back.shard_of(&acme), back.pins.len()), (Some(home), 0));
}

#[test]
fn one_move_for_a_slot_and_a_few_in_all() {
    let now = cluster();
    let (moving, _) = started(&now, slot(), 2);
    let refused = |unit, to| start(&moving, unit, ShardId(to), Millis(1)).expect_err("refused").0;
    assert!(refused(slot(), 2).contains("same slot"));
    assert!(refused(Unit::Slot(Slot(2)), 1).contains("already"));
    assert!(refused(Unit::Slot(Slot(2)), 0).contains("not a data shard"));
    assert!(refused(Unit::Slot(Slot(2)), 9).contains("not a data shard"));
    let mut full = moving;
    for slot in 1..4 {
        full = started(&full, Unit::Slot(Slot(slot * 2)), 2).0;
    }
    let refused = start(&full, Unit::Slot(Slot(8)), ShardId(2), Millis(1)).expect_err("full");
    assert!(refused.0.contains("moves are in progress"));
}

#[test]
fn moves_that_are_over_are_told_of_for_a_while() {
    let mut now = cluster();
    for round in 0..40 {
        now = through(&now, slot(), if round % 2 == 0 { 2 } else { 1 });
    }
    assert_eq!(now.moves.len(), OVER_MAX + 1);
    assert_eq!(now.moves.last().map(|known| known.id), Some(MoveId(40)));
}

#[test]
fn what_no_proposer_may_do_is_refused() {
    let (moving, id) = started(&cluster(), slot(), 2);
    let refused = |change: &dyn Fn(&mut Placement)| {
        let mut next = moving.clone();
        next.version += 1;
        change(&mut next);
        placement::check(&moving, &next).expect_err("refused").0
    };
    assert_eq!(refused(&|p| p.slots[0] = ShardId(2)), "an owner changed without a move");
    assert_eq!(
        refused(&|p| p.pins.push((tenant("acme"), ShardId(2)))),
        "an owner changed without a move"
    );
    assert_eq!(
        refused(&|p| p.moves[0].state = MoveState::Committed),
        "an owner changed without a move"
    );
    assert_eq!(
        refused(&|p| p.moves[0].state = MoveState::Done),
        "a move became another one, or went back"
    );
    assert_eq!(
        refused(&|p| p.moves[0].target = ShardId(1)),
        "a move became another one, or went back"
    );
    assert_eq!(refused(&|p| p.moves.clear()), "a move that is not over is missing");
    assert_eq!(refused(&|p| p.next_move = 1), "move numbers went back");
    let again = moving.moves[0].clone();
    assert_eq!(
        refused(&|p| p.moves.push(Move {
            id: MoveId(7),
            ..again.clone()
        })),
        "a move number was used before, or was not allocated"
    );
    assert_eq!(
        refused(&|p| {
            p.moves.push(Move {
                id: MoveId(2),
                ..again.clone()
            });
            p.next_move = 3;
        }),
        "two moves of one slot"
    );
    let aborting = abort(&moving, id, "why", Millis(2)).expect("given up");
    let mut back = aborting.clone();
    back.version += 1;
    back.moves[0].state = MoveState::Copying;
    assert!(placement::check(&aborting, &back).is_err());
}

#[test]
fn what_was_measured_stays_with_the_move_and_the_most_of_all_drivers_counts() {
    let (moving, id) = started(&cluster(), slot(), 2);
    let at = |rows, waited_ms| Measured { rows, waited_ms };
    let committed = commit(&moving, id, &EVIDENCE, Millis(2)).expect("committed");
    let committed = with_measured(committed, id, at(5, 40));
    placement::check(&moving, &committed).expect("allowed");
    let done = finish(&committed, id, Millis(3)).expect("done");
    // Another node drove the end, and knows nothing of the beginning.
    let done = with_measured(done, id, at(0, 0));
    placement::check(&committed, &done).expect("allowed");
    assert_eq!(done.moves[0].measured, at(5, 40));
}
