//! Calls of the meta shard: keys, tenants, the cluster itself.

use std::time::Duration;

use bytes::Bytes;
use tokio::time::Instant;
use waggle_config::limits::RPC_BYTES_MAX;
use waggle_domain::cluster::meta::ShardId;
use waggle_proto::wire::meta_service_client::MetaServiceClient;
use waggle_proto::{rpc, wire};

use super::choose::gather_responses;
use super::retry_policy::{RetryDecision, backoff};
use super::rpc::decode;
use super::{ATTEMPTS_MAX, Cluster, HINTS_MAX, META_DEADLINE, MetaRpc, REPLICA_TIMEOUT, timed, traced};
use crate::fault::Fault;

/// How long one node may take to answer for the meta shard before another one is asked.
const META_ATTEMPT_MAX: Duration = Duration::from_millis(1_000);

impl Cluster {
    /// Calls the meta shard for something that takes longer than a look-up: the first node that answers may use all of `time`.
    pub(crate) async fn meta_within<R: MetaRpc>(&self, time: Duration, request: R) -> Result<R::Response, Fault> {
        let deadline = Instant::now() + time;
        let request = rpc::encode(&request);
        decode(&self.at_meta(deadline, time, R::METHOD.path, request).await?)
    }

    /// Calls the meta shard, through whichever node answers.
    pub(crate) async fn meta<R: MetaRpc>(&self, request: R) -> Result<R::Response, Fault> {
        self.meta_until(Instant::now() + META_DEADLINE, request).await
    }

    pub(super) async fn meta_until<R: MetaRpc>(&self, deadline: Instant, request: R) -> Result<R::Response, Fault> {
        let request = rpc::encode(&request);
        decode(
            &self
                .at_meta(deadline, META_ATTEMPT_MAX, R::METHOD.path, request)
                .await?,
        )
    }

    /// The attempts of a call, for an encoded request. `patience` is what one node may take.
    async fn at_meta(
        &self,
        deadline: Instant,
        patience: Duration,
        path: &'static str,
        request: Bytes,
    ) -> Result<Bytes, Fault> {
        self.find_cluster(deadline).await;
        for attempt in 0..ATTEMPTS_MAX {
            let left = deadline.saturating_duration_since(Instant::now());
            let Some((node, channel)) = self.meta_replica(attempt).filter(|_| !left.is_zero()) else {
                break;
            };
            let through = self.relays.relay_for(node);
            let mut client = rpc::Client::new(channel).max_decoding_message_size(RPC_BYTES_MAX);
            let sent = traced(client.call(path, timed(rpc::single(request.clone()), left)));
            let next = match tokio::time::timeout(left.min(patience), sent).await {
                Ok(Ok(response)) => {
                    self.relays.record_response(node);
                    self.remember_leader(ShardId::META.0, node);
                    return Ok(response.into_inner());
                }
                Ok(Err(status)) => self.record_and_classify((node, through), &status),
                Err(_) => {
                    self.relays.suspect(node);
                    tracing::info!(%node, "a meta shard node did not respond; trying another one");
                    RetryDecision::retry_soon()
                }
            };
            match next {
                RetryDecision::Fail(fault)
                | RetryDecision::FailNotExecuted(fault)
                | RetryDecision::FailPartlyDone(fault) => return Err(fault),
                RetryDecision::Retry { pause, leader, .. } => {
                    self.forget_leader(ShardId::META.0, node);
                    let pause = match leader.filter(|leader| *leader != node) {
                        Some(leader) if self.nodes.get(leader).is_some() && attempt < HINTS_MAX => {
                            self.remember_leader(ShardId::META.0, leader);
                            pause
                        }
                        _ => pause.max(backoff(attempt)),
                    };
                    if deadline.saturating_duration_since(Instant::now()) <= pause {
                        break;
                    }
                    tokio::time::sleep(pause).await;
                }
            }
        }
        Err(Fault::unavailable(
            "the meta shard is unreachable; retry the call",
            Duration::from_secs(1),
        ))
    }

    pub(crate) async fn find_key(&self, kid: &str) -> Result<wire::FindKeyReply, Fault> {
        self.meta(key_question(kid, false)).await
    }

    /// What the replicas of the meta shard that can be reached know of a key while nobody leads them. None: no replica has it, or
    /// none answers. A revocation that one of them has heard of counts, if it answers soon.
    pub(crate) async fn find_key_without_leader(&self, kid: &str) -> Option<wire::FindKeyReply> {
        let asked = self.nodes.all().into_iter().map(|(_, channel)| async move {
            let request = timed(key_question(kid, true), REPLICA_TIMEOUT);
            let mut client = MetaServiceClient::new(channel);
            let answer = tokio::time::timeout(REPLICA_TIMEOUT, client.find_key(request)).await;
            Some(answer.ok()?.ok()?.into_inner()).filter(|reply| reply.key.is_some())
        });
        let answers = gather_responses(asked).await;
        let is_revoked = |reply: &wire::FindKeyReply| reply.key.as_ref().is_some_and(|key| key.revoked_at.is_some());
        answers.into_iter().max_by_key(is_revoked)
    }
}

fn key_question(kid: &str, any_replica: bool) -> wire::FindKeyRequest {
    wire::FindKeyRequest {
        key_id: kid.to_owned(),
        any_replica,
    }
}
