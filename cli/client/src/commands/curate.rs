//! `waggle curate`: a language model turns stored conversations into memories. It is an ordinary client of the API.

mod account;
mod api;
mod ask;
mod batch;
mod budget;
mod codex;
mod digest;
mod model;
mod operations;
mod preset;
mod program;
mod report;
mod repository;
mod run;
mod service;
mod session;

use std::path::PathBuf;
use std::time::Duration;

use anyhow::Result;
use serde::{Deserialize, Serialize};
use serde_json::json;

use super::transfer::progress::Progress;
use crate::client::{Client, ClientArgs};
use crate::failure::Failure;
use crate::output::{OutputArgs, decode, print_error};
pub use api::{CurationApi, Operation};
use ask::Asker;
pub use ask::check_curator;
pub(super) use budget::Budget;
use model::Model;
pub use model::ModelArgs;
pub(super) use preset::Preset;
pub(super) use program::DISABLING_VARIABLE;
use run::{Rounds, Selection};
pub use service::{RoundState, ServiceArgs};
use session::{Curator, Session};
pub(super) use session::{Stop, pause};

/// With `--watch`, a conversation is probably over after this many seconds without a turn.
const WATCH_IDLE_SECONDS: u32 = 300;
/// What the background curator may use of a person's plan.
pub(super) const DAILY_TOKENS: u64 = 300_000;
/// What a coding conversation costs on average, in round figures.
pub(super) const TOKENS_PER_CONVERSATION: u64 = 10_000;
const TOKENS_PER_DIGESTED_CONVERSATION: u64 = 500;

/// What curating so many conversations of one project costs.
pub(super) fn estimated_tokens(conversations: usize) -> u64 {
    if conversations < digest::BACKLOG_MIN {
        return conversations as u64 * TOKENS_PER_CONVERSATION;
    }
    conversations as u64 * TOKENS_PER_DIGESTED_CONVERSATION
}

#[derive(clap::Args)]
#[command(args_conflicts_with_subcommands = true, subcommand_negates_reqs = true)]
#[command(group(clap::ArgGroup::new("way").args(["endpoint", "command", "preset"]).required(true)))]
pub struct Args {
    #[command(subcommand)]
    verb: Option<Verb>,
    #[command(flatten)]
    model: ModelArgs,
    /// Only this project. Default: all that the key may read.
    #[arg(long)]
    project: Option<String>,
    /// A file of the repository's own instructions, such as AGENTS.md, which the page then does not repeat. May be repeated.
    /// Default: those of the current repository, for its own conversations.
    #[arg(long, value_name = "FILE", requires = "project")]
    instructions: Vec<PathBuf>,
    /// An application's own instructions on what to keep, such as "Only sizes, brands and delivery details".
    #[arg(long, value_name = "TEXT")]
    keep: Option<String>,
    /// Read a backlog of coding conversations one by one instead of as digests, at about twenty times the cost.
    #[arg(long)]
    in_full: bool,
    /// Keep running, and curate conversations as they end.
    #[arg(long, conflicts_with = "dry_run")]
    watch: bool,
    /// Pause between two rounds of --watch.
    #[arg(long, value_name = "SECONDS", default_value_t = 60, value_parser = clap::value_parser!(u64).range(1..=86_400))]
    interval_seconds: u64,
    /// Leave out conversations that had a message this recently. Default: 0, or 300 with --watch.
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
    /// Delete a project's curated memories, bring back what they retired, and make its conversations uncurated.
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
    let client = args.client.public()?;
    let curator = Curator {
        api: &client,
        asker: Asker {
            guidance: args.keep.as_deref(),
            model: Model::new(&args.model)?,
            budget: Budget::new(args.token_budget),
            repository_instructions: repository::instructions(&args.instructions)?,
        },
        dry_run: args.dry_run,
        leaves_to_server: false,
    };
    let selection = Selection {
        project: args.project.clone(),
        idle_seconds: args
            .idle_seconds
            .unwrap_or(if args.watch { WATCH_IDLE_SECONDS } else { 0 }),
        reads_checkout: args.instructions.is_empty(),
        digests: !args.watch && !args.in_full,
    };
    let mut rounds = Rounds::new(selection, curator);
    let mut totals = report::Totals::default();
    let mut round = || {
        let progress = Progress::start();
        let report = rounds.round(&|report| progress.step(&report.progress(), None))?;
        if let Some(path) = &args.metrics_file {
            totals.add(&report);
            totals.write(path)?;
        }
        anyhow::Ok(report)
    };
    if !args.watch {
        let report = round()?;
        args.output.show(&json!(report), || report.to_text())?;
        return report.check_complete();
    }
    loop {
        match round() {
            Ok(report) if report.is_empty() => {}
            Ok(report) => args.output.show(&json!(report), || report.to_text())?,
            Err(error) => print_error(&format!("error: {}", Failure::from_error(&error).what)),
        }
        pause(Duration::from_secs(args.interval_seconds));
    }
}

/// A conversation that a hook leaves for the background curator.
#[derive(PartialEq, Serialize, Deserialize)]
pub(super) struct Conversation {
    pub(super) client: String,
    pub(super) preset: Preset,
    pub(super) project: String,
    pub(super) is_personal: bool,
    #[serde(default)]
    pub(super) is_work_tree: bool,
    pub(super) session_id: String,
    pub(super) directory: Option<PathBuf>,
    /// The provider and the model that it ran with, where the client names them.
    pub(super) provider: Option<String>,
    pub(super) model: Option<String>,
}

/// Also returns the reason for each operation that was refused.
pub(super) fn one_conversation(
    client: &Client,
    conversation: &Conversation,
    budget: Budget,
) -> (Result<(), Stop>, Vec<String>) {
    let mut report = report::Report::default();
    let result = curate_conversation(client, conversation, budget, &mut report);
    (result, report.refusals())
}

fn curate_conversation(
    client: &Client,
    conversation: &Conversation,
    budget: Budget,
    report: &mut report::Report,
) -> Result<(), Stop> {
    let model = ModelArgs::of_conversation(conversation);
    let files = conversation.directory.as_deref().map(repository::instruction_files);
    let mut curator = Curator {
        api: client,
        asker: Asker {
            guidance: None,
            model: Model::new(&model).map_err(Stop::Failed)?,
            budget,
            repository_instructions: repository::instructions(&files.unwrap_or_default()).map_err(Stop::Failed)?,
        },
        dry_run: false,
        leaves_to_server: true,
    };
    let session = Session {
        project: match conversation.is_personal {
            true => client
                .personal_project_or(&conversation.project, conversation.is_work_tree)
                .map_err(Stop::Unreachable)?,
            false => conversation.project.clone(),
        },
        session_id: conversation.session_id.clone(),
        from: 0,
        turn_count: u32::MAX,
        observed_at: String::new(),
    };
    match curator.curate(&session, report) {
        // It ended without a prompt, or was erased.
        Err(Stop::Failed(error)) if Failure::from_error(&error).exit == crate::failure::NOT_FOUND => Ok(()),
        other => other,
    }
}

#[derive(Deserialize)]
struct Undone {
    nodes_deleted: u64,
    sessions_reset: u64,
    next_after: Option<String>,
}

fn undo(args: &Undo) -> Result<()> {
    let (client, progress) = (args.client.public()?, Progress::start());
    let mut request = json!({"project": args.project, "session_id": args.session_id, "dry_run": args.dry_run});
    let (mut deleted, mut sessions) = (0, 0);
    loop {
        let page: Undone = decode(&session::patiently(|| client.post("/api/curation/undo", &request))?)?;
        deleted += page.nodes_deleted;
        sessions += page.sessions_reset;
        progress.step(&format!("{deleted} memories done"), None);
        let Some(next) = page.next_after else { break };
        request["after"] = json!(next);
    }
    drop(progress);
    let report = json!({"nodes_deleted": deleted, "sessions_reset": sessions, "dry_run": args.dry_run});
    let verb = if args.dry_run { "Would delete" } else { "Deleted" };
    args.output.show(&report, || {
        let memories = report::counted(deleted, "curated memory", "curated memories");
        let conversations = report::counted(sessions, "conversation", "conversations");
        format!("{verb} {memories} of {conversations}.\n")
    })
}
