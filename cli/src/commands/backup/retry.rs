//! When a schedule tries again after a failure.

use std::time::Duration;

use anyhow::Result;
use waggle_client::output::print_error;

const PAUSE_MIN: Duration = Duration::from_secs(5);
const PAUSE_MAX: Duration = Duration::from_secs(300);

pub(super) struct Retry {
    every: Duration,
    next: Duration,
}

impl Retry {
    pub(super) const fn new(every: Duration) -> Self {
        Self { every, next: PAUSE_MIN }
    }

    /// Reports a failure and returns the pause after it, which doubles with each one in a row.
    pub(super) fn after(&mut self, result: Result<()>) -> Option<Duration> {
        let pause = self.next.min(self.every);
        self.next = if result.is_ok() {
            PAUSE_MIN
        } else {
            (2 * self.next).min(PAUSE_MAX)
        };
        let (error, seconds) = (result.err()?, pause.as_secs());
        print_error(&format!(
            "error: the backup failed, the schedule continues in {seconds} s: {error:#}"
        ));
        Some(pause)
    }
}
