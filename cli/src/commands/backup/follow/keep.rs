//! Which bases count as scheduled, and which backups `--keep` deletes.

use std::time::Duration;

use anyhow::Result;

use super::BASE_PREFIX;
use crate::commands::backup::catalog::{Catalog, Found};
use crate::commands::backup::lines::Lines;
use crate::commands::backup::location::Location;
use crate::commands::backup::manifest::{self, Head, Manifest};
use crate::commands::backup::segment;

fn millis(duration: Duration) -> i64 {
    i64::try_from(duration.as_millis()).unwrap_or(i64::MAX)
}

/// Two followers may each take a scheduled base at one time.
fn are_simultaneous(one: &Manifest, other: &Manifest, every: Duration) -> bool {
    one.line() == other.line() && (one.started_at - other.started_at).abs() < millis(every) / 2
}

/// How long until the next scheduled base of a line; `None` if it is due now. The location decides, so that a restart changes nothing.
pub(super) fn until_due<'a>(
    mut line: impl Iterator<Item = &'a Manifest>,
    every: Duration,
    now: i64,
) -> Option<Duration> {
    let last = line.find(|it| it.base.as_ref().is_some_and(|base| base.is_scheduled))?;
    let age = u64::try_from(now - last.started_at).ok()?;
    every
        .checked_sub(Duration::from_millis(age))
        .filter(|left| *left > every / 100)
}

/// The backups of the whole cluster that follow the oldest one that counts. The full ones of an earlier schedule expire too.
pub(in crate::commands::backup) fn expired<'a>(
    lines: &Lines<'a>,
    newest: &Manifest,
    every: Duration,
    keep: u32,
) -> Vec<&'a Manifest> {
    let mut all = lines.governed_by(&newest.line());
    all.retain(|it| it.tenant.is_none() && !it.erasures_only);
    let mut last_counted: Option<&Manifest> = None;
    let mut counted = (0..all.len()).filter(|at| {
        let counts = all[*at].base.as_ref().is_none_or(|base| base.is_scheduled)
            && last_counted.is_none_or(|last| !are_simultaneous(last, all[*at], every));
        last_counted = if counts { Some(all[*at]) } else { last_counted };
        counts
    });
    let Some(oldest) = counted.nth(keep as usize - 1) else {
        return Vec::new();
    };
    // What began with it is another follower's, and may still be running.
    let is_expired = |it: &&Manifest| it.id != newest.id && !are_simultaneous(it, all[oldest], every);
    all[oldest + 1..].iter().copied().filter(is_expired).collect()
}

pub(super) fn prune(location: &Location, newest: &Manifest, every: Duration, keep: u32) -> Result<()> {
    let catalog = Catalog::read(location)?;
    let old = expired(&Lines::of(&catalog), newest, every, keep);
    let is_of_follower =
        |file: &String| file.starts_with(BASE_PREFIX) || file.starts_with(segment::PREFIX) || file == Head::FILE;
    let mut ids = Vec::new();
    for (id, found) in &catalog.backups {
        let is_abandoned = || -> Result<bool> {
            let is_old = matches!(found, Found::Incomplete { .. })
                && *id < newest.id
                && old.iter().any(|deleted| *id < deleted.id);
            Ok(is_old && location.list(id)?.files.iter().any(is_of_follower))
        };
        if old.iter().any(|backup| backup.id == *id) || is_abandoned()? {
            ids.push(id.as_str());
        }
    }
    manifest::expire(location, ids)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::commands::backup::manifest::Base;

    const EVERY: Duration = Duration::from_secs(100);

    fn bases(all: &[(i64, bool)]) -> Catalog {
        let base = |&(second, is_scheduled): &(i64, bool)| Manifest {
            id: format!("{second:03}"),
            started_at: second * 1_000,
            base: Some(Base {
                is_scheduled,
                ..Base::default()
            }),
            ..Manifest::default()
        };
        let backups = all
            .iter()
            .map(|one| (String::new(), Found::Complete(Box::new(base(one)))));
        Catalog {
            backups: backups.collect(),
            ..Catalog::default()
        }
    }

    #[test]
    fn neither_gaps_nor_a_second_follower_shorten_the_time_kept() {
        let catalog = bases(&[
            (330, false),
            (320, false),
            (301, true),
            (300, true),
            (250, false),
            (200, true),
            (100, true),
            (0, true),
        ]);
        let newest = catalog.complete().next().unwrap();
        let deleted = |keep| {
            let old = expired(&Lines::of(&catalog), newest, EVERY, keep);
            Vec::from_iter(old.iter().map(|it| it.started_at / 1_000))
        };
        assert_eq!(
            [1, 2, 3, 5].map(deleted),
            [vec![250, 200, 100, 0], vec![100, 0], vec![0], vec![]]
        );
    }

    #[test]
    fn a_restart_keeps_the_schedule() {
        let catalog = bases(&[(130, false), (100, true)]);
        assert_eq!(
            until_due(catalog.complete(), EVERY, 140_000),
            Some(Duration::from_secs(60))
        );
        assert_eq!(until_due(catalog.complete(), EVERY, 200_000), None);
        assert_eq!(
            until_due(catalog.complete(), EVERY, 90_000),
            None,
            "the clock has gone back"
        );
    }
}
