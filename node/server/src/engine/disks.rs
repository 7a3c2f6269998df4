//! What this node last heard of the other nodes' disks.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use tokio::time::Instant;
use waggle_domain::cluster::meta::{NodeId, Replica, ReplicaState};
use waggle_domain::cluster::placement::Health;

/// After this nobody copies a shard to a node that does not answer. A restart is shorter.
const LOST_AFTER: Duration = Duration::from_secs(120);

/// Other nodes that cannot take much more.
#[derive(Default)]
pub(crate) struct Disks {
    /// Their disks have reached the reserve.
    pub(crate) full: BTreeSet<NodeId>,
    /// They have room for entries, and had none for a whole shard.
    pub(crate) small: BTreeSet<NodeId>,
    /// They do not answer, and since when. Alone that says nothing of room, but whoever is full is needed then.
    pub(crate) silent: BTreeMap<NodeId, Instant>,
}

impl Disks {
    /// Whether a shard can take more: enough of its voters answer and have room. `own` is this node, if its disk has reached its
    /// reserve, too.
    pub(crate) fn have_room_for(&self, replicas: &[Replica], own: Option<NodeId>) -> bool {
        if self.full.is_empty() && own.is_none() {
            return true;
        }
        let without = self.full.iter().chain(self.silent.keys()).copied().chain(own).collect();
        !lacks_majority(replicas, &without)
    }

    /// Whether another node could take a replica.
    pub(crate) fn health(&self, node: NodeId) -> Health {
        match self.silent.get(&node) {
            Some(since) if since.elapsed() > LOST_AFTER => Health::Lost,
            Some(_) => Health::Silent,
            None if self.small.contains(&node) => Health::Small,
            None if self.full.contains(&node) => Health::Full,
            None => Health::Able,
        }
    }
}

/// Whether the voters without these nodes are no majority.
fn lacks_majority(replicas: &[Replica], without: &BTreeSet<NodeId>) -> bool {
    let voters = replicas.iter().filter(|replica| replica.state == ReplicaState::Voting);
    let (all, left) = voters.fold((0, 0), |(all, left), voter| {
        (all + 1, left + usize::from(!without.contains(&voter.node)))
    });
    all > 0 && 2 * left <= all
}
