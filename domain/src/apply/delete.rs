//! Erasing a memory: content, versions, aliases, evidence, links, vector and index rows go; a tombstone stays, and so
//! do the turns it rested on, until transcripts are cleared.

use std::collections::BTreeSet;

use super::clear::mark;
use super::removal;
use super::transaction::Transaction;
use crate::base::format::FormatVersion;
use crate::base::id::{ErasedId, Item, MemoryId, TurnId};
use crate::base::kind::Kind;
use crate::graph::change::ChangeKind;
use crate::graph::memory::{Erased, Memory, Tombstone};
use crate::graph::removal::{HiddenPassages, RemovalKey};
use crate::state::outcome::{Outcome, Rejection};
use crate::state::recovery::RemovalRow;
use crate::state::tables::{Row, TenantKey};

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
    reopen_replaced(tx, &memory);
    super::lines::dependents::end_originals(tx, &memory, tx.now);
    mark_sources(tx, &memory);
    let tombstone = erase(tx, &memory);
    if tx.format >= FormatVersion::THIRD {
        mark(tx, ErasedId::of_deletion(id));
        mark(
            tx,
            ErasedId::of_statement(&memory.scope.project_key(), memory.statement.exact),
        );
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

/// Before somebody removes a current memory, makes those that it replaced current again.
pub(super) fn reopen_replaced(tx: &mut Transaction<'_>, memory: &Memory) {
    if tx.format < FormatVersion::FOURTH || memory.valid_to.is_some_and(|end| end <= tx.now) {
        return;
    }
    for link in tx.rows().links_at(memory.id, Memory::LINKS_MAX as usize) {
        if let Some(resolution) = link
            .resolution
            .as_ref()
            .filter(|resolution| resolution.winner == Some(memory.id))
        {
            super::resolve::reverse(tx, &link, resolution);
        }
    }
}

/// Tells recall which turns have a passage to leave out. A name or a question asserts nothing.
pub(super) fn mark_sources(tx: &mut Transaction<'_>, memory: &Memory) {
    if tx.format < FormatVersion::FOURTH || matches!(memory.kind, Kind::Entity | Kind::Question) {
        return;
    }
    let evidence = tx.rows().evidence(memory.id, Memory::EVIDENCE_KEPT_MAX as usize);
    for span in evidence.into_iter().filter_map(|(_, evidence)| evidence.turn) {
        if tx.format >= FormatVersion::EIGHTH {
            super::forget::hide_evidence(tx, memory.id, &span);
            continue;
        }
        let source = ErasedId::of_deleted_source(span.turn);
        mark(tx, source);
        removal::put(tx, RemovalKey::Dependent(source, memory.id.into()), RemovalRow::Index);
    }
}

/// Rows of a memory that are read together while it is erased.
const ROWS_AT_ONCE: usize = 256;

/// Erases a memory that is there, and gives the tombstone that it leaves.
pub(super) fn erase(tx: &mut Transaction<'_>, memory: &Memory) -> Tombstone {
    let id = memory.id;
    super::contribution::note_lost_edits(tx, memory);
    removal::memory(tx, memory);
    let deleted_links = remove_links(tx, id);
    let turns_kept = remove_evidence(tx, id);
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

/// Removes the kept earlier versions: what is there, and not what should be there by its number.
pub(super) fn remove_versions(tx: &mut Transaction<'_>, memory: &Memory) {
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
        removal::link(tx, link, true);
        tx.remove_link(link, id);
        release(tx, link.other_end(id), id);
    }
    u32::try_from(links.len()).unwrap_or(u32::MAX)
}

/// What was superseded by an erased memory stays ended, and no longer names it.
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

/// Removes evidence and the memory's name from its turns. Gives the number of turns.
fn remove_evidence(tx: &mut Transaction<'_>, id: MemoryId) -> u32 {
    let mut turns: BTreeSet<TurnId> = BTreeSet::new();
    loop {
        let kept = tx.rows().evidence(id, ROWS_AT_ONCE);
        if kept.is_empty() {
            break;
        }
        for (number, evidence) in kept {
            removal::evidence(tx, id, number, &evidence);
            turns.extend(evidence.turn.map(|span| span.turn));
            tx.delete(TenantKey::Evidence(id, number));
        }
    }
    unname(tx, &turns, id);
    u32::try_from(turns.len()).unwrap_or(u32::MAX)
}

/// Takes a memory out of the lists of turns that it no longer rests on.
pub(super) fn unname(tx: &mut Transaction<'_>, turns: &BTreeSet<TurnId>, id: MemoryId) {
    for turn in turns {
        if let Some((mut turn, _)) = tx.rows().turn_without_body(*turn) {
            turn.memories.retain(|memory| *memory != id);
            tx.changed(Item::Turn(turn.id));
            tx.put(TenantKey::Turn(turn.id), Row::Turn(Box::new(turn)));
        }
    }
}

/// Lets recall show a whole turn again once all the memories that were deleted from it are back.
pub(super) fn unmark_source(tx: &mut Transaction<'_>, memory: impl Into<ErasedId>, turn: TurnId) {
    let source = ErasedId::of_deleted_source(turn);
    let key = RemovalKey::Dependent(source, memory.into());
    if tx.rows().removal_row(key).is_some() {
        tx.delete(TenantKey::Removal(key));
        if tx.rows().trash_dependents(source).is_empty() {
            tx.delete(TenantKey::Erased(source));
        }
    }
}

/// Hides passages whose memories were deleted in another tenant or site. Their statements stand for those memories.
pub(super) fn hide(tx: &mut Transaction<'_>, passages: &HiddenPassages) {
    let source = ErasedId::of_deleted_source(passages.turn);
    mark(tx, source);
    for statement in &passages.statements {
        let statement = ErasedId::of_statement(&passages.project_key, *statement);
        mark(tx, statement);
        removal::put(tx, RemovalKey::Dependent(source, statement), RemovalRow::Index);
    }
}

/// Takes [`hide`] back for a memory that rests on the turn again.
pub(super) fn unhide(tx: &mut Transaction<'_>, memory: &Memory, turn: TurnId) {
    let source = ErasedId::of_deleted_source(turn);
    if tx.format >= FormatVersion::FIFTH && (tx.rows().is_erased(source) || tx.rows().hidden_spans(turn).is_some()) {
        let statement = ErasedId::of_statement(&memory.scope.project_key(), memory.statement.exact);
        tx.delete(TenantKey::Erased(statement));
        unmark_source(tx, statement, turn);
    }
}
