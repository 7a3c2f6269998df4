use waggle_domain::cluster::meta::{NodeId, NodeInfo, NodeState, ReplicaState};

use crate::conditions::{self, Condition};
use crate::ops::prelude::*;
use crate::route::STATUS_TIME_MAX;

#[derive(Deserialize, JsonSchema)]
pub(crate) struct GetCluster {}

#[derive(Deserialize, JsonSchema)]
pub(crate) struct ListConditions {}

output! {
    pub(crate) struct Conditions {
        conditions: Vec<Condition>,
    }

    #[derive(Deserialize)]
    pub struct ClusterStatus {
        cluster_id: String,
        placement_version: u64,
        replication: u32,
        format_version: u32,
        nodes: Vec<NodeStatus>,
        shards: Vec<ShardStatus>,
    }

    #[derive(Deserialize)]
    pub struct NodeStatus {
        node: u64,
        address: String,
        zone: String,
        weight: u32,
        state: String,
        joined_at: i64,
        /// Whether it is reachable.
        answers: bool,
        version: Option<String>,
        format_lowest: u32,
        format_highest: u32,
        replicas: Option<usize>,
        /// The number of shards of which it is the leader.
        leads: Option<usize>,
        degraded: Vec<String>,
    }

    #[derive(Deserialize)]
    pub struct ShardStatus {
        shard: u32,
        slots: usize,
        leader: Option<u64>,
        term: Option<u64>,
        voters: Option<usize>,
        replicas: Vec<ReplicaStatus>,
    }

    /// The fields from `role` on are null while the replica's node is unreachable.
    #[derive(Deserialize)]
    pub struct ReplicaStatus {
        replica: u64,
        node: u64,
        state: String,
        role: Option<String>,
        applied_index: Option<u64>,
        last_log_index: Option<u64>,
        snapshot_index: Option<u64>,
        dormant: Option<bool>,
        halted: Option<String>,
    }
}

type Statuses = [(NodeId, Option<wire::NodeStatusReply>)];

impl Operation for GetCluster {
    type Output = ClusterStatus;
    const TITLE: &str = "Cluster status";
    const DESCRIPTION: &str = "Nodes and shards, with leaders and replica progress.";
    const EFFECT: Effect = Effect::Read;

    async fn run(self, cx: &Context<'_>) -> Outcome<Self> {
        let placement = cx.send_meta(wire::GetPlacementRequest {}).await?;
        let statuses = cx.app.cluster.statuses(STATUS_TIME_MAX).await;
        Ok(Reply::from(ClusterStatus {
            cluster_id: hex::encode(&placement.cluster_id),
            placement_version: placement.version,
            replication: placement.replication,
            format_version: placement.format.max(1),
            nodes: placement.nodes.iter().map(|info| node(info, &statuses)).collect(),
            shards: placement
                .shards
                .iter()
                .map(|info| shard(info, &placement.slots, &statuses))
                .collect(),
        }))
    }
}

impl Operation for ListConditions {
    type Output = Conditions;
    const TITLE: &str = "Cluster conditions";
    const DESCRIPTION: &str = "What is wrong with the cluster, each with its remedy, the most severe first.";
    const EFFECT: Effect = Effect::Read;

    async fn run(self, cx: &Context<'_>) -> Outcome<Self> {
        let conditions = conditions::of(cx.app, &conditions::statuses(cx.app, STATUS_TIME_MAX).await);
        Ok(Conditions { conditions }.into())
    }
}

fn status_of(statuses: &Statuses, node: u64) -> Option<&wire::NodeStatusReply> {
    statuses.iter().find(|(known, _)| known.0 == node)?.1.as_ref()
}

fn is_leader(shard: &&wire::ShardStatus) -> bool {
    shard.is_leader && shard.is_led
}

fn node(info: &wire::NodeInfo, statuses: &Statuses) -> NodeStatus {
    let status = status_of(statuses, info.id);
    let state = u8::try_from(info.state).ok().and_then(NodeState::from_number);
    NodeStatus {
        node: info.id,
        address: info.address.clone(),
        zone: info.zone.clone(),
        weight: if info.weight == 0 {
            NodeInfo::WEIGHT
        } else {
            info.weight
        },
        state: state.map_or("unknown", NodeState::word).to_owned(),
        joined_at: info.joined_at,
        answers: status.is_some(),
        version: status.map(|status| status.version.clone()),
        format_lowest: info.format_lowest.max(1),
        format_highest: info.format_highest.max(1),
        replicas: status.map(|status| status.shards.len()),
        leads: status.map(|status| status.shards.iter().filter(is_leader).count()),
        degraded: status.map(|status| status.degraded.clone()).unwrap_or_default(),
    }
}

fn shard(info: &wire::ShardReplicas, slots: &[u32], statuses: &Statuses) -> ShardStatus {
    let on = |node: u64| {
        status_of(statuses, node)?
            .shards
            .iter()
            .find(|known| known.shard == info.shard)
    };
    let claims = statuses
        .iter()
        .filter_map(|(node, _)| Some((node.0, on(node.0).filter(is_leader)?)));
    // A deposed leader may not know it yet.
    let leader = claims.max_by_key(|(_, claim)| claim.term);
    let replica = |replica: &wire::Replica| {
        let status = on(replica.node);
        let state = u8::try_from(replica.state).ok().and_then(ReplicaState::from_number);
        ReplicaStatus {
            replica: replica.id,
            node: replica.node,
            state: state.map_or("unknown", ReplicaState::word).to_owned(),
            role: status.map(|status| status.role.clone()),
            applied_index: status.map(|status| status.applied_index),
            last_log_index: status.map(|status| status.last_log_index),
            snapshot_index: status.map(|status| status.snapshot_index),
            dormant: status.map(|status| status.dormant),
            halted: status.map(|status| status.halted.clone()).filter(|why| !why.is_empty()),
        }
    };
    ShardStatus {
        shard: info.shard,
        slots: slots.iter().filter(|owner| **owner == info.shard).count(),
        leader: leader.map(|(node, _)| node),
        term: leader.map(|(_, claim)| claim.term),
        voters: leader.map(|(_, claim)| claim.voters.len()),
        replicas: info.replicas.iter().map(replica).collect(),
    }
}
