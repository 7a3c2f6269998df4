//! Handing a shard over to a node that is ready for it.
//!
//! Writes and searches need the recall index of their tenant, and a new leader may have none, or one of long ago. To read it
//! takes a large tenant's node seconds in which its processors have little time for anything else. So the heir reads the indexes
//! that are in use here before it gets the office, while this node still serves.

use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use futures::stream::{self, StreamExt as _};
use tokio::time::{Instant, timeout_at};
use tonic::{Code, Status};
use waggle_domain::base::id::TenantId;
use waggle_domain::cluster::meta::{NodeId, ShardId};
use waggle_proto::wire;
use waggle_proto::wire::meta_service_client::MetaServiceClient;
use waggle_shard::{ShardHandle, Unavailable};

use super::leading::is_responsive;
use crate::engine::Engine;
use crate::error::CallError;

/// Longest time in which an heir may get ready. It goes on getting ready after that, with the office. Short enough that the
/// transfer still fits into what a node that ends has for handing over, and an operator's call.
pub(crate) const PREPARE_TIMEOUT: Duration = Duration::from_secs(2);
/// Indexes that an heir is asked to read, those that were used last.
const INDEXES_MAX: usize = 16;
/// Changes that the index of an heir may lack.
const INDEX_LAG_MAX: usize = 8;
/// How often it is brought up to date at most: with a busy tenant it is never level.
const CATCH_UP_ROUNDS_MAX: usize = 5;
/// An index that nobody used for so long is not worth the room that it takes from others.
const USED_WITHIN: Duration = Duration::from_secs(60);
/// How often an heir looks whether it has applied what the leader has.
const APPLIED_POLL: Duration = Duration::from_millis(2);
/// How often the leader looks whether its heir is still there.
const LIVENESS_POLL: Duration = Duration::from_millis(100);
/// When one that lacks entries may be asked again.
const LAGGING_RETRY_AFTER: Duration = Duration::from_secs(1);

/// Hands the office to another voter once it is ready, or at `ready_by`. Gives how long nobody led. Does nothing if the heir
/// does not answer any more, is about to end, or still lacks what is in the log now: nobody would lead until it has that, or until
/// an election.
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
            // An earlier version, which takes the office as it is.
            Ok(Err(status)) if status.code() == Code::Unimplemented => {}
            Ok(Err(status)) => {
                tracing::warn!(shard = %handle.shard(), heir = target, %status, "leadership transfer failed: the target did not take over; choosing another");
                return Err(Unavailable::NoQuorum);
            }
            Err(_) => {
                tracing::info!(shard = %handle.shard(), "the leadership transfer target is still loading its indexes")
            }
        }
        // What it has applied may still be on its way to its disk.
        while handle.followers().get(&target).and_then(|follower| follower.matched) < Some(last) {
            if Instant::now() >= ready_by {
                tracing::info!(shard = %handle.shard(), heir = target, last, "leadership transfer aborted: the target did not catch up in time");
                return Err(Unavailable::NoQuorum);
            }
            tokio::time::sleep(APPLIED_POLL).await;
        }
    }
    handle.transfer_leader(target, transfer_timeout).await
}

/// Ends when a follower has acknowledged nothing for a while.
async fn wait_until_unresponsive(handle: &ShardHandle, follower: u64) {
    while handle.followers().get(&follower).is_some_and(is_responsive) {
        tokio::time::sleep(LIVENESS_POLL).await;
    }
}

/// Reads an index until it lacks next to nothing. Each round brings what came during the one before, which is less: the first write of
/// the new leader finds little to read, and all others wait for that.
async fn preload_indexes(engine: &Arc<Engine>, shard: ShardId, tenant: &TenantId) -> Result<(), CallError> {
    let covers = crate::jobs::in_use(engine, shard, tenant.clone()).await?;
    for cover in std::iter::repeat_n(&covers, CATCH_UP_ROUNDS_MAX).flatten() {
        if crate::jobs::is_worth_loading(engine, cover) {
            engine.warm_up_to(cover, INDEX_LAG_MAX).await?;
        }
    }
    Ok(())
}

/// What the heir does: it applies what the leader has now, and reads the indexes of these tenants, or what they lack. Refused by a node
/// that is about to end: it has looked through what it leads, and would take this shard along.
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
    // The last used one last, so that it is the last to make room for others.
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
