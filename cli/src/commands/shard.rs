//! `waggle shard`: where shards are, who leads them, and whether their replicas are equal.

mod moves;
mod verify;

use anyhow::Result;
use serde_json::{Value, json};
use waggle_client::client::ClientArgs;
use waggle_client::failure::{self, Failure};
use waggle_client::output::{OutputArgs, decode, row, table};
use waggle_gateway::api::{self, ReplicaStatus, ShardStatus};

use super::{load, numbers};

#[derive(clap::Subcommand)]
pub(crate) enum Verb {
    /// List the shards with their size and calls; 0 is the meta shard.
    List(List),
    /// Show one shard and its replicas.
    Show(One),
    /// Transfer a shard's leadership to another node.
    LeaderTransfer(LeaderTransfer),
    /// Make every replica hash its rows at one log index, and compare the digests. Writes go on meanwhile.
    Verify(verify::Args),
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

pub(crate) fn run(verb: Verb) -> Result<()> {
    match verb {
        Verb::List(args) => {
            let rows = shards(&args.client)?;
            let table = shards_table(&rows)?;
            args.output.show(&json!({"shards": rows}), || table)
        }
        Verb::Show(args) => {
            let rows = shards(&args.client)?;
            let found = rows
                .iter()
                .find(|row| row["shard"] == args.shard)
                .ok_or_else(|| no_such(args.shard))?;
            let (table, shard) = (
                shards_table(std::slice::from_ref(found))?,
                decode::<ShardStatus>(found)?,
            );
            args.output
                .show(found, || format!("{table}\n{}", replicas_table(&shard.replicas)))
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
        Verb::Verify(args) => verify::run(&args),
        Verb::Move(args) => moves::start(&args),
        Verb::Moves(args) => moves::list(&args),
    }
}

fn shards(client: &ClientArgs) -> Result<Vec<Value>> {
    let client = client.admin()?;
    let mut rows: Vec<Value> = decode(&client.get("/api/admin/cluster")?["shards"])?;
    load::add_to(&client, None, &mut rows);
    Ok(rows)
}

fn no_such(shard: u32) -> Failure {
    Failure::new(failure::NOT_FOUND, format!("there is no shard {shard}")).next("see `waggle shard list`")
}

fn shards_table(shards: &[Value]) -> Result<String> {
    let node = |replica: &ReplicaStatus| match replica.state.as_str() {
        _ if replica.halted.is_some() => format!("{} (halted)", replica.node),
        "voting" => replica.node.to_string(),
        state => format!("{} ({state})", replica.node),
    };
    let row = |listed: &Value| {
        let (shard, [size, calls]) = (decode::<ShardStatus>(listed)?, load::cells(listed));
        let nodes: Vec<String> = shard.replicas.iter().map(node).collect();
        let leader = shard
            .leader
            .map_or("none answers".to_owned(), |leader| leader.to_string());
        Ok(row![
            shard.shard,
            leader,
            shard.term,
            shard.voters,
            nodes.join(", "),
            shard.slots,
            size,
            calls
        ])
    };
    let rows = shards.iter().map(row).collect::<Result<Vec<_>>>()?;
    Ok(table(
        &[
            "SHARD",
            "LEADER",
            "TERM",
            "VOTERS",
            "NODES",
            "SLOTS",
            "SIZE",
            "CALLS/MIN",
        ],
        &rows,
    ))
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
