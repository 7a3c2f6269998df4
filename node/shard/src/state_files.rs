//! The state of a replica for followers whose entries are gone from the log.
//!
//! openraft wants a snapshot before it lets old entries go, and names it by a position. The tables survive a crash without
//! one, so a position is all that it gets. Files are written when a follower needs them, once for all of them until the log
//! goes on to the next position: docs/develop/design/replication.md#snapshots.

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
    /// It arrived.
    Files(SnapshotFiles),
    /// It is written by whoever sends it.
    Unwritten(Unwritten),
}

/// A promise of files.
#[derive(Clone)]
pub struct Unwritten(Arc<SnapshotSource>);

/// Files for a follower.
pub(crate) struct PreparedSnapshot {
    /// What they hold: at least what openraft knows.
    pub(crate) meta: SnapshotMeta,
    pub(crate) files: SnapshotFiles,
    /// To be held until they have arrived: the log stays meanwhile.
    pub(crate) transfer: TransferGuard,
}

/// Where the files of a replica come from.
pub(crate) struct SnapshotSource {
    state: Arc<dyn StateStore>,
    need: Arc<SnapshotNeed>,
    /// Of this node: at most one snapshot is written at a time.
    building: Arc<Semaphore>,
    /// One writes; others wait, and take what he wrote.
    write_lock: Arc<Mutex<()>>,
    /// Entries up to here may be gone from the log: older files lead nowhere.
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
    /// The files, written if there are none. None: the log went on from the position that openraft `knows`, and would not
    /// lead on from there.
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
            // Here and not outside: a caller who gives up does not stop the work.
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
