//! Writes the removal record of an item, and copies the item's rows into the trash.
//!
//! Each `record_` function must run while the item's rows still exist. The caller deletes the live rows afterwards.

use super::{batch, drop_former, erase, note_former, put};
use crate::apply::transaction::Transaction;
use crate::base::format::FormatVersion;
use crate::base::id::{ErasedId, Item, MemoryId, TurnId};
use crate::base::time::Millis;
use crate::federation::site_of;
use crate::graph::link::Link;
use crate::graph::memory::{Evidence, Memory};
use crate::graph::removal::{Removal, RemovalCause, RemovalKey, RemovedKind, TRASH_DAYS_DEFAULT};
use crate::graph::transcript::storage::TranscriptKey;
use crate::state::recovery::{RemovalRow, TrashEntry};
use crate::state::tables::typed::TenantRows;
use crate::state::tables::{Row, TenantKey};

/// An item that is about to be removed.
struct Removed {
    id: ErasedId,
    kind: RemovedKind,
    key: TenantKey,
    project: String,
    parents: Vec<ErasedId>,
    version: u32,
    is_dependent: bool,
}

impl Removed {
    fn new(id: impl Into<ErasedId>, kind: RemovedKind, key: TenantKey, project: String) -> Self {
        Self {
            id: id.into(),
            kind,
            key,
            project,
            parents: Vec::new(),
            version: 0,
            is_dependent: false,
        }
    }
}

/// Writes an item's removal record, and decides whether the item goes to the trash. If so, this writes the trash's entry and returns true,
/// and the caller copies the item's rows there.
///
/// An item goes to the trash if its project keeps one, if the command's cause uses the trash, and if neither the item nor a parent of it is
/// erased. A restore that replays later removals has no cause of its own, and keeps the records that it finds.
fn note(tx: &mut Transaction<'_>, item: Removed) -> bool {
    if tx.format < FormatVersion::FOURTH {
        return false;
    }
    drop_entry(tx, item.id);
    let rows = tx.rows();
    let is_erased = item.parents.iter().chain([&item.id]).any(|id| rows.was_erased(*id));
    let (given, mut days) = (tx.removing.cause, rows.trash_days(&item.project));
    let mut removal = match rows.removal(item.id).filter(|_| given.is_none()) {
        Some(replayed) => {
            days = if replayed.gone_at.is_some() {
                0
            } else if days > 0 {
                days
            } else {
                TRASH_DAYS_DEFAULT.into()
            };
            replayed
        }
        None => {
            let site = site_of(tx.principal).unwrap_or_default().to_owned();
            // Neither an older backup nor a peer's removal of a link says whether it was an erasure.
            if given.is_none() || (item.kind == RemovedKind::Link && !item.is_dependent && !site.is_empty()) {
                days = 0;
            }
            Removal {
                kind: item.kind,
                cause: given.unwrap_or(RemovalCause::Deleted),
                at: tx.now,
                author: tx.principal.clone(),
                batch: batch(tx),
                site,
                version: item.version,
                is_dependent: item.is_dependent,
                gone_at: None,
            }
        }
    };
    let is_erased = is_erased || removal.cause == RemovalCause::Erased;
    // A restore removes what its backup lacks. Nobody chose to delete those items, and the restore's undo lasts only until the next
    // restore, so they go to the trash even where that is off.
    if given == Some(RemovalCause::RolledBack) && tx.format >= FormatVersion::FIFTH {
        days = days.max(TRASH_DAYS_DEFAULT.into());
    }
    if tx.removing.needs_trash && days == 0 {
        days = TRASH_DAYS_DEFAULT.into();
    }
    let is_kept = days > 0 && removal.cause.uses_trash() && !is_erased;
    if is_kept {
        let entry = TrashEntry {
            key: item.key,
            kind: item.kind,
            batch: removal.batch,
            project: item.project,
            parents: item.parents,
            expires_at: tx.now.plus(days.saturating_mul(Millis::DAY)),
        };
        index_keys(item.id, &entry).for_each(|key| put(tx, key, RemovalRow::Index));
        put(tx, RemovalKey::Entry(item.id), RemovalRow::Entry(entry));
    } else {
        note_gone(tx, item.id, &mut removal);
    }
    put(tx, RemovalKey::Record(item.id), RemovalRow::Record(removal));
    if is_erased {
        erase(tx, item.id);
    }
    is_kept
}

/// The item's text has left the tenant's rows for good. An erasure by text compares this time with its own.
pub(in crate::apply) fn note_gone(tx: &mut Transaction<'_>, id: ErasedId, removal: &mut Removal) {
    removal.gone_at = removal.gone_at.or(Some(tx.now));
    if removal.kind == RemovedKind::Memory {
        drop_former(tx, id, &|_| true);
    }
}

fn index_keys(id: ErasedId, entry: &TrashEntry) -> impl Iterator<Item = RemovalKey> {
    let own = [
        RemovalKey::Batch(entry.batch, entry.kind, id),
        RemovalKey::Expiry(entry.expires_at.0.unsigned_abs(), id),
    ];
    entry
        .parents
        .iter()
        .map(move |parent| RemovalKey::Dependent(*parent, id))
        .chain(own)
}

pub(in crate::apply) fn put_trashed(tx: &mut Transaction<'_>, key: TenantKey, row: Row) {
    tx.put(
        TenantKey::Trash(Box::new(key)),
        Row::Removal(Box::new(RemovalRow::Trashed(Box::new(row)))),
    );
}

/// The keys of an item's rows, given its main one.
fn keys_of(rows: TenantRows<'_>, main: TenantKey) -> Vec<TenantKey> {
    match main {
        TenantKey::Memory(id) => {
            let versions = rows
                .versions(id, usize::MAX)
                .into_iter()
                .map(|version| TenantKey::Version(id, version.version));
            versions
                .chain([TenantKey::Vector(Item::Memory(id)), TenantKey::Usage(id), main])
                .collect()
        }
        // A compressed body stays under its live key until the turn's entry leaves the trash.
        TenantKey::Turn(id) => vec![TenantKey::Vector(Item::Turn(id)), TenantKey::MessageOf(id), main],
        _ => vec![main],
    }
}

fn note_and_copy(tx: &mut Transaction<'_>, item: Removed) {
    let main = item.key.clone();
    if note(tx, item) {
        for key in keys_of(tx.rows(), main) {
            if let Some(row) = tx.rows().get(key.clone()) {
                put_trashed(tx, key, row);
            }
        }
    }
}

pub(in crate::apply) fn record_memory(tx: &mut Transaction<'_>, memory: &Memory) {
    let item = Removed::new(
        memory.id,
        RemovedKind::Memory,
        TenantKey::Memory(memory.id),
        memory.scope.project_key(),
    );
    note_and_copy(
        tx,
        Removed {
            version: memory.version,
            ..item
        },
    );
}

pub(in crate::apply) fn record_turn(tx: &mut Transaction<'_>, project: &str, id: TurnId) {
    note_and_copy(
        tx,
        Removed::new(id, RemovedKind::Turn, TenantKey::Turn(id), project.to_owned()),
    );
}

pub(in crate::apply) fn record_session(tx: &mut Transaction<'_>, project: &str, name: &str) {
    let key = TenantKey::Session(project.to_owned(), name.to_owned());
    let item = Removed::new(
        ErasedId::of_session(project, name),
        RemovedKind::Session,
        key,
        project.to_owned(),
    );
    note_and_copy(
        tx,
        Removed {
            is_dependent: true,
            ..item
        },
    );
}

pub(in crate::apply) fn record_link(tx: &mut Transaction<'_>, link: &Link, is_dependent: bool) {
    let project = tx
        .rows()
        .memory(link.source)
        .map(|source| source.scope.project_key())
        .unwrap_or_default();
    let item = Removed::new(link.id, RemovedKind::Link, TenantKey::Link(link.id), project);
    note_and_copy(
        tx,
        Removed {
            parents: vec![link.source.into(), link.target.into()],
            version: link.version,
            is_dependent,
            ..item
        },
    );
}

pub(in crate::apply) fn record_evidence(tx: &mut Transaction<'_>, memory: MemoryId, number: u32, evidence: &Evidence) {
    // A memory that has lost all its evidence uses the numbers again.
    let mut keys = (number..=u32::MAX).map(|number| TenantKey::Evidence(memory, number));
    let Some(key) = keys.find(|key| tx.rows().trashed(key).is_none()) else {
        return;
    };
    let parents = evidence
        .turn
        .iter()
        .map(|span| span.turn.into())
        .chain([memory.into()])
        .collect();
    let item = Removed::new(
        evidence.id,
        RemovedKind::Evidence,
        key.clone(),
        evidence.scope.project_key(),
    );
    if note(
        tx,
        Removed {
            parents,
            is_dependent: true,
            ..item
        },
    ) {
        put_trashed(tx, key, Row::Evidence(Box::new(evidence.clone())));
    } else {
        note_former(tx, memory, number, evidence);
    }
}

/// Takes an item's rows out of the trash, and returns its entry.
pub(in crate::apply) fn drop_entry(tx: &mut Transaction<'_>, id: ErasedId) -> Option<TrashEntry> {
    let entry = tx.rows().trash_entry(id)?;
    for key in index_keys(id, &entry).chain([RemovalKey::Entry(id)]) {
        tx.delete(TenantKey::Removal(key));
    }
    for key in tx.rows().in_trash(|trash| keys_of(trash, entry.key.clone())) {
        tx.delete(TenantKey::Trash(Box::new(key)));
    }
    if let TenantKey::Turn(turn) = entry.key {
        tx.delete(TenantKey::Transcript(TranscriptKey::Body(turn)));
    }
    Some(entry)
}
