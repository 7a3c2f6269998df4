//! Compares the commands, flags, aliases, choices and variables, hidden ones included, with their list in `tests/compatibility`.

use std::collections::BTreeSet;
use std::{env, fs};

use clap::{Command, CommandFactory as _, Subcommand as _};

const LIST: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/../tests/compatibility/flags.txt");

/// An argument that a caller may leave out is also listed with a question mark.
fn collect(path: &str, command: &Command, lines: &mut BTreeSet<String>) {
    lines.insert(path.to_owned());
    for arg in command.get_arguments() {
        let longs = arg
            .get_long()
            .into_iter()
            .chain(arg.get_all_aliases().unwrap_or_default());
        let shorts = arg
            .get_short()
            .into_iter()
            .chain(arg.get_all_short_aliases().unwrap_or_default());
        let position = command.get_positionals().position(|other| other == arg);
        let names = longs
            .map(|long| format!("--{long}"))
            .chain(shorts.map(|short| format!("-{short}")))
            .chain(position.map(|position| format!("ARG{position}")))
            .chain(arg.get_env().map(|variable| format!("${}", variable.display())));
        for name in names {
            lines.insert(format!("{path} {name}"));
            lines.extend((!arg.is_required_set()).then(|| format!("{path} {name}?")));
            for value in arg
                .get_possible_values()
                .iter()
                .filter(|_| arg.get_action().takes_values())
            {
                lines.extend(
                    value
                        .get_name_and_aliases()
                        .map(|value| format!("{path} {name}={value}")),
                );
            }
        }
    }
    for child in command.get_subcommands() {
        for name in child.get_all_aliases().chain([child.get_name()]) {
            collect(&format!("{path} {name}"), child, lines);
        }
    }
}

#[test]
fn every_listed_flag_is_still_accepted() {
    let mut current = BTreeSet::new();
    collect("waggle", &crate::Cli::command(), &mut current);
    let client = waggle_client::command::Command::augment_subcommands(Command::new("client"));
    current.extend(
        client
            .get_subcommands()
            .map(|command| format!("client {}", command.get_name())),
    );

    let list = fs::read_to_string(LIST).expect("read the list");
    let listed: BTreeSet<String> = list.lines().map(str::to_owned).collect();
    let (gone, new) = (&listed - &current, &current - &listed);
    if env::var_os("UPDATE").is_some() {
        fs::write(LIST, Vec::from_iter(current).join("\n") + "\n").expect("write the list");
    } else {
        assert!(
            gone.is_empty(),
            "name these in the changelog, and run this test with UPDATE=1: {gone:#?}"
        );
        assert!(new.is_empty(), "run this test with UPDATE=1 to list these: {new:#?}");
    }
}
