//! An index that combines others, such as those of a tenant's projects, without copying them. Its segments hold disjoint
//! items. Statistics are summed over all of them, so a search ranks as one index of the same items would.

use std::collections::HashMap;
use std::sync::Arc;

use parking_lot::{Mutex, RwLock};
use waggle_domain::base::id::Item;

use super::TenantIndex;

#[derive(Default)]
pub(super) struct Segments {
    /// In the order of their addresses, which is the order in which every reader locks them.
    all: Vec<Arc<RwLock<TenantIndex>>>,
    hints: Mutex<Hints>,
}

/// Where to look for an item first.
#[derive(Default)]
struct Hints {
    found: HashMap<Item, usize>,
    /// A turn's neighbours are in the same segment as it is.
    last: usize,
}

impl TenantIndex {
    /// A read-only view of indexes of one model that hold their vectors, for one call.
    pub fn combining(model: &str, dimensions: usize, mut all: Vec<Arc<RwLock<Self>>>) -> Self {
        all.sort_unstable_by_key(Arc::as_ptr);
        let mut combined = Self::new(model, dimensions);

        for segment in all.iter().map(|segment| segment.read()) {
            combined.is_cut |= segment.is_cut;
            combined.ended += segment.ended;
        }
        combined.segments.all = all;
        combined
    }

    pub(crate) fn is_combined(&self) -> bool {
        !self.segments.all.is_empty()
    }

    /// Reads all segments at one moment. An ordinary index is its own only segment.
    pub(super) fn with_segments<T>(&self, read: impl FnOnce(&[&Self]) -> T) -> T {
        if self.segments.all.is_empty() {
            return read(&[self]);
        }
        let guards: Vec<_> = self.segments.all.iter().map(|segment| segment.read()).collect();
        read(&guards.iter().map(|guard| &**guard).collect::<Vec<_>>())
    }

    pub(super) fn sum(&self, count: impl Fn(&Self) -> usize) -> usize {
        self.with_segments(|segments| segments.iter().map(|index| count(index)).sum())
    }

    pub(super) fn gather<T>(&self, find: impl Fn(&Self) -> Vec<T>) -> Vec<T> {
        self.with_segments(|segments| segments.iter().flat_map(|index| find(index)).collect())
    }

    /// Reads an item's slot in the segment that holds it.
    pub(super) fn with_slot<T>(&self, item: Item, read: impl FnOnce(&Self, usize) -> T) -> Option<T> {
        let all = &self.segments.all;
        if all.is_empty() {
            return Some(read(self, self.slot_of(item)? as usize));
        }
        let mut hints = self.segments.hints.lock();
        let first = hints.found.get(&item).copied().unwrap_or(hints.last);
        let (number, index, slot) = (first..all.len()).chain(0..first).find_map(|number| {
            let index = all[number].read();
            let slot = index.slot_of(item)?;
            Some((number, index, slot))
        })?;
        hints.last = number;
        Some(read(&index, slot as usize))
    }

    /// Remembers the segments of items that the caller will ask about.
    pub(super) fn note_segments(&self, found: impl Iterator<Item = (Item, usize)>) {
        if self.segments.all.len() > 2 {
            self.segments.hints.lock().found.extend(found);
        }
    }
}
