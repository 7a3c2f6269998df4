//! Whether a damaged node discards its database.

use waggle_domain::cluster::meta::{NodeId, Placement, ReplicaState};

/// What the placement says of a replica that is on this node's disk.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Standing {
    Member,
    Leaving,
    /// Its removal is committed.
    Removed,
}

impl Standing {
    pub(super) fn of(placement: &Placement, node: NodeId, id: u64) -> Self {
        match placement.replicas_on(node).find(|(_, replica)| replica.id == id) {
            Some((_, replica)) if replica.state == ReplicaState::Leaving => Self::Leaving,
            Some(_) => Self::Member,
            // This placement is older than the replica.
            None if id >= placement.next_replica => Self::Member,
            None => Self::Removed,
        }
    }
}

#[derive(Debug)]
pub(super) struct Situation<'a> {
    pub(super) replicas: &'a [Standing],
    /// A shard on its disk has too few voters on other nodes.
    pub(super) holds_needed: bool,
    /// So has a shard that the placement gives it.
    pub(super) is_placed_as_needed: bool,
    /// The policy and its free space allow a repair in place.
    pub(super) is_willing: bool,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Step {
    Keep,
    /// Stop the removed replicas, and wait for the others.
    Wait,
    Discard,
}

pub(super) fn next_step(situation: &Situation<'_>) -> Step {
    // A member's votes and entries still count.
    if situation.replicas.contains(&Standing::Member) {
        return Step::Keep;
    }
    // The cluster has given up a needed replica, so a repair has begun. It is finished whatever the policy says by now.
    let has_begun = situation.holds_needed;
    let is_asked = situation.is_willing && situation.is_placed_as_needed;
    if !has_begun && !is_asked {
        return Step::Keep;
    }
    if situation.replicas.contains(&Standing::Leaving) {
        return Step::Wait;
    }
    Step::Discard
}

#[test]
fn a_database_is_discarded_only_when_no_replica_counts_and_new_ones_are_needed() {
    use Standing::{Leaving, Member, Removed};
    for (replicas, holds_needed, is_placed_as_needed, is_willing, expected) in [
        (&[Removed, Member][..], true, true, true, Step::Keep),
        (&[Removed, Leaving], true, true, true, Step::Wait),
        (&[Removed, Removed], true, false, false, Step::Discard),
        (&[Removed], false, false, true, Step::Keep),
        (&[Leaving], false, false, true, Step::Keep),
        (&[], false, true, true, Step::Discard),
        (&[], false, true, false, Step::Keep),
    ] {
        let situation = Situation {
            replicas,
            holds_needed,
            is_placed_as_needed,
            is_willing,
        };
        assert_eq!(next_step(&situation), expected, "{situation:?}");
    }
}
