//! The voters of a shard and its placement: what the placement learns from them, and what the shard's leader does next to
//! make them what the placement says.

use super::{may_hold, wanted_replicas};
use crate::base::order::Order as _;
use crate::cluster::meta::{Placement, Replica, ReplicaState, ShardId, ShardPlacement};

/// What the leader of a shard found its membership to be.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Membership {
    /// Which shard.
    pub shard: ShardId,
    /// Who votes.
    pub voters: Vec<u64>,
    /// Who is in it at all.
    pub members: Vec<u64>,
}

/// The placement with what leaders report. None if it says so already.
pub fn with_memberships(now: &Placement, found: &[Membership]) -> Option<Placement> {
    let mut next = now.clone();
    next.version += 1;
    let mut changed = false;
    for membership in found {
        changed |= take_in(&mut next, membership);
    }
    changed.then_some(next)
}

fn take_in(next: &mut Placement, found: &Membership) -> bool {
    let Membership { shard, voters, members } = found;
    let needed = match next.shard(*shard) {
        Some(place) => still_needed(next, place, voters),
        None => Vec::new(),
    };
    let Some(place) = next.shards.iter_mut().find(|known| known.shard == *shard) else {
        return false;
    };
    let before = place.replicas.clone();
    for replica in &mut place.replicas {
        let votes = voters.contains(&replica.id);
        replica.state = match replica.state {
            ReplicaState::Joining if votes => ReplicaState::Voting,
            ReplicaState::Leaving if needed.contains(&replica.id) => ReplicaState::Voting,
            // A newcomer took its place. Counted as a voter it would let another one go if its node was taken back.
            ReplicaState::Voting if !votes => ReplicaState::Joining,
            state => state,
        };
    }
    place
        .replicas
        .retain(|replica| replica.state != ReplicaState::Leaving || members.contains(&replica.id));
    place.replicas != before
}

/// The leaving voters that the placement must take back.
///
/// The placement chooses who leaves by what leaders have reported, and a report can be late. A replica that it took for a spare
/// newcomer may then be a voter already, in the place of one that it still counts on. The leader keeps that voter
/// ([`kept_voters`]). Left as leaving, it would occupy a node for as long as the other replica stays away, and that may be the only
/// node for a repair.
fn still_needed(placement: &Placement, place: &ShardPlacement, voters: &[u64]) -> Vec<u64> {
    if !has_waiting_replica(place, voters) {
        return Vec::new();
    }
    let mut staying = 0;
    let mut leaving = Vec::new();
    for replica in place.replicas.iter().filter(|replica| voters.contains(&replica.id)) {
        if replica.state == ReplicaState::Leaving {
            leaving.push(replica.id);
        } else {
            staying += 1;
        }
    }
    leaving.truncate(wanted_replicas(placement).saturating_sub(staying));
    leaving
}

/// Whether a replica that the placement counts on is not among `voters`.
fn has_waiting_replica(place: &ShardPlacement, voters: &[u64]) -> bool {
    let is_waiting = |replica: &Replica| replica.state != ReplicaState::Leaving && !voters.contains(&replica.id);
    place.replicas.iter().any(is_waiting)
}

/// The leaving voters that stay beside `staying`, so that the shard keeps as many voters as its replication factor asks for.
///
/// A leaving voter goes without a replacement in one case only: no other replica waits to vote, and its node is to keep replicas. That
/// is a repair in place, whose replacement can start only after the damaged replica has left the same node.
fn kept_voters(placement: &Placement, place: &ShardPlacement, now: &Leading<'_>, staying: &[u64]) -> Vec<u64> {
    let is_replacement_due = has_waiting_replica(place, staying);
    let mut kept = Vec::new();
    for replica in &place.replicas {
        let is_leaving_voter = replica.state == ReplicaState::Leaving && now.voters.contains(&replica.id);
        if is_leaving_voter && (is_replacement_due || !may_hold(placement, replica.node)) {
            kept.push(replica.id);
        }
    }
    // If only some are needed, those that are known to work stay.
    kept.order_by_key(|id| (*id != now.leader, !now.caught_up.contains(id)));
    let fewest = wanted_replicas(placement).min(now.voters.len());
    kept.truncate(fewest.saturating_sub(staying.len()));
    kept
}

/// What the leader of a shard does next to its membership.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Step {
    /// Send the log to this replica, which does not vote.
    AddLearner(Replica),
    /// Make these the voters.
    SetVoters(Vec<u64>),
    /// Hand the office to one of these first: the leader itself is to leave.
    HandOver(Vec<u64>),
    /// Forget these.
    Remove(Vec<u64>),
}

/// A shard as its leader sees it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Leading<'a> {
    /// The leader.
    pub leader: u64,
    /// Who votes.
    pub voters: &'a [u64],
    /// Who is in it at all.
    pub members: &'a [u64],
    /// Who has nearly all of the log.
    pub caught_up: &'a [u64],
    /// The voters were changed by the first of two steps, and nobody is on the way to the second: its leader is gone, or
    /// gave up. Until then the former voters decide, too.
    pub half_changed: bool,
}

/// The next step towards what the placement says; None when the membership is that. A replica that the placement does not
/// know *yet* is left alone: this leader's placement may be old.
pub fn step(placement: &Placement, shard: ShardId, now: &Leading<'_>) -> Option<Step> {
    let wanted = placement.shard(shard)?;
    let state = |id: u64| {
        wanted
            .replicas
            .iter()
            .find(|replica| replica.id == id)
            .map(|replica| replica.state)
    };
    let is_gone = |id: u64| match state(id) {
        Some(state) => state == ReplicaState::Leaving,
        None => id < placement.next_replica,
    };
    let missing = wanted
        .replicas
        .iter()
        .find(|replica| replica.state != ReplicaState::Leaving && !now.members.contains(&replica.id));
    if let Some(replica) = missing {
        return Some(Step::AddLearner(replica.clone()));
    }
    let gives_up = |id: u64| {
        let replica = wanted.replicas.iter().find(|replica| replica.id == id);
        replica.is_some_and(|replica| !may_hold(placement, replica.node))
    };
    let mut voters: Vec<u64> = now.voters.iter().copied().filter(|id| !is_gone(*id)).collect();
    let waiting: Vec<u64> = wanted
        .replicas
        .iter()
        .filter(|replica| replica.state != ReplicaState::Leaving && !now.voters.contains(&replica.id))
        .map(|replica| replica.id)
        .filter(|id| !gives_up(*id))
        .collect();
    let ready: Vec<u64> = waiting
        .iter()
        .copied()
        .filter(|id| now.caught_up.contains(id))
        .collect();
    // Each takes the place of one whose node gives its replicas away, and may be dead: beside it one more voter would mean that all
    // the others are needed.
    let replaced: Vec<u64> = voters
        .iter()
        .copied()
        .filter(|id| *id != now.leader && gives_up(*id))
        .take(ready.len())
        .collect();
    // All at once, or at least so many that the number of voters stays odd: an even number survives nothing more.
    if ready.len() == waiting.len() || (voters.len() + ready.len() - replaced.len()) % 2 == 1 {
        voters.retain(|id| !replaced.contains(id));
        voters.extend(ready);
    }
    voters.extend(kept_voters(placement, wanted, now, &voters));
    voters.sort_unstable();
    let mut before = now.voters.to_vec();
    before.sort_unstable();
    if (voters != before || now.half_changed) && !voters.is_empty() {
        if !voters.contains(&now.leader) {
            // Those who are to vote may all be dead but a newcomer, who can lead only as a voter.
            if voters.iter().any(|id| !now.voters.contains(id)) {
                voters.push(now.leader);
                voters.sort_unstable();
                return Some(Step::SetVoters(voters));
            }
            return Some(Step::HandOver(voters));
        }
        return Some(Step::SetVoters(voters));
    }
    let over: Vec<u64> = now
        .members
        .iter()
        .copied()
        .filter(|id| is_gone(*id) && !now.voters.contains(id))
        .collect();
    (!over.is_empty()).then_some(Step::Remove(over))
}

#[cfg(test)]
mod simulation;
#[cfg(test)]
mod tests;
