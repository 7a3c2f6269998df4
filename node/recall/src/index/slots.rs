//! Finds an item's slot. The table holds only slots, because the column of items has the keys already.

use std::hash::{BuildHasher as _, RandomState};

use hashbrown::HashTable;
use waggle_domain::base::id::Item;

/// The living slots. Every method takes the column of items.
#[derive(Default)]
pub(super) struct Slots {
    table: HashTable<u32>,
    /// An import chooses its own IDs, so the hash has a key.
    hasher: RandomState,
}

impl Slots {
    pub(super) fn with_capacity(slots: usize) -> Self {
        Self {
            table: HashTable::with_capacity(slots),
            hasher: RandomState::new(),
        }
    }

    pub(super) fn len(&self) -> usize {
        self.table.len()
    }

    pub(super) fn find(&self, item: Item, items: &[Item]) -> Option<u32> {
        let found = self
            .table
            .find(self.hasher.hash_one(item), |slot| items[*slot as usize] == item);
        found.copied()
    }

    /// Adds a slot that the column has. It takes the place of an earlier slot of the same item.
    pub(super) fn insert(&mut self, slot: u32, items: &[Item]) {
        let item = items[slot as usize];
        let hash_of = |slot: &u32| self.hasher.hash_one(items[*slot as usize]);
        let entry = self
            .table
            .entry(hash_of(&slot), |other| items[*other as usize] == item, hash_of);
        entry.insert(slot);
    }

    pub(super) fn remove(&mut self, item: Item, items: &[Item]) -> Option<u32> {
        let entry = self
            .table
            .find_entry(self.hasher.hash_one(item), |slot| items[*slot as usize] == item);
        Some(entry.ok()?.remove().0)
    }

    pub(super) fn resident_bytes(&self) -> usize {
        self.table.allocation_size()
    }
}
