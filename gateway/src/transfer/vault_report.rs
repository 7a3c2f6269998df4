//! What an import of a vault did, and why it ended before its end.

use waggle_formats::vault::{Conflict, ConflictReason, is_note};

use super::import::{is_late, too_long};
use crate::fault::Fault;
use crate::model::output;
use crate::route::Call;

output! {
    /// What an import did, or would do.
    pub(crate) struct VaultImported {
        nodes_created: usize,
        nodes_updated: usize,
        nodes_unchanged: usize,
        edges_created: usize,
        edges_updated: usize,
        edges_deleted: usize,
        stub_nodes_created: usize,
        conflicts: Vec<VaultConflict>,
        conflict_count: usize,
        dry_run: bool,
        warnings?: Vec<String>,
        /// Notes, and parts of notes, that could not be stored. Attachments do not count.
        unstored_count?: usize,
        skipped_count?: usize,
        skipped?: Vec<SkippedFile>,
    }

    pub(crate) struct SkippedFile {
        place: String,
        reason: String,
    }

    pub(crate) struct VaultConflict {
        node_id: Option<String>,
        path: String,
        field: String,
        base: Option<String>,
        vault: Option<String>,
        current: Option<String>,
        reason: &'static str,
        hint: String,
    }
}

/// Conflicts and skipped files that a response lists.
const CONFLICTS_SHOWN: usize = 50;

impl VaultImported {
    pub(crate) fn report(mut self, dry_run: bool) -> Self {
        (self.conflict_count, self.dry_run) = (self.conflicts.len(), dry_run);
        self.conflicts.truncate(CONFLICTS_SHOWN);
        self.warnings.truncate(CONFLICTS_SHOWN);
        self
    }

    pub(super) fn skip(&mut self, path: &str, why: &str) {
        self.skipped_count += 1;
        let file = SkippedFile {
            place: path.to_owned(),
            reason: why.to_owned(),
        };
        self.skipped
            .extend((self.skipped_count <= CONFLICTS_SHOWN).then_some(file));
    }

    pub(super) fn conflict(&mut self, conflict: &Conflict) {
        self.unstored_count += usize::from(match &conflict.reason {
            ConflictReason::Skipped(_) => is_note(&conflict.path),
            ConflictReason::Invalid(_) | ConflictReason::UnknownWord => !conflict.field.starts_with("relations"),
            _ => false,
        });
        if let ConflictReason::Skipped(why) = &conflict.reason {
            return self.skip(&conflict.path, why);
        }
        self.conflicts.push(VaultConflict {
            node_id: conflict.node_id.map(|id| id.to_string()),
            path: conflict.path.clone(),
            field: conflict.field.clone(),
            base: conflict.base.clone(),
            vault: conflict.vault.clone(),
            current: conflict.current.clone(),
            reason: conflict.reason.word(),
            hint: conflict.reason.to_string(),
        });
    }
}

/// Why a vault was not taken in as a whole. A step knows nothing of those before it, and its request id is not the caller's.
pub(super) fn broken_off(call: &Call, fault: &Fault, made: usize, all: usize) -> Fault {
    if fault.status != 503 || (made == 0 && fault.ran_as.is_none()) {
        return fault.clone();
    }
    if is_late(call, fault) {
        return too_long();
    }
    let why = match fault.ran_as {
        Some(_) => "no answer came in time",
        None => &fault.what,
    };
    Fault {
        what: format!("{made} of {all} changes were made; run it again to resume. The next change failed: {why}"),
        ran_as: None,
        ..fault.clone()
    }
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use tokio::time::Instant;

    use super::*;

    #[test]
    fn who_has_half_of_a_vault_is_not_told_that_nothing_was_written() {
        let call = |seconds| {
            Call::new(
                "mine".to_owned(),
                0,
                Instant::now() + Duration::from_secs(seconds),
                true,
            )
        };
        let nothing = Fault::unavailable("nothing was written", Duration::from_secs(1));
        let perhaps = Fault {
            ran_as: Some("mine/17".to_owned()),
            ..nothing.clone()
        };
        assert_eq!(broken_off(&call(60), &nothing, 0, 3), nothing, "nothing was");
        for (fault, made) in [(&nothing, 2), (&perhaps, 0), (&perhaps, 2)] {
            let told = broken_off(&call(60), fault, made, 3);
            assert!(
                told.what.starts_with(&format!("{made} of 3 changes were made")),
                "{}",
                told.what
            );
            assert_eq!(told.ran_as, None, "the id of a step is not the caller's");
        }
        let full = Fault::new("storage_full", "the disks have reached their reserve")
            .with_retry_after(Duration::from_secs(30));
        let told = broken_off(&call(60), &full, 2, 3);
        assert!(told.what.ends_with(&full.what), "{}", told.what);
        assert_eq!((told.code, told.retry_after), (full.code, full.retry_after));
        assert_eq!(broken_off(&call(0), &perhaps, 2, 3), too_long());
        let wrong = Fault::validation("tags", "too many");
        assert_eq!(broken_off(&call(60), &wrong, 2, 3), wrong);
    }
}
