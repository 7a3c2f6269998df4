//! Finds an item by its handle, the projects that have a session, and the sessions that were used last.

use rocksdb::{ReadOptions, Snapshot, WriteBatch};
use waggle_domain::base::handle::Handle;
use waggle_domain::base::id::{Item, TenantId};
use waggle_domain::base::time::Millis;
use waggle_domain::cluster::meta::ShardId;
use waggle_domain::state::tables::{Key, Row, TenantKey};
use waggle_proto::log::decode_row;

use super::journal::{decode_items, encode_item};
use super::{Change, Kind, OPERATION, key_of, tenant_prefix};
use crate::fault::Fault;
use crate::key_kind::{Family, KeyKind, MetaKind};
use crate::keys;
use crate::open::Database;

/// The rows that have lookups, in the order of the backfill.
const SOURCES: [KeyKind; 3] = [KeyKind::Memory, KeyKind::Turn, KeyKind::Session];
/// Rows of the backfill between two commits, which wait for them.
const PAGE: usize = 512;
/// Every commit of the node waits while a page is read.
const PAGE_BYTES: usize = 1 << 20;
/// Sessions are ordered by the hour of their last use, so that most writes move none.
const PERIOD: i64 = 3_600 * Millis::SECOND;

/// The lookups of a tenant at one moment. What they name must still be read with the caller's permissions.
pub struct Lookups<'a> {
    database: &'a Database,
    snapshot: Snapshot<'a>,
    shard: ShardId,
    tenant: TenantId,
}

fn sized(text: &str) -> Vec<u8> {
    [&(text.len() as u32).to_be_bytes(), text.as_bytes()].concat()
}

/// Sorts the latest first.
fn period_of(at: Millis) -> [u8; 8] {
    (u64::MAX - (at.0.max(0) / PERIOD) as u64).to_be_bytes()
}

/// A project's list, or the tenant's.
fn list_of(project_key: Option<&str>) -> Vec<u8> {
    project_key.map_or_else(|| u32::MAX.to_be_bytes().into(), sized)
}

/// Only a session needs its row.
fn keys_of(shard: ShardId, tenant: &TenantId, key: &TenantKey, row: Option<&Row>) -> Vec<Vec<u8>> {
    let of_item = |item: Item| {
        let bytes = encode_item(item);
        vec![key_of(
            shard,
            tenant,
            Kind::Handle,
            &[&Handle::of(&bytes[1..]).0.to_be_bytes(), &bytes],
        )]
    };
    match (key, row) {
        (TenantKey::Memory(id), _) => of_item(Item::Memory(*id)),
        (TenantKey::Turn(id), _) => of_item(Item::Turn(*id)),
        (TenantKey::Session(project, id), Some(Row::Session(session))) => {
            let (period, own) = (period_of(session.last_used_at), sized(project));
            let recent = |list| {
                key_of(
                    shard,
                    tenant,
                    Kind::RecentSession,
                    &[&list_of(list), &period, &own, id.as_bytes()],
                )
            };
            let home = key_of(shard, tenant, Kind::SessionHome, &[&sized(id), project.as_bytes()]);
            vec![home, recent(None), recent(Some(project))]
        }
        _ => Vec::new(),
    }
}

type Keys = Vec<Vec<u8>>;

/// The lookups that a change removes, and those that it adds.
pub(super) fn changed(shard: ShardId, tenant: &TenantId, change: &Change<'_>) -> Result<(Keys, Keys), Fault> {
    let of = |row| keys_of(shard, tenant, change.key, row);
    if !matches!(change.key, TenantKey::Session(..)) {
        return Ok(if change.new.is_some() {
            (Vec::new(), of(None))
        } else {
            (of(None), Vec::new())
        });
    }
    let old = match (change.old)() {
        Err(Fault::MalformedRow { .. }) => None,
        old => old?,
    };
    let (old, new) = (of(old.as_ref()), of(change.new));
    Ok(if old == new { Default::default() } else { (old, new) })
}

fn source_range(shard: ShardId, tenant: &TenantId, kind: KeyKind) -> (Vec<u8>, Vec<u8>) {
    keys::kind_range(shard, &Key::Tenant(tenant.clone(), TenantKey::State), kind)
}

/// A cursor is the key with which the backfill goes on. It is empty at the end.
pub(super) fn first_cursor(shard: ShardId, tenant: &TenantId) -> Vec<u8> {
    source_range(shard, tenant, SOURCES[0]).0
}

impl Database {
    /// Adds the lookups of some rows from before the tenant was tracked. Returns whether more are left.
    pub fn backfill_lookups(&self, shard: ShardId, tenant: &TenantId) -> Result<bool, Fault> {
        let (failed, meta) = (|error| Fault::read(OPERATION, error), self.family(Family::RaftMeta)?);
        let marker = tenant_prefix(shard, tenant, MetaKind::Tracked);
        let _no_commit = self.tracked.write();
        let cursor = self.rocks().get_cf(meta, &marker).map_err(failed)?.unwrap_or_default();
        let ranges = SOURCES.map(|kind| (kind, source_range(shard, tenant, kind)));
        let mut left = ranges
            .into_iter()
            .filter(|(_, (_, end))| !cursor.is_empty() && cursor < *end);
        let Some((kind, (_, end))) = left.next() else {
            return Ok(false);
        };
        let (mut options, mut batch) = (ReadOptions::default(), WriteBatch::default());
        options.set_iterate_upper_bound(end);
        options.fill_cache(false);
        let mut rows = self.rocks().raw_iterator_cf_opt(self.family(kind.family())?, options);
        rows.seek(&cursor);
        let mut bytes = 0;
        for _ in 0..PAGE {
            let Some((key, value)) = rows.item().filter(|_| bytes < PAGE_BYTES) else {
                break;
            };
            bytes += value.len();
            if let Ok((_, Key::Tenant(_, key))) = keys::decode_key(key) {
                let row = (kind == KeyKind::Session)
                    .then(|| decode_row(kind.row(), value).ok())
                    .flatten();
                keys_of(shard, tenant, &key, row.as_ref())
                    .into_iter()
                    .for_each(|key| batch.put_cf(meta, key, []));
            }
            rows.next();
        }
        rows.status().map_err(failed)?;
        let next = rows
            .key()
            .map(<[u8]>::to_vec)
            .or(left.next().map(|(_, (first, _))| first));
        batch.put_cf(meta, marker, next.as_deref().unwrap_or_default());
        self.write_unsynced(batch, OPERATION)?;
        Ok(next.is_some())
    }

    /// `None` unless the tenant is tracked and its backfill is complete.
    pub fn lookups(&self, shard: ShardId, tenant: &TenantId) -> Result<Option<Lookups<'_>>, Fault> {
        if !self.tracked.read().contains_key(&(shard, tenant.clone())) {
            return Ok(None);
        }
        let snapshot = self.rocks().snapshot();
        let cursor = snapshot.get_cf(
            self.family(Family::RaftMeta)?,
            tenant_prefix(shard, tenant, MetaKind::Tracked),
        );
        let is_complete = cursor
            .map_err(|error| Fault::read(OPERATION, error))?
            .is_some_and(|cursor| cursor.is_empty());
        Ok(is_complete.then(|| Lookups {
            database: self,
            snapshot,
            shard,
            tenant: tenant.clone(),
        }))
    }
}

impl Lookups<'_> {
    fn visit(&self, kind: Kind, prefix: &[u8], from: &[u8], mut visit: impl FnMut(&[u8]) -> bool) -> Result<(), Fault> {
        let prefix = key_of(self.shard, &self.tenant, kind, &[prefix]);
        self.database
            .visit_derived(&self.snapshot, &prefix, from, |rest, _| visit(rest))
    }

    /// More than one only by a collision.
    pub fn items_with(&self, handle: Handle) -> Result<Vec<Item>, Fault> {
        let mut items = Vec::new();
        self.visit(Kind::Handle, &handle.0.to_be_bytes(), &[], |item| {
            items.extend(decode_items(item));
            true
        })?;
        Ok(items)
    }

    /// The keys of the projects that have a session with this ID, in order.
    pub fn projects_with(&self, session: &str) -> Result<Vec<String>, Fault> {
        let mut projects = Vec::new();
        self.visit(Kind::SessionHome, &sized(session), &[], |project| {
            projects.push(String::from_utf8_lossy(project).into_owned());
            true
        })?;
        Ok(projects)
    }

    /// Gives `take` the project key and ID of the sessions of a project, or of all, while it returns true. They come in batches,
    /// the last used first. Inside a batch there is no order.
    pub fn recent_sessions(
        &self,
        project_key: Option<&str>,
        mut take: impl FnMut(Vec<(String, String)>) -> bool,
    ) -> Result<(), Fault> {
        let (mut batch, mut current, mut goes_on) = (Vec::new(), [0; 8], true);
        self.visit(Kind::RecentSession, &list_of(project_key), &[], |rest| {
            let parsed = || {
                let (period, rest) = rest.split_first_chunk::<8>()?;
                let (length, rest) = rest.split_first_chunk()?;
                Some((*period, rest.split_at_checked(u32::from_be_bytes(*length) as usize)?))
            };
            let Some((period, (project, id))) = parsed() else {
                return true;
            };
            if std::mem::replace(&mut current, period) != period && !batch.is_empty() {
                goes_on = take(std::mem::take(&mut batch));
            }
            batch.push(
                [project, id]
                    .map(|name| String::from_utf8_lossy(name).into_owned())
                    .into(),
            );
            goes_on
        })?;
        if goes_on {
            take(batch);
        }
        Ok(())
    }
}
