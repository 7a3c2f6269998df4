//! What a node knows of the cluster's backups. Every node keeps the times in files, so that the metrics survive restarts.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::{Duration, Instant};

use parking_lot::Mutex;
use waggle_config::identity::{self, Access, IdentityError};
use waggle_domain::base::time::Millis;
use waggle_domain::cluster::meta::ShardId;

/// The archive's time changes every few seconds, and reaches the disk only this often.
const SAVE_EVERY: i64 = 60 * Millis::SECOND;
/// A follower of the log that has not asked for this long is not waited for.
const FOLLOWER_SILENCE_MAX: Duration = Duration::from_secs(15);
/// A full backup after this long without a follower means that continuous backup was turned off.
const ARCHIVE_ABANDONED_AFTER: i64 = Millis::DAY;

struct SavedTime {
    file: PathBuf,
    /// The time, and the one in the file.
    at: Mutex<(Millis, Millis)>,
}

impl SavedTime {
    fn load(file: PathBuf) -> Self {
        let text = std::fs::read_to_string(&file).unwrap_or_default();
        let at = Millis(text.trim().parse().unwrap_or(0));
        Self {
            file,
            at: Mutex::new((at, at)),
        }
    }

    fn get(&self) -> Option<Millis> {
        Some(self.at.lock().0).filter(|at| at.0 > 0)
    }

    fn set(&self, at: Millis, tolerance: i64) -> Result<(), IdentityError> {
        {
            let (known, saved) = &mut *self.at.lock();
            *known = at;
            if (at.0 - saved.0).abs() <= tolerance {
                return Ok(());
            }
            *saved = at;
        }
        identity::write(&self.file, format!("{}\n", at.0).as_bytes(), Access::Everyone)
    }
}

pub(crate) struct LastBackup {
    began: SavedTime,
    archived_until: SavedTime,
    drilled: SavedTime,
    /// The size of the last backup, or 0, and the file that keeps it.
    bytes: AtomicU64,
    bytes_file: PathBuf,
    /// When a follower of the log last asked, and for which entries.
    asked: Mutex<Option<(Instant, BTreeMap<u32, u64>)>>,
}

impl LastBackup {
    pub(crate) fn load(cluster_dir: &Path) -> Self {
        let bytes_file = cluster_dir.join("last-backup-bytes");
        let bytes = std::fs::read_to_string(&bytes_file).unwrap_or_default();
        Self {
            bytes: AtomicU64::new(bytes.trim().parse().unwrap_or(0)),
            bytes_file,
            began: SavedTime::load(cluster_dir.join("last-backup")),
            archived_until: SavedTime::load(cluster_dir.join("archived-until")),
            drilled: SavedTime::load(cluster_dir.join("last-drill")),
            asked: Mutex::default(),
        }
    }

    /// When the last complete backup of the whole cluster began.
    pub(crate) fn get(&self) -> Option<Millis> {
        self.began.get()
    }

    /// Blocks.
    pub(crate) fn set(&self, at: Millis) -> Result<(), IdentityError> {
        if self
            .archived_until()
            .is_some_and(|until| at.0 - until.0 > ARCHIVE_ABANDONED_AFTER)
        {
            self.archived_until.set(Millis(0), 0)?;
        }
        self.began.set(at, 0)
    }

    pub(crate) fn bytes(&self) -> Option<u64> {
        Some(self.bytes.load(Ordering::Relaxed)).filter(|bytes| *bytes > 0)
    }

    /// Blocks.
    pub(crate) fn set_bytes(&self, bytes: u64) -> Result<(), IdentityError> {
        self.bytes.store(bytes, Ordering::Relaxed);
        identity::write(&self.bytes_file, format!("{bytes}\n").as_bytes(), Access::Everyone)
    }

    /// The last moment that continuous backup can restore. Before its first base, when it first asked.
    pub(crate) fn archived_until(&self) -> Option<Millis> {
        self.archived_until.get()
    }

    /// Blocks.
    pub(crate) fn note_follower(
        &self,
        next_indexes: BTreeMap<u32, u64>,
        until: Millis,
        now: Millis,
    ) -> Result<(), IdentityError> {
        *self.asked.lock() = Some((Instant::now(), next_indexes));
        let first = if until.0 > 0 { until } else { now };
        // A time from a clock that was ahead would hide an archive that has stopped since.
        let known = self.archived_until().unwrap_or(first).max(until).min(now);
        self.archived_until.set(known, SAVE_EVERY)
    }

    /// When a restore drill last succeeded.
    pub(crate) fn drilled(&self) -> Option<Millis> {
        self.drilled.get()
    }

    /// Blocks.
    pub(crate) fn set_drilled(&self, at: Millis) -> Result<(), IdentityError> {
        self.drilled.set(at, 0)
    }

    /// Whether a follower of the log is running and has yet to read an entry.
    pub(crate) fn is_awaited(&self, shard: ShardId, index: u64) -> bool {
        self.asked.lock().as_ref().is_some_and(|(at, next_indexes)| {
            at.elapsed() < FOLLOWER_SILENCE_MAX && next_indexes.get(&shard.0).is_some_and(|next| *next <= index)
        })
    }
}
