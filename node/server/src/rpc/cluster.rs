//! The service between nodes: joining, changes of the placement, messages of replicas, snapshots.

use std::pin::Pin;
use std::sync::Arc;
use std::time::Duration;

use futures::{Stream, StreamExt as _};
use tokio::time::Instant;
use tonic::{Code, Request, Response, Status};
use waggle_domain::base::id::Principal;
use waggle_domain::cluster::meta::{KeyId, ShardId};
use waggle_domain::state::command::{ClusterCommand, Command, JoinNode};
use waggle_domain::state::outcome::Outcome;
use waggle_domain::state::tables::typed;
use waggle_proto::rpc::Streaming;
use waggle_proto::wire::cluster_service_server::ClusterService;
use waggle_proto::wire::{
    self, ExportMoveReply, ExportMoveRequest, JoinRequest, Placement, ProveMoveReply, ProveMoveRequest, PullMoveReply,
    PullMoveRequest, ReplicaAnswer, ReplicaFrame, SnapshotAnswer, SnapshotPiece, SnapshotProgressReply,
    SnapshotProgressRequest, StepMoveReply, StepMoveRequest,
};
use waggle_shard::{CallKind, Frame, Proposal};

use crate::cluster::{Incoming, change_placement_here, export_here, prove_here, pull_here, step_here};
use crate::engine::Engine;
use crate::error::CallError;
use crate::federation::Site;

/// Messages of one other node that are answered at the same time.
const FRAMES_AT_ONCE: usize = 1_024;
/// Longest wait for a replica's answer; the sender waits less.
const ANSWER_TIME_MAX: Duration = Duration::from_secs(30);

/// ClusterService.
#[derive(Clone)]
pub(crate) struct ClusterCalls {
    pub(crate) site: Arc<Site>,
    pub(crate) engine: Arc<Engine>,
    pub(crate) incoming: Arc<Incoming>,
    pub(crate) scrubs: Arc<crate::jobs::scrub::Scrubs>,
}

impl ClusterCalls {
    async fn let_in(&self, join: JoinNode) -> Result<Placement, CallError> {
        let node = join.node.id;
        let proposal = Proposal {
            principal: Principal(format!("node:{}", node.0)),
            request: None,
            command: Command::Cluster(ClusterCommand::JoinNode(Box::new(join))),
        };
        let proposed = self
            .engine
            .propose(ShardId::META, proposal, self.engine.options.call_time_max)
            .await?;
        if let Outcome::Rejected(rejection) = proposed.outcome {
            return Err(rejection.into());
        }
        tracing::info!(%node, "a node joined");
        let placement = self
            .engine
            .blocking(|engine| {
                engine
                    .database
                    .read(ShardId::META, typed::placement)
                    .map_err(|fault| CallError::unreadable("read the placement", &fault))
            })
            .await?;
        placement
            .map(|placement| wire::placement(&placement))
            .ok_or_else(|| CallError::halted("read the placement", &"it is not there after a join"))
    }

    async fn answer(&self, message: ReplicaFrame) -> ReplicaAnswer {
        let number = message.number;
        match self.answer_frame(message).await {
            Ok(body) => ReplicaAnswer {
                number,
                body,
                refused: String::new(),
            },
            Err(refused) => ReplicaAnswer {
                number,
                body: Vec::new(),
                refused,
            },
        }
    }

    async fn answer_frame(&self, message: ReplicaFrame) -> Result<Vec<u8>, String> {
        let kind = match message.kind {
            1 => CallKind::Append,
            2 => CallKind::Vote,
            3 => CallKind::PreVote,
            4 => CallKind::TransferLeader,
            6 => {
                let answer = self.engine.shards.answer_vouch(&message.body);
                return answer.map(Into::into).map_err(|malformed| malformed.to_string());
            }
            other => return Err(format!("unknown kind {other}")),
        };
        let shard = ShardId(message.shard);
        let handle = self
            .engine
            .shards
            .get(shard)
            .filter(|handle| handle.replica() == message.to_replica)
            .ok_or_else(|| format!("replica {} of {shard} is not on this node", message.to_replica))?;
        let frame = Frame {
            kind,
            body: message.body.into(),
            alone: message.alone,
        };
        if self.engine.abstains(shard, kind) {
            return Err("this replica has lost entries, so it does not vote".to_owned());
        }
        // The leader asked its own disk, not ours.
        if frame.has_entries() && !self.engine.database.has_room_for_entries().unwrap_or(false) {
            return Err("this node's disk is full: it accepts no log entries until space is freed".to_owned());
        }
        // While a snapshot is installed no answer comes. The sender has given up by then, and frames of other shards wait behind.
        let answer = tokio::time::timeout(ANSWER_TIME_MAX, handle.answer(frame)).await;
        let answer = answer.map_err(|_| "the replica does not respond".to_owned())?;
        answer.map(Into::into).map_err(|malformed| malformed.to_string())
    }
}

impl ClusterService for ClusterCalls {
    async fn join(&self, request: Request<JoinRequest>) -> Result<Response<Placement>, Status> {
        let certificate = request
            .extensions()
            .get::<waggle_config::certificates::Subject>()
            .copied();
        let request = request.into_inner();
        let node = request.node.ok_or_else(|| CallError::invalid("node", "is missing"))?;
        let node = wire::node_info_of(node).map_err(CallError::from)?;
        if certificate.is_some_and(|subject| subject.id != node.id.0) {
            return Err(CallError::rejected("authorization_failed", "the certificate is for another node").into());
        }
        if node.address.is_empty() || node.address.len() > 256 || node.zone.len() > 64 {
            return Err(CallError::invalid("node", "has no address, or a text is too long").into());
        }
        let join = JoinNode {
            node,
            token: KeyId(request.token_id),
            secret_hash: request.secret_hash,
        };
        Ok(Response::new(self.let_in(join).await?))
    }

    async fn change_placement(&self, request: Request<Placement>) -> Result<Response<Placement>, Status> {
        let next = wire::placement_of(request.into_inner()).map_err(CallError::from)?;
        let changed = change_placement_here(&self.engine, next).await?;
        Ok(Response::new(wire::placement(&changed)))
    }

    async fn step_move(&self, request: Request<StepMoveRequest>) -> Result<Response<StepMoveReply>, Status> {
        Ok(Response::new(step_here(&self.engine, request.into_inner()).await?))
    }

    async fn pull_move(&self, request: Request<PullMoveRequest>) -> Result<Response<PullMoveReply>, Status> {
        Ok(Response::new(pull_here(&self.engine, request.into_inner()).await?))
    }

    async fn export_move(&self, request: Request<ExportMoveRequest>) -> Result<Response<ExportMoveReply>, Status> {
        Ok(Response::new(export_here(&self.engine, request.into_inner()).await?))
    }

    async fn prove_move(&self, request: Request<ProveMoveRequest>) -> Result<Response<ProveMoveReply>, Status> {
        Ok(Response::new(prove_here(&self.engine, request.into_inner()).await?))
    }

    async fn federate(
        &self,
        request: Request<wire::federation::Call>,
    ) -> Result<Response<wire::federation::Reply>, Status> {
        Ok(Response::new(self.site.handle(request.into_inner()).await?))
    }

    async fn scrub(&self, request: Request<wire::ScrubRequest>) -> Result<Response<wire::ScrubReply>, Status> {
        Ok(Response::new(self.scrubs.request(request.into_inner())))
    }

    async fn read_index(
        &self,
        request: Request<wire::ReadIndexRequest>,
    ) -> Result<Response<wire::ReadIndexReply>, Status> {
        Ok(Response::new(
            super::follower_read::read_index(&self.engine, request.into_inner()).await?,
        ))
    }

    async fn embed(&self, request: Request<wire::EmbedRequest>) -> Result<Response<wire::EmbedReply>, Status> {
        Ok(Response::new(
            self.engine.embedder.for_peer(request.into_inner()).await?,
        ))
    }

    type ReplicateStream = Pin<Box<dyn Stream<Item = Result<ReplicaAnswer, Status>> + Send>>;

    async fn replicate(
        &self,
        request: Request<Streaming<ReplicaFrame>>,
    ) -> Result<Response<Self::ReplicateStream>, Status> {
        let calls = self.clone();
        let answers = side_by_side(request.into_inner(), move |message| {
            let calls = calls.clone();
            async move { Ok(calls.answer(message?).await) }
        });
        let answers = answers.take_until(self.engine.ending.clone().cancelled_owned());
        Ok(Response::new(Box::pin(answers)))
    }

    async fn send_snapshot(
        &self,
        request: Request<Streaming<SnapshotPiece>>,
    ) -> Result<Response<SnapshotAnswer>, Status> {
        let mut pieces = request.into_inner();
        let engine = Arc::clone(&self.engine);
        let free = engine
            .blocking(|engine| {
                engine
                    .database
                    .free_bytes()
                    .map_err(|fault| CallError::halted("check free disk space", &fault))
            })
            .await?;
        // What arrives, its copy among the snapshots, and the rows that are made from it, in the log and in tables. A
        // replica that runs out of space while it installs would halt; a snapshot that is refused is sent again.
        let room = free.saturating_sub(engine.database.reserve_bytes()) / 4;
        let arrived = self.incoming.receive(&mut pieces, room).await;
        if arrived
            .as_ref()
            .is_err_and(|status| status.code() == Code::ResourceExhausted)
        {
            *engine.too_small_at.lock() = Some(Instant::now());
        }
        let arrived = arrived?;
        let handle = self.engine.replica(arrived.shard)?;
        if handle.replica() != arrived.replica {
            return Err(CallError::rejected("validation_failed", "the snapshot is for another replica").into());
        }
        tracing::info!(shard = %arrived.shard, "install a snapshot");
        let (incoming, storage) = (Arc::clone(&self.incoming), Arc::clone(&engine.storage));
        // A task of its own: a sender that gives up takes this call away, and the installation goes on.
        #[expect(
            clippy::disallowed_methods,
            reason = "awaited below; it outlives a call that was given up, and ends with its replica"
        )]
        let installing = tokio::spawn(async move {
            let (shard, files) = (arrived.shard, arrived.files.clone());
            let checked = tokio::task::spawn_blocking(move || storage.check_snapshot(shard, &files.directory));
            let damaged = match checked.await {
                Ok(Ok(())) => None,
                Ok(Err(fault)) => Some(fault.to_string()),
                Err(failed) => Some(failed.to_string()),
            };
            if let Some(why) = damaged {
                tracing::warn!(%shard, why, "received a corrupt snapshot; requesting it again");
                incoming.remove(shard).await;
                return Err(why);
            }
            let answer = handle.answer_snapshot(arrived.frame, arrived.files).await;
            incoming.remove(arrived.shard).await;
            drop(arrived.turn);
            answer.map_err(|malformed| malformed.to_string())
        });
        let answer = installing
            .await
            .map_err(|failed| CallError::halted("install a snapshot", &failed))?
            .map_err(|why| CallError::invalid("install", why))?;
        Ok(Response::new(SnapshotAnswer { body: answer.into() }))
    }

    async fn snapshot_progress(
        &self,
        request: Request<SnapshotProgressRequest>,
    ) -> Result<Response<SnapshotProgressReply>, Status> {
        Ok(Response::new(self.incoming.progress(request.get_ref()).await?))
    }
}

/// Answers messages as they can be answered, and hands them on in their order: each future is polled for the first time in that
/// order, and puts its message into the queue of its replica then. Tokio's budget for a task would get in the way: once it is used
/// up a queue with room takes nothing, and a later message overtakes. A follower that is given entries before those that stand in
/// front of them refuses them, and they are sent again.
fn side_by_side<M, F: Future>(
    messages: impl Stream<Item = M>,
    answer: impl Fn(M) -> F,
) -> impl Stream<Item = F::Output> {
    messages
        .map(move |message| tokio::task::unconstrained(answer(message)))
        .buffer_unordered(FRAMES_AT_ONCE)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn messages_are_handed_on_in_their_order() {
        const COUNT: u32 = 10_000;
        let (replica, mut handed_on) = tokio::sync::mpsc::channel(10_000);
        let messages = futures::stream::iter(0..COUNT).then(|message| async move {
            // As a stream from another node does, it uses up the budget of the task.
            tokio::task::consume_budget().await;
            message
        });
        let answers = side_by_side(messages, |message| {
            let replica = replica.clone();
            async move {
                replica.send(message).await.expect("there is room");
                tokio::task::yield_now().await;
            }
        });
        assert_eq!(answers.count().await, 10_000);
        drop(replica);
        for expected in 0..COUNT {
            assert_eq!(handed_on.recv().await, Some(expected));
        }
    }
}
