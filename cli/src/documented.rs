//! Every `waggle` command and flag that the manual or a message names must exist.

use std::fs;
use std::path::{Path, PathBuf};

use clap::{Command, CommandFactory as _};

use crate::Cli;

const ROOT: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/..");
const SEARCHED: &str = "README.md CHANGELOG.md SECURITY.md docs cli/src cli/runtime/src cli/client/src gateway/src node/server/src \
    node/store/src lib/domain/src node/federation/src cluster-config/src";

fn files(path: &Path) -> Vec<PathBuf> {
    match fs::read_dir(path) {
        Ok(entries) => entries.flat_map(|entry| files(&entry.unwrap().path())).collect(),
        Err(_) => vec![path.to_owned()],
    }
}

/// Code spans, and the lines of a page's code blocks, that start with the program's name.
fn invocations(text: &str, is_page: bool) -> Vec<String> {
    let joined = text.replace("\\\n", " ");
    let spans = joined
        .split("`waggle ")
        .skip(1)
        .filter_map(|rest| rest.split('`').next());
    let blocks = joined.split("```").skip(1).step_by(2).filter(|_| is_page);
    let lines = blocks
        .flat_map(str::lines)
        .filter_map(|line| line.trim().strip_prefix("waggle "));
    spans.chain(lines).map(str::to_owned).collect()
}

/// What does not exist. Placeholders, values and whatever follows a pipe or a comment are skipped.
fn fault(program: &Command, invocation: &str) -> Option<String> {
    // It is handled before clap sees it.
    if invocation.starts_with("help --all") {
        return None;
    }
    let mut command = program;
    let words = invocation
        .split_whitespace()
        .map(|word| word.trim_matches(['[', ']', ',', '\'']));
    for word in words.take_while(|word| !word.starts_with(['|', '#', '>', '&', ';']) && *word != "--") {
        if let Some(flag) = word.strip_prefix("--").and_then(|flag| flag.split('=').next()) {
            let has = |arg: &clap::Arg| {
                arg.get_long() == Some(flag) || arg.get_all_aliases().is_some_and(|all| all.contains(&flag))
            };
            if !flag.contains('{') && !command.get_arguments().any(has) {
                return Some(format!("{} has no --{flag}", command.get_name()));
            }
        } else if command.has_subcommands() {
            let is_name = word.chars().all(|c| c.is_ascii_lowercase() || c == '-');
            match command.find_subcommand(word) {
                Some(child) => command = child,
                None => return is_name.then(|| format!("{} has no command {word}", command.get_name())),
            }
        }
    }
    None
}

#[test]
fn named_commands_and_flags_exist() {
    let mut program = Cli::command();
    program.build();
    assert!(fault(&program, "memory forget").is_some() && fault(&program, "memory add x --colour").is_some());
    let (mut faults, mut checked) = (Vec::new(), 0);
    for path in SEARCHED
        .split_whitespace()
        .flat_map(|name| files(&Path::new(ROOT).join(name)))
    {
        let Some(text) = fs::read_to_string(&path)
            .ok()
            .filter(|_| !path.ends_with("documented.rs"))
        else {
            continue;
        };
        for invocation in invocations(&text, path.extension().is_some_and(|extension| extension == "md")) {
            checked += 1;
            faults.extend(fault(&program, &invocation).map(|fault| format!("{}: {fault}", path.display())));
        }
    }
    assert!(checked > 300, "only {checked} were found");
    assert!(faults.is_empty(), "{faults:#?}");
}
