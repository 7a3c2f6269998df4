//! Synchronises snapshot builds, installs and transfers with each other and with reads of a shard's rows.
//!
//! An install replaces the rows in many write batches, and no snapshot build or read may use that intermediate state. A build
//! excludes installs with a per-shard mutex. A read takes no lock: it detects a concurrent install with a node-wide seqlock.
//! Reference-counted pins keep a snapshot directory from being cleaned up while it is in use.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Weak};
use std::time::{Duration, Instant};

use parking_lot::Mutex;
use waggle_domain::cluster::meta::ShardId;

/// How long an unused pin is remembered, from the last time its directory was pinned.
const PIN_RETENTION: Duration = Duration::from_secs(3_600);

/// The snapshot locks, pins and seqlock of all shards of a node.
#[derive(Default)]
pub(crate) struct SnapshotLocks {
    shard_locks: Mutex<BTreeMap<ShardId, Arc<Mutex<()>>>>,
    /// The pinned directories, each with the time it was last pinned. Most are pinned for a transfer to a follower.
    pins: Mutex<BTreeMap<PathBuf, (Weak<Path>, Instant)>>,
    /// With `installs_completed`, the seqlock. The two differ while an install is in progress, and after one has failed.
    installs_begun: AtomicU64,
    installs_completed: AtomicU64,
}

impl SnapshotLocks {
    /// The mutex that is held while an install replaces the shard's rows, and while a snapshot is published, looked up or removed.
    /// A build takes its RocksDB view under it, because a view taken during an install would contain only some of the rows.
    pub(super) fn shard_lock(&self, shard: ShardId) -> Arc<Mutex<()>> {
        Arc::clone(self.shard_locks.lock().entry(shard).or_default())
    }

    /// Protects `directory` from cleanup until the caller drops the returned path and all its clones.
    pub(crate) fn pin(&self, directory: PathBuf) -> Arc<Path> {
        let mut pins = self.pins.lock();
        pins.retain(|_, (pin, pinned_at)| pin.strong_count() > 0 || pinned_at.elapsed() < PIN_RETENTION);
        let existing = pins.get(&directory).and_then(|(pin, _)| pin.upgrade());
        let shared: Arc<Path> = existing.unwrap_or_else(|| Arc::from(directory.as_path()));
        pins.insert(directory, (Arc::downgrade(&shared), Instant::now()));
        shared
    }

    /// Whether `directory` is in use, or was last pinned less than `within` ago. That grace period lets an interrupted transfer
    /// resume with the same files.
    pub(super) fn is_pinned(&self, directory: &Path, within: Duration) -> bool {
        let pins = self.pins.lock();
        pins.get(directory)
            .is_some_and(|(pin, pinned_at)| pin.strong_count() > 0 || pinned_at.elapsed() < within)
    }

    pub(super) fn begin_install(&self) {
        self.installs_begun.fetch_add(1, Ordering::SeqCst);
    }

    /// Must be called only after all rows are written. A failed install does not call it, so [`Self::read_validate`] returns false
    /// until the database is reopened.
    pub(super) fn end_install(&self) {
        self.installs_completed.fetch_add(1, Ordering::SeqCst);
    }

    /// Begins a seqlock read. The caller then takes its RocksDB view and passes the result to [`Self::read_validate`].
    pub(crate) fn read_begin(&self) -> u64 {
        self.installs_completed.load(Ordering::SeqCst)
    }

    /// Returns true if no install, of any shard, was in progress since [`Self::read_begin`] returned `sequence`. Otherwise the caller
    /// must check its view for the shard's install intent. This runs on every read, and two counters are cheaper than that lookup.
    pub(crate) fn read_validate(&self, sequence: u64) -> bool {
        self.installs_begun.load(Ordering::SeqCst) == sequence
    }
}
