//! The lines of a location. A line is one history of one cluster, like a timeline of PostgreSQL. A restore starts a new line, which
//! records its parent. Nothing in the files tells a successor from a copy, so an operator declares that one has taken over.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};
use waggle_domain::base::time::Millis;

use super::catalog::Catalog;
use super::clock::{self, Step};
use super::manifest::Manifest;

/// What a backup says of its line. Releases before 0.4.0 wrote none.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Lineage {
    /// How often the cluster's log has gone back, as when its only node was returned to a copy of its disk.
    pub(super) epoch: u32,
    pub(super) parent: Option<Fork>,
}

/// Where a line left its parent. A restored cluster stores this, so its fields must keep their meaning.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub(crate) struct Fork {
    pub(super) line: String,
    /// The backup that was restored, and the moment of it.
    pub(super) backup: Option<String>,
    pub(super) moment: Option<i64>,
    /// The parent's log entries that the child began with, and those that were archived by then.
    pub(super) entries: Option<u64>,
    pub(super) archived_entries: Option<u64>,
    pub(super) created_at: i64,
}

impl Fork {
    /// From a line whose position is not known.
    pub(crate) fn from_line(line: String, now: Millis) -> Self {
        Self {
            line,
            created_at: now.0,
            ..Self::default()
        }
    }
}

pub(super) struct Line<'a> {
    pub(super) name: String,
    /// Newest first, and never empty.
    pub(super) backups: Vec<&'a Manifest>,
    pub(super) parent: Option<Fork>,
    /// A release without lineage wrote it and its parent, one after the other, and took it for the successor.
    is_assumed_successor: bool,
}

impl<'a> Line<'a> {
    pub(super) fn newest(&self) -> &'a Manifest {
        self.backups[0]
    }

    fn oldest(&self) -> &'a Manifest {
        self.backups[self.backups.len() - 1]
    }

    /// The latest time at which its cluster is known to have run.
    fn last_time(&self) -> i64 {
        self.backups.iter().map(|it| it.known_until()).max().unwrap_or(0)
    }

    pub(super) fn archived_entries(&self) -> Option<u64> {
        self.backups
            .iter()
            .filter_map(|it| Some(it.position()?.entries()))
            .max()
    }

    pub(super) fn predates_lineage(&self) -> bool {
        self.backups.iter().any(|backup| backup.lineage.is_none())
    }

    fn has_secrets_of(&self, other: &Self) -> bool {
        let marks = &self.newest().secret_marks;
        !marks.is_empty() && *marks == other.newest().secret_marks
    }

    /// Whether it went on after `copy` had been made and had ended, so that `copy` never replaced it.
    pub(super) fn has_outlived(&self, copy: &Self, now: Millis) -> bool {
        let fork = copy.parent.as_ref().filter(|fork| fork.line == self.name);
        let has_grown = match (self.archived_entries(), fork.and_then(|fork| fork.archived_entries)) {
            (Some(entries), Some(then)) => entries > then,
            _ => copy.predates_lineage(),
        };
        has_grown && self.last_time() > copy.last_time() && !clock::is_in_the_future(self.last_time(), now)
    }

    /// For messages.
    pub(super) fn summary(&self) -> String {
        let origin = self.parent.as_ref().map(|fork| format!(", forked from {}", fork.line));
        let (newest, until) = (self.newest(), Millis(clock::last_reading(&self.backups)));
        let origin = origin.unwrap_or_default();
        format!("{} (newest backup {}, until {until}{origin})", self.name, newest.id)
    }
}

pub(super) struct Lines<'a> {
    /// By their newest backup, newest first.
    pub(super) all: Vec<Line<'a>>,
    /// The declared successor of each line that has one.
    replaced_by: BTreeMap<&'a str, &'a str>,
}

impl<'a> Lines<'a> {
    pub(super) fn of(catalog: &'a Catalog) -> Self {
        let mut all: Vec<Line<'a>> = Vec::new();
        for backup in catalog.complete() {
            let name = backup.line();
            let parent = backup.lineage.as_ref().and_then(|it| it.parent.clone());
            match all.iter_mut().find(|line| line.name == name) {
                Some(line) => {
                    line.backups.push(backup);
                    line.parent = line.parent.take().or(parent);
                }
                None => all.push(Line {
                    name,
                    backups: vec![backup],
                    parent,
                    is_assumed_successor: false,
                }),
            }
        }
        for at in 0..all.len() {
            if let Some((fork, is_successor)) = inferred_parent(&all, &all[at]) {
                (all[at].parent, all[at].is_assumed_successor) = (Some(fork), is_successor);
            }
        }
        let mut replaced_by = BTreeMap::new();
        for (_, takeover) in &catalog.takeovers {
            let line = takeover.line.as_str();
            // A later declaration overrides an earlier one, so there is no cycle.
            replaced_by.extend(takeover.replaces.iter().map(|old| (old.as_str(), line)));
            replaced_by.remove(line);
        }
        Self { all, replaced_by }
    }

    pub(super) fn get(&self, name: &str) -> Option<&Line<'a>> {
        self.all.iter().find(|line| line.name == name)
    }

    pub(super) fn without_assumptions(mut self) -> Self {
        self.all.iter_mut().for_each(|line| line.is_assumed_successor = false);
        self
    }

    /// The lines of a cluster, the one that was written last first. It has several if its node was copied or returned to a copy.
    pub(super) fn of_cluster(&self, cluster_id: &str) -> Vec<&Line<'a>> {
        let mut own = Vec::from_iter(self.all.iter().filter(|line| line.newest().cluster_id == cluster_id));
        own.sort_by_key(|line| {
            (
                self.successor(line).is_some(),
                std::cmp::Reverse(clock::last_reading(&line.backups)),
            )
        });
        own
    }

    /// The line, its parent and so on, as far as the location has them.
    pub(super) fn ancestry<'s>(&'s self, line: &'s Line<'a>) -> impl Iterator<Item = &'s Line<'a>> {
        std::iter::successors(Some(line), |line| self.get(&line.parent.as_ref()?.line)).take(self.all.len())
    }

    pub(super) fn descends(&self, line: &Line<'a>, from: &Line<'a>) -> bool {
        self.ancestry(line).any(|ancestor| ancestor.name == from.name)
    }

    /// The names of the lines that were declared to replace this one, and each other in turn.
    fn declared_successors(&self, name: &str) -> impl Iterator<Item = &'a str> {
        let next = |name: &str| self.replaced_by.get(name).copied();
        std::iter::successors(next(name), move |name| next(name)).take(self.replaced_by.len())
    }

    /// Whether an operator has declared that `by` replaces the line `name`, which lets `by` delete its backups.
    pub(super) fn is_replaced_by(&self, name: &str, by: &str) -> bool {
        self.declared_successors(name).any(|successor| successor == by)
    }

    pub(super) fn successor(&self, line: &Line<'a>) -> Option<&Line<'a>> {
        let is_assumed = |child: &&Line<'a>| {
            child.is_assumed_successor
                && child.parent.as_ref().is_some_and(|fork| fork.line == line.name)
                && !self.is_replaced_by(&child.name, &line.name)
        };
        let declared = self.declared_successors(&line.name).find_map(|name| self.get(name));
        declared.or_else(|| self.all.iter().find(is_assumed))
    }

    /// The line and those that have replaced it. One that has nothing in common with it knows no erasure of its data, and is left out.
    pub(super) fn succession<'s>(&'s self, line: &'s Line<'a>) -> impl Iterator<Item = &'s Line<'a>> {
        let all = std::iter::successors(Some(line), |line| self.successor(line)).take(self.all.len());
        all.filter(move |later| self.descends(later, line) || later.has_secrets_of(line))
    }

    /// The lines that nothing has replaced.
    pub(super) fn current(&self) -> impl Iterator<Item = &Line<'a>> {
        self.all.iter().filter(|line| self.successor(line).is_none())
    }

    /// The backups that a line's `--keep` governs: its own, and then those of the lines that it replaces, each newest first.
    pub(super) fn governed_by(&self, name: &str) -> Vec<&'a Manifest> {
        let replaced = self.all.iter().filter(|line| self.is_replaced_by(&line.name, name));
        let mut older = Vec::from_iter(replaced.flat_map(|line| line.backups.iter().copied()));
        older.sort_by(|one, other| other.id.cmp(&one.id));
        let own = self.get(name).into_iter().flat_map(|line| line.backups.iter().copied());
        own.chain(older).collect()
    }

    /// Gives a new backup its place: in a line that its cluster continues, or else in a new one. `parent` is what the cluster has
    /// recorded. The catalog must have been read before the shards were.
    pub(super) fn place(&self, new: &mut Manifest, parent: Option<Fork>, known: &Continues) {
        let (own, start) = (self.of_cluster(&new.cluster_id), new.start_position());
        let is_ahead = |old: &&Manifest| old.position().is_some_and(|old| old.is_ahead_of(&start));
        let continued = own
            .iter()
            .find(|line| known.may_be(line) && !line.backups.iter().any(is_ahead));
        new.lineage = Some(match (continued, own.first()) {
            (Some(line), _) => {
                let step = Step::between(clock::last_reading(&line.backups), new.started_at);
                new.clock_step = step.filter(|step| step.is_large());
                let recorded = line.backups.iter().find_map(|it| it.lineage.as_ref()?.parent.clone());
                let (epoch, parent) = (line.newest().epoch(), recorded.or(parent));
                Lineage { epoch, parent }
            }
            (None, Some(last)) => Lineage {
                epoch: own.iter().map(|line| line.newest().epoch() + 1).max().unwrap_or(0),
                parent: Some(Fork {
                    archived_entries: last.archived_entries(),
                    ..Fork::from_line(last.name.clone(), Millis(new.started_at))
                }),
            },
            (None, None) => Lineage { epoch: 0, parent },
        });
    }
}

/// What comparing the cluster's log with the archive has shown.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum Continues {
    Line(String),
    /// The cluster continues none of these lines. Others could not be compared.
    NoneOf(Vec<String>),
}

impl Continues {
    pub(super) const UNKNOWN: Self = Self::NoneOf(Vec::new());

    pub(super) fn may_be(&self, line: &Line<'_>) -> bool {
        match self {
            Self::Line(name) => *name == line.name,
            Self::NoneOf(names) => !names.contains(&line.name),
        }
    }
}

/// A release before 0.4.0 recorded no parent. It is then the last earlier line with the same secrets. Also returns whether that had
/// ended before such a release began this one.
fn inferred_parent(all: &[Line<'_>], line: &Line<'_>) -> Option<(Fork, bool)> {
    let first = line.oldest();
    let is_earlier = |other: &&Line<'_>| {
        other.predates_lineage()
            && other.parent.as_ref().is_none_or(|fork| fork.line != line.name)
            && other.oldest().id < first.id
    };
    let related = all.iter().filter(is_earlier).filter(|other| other.has_secrets_of(line));
    let parent = related
        .max_by_key(|other| &other.oldest().id)
        .filter(|_| line.parent.is_none())?;
    let is_successor = line.predates_lineage() && parent.last_time() < first.started_at;
    Some((
        Fork::from_line(parent.name.clone(), Millis(first.started_at)),
        is_successor,
    ))
}
