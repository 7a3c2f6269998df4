//! Writes of a run of entries.

use std::cell::RefCell;
use std::collections::{BTreeMap, HashMap};
use std::sync::{Arc, OnceLock};

use rocksdb::WriteBatch;
use waggle_domain::cluster::meta::ShardId;
use waggle_domain::governance::projects::PolicyView;
use waggle_domain::state::tables::{Area, Key, ReadTables, Row, ShardKey, Tables, decode_policies};
use waggle_proto::log::{RowKind, encode_row};

use super::{Direction, StoredRows, kept};
use crate::derived::{Change, Tracked};
use crate::fault::Fault;
use crate::key_kind::{Family, KeyKind, MetaKind};
use crate::keys::{self, encode_key};
use crate::open::Database;
use crate::row_sums::{Running, Sum};

/// Stored rows that a transaction remembers.
const ROWS_REMEMBERED_MAX: usize = 256;

impl Database {
    /// Begins a transaction of a shard. One at a time for each shard: its reads see the database as it is, because
    /// nobody else writes rows of that shard.
    pub fn transaction(&self, shard: ShardId) -> ShardTransaction<'_> {
        ShardTransaction {
            stored: StoredRows::new(self, shard, None, false),
            written: Written::default(),
            read: RefCell::default(),
            fault: OnceLock::new(),
        }
    }
}

/// Writes of a run of entries: seen by its own reads, in the database all at once or, when it is dropped, not at all.
pub struct ShardTransaction<'a> {
    stored: StoredRows<'a>,
    written: Written,
    /// What was read before, by encoded key, and what was absent: many entries of a run ask for the same tenant and project.
    read: RefCell<HashMap<Vec<u8>, Option<Row>>>,
    fault: OnceLock<Fault>,
}

/// Writes by encoded key, which is also their order in a scan. Rows stay decoded: a counter that every entry of a run
/// changes is encoded once.
#[derive(Default)]
pub(super) struct Written {
    pub(super) rows: BTreeMap<Vec<u8>, Write>,
    /// What was removed as a whole, before `rows` were written. Hides what is stored.
    gone: Vec<Area>,
}

impl Written {
    pub(super) fn hides(&self, key: &Key) -> bool {
        self.gone.iter().any(|area| area.contains(key))
    }
}

pub(super) struct Write {
    pub(super) key: Key,
    pub(super) row: Option<Row>,
}

impl ShardTransaction<'_> {
    /// The first fault, if there was one: then the transaction cannot be committed.
    pub fn check(&self) -> Result<(), Fault> {
        self.fault.get().map_or(Ok(()), |fault| Err(fault.clone()))
    }

    fn get_stored(&self, key: &Key, bytes: Vec<u8>) -> Option<Row> {
        let mut read = self.read.borrow_mut();
        if let Some(row) = read.get(&bytes) {
            return row.clone();
        }
        let row = kept(&self.fault, self.stored.get(key, &bytes));
        // Turns may be long, and are read once.
        if read.len() < ROWS_REMEMBERED_MAX && !matches!(row, Some(Row::Turn(_) | Row::Transcript(_))) {
            read.insert(bytes, row.clone());
        }
        row
    }

    /// Writes rows and applied state in one batch (I-03), not synced: the Raft log repeats what a crash takes away. The
    /// log batches of the same entries must have been written before.
    pub fn commit(self, applied_state: &[u8]) -> Result<(), Fault> {
        let (database, shard) = (self.stored.database, self.stored.shard);
        self.commit_unnoted(applied_state)
            .inspect_err(|fault| database.note_corruption(shard, fault))
    }

    fn commit_unnoted(self, applied_state: &[u8]) -> Result<(), Fault> {
        self.check()?;
        let database = self.stored.database;
        let mut batch = WriteBatch::new();
        for area in &self.written.gone {
            let (first, end) = keys::area_range(self.stored.shard, area);
            for family in Family::ROWS {
                batch.delete_range_cf(database.family(family)?, &first, &end);
            }
        }
        for (bytes, write) in &self.written.rows {
            let family = database.family(KeyKind::of(&write.key).family())?;
            match &write.row {
                Some(row) => batch.put_cf(family, bytes, encode_row(row)),
                None => batch.delete_cf(family, bytes),
            }
        }
        let meta = keys::meta_key(self.stored.shard, MetaKind::Applied);
        batch.put_cf(database.family(Family::RaftMeta)?, meta, applied_state);
        let sums = database.row_sums.hold();
        let running = sums.iter().filter(|((shard, _), _)| *shard == self.stored.shard);
        for (_, sum) in running {
            sum.add(self.difference(sum)?);
        }
        if self.written.gone.iter().any(|area| matches!(area, Area::Unit(_))) {
            let mut tracked = database.tracked.write();
            for area in &self.written.gone {
                if let Area::Unit(unit) = area {
                    database.end_tracking(&mut tracked, self.stored.shard, Some(unit), &mut batch)?;
                }
            }
            self.write_with_derived(&tracked, batch)?;
        } else {
            self.write_with_derived(&database.tracked.read(), batch)?;
        }
        drop(sums);
        for area in &self.written.gone {
            if let Area::Unit(unit) = area {
                database.row_sums.forget_slot(self.stored.shard, unit.slot());
            }
        }
        Ok(())
    }

    fn write_with_derived(&self, tracked: &Tracked, mut batch: WriteBatch) -> Result<(), Fault> {
        let (database, shard) = (self.stored.database, self.stored.shard);
        let of_tenants = self.written.rows.iter().filter_map(|(bytes, write)| match &write.key {
            Key::Tenant(tenant, key) if !tracked.is_empty() => Some((tenant, key, bytes, write)),
            _ => None,
        });
        for writes in Vec::from_iter(of_tenants).chunk_by(|a, b| a.0 == b.0) {
            let tenant = writes[0].0;
            if tracked.contains_key(&(shard, tenant.clone())) {
                let changes = writes.iter().map(|&(_, key, bytes, write)| Change {
                    key,
                    new: write.row.as_ref(),
                    old: Box::new(move || self.stored.get(&write.key, bytes)),
                });
                database.derive(shard, tenant, &Vec::from_iter(changes), &mut batch)?;
            }
        }
        database.write_unsynced(batch, "apply entries")
    }

    /// What the written rows change in a running checksum.
    fn difference(&self, running: &Running) -> Result<Sum, Fault> {
        let mut difference = Sum::default();
        for (bytes, write) in self.written.rows.iter().filter(|(_, write)| running.covers(&write.key)) {
            let place = bytes.get(keys::SHARD_BYTES..).unwrap_or_default();
            if let Some(old) = self.stored.get(&write.key, bytes)? {
                difference.add(Sum::of(place, &old).negated());
            }
            if let Some(new) = &write.row {
                difference.add(Sum::of(place, new));
            }
        }
        Ok(difference)
    }
}

impl ReadTables for ShardTransaction<'_> {
    fn get(&self, key: &Key) -> Option<Row> {
        let bytes = encode_key(self.stored.shard, key);
        match self.written.rows.get(&bytes) {
            Some(write) => write.row.clone(),
            None if self.written.hides(key) => None,
            None => self.get_stored(key, bytes),
        }
    }

    fn scan(&self, from: &Key, to: &Key, limit: usize) -> Vec<(Key, Row)> {
        kept(
            &self.fault,
            self.stored.scan(&self.written, from, to, limit, Direction::Up),
        )
    }

    fn scan_back(&self, from: &Key, to: &Key, limit: usize) -> Vec<(Key, Row)> {
        kept(
            &self.fault,
            self.stored.scan(&self.written, from, to, limit, Direction::Down),
        )
    }

    fn policy_view(&self, key: &Key) -> Arc<PolicyView> {
        let is_written =
            |key: &Key| self.written.hides(key) || self.written.rows.contains_key(&encode_key(self.stored.shard, key));
        if is_written(key) || is_written(&Key::Shard(ShardKey::ClusterPolicy)) {
            return decode_policies(self, key);
        }
        kept(&self.fault, self.stored.policy_view(key))
    }
}

impl Tables for ShardTransaction<'_> {
    fn put(&mut self, key: Key, row: Row) {
        let (expected, found) = (KeyKind::of(&key).row(), RowKind::of(&row));
        if expected != found {
            self.fault.get_or_init(|| Fault::MisplacedRow {
                key: format!("{key:?}"),
                row: found.word(),
            });
            return;
        }
        self.written
            .rows
            .insert(encode_key(self.stored.shard, &key), Write { key, row: Some(row) });
    }

    fn delete(&mut self, key: Key) {
        self.written
            .rows
            .insert(encode_key(self.stored.shard, &key), Write { key, row: None });
    }

    fn delete_all(&mut self, area: Area) {
        self.written.rows.retain(|_, write| !area.contains(&write.key));
        self.written.gone.push(area);
    }
}
