//! Writes snapshot files on demand, for followers that need entries which were purged from the log.
//!
//! openraft requires a snapshot before it purges entries, and identifies the snapshot by a log position. The tables are durable
//! without one, so openraft is given only the position. The files are written when a follower needs them, and all followers share
//! them until the log is released at a later position. Files older than the release index are never reused. See
//! docs/develop/design/replication.md#snapshots.

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use tokio::sync::{Mutex, Semaphore};

use crate::error::Fault;
use crate::machine::build_snapshot;
use crate::ports::{SnapshotFiles, StateStore};
use crate::snapshot_need::{SnapshotNeed, TransferGuard};
use crate::types::SnapshotMeta;

/// What openraft passes around as the data of a snapshot.
#[derive(Clone)]
pub enum SnapshotData {
    /// Files that were received from the leader.
    Files(SnapshotFiles),
    /// Files that the sender writes when it needs them.
    Unwritten(Unwritten),
}

/// A handle to snapshot files that may not exist yet.
#[derive(Clone)]
pub struct Unwritten(Arc<SnapshotSource>);

/// Snapshot files that are ready to be sent to a follower.
pub(crate) struct PreparedSnapshot {
    /// The position of the files, which may be later than the one that openraft knows.
    pub(crate) meta: SnapshotMeta,
    pub(crate) files: SnapshotFiles,
    /// Hold this until the transfer ends: it delays the release of the log.
    pub(crate) transfer: TransferGuard,
}

/// Provides the snapshot files of one replica.
pub(crate) struct SnapshotSource {
    state: Arc<dyn StateStore>,
    need: Arc<SnapshotNeed>,
    /// Shared by all replicas, so that the node writes at most one snapshot at a time.
    building: Arc<Semaphore>,
    /// One caller writes the files; the others wait and then reuse them.
    write_lock: Arc<Mutex<()>>,
    /// The release index. Entries up to it may be purged, so a follower could not catch up from an older snapshot.
    released: AtomicU64,
}

impl SnapshotSource {
    pub(crate) fn new(
        state: Arc<dyn StateStore>,
        need: Arc<SnapshotNeed>,
        building: Arc<Semaphore>,
        released: u64,
    ) -> Arc<Self> {
        Arc::new(Self {
            state,
            need,
            building,
            write_lock: Arc::default(),
            released: AtomicU64::new(released),
        })
    }

    pub(crate) fn release(&self, index: u64) {
        self.released.fetch_max(index, Ordering::SeqCst);
    }

    pub(crate) fn unwritten(self: &Arc<Self>) -> SnapshotData {
        SnapshotData::Unwritten(Unwritten(Arc::clone(self)))
    }
}

impl Unwritten {
    /// Returns the current snapshot files, and writes them first if they are missing or too old. Returns `None` if the log was
    /// released past `known`, the position that openraft knows, because replication could not continue from there.
    pub(crate) async fn get_or_write(&self, known: &SnapshotMeta) -> Result<Option<PreparedSnapshot>, Fault> {
        let source = Arc::clone(&self.0);
        let transfer = source.need.begin_transfer();
        let released = source.released.load(Ordering::SeqCst);
        if known.last_log_id.is_none_or(|last| last.index < released) {
            return Ok(None);
        }
        let write_lock = Arc::clone(&source.write_lock).lock_owned().await;
        let permit = Arc::clone(&source.building).acquire_owned().await.ok();
        let writing = tokio::task::spawn_blocking(move || {
            // The guards move into the task, because the write continues even if the caller is cancelled.
            let _held = (write_lock, permit);
            match source.state.current_snapshot()? {
                Some((meta, files)) if meta.last_log_id.is_some_and(|last| last.index >= released) => Ok((meta, files)),
                _ => build_snapshot(&*source.state, None),
            }
        });
        let (meta, files) = writing
            .await
            .map_err(|error| Fault::new("shard_worker_gone", format!("write a snapshot: {error}")))??;
        Ok(Some(PreparedSnapshot { meta, files, transfer }))
    }
}
