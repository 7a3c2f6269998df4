//! Triggers the heartbeats of awake leaders.
//!
//! openraft uses one value as both the heartbeat interval and the heartbeat timeout, so it cannot confirm a leader over
//! a link whose round trip exceeds the interval. It is configured with the timeout (`settings.rs`), and this task keeps
//! the interval.

use std::collections::BTreeSet;
use std::time::Duration;

use futures::StreamExt as _;
use futures::stream::FuturesUnordered;
use waggle_domain::cluster::meta::ShardId;

use crate::handle::ShardHandle;

/// Runs until it is dropped.
pub(crate) async fn run(all: impl Fn() -> Vec<ShardHandle>, interval: Duration) {
    let mut ticks = tokio::time::interval(interval);
    ticks.set_missed_tick_behavior(tokio::time::MissedTickBehavior::Delay);
    // A replica with a full queue must neither delay the others nor accumulate triggers.
    let mut pending: BTreeSet<ShardId> = BTreeSet::new();
    let mut triggers = FuturesUnordered::new();
    loop {
        for handle in all() {
            if !handle.is_dormant() && handle.leads() && pending.insert(handle.shard()) {
                triggers.push(trigger(handle));
            }
        }
        loop {
            tokio::select! {
                _ = ticks.tick() => break,
                Some(shard) = triggers.next() => {
                    pending.remove(&shard);
                }
            }
        }
    }
}

async fn trigger(handle: ShardHandle) -> ShardId {
    if !handle.is_closing() {
        // Fails only if the replica has stopped.
        let _ = handle.raft().trigger().heartbeat().await;
    }
    handle.shard()
}
