//! The passages that a file gives as deleted. A file removes nothing that is already here, so they count only in a new turn, and
//! unlike a deletion here they do not bar the same statement from the rest of the project.

use crate::apply::clear::mark;
use crate::apply::delete::unmark_source;
use crate::apply::transaction::Transaction;
use crate::apply::{forget, removal};
use crate::base::format::FormatVersion;
use crate::base::id::{ErasedId, MemoryId, TurnId};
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
    let source = ErasedId::of_deleted_source(turn.id);
    mark(tx, source);
    for passage in passages {
        let exact = match passage {
            DeletedSource::Statement(exact) => Some(exact),
            DeletedSource::WholeTurn | DeletedSource::Span(..) | DeletedSource::Stored => None,
        };
        let deletion = ErasedId::of_imported_deletion(turn.id, exact);
        mark(tx, deletion);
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
    forget::hide(tx, &hidden);
}

/// Takes [`hide`] back for a memory that a later file has brought.
pub(super) fn unhide(tx: &mut Transaction<'_>, turn: TurnId, memory: MemoryId) {
    if tx.rows().hidden_spans(turn).is_some() {
        for (_, evidence) in tx.rows().evidence(memory, usize::MAX) {
            if let Some(source) = evidence.turn.filter(|source| source.turn == turn) {
                forget::show_evidence(tx, &source);
            }
        }
    }
    if tx.stores_facts()
        && tx.rows().is_erased(ErasedId::of_deleted_source(turn))
        && let Some(memory) = tx.rows().memory(memory)
    {
        let deletion = ErasedId::of_imported_deletion(turn, Some(memory.statement.exact));
        if tx.rows().is_erased(deletion) {
            tx.delete(TenantKey::Erased(deletion));
            unmark_source(tx, deletion, turn);
        }
    }
}
