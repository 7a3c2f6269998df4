//! What concerns all rows of a shard at once: their digest, their size, their removal.

use rocksdb::{Range, ReadOptions, ReadTier, WriteBatch};
use waggle_domain::cluster::meta::ShardId;
use waggle_domain::cluster::unit::Unit;

use crate::fault::Fault;
use crate::key_kind::{Family, MetaKind};
use crate::keys::{self, SHARD_BYTES};
use crate::open::Database;
use crate::tables::ShardView;

/// Bytes of rows that are hashed between two pauses.
const SLICE_BYTES: u64 = 64 << 10;

/// Up to this size, the rows of a family are counted and not estimated.
const COUNTED_BYTES_MAX: u64 = 1 << 20;

impl Database {
    /// A hash of all rows of a shard. Equal on replicas with equal applied index (I-02): it covers rows only, family by
    /// family in key order, and neither the shard's number nor anything of the Raft log. Reads every row, so it is for
    /// checks and not for requests.
    pub fn digest(&self, shard: ShardId) -> Result<[u8; 32], Fault> {
        Ok(self.view(shard).digest(&mut || true)?.unwrap_or_default())
    }

    /// Removes a shard from this node: rows, Raft log, vote. The caller made sure that the replica is gone for good;
    /// its replica id is never used again.
    pub fn drop_shard(&self, shard: ShardId) -> Result<(), Fault> {
        let (first, end) = keys::shard_range(shard);
        let mut batch = WriteBatch::new();
        for family in Family::ALL {
            batch.delete_range_cf(self.family(family)?, &first, &end);
        }
        self.row_sums.forget(shard);
        self.write_untracking(shard, None, batch, "drop a shard")
    }

    /// About how many bytes the rows of a shard or of a unit in it take, in table files and in memory. Reads the latter.
    pub fn size_of(&self, shard: ShardId, unit: Option<&Unit>) -> Result<u64, Fault> {
        let (first, end) = unit.map_or_else(|| keys::shard_range(shard), |unit| keys::unit_range(shard, unit));
        let mut bytes = 0;
        for family in Family::ROWS {
            let family = self.family(family)?;
            // The bytes of the rows, unless they exceed `most`.
            let read = |tier, most: u64| {
                let mut options = ReadOptions::default();
                options.set_read_tier(tier);
                options.set_iterate_upper_bound(end.as_slice());
                options.fill_cache(false);
                let (mut rows, mut bytes) = (self.rocks().raw_iterator_cf_opt(family, options), 0);
                rows.seek(&first);
                while let Some((key, value)) = rows.item().filter(|_| bytes <= most) {
                    bytes += (key.len() + value.len()) as u64;
                    rows.next();
                }
                (bytes <= most).then_some(bytes)
            };
            // The estimate of table files includes rows that have moved away, until a compaction.
            bytes += read(ReadTier::All, COUNTED_BYTES_MAX).unwrap_or_else(|| {
                let stored = self
                    .rocks()
                    .get_approximate_sizes_cf(family, &[Range::new(&first, &end)]);
                stored.iter().sum::<u64>() + read(ReadTier::Memtable, u64::MAX).unwrap_or(0)
            });
        }
        Ok(bytes)
    }

    /// The same of the rows alone.
    pub(crate) fn approximate_rows_bytes(&self, shard: ShardId) -> Result<u64, Fault> {
        self.approximate_bytes_in(shard, &Family::ROWS)
    }

    fn approximate_bytes_in(&self, shard: ShardId, families: &[Family]) -> Result<u64, Fault> {
        let (first, end) = keys::shard_range(shard);
        let mut bytes = 0_u64;
        for &family in families {
            let sizes = self
                .rocks()
                .get_approximate_sizes_cf(self.family(family)?, &[Range::new(&first, &end)]);
            bytes = bytes.saturating_add(sizes.iter().sum());
        }
        Ok(bytes)
    }
}

impl ShardView<'_> {
    /// [`Database::digest`] of this view. `go_on` is called between slices of rows, when no table file is held open. It may sleep,
    /// and ends the pass without a digest by returning false.
    pub fn digest(&self, go_on: &mut dyn FnMut() -> bool) -> Result<Option<[u8; 32]>, Fault> {
        self.check()?;
        let (first, _) = keys::shard_range(self.shard());
        let mut hasher = blake3::Hasher::new();
        // Replicas keep different parts of the log, so it is only read. A node cannot start with a corrupt one.
        let mut of_log = blake3::Hasher::new();
        for family in Family::ROWS.into_iter().chain([Family::RaftLog]) {
            let hasher = if family == Family::RaftLog {
                &mut of_log
            } else {
                &mut hasher
            };
            let mut from = Some(first.clone());
            while let Some(key) = from {
                if !go_on() {
                    return Ok(None);
                }
                from = self.hash_slice(family, &key, hasher)?;
            }
        }
        Ok(Some(hasher.finalize().into()))
    }

    /// Returns the key with which the next slice begins.
    fn hash_slice(&self, family: Family, from: &[u8], hasher: &mut blake3::Hasher) -> Result<Option<Vec<u8>>, Fault> {
        let failed = |error| Fault::read("hash the rows of a shard", error);
        let (database, (_, end)) = (self.database(), keys::shard_range(self.shard()));
        let options = || {
            let mut options = ReadOptions::default();
            self.at_this_moment(&mut options);
            options.set_iterate_upper_bound(end.as_slice());
            // A pass over everything must not push out what requests use.
            options.fill_cache(false);
            options
        };
        // A scan reads no filter, so a replica that was found damaged must also pass a look-up of every row.
        let look_up = database.damage().has(self.shard()).then(options);
        let family = database.family(family)?;
        let mut rows = database.rocks().raw_iterator_cf_opt(family, options());
        rows.seek(from);
        let until = hasher.count() + SLICE_BYTES;
        while let Some((key, value)) = rows.item() {
            if hasher.count() >= until {
                return Ok(Some(key.to_vec()));
            }
            if let Some(options) = &look_up {
                database
                    .rocks()
                    .get_pinned_cf_opt(family, key, options)
                    .map_err(failed)?;
            }
            hash_part(hasher, key.get(SHARD_BYTES..).unwrap_or_default());
            hash_part(hasher, value);
            rows.next();
        }
        rows.status().map(|()| None).map_err(failed)
    }

    /// The applied state that these rows are the result of.
    pub fn applied_state(&self) -> Result<Option<Vec<u8>>, Fault> {
        let mut options = ReadOptions::default();
        self.at_this_moment(&mut options);
        let (database, key) = (self.database(), keys::meta_key(self.shard(), MetaKind::Applied));
        let stored = database
            .rocks()
            .get_cf_opt(database.family(Family::RaftMeta)?, key, &options);
        stored.map_err(|error| Fault::read("read the applied state", error))
    }
}

/// With its length, so that the border between key and value is hashed too.
fn hash_part(hasher: &mut blake3::Hasher, part: &[u8]) {
    hasher.update(&u64::try_from(part.len()).unwrap_or(u64::MAX).to_be_bytes());
    hasher.update(part);
}
