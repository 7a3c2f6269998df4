//! `waggle nodes`: who is in the cluster, and what each node is for.

use anyhow::{Result, bail};
use serde_json::json;
use waggle_client::client::{Client, ClientArgs};
use waggle_client::failure::{self, Failure};
use waggle_client::output::{OutputArgs, decode, print_error, row, table};
use waggle_domain::cluster::meta::NodeId;
use waggle_gateway::api::{ClusterStatus, Condition, NodeStatus, ReplicaStatus};

use super::numbers;
use super::status::is_at_fault;

#[derive(clap::Subcommand)]
pub(crate) enum Verb {
    /// List the nodes.
    List(List),
    /// Show a node and its replicas.
    Show(One),
    /// Move leadership off a node and keep it off, for maintenance. Its replicas stay.
    Drain(One),
    /// Cancel a drain or an unfinished decommission.
    Resume(One),
    /// Move all replicas off a node and remove it permanently. Needs enough other nodes.
    Decommission(One),
    /// Move a node's replicas to another node that has joined, and remove the old node permanently.
    Replace(Replace),
}

#[derive(clap::Args)]
pub(crate) struct Replace {
    /// ID of the node to remove; it may be down.
    #[arg(value_parser = numbers::node)]
    node: u64,
    /// ID of the replacement node.
    #[arg(long, value_name = "NODE", value_parser = numbers::node)]
    by: u64,
    #[command(flatten)]
    client: ClientArgs,
    #[command(flatten)]
    output: OutputArgs,
}

#[derive(clap::Args)]
pub(crate) struct List {
    #[command(flatten)]
    client: ClientArgs,
    #[command(flatten)]
    output: OutputArgs,
}

#[derive(clap::Args)]
pub(crate) struct One {
    /// Node ID.
    #[arg(value_parser = numbers::node)]
    node: u64,
    #[command(flatten)]
    client: ClientArgs,
    #[command(flatten)]
    output: OutputArgs,
}

pub(crate) fn run(verb: Verb) -> Result<()> {
    match verb {
        Verb::List(args) => {
            let client = args.client.admin()?;
            let cluster = client.get("/api/admin/cluster")?;
            let status: ClusterStatus = decode(&cluster)?;
            args.output.show(&json!({"nodes": cluster["nodes"]}), || {
                nodes_table(&status.nodes, &client)
            })
        }
        Verb::Show(args) => {
            let client = args.client.admin()?;
            let cluster = decode(&client.get("/api/admin/cluster")?)?;
            let (node, replicas) = (one(&cluster, args.node)?, replicas_on(&cluster, args.node));
            args.output.show(&json!({"node": node, "shards": replicas}), || {
                format!(
                    "{}\n{}",
                    nodes_table(std::slice::from_ref(node), &client),
                    replicas_table(&replicas)
                )
            })
        }
        Verb::Drain(args) => drain(&args),
        Verb::Resume(args) => change(&args, "active"),
        Verb::Decommission(args) => change(&args, "decommissioning"),
        Verb::Replace(args) => replace(args),
    }
}

fn change(args: &One, state: &str) -> Result<()> {
    let path = format!("/api/admin/nodes/{}/state", args.node);
    let changed = args.client.admin()?.post(&path, &json!({"state": state}))?;
    args.output
        .show(&changed, || format!("node {} is {state}\n", args.node))
}

/// A drain comes before a stop, so this is the moment to say what the stop would cost.
fn drain(args: &One) -> Result<()> {
    let cluster: ClusterStatus = decode(&args.client.admin()?.get("/api/admin/cluster")?)?;
    change(args, "draining")?;
    let mut shards = Vec::new();
    for shard in &cluster.shards {
        let voters = Vec::from_iter(shard.replicas.iter().filter(|replica| replica.state != "joining"));
        let nodes = Vec::from_iter(voters.iter().map(|replica| replica.node));
        if lacks_quorum_without(args.node, &nodes, &cluster.nodes) {
            shards.push(shard.shard.to_string());
        }
    }
    if !shards.is_empty() {
        print_error(&format!(
            "warning: these shards have no spare voter, and would stop with node {}: {}. Other voters are missing, drained or down",
            args.node,
            shards.join(", ")
        ));
    }
    Ok(())
}

/// Another drained node is about to be stopped too, so it does not count.
fn lacks_quorum_without(node: u64, voters: &[u64], nodes: &[NodeStatus]) -> bool {
    let stays = |other: &&NodeStatus| other.node != node && other.answers && other.state != "draining";
    let left = nodes.iter().filter(stays).filter(|other| voters.contains(&other.node));
    voters.contains(&node) && left.count() <= voters.len() / 2
}

/// A decommission after a look at the successor: without it the replicas would go to whoever has room, or nowhere.
fn replace(args: Replace) -> Result<()> {
    let cluster = decode(&args.client.admin()?.get("/api/admin/cluster")?)?;
    one(&cluster, args.node)?;
    let successor = one(&cluster, args.by)?;
    is_fit(args.node, args.by, successor)?;
    let node = One {
        node: args.node,
        client: args.client,
        output: args.output,
    };
    change(&node, "decommissioning")
}

/// Whether a node can take over from another.
fn is_fit(node: u64, by: u64, successor: &NodeStatus) -> Result<()> {
    if node == by {
        bail!("node {node} cannot replace itself; let a new node join first with `waggle cluster join-token`");
    }
    if successor.state != "active" {
        bail!(
            "node {by} is {}, not active; run `waggle nodes resume {by}` or choose another node",
            successor.state
        );
    }
    if !successor.answers {
        bail!("node {by} is unreachable; nothing was changed: start it first");
    }
    Ok(())
}

fn one(cluster: &ClusterStatus, node: u64) -> Result<&NodeStatus, Failure> {
    let missing =
        || Failure::new(failure::NOT_FOUND, format!("there is no node {node}")).next("see `waggle nodes list`");
    cluster
        .nodes
        .iter()
        .find(|known| known.node == node)
        .ok_or_else(missing)
}

#[derive(serde::Serialize)]
struct HostedReplica<'a> {
    #[serde(flatten)]
    status: &'a ReplicaStatus,
    shard: u32,
}

fn replicas_on(cluster: &ClusterStatus, node: u64) -> Vec<HostedReplica<'_>> {
    let hosted = cluster.shards.iter().filter_map(|shard| {
        let status = shard.replicas.iter().find(|replica| replica.node == node)?;
        Some(HostedReplica {
            status,
            shard: shard.shard,
        })
    });
    hosted.collect()
}

fn nodes_table(nodes: &[NodeStatus], client: &Client) -> String {
    let mut conditions: Option<Vec<Condition>> = None;
    if nodes.iter().any(|node| !node.degraded.is_empty())
        && let Ok(response) = client.get("/api/admin/cluster/conditions")
    {
        conditions = decode(&response["conditions"]).ok();
    }
    let row = |node: &NodeStatus| {
        let is_well = node.degraded.is_empty()
            || conditions
                .as_ref()
                .is_some_and(|all| !is_at_fault(&NodeId(node.node).to_string(), all));
        let health = match (node.answers, is_well) {
            (false, _) => "does not answer",
            (true, true) => "ok",
            (true, false) => "degraded",
        };
        row![
            node.node,
            node.state,
            health,
            node.address,
            node.zone,
            node.replicas,
            node.leads,
            node.version
        ]
    };
    let rows: Vec<_> = nodes.iter().map(row).collect();
    table(
        &[
            "NODE", "STATE", "HEALTH", "ADDRESS", "ZONE", "REPLICAS", "LEADS", "VERSION",
        ],
        &rows,
    )
}

fn replicas_table(replicas: &[HostedReplica<'_>]) -> String {
    let row = |HostedReplica { status, shard }: &HostedReplica<'_>| {
        row![
            shard,
            status.replica,
            status.state,
            status.role,
            status.applied_index,
            status.snapshot_index
        ]
    };
    let rows: Vec<_> = replicas.iter().map(row).collect();
    table(&["SHARD", "REPLICA", "STATE", "ROLE", "APPLIED", "SNAPSHOT"], &rows)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_drain_knows_whether_a_quorum_is_left() {
        let nodes = |third: &str, answers| {
            [(1, "active", true), (2, "active", true), (3, third, answers)].map(|(node, state, answers)| NodeStatus {
                node,
                state: state.to_owned(),
                answers,
                ..NodeStatus::default()
            })
        };
        assert!(!lacks_quorum_without(1, &[1, 2, 3], &nodes("active", true)));
        assert!(lacks_quorum_without(1, &[1, 2, 3], &nodes("draining", true)));
        assert!(lacks_quorum_without(1, &[1, 2, 3], &nodes("active", false)));
        assert!(lacks_quorum_without(1, &[1], &nodes("active", true)));
        assert!(!lacks_quorum_without(1, &[3], &nodes("active", false)));
    }

    #[test]
    fn only_another_active_node_that_answers_takes_over() {
        let node = |state: &str, answers| NodeStatus {
            state: state.to_owned(),
            answers,
            ..NodeStatus::default()
        };
        let refusal = |by, successor: &NodeStatus| is_fit(2, by, successor).expect_err("not fit").to_string();
        assert!(refusal(2, &node("active", true)).contains("cannot replace itself"));
        assert!(refusal(4, &node("draining", true)).contains("is draining, not active"));
        assert!(refusal(4, &node("active", false)).contains("is unreachable"));
        assert!(is_fit(2, 4, &node("active", true)).is_ok());
    }
}
