//! Cluster discovery: determines the ID of the cluster that this gateway serves.
//!
//! The configuration lists seed nodes but no cluster ID, and a node that was reinitialised as a cluster of its own still
//! responds at its old address. The gateway therefore asks every known node, and adopts the cluster that most responses name.
//! The choice is provisional until a majority of the known nodes confirms it. This count is local to the gateway, and unrelated
//! to Raft elections.

use std::sync::atomic::Ordering;

use tokio::time::Instant;
use waggle_domain::cluster::meta::ClusterId;
use waggle_proto::seeds::{may_be_stray, most_told, votes};
use waggle_proto::wire;
use waggle_proto::wire::meta_service_client::MetaServiceClient;

use super::{Cluster, REPLICA_TIMEOUT, timed};

impl Cluster {
    /// Those of `gateway.nodes` that have not left.
    pub(crate) fn listed_nodes(&self) -> Vec<u64> {
        self.nodes.seeds()
    }

    /// Runs discovery unless a placement is cached. If no node responds, the cache stays empty.
    pub(super) async fn find_cluster(&self, deadline: Instant) {
        if self.placement.load().is_some() {
            return;
        }
        // The lock is held during discovery, so that concurrent calls at startup share one successful round.
        let _guard = self.discovery_lock.lock().await;
        if self.placement.load().is_none() {
            self.discover_cluster(deadline).await;
        }
    }

    /// Runs discovery again unless a majority has confirmed the choice. After a power failure, a stray node may be the first to
    /// restart.
    pub(super) async fn confirm_cluster(&self, deadline: Instant) {
        if !self.is_confirmed.load(Ordering::Relaxed) {
            let _guard = self.discovery_lock.lock().await;
            self.discover_cluster(deadline).await;
        }
    }

    /// Whether the chosen cluster is unconfirmed and may be a stray node's own, instead of the one that the seeds belong to.
    pub(crate) fn may_be_stray(&self) -> bool {
        let placement = self
            .known_placement()
            .filter(|_| !self.is_confirmed.load(Ordering::Relaxed));
        placement.is_some_and(|placement| may_be_stray(&placement, &self.listed_nodes()))
    }

    /// Sends all nodes the new address of each node whose address differs from the placement. If a majority changes address at
    /// once, the nodes cannot reach each other to commit the change.
    pub(super) async fn relay_addresses(&self) {
        let Some(placement) = self.known_placement().filter(|placement| placement.nodes.len() > 1) else {
            return;
        };
        let statuses = self.statuses(REPLICA_TIMEOUT).await;
        let moved = statuses.into_iter().filter_map(|(node, status)| {
            let known = placement.nodes.iter().find(|known| known.id == node.0)?;
            let address = status?.address;
            (!address.is_empty() && address != known.address).then(|| wire::note_addresses_request::Moved {
                node: node.0,
                from: known.address.clone(),
                to: address,
            })
        });
        let request = wire::NoteAddressesRequest { moved: moved.collect() };
        let nodes = self.nodes.all().into_iter().filter(|_| !request.moved.is_empty());
        let requests = nodes.map(|(_, channel)| {
            let request = request.clone();
            async move {
                let mut client = MetaServiceClient::new(channel);
                tokio::time::timeout(REPLICA_TIMEOUT, client.note_addresses(request)).await
            }
        });
        futures::future::join_all(requests).await;
    }

    /// Asks every known node for its placement, and adopts the newest placement of the cluster that most responses name.
    async fn discover_cluster(&self, deadline: Instant) {
        let timeout = REPLICA_TIMEOUT.min(deadline.saturating_duration_since(Instant::now()));
        // These channels send no cluster ID, so that the nodes of other clusters respond too.
        let nodes = self.nodes.all_unintroduced();
        let requests = nodes.iter().cloned().map(|channel| async move {
            let mut client = MetaServiceClient::new(channel);
            let response = client.get_placement(timed(wire::GetPlacementRequest {}, timeout));
            let response = tokio::time::timeout(timeout, response).await;
            Some(response.ok()?.ok()?.into_inner())
        });
        let placements: Vec<wire::Placement> = futures::future::join_all(requests)
            .await
            .into_iter()
            .flatten()
            .collect();
        let Some(chosen) = most_told(&placements) else {
            return;
        };
        if placements
            .iter()
            .any(|placement| placement.cluster_id != chosen.cluster_id)
        {
            tracing::error!(
                "the nodes in gateway.nodes belong to different clusters; this gateway serves the majority's"
            );
        }
        let has_majority = 2 * votes(&placements, chosen) > nodes.len();
        let (ours, cluster) = (self.nodes.introduction.cluster(), cluster_of(chosen));
        let is_ours_absent = !placements.iter().any(|placement| cluster_of(placement) == ours);
        // The current cluster may just be down. If none of its nodes responded, only a majority can replace it.
        if ours.is_some() && ours != cluster && !has_majority && is_ours_absent {
            return;
        }
        self.is_confirmed.store(has_majority, Ordering::Relaxed);
        if let Some(cluster) = cluster
            && ours != Some(cluster)
        {
            self.nodes.introduction.set(cluster);
            self.leaders.write().clear();
            self.placement.store(None);
        }
        self.update_placement(chosen.clone());
    }
}

/// The placement's cluster ID, or `None` if it has no valid one.
pub(super) fn cluster_of(placement: &wire::Placement) -> Option<ClusterId> {
    placement.cluster_id.as_slice().try_into().ok().map(ClusterId)
}
