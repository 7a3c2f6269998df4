//! Who may touch the rows and the snapshot files of a shard: builder, installer, senders and readers meet here.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Weak};
use std::time::{Duration, Instant};

use parking_lot::Mutex;
use waggle_domain::cluster::meta::ShardId;

/// How long it is remembered that somebody read a directory.
const PIN_RETENTION: Duration = Duration::from_secs(3_600);

/// What the snapshots of a node share.
#[derive(Default)]
pub(crate) struct SnapshotLocks {
    shard_locks: Mutex<BTreeMap<ShardId, Arc<Mutex<()>>>>,
    /// Directories that somebody reads, most of all to send them to a follower, and when he began.
    pins: Mutex<BTreeMap<PathBuf, (Weak<Path>, Instant)>>,
    installs_begun: AtomicU64,
    installs_completed: AtomicU64,
}

impl SnapshotLocks {
    /// Held while rows are replaced and while a snapshot is published: a view taken in between would show half of them.
    pub(super) fn shard_lock(&self, shard: ShardId) -> Arc<Mutex<()>> {
        Arc::clone(self.shard_locks.lock().entry(shard).or_default())
    }

    /// The directory for somebody who reads it: it stays while he holds what he got.
    pub(crate) fn pin(&self, directory: PathBuf) -> Arc<Path> {
        let mut pins = self.pins.lock();
        pins.retain(|_, (pin, pinned_at)| pin.strong_count() > 0 || pinned_at.elapsed() < PIN_RETENTION);
        let existing = pins.get(&directory).and_then(|(pin, _)| pin.upgrade());
        let shared: Arc<Path> = existing.unwrap_or_else(|| Arc::from(directory.as_path()));
        pins.insert(directory, (Arc::downgrade(&shared), Instant::now()));
        shared
    }

    /// Whether somebody reads a directory, or began to within this time: a transfer that broke off goes on with the same files.
    pub(super) fn is_pinned(&self, directory: &Path, within: Duration) -> bool {
        let pins = self.pins.lock();
        pins.get(directory)
            .is_some_and(|(pin, pinned_at)| pin.strong_count() > 0 || pinned_at.elapsed() < within)
    }

    pub(super) fn begin_install(&self) {
        self.installs_begun.fetch_add(1, Ordering::SeqCst);
    }

    /// Only after all rows are there: an installation that failed stays begun.
    pub(super) fn end_install(&self) {
        self.installs_completed.fetch_add(1, Ordering::SeqCst);
    }

    /// To be asked for before a view is taken.
    pub(crate) fn read_begin(&self) -> u64 {
        self.installs_completed.load(Ordering::SeqCst)
    }

    /// Whether no installation touched a view that was taken since [`Self::read_begin`]. Two counters instead of a look at the
    /// rows: this is asked at every read.
    pub(crate) fn read_validate(&self, sequence: u64) -> bool {
        self.installs_begun.load(Ordering::SeqCst) == sequence
    }
}
