//! Whether this node should lead shards, and whether it can take more of them.

use std::sync::atomic::Ordering;
use std::time::Duration;

use tokio::time::Instant;
use waggle_domain::cluster::meta::NodeId;
use waggle_domain::cluster::placement::Health;

use crate::engine::Engine;

/// A write to the log takes milliseconds. After this the disk stands still, and whoever else can lead should.
pub(crate) const LOG_WRITE_MAX: Duration = Duration::from_secs(3);
/// How long a node whose disk was full or stood still leads nothing after that.
const UNFIT_FOR: Duration = Duration::from_secs(60);
/// How long a node that had no room for a shard is offered none.
const TOO_SMALL_FOR: Duration = Duration::from_secs(600);

/// Whether the disk stands still: no write to the log ends.
pub(crate) fn is_disk_stalled(engine: &Engine) -> bool {
    engine.storage.log_writing_for() > LOG_WRITE_MAX
}

/// Whether another node should lead what this one leads: its data are damaged, its clock is wrong, or writes fail for want of
/// space or do not end, or did so a moment ago. Without that moment shards would go back and forth while free space swings around the reserve.
pub(crate) fn is_unfit(engine: &Engine) -> bool {
    let mut since = engine.unfit_at.lock();
    // Another copy is whole.
    let is_damaged = engine.database.unreadable().is_some() || !engine.database.damage().all().is_empty();
    let is_clock_ahead = engine.clock_ahead_ms.load(Ordering::Relaxed) != 0;
    if is_damaged || is_clock_ahead || is_disk_stalled(engine) || engine.database.is_below_reserve().unwrap_or(true) {
        *since = Some(Instant::now());
    }
    since.is_some_and(|at| at.elapsed() < UNFIT_FOR)
}

/// Whether this node had no room for a shard a while ago. The shard is not sent again until somebody may have made some.
pub(crate) fn is_too_small(engine: &Engine) -> bool {
    engine
        .too_small_at
        .lock()
        .is_some_and(|at| at.elapsed() < TOO_SMALL_FOR)
}

/// What the leader of the meta shard knows of a node, itself included, when it looks for a place for a replica.
pub(crate) fn health(engine: &Engine, node: NodeId) -> Health {
    let health = engine.disks.read().health(node);
    match health {
        Health::Able if engine.repair.monitor.read().is_damaged(node) => Health::Small,
        Health::Able if node == engine.node && is_too_small(engine) => Health::Small,
        Health::Able if node == engine.node && engine.database.is_below_reserve().unwrap_or(true) => Health::Full,
        health => health,
    }
}

/// What other nodes are told before they hand a shard to this one.
pub(crate) fn is_unfit_to_lead(engine: &Engine) -> bool {
    engine.leaving.load(Ordering::Relaxed) || is_unfit(engine) || lacks_quorum(engine)
}

/// In a partial partition, a leader may reach this node although this node reaches too few others to lead.
fn lacks_quorum(engine: &Engine) -> bool {
    let (silent, placement) = (engine.silent_nodes(), engine.placement.load());
    let mut hosted = placement
        .replicas_on(engine.node)
        .filter_map(|(shard, _)| placement.shard(shard));
    hosted.any(|shard| {
        let unreachable = shard.replicas.iter().filter(|replica| silent.contains(&replica.node));
        2 * unreachable.count() > shard.replicas.len()
    })
}
