//! Everything that takes an item away or brings it back. Commands call this layer, and it calls none of them.
//!
//! The words are those of the manual:
//!
//! * To **delete** an item moves its rows into the trash, from where a person can restore it. If the trash is off, the rows go at once,
//!   and only a backup or an export brings the item back. A clear deletes many items.
//! * To **forget** a statement deletes its memory, and also hides the statement's words in the turns that stay.
//! * To **erase** an item destroys it with every copy in the trash. No import, restore or peer brings it back.
//!
//! All three remove the live rows by the same functions, such as [`delete_memory`]. What differs is the command's [`RemovalCause`], and
//! the [`RemovalFlag`]s that are set beforehand. `records` reads both to decide whether the rows go to the trash. A flag outlives its
//! item, which is how a later import knows to leave the item out. The released names `TenantKey::Erased` and `ErasedId` stand for the key of
//! any flag, and not only for erasures.
//!
//! An agent's deletion starts in `apply::forget`, which calls `apply::delete` for each memory. Deleting a turn starts at
//! `TurnChange::Delete` in `apply::transcripts`, and restoring at `RecoveryStep::Untrash` in `apply::recovery`. `query::fate` says what has
//! become of an item.

mod destroy;
mod former_sources;
pub(super) mod mask;
mod memories;
mod order;
mod passages;
mod records;
mod reinstate;
mod replacements;
pub(super) mod switch;
mod turns;
pub(super) mod undo;
pub(super) mod untrash;

use std::collections::BTreeSet;

use super::transaction::{Transaction, section_rows};
use crate::base::format::FormatVersion;
use crate::base::id::{ErasedId, TurnId};
use crate::base::removal_flag::RemovalFlag;
use crate::governance::erasure::Step;
use crate::governance::erasure::record::{ErasureRecord, SelectorKind};
use crate::graph::removal::{RemovalCause, RemovalKey};
use crate::graph::transcript::storage::TurnChange;
use crate::state::command::TenantCommand;
use crate::state::recovery::{RemovalRow, RemovalState};
use crate::state::tables::{Row, TenantKey};

pub(super) use destroy::{drop_copy, drop_unclean, erase, evict, purge, purge_with_dependents, remove_trashed_title};
pub(super) use former_sources::{
    drop_copy_writer, drop_former, erase_deleted_copy, note_erased_source, note_former, note_lost_edits,
    note_peers_edit,
};
pub(super) use memories::{
    delete_evidence, delete_memory, erase_memory, flag_as_erased, remove_versions, take_evidence, turn_of,
    unlink_from_turns,
};
pub(super) use passages::{
    hide_passages, hide_sources, hide_spans, hide_spans_in_any_format, show_evidence, show_passages, show_source,
};
pub(super) use records::{
    drop_entry, note_gone, put_trashed, record_evidence, record_link, record_memory, record_session, record_turn,
};
pub(super) use reinstate::lift;
pub(super) use replacements::{
    reopen_replaced, reopen_retired, reopen_reworded, retire_again, retire_note, undo_resolution,
};
pub(super) use turns::{delete_turn, delete_turn_alone, delete_turn_rows, expire_turn, remove_title};

/// What the removals of one command share.
#[derive(Default)]
pub(super) struct Removing {
    /// `None` while a recovery replays removals, whose records are already there.
    pub(super) cause: Option<RemovalCause>,
    pub(super) batch: Option<u64>,
    /// An import has found a file missing, maybe by accident. So its sections and their corrections go to the trash even where that is off.
    pub(super) needs_trash: bool,
    /// The turns that got hidden spans, of which peers are told.
    pub(super) hidden: BTreeSet<TurnId>,
    /// The kinds of erasure that the undo has to follow when the command ends.
    pub(super) screens_undo: BTreeSet<SelectorKind>,
}

pub(super) fn cause_of(command: &TenantCommand) -> Option<RemovalCause> {
    Some(match command {
        TenantCommand::RememberLinked(_) => return None,
        TenantCommand::Erasure(erasure) if matches!(erasure.step, Step::Prune { .. }) => RemovalCause::Expired,
        TenantCommand::Erasure(_) => RemovalCause::Erased,
        TenantCommand::ChangeTurns(turns) if matches!(turns.change, TurnChange::Prune(_)) => RemovalCause::Expired,
        TenantCommand::Clear(_) | TenantCommand::ChangeSections(_) => RemovalCause::Cleared,
        TenantCommand::Recovery(_) => RemovalCause::RolledBack,
        _ => RemovalCause::Deleted,
    })
}

impl Transaction<'_> {
    pub(super) fn set_flag(&mut self, flag: RemovalFlag<'_>) {
        if self.format >= FormatVersion::NINTH && matches!(flag, RemovalFlag::Erased(_)) && !self.rows().has_flag(flag)
        {
            section_rows::note_guards_changed(self);
        }
        self.set_flag_key(flag.key());
    }

    /// For a flag of which only the key is known, because the leader or a peer has computed it.
    pub(super) fn set_flag_key(&mut self, key: ErasedId) {
        self.put(TenantKey::Erased(key), Row::Mark);
    }

    pub(super) fn clear_flag(&mut self, flag: RemovalFlag<'_>) {
        self.delete(TenantKey::Erased(flag.key()));
    }
}

pub(super) fn put(tx: &mut Transaction<'_>, key: RemovalKey, row: RemovalRow) {
    tx.put(TenantKey::Removal(key), Row::Removal(Box::new(row)));
}

/// Keeps the later time of an erasure that is repeated.
pub(super) fn put_erasure(tx: &mut Transaction<'_>, record: ErasureRecord) {
    let earlier = (record.kind == SelectorKind::Text)
        .then(|| tx.rows().unrecorded_search())
        .flatten();
    for record in earlier.into_iter().chain([record]) {
        if tx.rows().erasure_time(record.row_key()) < Some(record.at) {
            put(tx, record.row_key(), RemovalRow::Erasure(record));
        }
    }
}

pub(super) fn change_state(tx: &mut Transaction<'_>, change: impl FnOnce(&mut RemovalState)) {
    let mut state = tx.rows().removal_state();
    change(&mut state);
    put(tx, RemovalKey::State, RemovalRow::State(state));
}

fn batch(tx: &mut Transaction<'_>) -> u64 {
    if let Some(batch) = tx.removing.batch {
        return batch;
    }
    change_state(tx, |state| state.last_batch = state.last_batch.saturating_add(1));
    let batch = tx.rows().removal_state().last_batch;
    *tx.removing.batch.insert(batch)
}
