//! Leadership transfer (Raft's TimeoutNow), preceded by a step that warms the target's caches.
//!
//! Writes and searches need their tenant's recall index, and a follower's copy may be missing or stale. Loading the index of a
//! large tenant takes most of a node's CPU for seconds. The leader therefore has the target load the indexes in use before the
//! transfer, and keeps serving meanwhile.
//!
//! Once the target has been asked to prepare, the transfer starts only if the target has acknowledged the log as it was at that
//! request. A caller whose deadline has already passed skips both the preparation and this check.

use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use futures::stream::{self, StreamExt as _};
use tokio::time::{Instant, timeout_at};
use tonic::Status;
use waggle_domain::base::id::TenantId;
use waggle_domain::cluster::meta::{NodeId, ShardId};
use waggle_proto::wire;
use waggle_proto::wire::meta_service_client::MetaServiceClient;
use waggle_shard::{ShardHandle, Unavailable};

use super::leading::is_responsive;
use crate::engine::Engine;
use crate::error::CallError;

/// The longest that the leader waits for the target to prepare, except at shutdown, which has its own timeout. After that, the
/// target finishes loading its indexes as the leader. It is short enough to fit into the deadline of an operator's call.
pub(crate) const PREPARE_TIMEOUT: Duration = Duration::from_secs(2);
/// Maximum number of indexes that the target preloads. The most recently used ones are chosen.
const INDEXES_MAX: usize = 16;
/// A preloaded index may lag by this many changes.
const INDEX_LAG_MAX: usize = 8;
/// Maximum number of catch-up passes over an index. The index of a busy tenant never catches up completely.
const CATCH_UP_ROUNDS_MAX: usize = 5;
/// An index that was unused for this long is not preloaded: it is not worth evicting other indexes for.
const USED_WITHIN: Duration = Duration::from_secs(60);
/// How often the target polls its applied index, and the leader polls the target's match index.
const APPLIED_POLL: Duration = Duration::from_millis(2);
/// How often the leader checks that the target is still responsive.
const LIVENESS_POLL: Duration = Duration::from_millis(100);
/// The retry delay that a lagging target returns.
const LAGGING_RETRY_AFTER: Duration = Duration::from_secs(1);

/// Transfers leadership to the voter `target` once it has prepared, or at `ready_by`. Returns how long the shard was leaderless.
///
/// Fails without starting the transfer if, during the preparation, the target stops responding, is shutting down, or does not catch
/// up with the current end of the log. The shard would otherwise be leaderless until the target catches up, or until an election.
pub(crate) async fn transfer_leadership(
    engine: &Engine,
    handle: &ShardHandle,
    target: u64,
    ready_by: Instant,
    transfer_timeout: Duration,
) -> Result<Duration, Unavailable> {
    let last = handle.status().last_index.unwrap_or(0);
    let tenants = engine.indexes.last_used(handle.shard(), USED_WITHIN, INDEXES_MAX);
    if Instant::now() < ready_by
        && let Some(member) = handle.status().members.get(&target)
        && let Ok(channel) = engine.peers.channel(NodeId(member.node), &member.address)
    {
        let request = wire::ReadIndexesRequest {
            shard: handle.shard().0,
            tenants: tenants.iter().map(|tenant| tenant.as_str().to_owned()).collect(),
            applied_index_min: last,
        };
        let mut client = MetaServiceClient::new(channel);
        let response = tokio::select! {
            response = timeout_at(ready_by, client.read_indexes(request)) => response,
            () = wait_until_unresponsive(handle, target) => Ok(Err(Status::unavailable("it has stopped responding"))),
        };
        match response {
            Ok(Ok(_)) => {}
            Ok(Err(status)) => {
                tracing::warn!(shard = %handle.shard(), target_replica = target, %status, "leadership transfer aborted: the target failed to prepare");
                return Err(Unavailable::NoQuorum);
            }
            Err(_) => {
                tracing::info!(shard = %handle.shard(), "the leadership transfer target is still loading its indexes")
            }
        }
        // The target may have applied entries that it has not yet synced and acknowledged.
        while handle.followers().get(&target).and_then(|follower| follower.matched) < Some(last) {
            if Instant::now() >= ready_by {
                tracing::info!(shard = %handle.shard(), target_replica = target, last, "leadership transfer aborted: the target did not catch up in time");
                return Err(Unavailable::NoQuorum);
            }
            tokio::time::sleep(APPLIED_POLL).await;
        }
    }
    handle.transfer_leader(target, transfer_timeout).await
}

/// Returns once the follower has stopped acknowledging appends and heartbeats.
async fn wait_until_unresponsive(handle: &ShardHandle, follower: u64) {
    while handle.followers().get(&follower).is_some_and(is_responsive) {
        tokio::time::sleep(LIVENESS_POLL).await;
    }
}

/// Loads a tenant's indexes until they have almost caught up. Each pass reads the changes that arrived during the previous one, so
/// the passes get shorter. This leaves little for the new leader's first write to load, which matters because all other writes wait
/// for it.
async fn preload_indexes(engine: &Arc<Engine>, shard: ShardId, tenant: &TenantId) -> Result<(), CallError> {
    let covers = crate::jobs::in_use(engine, shard, tenant.clone()).await?;
    for cover in std::iter::repeat_n(&covers, CATCH_UP_ROUNDS_MAX).flatten() {
        if crate::jobs::is_worth_loading(engine, cover) {
            engine.warm_up_to(cover, INDEX_LAG_MAX).await?;
        }
    }
    Ok(())
}

/// Runs on the transfer target: waits until it has applied `applied_index_min`, then loads or updates the indexes of `tenants`.
///
/// A node that is shutting down refuses. It has already looked for the shards that it leads, so it would exit as the leader of this
/// one.
pub(crate) async fn prepare_transfer(
    engine: &Arc<Engine>,
    shard: ShardId,
    tenants: Vec<TenantId>,
    applied_index_min: u64,
) -> Result<(), CallError> {
    let check_not_leaving = || match engine.leaving.load(Ordering::Relaxed) {
        true => Err(Unavailable::ShuttingDown),
        false => Ok(()),
    };
    check_not_leaving()?;
    let handle = engine.shard(shard)?;
    let deadline = Instant::now() + PREPARE_TIMEOUT;
    while handle.status().applied_index < Some(applied_index_min) {
        if Instant::now() >= deadline {
            return Err(CallError::unavailable(
                "this replica is still lagging",
                LAGGING_RETRY_AFTER,
            ));
        }
        tokio::time::sleep(APPLIED_POLL).await;
    }
    // Load the most recently used index last, so that it is the last to be evicted.
    let tenants: Vec<TenantId> = tenants.into_iter().take(INDEXES_MAX).collect();
    stream::iter(tenants.into_iter().rev())
        .for_each(|tenant| async move {
            if let Err(error) = preload_indexes(engine, shard, &tenant).await {
                tracing::debug!(%shard, %tenant, ?error, "an index was not preloaded");
            }
        })
        .await;
    check_not_leaving()?;
    Ok(())
}
