//! Flow control for a follower that receives entries faster than it applies them, as when it catches up.
//!
//! openraft reads the entries that wait for apply into memory, up to 1,024 at a time and whatever their size. A follower therefore
//! refuses further entries while its committed and unapplied ones exceed a byte limit, and the leader resends them after its backoff.
//!
//! Invariant: uncommitted entries never count. They may need this follower's next acknowledgement to commit, whereas committed ones
//! drain without any message.

use std::collections::VecDeque;

use parking_lot::Mutex;

use crate::codec::payload_bytes;
use crate::types::LogEntry;

/// Twice what a leader admits by default, so that a follower which keeps pace is never refused.
const BACKLOG_BYTES_MAX: usize = 64 << 20;

struct Append {
    last_index: u64,
    bytes: usize,
}

/// The appends that a follower has received and not applied, in log order.
#[derive(Default)]
pub(crate) struct ApplyBacklog(Mutex<VecDeque<Append>>);

impl ApplyBacklog {
    /// Whether the follower takes these entries now. A heartbeat is always admitted.
    pub(crate) fn admit(&self, entries: &[LogEntry], applied: Option<u64>, committed: Option<u64>) -> bool {
        let (Some(first), Some(last)) = (entries.first(), entries.last()) else {
            return true;
        };
        let mut appends = self.0.lock();
        // Uncommitted entries that are sent again, or that a new leader replaces, must not count twice.
        appends.retain(|append| {
            let is_kept = Some(append.last_index) <= committed || append.last_index < first.log_id.index;
            is_kept && Some(append.last_index) > applied
        });
        // A new leader's probe can repeat committed entries, which adds nothing.
        if Some(last.log_id.index) <= committed {
            return true;
        }
        let mut backlog = 0;
        for append in appends.iter() {
            if Some(append.last_index) <= committed {
                backlog += append.bytes;
            }
        }
        if backlog > BACKLOG_BYTES_MAX {
            return false;
        }
        appends.push_back(Append {
            last_index: last.log_id.index,
            bytes: entries.iter().map(|entry| payload_bytes(&entry.payload)).sum(),
        });
        true
    }
}

#[cfg(test)]
mod tests {
    use bytes::Bytes;

    use super::*;
    use crate::types::{Command, LeaderId, LogId, Payload};

    /// One entry of a quarter of the limit.
    fn large(index: u64) -> [LogEntry; 1] {
        [LogEntry {
            log_id: LogId::new(LeaderId { term: 1, node_id: 1 }, index),
            payload: Payload::Normal(Command(Bytes::from(vec![0; BACKLOG_BYTES_MAX / 4]))),
        }]
    }

    #[test]
    fn entries_are_refused_until_the_committed_ones_drain() {
        let backlog = ApplyBacklog::default();
        for index in 1..=5 {
            assert!(backlog.admit(&large(index), None, Some(index - 1)));
        }
        assert!(!backlog.admit(&large(6), None, Some(5)));
        assert!(backlog.admit(&[], None, Some(5)));
        // Entries that are sent again neither count nor reset the backlog.
        assert!(backlog.admit(&large(2), None, Some(5)));
        assert!(!backlog.admit(&large(6), None, Some(5)));
        assert!(backlog.admit(&large(6), Some(1), Some(5)));
    }

    #[test]
    fn uncommitted_and_repeated_entries_do_not_count() {
        let backlog = ApplyBacklog::default();
        for index in 1..=8 {
            assert!(backlog.admit(&large(index), None, None));
        }
        for _ in 0..8 {
            assert!(backlog.admit(&large(5), None, Some(4)));
        }
    }
}
