//! What one replica derives from the rows of a large tenant: a journal of changed items, the manifests of its stored indexes,
//! lookups, and the turns that await a scrub.
//!
//! These rows are written in the batch that changes the tenant's rows, so a crash cannot part the two. They are in `raft_meta`, so
//! no snapshot, backup or digest has them. They all go when the tenant's rows are replaced as a whole.
//!
//! ```text
//! shard (4) | Tracked (1) | tenant's prefix                      the cursor of the lookups' backfill
//! shard (4) | Derived (1) | tenant's prefix | Kind (1) | rest
//! ```

mod journal;
mod lookups;
mod obsolete;

use std::collections::BTreeMap;

use parking_lot::RwLock;
use rocksdb::{ReadOptions, Snapshot, WriteBatch};
use waggle_domain::base::id::TenantId;
use waggle_domain::cluster::meta::ShardId;
use waggle_domain::cluster::unit::Unit;
use waggle_domain::state::tables::{Key, Row, TenantKey};

pub use journal::Journal;
pub use lookups::Lookups;
pub(crate) use obsolete::Obsolete;

use crate::fault::Fault;
use crate::key_kind::{Family, MetaKind};
use crate::keys::{self, SHARD_BYTES};
use crate::open::Database;

const OPERATION: &str = "keep the derived rows of a tenant";

/// Those with names come first, so that a scrub need not rewrite the handles.
#[derive(Clone, Copy)]
enum Kind {
    Manifest = 1,
    Journal = 2,
    Obsolete = 3,
    SessionHome = 4,
    RecentSession = 5,
    Handle = 6,
}

/// The tenants that have derived rows, each with a number that differs each time they are begun. A commit holds the lock for
/// reading until its batch is written.
pub(crate) type Tracked = BTreeMap<(ShardId, TenantId), u64>;
pub(crate) type TrackedLock = RwLock<Tracked>;

/// One write of a transaction, and a way to read what it replaces.
pub(crate) struct Change<'a> {
    pub(crate) key: &'a TenantKey,
    pub(crate) new: Option<&'a Row>,
    pub(crate) old: Box<dyn Fn() -> Result<Option<Row>, Fault> + 'a>,
}

/// A key of the shard's rows, moved into a range of `raft_meta`.
fn moved(row_key: &[u8], kind: MetaKind) -> Vec<u8> {
    let (shard, rest) = row_key.split_at(SHARD_BYTES);
    [shard, &[kind.number()], rest].concat()
}

fn tenant_prefix(shard: ShardId, tenant: &TenantId, kind: MetaKind) -> Vec<u8> {
    moved(&keys::unit_range(shard, &Unit::Tenant(tenant.clone())).0, kind)
}

fn key_of(shard: ShardId, tenant: &TenantId, kind: Kind, rest: &[&[u8]]) -> Vec<u8> {
    [
        tenant_prefix(shard, tenant, MetaKind::Derived),
        vec![kind as u8],
        rest.concat(),
    ]
    .concat()
}

/// The derived rows of a tenant that may have names.
pub(crate) fn named_range(shard: ShardId, tenant: &TenantId) -> (Vec<u8>, Vec<u8>) {
    (
        tenant_prefix(shard, tenant, MetaKind::Derived),
        key_of(shard, tenant, Kind::Handle, &[]),
    )
}

impl Database {
    /// Begins the derived rows of a tenant, unless it has them.
    pub fn track(&self, shard: ShardId, tenant: &TenantId) -> Result<(), Fault> {
        let home = (shard, tenant.clone());
        if self.tracked.read().contains_key(&home) {
            return Ok(());
        }
        let (mut tracked, mut batch) = (self.tracked.write(), WriteBatch::default());
        let cursor = lookups::first_cursor(shard, tenant);
        batch.put_cf(
            self.family(Family::RaftMeta)?,
            tenant_prefix(shard, tenant, MetaKind::Tracked),
            cursor,
        );
        self.note_unknown_turns(shard, tenant, &mut batch)?;
        self.write_unsynced(batch, OPERATION)?;
        tracked.insert(home, self.rocks().latest_sequence_number());
        Ok(())
    }

    /// Removes the derived rows of a tenant, if it has any. It returns when that is on the disk.
    pub fn untrack(&self, shard: ShardId, tenant: &TenantId) -> Result<(), Fault> {
        if !self.tracked.read().contains_key(&(shard, tenant.clone())) {
            return Ok(());
        }
        self.write_untracking(
            shard,
            Some(&Unit::Tenant(tenant.clone())),
            WriteBatch::default(),
            OPERATION,
        )
    }

    /// The tenants that have derived rows.
    pub fn tracked_tenants(&self) -> Vec<(ShardId, TenantId)> {
        self.tracked.read().keys().cloned().collect()
    }

    /// Writes and syncs a batch that replaces the rows of a unit, or of the whole shard.
    pub(crate) fn write_untracking(
        &self,
        shard: ShardId,
        unit: Option<&Unit>,
        mut batch: WriteBatch,
        operation: &'static str,
    ) -> Result<(), Fault> {
        let mut tracked = self.tracked.write();
        self.end_tracking(&mut tracked, shard, unit, &mut batch)?;
        self.write_unsynced(batch, operation)?;
        drop(tracked);
        self.sync(operation)
    }

    /// The caller writes the batch before it releases the lock.
    pub(crate) fn end_tracking(
        &self,
        tracked: &mut Tracked,
        shard: ShardId,
        unit: Option<&Unit>,
        batch: &mut WriteBatch,
    ) -> Result<(), Fault> {
        let family = self.family(Family::RaftMeta)?;
        tracked.retain(|(own, tenant), _| {
            let ends = *own == shard && unit.is_none_or(|unit| unit.contains(tenant));
            if ends {
                let first = tenant_prefix(shard, tenant, MetaKind::Derived);
                batch.delete_range_cf(family, &first, &keys::successor(&first));
                batch.delete_cf(family, tenant_prefix(shard, tenant, MetaKind::Tracked));
            }
            !ends
        });
        Ok(())
    }

    /// Adds what follows from a transaction's writes to one tenant, which are in the order of their keys.
    pub(crate) fn derive(
        &self,
        shard: ShardId,
        tenant: &TenantId,
        changes: &[Change<'_>],
        batch: &mut WriteBatch,
    ) -> Result<(), Fault> {
        let family = self.family(Family::RaftMeta)?;
        if let Some(items) = journal::entry(changes) {
            let sequence = self.rocks().latest_sequence_number().to_be_bytes();
            batch.put_cf(family, key_of(shard, tenant, Kind::Journal, &[&sequence]), items);
        }
        for change in changes {
            let (gone, present) = lookups::changed(shard, tenant, change)?;
            gone.into_iter().for_each(|key| batch.delete_cf(family, key));
            present.into_iter().for_each(|key| batch.put_cf(family, key, []));
        }
        self.note_obsolete_turns(shard, tenant, changes, batch)
    }

    /// Reads which tenants are tracked, when the database is opened.
    pub(crate) fn load_tracked(&self) -> Result<(), Fault> {
        let (mut tracked, snapshot) = (self.tracked.write(), self.rocks().snapshot());
        for shard in self.shards_with_meta()? {
            self.visit_derived(&snapshot, &keys::meta_key(shard, MetaKind::Tracked), &[], |rest, _| {
                let state = [
                    &shard.0.to_be_bytes(),
                    rest,
                    &[crate::key_kind::KeyKind::State.number()],
                ]
                .concat();
                if let Ok((_, Key::Tenant(tenant, _))) = keys::decode_key(&state) {
                    tracked.insert((shard, tenant), 0);
                }
                true
            })?;
        }
        Ok(())
    }

    /// The shards that have any row in `raft_meta`.
    pub(crate) fn shards_with_meta(&self) -> Result<Vec<ShardId>, Fault> {
        let (mut shards, mut rows) = (Vec::new(), self.rocks().raw_iterator_cf(self.family(Family::RaftMeta)?));
        rows.seek_to_first();
        while let Some(shard) = rows.key().and_then(|key| key.first_chunk()).copied() {
            let shard = ShardId(u32::from_be_bytes(shard));
            shards.push(shard);
            rows.seek(keys::shard_range(shard).1);
        }
        rows.status().map_err(|error| Fault::read("list the shards", error))?;
        Ok(shards)
    }

    /// Visits the rest of each key that has this prefix, from `prefix` + `from` on, with its value, while `visit` returns true.
    fn visit_derived(
        &self,
        snapshot: &Snapshot<'_>,
        prefix: &[u8],
        from: &[u8],
        mut visit: impl FnMut(&[u8], &[u8]) -> bool,
    ) -> Result<(), Fault> {
        let mut options = ReadOptions::default();
        options.set_snapshot(snapshot);
        options.set_iterate_upper_bound(keys::successor(prefix));
        let mut rows = self
            .rocks()
            .raw_iterator_cf_opt(self.family(Family::RaftMeta)?, options);
        rows.seek([prefix, from].concat());
        while rows
            .item()
            .is_some_and(|(key, value)| visit(&key[prefix.len()..], value))
        {
            rows.next();
        }
        rows.status().map_err(|error| Fault::read(OPERATION, error))
    }
}
