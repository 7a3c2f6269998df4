//! `waggle shard verify`.

use std::io::IsTerminal as _;

use anyhow::{Context as _, Result};
use serde_json::json;
use waggle_client::client::ClientArgs;
use waggle_client::failure::{self, Failure};
use waggle_client::output::{OutputArgs, decode, row, table};
use waggle_gateway::api::{ClusterStatus, ReplicaDigest, Verdict, Verification};

use crate::commands::numbers;

#[derive(clap::Args)]
pub(crate) struct Args {
    /// Shard IDs. Default: all.
    #[arg(value_parser = numbers::shard)]
    shards: Vec<u32>,
    #[command(flatten)]
    client: ClientArgs,
    #[command(flatten)]
    output: OutputArgs,
}

pub(super) fn run(args: &Args) -> Result<()> {
    let client = args.client.admin()?;
    let numbers: Vec<u32> = if args.shards.is_empty() {
        let cluster: ClusterStatus = decode(&client.get("/api/admin/cluster")?)?;
        cluster.shards.iter().map(|shard| shard.shard).collect()
    } else {
        args.shards.clone()
    };
    let (mut shards, all) = (Vec::<Verification>::new(), numbers.len());
    for shard in numbers {
        if std::io::stderr().is_terminal() {
            eprintln!("verifying shard {shard} ({} of {all})", shards.len() + 1);
        }
        // As patient as for a file: all rows of all replicas are read.
        let mut answer = Vec::new();
        client.download(&format!("/api/admin/shards/{shard}/digests"), &[], &mut answer)?;
        shards.push(serde_json::from_slice(&answer).context("read the digests")?);
    }
    let unequal = shards.iter().filter(|shard| !shard.comparison.equal).count();
    args.output
        .show(&json!({"equal": unequal == 0, "shards": shards}), || {
            let rows: Vec<_> = shards.iter().flat_map(rows_of).collect();
            table(&["SHARD", "NODE", "APPLIED", "DIGEST", "RESULT"], &rows)
        })?;
    let count = |verdict| shards.iter().filter(|shard| shard.verdict == verdict).count();
    let (what, next) = match (count(Verdict::Disputed), count(Verdict::Damaged)) {
        _ if unequal == 0 => return Ok(()),
        (0, 0) => (
            format!("{unequal} of {all} shards could not be compared"),
            "retry when all nodes are reachable",
        ),
        (0, damaged) => (
            format!("{damaged} of {all} shards have a damaged replica"),
            "repair replaces it, in place or on a spare node; `waggle status` says what is left to do",
        ),
        (disputed, _) => (
            format!("{disputed} of {all} shards have replicas with different rows, and no majority that agrees"),
            "see `waggle explain repair`",
        ),
    };
    Err(Failure::new(failure::CHECK_FAILED, what).next(next).into())
}

fn rows_of(shard: &Verification) -> Vec<Vec<String>> {
    let row = |replica: &ReplicaDigest| {
        let result = match (shard.damaged.contains(&replica.node), &replica.problem, shard.verdict) {
            (true, Some(problem), _) => format!("damaged: {problem}"),
            (true, None, _) => "damaged: differs from the majority".to_owned(),
            (false, Some(problem), _) => problem.clone(),
            _ if shard.comparison.equal => "equal".to_owned(),
            (_, _, Verdict::Damaged) => "readable".to_owned(),
            (_, _, Verdict::Disputed) => "differs".to_owned(),
            _ => "not compared: another replica has no digest for this index".to_owned(),
        };
        let digest = replica
            .digest
            .as_ref()
            .map(|digest| digest.chars().take(16).collect::<String>());
        row![
            shard.comparison.shard,
            replica.node,
            replica.applied_index,
            digest,
            result
        ]
    };
    shard.comparison.replicas.iter().map(row).collect()
}
