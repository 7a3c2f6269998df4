//! Brings an item back from the trash, with the evidence and links that went with it.

use super::{reinstate, retire_again};
use crate::apply::conflicts::{conflict_link, has_conflict};
use crate::apply::links::is_full;
use crate::apply::transaction::{Transaction, is_open};
use crate::base::format::FormatVersion;
use crate::base::id::{ErasedId, Item, MemoryId};
use crate::base::kind::Relationship;
use crate::base::removal_flag::RemovalFlag;
use crate::base::scope::Scope;
use crate::federation::RecordKey;
use crate::graph::link::{Link, Resolution};
use crate::graph::memory::{ChangeReason, Evidence, Memory};
use crate::graph::removal::{RemovalCause, RemovedKind};
use crate::graph::transcript::Session;
use crate::state::tables::typed::TenantRows;
use crate::state::tables::{Row, TenantKey};

/// Evidence and links stay in the trash as long as something that they refer to is gone.
pub(in crate::apply) fn item(tx: &mut Transaction<'_>, id: ErasedId) {
    let Some(entry) = tx.rows().trash_entry(id) else { return };
    match (&entry.key, tx.rows().trashed(&entry.key)) {
        (_, Some(Row::Session(session))) => reinstate::session(tx, &session),
        (TenantKey::Turn(turn), _) => {
            let read = |trash: TenantRows<'_>| {
                Some((
                    trash.turn(*turn)?,
                    trash.message_of(*turn),
                    trash.vector(Item::Turn(*turn)),
                ))
            };
            if let Some((turn, message, vector)) = tx.rows().in_trash(read) {
                session_of(tx, &turn.scope);
                reinstate::turn(tx, &turn, message, vector);
                retire_again(tx, turn.id);
                dependents(tx, id, entry.batch);
            }
        }
        (TenantKey::Memory(memory), _) => {
            let winner = tx.rows().in_trash(|trash| trash.memory(*memory)?.superseded_by);
            memory_alone(tx, *memory);
            winner
                .into_iter()
                .for_each(|winner| reopen(tx, *memory, winner, entry.batch));
            dependents(tx, id, entry.batch);
            reinstate::settle(tx, *memory);
        }
        (TenantKey::Evidence(memory, number), Some(Row::Evidence(evidence))) => {
            let rows = tx.rows();
            let has_returned = |id| rows.record(RecordKey::Evidence(id)).is_some();
            if rows
                .evidence_lineage(evidence.id)
                .skip(1)
                .last()
                .is_some_and(has_returned)
            {
                // A peer restored it first.
                reinstate::lift(tx, id);
            } else {
                let links = supported_again(tx, *memory, &evidence, entry.batch);
                reinstate::evidence(tx, *memory, *number, *evidence);
                links.into_iter().for_each(|link| item(tx, link));
            }
        }
        (_, Some(Row::Link(link))) if reinstate::link(tx, &link) => close_again(tx, &link),
        _ => {}
    }
}

/// A memory that a later clear took, for lack of this evidence, returns with it. Returns the links that went with the memory.
fn supported_again(tx: &mut Transaction<'_>, memory: MemoryId, evidence: &Evidence, batch: u64) -> Vec<ErasedId> {
    let rows = tx.rows();
    let went_later = rows
        .removal(memory)
        .is_some_and(|removal| removal.cause == RemovalCause::Cleared && removal.batch > batch);
    // A recovery has the memory's own record to go by.
    if tx.format < FormatVersion::FIFTH
        || tx.removing.cause.is_none()
        || !went_later
        || evidence
            .turn
            .as_ref()
            .is_some_and(|span| rows.has_flag(RemovalFlag::gone(span.turn)))
    {
        return Vec::new();
    }
    let Some(mut trashed) = rows.in_trash(|trash| trash.memory(memory)) else {
        return Vec::new();
    };
    let mut links = rows.trash_dependents(memory.into());
    links.retain(|id| {
        rows.removal(*id)
            .is_some_and(|removal| removal.kind == RemovedKind::Link && removal.is_dependent)
    });
    trashed.scope.session_id.clone_from(&evidence.scope.session_id);
    super::put_trashed(tx, TenantKey::Memory(memory), Row::Memory(Box::new(trashed)));
    memory_alone(tx, memory);
    reinstate::settle(tx, memory);
    links
}

/// Makes a memory current if its replacement was removed while it was in the trash.
fn reopen(tx: &mut Transaction<'_>, id: MemoryId, winner: MemoryId, batch: u64) {
    let rows = tx.rows();
    let is_removed = rows.removal(winner).is_some_and(|removal| {
        removal.batch > batch && (removal.cause.uses_trash() || removal.cause == RemovalCause::Erased)
    });
    let was_current = rows
        .in_trash(|trash| trash.memory(winner))
        .is_none_or(|winner| winner.superseded_by.is_none());
    if is_removed
        && was_current
        && let Some(closed) = rows.memory(id)
        && let Some(open) = rows
            .versions(id, usize::MAX)
            .into_iter()
            .find(|version| version.superseded_by.is_none())
    {
        let valid_to = open.valid_to.filter(|end| *end > closed.valid_from);
        tx.change_memory(
            &closed,
            Memory {
                valid_to,
                ..closed.clone()
            },
            ChangeReason::Reopen,
        );
    }
}

/// The session's row has the curator's progress. Its title may quote a turn that stays in the trash.
fn session_of(tx: &mut Transaction<'_>, scope: &Scope) {
    if let Some(session) = tx
        .rows()
        .in_trash(|trash| trash.session(&scope.project_key(), &scope.session_id))
    {
        reinstate::session(
            tx,
            &Session {
                title: String::new(),
                ..session
            },
        );
    }
}

/// A memory with its versions, but without evidence and links.
pub(super) fn memory_alone(tx: &mut Transaction<'_>, id: MemoryId) {
    let read = |trash: TenantRows<'_>| {
        Some((
            trash.memory(id)?,
            trash.versions(id, usize::MAX),
            trash.usage(id),
            trash.vector(Item::Memory(id)),
        ))
    };
    let Some((mut memory, versions, usage, vector)) = tx.rows().in_trash(read) else {
        return;
    };
    memory
        .superseded_by
        .take_if(|winner| tx.rows().tombstone(*winner).is_some());
    session_of(tx, &memory.scope);
    reinstate::memory(tx, &memory, usage, vector);
    for version in versions {
        tx.put(TenantKey::Version(id, version.version), Row::Version(Box::new(version)));
    }
}

/// What was removed for its own sake stays: a link that somebody deleted, or a statement whose session was cleared.
fn dependents(tx: &mut Transaction<'_>, parent: ErasedId, batch: u64) {
    for id in tx.rows().trash_dependents(parent) {
        let Some((entry, removal)) = tx.rows().trash_entry(id).zip(tx.rows().removal(id)) else {
            continue;
        };
        if removal.is_dependent && (entry.batch == batch || entry.parents.len() > 1 || !removal.site.is_empty()) {
            item(tx, id);
        }
    }
}

/// While a replacement was in the trash, somebody has replaced the original again. A person must choose between the two.
fn oppose_later_successor(tx: &mut Transaction<'_>, original: MemoryId, returned: MemoryId) {
    let rows = tx.rows();
    let (Some(one), Some(other)) = (rows.latest_of(returned), rows.latest_successor(original)) else {
        return;
    };
    let can_oppose = |memory: &Memory| is_open(memory, tx.now) && !is_full(tx, memory.id);
    if one.statement.exact != other.statement.exact
        && one.scope.project_key() == other.scope.project_key()
        && can_oppose(&one)
        && can_oppose(&other)
        && !has_conflict(tx, one.id, other.id)
    {
        let link = conflict_link(tx, Relationship::Contradicts, other.id, one.id, String::new());
        tx.insert_link(link);
    }
}

/// A replacement that returns closes the original again, unless something else has replaced that since.
fn close_again(tx: &mut Transaction<'_>, link: &Link) {
    let Some(Resolution {
        winner: Some(winner),
        loser_valid_to_before: Some(before),
        at,
        ..
    }) = link.resolution
    else {
        return;
    };
    if tx.format >= FormatVersion::TENTH {
        oppose_later_successor(tx, link.other_end(winner), winner);
    }
    let Some(loser) = tx
        .rows()
        .memory(link.other_end(winner))
        .filter(|loser| loser.superseded_by.is_none())
    else {
        return;
    };
    let mut closed = Memory {
        superseded_by: Some(winner),
        ..loser.clone()
    };
    if loser.valid_to != before {
        return tx.rewrite_memory(closed);
    }
    let versions = tx.rows().versions(loser.id, Memory::VERSIONS_KEPT_MAX as usize);
    let earlier = versions
        .iter()
        .find(|version| version.superseded_by == Some(winner))
        .and_then(|version| version.valid_to);
    closed.valid_to = Some(earlier.or(at).unwrap_or(tx.now).max(loser.valid_from.plus(1)));
    tx.change_memory(&loser, closed, ChangeReason::Resolve);
}
