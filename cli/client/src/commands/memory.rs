//! `waggle memory`: a small client of the same tools that agents use.

mod add;
pub(super) mod change;
mod list;
mod recheck;
mod search;
mod summary;

use anyhow::Result;
use serde_json::{Map, Value, json};
use waggle_config::limits::TOKEN_BUDGET_MAX;

use crate::client::{Client, ClientArgs, percent};
use crate::failure::{self, Failure};
use crate::output::{Detail, OutputArgs, beginning, cell, short_id};

/// A label of ours is a line of the content; the gateway's bound is in bytes.
const LABEL_CHARS_MAX: usize = 80;
pub const KINDS: [&str; 7] = [
    "fact",
    "entity",
    "concept",
    "preference",
    "decision",
    "question",
    "note",
];

/// The stored kinds, and the words of the project page.
/// The further kinds, which bind the agents of a project.
const PAGE_KINDS: [&str; 2] = ["rule", "trap"];

fn kind_words() -> clap::builder::PossibleValuesParser {
    clap::builder::PossibleValuesParser::new(KINDS.into_iter().chain(PAGE_KINDS))
}

#[derive(clap::Subcommand)]
pub enum Verb {
    /// Store a memory.
    Add(add::Args),
    /// Search memories, best match first.
    Search(search::Args),
    /// List memories, oldest first.
    List(list::Args),
    /// Show every text of a memory, with its versions and its evidence.
    Show(Show),
    /// Change a memory or retire it. Earlier versions are kept.
    Edit(change::Edit),
    /// Delete a memory with its history, into the trash if that is on. Its source messages stay; see `waggle erase`.
    Delete(change::Delete),
    /// List stored merges and retirements that the current rules would reject, and optionally undo them.
    Recheck(recheck::Args),
}

#[derive(clap::Args)]
pub struct Show {
    /// The memory ID, as printed by `search` and `add`.
    id: String,
    #[command(flatten)]
    client: ClientArgs,
    #[command(flatten)]
    output: OutputArgs,
    #[command(flatten)]
    detail: Detail,
}

#[derive(clap::Args)]
struct Scope {
    /// The project.
    #[arg(long)]
    project: Option<String>,
    /// The agent ID.
    #[arg(long)]
    agent_id: Option<String>,
    /// The conversation's ID.
    #[arg(long)]
    session_id: Option<String>,
}

impl Scope {
    fn put_into(&self, arguments: &mut Map<String, Value>) {
        for (name, value) in [
            ("project", &self.project),
            ("agent_id", &self.agent_id),
            ("session_id", &self.session_id),
        ] {
            if let Some(value) = value {
                arguments.insert(name.to_owned(), json!(value));
            }
        }
    }
}

pub fn run(verb: Verb) -> Result<()> {
    match verb {
        Verb::Add(args) => add::run(&args),
        Verb::Search(args) => search::run(&args),
        Verb::List(args) => list::run(&args),
        Verb::Show(args) => show(&args),
        Verb::Edit(args) => change::edit(&args),
        Verb::Delete(args) => change::delete(&args),
        Verb::Recheck(args) => recheck::run(&args),
    }
}

/// Prints every text of a memory, with its versions and its evidence. The JSON form has those under `history`, page by page.
fn show(args: &Show) -> Result<()> {
    let client = args.client.for_reading()?;
    let asked = json!({"node_id": args.id, "max_depth": 0, "include_invalidated": true});
    let mut data = match client.tool("get_related", &asked) {
        Ok((data, _)) => data,
        Err(error) if is_not_found(&error) => {
            if let Some(message) = message(&client, &args.id) {
                return args
                    .output
                    .with(args.detail)
                    .show(&message, || summary::message(&message));
            }
            let next = "if `waggle trash list` has it, restore it to read it; an operator key reads no memory";
            return Err(Failure::from_error(&error).next(next).into());
        }
        Err(error) => return Err(error),
    };
    let mut asked = json!({"node_id": args.id, "max_depth": 0, "token_budget": TOKEN_BUDGET_MAX});
    let mut pages = Vec::new();
    loop {
        let (page, _) = client.tool("get_node_history", &asked)?;
        asked["cursor"] = page["next_cursor"].clone();
        pages.push(page);
        if asked["cursor"].is_null() {
            break;
        }
    }
    // The history shortens what exceeds one page, such as many long aliases.
    if pages.iter().any(|page| page["content_truncated"] == true) {
        data["node"] = client.get(&format!("/api/graph/nodes/{}", percent(&args.id)))?;
    }
    let text = summary::history(&pages, &data["node"])?;
    data["history"] = json!(pages);
    args.output.with(args.detail).show(&data, || text)
}

fn is_not_found(error: &anyhow::Error) -> bool {
    Failure::from_error(error).exit == failure::NOT_FOUND
}

/// The message with this ID. A search prints messages beside memories, so the commands take the IDs of both.
pub(super) fn message(client: &Client, id: &str) -> Option<Value> {
    let asked = json!({"memory_id": id, "full": true, "verbose": true});
    let (mut replay, _) = client.tool("memory_replay", &asked).ok()?;
    let entry = replay["entries"].get_mut(0)?.take();
    let is_named = short_id(&cell(&entry["transcript_id"])) == short_id(id.trim_start_matches('#'));
    (is_named && entry["content"].is_string()).then_some(entry)
}

/// The gateway tells an agent which call to make about a successor. A person needs the command.
fn in_command_words(error: anyhow::Error) -> anyhow::Error {
    let mut failure = Failure::from_error(&error);
    let Some((_, successors)) = failure.what.split_once("\n#") else {
        return error;
    };
    let next = match (failure.code.as_deref(), failure.field.as_deref()) {
        (Some("version_conflict"), Some("supersedes")) => "to replace that too, add its ID with --supersedes",
        (Some("version_conflict"), _) => "edit that one instead",
        _ => return error,
    };
    let successors = successors.replace("\n#", "\n");
    failure.what = format!("nothing was stored, because the memory has been replaced by:\n{successors}");
    failure.next(next).into()
}

pub(super) fn label_of(content: &str) -> String {
    let line = content
        .lines()
        .map(str::trim)
        .find(|line| !line.is_empty())
        .unwrap_or_default();
    beginning(line, LABEL_CHARS_MAX)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_label_is_the_beginning_of_the_content() {
        assert_eq!(label_of("\n  we deploy on Fridays \nalways"), "we deploy on Fridays");
        let long = label_of(&"word ".repeat(60));
        assert!(
            long.ends_with("word…") && long.chars().count() <= LABEL_CHARS_MAX,
            "{long}"
        );
        assert_eq!(label_of(&"ü".repeat(100)).chars().count(), LABEL_CHARS_MAX);
    }
}
