//! `waggle memory edit` and `waggle memory delete`.

use anyhow::Result;
use serde_json::json;
use waggle_domain::state::curation::{DEMOTED, PINNED};

use super::label_of;
use super::summary::short_id;
use crate::client::{ClientArgs, percent};
use crate::output::{Detail, OutputArgs, cell, decode, print_error};
use crate::responses::{Memory, Recall};

#[derive(clap::Args)]
#[command(group = clap::ArgGroup::new("change").required(true).multiple(true))]
pub struct Edit {
    /// The memory ID, as printed by `search` and `list`.
    id: String,
    /// The new text.
    #[arg(group = "change")]
    content: Option<String>,
    /// The new title. One that was made from the old text follows the new text.
    #[arg(long, group = "change")]
    label: Option<String>,
    /// A tag; the given ones replace your earlier ones. May be repeated.
    #[arg(long = "tag", group = "change")]
    tags: Vec<String>,
    /// When it stops being true: a date, a time, or `now` to retire it.
    #[arg(long, group = "change")]
    valid_to: Option<String>,
    /// Move it to this project, with the notes that it replaced. It gets a new ID.
    #[arg(long, value_name = "PROJECT", group = "change", conflicts_with_all = ["content", "label", "tags", "valid_to"])]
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
    if let Some(project) = &args.move_to {
        let path = format!("/api/graph/nodes/{}/scope", percent(args.id.trim_start_matches('#')));
        let moved = client.post(&path, &json!({"project": project}))?;
        let [id, readers, note] = ["id", "readers", "scope_note"].map(|field| cell(&moved[field]));
        return args.output.show(&moved, || {
            if args.detail.is_summary() {
                return format!("Moved it, and it is now #{}: {note}.\n{readers}.\n", short_id(&id));
            }
            format!("It is now {id}: {note}.\n{readers}.\n")
        });
    }
    let mut arguments =
        json!({"node_id": args.id, "content": args.content, "label": args.label, "valid_to": args.valid_to});
    let mut old = Memory::default();
    if !args.tags.is_empty() || (args.content.is_some() && args.label.is_none()) {
        let asked = json!({"node_id": args.id, "max_depth": 0, "include_invalidated": true});
        let (found, _) = client.tool("get_related", &asked)?;
        old = decode::<Recall>(&found)?.nodes.into_iter().next().unwrap_or_default();
    }
    if !args.tags.is_empty() {
        // Leaving these out would change the memory's place on the page.
        let placement = old.tags.iter().filter(|tag| [PINNED, DEMOTED].contains(&tag.as_str()));
        arguments["tags"] = json!(args.tags.iter().chain(placement).collect::<Vec<_>>());
    }
    // Otherwise the old wording would still be found, and shown, through the label.
    if let (Some(content), None) = (&args.content, &args.label)
        && old.content.trim_start().starts_with(old.label.trim_end_matches('…'))
    {
        arguments["label"] = json!(label_of(content));
    }
    let (data, _) = client.tool("update_node", &arguments)?;
    let memory: Memory = decode(&data)?;
    for warning in &memory.warnings {
        print_error(&format!("warning: {warning}"));
    }
    if !memory.readers.is_empty() {
        print_error(&format!("note: {}", memory.readers));
    }
    args.output.show(&data, || {
        if args.detail.is_summary() {
            return format!(
                "Changed #{}. It is {}, in version {}.\n",
                short_id(&memory.id),
                memory.state,
                memory.version
            );
        }
        format!("updated {} to version {}\n", memory.id, memory.version)
    })
}

pub(super) fn delete(args: &Delete) -> Result<()> {
    let (data, _) = args
        .client
        .public()?
        .tool("delete_node", &json!({"node_id": args.id}))?;
    let memory: Memory = decode(&data)?;
    args.output.show(&data, || {
        if args.detail.is_summary() {
            return format!(
                "Deleted #{}. `waggle trash list` shows what can be restored.\n",
                short_id(&memory.id)
            );
        }
        format!("deleted {}\n", memory.id)
    })
}
