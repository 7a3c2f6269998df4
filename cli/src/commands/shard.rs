//! `waggle shard`: where shards are, who leads them, and whether their replicas are equal.

mod moves;

use anyhow::{Context as _, Result};
use serde_json::json;
use waggle_client::client::ClientArgs;
use waggle_client::failure::{self, Failure};
use waggle_client::output::{OutputArgs, decode, row, table};
use waggle_gateway::api::{self, ClusterStatus, ReplicaComparison, ReplicaDigest, ReplicaStatus, ShardStatus};

use super::numbers;

#[derive(clap::Subcommand)]
pub(crate) enum Verb {
    /// List the shards; 0 is the meta shard.
    List(List),
    /// Show one shard and its replicas.
    Show(One),
    /// Transfer a shard's leadership to another node.
    LeaderTransfer(LeaderTransfer),
    /// Compare the digests of all replicas. Reads every row, so avoid running it often.
    Verify(Verify),
    /// Move a slot or a tenant to another shard, online.
    Move(moves::Move),
    /// List active and recent moves.
    Moves(moves::Moves),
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
    /// Shard ID.
    #[arg(value_parser = numbers::shard)]
    shard: u32,
    #[command(flatten)]
    client: ClientArgs,
    #[command(flatten)]
    output: OutputArgs,
}

#[derive(clap::Args)]
pub(crate) struct LeaderTransfer {
    /// Shard ID.
    #[arg(value_parser = numbers::shard)]
    shard: u32,
    /// Target node. Default: the voter with the least lag.
    #[arg(long, value_name = "NODE", value_parser = numbers::node)]
    to: Option<u64>,
    #[command(flatten)]
    client: ClientArgs,
    #[command(flatten)]
    output: OutputArgs,
}

#[derive(clap::Args)]
pub(crate) struct Verify {
    /// Shard IDs. Default: all.
    #[arg(value_parser = numbers::shard)]
    shards: Vec<u32>,
    #[command(flatten)]
    client: ClientArgs,
    #[command(flatten)]
    output: OutputArgs,
}

pub(crate) fn run(verb: Verb) -> Result<()> {
    match verb {
        Verb::List(args) => {
            let cluster = args.client.admin()?.get("/api/admin/cluster")?;
            let status: ClusterStatus = decode(&cluster)?;
            args.output
                .show(&json!({"shards": cluster["shards"]}), || shards_table(&status.shards))
        }
        Verb::Show(args) => {
            let cluster: ClusterStatus = decode(&args.client.admin()?.get("/api/admin/cluster")?)?;
            let found = cluster
                .shards
                .iter()
                .find(|shard| shard.shard == args.shard)
                .ok_or_else(|| no_such(args.shard))?;
            args.output.show(&json!(found), || {
                format!(
                    "{}\n{}",
                    shards_table(std::slice::from_ref(found)),
                    replicas_table(&found.replicas)
                )
            })
        }
        Verb::LeaderTransfer(args) => {
            let path = format!("/api/admin/shards/{}/leader", args.shard);
            let moved = args.client.admin()?.post(&path, &json!({"to_node": args.to}))?;
            let transfer: api::LeaderTransfer = decode(&moved)?;
            args.output.show(&moved, || {
                format!(
                    "shard {}: leadership transferred to node {} (leaderless for at most {} ms)\nleaders are \
                     rebalanced after about 10 s; use `waggle nodes drain` to exclude a node\n",
                    args.shard, transfer.leader, transfer.took_ms
                )
            })
        }
        Verb::Verify(args) => verify(&args),
        Verb::Move(args) => moves::start(&args),
        Verb::Moves(args) => moves::list(&args),
    }
}

fn verify(args: &Verify) -> Result<()> {
    let client = args.client.admin()?;
    let numbers: Vec<u32> = if args.shards.is_empty() {
        let cluster: ClusterStatus = decode(&client.get("/api/admin/cluster")?)?;
        cluster.shards.iter().map(|shard| shard.shard).collect()
    } else {
        args.shards.clone()
    };
    let mut compared: Vec<ReplicaComparison> = Vec::new();
    for shard in &numbers {
        // As patient as for a file: all rows of all replicas are read.
        let mut answer = Vec::new();
        client.download(&format!("/api/admin/shards/{shard}/digests"), &[], &mut answer)?;
        compared.push(serde_json::from_slice(&answer).context("read the digests")?);
    }
    let count = |wanted: Compared| compared.iter().filter(|shard| of(shard) == wanted).count();
    let (equal, different) = (count(Compared::Equal), count(Compared::Different));
    args.output
        .show(&json!({"equal": equal == compared.len(), "shards": compared}), || {
            let rows: Vec<_> = compared.iter().flat_map(rows_of).collect();
            table(&["SHARD", "NODE", "APPLIED", "DIGEST", "RESULT"], &rows)
        })?;
    if equal == compared.len() {
        return Ok(());
    }
    let (what, next) = if different > 0 {
        (
            format!(
                "{different} of {} shards have replicas with different rows",
                numbers.len()
            ),
            "replicas must never diverge: see `waggle explain failures`",
        )
    } else {
        (
            format!(
                "{} of {} shards could not be compared",
                numbers.len() - equal,
                numbers.len()
            ),
            "retry when all nodes are reachable and no writes are running",
        )
    };
    Err(Failure::new(failure::CHECK_FAILED, what).next(next).into())
}

/// What the hashes of a shard's replicas say.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Compared {
    Equal,
    /// Two replicas have different rows at the same entry of the log.
    Different,
    /// Each was at another entry, which says nothing about their rows.
    Busy,
    Silent,
}

fn of(shard: &ReplicaComparison) -> Compared {
    let replicas = &shard.replicas;
    let at = |replica: &ReplicaDigest| replica.applied_index;
    let differ = |one: &ReplicaDigest, other: &ReplicaDigest| {
        at(one).is_some() && at(one) == at(other) && one.digest != other.digest
    };
    let rests_never = |replica: &ReplicaDigest| {
        replica
            .problem
            .as_ref()
            .is_some_and(|why| why.contains("written to all the time"))
    };
    if shard.equal {
        Compared::Equal
    } else if replicas
        .iter()
        .any(|one| replicas.iter().any(|other| differ(one, other)))
    {
        Compared::Different
    } else if replicas
        .iter()
        .all(|replica| at(replica).is_some() || rests_never(replica))
    {
        Compared::Busy
    } else {
        Compared::Silent
    }
}

fn rows_of(shard: &ReplicaComparison) -> Vec<Vec<String>> {
    let verdict = match of(shard) {
        Compared::Equal => "equal",
        Compared::Different => "differs",
        Compared::Busy => "not compared: written to meanwhile",
        Compared::Silent => "not compared: another replica did not answer",
    };
    let row = |replica: &ReplicaDigest| {
        let digest = replica
            .digest
            .as_ref()
            .map(|digest| digest.chars().take(16).collect::<String>());
        row![
            shard.shard,
            replica.node,
            replica.applied_index,
            digest,
            replica.problem.as_deref().unwrap_or(verdict)
        ]
    };
    shard.replicas.iter().map(row).collect()
}

fn no_such(shard: u32) -> Failure {
    Failure::new(failure::NOT_FOUND, format!("there is no shard {shard}")).next("see `waggle shard list`")
}

fn shards_table(shards: &[ShardStatus]) -> String {
    let node = |replica: &ReplicaStatus| match replica.state.as_str() {
        _ if replica.halted.is_some() => format!("{} (halted)", replica.node),
        "voting" => replica.node.to_string(),
        state => format!("{} ({state})", replica.node),
    };
    let row = |shard: &ShardStatus| {
        let nodes: Vec<String> = shard.replicas.iter().map(node).collect();
        let leader = shard
            .leader
            .map_or("none answers".to_owned(), |leader| leader.to_string());
        row![
            shard.shard,
            leader,
            shard.term,
            shard.voters,
            nodes.join(", "),
            shard.slots
        ]
    };
    let rows: Vec<_> = shards.iter().map(row).collect();
    table(&["SHARD", "LEADER", "TERM", "VOTERS", "NODES", "SLOTS"], &rows)
}

fn replicas_table(replicas: &[ReplicaStatus]) -> String {
    let row = |r: &ReplicaStatus| {
        row![
            r.node,
            r.replica,
            r.state,
            r.role,
            r.applied_index,
            r.last_log_index,
            r.snapshot_index,
            r.dormant
        ]
    };
    let rows: Vec<_> = replicas.iter().map(row).collect();
    table(
        &[
            "NODE", "REPLICA", "STATE", "ROLE", "APPLIED", "LAST", "SNAPSHOT", "ASLEEP",
        ],
        &rows,
    )
}

#[cfg(test)]
mod tests {
    use serde_json::Value;

    use super::*;

    #[test]
    fn only_other_rows_at_the_same_entry_are_a_difference() {
        let shard = |replicas: Value| json!({"shard": 1, "equal": false, "replicas": replicas});
        let said = |replicas: Value| rows_of(&decode(&shard(replicas)).unwrap())[0][4].clone();
        let at = |entry: u64, digest: &str| json!({"node": 1, "applied_index": entry, "digest": digest});
        let problem = |why: &str| json!({"node": 2, "problem": why});
        assert_eq!(said(json!([at(5, "aa"), at(5, "bb"), at(5, "aa")])), "differs");
        assert_eq!(
            said(json!([at(5, "aa"), at(6, "bb")])),
            "not compared: written to meanwhile"
        );
        assert_eq!(
            said(json!([at(5, "aa"), problem("it did not answer in time")])),
            "not compared: another replica did not answer"
        );
    }
}
