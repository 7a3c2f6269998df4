//! `waggle ingest-transcript-handoff`: a whole transcript into the memory of a cluster, and out of it what the next
//! conversation needs.
//!
//! Its contract with scripts is its own: one JSON report on stdout, or one JSON error on stderr with exit 1 (the input
//! or a flag), 2 (the cluster, a key or the export) or 3 (a fault of ours).

mod entered;
mod export;
mod failure;
mod input;
mod report;
mod send;

use std::fs::File;
use std::path::PathBuf;
use std::process::ExitCode;

use clap::ValueEnum;
use serde_json::Value;

use super::transfer::progress::Progress;
use crate::client::{Client, ClientArgs};
use crate::output::print;
use export::Export;
use failure::Failed;
use report::Report;
use send::Sender;

/// The name of the command, where arguments are looked at before they are understood.
const NAME: &str = "ingest-transcript-handoff";

#[derive(clap::Args)]
pub struct Args {
    /// A file with messages, or a conversation of Claude Code, Codex, ChatGPT or a chat API; - reads standard input.
    #[arg(long, value_name = "PATH", default_value = "-")]
    input: String,
    /// Override the conversation's project.
    #[arg(long)]
    project: Option<String>,
    /// Override the conversation's agent ID.
    #[arg(long)]
    agent_id: Option<String>,
    /// Override the conversation's ID.
    #[arg(long)]
    session_id: Option<String>,
    /// Path prefix of the output files. Default: derived from the scope, in the working directory.
    #[arg(long, value_name = "PREFIX")]
    output_path: Option<PathBuf>,
    /// Bundle formats to write.
    #[arg(long, value_enum, default_value_t)]
    export_format: ExportFormat,
    /// Maximum number of memories in the bundle.
    #[arg(long, default_value_t = 25, value_parser = clap::value_parser!(u16).range(1..=500))]
    max_nodes: u16,
    /// Maximum input size. Larger input is rejected and nothing is stored.
    #[arg(long, value_name = "BYTES", default_value_t = 16_777_216, value_parser = clap::value_parser!(u64).range(1..))]
    max_input_bytes: u64,
    /// Token budget of the bundle, in addition to --max-nodes.
    #[arg(long, value_name = "TOKENS", value_parser = clap::value_parser!(u32).range(200..=20_000))]
    max_context_tokens: Option<u32>,
    /// Input format: one JSON object, or one message per line.
    #[arg(long, value_enum, default_value_t)]
    input_format: InputFormat,
    /// Start a new assistant block after each tool message.
    #[arg(long)]
    tool_boundary_splits_blocks: bool,
    /// Idle timeout for standard input. Default: none.
    #[arg(long, value_name = "SECONDS", value_parser = clap::value_parser!(u64).range(1..=86_400))]
    read_timeout_seconds: Option<u64>,
    /// Check the conversation and report what would be stored, without storing it.
    #[arg(long)]
    dry_run: bool,
    #[command(flatten)]
    client: ClientArgs,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, ValueEnum)]
enum ExportFormat {
    Markdown,
    Json,
    #[default]
    Both,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, ValueEnum)]
enum InputFormat {
    #[default]
    Auto,
    Json,
    Ndjson,
}

/// Parts of the scope that replace those of the input.
pub(super) struct Overrides {
    pub(super) project: Option<String>,
    pub(super) agent_id: Option<String>,
    pub(super) session_id: Option<String>,
    /// Where the client was working, for a log that does not say so.
    pub(super) directory: Option<PathBuf>,
}

/// Stores the conversations of a UTF-8 file for `waggle import`, without exporting anything.
pub(super) fn import(
    client: &Client,
    text: File,
    overrides: &Overrides,
    dry_run: bool,
    progress: &Progress,
) -> anyhow::Result<Value> {
    let mut input =
        input::parse(text.try_clone()?, InputFormat::Auto, overrides, false).map_err(Failed::into_failure)?;
    input.use_personal_project(client)?;
    let mut sender = Sender {
        client,
        dry_run,
        episodes: false,
        tool_boundary_splits_blocks: false,
        progress,
        user: None,
    };
    if sender.takes_episodes(&mut input).map_err(Failed::into_failure)? {
        sender.episodes = true;
        input = input::parse(text, InputFormat::Auto, overrides, true).map_err(Failed::into_failure)?;
        input.use_personal_project(client)?;
    }
    let mut report = Report::new(&input);
    sender.send(&mut input, &mut report).map_err(Failed::into_failure)?;
    let mut report = report.finish();
    report["dry_run"] = Value::Bool(dry_run);
    Ok(report)
}

/// The project of a log, and the number of its messages.
pub(super) fn count(text: File, overrides: &Overrides) -> anyhow::Result<(String, usize)> {
    let input = input::parse(text, InputFormat::Auto, overrides, true).map_err(Failed::into_failure)?;
    Ok((input.scope().project.clone(), input.count()))
}

/// Runs the command.
pub fn run(args: &Args) -> ExitCode {
    let shown = ingest(args).and_then(|report| show(&report));
    match shown {
        Ok(()) => ExitCode::SUCCESS,
        Err(failed) => failed.report(),
    }
}

/// Arguments that could not be understood: for this command in its own form, else as everywhere.
pub fn wrong_arguments(error: &clap::Error) -> ExitCode {
    let ours = std::env::args_os().nth(1).is_some_and(|name| name == NAME);
    if ours && error.use_stderr() {
        return Failed::arguments(error).report();
    }
    let code = u8::try_from(error.exit_code()).unwrap_or(crate::failure::USAGE);
    match error.print() {
        Ok(()) => ExitCode::from(code),
        Err(_) => ExitCode::from(crate::failure::GENERAL),
    }
}

fn show(report: &Value) -> Result<(), Failed> {
    print(&format!("{report:#}\n")).map_err(|error| Failed::internal(format!("write the report: {error}")))
}

/// First everything is checked, then stored, then exported.
fn ingest(args: &Args) -> Result<Value, Failed> {
    let progress = Progress::on_terminal_only();
    let mut input = input::read(args)?;
    let mut report = Report::new(&input);
    if input.count() == 0 {
        report.skip_export("no_messages");
        return Ok(report.finish());
    }
    if let Some(path) = export::existing_outputs(args, input.scope())
        .iter()
        .find(|path| input.is_stored_in(path))
    {
        return Err(Failed::overwrites_input(&path.display().to_string()));
    }
    let client = args.client.public().map_err(|error| Failed::no_client(&error))?;
    let sender = Sender {
        client: &client,
        dry_run: args.dry_run,
        episodes: false,
        tool_boundary_splits_blocks: args.tool_boundary_splits_blocks,
        progress: &progress,
        user: None,
    };
    sender.send(&mut input, &mut report)?;
    if args.dry_run {
        report.skip_export("dry_run");
        return Ok(report.finish());
    }
    progress.step("exporting", None);
    match export::export(&client, args, input.scope()) {
        Ok(Export::Written(files)) => report.exported(&files),
        Ok(Export::Skipped(reason)) => report.skip_export(reason),
        Err(why) => return Err(Failed::export(why, &report.finish())),
    }
    Ok(report.finish())
}
