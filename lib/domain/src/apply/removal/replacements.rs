//! What a removal does to the memories that the removed item had ended.
//!
//! A memory can replace an older memory, and a turn can make the curator retire a note. When somebody removes that memory or turn, the
//! reason for the end is gone, so the older memory becomes current again.

use crate::apply::conflicts::end_of_validity;
use crate::apply::transaction::{Transaction, is_open};
use crate::base::format::FormatVersion;
use crate::base::id::{MemoryId, TurnId};
use crate::graph::link::{Link, Resolution};
use crate::graph::memory::{ChangeReason, Memory, Version};
use crate::graph::removal::{RemovalCause, RemovalKey};
use crate::query::trash::{FIRST_ID, LAST_ID};
use crate::state::curation::{NOTE, REWORDED, is_curated, is_only_curated};
use crate::state::tables::{Row, TenantKey};

/// Before somebody removes a current memory, makes those that it replaced current again.
pub(in crate::apply) fn reopen_replaced(tx: &mut Transaction<'_>, memory: &Memory) {
    if tx.format < FormatVersion::FOURTH || memory.valid_to.is_some_and(|end| end <= tx.now) {
        return;
    }
    for link in tx.rows().links_at(memory.id, Memory::LINKS_MAX as usize) {
        if let Some(resolution) = link
            .resolution
            .as_ref()
            .filter(|resolution| resolution.winner == Some(memory.id))
        {
            undo_resolution(tx, &link, resolution);
        }
    }
}

/// Before a note of the curator goes with its last turn, reopens the memories that the note replaced. Until format 4, only those that the
/// note reworded are reopened.
pub(in crate::apply) fn reopen_reworded(tx: &mut Transaction<'_>, memory: &Memory) {
    if tx.format >= FormatVersion::FIFTH {
        return reopen_replaced(tx, memory);
    }
    if tx.format < FormatVersion::THIRD || !is_only_curated(memory) {
        return;
    }
    for link in tx.rows().links_from(memory.id, Memory::LINKS_MAX as usize) {
        let is_reworded = |old: Memory| crate::apply::format3_words::rewords(&memory.content, &old.content);
        if let Some(resolution) = &link.resolution
            && is_open(memory, tx.now)
            && match resolution.note.as_str() {
                NOTE => tx.rows().memory(link.target).is_some_and(is_reworded),
                note => tx.format >= FormatVersion::FOURTH && note == REWORDED,
            }
        {
            undo_resolution(tx, &link, resolution);
        }
    }
}

/// Makes the loser of a resolved conflict current again, unless something else has replaced it since.
pub(in crate::apply) fn undo_resolution(tx: &mut Transaction<'_>, link: &Link, before: &Resolution) {
    let (Some(winner), Some(valid_to)) = (before.winner, before.loser_valid_to_before) else {
        return;
    };
    let Some(loser) = tx.rows().memory(link.other_end(winner)) else {
        return;
    };
    if loser.superseded_by == Some(winner) {
        let mut reopened = loser.clone();
        reopened.valid_to = valid_to;
        reopened.superseded_by = None;
        tx.change_memory(&loser, reopened, ChangeReason::Reopen);
    }
}

/// Before a turn is removed, makes the notes that it retired current again. A turn that has only aged was still right.
pub(in crate::apply) fn reopen_retired(tx: &mut Transaction<'_>, turn: TurnId) {
    if tx.removing.cause == Some(RemovalCause::Expired) {
        return;
    }
    for note in retired_by(tx, turn) {
        let before = tx
            .rows()
            .versions(note.id, usize::MAX)
            .into_iter()
            .find(|version| version.valid_to != note.valid_to);
        if let Some(open) = before.filter(|version| version.note == NOTE && note.superseded_by.is_none()) {
            let valid_to = open.valid_to.filter(|end| *end > note.valid_from);
            tx.change_memory(
                &note,
                Memory {
                    valid_to,
                    ..note.clone()
                },
                ChangeReason::Reopen,
            );
        }
    }
}

/// A turn has returned from the trash, so the notes that it had retired end again.
pub(in crate::apply) fn retire_again(tx: &mut Transaction<'_>, turn: TurnId) {
    for note in retired_by(tx, turn) {
        if is_curated(&note) && is_open(&note, tx.now) {
            retire_note(tx, note);
        }
    }
}

fn retired_by(tx: &Transaction<'_>, turn: TurnId) -> Vec<Memory> {
    if tx.format < FormatVersion::FIFTH {
        return Vec::new();
    }
    let [first, last] = [FIRST_ID, LAST_ID].map(|note| RemovalKey::Retired(turn.into(), note));
    let notes = tx.rows().indexed(first, last, usize::MAX).into_iter();
    notes
        .filter_map(|id| tx.rows().memory(MemoryId::from_bytes(id.bytes())))
        .collect()
}

/// Ends a note in the curator's name. The version's remark lets [`reopen_retired`] and an undo recognise that end.
pub(in crate::apply) fn retire_note(tx: &mut Transaction<'_>, old: Memory) {
    let closed = Memory {
        valid_to: Some(end_of_validity(&old, None, tx.now)),
        ..old.clone()
    };
    tx.change_memory(&old, closed, ChangeReason::Ended);
    let version = Version {
        note: NOTE.to_owned(),
        ..tx.version_of(&old, ChangeReason::Ended)
    };
    tx.put(TenantKey::Version(old.id, old.version), Row::Version(Box::new(version)));
}
