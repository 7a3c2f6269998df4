//! `waggle memory edit` and `waggle memory delete`.

use anyhow::Result;
use serde_json::json;
use waggle_domain::state::curation::{DEMOTED, PINNED};

use waggle_config::limits::CONTENT_BYTES_MAX;

use crate::client::{ClientArgs, percent};
use crate::input::text_or_stdin;
use crate::output::{Detail, OutputArgs, cell, decode, print_error};
use crate::output::{print_warnings, short_id};
use crate::responses::{Memory, Recall};

#[derive(clap::Args)]
#[command(group = clap::ArgGroup::new("change").required(true).multiple(true))]
pub struct Edit {
    /// The memory ID, as printed by `search` and `list`.
    id: String,
    /// The new text; - reads standard input.
    #[arg(group = "change")]
    content: Option<String>,
    /// Replace only this passage, which the text must have exactly once.
    #[arg(
        long,
        value_name = "PASSAGE",
        group = "change",
        requires = "new",
        conflicts_with = "content",
        allow_hyphen_values = true
    )]
    old: Option<String>,
    /// What replaces the passage of --old.
    #[arg(long, value_name = "PASSAGE", requires = "old", allow_hyphen_values = true)]
    new: Option<String>,
    /// The new title. Without it, a title goes only if the edit removes one of its words.
    #[arg(long, group = "change")]
    label: Option<String>,
    /// A tag; the given ones replace your earlier ones. May be repeated.
    #[arg(long = "tag", group = "change")]
    tags: Vec<String>,
    /// When it stops being true: a date, a time, or `now` to retire it.
    #[arg(long, group = "change")]
    valid_to: Option<String>,
    /// Retire it now. It stays in the history.
    #[arg(long, group = "change", conflicts_with_all = ["valid_to", "move_to"])]
    retire: bool,
    /// Retire this memory too, with --retire or --valid-to. May be repeated.
    #[arg(long, value_name = "ID", conflicts_with_all = ["content", "old", "label", "tags", "move_to"])]
    also: Vec<String>,
    /// Move it to this project, with the memories that it replaced. It gets a new ID.
    #[arg(long, value_name = "PROJECT", group = "change", conflicts_with_all = ["content", "old", "label", "tags", "valid_to"])]
    move_to: Option<String>,
    #[command(flatten)]
    client: ClientArgs,
    #[command(flatten)]
    output: OutputArgs,
    #[command(flatten)]
    detail: Detail,
}

#[derive(clap::Args)]
pub struct Delete {
    /// The memory ID, as printed by `search` and `list`.
    id: String,
    #[command(flatten)]
    client: ClientArgs,
    #[command(flatten)]
    output: OutputArgs,
    #[command(flatten)]
    detail: Detail,
}

pub(crate) fn edit(args: &Edit) -> Result<()> {
    let client = args.client.public()?;
    let output = args.output.with(args.detail);
    if let Some(project) = &args.move_to {
        let path = format!("/api/graph/nodes/{}/scope", percent(args.id.trim_start_matches('#')));
        let moved = client.post(&path, &json!({"project": project}))?;
        let [id, readers, note] = ["id", "readers", "scope_note"].map(|field| cell(&moved[field]));
        return output.show(&moved, || {
            format!("Moved it, and it is now {}: {note}.\n{readers}.\n", short_id(&id))
        });
    }
    let content = args
        .content
        .as_deref()
        .map(|given| text_or_stdin(given, CONTENT_BYTES_MAX))
        .transpose()?;
    let valid_to = if args.retire {
        Some("now")
    } else {
        args.valid_to.as_deref()
    };
    let mut arguments = json!({"node_id": args.id, "content": content, "label": args.label, "valid_to": valid_to});
    if args.old.is_some() {
        arguments["old"] = json!(args.old);
        arguments["new"] = json!(args.new);
    }
    if !args.also.is_empty() {
        arguments["also"] = json!(args.also);
    }
    if !args.tags.is_empty() {
        let asked = json!({"node_id": args.id, "max_depth": 0, "include_invalidated": true});
        let (found, _) = client.tool("get_related", &asked)?;
        let old = decode::<Recall>(&found)?.nodes.into_iter().next().unwrap_or_default();
        // Leaving these out would change the memory's place on the page.
        let placement = old.tags.iter().filter(|tag| [PINNED, DEMOTED].contains(&tag.as_str()));
        arguments["tags"] = json!(args.tags.iter().chain(placement).collect::<Vec<_>>());
    }
    let (data, _) = client
        .tool("update_node", &arguments)
        .map_err(super::in_command_words)?;
    let memory: Memory = decode(&data)?;
    print_warnings(&data);
    if let Some(text) = data["overwritten"]["content"].as_str() {
        for line in text.lines() {
            print_error(&format!("removed: {line}"));
        }
    }
    if !memory.readers.is_empty() {
        print_error(&format!("note: {}", memory.readers));
    }
    let (id, state) = (short_id(&memory.id), super::summary::state(&memory));
    output.show(&data, || {
        let others = data["also_retired"].as_array().map_or(0, Vec::len);
        let more = if others > 0 {
            format!(", and {others} more")
        } else {
            String::new()
        };
        format!("Changed {id}{more}. It is {state}, in version {}.\n", memory.version)
    })
}

pub(super) fn delete(args: &Delete) -> Result<()> {
    let client = args.client.public()?;
    let (data, _) = client.tool("delete_node", &json!({"node_id": args.id}))?;
    let full_id = cell(&data["id"]);
    let id = short_id(&full_id);
    args.output.with(args.detail).show(&data, || {
        let others = data["also_deleted"].as_array().map_or(0, Vec::len);
if let Some(batch) = data["batch"].as_u64().filter(|_| others > 0) {
    format!("Deleted {id}, and {others} more that came only from it. `waggle trash restore --batch {batch}` brings all back.\n")
} else if crate::commands::trash::has(&client, &full_id) {
            format!("Deleted {id}. `waggle trash restore {id}` brings it back.\n")
        } else {
            format!("Deleted {id}.\n")
        }
    })
}
