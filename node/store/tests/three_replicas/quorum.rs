//! A healthy majority serves, whatever the links of the leader do.

use std::time::Duration;

use waggle_domain::cluster::meta::ShardId;
use waggle_shard::Settings;

use super::cluster::{Cluster, NODES, node_of, settings, until};
use crate::raft_support::{TIMEOUT, create_tenant};

const SHARD: ShardId = ShardId(1);

/// Drops everything sent to the leader, whose own messages still arrive. Returns its node.
fn deafen_leader(cluster: &Cluster) -> u64 {
    let deaf = node_of(&cluster.leader(SHARD));
    cluster.links.cut.lock().unwrap().extend(NODES.map(|node| (node, deaf)));
    deaf
}

async fn assert_replaced(cluster: &Cluster, deaf: u64) {
    until("another node is the leader", || node_of(&cluster.leader(SHARD)) != deaf).await;
    cluster.write(SHARD, 3).await;
    cluster.leader(SHARD).linearizable_read(TIMEOUT).await.unwrap();
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_leader_that_retries_an_entry_without_a_quorum_is_replaced() {
    let cluster = Cluster::start_with(Settings {
        dormant_after: None,
        ..settings()
    })
    .await;
    cluster.write(SHARD, 1).await;
    let deaf = deafen_leader(&cluster);
    let old = cluster.handle(deaf, SHARD).unwrap();
    assert!(old.propose(create_tenant(2), Duration::from_millis(100)).await.is_err());
    assert_replaced(&cluster, deaf).await;
    cluster.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_dormant_leader_without_a_quorum_is_replaced() {
    let cluster = Cluster::start().await;
    cluster.write_to_all(1).await;
    cluster.falls_asleep().await;
    let deaf = deafen_leader(&cluster);
    assert_replaced(&cluster, deaf).await;
    cluster.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn dormant_shards_wake_and_serve_over_slow_links_with_the_default_timeouts() {
    let cluster = Cluster::start_with(Settings {
        dormant_after: Some(Duration::from_millis(500)),
        ..Settings::default()
    })
    .await;
    cluster.write_to_all(1).await;
    // The second round trip is longer than the heartbeat interval.
    for (number, millis) in [(2, 180), (3, 250)] {
        *cluster.links.round_trip.lock().unwrap() = Duration::from_millis(millis);
        cluster.falls_asleep().await;
        cluster
            .leader(SHARD)
            .propose(create_tenant(number), TIMEOUT)
            .await
            .unwrap();
        cluster.leader(ShardId(2)).linearizable_read(TIMEOUT).await.unwrap();
    }
    cluster.stop().await;
}
