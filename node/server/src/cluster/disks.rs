//! How the other nodes are: whether they answer, have room on their disks, and agree about the time. A leader that looks at its own
//! disk only would fill those of its followers, and then not even a deletion could be committed.

use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use tokio::time::Instant;
use waggle_domain::cluster::meta::{NodeId, NodeState, ShardId};
use waggle_proto::wire;
use waggle_proto::wire::meta_service_client::MetaServiceClient;

use crate::engine::Engine;
use crate::engine::disks::Disks;
use crate::jobs::{Job, Round};

/// How often other nodes are asked whether their disks have room.
const DISKS_EVERY: Duration = Duration::from_secs(2);
/// Clocks may differ by this much: an answer takes a moment, and no service for the time is that bad.
const CLOCK_OFF_MS: i64 = 60_000;

/// Hears how the disks of the other nodes are.
pub(crate) struct NodeProbes(pub(crate) Arc<Engine>);

impl Job for NodeProbes {
    const NAME: &str = "node_probes";
    const WAITS_FOR_RAISE: bool = false;
    const CALLS_PEERS: bool = true;
    const INTERVAL: Duration = DISKS_EVERY;
    const WAITS_AT_START: bool = true;

    async fn run(&mut self, round: &mut Round) {
        let engine = &*self.0;
        let placement = engine.placement.load().clone();
        let others = placement
            .nodes
            .iter()
            .filter(|node| node.id != engine.node && node.state != NodeState::Gone);
        let asked = others.map(|node| async {
            let status = async {
                let channel = engine.peers.channel(node.id, &node.address).ok()?;
                let mut client = MetaServiceClient::new(channel);
                let status = tokio::time::timeout(DISKS_EVERY, client.node_status(wire::NodeStatusRequest {})).await;
                Some(status.ok()?.ok()?.into_inner())
            };
            let began = Instant::now();
            let status = status.await;
            if status.is_some() {
                engine
                    .repair
                    .round_trips
                    .lock()
                    .entry(node.id.0)
                    .or_default()
                    .record(began.elapsed());
            }
            (node.id, status)
        });
        let heard = futures::future::join_all(asked).await;
        engine.repair.stalls.observe(&engine.shards.handles());
        let told = heard
            .iter()
            .filter_map(|(_, status)| status.as_ref()?.findings.as_ref());
        let reverted: Vec<u64> = told.clone().flat_map(|found| found.reverted_replicas.clone()).collect();
        let allowed = engine
            .findings()
            .repairs_in_place
            .into_iter()
            .chain(told.filter_map(|found| found.repairs_in_place));
        let changed = allowed
            .min()
            .filter(|is_allowed| *is_allowed != engine.in_place.is_allowed());
        if !reverted.is_empty() || changed.is_some() {
            let noted = self.0.blocking(move |engine| {
                engine.note_reverted(&reverted);
                Ok(changed.map_or(Ok(()), |is_allowed| engine.in_place.allow(is_allowed)))
            });
            if let Some(Err(why)) = round.check(noted.await) {
                round.fail(&why);
            }
        }
        observe(engine, &heard);
        let those = |is_one: fn(&wire::NodeStatusReply) -> bool| {
            let told = heard.iter().filter(|(_, status)| status.as_ref().is_some_and(is_one));
            told.map(|(node, _)| *node).collect()
        };
        let silent = heard
            .iter()
            .filter(|(_, status)| status.is_none())
            .map(|(node, _)| *node);
        let own = engine.clock.wall().0;
        let others = heard.iter().filter_map(|(_, status)| status.as_ref());
        // Nodes of the release before do not say.
        let ahead = others
            .map(|status| status.wall_ms)
            .filter(|wall| *wall > 0)
            .map(|wall| own - wall);
        engine
            .clock_ahead_ms
            .store(clock_ahead(ahead.collect()), Ordering::Relaxed);
        let mut disks = engine.disks.write();
        let now = Instant::now();
        let since = |node| (node, disks.silent.get(&node).copied().unwrap_or(now));
        *disks = Disks {
            full: those(|status| status.read_only),
            small: those(|status| status.too_small),
            silent: silent.map(since).collect(),
        };
    }
}

/// Tells the failure detector what the probes found, and what this node knows of itself.
fn observe(engine: &Engine, heard: &[(NodeId, Option<wire::NodeStatusReply>)]) {
    let (now, repair_after) = (engine.clock.monotonic(), engine.repair.upkeep().repair_after);
    let findings = |status: &wire::NodeStatusReply| status.findings.clone().unwrap_or_default();
    let others = heard
        .iter()
        .map(|(node, status)| (*node, status.as_ref().map(findings)));
    let own = (engine.node, Some(engine.findings()));
    let mut monitor = engine.repair.monitor.write();
    for (node, findings) in others.chain([own]) {
        match findings {
            None => monitor.silent(node, now, repair_after),
            Some(found) => {
                let damaged = found.damage.into_keys().map(ShardId).collect();
                monitor.answered(
                    node,
                    now,
                    damaged,
                    found.disputed_shards.into_iter().map(ShardId).collect(),
                );
                let [stalled, discardable] =
                    [found.stalled_replicas, found.discardable_replicas].map(FromIterator::from_iter);
                // A node that has just started may not know the present policy yet.
                let is_allowed = *engine.repair.is_in_place.lock() == Some(true);
                monitor.reported(
                    node,
                    stalled,
                    Some(discardable).filter(|_| is_allowed).unwrap_or_default(),
                );
            }
        }
    }
}

/// How far our clock is ahead of most others, if most nodes say that it is wrong; else 0. Stamps never go back, so a leader whose
/// clock is ahead by a month takes its shards along.
fn clock_ahead(mut ahead_of: Vec<i64>) -> i64 {
    // Of ourselves.
    ahead_of.push(0);
    ahead_of.sort_unstable();
    let median = ahead_of[ahead_of.len() / 2];
    let agreeing = ahead_of.iter().filter(|ahead| (**ahead - median).abs() <= CLOCK_OFF_MS);
    if median.abs() > CLOCK_OFF_MS && 2 * agreeing.count() > ahead_of.len() {
        median
    } else {
        0
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use waggle_domain::cluster::meta::{Replica, ReplicaState};

    use super::*;

    #[test]
    fn a_clock_is_wrong_if_most_nodes_say_so() {
        let minutes = |ahead: &[i64]| clock_ahead(ahead.iter().map(|ahead| ahead * 60_000).collect()) / 60_000;
        assert_eq!(minutes(&[]), 0);
        assert_eq!(minutes(&[10]), 0, "of two nodes nobody knows which is right");
        assert_eq!(minutes(&[10, 10]), 10);
        assert_eq!(minutes(&[-10, -10]), -10);
        assert_eq!(minutes(&[10, 0]), 0, "the other one is wrong");
        assert_eq!(minutes(&[10, 10, 10, 0]), 10);
        assert_eq!(minutes(&[10, 10, 0, 0]), 0);
        assert_eq!(minutes(&[5, -5]), 0, "the others do not agree either");
    }

    #[test]
    fn a_shard_has_room_while_most_of_its_voters_answer_and_have_room() {
        let replica = |id, state| Replica {
            id,
            node: NodeId(id),
            state,
        };
        let mut replicas: Vec<Replica> = (1..=3).map(|id| replica(id, ReplicaState::Voting)).collect();
        replicas.push(replica(4, ReplicaState::Joining));
        let nodes = |ids: &[u64]| ids.iter().copied().map(NodeId).collect();
        // Full, silent, and this node if it is full.
        let table = [
            (&[][..], &[][..], None, true),
            (&[2], &[], None, true),
            (&[2, 3], &[], None, false),
            (&[3, 4], &[], None, true),
            // A lost node alone stops nobody: the others have room.
            (&[], &[3], None, true),
            // Without the lost one, the full one is needed for each entry.
            (&[2], &[3], None, false),
            // The leader is full, and two others have room and will take its office.
            (&[], &[], Some(1), true),
            (&[], &[3], Some(1), false),
        ];
        for (full, silent, own, has_room) in table {
            let disks = Disks {
                full: nodes(full),
                small: BTreeSet::new(),
                silent: silent.iter().map(|id| (NodeId(*id), Instant::now())).collect(),
            };
            let found = disks.have_room_for(&replicas, own.map(NodeId));
            assert_eq!(found, has_room, "full {full:?}, silent {silent:?}, this one {own:?}");
        }
        let alone = Disks::default();
        assert!(
            !alone.have_room_for(&replicas[..1], Some(NodeId(1))),
            "a node without others"
        );
    }
}
