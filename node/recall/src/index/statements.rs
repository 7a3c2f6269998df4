//! What profiles have derived from items. It holds offsets and numbers, never text, and leaves with its item.

use std::cmp::Reverse;
use std::collections::HashMap;
use std::ops::Range;
use std::sync::Arc;

use waggle_domain::base::id::Item;
use waggle_domain::base::kind::Confidence;
use waggle_domain::governance::permissions::Permissions;
use waggle_language::standing::Score;

use super::columns::flag;
use super::filter::Compiled;
use super::{Filter, TenantIndex, each_bit};

/// A sentence of a turn, or a memory's content.
pub(crate) struct Statement {
    pub(crate) score: Score,
    pub(crate) range: Range<usize>,
    /// The same for the same words.
    pub(crate) hash: u64,
}

/// By the fingerprint of their item.
pub(super) type Statements = HashMap<u64, Arc<[Statement]>>;

/// A memory or a user's turn.
pub(crate) struct Scored {
    pub(crate) item: Item,
    pub(crate) is_explicit_memory: bool,
    /// `None` until a profile has read it.
    pub(crate) statements: Option<Arc<[Statement]>>,
    fingerprint: u64,
    stated_at: i64,
}

/// An entry with one statement.
const ENTRY_BYTES: usize = 80;

impl TenantIndex {
    /// The user's turns and then the memories that pass a filter, each newest first, unless they are known to state nothing.
    pub(crate) fn statements(&self, filter: &Filter, permissions: Option<&Permissions>) -> Vec<Scored> {
        let mut found = self.gather(|index| index.own_statements(filter, permissions));
        found.sort_unstable_by_key(|one| (matches!(one.item, Item::Memory(_)), Reverse(one.stated_at), one.item));
        found
    }

    fn own_statements(&self, filter: &Filter, permissions: Option<&Permissions>) -> Vec<Scored> {
        let passes = Compiled::new(filter, &self.names)
            .permitted(permissions, &self.names)
            .passing(self);
        let columns = &self.columns;
        let known = self.statements.lock();
        let mut found = Vec::new();
        for slot in each_bit(&passes).map(|slot| slot as usize) {
            if columns.is_turn(slot) && columns.flags[slot] & flag::SECONDARY != 0 {
                continue;
            }
            let statements = known.get(&columns.fingerprint[slot]);
            if statements.is_none_or(|all| !all.is_empty()) {
                found.push(Scored {
                    item: columns.item[slot],
                    is_explicit_memory: !columns.is_turn(slot) && columns.confidence[slot] == Confidence::Explicit,
                    statements: statements.cloned(),
                    fingerprint: columns.fingerprint[slot],
                    stated_at: columns.stated_at(slot).0,
                });
            }
        }
        found
    }

    pub(crate) fn keep_statements(&self, scored: &Scored) {
        let Some(statements) = &scored.statements else { return };
        self.with_slot(scored.item, |index, slot| {
            if index.columns.fingerprint[slot] == scored.fingerprint {
                index
                    .statements
                    .lock()
                    .insert(scored.fingerprint, Arc::clone(statements));
            }
        });
    }

    pub(super) fn statement_bytes(&self) -> usize {
        self.statements.lock().len() * ENTRY_BYTES
    }
}
