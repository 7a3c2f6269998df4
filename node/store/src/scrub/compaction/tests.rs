use std::collections::BTreeMap;

use waggle_domain::cluster::meta::{ClusterId, NodeId};

use super::*;
use crate::{Identity, Start, StoreOptions};

/// Its files are not compressed.
const FAMILY: Family = Family::Vector;

/// A column family with small files, in which each value is unique.
struct Table<'a> {
    database: &'a Database,
    live: BTreeMap<u8, String>,
    written: u32,
}

fn with_table(test: impl FnOnce(Table<'_>)) {
    let (folder, cluster, node) = (tempfile::tempdir().unwrap(), ClusterId([1; 16]), NodeId(1));
    let options = StoreOptions::development(Start::Fresh(Identity { cluster, node }));
    let database = Database::open(folder.path(), &options).unwrap();
    let options = [
        ("target_file_size_base", "16384"),
        ("max_bytes_for_level_base", "65536"),
        ("disable_auto_compactions", "true"),
    ];
    database
        .rocks()
        .set_options_cf(database.family(FAMILY).unwrap(), &options)
        .unwrap();
    let mut table = Table {
        database: &database,
        live: BTreeMap::new(),
        written: 0,
    };
    (0..200).for_each(|key| table.put(key));
    table.scrub(0, 255);
    test(table);
}

impl Table<'_> {
    fn put(&mut self, key: u8) {
        self.written += 1;
        let (value, family) = (
            format!("{key:03}{:05}", self.written),
            self.database.family(FAMILY).unwrap(),
        );
        self.database
            .rocks()
            .put_cf(family, [key], format!("value={value:1000}"))
            .unwrap();
        self.live.insert(key, value);
    }

    fn scrub(&self, first: u8, last: u8) {
        self.database
            .rocks()
            .flush_cf(self.database.family(FAMILY).unwrap())
            .unwrap();
        assert!(
            self.database
                .drop_old_versions(FAMILY, (&[first], &[last]), &|| false)
                .unwrap()
        );
        let mut stored = Vec::new();
        for name in self.files() {
            let bytes = std::fs::read(self.database.database_path().join(&name[1..])).unwrap();
            stored.extend(
                String::from_utf8_lossy(&bytes)
                    .split("value=")
                    .skip(1)
                    .map(|rest| rest[..8].to_owned()),
            );
        }
        stored.retain(|value| (first..=last).contains(&value[..3].parse().unwrap()));
        stored.sort();
        assert_eq!(
            stored,
            Vec::from_iter(self.live.range(first..=last).map(|(_, value)| value.clone()))
        );
    }

    fn files(&self) -> BTreeSet<String> {
        let files = self.database.rocks().live_files().unwrap().into_iter();
        files
            .filter(|file| file.column_family_name == FAMILY.name())
            .map(|file| file.name)
            .collect()
    }
}

#[test]
fn only_the_file_with_an_old_value_is_rewritten() {
    with_table(|mut table| {
        let before = table.files();
        assert!(before.len() > 4, "{before:?}");
        table.put(100);
        table.scrub(0, 255);
        assert_eq!(before.difference(&table.files()).count(), 1);
    });
}

#[test]
fn a_value_that_a_snapshot_kept_in_the_last_level_is_dropped() {
    with_table(|mut table| {
        let (rocks, family) = (table.database.rocks(), table.database.family(FAMILY).unwrap());
        let snapshot = rocks.snapshot();
        table.put(100);
        rocks.compact_range_cf(family, Some([0]), Some([255]));
        drop(snapshot);
        table.scrub(0, 255);
    });
}

#[test]
fn only_live_values_remain_after_random_writes_snapshots_and_compactions() {
    with_table(|mut table| {
        let (rocks, family) = (table.database.rocks(), table.database.family(FAMILY).unwrap());
        let (mut state, mut snapshots) = (87_u64, Vec::new());
        let mut below = |end: u64| {
            state = state.wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1);
            ((state >> 33) % end) as u8
        };
        for _ in 0..400 {
            let key = below(250);
            match below(14) {
                0 => snapshots.push(rocks.snapshot()),
                1 => rocks.flush_cf(family).unwrap(),
                2 => rocks.compact_range_cf(family, Some([key]), Some([255])),
                3 => {
                    rocks.delete_cf(family, [key]).unwrap();
                    table.live.remove(&key);
                }
                4 => {
                    rocks.delete_range_cf(family, [key], [key + 4]).unwrap();
                    table.live.retain(|own, _| !(key..key + 4).contains(own));
                }
                5 => {
                    snapshots.clear();
                    table.scrub(key / 2, key);
                }
                _ => table.put(key),
            }
        }
    });
}
