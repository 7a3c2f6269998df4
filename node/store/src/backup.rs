//! Rows outside any shard, for backups, and the first state of a shard that is built from them.
//!
//! ```text
//! key length (4) | key without its shard | value length (4) | value      repeated; lengths are big endian
//! ```
//!
//! Keys and values have the store's own encoding, so every kind of row is covered and stays readable.

use std::collections::{BTreeMap, BTreeSet};

use openraft::vote::RaftLeaderId as _;
use rocksdb::{ReadOptions, WriteBatch};
use waggle_domain::base::id::TenantId;
use waggle_domain::cluster::meta::ShardId;
use waggle_domain::cluster::unit::Unit;
use waggle_domain::state::tables::{Key, Row};
use waggle_proto::log::{decode_row, encode_row};
use waggle_shard::{
    LeaderId, LogId, Member, Membership, Position, ReplicaId, StoredMembership, Vote, encode_log_id, encode_vote,
};

use crate::fault::Fault;
use crate::key_kind::{Family, KeyKind, MetaKind};
use crate::keys::{self, SHARD_BYTES};
use crate::open::Database;
use crate::tables::ShardView;

/// Appends a row to a page of a backup.
pub fn put_backup_row(page: &mut Vec<u8>, key: &Key, row: &Row) {
    let (key, value) = (keys::encode_key(ShardId::META, key), encode_row(row));
    for field in [key.get(SHARD_BYTES..).unwrap_or_default(), value.as_slice()] {
        page.extend_from_slice(&u32::try_from(field.len()).unwrap_or(u32::MAX).to_be_bytes());
        page.extend_from_slice(field);
    }
}

/// Takes the first row off a page of a backup.
pub fn take_backup_row(page: &mut &[u8]) -> Result<(Key, Row), String> {
    let (place, value) = take_field(page).zip(take_field(page)).ok_or("a row is cut short")?;
    let bytes = [&ShardId::META.0.to_be_bytes()[..], place].concat();
    let (_, key) = keys::decode_key(&bytes).map_err(|error| error.to_string())?;
    let row = decode_row(KeyKind::of(&key).row(), value).map_err(|error| format!("{key:?}: {error}"))?;
    Ok((key, row))
}

fn take_field<'a>(page: &mut &'a [u8]) -> Option<&'a [u8]> {
    let bytes: &'a [u8] = page;
    let (length, rest) = bytes.split_first_chunk::<4>()?;
    let (field, rest) = rest.split_at_checked(usize::try_from(u32::from_be_bytes(*length)).ok()?)?;
    *page = rest;
    Some(field)
}

impl ShardView<'_> {
    /// Visits the rows that belong to the shard as a whole, of whatever kind.
    pub fn visit_shard_rows<E: From<Fault>>(&self, visit: &mut dyn FnMut(Key, Row) -> Result<(), E>) -> Result<(), E> {
        self.visit_range((self.place(0), self.place(1)), visit)
    }

    /// Visits every row of the shard, those of its tenants too.
    pub fn visit_all_rows<E: From<Fault>>(&self, visit: &mut dyn FnMut(Key, Row) -> Result<(), E>) -> Result<(), E> {
        self.visit_range(keys::shard_range(self.shard()), visit)
    }

    /// The tenants that have rows here, whether or not the shard owns them.
    pub fn all_tenants(&self) -> Result<Vec<TenantId>, Fault> {
        let mut options = ReadOptions::default();
        self.at_this_moment(&mut options);
        options.set_iterate_upper_bound(keys::shard_range(self.shard()).1);
        let database = self.database();
        let mut rows = database
            .rocks()
            .raw_iterator_cf_opt(database.family(Family::State)?, options);
        let mut tenants = Vec::new();
        rows.seek(self.place(1));
        while let Some(Key::Tenant(tenant, _)) = rows.key().map(|bytes| self.key_of(bytes)).transpose()? {
            rows.seek(keys::unit_range(self.shard(), &Unit::Tenant(tenant.clone())).1);
            tenants.push(tenant);
        }
        rows.status()
            .map_err(|error| Fault::read("list the tenants of a shard", error))?;
        Ok(tenants)
    }

    /// Where the shard's own rows begin, or with `number` above zero those of a slot.
    fn place(&self, number: u16) -> Vec<u8> {
        [&self.shard().0.to_be_bytes()[..], &number.to_be_bytes()[..]].concat()
    }

    fn visit_range<E: From<Fault>>(
        &self,
        (first, end): (Vec<u8>, Vec<u8>),
        visit: &mut dyn FnMut(Key, Row) -> Result<(), E>,
    ) -> Result<(), E> {
        let database = self.database();
        for family in Family::ROWS {
            let mut options = ReadOptions::default();
            self.at_this_moment(&mut options);
            options.set_iterate_upper_bound(end.as_slice());
            options.fill_cache(false);
            let mut rows = database.rocks().raw_iterator_cf_opt(database.family(family)?, options);
            rows.seek(&first);
            while let Some((bytes, value)) = rows.item() {
                let key = self.key_of(bytes)?;
                let row = decode_row(KeyKind::of(&key).row(), value).map_err(|error| Fault::MalformedRow {
                    key: format!("{key:?}"),
                    detail: error.to_string(),
                })?;
                visit(key, row)?;
                rows.next();
            }
            rows.status()
                .map_err(|error| Fault::read("read the rows of a shard", error))
                .inspect_err(|fault| database.note_corruption(self.shard(), fault))?;
        }
        Ok(())
    }
}

impl Database {
    /// Makes `replica` the only voter of empty shards whose first log entries count as purged. Rows may then be written
    /// without a log, because every later replica receives a snapshot. Returns the applied state to commit them with.
    pub fn seed_shards(&self, shards: &[ShardId], replica: ReplicaId, member: Member) -> Result<Vec<u8>, Fault> {
        const OPERATION: &str = "create the shards of a restored cluster";
        let last = LogId::new(LeaderId::new(1, replica), 1);
        let membership = Membership::new(vec![BTreeSet::from([replica])], BTreeMap::from([(replica, member)]));
        let membership = membership.map_err(|error| Fault::Damaged {
            operation: OPERATION,
            detail: error.to_string(),
        })?;
        let position = Position {
            applied: Some(last),
            membership: StoredMembership::new(Some(last), membership),
        }
        .encode();
        let vote = Vote {
            leader_id: last.leader_id,
            committed: false,
        };
        let meta = self.family(Family::RaftMeta)?;
        let mut batch = WriteBatch::default();
        for &shard in shards {
            batch.put_cf(meta, keys::meta_key(shard, MetaKind::Purged), encode_log_id(&last));
            batch.put_cf(meta, keys::meta_key(shard, MetaKind::Vote), encode_vote(&vote));
            batch.put_cf(meta, keys::meta_key(shard, MetaKind::Applied), &position);
        }
        self.write_synced(batch, OPERATION)?;
        Ok(position)
    }
}

#[cfg(test)]
mod tests {
    use waggle_domain::base::id::ErasedId;
    use waggle_domain::base::time::Stamp;
    use waggle_domain::cluster::meta::{ClusterId, KeyId, NodeId};
    use waggle_domain::state::tables::{ShardKey, Tables as _, TenantKey};

    use super::*;
    use crate::{Identity, Start, StoreOptions};

    #[test]
    fn an_offline_scrub_removes_a_deleted_row_that_had_reached_a_table_file() {
        let directory = tempfile::tempdir().unwrap();
        let start = Start::Fresh(Identity {
            cluster: ClusterId([7; 16]),
            node: NodeId(1),
        });
        let database = Database::open(directory.path(), &StoreOptions::development(start)).unwrap();
        let path = database.database_path();
        let is_in = |extension: &str| {
            let files = std::fs::read_dir(&path).unwrap().map(|entry| entry.unwrap().path());
            let mut contents = files
                .filter(|file| file.extension().is_some_and(|found| found == extension))
                .filter_map(|file| std::fs::read(file).ok());
            contents.any(|bytes| bytes.windows(8).any(|window| window == b"zanzibar"))
        };
        let id = KeyId("zanzibar".to_owned());
        let key = Key::Shard(ShardKey::KeyOfTenant("acme".parse().unwrap(), id));
        let mut tables = database.transaction(ShardId::META);
        tables.put(key.clone(), Row::Mark);
        tables.commit(b"1").unwrap();
        for family in Family::ROWS {
            database.rocks().flush_cf(database.family(family).unwrap()).unwrap();
        }
        let mut tables = database.transaction(ShardId::META);
        tables.delete(key);
        tables.commit(b"2").unwrap();
        assert!(is_in("sst"));
        assert!(database.scrub_offline().unwrap());
        drop(database);
        assert!(!is_in("sst") && !is_in("log"));
    }

    #[test]
    fn rows_come_back_and_a_truncated_page_is_refused() {
        let erased = TenantKey::Erased(ErasedId::from_bytes([3; 16]));
        let rows = [
            (Key::Tenant("acme".parse().unwrap(), erased), Row::Mark),
            (Key::Shard(ShardKey::LastStamp), Row::Stamp(Stamp::default().next())),
        ];
        for (key, row) in rows {
            let mut page = Vec::new();
            put_backup_row(&mut page, &key, &row);
            let mut rest = page.as_slice();
            assert_eq!(take_backup_row(&mut rest), Ok((key, row)));
            assert!(rest.is_empty());
            for length in 0..page.len() {
                assert!(take_backup_row(&mut &page[..length]).is_err(), "{length} bytes");
            }
        }
    }
}
