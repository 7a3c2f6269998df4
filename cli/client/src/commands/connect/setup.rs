//! `waggle setup` and `waggle init`: `waggle connect --bridge --rules` under the names and flags of Waggle.

use std::io::{self, BufRead as _, Read as _};
use std::path::PathBuf;

use anyhow::{Context as _, Result};

use super::{Connect, Which, connect, parse_client, places};
use crate::client::ClientArgs;
use crate::connect::clients::{ALL, Client};
use crate::failure::{self, Failure};
use crate::output::{OutputArgs, print_error};

const AUTO: &str = "auto";
const ANSWER_BYTES_MAX: u64 = 1_024;

#[derive(clap::Args)]
pub struct Setup {
    /// Change the files without asking.
    #[arg(long)]
    yes: bool,
    /// Clients, separated by commas; auto is every installed one.
    #[arg(long, value_name = "LIST", default_value = AUTO)]
    clients: String,
    /// Do not write the block of rules to AGENTS.md, CLAUDE.md or GEMINI.md in this directory.
    #[arg(long)]
    no_project_instructions: bool,
    /// With auto, also install the lifecycle hooks that record conversations.
    #[arg(long, default_value = "none", value_parser = ["auto", "none"])]
    hooks: String,
    /// Show what would change, and change nothing.
    #[arg(long)]
    dry_run: bool,
    #[command(flatten)]
    legacy: Legacy,
    #[command(flatten)]
    client: ClientArgs,
    #[command(flatten)]
    output: OutputArgs,
}

// Flags of Waggle that name our defaults, or settings that belong to the server here.
#[derive(clap::Args)]
struct Legacy {
    #[arg(
        long = "project-instructions",
        hide = true,
        conflicts_with = "no_project_instructions"
    )]
    _project_instructions: bool,
    #[arg(long = "no-hooks", hide = true, conflicts_with = "hooks")]
    _no_hooks: bool,
    #[arg(long = "no-run-doctor", hide = true)]
    _no_run_doctor: bool,
    #[arg(long = "no-telemetry", hide = true)]
    _no_telemetry: bool,
    #[arg(long, hide = true)]
    db: Option<String>,
    #[arg(long, hide = true)]
    model: Option<String>,
}

pub fn setup(args: Setup) -> Result<()> {
    if !args.yes && !args.dry_run {
        return Err(
            Failure::new(failure::USAGE, "setup changes the configuration of your clients")
                .next("confirm with --yes, preview with --dry-run, or choose with `waggle init`")
                .into(),
        );
    }
    run(args)
}

pub fn init(mut args: Setup) -> Result<()> {
    if !args.yes && !args.dry_run {
        // A missing server is reported before any question.
        args.client.known()?;
        args.clients = ask(&args.clients)?;
    }
    run(args)
}

fn ask(proposed: &str) -> Result<String> {
    let ids = |clients: &[&Client]| clients.iter().map(|client| client.id).collect::<Vec<_>>().join(", ");
    let proposed = ids(&chosen(proposed)?);
    print_error(&format!("Clients: {}", ids(&ALL)));
    eprint!("Connect which of them? [{proposed}] ");
    let mut answer = String::new();
    let read = io::stdin().lock().take(ANSWER_BYTES_MAX).read_line(&mut answer);
    if read.context("read the answer")? == 0 {
        return Err(Failure::new(failure::USAGE, "no answer was given; nothing was changed")
            .next("in a script, use `waggle setup --yes`")
            .into());
    }
    Ok(if answer.trim().is_empty() { proposed } else { answer })
}

fn chosen(list: &str) -> Result<Vec<&'static Client>> {
    if list.trim() == AUTO {
        let places = places()?;
        return Ok(ALL.into_iter().filter(|client| client.is_installed(&places)).collect());
    }
    let mut clients = Vec::new();
    for id in list.split(',').flat_map(str::split_whitespace) {
        clients.push(parse_client(id).map_err(|why| Failure::new(failure::USAGE, format!("'{id}': {why}")))?);
    }
    Ok(clients)
}

fn run(args: Setup) -> Result<()> {
    let clients = chosen(&args.clients)?;
    if clients.is_empty() {
        return Err(Failure::new(failure::NOT_FOUND, "no client was found or named")
            .next("name one, as in `waggle setup --yes --clients codex`")
            .into());
    }
    if args.legacy.db.is_some() {
        print_error("warning: --db is ignored; move that database to the server with `waggle import FILE`");
    }
    if args.legacy.model.is_some() {
        print_error("warning: --model is ignored; the server computes the embeddings");
    }
    connect(Connect {
        header: Vec::new(),
        which: Which {
            clients: clients.into_iter().map(super::Named::Client).collect(),
            all: false,
            project_dir: None,
            rules: (!args.no_project_instructions).then(|| PathBuf::from(".")),
            hooks: args.hooks == AUTO,
            dry_run: args.dry_run,
        },
        only_listed: None,
        curator: super::curator::Choice::default(),
        check: false,
        yes: false,
        device: false,
        key_env: "WAGGLE_KEY".to_owned(),
        key_in_file: false,
        // The bridge reads the key's file, so no variable has to be exported afterwards.
        bridge: true,
        client: args.client,
        output: args.output,
    })
}
