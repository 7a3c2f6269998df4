//! Vectors that follow their text. Repeating it is harmless; an item that changed, was erased or has its vector is
//! passed over. From format 3, a vector is replaced by one of the same model with more rows.

use super::transaction::Transaction;
use crate::base::format::FormatVersion;
use crate::base::id::Item;
use crate::graph::memory::VectorDraft;
use crate::state::command::{AttachVectors, LateVector, RequeueVectors};
use crate::state::outcome::Outcome;

pub(super) fn apply_attach(tx: &mut Transaction<'_>, command: &AttachVectors) -> Outcome {
    for late in command.items.iter().take(AttachVectors::ITEMS_MAX) {
        if is_still_meant(tx, late) && (tx.stop_waiting(late.item) || adds_rows(tx, late)) {
            match &late.vector {
                Some(vector) => tx.put_vector(late.item, vector.clone()),
                None => tx.changed(late.item),
            }
        }
    }
    Outcome::Done
}

pub(super) fn apply_requeue(tx: &mut Transaction<'_>, command: &RequeueVectors) -> Outcome {
    for &item in command.items.iter().take(AttachVectors::ITEMS_MAX) {
        let exists = match item {
            Item::Memory(id) => tx.rows().memory(id).is_some(),
            Item::Turn(id) => tx.rows().turn(id).is_some(),
        };
        if exists && !tx.rows().awaits_vector(item) {
            tx.set_vector(item, &VectorDraft::Pending);
            tx.changed(item);
        }
    }
    Outcome::Done
}

fn adds_rows(tx: &Transaction<'_>, late: &LateVector) -> bool {
    let Some(new) = late.vector.as_ref().filter(|_| tx.format >= FormatVersion::THIRD) else {
        return false;
    };
    let stored = tx.rows().vector(late.item);
    stored.is_some_and(|stored| stored.model == new.model && stored.components.len() < new.components.len())
}

fn is_still_meant(tx: &Transaction<'_>, late: &LateVector) -> bool {
    match late.item {
        Item::Memory(id) => tx
            .rows()
            .memory(id)
            .is_some_and(|memory| memory.text_version == late.text_version),
        Item::Turn(id) => tx.rows().turn(id).is_some(),
    }
}
