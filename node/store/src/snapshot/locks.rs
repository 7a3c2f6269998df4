//! Who may touch the rows and the snapshot files of a shard: builder, installer, senders and readers meet here.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Weak};
use std::time::{Duration, Instant};

use parking_lot::Mutex;
use waggle_domain::cluster::meta::ShardId;

/// How long it is remembered that somebody read a directory.
const REMEMBERED: Duration = Duration::from_secs(3_600);

/// What the snapshots of a node share.
#[derive(Default)]
pub(crate) struct Snapshots {
    turns: Mutex<BTreeMap<ShardId, Arc<Mutex<()>>>>,
    /// Directories that somebody reads, most of all to send them to a follower, and when he began.
    lent: Mutex<BTreeMap<PathBuf, (Weak<Path>, Instant)>>,
    begun: AtomicU64,
    ended: AtomicU64,
}

impl Snapshots {
    /// Held while rows are replaced and while a snapshot is published: a view taken in between would show half of them.
    pub(super) fn turn(&self, shard: ShardId) -> Arc<Mutex<()>> {
        Arc::clone(self.turns.lock().entry(shard).or_default())
    }

    /// The directory for somebody who reads it: it stays while he holds what he got.
    pub(crate) fn lend(&self, directory: PathBuf) -> Arc<Path> {
        let mut lent = self.lent.lock();
        lent.retain(|_, (lent, at)| lent.strong_count() > 0 || at.elapsed() < REMEMBERED);
        let known = lent.get(&directory).and_then(|(lent, _)| lent.upgrade());
        let shared: Arc<Path> = known.unwrap_or_else(|| Arc::from(directory.as_path()));
        lent.insert(directory, (Arc::downgrade(&shared), Instant::now()));
        shared
    }

    /// Whether somebody reads a directory, or began to within this time: a transfer that broke off goes on with the same files.
    pub(super) fn is_lent(&self, directory: &Path, within: Duration) -> bool {
        let lent = self.lent.lock();
        lent.get(directory)
            .is_some_and(|(lent, at)| lent.strong_count() > 0 || at.elapsed() < within)
    }

    pub(super) fn begin_install(&self) {
        self.begun.fetch_add(1, Ordering::SeqCst);
    }

    /// Only after all rows are there: an installation that failed stays begun.
    pub(super) fn end_install(&self) {
        self.ended.fetch_add(1, Ordering::SeqCst);
    }

    /// To be asked for before a view is taken.
    pub(crate) fn quiet(&self) -> u64 {
        self.ended.load(Ordering::SeqCst)
    }

    /// Whether no installation touched a view that was taken since [`Self::quiet`]. Two counters instead of a look at the
    /// rows: this is asked at every read.
    pub(crate) fn is_still(&self, quiet: u64) -> bool {
        self.begun.load(Ordering::SeqCst) == quiet
    }
}
