//! The conditions about backups: their age, and what the commands that make them have reported.

use std::collections::BTreeMap;

use waggle_config::checked::BackupChoice;
use waggle_domain::base::order::Order as _;
use waggle_domain::base::time::Millis;

use super::{
    ARCHIVE_BEHIND, BACKUP_FAILING, BACKUP_LOCATION, BACKUP_MISSING, BACKUP_OLD, BACKUP_OTHER_LINES, BACKUP_SAME_DISK,
    Cluster, Condition,
};
use crate::model::time;

/// A daily backup may be two hours late.
const BACKUP_AGE_MAX: i64 = 26 * 3_600 * Millis::SECOND;
const ARCHIVE_AGE_MAX: i64 = 300 * Millis::SECOND;
const ARCHIVE_DEADLINE: i64 = 3_600 * Millis::SECOND;

pub(super) fn conditions(cluster: &Cluster<'_>, choice: BackupChoice, now: Millis) -> impl Iterator<Item = Condition> {
    let ages = match choice {
        BackupChoice::Scheduled => [backup(cluster, now), archive(cluster, now)],
        BackupChoice::Undecided => [undecided(cluster, now), archive(cluster, now)],
        BackupChoice::None => [None, None],
    };
    ages.into_iter().flatten().chain(reported(cluster))
}

/// Whoever makes backups on a schedule of their own has chosen too.
fn undecided(cluster: &Cluster<'_>, now: Millis) -> Option<Condition> {
    let last = cluster.findings().map(|(_, findings)| findings.last_backup_at).max()?;
    if last > 0 {
        return backup(cluster, now);
    }
    let remedy = "restart it with --backup-to, or set Helm's backup.to or Compose's BACKUP_TO; each also takes `none`";
    Some(
        BACKUP_MISSING
            .with("nobody has chosen a backup for this server", remedy)
            .critical_if(true),
    )
}

fn backup(cluster: &Cluster<'_>, now: Millis) -> Option<Condition> {
    let remedy = "run `waggle backup create`, and check its schedule and the log of that process";
    let created = cluster.placement.nodes.iter().map(|node| node.joined_at).min()?;
    match cluster.findings().map(|(_, findings)| findings.last_backup_at).max()? {
        last if now.0 - last.max(created) <= BACKUP_AGE_MAX => None,
        0 => Some(BACKUP_MISSING.with("this cluster has never had a complete backup", remedy)),
        last => {
            let condition = BACKUP_OLD.with(format!("the last complete backup began at {}", time(last)), remedy);
            // While continuous backup goes on, an old base loses nothing.
            let archived = cluster.findings().map(|(_, findings)| findings.archived_until).max()?;
            Some(condition.critical_if(now.0 - archived > BACKUP_AGE_MAX))
        }
    }
}

fn archive(cluster: &Cluster<'_>, now: Millis) -> Option<Condition> {
    let until = cluster.findings().map(|(_, findings)| findings.archived_until).max()?;
    // Whoever has gone over to daily backups loses no more than they chose to.
    let last_base = cluster.findings().map(|(_, findings)| findings.last_backup_at).max()?;
    let is_stopped = now.0 - until > ARCHIVE_DEADLINE && last_base - until <= ARCHIVE_DEADLINE;
    (until > 0 && now.0 - until > ARCHIVE_AGE_MAX).then(|| {
        ARCHIVE_BEHIND
            .with(
                format!("continuous backup has archived nothing after {}", time(until)),
                "check that `waggle backup create --follow` runs, and read its log",
            )
            .critical_if(is_stopped)
    })
}

/// A node that was away has missed reports, so the latest on each subject counts.
fn reported(cluster: &Cluster<'_>) -> Vec<Condition> {
    let mut all = Vec::from_iter(cluster.findings().flat_map(|(_, findings)| &findings.backup_reports));
    all.order_by_key(|report| report.received_at);
    let latest = BTreeMap::from_iter(all.into_iter().map(|report| (&report.subject, report)));
    let findings = latest.values().flat_map(|report| &report.findings);
    findings
        .map(|finding| {
            let kinds = [BACKUP_FAILING, BACKUP_SAME_DISK, BACKUP_OTHER_LINES];
            let kind = kinds.into_iter().find(|kind| kind.0 == finding.name);
            kind.unwrap_or(BACKUP_LOCATION).with(&finding.message, &finding.remedy)
        })
        .collect()
}
