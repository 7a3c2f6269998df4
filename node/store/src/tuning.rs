//! What RocksDB is told about our data.

use rocksdb::{
    BlockBasedIndexType, BlockBasedOptions, Cache, DBCompressionType, DBRecoveryMode, Env, LogLevel, LruCacheOptions,
    Options,
};

use crate::key_kind::Family;
use crate::options::{Start, StoreOptions};

/// An erasure rewrites each table that has one of its rows.
const TABLE_BYTES: u64 = 4 << 20;
/// Bytes of a table that the disk is given at once.
const BYTES_PER_SYNC: u64 = 512 << 10;
/// Most bytes of tables a second. RocksDB sets the rate between this and a twentieth of it, 102 MiB, by what there was to write
/// lately.
const TABLE_RATE_MAX: i64 = 2 << 30;
/// Microseconds between two portions of the rate, which are 1 MiB at the lowest.
const TABLE_RATE_PERIOD: i64 = 10_000;
/// One of so many portions goes to merges although there is something to flush: RocksDB's default.
const TABLE_RATE_FAIRNESS: i32 = 10;
/// The share of a write buffer that its Bloom filter takes: about 10 bits for a row of 128 bytes.
const WRITE_BUFFER_FILTER_SHARE: f64 = 0.01;

pub(crate) fn database_options(options: &StoreOptions, fresh: bool) -> Result<Options, rocksdb::Error> {
    // First, because these are only to be had as text, which gives new options. A limit of the rate would else take the place of
    // the one that slows writers down before they must be stopped: 16 MiB a second, RocksDB's default.
    let mut rocks =
        Options::default().get_options_from_string("strict_bytes_per_sync=true;delayed_write_rate=16777216")?;
    // Families are made with the database. One that is missing later is damage, not something to make up for.
    rocks.create_if_missing(fresh);
    rocks.create_missing_column_families(fresh);
    rocks.set_error_if_exists(fresh);

    // With recycled files PointInTime is the only sound mode: others turn recycling off silently.
    rocks.set_wal_recovery_mode(DBRecoveryMode::PointInTime);
    rocks.set_recycle_log_file_num(options.wal_recycled_files);
    rocks.set_track_and_verify_wals_in_manifest(true);
    rocks.set_max_total_wal_size(options.wal_bytes_max);

    rocks.set_db_write_buffer_size(options.write_buffers_bytes);
    rocks.set_max_open_files(options.open_files_max);
    rocks.set_max_background_jobs(options.background_jobs_max);
    // Compaction must not starve the log writer.
    let mut env = Env::new()?;
    env.lower_thread_pool_cpu_priority();
    rocks.set_env(&env);
    rocks.set_avoid_unnecessary_blocking_io(true);
    // Nor must its bytes: a log sync waits behind all that the disk was given before, so tables go there in small portions,
    // one after the other, and at a rate (docs/develop/design/storage.md).
    rocks.set_bytes_per_sync(BYTES_PER_SYNC);
    rocks.set_writable_file_max_buffer_size(BYTES_PER_SYNC);
    rocks.set_auto_tuned_ratelimiter(TABLE_RATE_MAX, TABLE_RATE_PERIOD, TABLE_RATE_FAIRNESS);

    rocks.set_keep_log_file_num(4);
    rocks.set_max_log_file_size(4 << 20);
    rocks.set_log_level(LogLevel::Warn);
    rocks.set_stats_dump_period_sec(0);
    rocks.set_stats_persist_period_sec(0);
    rocks.set_max_manifest_file_size(64 << 20);
    Ok(rocks)
}

/// Least bytes of one part of the cache: with RocksDB's own choice a small cache has 64 parts that hold a few blocks each.
const CACHE_PART_BYTES_MIN: usize = 4 << 20;

pub(crate) fn block_cache(bytes: usize) -> Cache {
    let parts = (bytes / CACHE_PART_BYTES_MIN).clamp(1, 64);
    let mut options = LruCacheOptions::default();
    options.set_capacity(bytes);
    options.set_num_shard_bits(parts.ilog2().try_into().unwrap_or(0));
    Cache::new_lru_cache_opts(&options)
}

/// A full write buffer of one family holds one of so many parts of the budget. Replicas get the same writes: with buffers of
/// one size all nodes would write their tables in the same moment, and a write would find no majority that has time for it.
const fn write_buffer_shares(start: Start) -> usize {
    match start {
        Start::Fresh(identity) | Start::Known(identity) => match identity.node.0 % 3 {
            0 => 4,
            1 => 5,
            _ => 6,
        },
        Start::Any => 4,
    }
}

pub(crate) fn family_options(family: Family, options: &StoreOptions, cache: &Cache) -> Options {
    let mut table = BlockBasedOptions::default();
    table.set_block_cache(cache);
    // Inside the cache, so that they count against its budget.
    table.set_cache_index_and_filter_blocks(true);
    table.set_pin_l0_filter_and_index_blocks_in_cache(true);
    // In parts, because filter and index of a whole file are hundreds of kilobytes: a small cache that holds them in one
    // piece throws them out again and again, and every look-up of a large database reads and sums one anew.
    table.set_index_type(BlockBasedIndexType::TwoLevelIndexSearch);
    table.set_partition_filters(true);
    table.set_metadata_block_size(4 << 10);
    table.set_pin_top_level_index_and_filter(true);
    table.set_format_version(5);
    let mut rocks = Options::default();
    rocks.set_write_buffer_size((options.write_buffers_bytes / write_buffer_shares(options.start)).max(1 << 20));
    rocks.set_target_file_size_base(TABLE_BYTES);
    // The deletions of an erasure make a small file whose keys lie far apart. With this limit it is divided on its way down. Otherwise
    // it is moved whole, and then every file between its first key and its last is rewritten.
    rocks.set_max_compaction_bytes(3 * TABLE_BYTES);
    rocks.set_max_bytes_for_level_base(128 << 20);
    match family {
        // Read by ranges, soon deleted by ranges: a filter would never be asked.
        Family::RaftLog => {
            // As a rule entries are gone before that many files are there: merged earlier, each would be written twice.
            rocks.set_level_zero_file_num_compaction_trigger(16);
            rocks.set_level_zero_slowdown_writes_trigger(32);
            rocks.set_level_zero_stop_writes_trigger(48);
        }
        _ => {
            table.set_bloom_filter(10.0, false);
            // Every write asks for rows that do not exist yet, and would search each write buffer for them.
            rocks.set_memtable_prefix_bloom_ratio(WRITE_BUFFER_FILTER_SHARE);
            rocks.set_memtable_whole_key_filtering(true);
        }
    }
    table.set_block_size(match family {
        Family::Transcript => 16 << 10,
        Family::Vector => 8 << 10,
        _ => 4 << 10,
    });
    rocks.set_compression_type(match family {
        Family::Vector | Family::RaftMeta | Family::RaftLog => DBCompressionType::None,
        _ => DBCompressionType::Lz4,
    });
    rocks.set_block_based_table_factory(&table);
    rocks
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use waggle_domain::cluster::meta::{ClusterId, NodeId};

    use super::write_buffer_shares;
    use crate::options::{Identity, Start};

    #[test]
    fn three_neighbours_fill_their_write_buffers_at_different_times() {
        let cluster = ClusterId([1; 16]);
        for first in 1..=4 {
            let shares = |node| {
                write_buffer_shares(Start::Known(Identity {
                    cluster,
                    node: NodeId(node),
                }))
            };
            let different: BTreeSet<usize> = (first..first + 3).map(shares).collect();
            assert_eq!(different.len(), 3, "nodes from {first} on");
        }
    }
}
