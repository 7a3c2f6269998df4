//! Removes memories and their evidence.
//!
//! Deleting a memory removes its versions, links, evidence, vector and index rows, and leaves a tombstone. The turns that the evidence
//! quoted stay. Erasing a memory takes the same steps, but sets [`RemovalFlag::Erased`] first, so that nothing goes to the trash.

use std::collections::BTreeSet;

use super::{
    erase, erase_deleted_copy, note_lost_edits, record_evidence, record_link, record_memory, reopen_replaced,
    reopen_reworded,
};
use crate::apply::transaction::Transaction;
use crate::base::format::FormatVersion;
use crate::base::id::{ErasedId, Item, MemoryId, TurnId};
use crate::base::removal_flag::RemovalFlag;
use crate::federation::RecordKey;
use crate::graph::change::ChangeKind;
use crate::graph::memory::{Erased, Evidence, Memory, Tombstone};
use crate::state::curation::is_only_curated;
use crate::state::tables::{Row, TenantKey};

/// Rows of a memory that are read together while it is deleted.
const ROWS_AT_ONCE: usize = 256;

/// Removes the live rows of a memory, and returns the tombstone that takes their place.
///
/// The rows go to the trash, unless the trash is off, the command's cause does not use it, or the memory has the flag `Erased`.
pub(in crate::apply) fn delete_memory(tx: &mut Transaction<'_>, memory: &Memory) -> Tombstone {
    let id = memory.id;
    note_lost_edits(tx, memory);
    record_memory(tx, memory);
    let deleted_links = remove_links(tx, id);
    let turns_kept = delete_all_evidence(tx, id);
    remove_versions(tx, memory);
    tx.note_memory(ChangeKind::Deleted, memory, None);
    tx.remove_memory(memory);
    let tombstone = Tombstone {
        deleted_at: tx.now,
        author: tx.principal.clone(),
        receipt: tx.receipt(id),
        deleted_links,
        turns_kept,
        of: Some(Erased {
            scope: memory.scope.clone(),
            kind: memory.kind,
            recorded_at: memory.recorded_at,
            content_hash: Erased::hash_of(&memory.label, &memory.content),
        }),
    };
    tx.put(TenantKey::Tombstone(id), Row::Tombstone(tombstone.clone()));
    tombstone
}

/// Erases a memory, whether the memory is live or in the trash.
///
/// The leader selected `id` earlier. If the memory has been merged since, its text is now in the memory that took it in, so that one is
/// erased.
pub(in crate::apply) fn erase_memory(tx: &mut Transaction<'_>, id: MemoryId) {
    flag_as_erased(tx, tx.rows().follow(id));
    if let Some(memory) = tx.rows().resolved(id) {
        reopen_replaced(tx, &memory);
        delete_memory(tx, &memory);
    } else if tx.format >= FormatVersion::THIRD {
        erase_deleted_copy(tx, id);
        tx.erased_late.push(RecordKey::Memory(tx.rows().follow(id)));
        erase(tx, tx.rows().follow(id));
    }
}

/// An import can undo a deletion, but must not undo an erasure. This flag tells the two apart.
pub(in crate::apply) fn flag_as_erased(tx: &mut Transaction<'_>, id: impl Into<ErasedId>) {
    if tx.format >= FormatVersion::THIRD {
        tx.set_flag(RemovalFlag::erased(id));
    }
}

/// Removes a memory's earlier versions. An import or an erasure can leave gaps among them, so the rows are read and not counted.
pub(in crate::apply) fn remove_versions(tx: &mut Transaction<'_>, memory: &Memory) {
    loop {
        let kept = tx.rows().versions(memory.id, ROWS_AT_ONCE);
        if kept.is_empty() {
            return;
        }
        for version in kept {
            tx.delete(TenantKey::Version(memory.id, version.version));
        }
    }
}

fn remove_links(tx: &mut Transaction<'_>, id: MemoryId) -> u32 {
    let most = usize::try_from(Memory::LINKS_MAX).unwrap_or(usize::MAX);
    let links = tx.rows().links_at(id, most);
    for link in &links {
        record_link(tx, link, true);
        tx.remove_link(link, id);
        release(tx, link.other_end(id), id);
    }
    u32::try_from(links.len()).unwrap_or(u32::MAX)
}

/// `other` may have been replaced by the memory that is going. If the caller has not reopened `other`, it stays ended, but must not point
/// to a missing memory.
fn release(tx: &mut Transaction<'_>, other: MemoryId, gone: MemoryId) {
    let loser = tx
        .rows()
        .memory(other)
        .filter(|other| other.superseded_by == Some(gone));
    if let Some(mut loser) = loser {
        loser.superseded_by = None;
        tx.rewrite_memory(loser);
    }
}

/// Removes all evidence of a memory, and takes the memory out of its turns' lists. Returns the number of those turns.
fn delete_all_evidence(tx: &mut Transaction<'_>, id: MemoryId) -> u32 {
    let mut turns: BTreeSet<TurnId> = BTreeSet::new();
    loop {
        let kept = tx.rows().evidence(id, ROWS_AT_ONCE);
        if kept.is_empty() {
            break;
        }
        for (number, evidence) in kept {
            record_evidence(tx, id, number, &evidence);
            turns.extend(evidence.turn.map(|span| span.turn));
            tx.delete(TenantKey::Evidence(id, number));
        }
    }
    unlink_from_turns(tx, &turns, id);
    u32::try_from(turns.len()).unwrap_or(u32::MAX)
}

/// Each turn lists the memories that rest on it. Takes one memory out of these turns' lists.
pub(in crate::apply) fn unlink_from_turns(tx: &mut Transaction<'_>, turns: &BTreeSet<TurnId>, id: MemoryId) {
    for turn in turns {
        if let Some((mut turn, _)) = tx.rows().turn_without_body(*turn) {
            turn.memories.retain(|memory| *memory != id);
            tx.changed(Item::Turn(turn.id));
            tx.put(TenantKey::Turn(turn.id), Row::Turn(Box::new(turn)));
        }
    }
}

/// Removes the selected evidence of a memory.
///
/// The curator is a model that writes notes from turns. A note that nobody else has stated only paraphrases its turns, so the note is
/// deleted with its last evidence. Any other memory stays.
pub(in crate::apply) fn delete_evidence(
    tx: &mut Transaction<'_>,
    id: MemoryId,
    is_selected: impl Fn(&Evidence) -> bool,
) {
    if let Some(memory) = tx
        .rows()
        .resolved(id)
        .filter(|memory| tx.format >= FormatVersion::THIRD && is_only_curated(memory))
    {
        let all = tx.rows().evidence(memory.id, usize::MAX);
        if !all.is_empty() && all.iter().all(|(_, evidence)| is_selected(evidence)) {
            reopen_reworded(tx, &memory);
            delete_memory(tx, &memory);
            return;
        }
    }
    take_evidence(tx, id, is_selected);
}

/// Removes the selected evidence of a memory, and always keeps the memory.
pub(in crate::apply) fn take_evidence(tx: &mut Transaction<'_>, id: MemoryId, is_selected: impl Fn(&Evidence) -> bool) {
    let Some(mut memory) = tx.rows().resolved(id) else {
        return;
    };
    let all = tx.rows().evidence(memory.id, usize::MAX);
    let (removed, kept): (Vec<_>, Vec<_>) = all.into_iter().partition(|(_, evidence)| is_selected(evidence));
    if removed.is_empty() {
        return;
    }
    for (number, evidence) in &removed {
        record_evidence(tx, memory.id, *number, evidence);
        tx.delete(TenantKey::Evidence(memory.id, *number));
        tx.set_flag(RemovalFlag::gone(evidence.id));
    }
    let turns = |all: &[(u32, Evidence)]| -> BTreeSet<TurnId> {
        all.iter().filter_map(|(_, evidence)| turn_of(evidence)).collect()
    };
    unlink_from_turns(tx, &(&turns(&removed) - &turns(&kept)), memory.id);
    if kept.is_empty() {
        // Without evidence, the memory rests on its author alone (I-22).
        memory.evidence_count = 0;
    }
    tx.rewrite_memory(memory);
}

pub(in crate::apply) fn turn_of(evidence: &Evidence) -> Option<TurnId> {
    evidence.turn.as_ref().map(|span| span.turn)
}
