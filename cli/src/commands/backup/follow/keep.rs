//! Which bases count as scheduled, and which backups `--keep` deletes.

use std::time::Duration;

use anyhow::Result;
use waggle_client::output::print_error;

use super::BASE_PREFIX;
use crate::commands::backup::location::Location;
use crate::commands::backup::manifest::{self, Found, Manifest};

fn millis(duration: Duration) -> i64 {
    i64::try_from(duration.as_millis()).unwrap_or(i64::MAX)
}

/// The backups of a whole cluster, newest first. The full ones of an earlier schedule are among them, so that they expire too.
fn whole<'a>(catalog: &'a [(String, Found)], cluster_id: &'a str) -> impl Iterator<Item = &'a Manifest> {
    catalog.iter().filter_map(move |(_, found)| match found {
        Found::Complete(it) if it.cluster_id == cluster_id && it.tenant.is_none() && !it.erasures_only => Some(&**it),
        _ => None,
    })
}

/// How long until the next scheduled base; `None` if it is due now. The location decides, so that a restart changes nothing.
pub(super) fn until_due(catalog: &[(String, Found)], cluster_id: &str, every: Duration, now: i64) -> Option<Duration> {
    let mut bases = whole(catalog, cluster_id).filter(|it| it.base.as_ref().is_some_and(|base| base.is_scheduled));
    let age = u64::try_from(now - bases.next()?.started_at).ok()?;
    every
        .checked_sub(Duration::from_millis(age))
        .filter(|left| *left > every / 100)
}

/// The oldest backup that stays. Two followers may each take a scheduled base at one time, and those count once.
fn oldest_kept<'a>(backups: impl Iterator<Item = &'a Manifest>, every: Duration, keep: u32) -> Option<&'a Manifest> {
    let mut last_counted = None;
    let mut counted = backups.filter(|backup| {
        let counts = backup.base.as_ref().is_none_or(|base| base.is_scheduled)
            && last_counted.is_none_or(|last: i64| last - backup.started_at >= millis(every) / 2);
        last_counted = if counts { Some(backup.started_at) } else { last_counted };
        counts
    });
    counted.nth(keep as usize - 1)
}

pub(super) fn prune(location: &Location, newest: &Manifest, every: Duration, keep: u32) -> Result<()> {
    let catalog = manifest::catalog(location)?;
    let Some(oldest) = oldest_kept(whole(&catalog, &newest.cluster_id), every, keep) else {
        return Ok(());
    };
    // What began with it is another follower's, and may still be running.
    let cutoff = oldest.started_at - millis(every) / 2;
    let old: Vec<&Manifest> = whole(&catalog, &newest.cluster_id)
        .filter(|it| it.started_at <= cutoff && it.id != newest.id)
        .collect();
    for (id, found) in &catalog {
        let is_abandoned = || -> Result<bool> {
            let is_old = matches!(found, Found::Incomplete) && old.iter().any(|deleted| *id < deleted.id);
            Ok(is_old
                && location
                    .files(id)?
                    .iter()
                    .any(|file| file.starts_with(BASE_PREFIX) || file.starts_with("log-") || file == "head.json"))
        };
        if old.iter().any(|backup| backup.id == *id) || is_abandoned()? {
            manifest::delete(location, id)?;
            print_error(&format!("deleted the older backup {id}"));
        }
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::commands::backup::manifest::Base;

    const EVERY: Duration = Duration::from_secs(100);

    fn bases(all: &[(i64, bool)]) -> Vec<(String, Found)> {
        let base = |&(second, is_scheduled): &(i64, bool)| Manifest {
            started_at: second * 1_000,
            base: Some(Base {
                is_scheduled,
                ..Base::default()
            }),
            ..Manifest::default()
        };
        all.iter()
            .map(|one| (String::new(), Found::Complete(Box::new(base(one)))))
            .collect()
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
        let oldest = |keep| oldest_kept(whole(&catalog, ""), EVERY, keep).map(|it| it.started_at / 1_000);
        assert_eq!([1, 2, 3, 5].map(oldest), [Some(301), Some(200), Some(100), None]);
    }

    #[test]
    fn a_restart_keeps_the_schedule() {
        let catalog = bases(&[(130, false), (100, true)]);
        assert_eq!(until_due(&catalog, "", EVERY, 140_000), Some(Duration::from_secs(60)));
        assert_eq!(until_due(&catalog, "", EVERY, 200_000), None);
        assert_eq!(until_due(&catalog, "another", EVERY, 140_000), None);
    }
}
