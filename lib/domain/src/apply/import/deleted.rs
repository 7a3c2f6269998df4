//! The passages that a file gives as deleted. A file removes nothing that is already here, so they count only in a new turn, and
//! unlike a deletion here they do not bar the same statement from the rest of the project.

use crate::apply::removal;
use crate::apply::transaction::Transaction;
use crate::base::format::FormatVersion;
use crate::base::id::{MemoryId, TurnId};
use crate::base::removal_flag::RemovalFlag;
use crate::graph::deleted_source::DeletedSource;
use crate::graph::hidden::{HiddenSpan, HiddenSpans};
use crate::graph::removal::RemovalKey;
use crate::graph::transcript::Turn;
use crate::state::recovery::RemovalRow;
use crate::state::tables::TenantKey;

pub(super) fn hide(tx: &mut Transaction<'_>, turn: &Turn) {
    let mut passages = DeletedSource::of(turn);
    if tx.format >= FormatVersion::EIGHTH && passages.contains(&DeletedSource::Stored) {
        return hide_spans(tx, turn, &passages);
    }
    passages.retain(|passage| *passage != DeletedSource::Stored);
    if passages.is_empty() || !tx.stores_facts() {
        return;
    }
    let source = RemovalFlag::HasDeletedPassage(turn.id).key();
    tx.set_flag_key(source);
    for passage in passages {
        let exact = match passage {
            DeletedSource::Statement(exact) => Some(exact),
            DeletedSource::WholeTurn | DeletedSource::Span(..) | DeletedSource::Stored => None,
        };
        let deletion = RemovalFlag::ImportedDeletion(turn.id, exact).key();
        tx.set_flag_key(deletion);
        removal::put(tx, RemovalKey::Dependent(source, deletion), RemovalRow::Index);
    }
    // Peers are told of hidden passages only by a tenant that has removed something.
    removal::change_state(tx, |state| state.last_batch = state.last_batch.max(1));
}

fn hide_spans(tx: &mut Transaction<'_>, turn: &Turn, passages: &[DeletedSource]) {
    let turn_bytes = u32::try_from(turn.text.len()).unwrap_or(u32::MAX);
    let mut hidden = HiddenSpans::new(turn.id, turn_bytes);
    for passage in passages {
        let (start, end) = match *passage {
            DeletedSource::Stored => continue,
            DeletedSource::Span(start, end) => (start, end),
            DeletedSource::WholeTurn | DeletedSource::Statement(_) => (0, turn_bytes),
        };
        hidden.add(HiddenSpan {
            start,
            end,
            memory: None,
        });
    }
    removal::hide_spans(tx, &hidden);
}

/// Takes [`hide`] back for a memory that a later file has brought.
pub(super) fn unhide(tx: &mut Transaction<'_>, turn: TurnId, memory: MemoryId) {
    if tx.rows().hidden_spans(turn).is_some() {
        for (_, evidence) in tx.rows().evidence(memory, usize::MAX) {
            if let Some(source) = evidence.turn.filter(|source| source.turn == turn) {
                removal::show_evidence(tx, &source);
            }
        }
    }
    if tx.stores_facts()
        && tx.rows().has_flag(RemovalFlag::HasDeletedPassage(turn))
        && let Some(memory) = tx.rows().memory(memory)
    {
        let deletion = RemovalFlag::ImportedDeletion(turn, Some(memory.statement.exact)).key();
        if tx.rows().has_flag_key(deletion) {
            tx.delete(TenantKey::Erased(deletion));
            removal::show_source(tx, deletion, turn);
        }
    }
}
