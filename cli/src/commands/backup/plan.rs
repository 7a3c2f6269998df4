//! Decides what a restore reads: one backup, and the later ones whose erasures apply to it. It touches no file.

use std::collections::BTreeSet;

use anyhow::{Result, anyhow};
use waggle_client::failure::{self, Failure};
use waggle_domain::base::time::Millis;

use super::catalog::{Catalog, Found};
use super::clock;
use super::errors::refused;
use super::lines::{Line, Lines};
use super::manifest::Manifest;
use super::selection::Selection;

/// Well below the 90 days after which a cluster may forget an ended key.
const ERASURES_PERIOD: i64 = 30 * Millis::DAY;

pub(super) struct Plan<'a> {
    pub(super) backup: &'a Manifest,
    /// The backups that may know erasures which `backup` does not: the furthest for each line, tenant and period.
    pub(super) later: Vec<&'a Manifest>,
    /// The log entries that the location has of the backup's line.
    pub(super) archived_entries: Option<u64>,
    /// The line of the running cluster, if that is certain.
    pub(super) running_line: Option<String>,
    pub(super) warnings: Vec<String>,
}

pub(super) struct Planner<'a> {
    selection: &'a Selection,
    catalog: &'a Catalog,
    lines: Lines<'a>,
    now: Millis,
}

impl<'a> Planner<'a> {
    pub(super) fn new(selection: &'a Selection, catalog: &'a Catalog, now: Millis) -> Self {
        Self {
            selection,
            catalog,
            lines: if selection.needs_declaration && selection.id.is_none() {
                Lines::of(catalog).without_assumptions()
            } else {
                Lines::of(catalog)
            },
            now,
        }
    }

    /// Only the backup, for a command that repeats no erasures.
    pub(super) fn backup(&self) -> Result<&'a Manifest> {
        self.choose().map(|(backup, _)| backup)
    }

    pub(super) fn plan(&self) -> Result<Plan<'a>> {
        let (backup, line) = self.choose()?;
        let own = self.line_of(backup);
        let mut warnings = self.check_unread(backup, true)?;
        let between = self.lines.ancestry(line).take_while(|it| it.name != own.name);
        let mut followed = Vec::from_iter(
            between
                .chain(self.lines.succession(line))
                .chain(self.lines.succession(own)),
        );
        followed.retain(|other| other.name != own.name);
        for other in self.lines.current().filter(|other| other.name != own.name) {
            if followed.iter().any(|it| it.name == other.name) {
                continue;
            }
            let mut parents = self.lines.ancestry(other).skip(1);
            let parent = parents.find(|it| it.name == own.name || followed.iter().any(|one| one.name == it.name));
            // A successor's erasures must apply, and a copy's must not.
            let is_copy = |parent: &Line<'a>| self.named_id().is_some() && parent.has_outlived(other, self.now);
            if self.given_line()?.is_none() && parent.is_some_and(|parent| !is_copy(parent)) {
                return Err(self.ask(&[line, other]).into());
            }
            warnings.push(format!(
                "the timeline {} is not used, and neither are its erasures",
                other.summary()
            ));
        }

        let moment = self.selection.at.map_or(backup.known_until(), |at| at.0);
        let is_later = |other: &&Manifest| {
            let is_later_in_time = other.finished_at.max(other.known_until()) >= moment;
            let is_ahead = match other.position().and(backup.position()) {
                Some(_) => other.is_ahead_of(backup) || (self.selection.at.is_some() && is_later_in_time),
                None => is_later_in_time || (other.lineage.is_some() && other.id > backup.id),
            };
            other.id != backup.id && (is_ahead || (other.has_unknown_end && other.id > backup.id))
        };
        let mut later = Vec::from_iter(own.backups.iter().copied().filter(is_later));
        later.extend(followed.iter().flat_map(|line| line.backups.iter().copied()));
        let reach = |it: &Manifest| {
            (
                it.has_unknown_end,
                it.position().map(|it| it.entries()),
                it.known_until(),
            )
        };
        later.sort_by_key(|other| std::cmp::Reverse(reach(other)));
        let mut seen = BTreeSet::new();
        later.retain(|other| {
            let period = other.known_until() / ERASURES_PERIOD;
            seen.insert((other.line(), &other.tenant, other.position().is_some(), period))
        });
        Ok(Plan {
            backup,
            later,
            archived_entries: own.archived_entries(),
            running_line: match self.running_lines().as_slice() {
                [only] => Some(only.name.clone()),
                _ => None,
            },
            warnings,
        })
    }

    /// The backup, and the line that the result continues.
    fn choose(&self) -> Result<(&'a Manifest, &Line<'a>)> {
        let given = self.given_line()?;
        let Some(id) = self.named_id() else {
            let line = given.map_or_else(|| self.only_line(), Ok)?;
            let backup = match self.selection.at {
                Some(at) => self.covering(line, at, None)?,
                None => self.furthest(line)?,
            };
            self.check_unread(backup, false)?;
            return Ok((backup, line));
        };
        let backup = match self.catalog.backups.iter().find(|(other, _)| other == id) {
            Some((_, Found::Complete(backup))) => &**backup,
            Some((_, Found::Incomplete { .. })) => {
                return Err(refused(&anyhow!("{id}/manifest.json is missing")).into());
            }
            Some((_, Found::Unreadable(error))) => return Err(refused(error).into()),
            None => return Err(self.not_found(&format!("no backup {id}")).into()),
        };
        let own = self.line_of(backup);
        let line = given.filter(|line| self.lines.descends(line, own));
        if let (Some(name), None) = (&self.selection.line, line) {
            let what = format!(
                "backup {id} belongs to the timeline {}, from which {name} does not descend",
                own.name
            );
            return Err(Failure::new(failure::USAGE, what).into());
        }
        if let Some(at) = self.selection.at {
            self.covering(own, at, Some(id))?;
        }
        Ok((backup, line.unwrap_or(own)))
    }

    /// The argument can name a line instead of a backup.
    fn named_id(&self) -> Option<&'a str> {
        self.selection.id.as_deref().filter(|id| self.lines.get(id).is_none())
    }

    /// The line that the operator named, or else that of the running cluster.
    fn given_line(&self) -> Result<Option<&Line<'a>>> {
        if let Some(name) = &self.selection.line {
            let line = self.lines.get(name);
            return Ok(Some(
                line.ok_or_else(|| self.not_found(&format!("no timeline {name}")))?,
            ));
        }
        let named = self.selection.id.as_deref().and_then(|name| self.lines.get(name));
        match (named, self.running_lines().as_slice()) {
            (None, several @ [_, _, ..]) => Err(self.ask(several).into()),
            (named, running) => Ok(named.or(running.first().copied())),
        }
    }

    /// The lines that the running cluster may be writing. There are several if a copy of its node has run too.
    fn running_lines(&self) -> Vec<&Line<'a>> {
        let id = self.selection.cluster_id.as_deref();
        let mut lines = id.map(|id| self.lines.of_cluster(id)).unwrap_or_default();
        narrow(&mut lines, |line| self.lines.successor(line).is_none());
        lines
    }

    fn line_of(&self, backup: &Manifest) -> &Line<'a> {
        let line = self.lines.get(&backup.line());
        line.expect("every complete backup is in a line")
    }

    fn fits(&self, backup: &Manifest) -> bool {
        let wanted = self.selection.tenant.as_ref().map(|tenant| tenant.as_str());
        !backup.erasures_only && (backup.tenant.is_none() || backup.tenant.as_deref() == wanted)
    }

    fn only_line(&self) -> Result<&Line<'a>> {
        let has_backup = |line: &&Line<'a>| {
            let mut all = self.lines.ancestry(line).flat_map(|it| &it.backups);
            all.any(|backup| self.fits(backup))
        };
        let mut lines = Vec::from_iter(self.lines.current().filter(has_backup));
        let marks = self.selection.secret_marks.as_ref();
        narrow(&mut lines, |line| Some(&line.newest().secret_marks) == marks);
        if let Some(at) = self.selection.at
            && lines.iter().all(|line| line.predates_lineage())
        {
            narrow(&mut lines, |line| self.covering(line, at, None).is_ok());
        }
        match lines.as_slice() {
            [line] => Ok(line),
            [] => Err(self.nothing_fits().into()),
            several => Err(self.ask(several).into()),
        }
    }

    /// The backup of a line that has every entry of the others. A line without one that fits is restored from its parent.
    fn furthest(&self, line: &Line<'a>) -> Result<&'a Manifest> {
        let fitting = |line: &Line<'a>| Vec::from_iter(line.backups.iter().copied().filter(|it| self.fits(it)));
        let all = self.lines.ancestry(line).map(fitting).find(|all| !all.is_empty());
        let all = all.ok_or_else(|| self.nothing_fits())?;
        let last_log = all.iter().find(|it| it.base.is_some());
        if let Some(corrupt) = last_log.filter(|it| it.has_unknown_end) {
            // It may have the last writes, and reading it names the file.
            return Ok(corrupt);
        }
        let (placed, timed): (Vec<&Manifest>, Vec<&Manifest>) = all.into_iter().partition(|it| it.position().is_some());
        let is_furthest = |one: &&Manifest| !placed.iter().any(|other| other.is_ahead_of(one));
        let furthest = placed.iter().copied().filter(is_furthest);
        let by_position = furthest.max_by_key(|it| (it.base.is_some(), &it.id));
        if by_position.is_none() && !placed.is_empty() {
            let is_overtaken = |one: &Manifest| placed.iter().any(|it| it.is_ahead_of(one) && !one.is_ahead_of(it));
            let rivals = Vec::from_iter(placed.iter().copied().filter(|one| !is_overtaken(one)));
            return Err(uncertain(&rivals, "each has writes that another lacks").into());
        }
        let (Some(placed), false) = (by_position, timed.is_empty()) else {
            let only = by_position.map_or_else(|| self.latest(&timed), |placed| Ok(Some(placed)))?;
            return only.ok_or_else(|| self.nothing_fits().into());
        };
        // Between a backup with a position and one without, times decide only where the order of their IDs agrees.
        let ends_later =
            |one: &Manifest, other: &Manifest| one.known_until() > other.known_until().max(other.finished_at);
        let Some(rival) = timed.iter().find(|it| it.id > placed.id || ends_later(it, placed)) else {
            return Ok(placed);
        };
        let is_in_the_future = |it: &Manifest| clock::is_in_the_future(it.known_until(), self.now);
        if rival.id < placed.id || is_in_the_future(rival) || is_in_the_future(placed) {
            return Err(uncertain(
                &[placed, rival],
                "their times contradict their order, or are in the future",
            )
            .into());
        }
        let latest = self.latest(&timed)?.unwrap_or(rival);
        Ok(if ends_later(placed, latest) { placed } else { latest })
    }

    /// Backups without a position can only be compared by their times.
    fn latest(&self, timed: &[&'a Manifest]) -> Result<Option<&'a Manifest>> {
        let Some((newest, older)) = timed.split_first() else {
            return Ok(None);
        };
        // The log of an older base reaches further than a later full backup, or than a second follower that has stopped.
        let goes_on =
            |it: &&&Manifest| it.base.is_some() && it.known_until() > newest.known_until().max(newest.finished_at);
        let latest = older.iter().filter(goes_on).max_by_key(|it| it.known_until());
        let latest = *latest.unwrap_or(newest);
        if !older.is_empty() && clock::is_in_the_future(latest.known_until(), self.now) {
            return Err(uncertain(timed, &format!("{} ends in the future", latest.id)).into());
        }
        Ok(Some(latest))
    }

    /// The newest backup that has a moment: of the line, or of the ancestor that was its cluster at that time.
    fn covering(&self, line: &Line<'a>, at: Millis, only: Option<&str>) -> Result<&'a Manifest> {
        let (mut periods, mut is_ambiguous) = (Vec::new(), false);
        for line in self.lines.ancestry(line) {
            for backup in line.backups.iter().filter(|it| only.is_none_or(|id| id == it.id)) {
                let own = clock::periods(&line.backups, backup, self.now);
                if own.iter().any(|period| period.contains(&at.0)) {
                    return Ok(backup);
                }
                let holes = clock::ambiguous(&line.backups, backup, self.now);
                is_ambiguous |= backup.base.is_some() && holes.iter().any(|hole| hole.contains(&at.0));
                periods.extend(own);
            }
            if line.parent.as_ref().is_some_and(|fork| fork.created_at <= at.0) {
                break;
            }
        }
        let before = periods.iter().map(|it| *it.end()).filter(|until| *until < at.0).max();
        let after = periods.iter().map(|it| *it.start()).filter(|from| *from > at.0).min();
        let reasons = [
            is_ambiguous.then(|| "a clock was wrong at that time".to_owned()),
            before.map(|until| format!("the last moment before it is {}", Millis(until))),
            after.map(|from| format!("the first moment after it is {}", Millis(from))),
        ];
        let (from, reasons) = (&self.selection.from, Vec::from_iter(reasons.into_iter().flatten()));
        let (what, next) = if reasons.is_empty() {
            (
                format!("--at needs a continuous backup, and none was found in {from}"),
                "leave it out to restore a full backup; `waggle backup create --follow` makes continuous ones",
            )
        } else {
            (
                format!("{from} cannot restore {at}: {}", reasons.join(", and ")),
                "`waggle backup list` shows the periods",
            )
        };
        Err(Failure::new(failure::NOT_FOUND, what).next(next).into())
    }

    /// A backup whose manifest cannot be read may have later writes or erasures. Returns warnings about the interrupted ones.
    fn check_unread(&self, backup: &Manifest, needs_erasures: bool) -> Result<Vec<String>> {
        let is_named = self.named_id().is_some();
        // The unreadable one may be the original, and the chosen line only a copy of it.
        let parent = self.line_of(backup).parent.as_ref();
        let lacks_parent = parent.is_some_and(|fork| {
            self.lines.get(&fork.line).is_none() && !self.lines.is_replaced_by(&fork.line, &backup.line())
        });
        let may_be_copy = lacks_parent && !is_named && self.given_line()?.is_none();
        let mut warnings = Vec::new();
        for (id, found) in &self.catalog.backups {
            let is_newer = *id > backup.id;
            let matters = (is_newer && (needs_erasures || self.selection.at.is_none())) || may_be_copy;
            match found {
                Found::Unreadable(error) if matters => return Err(refused(error).into()),
                Found::Incomplete { has_head: true } if matters && !is_named => {
                    return Err(refused(&anyhow!("{id} has a log, but {id}/manifest.json is missing")).into());
                }
                Found::Incomplete { .. } if is_newer => {
                    warnings.push(format!("skipping {id}, whose manifest.json is missing"));
                }
                _ => {}
            }
        }
        Ok(warnings)
    }

    fn ask(&self, lines: &[&Line<'a>]) -> Failure {
        let listed: String = lines.iter().map(|line| format!("\n  {}", line.summary())).collect();
        let what = format!(
            "{} has backups of several clusters, and none is known to have replaced the others. Their timelines are:{listed}",
            self.selection.from
        );
        Failure::new(failure::USAGE, what)
            .next("choose one with --line; `waggle backup take-over` settles it permanently")
    }

    fn nothing_fits(&self) -> Failure {
        let unreadable = self.catalog.backups.iter().find_map(|(_, found)| match found {
            Found::Unreadable(error) => Some(refused(error)),
            _ => None,
        });
        unreadable.unwrap_or_else(|| match &self.selection.tenant {
            Some(tenant) => self.not_found(&format!("no complete backup that covers '{tenant}'")),
            None => self.not_found("no complete backup of a whole cluster"),
        })
    }

    fn not_found(&self, what: &str) -> Failure {
        Failure::new(failure::NOT_FOUND, format!("{} has {what}", self.selection.from))
            .next("see `waggle backup list`, then name a backup or pass --tenant")
    }
}

/// Keeps the items that pass, unless none does.
fn narrow<T>(items: &mut Vec<T>, passes: impl Fn(&T) -> bool) {
    if items.iter().any(&passes) {
        items.retain(passes);
    }
}

fn uncertain(backups: &[&Manifest], why: &str) -> Failure {
    let ids = Vec::from_iter(backups.iter().map(|backup| backup.id.as_str())).join(", ");
    let what = format!("it is not certain which of the backups {ids} has the last writes, because {why}");
    Failure::new(failure::USAGE, what).next("name one of them; `waggle backup list` describes them")
}

#[cfg(test)]
mod tests;
