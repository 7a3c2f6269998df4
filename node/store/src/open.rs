//! The database of a node: one RocksDB with few families and one write-ahead log, shared by all shards of the node.
//!
//! Two kinds of writes, both in the same log and therefore in one order: synced ones (Raft entries and votes) and
//! unsynced ones (applied rows, which the Raft log repeats after a crash). Whoever opens it: the node at start, tools.

use std::path::{Path, PathBuf};
use std::sync::{Arc, OnceLock};

use rocksdb::{ColumnFamily, ColumnFamilyDescriptor, DB, WriteBatch, WriteOptions};
use waggle_config::runtime::latency::Latency;
use waggle_domain::cluster::meta::{NodeId, ShardId};

use crate::damage::{Damage, FOUND_BY_COMPACTION};
use crate::fault::Fault;
use crate::free_space::FreeSpace;
use crate::identity::{self, Directory, Found, OpenError};
use crate::key_kind::{Family, MetaKind};
use crate::options::{Identity, StoreOptions};
use crate::row_sums::RowSums;
use crate::snapshot::{self, SnapshotLocks};
use crate::tuning::{block_cache, database_options, family_options};
use crate::{ballast, keys, log_check};

/// Key of the identity in the default family, which holds nothing else.
const IDENTITY_KEY: &[u8] = b"identity";

/// An open database. Dropping the last handle closes it.
pub struct Database {
    // Dropped before the directory, whose lock must outlive it.
    rocks: DB,
    directory: Directory,
    identity: Identity,
    reserve_bytes: u64,
    free: FreeSpace,
    pub(crate) snapshots: SnapshotLocks,
    halted: OnceLock<Fault>,
    unreadable: OnceLock<Fault>,
    damage: Damage,
    are_compactions_off: parking_lot::Mutex<bool>,
    pub(crate) row_sums: RowSums,
    pub(crate) policies: crate::tables::PolicyCache,
    pub(crate) log_syncs: parking_lot::Mutex<Latency>,
    pub(crate) tracked: crate::derived::TrackedLock,
    #[cfg(feature = "planted-bugs")]
    syncs: crate::planted::Syncs,
}

impl std::fmt::Debug for Database {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Database")
            .field("path", &self.path())
            .field("identity", &self.identity)
            .finish_non_exhaustive()
    }
}

impl Database {
    /// Opens the data directory `path`, or creates it on a first start. Blocks while the log is replayed.
    pub fn open(path: &Path, options: &StoreOptions) -> Result<Arc<Self>, OpenError> {
        let (directory, found) = Directory::claim(path, options.start)?;
        let (identity, fresh) = match found {
            Found::Nothing(identity) => (identity, true),
            Found::Data(identity) => (identity, false),
        };
        let failed = |error: rocksdb::Error| OpenError::Database {
            path: path.to_owned(),
            detail: error.into_string(),
        };
        let cache = block_cache(options.block_cache_bytes);
        let damage = Damage::load(directory.path());
        let is_corrupt = damage.has_corruption();
        let families = Family::ALL.map(|family| {
            let mut options = family_options(family, options, &cache);
            options.set_disable_auto_compactions(is_corrupt);
            ColumnFamilyDescriptor::new(family.name(), options)
        });
        let rocks_options = database_options(options, fresh).map_err(failed)?;
        if !fresh {
            crate::checkpoint::remove_all(directory.path()).map_err(|source| OpenError::FileSystem {
                path: path.to_owned(),
                operation: "delete the checkpoints of an earlier process",
                source,
            })?;
            make_room(&directory, options);
            check_log(&directory, options)?;
        }
        let rocks = DB::open_cf_descriptors(&rocks_options, directory.database(), families).map_err(failed)?;
        let database = Self {
            rocks,
            #[cfg(feature = "planted-bugs")]
            syncs: crate::planted::Syncs::open(directory.path()).expect("open the mark of syncs"),
            damage,
            are_compactions_off: is_corrupt.into(),
            row_sums: RowSums::default(),
            policies: crate::tables::PolicyCache::default(),
            log_syncs: Default::default(),
            tracked: Default::default(),
            directory,
            identity,
            reserve_bytes: options.reserve_bytes,
            free: FreeSpace::default(),
            snapshots: SnapshotLocks::default(),
            halted: OnceLock::new(),
            unreadable: OnceLock::new(),
        };
        if fresh {
            database
                .rocks
                .put_opt(IDENTITY_KEY, identity_bytes(identity), &synced())
                .map_err(failed)?;
            database.directory.finish_creation(identity)?;
        } else {
            database.check_identity_row(failed)?;
            database
                .load_tracked()
                .and_then(|()| snapshot::finish_all(&database))
                .map_err(|fault| OpenError::Database {
                    path: path.to_owned(),
                    detail: fault.to_string(),
                })?;
        }
        take_ballast(&database.directory, options);
        Ok(Arc::new(database))
    }

    /// The identity of a data directory without opening it; None where nothing was created yet.
    pub fn read_identity(path: &Path) -> Result<Option<Identity>, OpenError> {
        identity::read_identity(path)
    }

    fn check_identity_row(&self, failed: impl Fn(rocksdb::Error) -> OpenError) -> Result<(), OpenError> {
        let path = || self.directory.path().to_owned();
        let row = self.rocks.get(IDENTITY_KEY).map_err(failed)?;
        let Some(row) = row else {
            return Err(OpenError::MissingData {
                path: path(),
                missing: "its database has no identity",
            });
        };
        match identity_of_bytes(&row) {
            Some(found) if found == self.identity => Ok(()),
            Some(found) => Err(OpenError::WrongIdentity {
                path: path(),
                expected: self.identity,
                found,
            }),
            None => Err(OpenError::DamagedIdentity {
                path: path(),
                detail: "the row in the database".to_owned(),
            }),
        }
    }

    /// Whose data it is.
    pub const fn identity(&self) -> Identity {
        self.identity
    }

    /// The data directory. Names beside `lock`, `creating`, `identity`, `damage`, `damaged`, `checkpoints` and `db` are free for others.
    pub fn path(&self) -> &Path {
        self.directory.path()
    }

    /// Where RocksDB keeps its files.
    pub fn database_path(&self) -> PathBuf {
        self.directory.database()
    }

    /// The fault of the first failed write; after it nothing is written any more.
    pub fn fault(&self) -> Option<&Fault> {
        self.halted.get()
    }

    /// The first fault of a read that found damaged bytes, or none. What lies elsewhere can still be read, but this copy is
    /// not whole.
    pub fn unreadable(&self) -> Option<&Fault> {
        self.unreadable.get()
    }

    /// The replicas that a read, a write or a verification has found damaged, in this process or an earlier one.
    pub const fn damage(&self) -> &Damage {
        &self.damage
    }

    /// Turns automatic compactions off while corruption is recorded, and on again afterwards. Blocks.
    pub fn adapt_compactions(&self) {
        let (mut are_off, is_corrupt) = (self.are_compactions_off.lock(), self.damage.has_corruption());
        if *are_off != is_corrupt {
            let setting = [("disable_auto_compactions", if is_corrupt { "true" } else { "false" })];
            let is_set = |family| {
                self.family(family)
                    .is_ok_and(|handle| self.rocks.set_options_cf(handle, &setting).is_ok())
            };
            *are_off ^= Family::ALL.into_iter().all(is_set);
        }
    }

    /// Records a checksum mismatch. Other read errors may pass, such as a lack of file descriptors, so a verification decides.
    pub(crate) fn note_corruption(&self, shard: ShardId, fault: &Fault) {
        if matches!(fault, Fault::Damaged { .. }) && !fault.is_shortage() {
            self.damage.record(shard, &fault.to_string());
            self.adapt_compactions();
        }
    }

    pub(crate) fn note_read_fault(&self, shard: ShardId, fault: &Fault) {
        self.note_corruption(shard, fault);
        // A malformed row is whole on the disk, so it is the same in all copies.
        let is_damage = matches!(fault, Fault::ReadFailed { .. } | Fault::Damaged { .. });
        if is_damage && !fault.is_shortage() {
            let _ = self.unreadable.set(fault.clone());
        }
    }

    /// Bytes that may still be written to the file system.
    pub fn free_bytes(&self) -> Result<u64, Fault> {
        self.directory.free_bytes().map_err(|error| Fault::FileSystem {
            operation: "check free disk space",
            detail: error.to_string(),
        })
    }

    /// The fastest of the latest syncs of the log, in milliseconds.
    pub fn fastest_sync_ms(&self) -> Option<u64> {
        self.log_syncs.lock().fastest_ms()
    }

    /// Writes the write buffers to table files, so that nothing depends on the write-ahead log. Blocks.
    pub fn flush(&self) -> Result<(), Fault> {
        // The old files would stay to be recycled, and a start would refuse one that is corrupt.
        self.without_file_deletions(|| self.truncate_old_wal_files()).map(drop)
    }

    pub(crate) fn flush_families(&self) -> Result<(), Fault> {
        let failed = |error| Fault::write("flush the write buffers", error);
        // RocksDB's own family has the identity.
        self.rocks.flush().map_err(failed)?;
        for family in Family::ALL {
            self.rocks.flush_cf(self.family(family)?).map_err(failed)?;
        }
        Ok(())
    }

    /// Bytes that must stay free.
    pub const fn reserve_bytes(&self) -> u64 {
        self.reserve_bytes
    }

    /// Whether only deletions may still be accepted, as of a moment ago.
    pub fn is_below_reserve(&self) -> Result<bool, Fault> {
        Ok(self.free_bytes_lately()? < self.reserve_bytes)
    }

    /// Whether there is room for entries of other leaders, as of a moment ago. The reserve is for what is on its way, for
    /// deletions and for compactions; its last eighth is not. A replica that falls behind catches up when there is room; one
    /// that fills the disk ends and may not start again.
    pub fn has_room_for_entries(&self) -> Result<bool, Fault> {
        Ok(self.free_bytes_lately()? >= self.reserve_bytes / 8)
    }

    fn free_bytes_lately(&self) -> Result<u64, Fault> {
        self.free.lately(|| self.free_bytes())
    }

    /// The bytes that the last committed transaction of a shard left as its applied state.
    pub fn applied_state(&self, shard: ShardId) -> Result<Option<Vec<u8>>, Fault> {
        self.meta(shard, MetaKind::Applied)
    }

    /// A row of `raft_meta`.
    pub(crate) fn meta(&self, shard: ShardId, kind: MetaKind) -> Result<Option<Vec<u8>>, Fault> {
        self.rocks
            .get_cf(self.family(Family::RaftMeta)?, keys::meta_key(shard, kind))
            .map_err(|error| Fault::read("read the state of a replica", error))
    }

    /// RocksDB itself, for iterators, snapshots and ingestion inside this crate. Writes go through
    /// [`Self::write_synced`] and [`Self::write_unsynced`] only.
    pub(crate) const fn rocks(&self) -> &DB {
        &self.rocks
    }

    /// The handle of a family.
    pub(crate) fn family(&self, family: Family) -> Result<&ColumnFamily, Fault> {
        self.rocks.cf_handle(family.name()).ok_or_else(|| Fault::Damaged {
            operation: "find a column family",
            detail: format!("there is no family {}", family.name()),
        })
    }

    /// Writes a batch and waits until it is on the disk. A failure is final: this and every later write return it.
    pub(crate) fn write_synced(&self, batch: WriteBatch, operation: &'static str) -> Result<(), Fault> {
        #[cfg(feature = "planted-bugs")]
        if self.syncs.is_left_out() {
            return self.write_unsynced(batch, operation);
        }
        // In two steps: RocksDB lets others write while it syncs by itself, and not while it syncs as a part of a write. What is
        // committed is applied meanwhile, instead of waiting for the sync of what comes after it.
        self.write_unsynced(batch, operation)?;
        self.sync(operation)
    }

    /// Writes a batch to the log without waiting for the disk. A failure is final, as above.
    pub(crate) fn write_unsynced(&self, batch: WriteBatch, operation: &'static str) -> Result<(), Fault> {
        self.write(batch, &WriteOptions::default(), operation)
    }

    /// Brings every write so far to the disk. A failure is final, as above.
    pub fn sync(&self, operation: &'static str) -> Result<(), Fault> {
        self.unless_halted()?;
        self.rocks
            .flush_wal(true)
            .map_err(|error| self.halt(Fault::write(operation, error)))?;
        #[cfg(feature = "planted-bugs")]
        self.syncs.done(self.rocks.latest_sequence_number());
        Ok(())
    }

    fn write(&self, batch: WriteBatch, options: &WriteOptions, operation: &'static str) -> Result<(), Fault> {
        self.unless_halted()?;
        self.rocks.write_opt(batch, options).map_err(|error| {
            // A compaction has met a corrupt file, of whichever shard. The process will end, and its restarts are no silence.
            if error.kind() == rocksdb::ErrorKind::Corruption && !self.damage.has_corruption() {
                self.damage
                    .record(ShardId::META, &format!("{FOUND_BY_COMPACTION} ({error})"));
            }
            self.halt(Fault::write(operation, error))
        })
    }

    fn unless_halted(&self) -> Result<(), Fault> {
        self.halted.get().map_or(Ok(()), |fault| Err(fault.clone()))
    }

    fn halt(&self, fault: Fault) -> Fault {
        self.halted.get_or_init(|| fault).clone()
    }
}

/// On a full disk the ballast goes, so that the log can be replayed.
fn make_room(directory: &Directory, options: &StoreOptions) {
    let bytes = ballast::size(directory.path(), options.ballast_bytes);
    let released = directory
        .free_bytes()
        .and_then(|free| ballast::release(directory.path(), free, bytes));
    match released {
        Ok(true) => tracing::warn!(
            path = %directory.path().display(),
            bytes,
            "the disk is full: deleted the ballast file to open the database; free space, or add a disk"
        ),
        Ok(false) => {}
        // Opening tells whether the room was needed.
        Err(error) => tracing::warn!(%error, "could not delete the ballast file"),
    }
}

fn take_ballast(directory: &Directory, options: &StoreOptions) {
    let bytes = ballast::size(directory.path(), options.ballast_bytes);
    let taken = directory
        .free_bytes()
        .and_then(|free| ballast::take(directory.path(), free, bytes, options.reserve_bytes));
    if let Err(error) = taken {
        tracing::warn!(%error, "no ballast: a process killed on a full disk will need free space before it starts");
    }
}

fn check_log(directory: &Directory, options: &StoreOptions) -> Result<(), OpenError> {
    let damage = log_check::find_corruption(&directory.database(), Family::RaftLog.number()).map_err(|source| {
        OpenError::FileSystem {
            path: directory.path().to_owned(),
            operation: "read the log",
            source,
        }
    })?;
    match damage {
        None => Ok(()),
        Some(damage) if options.accept_damaged_log => {
            tracing::error!(
                file = %damage.file.display(),
                offset = damage.offset,
                "data loss: discarding the writes after the corrupt log record, as requested"
            );
            Ok(())
        }
        Some(damage) => Err(OpenError::DamagedLog {
            path: directory.path().to_owned(),
            file: damage.file,
            offset: damage.offset,
        }),
    }
}

fn synced() -> WriteOptions {
    let mut options = WriteOptions::default();
    options.set_sync(true);
    options
}

fn identity_bytes(identity: Identity) -> Vec<u8> {
    let mut bytes = identity.cluster.0.to_vec();
    bytes.extend_from_slice(&identity.node.0.to_be_bytes());
    bytes
}

fn identity_of_bytes(bytes: &[u8]) -> Option<Identity> {
    let (cluster, node) = bytes.split_first_chunk::<16>()?;
    let node = u64::from_be_bytes(node.try_into().ok()?);
    Some(Identity {
        cluster: waggle_domain::cluster::meta::ClusterId(*cluster),
        node: NodeId(node),
    })
}
