//! `waggle cluster recover`: builds a new cluster from the data directories that survived the loss of a quorum.

use std::path::PathBuf;

use anyhow::{Context as _, Result};
use serde_json::{Value, json};
use waggle_client::failure::{self, Failure};
use waggle_client::output::{OutputArgs, cell, print_error, table};
use waggle_config::identity::DataDir;
use waggle_config::runtime::clock::{Clock as _, System};
use waggle_domain::base::id::TenantId;
use waggle_node::{Shape, ShardSalvage, Survivors};

use crate::commands::backup::Fork;
use crate::progress::Progress;
use crate::roles::rebuild::NewCluster;

/// What the operator types to go ahead.
const CONFIRMATION: &str = "recover";

#[derive(clap::Args)]
pub(crate) struct Args {
    /// The data directory of a surviving node, which must be stopped. Repeat it for each survivor.
    #[arg(long, value_name = "DIR", required = true)]
    from: Vec<PathBuf>,
    #[command(flatten)]
    cluster: NewCluster,
    /// Only show what may be lost.
    #[arg(long)]
    dry_run: bool,
    /// Do not ask for confirmation.
    #[arg(long, conflicts_with = "dry_run")]
    yes: bool,
    /// Use a survivor whose log is corrupt. This discards the rest of that log, even with --dry-run.
    #[arg(long)]
    accept_damaged_log: bool,
    #[command(flatten)]
    output: OutputArgs,
}

pub(super) fn run(args: &Args) -> Result<()> {
    let stores: Vec<PathBuf> = args.from.iter().map(|root| DataDir::new(root).store()).collect();
    let survivors = Survivors::open(&stores, args.accept_damaged_log)?;
    let placement = survivors.placement();
    let shards: Vec<Value> = survivors.plan()?.iter().map(describe).collect();
    if args.dry_run {
        let plan = json!({"cluster_id": placement.cluster.to_string(), "shards": shards});
        return args.output.show(&plan, || plan_text(&shards));
    }
    print_error(&plan_text(&shards));
    if !args.yes {
        confirm()?;
    }
    let old = Shape {
        shards: u32::try_from(placement.shards.len().saturating_sub(1))?,
        replication: placement.replication,
        format: placement.format,
        secret_marks: placement.secret_marks.clone(),
        tenant: None,
    };
    let parent = serde_json::to_string(&Fork::from_line(placement.cluster.to_string(), System::new().wall()))?;
    let built = args.cluster.build(old, |rebuild| {
        rebuild.set_parent(parent);
        let mut progress = Progress::new();
        survivors.copy_to(rebuild, &mut |so_far| {
            progress.show(|| format!("{} rows", so_far.counts().rows));
        })?;
        Ok(())
    });
    built?.show(args.output)
}

fn confirm() -> Result<()> {
    eprint!("Type '{CONFIRMATION}' to create a new cluster from this: ");
    let mut answer = String::new();
    std::io::stdin()
        .read_line(&mut answer)
        .context("read the confirmation")?;
    if answer.trim() == CONFIRMATION {
        return Ok(());
    }
    Err(Failure::new(failure::USAGE, "not confirmed; nothing was recovered")
        .next("in a script, pass --yes")
        .into())
}

fn describe(shard: &ShardSalvage) -> Value {
    // An acknowledged write is on a majority of the voters, so any majority includes one that has it.
    let loss = match shard.source {
        None => "everything",
        Some(_) if shard.surviving_voters * 2 > shard.voters && shard.lost_tenants.is_empty() => "nothing",
        Some(_) => "later writes",
    };
    json!({
        "shard": shard.shard.0,
        "source_node": shard.source.map(|node| node.0),
        "voters": shard.voters,
        "surviving_voters": shard.surviving_voters,
        "last_write": shard.last_write.map(|at| at.to_string()),
        "may_lose": loss,
        "lost_tenants": shard.lost_tenants.iter().map(TenantId::as_str).collect::<Vec<_>>(),
    })
}

fn plan_text(shards: &[Value]) -> String {
    let columns = [
        ("SHARD", "shard"),
        ("FROM NODE", "source_node"),
        ("VOTERS", "voters"),
        ("SURVIVING", "surviving_voters"),
        ("LAST WRITE", "last_write"),
        ("MAY LOSE", "may_lose"),
        ("LOST TENANTS", "lost_tenants"),
    ];
    let rows: Vec<Vec<String>> = shards
        .iter()
        .map(|shard| columns.iter().map(|(_, field)| cell(&shard[*field])).collect())
        .collect();
    format!(
        "{}\nLater writes include erasures and, in shard 0, key revocations: repeat those afterwards.\n\
         The new cluster has a new ID, so no old data directory can join it.\n",
        table(&columns.map(|(title, _)| title), &rows)
    )
}
