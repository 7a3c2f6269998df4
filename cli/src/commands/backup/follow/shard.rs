//! A follower's place in the log of one shard.

use std::time::{Duration, Instant};

use waggle_proto::wire::ShardLog;

use crate::commands::backup::clock::Step;
use crate::commands::backup::position::Anchor;

/// Entries that are read again to find an anchor. Those of Raft itself cannot serve as one.
const LOOK_BACK: u64 = 4;
/// A deposed leader may lack archived entries for some seconds. After this, the log has gone back.
const LACK_TIME_MAX: Duration = Duration::from_secs(10);

#[derive(Debug, Default)]
pub(super) struct Shard {
    pub(super) next_index: u64,
    /// The last command that was read.
    pub(super) anchor: Option<Anchor>,
    /// No write that was acknowledged before this time is missing.
    pub(super) complete_at: i64,
    /// The last reading of its leader's clock, or 0.
    seen_at: i64,
    /// The log is known to continue the entries that were read. That is in doubt at first, and after any silence.
    pub(super) is_checked: bool,
    lacking_since: Option<Instant>,
    pub(super) has_gap: bool,
    pub(super) has_diverged: bool,
    /// When its leader last answered.
    pub(super) heard_at: Option<Instant>,
}

impl Shard {
    pub(super) fn new(next_index: u64, seen_at: i64) -> Self {
        Self {
            next_index,
            seen_at,
            heard_at: Some(Instant::now()),
            ..Self::default()
        }
    }

    /// Its leader lacks entries that were read, and it is not yet known why.
    pub(super) const fn is_in_doubt(&self) -> bool {
        self.lacking_since.is_some() && !self.is_checked
    }

    /// The first entry to ask for.
    pub(super) fn wanted(&self) -> u64 {
        match self.anchor {
            _ if self.is_checked => self.next_index,
            Some(anchor) => anchor.index,
            None => self.next_index.saturating_sub(LOOK_BACK),
        }
    }

    /// The leader has purged the entry `asked`. If that was read before, nothing is lost, and nothing can be compared.
    pub(super) fn note_gap(&mut self, asked: u64, now: Instant) {
        (self.has_gap, self.is_checked, self.heard_at) = (asked >= self.next_index, true, Some(now));
    }

    /// Returns the new entries, and a step of the leader's clock. An old and a new leader may both answer, with the same entries.
    pub(super) fn take(&mut self, mut log: ShardLog, now: Instant) -> (Option<ShardLog>, Option<Step>) {
        self.heard_at = Some(now);
        let end = log.first_index + log.commands.len() as u64;
        if self.has_diverged || !(self.is_checked || self.check(&log, end, now)) {
            return (None, None);
        }
        let step = Step::between(self.seen_at, log.read_at).filter(|_| self.seen_at > 0);
        if step.is_some() {
            self.complete_at = self.complete_at.min(log.read_at);
        }
        (log.after, self.seen_at) = (self.complete_at, log.read_at);
        self.complete_at = self.complete_at.max(log.complete_at);
        let commands = (log.first_index..)
            .zip(&log.commands)
            .filter(|(_, command)| !command.is_empty());
        let last = commands
            .last()
            .filter(|(index, _)| self.anchor.is_none_or(|anchor| anchor.index < *index));
        self.anchor = last.map(|(index, command)| Anchor::of(index, command)).or(self.anchor);
        let Some(new) = end.checked_sub(self.next_index).filter(|new| *new > 0) else {
            return (None, step);
        };
        // Entries from before a base may hold text that was erased before it.
        let known = log
            .commands
            .len()
            .saturating_sub(usize::try_from(new).unwrap_or(usize::MAX));
        log.commands.drain(..known);
        (log.first_index, self.next_index, self.has_gap) = (self.next_index, end, false);
        (Some(log), step)
    }

    fn check(&mut self, log: &ShardLog, end: u64, now: Instant) -> bool {
        let differs = |anchor: Anchor| {
            let mut commands = (log.first_index..).zip(&log.commands);
            commands.any(|(index, command)| index == anchor.index && Anchor::of(index, command) != anchor)
        };
        let is_short = end < self.next_index;
        if self.anchor.is_some_and(differs) {
            self.has_diverged = true;
        } else if is_short && log.complete_at > 0 {
            self.has_diverged = now - *self.lacking_since.get_or_insert(now) >= LACK_TIME_MAX;
        } else if !is_short || !log.commands.is_empty() {
            (self.is_checked, self.lacking_since) = (true, None);
        }
        self.is_checked
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Answers from a log with one command for each letter, and Raft's own entry for each dot.
    fn read(shard: &mut Shard, log: &str, at: i64, now: Instant) -> (String, Option<Step>) {
        let first_index = shard.wanted();
        let commands = log.bytes().skip(usize::try_from(first_index).unwrap());
        let reply = ShardLog {
            first_index,
            commands: commands.map(|it| Vec::from_iter((it != b'.').then_some(it))).collect(),
            read_at: at,
            complete_at: at,
            ..ShardLog::default()
        };
        let (new, step) = shard.take(reply, now);
        let new = new.map(|log| log.commands.concat()).unwrap_or_default();
        (String::from_utf8(new).unwrap(), step)
    }

    fn after_silence(now: Instant) -> Shard {
        let mut shard = Shard::new(3, 1_000);
        assert_eq!(read(&mut shard, "abcd.", 1_000, now).0, "d", "the base has the others");
        shard.is_checked = false;
        shard
    }

    #[test]
    fn a_log_that_continues_is_read_once() {
        let now = Instant::now();
        let mut shard = after_silence(now);
        assert_eq!(read(&mut shard, "abcd..ef", 2_000, now), ("ef".to_owned(), None));
        assert_eq!((shard.next_index, shard.wanted(), shard.has_diverged), (8, 8, false));
    }

    #[test]
    fn a_log_with_other_entries_is_not_read() {
        let now = Instant::now();
        let mut shard = after_silence(now);
        assert_eq!(read(&mut shard, "abcxyz", 2_000, now).0, "");
        assert_eq!((shard.complete_at, shard.has_diverged), (1_000, true));
    }

    #[test]
    fn a_short_log_has_gone_back_unless_another_leader_answers_soon() {
        let now = Instant::now();
        for (later, has_diverged) in [("abc", true), ("abcd.", false)] {
            let mut shard = after_silence(now);
            read(&mut shard, "abc", 2_000, now);
            assert_eq!((shard.complete_at, shard.has_diverged), (1_000, false));
            read(&mut shard, later, 3_000, now + LACK_TIME_MAX);
            assert_eq!(shard.has_diverged, has_diverged);
        }
    }

    #[test]
    fn a_purged_anchor_is_no_gap() {
        let now = Instant::now();
        let mut shard = after_silence(now);
        shard.note_gap(shard.wanted(), now);
        assert_eq!((shard.has_gap, shard.wanted()), (false, 5));
        shard.note_gap(shard.wanted(), now);
        assert!(shard.has_gap);
    }

    #[test]
    fn the_archives_time_follows_a_clock_that_goes_back() {
        let now = Instant::now();
        let mut shard = after_silence(now);
        read(&mut shard, "abcd.", 900_000, now);
        let (_, step) = read(&mut shard, "abcd.e", 5_000, now);
        assert_eq!((step, shard.complete_at), (Step::between(900_000, 5_000), 5_000));
    }
}
