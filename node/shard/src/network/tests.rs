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
