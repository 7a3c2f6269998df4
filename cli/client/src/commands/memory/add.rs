//! `waggle memory add`.

use anyhow::Result;
use serde_json::{Map, Value, json};
use waggle_config::limits::CONTENT_BYTES_MAX;
use waggle_domain::base::owner::person_of;
use waggle_formats::foreign::{has_unclosed_private, private_ranges, without_private_ranges};

use super::{Scope, kind_words, label_of, summary};
use crate::client::ClientArgs;
use crate::failure::{self, Failure};
use crate::input::text_or_stdin;
use crate::output::{Detail, OutputArgs, decode, print_error, print_warnings};
use crate::project::Project;
use crate::responses::Memory;

#[derive(clap::Args)]
pub struct Args {
    /// The text to store; - reads standard input.
    content: String,
    /// A short title. Default: the beginning of the content.
    #[arg(long)]
    label: Option<String>,
    /// In a repository, a rule or a trap without --project is for that repository.
    #[arg(long, default_value = "fact", value_parser = kind_words())]
    kind: String,
    /// A tag. May be repeated.
    #[arg(long = "tag")]
    tags: Vec<String>,
    /// The ID of a memory that this one replaces. May be repeated.
    #[arg(long, value_name = "ID")]
    supersedes: Vec<String>,
    #[command(flatten)]
    scope: Scope,
    #[command(flatten)]
    client: ClientArgs,
    #[command(flatten)]
    output: OutputArgs,
    #[command(flatten)]
    detail: Detail,
}

pub(super) fn run(args: &Args) -> Result<()> {
    let mut content = text_or_stdin(&args.content, CONTENT_BYTES_MAX)?;
    // The label is made of the content. The gateway refuses a tag that is not closed.
    if !has_unclosed_private(&content) && !private_ranges(&content).is_empty() {
        content = without_private_ranges(&content);
        print_error("note: the text between <private> tags is left out");
    }
    if content.trim().is_empty() {
        return Err(Failure::new(failure::USAGE, "the text is empty, so nothing was stored").into());
    }
    let mut arguments = Map::new();
    let label = args.label.clone().unwrap_or_else(|| label_of(&content));
    arguments.insert("label".into(), json!(label));
    arguments.insert("content".into(), json!(content));
    arguments.insert("node_type".into(), json!(args.kind));
    if !args.tags.is_empty() {
        arguments.insert("tags".into(), json!(args.tags));
    }
    if !args.supersedes.is_empty() {
        arguments.insert("supersedes".into(), json!(args.supersedes));
    }
    args.scope.put_into(&mut arguments);

    let given = args.scope.project.as_deref().unwrap_or_default();
    let mut missed = Project::here().filter(|here| given.is_empty() || here.is_mistaken_as(given));
    // A rule is for the agents that work here. Any other memory stays its writer's own unless they name a project.
    let is_for_page = super::PAGE_KINDS.contains(&args.kind.as_str());
    if let Some(here) = missed.take_if(|_| is_for_page && args.scope.project.is_none()) {
        arguments.insert("project".into(), json!(here.name));
    }

    let client = args.client.public()?;
    let stored = client.tool("store_node", &Value::Object(arguments));
    let data = summary::with_kind(stored.map_err(super::in_command_words)?.0);
    let memory: Memory = decode(&data)?;
    print_warnings(&data);
    // Nobody types the name under which a personal project is stored, so its first use is no misspelling.
    if let Some(note) = data["scope_note"]
        .as_str()
        .filter(|_| person_of(&memory.project).is_none())
    {
        print_error(&format!("note: {note}"));
    }
    if let Some(here) = missed {
        let name = here.name;
        print_error(&format!(
            "note: to store a memory for this repository, pass --project {name}"
        ));
    }
    let output = args.output.with(args.detail);
    output.show(&data, || {
        summary::stored(&memory, &summary::access(&client, &memory.project))
    })
}
