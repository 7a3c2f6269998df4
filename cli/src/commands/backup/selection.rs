//! Chooses a backup from a location.

use anyhow::Result;
use waggle_client::failure::{self, Failure};
use waggle_client::output::print_error;
use waggle_config::runtime::clock::{Clock as _, System};
use waggle_domain::base::id::TenantId;
use waggle_domain::base::time::Millis;

use super::encryption::IdentityArgs;
use super::manifest::{Found, Manifest};

#[derive(clap::Args)]
pub(super) struct Selection {
    /// The backup [default: the newest of the whole cluster, or with --tenant the newest that covers that tenant].
    pub(super) id: Option<String>,
    /// A directory, or s3://BUCKET/PREFIX.
    #[arg(long, value_name = "LOCATION")]
    pub(super) from: String,
    /// Restore this moment of a continuous backup, such as 2027-01-31T14:30:00+01:00 or "2 hours ago".
    #[arg(long, value_name = "TIME", value_parser = moment)]
    pub(super) at: Option<Millis>,
    /// Only this tenant.
    #[arg(long, value_name = "ID")]
    pub(super) tenant: Option<TenantId>,
    #[command(flatten)]
    pub(super) identity: IdentityArgs,
}

fn moment(text: &str) -> Result<Millis, String> {
    moment_before(text.trim(), System::new().wall()).ok_or_else(|| {
        "use a time with its offset, such as 2027-01-31T14:30:00Z, or a span such as \"90 minutes ago\"".to_owned()
    })
}

fn moment_before(text: &str, now: Millis) -> Option<Millis> {
    if !text.ends_with(" ago") {
        return Some(Millis(text.parse::<jiff::Timestamp>().ok()?.as_millisecond()));
    }
    let now = jiff::Timestamp::from_millisecond(now.0)
        .ok()?
        .to_zoned_datetime(jiff::tz::TimeZone::UTC);
    Some(Millis(
        now.checked_add(text.parse::<jiff::Span>().ok()?)
            .ok()?
            .timestamp()
            .as_millisecond(),
    ))
}

/// The periods of a location, oldest first, with those that touch joined.
pub(super) fn periods<'a>(backups: impl Iterator<Item = &'a Manifest>) -> Vec<(&'a str, Millis, Millis)> {
    let period = |backup: &'a Manifest| {
        backup
            .period()
            .map(|it| (backup.cluster_id.as_str(), Millis(*it.start()), Millis(*it.end())))
    };
    let mut all: Vec<_> = backups.filter_map(period).collect();
    all.sort_unstable();
    all.dedup_by(|next, last| {
        let touches = next.0 == last.0 && next.1 <= last.2;
        last.2 = if touches { last.2.max(next.2) } else { last.2 };
        touches
    });
    all.sort_by_key(|(_, from, _)| *from);
    all
}

pub(super) fn complete(catalog: &[(String, Found)]) -> impl Iterator<Item = &Manifest> + Clone {
    catalog.iter().filter_map(|(_, found)| match found {
        Found::Complete(backup) => Some(&**backup),
        _ => None,
    })
}

impl Selection {
    pub(super) fn choose<'a>(&self, catalog: &'a [(String, Found)]) -> Result<&'a Manifest> {
        if let Some(at) = self.at {
            return self.covering(catalog, at);
        }
        let newest = self.newest(catalog)?;
        if self.id.is_some() || (newest.base.is_some() && newest.head.is_none()) {
            return Ok(newest);
        }
        // The log of an older base reaches further than a later full backup, or than a second follower that has stopped.
        let further =
            complete(catalog).filter(|it| it.base.is_some() && it.cluster_id == newest.cluster_id && it.id < newest.id);
        let further = further.filter(|it| it.known_until() > newest.known_until().max(newest.finished_at));
        Ok(further.max_by_key(|it| it.known_until()).unwrap_or(newest))
    }

    fn covering<'a>(&self, catalog: &'a [(String, Found)], at: Millis) -> Result<&'a Manifest> {
        let named = complete(catalog).filter(|backup| self.id.as_ref().is_none_or(|id| *id == backup.id));
        let covering = named
            .clone()
            .filter(|backup| backup.period().is_some_and(|period| period.contains(&at.0)));
        // Without its head, a log is read for as long as it lasts.
        let headless =
            |backup: &&Manifest| backup.head.is_none() && backup.base.as_ref().is_some_and(|base| base.from <= at.0);
        if let Some(backup) = covering.clone().next().or_else(|| named.clone().find(headless)) {
            if let Some(other) = covering.clone().find(|other| other.cluster_id != backup.cluster_id) {
                let what = format!(
                    "the backups {} and {} of different clusters both have {at}",
                    backup.id, other.id
                );
                return Err(Failure::new(failure::USAGE, what).next("name one of them").into());
            }
            return Ok(backup);
        }
        let periods = periods(named);
        let before = periods
            .iter()
            .map(|(_, _, until)| *until)
            .filter(|until| *until < at)
            .max();
        let after = periods.iter().map(|(_, from, _)| *from).find(|from| *from > at);
        let nearest: Vec<String> = [
            before.map(|until| format!("the last moment before it is {until}")),
            after.map(|from| format!("the first moment after it is {from}")),
        ]
        .into_iter()
        .flatten()
        .collect();
        let (what, next) = match nearest.as_slice() {
            [] => (
                format!("--at needs a continuous backup, and none was found in {}", self.from),
                "leave it out to restore a full backup; `waggle backup create --follow` makes continuous ones",
            ),
            _ => (
                format!("{} cannot restore {at}: {}", self.from, nearest.join(", and ")),
                "`waggle backup list` shows the periods",
            ),
        };
        Err(Failure::new(failure::NOT_FOUND, what).next(next).into())
    }

    fn newest<'a>(&self, catalog: &'a [(String, Found)]) -> Result<&'a Manifest> {
        let tenant = self.tenant.as_ref().map(TenantId::as_str);
        let is_named = self.id.is_some();
        let fits = |backup: &Manifest| {
            !backup.erasures_only && (backup.tenant.is_none() || backup.tenant.as_deref() == tenant)
        };
        for (id, found) in catalog {
            if self.id.as_ref().is_some_and(|named| named != id) {
                continue;
            }
            let problem = match found {
                Found::Complete(backup) if is_named || fits(backup) => return Ok(&**backup),
                Found::Complete(_) => continue,
                Found::Incomplete if is_named => format!("{id}/manifest.json is missing"),
                Found::Incomplete => {
                    print_error(&format!("warning: skipping {id}, whose manifest.json is missing"));
                    continue;
                }
                Found::Unreadable(error) => format!("{error:#}"),
            };
            return Err(Failure::new(failure::CHECK_FAILED, problem).into());
        }
        let what = match (&self.id, tenant) {
            (Some(id), _) => format!("{} has no backup {id}", self.from),
            (None, Some(tenant)) => format!("{} has no complete backup that covers '{tenant}'", self.from),
            (None, None) => format!("{} has no complete backup of a whole cluster", self.from),
        };
        Err(Failure::new(failure::NOT_FOUND, what)
            .next("see `waggle backup list`, then name a backup or pass --tenant")
            .into())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_moment_has_an_offset_or_counts_back_from_now() {
        let now = Millis(10 * Millis::DAY);
        let hours_back = |text| moment_before(text, now).map(|at| (now.0 - at.0) / 3_600_000);
        let given = [
            "2 hours ago",
            "1 day 3h ago",
            "1970-01-11T00:00:00+01:00",
            "1970-01-10 22:00:00Z",
        ];
        assert_eq!(given.map(hours_back), [2, 27, 1, 2].map(Some));
        assert_eq!(["2 hours", "1970-01-10 22:00", "yesterday"].map(hours_back), [None; 3]);
    }
}
