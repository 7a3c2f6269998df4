//! What people meet every week, in a company that lists its projects.

mod conventions;
mod doors;
mod end_users;
mod lines;
mod renamed;
mod tastes;
mod tidying;
mod user_ids;

use anyhow::{Context, Result};
use serde_json::{Value, json};
use tempfile::TempDir;
use waggle_tests::company::{ALL, Caller, note};
use waggle_tests::operator::Operator;
use waggle_tests::server::Dev;

/// The projects `sales`, `support` and `acme/*`. Ana is an administrator.
struct Office {
    dev: Dev,
    operator: Caller,
    command: Operator,
    ana: Caller,
    ben: Caller,
    folder: TempDir,
}

impl Office {
    async fn start() -> Result<Self> {
        let folder = tempfile::tempdir()?;
        let dev = Dev::start(&folder.path().join("data"))?;
        let operator = Caller::operator(&dev)?;
        let command = Operator::of(&dev)?;
        command.run("project add sales support acme/*").await?;
        Ok(Self {
            ana: operator.issue("Ana", json!({"scopes": ALL})).await?,
            ben: operator.issue("Ben", json!({})).await?,
            dev,
            operator,
            command,
            folder,
        })
    }
}

/// Stores a note as a chat app does, and returns the reply.
async fn store(caller: &Caller, project: &str, content: &str) -> Result<String> {
    caller.agent("store_node", note(project, content)).await
}

async fn search(caller: &Caller, query: &str) -> Result<String> {
    caller.agent("query_graph", json!({"query": query})).await
}

fn list<'a>(reply: &'a Value, name: &str) -> Result<&'a Vec<Value>> {
    reply[name].as_array().with_context(|| format!("no {name} in {reply}"))
}
