//! Damage behind the caches of an open database, and the files that a repair in place sets aside.

#![allow(clippy::unwrap_used, reason = "a test")]

use std::fs;
use std::os::unix::fs::FileExt as _;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use waggle_domain::cluster::meta::ShardId;
use waggle_store::{Database, Fault, Start, StoreOptions};

use crate::raft_support::{self, OURS, config, create_tenant, new, open_store, start, stop};

const SHARD: ShardId = ShardId(0);

/// A database whose rows are in table files.
async fn filled(path: &Path) -> Arc<Database> {
    let store = open_store(path);
    let shards = start(&store, config(1, new)).await;
    for number in 0..200 {
        shards
            .get(SHARD)
            .unwrap()
            .propose(create_tenant(number), raft_support::TIMEOUT)
            .await
            .unwrap();
    }
    stop(shards, store).await;
    Database::open(path, &StoreOptions::development(Start::Known(OURS))).unwrap()
}

fn largest(path: &Path, part: &str) -> PathBuf {
    let files = fs::read_dir(path.join("db"))
        .unwrap()
        .map(|entry| entry.unwrap().path());
    let named = files.filter(|file| file.file_name().unwrap().to_string_lossy().contains(part));
    named.max_by_key(|file| file.metadata().unwrap().len()).unwrap()
}

/// A position in a file of this size.
type Offset = fn(usize) -> usize;

#[tokio::test]
async fn a_flipped_bit_is_found_in_a_cached_block_a_footer_and_the_manifest() {
    let directory = tempfile::tempdir().unwrap();
    let path = directory.path().join("data");
    // With corruption on record, no compaction replaces the file that is spoiled here.
    filled(&path).await.damage().record(SHARD, "Corruption: a checksum");
    let database = Database::open(&path, &StoreOptions::development(Start::Known(OURS))).unwrap();
    let check = || database.check_files(SHARD, &mut || true);
    let places: [(&str, Offset); 4] = [
        (".sst", |size| size / 3),
        (".sst", |size| size - 3),
        ("MANIFEST", |_| 20),
        ("CURRENT", |_| 2),
    ];
    for (part, place) in places {
        assert_eq!(check(), Ok(true));
        let file = largest(&path, part);
        let sound = fs::read(&file).unwrap();
        let offset = place(sound.len());
        // In place, because the database may append to its manifest meanwhile.
        let file = fs::File::options().write(true).open(file).unwrap();
        file.write_all_at(&[sound[offset] ^ 4], offset as u64).unwrap();
        assert!(matches!(check(), Err(Fault::Damaged { .. })), "{part}: {:?}", check());
        file.write_all_at(&[sound[offset]], offset as u64).unwrap();
    }
    assert_eq!(database.check_files(SHARD, &mut || false), Ok(false));
}

#[tokio::test]
async fn a_scrub_waits_for_a_corrupt_database_and_removes_one_that_was_set_aside() {
    let directory = tempfile::tempdir().unwrap();
    let path = directory.path().join("data");
    let scrub = |database: &Database| {
        let mut scrub = database.begin_scrub(&"acme".parse().unwrap(), vec![(SHARD, 0)]);
        database.scrub(&mut scrub, &|| false).unwrap()
    };
    let database = filled(&path).await;
    database.damage().record(SHARD, "outvoted");
    database.damage().record(SHARD, "Corruption: a checksum");
    assert!(scrub(&database).is_some_and(|why| why.contains("corrupt")));
    drop(database);

    // The second time stands for a start after a crash.
    let [_, database] = [0, 1].map(|round| {
        Database::set_aside(&path).unwrap();
        Some(Database::open(&path, &StoreOptions::development(Start::Fresh(OURS))).unwrap()).filter(|_| round == 1)
    });
    let database = database.unwrap();
    assert!(database.damage().all().is_empty() && database.applied_state(SHARD).unwrap().is_none());
    assert!(largest(&path.join("damaged"), ".sst").exists());
    assert_eq!(scrub(&database), None);
    assert!(!Database::has_set_aside(&path));
}
