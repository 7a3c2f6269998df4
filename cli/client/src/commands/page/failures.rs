//! The recurring failures of `waggle page`. A memory whose metadata names one hides it.

use anyhow::Result;
use serde_json::{Value, json};
use waggle_domain::graph::episode::failure_metadata;
use waggle_domain::state::curation::TRAP;

use super::{Source, fetch};
use crate::commands::memory::label_of;
use crate::failure::{self, Failure};
use crate::output::{OutputArgs, decode, table};
use crate::responses::{AgentContext, Memory, RecurringFailure};

#[derive(clap::Args)]
pub struct Hide {
    /// The failure's ID, as printed by `show`.
    id: String,
    #[command(flatten)]
    source: Source,
    #[command(flatten)]
    output: OutputArgs,
}

#[derive(clap::Args)]
pub struct Trap {
    #[command(flatten)]
    failure: Hide,
    /// What goes wrong, and what to do instead; - reads standard input.
    #[arg(value_parser = clap::builder::NonEmptyStringValueParser::new())]
    text: String,
}

/// The memory has none of the failure's text, which goes when its conversations do. It has ended, so no search finds it.
pub(super) fn hide(args: &Hide) -> Result<()> {
    let content = format!("The page hides the recurring failure {}.", args.id);
    let note = json!({"label": content, "content": content, "node_type": "note", "valid_from": "2000-01-01", "valid_to": "now"});
    store(args, note, |id| {
        format!("hidden; `waggle memory delete {id}` shows it again\n")
    })
}

pub(super) fn trap(args: &Trap) -> Result<()> {
    let text = crate::input::text_or_stdin(&args.text, waggle_config::limits::CONTENT_BYTES_MAX)?;
    let trap = json!({"label": label_of(&text), "content": text, "node_type": TRAP});
    store(&args.failure, trap, |id| format!("stored the trap {id} in its place\n"))
}

fn store(args: &Hide, mut memory: Value, message: impl Fn(&str) -> String) -> Result<()> {
    let (project, page) = fetch(&args.source)?;
    let page: AgentContext = decode(&page)?;
    if page
        .failures
        .iter()
        .chain(&page.hidden_failures)
        .all(|failure| failure.id != args.id)
    {
        let what = format!("the page of {project} has no failure {}", args.id.escape_debug());
        return Err(Failure::new(failure::NOT_FOUND, what)
            .next("see `waggle page show`")
            .into());
    }
    memory["project"] = json!(project);
    memory["metadata"] = failure_metadata(&args.id)
        .into_iter()
        .map(|name| (name, true))
        .collect();
    let stored = args.source.client.public()?.post("/api/graph/nodes", &memory)?;
    let Memory { id, .. } = decode(&stored)?;
    args.output.show(&stored, || message(&crate::output::short_id(&id)))
}

pub(super) fn describe(page: &AgentContext) -> String {
    let row = |one: &RecurringFailure| {
        let cells: [&str; 6] = [
            &one.id,
            &one.conversations.to_string(),
            &one.age,
            &one.command,
            &one.error,
            &one.explanation,
        ];
        cells.map(str::to_owned).to_vec()
    };
    let mut text = String::new();
    if !page.failures.is_empty() {
        let head = [
            "FAILURE",
            "CONVERSATIONS",
            "AGE",
            "COMMAND",
            "TOOL OUTPUT",
            "THE AGENT SAID",
        ];
        text += &format!("\n{}", table(&head, &Vec::from_iter(page.failures.iter().map(row))));
        text += "\nAgents are not told of these. `waggle page trap ID TEXT` tells them, and `waggle page hide ID` hides one.\n";
    }
    if !page.hidden_failures.is_empty() {
        let row = |one: &RecurringFailure| {
            [
                &one.id,
                &crate::output::short_id(&one.hidden_by),
                &one.command,
                &one.error,
            ]
            .map(String::clone)
            .to_vec()
        };
        let head = ["HIDDEN FAILURE", "BY THE MEMORY", "COMMAND", "TOOL OUTPUT"];
        text += &format!(
            "\n{}",
            table(&head, &Vec::from_iter(page.hidden_failures.iter().map(row)))
        );
    }
    text
}
