//! `waggle project`: the projects that a tenant shares, and who reads each.

mod edit;
mod list_changes;
mod listing;
mod members;

use anyhow::Result;

use super::person::Common;
use list_changes::{Change, Describe, Names, Rename, name};

#[derive(clap::Subcommand)]
pub enum Verb {
    /// List the projects and who reads each, or what one person reads.
    List(List),
    /// Share projects such as `sales`, or repositories, or resume finished ones. Conversations anywhere else are personal.
    Add(Add),
    /// Show or change the members of a project.
    Members(Members),
    /// Let everybody read and write a project that has members, with its whole history.
    Open(Open),
    /// Let the members of suspended projects back in after a restore.
    Confirm(Confirm),
    /// Refuse new text in projects. Their readers stay, and searches still find them.
    Finish(Names),
    /// Take projects off the list, or finish them if they have members. What is stored stays.
    Remove(Names),
    /// Give a project a new name. It keeps its memory and its members, and earlier names keep working.
    Rename(Rename),
    /// Tell agents what belongs in a project.
    Describe(Describe),
}

#[derive(clap::Args)]
pub struct List {
    /// Only what this person or service can read.
    #[arg(long = "for", value_name = "PERSON")]
    person: Option<String>,
    #[command(flatten)]
    common: Common,
}

#[derive(clap::Args)]
pub struct Add {
    /// Only these read and write there: people, services, group:NAME and idp:NAME. They replace earlier members.
    #[arg(long, value_name = "MEMBERS", value_delimiter = ',')]
    members: Option<Vec<String>>,
    /// Everybody reads, and only the members write.
    #[arg(long, requires = "members")]
    everybody_reads: bool,
    /// Do not ask before everybody can read a restricted project.
    #[arg(long)]
    yes: bool,
    #[command(flatten)]
    projects: Names,
}

#[derive(clap::Args)]
pub struct Members {
    /// A project, or a pattern such as 'github.com/acme/*'.
    #[arg(value_parser = name)]
    name: String,
    /// People, services, group:NAME and idp:NAME. An open project becomes restricted to them.
    #[arg(long, value_name = "MEMBERS", value_delimiter = ',')]
    add: Vec<String>,
    /// Members to take out. Taking out the last one opens nothing.
    #[arg(long, value_name = "MEMBERS", value_delimiter = ',')]
    remove: Vec<String>,
    /// Everybody reads, and only the members write.
    #[arg(long)]
    everybody_reads: bool,
    /// Only the members read and write.
    #[arg(long, conflicts_with = "everybody_reads")]
    only_members: bool,
    /// Add the members of the pattern above it, now and in future.
    #[arg(long)]
    inherit: bool,
    /// Do not ask before everybody can read a restricted project.
    #[arg(long)]
    yes: bool,
    #[command(flatten)]
    common: Common,
}

#[derive(clap::Args)]
pub struct Open {
    /// A project, or a pattern such as 'github.com/acme/*'.
    #[arg(value_parser = name)]
    name: String,
    /// Do not ask.
    #[arg(long)]
    yes: bool,
    #[command(flatten)]
    common: Common,
}

#[derive(clap::Args)]
pub struct Confirm {
    /// Default: every suspended project.
    #[arg(value_parser = name)]
    names: Vec<String>,
    /// Do not ask.
    #[arg(long)]
    yes: bool,
    #[command(flatten)]
    common: Common,
}

pub fn run(verb: &Verb) -> Result<()> {
    match verb {
        Verb::List(List { person: None, common }) => list_changes::change_and_show(common, &Change::None),
        Verb::List(List {
            person: Some(person),
            common,
        }) => listing::show_for(common, person),
        Verb::Add(args) => members::add(args),
        Verb::Members(args) => members::change(args),
        Verb::Open(args) => members::open(args),
        Verb::Confirm(args) => members::confirm(args),
        Verb::Remove(given) => list_changes::change_and_show(&given.common, &Change::Remove(&given.names)),
        Verb::Finish(given) => list_changes::change_and_show(&given.common, &Change::Finish(&given.names)),
        Verb::Rename(given) => given.run(),
        Verb::Describe(given) => given.run(),
    }
}
