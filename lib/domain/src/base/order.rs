//! Stable sorts that share one compiled algorithm.
//!
//! The standard sort is compiled again for each closure, and the server has about 150 of those. These methods sort positions through a
//! dynamic call, and give the same order. The indexes' large sorts keep the standard one, which is about twice as fast.

use std::cmp::Ordering;

/// As `sort_by`, `sort_by_key` and `sort_by_cached_key` of a slice.
pub trait Order<T> {
    fn order_by(&mut self, compare: impl FnMut(&T, &T) -> Ordering);
    fn order_by_key<K: Ord>(&mut self, key: impl FnMut(&T) -> K);
    fn order_by_cached_key<K: Ord>(&mut self, key: impl FnMut(&T) -> K);
}

impl<T> Order<T> for [T] {
    fn order_by(&mut self, mut compare: impl FnMut(&T, &T) -> Ordering) {
        let swaps = sorting_swaps(self.len(), &mut |a, b| compare(&self[a], &self[b]));
        apply(&swaps, self);
    }

    fn order_by_key<K: Ord>(&mut self, mut key: impl FnMut(&T) -> K) {
        let swaps = sorting_swaps(self.len(), &mut |a, b| key(&self[a]).cmp(&key(&self[b])));
        apply(&swaps, self);
    }

    fn order_by_cached_key<K: Ord>(&mut self, mut key: impl FnMut(&T) -> K) {
        if self.len() < 2 {
            return;
        }
        let mut keys = Vec::with_capacity(self.len());
        for item in &*self {
            keys.push(key(item));
        }
        let swaps = sorting_swaps(self.len(), &mut |a, b| keys[a].cmp(&keys[b]));
        apply(&swaps, self);
    }
}

/// The pairs of positions whose swaps, one after the other, sort so many items.
fn sorting_swaps(count: usize, compare: &mut dyn FnMut(usize, usize) -> Ordering) -> Vec<(usize, usize)> {
    let mut sources = Vec::from_iter(0..count);
    sources.sort_by(|a, b| compare(*a, *b));
    let mut swaps = Vec::new();
    // Follows each cycle of the permutation. A position that has its item becomes its own source.
    for start in 0..count {
        let mut at = start;
        loop {
            let source = std::mem::replace(&mut sources[at], at);
            if source == start {
                break;
            }
            swaps.push((at, source));
            at = source;
        }
    }
    swaps
}

fn apply<T>(swaps: &[(usize, usize)], items: &mut [T]) {
    for (a, b) in swaps {
        items.swap(*a, *b);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_short_list_gets_the_order_of_the_standard_stable_sort() {
        for length in 0..=6 {
            for number in 0..4_usize.pow(length) {
                let given = Vec::from_iter((0..length).map(|at| (number / 4_usize.pow(at) % 4, at)));
                let [mut expected, mut by, mut by_key, mut by_cached_key] = std::array::from_fn(|_| given.clone());
                expected.sort_by_key(|(key, _)| *key);
                by.order_by(|a, b| a.0.cmp(&b.0));
                by_key.order_by_key(|(key, _)| *key);
                by_cached_key.order_by_cached_key(|(key, _)| *key);
                assert_eq!([&by, &by_key, &by_cached_key], [&expected; 3], "{given:?}");
            }
        }
    }
}
