//! Rows of a slot or a tenant that moves to another shard: reading them page by page, and proving that two shards have the
//! same ones. All of it reads; rows are written through commands like all others.

use rocksdb::ReadOptions;
use waggle_domain::base::id::TenantId;
use waggle_domain::cluster::meta::Slot;
use waggle_domain::cluster::unit::Unit;
use waggle_domain::query::turns::decompressed_bytes;
use waggle_domain::state::moving::{Chunk, MovedRow};
use waggle_domain::state::tables::{Key, Row, TenantKey};
use waggle_proto::log::{decode_row, encode_row};

use crate::fault::Fault;
use crate::key_kind::{Family, KeyKind};
use crate::keys::{self, SHARD_BYTES};
use crate::tables::ShardView;

/// What the first byte of a cursor says when everything was read.
const END: u8 = 0xff;

/// Rows and their hash.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Proof {
    /// How many.
    pub rows: u64,
    /// Over keys without their shard, and rows as this release writes them.
    pub hash: [u8; 32],
}

/// A page of rows, and where the next one begins.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Page {
    /// The rows.
    pub rows: Vec<MovedRow>,
    /// For [`ShardView::page_of`].
    pub cursor: Vec<u8>,
    /// Nothing is left.
    pub at_end: bool,
}

impl ShardView<'_> {
    /// Rows behind a cursor (empty: from the beginning), at least one if any is left, and about `bytes_max`.
    pub fn page_of(&self, unit: &Unit, cursor: &[u8], bytes_max: usize) -> Result<Page, Fault> {
        let (number, after) = cursor
            .split_first()
            .map_or((0, &[][..]), |(family, key)| (*family, key));
        let mut page = Page {
            rows: Vec::new(),
            cursor: vec![END],
            at_end: true,
        };
        let mut bytes = 0;
        let families = (0_u8..).zip(Family::ROWS);
        for (family_number, family) in families.filter(|(at, _)| *at >= number) {
            let after = if family_number == number { after } else { &[] };
            let mut full = false;
            self.walk(unit, family, after, |key, value, place| {
                if page.rows.len() >= Chunk::ROWS_MAX || (bytes >= bytes_max && !page.rows.is_empty()) {
                    full = true;
                    return Ok(false);
                }
                let row = moved(key, value)?;
                bytes += place.len() + value.len() + row.row.as_ref().map_or(0, decompressed_bytes);
                page.rows.push(row);
                page.cursor = [&[family_number], place].concat();
                Ok(true)
            })?;
            if full {
                page.at_end = false;
                return Ok(page);
            }
        }
        page.cursor = vec![END];
        Ok(page)
    }

    /// As [`Self::page_of`], with only the rows of a tenant's memories, links, tombstones, changes and removals.
    pub fn page_of_graph(&self, tenant: &TenantId, cursor: &[u8], bytes_max: usize) -> Result<Page, Fault> {
        let (unit, own) = (
            Unit::Tenant(tenant.clone()),
            Key::Tenant(tenant.clone(), TenantKey::State),
        );
        let (mut rows, mut bytes) = (Vec::new(), 0);
        let kinds = [
            KeyKind::Memory,
            KeyKind::Link,
            KeyKind::Tombstone,
            KeyKind::Change,
            KeyKind::Removal,
        ];
        // They are all in the first family.
        let (family, after) = cursor.split_first().unwrap_or((&0, &[]));
        for kind in kinds.into_iter().filter(|_| *family == 0) {
            let (first, mut next) = (keys::kind_range(self.shard(), &own, kind).0, None);
            self.walk(
                &unit,
                Family::State,
                after.max(&first[SHARD_BYTES..]),
                |key, value, place| {
                    if KeyKind::of(&key) != kind {
                        return Ok(false);
                    }
                    rows.push(moved(key, value)?);
                    bytes += place.len() + value.len();
                    next = (bytes >= bytes_max).then(|| [&[0], place].concat());
                    Ok(next.is_none())
                },
            )?;
            if let Some(cursor) = next {
                return Ok(Page {
                    rows,
                    cursor,
                    at_end: false,
                });
            }
        }
        Ok(Page {
            rows,
            cursor: vec![END],
            at_end: true,
        })
    }

    /// Counts and hashes all rows of a unit. Rows are hashed as this release would write them, so that a row of an older
    /// release is the same at both ends.
    pub fn proof_of(&self, unit: &Unit) -> Result<Proof, Fault> {
        let mut hasher = blake3::Hasher::new();
        let mut rows = 0_u64;
        self.visit_unit(unit, |place, row| {
            for part in [place, &encode_row(row)] {
                hasher.update(&u64::try_from(part.len()).unwrap_or(u64::MAX).to_be_bytes());
                hasher.update(part);
            }
            rows += 1;
            true
        })?;
        Ok(Proof {
            rows,
            hash: hasher.finalize().into(),
        })
    }

    /// Visits each row of a unit with its place, until `visit` returns false.
    pub(crate) fn visit_unit(&self, unit: &Unit, mut visit: impl FnMut(&[u8], &Row) -> bool) -> Result<(), Fault> {
        for family in Family::ROWS {
            self.walk(unit, family, &[], |key, value, place| {
                let row = decode_row(KeyKind::of(&key).row(), value).map_err(|error| Fault::MalformedRow {
                    key: format!("{key:?}"),
                    detail: error.to_string(),
                })?;
                Ok(visit(place, &row))
            })?;
        }
        Ok(())
    }

    /// Tenants of a unit that have rows here.
    pub fn tenants_of(&self, unit: &Unit) -> Result<Vec<TenantId>, Fault> {
        if let Unit::Tenant(tenant) = unit {
            return Ok(vec![tenant.clone()]);
        }
        self.tenants_in(&keys::unit_range(self.shard(), unit))
    }

    /// All tenants that have rows here, at one seek each.
    pub fn tenants(&self) -> Result<Vec<TenantId>, Fault> {
        let (first, _) = keys::unit_range(self.shard(), &Unit::Slot(Slot(0)));
        let (_, end) = keys::unit_range(self.shard(), &Unit::Slot(Slot(Slot::COUNT - 1)));
        self.tenants_in(&(first, end))
    }

    fn tenants_in(&self, range: &(Vec<u8>, Vec<u8>)) -> Result<Vec<TenantId>, Fault> {
        let mut tenants: Vec<TenantId> = Vec::new();
        let mut after = Vec::new();
        loop {
            let mut found = None;
            self.walk_range(range.clone(), Family::State, &after, |key, _, _| {
                if let Key::Tenant(tenant, _) = key {
                    found = Some(tenant);
                }
                Ok(false)
            })?;
            let Some(tenant) = found else { return Ok(tenants) };
            // Behind all of its rows.
            let (_, end) = keys::unit_range(self.shard(), &Unit::Tenant(tenant.clone()));
            after = end.get(SHARD_BYTES..).unwrap_or_default().to_vec();
            tenants.push(tenant);
        }
    }

    /// Rows of one family in the order of their bytes, behind the place `after`. A place is a key without its shard.
    fn walk(
        &self,
        unit: &Unit,
        family: Family,
        after: &[u8],
        visit: impl FnMut(Key, &[u8], &[u8]) -> Result<bool, Fault>,
    ) -> Result<(), Fault> {
        self.walk_range(keys::unit_range(self.shard(), unit), family, after, visit)
    }

    fn walk_range(
        &self,
        (first, end): (Vec<u8>, Vec<u8>),
        family: Family,
        after: &[u8],
        mut visit: impl FnMut(Key, &[u8], &[u8]) -> Result<bool, Fault>,
    ) -> Result<(), Fault> {
        let mut options = ReadOptions::default();
        self.at_this_moment(&mut options);
        options.set_iterate_upper_bound(end);
        options.fill_cache(false);
        let database = self.database();
        let mut rows = database.rocks().raw_iterator_cf_opt(database.family(family)?, options);
        let from = if after.is_empty() {
            first
        } else {
            [&self.shard().0.to_be_bytes()[..], after, &[0]].concat()
        };
        rows.seek(&from);
        self.count_read();
        while let Some((bytes, value)) = rows.item() {
            let key = self.key_of(bytes)?;
            if !visit(key, value, bytes.get(SHARD_BYTES..).unwrap_or_default())? {
                break;
            }
            rows.next();
            self.count_read();
        }
        rows.status()
            .map_err(|error| Fault::read("read the rows of a slot", error))
            .inspect_err(|fault| database.note_corruption(self.shard(), fault))
    }
}

fn moved(key: Key, value: &[u8]) -> Result<MovedRow, Fault> {
    let kind = KeyKind::of(&key).row();
    let malformed = |detail: String| Fault::MalformedRow {
        key: format!("{key:?}"),
        detail,
    };
    let row = decode_row(kind, value).map_err(|error| malformed(error.to_string()))?;
    match key {
        Key::Tenant(tenant, key) => Ok(MovedRow {
            tenant,
            key,
            row: Some(row),
        }),
        Key::Shard(_) => Err(malformed("it is not a tenant's".to_owned())),
    }
}
