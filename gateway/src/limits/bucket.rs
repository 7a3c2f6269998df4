//! One rate limit, as the time at which its allowance is full again (GCRA). Unlike a count of tokens, that time can be moved
//! by what other gateways admitted, also into debt.

use std::num::NonZeroU32;
use std::time::Duration;

use tokio::time::Instant;

use super::share::REPORT_EVERY;

/// The allowance of this long may be used at once.
const WINDOW: Duration = Duration::from_secs(60);
/// Less use than this waits for a later report, so that a key far below its limit causes few reports.
const REPORT_MIN: Duration = Duration::from_secs(1);

pub(crate) struct Bucket {
    /// What one call takes of the window.
    cost: Duration,
    full_at: Instant,
    unreported: Duration,
}

impl Bucket {
    pub(crate) fn new(per_minute: NonZeroU32, now: Instant) -> Self {
        Self {
            cost: WINDOW / per_minute.get(),
            full_at: now,
            unreported: Duration::ZERO,
        }
    }

    /// Admits a call, or returns how long to wait.
    pub(crate) fn take(&mut self, now: Instant) -> Result<(), Duration> {
        let backlog = self.full_at.saturating_duration_since(now) + self.cost;
        if backlog > WINDOW {
            // The leader counts a burst from when it hears of it, and this bucket will adopt that time.
            let once_reported = REPORT_EVERY + self.unreported + self.cost;
            return Err(backlog.max(once_reported) - WINDOW);
        }
        self.full_at = now + backlog;
        self.unreported += self.cost;
        Ok(())
    }

    pub(super) fn take_report(&mut self) -> Option<Duration> {
        (self.unreported >= REPORT_MIN).then(|| std::mem::take(&mut self.unreported))
    }

    /// `backlog` is that of all gateways, up to this one's last report.
    pub(super) fn learn(&mut self, backlog: Duration, now: Instant) {
        self.full_at = self.full_at.max(now + backlog.min(WINDOW * 2) + self.unreported);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn saturated_gateways_together_admit_about_one_limit() {
        const MINUTES: u64 = 10;
        for gateways in [1, 2, 5] {
            let start = Instant::now();
            let limit = NonZeroU32::new(600).unwrap();
            let mut buckets: Vec<Bucket> = (0..gateways).map(|_| Bucket::new(limit, start)).collect();
            let (mut admitted, mut backlog) = (0, Duration::ZERO);
            for second in 0..MINUTES * 60 {
                let now = start + Duration::from_secs(second);
                backlog = backlog.saturating_sub(Duration::from_secs(1));
                for bucket in &mut buckets {
                    admitted += (0..50).filter(|_| bucket.take(now).is_ok()).count();
                    if let Some(used) = bucket.take_report() {
                        backlog += used;
                        bucket.learn(backlog, now);
                    }
                }
            }
            // Ten minutes, and the burst of one.
            assert!((6_400..=6_900).contains(&admitted), "{gateways} gateways: {admitted}");
        }
    }

    #[test]
    fn the_stated_wait_suffices_after_the_burst_is_reported() {
        let start = Instant::now();
        let mut bucket = Bucket::new(NonZeroU32::new(6).unwrap(), start);
        let wait = (0..7).find_map(|_| bucket.take(start).err()).unwrap();
        let used = bucket.take_report().unwrap();
        bucket.learn(used, start + REPORT_EVERY);
        assert_eq!(bucket.take(start + wait), Ok(()));
    }
}
