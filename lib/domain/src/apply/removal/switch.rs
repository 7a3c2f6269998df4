//! Stages the differences between a backup and its tenant, and applies them while the tenant is closed.

use std::collections::BTreeSet;

use super::{
    change_state, delete_memory, expire_turn, hide_passages, hide_spans, put, record_link, reinstate, reopen_replaced,
    take_evidence, untrash,
};
use crate::apply::transaction::{Transaction, section_rows};
use crate::base::format::FormatVersion;
use crate::base::id::{EvidenceId, Item, LinkId, MemoryId, TurnId};
use crate::base::scope::name_key;
use crate::base::time::Millis;
use crate::graph::memory::{ChangeReason, Memory, Vector};
use crate::graph::record::{MemoryRecord, Record};
use crate::graph::removal::{RemovalKey, RemovedKind};
use crate::query::tenant_restore::{effective, stored};
use crate::query::trash::{FIRST_ID, LAST_ID};
use crate::state::command::{Command, ShardCommand, TenantCommand};
use crate::state::outcome::Rejection;
use crate::state::recovery::{Difference, RecoveryStep, RemovalRow, RemovalState, Switching};
use crate::state::tables::typed::TenantRows;
use crate::state::tables::{ReadTables, Row, TenantKey};

/// A command applies differences up to about this size: some 2,000 short memories.
const STEP_BYTES: usize = 4 << 20;
/// Differences read at once.
const PAGE: usize = 32;

/// Whether a command must wait for a switch to end.
pub(in crate::apply) fn blocks(tables: &dyn ReadTables, command: &Command) -> bool {
    let passes = match command {
        Command::Tenant(TenantCommand::Recovery(recovery)) => {
            matches!(recovery.step, RecoveryStep::Continue | RecoveryStep::Switch { .. })
        }
        Command::Shard(ShardCommand::Audit(_)) => true,
        _ => false,
    };
    !passes
        && command
            .tenant()
            .is_some_and(|tenant| TenantRows::new(tables, tenant).is_switching())
}

pub(super) const fn first_of(list: u64) -> RemovalKey {
    RemovalKey::Difference(list, 0, FIRST_ID, 0)
}

pub(super) fn page(tx: &Transaction<'_>, list: u64, from: RemovalKey) -> Vec<(RemovalKey, RemovalRow)> {
    tx.rows()
        .removal_range(from, RemovalKey::Difference(list, u8::MAX, LAST_ID, u32::MAX), PAGE)
}

pub(super) fn drop_list(tx: &mut Transaction<'_>, list: Option<(u64, Millis)>) {
    let Some((list, _)) = list else { return };
    let mut next = Some(first_of(list));
    while let Some(from) = next.take() {
        for (key, _) in page(tx, list, from) {
            tx.delete(TenantKey::Removal(key));
            next = Some(key);
        }
    }
}

/// Drops the staged list and the undo, if they were made by this time.
pub(in crate::apply) fn discard(tx: &mut Transaction<'_>, until: Millis) {
    let mut state = tx.rows().removal_state();
    let due = [&mut state.staging, &mut state.undo].map(|list| list.take_if(|(_, since)| *since <= until));
    if due != [None, None] {
        due.into_iter().for_each(|list| drop_list(tx, list));
        put(tx, RemovalKey::State, RemovalRow::State(state));
    }
}

fn is(list: u64, known: Option<(u64, Millis)>) -> bool {
    known.is_some_and(|(number, _)| number == list)
}

pub(in crate::apply) fn begin(tx: &mut Transaction<'_>, list: u64) {
    let (state, now) = (tx.rows().removal_state(), tx.now);
    if !is(list, state.staging) && !is(list, state.undo) && state.switched != list {
        drop_list(tx, state.staging);
        change_state(tx, |state| state.staging = Some((list, now)));
    }
}

fn cancelled() -> Rejection {
    let why =
        "an erasure or another restore has cancelled this restore; nothing was changed, so run it again".to_owned();
    Rejection::Invalid { field: "id", why }
}

pub(in crate::apply) fn stage(
    tx: &mut Transaction<'_>,
    list: u64,
    differences: &[Difference],
) -> Result<(), Rejection> {
    if !is(list, tx.rows().removal_state().staging) {
        return Err(cancelled());
    }
    for difference in differences {
        put(tx, difference.key(list), RemovalRow::Difference(difference.clone()));
    }
    Ok(())
}

pub(in crate::apply) fn start(tx: &mut Transaction<'_>, list: u64, keeps_later: bool) -> Result<(), Rejection> {
    let state = tx.rows().removal_state();
    if state.switched != list {
        let other = match state {
            _ if is(list, state.staging) => state.undo,
            _ if is(list, state.undo) => state.staging,
            _ => return Err(cancelled()),
        };
        if page(tx, list, first_of(list)).is_empty() {
            // Repeating a restore must not cost the undo of the first one.
            change_state(tx, |state| {
                (state.staging, state.switched) = (state.staging.filter(|known| known.0 != list), list)
            });
            return Ok(());
        }
        drop_list(tx, other);
        let keeps_undo = !tx.rows().project_keys("", 1).is_empty();
        let switching = Some(Switching {
            next: first_of(list),
            batch: super::batch(tx),
            keeps_later,
            keeps_undo,
        });
        change_state(tx, |state| {
            *state = RemovalState {
                staging: None,
                undo: None,
                switching,
                switched: list,
                ..*state
            }
        });
    }
    advance(tx);
    Ok(())
}

pub(in crate::apply) fn advance(tx: &mut Transaction<'_>) {
    let RemovalState {
        switching: Some(mut switching),
        switched: list,
        ..
    } = tx.rows().removal_state()
    else {
        return;
    };
    let (undo, now) = (switching.keeps_undo.then_some(list.wrapping_add(1)), tx.now);
    tx.removing.batch = Some(switching.batch);
    let mut bytes = 0;
    while bytes < STEP_BYTES {
        let rows = page(tx, list, switching.next);
        if rows.is_empty() {
            return change_state(tx, |state| {
                (state.switching, state.undo) = (None, undo.map(|undo| (undo, now)))
            });
        }
        for (key, row) in rows {
            tx.delete(TenantKey::Removal(key));
            switching.next = key;
            let RemovalRow::Difference(difference) = row else {
                continue;
            };
            bytes += difference.bytes();
            // A peer may have written since it was staged.
            let Some(difference) = effective(tx.rows(), difference, switching.keeps_later) else {
                continue;
            };
            if let Some(undo) = undo {
                for inverse in inverses(tx.rows(), &difference) {
                    bytes += inverse.bytes();
                    put(tx, inverse.key(undo), RemovalRow::Difference(inverse));
                }
            }
            apply(tx, difference);
        }
    }
    change_state(tx, |state| state.switching = Some(switching));
}

/// What takes a difference back.
fn inverses(rows: TenantRows<'_>, difference: &Difference) -> Vec<Difference> {
    let id = difference.id();
    let kind = match difference {
        Difference::Remove(kind, _) => *kind,
        Difference::Put(Record::Turn(..), _) => RemovedKind::Turn,
        Difference::Put(Record::Memory(_), _) => RemovedKind::Memory,
        Difference::Put(Record::Link(_), _) => RemovedKind::Link,
        Difference::Put(Record::Session(session), _) => {
            let present = rows.session(&name_key(&session.project), &session.session_id);
            return Vec::from_iter(present.map(|present| Difference::Put(Record::Session(present), None)));
        }
        Difference::Put(..)
        | Difference::Version(..)
        | Difference::Hide(_)
        | Difference::HideSpans(_)
        | Difference::Section(_) => {
            return Vec::new();
        }
    };
    let mut all = vec![stored(rows, kind, id).unwrap_or(Difference::Remove(kind, id))];
    if let Difference::Remove(RemovedKind::Memory, _) = difference {
        let id = MemoryId::from_bytes(id.bytes());
        all.extend(
            rows.versions(id, usize::MAX)
                .into_iter()
                .map(|version| Difference::Version(id, Box::new(version))),
        );
        all.extend(
            rows.links_at(id, usize::MAX)
                .into_iter()
                .map(|link| Difference::Put(Record::Link(Box::new(link)), None)),
        );
    }
    all
}

fn apply(tx: &mut Transaction<'_>, difference: Difference) {
    match difference {
        Difference::Put(Record::Session(session), _) => {
            let project = name_key(&session.project);
            match tx.rows().session(&project, &session.session_id) {
                Some(_) => tx.put(
                    TenantKey::Session(project, session.session_id.clone()),
                    Row::Session(session),
                ),
                None => reinstate::session(tx, &session),
            }
        }
        Difference::Put(Record::Turn(turn, message), vector) => reinstate::turn(tx, &turn, message, vector),
        Difference::Put(Record::Memory(record), vector) => put_memory(tx, *record, vector),
        Difference::Put(Record::Link(link), _) => {
            tx.rows().link(link.id).iter().for_each(|present| tx.cut_link(present));
            reinstate::link(tx, &link);
        }
        Difference::Put(Record::Tombstone(id, tombstone), _) => {
            tx.put(TenantKey::Tombstone(id), Row::Tombstone(tombstone));
            section_rows::note_guards_changed(tx);
        }
        Difference::Put(Record::Redirect(redirect), _) => {
            if let Some(survivor) = tx.rows().resolved(redirect.to) {
                tx.put(TenantKey::Redirect(redirect.from), Row::Redirect(survivor.id));
            }
        }
        Difference::Version(id, version) => {
            let age = tx
                .rows()
                .memory(id)
                .and_then(|memory| memory.version.checked_sub(version.version));
            if age.is_some_and(|age| (1..=Memory::VERSIONS_KEPT_MAX).contains(&age)) {
                tx.put(TenantKey::Version(id, version.version), Row::Version(version));
            }
        }
        Difference::Hide(passages) => hide_passages(tx, &passages),
        Difference::HideSpans(hidden) => hide_spans(tx, &hidden),
        Difference::Section(record) => section_rows::restore(tx, &record),
        Difference::Remove(RemovedKind::Link, id) => {
            if let Some(link) = tx.rows().link(LinkId::from_bytes(id.bytes())) {
                record_link(tx, &link, false);
                tx.cut_link(&link);
            }
        }
        Difference::Remove(RemovedKind::Memory, id) => {
            if let Some(memory) = tx.rows().memory(MemoryId::from_bytes(id.bytes())) {
                reopen_replaced(tx, &memory);
                delete_memory(tx, &memory);
            }
        }
        Difference::Remove(_, id) => expire_turn(tx, TurnId::from_bytes(id.bytes())),
    }
}

fn put_memory(tx: &mut Transaction<'_>, record: MemoryRecord, vector: Option<Vector>) {
    let MemoryRecord {
        memory: wanted,
        evidence,
        usage,
        ..
    } = record;
    let id = wanted.id;
    let ids: BTreeSet<EvidenceId> = evidence
        .iter()
        .flat_map(|(_, one)| tx.rows().evidence_lineage(one.id))
        .collect();
    if tx.rows().redirect(id).is_some() {
        // The merge moved its evidence to the survivor.
        take_evidence(tx, id, |one| ids.contains(&one.id));
    }
    // An edit since the backup stays as a version. Without one, the backup's copy counts, to which redaction was applied.
    // If that is the copy in the trash, as after an erasure, the backup may lack its versions.
    let has_history = |deleted: Memory| {
        deleted.version != wanted.version
            || (tx.format >= FormatVersion::FIFTH && deleted.version > 1 && deleted == wanted)
    };
    if tx.rows().in_trash(|trash| trash.memory(id)).is_some_and(has_history) {
        untrash::memory_alone(tx, id);
    }
    let mut present = BTreeSet::new();
    match tx.rows().memory(id) {
        None => reinstate::memory(tx, &wanted, usage, vector),
        Some(old) => {
            let mut new = wanted.with_counters_of(&old);
            if (&new.label, &new.content) != (&old.label, &old.content) {
                new.text_version = old.version.saturating_add(1);
                tx.set_vector(Item::Memory(id), &reinstate::draft(vector));
            }
            if new != old {
                tx.change_memory(&old, new, ChangeReason::Import);
            }
            take_evidence(tx, id, |one| !ids.contains(&one.id));
            present.extend(tx.rows().evidence(id, usize::MAX).into_iter().map(|(_, one)| one.id));
        }
    }
    for (number, one) in evidence {
        if !tx.rows().evidence_lineage(one.id).any(|known| present.contains(&known)) {
            reinstate::evidence(tx, id, number, one);
        }
    }
    reinstate::settle(tx, id);
}
