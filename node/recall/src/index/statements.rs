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
        let known = self.statements.lock();
        let of_item = |item: &Item| {
            let slot = *self.slots.get(item)? as usize;
            let fingerprint = self.columns.fingerprint[slot];
            let is_own = self.columns.flags[slot] & super::flag::SECONDARY == 0 || !self.columns.is_turn(slot);
            is_own.then(|| (*item, fingerprint, known.get(&fingerprint).cloned()))
        };
        items.iter().filter_map(of_item).collect()
    }

    pub(crate) fn keep_statements(&self, item: Item, fingerprint: u64, statements: Arc<[Statement]>) {
        let slot = self.slots.get(&item);
        if slot.is_some_and(|slot| self.columns.fingerprint[*slot as usize] == fingerprint) {
            self.statements.lock().insert(fingerprint, statements);
        }
    }

    pub(super) fn statement_bytes(&self) -> usize {
        self.statements.lock().len() * ENTRY_BYTES
    }
}
