//! What the backup commands have found out about their locations. A file keeps it across restarts.

use std::path::{Path, PathBuf};

use parking_lot::Mutex;
use prost::Message as _;
use waggle_config::identity::{self, Access, IdentityError};
use waggle_domain::base::time::Millis;
use waggle_proto::wire::{BackupReport, BackupReports};

/// Beyond this, the subject with the oldest report is forgotten.
const SUBJECTS_MAX: usize = 8;

pub(crate) struct Reports {
    file: PathBuf,
    /// Oldest first.
    all: Mutex<Vec<BackupReport>>,
    /// Held while the file is written, so that reading never waits for the disk.
    saving: Mutex<()>,
}

impl Reports {
    /// Every status reply carries the reports, so each must be small.
    pub(crate) const BYTES_MAX: usize = 16 << 10;

    pub(crate) fn load(cluster_dir: &Path) -> Self {
        let file = cluster_dir.join("backup-reports");
        let saved = BackupReports::decode(std::fs::read(&file).unwrap_or_default().as_slice());
        Self {
            file,
            all: Mutex::new(saved.unwrap_or_default().reports),
            saving: Mutex::default(),
        }
    }

    /// The findings about a location that nobody uses any more expire.
    pub(crate) fn current(&self, now: Millis) -> Vec<BackupReport> {
        let counts = |report: &&BackupReport| (now.0 - report.received_at).abs() <= report.valid_for;
        self.all.lock().iter().filter(counts).cloned().collect()
    }

    /// Blocks.
    pub(crate) fn add(&self, mut report: BackupReport, now: Millis) -> Result<(), IdentityError> {
        let _saving = self.saving.lock();
        let mut reports = self.current(now);
        reports.retain(|other| other.subject != report.subject);
        report.received_at = now.0;
        reports.push(report);
        reports.drain(..reports.len().saturating_sub(SUBJECTS_MAX));
        self.all.lock().clone_from(&reports);
        identity::write(&self.file, &BackupReports { reports }.encode_to_vec(), Access::Owner)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn reports_replace_each_other_survive_a_restart_and_expire() {
        let folder = tempfile::tempdir().unwrap();
        let reports = Reports::load(folder.path());
        for (at, subject) in (0..).zip([0, 1, 2, 3, 4, 5, 6, 7, 8, 3]) {
            let report = BackupReport {
                subject: subject.to_string(),
                valid_for: 100,
                ..BackupReport::default()
            };
            reports.add(report, Millis(at)).unwrap();
        }
        let subjects = |now| -> String {
            let current = Reports::load(folder.path()).current(Millis(now));
            current.into_iter().map(|report| report.subject).collect()
        };
        assert_eq!([10, 108, 110].map(subjects), ["12456783", "83", ""]);
    }
}
