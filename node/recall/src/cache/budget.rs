//! Keeps the indexes within `recall.index_bytes_max`, and knows when that is too little.

use std::sync::atomic::Ordering;
use std::time::Duration;

use super::{Home, IndexCache, Part, Place};

/// Evicting an index that was used this recently counts as a shortage.
const IN_USE_WITHIN: Duration = Duration::from_secs(300);
const SHORTAGE_REPORTED_FOR: Duration = Duration::from_secs(3_600);
/// Assumed for an item that is not loaded.
const ITEM_BYTES: usize = 600;

impl IndexCache {
    /// What one call's indexes may take. The rest is room for them to grow, and for small ones of other calls.
    pub(super) fn share_max(&self) -> usize {
        self.budget_bytes - self.budget_bytes / 8
    }

    /// The budget, if it has lately slowed or refused a search.
    pub fn insufficient_budget(&self) -> Option<usize> {
        let entries = self.entries.lock();
        let is_short = entries
            .shortage_at
            .is_some_and(|at| at.elapsed() < SHORTAGE_REPORTED_FOR);
        is_short.then_some(self.budget_bytes)
    }

    /// Whether any index is in its first load.
    pub fn is_loading(&self) -> bool {
        self.entries.lock().by_home.values().any(|entry| entry.loading)
    }

    /// Whether loading ahead of need would probably evict nothing.
    pub fn has_room_for(&self, items: usize) -> bool {
        self.entries.lock().bytes + items * ITEM_BYTES <= self.share_max()
    }

    /// Whether a tenant's parts, given with their items, may fit into the budget together. The loaded ones tell the size of an item.
    /// They count as used, so that loading the others does not evict them.
    pub fn may_fit(&self, home: &Home, parts: &[(Part, usize)]) -> bool {
        let mut entries = self.entries.lock();
        entries.clock += 1;
        let clock = entries.clock;
        let mut place = (home.clone(), Part::Whole);
        let (mut loaded_bytes, mut loaded_items, mut other_items) = (0, 0, 0);
        for (part, items) in parts {
            place.1.clone_from(part);
            match entries.by_home.get_mut(&place).filter(|entry| !entry.loading) {
                Some(entry) => {
                    entry.use_at(clock);
                    loaded_bytes += entry.bytes;
                    loaded_items += entry.items;
                }
                None => other_items += items,
            }
        }
        // A few small indexes say little about the others.
        let is_telling = loaded_bytes >= self.budget_bytes / 2 && parts.len() > 1;
        let fits =
            !is_telling || loaded_bytes + other_items * (loaded_bytes / loaded_items.max(1)) <= self.budget_bytes;
        if !fits {
            entries.note_shortage();
        }
        fits
    }

    /// Makes room, but never by `keep`, which is in use, nor by one that loads.
    pub(super) fn evict(&self, keep: &Place) {
        let mut entries = self.entries.lock();
        if entries.bytes <= self.budget_bytes {
            return;
        }
        let others = entries.by_home.iter();
        let mut others: Vec<(u64, usize, Place)> = others
            .filter(|(home, entry)| *home != keep && !entry.is_busy())
            .map(|(home, entry)| (entry.used, entry.bytes, home.clone()))
            .collect();
        others.sort_unstable_by_key(|(used, ..)| *used);
        // Small ones a little more than needed: looking at all of them for each new one would cost more than the new one.
        let spare = self.budget_bytes / 32;
        for (_, bytes, home) in others {
            if entries.bytes <= self.budget_bytes && (entries.bytes <= self.budget_bytes - spare || bytes > spare) {
                break;
            }
            if entries
                .remove(&home)
                .is_some_and(|entry| entry.used_at.elapsed() < IN_USE_WITHIN)
            {
                entries.note_shortage();
            }
            self.evictions.fetch_add(1, Ordering::Relaxed);
        }
        if entries.bytes > self.budget_bytes {
            entries.note_shortage();
        }
    }

    /// An index that has grown past the budget by itself is loaded anew on its next use, without its oldest turns.
    pub(super) fn drop_if_outgrown(&self, place: &Place) {
        let mut entries = self.entries.lock();
        let entry = entries.by_home.get(place);
        if entry.is_some_and(|entry| entry.can_be_cut && entry.bytes > self.budget_bytes && !entry.is_busy()) {
            entries.remove(place);
            self.evictions.fetch_add(1, Ordering::Relaxed);
        }
    }
}
