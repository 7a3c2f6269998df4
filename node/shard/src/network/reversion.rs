//! Notices a follower whose log went back, as on a disk that was returned to a snapshot. openraft has only a debug assertion for it.
//!
//! A leader never removes an entry. A follower that rejects one which it has acknowledged to the same leader has therefore lost it.

use std::collections::BTreeMap;

use parking_lot::Mutex;

use crate::types::{LogId, ReplicaId, Vote};

struct Acknowledged {
    vote: Vote,
    last: Option<LogId>,
    is_reverted: bool,
}

/// What each follower has acknowledged to this replica.
#[derive(Default)]
pub(crate) struct Acknowledgements(Mutex<BTreeMap<ReplicaId, Acknowledged>>);

impl Acknowledgements {
    /// Whether the follower must have the entry. Ask before the request is sent, because responses can overtake each other.
    pub(super) fn covers(&self, follower: ReplicaId, vote: Vote, entry: Option<LogId>) -> bool {
        let all = self.0.lock();
        all.get(&follower)
            .is_some_and(|known| known.vote == vote && entry <= known.last)
    }

    pub(super) fn accepted(&self, follower: ReplicaId, vote: Vote, last: Option<LogId>) {
        let (mut all, first) = (self.0.lock(), || Acknowledged {
            vote,
            last,
            is_reverted: false,
        });
        let known = all.entry(follower).or_insert_with(first);
        if known.vote == vote {
            known.last = known.last.max(last);
        } else if known.vote.leader_id.term < vote.leader_id.term {
            *known = first();
        }
    }

    /// Returns whether this is news.
    pub(super) fn rejected(&self, follower: ReplicaId, vote: Vote) -> bool {
        let mut all = self.0.lock();
        let known = all.get_mut(&follower).filter(|known| known.vote == vote);
        known.is_some_and(|known| !std::mem::replace(&mut known.is_reverted, true))
    }

    pub(crate) fn is_reverted(&self, follower: ReplicaId, term: u64) -> bool {
        let all = self.0.lock();
        all.get(&follower)
            .is_some_and(|known| known.is_reverted && known.vote.leader_id.term == term)
    }
}
