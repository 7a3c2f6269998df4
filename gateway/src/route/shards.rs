//! Calls about one shard instead of one tenant.

use std::future::Future;
use std::time::Duration;

use tokio::time::Instant;
use tonic::{Response, Status};
use waggle_domain::cluster::meta::NodeId;
use waggle_proto::wire;
use waggle_proto::wire::health_service_client::HealthServiceClient;

use super::{ATTEMPTS_MAX, Cluster, META_DEADLINE, NodeChannel, RetryDecision, STATUS_TIME_MAX, backoff, timed};
use crate::fault::Fault;

/// Least time for one node to answer: a handover takes up to two seconds.
const ATTEMPT_MIN: Duration = Duration::from_secs(3);

/// What one replica found in a verification.
pub(crate) struct Digest {
    pub(crate) node: NodeId,
    pub(crate) log_index: u64,
    pub(crate) found: wire::GetVerificationReply,
}

impl Cluster {
    /// Calls the node that leads a shard.
    pub(crate) async fn at_leader<R, F>(
        &self,
        shard: u32,
        send: impl Fn(NodeChannel, Duration) -> F,
    ) -> Result<R, Fault>
    where
        F: Future<Output = Result<Response<R>, Status>>,
    {
        let deadline = Instant::now() + 2 * META_DEADLINE;
        let placement = self.placement(deadline).await?;
        for attempt in 0..ATTEMPTS_MAX {
            let left = deadline.saturating_duration_since(Instant::now());
            if left.is_zero() {
                break;
            }
            let Some((node, channel)) = self.replica(&placement, shard, attempt) else {
                return Err(Fault::new(
                    "not_found",
                    format!("there is no shard {shard}; see `waggle shard list`"),
                ));
            };
            let through = self.relays.relay_for(node);
            // Half of the time for each, so that somebody else is asked when one is silent.
            let patience = (left / 2).max(ATTEMPT_MIN).min(left);
            let answer = tokio::time::timeout(patience, send(channel, patience)).await;
            let status = match answer {
                Ok(Ok(response)) => return Ok(response.into_inner()),
                Ok(Err(status)) => status,
                Err(_) => {
                    self.relays.suspect(node);
                    self.forget_leader(shard, node);
                    continue;
                }
            };
            match self.record_and_classify((node, through), &status) {
                RetryDecision::Fail(fault)
                | RetryDecision::FailNotExecuted(fault)
                | RetryDecision::FailPartlyDone(fault) => return Err(fault),
                RetryDecision::Retry { pause, leader, .. } => {
                    self.forget_leader(shard, node);
                    if let Some(leader) = leader {
                        self.remember_leader(shard, leader);
                    }
                    tokio::time::sleep(pause.max(backoff(attempt))).await;
                }
            }
        }
        Err(Fault::unavailable(
            "the shard has no reachable leader; see `waggle shard list`",
            Duration::from_secs(1),
        ))
    }

    /// Verifies a shard: every replica hashes its rows at one log entry.
    pub(crate) async fn verify(&self, shard: u32, patience: Duration) -> Result<Vec<Digest>, Fault> {
        let begun = self.at_leader(shard, |channel, left| async move {
            let request = timed(wire::BeginVerificationRequest { shard }, left);
            HealthServiceClient::new(channel).begin_verification(request).await
        });
        let log_index = begun.await?.log_index;
        let placement = self.placement(Instant::now() + META_DEADLINE).await?;
        let replicas = placement.shards.iter().find(|known| known.shard == shard);
        let asked = replicas
            .into_iter()
            .flat_map(|known| &known.replicas)
            .map(|replica| async move {
                let node = NodeId(replica.node);
                let found = match self.nodes.get(node) {
                    Some(channel) => tokio::time::timeout(patience, digest(channel, shard, log_index)).await,
                    None => Ok(Err(Status::unavailable("no route to it is known"))),
                };
                let problem = |problem: &str| wire::GetVerificationReply {
                    problem: problem.to_owned(),
                    ..Default::default()
                };
                let (log_index, found) = match found {
                    Ok(Ok(found)) => (log_index, found),
                    Ok(Err(status)) => (0, problem(status.message())),
                    Err(_) => (
                        0,
                        problem("it did not finish in time; `waggle status` reports any damage that it finds"),
                    ),
                };
                Digest { node, log_index, found }
            });
        Ok(futures::future::join_all(asked).await)
    }

    /// The size and the calls of every replica that answers, or those of one tenant in them.
    pub(crate) async fn load(&self, tenant: &str) -> Vec<wire::ReplicaLoad> {
        let replies = self.loads(tenant, 0).await;
        replies.into_iter().flat_map(|reply| reply.replicas).collect()
    }

    /// The replies of the nodes that answer.
    pub(crate) async fn loads(&self, tenant: &str, busiest: u32) -> Vec<wire::GetLoadReply> {
        let asked = self.nodes.all().into_iter().map(|(_, channel)| async move {
            let mut client = HealthServiceClient::new(channel);
            let request = wire::GetLoadRequest {
                tenant: tenant.to_owned(),
                busiest,
            };
            let reply = tokio::time::timeout(STATUS_TIME_MAX, client.get_load(request)).await;
            Some(reply.ok()?.ok()?.into_inner())
        });
        futures::future::join_all(asked).await.into_iter().flatten().collect()
    }
}

/// Waits for one replica.
async fn digest(channel: NodeChannel, shard: u32, log_index: u64) -> Result<wire::GetVerificationReply, Status> {
    let mut client = HealthServiceClient::new(channel);
    loop {
        let asked = client.get_verification(wire::GetVerificationRequest { shard, log_index });
        let answered = tokio::time::timeout(2 * META_DEADLINE, asked).await;
        let response = answered.map_err(|_| Status::unavailable("it did not respond in time"))?;
        let reply = response?.into_inner();
        if !reply.digest.is_empty() || !reply.problem.is_empty() {
            return Ok(reply);
        }
    }
}
