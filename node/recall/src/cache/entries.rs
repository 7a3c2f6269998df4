//! What the cache knows of each index.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Instant;

use parking_lot::RwLock;
use waggle_domain::base::id::Item;

use super::{Handle, Place};
use crate::index::TenantIndex;

#[derive(Default)]
pub(super) struct Entries {
    pub(super) by_home: BTreeMap<Place, Entry>,
    /// Of all of them together. Kept, because it is asked for at every change, and there may be a hundred thousand.
    pub(super) bytes: usize,
    /// Counts uses; the entry with the lowest number was unused longest.
    pub(super) clock: u64,
    /// Counts changes that were noted.
    pub(super) noted: u64,
    /// When the budget last slowed or refused a search.
    pub(super) shortage_at: Option<Instant>,
}

impl Entries {
    pub(super) fn note_shortage(&mut self) {
        self.shortage_at = Some(Instant::now());
    }

    pub(super) fn remove(&mut self, home: &Place) -> Option<Entry> {
        let entry = self.by_home.remove(home)?;
        self.bytes -= entry.bytes;
        Some(entry)
    }
}

pub(super) struct Entry {
    pub(super) index: Arc<RwLock<TenantIndex>>,
    pub(super) used: u64,
    pub(super) used_at: Instant,
    pub(super) bytes: usize,
    /// Living items when it was last brought up to date.
    pub(super) items: usize,
    /// Loading it again would bring it within the budget.
    pub(super) can_be_cut: bool,
    /// The first load is not through yet.
    pub(super) loading: bool,
    /// What changed since it was read for the index.
    pub(super) missed: BTreeSet<Item>,
    /// Items that somebody is reading for the index at this moment, taken from those that were missed.
    pub(super) reading: usize,
    /// [`Entries::noted`] when they were taken.
    pub(super) taken_at: u64,
    /// The same of those that are in the index.
    pub(super) level_at: u64,
}

impl Entry {
    pub(super) fn use_at(&mut self, clock: u64) {
        (self.used, self.used_at) = (clock, Instant::now());
    }

    pub(super) fn is_busy(&self) -> bool {
        self.loading || self.reading > 0
    }

    /// What has to be read now. Only for who will read it.
    pub(super) fn take_missed(&mut self, noted: u64) -> BTreeSet<Item> {
        let missed = std::mem::take(&mut self.missed);
        (self.reading, self.taken_at) = (missed.len(), noted);
        missed
    }

    pub(super) fn handle(&self) -> Handle {
        Handle {
            index: self.index.clone(),
            complete: !self.loading,
            behind: self.missed.len() + self.reading,
            busy: self.is_busy(),
            items: self.items,
            bytes: self.bytes,
        }
    }
}

/// So many changes are always noted; beyond them, and beyond half of the items of an index, reading all of them anew is not
/// much more work than catching up.
pub(super) const MISSED_MIN: usize = 64;
