//! What a restore does with compressed turns and with the cluster's policy.

#![allow(clippy::unwrap_used, reason = "a test")]

use std::path::Path;
use std::sync::Arc;

use waggle_domain::base::format::FormatVersion;
use waggle_domain::base::id::TurnId;
use waggle_domain::base::time::Millis;
use waggle_domain::cluster::meta::{ClusterId, NodeId, NodeInfo, ShardId};
use waggle_domain::governance::policy::{Pattern, Policy};
use waggle_domain::graph::transcript::storage::{Body, TranscriptKey, TranscriptRow};
use waggle_domain::state::tables::{Key, Row, ShardKey, TenantKey, typed};
use waggle_node::{ClusterOrigin, EngineOptions, Identity, NoPeers, NodeOptions, Rebuild, Shape};
use waggle_shard::Settings;
use waggle_store::{Database, Start, StoreOptions, put_backup_row};

fn store_options(start: Start) -> StoreOptions {
    StoreOptions {
        reserve_bytes: 0,
        ..StoreOptions::development(start)
    }
}

fn begin(folder: &Path) -> Rebuild {
    let identity = Identity {
        cluster: ClusterId([7; 16]),
        node: NodeId(1),
    };
    let options = NodeOptions {
        data_dir: folder.join("store"),
        store: store_options(Start::Fresh(identity)),
        identity,
        no_other_copies: false,
        cluster_dir: folder.join("cluster"),
        origin: ClusterOrigin::Known,
        address: String::new(),
        zone: String::new(),
        weight: NodeInfo::WEIGHT,
        incarnation: [1; 16],
        formats: waggle_config::format::supported(),
        dial: Arc::new(NoPeers),
        raft: Settings::default(),
        engine: EngineOptions::default(),
    };
    let shape = Shape {
        shards: 1,
        replication: 1,
        format: FormatVersion::SECOND,
        secret_marks: Vec::new(),
        tenant: None,
    };
    Rebuild::create(&options, shape, Millis(1_000)).unwrap()
}

fn file_of(key: &Key, row: &Row) -> Vec<u8> {
    let mut file = Vec::new();
    put_backup_row(&mut file, key, row);
    file
}

#[test]
fn a_body_that_is_larger_than_it_claims_stops_the_restore_and_is_named() {
    let folder = tempfile::tempdir().unwrap();
    let body = TranscriptKey::Body(TurnId::from_bytes([1; 16]));
    let named = format!("{body:?}");
    let key = Key::Tenant("acme".parse().unwrap(), TenantKey::Transcript(body));
    let bomb = TranscriptRow::Body(Body {
        frame: waggle_compress::compress(&vec![0; 40 << 20]).unwrap(),
        text: "a".repeat(1_024),
    });
    let file = file_of(&key, &Row::Transcript(Box::new(bomb)));
    let error = begin(folder.path()).load(&file).unwrap_err().to_string();
    assert!(error.contains(&named) && error.contains("corrupt"), "{error}");
    assert!(!folder.path().join("store").exists() && !folder.path().join("store.partial").exists());
}

#[test]
fn data_shards_start_with_the_policy_of_the_cluster() {
    let folder = tempfile::tempdir().unwrap();
    let mut policy = Policy {
        version: 3,
        ..Policy::default()
    };
    policy.set("redaction", Pattern::document(), Some(1));
    let file = file_of(&Key::Shard(ShardKey::ClusterPolicy), &Row::Policy(policy.clone()));
    let mut rebuild = begin(folder.path());
    rebuild.load(&file).unwrap();
    rebuild.finish().unwrap();
    let database = Database::open(&folder.path().join("store"), &store_options(Start::Any)).unwrap();
    assert_eq!(database.read(ShardId(1), typed::cluster_policy).unwrap(), policy);
}
