//! Which shards have a quorum, as seen from this gateway.

use std::collections::HashSet;

use waggle_domain::cluster::meta::ShardId;
use waggle_proto::wire;

/// Counts only: it is served without authentication.
#[derive(Clone, Copy, Debug, PartialEq, Eq, serde::Serialize)]
pub(crate) struct Quorum {
    meta_shard_available: bool,
    data_shards: usize,
    data_shards_unavailable: usize,
}

impl Quorum {
    /// A shard is available if any responding node reports a leader with a quorum for it.
    pub(super) fn of(placement: Option<&wire::Placement>, statuses: &[wire::NodeStatusReply]) -> Self {
        let replicas = statuses.iter().flat_map(|status| &status.shards);
        let led: HashSet<u32> = replicas
            .filter(|replica| replica.is_led)
            .map(|replica| replica.shard)
            .collect();
        let placed = placement.into_iter().flat_map(|placement| &placement.shards);
        let data: Vec<u32> = placed
            .map(|placed| placed.shard)
            .filter(|shard| *shard != ShardId::META.0)
            .collect();
        Self {
            meta_shard_available: led.contains(&ShardId::META.0),
            data_shards: data.len(),
            data_shards_unavailable: data.iter().filter(|shard| !led.contains(*shard)).count(),
        }
    }
}
