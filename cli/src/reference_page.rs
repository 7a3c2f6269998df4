//! Generates the command reference in docs/reference/cli.md from the clap definitions.
//! `UPDATE=1` writes the page; without it the test compares.

use std::fmt::Write as _;
use std::{env, fs};

use clap::{Arg, Args as _, Command, CommandFactory as _};
use waggle_client::client::ClientArgs;
use waggle_client::output::OutputArgs;

use crate::Cli;

const PAGE: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/../docs/reference/cli.md");

/// Everything after this line is generated.
const MARKER: &str = "<!-- commands: generated -->\n";

const TABLE_HEADER: &str = "\n| Argument | Default | Description |\n|---|---|---|\n";

#[test]
fn the_command_reference_is_current() {
    let written = fs::read_to_string(PAGE).expect("read docs/reference/cli.md");
    let (introduction, _) = written.split_once(MARKER).expect("the page has the marker");
    let page = format!("{introduction}{MARKER}{}", render());
    if env::var_os("UPDATE").is_some() {
        fs::write(PAGE, page).expect("write docs/reference/cli.md");
        return;
    }
    // Not assert_eq, which would print both pages.
    assert!(
        page == written,
        "docs/reference/cli.md is stale: run UPDATE=1 cargo nextest run -p waggle reference_page"
    );
}

#[test]
fn the_reference_lists_nested_commands_and_omits_hidden_ones() {
    let page = render();
    for expected in [
        "### `waggle site quarantine retry`\n",
        "| `--config FILE` | **required** |",
        "| `--shards NUMBER` | `16` |",
        "| `--accept-damaged-log` |  |",
        "One of `refuse`, `redact`, `include`.",
    ] {
        assert!(page.contains(expected), "{expected} is missing");
    }
    for hidden in ["create-tenant", "--conformance-fixtures"] {
        assert!(!page.contains(hidden), "{hidden} is listed");
    }
    assert_eq!(page.matches("| `--context NAME` |").count(), 1);
}

fn render() -> String {
    let common = OutputArgs::augment_args(ClientArgs::augment_args(Command::new("common")));
    let mut page = format!("\n### Common options\n{TABLE_HEADER}");
    page.extend(common.get_arguments().map(row));
    describe(&mut page, "waggle", &Cli::command(), &common);
    page
}

fn describe(page: &mut String, path: &str, command: &Command, common: &Command) {
    if !command.is_subcommand_required_set() {
        describe_options(page, path, command, common);
    }
    for child in command.get_subcommands().filter(|child| !child.is_hide_set()) {
        describe(page, &format!("{path} {}", child.get_name()), child, common);
    }
}

fn describe_options(page: &mut String, path: &str, command: &Command, common: &Command) {
    let about = command.get_about().map(ToString::to_string).unwrap_or_default();
    writeln!(page, "\n### `{path}`\n\n{}", sentence(&about)).unwrap();
    let (shared, own): (Vec<&Arg>, Vec<&Arg>) = command
        .get_arguments()
        .filter(|arg| !arg.is_hide_set())
        .partition(|arg| common.get_arguments().any(|other| row(other) == row(arg)));
    if !own.is_empty() {
        page.push_str(TABLE_HEADER);
        page.extend(own.into_iter().map(row));
    }
    if !shared.is_empty() {
        let flags = shared.iter().filter_map(|arg| arg.get_long());
        let flags = quoted(flags.map(|long| format!("--{long}")));
        writeln!(page, "\nCommon options: {flags}.").unwrap();
    }
}

fn row(arg: &Arg) -> String {
    let mut usage: Vec<String> = arg.get_long().map(|long| format!("--{long}")).into_iter().collect();
    let mut description = sentence(&arg.get_help().map(ToString::to_string).unwrap_or_default());
    if arg.get_action().takes_values() {
        let names = arg.get_value_names().unwrap_or_default();
        usage.extend(names.iter().map(ToString::to_string));
        let values = arg.get_possible_values();
        if !values.is_empty() {
            let values = quoted(values.iter().map(|value| value.get_name()));
            write!(description, " One of {values}.").unwrap();
        }
    }
    if let Some(variable) = arg.get_env() {
        write!(description, " Also read from `{}`.", variable.to_string_lossy()).unwrap();
    }
    let default = if arg.is_required_set() {
        "**required**".to_owned()
    } else {
        let values = arg.get_default_values().iter().map(|value| value.to_string_lossy());
        quoted(values.filter(|value| !value.is_empty()))
    };
    let description = description.trim().replace('|', "\\|");
    format!("| `{}` | {default} | {description} |\n", usage.join(" "))
}

/// Restores the final period that clap removes from help texts.
fn sentence(text: &str) -> String {
    if text.is_empty() || text.ends_with(['.', '?']) {
        text.to_owned()
    } else {
        format!("{text}.")
    }
}

fn quoted(words: impl Iterator<Item = impl std::fmt::Display>) -> String {
    words.map(|word| format!("`{word}`")).collect::<Vec<_>>().join(", ")
}
