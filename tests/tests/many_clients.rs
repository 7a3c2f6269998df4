//! Many clients at once: each gets in and sees its own writes, and together they pay for fewer syncs than one for each write.

use std::sync::Arc;
use std::time::Duration;

use anyhow::{Context, Result, ensure};
use reqwest::{Method, StatusCode};
use serde_json::{Value, json};
use tokio::sync::Barrier;
use tokio::task::JoinSet;
use waggle_tests::mcp::Client;
use waggle_tests::texts;
use waggle_tests::world::World;
use waggle_tests::{metrics, server};

const CLIENTS: usize = 100;
/// When a client gives a call up. A call takes milliseconds; this is about clients that are never let in.
const PATIENCE: Duration = Duration::from_secs(30);
/// The revision without `initialize`.
const STATELESS: &str = "2026-07-28";
const WRITERS: usize = 64;
const WRITES_OF_EACH: usize = 8;

/// A call that a client would wait for.
async fn patiently<T>(what: &str, call: impl Future<Output = Result<T>>) -> Result<T> {
    let answered = tokio::time::timeout(PATIENCE, call).await;
    answered
        .with_context(|| format!("{what}: no answer within {PATIENCE:?}"))?
        .with_context(|| what.to_owned())
}

/// Begins as clients of the older revisions do.
async fn initialize(client: &Client) -> Result<()> {
    let hello = json!({
        "protocolVersion": "2025-11-25", "capabilities": {},
        "clientInfo": {"name": "many-clients", "version": "1"},
    });
    let answer = client.rpc("initialize", hello).await?;
    ensure!(answer["result"]["protocolVersion"] == "2025-11-25", "{answer}");
    let initialized = json!({"jsonrpc": "2.0", "method": "notifications/initialized"});
    let headers = [("mcp-protocol-version", "2025-11-25")];
    let (status, _, body) = client.send(Method::POST, &headers, &initialized.to_string()).await?;
    ensure!(status == StatusCode::ACCEPTED, "{status}: {body}");
    Ok(())
}

/// Begins as clients of the newest revision do.
async fn discover(client: &Client) -> Result<()> {
    let meta = json!({
        "io.modelcontextprotocol/protocolVersion": STATELESS,
        "io.modelcontextprotocol/clientInfo": {"name": "many-clients", "version": "1"},
        "io.modelcontextprotocol/clientCapabilities": {},
    });
    let request = json!({"jsonrpc": "2.0", "id": 1, "method": "server/discover", "params": {"_meta": meta}});
    let headers = [("mcp-protocol-version", STATELESS), ("mcp-method", "server/discover")];
    let (status, _, body) = client.send(Method::POST, &headers, &request.to_string()).await?;
    ensure!(status == StatusCode::OK, "{status}: {body}");
    let answer: Value = serde_json::from_str(&body)?;
    ensure!(answer["result"]["supportedVersions"].is_array(), "{answer}");
    Ok(())
}

/// One client from its first byte to the answer that holds what it wrote. All have connected before anybody writes, and all
/// have written before anybody asks, so that none can wait for the others to go away.
async fn session(client: Client, number: usize, all: Arc<Barrier>) -> Result<()> {
    if number.is_multiple_of(2) {
        patiently("initialize", initialize(&client)).await?;
    } else {
        patiently("server/discover", discover(&client)).await?;
    }
    let tools = patiently("tools/list", client.rpc("tools/list", json!({}))).await?;
    ensure!(
        tools["result"]["tools"].as_array().is_some_and(|tools| tools.len() > 5),
        "{tools}"
    );
    all.wait().await;

    let (label, content) = texts::fact(number as u64);
    let memory = json!({"label": label, "content": content, "node_type": "fact", "project": "many"});
    let stored = patiently("store_node", client.call("store_node", memory)).await?.ok()?;
    let id = stored.str("id")?.to_owned();
    all.wait().await;

    let question = json!({"query": texts::question(number as u64), "project": "many", "max_nodes": 10});
    let found = patiently("query_graph", client.call("query_graph", question))
        .await?
        .ok()?;
    ensure!(
        found.text.contains(&content),
        "{id} is not in the answer: {}",
        found.text
    );
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn a_hundred_clients_connect_and_each_sees_its_own_write() -> Result<()> {
    let world = World::start()?;
    let all = Arc::new(Barrier::new(CLIENTS));
    let mut sessions = JoinSet::new();
    for number in 0..CLIENTS {
        // A client of its own: connections of its own.
        let client = Client::of(&world.dev)?;
        let all = Arc::clone(&all);
        sessions.spawn(async move {
            let ended = session(client, number, all).await;
            ended.with_context(|| format!("client {number}"))
        });
    }
    while let Some(ended) = sessions.join_next().await {
        ended.context("a client")??;
    }
    world.stop()
}

/// Syncs of the log, and commands that were put into it, so far.
async fn syncs_and_commands(dev: &server::Dev) -> Result<(f64, f64)> {
    let page = metrics::page(&dev.admin_url).await?;
    let count = |name: &str| metrics::sum(&page, &format!("{name}_count"), "");
    Ok((
        count("waggle_raft_append_fsync_duration_seconds"),
        count("waggle_raft_propose_duration_seconds"),
    ))
}

#[tokio::test(flavor = "multi_thread")]
async fn writers_at_the_same_time_share_the_syncs_of_the_log() -> Result<()> {
    let world = World::start()?;
    let before = syncs_and_commands(&world.dev).await?;
    let client = Client::of(&world.dev)?;
    let mut writers = JoinSet::new();
    for writer in 0..WRITERS {
        let client = client.clone();
        writers.spawn(async move {
            for number in 0..WRITES_OF_EACH {
                let (label, content) = texts::fact((writer * WRITES_OF_EACH + number) as u64);
                let memory = json!({"label": label, "content": content, "node_type": "fact"});
                patiently("store_node", client.call("store_node", memory)).await?.ok()?;
            }
            anyhow::Ok(())
        });
    }
    while let Some(ended) = writers.join_next().await {
        ended.context("a writer")??;
    }
    let after = syncs_and_commands(&world.dev).await?;
    let (syncs, commands) = (after.0 - before.0, after.1 - before.1);
    eprintln!("{syncs} syncs for {commands} commands");
    ensure!(commands >= (WRITERS * WRITES_OF_EACH) as f64, "{commands} commands");
    ensure!(
        syncs > 0.0 && syncs < commands / 2.0,
        "{syncs} syncs for {commands} commands: each write pays for a sync of its own"
    );
    world.stop()
}
