//! `waggle memory list`.

use anyhow::Result;
use serde_json::{Map, Value, json};

use super::{Scope, one_line};
use crate::client::{ClientArgs, percent};
use crate::output::{OutputArgs, cell, print_error, table};

/// The gateway's largest page.
const PAGE_MAX: usize = 200;

#[derive(clap::Args)]
pub struct Args {
    /// Only memories of this kind.
    #[arg(long, value_parser = super::KINDS)]
    kind: Option<String>,
    /// Include closed and scheduled memories.
    #[arg(long)]
    all: bool,
    /// Maximum number of memories.
    #[arg(long, default_value_t = 100, value_parser = clap::value_parser!(u32).range(1..=100_000))]
    limit: u32,
    #[command(flatten)]
    scope: Scope,
    #[command(flatten)]
    client: ClientArgs,
    #[command(flatten)]
    output: OutputArgs,
}

pub(super) fn run(args: &Args) -> Result<()> {
    let client = args.client.public()?;
    let mut query = Map::new();
    args.scope.put_into(&mut query);
    query.extend(args.kind.as_ref().map(|kind| ("node_type".to_owned(), json!(kind))));
    query.insert("include_invalidated".into(), json!(args.all.to_string()));
    let mut nodes: Vec<Value> = Vec::new();
    let truncated = loop {
        let room = args.limit as usize - nodes.len();
        query.insert("limit".into(), json!(room.min(PAGE_MAX).to_string()));
        let pair = |(name, value): (&String, &Value)| format!("{name}={}", percent(value.as_str().unwrap_or_default()));
        let pairs: Vec<String> = query.iter().map(pair).collect();
        let mut page = client.get(&format!("/api/graph/nodes?{}", pairs.join("&")))?;
        nodes.append(page["nodes"].as_array_mut().unwrap_or(&mut Vec::new()));
        let cursor = page["next_cursor"].take();
        if cursor.is_null() || nodes.len() >= args.limit as usize {
            break !cursor.is_null();
        }
        query.insert("cursor".into(), cursor);
    };
    let row = |node: &Value| {
        let day = cell(&node["updated_at"]).chars().take(10).collect();
        let content = one_line(node["content"].as_str().unwrap_or_default());
        vec![
            cell(&node["node_type"]),
            cell(&node["state"]),
            day,
            content,
            cell(&node["id"]),
        ]
    };
    let rows: Vec<Vec<String>> = nodes.iter().map(row).collect();
    args.output.show(&json!({"nodes": nodes, "truncated": truncated}), || {
        table(&["KIND", "STATE", "UPDATED", "MEMORY", "ID"], &rows)
    })?;
    if truncated {
        print_error(&format!(
            "stopped after {} memories; raise --limit to see more",
            rows.len()
        ));
    }
    Ok(())
}
