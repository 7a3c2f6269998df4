//! Implements openraft's network traits on the [`Transport`] port, with pipelined appends. Appends to a follower enter the
//! transport in the order in which openraft issues them.
//!
//! Two default methods of openraft must be overridden: its pre-vote grants the vote without asking the peer, and its append
//! stream waits for each response before it sends the next request.

mod reversion;

use std::future::Future;
use std::io;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use bytes::Bytes;
use futures::future::{BoxFuture, Either, select};
use futures::stream::BoxStream;
use futures::{FutureExt, Stream, StreamExt};
use openraft::errors::{
    NetworkError, RPCError, ReplicationClosed, StreamingError, Timeout as TimeoutError, Unreachable,
};
use openraft::network::{RPCOption, RPCTypes, RaftNetworkFactory, RaftNetworkV2};
use openraft::raft::{
    AppendEntriesRequest, AppendError, AppendResult, SnapshotResponse, TransferLeaderRequest, TransferLeaderResponse,
    VoteRequest, VoteResponse,
};
use tokio::sync::watch;
use waggle_domain::cluster::meta::ShardId;

use crate::message::{AppendResponse, Message, Reply, SnapshotHead, VoteCall};
use crate::ports::{CallKind, Target, Transport, TransportError};
use crate::state_files::SnapshotData;
use crate::types::{LogId, Member, ReplicaId, Types, Vote};
use reversion::Acknowledgements;

/// The most appends in flight to one follower. Each contains up to 300 entries, within the byte limit of a log read.
const APPENDS_IN_FLIGHT_MAX: usize = 8;

/// How long a commit notice (an append without entries) waits to piggyback on an append with entries. A client that has received
/// its response usually sends its next write within this time, which saves a message to each follower. The cost is that followers
/// apply committed entries up to this much later.
const COMMIT_NOTICE_DELAY_MAX: Duration = Duration::from_millis(1);

/// The timeout of the probe that a follower must respond to before snapshot files are written for it.
const PROBE_TIMEOUT: Duration = Duration::from_secs(2);

/// The minimum timeout of an append. openraft's own timeout is meant for heartbeats and is shorter than a slow sync, so it would
/// resend entries that the follower already has.
const APPEND_TIMEOUT: Duration = Duration::from_secs(1);

type RpcError = RPCError<Types>;
type Snapshot = openraft::type_config::alias::SnapshotOf<Types, SnapshotData>;

/// What a replica shares with its connections.
#[derive(Default)]
pub(crate) struct LeaderSignals {
    /// The replica is an awake leader, and no majority responds to it.
    pub(crate) quorum_lost: AtomicBool,
    /// No appends may be sent: see `check_quorum.rs`.
    pub(crate) suspended: AtomicBool,
    /// The replica is shutting down, which ends its calls.
    pub(crate) stopping: watch::Sender<bool>,
    pub(crate) acknowledgements: Acknowledgements,
}

/// Creates the connections from one replica to the other replicas of its shard.
pub(crate) struct Network {
    shard: ShardId,
    from: ReplicaId,
    transport: Arc<dyn Transport>,
    signals: Arc<LeaderSignals>,
    heartbeat_timeout: Duration,
}

impl Network {
    pub(crate) fn new(
        shard: ShardId,
        from: ReplicaId,
        transport: &Arc<dyn Transport>,
        signals: Arc<LeaderSignals>,
        heartbeat_timeout: Duration,
    ) -> Self {
        Self {
            shard,
            from,
            transport: Arc::clone(transport),
            signals,
            heartbeat_timeout,
        }
    }
}

impl RaftNetworkFactory<Types> for Network {
    type Network = Connection;

    async fn new_client(&mut self, target: ReplicaId, node: &Member) -> Connection {
        let target = Target {
            shard: self.shard,
            from: self.from,
            to: target,
            member: node.clone(),
        };
        Connection {
            target,
            transport: Arc::clone(&self.transport),
            signals: Arc::clone(&self.signals),
            // This also applies to commit notices: the follower responds to one only after it has synced the preceding entries.
            append_timeout: APPEND_TIMEOUT.max(self.heartbeat_timeout),
            heartbeat_timeout: None,
        }
    }

    async fn new_heartbeat_client(&mut self, target: ReplicaId, node: &Member) -> Connection {
        let mut connection = self.new_client(target, node).await;
        connection.heartbeat_timeout = Some(self.heartbeat_timeout);
        // Just before the call is dropped, so that the transport sees the timeout and can detect a dead link.
        connection.append_timeout = self.heartbeat_timeout * 15 / 16;
        connection
    }
}

/// A connection to one other replica.
pub(crate) struct Connection {
    target: Target,
    transport: Arc<dyn Transport>,
    signals: Arc<LeaderSignals>,
    /// Replaces the timeout that openraft passes, which is only the heartbeat interval.
    append_timeout: Duration,
    /// Set if the connection is for heartbeats. The transport extends a timeout while large frames are in flight, but openraft
    /// sends no other heartbeat until this one has ended.
    heartbeat_timeout: Option<Duration>,
}

async fn within(
    limit: Option<Duration>,
    response: BoxFuture<'static, Result<Bytes, TransportError>>,
) -> Result<Bytes, TransportError> {
    let Some(after) = limit else {
        return response.await;
    };
    let timed = tokio::time::timeout(after, response).await;
    timed.unwrap_or(Err(TransportError::Timeout { after }))
}

impl Connection {
    fn call<Q: Message, A: Message>(
        &self,
        kind: CallKind,
        request: &Q,
        timeout: Duration,
    ) -> impl Future<Output = Result<A, RpcError>> + Send + use<Q, A> {
        let response = if kind == CallKind::Append && self.signals.suspended.load(Ordering::Relaxed) {
            let why = "appends are suspended: the leader has lost its quorum".to_owned();
            std::future::ready(Err(TransportError::Unreachable(why))).boxed()
        } else {
            let mut frame = request.frame(kind);
            frame.alone = self.signals.quorum_lost.load(Ordering::Relaxed);
            self.transport.call(&self.target, frame, timeout)
        };
        let target = self.target.clone();
        let mut stopping = self.signals.stopping.subscribe();
        let limit = self.heartbeat_timeout;
        async move {
            let response = tokio::select! {
                biased;
                response = within(limit, response) => response,
                _ = stopping.wait_for(|is_stopping| *is_stopping) => {
                    Err(TransportError::Unreachable("this replica is shutting down".to_owned()))
                }
            };
            decode_response(&target, kind, response)
        }
    }

    /// Sends an append. A follower that has lost acknowledged entries is reported as unreachable, so that its responses do not
    /// count towards a quorum.
    fn append(
        &self,
        request: &AppendEntriesRequest<Types>,
    ) -> impl Future<Output = Result<AppendResult<Types>, RpcError>> + Send + use<> {
        let signals = Arc::clone(&self.signals);
        let shard = self.target.shard;
        let follower = self.target.to;
        let vote = request.vote;
        let previous = request.prev_log_id;
        let last = last_log_id(request);
        let must_accept = signals.acknowledgements.covers(follower, vote, previous);
        let response = self.call(CallKind::Append, request, self.append_timeout);
        async move {
            match response.await? {
                AppendResponse::Success => {
                    signals.acknowledgements.accepted(follower, vote, last);
                    Ok(Ok(last))
                }
                AppendResponse::PartialSuccess(matched) => Ok(Ok(matched)),
                AppendResponse::HigherVote(higher) => Ok(Err(AppendError::HigherVote(higher))),
                AppendResponse::Conflict if must_accept => {
                    if signals.acknowledgements.rejected(follower, vote) {
                        tracing::warn!(%shard, follower, "a follower has lost entries that it had acknowledged");
                    }
                    Err(unreachable_because(
                        "the follower has lost acknowledged entries".to_owned(),
                    ))
                }
                AppendResponse::Conflict => match previous {
                    Some(log_id) => Ok(Err(AppendError::Conflict { log_id, hint: None })),
                    // No entry precedes the first, so the response is invalid.
                    None => Err(unreachable_because(
                        "the follower reports a conflict before the first entry".to_owned(),
                    )),
                },
            }
        }
    }
}

impl RaftNetworkV2<Types> for Connection {
    type SnapshotData = SnapshotData;

    async fn append_entries(
        &mut self,
        rpc: AppendEntriesRequest<Types>,
        _option: RPCOption,
    ) -> Result<AppendResult<Types>, RpcError> {
        self.append(&rpc).await
    }

    fn stream_append<'s, S>(
        &'s mut self,
        input: S,
        _option: RPCOption,
    ) -> BoxFuture<'s, Result<BoxStream<'s, Result<AppendResult<Types>, RpcError>>, RpcError>>
    where
        S: Stream<Item = AppendEntriesRequest<Types>> + Send + Unpin + 'static,
    {
        let connection = &*self;
        // Each frame enters the transport inside `map`, in stream order. Only the responses are awaited concurrently.
        let responses = coalesce_commit_notices(input)
            .map(move |rpc| {
                let last = last_log_id(&rpc);
                let response = connection.append(&rpc);
                async move { (last, response.await) }
            })
            .buffered(APPENDS_IN_FLIGHT_MAX)
            .scan(false, |ended, (last, result)| {
                if *ended {
                    return std::future::ready(None);
                }
                // End the stream after a conflict, a higher vote, a partial success or an error: the later requests assumed a success.
                *ended = !matches!(&result, Ok(Ok(matched)) if *matched == last);
                std::future::ready(Some(result))
            });
        std::future::ready(Ok(responses.boxed())).boxed()
    }

    async fn vote(&mut self, rpc: VoteRequest<Types>, option: RPCOption) -> Result<VoteResponse<Types>, RpcError> {
        self.call(CallKind::Vote, &VoteCall::from(rpc), option.soft_ttl()).await
    }

    async fn pre_vote(&mut self, rpc: VoteRequest<Types>, option: RPCOption) -> Result<VoteResponse<Types>, RpcError> {
        self.call(CallKind::PreVote, &VoteCall::from(rpc), option.soft_ttl())
            .await
    }

    async fn full_snapshot(
        &mut self,
        vote: Vote,
        snapshot: Snapshot,
        cancel: impl Future<Output = ReplicationClosed> + Send + 'static,
        option: RPCOption,
    ) -> Result<SnapshotResponse<Types>, StreamingError<Types>> {
        let sending = async {
            // Probe the follower first, so that no files are written for an unreachable node.
            let probe = AppendEntriesRequest::<Types> {
                vote,
                prev_log_id: None,
                entries: Vec::new(),
                leader_commit: None,
            };
            let timeout = PROBE_TIMEOUT.min(option.soft_ttl());
            if let AppendResponse::HigherVote(higher) = self.call(CallKind::Append, &probe, timeout).await? {
                return Ok(SnapshotResponse::new(higher));
            }
            let (meta, files, _transfer) = match snapshot.snapshot {
                SnapshotData::Files(files) => (snapshot.meta, files, None),
                SnapshotData::Unwritten(files) => {
                    let written = files.get_or_write(&snapshot.meta).await.map_err(|fault| {
                        tracing::warn!(shard = %self.target.shard, %fault, "a snapshot was not written; retrying");
                        unreachable_because(fault.to_string())
                    })?;
                    let Some(written) = written else {
                        let old = io::Error::other("the snapshot is outdated");
                        return Err(RPCError::Network(NetworkError::new(&old)));
                    };
                    (written.meta, written.files, Some(written.transfer))
                }
            };
            let frame = SnapshotHead { vote, meta }.frame(CallKind::Snapshot);
            let sent = self
                .transport
                .send_snapshot(&self.target, frame, files, option.soft_ttl());
            decode_response(&self.target, CallKind::Snapshot, sent.await)
        };
        match select(Box::pin(sending), Box::pin(cancel)).await {
            Either::Left((response, _)) => response.map_err(StreamingError::from),
            Either::Right((closed, _)) => Err(StreamingError::Closed(closed)),
        }
    }

    async fn transfer_leader(
        &mut self,
        req: TransferLeaderRequest<Types>,
        option: RPCOption,
    ) -> Result<TransferLeaderResponse<Types>, RpcError> {
        self.call(CallKind::TransferLeader, &req, option.soft_ttl()).await
    }
}

fn last_log_id(request: &AppendEntriesRequest<Types>) -> Option<LogId> {
    request.entries.last().map(|entry| entry.log_id).or(request.prev_log_id)
}

/// Drops a request that only carries a new commit index if another request, which carries the index too, follows immediately.
fn coalesce_commit_notices<S>(input: S) -> impl Stream<Item = AppendEntriesRequest<Types>> + Send
where
    S: Stream<Item = AppendEntriesRequest<Types>> + Send + Unpin + 'static,
{
    futures::stream::unfold(input.fuse(), |mut input| async move {
        let mut request = input.next().await?;
        let until = tokio::time::Instant::now() + COMMIT_NOTICE_DELAY_MAX;
        while request.entries.is_empty() {
            match tokio::time::timeout_at(until, input.next()).await {
                Ok(Some(next)) => request = next,
                Ok(None) | Err(_) => break,
            }
        }
        Some((request, input))
    })
}

fn decode_response<A: Message>(
    target: &Target,
    kind: CallKind,
    response: Result<Bytes, TransportError>,
) -> Result<A, RpcError> {
    let bytes = response.map_err(|error| match error {
        TransportError::Unreachable(_) => RPCError::Unreachable(Unreachable::new(&error)),
        TransportError::Timeout { after } => RPCError::Timeout(TimeoutError {
            action: action(kind),
            id: target.from,
            target: target.to,
            timeout: after,
        }),
        TransportError::Lost(_) => RPCError::Network(NetworkError::new(&error)),
    })?;
    match Reply::<A>::from_bytes(&bytes) {
        Ok(Reply(Ok(response))) => Ok(response),
        Ok(Reply(Err(why))) => Err(unreachable_because(format!(
            "replica {} rejected the request: {why}",
            target.to
        ))),
        Err(malformed) => Err(unreachable_because(format!(
            "replica {} sent a malformed response: {malformed}",
            target.to
        ))),
    }
}

fn unreachable_because(why: String) -> RpcError {
    RPCError::Unreachable(Unreachable::from_string(why))
}

const fn action(kind: CallKind) -> RPCTypes {
    match kind {
        CallKind::Append | CallKind::Vouch => RPCTypes::AppendEntries,
        CallKind::Vote => RPCTypes::Vote,
        CallKind::PreVote => RPCTypes::PreVote,
        CallKind::TransferLeader => RPCTypes::TransferLeader,
        CallKind::Snapshot => RPCTypes::InstallSnapshot,
    }
}

#[cfg(test)]
mod tests;
