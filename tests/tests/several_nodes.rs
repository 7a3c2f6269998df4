//! What must be alike on one process and on several: every tool, and every gateway's mind about a key.

use std::collections::BTreeMap;
use std::time::{Duration, Instant};

use anyhow::{Context, Result, ensure};
use serde_json::{Value, json};
use waggle_tests::cluster::Cluster;
use waggle_tests::mcp::Client;
use waggle_tests::workspace;

/// A revoked key ends within seconds; gateways look again after four.
const REVOKED_MAX: Duration = Duration::from_secs(15);

/// Puts what earlier answers gave into the arguments of a call.
fn filled(arguments: &Value, kept: &BTreeMap<String, String>) -> Value {
    match arguments {
        Value::String(text) => {
            let put = |text: String, (name, value): (&String, &String)| text.replace(&format!("${{{name}}}"), value);
            Value::String(kept.iter().fold(text.clone(), put))
        }
        Value::Array(items) => items.iter().map(|item| filled(item, kept)).collect(),
        Value::Object(members) => {
            let members = members.iter().map(|(name, value)| (name.clone(), filled(value, kept)));
            Value::Object(members.collect())
        }
        other => other.clone(),
    }
}

/// Calls every tool as tests/mcp/every_tool.json says, in turn at each of the clients.
async fn call_every_tool(clients: &[Client], project: &str) -> Result<()> {
    let steps = std::fs::read_to_string(workspace::root().join("tests/mcp/every_tool.json"))?;
    let steps: Vec<Value> = serde_json::from_str(&steps)?;
    let mut kept = BTreeMap::from([("project".to_owned(), project.to_owned())]);
    for (step, client) in steps.iter().zip(clients.iter().cycle()) {
        let tool = step["tool"].as_str().context("the name of a tool")?;
        let answer = client.call(tool, filled(&step["arguments"], &kept)).await?.ok();
        let answer = answer.with_context(|| tool.to_owned())?;
        ensure!(
            answer.structured.is_object() && !answer.text.trim().is_empty(),
            "{tool}: {answer:?}"
        );
        for (name, path) in step["keep"].as_object().into_iter().flatten() {
            let pointer = format!("/{}", path.as_str().context("a path")?.replace('.', "/"));
            let value = answer.structured.pointer(&pointer).and_then(Value::as_str);
            let value = value.with_context(|| format!("find {pointer} in the answer of {tool}"))?;
            kept.insert(name.clone(), value.to_owned());
        }
    }
    Ok(())
}

/// A key of the tenant `dev`, which no rate limits: its id and the key.
async fn new_key(cluster: &Cluster, scopes: &[&str]) -> Result<(String, String)> {
    let wanted = json!({"tenant_id": "dev", "name": "one of several", "scopes": scopes, "unlimited": true});
    let made = cluster.post("/api/admin/keys", &wanted).await?;
    let text = |name: &str| {
        made[name]
            .as_str()
            .map(str::to_owned)
            .with_context(|| format!("find {name} in {made}"))
    };
    Ok((text("api_key_id")?, text("raw_api_key")?))
}

#[tokio::test(flavor = "multi_thread")]
async fn every_tool_answers_on_several_nodes() -> Result<()> {
    let folder = tempfile::tempdir().context("make a folder")?;
    let cluster = Cluster::start(&folder.path().join("data"), 4)?;
    let clients = cluster
        .gateways
        .iter()
        .map(|url| Client::new(url, &cluster.dev.api_key));
    let clients = clients.collect::<Result<Vec<_>>>()?;
    let listed = clients[0].rpc("tools/list", json!({})).await?;
    let listed = listed["result"]["tools"].as_array().context("a list of tools")?;
    let steps = std::fs::read_to_string(workspace::root().join("tests/mcp/every_tool.json"))?;
    for tool in listed {
        let name = tool["name"].as_str().context("the name of a tool")?;
        ensure!(
            steps.contains(&format!("\"{name}\"")),
            "every_tool.json does not call {name}"
        );
    }
    call_every_tool(&clients, "several-nodes").await?;
    cluster.replicas_are_equal().await?;
    cluster.stop()
}

#[tokio::test(flavor = "multi_thread")]
async fn a_revoked_key_ends_at_every_gateway_and_the_other_keys_go_on() -> Result<()> {
    let folder = tempfile::tempdir().context("make a folder")?;
    let cluster = Cluster::start(&folder.path().join("data"), 1)?;
    let mut keys = Vec::new();
    for scopes in [
        &["graph:read", "graph:write"][..],
        &["graph:read"],
        &["graph:read", "graph:write"],
    ] {
        keys.push(new_key(&cluster, scopes).await?);
    }
    let at = |gateway: usize, key: usize| Client::new(&cluster.gateways[gateway], &keys[key].1);
    // Every gateway has seen each of them.
    for gateway in 0..cluster.gateways.len() {
        for key in 0..keys.len() {
            at(gateway, key)?.call("get_stats", json!({})).await?.ok()?;
        }
    }

    let revoked = cluster.delete(&format!("/api/admin/keys/{}", keys[0].0)).await?;
    ensure!(revoked["revoked"] == true, "{revoked}");
    for gateway in 0..cluster.gateways.len() {
        let (client, deadline) = (at(gateway, 0)?, Instant::now() + REVOKED_MAX);
        loop {
            match client.call("get_stats", json!({})).await {
                Err(refused) if refused.to_string().contains("401") => break,
                answer => ensure!(
                    Instant::now() < deadline,
                    "gateway {gateway} still lets it in: {answer:?}"
                ),
            }
            tokio::time::sleep(Duration::from_millis(100)).await;
        }
        for key in 1..keys.len() {
            at(gateway, key)?.call("get_stats", json!({})).await?.ok()?;
        }
        at(gateway, 2)?
            .call("store_node", Cluster::memory(2, gateway))
            .await?
            .ok()?;
    }
    cluster.stop()
}

#[tokio::test(flavor = "multi_thread")]
async fn what_one_gateway_took_another_one_imports() -> Result<()> {
    let folder = tempfile::tempdir().context("make a folder")?;
    let mut cluster = Cluster::start(&folder.path().join("data"), 1)?;
    let clients = cluster
        .gateways
        .iter()
        .map(|url| Client::new(url, &cluster.dev.api_key));
    let [first, second] = &clients.collect::<Result<Vec<_>>>()?[..] else {
        anyhow::bail!("two gateways");
    };
    first.call("store_node", Cluster::memory(1, 1)).await?.ok()?;
    let api_key = cluster.dev.api_key.clone();
    let backup = first
        .call("export_graph_backup", json!({"token_budget": 20_000}))
        .await?;
    let backup = backup.ok()?.str("content")?.to_owned();
    let url = cluster.gateways[0].replace("/mcp", "/api/uploads");
    let upload = async || -> Result<Value> {
        let sent = waggle_tests::http_builder()
            .build()?
            .post(&url)
            .bearer_auth(&api_key)
            .body(backup.clone());
        let taken: Value = sent.send().await?.json().await?;
        Ok(json!({"upload_id": taken["upload_id"]}))
    };
    let (one, other) = (upload().await?, upload().await?);

    let imported = second.call("import_graph_backup", one.clone()).await?.ok()?;
    ensure!(imported.structured["nodes_unchanged"] == 1, "{imported:?}");
    let (_, strangers) = new_key(&cluster, &["graph:read", "graph:write"]).await?;
    let stranger = Client::new(&cluster.gateways[1], &strangers)?;
    let refused = stranger.call("import_graph_backup", one).await?;
    ensure!(refused.ok().is_err(), "an upload belongs to its author");

    // The gateway that took it is gone.
    cluster.stop_gateway(1)?;
    let again = second.call("import_graph_backup", other).await?.ok()?;
    ensure!(again.structured["nodes_unchanged"] == 1, "{again:?}");
    cluster.start_gateway(1)?;
    cluster.gateway_is_ready(1).await?;
    cluster.stop()
}
