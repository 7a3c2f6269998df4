//! Compacts a key range without rewriting the files that cannot have a deleted or overwritten value.
//!
//! RocksDB sets an entry's sequence number to zero when no older version of its key is left. An old version can therefore exist
//! only within the key range of a file that has a higher number.

use std::collections::BTreeSet;

use rocksdb::{BottommostLevelCompaction, CompactOptions, properties};

use super::rocks_fault;
use crate::fault::Fault;
use crate::key_kind::Family;
use crate::open::Database;

/// The first and the last key.
type KeyRange = (Vec<u8>, Vec<u8>);

impl Database {
    /// The deletions must be flushed, and no snapshot may precede them. Returns false if it was cancelled.
    pub(super) fn drop_old_versions(
        &self,
        family: Family,
        (first, last): (&[u8], &[u8]),
        is_cancelled: &dyn Fn() -> bool,
    ) -> Result<bool, Fault> {
        let handle = self.family(family)?;
        let compact = |first: &[u8], last: &[u8], bottommost| {
            if is_cancelled() {
                return false;
            }
            let mut options = CompactOptions::default();
            options.set_bottommost_level_compaction(bottommost);
            self.rocks()
                .compact_range_cf_opt(handle, Some(first), Some(last), &options);
            true
        };
        // This leaves the files that were only moved to the last level, or written there while a snapshot was open.
        if !compact(first, last, BottommostLevelCompaction::Skip) {
            return Ok(false);
        }
        let left = self.ranges_with_versions(family, first, last)?;
        Ok(left
            .iter()
            .all(|(first, last)| compact(first, last, BottommostLevelCompaction::Force)))
    }

    /// The parts of a range in which any file is not known to have only sequence numbers of zero.
    fn ranges_with_versions(&self, family: Family, first: &[u8], last: &[u8]) -> Result<Vec<KeyRange>, Fault> {
        // The Rust bindings give a file's sequence numbers only in this text.
        let listing = self
            .rocks()
            .property_value_cf(self.family(family)?, properties::SSTABLES);
        let listing = listing.map_err(rocks_fault)?.unwrap_or_default();
        let zeroed: BTreeSet<String> = listing.lines().filter_map(name_if_zeroed).collect();
        let mut ranges = Vec::new();
        for file in self.rocks().live_files().map_err(rocks_fault)? {
            let from = file.start_key.as_deref().map_or(first, |key| key.max(first));
            let to = file.end_key.as_deref().map_or(last, |key| key.min(last));
            if file.column_family_name == family.name() && from <= to && !zeroed.contains(&file.name) {
                ranges.push((from.to_vec(), to.to_vec()));
            }
        }
        ranges.sort();
        ranges.dedup_by(|(from, to), (_, end)| {
            let overlaps = from <= end;
            if overlaps && to > end {
                std::mem::swap(to, end);
            }
            overlaps
        });
        Ok(ranges)
    }
}

/// A file's line begins with `NUMBER:SIZE[LOWEST .. HIGHEST]`.
fn name_if_zeroed(line: &str) -> Option<String> {
    let (number, rest) = line.trim_start().split_once(':')?;
    let (number, (_, sequences)) = (number.parse::<u64>().ok()?, rest.split_once('[')?);
    sequences.starts_with("0 .. 0]").then(|| format!("/{number:06}.sst"))
}

#[cfg(test)]
mod tests;
