//! Only with the cargo feature `planted-bugs`: see `waggle_shard::planted`.

use waggle_domain::cluster::meta::{Placement, ReplicaState};
use waggle_domain::cluster::placement::repair::Monitor;

/// In place of adding a replica for a failed one, removes the failed one first.
pub(super) fn remove_before_add(now: &Placement, mut next: Placement, monitor: &Monitor) -> Placement {
    if !waggle_shard::planted::is_on("remove-before-add") {
        return next;
    }
    for (before, after) in now.shards.iter().zip(&mut next.shards) {
        let is_whole = before.replicas.iter().all(|it| it.state == ReplicaState::Voting);
        let failed = before
            .replicas
            .iter()
            .position(|it| !monitor.is_sound(it.node, before.shard));
        if let Some(failed) = failed.filter(|_| is_whole && after.replicas.len() > before.replicas.len()) {
            after.replicas.clone_from(&before.replicas);
            after.replicas[failed].state = ReplicaState::Leaving;
        }
    }
    next
}
