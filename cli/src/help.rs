//! The top-level help, with the commands grouped by task. clap can only list them under one heading.

use std::fmt::Write as _;

use clap::Command;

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

pub(crate) fn grouped(program: Command) -> Command {
    let mut commands = String::new();
    for (title, names) in GROUPS {
        let _ = writeln!(commands, "{title}:");
        for command in names.split(' ').filter_map(|name| program.find_subcommand(name)) {
            let (name, about) = (command.get_name(), command.get_about().unwrap_or_default().to_string());
            let summary = about.split(". ").next().unwrap_or_default();
            let gap = if name.len() > NAME_WIDTH { "\n  " } else { "" };
            let width = if gap.is_empty() {
                NAME_WIDTH - name.len()
            } else {
                NAME_WIDTH
            };
            let _ = writeln!(commands, "  {name}{gap}{:width$} {summary}", "");
        }
        commands.push('\n');
    }
    program.help_template(format!(
        "{{about-with-newline}}\n{{usage-heading}} {{usage}}\n\n{commands}Options:\n{{options}}\n"
    ))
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
