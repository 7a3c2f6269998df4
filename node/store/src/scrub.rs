//! Removing deleted rows and purged log entries from the files of the database.
//!
//! RocksDB keeps deleted values in table files until a compaction, and in recycled write-ahead log files until they are
//! overwritten. See docs/develop/design/storage.md#scrubbing.

mod compaction;
#[cfg(test)]
mod tests;

use std::collections::BTreeSet;
use std::fs::{self, File};
use std::io;
use std::path::PathBuf;

use rocksdb::{BottommostLevelCompaction, CompactOptions, WriteBatch, properties};
use waggle_domain::base::id::TenantId;
use waggle_domain::cluster::meta::ShardId;
use waggle_domain::cluster::unit::Unit;
use waggle_shard::decode_log_id;

use crate::checkpoint;
use crate::derived::{self, Obsolete};
use crate::fault::Fault;
use crate::key_kind::{Family, MetaKind};
use crate::open::Database;
use crate::{keys, log_check, snapshot};

const OPERATION: &str = "scrub erased data";
/// Deleted to force a write. It never exists.
const BARRIER_KEY: &[u8] = b"scrub";
/// The default of [`Scrub::small_bytes_max`].
const SMALL_BYTES_MAX: u64 = 256 << 20;

/// The progress of scrubbing one tenant's deleted data from this node.
#[derive(Debug)]
pub struct Scrub {
    tenant: TenantId,
    /// The shards that may have stored the tenant, each with a log index that follows the deletions.
    shards: Vec<(ShardId, u64)>,
    /// Of the shards in which the tenant is tracked.
    obsolete: Vec<Obsolete>,
    /// A tenant of up to this size is compacted whole, which costs less than several ranges in the same few files.
    small_bytes_max: u64,
    /// A RocksDB sequence number that follows the deletions.
    sequence: u64,
    /// The table files that were not live after the compaction. `None` before it.
    replaced: Option<BTreeSet<PathBuf>>,
    /// Those that existed at the end of the compaction.
    checkpoints: Vec<PathBuf>,
}

impl Database {
    /// Whether the purge of a shard's log up to `index` has been written.
    pub fn is_log_purged(&self, shard: ShardId, index: u64) -> Result<bool, Fault> {
        let stored = self.meta(shard, MetaKind::Purged)?;
        Ok(stored.is_some_and(|bytes| decode_log_id(&bytes).is_ok_and(|purged| purged.index >= index)))
    }

    /// Starts a scrub. The rows must be deleted, and each shard's log purged up to its index.
    pub fn begin_scrub(&self, tenant: &TenantId, shards: Vec<(ShardId, u64)>) -> Scrub {
        // Without the marks, all is compacted.
        let obsolete = shards
            .iter()
            .filter_map(|(shard, _)| self.obsolete(*shard, tenant).ok()?)
            .collect();
        Scrub {
            tenant: tenant.clone(),
            shards,
            obsolete,
            small_bytes_max: SMALL_BYTES_MAX,
            sequence: self.rocks().latest_sequence_number(),
            replaced: None,
            checkpoints: Vec::new(),
        }
    }

    /// Advances a scrub. Returns what it waits for, or `None` once it is complete. Blocks during the compaction.
    pub fn scrub(&self, scrub: &mut Scrub, is_cancelled: &dyn Fn() -> bool) -> Result<Option<&'static str>, Fault> {
        if scrub.replaced.is_none() {
            if self.damage().has_corruption() {
                return Ok(Some(
                    "a corrupt file would stop its compaction; it must be repaired, decommissioned or restored",
                ));
            }
            if self.has_older_reader(scrub)? {
                return Ok(Some("an export, backup or snapshot is still reading the old rows"));
            }
            if !self.has_room_for_entries()? {
                return Ok(Some("the disk has no free space for a compaction"));
            }
            if !self.without_file_deletions(|| self.truncate_old_wal_files())? {
                return Ok(Some("an old write-ahead log file is still in use"));
            }
            if !self.compact(scrub, is_cancelled)? {
                return Ok(Some("the compaction did not finish"));
            }
            scrub.checkpoints = checkpoint::existing(self.path()).map_err(file_fault)?;
            scrub.replaced = Some(self.table_files_not_live()?);
        }
        let checkpoints = checkpoint::existing(self.path()).map_err(file_fault)?;
        if checkpoints
            .iter()
            .any(|checkpoint| scrub.checkpoints.contains(checkpoint))
        {
            return Ok(Some("a verification is still reading the old files"));
        }
        // Enabling deletions makes RocksDB look for obsolete files.
        self.without_file_deletions(|| Ok(()))?;
        let remaining = self.table_files_not_live()?;
        if scrub.replaced.iter().flatten().any(|file| remaining.contains(file)) {
            return Ok(Some("an old table file is still in use"));
        }
        for (shard, index) in &scrub.shards {
            if !snapshot::remove_before(self, *shard, *index)? {
                return Ok(Some("an old snapshot is still in use"));
            }
        }
        Self::remove_set_aside(self.path()).map_err(file_fault)?;
        Ok(None)
    }

    fn is_small(&self, shard: ShardId, scrub: &Scrub) -> Result<bool, Fault> {
        Ok(self.size_of(shard, Some(&Unit::Tenant(scrub.tenant.clone())))? <= scrub.small_bytes_max)
    }

    fn has_older_reader(&self, scrub: &Scrub) -> Result<bool, Fault> {
        // 0 if there is no RocksDB snapshot.
        Ok((1..scrub.sequence).contains(&self.property("rocksdb.oldest-snapshot-sequence")?))
    }

    /// Removes all deleted rows from the files of a database that nothing else uses. Returns false if a write-ahead log
    /// file had to stay.
    pub fn scrub_offline(&self) -> Result<bool, Fault> {
        let is_complete = self.without_file_deletions(|| self.truncate_old_wal_files())?;
        let mut options = CompactOptions::default();
        options.set_bottommost_level_compaction(BottommostLevelCompaction::Force);
        for family in Family::ROWS {
            self.rocks()
                .compact_range_cf_opt(self.family(family)?, None::<&[u8]>, None::<&[u8]>, &options);
        }
        // Fails if the compaction did.
        let mut probe = WriteBatch::default();
        probe.delete(BARRIER_KEY);
        self.write_unsynced(probe, OPERATION)?;
        Ok(is_complete)
    }

    pub(crate) fn without_file_deletions<T>(&self, work: impl FnOnce() -> Result<T, Fault>) -> Result<T, Fault> {
        self.rocks().disable_file_deletions().map_err(rocks_fault)?;
        let result = work();
        self.rocks().enable_file_deletions().map_err(rocks_fault)?;
        result
    }

    /// Switches to a new write-ahead log file and empties all older ones. Returns false if one of them is still needed.
    ///
    /// File deletions must be disabled: RocksDB then recycles no file, so the new one has no old bytes. The older ones are
    /// truncated and not removed, because RocksDB fails if a file on its recycle list is missing.
    pub(crate) fn truncate_old_wal_files(&self) -> Result<bool, Fault> {
        // A write waits for a switch that is in progress, and makes the next flush switch files.
        let mut barrier = WriteBatch::default();
        barrier.delete(BARRIER_KEY);
        self.write_unsynced(barrier, OPERATION)?;
        let old = log_check::wal_files(&self.database_path()).map_err(file_fault)?;
        self.flush_families()?;
        let first_needed = self.property(properties::MIN_LOG_NUMBER_TO_KEEP.as_str())?;
        for (_, path) in old {
            let number = path.file_stem().and_then(|stem| stem.to_str()?.parse::<u64>().ok());
            if number.is_none_or(|number| number >= first_needed) {
                return Ok(false);
            }
            match File::options().write(true).truncate(true).open(&path) {
                Ok(file) => file.sync_all().map_err(file_fault)?,
                Err(error) if error.kind() == io::ErrorKind::NotFound => {}
                Err(error) => return Err(file_fault(error)),
            }
        }
        Ok(true)
    }

    /// Rewrites the table files that may have the tenant's old rows or the shards' old entries. Returns whether that finished.
    fn compact(&self, scrub: &Scrub, is_cancelled: &dyn Fn() -> bool) -> Result<bool, Fault> {
        // The C API discards the status of a manual compaction, but a failure counts as a background error.
        let errors = || self.property(properties::BACKGROUND_ERRORS.as_str());
        let errors_before = errors()?;
        for (shard, _) in &scrub.shards {
            let whole = keys::unit_range(*shard, &Unit::Tenant(scrub.tenant.clone()));
            let rows = match scrub.obsolete.iter().find(|marks| marks.shard == *shard) {
                Some(marks) if !self.is_small(*shard, scrub)? => marks.ranges(),
                _ => Family::ROWS.map(|family| (family, whole.clone())).into(),
            };
            let others = [
                (Family::RaftMeta, derived::named_range(*shard, &scrub.tenant)),
                (Family::RaftLog, keys::shard_range(*shard)),
            ];
            for (family, (first, end)) in rows.into_iter().chain(others) {
                if !self.drop_old_versions(family, (&first, &end), is_cancelled)? {
                    return Ok(false);
                }
            }
        }
        // Fails if RocksDB has stopped on an error, in which case it skips compactions.
        let mut probe = WriteBatch::default();
        probe.delete(BARRIER_KEY);
        self.write_unsynced(probe, OPERATION)?;
        let is_done = errors()? == errors_before;
        scrub
            .obsolete
            .iter()
            .filter(|_| is_done)
            .try_for_each(|marks| self.forget_obsolete(marks))?;
        Ok(is_done)
    }

    /// Table files that are obsolete or still being written.
    fn table_files_not_live(&self) -> Result<BTreeSet<PathBuf>, Fault> {
        let directory = self.database_path();
        let mut files = BTreeSet::new();
        for entry in fs::read_dir(&directory).map_err(file_fault)? {
            let path = entry.map_err(file_fault)?.path();
            if path.extension().is_some_and(|extension| extension == "sst") {
                files.insert(path);
            }
        }
        for live in self.rocks().live_files().map_err(rocks_fault)? {
            files.remove(&directory.join(live.name.trim_start_matches('/')));
        }
        Ok(files)
    }

    fn property(&self, name: &str) -> Result<u64, Fault> {
        let value = self.rocks().property_int_value(name).map_err(rocks_fault)?;
        value.ok_or_else(|| Fault::ReadFailed {
            operation: OPERATION,
            detail: format!("RocksDB has no property {name}"),
        })
    }
}

fn rocks_fault(error: rocksdb::Error) -> Fault {
    Fault::write(OPERATION, error)
}

fn file_fault(error: io::Error) -> Fault {
    Fault::FileSystem {
        operation: OPERATION,
        detail: error.to_string(),
    }
}
