use std::sync::atomic::AtomicUsize;

use futures::stream;

use super::*;
use crate::ports::{Frame, NoRemote, SnapshotFiles};
use crate::types::{LeaderId, LogEntry, Payload};

/// A follower that accepts the first `accepted` requests and never receives the rest.
struct Follower {
    accepted: usize,
    calls: AtomicUsize,
}

impl Wire for Follower {
    fn call(&self, _: &Target, _: Frame, timeout: Duration) -> BoxFuture<'static, Result<Bytes, WireError>> {
        let response = if self.calls.fetch_add(1, Ordering::Relaxed) < self.accepted {
            Ok(Reply(Ok(AppendEntriesResponse::<Types>::Success)).to_bytes())
        } else {
            Err(WireError::Timeout { after: timeout })
        };
        Box::pin(std::future::ready(response))
    }

    fn send_snapshot(
        &self,
        target: &Target,
        frame: Frame,
        files: SnapshotFiles,
        timeout: Duration,
    ) -> BoxFuture<'static, Result<Bytes, WireError>> {
        NoRemote.send_snapshot(target, frame, files, timeout)
    }
}

#[derive(Clone, Copy)]
enum Step {
    /// A request with the entry of this index.
    Append(u64),
    /// A commit notice after the entry of this index.
    Notice(u64),
    /// A linearizable read begins.
    Read,
}
use Step::{Append, Notice, Read};

fn request(previous: u64, entry: Option<u64>) -> AppendEntriesRequest<Types> {
    let log_id = |index| LogId::new(LeaderId { term: 1, node_id: 1 }, index);
    let entry = entry.map(|index| LogEntry {
        log_id: log_id(index),
        payload: Payload::Blank,
    });
    AppendEntriesRequest {
        vote: Vote::new_committed(1, 1),
        prev_log_id: Some(log_id(previous)),
        entries: entry.into_iter().collect(),
        leader_commit: None,
    }
}

/// The matched indexes that openraft is given, up to the first error. Responses arrive after the last ready step.
async fn reported(steps: impl Stream<Item = Step> + Send + 'static, accepted: usize) -> Vec<u64> {
    let calls = AtomicUsize::new(0);
    let wire: Arc<dyn Wire> = Arc::new(Follower { accepted, calls });
    let signals = Arc::new(LeaderSignals::default());
    let mut network = Network::new(ShardId(1), 1, &wire, Arc::clone(&signals));
    let mut connection = network.new_client(2, &Member::default()).await;
    let requests = steps.filter_map(move |step| {
        std::future::ready(match step {
            Append(index) => Some(request(index - 1, Some(index))),
            Notice(index) => Some(request(index, None)),
            Read => {
                signals.begin_read();
                None
            }
        })
    });
    let option = RPCOption::new(Duration::from_secs(1));
    let mut results = connection.stream_append(requests.boxed(), option).await.unwrap();
    let mut indexes = Vec::new();
    while let Some(Ok(Ok(Some(matched)))) = results.next().await {
        indexes.push(matched.index);
    }
    indexes
}

#[tokio::test]
async fn a_response_from_before_a_read_does_not_acknowledge_a_notice_from_after_it() {
    let sent = stream::iter([Append(5), Read, Notice(5)]);
    let delayed = sent.clone().chain(stream::pending());
    let dropped = stream::iter([Append(5), Read, Notice(5), Append(6)]);
    assert!(reported(sent, 1).await.is_empty());
    assert!(reported(delayed, 1).await.is_empty());
    assert!(reported(dropped, 1).await.is_empty());
}

#[tokio::test]
async fn a_later_response_releases_a_withheld_one_even_if_it_is_withheld_itself() {
    assert_eq!(reported(stream::iter([Append(5), Read, Notice(5)]), 2).await, [5]);
    let steps = [Append(5), Read, Notice(5), Append(6), Read, Notice(6)];
    assert_eq!(reported(stream::iter(steps), 2).await, [5]);
    assert_eq!(reported(stream::iter(steps), 3).await, [5, 6]);
}

#[tokio::test]
async fn a_response_that_cannot_confirm_a_later_read_is_not_delayed() {
    assert_eq!(reported(stream::iter([Read, Append(5), Notice(5)]), 1).await, [5]);
    assert_eq!(reported(stream::iter([Append(5), Read, Append(6)]), 1).await, [5]);
}

/// A follower with the entries up to an index, which a test can lower.
struct Disk(AtomicU64);

impl Wire for Disk {
    fn call(&self, _: &Target, frame: Frame, _: Duration) -> BoxFuture<'static, Result<Bytes, WireError>> {
        let request = AppendEntriesRequest::<Types>::from_bytes(&frame.body).unwrap();
        let response = if request.prev_log_id.unwrap().index > self.0.load(Ordering::Relaxed) {
            AppendEntriesResponse::<Types>::Conflict
        } else {
            self.0
                .fetch_max(last_log_id(&request).unwrap().index, Ordering::Relaxed);
            AppendEntriesResponse::Success
        };
        Box::pin(std::future::ready(Ok(Reply(Ok(response)).to_bytes())))
    }

    fn send_snapshot(
        &self,
        target: &Target,
        frame: Frame,
        files: SnapshotFiles,
        timeout: Duration,
    ) -> BoxFuture<'static, Result<Bytes, WireError>> {
        NoRemote.send_snapshot(target, frame, files, timeout)
    }
}

#[tokio::test]
async fn only_a_conflict_with_what_was_acknowledged_to_this_leader_is_a_reversion() {
    let (disk, signals) = (Arc::new(Disk(4.into())), Arc::new(LeaderSignals::default()));
    let wire: Arc<dyn Wire> = Arc::clone(&disk) as _;
    let connection = Network::new(ShardId(1), 1, &wire, Arc::clone(&signals))
        .new_client(2, &Member::default())
        .await;
    let send = |request: AppendEntriesRequest<Types>| connection.append(&request, Duration::from_secs(1));
    let overtaken = send(request(5, None));
    send(request(4, Some(5))).await.unwrap();
    assert!(overtaken.await.unwrap().is_conflict() && send(request(6, None)).await.unwrap().is_conflict());
    disk.0.store(3, Ordering::Relaxed);
    let later_leader = AppendEntriesRequest {
        vote: Vote::new_committed(2, 1),
        ..request(5, None)
    };
    assert!(send(later_leader).await.unwrap().is_conflict());
    assert!(!signals.acknowledgements.is_reverted(2, 1));
    assert!(send(request(5, None)).await.is_err());
    assert!(signals.acknowledgements.is_reverted(2, 1) && !signals.acknowledgements.is_reverted(2, 2));
}
