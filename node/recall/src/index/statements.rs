//! What profiles have derived from items. It holds offsets and numbers, never text, and leaves with its item.

use std::collections::HashMap;
use std::ops::Range;
use std::sync::Arc;

use waggle_domain::base::id::Item;
use waggle_language::standing::Score;

use super::TenantIndex;

/// A sentence of a turn, or a memory's content.
pub(crate) struct Statement {
    pub(crate) score: Score,
    pub(crate) range: Range<usize>,
    /// The same for the same words.
    pub(crate) hash: u64,
}

/// By the fingerprint of their item.
pub(super) type Statements = HashMap<u64, Arc<[Statement]>>;

type Known = Option<Arc<[Statement]>>;

/// An entry with one statement.
const ENTRY_BYTES: usize = 80;

impl TenantIndex {
    /// Each of these items that is a memory or a user's turn, with its fingerprint and its statements if they are known.
    pub(crate) fn statements(&self, items: &[Item]) -> Vec<(Item, u64, Known)> {
        let of_item = |item: &Item| {
            self.with_slot(*item, |index, slot| {
                let fingerprint = index.columns.fingerprint[slot];
                let is_own = index.columns.flags[slot] & super::flag::SECONDARY == 0 || !index.columns.is_turn(slot);
                is_own.then(|| (*item, fingerprint, index.statements.lock().get(&fingerprint).cloned()))
            })?
        };
        items.iter().filter_map(of_item).collect()
    }

    pub(crate) fn keep_statements(&self, item: Item, fingerprint: u64, statements: Arc<[Statement]>) {
        self.with_slot(item, |index, slot| {
            if index.columns.fingerprint[slot] == fingerprint {
                index.statements.lock().insert(fingerprint, statements);
            }
        });
    }

    pub(super) fn statement_bytes(&self) -> usize {
        self.statements.lock().len() * ENTRY_BYTES
    }
}
