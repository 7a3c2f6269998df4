//! Keeps the indexes within `recall.index_bytes_max`, and knows when that is too little.

use std::sync::atomic::Ordering;
use std::time::Duration;

use super::{Home, IndexCache, Part, Place};

/// Evicting an index that was used this recently counts as a shortage.
const IN_USE_WITHIN: Duration = Duration::from_secs(300);
const SHORTAGE_REPORTED_FOR: Duration = Duration::from_secs(3_600);
/// Assumed for an item while none of its tenant is loaded, and for an index without items.
const ITEM_BYTES: usize = 600;
const EMPTY_BYTES: usize = 4_096;

impl IndexCache {
    /// What one call's indexes may take. The rest is room for them to grow, and for small ones of other calls.
    pub(super) fn share_max(&self) -> usize {
        self.budget_bytes - self.budget_bytes / 8
    }

    /// The budget, if it has lately made a search slower or incomplete.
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

    /// Those of a tenant's parts, given with their items, that fit into the budget together; at least one. Very small ones,
    /// such as a personal project, have a reserved share. Then loaded ones are preferred, so that repeated searches do not load
    /// them in turns. The others are taken in the given order.
    pub fn fitting(&self, home: &Home, parts: &[(Part, usize)]) -> Vec<Part> {
        let mut entries = self.entries.lock();
        entries.clock += 1;
        let (clock, mut place) = (entries.clock, (home.clone(), Part::Whole));
        let mut sized: Vec<(&Part, usize, Option<usize>)> = Vec::with_capacity(parts.len());
        let (mut known_bytes, mut known_items) = (0, 0);
        for (part, items) in parts {
            place.1.clone_from(part);
            let loaded = entries.by_home.get_mut(&place).filter(|entry| !entry.loading);
            let bytes = loaded.map(|entry| {
                entry.use_at(clock);
                (known_bytes, known_items) = (known_bytes + entry.bytes, known_items + entry.items);
                entry.bytes
            });
            sized.push((part, *items, bytes));
        }
        // A small index is mostly overhead, and says little about the others.
        let item_bytes = (known_bytes + 10_000 * ITEM_BYTES) / (known_items + 10_000);
        sized.sort_by_key(|(_, _, bytes)| bytes.is_none());
        let needed = |items: usize, bytes: Option<usize>| bytes.unwrap_or(EMPTY_BYTES + items * item_bytes);
        let (mut kept, mut total) = (Vec::new(), 0);
        sized.retain(|(part, items, bytes)| {
            let more = needed(*items, *bytes);
            let is_small = more <= self.budget_bytes / 128 && total + more <= self.budget_bytes / 16;
            if is_small {
                total += more;
                kept.push((*part).clone());
            }
            !is_small
        });
        for (number, (part, items, bytes)) in sized.into_iter().enumerate() {
            let more = needed(items, bytes);
            let limit = bytes.map_or(self.share_max(), |_| self.budget_bytes);
            if number == 0 || total + more <= limit {
                total += more;
                kept.push(part.clone());
            }
        }
        if kept.len() < parts.len() {
            entries.note_shortage();
        }
        kept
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
