//! Progress of the commands that work on a whole cluster.

use std::time::{Duration, Instant};

use waggle_client::output::print_error;

/// Progress lines on stderr, at most one every two seconds.
pub(crate) struct Progress(Instant);

impl Progress {
    pub(crate) fn new() -> Self {
        Self(Instant::now())
    }

    pub(crate) fn show(&mut self, line: impl FnOnce() -> String) {
        if self.0.elapsed() >= Duration::from_secs(2) {
            self.0 = Instant::now();
            print_error(&line());
        }
    }
}
