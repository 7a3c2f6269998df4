//! A healthy majority serves, whatever the links of the leader do.

use std::collections::BTreeSet;
use std::time::{Duration, Instant};

use waggle_domain::cluster::meta::ShardId;
use waggle_shard::{Settings, ShardHandle};

use super::cluster::{Cluster, NODES, SOON, node_of, replica_of, settings, until};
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

/// A cluster that stays awake, and a leader whose followers have its whole log.
async fn settled_leader() -> (Cluster, ShardHandle) {
    let cluster = Cluster::start_with(Settings {
        dormant_after: None,
        ..Settings::default()
    })
    .await;
    cluster.write(SHARD, 1).await;
    let leader = cluster.leader(SHARD);
    until("the followers have the log", || has_replicated(&cluster, &leader)).await;
    (cluster, leader)
}

fn has_replicated(cluster: &Cluster, leader: &ShardHandle) -> bool {
    let last = leader.status().last_index;
    cluster.handles(SHARD).iter().all(|it| it.status().last_index >= last)
}

/// The first response commits the entry, so the leader sends the other follower a commit notice. That follower's response to the
/// entry ends at the same log ID, and must not be taken for a response to the notice.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn responses_from_before_a_read_do_not_confirm_it() {
    let (cluster, leader) = settled_leader().await;
    let links = &cluster.links;
    let followers: Vec<u64> = NODES.into_iter().filter(|node| *node != node_of(&leader)).collect();
    let before = leader.status().last_index;
    links.held.send_modify(|held| held.extend(&followers));
    // The entry stays in the log after its caller has given up.
    assert!(
        leader
            .propose(create_tenant(2), Duration::from_millis(50))
            .await
            .is_err()
    );
    until("the followers have the entry", || {
        leader.status().last_index > before && has_replicated(&cluster, &leader)
    })
    .await;
    links
        .cut
        .lock()
        .unwrap()
        .extend(NODES.map(|node| (node_of(&leader), node)));

    let release = async {
        for follower in &followers {
            tokio::time::sleep(Duration::from_millis(50)).await;
            links.held.send_modify(|held| held.retain(|node| node != follower));
        }
    };
    let (read, ()) = tokio::join!(leader.linearizable_read(Duration::from_secs(1)), release);
    assert!(read.is_err(), "{read:?}");
    cluster.stop().await;
}

/// Gives up a change to one voter when every replica has its first entry. Returns that voter.
///
/// On a busy machine a leader may have lost its lease, and then refuses the change before it writes anything. So that is tried again.
async fn interrupt_change(cluster: &Cluster) -> u64 {
    let deadline = Instant::now() + SOON;
    loop {
        let leader = cluster.leader(SHARD);
        cluster.links.held.send_modify(|held| held.extend(NODES));
        let is_joint = || cluster.handles(SHARD).iter().all(|it| it.status().is_joint);
        let refusal = tokio::select! {
            result = leader.set_voters(BTreeSet::from([leader.replica()]), TIMEOUT) => result.err(),
            () = until("every replica has the joint configuration", is_joint) => None,
        };
        cluster.links.held.send_modify(BTreeSet::clear);
        let Some(refusal) = refusal else {
            return leader.replica();
        };
        assert!(Instant::now() < deadline, "no leader takes the change: {refusal}");
        cluster.write(SHARD, 2).await;
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn any_change_of_members_finishes_an_interrupted_one() {
    let (cluster, _) = settled_leader().await;
    let voter = interrupt_change(&cluster).await;
    until("the joint configuration is committed", || {
        cluster.leader(SHARD).status().half_changed
    })
    .await;

    let deadline = Instant::now() + SOON;
    while let Err(refusal) = cluster.leader(SHARD).remove_learners(BTreeSet::new(), TIMEOUT).await {
        assert!(Instant::now() < deadline, "no leader takes the change: {refusal}");
        tokio::time::sleep(Duration::from_millis(20)).await;
    }
    until("one voter is left", || cluster.leader(SHARD).status().voters == [voter]).await;
    cluster.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_transfer_to_an_unreachable_target_costs_one_election() {
    let (cluster, leader) = settled_leader().await;
    let target = NODES.into_iter().find(|node| *node != node_of(&leader)).unwrap();
    cluster.links.isolate(target, false);
    let before = leader.status().term;
    // The third replica may win the election instead, which counts as a transfer.
    let _ = leader
        .transfer_leader(replica_of(SHARD, target), Duration::from_secs(20))
        .await;
    cluster.write(SHARD, 2).await;
    // Both may campaign. Repeated transfers would have cost about twenty terms.
    assert!(cluster.leader(SHARD).status().term <= before + 4);
    cluster.stop().await;
}
