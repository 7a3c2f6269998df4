//! Bringing a deleted memory or turn back under its ID. Its record starts a new generation, which replaces the tombstone at
//! every site. Parts and links of an earlier generation are void, so sites agree whether or not they saw the deletion.

use std::collections::BTreeSet;

use super::capture::key_of;
use super::records::Records;
use crate::apply::removal;
use crate::base::format::FormatVersion;
use crate::base::id::{ErasedId, Item};
use crate::federation::{FederationKey, Record, RecordKey, Value};
use crate::graph::change::ChangeKind;
use crate::graph::removal::RemovedKind;
use crate::graph::transcript::Turn;
use crate::state::tables::TenantKey;

impl Records<'_, '_> {
    pub(super) fn is_format_4(&self) -> bool {
        self.tx.format >= FormatVersion::FOURTH
    }

    /// The generation in which a record is written now.
    pub(super) fn generation_of(&self, key: RecordKey) -> u32 {
        let stored = |key| self.tx.rows().record(key).map_or(0, |record| record.generation);
        match key {
            _ if !self.is_format_4() => 0,
            RecordKey::Evidence(_) => 0,
            RecordKey::Link(source, _, target) => {
                stored(RecordKey::Memory(source)).saturating_add(stored(RecordKey::Memory(target)))
            }
            _ => stored(key.memory().map_or(key, RecordKey::Memory)),
        }
    }

    /// Records the items that a local command brought back, and their links.
    pub(super) fn capture_revivals(&mut self) {
        let mut links = BTreeSet::new();
        for item in std::mem::take(&mut self.tx.revived) {
            let rows = self.tx.rows();
            let (key, value) = match item {
                Item::Memory(id) => (RecordKey::Memory(id), rows.memory(id).map(Value::of_memory)),
                Item::Turn(id) => {
                    let bare = |turn| {
                        Value::Turn(Box::new(Turn {
                            text: String::new(),
                            memories: Vec::new(),
                            ..turn
                        }))
                    };
                    (RecordKey::Turn(id), rows.turn_row(id).map(bare))
                }
            };
            let Some((old, value)) = self.get(key).zip(value) else {
                continue;
            };
            links.extend(
                key.memory()
                    .into_iter()
                    .flat_map(|id| rows.links_at(id, usize::MAX))
                    .map(|link| key_of(&link)),
            );
            self.write_in(old.generation.saturating_add(1), key, old.projects, value);
            self.renew(key);
        }
        links.into_iter().for_each(|key| self.capture_link(key, None));
    }

    fn renew(&mut self, key: RecordKey) {
        self.tx.delete(TenantKey::Federation(FederationKey::Reach(key)));
        key.item()
            .into_iter()
            .for_each(|id| self.enqueue_dependents(id.bytes()));
    }

    pub(super) fn send_late_erasures(&mut self) {
        for key in std::mem::take(&mut self.tx.erased_late) {
            self.send_again(key);
        }
    }

    /// Prepares for a peer's record of a memory or turn. Returns false if it is to be ignored.
    pub(super) fn receive_generation(&mut self, record: &mut Record, is_erasure: bool) -> bool {
        let (item, id): (_, ErasedId) = match record.key {
            RecordKey::Memory(id) => (Item::Memory(id), id.into()),
            RecordKey::Turn(id) => (Item::Turn(id), id.into()),
            _ => return true,
        };
        let known = self.generation_of(record.key);
        // An erasure ends every generation.
        if is_erasure && record.is_deleted() {
            record.generation = record.generation.max(known);
        }
        if record.generation <= known {
            return record.generation == known;
        }
        if self.tx.rows().was_erased(id) {
            return false;
        }
        self.renew(record.key);
        if !record.is_deleted() {
            self.renewed
                .extend(record.key.memory().filter(|id| self.tx.rows().memory(*id).is_some()));
            self.tx.unbury(item);
            // The peer sends the evidence that returns, under new IDs.
            for dependent in self.tx.rows().trash_dependents(id) {
                if self
                    .tx
                    .rows()
                    .trash_entry(dependent)
                    .is_some_and(|entry| entry.kind == RemovedKind::Evidence)
                {
                    removal::purge(self.tx, dependent);
                }
            }
        }
        true
    }

    /// The peer deleted these, or erased an edit of them. Either way, what they said before is gone.
    pub(super) fn forget_renewed(&mut self) {
        for id in std::mem::take(&mut self.renewed) {
            if let Some(mut memory) = self.tx.rows().memory(id) {
                crate::apply::delete::remove_versions(self.tx, &memory);
                memory.aliases.retain(|alias| alias.exact.is_some());
                if let Some(old) = self.tx.rows().memory(id).filter(|old| *old != memory) {
                    self.tx.replace_memory(&old, memory, ChangeKind::Updated);
                }
            }
        }
    }

    /// Deletes a link, or the parts of a memory, whose generation is over. One of a later generation waits.
    pub(super) fn discard_outdated(&mut self, key: RecordKey) {
        let (keys, memories) = match key {
            _ if !self.is_format_4() => return,
            RecordKey::Memory(id) => (
                vec![RecordKey::Attributes(id), RecordKey::Validity(id), RecordKey::Merge(id)],
                vec![id],
            ),
            RecordKey::Link(source, _, target) => (vec![key], vec![source, target]),
            _ => return,
        };
        for key in keys {
            let Some(record) = self.tx.rows().record(key).filter(|record| !record.is_deleted()) else {
                continue;
            };
            let current = self.generation_of(key);
            if record.generation < current
                || (record.generation > current && memories.iter().any(|id| self.tx.rows().was_erased(*id)))
            {
                self.store(record.deleted());
                if let RecordKey::Link(source, relationship, target) = key
                    && let Some(link) = self.tx.rows().link_of(source, relationship, target)
                {
                    removal::link(self.tx, &link, true);
                    self.tx.cut_link(&link);
                }
            }
        }
    }
}
