//! An assistant says how things stand now: lists, successors, notes that several people keep, and chats beside notes.

mod chats;
mod edits;
mod lists;
mod searches;

use anyhow::{Context, Result};
use serde_json::{Value, json};
use waggle_tests::company::{ALL, Caller, note, text};
use waggle_tests::world::{EMBED_ON_WRITE, World};

struct Office {
    _world: World,
    operator: Caller,
    /// An administrator.
    ben: Caller,
    cara: Caller,
}

impl Office {
    async fn start() -> Result<Self> {
        let world = World::start_in(&[EMBED_ON_WRITE])?;
        let operator = Caller::operator(&world.dev)?;
        Ok(Self {
            ben: operator.issue("Ben", json!({"scopes": ALL})).await?,
            cara: operator.issue("Cara", json!({})).await?,
            operator,
            _world: world,
        })
    }
}

/// Stores a note in `port` with further arguments, and returns its ID.
async fn store(writer: &Caller, content: &str, more: Value) -> Result<String> {
    let mut arguments = note("port", content);
    for (name, value) in more.as_object().context("arguments")? {
        arguments[name] = value.clone();
    }
    Ok(text(&writer.tool("store_node", arguments).await?, "/id").to_owned())
}

fn days_ago(days: u32) -> Value {
    json!({"valid_from": format!("{days} days ago")})
}

async fn ask(reader: &Caller, query: &str) -> Result<String> {
    reader.agent("query_graph", json!({"query": query})).await
}

fn lines(reply: &str) -> Vec<&str> {
    reply
        .lines()
        .filter(|line| line.starts_with('#') && !line.starts_with("##"))
        .collect()
}
