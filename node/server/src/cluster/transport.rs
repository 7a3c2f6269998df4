//! The Raft transport. The messages of all shards are multiplexed over one gRPC stream for each ordered pair of nodes.
//!
//! A message is enqueued when `call` is invoked, not when its future is polled, so a shard's appends arrive in order. Requests are
//! pipelined: responses may return in any order, and are matched to their requests by number. Snapshots are sent separately.

use std::collections::{HashMap, VecDeque};
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, OnceLock, Weak};
use std::time::Duration;

use bytes::Bytes;
use futures::future::BoxFuture;
use parking_lot::Mutex;
use tokio::sync::{Semaphore, mpsc, oneshot};
use tokio::time::Instant;
use tokio_stream::StreamExt as _;
use tokio_stream::wrappers::ReceiverStream;
use tokio_util::sync::CancellationToken;
use waggle_config::runtime::tasks::{Kind, Tasks};
use waggle_domain::cluster::meta::NodeId;
use waggle_proto::wire::{ReplicaAnswer, ReplicaFrame};
use waggle_shard::{Frame, SnapshotFiles, Target, Transport, TransportError};

use super::{Peers, snapshots};
use crate::engine::Engine;

/// Capacity of a stream's send queue.
const QUEUED_FRAMES_MAX: usize = 4_096;
/// After a stream closes or fails to open, messages fail for this long without an attempt to reconnect.
const RECONNECT_DELAY: Duration = Duration::from_millis(100);
/// After this many timeouts without a response, the stream is considered dead and is reopened. Otherwise only the keepalive would
/// detect a peer that vanished without closing the connection.
const CONSECUTIVE_TIMEOUTS_MAX: u32 = 16;
/// The timeouts must also span this long. The heartbeats of many shards time out together, and over a slow link they do
/// so before the handshakes of a new connection can finish.
const UNRESPONSIVE_TIME_MIN: Duration = Duration::from_secs(2);
/// Once this many requests are pending, those whose callers have stopped waiting are dropped.
const PENDING_SWEEP_THRESHOLD: usize = 4_096;

/// One node's transport, shared by all of its replicas.
pub(crate) struct GrpcTransport {
    peers: Arc<Peers>,
    links: Mutex<HashMap<NodeId, Arc<Link>>>,
    tasks: Tasks,
    /// Limits this node to sending one snapshot at a time.
    snapshot_permit: Arc<Semaphore>,
    /// Set once the node has started.
    pub(crate) engine: OnceLock<Weak<Engine>>,
}

type ResponseReceiver = oneshot::Receiver<Result<Bytes, TransportError>>;

/// Larger frames take noticeable time to transmit on a slow network, and extend the timeouts.
const SMALL_FRAME_BYTES: usize = 64 << 10;
/// Maximum time added to a caller's timeout for the transmission of large frames.
const EXTRA_TIMEOUT_MAX: Duration = Duration::from_secs(20);

/// The connection to one peer.
struct Link {
    node: NodeId,
    /// Held until the peer has installed the snapshot, because it accepts only one at a time.
    snapshots: Arc<Semaphore>,
    state: Mutex<LinkState>,
    next_number: AtomicU64,
}

#[derive(Default)]
struct LinkState {
    stream: Option<(mpsc::Sender<ReplicaFrame>, CancellationToken)>,
    /// Timeouts since the last response.
    consecutive_timeouts: u32,
    /// When the first of them occurred.
    first_timeout_at: Option<Instant>,
    waiting: HashMap<u64, oneshot::Sender<Result<Bytes, TransportError>>>,
    /// The number and estimated transmission time, at 8 Mbit/s, of each large frame in flight. openraft's timeouts are sized for
    /// heartbeats. Without extra time, an append of several megabytes would time out and be resent repeatedly, blocking every frame
    /// queued after it.
    large_frames: VecDeque<(u64, Duration)>,
    /// When all large frames are expected to have arrived.
    busy_until: Option<Instant>,
    down_until: Option<(Instant, String)>,
    /// Whether the current outage of the peer has been logged.
    logged_down: bool,
}

impl GrpcTransport {
    pub(crate) fn new(peers: Arc<Peers>, tasks: Tasks) -> Self {
        Self {
            peers,
            links: Mutex::new(HashMap::new()),
            tasks,
            snapshot_permit: Arc::new(Semaphore::new(1)),
            engine: OnceLock::new(),
        }
    }

    fn link(&self, node: NodeId) -> Arc<Link> {
        let mut links = self.links.lock();
        Arc::clone(links.entry(node).or_insert_with(|| {
            Arc::new(Link {
                node,
                snapshots: Arc::new(Semaphore::new(1)),
                state: Mutex::default(),
                next_number: AtomicU64::new(1),
            })
        }))
    }

    /// Enqueues a frame, and opens a stream if there is none. Returns a receiver for the response, or for an error if the stream
    /// closes, and the estimated time to transmit this frame and those queued before it.
    fn enqueue(
        &self,
        link: &Arc<Link>,
        target: &Target,
        frame: Frame,
    ) -> Result<(ResponseReceiver, Duration), TransportError> {
        let mut state = link.state.lock();
        if let Some((until, why)) = &state.down_until {
            if Instant::now() < *until {
                return Err(TransportError::Unreachable(why.clone()));
            }
            state.down_until = None;
        }
        let number = link.next_number.fetch_add(1, Ordering::Relaxed);
        let bytes = frame.body.len();
        let message = ReplicaFrame {
            number,
            shard: target.shard.0,
            from_replica: target.from,
            to_replica: target.to,
            kind: frame.kind as u32,
            body: frame.body.into(),
            alone: frame.alone,
        };
        let stream = match &state.stream {
            Some((stream, _)) => stream.clone(),
            None => {
                (state.consecutive_timeouts, state.busy_until) = (0, None);
                state.large_frames.clear();
                let opened = self.open(link, &target.member.address);
                let stream = opened.0.clone();
                state.stream = Some(opened);
                stream
            }
        };
        stream
            .try_send(message)
            .map_err(|_| TransportError::Lost(format!("the stream to {} accepts no more messages", link.node)))?;
        let (responder, response) = oneshot::channel();
        if state.waiting.len() >= PENDING_SWEEP_THRESHOLD {
            state.waiting.retain(|_, waiting| !waiting.is_closed());
        }
        state.waiting.insert(number, responder);
        Ok((response, state.busy_for(number, bytes)))
    }

    /// Opens a stream in the background. Frames can be enqueued immediately, and are sent once it is open.
    fn open(&self, link: &Arc<Link>, fallback: &str) -> (mpsc::Sender<ReplicaFrame>, CancellationToken) {
        let (send, receive) = mpsc::channel(QUEUED_FRAMES_MAX);
        let (peers, link, fallback) = (Arc::clone(&self.peers), Arc::clone(link), fallback.to_owned());
        let (own_sender, task_cancel) = (send.clone(), CancellationToken::new());
        let cancel = task_cancel.clone();
        let stopping = self.tasks.stopping();
        self.tasks.spawn(Kind::Job, "stream to another node", async move {
            let why = tokio::select! {
                why = run(&peers, &link, &fallback, receive) => why,
                () = task_cancel.cancelled() => "no response for a long time".to_owned(),
            };
            peers.forget(link.node);
            let waiting = {
                let mut state = link.state.lock();
                if state
                    .stream
                    .as_ref()
                    .is_some_and(|(stream, _)| stream.same_channel(&own_sender))
                {
                    state.stream = None;
                    state.down_until = Some((Instant::now() + RECONNECT_DELAY, why.clone()));
                }
                let first = !std::mem::replace(&mut state.logged_down, true);
                if first && !stopping.is_cancelled() {
                    tracing::warn!(node = %link.node, why, "another node is unreachable");
                }
                std::mem::take(&mut state.waiting)
            };
            tracing::debug!(node = %link.node, why, waiting = waiting.len(), "the stream to another node closed");
            for (_, responder) in waiting {
                let _ = responder.send(Err(TransportError::Lost(why.clone())));
            }
        });
        (send, cancel)
    }
}

impl LinkState {
    /// Counts a timeout. Returns whether the stream is now considered dead.
    fn record_timeout(&mut self, now: Instant) -> bool {
        if self.consecutive_timeouts == 0 {
            self.first_timeout_at = Some(now);
        }
        self.consecutive_timeouts += 1;
        self.consecutive_timeouts >= CONSECUTIVE_TIMEOUTS_MAX
            && self
                .first_timeout_at
                .is_some_and(|since| now >= since + UNRESPONSIVE_TIME_MIN)
    }

    /// Updates the estimate after a response to frame `number`. The stream is ordered, so all earlier frames have arrived too.
    fn record_arrival(&mut self, number: u64) {
        while self.large_frames.front().is_some_and(|(oldest, _)| *oldest <= number) {
            self.large_frames.pop_front();
        }
        let left: Duration = self.large_frames.iter().map(|(_, time)| *time).sum();
        let latest = Instant::now() + left;
        self.busy_until = self
            .busy_until
            .map(|until| until.min(latest))
            .filter(|_| !left.is_zero());
    }

    /// Accounts for a new frame of `bytes` bytes. Returns the estimated time until it has been transmitted.
    fn busy_for(&mut self, number: u64, bytes: usize) -> Duration {
        let now = Instant::now();
        let before = self
            .busy_until
            .map_or(Duration::ZERO, |until| until.saturating_duration_since(now));
        let own = match u64::try_from(bytes) {
            Ok(micros) if bytes > SMALL_FRAME_BYTES => Duration::from_micros(micros),
            _ => Duration::ZERO,
        };
        if !own.is_zero() {
            self.large_frames.push_back((number, own));
        }
        let busy = (before + own).min(EXTRA_TIMEOUT_MAX);
        self.busy_until = (!busy.is_zero()).then(|| now + busy);
        busy
    }
}

impl Link {
    fn timed_out(&self) {
        let mut state = self.state.lock();
        if state.busy_until.is_some_and(|until| Instant::now() < until) {
            return;
        }
        if state.record_timeout(Instant::now())
            && let Some((_, cancel)) = &state.stream
        {
            cancel.cancel();
        }
    }
}

/// Runs one stream until it closes, and returns the reason.
async fn run(peers: &Peers, link: &Link, fallback: &str, frames: mpsc::Receiver<ReplicaFrame>) -> String {
    let mut client = match peers.cluster(link.node, fallback) {
        Ok(client) => client,
        Err(error) => return error.to_string(),
    };
    let mut responses = match client.replicate(ReceiverStream::new(frames)).await {
        Ok(responses) => responses.into_inner(),
        Err(status) => return status.message().to_owned(),
    };
    loop {
        match responses.next().await {
            Some(Ok(response)) => dispatch_response(link, response),
            Some(Err(status)) => return status.message().to_owned(),
            None => return "the other node closed the stream".to_owned(),
        }
    }
}

fn dispatch_response(link: &Link, response: ReplicaAnswer) {
    let waiting = {
        let mut state = link.state.lock();
        state.consecutive_timeouts = 0;
        if std::mem::take(&mut state.logged_down) {
            tracing::info!(node = %link.node, "another node is reachable again");
        }
        state.record_arrival(response.number);
        state.waiting.remove(&response.number)
    };
    let Some(waiting) = waiting else { return };
    let result = if response.refused.is_empty() {
        Ok(Bytes::from(response.body))
    } else {
        Err(TransportError::Unreachable(response.refused))
    };
    // The caller may have timed out.
    let _ = waiting.send(result);
}

impl Transport for GrpcTransport {
    fn call(
        &self,
        target: &Target,
        frame: Frame,
        timeout: Duration,
    ) -> BoxFuture<'static, Result<Bytes, TransportError>> {
        let engine = self.engine.get().and_then(Weak::upgrade);
        if engine.is_some_and(|engine| engine.abstains(target.shard, frame.kind)) {
            let why = "this replica has lost entries, so it asks for no votes";
            return Box::pin(async { Err(TransportError::Unreachable(why.to_owned())) });
        }
        let link = self.link(target.member.node());
        let enqueued = self.enqueue(&link, target, frame);
        Box::pin(async move {
            let (response, busy) = enqueued?;
            match tokio::time::timeout(timeout + busy, response).await {
                Ok(Ok(result)) => result,
                Ok(Err(_)) => Err(TransportError::Lost("the stream has ended".to_owned())),
                Err(_) => {
                    link.timed_out();
                    Err(TransportError::Timeout { after: timeout })
                }
            }
        })
    }

    fn send_snapshot(
        &self,
        target: &Target,
        frame: Frame,
        files: SnapshotFiles,
        timeout: Duration,
    ) -> BoxFuture<'static, Result<Bytes, TransportError>> {
        let engine = self.engine.get().and_then(Weak::upgrade);
        if engine.is_some_and(|engine| !engine.may_send_snapshot(target.shard)) {
            let why = "this replica is corrupt or was removed; another must send the snapshot";
            return Box::pin(async { Err(TransportError::Unreachable(why.to_owned())) });
        }
        let (peers, snapshot_permit, target) = (
            Arc::clone(&self.peers),
            Arc::clone(&self.snapshot_permit),
            target.clone(),
        );
        let link = self.link(target.member.node());
        Box::pin(async move {
            let peer_permit = tokio::time::timeout(timeout, link.snapshots.acquire()).await;
            let _peer_permit = peer_permit.map_err(|_| TransportError::Timeout { after: timeout })?;
            let permit = tokio::time::timeout(timeout, snapshot_permit.acquire_owned()).await;
            let permit = permit.map_err(|_| TransportError::Timeout { after: timeout })?;
            let permit = permit.map_err(|_| TransportError::Lost("the node is stopping".to_owned()))?;
            snapshots::send(&peers, &target, frame, &files, (permit, timeout)).await
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_frame_may_take_as_long_as_the_large_ones_before_it() {
        let mut link = LinkState::default();
        assert_eq!(link.busy_for(1, 1_000), Duration::ZERO, "a heartbeat alone");
        let first = link.busy_for(2, 1_000_000);
        assert_eq!(first, Duration::from_secs(1));
        let behind = link.busy_for(3, 1_000);
        assert!(
            behind <= first && behind > first / 2,
            "{behind:?}: a heartbeat behind it"
        );
        let second = link.busy_for(4, 1_000_000);
        assert!(second > first, "{second:?}");
        link.record_arrival(3);
        let left = link.busy_for(5, 1_000);
        assert!(left <= first && left > first / 2, "{left:?}: the first one has arrived");
        assert_eq!(link.busy_for(6, 100_000_000), EXTRA_TIMEOUT_MAX);
        link.record_arrival(6);
        assert_eq!(link.busy_for(7, 1_000), Duration::ZERO);
    }

    #[test]
    fn a_burst_of_timeouts_does_not_close_a_stream_but_lasting_silence_does() {
        let (mut link, now) = (LinkState::default(), Instant::now());
        for _ in 0..4 * CONSECUTIVE_TIMEOUTS_MAX {
            assert!(!link.record_timeout(now));
        }
        assert!(link.record_timeout(now + UNRESPONSIVE_TIME_MIN));
    }
}
