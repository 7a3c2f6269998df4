//! Local health checks that decide whether this node is eligible to lead shards and to host more replicas.
//!
//! The results steer leadership transfers and replica placement. A fault keeps the node ineligible for a while after it was last
//! observed (hysteresis), so that leadership and replicas do not flap.

use std::sync::atomic::Ordering;
use std::time::Duration;

use tokio::time::Instant;
use waggle_domain::cluster::meta::NodeId;
use waggle_domain::cluster::placement::Health;

use crate::engine::Engine;

/// A log write normally takes milliseconds. If one takes longer than this, the disk is considered stalled, and another node should
/// lead.
pub(crate) const LOG_WRITE_MAX: Duration = Duration::from_secs(3);
/// How long a node remains unfit to lead after a fault was last observed.
const UNFIT_FOR: Duration = Duration::from_secs(60);
/// How long a node that lacked the disk space for a replica is assigned no new ones.
const TOO_SMALL_FOR: Duration = Duration::from_secs(600);

/// Whether the log write in progress has taken longer than [`LOG_WRITE_MAX`].
pub(crate) fn is_disk_stalled(engine: &Engine) -> bool {
    engine.storage.log_writing_for() > LOG_WRITE_MAX
}

/// Whether this node should shed leadership: its data is corrupt, its clock is ahead, or its disk is full or stalled, or a call
/// within [`UNFIT_FOR`] observed one of these. Without that delay, leadership would flap while free space hovers around the
/// reserve.
pub(crate) fn is_unfit(engine: &Engine) -> bool {
    let mut since = engine.unfit_at.lock();
    // A node with an intact replica is the better leader.
    let is_damaged = engine.database.unreadable().is_some() || !engine.database.damage().all().is_empty();
    let is_clock_ahead = engine.clock_ahead_ms.load(Ordering::Relaxed) != 0;
    if is_damaged || is_clock_ahead || is_disk_stalled(engine) || engine.database.is_below_reserve().unwrap_or(true) {
        *since = Some(Instant::now());
    }
    since.is_some_and(|at| at.elapsed() < UNFIT_FOR)
}

/// Whether this node recently refused a snapshot for lack of disk space. The delay before the shard is sent again gives an operator
/// time to free some.
pub(crate) fn is_too_small(engine: &Engine) -> bool {
    engine
        .too_small_at
        .lock()
        .is_some_and(|at| at.elapsed() < TOO_SMALL_FOR)
}

/// The health of `node`, which may be this one, as the leader of the meta shard sees it when it places a replica.
pub(crate) fn health(engine: &Engine, node: NodeId) -> Health {
    let health = engine.disks.read().health(node);
    match health {
        Health::Able if engine.repair.monitor.read().is_damaged(node) => Health::Small,
        Health::Able if node == engine.node && is_too_small(engine) => Health::Small,
        Health::Able if node == engine.node && engine.database.is_below_reserve().unwrap_or(true) => Health::Full,
        health => health,
    }
}

/// The status that this node reports to a leader that considers it as a transfer target.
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
