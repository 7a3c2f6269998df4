//! The interface through which the rest of the node uses a replica: proposals, linearizable reads (ReadIndex) and incoming Raft messages.
//!
//! A proposal succeeds only after it is committed and applied. A failed proposal's error states whether it may still take effect.

use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::time::Duration;

use bytes::Bytes;
use openraft::async_runtime::watch::WatchReceiver as _;
use openraft::errors::RaftError;
use openraft::impls::ProgressResponder;
use openraft::raft::{AppendEntriesRequest, SnapshotResponse, TransferLeaderRequest, VoteRequest, VoteResponse};
use openraft::{Raft, ReadPolicy};
use tokio::time::timeout as within;
use waggle_domain::cluster::meta::ShardId;
use waggle_domain::state::outcome::Outcome;

use crate::apply_backlog::ApplyBacklog;
use crate::codec::Malformed;
use crate::dormant::{Dormancy, VoteRequestAction, Wake};
use crate::error::{Fault, Indeterminate, ProposeError, Unavailable};
use crate::machine::{Machine, build_snapshot};
use crate::message::{AppendResponse, Message, Reply, SnapshotHead, VoteCall};
use crate::ports::{CallKind, Clock, Frame, SnapshotFiles, StateStore};
use crate::proposal_batch::ProposalQueue;
use crate::propose::{Admission, HybridClock, Proposal, read_error, stopped, write_error};
use crate::snapshot_need::SnapshotNeed;
use crate::state_files::SnapshotData;
use crate::sync_barrier::SyncBarrier;
use crate::telemetry;
use crate::types::{Command, LogId, ReplicaId, SnapshotMeta, Types};

/// The value of [`Inner::catch_up_index`] until a leader has reported a commit index.
pub(crate) const CATCH_UP_INDEX_UNKNOWN: u64 = u64::MAX;

const DIVERGED: &str = "the leader lacks entries that are committed here";

pub(crate) type Consensus = Raft<Types, Machine>;

/// The result of a committed proposal.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Proposed {
    /// Its log index, which is a lower bound for later reads in the same session.
    pub log_index: u64,
    /// The deterministic result of the command, which may be a rejection.
    pub outcome: Outcome,
}

/// A log position at which a read sees every write acknowledged before the read began (I-11 in docs/develop/invariants.md).
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ReadPoint {
    /// The tables have applied at least the entry at this index.
    pub applied_index: u64,
}

/// A handle to one local replica. Cheap to clone.
#[derive(Clone)]
pub struct ShardHandle {
    pub(crate) inner: Arc<Inner>,
}

pub(crate) struct Inner {
    pub(crate) shard: ShardId,
    pub(crate) replica: ReplicaId,
    pub(crate) raft: Consensus,
    pub(crate) state: Arc<dyn StateStore>,
    pub(crate) admission: Arc<Admission>,
    pub(crate) stamps: HybridClock,
    pub(crate) proposal_queue: Arc<ProposalQueue>,
    pub(crate) apply_backlog: ApplyBacklog,
    pub(crate) sync_barrier: SyncBarrier,
    pub(crate) clock: Arc<dyn Clock>,
    pub(crate) closing: AtomicBool,
    /// Set once a leader was missing entries that are committed here. This replica may have their only copy.
    pub(crate) has_diverged: AtomicBool,
    pub(crate) snapshot_need: Arc<SnapshotNeed>,
    pub(crate) dormancy: Dormancy,
    /// The highest log index that a proposal or a linearizable read on this replica has returned.
    pub(crate) answered: AtomicU64,
    /// The commit index at the first contact with a leader since the start, or [`CATCH_UP_INDEX_UNKNOWN`] until then.
    pub(crate) catch_up_index: AtomicU64,
}

impl ShardHandle {
    pub(crate) fn new(inner: Inner) -> Self {
        Self { inner: Arc::new(inner) }
    }

    /// The shard.
    pub fn shard(&self) -> ShardId {
        self.inner.shard
    }

    /// The replica.
    pub fn replica(&self) -> ReplicaId {
        self.inner.replica
    }

    /// Whether this replica is the leader, as far as it knows.
    pub fn leads(&self) -> bool {
        self.inner.raft.is_leader()
    }

    /// Replicates and applies a command. If the call times out or is dropped, the command may still be applied.
    pub async fn propose(&self, proposal: Proposal, timeout: Duration) -> Result<Proposed, ProposeError> {
        let started = telemetry::now();
        let result = self.propose_unmeasured(proposal, timeout).await;
        match &result {
            Ok(_) => telemetry::proposed(started),
            Err(error) => telemetry::proposal_failed(error.code()),
        }
        result
    }

    async fn propose_unmeasured(&self, proposal: Proposal, timeout: Duration) -> Result<Proposed, ProposeError> {
        let inner = &self.inner;
        if self.is_closing() {
            return Err(Unavailable::ShuttingDown.into());
        }
        let deadline = tokio::time::Instant::now() + timeout;
        self.wake(timeout).await?;
        let entry = proposal.stamped(inner.stamps.next(inner.clock.now()));
        // A committed entry that cannot be decoded would halt every replica, so check it before proposing.
        let bytes = waggle_proto::log::check_entry(&entry)
            .map(Bytes::from)
            .map_err(|malformed| Unavailable::CommandUnreadable {
                why: malformed.to_string(),
            })?;
        let permit = Arc::new(inner.admission.admit(bytes.len())?);

        let (responder, response) = ProgressResponder::complete_only();
        let ticket = inner
            .proposal_queue
            .push(&inner.raft, Command(bytes), responder, Arc::clone(&permit));
        match tokio::time::timeout_at(deadline, response).await {
            Ok(Ok(Ok(written))) => {
                inner.answered.fetch_max(written.log_id.index, Ordering::Relaxed);
                Ok(Proposed {
                    log_index: written.log_id.index,
                    outcome: written.data.0,
                })
            }
            Ok(Ok(Err(error))) => Err(write_error(error)),
            Ok(Err(_)) => Err(match ticket.submit_error() {
                Some(fatal) => stopped(fatal).into(),
                None => Indeterminate::ReplicaStopped.into(),
            }),
            Err(_) => Err(Indeterminate::DeadlineAfterPropose { after: timeout }.into()),
        }
    }

    /// Confirms leadership with a quorum (ReadIndex), and waits until the tables contain every write acknowledged before the
    /// call. The caller then reads the tables. openraft lets concurrent reads share a quorum round.
    pub async fn linearizable_read(&self, timeout: Duration) -> Result<ReadPoint, Unavailable> {
        let epoch = self.record_use();
        match within(timeout, self.inner.raft.ensure_linearizable(ReadPolicy::ReadIndex)).await {
            Ok(Ok(read)) => {
                if let Some(epoch) = epoch {
                    self.confirm_quorum(epoch);
                }
                self.inner.answered.fetch_max(read.index(), Ordering::Relaxed);
                Ok(ReadPoint {
                    applied_index: read.index(),
                })
            }
            Ok(Err(error)) => Err(read_error(error)),
            Err(_) => Err(Unavailable::NoQuorum),
        }
    }

    /// Waits up to `timeout` for the entry at `index` to be applied, and returns whether it was.
    pub async fn wait_applied(&self, index: u64, timeout: Duration) -> bool {
        let wait = self.inner.raft.wait(Some(timeout));
        wait.applied_index_at_least(Some(index), "a follower read")
            .await
            .is_ok()
    }

    /// The highest log index that a proposal or a linearizable read on this replica has returned. It is the applied index that
    /// responses report.
    pub fn answered_index(&self) -> u64 {
        self.inner.answered.load(Ordering::Relaxed)
    }

    /// Writes a snapshot of the applied state to `directory`, for backups and tests. Entries continue to be applied meanwhile.
    pub async fn snapshot_to(&self, directory: &Path) -> Result<(SnapshotMeta, SnapshotFiles), Fault> {
        let (state, directory) = (Arc::clone(&self.inner.state), directory.to_owned());
        tokio::task::spawn_blocking(move || build_snapshot(&*state, Some(&directory)))
            .await
            .map_err(|error| Fault::new("shard_worker_gone", format!("write a snapshot: {error}")))?
    }

    /// Handles a frame from another replica, except for snapshots and node heartbeats. The caller must pass in one sender's
    /// frames in order, but need not wait for a response before passing in the next frame.
    pub async fn answer(&self, frame: Frame) -> Result<Bytes, Malformed> {
        let raft = &self.inner.raft;
        Ok(match frame.kind {
            CallKind::Append => {
                let request = AppendEntriesRequest::from_bytes(&frame.body)?;
                reply(self.handle_append(request, frame.alone).await)
            }
            CallKind::Vote | CallKind::PreVote => {
                let call = VoteCall::from_bytes(&frame.body)?;
                self.handle_vote_request(frame.kind, call).await
            }
            CallKind::TransferLeader => {
                let request = TransferLeaderRequest::from_bytes(&frame.body)?;
                let response = Reply(raft.handle_transfer_leader(request).await.map_err(|e| e.to_string())).to_bytes();
                self.record_leader_contact();
                response
            }
            CallKind::Snapshot => return Err(Malformed::Shape("a snapshot without files")),
            CallKind::Vouch => return Err(Malformed::Shape("a node heartbeat that was sent to a replica")),
        })
    }

    async fn handle_append(
        &self,
        request: AppendEntriesRequest<Types>,
        is_leader_alone: bool,
    ) -> Result<AppendResponse, String> {
        if let Some(why) = self.rejection_reason(&request) {
            return Err(why.to_owned());
        }
        if !self.backlog_admits(&request) {
            return Err("too many committed entries wait for apply".to_owned());
        }
        let raft = &self.inner.raft;
        let _guard = self.begin_append();
        let barrier = self.inner.sync_barrier.observe(&request);
        let result = raft.append_entries(request).await.map_err(|error| error.to_string())?;
        let response = AppendResponse::from(result);
        if response != AppendResponse::Success {
            self.inner.sync_barrier.clear();
        }
        // An append from a deposed leader does not wake this replica.
        if matches!(response, AppendResponse::HigherVote(_)) {
            return Ok(response);
        }
        if is_leader_alone {
            self.wake_for(Wake::Message);
        } else {
            self.record_leader_contact();
        }
        if response == AppendResponse::Success && barrier.is_some() {
            // The leader has stopped waiting long before.
            let lease = Duration::from_millis(raft.config().election_timeout_max);
            let synced = within(lease, raft.watch_log_progress().wait_until_ge(&barrier)).await;
            if !matches!(synced, Ok(Ok(_))) {
                return Err("earlier entries are not synced yet".to_owned());
            }
        }
        Ok(response)
    }

    /// Returns why an append must be rejected. openraft asserts these conditions only in debug builds. A leader can be missing
    /// committed entries if the disk of a voter that elected it was rolled back.
    fn rejection_reason(&self, request: &AppendEntriesRequest<Types>) -> Option<&'static str> {
        let committed = self.inner.raft.metrics().borrow_watched().local_committed;
        let ids = || {
            request
                .prev_log_id
                .into_iter()
                .chain(request.entries.iter().map(|entry| entry.log_id))
        };
        let first = request.prev_log_id.map_or(0, |previous| previous.index);
        if !ids().zip(first..).all(|(id, index)| id.index == index) {
            return Some("the entries are not consecutive");
        }
        let replaces = |last: LogId| ids().any(|id| id.index <= last.index && id.leader_id.term > last.leader_id.term);
        if committed.is_some_and(replaces) && !self.inner.has_diverged.swap(true, Ordering::Relaxed) {
            tracing::error!(shard = %self.shard(), "{DIVERGED}; stop this node, and copy its data directory");
        }
        self.inner.has_diverged.load(Ordering::Relaxed).then_some(DIVERGED)
    }

    fn backlog_admits(&self, request: &AppendEntriesRequest<Types>) -> bool {
        let metrics = self.inner.raft.metrics();
        let applied = metrics.borrow_watched().last_applied.map(|last| last.index);
        let committed = metrics.borrow_watched().local_committed.map(|last| last.index);
        self.inner.apply_backlog.admit(&request.entries, applied, committed)
    }

    async fn handle_vote_request(&self, kind: CallKind, call: VoteCall) -> Bytes {
        let refused = "the shard is dormant, and its leader's node is alive";
        match self.screen_vote_request(call.vote.leader_id.node_id, call.is_leader_transfer) {
            VoteRequestAction::PassToRaft => {}
            VoteRequestAction::Refuse => return reply::<VoteResponse<Types>, _>(Err(refused)),
            VoteRequestAction::RefuseAndWake => {
                self.wake_and_send_heartbeat(Wake::Message).await;
                return reply::<VoteResponse<Types>, _>(Err(refused));
            }
        }
        let mut request = VoteRequest::new(call.vote, call.last_log_id);
        if kind == CallKind::PreVote {
            return reply(self.inner.raft.pre_vote(request).await);
        }
        if call.is_leader_transfer {
            // openraft waives the lease only for a transfer by the leader that this voter follows, but the request names no
            // leader. Every transfer is therefore attributed to that leader. A stale one can cause an election, but not a stale
            // read, because reads do not rely on the lease.
            let followed = self.inner.raft.with_raft_state(|state| *state.vote_ref());
            request.leadership_transfer_from = followed.await.ok();
        }
        let response = self.inner.raft.vote(request).await;
        if matches!(&response, Ok(response) if response.vote_granted) {
            self.wake_for(Wake::Message);
        }
        reply(response)
    }

    /// Installs a snapshot that was received completely. Its hashes are verified again.
    pub async fn answer_snapshot(&self, frame: Frame, files: SnapshotFiles) -> Result<Bytes, Malformed> {
        let SnapshotHead { vote, meta } = SnapshotHead::from_bytes(&frame.body)?;
        if self.inner.has_diverged.load(Ordering::Relaxed) {
            return Ok(reply::<SnapshotResponse<Types>, _>(Err(DIVERGED)));
        }
        let snapshot = openraft::type_config::alias::SnapshotOf::<Types, SnapshotData> {
            meta,
            snapshot: SnapshotData::Files(files),
        };
        let response: Result<SnapshotResponse<Types>, RaftError<Types>> = self
            .inner
            .raft
            .install_full_snapshot(vote, snapshot)
            .await
            .map_err(Into::into);
        if response.is_ok() {
            self.record_leader_contact();
        }
        Ok(reply(response))
    }

    pub(crate) fn snapshot_need(&self) -> &SnapshotNeed {
        &self.inner.snapshot_need
    }

    pub(crate) fn proposals_in_flight(&self) -> usize {
        self.inner.admission.in_flight()
    }

    pub(crate) fn dormancy(&self) -> &Dormancy {
        &self.inner.dormancy
    }

    pub(crate) fn raft(&self) -> &Consensus {
        &self.inner.raft
    }

    pub(crate) fn is_closing(&self) -> bool {
        self.inner.closing.load(Ordering::Relaxed)
    }

    /// Makes the replica refuse new proposals.
    pub(crate) fn close(&self) {
        self.inner.closing.store(true, Ordering::Relaxed);
    }
}

fn reply<T: Message, E: std::fmt::Display>(response: Result<T, E>) -> Bytes {
    Reply(response.map_err(|error| error.to_string())).to_bytes()
}
