//! Reads a shard's table files as the next start would, with their footers and the manifest.
//!
//! The open database has all of that in its caches, so a read-only instance on a checkpoint does the reading.

use rocksdb::{ColumnFamilyDescriptor, DB, DBRecoveryMode, Options, ReadOptions};
use waggle_domain::cluster::meta::ShardId;

use crate::checkpoint::{Checkpoint, check_room};
use crate::fault::Fault;
use crate::key_kind::Family;
use crate::keys;
use crate::open::Database;
use crate::options::{Start, StoreOptions};
use crate::tuning::{block_cache, family_options};

const OPEN_FILES_MAX: i32 = 64;
const CACHE_BYTES: usize = 4 << 20;
const READAHEAD_BYTES: usize = 1 << 20;
/// A scan reads no filter, so one row of so many is also looked up. A partition of a filter covers thousands.
const ROWS_PER_LOOKUP: usize = 128;

fn lacks_direct_io(fault: &Fault) -> bool {
    matches!(fault, Fault::ReadFailed { detail, .. } if ["Invalid argument", "not supported"].iter().any(|text| detail.contains(text)))
}

impl Database {
    /// `go_on` is called between rows. It may sleep, and ends the pass by returning false, which this then returns too.
    pub fn check_files(&self, shard: ShardId, go_on: &mut dyn FnMut() -> bool) -> Result<bool, Fault> {
        if !go_on() {
            return Ok(false);
        }
        // Direct I/O passes the page cache too, but not every file system has it. A finding must repeat.
        self.read_files(shard, true, go_on)
            .or_else(|fault| self.read_files(shard, !lacks_direct_io(&fault), go_on))
    }

    /// A checkpoint has a file `CURRENT` of its own, so it says nothing about the one that the next start reads.
    fn check_current(&self) -> Result<(), Fault> {
        let operation = "read the file CURRENT";
        let folder = self.database_path();
        let bytes = std::fs::read(folder.join("CURRENT")).map_err(|error| Fault::ReadFailed {
            operation,
            detail: error.to_string(),
        })?;
        match String::from_utf8_lossy(&bytes).strip_suffix('\n') {
            Some(manifest) if folder.join(manifest).is_file() => Ok(()),
            _ => Err(Fault::Damaged {
                operation,
                detail: "it names no manifest".to_owned(),
            }),
        }
    }

    fn read_files(&self, shard: ShardId, is_direct: bool, go_on: &mut dyn FnMut() -> bool) -> Result<bool, Fault> {
        let checkpoint = Checkpoint::create(self)?;
        self.without_file_deletions(|| self.check_current())?;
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
        let reader = DB::open_cf_descriptors_read_only(&options, checkpoint.path(), families, false).map_err(failed)?;
        let (first, end) = keys::shard_range(shard);
        for family in Family::ALL {
            let Some(family) = reader.cf_handle(family.name()) else {
                continue;
            };
            let mut options = ReadOptions::default();
            options.set_iterate_upper_bound(end.as_slice());
            options.set_readahead_size(READAHEAD_BYTES);
            let (mut rows, mut count) = (reader.raw_iterator_cf_opt(family, options), 0_usize);
            rows.seek(&first);
            while let Some(key) = rows.key() {
                if count.is_multiple_of(ROWS_PER_LOOKUP) {
                    reader.get_pinned_cf(family, key).map_err(failed)?;
                    check_room(self)?;
                    if count > 0 && !go_on() {
                        return Ok(false);
                    }
                }
                count += 1;
                rows.next();
            }
            rows.status().map_err(failed)?;
        }
        Ok(true)
    }
}

#[cfg(test)]
mod tests {
    use rocksdb::WriteBatch;
    use waggle_domain::cluster::meta::{ClusterId, NodeId};

    use super::*;
    use crate::options::Identity;

    #[test]
    fn a_checkpoint_is_read_beside_writes_and_outlasts_no_erasure_or_restart() {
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

        let checkpoint = Checkpoint::create(&database).expect("a checkpoint");
        let mut scrub = database.begin_scrub(&"acme".parse().expect("a tenant"), Default::default());
        assert_eq!(
            database.scrub(&mut scrub, &|| false),
            Ok(Some("a verification is still reading the old files"))
        );
        drop(checkpoint);
        let later = std::mem::ManuallyDrop::new(Checkpoint::create(&database).expect("a checkpoint"));
        assert_eq!(database.scrub(&mut scrub, &|| false), Ok(None));
        drop(database);
        Database::open(&directory.path().join("data"), &StoreOptions::development(Start::Any)).expect("a database");
        assert!(!later.path().exists());
    }

    #[test]
    fn a_shortage_is_no_damage_whatever_rocksdb_calls_it() {
        let is_shortage = |detail: &str| {
            Fault::Damaged {
                operation: "read",
                detail: detail.to_owned(),
            }
            .is_shortage()
        };
        assert!(is_shortage(
            "Corruption: While open a file: 12.sst: Too many open files"
        ));
        assert!(!is_shortage("12.sst: Input/output error"));
    }
}
