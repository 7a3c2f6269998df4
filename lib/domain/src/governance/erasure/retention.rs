//! A tenant's retention row: its policy, its recent runs and the progress of its erasures.

use std::ops::RangeInclusive;

use crate::base::time::Millis;

const HOUR: i64 = 3_600 * Millis::SECOND;

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Retention {
    pub enabled: bool,
    pub days: u32,
    pub interval_hours: u32,
    /// When the policy was first set.
    pub created_at: Option<Millis>,
    pub updated_at: Option<Millis>,
    /// The start of the run that the interval counts from.
    pub last_started_at: Option<Millis>,
    /// The end of the last completed run.
    pub last_pruned_at: Option<Millis>,
    /// Newest first, at most [`Retention::RUNS_KEPT`]. Only the first can be in progress.
    pub runs: Vec<Run>,
    /// The number of removals by `waggle erase` so far.
    pub erasures: u64,
    /// When the last of them was applied.
    pub erased_at: Option<Millis>,
    /// How many of them every node has scrubbed from its files.
    pub scrubbed: u64,
    /// Set by every erasure from format 3 on. See [`Self::unmarked_until`].
    pub unmarked_until: Option<Millis>,
}

impl Default for Retention {
    fn default() -> Self {
        Self {
            enabled: false,
            days: 90,
            interval_hours: 24,
            created_at: None,
            updated_at: None,
            last_started_at: None,
            last_pruned_at: None,
            runs: Vec::new(),
            erasures: 0,
            erased_at: None,
            scrubbed: 0,
            unmarked_until: None,
        }
    }
}

impl Retention {
    /// Any deletion up to this time may be covered by an erasure that left no mark on it: one before format 3, or one that
    /// searched after the memory had gone.
    pub fn unmarked_until(&self) -> Millis {
        self.unmarked_until.or(self.erased_at).unwrap_or_default()
    }

    pub(crate) const RUNS_KEPT: usize = 100;
    pub const DAYS: RangeInclusive<u32> = 1..=36_500;
    pub(crate) const INTERVAL_HOURS: RangeInclusive<u32> = 1..=8_760;
    pub const BATCH_SIZE: RangeInclusive<u32> = 1..=10_000;
    pub const BATCH_SIZE_DEFAULT: u32 = 1_000;

    /// When the next run starts automatically. The first one is due as soon as retention is enabled.
    pub fn next_due_at(&self) -> Option<Millis> {
        let after_interval = |started: Millis| started.plus(i64::from(self.interval_hours) * HOUR);
        let due = self.last_started_at.map(after_interval).or(self.updated_at);
        due.filter(|_| self.enabled)
    }

    /// The run in progress.
    pub fn running(&self) -> Option<&Run> {
        self.runs.first().filter(|run| run.status == RunStatus::Running)
    }

    /// The run that would start at `now`.
    pub fn new_run(&self, now: Millis, batch_size: u32) -> Run {
        Run {
            id: self.runs.first().map_or(0, |run| run.id).saturating_add(1),
            status: RunStatus::Running,
            cutoff: now.plus(-i64::from(self.days) * Millis::DAY),
            started_at: now,
            completed_at: None,
            batch_size,
            memories: 0,
            links: 0,
            turns: 0,
            spared: Spared::default(),
            error: String::new(),
        }
    }
}

/// One retention run, with the counts of what it has deleted.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Run {
    /// Counts a tenant's runs from 1.
    pub id: u64,
    pub status: RunStatus,
    /// Items last active before this time are expired.
    pub cutoff: Millis,
    pub started_at: Millis,
    pub completed_at: Option<Millis>,
    /// Items per command.
    pub batch_size: u32,
    pub memories: u64,
    pub links: u64,
    pub turns: u64,
    pub spared: Spared,
    /// Why it failed.
    pub error: String,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum RunStatus {
    Running = 1,
    Completed = 2,
    /// Retention was disabled.
    Skipped = 3,
    Failed = 4,
}

impl RunStatus {
    pub const ALL: [Self; 4] = [Self::Running, Self::Completed, Self::Skipped, Self::Failed];

    /// The number of the persisted format.
    pub const fn number(self) -> u8 {
        self as u8
    }

    pub fn from_number(number: u8) -> Option<Self> {
        Self::ALL.into_iter().find(|status| status.number() == number)
    }

    pub const fn word(self) -> &'static str {
        match self {
            Self::Running => "running",
            Self::Completed => "completed",
            Self::Skipped => "skipped",
            Self::Failed => "failed",
        }
    }
}

/// Expired items that a run kept, by reason.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Spared {
    /// Memories in an open conflict.
    pub open_conflict: u64,
    /// Memories that a kept memory depends on.
    pub dependency: u64,
    /// Turns that a kept memory is derived from.
    pub evidence: u64,
}
