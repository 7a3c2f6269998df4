//! Adds data shards to a running cluster and spreads the slots over them with ordinary moves.
//!
//! Nothing records that growth is under way. Each call of [`grow`] takes the next step from the placement alone, so an
//! interrupted change continues when it is asked for again.

use std::collections::{BTreeMap, BTreeSet};

use super::moves::{self, MoveState};
use super::{Health, Refused, best_node, wanted_replicas};
use crate::base::order::Order as _;
use crate::base::time::Millis;
use crate::cluster::meta::{NodeId, Placement, Replica, ReplicaState, ShardId, ShardPlacement, Slot};
use crate::cluster::unit::Unit;

/// Most data shards.
pub(crate) const SHARDS_MAX: u32 = 1_024;
/// Most unfinished moves. A committed move only waits to drop the source's rows, so it does not hold up the next one.
const UNFINISHED_MAX: usize = 1_024;
/// Slots without a tenant that move together. They pass the same fences as any other, because a tenant may be created meanwhile.
const EMPTY_AT_ONCE: usize = 64;

/// The number of data shards.
pub fn data_shards(placement: &Placement) -> u32 {
    u32::try_from(placement.shards.len().saturating_sub(1)).unwrap_or(u32::MAX)
}

/// Adds the missing shards, or else starts the next moves. Returns whether anything changed; the caller raises the version.
/// Many of the slots that have no tenant move at once.
pub fn grow(
    next: &mut Placement,
    shards: u32,
    health: &dyn Fn(NodeId) -> Health,
    is_empty: &dyn Fn(Slot) -> bool,
    at: Millis,
) -> Result<bool, Refused> {
    let before = data_shards(next);
    if !(before..=SHARDS_MAX).contains(&shards) {
        return Err(Refused(format!(
            "must be {before} to {SHARDS_MAX}; for fewer shards, restore a backup into a new cluster"
        )));
    }
    if shards == before {
        return Ok(start_moves(next, is_empty, at));
    }
    for number in before + 1..=shards {
        let mut shard = ShardPlacement {
            shard: ShardId(number),
            replicas: Vec::new(),
        };
        let node = best_node(next, health, &shard, &[]).filter(|node| health(*node) == Health::Able);
        let node = node.ok_or_else(|| Refused("no active node can take a new shard".to_owned()))?;
        shard.replicas.push(Replica {
            id: next.next_replica,
            node,
            state: ReplicaState::Voting,
        });
        next.next_replica += 1;
        next.shards.push(shard);
    }
    Ok(true)
}

/// Whether an empty replica starts its shard instead of waiting for a leader: it is the only voter, and nothing lives there.
pub fn is_founder(placement: &Placement, shard: ShardId, replica: u64) -> bool {
    let is_unused = shard != ShardId::META
        && !placement.slots.contains(&shard)
        && placement.pins.iter().all(|(_, owner)| *owner != shard);
    is_unused
        && placement.shard(shard).is_some_and(|known| {
            let voters = known.replicas.iter().filter(|it| it.state != ReplicaState::Joining);
            voters.map(|it| it.id).eq([replica])
        })
}

/// The slots that have yet to change their owner before all shards have an equal share.
pub fn slots_to_move(placement: &Placement) -> usize {
    planned(placement).len() + undecided(placement)
}

/// Moves that are still copying, or being undone.
fn undecided(placement: &Placement) -> usize {
    undecided_moves(placement).count()
}

fn undecided_moves(placement: &Placement) -> impl Iterator<Item = &moves::Move> {
    let all = placement.moves.iter();
    all.filter(|known| matches!(known.state, MoveState::Copying | MoveState::Aborting))
}

fn start_moves(next: &mut Placement, is_empty: &dyn Fn(Slot) -> bool, at: Millis) -> bool {
    let unfinished = next.moves.iter().filter(|known| !known.state.is_over()).count();
    let mut room = moves::ACTIVE_MAX;
    let mut room_for_empty = EMPTY_AT_ONCE;
    for known in undecided_moves(next) {
        if is_empty(known.unit.slot()) {
            room_for_empty = 0;
        } else {
            room = room.saturating_sub(1);
        }
    }
    // Data must not land in a shard that has fewer copies than it should.
    let is_replicated = |shard: &&ShardPlacement| {
        let voters = shard.replicas.iter().filter(|it| it.state == ReplicaState::Voting);
        voters.count() >= wanted_replicas(next)
    };
    let ready: BTreeSet<ShardId> = next.shards.iter().filter(is_replicated).map(|it| it.shard).collect();
    let mut chosen = planned(next);
    chosen.retain(|(_, _, target)| ready.contains(target));
    // The plan is drawn anew each time. Passing over slots with tenants would leave the new shard without any, and the reverse with all.
    let fitting = chosen.iter().take_while(|(slot, ..)| {
        let left = if is_empty(*slot) {
            &mut room_for_empty
        } else {
            &mut room
        };
        let fits = *left > 0;
        *left = left.saturating_sub(1);
        fits
    });
    chosen.truncate(fitting.count().min(UNFINISHED_MAX.saturating_sub(unfinished)));
    for &(slot, source, target) in &chosen {
        moves::add(next, Unit::Slot(slot), source, target, at);
    }
    !chosen.is_empty()
}

/// Slot, source and target of each move that would even out the shards, counting running moves as done.
fn planned(placement: &Placement) -> Vec<(Slot, ShardId, ShardId)> {
    let mut owners = placement.slots.clone();
    let mut fixed: BTreeSet<Slot> = placement.pins.iter().map(|(tenant, _)| Slot::of(tenant)).collect();
    for known in placement.moves.iter().filter(|known| !known.state.is_over()) {
        fixed.insert(known.unit.slot());
        if let (Unit::Slot(slot), MoveState::Copying) = (&known.unit, known.state)
            && let Some(owner) = owners.get_mut(usize::from(slot.0))
        {
            *owner = known.target;
        }
    }
    // For each shard, how many slots it owns and which of them can move.
    let all = placement.shards.iter().filter(|known| known.shard != ShardId::META);
    let mut shares: BTreeMap<ShardId, (usize, Vec<Slot>)> = all.map(|known| (known.shard, (0, Vec::new()))).collect();
    let mut slots: Vec<(Slot, ShardId)> = (0..Slot::COUNT).map(Slot).zip(owners).collect();
    // The order changes with every move, so a slot that is too large to move is not tried forever.
    slots.order_by_cached_key(|(slot, _)| {
        xxhash_rust::xxh3::xxh3_64_with_seed(&slot.0.to_be_bytes(), placement.next_move)
    });
    for (slot, owner) in slots {
        if let Some((count, movable)) = shares.get_mut(&owner) {
            *count += 1;
            if !fixed.contains(&slot) {
                movable.push(slot);
            }
        }
    }
    std::iter::from_fn(|| {
        let (&target, &(fewest, _)) = shares.iter().min_by_key(|(_, (count, _))| *count)?;
        let (&source, (count, movable)) = shares
            .iter_mut()
            .filter(|(_, (count, movable))| *count > fewest + 1 && !movable.is_empty())
            .max_by_key(|(_, (count, _))| *count)?;
        *count -= 1;
        let slot = movable.pop()?;
        shares.get_mut(&target)?.0 += 1;
        Some((slot, source, target))
    })
    .collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::cluster::placement::check;
    use crate::cluster::placement::moves::Evidence;
    use crate::cluster::placement::tests::{able, cluster, settle};

    fn step(now: &Placement, shards: u32) -> Option<Placement> {
        let mut next = now.clone();
        next.version += 1;
        let changed = grow(&mut next, shards, &able, &|_| false, Millis(1)).expect("growth is allowed");
        check(now, &next).expect("an allowed step");
        changed.then_some(next)
    }

    #[test]
    fn slots_move_to_a_new_shard_once_it_is_replicated_and_until_shares_are_equal() {
        let before = settle(cluster(31, 3, &[(2, "b"), (3, "c")]));
        let added = step(&before, 32).expect("a new shard");
        assert!(is_founder(&added, ShardId(32), before.next_replica));
        assert!(!is_founder(&cluster(2, 1, &[]), ShardId(1), 1), "it owns slots");
        assert_eq!(slots_to_move(&added), 128);
        assert_eq!(step(&added, 32), None, "the new shard has one replica");

        let mut now = settle(added);
        assert!(!is_founder(&now, ShardId(32), before.next_replica));
        let evidence = Evidence {
            frozen: true,
            fenced: true,
            at_source: ([0; 32], 0),
            at_target: ([0; 32], 0),
            sealed: true,
        };
        while let Some(next) = step(&now, 32) {
            assert!(undecided(&next) <= moves::ACTIVE_MAX);
            now = next.clone();
            for known in next.moves.iter().filter(|known| known.state == MoveState::Copying) {
                now = moves::commit(&now, known.id, &evidence, Millis(2)).expect("a commit");
            }
        }
        assert_eq!((slots_to_move(&now), now.next_move), (0, 129));
        for shard in (1..=32).map(ShardId) {
            assert_eq!(now.slots.iter().filter(|owner| **owner == shard).count(), 128);
        }
    }

    #[test]
    fn fewer_shards_and_too_many_are_refused() {
        for shards in [3, SHARDS_MAX + 1] {
            let mut placement = cluster(4, 1, &[]);
            assert!(
                grow(&mut placement, shards, &able, &|_| false, Millis(1)).is_err(),
                "{shards}"
            );
        }
    }

    #[test]
    fn empty_slots_move_together_beside_few_others() {
        let added = settle(step(&cluster(7, 1, &[]), 8).expect("a new shard"));
        let started = |is_empty: fn(Slot) -> bool| {
            let mut next = added.clone();
            next.version += 1;
            for _ in 0..3 {
                grow(&mut next, 8, &able, &is_empty, Millis(1)).expect("growth is allowed");
            }
            check(&added, &next).expect("an allowed step");
            let empty = next.moves.iter().filter(|known| is_empty(known.unit.slot())).count();
            (empty, next.moves.len() - empty)
        };
        assert_eq!(started(|_| true), (EMPTY_AT_ONCE, 0));
        assert_eq!(started(|slot| slot.0 % 2 == 0).1, moves::ACTIVE_MAX);
    }
}
