//! What can be reached from here: whether any shard is served, and whether the meta shard is.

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

/// How old an answer may be that is given again.
const CACHE_TTL: Duration = Duration::from_secs(1);
/// How long the loss of the meta shard is believed. It is asked for again every second, so nobody waits for that.
const META_LOSS_TTL: Duration = Duration::from_secs(3);
/// How long a node may take to show that it is there.
const PROBE_TIMEOUT: Duration = Duration::from_secs(1);

/// Answers that are remembered for a moment: health checks and failing credentials ask often.
#[derive(Default)]
pub(super) struct ReachabilityCache {
    any_shard: Mutex<Option<(Instant, bool)>>,
    meta_lost: Mutex<Option<(Instant, bool)>>,
    quorum: Mutex<Option<(Instant, Quorum)>>,
    /// When it was last found to be lost.
    lost_at: parking_lot::Mutex<Option<Instant>>,
}

impl Cluster {
    /// Whether any shard is served by a node that answers here. A node that is cut off from the others answers, too, and
    /// can do nothing for anybody.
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
            let mut statuses = Vec::new();
            for result in futures::future::join_all(probes).await {
                if let HealthProbe::Responded(Some(status)) = result {
                    statuses.push(*status);
                }
            }
            Quorum::of(placement.as_deref(), &statuses)
        })
        .await
    }

    /// Whether nodes answer, and none of them leads the meta shard: it has no leader, or one that cannot be reached from here. In
    /// the second case the others hear of every change, and can tell.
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

    /// What [`Self::has_lost_meta`] found in the last moments, without asking.
    pub(crate) fn had_lost_meta(&self) -> bool {
        self.reach.lost_at.lock().is_some_and(|at| at.elapsed() < META_LOSS_TTL)
    }

    /// While the meta shard is lost, keeps asking whether it still is. Until `shutdown`.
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

    /// Whether there is such a node among those that answer; None if none does.
    async fn find_node(&self, predicate: impl Fn(&wire::NodeStatusReply) -> bool) -> Option<bool> {
        let probes = self.nodes.all().into_iter();
        let probes = probes.map(|(node, channel)| probe(self.channel_to(node).unwrap_or(channel)));
        let mut responses: FuturesUnordered<_> = probes.collect();
        let mut found = None;
        while let Some(result) = responses.next().await {
            match result {
                HealthProbe::Unreachable => {}
                // A node that does not tell is taken at its best.
                HealthProbe::Responded(status) if status.as_deref().is_none_or(&predicate) => return Some(true),
                HealthProbe::Responded(_) => found = Some(false),
            }
        }
        found
    }
}

async fn cached<T: Copy>(cache: &Mutex<Option<(Instant, T)>>, compute: impl Future<Output = T>) -> T {
    // Held while it is asked: whoever comes meanwhile gets the same answer.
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

enum HealthProbe {
    Unreachable,
    Responded(Option<Box<wire::NodeStatusReply>>),
}

async fn probe(channel: NodeChannel) -> HealthProbe {
    let mut client = MetaServiceClient::new(channel);
    let request = timed(wire::NodeStatusRequest {}, PROBE_TIMEOUT);
    match tokio::time::timeout(PROBE_TIMEOUT, client.node_status(request)).await {
        Ok(Ok(status)) => HealthProbe::Responded(Some(Box::new(status.into_inner()))),
        Ok(Err(status)) if status.code() == tonic::Code::Unimplemented => HealthProbe::Responded(None),
        Ok(Err(_)) | Err(_) => HealthProbe::Unreachable,
    }
}
