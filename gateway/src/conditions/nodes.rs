//! Conditions of the nodes: their disks, links, embedding service and release, and the calls that those stop.

use waggle_domain::cluster::meta::{NodeId, NodeState, ReplicaState};
use waggle_proto::wire;

use super::{
    Cluster, Condition, DISK_SLOW, DISK_SPACE_LOW, EMBEDDING_FAILING, NETWORK_SLOW, NODE_DEGRADED, NODE_DRAINED,
    NODE_UNREACHABLE, SHARD_UNAVAILABLE, UPGRADE_UNFINISHED, WRITES_REFUSED, has_state, shard_names,
};

/// For the fastest of the latest syncs or round trips.
const SLOW_FROM_MS: u64 = 250;
const FREE_PERCENT_MIN: u64 = 5;

pub(super) fn add_conditions(cluster: &Cluster<'_>, all: &mut Vec<Condition>) {
    if all.iter().all(|condition| condition.name != SHARD_UNAVAILABLE.0) {
        add_stopped_shards(cluster, all);
    }
    for id in cluster.nodes().map(|info| info.id) {
        let node = NodeId(id);
        let Some(status) = cluster.status(id) else {
            let mut message = format!("{node} does not answer, and no erasure completes without it");
            let mut if_lost = format!("have a spare node join, and run `waggle nodes decommission {id}`");
            if all.iter().any(|condition| condition.is(SHARD_UNAVAILABLE)) {
                message = format!("{node} does not answer, and shards without a majority serve no reads or writes");
                "see `waggle explain recovery`".clone_into(&mut if_lost);
            }
            let remedy =
                format!("start it, and check its log, its certificate and its address; if it is lost, {if_lost}");
            all.push(NODE_UNREACHABLE.with(message, remedy).on(node));
            continue;
        };
        add_resources(cluster, node, status, all);
        for reason in status
            .degraded
            .iter()
            .filter(|reason| !has_own_condition(cluster, reason))
        {
            let remedy = "see its log, and `waggle explain failures`";
            all.push(
                NODE_DEGRADED
                    .with(format!("{node} degraded: {reason}"), remedy)
                    .on(node),
            );
        }
    }
    for drained in cluster.nodes().filter(|node| has_state(node, NodeState::Draining)) {
        let message = format!(
            "{} is drained, so it leads no shard and is never replaced",
            NodeId(drained.id)
        );
        let remedy = format!("when its maintenance is over, run `waggle nodes resume {}`", drained.id);
        all.push(NODE_DRAINED.with(message, remedy));
    }
    all.extend(upgrade(cluster));
}

/// Whether the cause of a failed health check is reported elsewhere.
fn has_own_condition(cluster: &Cluster<'_>, reason: &str) -> bool {
    match reason.split_once(": ") {
        Some(("damage" | "disk", _)) => true,
        // A leader misses a follower, which is no fault of the leader's.
        Some(("replicas", shards)) => cluster.nodes().any(|other| {
            let is_away = cluster.status(other.id).is_none() || slow_round_trip(cluster, other.id).is_some();
            is_away
                && shards
                    .split("; ")
                    .all(|shard| shard.ends_with(&NodeId(other.id).to_string()))
        }),
        _ => false,
    }
}

fn add_resources(cluster: &Cluster<'_>, node: NodeId, status: &wire::NodeStatusReply, all: &mut Vec<Condition>) {
    let findings = status.findings.clone().unwrap_or_default();
    let drain = format!("meanwhile, `waggle nodes drain {}` lets other nodes lead", node.0);
    let free_min = (status.disk_total_bytes / 100 * FREE_PERCENT_MIN).max(findings.reserve_bytes.saturating_mul(2));
    if status.read_only || status.disk_free_bytes < free_min {
        let effect = if status.read_only {
            "accepts no writes"
        } else {
            "will soon refuse writes"
        };
        let message = format!(
            "{node} has only {} MiB of free disk space, and {effect}",
            status.disk_free_bytes >> 20
        );
        let condition = DISK_SPACE_LOW.with(message, "free space on that disk, enlarge it, or add a node");
        all.push(condition.on(node).critical_if(status.read_only));
    }
    if let Some(millis) = findings.sync_ms.filter(|millis| *millis >= SLOW_FROM_MS) {
        let message = format!("{node} has a slow disk: each sync takes {millis} ms or more");
        all.push(
            DISK_SLOW
                .with(message, format!("check that disk and what else uses it; {drain}"))
                .on(node),
        );
    }
    if let Some(millis) = slow_round_trip(cluster, node.0) {
        let message = format!("{node} has a slow link: each round trip from another node takes {millis} ms or more");
        all.push(
            NETWORK_SLOW
                .with(message, format!("check that machine's network; {drain}"))
                .on(node),
        );
    }
    if !findings.embedding_failure.is_empty() {
        let message = format!("{node} searches by keywords alone: {}", findings.embedding_failure);
        all.push(
            EMBEDDING_FAILING
                .with(
                    message,
                    "check that service, its URL and its key; texts get their vectors once it works",
                )
                .on(node),
        );
    }
}

/// A slow node finds all others slow, so the fastest report on a node counts.
fn slow_round_trip(cluster: &Cluster<'_>, node: u64) -> Option<u64> {
    let others = cluster.findings().filter(|(other, _)| other.0 != node);
    let fastest = others
        .map(|(_, findings)| findings.round_trip_ms.get(&node).copied().unwrap_or(0))
        .min();
    fastest.filter(|millis| *millis >= SLOW_FROM_MS)
}

/// The shards that take no calls, and those that take no writes, although a majority of their nodes answers.
pub(super) fn stopped_shards(cluster: &Cluster<'_>) -> (Vec<u32>, Vec<u32>) {
    let mut leaderless = Vec::new();
    let mut unwritable = Vec::new();
    for shard in &cluster.placement.shards {
        let mut voters = 0;
        let mut writable = 0;
        let mut is_led = false;
        for replica in shard
            .replicas
            .iter()
            .filter(|replica| replica.state != u32::from(ReplicaState::Joining.number()))
        {
            voters += 1;
            let Some(status) = cluster.status(replica.node) else {
                continue;
            };
            writable += usize::from(
                !status.read_only
                    && !status
                        .findings
                        .as_ref()
                        .is_some_and(|findings| findings.is_disk_stopped),
            );
            is_led |= status
                .shards
                .iter()
                .any(|held| held.shard == shard.shard && held.is_led && held.halted.is_empty());
        }
        if voters > 0 && 2 * writable <= voters {
            unwritable.push(shard.shard);
        } else if voters > 0 && !is_led {
            leaderless.push(shard.shard);
        }
    }
    (leaderless, unwritable)
}

fn add_stopped_shards(cluster: &Cluster<'_>, all: &mut Vec<Condition>) {
    let (leaderless, unwritable) = stopped_shards(cluster);
    if !leaderless.is_empty() {
        let message = format!("no node leads {}", shard_names(&leaderless));
        all.push(SHARD_UNAVAILABLE.with(
            message,
            "if this lasts, check the network between the nodes, and their logs",
        ));
    }
    if !unwritable.is_empty() {
        let message = format!(
            "writes to {} are refused, because too many disks are full, stalled or failed",
            shard_names(&unwritable)
        );
        all.push(WRITES_REFUSED.with(
            message,
            "free space or repair the disks on the nodes that the other conditions name",
        ));
    }
}

fn upgrade(cluster: &Cluster<'_>) -> Option<Condition> {
    let active = cluster.placement.format.max(1);
    let newest = cluster
        .nodes()
        .map(|node| node.format_highest)
        .max()
        .filter(|newest| *newest > active)?;
    let older = cluster.nodes().filter(|node| node.format_highest < newest);
    let mut waiting: Vec<String> = older.map(|node| NodeId(node.id).to_string()).collect();
    waiting.push("every gateway".to_owned());
    Some(UPGRADE_UNFINISHED.with(
        format!(
            "an upgrade is not finalised, so the cluster uses format {active} and lacks the features of format {newest}"
        ),
        format!(
            "upgrade {}, and then run `waggle cluster finalize-upgrade`",
            waiting.join(", ")
        ),
    ))
}
