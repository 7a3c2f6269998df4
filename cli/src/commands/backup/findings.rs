//! What is wrong with a location. Each finding is printed once, and a schedule also reports it to the cluster as a condition.

use std::path::Path;
use std::time::{Duration, Instant};

use anyhow::Result;
use waggle_client::output::print_error;
use waggle_proto::wire::{BackupFinding, BackupReport};

use super::catalog::{Catalog, Found};
use super::lines::{Line, Lines};
use super::location::{Abilities, Listing, Location};
use crate::roles::shard_reader::ShardReader;

/// A report counts for this long beyond the interval of its schedule.
pub(super) const REPORT_TIME_MIN: Duration = Duration::from_secs(24 * 3_600);
/// Precedes the location in the subject of a drill's report.
pub(super) const DRILLS_OF: &str = "drills of ";
/// An unchanged report is repeated this often, for nodes that have missed it.
const REPEAT_EVERY: Duration = Duration::from_secs(3_600);
/// Tells that the bucket has the lifecycle rule, which the S3 client cannot read.
const VERSIONS_EXPIRE: &str = "WAGGLE_S3_NONCURRENT_VERSIONS_EXPIRE";
/// A finding names this many lines, and counts the rest.
const NAMED_MAX: usize = 5;
/// Of a cause in a condition. The command's own output has all of it.
const CAUSE_CHARS_MAX: usize = 400;

fn finding(name: &str, message: String, remedy: impl Into<String>) -> BackupFinding {
    BackupFinding {
        name: name.to_owned(),
        message,
        remedy: remedy.into(),
    }
}

fn short(cause: &str) -> String {
    let shown: String = cause.chars().take(CAUSE_CHARS_MAX).collect();
    let mark = if shown.len() < cause.len() { "…" } else { "" };
    format!("{}{mark}", shown.replace('\n', " "))
}

pub(super) fn valid_for(every: Duration) -> i64 {
    i64::try_from((every + REPORT_TIME_MIN).as_millis()).unwrap_or(i64::MAX)
}

pub(super) fn failed_drill(location: &str, error: &anyhow::Error) -> BackupFinding {
    let message = format!(
        "the last restore drill of {location} failed: {}",
        short(&format!("{error:#}"))
    );
    finding(
        "backup_failing",
        message,
        "fix the cause, and run `waggle backup drill` again",
    )
}

fn of_abilities(location: &str, abilities: &Abilities, deletes: bool) -> Vec<BackupFinding> {
    let limit = |message, remedy: &str| finding("backup_location", message, remedy);
    let versions_expire = std::env::var(VERSIONS_EXPIRE).is_ok_and(|it| it == "1" || it.eq_ignore_ascii_case("true"));
    let all = [
        abilities.cannot_read.as_ref().map(|cause| {
            limit(
                format!(
                    "{location} cannot be read, so no log is continued and no old backup deleted: {}",
                    short(cause)
                ),
                "allow this credential to read, and to use the bucket's KMS key",
            )
        }),
        abilities.cannot_delete.as_ref().filter(|_| deletes).map(|cause| {
            limit(
                format!(
                    "{location} refuses deletions, so --keep may leave erased text in it: {}",
                    short(cause)
                ),
                "allow this credential to delete, or let the bucket expire old files and leave out --keep",
            )
        }),
        (abilities.keeps_versions && !versions_expire).then(|| {
            limit(
                format!("{location} keeps the versions of deleted files, so erased text stays in it"),
                &format!("add a lifecycle rule with NoncurrentVersionExpiration, and then set {VERSIONS_EXPIRE}=true"),
            )
        }),
    ];
    all.into_iter().flatten().collect()
}

fn named(lines: &[&Line<'_>]) -> String {
    let shown = Vec::from_iter(lines.iter().take(NAMED_MAX).map(|line| line.summary())).join(" and ");
    match lines.len().saturating_sub(NAMED_MAX) {
        0 => shown,
        more => format!("{shown}, and {more} more"),
    }
}

fn of_catalog(location: &str, catalog: &Catalog, line: &str) -> Vec<BackupFinding> {
    let (lines, mut all) = (Lines::of(catalog), Vec::new());
    all.extend(catalog.backups.iter().find_map(|(id, found)| {
        let Found::Unreadable(error) = found else { return None };
        let message = format!(
            "backup {id} in {location} cannot be read, and never expires: {}",
            short(&format!("{error:#}"))
        );
        Some(finding(
            "backup_location",
            message,
            "repair it from a copy, or delete its folder",
        ))
    }));
    let Some(own) = lines.get(line) else {
        return all;
    };
    let mut add = |message: String, remedy: String| all.push(finding("backup_other_lines", message, remedy));
    let declare = format!("`waggle backup take-over {} --from {location}", own.name);
    let others = lines
        .all
        .iter()
        .filter(|line| line.name != own.name && !lines.is_replaced_by(&line.name, &own.name));
    let (ancestors, others): (Vec<_>, Vec<_>) = others.partition(|line| lines.descends(own, line));
    let (successors, others): (Vec<_>, Vec<_>) = others
        .into_iter()
        .partition(|it| lines.is_replaced_by(&own.name, &it.name));
    if !ancestors.is_empty() {
        add(
            format!(
                "{location} has backups of an earlier cluster, which do not expire and keep erased text: {}",
                named(&ancestors)
            ),
            format!("if this cluster has replaced that one, run {declare}`; if it is a trial, back it up elsewhere"),
        );
    }
    if !successors.is_empty() {
        add(
            format!(
                "{location} deletes this cluster's backups, because it was replaced by {}",
                named(&successors)
            ),
            format!("stop this cluster, or if it is the one in use, run {declare} --replaces LINE`"),
        );
    }
    if !others.is_empty() {
        add(
            format!("{location} also has backups of another cluster: {}", named(&others)),
            format!(
                "if this server was started by mistake, stop it and run `waggle backup restore`; if those backups may expire, run \
                 {declare} --replaces LINE`; otherwise give each cluster a location of its own"
            ),
        );
    }
    all
}

/// The findings about one location.
pub(super) struct Monitor<'a> {
    location: &'a str,
    /// The node's data directory, if it is on this machine.
    data: Option<&'a Path>,
    /// Whether old backups are to be deleted.
    deletes: bool,
    /// The interval of a schedule, and how it reaches the cluster.
    schedule: Option<(Duration, &'a dyn Fn() -> Result<ShardReader>)>,
    abilities: Option<Abilities>,
    of_location: Vec<BackupFinding>,
    failure: Option<BackupFinding>,
    /// What the location held at the last survey.
    listing: Listing,
    printed: Vec<BackupFinding>,
    /// When the last corruption that led to a new base was reported, by the clock of a node.
    corrupt_at: i64,
    reported: Option<(Instant, Vec<BackupFinding>)>,
}

impl<'a> Monitor<'a> {
    pub(super) fn new(
        location: &'a str,
        data: Option<&'a Path>,
        deletes: bool,
        schedule: Option<(Duration, &'a dyn Fn() -> Result<ShardReader>)>,
    ) -> Self {
        Self {
            location,
            data,
            deletes,
            schedule,
            abilities: None,
            of_location: Vec::new(),
            failure: None,
            listing: Listing::default(),
            printed: Vec::new(),
            corrupt_at: 0,
            reported: None,
        }
    }

    /// Probes the location, unless that has been done.
    pub(super) fn abilities(&mut self, location: &Location) -> Result<&Abilities> {
        let abilities = self.abilities.take().map_or_else(|| location.probe(), Ok)?;
        Ok(self.abilities.insert(abilities))
    }

    /// To be called after a backup, and often while one is followed. It reads the backups again only if their folders have changed.
    pub(super) fn survey(&mut self, location: &Location, line: &str) {
        let changed = location.list("").ok().filter(|listing| *listing != self.listing);
        if let Some(listing) = changed
            && let Ok(catalog) = Catalog::read(location)
        {
            (self.listing, self.of_location) = (listing, of_catalog(self.location, &catalog, line));
        }
        let same_disk = self.data.filter(|data| location.shares_disk_with(data)).map(|data| {
            finding(
                "backup_same_disk",
                format!(
                    "{} is on the same disk as {}, and would be lost with it",
                    self.location,
                    data.display()
                ),
                "back up to another disk or to S3; if it is a share, check that it is mounted",
            )
        });
        self.of_location.retain(|known| known.name != "backup_same_disk");
        self.of_location.extend(same_disk);
        self.publish();
    }

    /// Whether a drill has found corruption after a base began. Each drill counts once.
    pub(super) fn has_new_corruption(&mut self, base_started_at: i64) -> bool {
        let Some(Ok(cluster)) = self.schedule.map(|(_, connect)| connect()) else {
            return false;
        };
        let known = self.corrupt_at.max(base_started_at);
        // A drill may reach the same folder by another path.
        let folder = Path::new(self.location).file_name();
        let is_ours =
            |report: &BackupReport| Path::new(report.subject.trim_start_matches(DRILLS_OF)).file_name() == folder;
        for report in cluster
            .reports()
            .iter()
            .filter(|report| report.has_found_corruption && is_ours(report))
        {
            self.corrupt_at = self.corrupt_at.max(report.received_at);
        }
        self.corrupt_at > known
    }

    /// The next survey reports it.
    pub(super) fn succeeded(&mut self) {
        self.failure = None;
    }

    pub(super) fn failed(&mut self, error: &anyhow::Error) {
        // A cluster that cannot be reached cannot be told, and trying would delay the next attempt.
        if !ShardReader::is_unreached(error) {
            let message = format!(
                "the last backup to {} failed: {}",
                self.location,
                short(&format!("{error:#}"))
            );
            self.failure = Some(finding(
                "backup_failing",
                message,
                "fix the cause; the schedule keeps trying",
            ));
            self.publish();
        }
    }

    fn publish(&mut self) {
        let limits = self
            .abilities
            .iter()
            .flat_map(|it| of_abilities(self.location, it, self.deletes));
        let mut findings = Vec::from_iter(limits.chain(self.of_location.iter().cloned()));
        for new in findings
            .iter()
            .filter(|it| !self.printed.iter().any(|old| old.remedy == it.remedy))
        {
            print_error(&format!("warning: {}\n  next: {}", new.message, new.remedy));
        }
        self.printed.clone_from(&findings);
        findings.extend(self.failure.clone());
        let is_known = |(at, known): &(Instant, Vec<BackupFinding>)| *known == findings && at.elapsed() < REPEAT_EVERY;
        let Some((every, connect)) = self.schedule.filter(|_| !self.reported.as_ref().is_some_and(is_known)) else {
            return;
        };
        let report = BackupReport {
            subject: self.location.to_owned(),
            findings,
            valid_for: valid_for(every),
            ..BackupReport::default()
        };
        if connect().is_ok_and(|cluster| cluster.report(&report)) {
            self.reported = Some((Instant::now(), report.findings));
        }
    }
}
