//! The numbers that one search computes for each slot. They take 8 bytes a slot, and new memory costs more than the search, so a few
//! sets are kept for the next ones.

use std::cmp::Reverse;

use parking_lot::Mutex;

use super::TenantIndex;

/// Together they take less than the eighth of the budget that a search's indexes leave free.
const KEPT_MAX: usize = 4;

/// Each set has its largest first.
static KEPT: Mutex<Vec<Vec<Scratch>>> = Mutex::new(Vec::new());

/// The numbers of one segment.
#[derive(Default)]
pub(super) struct Scratch {
    pub(super) passes: Vec<u64>,
    /// BM25; 0 where no word matches.
    pub(super) words: Vec<f32>,
    /// Centred meaning; NaN where there is none.
    meanings: Vec<f32>,
    /// The slots that have a meaning, unless a scan has given all of them one.
    compared: Vec<u32>,
    is_scanned: bool,
}

impl Scratch {
    pub(super) fn meaning(&self, slot: usize) -> Option<f32> {
        Some(self.meanings[slot]).filter(|meaning| !meaning.is_nan())
    }

    pub(super) fn set_meaning(&mut self, slot: u32, meaning: f32) {
        self.meanings[slot as usize] = meaning;
        self.compared.push(slot);
    }

    /// What passes the filter, and the meanings, for a scan that sets any of them.
    pub(super) fn for_scan(&mut self) -> (&[u64], &mut [f32]) {
        self.is_scanned = true;
        (&self.passes, &mut self.meanings)
    }

    pub(super) fn forget_meanings(&mut self, slots: usize) {
        for slot in self.compared.drain(..) {
            self.meanings[slot as usize] = f32::NAN;
        }
        if std::mem::take(&mut self.is_scanned) {
            self.meanings.clear();
        }
        if self.meanings.len() < slots {
            self.meanings.resize(slots, f32::NAN);
        }
    }
}

/// Lends `search` one for each index, in the same order.
pub(super) fn with_scratches<T>(indexes: &[&TenantIndex], search: impl FnOnce(Vec<&mut Scratch>) -> T) -> T {
    let mut set = KEPT.lock().pop().unwrap_or_default();
    if set.len() < indexes.len() {
        set.resize_with(indexes.len(), Scratch::default);
    }
    let mut by_size = Vec::from_iter(0..indexes.len());
    by_size.sort_by_key(|number| Reverse(indexes[*number].columns.len()));
    let mut lent = Vec::from_iter(by_size.into_iter().zip(&mut set));
    lent.sort_unstable_by_key(|(number, _)| *number);
    let found = search(lent.into_iter().map(|(_, scratch)| scratch).collect());
    let mut kept = KEPT.lock();
    if kept.len() < KEPT_MAX {
        kept.push(set);
    }
    found
}
