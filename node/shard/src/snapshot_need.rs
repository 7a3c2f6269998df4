//! Decides when a replica compacts its log. To release the log is to allow it to be purged up to the applied index; openraft
//! calls that a snapshot.
//!
//! The tables are durable without the old entries, which are kept only for lagging followers. A follower that needs a purged
//! entry must be sent a full snapshot, so the log is kept until it is as large as the tables, or reaches a size limit.
//!
//! Below a hard limit, the log is not released during a snapshot transfer. Otherwise the entries after the snapshot could be
//! purged, and a slow follower would receive one snapshot after another without ever catching up.

use std::sync::atomic::{AtomicU32, AtomicU64, Ordering};
use std::sync::{Arc, Mutex, PoisonError, Weak};
use std::time::Duration;

use crate::error::Unavailable;
use crate::handle::ShardHandle;
use crate::propose::stopped;

/// How often each replica's log is checked.
const CHECK_INTERVAL: Duration = Duration::from_secs(1);
/// A release is due at this log size however large the shard is, because the log is read and verified at every start.
const LOG_BYTES_MAX: u64 = 256 << 20;
/// The log size at which a release stops waiting for snapshot transfers and lagging followers.
const LOG_BYTES_HARD_MAX: u64 = 8 * LOG_BYTES_MAX;
/// The log is kept for this many checks after a transfer ends, because an interrupted transfer is retried within that time.
const GRACE_CHECKS: u32 = 5;
/// The log is not kept for a follower that has been unresponsive for this long, because it may never return.
const FOLLOWER_TIMEOUT: Duration = Duration::from_secs(5);
/// The bytes of entries to keep before the release index, when `raft.kept_entries` would keep far more.
const KEPT_BYTES_MAX: u64 = 64 << 20;
/// If this many entries fit in `KEPT_BYTES_MAX`, they are not large, and only `raft.kept_entries` applies.
const LARGE_ENTRIES_KEPT_MAX: u64 = 4_000;
/// The approximate overhead of a log entry, in addition to its payload.
const ENTRY_BYTES: u64 = 64;

/// Marks a snapshot transfer as in progress until it is dropped.
pub(crate) struct TransferGuard(#[expect(dead_code, reason = "it is counted")] Arc<()>);

/// Tracks the log's growth since the last release, the size of the tables, and the snapshot transfers in progress.
#[derive(Debug, Default)]
pub(crate) struct SnapshotNeed {
    entries: AtomicU64,
    log_bytes: AtomicU64,
    /// Entries that an earlier process left in the log. They count only once a new entry is applied, because a release at the
    /// index that Raft started with would have no effect.
    inherited_entries: AtomicU64,
    table_bytes: AtomicU64,
    /// How many entries fit in `KEPT_BYTES_MAX`, at the average size of those in the last release.
    kept: AtomicU64,
    transfers: Mutex<Weak<()>>,
    /// The remaining checks for which the log is kept after the last transfer.
    grace_checks: AtomicU32,
}

impl SnapshotNeed {
    pub(crate) fn set_inherited_entries(&self, entries: u64) {
        self.inherited_entries.store(entries, Ordering::Relaxed);
    }

    pub(crate) fn record_applied(&self, entries: u64, payload_bytes: u64) {
        let entries = entries + self.inherited_entries.swap(0, Ordering::Relaxed);
        self.entries.fetch_add(entries, Ordering::Relaxed);
        self.log_bytes
            .fetch_add(payload_bytes + entries * ENTRY_BYTES, Ordering::Relaxed);
    }

    /// Restarts the counts after the log was released up to the applied index.
    pub(crate) fn record_release(&self) {
        let entries = self.entries.swap(0, Ordering::Relaxed);
        let bytes = self.log_bytes.swap(0, Ordering::Relaxed);
        let fit = KEPT_BYTES_MAX.saturating_mul(entries) / bytes.max(1);
        self.kept.store(fit, Ordering::Relaxed);
    }

    /// The number of entries to keep before the release index, if entries are large. openraft keeps a fixed number, whatever their size.
    fn large_entries_kept(&self) -> Option<u64> {
        let kept = self.kept.load(Ordering::Relaxed);
        (1..LARGE_ENTRIES_KEPT_MAX).contains(&kept).then_some(kept)
    }

    /// Whether the log is too large to wait any longer for transfers or lagging followers.
    fn is_at_hard_limit(&self) -> bool {
        self.log_bytes.load(Ordering::Relaxed) >= LOG_BYTES_HARD_MAX
    }

    pub(crate) fn set_table_bytes(&self, bytes: u64) {
        self.table_bytes.store(bytes, Ordering::Relaxed);
    }

    pub(crate) fn begin_transfer(&self) -> TransferGuard {
        let mut transfers = self.transfers.lock().unwrap_or_else(PoisonError::into_inner);
        let held = transfers.upgrade().unwrap_or_default();
        *transfers = Arc::downgrade(&held);
        TransferGuard(held)
    }

    /// Whether a transfer is in progress or has ended recently. Call it once per check, because it counts down the grace period.
    fn poll_transfers(&self) -> bool {
        let transfers = self.transfers.lock().unwrap_or_else(PoisonError::into_inner);
        if transfers.strong_count() > 0 {
            self.grace_checks.store(GRACE_CHECKS, Ordering::Relaxed);
            return true;
        }
        let grace_checks = self.grace_checks.load(Ordering::Relaxed);
        self.grace_checks
            .store(grace_checks.saturating_sub(1), Ordering::Relaxed);
        grace_checks > 0
    }

    pub(crate) fn is_due(&self, entries_min: u64) -> bool {
        let log_bytes = self.log_bytes.load(Ordering::Relaxed);
        if self.poll_transfers() {
            return self.is_at_hard_limit();
        }
        let enough = self.table_bytes.load(Ordering::Relaxed).min(LOG_BYTES_MAX);
        log_bytes >= LOG_BYTES_MAX || (self.entries.load(Ordering::Relaxed) >= entries_min && log_bytes >= enough)
    }
}

/// Releases each replica's log when that is due, until the task is aborted.
pub(crate) async fn trigger(all: impl Fn() -> Vec<ShardHandle>, entries_min: u64) {
    let mut checks = tokio::time::interval(CHECK_INTERVAL);
    checks.set_missed_tick_behavior(tokio::time::MissedTickBehavior::Skip);
    loop {
        checks.tick().await;
        for handle in all() {
            let need = handle.snapshot_need();
            // Errors are ignored: they mean that the replica has stopped, and then it needs no compaction.
            // Only a follower that has not passed the previous release index delays a release. The others rely on the
            // `log_entries_kept` entries that openraft keeps before the new one.
            let released = || handle.status().snapshot_index;
            if need.is_due(entries_min) && (need.is_at_hard_limit() || !has_lagging_follower(&handle, released())) {
                let _ = handle.release_log().await;
            } else if let Some(kept) = need.large_entries_kept() {
                let _ = handle.purge_keeping(kept).await;
            }
        }
    }
}

impl ShardHandle {
    /// Asks openraft for a snapshot, which releases the log up to the applied index. Does not wait for it.
    async fn release_log(&self) -> Result<(), Unavailable> {
        self.raft().trigger().snapshot().await.map_err(|fatal| stopped(&fatal))
    }

    /// Asks for the log to be purged up to an applied entry, and does not wait. Call it until the purge is stored: it does
    /// nothing while a responsive follower needs those entries. An unreachable follower will need a snapshot.
    pub async fn purge_log_through(&self, index: u64) -> Result<(), Unavailable> {
        let released = self.status().snapshot_index.filter(|released| *released >= index);
        if has_lagging_follower(self, released.unwrap_or(index).checked_sub(1)) {
            return Ok(());
        }
        let Some(released) = released else {
            return self.release_log().await;
        };
        // A leader postpones a purge while it replicates those entries, and openraft does not resume it after a step-down.
        // It ignores a repeated index, but caps a higher one at the snapshot and tries again.
        let purged = self.raft().trigger().purge_log(released + 1).await;
        purged.map_err(|fatal| stopped(&fatal))
    }

    /// Purges the log except for the `kept` entries before the release index, unless a responsive follower still needs it.
    async fn purge_keeping(&self, kept: u64) -> Result<(), Unavailable> {
        let status = self.status();
        match status.snapshot_index.and_then(|released| released.checked_sub(kept)) {
            Some(upto) if status.purged_index < Some(upto) && !has_lagging_follower(self, Some(upto)) => {
                let purged = self.raft().trigger().purge_log(upto).await;
                purged.map_err(|fatal| stopped(&fatal))
            }
            _ => Ok(()),
        }
    }
}

/// Whether a responsive follower has not yet passed `index`. That includes a follower exactly at `index`, because one that has
/// just installed a snapshot is at the release index.
fn has_lagging_follower(handle: &ShardHandle, index: Option<u64>) -> bool {
    let mut followers = handle.followers().into_values();
    followers.any(|it| it.matched <= index && it.heard_ago.is_some_and(|ago| ago < FOLLOWER_TIMEOUT))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_log_of_a_large_shard_stays_until_it_has_as_many_bytes() {
        let need = SnapshotNeed::default();
        need.record_applied(99, 1_000);
        assert!(!need.is_due(100), "too few entries");
        need.record_applied(1, 1_000);
        assert!(need.is_due(100), "enough entries, and nothing known of the rows yet");

        need.record_release();
        assert!(!need.is_due(100));
        need.set_table_bytes(1 << 20);
        need.record_applied(100, 1_000);
        assert!(!need.is_due(100), "a megabyte for a few kilobytes of log");
        need.record_applied(100, 1 << 20);
        assert!(need.is_due(100));
    }

    #[test]
    fn the_log_is_kept_during_a_snapshot_transfer_and_a_grace_period() {
        let need = SnapshotNeed::default();
        need.record_applied(100, 1_000);
        let (one, other) = (need.begin_transfer(), need.begin_transfer());
        drop(one);
        assert!(!need.is_due(100) && !need.is_due(100));
        drop(other);
        let waited = (0..20).take_while(|_| !need.is_due(100)).count();
        assert_eq!(waited, GRACE_CHECKS as usize);
        need.record_applied(1, LOG_BYTES_HARD_MAX);
        let _again = need.begin_transfer();
        assert!(need.is_due(100), "the log has a bound all the same");
    }

    #[test]
    fn fewer_entries_are_kept_if_they_are_large() {
        let need = SnapshotNeed::default();
        need.record_applied(20_000, 20_000 * 500);
        need.record_release();
        assert_eq!(need.large_entries_kept(), None);
        need.record_applied(300, 300 << 20);
        need.record_release();
        assert_eq!(need.large_entries_kept(), Some(63));
    }

    #[test]
    fn inherited_entries_count_from_the_first_new_entry() {
        let need = SnapshotNeed::default();
        need.set_inherited_entries(500);
        assert!(!need.is_due(100), "a release would be where consensus began");
        need.record_applied(1, 10);
        assert!(need.is_due(100));
    }

    #[test]
    fn the_log_has_a_bound_however_large_the_shard_and_however_few_the_entries() {
        let need = SnapshotNeed::default();
        need.set_table_bytes(1 << 40);
        need.record_applied(1, LOG_BYTES_MAX);
        assert!(need.is_due(1_000_000));
    }
}
