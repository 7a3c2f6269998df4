//! Conditions of the shards: availability, redundancy, damage and zones.

use std::collections::{BTreeMap, BTreeSet, HashSet};
use std::time::Duration;

use waggle_domain::cluster::meta::{NodeId, NodeState, ReplicaState, ShardId};
use waggle_proto::wire;

use super::{
    Cluster, Condition, NO_SPARE_NODE, NODE_DAMAGED, REDUNDANCY_LOST, REPAIR_PAUSED, REPLICA_DAMAGED, REPLICA_STALLED,
    REPLICAS_DISAGREE, SHARD_UNAVAILABLE, Statuses, UNDER_REPLICATED, ZONE_MAJORITY, has_state, shard_names,
};

const JOIN: &str = "add a node with `waggle cluster join-token`";

/// The shards that no node speaks for, because all that hold a replica are silent.
pub(crate) fn unreached(placement: Option<&wire::Placement>, statuses: &Statuses) -> Option<String> {
    let answers = statuses.iter().filter_map(|(_, reply)| reply.as_ref());
    let held: HashSet<u32> = answers.flat_map(|reply| &reply.shards).map(|held| held.shard).collect();
    let shards = placement?.shards.iter().map(|placed| placed.shard);
    let unheld: Vec<u32> = shards.filter(|shard| !held.contains(shard)).collect();
    (!unheld.is_empty()).then(|| format!("no node that answers has a replica of {}", shard_names(&unheld)))
}

/// A cluster with fewer nodes than its replication factor works, and loses data with one disk.
pub(crate) fn under_replicated(placement: &wire::Placement) -> Option<String> {
    let has_data = |replica: &&wire::Replica| replica.state != u32::from(ReplicaState::Joining.number());
    let counts = placement
        .shards
        .iter()
        .map(|shard| shard.replicas.iter().filter(has_data).count());
    let short: Vec<usize> = counts.filter(|count| *count < placement.replication as usize).collect();
    let fewest = short.iter().min()?;
    Some(format!(
        "{} shards have as few as {fewest} of {} replicas",
        short.len(),
        placement.replication
    ))
}

pub(super) fn conditions(cluster: &Cluster<'_>) -> Vec<Condition> {
    let mut all = Vec::new();
    let recover = "start the nodes that are down; if they are lost, see `waggle explain recovery`";
    all.extend(unreached(Some(cluster.placement), cluster.statuses).map(|why| SHARD_UNAVAILABLE.with(why, recover)));
    let under_replicated = under_replicated(cluster.placement);
    let remedy = match cluster.nodes().count() {
        1 => format!("{JOIN}, or stay with one by `waggle cluster apply --replication 1`"),
        _ => JOIN.to_owned(),
    };
    all.extend(under_replicated.map(|why| UNDER_REPLICATED.with(format!("under-replicated: {why}"), remedy)));
    let is_paused = cluster.findings().any(|(_, findings)| findings.is_repair_paused);
    if is_paused {
        let remedy =
            "remove `paused = true` from the [repair] table of the cluster's policy, with `waggle policy apply`";
        all.push(REPAIR_PAUSED.with("repair is paused, so no failed replica is replaced", remedy));
    }
    let (mut without_quorum, mut without_spare, mut waiting) = (Vec::new(), Vec::new(), Vec::new());
    for shard in &cluster.placement.shards {
        let (all, answering) = (
            voters(shard).count(),
            voters(shard).filter(|node| cluster.status(*node).is_some()).count(),
        );
        let failed: Vec<u64> = voters(shard)
            .filter(|node| !is_sound(cluster, *node, shard.shard))
            .collect();
        if failed.is_empty() || answering == 0 {
            continue;
        } else if 2 * answering <= all {
            without_quorum.push(shard.shard);
        } else if has_spare(cluster, shard)
            || failed.iter().all(|node| is_drained(cluster, *node))
            || matches!(failed[..], [node] if !is_paused && all >= 3 && would_discard(cluster, node))
        {
            waiting.push(shard.shard);
        } else {
            without_spare.push(shard.shard);
        }
    }
    let about = |shards: &[u32]| (!shards.is_empty()).then(|| shard_names(shards));
    all.extend(
        about(&without_quorum)
            .map(|shards| SHARD_UNAVAILABLE.with(format!("no majority answers for {shards}"), recover)),
    );
    all.extend(about(&without_spare).map(|shards| {
        let message = format!("a replica of {shards} is down or damaged, and no spare node can replace it");
        NO_SPARE_NODE.with(
            message,
            if is_paused {
                "end the pause of repair".to_owned()
            } else {
                format!("bring its node back, or {JOIN}; if the node answers, see the remedy of its own condition")
            },
        )
    }));
    all.extend(about(&waiting).map(|shards| {
        REDUNDANCY_LOST.with(
            format!("a replica of {shards} is down or damaged"),
            repair_outlook(cluster, is_paused),
        )
    }));
    all.extend(damage(cluster));
    all.extend(stalls(cluster));
    let disputed: BTreeSet<u32> = cluster
        .findings()
        .flat_map(|(_, found)| found.disputed_shards.clone())
        .collect();
    all.extend(about(&Vec::from_iter(disputed)).map(|shards| {
        let message = format!("the replicas of {shards} differ and no majority agrees, so none is removed");
        REPLICAS_DISAGREE.with(
            message,
            "start every node and run `waggle shard verify`; then see `waggle explain repair`",
        )
    }));
    all.extend(zones(cluster));
    all
}

fn voters(shard: &wire::ShardReplicas) -> impl Iterator<Item = u64> {
    let votes = |replica: &&wire::Replica| replica.state == u32::from(ReplicaState::Voting.number());
    shard.replicas.iter().filter(votes).map(|replica| replica.node)
}

fn is_sound(cluster: &Cluster<'_>, node: u64, shard: u32) -> bool {
    is_undamaged(cluster, node, shard) && !is_stalled(cluster, node, shard)
}

fn is_stalled(cluster: &Cluster<'_>, node: u64, shard: u32) -> bool {
    let mut reported = cluster
        .findings()
        .flat_map(|(_, found)| found.stalled_replicas.iter().chain(&found.reverted_replicas));
    reported.any(|id| {
        let placed = cluster.placement.shards.iter().filter(|placed| placed.shard == shard);
        placed
            .flat_map(|placed| &placed.replicas)
            .any(|replica| (replica.id, replica.node) == (*id, node))
    })
}

/// Silence and damage have conditions of their own.
fn stalls(cluster: &Cluster<'_>) -> Vec<Condition> {
    let of_node = |info: &wire::NodeInfo| {
        let shards = cluster.placement.shards.iter().map(|placed| placed.shard);
        let stalled = Vec::from_iter(
            shards.filter(|shard| is_stalled(cluster, info.id, *shard) && is_undamaged(cluster, info.id, *shard)),
        );
        (!stalled.is_empty()).then(|| {
            REPLICA_STALLED
                .with(
                    format!(
                        "{} answers, but its replica of {} is behind and makes no progress",
                        NodeId(info.id),
                        shard_names(&stalled)
                    ),
                    "check its disk and its log, and the leader's; a large snapshot may still be on its way",
                )
                .on(NodeId(info.id))
        })
    };
    cluster.nodes().filter_map(of_node).collect()
}

fn would_discard(cluster: &Cluster<'_>, node: u64) -> bool {
    cluster
        .findings()
        .any(|(one, found)| one.0 == node && !found.discardable_replicas.is_empty())
}

fn is_undamaged(cluster: &Cluster<'_>, node: u64, shard: u32) -> bool {
    let status = cluster.status(node);
    status.is_some_and(|status| {
        status
            .findings
            .as_ref()
            .is_none_or(|found| !found.damage.contains_key(&shard))
    })
}

fn is_drained(cluster: &Cluster<'_>, node: u64) -> bool {
    cluster
        .nodes()
        .any(|info| info.id == node && has_state(info, NodeState::Draining))
}

fn has_spare(cluster: &Cluster<'_>, shard: &wire::ShardReplicas) -> bool {
    let is_able = |status: &wire::NodeStatusReply| {
        !status.read_only && !status.too_small && status.findings.as_ref().is_none_or(|found| found.damage.is_empty())
    };
    let mut others = cluster
        .nodes()
        .filter(|info| voters(shard).all(|voter| voter != info.id));
    others.any(|info| has_state(info, NodeState::Active) && cluster.status(info.id).is_some_and(is_able))
}

fn repair_outlook(cluster: &Cluster<'_>, is_paused: bool) -> String {
    let delay = cluster.findings().map(|(_, findings)| findings.repair_after_ms).max();
    match delay
        .filter(|delay| *delay > 0 && !is_paused)
        .map(Duration::from_millis)
    {
        Some(delay) => format!(
            "repair replaces a damaged replica at once, and a silent one after {} s; a drained node is exempt, so start or \
             decommission that",
            delay.as_secs()
        ),
        None => "bring its node back, or run `waggle nodes decommission NODE`".to_owned(),
    }
}

fn damage(cluster: &Cluster<'_>) -> Vec<Condition> {
    let mut all = Vec::new();
    for (node, findings) in cluster.findings() {
        let hosted = |shard: &&wire::ShardReplicas| shard.replicas.iter().any(|replica| replica.node == node.0);
        let replace = format!(
            "check its disk, and retire it with `waggle nodes decommission {}`",
            node.0
        );
        let before = all.len();
        for shard in cluster.placement.shards.iter().filter(hosted) {
            let Some(cause) = findings.damage.get(&shard.shard) else {
                continue;
            };
            let remedy = if voters(shard).any(|voter| is_sound(cluster, voter, shard.shard)) {
                match findings.repair_obstacle.as_str() {
                    "" if would_discard(cluster, node.0) => {
                        format!(
                            "repair replaces it, in place if no node is spare and the others are sound; if it recurs, {replace}"
                        )
                    }
                    "" => replace.clone(),
                    why => format!("it is not repaired in place, because {why}; or {JOIN}, then {replace}"),
                }
            } else {
                "no sound replica answers: start one, or restore a backup as `waggle explain backup` describes; an only copy may not open after a restart"
                    .to_owned()
            };
            let message = format!("the replica of {} on {node} is damaged: {cause}", ShardId(shard.shard));
            all.push(REPLICA_DAMAGED.with(message, remedy).on(node));
        }
        if let Some(cause) = findings.damage.values().next().filter(|_| all.len() == before) {
            all.push(
                NODE_DAMAGED
                    .with(
                        format!("{node} had a damaged replica, and is given no new one: {cause}"),
                        replace,
                    )
                    .on(node),
            );
        }
    }
    all
}

/// A cluster in one zone, or with one replica of each shard, makes no promise about zones.
fn zones(cluster: &Cluster<'_>) -> Vec<Condition> {
    let zone_of: BTreeMap<u64, &str> = cluster.nodes().map(|node| (node.id, node.zone.as_str())).collect();
    let named: BTreeSet<&str> = zone_of.values().copied().filter(|zone| !zone.is_empty()).collect();
    let held_by = |zone: &&str| {
        let is_held = |shard: &&wire::ShardReplicas| {
            let inside = voters(shard).filter(|node| zone_of.get(node) == Some(zone)).count();
            inside > 1 && 2 * inside > voters(shard).count()
        };
        let shards: Vec<u32> = cluster
            .placement
            .shards
            .iter()
            .filter(is_held)
            .map(|shard| shard.shard)
            .collect();
        let message = format!(
            "the zone {zone} holds a majority of {}, so its loss stops them",
            shard_names(&shards)
        );
        (!shards.is_empty()).then(|| ZONE_MAJORITY.with(message, format!("{JOIN}, in a third zone (node.zone)")))
    };
    named.iter().filter(|_| named.len() > 1).filter_map(held_by).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn placement(shards: u32) -> wire::Placement {
        let place = |shard| wire::ShardReplicas {
            shard,
            ..Default::default()
        };
        wire::Placement {
            shards: (0..shards).map(place).collect(),
            ..Default::default()
        }
    }

    fn node(id: u64, shards: &[u32]) -> (NodeId, Option<wire::NodeStatusReply>) {
        let held = |shard: &u32| wire::ShardStatus {
            shard: *shard,
            ..Default::default()
        };
        let reply = wire::NodeStatusReply {
            shards: shards.iter().map(held).collect(),
            ..Default::default()
        };
        (NodeId(id), Some(reply))
    }

    #[test]
    fn shards_that_only_silent_nodes_hold_are_named() {
        let said = |shards, statuses: &[_]| unreached(Some(&placement(shards)), statuses);
        assert_eq!(said(3, &[node(1, &[0, 1]), node(2, &[2])]), None);
        assert_eq!(
            said(4, &[node(1, &[0, 2]), (NodeId(2), None)]).as_deref(),
            Some("no node that answers has a replica of shd_1, shd_3")
        );
        let all = said(13, &[(NodeId(1), None)]).expect("all are silent");
        assert!(all.ends_with("shd_8, shd_9 and 3 more"), "{all}");
        assert_eq!(unreached(None, &[(NodeId(1), None)]), None, "it knows of no shard yet");
    }
}
