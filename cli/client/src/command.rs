//! The commands that both the server program and the program for laptops have.

use std::process::ExitCode;

use crate::commands::*;
use crate::failure;

/// Where to get the program with all commands.
pub const SERVER_SOURCE: &str =
    "ask your administrator to run it, or build the server for Linux with `make install` in Waggle Cluster's source";
/// The commands that only the server program has.
pub const SERVER_COMMANDS: &str = "abhi approval audit backup cert cluster completions config debug demo dev explain \
    features gateway hooks model node nodes policy pull push quota redaction replay retention shard share site \
    standalone status tenant top transcript";

/// The commands of a tenant's administrator.
#[derive(clap::Subcommand)]
pub enum TeamCommand {
    /// List, invite, promote and remove people.
    #[command(subcommand)]
    Person(person::Verb),
    /// Choose the projects that a team shares, and who reads each.
    #[command(subcommand)]
    Project(project::Verb),
    /// Erase a memory, conversation, person or pattern from every disk.
    Erase(erase::Args),
    /// Review the memories that an application's end users can read.
    #[command(subcommand)]
    Audience(audience::Verb),
    /// Create, list, rotate and revoke API keys.
    #[command(subcommand)]
    Key(key::Verb),
    /// List and remove the sources of a project's documents.
    #[command(subcommand)]
    Source(source::Verb),
}

impl TeamCommand {
    pub fn run(self) -> ExitCode {
        let outcome = match self {
            Self::Person(verb) => person::run(&verb),
            Self::Project(verb) => project::run(&verb),
            Self::Erase(args) => erase::run(&args),
            Self::Audience(verb) => audience::run(&verb),
            Self::Key(verb) => key::run(verb),
            Self::Source(verb) => source::run(&verb),
        };
        outcome.map_or_else(|error| failure::report(&error), |()| ExitCode::SUCCESS)
    }
}

#[derive(clap::Subcommand)]
pub enum Command {
    /// Sign in to a gateway and connect your coding clients to it. Their configuration files are backed up first.
    Connect(connect::Connect),
    /// Remove Waggle Cluster from the configuration of MCP clients.
    Disconnect(connect::Disconnect),
    /// Sign in through a browser, instead of using an API key.
    Login(login::Login),
    /// End the sign-in.
    Logout,
    /// Show whose credential this is, or claim a key as your own.
    Whoami(whoami::Args),
    /// Diagnose the connection to the gateway. Exits with 9 if a check fails.
    Doctor(doctor::Args),
    /// Add, search, list, edit and delete memories.
    #[command(subcommand)]
    Memory(memory::Verb),
    /// Read, edit, pin and export what coding agents are told about a project.
    #[command(subcommand)]
    Page(page::Verb),
    /// List, restore and empty what was deleted.
    #[command(subcommand)]
    Trash(trash::Verb),
    /// Let a language model turn stored conversations into memories.
    Curate(Box<curate::Args>),
    /// Import documents, conversations or an export.
    Import(transfer::Import),
    /// Export memories and conversations to a file.
    Export(transfer::Export),
    /// Store a complete conversation and extract memories from it.
    #[command(name = "ingest-transcript-handoff")]
    IngestTranscriptHandoff(Box<handoff::Args>),
    /// Run the stdio bridge between an MCP client and a gateway.
    Mcp(mcp::Args),
    /// Handle one lifecycle event of a client; `waggle connect --hooks` installs it.
    AgentHook(agent_hook::Args),
    /// Connect every installed client through the stdio bridge, and write the rules for agents.
    Setup(connect::setup::Setup),
    /// Like `setup`, but ask which clients to connect.
    Init(connect::setup::Setup),
    /// The original Waggle's name for `waggle mcp`.
    Serve(serve::Serve),
}

impl Command {
    pub fn run(self) -> ExitCode {
        let outcome = match self {
            Self::Connect(args) => connect::connect(args),
            Self::Disconnect(args) => connect::disconnect(args),
            Self::Login(args) => login::login(&args),
            Self::Logout => login::logout(),
            Self::Whoami(args) => whoami::run(&args),
            Self::Doctor(args) => doctor::run(args),
            Self::Memory(verb) => memory::run(verb),
            Self::Page(verb) => page::run(&verb),
            Self::Trash(verb) => trash::run(&verb),
            Self::Curate(args) => curate::run(&args),
            Self::Import(args) => transfer::import(args),
            Self::Export(args) => transfer::export(args),
            Self::IngestTranscriptHandoff(args) => return handoff::run(&args),
            Self::Mcp(args) => mcp::run(args),
            Self::AgentHook(args) => agent_hook::run(&args),
            Self::Setup(args) => connect::setup::setup(args),
            Self::Init(args) => connect::setup::init(args),
            Self::Serve(args) => serve::run(args),
        };
        outcome.map_or_else(|error| failure::report(&error), |()| ExitCode::SUCCESS)
    }
}

pub fn wrong_arguments(error: &clap::Error) -> ExitCode {
    match std::env::args_os().nth(1).as_ref().and_then(|name| name.to_str()) {
        Some(verb @ ("search" | "add" | "list" | "show" | "edit" | "delete")) => {
            let failure = failure::Failure::new(failure::USAGE, format!("there is no command '{verb}'"));
            failure::report(&failure.next(format!("did you mean `waggle memory {verb}`?")).into())
        }
        // No shell hides the exit code there, and 2 would block the prompt.
        Some("agent-hook") if cfg!(windows) => error.print().map_or(ExitCode::FAILURE, |()| ExitCode::SUCCESS),
        _ => handoff::wrong_arguments(error),
    }
}
