//! Health probes: whether this gateway can reach a working shard, which shards have a quorum, and whether it can reach the meta
//! shard's leader.
//!
//! Each check requests the status of all nodes. Its result is cached for [`CACHE_TTL`], and concurrent callers share one round
//! of probes (single flight), so the load on the nodes does not grow with the number of callers.

use std::time::Duration;

use futures::StreamExt;
use futures::stream::FuturesUnordered;
use tokio::sync::Mutex;
use tokio::time::Instant;
use tokio_util::sync::CancellationToken;
use waggle_domain::cluster::meta::ShardId;
use waggle_proto::wire;
use waggle_proto::wire::meta_service_client::MetaServiceClient;

use super::quorum::Quorum;
use super::{Cluster, NodeChannel, timed};

/// How long the result of a check is reused.
const CACHE_TTL: Duration = Duration::from_secs(1);
/// How long a finding that the meta leader is lost stays valid. A background task renews it every second, so that callers need
/// not wait for a probe.
const META_LOSS_TTL: Duration = Duration::from_secs(3);
/// Timeout for a node to report its status.
const PROBE_TIMEOUT: Duration = Duration::from_secs(1);

/// Recent results. Health checks and failing credential checks ask for them often.
#[derive(Default)]
pub(super) struct ReachabilityCache {
    any_shard: Mutex<Option<(Instant, bool)>>,
    meta_lost: Mutex<Option<(Instant, bool)>>,
    quorum: Mutex<Option<(Instant, Quorum)>>,
    /// When the latest check found the meta leader lost, or `None` if it did not.
    lost_at: parking_lot::Mutex<Option<Instant>>,
}

impl Cluster {
    /// Whether a reachable node reports a shard with a live leader. A response alone is not enough: a node that is partitioned
    /// from its peers responds, but cannot serve calls.
    pub(crate) async fn reaches_a_shard(&self) -> bool {
        cached(&self.reach.any_shard, async {
            let is_led = |status: &wire::NodeStatusReply| status.shards.iter().any(|shard| shard.is_led);
            self.find_node(is_led).await == Some(true)
        })
        .await
    }

    /// Which shards have a quorum, according to the nodes that respond.
    pub(crate) async fn quorum(&self) -> Quorum {
        cached(&self.reach.quorum, async {
            let placement = self.placement(Instant::now() + PROBE_TIMEOUT).await.ok();
            let probes = self.nodes.all().into_iter();
            let probes = probes.map(|(node, channel)| probe(self.channel_to(node).unwrap_or(channel)));
            let statuses = Vec::from_iter(futures::future::join_all(probes).await.into_iter().flatten());
            Quorum::of(placement.as_deref(), &statuses)
        })
        .await
    }

    /// Whether some nodes respond but none of them is the meta shard's leader. Either the shard has no leader, or this gateway
    /// cannot reach it. In the second case the followers still receive every change, and can serve lookups.
    pub(crate) async fn has_lost_meta(&self) -> bool {
        cached(&self.reach.meta_lost, async {
            let is_led = |status: &wire::NodeStatusReply| {
                let mut shards = status.shards.iter();
                shards.any(|shard| shard.shard == ShardId::META.0 && shard.is_leader && shard.is_led)
            };
            let is_lost = self.find_node(is_led).await == Some(false);
            *self.reach.lost_at.lock() = is_lost.then(Instant::now);
            is_lost
        })
        .await
    }

    /// Whether [`Self::has_lost_meta`] found the leader lost within the last [`META_LOSS_TTL`]. It sends no probe.
    pub(crate) fn had_lost_meta(&self) -> bool {
        self.reach.lost_at.lock().is_some_and(|at| at.elapsed() < META_LOSS_TTL)
    }

    /// Repeats the check for as long as the meta leader is lost. Runs until `shutdown`.
    pub(crate) async fn watch_meta_loss(&self, shutdown: &CancellationToken) {
        loop {
            tokio::select! {
                () = shutdown.cancelled() => return,
                () = tokio::time::sleep(CACHE_TTL) => {}
            }
            if self.had_lost_meta() {
                self.has_lost_meta().await;
            }
        }
    }

    /// Whether the status of any responding node satisfies `predicate`, or `None` if no node responds.
    async fn find_node(&self, predicate: impl Fn(&wire::NodeStatusReply) -> bool) -> Option<bool> {
        let probes = self.nodes.all().into_iter();
        let probes = probes.map(|(node, channel)| probe(self.channel_to(node).unwrap_or(channel)));
        let mut responses: FuturesUnordered<_> = probes.collect();
        let mut found = None;
        while let Some(result) = responses.next().await {
            match result {
                None => {}
                Some(status) if predicate(&status) => return Some(true),
                Some(_) => found = Some(false),
            }
        }
        found
    }
}

async fn cached<T: Copy>(cache: &Mutex<Option<(Instant, T)>>, compute: impl Future<Output = T>) -> T {
    // The lock is held during `compute`, so that concurrent callers share its result.
    let mut cache = cache.lock().await;
    if let Some((at, result)) = *cache
        && at.elapsed() < CACHE_TTL
    {
        return result;
    }
    let result = compute.await;
    *cache = Some((Instant::now(), result));
    result
}

/// `None` if the node is unreachable.
async fn probe(channel: NodeChannel) -> Option<wire::NodeStatusReply> {
    let mut client = MetaServiceClient::new(channel);
    let request = timed(wire::NodeStatusRequest {}, PROBE_TIMEOUT);
    let answered = tokio::time::timeout(PROBE_TIMEOUT, client.node_status(request)).await;
    Some(answered.ok()?.ok()?.into_inner())
}
