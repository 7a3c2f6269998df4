use std::sync::atomic::AtomicU64;

use super::*;
use crate::ports::{Frame, NoRemote, SnapshotFiles};
use crate::types::{LeaderId, LogEntry, Payload};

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

fn is_conflict(result: Result<AppendResult<Types>, RpcError>) -> bool {
    matches!(result, Ok(Err(AppendError::Conflict { .. })))
}

/// A follower with the entries up to an index, which a test can lower.
struct Disk(AtomicU64);

impl Transport for Disk {
    fn call(&self, _: &Target, frame: Frame, _: Duration) -> BoxFuture<'static, Result<Bytes, TransportError>> {
        let request = AppendEntriesRequest::<Types>::from_bytes(&frame.body).unwrap();
        let response = if request.prev_log_id.unwrap().index > self.0.load(Ordering::Relaxed) {
            AppendResponse::Conflict
        } else {
            self.0
                .fetch_max(last_log_id(&request).unwrap().index, Ordering::Relaxed);
            AppendResponse::Success
        };
        Box::pin(std::future::ready(Ok(Reply(Ok(response)).to_bytes())))
    }

    fn send_snapshot(
        &self,
        target: &Target,
        frame: Frame,
        files: SnapshotFiles,
        timeout: Duration,
    ) -> BoxFuture<'static, Result<Bytes, TransportError>> {
        NoRemote.send_snapshot(target, frame, files, timeout)
    }
}

#[tokio::test]
async fn only_a_conflict_with_what_was_acknowledged_to_this_leader_is_a_reversion() {
    let (disk, signals) = (Arc::new(Disk(4.into())), Arc::new(LeaderSignals::default()));
    let transport: Arc<dyn Transport> = Arc::clone(&disk) as _;
    let connection = Network::new(ShardId(1), 1, &transport, Arc::clone(&signals), Duration::from_secs(1))
        .new_client(2, &Member::default())
        .await;
    let send = |request: AppendEntriesRequest<Types>| connection.append(&request);
    let overtaken = send(request(5, None));
    send(request(4, Some(5))).await.unwrap().unwrap();
    assert!(is_conflict(overtaken.await) && is_conflict(send(request(6, None)).await));
    disk.0.store(3, Ordering::Relaxed);
    let later_leader = AppendEntriesRequest {
        vote: Vote::new_committed(2, 1),
        ..request(5, None)
    };
    assert!(is_conflict(send(later_leader).await));
    assert!(!signals.acknowledgements.is_reverted(2, 1));
    assert!(send(request(5, None)).await.is_err());
    assert!(signals.acknowledgements.is_reverted(2, 1) && !signals.acknowledgements.is_reverted(2, 2));
}

/// Never responds and never times out, as a transport that waits for large frames.
struct Silent;

impl Transport for Silent {
    fn call(&self, _: &Target, _: Frame, _: Duration) -> BoxFuture<'static, Result<Bytes, TransportError>> {
        Box::pin(std::future::pending())
    }

    fn send_snapshot(
        &self,
        _: &Target,
        _: Frame,
        _: SnapshotFiles,
        _: Duration,
    ) -> BoxFuture<'static, Result<Bytes, TransportError>> {
        Box::pin(std::future::pending())
    }
}

#[tokio::test]
async fn a_heartbeat_ends_at_its_timeout_and_an_append_at_shutdown() {
    let transport: Arc<dyn Transport> = Arc::new(Silent);
    let signals = Arc::new(LeaderSignals::default());
    let mut network = Network::new(
        ShardId(1),
        1,
        &transport,
        Arc::clone(&signals),
        Duration::from_millis(10),
    );
    let heartbeats = network.new_heartbeat_client(2, &Member::default()).await;
    assert!(matches!(
        heartbeats.append(&request(5, None)).await,
        Err(RPCError::Timeout(_))
    ));

    let replication = network.new_client(2, &Member::default()).await;
    let mut append = Box::pin(replication.append(&request(5, Some(6))));
    assert!(append.as_mut().now_or_never().is_none());
    signals.stopping.send_replace(true);
    assert!(matches!(append.await, Err(RPCError::Unreachable(_))));
}

#[test]
fn a_heartbeat_waits_only_for_entries_that_its_leader_sent_and_that_were_not_refused() {
    let barrier = crate::sync_barrier::SyncBarrier::default();
    let waits_for =
        |heartbeat: &AppendEntriesRequest<Types>| barrier.observe(heartbeat)?.last_log_id.map(|last| last.index);
    let heartbeat = request(4, None);
    assert_eq!(waits_for(&heartbeat), None);
    assert_eq!(waits_for(&request(4, Some(5))), None);
    assert_eq!(waits_for(&heartbeat), Some(5));
    let from_next_leader = AppendEntriesRequest {
        vote: Vote::new_committed(2, 3),
        ..request(4, None)
    };
    assert_eq!(waits_for(&from_next_leader), None);
    barrier.clear();
    assert_eq!(waits_for(&heartbeat), None);
}
