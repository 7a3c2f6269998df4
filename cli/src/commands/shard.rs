//! `waggle shard`: where shards are, who leads them, and whether their replicas are equal.

mod moves;

use anyhow::{Context as _, Result};
use serde_json::{Value, json};

use super::numbers;
use crate::client::ClientArgs;
use crate::failure::{self, Failure};
use crate::output::{OutputArgs, cell, table};

#[derive(clap::Subcommand)]
pub(crate) enum Verb {
    /// List the shards; 0 is the meta shard.
    List(List),
    /// Show one shard and its replicas.
    Show(One),
    /// Hand the leadership of a shard to another node.
    LeaderTransfer(LeaderTransfer),
    /// Compare the rows of all replicas by their hashes. Reads everything: for checks, not for every minute.
    Verify(Verify),
    /// Move a slot or a tenant to another shard while it is used.
    Move(moves::Move),
    /// List the moves that are on their way, and the last few that were.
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
    /// Number of the shard.
    #[arg(value_parser = numbers::shard)]
    shard: u32,
    #[command(flatten)]
    client: ClientArgs,
    #[command(flatten)]
    output: OutputArgs,
}

#[derive(clap::Args)]
pub(crate) struct LeaderTransfer {
    /// Number of the shard.
    #[arg(value_parser = numbers::shard)]
    shard: u32,
    /// Node that takes over. Default: the voter that has most of the log.
    #[arg(long, value_name = "NODE", value_parser = numbers::node)]
    to: Option<u64>,
    #[command(flatten)]
    client: ClientArgs,
    #[command(flatten)]
    output: OutputArgs,
}

#[derive(clap::Args)]
pub(crate) struct Verify {
    /// Numbers of shards. Default: all.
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
            args.output.show(&json!({"shards": cluster["shards"]}), || {
                shards_table(&cluster["shards"])
            })
        }
        Verb::Show(args) => {
            let cluster = args.client.admin()?.get("/api/admin/cluster")?;
            let found = items(&cluster["shards"])
                .iter()
                .find(|shard| shard["shard"] == args.shard)
                .cloned()
                .ok_or_else(|| no_such(args.shard))?;
            args.output.show(&found, || {
                let head = shards_table(&json!([found]));
                format!("{head}\n{}", replicas_table(&found["replicas"]))
            })
        }
        Verb::LeaderTransfer(args) => {
            let path = format!("/api/admin/shards/{}/leader", args.shard);
            let moved = args.client.admin()?.post(&path, &json!({"to_node": args.to}))?;
            args.output.show(&moved, || {
                format!(
                    "shard {} is led by node {} now; nobody led for at most {} ms\n\
                     leadership is dealt evenly again after some ten seconds; `waggle nodes drain` keeps a node out of it\n",
                    args.shard,
                    cell(&moved["leader"]),
                    cell(&moved["took_ms"])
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
    let numbers: Vec<u64> = if args.shards.is_empty() {
        let cluster = client.get("/api/admin/cluster")?;
        items(&cluster["shards"])
            .iter()
            .filter_map(|shard| shard["shard"].as_u64())
            .collect()
    } else {
        args.shards.iter().map(|shard| u64::from(*shard)).collect()
    };
    let mut compared: Vec<Value> = Vec::new();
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
            "that must never be: see docs/operate/failures.md",
        )
    } else {
        (
            format!(
                "{} of {} shards could not be compared",
                numbers.len() - equal,
                numbers.len()
            ),
            "run it again when all nodes answer and nobody writes",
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

fn of(shard: &Value) -> Compared {
    let replicas = items(&shard["replicas"]);
    let at = |replica: &Value| replica["applied_index"].as_u64();
    let differ =
        |one: &Value, other: &Value| at(one).is_some() && at(one) == at(other) && one["digest"] != other["digest"];
    let rests_never = |replica: &Value| {
        let problem = replica["problem"].as_str();
        problem.is_some_and(|why| why.contains("written to all the time"))
    };
    if shard["equal"] == true {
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

fn rows_of(shard: &Value) -> Vec<Vec<String>> {
    let verdict = match of(shard) {
        Compared::Equal => "equal",
        Compared::Different => "differs",
        Compared::Busy => "not compared: written to meanwhile",
        Compared::Silent => "not compared: another replica did not answer",
    };
    items(&shard["replicas"])
        .iter()
        .map(|replica| {
            let digest = cell(&replica["digest"]);
            let problem = replica["problem"].as_str();
            let result = problem.unwrap_or(verdict);
            vec![
                cell(&shard["shard"]),
                cell(&replica["node"]),
                cell(&replica["applied_index"]),
                digest.chars().take(16).collect(),
                result.to_owned(),
            ]
        })
        .collect()
}

fn no_such(shard: u32) -> Failure {
    Failure::new(failure::NOT_FOUND, format!("there is no shard {shard}")).next("see `waggle shard list`")
}

fn items(value: &Value) -> &[Value] {
    value.as_array().map(Vec::as_slice).unwrap_or_default()
}

fn shards_table(shards: &Value) -> String {
    let rows: Vec<_> = items(shards)
        .iter()
        .map(|shard| {
            let nodes: Vec<String> = items(&shard["replicas"])
                .iter()
                .map(|replica| match replica["state"].as_str() {
                    _ if replica["halted"].is_string() => format!("{} (halted)", cell(&replica["node"])),
                    Some("voting") => cell(&replica["node"]),
                    state => format!("{} ({})", cell(&replica["node"]), state.unwrap_or("?")),
                })
                .collect();
            let leader = match &shard["leader"] {
                Value::Null => "none answers".to_owned(),
                leader => cell(leader),
            };
            vec![
                cell(&shard["shard"]),
                leader,
                cell(&shard["term"]),
                cell(&shard["voters"]),
                nodes.join(", "),
                cell(&shard["slots"]),
            ]
        })
        .collect();
    table(&["SHARD", "LEADER", "TERM", "VOTERS", "NODES", "SLOTS"], &rows)
}

fn replicas_table(replicas: &Value) -> String {
    let rows: Vec<_> = items(replicas)
        .iter()
        .map(|replica| {
            [
                "node",
                "replica",
                "state",
                "role",
                "applied_index",
                "last_log_index",
                "snapshot_index",
                "dormant",
            ]
            .map(|field| cell(&replica[field]))
            .to_vec()
        })
        .collect();
    table(
        &[
            "NODE", "REPLICA", "STATE", "ROLE", "APPLIED", "LAST", "SNAPSHOT", "ASLEEP",
        ],
        &rows,
    )
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_other_rows_at_the_same_entry_are_a_difference() {
        let shard = |replicas: Value| json!({"shard": 1, "equal": false, "replicas": replicas});
        let said = |replicas: Value| rows_of(&shard(replicas))[0][4].clone();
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
