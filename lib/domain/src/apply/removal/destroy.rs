//! Takes items out of the trash for good: when their time ends, in an erasure, or with an evicted peer.

use super::{
    delete_memory, drop_copy_writer, drop_entry, note_former, note_gone, put, put_trashed, record_link, remove_title,
    undo,
};
use crate::apply::transaction::Transaction;
use crate::base::format::FormatVersion;
use crate::base::id::{ErasedId, MemoryId};
use crate::base::kind::Confidence;
use crate::base::removal_flag::RemovalFlag;
use crate::federation::{RecordKey, site_of};
use crate::graph::attributes::Provenance;
use crate::graph::memory::{Evidence, Memory};
use crate::graph::removal::{Removal, RemovalCause, RemovalKey};
use crate::graph::transcript::Session;
use crate::state::curation::is_only_curated;
use crate::state::recovery::RemovalRow;
use crate::state::tables::{Row, TenantKey};

/// Ends an item's time in the trash.
pub(in crate::apply) fn purge(tx: &mut Transaction<'_>, id: ErasedId) {
    let key = tx.rows().trash_entry(id).map(|entry| entry.key);
    let key = key.filter(|key| matches!(key, TenantKey::Evidence(..) | TenantKey::Turn(_)));
    match (&key, key.as_ref().and_then(|key| tx.rows().trashed(key))) {
        (Some(TenantKey::Evidence(memory, number)), Some(Row::Evidence(evidence))) => {
            note_former(tx, *memory, *number, &evidence);
        }
        // Without the turn, no erasure could tell whose words the title quotes.
        (_, Some(Row::Turn(turn))) if tx.format >= FormatVersion::FIFTH => {
            remove_trashed_title(tx, &turn.scope.project_key(), &turn.scope.session_id);
        }
        _ => {}
    }
    if drop_entry(tx, id).is_some()
        && let Some(mut removal) = tx.rows().removal(id)
    {
        note_gone(tx, id, &mut removal);
        put(tx, RemovalKey::Record(id), RemovalRow::Record(removal));
    }
}

/// Makes an item's removal an erasure, and destroys every copy that was kept to bring it back.
pub(in crate::apply) fn erase(tx: &mut Transaction<'_>, id: impl Into<ErasedId>) {
    let id = id.into();
    if tx.format < FormatVersion::FOURTH {
        return;
    }
    undo::before_erasure(tx);
    tx.set_flag(RemovalFlag::erased(id));
    drop_copy_writer(tx, MemoryId::from_bytes(id.bytes()));
    let key = tx.rows().trash_entry(id).map(|entry| entry.key);
    let row = key.as_ref().and_then(|key| tx.rows().trashed(key));
    purge(tx, id);
    if let Some(removal) = tx
        .rows()
        .removal(id)
        .filter(|removal| removal.cause != RemovalCause::Erased)
    {
        put(
            tx,
            RemovalKey::Record(id),
            RemovalRow::Record(Removal {
                cause: RemovalCause::Erased,
                ..removal
            }),
        );
    }
    match (key, row) {
        (_, Some(Row::Memory(memory))) => tx.erased_late.push(RecordKey::Memory(memory.id)),
        (_, Some(Row::Turn(turn))) => {
            tx.erased_late.push(RecordKey::Turn(turn.id));
            remove_trashed_title(tx, &turn.scope.project_key(), &turn.scope.session_id);
            // The session may have returned without this turn.
            if tx.format >= FormatVersion::FIFTH {
                remove_title(tx, &turn.scope.project_key(), &turn.scope.session_id);
            }
        }
        (Some(TenantKey::Evidence(of, _)), Some(Row::Evidence(evidence))) => {
            tx.erased_late.push(RecordKey::Evidence(evidence.id));
            if tx.format >= FormatVersion::FIFTH && site_of(tx.principal).is_some() {
                drop_copy(tx, of, &evidence);
            } else if tx.rows().in_trash(|trash| {
                trash.memory(of).is_some_and(|memory| is_only_curated(&memory)) && trash.evidence(of, 1).is_empty()
            }) {
                // A curator's paraphrase goes with the last turn that it rests on.
                erase(tx, of);
            }
        }
        _ => {}
    }
    tx.rows()
        .trash_dependents(id)
        .into_iter()
        .for_each(|dependent| erase(tx, dependent));
}

/// A peer has erased a contribution to a memory in the trash, and keeps the rest of it in its own. A deleted record carries no
/// text, so this site's copy cannot follow and goes.
pub(in crate::apply) fn drop_copy(tx: &mut Transaction<'_>, id: MemoryId, erased: &Evidence) {
    let has_their_text = |memory: &Memory| {
        memory.author == erased.author
            || erased.turn.is_none()
            || !memory.aliases.is_empty()
            || memory.attributes.has(Provenance::Curated)
    };
    if let Some(memory) = tx.rows().in_trash(|trash| trash.memory(id)).filter(has_their_text) {
        drop_unclean(tx, &memory);
    }
}

/// Removes this site's copy of a memory, live or in the trash, and keeps its backups from bringing it back. Peers keep theirs.
pub(in crate::apply) fn drop_unclean(tx: &mut Transaction<'_>, memory: &Memory) {
    for version in memory.version.saturating_sub(Memory::VERSIONS_KEPT_MAX)..=memory.version {
        tx.set_flag(RemovalFlag::VersionErased(memory.id, version));
    }
    if tx.rows().memory(memory.id).is_none() {
        return purge_with_dependents(tx, memory.id.into());
    }
    tx.set_flag(RemovalFlag::WordingDropped(memory.id, &memory.content));
    // No peer can send back a link that is not shared, so it waits in the trash.
    let cause = tx.removing.cause.replace(RemovalCause::Cleared);
    for link in tx.rows().links_at(memory.id, usize::MAX) {
        if link.confidence == Confidence::Explicit
            && tx
                .rows()
                .record(RecordKey::link(link.source, link.relationship, link.target))
                .is_none()
            && link.resolution.is_none()
        {
            record_link(tx, &link, true);
            tx.cut_link(&link);
        }
    }
    tx.removing.cause = Some(RemovalCause::Evicted);
    if let Some(live) = tx.rows().memory(memory.id) {
        delete_memory(tx, &live);
    }
    tx.removing.cause = cause;
}

pub(in crate::apply) fn purge_with_dependents(tx: &mut Transaction<'_>, id: ErasedId) {
    tx.rows()
        .trash_dependents(id)
        .into_iter()
        .chain([id])
        .for_each(|id| purge(tx, id));
}

/// Takes an evicted peer's item out of the trash.
pub(in crate::apply) fn evict(tx: &mut Transaction<'_>, id: ErasedId) {
    purge_with_dependents(tx, id);
    if let Some(removal) = tx.rows().removal(id).filter(|removal| removal.cause.uses_trash()) {
        put(
            tx,
            RemovalKey::Record(id),
            RemovalRow::Record(Removal {
                cause: RemovalCause::Evicted,
                ..removal
            }),
        );
    }
}

/// Removes the title of a session in the trash.
pub(in crate::apply) fn remove_trashed_title(tx: &mut Transaction<'_>, project: &str, name: &str) {
    let key = TenantKey::Session(project.to_owned(), name.to_owned());
    if let Some(Row::Session(session)) = tx.rows().trashed(&key)
        && !session.title.is_empty()
    {
        put_trashed(
            tx,
            key,
            Row::Session(Session {
                title: String::new(),
                ..session
            }),
        );
    }
}
