//! Finds voters that are behind and make no progress, although they may answer.

use std::collections::BTreeMap;

use parking_lot::Mutex;
use waggle_shard::ShardHandle;

/// Observations are two seconds apart. They are counted, so that a pause of this process is not a stall of every follower.
const OBSERVATIONS_MAX: u32 = 15;

/// For each replica that is behind, its position and how often it was seen there.
#[derive(Default)]
pub(crate) struct Stalls(Mutex<BTreeMap<u64, (Option<u64>, u32)>>);

impl Stalls {
    /// Looks at what this node's replicas have applied, and at what their followers have stored.
    pub(crate) fn observe(&self, handles: &[ShardHandle]) {
        let mut behind = Vec::new();
        for handle in handles {
            let status = handle.status();
            let own = status
                .lacks
                .is_some_and(|lacks| lacks > 0)
                .then_some((status.replica, status.applied_index));
            let followers = handle
                .followers()
                .into_iter()
                .map(|(replica, follower)| (replica, follower.matched));
            let all = followers
                .filter(|(_, matched)| status.is_led && *matched < status.last_index)
                .chain(own);
            behind.extend(all.filter(|(replica, _)| status.voters.contains(replica)));
        }
        self.count(behind);
    }

    fn count(&self, behind: Vec<(u64, Option<u64>)>) {
        let mut seen = self.0.lock();
        let counted = behind.into_iter().map(|(replica, position)| {
            let before = seen.get(&replica).filter(|(known, _)| *known == position);
            (
                replica,
                (position, before.map_or(0, |(_, count)| count.saturating_add(1))),
            )
        });
        *seen = counted.collect();
    }

    pub(crate) fn stalled(&self) -> Vec<u64> {
        let seen = self.0.lock();
        seen.iter()
            .filter(|(_, (_, count))| *count >= OBSERVATIONS_MAX)
            .map(|(replica, _)| *replica)
            .collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_replica_is_stalled_only_while_it_stays_behind_at_one_position() {
        let stalls = Stalls::default();
        for round in 0..=u64::from(OBSERVATIONS_MAX) {
            assert!(stalls.stalled().is_empty());
            stalls.count(vec![(1, Some(7)), (2, Some(round)), (3, None)]);
        }
        assert_eq!(stalls.stalled(), [1, 3]);
        stalls.count(vec![(1, Some(8))]);
        assert!(stalls.stalled().is_empty());
    }
}
