//! The program for laptops, which people call `waggle`.

use std::process::ExitCode;

use clap::{CommandFactory as _, FromArgMatches as _, Parser};
use waggle_client::command::{Command, SERVER_COMMANDS, SERVER_SOURCE, TeamCommand, wrong_arguments};
use waggle_client::commands::{agent_hook, serve};
use waggle_client::failure::{self, Failure};

/// musl's allocator maps and unmaps memory about 150 times in one hook.
#[cfg(target_env = "musl")]
#[global_allocator]
static ALLOCATOR: dlmalloc::GlobalDlmalloc = dlmalloc::GlobalDlmalloc;

/// Windows gives the main thread an eighth of this.
const STACK_BYTES: usize = 8 << 20;
/// They work, but are for programs or for users of the original Waggle.
const UNLISTED: [&str; 6] = [
    "agent-hook",
    "ingest-transcript-handoff",
    "init",
    "mcp",
    "serve",
    "setup",
];

/// Shared long-term memory for AI agents. Start with `waggle connect URL`.
#[derive(Parser)]
#[command(name = "waggle", bin_name = "waggle", version, max_term_width = 100)]
struct Cli {
    #[command(subcommand)]
    command: LaptopCommand,
}

#[derive(clap::Subcommand)]
enum LaptopCommand {
    #[command(flatten)]
    Shared(Box<Command>),
    #[command(flatten)]
    Team(Box<TeamCommand>),
}

/// A hook runs at every prompt, so it does not build the parsers of the other commands.
#[derive(Parser)]
struct Hook {
    #[command(flatten)]
    args: agent_hook::Args,
}

fn main() -> ExitCode {
    if !cfg!(windows) {
        return run();
    }
    let thread = std::thread::Builder::new().stack_size(STACK_BYTES).spawn(run);
    thread
        .ok()
        .and_then(|thread| thread.join().ok())
        .unwrap_or(ExitCode::FAILURE)
}

fn run() -> ExitCode {
    if let Some(code) = waggle_client::converter::run_if_asked() {
        return code;
    }
    waggle_config::certificates::install_provider();
    waggle_client::program::set_client();
    let mut arguments = serve::arguments();
    match arguments.get(1).and_then(|name| name.to_str()) {
        // A coding client that ignores a hook's `args` runs the bare program, and takes exit code 2 as a veto.
        None if arguments.len() == 1 => {
            waggle_client::output::print_error("Start with `waggle connect URL`; `waggle --help` lists the commands.");
            return ExitCode::FAILURE;
        }
        Some("agent-hook") => {
            if let Ok(hook) = Hook::try_parse_from(&arguments[1..]) {
                return Command::AgentHook(hook.args).run();
            }
        }
        Some("version") => arguments[1] = "--version".into(),
        _ => {}
    }
    let asked = arguments.iter().skip(1).find(|word| *word != "help");
    if let Some(name) = SERVER_COMMANDS
        .split(' ')
        .find(|name| asked.is_some_and(|asked| asked == name))
    {
        let what = format!("`waggle {name}` is a command of the server program, and this is the client");
        return failure::report(&Failure::new(failure::USAGE, what).next(SERVER_SOURCE).into());
    }
    let wants_all = arguments.iter().skip(1).eq(["help", "--all"]);
    if wants_all {
        arguments.pop();
    }
    let program = UNLISTED.into_iter().fold(Cli::command(), |program, name| {
        program.mut_subcommand(name, |command| command.hide(!wants_all))
    });
    match program
        .try_get_matches_from(arguments)
        .and_then(|matches| Cli::from_arg_matches(&matches))
    {
        Ok(cli) => match cli.command {
            LaptopCommand::Shared(command) => command.run(),
            LaptopCommand::Team(command) => command.run(),
        },
        Err(error) => wrong_arguments(&error),
    }
}
