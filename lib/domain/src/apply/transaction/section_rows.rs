//! Keeps the rows of sections in step with their memories. From format 8.

use super::Transaction;
use crate::apply::removal;
use crate::base::format::FormatVersion;
use crate::base::id::MemoryId;
use crate::base::removal_flag::RemovalFlag;
use crate::federation::RecordKey;
use crate::graph::memory::{Memory, Tombstone};
use crate::graph::removal::{RemovalCause, RemovalKey};
use crate::graph::section::{
    ErasedParts, Presence, SectionKey, SectionLocation, SectionRecord, SectionRow, may_be_section, project_digest,
};
use crate::state::recovery::RemovalRow;
use crate::state::tables::{Row, TenantKey};

/// The row stays, so that an import knows what became of its section. Before format 9, a clear or a rollback removes it.
pub(in crate::apply) fn note_removal(tx: &mut Transaction<'_>, memory: &Memory) {
    let is_undone = matches!(
        tx.removing.cause,
        Some(RemovalCause::Cleared | RemovalCause::RolledBack)
    );
    let has_mark = || {
        let flags = [RemovalFlag::erased(memory.id), RemovalFlag::Deleted(memory.id)];
        flags.into_iter().any(|flag| tx.rows().has_flag(flag))
    };
    let is_cleared = is_undone && !tx.removing.needs_trash && !has_mark();
    if tx.format < FormatVersion::NINTH && is_cleared {
        unindex(tx, memory);
        return;
    }
    // The next import would otherwise make the file's text current again.
    let is_corrected = |place: SectionLocation| place.is_edited(memory) || place.is_ended(memory, tx.now);
    let is_expired = tx.format >= FormatVersion::NINTH && tx.removing.cause == Some(RemovalCause::Expired);
    let presence = if is_cleared {
        Presence::Cleared
    } else if is_expired && SectionLocation::of(memory).is_some_and(is_corrected) {
        Presence::Withheld
    } else {
        Presence::Gone
    };
    index(tx, memory, presence);
}

/// Called for every memory that is written.
pub(in crate::apply) fn index(tx: &mut Transaction<'_>, memory: &Memory, presence: Presence) {
    index_after(tx, memory, presence, None);
}

/// Called when a memory gets other tags, with which it may be in another page or in none.
pub(in crate::apply) fn reindex(tx: &mut Transaction<'_>, old: &Memory, new: &Memory) {
    let earlier = unindex(tx, old);
    index_after(tx, new, Presence::Live, earlier);
}

/// A memory does not have its long digests, so those of an earlier row stay for as long as the units do.
fn index_after(tx: &mut Transaction<'_>, memory: &Memory, presence: Presence, earlier: Option<SectionRow>) {
    if tx.format < FormatVersion::EIGHTH {
        return;
    }
    let Some((key, mut row)) = SectionRow::of(memory) else {
        return;
    };
    row.presence = presence;
    let earlier = earlier.or_else(|| tx.rows().section(key));
    if let Some(earlier) = earlier.filter(|earlier| earlier.place.units == row.place.units) {
        row.digests = earlier.digests;
        row.reader = earlier.reader;
    }
    tx.put(TenantKey::Section(key), Row::Section(Box::new(row)));
}

fn unindex(tx: &mut Transaction<'_>, memory: &Memory) -> Option<SectionRow> {
    let (key, _) = SectionRow::of(memory).filter(|_| tx.format >= FormatVersion::EIGHTH)?;
    let row = tx.rows().section(key);
    tx.delete(TenantKey::Section(key));
    row
}

/// Stores or deletes a row that the leader has planned. Of a live section's row, only the long digests and the reader count.
pub(in crate::apply) fn put(tx: &mut Transaction<'_>, key: SectionKey, row: Option<&SectionRow>) {
    if tx.format >= FormatVersion::NINTH {
        let rows = tx.rows();
        let searched_at = rows.last_text_erasure();
        let mut both = rows.section(key).into_iter().chain(row.cloned());
        if both.any(|row| rows.is_guard(key, &row, searched_at)) {
            note_guards_changed(tx);
        }
    }
    match row {
        Some(row) if row.presence == Presence::Live && row.needs_format_9() => {
            if let Some(memory) = tx.rows().memory(key.memory) {
                index_after(tx, &memory, Presence::Live, Some(row.clone()));
            }
        }
        Some(row) => tx.put(TenantKey::Section(key), Row::Section(Box::new(row.clone()))),
        None => tx.delete(TenantKey::Section(key)),
    }
}

/// The leader keeps what it has read of the guards until this time changes, so each change gives another one.
pub(in crate::apply) fn note_guards_changed(tx: &mut Transaction<'_>) {
    if tx.format >= FormatVersion::NINTH {
        let at = tx.now.max(tx.rows().guards_changed_at().plus(1));
        removal::put(tx, RemovalKey::GuardsChanged, RemovalRow::Time(at));
    }
}

/// It may be that of an erased section, for which an export has no row.
pub(in crate::apply) fn note_imported_tombstone(tx: &mut Transaction<'_>, id: MemoryId, tombstone: &Tombstone) {
    if tx.format < FormatVersion::NINTH {
        return;
    }
    note_guards_changed(tx);
    if let Some(of) = tombstone.of.as_ref().filter(|of| may_be_section(id, of)) {
        let key = RemovalKey::OrphanImported(project_digest(&of.scope.project_key()));
        removal::put(tx, key, RemovalRow::Time(tx.now));
    }
}

/// Whatever the source's folder has of removed sections now has rows.
pub(in crate::apply) fn note_folder_compared(tx: &mut Transaction<'_>, project: u64, source: u64) {
    removal::put(
        tx,
        RemovalKey::FolderCompared(project, source),
        RemovalRow::Time(tx.now),
    );
}

/// The memory may be a section, of which the peer's erasure need not bring marks.
pub(in crate::apply) fn note_peers_erasure(tx: &mut Transaction<'_>, id: MemoryId) {
    if tx.format < FormatVersion::NINTH {
        return;
    }
    note_guards_changed(tx);
    if tx.rows().removal(id).is_some_and(|removal| removal.site.is_empty()) {
        tx.set_flag(RemovalFlag::ErasedAfterRemoval(id));
    }
}

/// Each of two erasures may have found other parts, and the one that spares less decides about the rest.
pub(in crate::apply) fn mark_parts(tx: &mut Transaction<'_>, found: &ErasedParts) {
    let mut all = found.clone();
    if let Some(earlier) = tx.rows().erased_parts(found.section) {
        all.parts.extend(earlier.parts);
        all.is_searched &= earlier.is_searched;
        all.spares_body &= earlier.spares_body;
        all.is_in_heading |= earlier.is_in_heading;
        all.text = all.text.and(earlier.text);
    }
    let rows = tx.rows();
    let record = rows.record(RecordKey::Memory(all.section));
    all.holders = Vec::from_iter(rows.known_peers());
    all.holders.retain(|peer| {
        record
            .as_ref()
            .is_some_and(|record| rows.peer_view(peer).was_sent(record))
    });
    all.parts.sort_unstable();
    all.parts.dedup();
    // Where the text is on record, imports mask it. A mark would keep its sentence out even after the record is lifted.
    let marked = match all.text {
        Some(id) if rows.erased_text(id).is_some() => &[],
        _ => all.parts.as_slice(),
    };
    for words in marked {
        tx.set_flag(RemovalFlag::WordsErased(found.project, *words));
    }
    for (flag, is_set) in [
        (RemovalFlag::SectionSearched(all.section), all.is_searched),
        (RemovalFlag::OnlyHistoryErased(all.section), all.spares_body),
    ] {
        if is_set {
            tx.set_flag(flag);
        } else {
            tx.clear_flag(flag);
        }
    }
    all.parts.truncate(ErasedParts::PARTS_MAX);
    note_guards_changed(tx);
    removal::put(
        tx,
        RemovalKey::ErasedParts(all.section.into()),
        RemovalRow::ErasedParts(all),
    );
}

/// Takes a row from a backup, once the memories are as the backup has them.
pub(in crate::apply) fn restore(tx: &mut Transaction<'_>, record: &SectionRecord) {
    let id = record.key.memory;
    if record.is_deleted {
        tx.set_flag(RemovalFlag::Deleted(id));
    }
    if record.is_erased {
        tx.set_flag(RemovalFlag::erased(id));
    }
    if let Some(parts) = &record.parts {
        mark_parts(tx, parts);
    }
    // Only an import writes long digests. Unlike an export, the backup then has a row for all that the folder must keep out.
    if !record.row.digests.is_empty() {
        note_folder_compared(tx, record.key.project, record.key.source);
    }
    put(tx, record.key, Some(&record.row));
}
