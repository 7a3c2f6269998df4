//! The rows of one shard, as the domain sees them: [`ShardView`] to read at one moment, [`ShardTransaction`] to apply a
//! run of entries. Called on threads that may block, never on those of the runtime; [`Database::read_resident`] alone may
//! be called there.
//!
//! The domain's port has no room for a failing disk: a fault is kept, the row counts as absent, and whoever owns the
//! view or transaction asks for the fault before he uses the answer.

use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, OnceLock};

use rocksdb::{DBPinnableSlice, ReadOptions, ReadTier, Snapshot};
use waggle_domain::cluster::meta::ShardId;
use waggle_domain::governance::projects::PolicyView;
use waggle_domain::state::tables::{Key, ReadTables, Row};
use waggle_proto::log::decode_row;

use crate::fault::Fault;
use crate::key_kind::KeyKind;
use crate::keys::{self, decode_key, encode_key};
use crate::open::Database;
use crate::snapshot;

mod policies;
mod prefetch;
mod transaction;

pub(crate) use policies::PolicyCache;
pub use transaction::ShardTransaction;
use transaction::Written;

impl Database {
    /// The rows of a shard as they are now; later writes do not show. Holds back the removal of old versions, so it
    /// should not live longer than a request.
    pub fn view(&self, shard: ShardId) -> ShardView<'_> {
        self.view_of(shard, false)
    }

    fn view_of(&self, shard: ShardId, resident_only: bool) -> ShardView<'_> {
        let sequence = self.snapshots.read_begin();
        let snapshot = self.rocks().snapshot();
        let fault = OnceLock::new();
        if !self.snapshots.read_validate(sequence)
            && let Err(why) = snapshot::is_whole(self, shard, &snapshot)
        {
            let _ = fault.set(why);
        }
        ShardView {
            rows: StoredRows::new(self, shard, Some(snapshot), resident_only),
            fault,
        }
    }

    /// Reads a shard at one moment. No answer leaves that rests on a row that could not be read.
    pub fn read<T>(&self, shard: ShardId, read: impl FnOnce(&dyn ReadTables) -> T) -> Result<T, Fault> {
        let view = self.view(shard);
        let answer = read(&view);
        view.check()?;
        Ok(answer)
    }

    /// Reads a shard at one moment from what lies in memory (write buffers and block cache), and never waits for the disk:
    /// None if something lies elsewhere, and then [`Self::read`] has the answer. For reads of a few rows, which cost less
    /// than handing them to another thread.
    pub fn read_resident<T>(
        &self,
        shard: ShardId,
        read: impl FnOnce(&dyn ReadTables) -> T,
    ) -> Result<Option<T>, Fault> {
        let view = self.view_of(shard, true);
        let answer = read(&view);
        match view.check() {
            Ok(()) => Ok(Some(answer)),
            Err(Fault::NotResident { .. }) => Ok(None),
            Err(fault) => Err(fault),
        }
    }
}

/// Rows of a shard at one moment.
pub struct ShardView<'a> {
    rows: StoredRows<'a>,
    fault: OnceLock<Fault>,
}

impl ShardView<'_> {
    pub(crate) const fn shard(&self) -> ShardId {
        self.rows.shard
    }

    pub(crate) const fn database(&self) -> &Database {
        self.rows.database
    }

    pub(crate) fn count_read(&self) {
        self.rows.reads.add_one();
    }

    /// Lets an iterator see what this view sees.
    pub(crate) fn at_this_moment(&self, options: &mut ReadOptions) {
        if let Some(snapshot) = &self.rows.snapshot {
            options.set_snapshot(snapshot);
        }
    }

    pub(crate) fn key_of(&self, bytes: &[u8]) -> Result<Key, Fault> {
        self.rows.key_of(bytes)
    }

    /// The first fault, if there was one: then nothing that was read counts.
    pub fn check(&self) -> Result<(), Fault> {
        let Some(fault) = self.fault.get() else {
            return Ok(());
        };
        self.rows.database.note_read_fault(self.rows.shard, fault);
        Err(fault.clone())
    }
}

impl ReadTables for ShardView<'_> {
    fn get(&self, key: &Key) -> Option<Row> {
        kept(&self.fault, self.rows.get(key, &encode_key(self.rows.shard, key)))
    }

    fn scan(&self, from: &Key, to: &Key, limit: usize) -> Vec<(Key, Row)> {
        kept(
            &self.fault,
            self.rows.scan(&Written::default(), from, to, limit, Direction::Up),
        )
    }

    fn scan_back(&self, from: &Key, to: &Key, limit: usize) -> Vec<(Key, Row)> {
        kept(
            &self.fault,
            self.rows.scan(&Written::default(), from, to, limit, Direction::Down),
        )
    }

    fn policy_view(&self, key: &Key) -> Arc<PolicyView> {
        kept(&self.fault, self.rows.policy_view(key))
    }
}

/// What was read, or nothing and a kept fault.
fn kept<T: Default>(first: &OnceLock<Fault>, read: Result<T, Fault>) -> T {
    read.unwrap_or_else(|fault| {
        first.get_or_init(|| fault);
        T::default()
    })
}

#[derive(Clone, Copy)]
enum Direction {
    Up,
    Down,
}

/// Rows of a shard in the database, at a moment or as they are.
struct StoredRows<'a> {
    database: &'a Database,
    shard: ShardId,
    snapshot: Option<Snapshot<'a>>,
    /// Never waits for the disk; what lies there alone is a fault.
    resident_only: bool,
    /// Shared by all point reads.
    get_options: ReadOptions,
    reads: ReadCount,
    last_policy: parking_lot::Mutex<Option<(Key, Arc<PolicyView>)>>,
}

/// Adds to the metric once, when it is dropped.
#[derive(Default)]
struct ReadCount(AtomicU64);

impl ReadCount {
    fn add_one(&self) {
        self.0.fetch_add(1, Ordering::Relaxed);
    }
}

impl Drop for ReadCount {
    fn drop(&mut self) {
        metrics::counter!("waggle_storage_rows_read_total").increment(*self.0.get_mut());
    }
}

fn read_options(snapshot: Option<&Snapshot<'_>>, resident_only: bool) -> ReadOptions {
    let mut options = ReadOptions::default();
    if resident_only {
        options.set_read_tier(ReadTier::BlockCache);
    }
    if let Some(snapshot) = snapshot {
        options.set_snapshot(snapshot);
    }
    options
}

impl<'a> StoredRows<'a> {
    fn new(database: &'a Database, shard: ShardId, snapshot: Option<Snapshot<'a>>, resident_only: bool) -> Self {
        Self {
            database,
            shard,
            get_options: read_options(snapshot.as_ref(), resident_only),
            snapshot,
            resident_only,
            reads: ReadCount::default(),
            last_policy: parking_lot::Mutex::default(),
        }
    }

    fn get(&self, key: &Key, bytes: &[u8]) -> Result<Option<Row>, Fault> {
        let found = self.get_encoded(key, bytes)?;
        found.map(|value| row_of(KeyKind::of(key), key, &value)).transpose()
    }

    fn get_encoded(&self, key: &Key, bytes: &[u8]) -> Result<Option<DBPinnableSlice<'a>>, Fault> {
        self.reads.add_one();
        let family = self.database.family(KeyKind::of(key).family())?;
        let found = self
            .database
            .rocks()
            .get_pinned_cf_opt(family, bytes, &self.get_options);
        found.map_err(|error| Fault::read("read a row", error))
    }

    /// Rows from `from` to `to`, both included, with `written` laid over them. Kinds lie in several families, so a scan
    /// goes from kind to kind; nearly every scan has one.
    fn scan(
        &self,
        written: &Written,
        from: &Key,
        to: &Key,
        limit: usize,
        direction: Direction,
    ) -> Result<Vec<(Key, Row)>, Fault> {
        let same_rows = match (from, to) {
            (Key::Shard(_), Key::Shard(_)) => true,
            (Key::Tenant(a, _), Key::Tenant(b, _)) => a == b,
            (Key::Shard(_), Key::Tenant(..)) | (Key::Tenant(..), Key::Shard(_)) => false,
        };
        if !same_rows {
            return Err(Fault::ScanAcrossTenants {
                from: format!("{from:?}"),
                to: format!("{to:?}"),
            });
        }
        let first = encode_key(self.shard, from);
        // The smallest bytes after `to`: bounds of iterators exclude their upper end.
        let mut end = encode_key(self.shard, to);
        end.push(0);
        let kinds = KeyKind::ALL
            .iter()
            .filter(|kind| (KeyKind::of(from)..=KeyKind::of(to)).contains(kind));
        let mut rows = Vec::new();
        let mut scan_kind = |kind: KeyKind| {
            let (kind_first, kind_end) = keys::kind_range(self.shard, from, kind);
            let bounds = (kind_first.max(first.clone()), kind_end.min(end.clone()));
            if rows.len() < limit && bounds.0 < bounds.1 {
                self.scan_kind(written, kind, bounds, limit, direction, &mut rows)?;
            }
            Ok(())
        };
        match direction {
            Direction::Up => kinds.copied().try_for_each(&mut scan_kind)?,
            Direction::Down => kinds.rev().copied().try_for_each(&mut scan_kind)?,
        }
        Ok(rows)
    }

    fn scan_kind(
        &self,
        written: &Written,
        kind: KeyKind,
        (first, end): (Vec<u8>, Vec<u8>),
        limit: usize,
        direction: Direction,
        rows: &mut Vec<(Key, Row)>,
    ) -> Result<(), Fault> {
        let mut options = read_options(self.snapshot.as_ref(), self.resident_only);
        options.set_iterate_lower_bound(first.as_slice());
        options.set_iterate_upper_bound(end.as_slice());
        let family = self.database.family(kind.family())?;
        let mut over = written.rows.range(first.clone()..end);
        let mut next_over = move || match direction {
            Direction::Up => over.next(),
            Direction::Down => over.next_back(),
        };
        let mut stored = self.database.rocks().raw_iterator_cf_opt(family, options);
        match direction {
            Direction::Up => stored.seek(&first),
            Direction::Down => stored.seek_to_last(),
        }
        let mut over = next_over();
        while rows.len() < limit {
            self.reads.add_one();
            let below = stored.key();
            let takes_over = match (below, over) {
                (_, None) => false,
                (None, Some(_)) => true,
                (Some(below), Some((above, _))) => match direction {
                    Direction::Up => above.as_slice() <= below,
                    Direction::Down => above.as_slice() >= below,
                },
            };
            let step = if takes_over {
                let Some((bytes, write)) = over else { break };
                if let Some(row) = &write.row {
                    rows.push((write.key.clone(), row.clone()));
                }
                let hides = below == Some(bytes.as_slice());
                over = next_over();
                hides
            } else {
                let Some((bytes, value)) = stored.item() else { break };
                let key = self.key_of(bytes)?;
                if !written.hides(&key) {
                    let row = row_of(kind, &key, value)?;
                    rows.push((key, row));
                }
                true
            };
            if step {
                match direction {
                    Direction::Up => stored.next(),
                    Direction::Down => stored.prev(),
                }
            }
        }
        // A raw iterator ends alike on an error and at the end.
        stored.status().map_err(|error| Fault::read("scan rows", error))
    }

    fn key_of(&self, bytes: &[u8]) -> Result<Key, Fault> {
        let malformed = |detail: String| Fault::MalformedRow {
            key: hex(bytes),
            detail,
        };
        let (shard, key) = decode_key(bytes).map_err(|error| malformed(error.to_string()))?;
        if shard == self.shard {
            Ok(key)
        } else {
            Err(malformed(format!("it belongs to {shard}")))
        }
    }
}

fn row_of(kind: KeyKind, key: &Key, value: &[u8]) -> Result<Row, Fault> {
    decode_row(kind.row(), value).map_err(|error| Fault::MalformedRow {
        key: format!("{key:?}"),
        detail: error.to_string(),
    })
}

fn hex(bytes: &[u8]) -> String {
    hex::encode(&bytes[..bytes.len().min(64)])
}

#[cfg(test)]
mod tests;
