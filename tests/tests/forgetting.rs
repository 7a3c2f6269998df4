//! "Forget that": what goes with a deletion, what stays, and what every reader gets afterwards.

mod agents;
mod corrections;
mod end_users;
mod interruptions;
mod messages;
mod readers;
mod requests;
mod rivals;

use anyhow::{Context, Result};
use serde_json::{Value, json};
use tempfile::TempDir;
use waggle_tests::company::{ALL, Caller, text};
use waggle_tests::server::Dev;
use waggle_tests::site::Site;

/// A server with two colleagues. Cara is its administrator.
struct Office {
    dev: Dev,
    operator: Caller,
    cara: Caller,
    ben: Caller,
    folder: TempDir,
}

impl Office {
    async fn start() -> Result<Self> {
        let folder = tempfile::tempdir()?;
        let dev = Dev::start(&folder.path().join("data"))?;
        let operator = Caller::operator(&dev)?;
        Ok(Self {
            cara: operator.issue("Cara", json!({"scopes": ALL})).await?,
            ben: operator.issue("Ben", json!({})).await?,
            dev,
            operator,
            folder,
        })
    }

    async fn policy(&self, policy: &str) -> Result<()> {
        let route = "POST /api/admin/policy?tenant_id=dev";
        self.operator.call(route, json!({"policy": policy})).await.map(drop)
    }

    /// Shares everything in both directions.
    async fn join(&self, other: &Self) -> Result<[Site; 2]> {
        let a = Site::of(&self.dev.ready)?;
        let b = Site::of(&other.dev.ready)?;
        a.join(&b, None).await?;
        a.run("share b * --turns --tenant-id dev").await?;
        b.run("share a * --turns --tenant-id dev").await?;
        Ok([a, b])
    }
}

fn handle(line: &str) -> Result<String> {
    let start = line.find('#').with_context(|| format!("no handle in {line}"))?;
    Ok(line[start..start + 9].to_owned())
}

/// Records an exchange as a chat app does.
async fn chat(caller: &Caller, project: &str, said: &str, answer: &str) -> Result<String> {
    let exchange = json!({"project": project, "user_message": said, "assistant_response": answer});
    caller.agent("observe_conversation", exchange).await
}

/// Stores a note as a chat app does, and returns its handle.
async fn note(caller: &Caller, project: &str, content: &str) -> Result<String> {
    let note = json!({"project": project, "label": content, "content": content, "node_type": "fact"});
    handle(&caller.agent("store_node", note).await?)
}

async fn forget(caller: &Caller, handle: &str) -> Result<String> {
    caller.agent("delete_node", json!({"node_id": handle})).await
}

async fn forget_as_asked(caller: &Caller, handle: &str, request: &str) -> Result<String> {
    let arguments = json!({"node_id": handle, "reason": "asked_to_forget", "request": request});
    caller.agent("delete_node", arguments).await
}

async fn search(caller: &Caller, project: &str, query: &str) -> Result<String> {
    caller
        .agent("query_graph", json!({"project": project, "query": query}))
        .await
}

async fn memories(caller: &Caller, project: &str) -> Result<Vec<Value>> {
    let listed = caller.get(&format!("/api/graph/nodes?project={project}")).await?;
    Ok(listed["nodes"].as_array().context("nodes")?.clone())
}

async fn memory_with(caller: &Caller, project: &str, words: &str) -> Result<String> {
    let all = memories(caller, project).await?;
    let has_words = |node: &&Value| text(node, "/content").contains(words) && node["node_type"] != "entity";
    let found = all
        .iter()
        .find(has_words)
        .with_context(|| format!("no {words} in {all:?}"))?;
    Ok(text(found, "/id").to_owned())
}

/// The turns of a project as Studio lists them.
async fn turns(caller: &Caller, project: &str) -> Result<String> {
    let caller = caller.with_header("waggle-viewer", "studio");
    let listed = caller.get(&format!("/api/graph/transcripts?project={project}")).await?;
    Ok(listed["transcripts"].to_string())
}

/// All that a colleague can list of a project.
async fn everything(caller: &Caller, project: &str) -> Result<String> {
    let contents = Vec::from_iter(
        memories(caller, project)
            .await?
            .iter()
            .map(|node| node["content"].to_string()),
    );
    Ok(contents.concat() + &turns(caller, project).await?)
}
