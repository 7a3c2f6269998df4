//! A follower whose entries are gone from the log of its leader.

use std::path::PathBuf;
use std::time::Duration;

use tokio::task::JoinSet;
use waggle_domain::cluster::meta::ShardId;
use waggle_shard::Settings;

use super::cluster::{Cluster, NODES, node_of, replica_of, settings, until};
use crate::raft_support::{TIMEOUT, create_tenant};

const SHARD: ShardId = ShardId(1);
/// Consensus removes 512 entries at a time.
const WRITES: u32 = 1500;

/// Files of snapshots that a node has written or received.
fn files(cluster: &Cluster, node: u64) -> Vec<PathBuf> {
    let home = cluster.stores[&node]
        .database()
        .path()
        .join("snapshots")
        .join(SHARD.0.to_string());
    let Ok(entries) = std::fs::read_dir(home) else {
        return Vec::new();
    };
    entries.map(|entry| entry.unwrap().path()).collect()
}

async fn write_many(cluster: &Cluster, first: u32) {
    let leader = cluster.leader(SHARD);
    let mut writers = JoinSet::new();
    for writer in 0..50 {
        let leader = leader.clone();
        writers.spawn(async move {
            for number in (first + writer..first + WRITES).step_by(50) {
                leader.propose(create_tenant(number), TIMEOUT).await.unwrap();
            }
        });
    }
    writers.join_all().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn it_gets_the_whole_state_whose_files_are_written_for_it_alone() {
    let cluster = Cluster::start_with(Settings {
        snapshot_after_entries: 300,
        log_entries_kept: 50,
        // The leader must keep its only follower, even if fifty writers starve that for a moment.
        election_timeout: (Duration::from_secs(3), Duration::from_secs(4)),
        dormant_after: None,
        ..settings()
    })
    .await;
    cluster.write(SHARD, 0).await;
    let leader = node_of(&cluster.leader(SHARD));
    let absent = NODES.into_iter().find(|node| *node != leader).unwrap();
    cluster.stop_node(absent).await;
    write_many(&cluster, 1).await;
    let purged = || cluster.leader(SHARD).status().purged_index;
    until("old entries go", || purged() > Some(100)).await;
    for node in NODES {
        assert!(files(&cluster, node).is_empty(), "nobody needed any: node {node}");
    }

    // The leader cannot write them at first, which harms nobody and is tried again.
    let home = cluster.stores[&leader].database().path().join("snapshots");
    std::fs::create_dir_all(&home).unwrap();
    let in_the_way = home.join(SHARD.0.to_string());
    std::fs::write(&in_the_way, b"").unwrap();
    cluster.start_node(absent, true).await;
    cluster.write(SHARD, WRITES + 1).await;
    assert_eq!(cluster.leader(SHARD).status().halted, None);
    std::fs::remove_file(&in_the_way).unwrap();

    let (there, here) = (cluster.handle(absent, SHARD).unwrap(), cluster.leader(SHARD));
    until("it is level", || {
        there.status().applied_index >= here.status().applied_index
    })
    .await;
    let digest = |node| cluster.stores[&node].database().digest(SHARD).unwrap();
    until("all are equal", || {
        NODES.into_iter().all(|node| digest(node) == digest(leader))
    })
    .await;
    assert!(
        !files(&cluster, node_of(&cluster.leader(SHARD))).is_empty(),
        "they stay for others"
    );

    write_many(&cluster, 2 * WRITES).await;
    until("they go with the log behind them", || {
        NODES.into_iter().all(|node| files(&cluster, node).is_empty())
    })
    .await;
    until("and it goes on by the log", || {
        there.status().applied_index >= here.status().applied_index
    })
    .await;
    cluster.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_purge_that_the_leader_postponed_completes_after_a_leadership_transfer() {
    let cluster = Cluster::start_with(Settings {
        dormant_after: None,
        ..settings()
    })
    .await;
    cluster.write(SHARD, 0).await;
    let first = node_of(&cluster.leader(SHARD));
    let absent = NODES.into_iter().find(|node| *node != first).unwrap();
    cluster.stop_node(absent).await;
    cluster.write(SHARD, 1).await;

    let leader = cluster.leader(SHARD);
    let index = leader.status().applied_index.unwrap();
    let request_until = async |reached: &dyn Fn() -> bool| {
        let requests = async {
            while !reached() {
                leader.purge_log_through(index).await.unwrap();
                tokio::time::sleep(Duration::from_millis(20)).await;
            }
        };
        tokio::time::timeout(Duration::from_secs(30), requests).await.unwrap();
    };
    request_until(&|| leader.status().snapshot_index >= Some(index)).await;

    // The entries are in flight to the stopped node until its next retry fails.
    leader.purge_log_through(index).await.unwrap();
    let target = NODES
        .into_iter()
        .find(|node| ![absent, node_of(&leader)].contains(node));
    let target = replica_of(SHARD, target.unwrap());
    leader.transfer_leader(target, TIMEOUT).await.unwrap();

    request_until(&|| leader.status().purged_index >= Some(index)).await;
    let store = &cluster.stores[&node_of(&leader)];
    until("the purge is stored", || {
        store.database().is_log_purged(SHARD, index).unwrap()
    })
    .await;
    cluster.stop().await;
}
