//! The `waggle` binary: every role and every command. Arguments and output only; the work is done by the crates below.

mod commands;
mod config_file;
#[cfg(test)]
mod documented;
mod help;
mod progress;
#[cfg(test)]
mod reference_page;
#[cfg(test)]
mod released_flags;
mod roles;
mod start_failure;

use std::process::ExitCode;

use clap::{CommandFactory as _, FromArgMatches as _, Parser, Subcommand};
use waggle_client::{commands as client, failure};

use commands::retention::run_as_json;

/// Shared long-term memory for AI agents.
///
/// `waggle dev` runs a complete local server in one process. Settings come from flags, then WAGGLE__SECTION__KEY
/// environment variables, then the configuration file, then defaults.
#[derive(Parser)]
#[command(name = "waggle", version, propagate_version = true, max_term_width = 100)]
struct Cli {
    #[command(subcommand)]
    command: Command,
}

#[derive(Subcommand)]
enum Command {
    /// Run a complete local server.
    Dev(roles::dev::Args),
    /// Run a team's server in one process.
    Standalone(roles::standalone::Args),
    #[command(flatten)]
    Client(waggle_client::command::Command),
    /// Run a node, which hosts shard replicas.
    Node(roles::node::Args),
    /// Run a gateway, which serves MCP and REST.
    Gateway(roles::gateway::Args),
    /// Create, grow, upgrade and recover a cluster.
    #[command(subcommand)]
    Cluster(commands::cluster::Verb),
    /// Back up a cluster or a tenant, and restore it.
    #[command(subcommand)]
    Backup(commands::backup::Verb),
    /// List nodes; drain, resume and decommission them.
    #[command(subcommand)]
    Nodes(commands::nodes::Verb),
    /// List, verify and move shards, and transfer leadership.
    #[command(subcommand)]
    Shard(commands::shard::Verb),
    /// Share projects with other sites.
    #[command(subcommand)]
    Site(commands::site::Verb),
    /// Summarise the health of the gateway and the nodes.
    Status(commands::status::Args),
    /// List the busiest tenants and keys.
    Top(commands::top::Args),
    /// Create, list and delete tenants.
    #[command(subcommand)]
    Tenant(commands::tenant::Verb),
    #[command(flatten)]
    Team(waggle_client::command::TeamCommand),
    /// Delete a tenant's unused memories after a number of days.
    #[command(subcommand)]
    Retention(commands::retention::Verb),
    /// Limit what a tenant, a project or an agent stores.
    #[command(subcommand)]
    Quota(commands::quota::Verb),
    /// List and decide writes that wait for approval.
    #[command(subcommand)]
    Approval(commands::approval::Verb),
    /// List, verify and export a tenant's audit log.
    #[command(subcommand)]
    Audit(commands::audit::Verb),
    /// Print a memory's source messages verbatim.
    Replay(commands::replay::Args),
    /// Store, list, sweep and delete messages.
    #[command(subcommand)]
    Transcript(commands::transcript::Verb),
    /// Apply, show and explain policies, such as how long messages are kept.
    #[command(subcommand)]
    Policy(commands::policy::Verb),
    /// Export an .abhi file and upload it to Google Drive, S3 or a directory.
    Push(Box<commands::remote::Push>),
    /// Download an .abhi file and import it.
    Pull(Box<commands::remote::Pull>),
    /// Let anyone with the link read a file in Google Drive.
    Share(commands::remote::Share),
    /// List the features of this build.
    Features(commands::features::Args),
    /// Load a small example into a running server and show recall, a conflict and history.
    Demo(commands::demo::Args),
    /// Check, show, compare and merge .abhi files, without a server.
    #[command(subcommand)]
    Abhi(commands::abhi::Verb),
    /// Try redaction rules on a sample, and search stored data with them.
    #[command(subcommand)]
    Redaction(commands::redaction::Verb),
    /// Check a hooks file, and run the transcript extractor.
    #[command(subcommand)]
    Hooks(commands::hooks::Verb),
    /// Install embedding models.
    #[command(subcommand)]
    Model(commands::model::Verb),
    /// Check and explain configuration.
    #[command(subcommand)]
    Config(commands::config::Verb),
    /// Manage the certificates for mutual TLS between processes.
    #[command(subcommand)]
    Cert(commands::cert::Verb),
    /// Collect diagnostics for a bug report.
    #[command(subcommand)]
    Debug(commands::debug::Verb),
    /// Print the version.
    Version(commands::version::Args),
    /// Explain an error code.
    Explain(commands::manual::Explain),
    /// Print a shell completion script.
    Completions(commands::manual::Completions),
    /// Write the man pages to a directory.
    #[command(hide = true)]
    ManPages(commands::manual::ManPages),

    // The names of Waggle's own command line.
    #[command(name = "create-tenant", hide = true)]
    CreateTenant(commands::tenant::Create),
    #[command(name = "create-api-key", hide = true)]
    CreateApiKey(client::key::Create),
    #[command(name = "list-api-keys", hide = true)]
    ListApiKeys(client::key::List),
    #[command(name = "revoke-api-key", hide = true)]
    RevokeApiKey(client::key::Revoke),
    #[command(name = "retention-status", hide = true)]
    RetentionStatus(commands::retention::Common),
    #[command(name = "set-retention", hide = true)]
    SetRetention(commands::retention::Set),
    #[command(name = "prune-retention", hide = true)]
    PruneRetention(commands::retention::Prune),
    #[command(name = "list-retention-runs", hide = true)]
    ListRetentionRuns(commands::retention::Runs),
    #[command(name = "list-audit-events", hide = true)]
    ListAuditEvents(Box<commands::audit::List>),
    #[command(name = "migrate-sqlite", hide = true)]
    MigrateSqlite(client::migrate::Args),
}

fn main() -> ExitCode {
    // First of all: TLS without a provider would panic later.
    waggle_config::certificates::install_provider();
    if let Some(code) = waggle_client::converter::run_if_asked() {
        return code;
    }
    waggle_config::release::set_commit(env!("WAGGLE_BUILD_COMMIT"));
    let mut arguments = client::serve::arguments();
    let matches = help::choose(Cli::command(), &mut arguments).try_get_matches_from(arguments);
    let cli = match matches.and_then(|matches| Cli::from_arg_matches(&matches)) {
        Ok(cli) => cli,
        Err(error) => return waggle_client::command::wrong_arguments(&error),
    };
    if matches!(cli.command, Command::Dev(_) | Command::Standalone(_) | Command::Node(_)) {
        waggle_runtime::allocator::limit_arenas();
    }
    let outcome = match cli.command {
        Command::Dev(args) => roles::dev::run(args),
        Command::Standalone(args) => {
            let backup = roles::standalone::Backup {
                prepare: commands::backup::in_background,
                finish: commands::backup::finish,
            };
            roles::standalone::run(&args, &backup)
        }
        Command::Client(command) => return command.run(),
        Command::Node(args) => roles::node::run(args),
        Command::Gateway(args) => roles::gateway::run(args),
        Command::Cluster(verb) => commands::cluster::run(verb),
        Command::Backup(verb) => commands::backup::run(verb),
        Command::Nodes(verb) => commands::nodes::run(verb),
        Command::Shard(verb) => commands::shard::run(verb),
        Command::Site(verb) => commands::site::run(verb),
        Command::Status(args) => commands::status::run(args),
        Command::Top(args) => commands::top::run(&args),
        Command::Tenant(verb) => commands::tenant::run(verb),
        Command::Team(command) => return command.run(),
        Command::Retention(verb) => commands::retention::run(&verb),
        Command::Quota(verb) => commands::quota::run(&verb),
        Command::Approval(verb) => commands::approval::run(&verb),
        Command::Audit(verb) => commands::audit::run(&verb),
        Command::Replay(args) => commands::replay::run(args),
        Command::Transcript(verb) => commands::transcript::run(verb),
        Command::Policy(verb) => commands::policy::run(verb),
        Command::Push(args) => commands::remote::push(&args),
        Command::Pull(args) => commands::remote::pull(*args),
        Command::Share(args) => commands::remote::share(&args),
        Command::Features(args) => commands::features::run(args, &Cli::command()),
        Command::Demo(args) => commands::demo::run(args),
        Command::Abhi(verb) => commands::abhi::run(verb),
        Command::Redaction(verb) => commands::redaction::run(verb),
        Command::Hooks(verb) => commands::hooks::run(verb),
        Command::Model(verb) => commands::model::run(verb),
        Command::Config(verb) => commands::config::run(verb),
        Command::Cert(verb) => commands::cert::run(verb),
        Command::Debug(verb) => commands::debug::run(&verb),
        Command::Version(args) => commands::version::run(args),
        Command::Explain(args) => commands::manual::explain(&args),
        Command::Completions(args) => commands::manual::completions(&args, Cli::command()),
        Command::ManPages(args) => commands::manual::man_pages(&args, Cli::command()),
        Command::CreateTenant(args) => with_plain_exit(commands::tenant::run(commands::tenant::Verb::Create(args))),
        Command::CreateApiKey(args) => {
            with_plain_exit(client::key::run(client::key::Verb::Create(args.for_a_service())))
        }
        Command::ListApiKeys(args) => with_plain_exit(client::key::run(client::key::Verb::List(args))),
        Command::RevokeApiKey(args) => with_plain_exit(client::key::run(client::key::Verb::Revoke(args))),
        Command::RetentionStatus(args) => with_plain_exit(run_as_json(&commands::retention::Verb::Status(args))),
        Command::SetRetention(args) => with_plain_exit(run_as_json(&commands::retention::Verb::Set(args))),
        Command::PruneRetention(args) => with_plain_exit(run_as_json(&commands::retention::Verb::Prune(args))),
        Command::ListRetentionRuns(args) => with_plain_exit(run_as_json(&commands::retention::Verb::Runs(args))),
        Command::ListAuditEvents(args) => with_plain_exit(commands::audit::list_as_json(&args)),
        Command::MigrateSqlite(args) => with_plain_exit(client::migrate::run(args)),
    };
    match outcome {
        Ok(()) => ExitCode::SUCCESS,
        Err(error) => failure::report(&start_failure::classify(&error).into()),
    }
}

/// Scripts written for the old names know 0 and 1.
fn with_plain_exit(outcome: anyhow::Result<()>) -> anyhow::Result<()> {
    outcome.map_err(|error| failure::Failure::from_error(&error).with_exit(failure::GENERAL).into())
}
