//! Which cluster a gateway serves. Nothing that it has says so, and a node that was made anew as a cluster of its own answers
//! under its old address: the others must outvote it.

use std::sync::atomic::Ordering;

use tokio::time::Instant;
use waggle_domain::cluster::meta::ClusterId;
use waggle_proto::seeds::{may_be_stray, most_told, votes};
use waggle_proto::wire;
use waggle_proto::wire::meta_service_client::MetaServiceClient;

use super::{Cluster, REPLICA_TIMEOUT, timed};

impl Cluster {
    /// Makes sure that a placement is known, if any node answers.
    pub(super) async fn find_cluster(&self, deadline: Instant) {
        if self.placement.load().is_some() {
            return;
        }
        // Held while they are asked: all calls at the start wait for one round.
        let _guard = self.discovery_lock.lock().await;
        if self.placement.load().is_none() {
            self.discover_cluster(deadline).await;
        }
    }

    /// Asks again as long as the choice rests on too few answers: after a loss of power the wrong node may be the first to come
    /// back.
    pub(super) async fn confirm_cluster(&self, deadline: Instant) {
        if !self.is_confirmed.load(Ordering::Relaxed) {
            let _guard = self.discovery_lock.lock().await;
            self.discover_cluster(deadline).await;
        }
    }

    /// Whether the cluster that answers may not be the one that the seeds stand for.
    pub(crate) fn may_be_stray(&self) -> bool {
        let placement = self
            .known_placement()
            .filter(|_| !self.is_confirmed.load(Ordering::Relaxed));
        placement.is_some_and(|placement| may_be_stray(&placement, &self.nodes.seeds()))
    }

    /// Tells the nodes where others have moved. If a majority moves at once, they cannot reach each other to record it.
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

    /// Takes the cluster that most of the nodes belong to which answer.
    async fn discover_cluster(&self, deadline: Instant) {
        let timeout = REPLICA_TIMEOUT.min(deadline.saturating_duration_since(Instant::now()));
        // Whoever is of another cluster than we believe must answer, too.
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

/// None: it does not say.
pub(super) fn cluster_of(placement: &wire::Placement) -> Option<ClusterId> {
    placement.cluster_id.as_slice().try_into().ok().map(ClusterId)
}
