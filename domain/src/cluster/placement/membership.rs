//! The voters of a shard and its placement: what the placement learns from them, and what the shard's leader does next to
//! make them what the placement says.

use super::may_hold;
use crate::cluster::meta::{Placement, Replica, ReplicaState, ShardId};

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
    let Some(place) = next.shards.iter_mut().find(|known| known.shard == *shard) else {
        return false;
    };
    let before = place.replicas.clone();
    for replica in &mut place.replicas {
        let votes = voters.contains(&replica.id);
        replica.state = match replica.state {
            ReplicaState::Joining if votes => ReplicaState::Voting,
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
mod tests;
