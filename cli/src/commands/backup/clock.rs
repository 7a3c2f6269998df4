//! The steps of the nodes' clocks, and the moments that they make ambiguous.

use std::ops::RangeInclusive;

use serde::{Deserialize, Serialize};
use waggle_domain::base::time::Millis;

use super::manifest::Manifest;
use super::position::Position;

/// A clock may go back by this unnoticed, because two leaders never agree exactly.
const SKEW_MAX: i64 = 2 * Millis::SECOND;
/// A smaller step forward is not recorded.
const LEAP_MIN: i64 = 60 * Millis::SECOND;
/// An archive that ends further in the future was written by a wrong clock.
const AHEAD_MAX: i64 = 300 * Millis::SECOND;
/// Steps in one backup's log. Further ones widen the last.
const STEPS_MAX: usize = 32;

/// Two successive readings of a clock. A step forward may also be an outage.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Step {
    from: i64,
    to: i64,
}

impl Step {
    pub(super) fn between(from: i64, to: i64) -> Option<Self> {
        (to < from - SKEW_MAX || to > from + LEAP_MIN).then_some(Self { from, to })
    }

    const fn is_backward(self) -> bool {
        self.to < self.from
    }

    const fn size(self) -> i64 {
        (self.to - self.from).abs()
    }

    /// More than the difference between the clocks of two machines.
    pub(super) const fn is_large(self) -> bool {
        self.size() > LEAP_MIN
    }

    /// The moments that follow need a new base, because the old one's log has them twice.
    pub(super) const fn needs_base(self) -> bool {
        self.is_backward() && self.is_large()
    }

    /// The first of the earlier `leaps` that this step back may have corrected. A leap may include an outage, and so be larger.
    fn corrected(self, leaps: &[Self]) -> Option<Self> {
        let may_correct = |size: i64| {
            self.is_large() && size + LEAP_MIN >= self.size() && (self.size() >= AHEAD_MAX || size <= 2 * self.size())
        };
        let together = leaps.iter().map(|leap| leap.size()).sum();
        let single = leaps.iter().rfind(|leap| may_correct(leap.size()));
        single.or(leaps.first().filter(|_| may_correct(together))).copied()
    }

    /// Every shard reports the same step, so it is merged with one that it overlaps.
    pub(super) fn add_to(self, steps: &mut Vec<Self>) {
        let span = |step: Self| (step.from.min(step.to), step.from.max(step.to));
        let ((low, high), is_full) = (span(self), steps.len() >= STEPS_MAX);
        let last_alike = steps.iter().rposition(|it| it.is_backward() == self.is_backward());
        let merges = |at: &usize| {
            let (other_low, other_high) = span(steps[*at]);
            is_full || (at + 1 == steps.len() && low < other_high && other_low < high)
        };
        let Some(at) = last_alike.filter(merges) else {
            return steps.push(self);
        };
        let (low, high) = (low.min(span(steps[at]).0), high.max(span(steps[at]).1));
        let (from, to) = if self.is_backward() { (high, low) } else { (low, high) };
        steps[at] = Self { from, to };
    }
}

pub(super) const fn is_in_the_future(at: i64, now: Millis) -> bool {
    at > now.0 + AHEAD_MAX
}

/// What the clock showed when a line was last written to. A log goes on after a newer full backup, so the position decides.
pub(super) fn last_reading(line: &[&Manifest]) -> i64 {
    let reach = |it: &&Manifest| (it.position().map(Position::entries), it.known_until());
    line.iter().map(reach).max().map_or(0, |(_, until)| until)
}

/// The moments for which `backup` may lack earlier writes: those that a clock showed twice, and those during which it was ahead.
/// `line` has all backups of its line, newest first.
pub(super) fn ambiguous(line: &[&Manifest], backup: &Manifest, now: Millis) -> Vec<RangeInclusive<i64>> {
    let mut steps = Vec::new();
    for other in line.iter().rev() {
        // A base that follows a step has every write from before it.
        steps.extend(other.clock_step.map(|step| (step, other.id > backup.id)));
        let during = other.head.iter().flat_map(|head| &head.clock_steps);
        steps.extend(during.map(|step| (*step, other.id >= backup.id)));
    }
    let last = last_reading(line);
    steps.extend(is_in_the_future(last, now).then_some((Step { from: last, to: now.0 }, true)));

    let mut ranges = Vec::new();
    for (at, (step, applies)) in steps.iter().enumerate() {
        if step.is_backward() && *applies {
            let earlier = steps[..at].iter().map(|(earlier, _)| *earlier);
            let leap = step.corrected(&Vec::from_iter(earlier.filter(|it| !it.is_backward())));
            ranges.push(leap.map_or(step.to, |leap| leap.from).min(step.to - SKEW_MAX) + 1..=step.from);
        }
    }
    ranges
}

/// The periods that `--at` can restore from `backup`.
pub(super) fn periods(line: &[&Manifest], backup: &Manifest, now: Millis) -> Vec<RangeInclusive<i64>> {
    let mut periods = Vec::from_iter(backup.period());
    for hole in ambiguous(line, backup, now) {
        let around = |period: &RangeInclusive<i64>| {
            let (start, end) = (*period.start(), *period.end());
            [start..=end.min(hole.start() - 1), start.max(hole.end() + 1)..=end]
        };
        periods = periods.iter().flat_map(around).filter(|it| !it.is_empty()).collect();
    }
    periods
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::commands::backup::manifest::{Base, Head};

    const MINUTE: i64 = 60_000;

    /// Times are in minutes.
    fn backup(id: &str, from: i64, until: i64, steps: &[(i64, i64)]) -> Manifest {
        let mut clock_steps = Vec::new();
        for (from, to) in steps {
            Step::between(from * MINUTE, to * MINUTE)
                .unwrap()
                .add_to(&mut clock_steps);
        }
        Manifest {
            id: id.to_owned(),
            base: Some(Base {
                from: from * MINUTE,
                ..Base::default()
            }),
            head: Some(Head {
                until: until * MINUTE,
                clock_steps,
                ..Head::default()
            }),
            ..Manifest::default()
        }
    }

    fn minutes(line: &[&Manifest], backup: &Manifest, now: i64) -> Vec<(i64, i64)> {
        let rounded = |at: &i64| (at + MINUTE / 2) / MINUTE;
        let all = periods(line, backup, Millis(now * MINUTE));
        all.iter().map(|it| (rounded(it.start()), rounded(it.end()))).collect()
    }

    #[test]
    fn a_moment_is_ambiguous_from_a_leap_until_its_correction_has_passed() {
        let jumped = backup("a", 0, 200, &[(10, 70), (10, 70), (90, 30), (90, 30)]);
        assert_eq!(jumped.head.as_ref().unwrap().clock_steps.len(), 2);
        assert_eq!(minutes(&[&jumped], &jumped, 200), [(0, 10), (90, 200)]);
    }

    #[test]
    fn one_correction_can_undo_several_leaps() {
        let jumped = backup("a", 0, 300, &[(10, 70), (80, 180), (190, 30)]);
        assert_eq!(minutes(&[&jumped], &jumped, 300), [(0, 10), (190, 300)]);
    }

    #[test]
    fn a_newer_full_backup_does_not_hide_that_the_log_ends_in_the_future() {
        let (mut ahead, mut full) = (backup("a", 0, 90, &[(10, 70)]), Manifest::default());
        (full.id, full.position) = ("b".to_owned(), Position([(0, 5)].into()));
        ahead.head.as_mut().unwrap().position = full.position.clone();
        assert_eq!(minutes(&[&full, &ahead], &ahead, 40), [(0, 10)]);
    }

    #[test]
    fn an_outage_or_a_small_correction_costs_no_other_moment() {
        let restarted = backup("a", 0, 200, &[(10, 70), (152, 150)]);
        assert_eq!(minutes(&[&restarted], &restarted, 200), [(0, 150), (152, 200)]);
    }

    #[test]
    fn a_base_after_the_correction_restores_its_moments() {
        let jumped = backup("a", 0, 90, &[(10, 70)]);
        let mut next = backup("b", 30, 200, &[]);
        next.clock_step = Step::between(90 * MINUTE, 30 * MINUTE);
        assert_eq!(minutes(&[&next, &jumped], &jumped, 200), [(0, 10)]);
        assert_eq!(minutes(&[&next, &jumped], &next, 200), [(30, 200)]);
    }

    #[test]
    fn an_archive_that_ends_in_the_future_is_doubted_from_its_leap() {
        let ahead = backup("a", 0, 90, &[(10, 70)]);
        assert_eq!(minutes(&[&ahead], &ahead, 40), [(0, 10)]);
    }

    #[test]
    fn steps_beyond_the_limit_are_not_forgotten() {
        let steps = Vec::from_iter((1..100).map(|at| (at * 10 + 1, at * 10)));
        let unsteady = backup("a", 0, 2_000, &steps);
        assert_eq!(unsteady.head.as_ref().unwrap().clock_steps.len(), STEPS_MAX);
        let holes = ambiguous(&[&unsteady], &unsteady, Millis(2_000 * MINUTE));
        assert!(
            steps
                .iter()
                .all(|(_, to)| holes.iter().any(|hole| hole.contains(&(to * MINUTE))))
        );
    }
}
