//! What an erasure does to the two lists of a restore, whose text its search does not read.

use super::switch::{discard, drop_list, first_of, page};
use super::{change_state, put};
use crate::apply::transaction::Transaction;
use crate::base::format::FormatVersion;
use crate::base::time::Millis;
use crate::federation::site_of;
use crate::governance::erasure::record::{ErasureRecord, SelectorKind};
use crate::query::erasure::records::ErasedNames;
use crate::query::tenant_restore::keeps_in_undo;
use crate::state::recovery::RemovalRow;
use crate::state::tables::TenantKey;

/// Cancels a restore that has not switched yet, and notes an erasure that leaves no selector. Before format 5, it also ends the undo.
pub(in crate::apply) fn before_erasure(tx: &mut Transaction<'_>) {
    if tx.format < FormatVersion::FIFTH {
        return discard(tx, Millis(i64::MAX));
    }
    if let staging @ Some(_) = tx.rows().removal_state().staging {
        drop_list(tx, staging);
        change_state(tx, |state| state.staging = None);
    }
    tx.rows()
        .unnamed_erasure()
        .into_iter()
        .for_each(|earlier| super::put_erasure(tx, earlier));
    if let Some(peer) = site_of(tx.principal) {
        super::put_erasure(tx, ErasureRecord::plain(SelectorKind::Unnamed, peer, tx.now));
        // A local erasure has many steps, and asks for this in its last.
        tx.removing.screens_undo.insert(SelectorKind::Name);
    }
}

/// Takes what the command has erased out of the undo.
pub(in crate::apply) fn screen(tx: &mut Transaction<'_>) {
    for kind in std::mem::take(&mut tx.removing.screens_undo) {
        let Some((list, _)) = tx.rows().removal_state().undo else {
            return;
        };
        let mut next = Some(first_of(list));
        while let Some(from) = next.take() {
            let (names, mut changes) = (ErasedNames::of(tx.rows(), tx.now), Vec::new());
            for (key, row) in page(tx, list, from).into_iter().filter(|(key, _)| *key != from) {
                next = Some(key);
                let RemovalRow::Difference(old) = row else { continue };
                let mut new = old.clone();
                let left = keeps_in_undo(tx.rows(), kind, names.as_ref(), &mut new).then_some(new);
                changes.extend((left != Some(old)).then_some((key, left)));
            }
            for (key, left) in changes {
                match left {
                    Some(left) => put(tx, key, RemovalRow::Difference(left)),
                    None => tx.delete(TenantKey::Removal(key)),
                }
            }
        }
    }
}
