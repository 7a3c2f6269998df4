//! Tells a slow disk or link from a busy one: under load some operations are slow, and on a slow device all are.

use std::collections::VecDeque;
use std::time::{Duration, Instant};

const SAMPLES: usize = 8;
/// Without a newer sample, the fault may be over.
const AGE_MAX: Duration = Duration::from_secs(90);

/// The latest durations of one operation.
#[derive(Debug, Default)]
pub struct Latency {
    samples: VecDeque<Duration>,
    measured_at: Option<Instant>,
}

impl Latency {
    /// Adds one.
    pub fn record(&mut self, took: Duration) {
        self.samples.push_front(took);
        self.samples.truncate(SAMPLES);
        self.measured_at = Some(Instant::now());
    }

    /// The fastest in milliseconds, if there are enough recent ones.
    pub fn fastest_ms(&self) -> Option<u64> {
        if self.samples.len() < SAMPLES || self.measured_at?.elapsed() > AGE_MAX {
            return None;
        }
        u64::try_from(self.samples.iter().min()?.as_millis()).ok()
    }
}

#[test]
fn one_fast_operation_among_the_latest_decides() {
    let mut latency = Latency::default();
    let mut after = |millis, times| {
        (0..times).for_each(|_| latency.record(Duration::from_millis(millis)));
        latency.fastest_ms()
    };
    assert_eq!([after(2, 1), after(900, 7), after(900, 1)], [None, Some(2), Some(900)]);
}
