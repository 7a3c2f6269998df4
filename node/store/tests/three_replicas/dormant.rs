//! Shards fall asleep together, wake for whoever needs them, and are led again when the node of their leader is lost.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::{Duration, Instant};

use waggle_domain::cluster::meta::ShardId;
use waggle_shard::{CallKind, ShardHandle, Unavailable};

use super::cluster::{Cluster, NODES, SOON, node_of, shards, until};
use crate::raft_support::{TIMEOUT, create_tenant};

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn unused_shards_fall_asleep_and_a_write_or_a_read_wakes_the_one_that_it_needs() {
    let cluster = Cluster::start().await;
    cluster.write_to_all(1).await;
    cluster.falls_asleep().await;
    let terms = cluster.terms();

    let (written, read) = (ShardId(1), ShardId(2));
    let leader = cluster.leader(written);
    let began = Instant::now();
    let first = leader.propose(create_tenant(2), TIMEOUT).await.unwrap();
    println!("the first write after a sleep took {:?}", began.elapsed());
    assert!(!leader.is_dormant(), "its leader ticks again");
    for handle in cluster.handles(written) {
        until("every replica has the write", || {
            handle.status().applied_index >= Some(first.log_index)
        })
        .await;
    }
    cluster.leader(read).linearizable_read(TIMEOUT).await.unwrap();
    assert!(!cluster.leader(read).is_dormant());

    cluster.falls_asleep().await;
    assert_eq!(cluster.terms(), terms, "nobody was elected for it");
    cluster.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_lost_node_is_replaced_in_all_shards_that_slept_under_it() {
    let cluster = Cluster::start().await;
    cluster.write_to_all(1).await;
    cluster.falls_asleep().await;
    let lost = node_of(&cluster.leader(ShardId(1)));
    let led: Vec<ShardId> = shards()
        .filter(|shard| node_of(&cluster.leader(*shard)) == lost)
        .collect();

    cluster.links.isolate(lost, false);
    for shard in &led {
        until("somebody else leads", || node_of(&cluster.leader(*shard)) != lost).await;
        cluster.write(*shard, 2).await;
    }
    // The old leader sleeps on and knows nothing of it. It must not take a write either.
    let old = cluster.handle(lost, led[0]).unwrap();
    assert!(old.leads());
    let refused = old.propose(create_tenant(3), Duration::from_secs(2)).await;
    assert_eq!(refused, Err(Unavailable::NoQuorum.into()));

    cluster.links.isolate(lost, true);
    cluster.falls_asleep().await;
    for shard in shards() {
        let applied: BTreeSet<_> = cluster
            .handles(shard)
            .iter()
            .map(|h| h.status().applied_index)
            .collect();
        assert_eq!(applied.len(), 1, "{shard}");
    }
    cluster.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_leader_that_is_gone_from_a_node_that_lives_is_replaced() {
    let cluster = Cluster::start().await;
    cluster.write_to_all(1).await;
    cluster.falls_asleep().await;
    let shard = ShardId(1);
    let node = node_of(&cluster.leader(shard));
    let running = Arc::clone(&cluster.links.running.lock().unwrap()[&node]);
    running.remove(shard, TIMEOUT).await.unwrap();
    drop(running);
    until("somebody leads", || {
        cluster.handles(shard).iter().any(ShardHandle::leads)
    })
    .await;
    cluster.write(shard, 2).await;
    cluster.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn followers_notice_that_the_node_of_their_leader_has_started_anew() {
    let cluster = Cluster::start().await;
    cluster.write_to_all(1).await;
    cluster.falls_asleep().await;
    let node = node_of(&cluster.leader(ShardId(1)));
    cluster.stop_node(node).await;
    cluster.start_node(node, true).await;
    cluster.write_to_all(2).await;
    cluster.falls_asleep().await;
    cluster.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_follower_that_does_not_answer_keeps_its_leader_awake() {
    let cluster = Cluster::start().await;
    cluster.write_to_all(1).await;
    let leader = cluster.leader(ShardId(1));
    let silent = NODES.into_iter().find(|node| *node != node_of(&leader)).unwrap();
    // A write is answered when two of three have it, and a leader whose follower lacks entries never asks whether it may
    // sleep. Who sleeps has everything.
    cluster.falls_asleep().await;
    cluster.links.set(node_of(&leader), silent, false);
    let sent = |cluster: &Cluster| cluster.links.sent(node_of(&leader), silent, CallKind::Vouch);
    let before = sent(&cluster);
    let asked = |cluster: &Cluster| sent(cluster) - before;
    let (deadline, mut asleep_since) = (Instant::now() + SOON, None);
    // Often enough that it asked, gave up, and asked again.
    while asked(&cluster) < 20 {
        assert!(Instant::now() < deadline, "it does not ask");
        if leader.is_dormant() {
            // It asks once, and wakes when no answer has come within an election timeout.
            let since = *asleep_since.get_or_insert_with(Instant::now);
            assert!(
                since.elapsed() < Duration::from_millis(2500),
                "it sleeps without its follower"
            );
        } else {
            asleep_since = None;
        }
        tokio::time::sleep(Duration::from_millis(20)).await;
    }
    cluster.links.set(node_of(&leader), silent, true);
    cluster.falls_asleep().await;
    cluster.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_follower_that_lost_its_leader_alone_disturbs_nobody() {
    let cluster = Cluster::start().await;
    cluster.write_to_all(1).await;
    cluster.falls_asleep().await;
    let shard = ShardId(1);
    let (leader, before) = (cluster.leader(shard), cluster.terms());
    let alone = NODES.into_iter().find(|node| *node != node_of(&leader)).unwrap();
    let follower = cluster.handle(alone, shard).unwrap();
    cluster.links.set(node_of(&leader), alone, false);
    until("it wakes and would like to lead", || !follower.is_dormant()).await;
    let other = NODES
        .into_iter()
        .find(|node| ![alone, node_of(&leader)].contains(node))
        .unwrap();
    let wishes = || cluster.links.sent(alone, other, CallKind::PreVote);
    let before_wishes = wishes();
    until("it has wished several times", || wishes() >= before_wishes + 10).await;
    assert_eq!(
        cluster.leader(shard).status().term,
        before[&shard],
        "the other follower refused"
    );
    assert!(leader.leads());
    cluster.links.set(node_of(&leader), alone, true);
    cluster.falls_asleep().await;
    assert_eq!(cluster.leader(shard).status().term, before[&shard]);
    cluster.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_node_that_is_alone_says_that_its_shards_have_no_leader() {
    let cluster = Cluster::start().await;
    cluster.write_to_all(1).await;
    let is_led = |node, shard| cluster.handle(node, shard).unwrap().status().is_led;
    let are_led = |nodes: &[u64]| nodes.iter().all(|node| shards().all(|shard| is_led(*node, shard)));
    until("everybody has a leader", || are_led(&NODES)).await;
    cluster.falls_asleep().await;
    assert!(are_led(&NODES), "asleep, too");

    // Consensus on it goes on naming the old leaders, itself among them.
    cluster.links.isolate(1, false);
    until("it knows that it is alone", || shards().all(|shard| !is_led(1, shard))).await;
    until("the others go on", || are_led(&[2, 3])).await;
    cluster.links.isolate(1, true);
    until("it is back", || are_led(&NODES)).await;
    cluster.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn who_follows_a_leader_that_no_majority_answers_says_that_nobody_leads() {
    let cluster = Cluster::start().await;
    cluster.write_to_all(1).await;
    let shard = ShardId(1);
    let deaf = node_of(&cluster.leader(shard));
    let is_led = |node| cluster.handle(node, shard).unwrap().status().is_led;
    until("everybody has a leader", || NODES.into_iter().all(is_led)).await;

    // Only the leader's messages arrive, so the followers hear it and cannot elect another.
    let others = || NODES.into_iter().filter(|node| *node != deaf);
    cluster
        .links
        .cut
        .lock()
        .unwrap()
        .extend(others().flat_map(|other| NODES.map(|to| (other, to))));
    until("nobody is led", || !NODES.into_iter().any(is_led)).await;
    cluster.links.cut.lock().unwrap().clear();
    until("everybody is led again", || NODES.into_iter().all(is_led)).await;
    cluster.write(shard, 2).await;
    cluster.stop().await;
}
