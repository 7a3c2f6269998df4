//! When a replica lets its old log entries go. The tables survive a crash without them; they are there for followers that
//! were away. One that lacks more gets the whole state as files, so the log is kept until it has as many bytes as the rows.
//!
//! While a follower receives the state the log stays. Else the entries would go that it needs after it, and a slow follower
//! would be sent one state after the other and never be level.

use std::sync::atomic::{AtomicU32, AtomicU64, Ordering};
use std::sync::{Arc, Mutex, PoisonError, Weak};
use std::time::Duration;

use crate::error::Unavailable;
use crate::handle::ShardHandle;
use crate::propose::stopped;

/// How often replicas are looked at.
const CHECK_INTERVAL: Duration = Duration::from_secs(1);
/// Log that is never exceeded for the sake of a large shard: it is read and checked at every start.
const LOG_BYTES_MAX: u64 = 256 << 20;
/// The same while the state is on its way to a follower.
const LOG_BYTES_HARD_MAX: u64 = 8 * LOG_BYTES_MAX;
/// A transfer that broke off is tried again within so many looks.
const GRACE_CHECKS: u32 = 5;
/// A follower that is silent for longer may be away for good.
const FOLLOWER_TIMEOUT: Duration = Duration::from_secs(5);
/// Bytes of entries that stay behind a release, when `raft.kept_entries` would be far more.
const KEPT_BYTES_MAX: u64 = 64 << 20;
/// More than so many that fit are no large ones: `raft.kept_entries` alone decides.
const LARGE_ENTRIES_KEPT_MAX: u64 = 4_000;
/// What an entry costs in the log besides its payload, roughly.
const ENTRY_BYTES: u64 = 64;

/// Somebody sends the state to a follower for as long as this is alive.
pub(crate) struct TransferGuard(#[expect(dead_code, reason = "it is counted")] Arc<()>);

/// What was applied since the log was last let go, and how large the shard is.
#[derive(Debug, Default)]
pub(crate) struct SnapshotNeed {
    entries: AtomicU64,
    log_bytes: AtomicU64,
    /// Entries that a former process left. They count as soon as there is a new one: a release at the position that
    /// consensus began with releases nothing.
    inherited_entries: AtomicU64,
    table_bytes: AtomicU64,
    /// As many entries as before the last release have `KEPT_BYTES_MAX`.
    kept: AtomicU64,
    transfers: Mutex<Weak<()>>,
    /// How many more looks the log stays for.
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

    /// The log up to what is applied may go.
    pub(crate) fn record_release(&self) {
        let entries = self.entries.swap(0, Ordering::Relaxed);
        let bytes = self.log_bytes.swap(0, Ordering::Relaxed);
        let fit = KEPT_BYTES_MAX.saturating_mul(entries) / bytes.max(1);
        self.kept.store(fit, Ordering::Relaxed);
    }

    /// Consensus keeps a number of entries behind a release, whatever their size. With large ones it keeps so many instead.
    fn large_entries_kept(&self) -> Option<u64> {
        let kept = self.kept.load(Ordering::Relaxed);
        (1..LARGE_ENTRIES_KEPT_MAX).contains(&kept).then_some(kept)
    }

    /// Nobody is waited for any more.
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

    /// To be asked once in each look.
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

/// Lets logs go that are due until it is aborted.
pub(crate) async fn trigger(all: impl Fn() -> Vec<ShardHandle>, entries_min: u64) {
    let mut checks = tokio::time::interval(CHECK_INTERVAL);
    checks.set_missed_tick_behavior(tokio::time::MissedTickBehavior::Skip);
    loop {
        checks.tick().await;
        for handle in all() {
            let need = handle.snapshot_need();
            // One that has stopped needs none.
            // What is released stays for `log_entries_kept` more: who has that much may lose the rest.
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
    /// Lets the log up to what is applied go, and does not wait for it. openraft calls it a snapshot.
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

    /// Removes what is so far behind the last release.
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

/// Whether a follower that answers is still on its way to an entry. One that got the state stands at the last release.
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
