//! The top-level help, with the commands grouped by task. clap can only list them under one heading.

use std::ffi::OsString;
use std::fmt::Write as _;

use clap::Command;

/// With these, the help fits a screen of 24 lines.
const EVERYDAY: &str =
    "standalone dev login connect doctor memory import source export trash project person erase status backup";
const GROUPS: [(&str, &str); 7] = [
    (
        "Get started",
        "standalone dev login logout whoami connect disconnect demo doctor",
    ),
    (
        "Work with memory",
        "memory page curate replay transcript import source export ingest-transcript-handoff",
    ),
    ("Exchange files", "push pull share abhi"),
    (
        "Control access and data",
        "tenant person project audience key policy quota approval audit redaction hooks retention trash erase",
    ),
    (
        "Run a cluster",
        "node gateway status top cluster nodes shard site backup config cert model debug",
    ),
    ("Started by clients", "mcp agent-hook"),
    ("Help", "explain features version completions"),
];
/// Names of the original Waggle. They work and are in the reference, but are not offered to a newcomer.
#[cfg(test)]
const ALIASES: &str = "serve setup init";
const NAME_WIDTH: usize = 12;

/// Sets the help that these arguments would print. clap's own `help` takes no flag, so `help --all` is replaced.
pub(crate) fn choose(program: Command, arguments: &mut Vec<OsString>) -> Command {
    let words = Vec::from_iter(arguments.iter().skip(1).map(|word| word.to_str().unwrap_or_default()));
    let wants_all = matches!(words[..], ["help" | "--help" | "-h", "--all"]);
    let template = if wants_all {
        arguments.splice(1.., ["--help".into()]);
        let groups = GROUPS.map(|(title, names)| format!("{title}:\n{}\n", list(&program, names)));
        format!(
            "{{about-with-newline}}\n{{usage-heading}} {{usage}}\n\n{}Options:\n{{options}}\n",
            groups.concat()
        )
    } else {
        format!(
            "{}.\n\n{{usage-heading}} {{usage}}\n\n{}\n`waggle COMMAND --help` explains one, and `waggle help --all` lists them all.\n",
            program.get_about().unwrap_or_default(),
            list(&program, EVERYDAY)
        )
    };
    program.help_template(template)
}

fn list(program: &Command, names: &str) -> String {
    let mut lines = String::new();
    for command in names.split(' ').filter_map(|name| program.find_subcommand(name)) {
        let name = command.get_name();
        let about = command.get_about().unwrap_or_default().to_string();
        let summary = about.split(". ").next().unwrap_or_default();
        if name.len() > NAME_WIDTH {
            let _ = writeln!(lines, "  {name}\n  {:NAME_WIDTH$} {summary}", "");
        } else {
            let _ = writeln!(lines, "  {name:NAME_WIDTH$} {summary}");
        }
    }
    lines
}

#[test]
fn every_command_is_in_one_group() {
    use clap::CommandFactory as _;

    let program = crate::Cli::command();
    let visible = program.get_subcommands().filter(|command| !command.is_hide_set());
    let mut defined: Vec<&str> = visible.map(Command::get_name).collect();
    let lists = GROUPS.iter().map(|(_, names)| *names).chain([ALIASES]);
    let mut listed: Vec<&str> = lists.flat_map(|names| names.split(' ')).collect();
    defined.sort_unstable();
    listed.sort_unstable();
    assert_eq!(listed, defined);
}

#[test]
fn the_client_has_each_command_or_knows_that_the_server_does() {
    use clap::Subcommand as _;
    use waggle_client::command::{Command as Shared, SERVER_COMMANDS, TeamCommand};
    for name in GROUPS
        .iter()
        .flat_map(|(_, names)| names.split(' '))
        .filter(|name| *name != "version")
    {
        assert_ne!(
            Shared::has_subcommand(name) || TeamCommand::has_subcommand(name),
            SERVER_COMMANDS.split(' ').any(|known| known == name),
            "{name}"
        );
    }
}
