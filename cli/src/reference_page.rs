//! Generates the command reference in docs/reference/cli.md from the clap definitions.
//! `UPDATE=1` writes the page; without it the test compares.

use std::collections::BTreeMap;
use std::fmt::Write as _;
use std::{env, fs};

use clap::{Arg, Args as _, Command, CommandFactory as _};
use waggle_client::client::ClientArgs;

use crate::Cli;

const PAGE: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/../docs/reference/cli.md");

/// Everything after this line is generated.
const MARKER: &str = "<!-- commands: generated -->\n";

/// An option that so many commands have with the same description is listed once.
const SHARED_MIN: usize = 3;

/// Shorter descriptions are repeated, because a link to them would be as long.
const REPEATED_BYTES_MAX: usize = 80;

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
        "* `--config FILE` (required): ",
        "* `--shards NUMBER` (default `16`): ",
        "* `--accept-damaged-log`: ",
        "One of `refuse`, `redact`, `include`.",
    ] {
        assert!(page.contains(expected), "{expected} is missing");
    }
    for hidden in ["create-tenant", "--conformance-fixtures"] {
        assert!(!page.contains(hidden), "{hidden} is listed");
    }
    for shared in [
        "* `--context NAME`",
        "* `--model-key-file FILE`",
        "* `--identity-file FILE`: The private keys for encrypted backups, one a line.\n",
    ] {
        assert_eq!(page.matches(shared).count(), 1, "{shared}");
    }
}

fn render() -> String {
    let root = Cli::command();
    let commands = commands("waggle".to_owned(), &root);
    let client = ClientArgs::augment_args(Command::new("client"));
    let client = Vec::from_iter(client.get_arguments().map(row));
    let shared = shared_options(&commands, &client);
    let mut page = format!("\n### Client options\n\n{}", client.concat());
    page.push_str(
        "\n### Shared options\n\nA command that names one of these without a description takes it in this sense.\n\n",
    );
    page.extend(shared.values().cloned());
    let mut described: Vec<Described<'_>> = Vec::new();
    for (path, command) in &commands {
        let about = command.get_about().map(ToString::to_string).unwrap_or_default();
        let rows = Vec::from_iter(listed(command).map(row));
        let is_client = client.iter().all(|row| rows.contains(row));
        let (named, own): (Vec<&Arg>, Vec<&Arg>) = listed(command)
            .filter(|arg| !(is_client && client.contains(&row(arg))))
            .partition(|arg| client.iter().chain(shared.values()).any(|other| *other == row(arg)));
        let alike = most_alike(&described, &own);
        let (repeated, own): (Vec<&Arg>, Vec<&Arg>) = own
            .into_iter()
            .partition(|arg| !arg.is_positional() && alike.is_some_and(|(_, rows)| rows.contains(&row(arg))));
        let own = Vec::from_iter(own.into_iter().map(row));
        let mut also = Vec::from_iter(is_client.then(|| "client options".to_owned()));
        // The introduction says that `--output` comes with `--json`.
        let flags = named.iter().filter_map(|arg| arg.get_long());
        also.extend(flags.filter(|long| *long != "output").map(|long| format!("`--{long}`")));
        write!(page, "\n### `{path}`\n\n{}", sentence(&about)).unwrap();
        if !also.is_empty() {
            write!(page, " Takes {}.", also.join(", ")).unwrap();
        }
        if let Some((other, _)) = alike {
            let flags = quoted(repeated.iter().filter_map(|arg| Some(format!("--{}", arg.get_long()?))));
            write!(page, " See [`{other}`](#{}) for {flags}.", other.replace(' ', "-")).unwrap();
        }
        page.push_str(if own.is_empty() { "\n" } else { "\n\n" });
        page.push_str(&own.concat());
        described.push((path, own));
    }
    page
}

/// A command's path, and the rows that are printed under it.
type Described<'a> = (&'a str, Vec<String>);

/// The earlier command that describes the most of these options.
fn most_alike<'a, 'b>(described: &'a [Described<'b>], args: &[&Arg]) -> Option<&'a Described<'b>> {
    let options = Vec::from_iter(args.iter().copied().filter(|arg| !arg.is_positional()).map(row));
    let repeated_bytes = |(_, rows): &&Described<'_>| -> usize {
        options.iter().filter(|row| rows.contains(row)).map(String::len).sum()
    };
    described
        .iter()
        .max_by_key(repeated_bytes)
        .filter(|best| repeated_bytes(best) > REPEATED_BYTES_MAX)
}

/// Those that can be run, each with its path.
fn commands(path: String, command: &Command) -> Vec<(String, &Command)> {
    let children = command.get_subcommands().filter(|child| !child.is_hide_set());
    let below = Vec::from_iter(children.flat_map(|child| commands(format!("{path} {}", child.get_name()), child)));
    let own = (!command.is_subcommand_required_set()).then_some((path, command));
    own.into_iter().chain(below).collect()
}

fn listed(command: &Command) -> impl Iterator<Item = &Arg> {
    command.get_arguments().filter(|arg| !arg.is_hide_set())
}

/// The most frequent description of each frequent option, by its name.
fn shared_options<'a>(commands: &[(String, &'a Command)], client: &[String]) -> BTreeMap<&'a str, String> {
    let mut uses: BTreeMap<(&str, String), usize> = BTreeMap::new();
    for arg in commands.iter().flat_map(|(_, command)| listed(command)) {
        if let Some(long) = arg.get_long() {
            *uses.entry((long, row(arg))).or_default() += 1;
        }
    }
    let is_client = |long: &str| client.iter().any(|row| row.starts_with(&format!("* `--{long} ")));
    let mut frequent = Vec::from_iter(
        uses.into_iter()
            .filter(|((long, _), uses)| *uses >= SHARED_MIN && !is_client(long)),
    );
    frequent.sort_by_key(|(_, uses)| *uses);
    frequent.into_iter().map(|(option, _)| option).collect()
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
    let defaults = arg.get_default_values().iter().map(|value| value.to_string_lossy());
    let default = match quoted(defaults.filter(|value| !value.is_empty())) {
        _ if arg.is_required_set() => " (required)".to_owned(),
        values if values.is_empty() => values,
        values => format!(" (default {values})"),
    };
    format!("* `{}`{default}: {}\n", usage.join(" "), description.trim())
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
