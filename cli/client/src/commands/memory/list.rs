//! `waggle memory list`.

use anyhow::Result;
use serde_json::{Map, Value, json};

use super::{Scope, summary};
use crate::client::{ClientArgs, percent};
use crate::output::{Detail, OutputArgs, decode, print_error};
use crate::responses::{Memory, MemoryList};

/// The gateway's largest page.
const PAGE_MAX: usize = 200;

#[derive(clap::Args)]
pub struct Args {
    /// Only memories of this kind.
    #[arg(long, value_parser = super::kind_words())]
    kind: Option<String>,
    /// Include retired, replaced and scheduled memories.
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
    #[command(flatten)]
    detail: Detail,
}

pub(super) fn run(args: &Args) -> Result<()> {
    let client = args.client.for_reading()?;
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
        let page: MemoryList = decode(&client.get(&format!("/api/graph/nodes?{}", pairs.join("&")))?)?;
        for warning in page.warnings.iter().filter(|_| nodes.is_empty()) {
            print_error(&format!("warning: {warning}"));
        }
        nodes.extend(page.nodes.into_iter().map(summary::with_kind));
        if page.next_cursor.is_none() || nodes.len() >= args.limit as usize {
            break page.next_cursor.is_some();
        }
        query.insert("cursor".into(), json!(page.next_cursor));
    };
    let memories: Vec<Memory> = nodes.iter().map(decode).collect::<Result<_>>()?;
    args.output
        .with(args.detail)
        .show(&json!({"nodes": nodes, "truncated": truncated}), || {
            if memories.is_empty() {
                "There is no such memory that you can read.\n".to_owned()
            } else {
                summary::hits(&memories, &client.me().unwrap_or_default())
            }
        })?;
    if truncated {
        print_error(&format!(
            "stopped after {} memories; raise --limit to see more",
            memories.len()
        ));
    }
    Ok(())
}
