//! The passages that a file gives as deleted. A file removes nothing that is already here, so they count only in a new turn, and
//! unlike a deletion here they do not bar the same statement from the rest of the project.

use crate::apply::clear::mark;
use crate::apply::delete::unmark_source;
use crate::apply::removal;
use crate::apply::transaction::Transaction;
use crate::base::id::{ErasedId, MemoryId, TurnId};
use crate::graph::deleted_source::DeletedSource;
use crate::graph::removal::RemovalKey;
use crate::graph::transcript::Turn;
use crate::state::recovery::RemovalRow;
use crate::state::tables::TenantKey;

pub(super) fn hide(tx: &mut Transaction<'_>, turn: &Turn) {
    let passages = DeletedSource::of(turn);
    if passages.is_empty() || !tx.stores_facts() {
        return;
    }
    let source = ErasedId::of_deleted_source(turn.id);
    mark(tx, source);
    for passage in passages {
        let exact = match passage {
            DeletedSource::Statement(exact) => Some(exact),
            DeletedSource::WholeTurn | DeletedSource::Span(..) => None,
        };
        let deletion = ErasedId::of_imported_deletion(turn.id, exact);
        mark(tx, deletion);
        removal::put(tx, RemovalKey::Dependent(source, deletion), RemovalRow::Index);
    }
    // Peers are told of hidden passages only by a tenant that has removed something.
    removal::change_state(tx, |state| state.last_batch = state.last_batch.max(1));
}

/// Takes [`hide`] back for a memory that a later file has brought.
pub(super) fn unhide(tx: &mut Transaction<'_>, turn: TurnId, memory: MemoryId) {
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
