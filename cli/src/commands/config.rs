//! `waggle config`: what a configuration says, before it is used.

use std::path::PathBuf;

use anyhow::Result;
use clap::ValueEnum;
use serde_json::{Value, json};
use waggle_client::failure::{self, Failure};
use waggle_client::output::{OutputArgs, cell, table};
use waggle_config::keys::{self, Role};
use waggle_config::problem::{Problem, Problems};
use waggle_config::raw::Raw;
use waggle_config::{checked, explain};

use crate::config_file::{load, variables};
use crate::roles::preflight::{self, Process};

#[derive(clap::Subcommand)]
pub(crate) enum Verb {
    /// Validate a file and its environment overrides, offline. Lists all problems and exits with 78 if there are any. It warns of
    /// the files that it names and that cannot be used on this machine.
    Check(Check),
    /// Show the values set in a file, or with --effective all values.
    Show(Show),
    /// List the environment variables that override keys.
    Env(Env),
}

#[derive(clap::Args)]
pub(crate) struct Check {
    /// The configuration file to validate.
    file: PathBuf,
    /// Validate for this role. Default: inferred from the file's sections.
    #[arg(long, value_enum)]
    role: Option<RoleWord>,
    #[command(flatten)]
    output: OutputArgs,
}

#[derive(clap::Args)]
pub(crate) struct Show {
    /// The configuration file. Without one, only defaults and the environment are used.
    file: Option<PathBuf>,
    #[arg(long, value_enum)]
    role: Option<RoleWord>,
    /// Include default values.
    #[arg(long)]
    effective: bool,
    /// Show the source of each value.
    #[arg(long)]
    origin: bool,
    #[command(flatten)]
    output: OutputArgs,
}

#[derive(clap::Args)]
pub(crate) struct Env {
    #[command(flatten)]
    output: OutputArgs,
}

#[derive(Clone, Copy, Debug, ValueEnum)]
pub(crate) enum RoleWord {
    Node,
    Gateway,
}

impl RoleWord {
    fn role(self) -> Role {
        match self {
            Self::Node => Role::Node,
            Self::Gateway => Role::Gateway,
        }
    }
}

pub(crate) fn run(verb: Verb) -> Result<()> {
    match verb {
        Verb::Check(args) => check(&args),
        Verb::Show(args) => show(&args),
        Verb::Env(args) => env(&args),
    }
}

fn check(args: &Check) -> Result<()> {
    // Without the file every key of it would be missing, which hides the one problem that there is.
    if let Err(error) = std::fs::File::open(&args.file) {
        return Err(
            Failure::new(failure::CONFIGURATION, format!("read {}: {error}", args.file.display()))
                .next("give the path of a configuration file; `waggle config env` needs none")
                .into(),
        );
    }
    let raw = load(&args.file);
    let roles = match args.role.map(RoleWord::role).or(raw.role()) {
        Some(role) => vec![role],
        None => vec![Role::Node, Role::Gateway],
    };
    let (mut problems, mut warnings): (Vec<Problem>, Vec<String>) = Default::default();
    for role in &roles {
        let found = match role {
            Role::Node => checked::node(&raw).err(),
            Role::Gateway => checked::gateway(&raw)
                .map(|config| warnings = config.warnings().to_vec())
                .err(),
        };
        for problem in found.into_iter().flat_map(|found| found.0) {
            if !problems.contains(&problem) {
                problems.push(problem);
            }
        }
    }
    if !problems.is_empty() {
        return Err(Problems(problems).into());
    }
    let process = match roles[..] {
        [Role::Node] => Process::Node,
        [Role::Gateway] => Process::Gateway,
        _ => Process::Standalone,
    };
    // The file may be checked on another machine than its own, so a file that cannot be read here is no error.
    let findings = preflight::run(&raw, process)?;
    for (key, error) in findings.errors() {
        let role = if process == Process::Node { "node" } else { "gateway" };
        warnings.push(format!("{key}: {error:#}; the {role} cannot start without it"));
    }
    warnings.extend(findings.warnings);
    let words: Vec<_> = roles.iter().map(|role| role.word()).collect();
    eprintln!("{} is valid for a {}", args.file.display(), words.join(" and a "));
    warnings.iter().for_each(|warning| eprintln!("warning: {warning}"));
    let report = json!({"file": args.file, "roles": words, "problems": [], "warnings": warnings});
    args.output.show(&report, String::new)
}

fn show(args: &Show) -> Result<()> {
    let mut raw = args.file.as_deref().map_or_else(Raw::default, Raw::load);
    raw.overlay_environment(variables());
    let roles = match args.role.map(RoleWord::role).or(raw.role()) {
        Some(role) => vec![role],
        None => vec![Role::Node, Role::Gateway],
    };
    // A value that cannot be read is shown as its default.
    for problem in raw.problems() {
        eprintln!("warning: {problem}");
    }
    let mut rows: Vec<explain::Row> = Vec::new();
    for row in roles.into_iter().flat_map(|role| explain::rows(&raw, role)) {
        let said = row.origin != "default" && row.value.is_some();
        if (args.effective || said) && !rows.contains(&row) {
            rows.push(row);
        }
    }
    let data: Vec<Value> = rows
        .iter()
        .map(|row| json!({"key": row.key, "value": row.value, "origin": row.origin}))
        .collect();
    args.output.show(&json!({ "values": data }), || {
        let (head, fields): (&[&str], &[&str]) = if args.origin {
            (&["KEY", "VALUE", "FROM"], &["key", "value", "origin"])
        } else {
            (&["KEY", "VALUE"], &["key", "value"])
        };
        let rows: Vec<Vec<String>> = data
            .iter()
            .map(|row| fields.iter().map(|field| cell(&row[*field])).collect())
            .collect();
        table(head, &rows)
    })
}

fn env(args: &Env) -> Result<()> {
    let data: Vec<Value> = keys::ALL
        .iter()
        .map(|key| json!({"variable": key.variable(), "key": key.path, "doc": key.doc}))
        .collect();
    args.output.show(&json!({ "variables": data }), || {
        let rows: Vec<Vec<String>> = data
            .iter()
            .map(|row| ["variable", "doc"].map(|field| cell(&row[field])).to_vec())
            .collect();
        table(&["VARIABLE", ""], &rows)
    })
}
