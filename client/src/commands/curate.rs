//! `waggle curate`: a language model turns stored conversations into memories. It is an ordinary client of the API.

mod model;
mod operations;
mod report;
mod run;

use std::path::PathBuf;
use std::time::Duration;

use anyhow::Result;
use serde_json::json;

use super::transfer::progress::Progress;
use crate::client::ClientArgs;
use crate::failure::Failure;
use crate::output::{OutputArgs, print_error};
use model::{Model, ModelArgs};
use run::Curator;

/// With `--watch`, a conversation is probably over after this many seconds without a turn.
const WATCH_IDLE_SECONDS: u32 = 300;

#[derive(clap::Args)]
#[command(args_conflicts_with_subcommands = true, subcommand_negates_reqs = true)]
pub struct Args {
    #[command(subcommand)]
    verb: Option<Verb>,
    #[command(flatten)]
    model: ModelArgs,
    /// Only this project. Default: all that the key may read.
    #[arg(long)]
    project: Option<String>,
    /// Keep running, and curate conversations as they end.
    #[arg(long, conflicts_with = "dry_run")]
    watch: bool,
    /// Pause between two rounds of --watch.
    #[arg(long, value_name = "SECONDS", default_value_t = 60, value_parser = clap::value_parser!(u64).range(1..=86_400))]
    interval_seconds: u64,
    /// Leave out conversations that had a turn this recently. Default: 0, or 300 with --watch.
    #[arg(long, value_name = "SECONDS")]
    idle_seconds: Option<u32>,
    /// Most tokens of one run, or with --watch, of 24 hours.
    #[arg(long, value_name = "TOKENS", default_value_t = 1_000_000)]
    token_budget: u64,
    /// Ask the model and show its operations, without storing them.
    #[arg(long)]
    dry_run: bool,
    /// Write Prometheus metrics to this file, for node_exporter's textfile collector.
    #[arg(long, value_name = "FILE")]
    metrics_file: Option<PathBuf>,
    #[command(flatten)]
    client: ClientArgs,
    #[command(flatten)]
    output: OutputArgs,
}

#[derive(clap::Subcommand)]
enum Verb {
    /// Delete a project's curated memories, reopen what they closed, and make its conversations uncurated.
    Undo(Undo),
}

#[derive(clap::Args)]
struct Undo {
    /// The project; "" for the memories that have none.
    #[arg(long)]
    project: String,
    /// Only this conversation.
    #[arg(long)]
    session_id: Option<String>,
    /// Count, and change nothing.
    #[arg(long)]
    dry_run: bool,
    #[command(flatten)]
    client: ClientArgs,
    #[command(flatten)]
    output: OutputArgs,
}

pub fn run(args: &Args) -> Result<()> {
    if let Some(Verb::Undo(args)) = &args.verb {
        return undo(args);
    }
    let mut curator = Curator::new(args, args.client.public()?, Model::new(&args.model)?);
    if !args.watch {
        let report = curator.round(args.idle_seconds.unwrap_or(0))?;
        args.output.show(&json!(report), || report.to_text())?;
        return report.check_complete();
    }
    loop {
        match curator.round(args.idle_seconds.unwrap_or(WATCH_IDLE_SECONDS)) {
            Ok(report) if report.is_empty() => {}
            Ok(report) => args.output.show(&json!(report), || report.to_text())?,
            Err(error) => print_error(&format!("error: {}", Failure::from_error(&error).what)),
        }
        run::pause(Duration::from_secs(args.interval_seconds));
    }
}

fn undo(args: &Undo) -> Result<()> {
    let (client, progress) = (args.client.public()?, Progress::start());
    let mut request = json!({"project": args.project, "session_id": args.session_id, "dry_run": args.dry_run});
    let (mut deleted, mut sessions) = (0, 0);
    loop {
        let page = run::patiently(|| client.post("/api/curation/undo", &request))?;
        deleted += page["nodes_deleted"].as_u64().unwrap_or(0);
        sessions += page["sessions_reset"].as_u64().unwrap_or(0);
        progress.step(&format!("{deleted} memories done"), None);
        let Some(next) = page.get("next_after") else { break };
        request["after"] = next.clone();
    }
    drop(progress);
    let report = json!({"nodes_deleted": deleted, "sessions_reset": sessions, "dry_run": args.dry_run});
    let verb = if args.dry_run { "Would delete" } else { "Deleted" };
    args.output.show(&report, || {
        format!("{verb} {deleted} curated memories of {sessions} conversations.\n")
    })
}
