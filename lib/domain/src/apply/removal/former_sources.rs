//! Remembers who contributed to a memory after the evidence of that contribution is gone. From format 5.
//!
//! A memory keeps its wording when a clear or retention takes the evidence behind that wording. A later erasure of the author must still
//! find the memory, so a row without text keeps the author and the session of the lost evidence.
//!
//! When two sites edit a memory at once, the losing edit is kept in a *conflict copy*, which has no evidence. The same rows say who
//! wrote such a copy.

use super::put;
use crate::apply::transaction::Transaction;
use crate::base::format::FormatVersion;
use crate::base::id::{ErasedId, EvidenceId, MemoryId};
use crate::federation::{FederationKey, RecordKey};
use crate::graph::memory::{Evidence, Memory};
use crate::graph::removal::{Removal, RemovalCause, RemovalKey};
use crate::query::ownership::conflict_copy::{self, DELETED_COPIES};
use crate::query::ownership::{Act, Sources};
use crate::state::recovery::RemovalRow;
use crate::state::tables::{Row, TenantKey};

/// Remembers the source of evidence that a memory loses, so that a later erasure still finds what it contributed.
pub(in crate::apply) fn note_former(tx: &mut Transaction<'_>, memory: MemoryId, number: u32, evidence: &Evidence) {
    let is_gone = || {
        tx.rows()
            .removal(memory)
            .is_some_and(|removal| removal.cause != RemovalCause::Restored && removal.gone_at.is_some())
    };
    if tx.format >= FormatVersion::FIFTH && !tx.rows().was_erased(evidence.id) && !is_gone() {
        put_former(tx, memory, number, evidence);
    }
}

/// A peer has erased a piece of evidence, and with it the wordings that the peer had. This site's earlier versions of the memory may have
/// further wordings by the same author. Keeps the evidence's source, so that this site's own erasure finds those versions.
pub(in crate::apply) fn note_erased_source(tx: &mut Transaction<'_>, id: MemoryId, number: u32, evidence: &Evidence) {
    let rows = tx.rows();
    let has_earlier_wording = |memory: Memory| {
        let versions = rows.versions(id, usize::MAX);
        versions.iter().any(|version| version.content != memory.content)
    };
    if evidence.id.act().is_none() && rows.memory(id).is_some_and(has_earlier_wording) {
        put_former(tx, id, number, evidence);
    }
}

fn put_former(tx: &mut Transaction<'_>, memory: MemoryId, number: u32, evidence: &Evidence) {
    if number <= Memory::EVIDENCE_KEPT_MAX {
        let mut bare = Evidence {
            text: String::new(),
            ..evidence.clone()
        };
        bare.scope.project.clear();
        let row = RemovalRow::Trashed(Box::new(Row::Evidence(Box::new(bare))));
        put(tx, RemovalKey::Former(memory.into(), number, evidence.id.into()), row);
    }
}

/// Before a memory is deleted, notes who wrote its conflict copies, or who wrote it if it is one, so that a later erasure still
/// finds them.
pub(in crate::apply) fn note_lost_edits(tx: &mut Transaction<'_>, memory: &Memory) {
    let rows = tx.rows();
    let may_have_conflict = tx.format >= FormatVersion::FIFTH
        && (memory.version > 1 || memory.evidence_count != 1 || memory.link_count > 0)
        && rows.record(RecordKey::Memory(memory.id)).is_some();
    let Some(sources) = may_have_conflict.then(|| Sources::read(rows, memory.id)).flatten() else {
        return;
    };
    for copy in conflict_copy::written_by(rows, &sources, &|source| source.act == Act::Edit) {
        if let Some(edit) = copy.lost_edit() {
            note_former(tx, copy.memory.id, 0, &edit.evidence);
        }
    }
    // A peer's edit names no writer.
    if let Some(edit) = sources
        .lost_edit()
        .filter(|edit| edit.evidence.id.bytes() != memory.id.bytes())
    {
        let named_after_copy = Evidence {
            id: EvidenceId::from_bytes(memory.id.bytes()),
            ..edit.evidence.clone()
        };
        note_former(tx, DELETED_COPIES, 0, &named_after_copy);
    }
}

/// A conflict copy can hold an edit from a peer, and only the copy's federation record says so. Keeps that fact before an erasure rewrites
/// the record.
pub(in crate::apply) fn note_peers_edit(tx: &mut Transaction<'_>, id: MemoryId) {
    let edit = Sources::read(tx.rows(), id).and_then(|copy| copy.lost_edit().cloned());
    if let Some(edit) = edit.filter(|edit| edit.evidence.id.bytes() == id.bytes()) {
        note_former(tx, id, 0, &edit.evidence);
    }
}

/// Drops the row that names the writer of a deleted conflict copy, once that writer's text is erased or a peer has rewritten the copy.
/// Returns whether there was such a row.
pub(in crate::apply) fn drop_copy_writer(tx: &mut Transaction<'_>, id: MemoryId) -> bool {
    let key = RemovalKey::Former(DELETED_COPIES.into(), 0, id.into());
    let is_known = tx.format >= FormatVersion::FIFTH && tx.rows().removal_row(key).is_some();
    if is_known {
        tx.delete(TenantKey::Removal(key));
    }
    is_known
}

/// A conflict copy has expired at this site, and its writer is now erased. Peers are not told of an expiry, and cannot tell who wrote their
/// copy. So if nobody edited the copy, its tombstone is opened to all peers.
pub(in crate::apply) fn erase_deleted_copy(tx: &mut Transaction<'_>, id: MemoryId) {
    let is_expired = |removal: Removal| removal.cause == RemovalCause::Expired && removal.version == 1;
    if drop_copy_writer(tx, id) && tx.rows().removal(id).is_some_and(is_expired) {
        tx.delete(TenantKey::Federation(FederationKey::Reach(RecordKey::Memory(id))));
    }
}

/// Drops the selected rows of a memory's former sources.
pub(in crate::apply) fn drop_former(
    tx: &mut Transaction<'_>,
    memory: ErasedId,
    is_selected: &dyn Fn(&Evidence) -> bool,
) {
    for (number, one) in tx
        .rows()
        .former_evidence(memory)
        .into_iter()
        .filter(|(_, one)| is_selected(one))
    {
        tx.delete(TenantKey::Removal(RemovalKey::Former(memory, number, one.id.into())));
    }
}
