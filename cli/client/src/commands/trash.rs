//! `waggle trash`: deleted memories, links and turns, until their period ends.

use anyhow::Result;
use serde_json::{Value, json};
use waggle_domain::base::handle::Handle;
use waggle_domain::base::id::MemoryId;

use crate::client::{Client, ClientArgs, percent};
use crate::failure::{self, Failure};
use crate::output::{OutputArgs, cell, print_error, table};
use crate::output::{short_id, text_cell};

const PREVIEW_CHARS_MAX: usize = 60;
/// The items in which a short ID is looked for.
const SEARCHED_MAX: usize = 10_000;

#[derive(clap::Subcommand)]
pub enum Verb {
    /// List what you wrote or deleted, newest first. An administrator sees everybody's with --admin.
    List {
        /// The most items to show.
        #[arg(long, default_value_t = 50, value_name = "NUMBER", value_parser = clap::value_parser!(u32).range(1..))]
        limit: u32,
        #[command(flatten)]
        selection: Selection,
    },
    /// Bring back one item, or a whole batch, under the same IDs.
    #[command(group = clap::ArgGroup::new("what").args(["id", "batch"]).required(true))]
    Restore(Selection),
    /// Make deletions final. Needs --admin or an administrator's key, except in your personal project.
    Empty {
        /// Confirm that these items can then come back only from a backup.
        #[arg(long, visible_alias = "yes", required = true)]
        confirm: bool,
        #[command(flatten)]
        selection: Selection,
    },
}

#[derive(clap::Args)]
pub struct Selection {
    /// One memory, link or message.
    id: Option<String>,
    /// All that one call deleted, by its number in the list.
    #[arg(long, value_name = "NUMBER")]
    batch: Option<u32>,
    /// Only in this project.
    #[arg(long, value_name = "NAME")]
    project: Option<String>,
    /// Use the sign-in of `waggle login --admin`.
    #[arg(long, conflicts_with = "key_file")]
    admin: bool,
    #[command(flatten)]
    client: ClientArgs,
    #[command(flatten)]
    output: OutputArgs,
}

pub fn run(verb: &Verb) -> Result<()> {
    let (Verb::List { selection, .. } | Verb::Restore(selection) | Verb::Empty { selection, .. }) = verb;
    let client = if selection.admin {
        selection.client.as_administrator()?
    } else {
        selection.client.public()?
    };
    let client = if matches!(verb, Verb::List { .. }) {
        client.for_reading()
    } else {
        client
    };
    let mut body = json!({"id": selection.id, "batch": selection.batch, "project": selection.project});
    if let Some(handle) = selection.id.as_deref().and_then(Handle::parse) {
        body["id"] = json!(id_of(&client, handle)?.to_string());
    }
    let (path, done) = match verb {
        Verb::List { limit, .. } => {
            let page = list(&client, body, *limit as usize)?;
            return selection.output.show(&page, || {
                let is_partial = client
                    .me()
                    .is_ok_and(|me| me.scopes.iter().all(|scope| scope != "admin:write"));
                if is_partial && page["days"] != 0 {
                    print_error(
                        "This lists only what you wrote or deleted. An administrator sees everybody's with --admin.",
                    );
                }
                overview(&page, is_partial)
            });
        }
        Verb::Restore(_) => ("/api/trash/restore", "RESTORED"),
        Verb::Empty { .. } => {
            body["confirm"] = json!(true);
            ("/api/trash/empty", "EMPTIED")
        }
    };
    let mut sums = [("memories", 0), ("links", 0), ("turns", 0), ("kept", 0)];
    loop {
        let mut page = client.post(path, &body)?;
        sums.iter_mut()
            .for_each(|(name, sum)| *sum += page[*name].as_u64().unwrap_or_default());
        body["after"] = page["next"].take();
        if body["after"].is_null() {
            break;
        }
        print_error(&format!("{} memories and {} messages so far", sums[0].1, sums[2].1));
    }
    if let Some(batch) = selection.batch.filter(|_| sums.iter().all(|(_, sum)| *sum == 0)) {
        return Err(
            Failure::new(failure::NOT_FOUND, format!("nothing of batch {batch} is in your trash"))
                .next("see `waggle trash list`")
                .into(),
        );
    }
    let [shown @ .., (_, kept)] = sums;
    selection.output.show(&Value::from_iter(sums), || {
        table(
            &["KIND", done],
            &shown.map(|(name, sum)| vec![name.replace("turns", "messages"), sum.to_string()]),
        )
    })?;
    if kept > 0 {
        let what =
            format!("{kept} links stay in the trash, because an end is deleted or the same link was drawn again");
        return Err(Failure::new(failure::PARTIAL, what).into());
    }
    Ok(())
}

/// The item with this short ID among the newest in the trash.
fn id_of(client: &Client, handle: Handle) -> Result<MemoryId> {
    let page = list(client, json!({}), SEARCHED_MAX)?;
    let items = page["items"].as_array().into_iter().flatten();
    for id in items.filter_map(|item| item["id"].as_str()?.parse::<MemoryId>().ok()) {
        if Handle::of(&id.bytes()) == handle {
            return Ok(id);
        }
    }
    let failure = Failure::new(failure::NOT_FOUND, format!("{handle} was not found"));
    Err(failure
        .next("see `waggle trash list`; for an older item, give the full ID from its --json")
        .into())
}

/// Whether a deleted item can be restored. The trash may be off.
pub(super) fn has(client: &Client, id: &str) -> bool {
    list(client, json!({"id": id}), 1).is_ok_and(|page| page["items"][0].is_object())
}

fn list(client: &Client, mut arguments: Value, limit: usize) -> Result<Value> {
    let mut items = Vec::new();
    loop {
        arguments["limit"] = json!((limit - items.len()).min(200));
        let given = arguments
            .as_object()
            .into_iter()
            .flatten()
            .filter(|(_, value)| !value.is_null());
        let query: Vec<String> = given
            .map(|(name, value)| format!("{name}={}", value.as_str().map_or_else(|| value.to_string(), percent)))
            .collect();
        let mut page = client.get(&format!("/api/trash?{}", query.join("&")))?;
        items.extend(page["items"].as_array().into_iter().flatten().cloned());
        if page["next"].is_null() || items.len() >= limit {
            page["items"] = json!(items);
            return Ok(page);
        }
        arguments["after"] = page["next"].take();
    }
}

fn overview(page: &Value, is_partial: bool) -> String {
    let row = |item: &Value| {
        let kind = match cell(&item["kind"]) {
            kind if kind == "turn" => "message".to_owned(),
            kind => kind,
        };
        vec![
            cell(&item["batch"]),
            short_id(&cell(&item["id"])),
            kind,
            cell(&item[crate::output::project_field(item)]),
            cell(&item["cause"]),
            cell(&item["expires_at"]).chars().take("2000-01-01".len()).collect(),
            text_cell(&cell(&item["preview"]), PREVIEW_CHARS_MAX),
        ]
    };
    let rows: Vec<Vec<String>> = page["items"].as_array().into_iter().flatten().map(row).collect();
    match rows[..] {
        [] if page["days"] == 0 => {
            "The trash is off. An operator turns it on with `days` in the [trash] section of the policy.\n".to_owned()
        }
        [] if is_partial => "Nothing of yours is in the trash.\n".to_owned(),
        [] => "The trash is empty.\n".to_owned(),
        _ => {
            table(&["BATCH", "ID", "KIND", "PROJECT", "CAUSE", "UNTIL", "TEXT"], &rows)
                + if page["next"].is_null() {
                    ""
                } else {
                    "Pass a higher --limit to see more.\n"
                }
        }
    }
}
