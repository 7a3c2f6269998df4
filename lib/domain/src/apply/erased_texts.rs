//! Stores the records of erased texts. From format 10.

use super::removal;
use super::transaction::{Transaction, section_rows};
use crate::base::order::Order as _;
use crate::governance::erasure::text::ErasedText;
use crate::graph::removal::RemovalKey;
use crate::state::recovery::RemovalRow;
use crate::state::tables::TenantKey;

/// A lifted record stays lifted, and any other keeps its latest date, so the order in which sites and files bring records does not matter. Beyond the limit, no further one
/// comes into force.
pub(super) fn keep(tx: &mut Transaction<'_>, records: &[ErasedText]) {
    let mut in_force = tx.rows().erased_texts().iter().filter(|one| one.hash.is_some()).count();
    let (lifted, others): (Vec<ErasedText>, Vec<ErasedText>) = records.iter().partition(|one| one.hash.is_none());
    // The lifted ones come first, because they make room.
    for record in lifted.iter().chain(&others) {
        if !tx.rows().lacks_erased_text(record) {
            continue;
        }
        let own = tx.rows().erased_text(record.id);
        let mut record = *record;
        if record.hash.is_none() {
            in_force -= usize::from(own.is_some());
        } else if let Some(own) = own {
            record.hash = own.hash;
        } else if in_force < ErasedText::KEPT_MAX {
            in_force += 1;
        } else {
            continue;
        }
        removal::put(tx, RemovalKey::ErasedText(record.id), RemovalRow::ErasedText(record));
        section_rows::note_guards_changed(tx);
    }
    if !lifted.is_empty() {
        drop_oldest_lifted(tx);
    }
}

fn drop_oldest_lifted(tx: &mut Transaction<'_>) {
    let mut lifted = tx.rows().erased_texts();
    lifted.retain(|one| one.hash.is_none());
    lifted.order_by_key(|one| std::cmp::Reverse(one.erased_at));
    for record in lifted.iter().skip(ErasedText::KEPT_MAX) {
        tx.delete(TenantKey::Removal(RemovalKey::ErasedText(record.id)));
    }
}
