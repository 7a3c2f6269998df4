//! The wall clock without its leaps ahead. What is forgotten by its age must not be forgotten because a clock was set: a day
//! later the new time is believed.

use std::time::Duration;

use waggle_domain::base::time::Millis;

/// More than this is no correction of a clock that drifts.
const LEAP: i64 = 60 * Millis::SECOND;
const BELIEVED_AFTER: Duration = Duration::from_secs(24 * 3_600);

/// See the module.
pub(crate) struct SteadyTime {
    wall: Millis,
    monotonic: Duration,
    /// When a leap was first seen, and how far it went.
    leapt: Option<(Duration, i64)>,
}

impl SteadyTime {
    pub(crate) const fn new(wall: Millis, monotonic: Duration) -> Self {
        Self {
            wall,
            monotonic,
            leapt: None,
        }
    }

    /// The time to go by. To be asked again and again.
    pub(crate) fn now(&mut self, wall: Millis, monotonic: Duration) -> Millis {
        let passed = monotonic.saturating_sub(self.monotonic).as_millis();
        let expected = self.wall.plus(i64::try_from(passed).unwrap_or(i64::MAX));
        let ahead = wall.0.saturating_sub(expected.0);
        if ahead > LEAP {
            // One that goes further has a day of its own.
            let known = self.leapt.filter(|(_, far)| ahead <= far + LEAP);
            let (since, far) = known.unwrap_or((monotonic, ahead));
            self.leapt = Some((since, far));
            if monotonic.saturating_sub(since) < BELIEVED_AFTER {
                return expected;
            }
        }
        *self = Self::new(wall, monotonic);
        wall
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_leap_ahead_is_believed_after_a_day_and_one_back_at_once() {
        let minutes = |count: u64| Duration::from_secs(60 * count);
        let (minute, day) = (60 * Millis::SECOND, 24 * 60);
        let mut time = SteadyTime::new(Millis(0), minutes(0));
        assert_eq!(time.now(Millis(minute), minutes(1)), Millis(minute));
        let ahead = 10_000_000 * minute;
        assert_eq!(time.now(Millis(ahead), minutes(2)), Millis(2 * minute), "a leap");
        assert_eq!(
            time.now(Millis(3 * minute), minutes(3)),
            Millis(3 * minute),
            "it is mended"
        );
        assert_eq!(time.now(Millis(ahead), minutes(4)), Millis(4 * minute), "another one");
        assert_eq!(
            time.now(Millis(ahead), minutes(3 + day)),
            Millis((3 + i64::from(24 * 60)) * minute)
        );
        let further = time.now(Millis(2 * ahead), minutes(4 + day));
        assert_eq!(
            further,
            Millis((4 + i64::from(24 * 60)) * minute),
            "one that goes further"
        );
        assert_eq!(
            time.now(Millis(2 * ahead), minutes(4 + 2 * day)),
            Millis(2 * ahead),
            "it has lasted a day"
        );
        assert_eq!(time.now(Millis(minute), minutes(5 + 2 * day)), Millis(minute));
    }
}
