//! The second half of `waggle erase`, at the leader: collecting every node's confirmation that its files are scrubbed.

use std::sync::Arc;
use std::time::Duration;

use waggle_domain::base::id::TenantId;
use waggle_domain::cluster::meta::{NodeId, NodeState, ShardId};
use waggle_domain::governance::erasure::Step;
use waggle_domain::governance::erasure::retention::Retention;
use waggle_proto::wire::ScrubRequest;
use waggle_proto::wire::erasure_status_reply::PendingNode;

use super::Scrubs;
use crate::engine::Engine;
use crate::error::CallError;
use crate::jobs::retention::command;

const NODE_TIMEOUT: Duration = Duration::from_secs(3);

impl Scrubs {
    /// Asks all nodes, because one that hosts no replica now may have old files. Returns those that have not finished, and
    /// records the confirmation if there are none.
    pub(crate) async fn collect(
        &self,
        engine: &Arc<Engine>,
        shard: ShardId,
        tenant: &TenantId,
        row: &Retention,
    ) -> Result<Vec<PendingNode>, CallError> {
        if row.scrubbed >= row.erasures {
            return Ok(Vec::new());
        }
        let (placement_version, nodes): (u64, Vec<NodeId>) = {
            let placement = engine.placement.load();
            let members = placement.nodes.iter().filter(|node| node.state != NodeState::Gone);
            (placement.version, members.map(|node| node.id).collect())
        };
        let request = ScrubRequest {
            tenant: tenant.to_string(),
            erasures: row.erasures,
            placement_version,
        };
        let mut asked = Vec::new();
        for node in &nodes {
            asked.push(self.ask(engine, *node, request.clone()));
        }
        let replies = nodes.iter().zip(futures::future::join_all(asked).await);
        let mut pending: Vec<PendingNode> = replies
            .filter_map(|(node, reason)| reason.map(|reason| PendingNode { node: node.0, reason }))
            .collect();
        if pending.is_empty()
            && let Some(reason) = crate::engine::qdrant::erasure_pending(engine, shard, tenant, row.erasures).await
        {
            let node = engine.node.0;
            pending.push(PendingNode { node, reason });
        }
        if pending.is_empty() {
            engine
                .execute(shard, command(tenant, Step::ConfirmScrub(row.erasures)))
                .await?;
            tracing::info!(%tenant, "every node has scrubbed the erased data");
        }
        Ok(pending)
    }

    /// Why a node has not finished.
    async fn ask(&self, engine: &Engine, node: NodeId, request: ScrubRequest) -> Option<String> {
        if node == engine.node {
            return self.request(request).waiting_for;
        }
        let mut client = match engine.peers.cluster(node, "") {
            Ok(client) => client,
            Err(error) => return Some(format!("unreachable: {error}")),
        };
        match tokio::time::timeout(NODE_TIMEOUT, client.scrub(request)).await {
            Ok(Ok(reply)) => reply.into_inner().waiting_for,
            Ok(Err(status)) => Some(format!("unreachable: {}", status.message())),
            Err(_) => Some("unreachable: the request timed out".to_owned()),
        }
    }
}
