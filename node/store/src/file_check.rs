//! Reads a shard's table files as the next start would, with their footers and the manifest.
//!
//! The open database has all of that in its caches, so a second, read-only instance does the reading. It lives for a short time,
//! because no file may be deleted meanwhile, and it holds its own copy of the write buffers.

use std::time::{Duration, Instant};

use rocksdb::{ColumnFamilyDescriptor, DB, DBRecoveryMode, Options, ReadOptions};
use waggle_domain::cluster::meta::ShardId;

use crate::fault::Fault;
use crate::key_kind::Family;
use crate::keys;
use crate::open::Database;
use crate::options::{Start, StoreOptions};
use crate::tuning::{block_cache, family_options};

const INSTANCE_TIME_MAX: Duration = Duration::from_secs(30);
const OPEN_FILES_MAX: i32 = 64;
const CACHE_BYTES: usize = 4 << 20;
const READAHEAD_BYTES: usize = 1 << 20;
/// A scan reads no filter, so one row of so many is also looked up. A partition of a filter covers thousands.
const ROWS_PER_LOOKUP: usize = 128;

/// A position in [`Family::ALL`], and a key.
type Position = (usize, Vec<u8>);

fn lacks_direct_io(fault: &Fault) -> bool {
    matches!(fault, Fault::ReadFailed { detail, .. } if ["Invalid argument", "not supported"].iter().any(|text| detail.contains(text)))
}

impl Database {
    /// `go_on` is called between rows. It may sleep, and ends the pass by returning false, which this then returns too.
    pub fn check_files(&self, shard: ShardId, go_on: &mut dyn FnMut() -> bool) -> Result<bool, Fault> {
        let mut next = Some((0, keys::shard_range(shard).0));
        while let Some(from) = next {
            if !go_on() {
                return Ok(false);
            }
            next = self.without_file_deletions(|| {
                // Direct I/O passes the page cache too, but not every file system has it. A finding must repeat.
                self.read_files(shard, &from, true, go_on)
                    .or_else(|fault| self.read_files(shard, &from, !lacks_direct_io(&fault), go_on))
            })?;
        }
        Ok(true)
    }

    /// Returns where to continue.
    fn read_files(
        &self,
        shard: ShardId,
        from: &Position,
        is_direct: bool,
        go_on: &mut dyn FnMut() -> bool,
    ) -> Result<Option<Position>, Fault> {
        let failed = |error| Fault::read("read the files of a shard", error);
        let (mut options, cache) = (Options::default(), block_cache(CACHE_BYTES));
        options.set_max_open_files(OPEN_FILES_MAX);
        options.set_use_direct_reads(is_direct);
        // Without tracking, RocksDB crashes in a read-only open as soon as the manifest names a write-ahead log.
        options.set_track_and_verify_wals_in_manifest(true);
        options.set_wal_recovery_mode(DBRecoveryMode::PointInTime);
        let sizes = StoreOptions::development(Start::Any);
        let families = Family::ALL
            .map(|family| ColumnFamilyDescriptor::new(family.name(), family_options(family, &sizes, &cache)));
        let reader =
            DB::open_cf_descriptors_read_only(&options, self.database_path(), families, false).map_err(failed)?;
        let (began, (first, end)) = (Instant::now(), keys::shard_range(shard));
        for (number, family) in Family::ALL.iter().enumerate().skip(from.0) {
            let Some(family) = reader.cf_handle(family.name()) else {
                continue;
            };
            let mut options = ReadOptions::default();
            options.set_iterate_upper_bound(end.as_slice());
            options.set_readahead_size(READAHEAD_BYTES);
            let (mut rows, mut count) = (reader.raw_iterator_cf_opt(family, options), 0_usize);
            rows.seek(if number == from.0 { &from.1 } else { &first });
            while let Some(key) = rows.key() {
                if count.is_multiple_of(ROWS_PER_LOOKUP) {
                    reader.get_pinned_cf(family, key).map_err(failed)?;
                    if count > 0 && (began.elapsed() > INSTANCE_TIME_MAX || !go_on()) {
                        return Ok(Some((number, key.to_vec())));
                    }
                }
                count += 1;
                rows.next();
            }
            rows.status().map_err(failed)?;
        }
        Ok(None)
    }
}

#[cfg(test)]
mod tests {
    use rocksdb::WriteBatch;
    use waggle_domain::cluster::meta::{ClusterId, NodeId};

    use super::*;
    use crate::options::Identity;

    #[test]
    fn files_are_read_while_closed_write_ahead_logs_are_still_needed() {
        let directory = tempfile::tempdir().expect("a folder");
        let identity = Identity {
            cluster: ClusterId([1; 16]),
            node: NodeId(1),
        };
        let options = StoreOptions::development(Start::Fresh(identity));
        let database = Database::open(&directory.path().join("data"), &options).expect("a database");
        let [flushed, kept] =
            [Family::Vector, Family::Transcript].map(|family| database.family(family).expect("a family"));
        for number in 0..6 {
            let (mut batch, key) = (
                WriteBatch::default(),
                [keys::shard_range(ShardId(0)).0, vec![number]].concat(),
            );
            batch.put_cf(flushed, &key, b"row");
            batch.put_cf(kept, &key, b"row");
            database.write_synced(batch, "write").expect("a write");
            assert_eq!(database.check_files(ShardId(0), &mut || true), Ok(true));
            database.rocks().flush_cf(flushed).expect("a flush");
        }
    }
}
