//! Deletes one memory that somebody named. The turns that it rested on stay, with its passages hidden.

use super::removal;
use super::transaction::Transaction;
use crate::base::format::FormatVersion;
use crate::base::id::MemoryId;
use crate::base::removal_flag::RemovalFlag;
use crate::state::outcome::{Outcome, Rejection};

pub(super) fn apply_delete(
    tx: &mut Transaction<'_>,
    given: MemoryId,
    expected_version: Option<u32>,
) -> Result<Outcome, Rejection> {
    let id = tx.rows().follow(given);
    if let Some(there) = tx.rows().tombstone(id) {
        return Ok(Outcome::Deleted {
            id,
            deleted: false,
            label: String::new(),
            deleted_links: there.deleted_links,
            turns_kept: there.turns_kept,
            receipt: there.receipt,
        });
    }
    let Some(memory) = tx.rows().memory(id) else {
        return Err(Rejection::NotFound {
            what: "memory",
            id: given.to_string(),
        });
    };
    if expected_version.is_some_and(|expected| expected != memory.version) {
        return Err(Rejection::VersionConflict {
            current: memory.version,
        });
    }
    removal::reopen_replaced(tx, &memory);
    super::lines::dependents::end_originals(tx, &memory, tx.now);
    removal::hide_sources(tx, &memory);
    let tombstone = removal::delete_memory(tx, &memory);
    if tx.format >= FormatVersion::THIRD {
        tx.set_flag(RemovalFlag::Deleted(id));
        tx.set_flag(RemovalFlag::StatementDeleted(
            &memory.scope.project_key(),
            memory.statement.exact,
        ));
    }
    Ok(Outcome::Deleted {
        id,
        deleted: true,
        label: memory.label,
        deleted_links: tombstone.deleted_links,
        turns_kept: tombstone.turns_kept,
        receipt: tombstone.receipt,
    })
}
