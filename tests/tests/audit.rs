//! The audit log of a real cluster: what it records, that it survives failover and a move, and that tampering is found.

use std::path::Path;

use anyhow::{Context, Result, ensure};
use serde_json::{Value, json};
use tokio::process::Command;
use waggle_config::identity::{self, Access};
use waggle_domain::base::id::TenantId;
use waggle_domain::cluster::meta::Slot;
use waggle_tests::cluster::Cluster;
use waggle_tests::mcp::Client;
use waggle_tests::site::eventually;
use waggle_tests::workspace;

const MARKER: &str = "zeppelin4711";

/// Runs the CLI in `folder` with the key saved there. Returns the exit code and the JSON on stdout.
async fn waggle(url: &str, folder: &Path, arguments: &str) -> Result<(Option<i32>, Value)> {
    let output = Command::new(workspace::binary()?)
        .current_dir(folder)
        .args(arguments.split_whitespace())
        .args(["--json", "--url", url, "--key-file"])
        .arg(folder.join("key"))
        .output()
        .await?;
    eprint!("{}", String::from_utf8_lossy(&output.stderr));
    let printed = serde_json::from_slice(&output.stdout).unwrap_or(Value::Null);
    Ok((output.status.code(), printed))
}

async fn events(cluster: &Cluster, filter: &str) -> Result<Vec<Value>> {
    let page = cluster
        .admin(&format!("/api/admin/audit-events?tenant_id=acme&{filter}"))
        .await?;
    page["events"].as_array().cloned().context("events")
}

async fn new_key(cluster: &Cluster, scopes: &[&str]) -> Result<String> {
    let key = json!({"tenant_id": "acme", "name": "test", "scopes": scopes, "service": true});
    let made = cluster.post("/api/admin/keys", &key).await?;
    Ok(made["raw_api_key"].as_str().context("the key")?.to_owned())
}

/// Repeats one request until it succeeds, and returns the memory's ID.
async fn store(client: &Client, content: &str, request_id: &str) -> Result<String> {
    let memory = json!({"label": content, "content": content, "node_type": "fact"});
    eventually(async || {
        let stored = client.call_once("store_node", memory.clone(), request_id).await?.ok()?;
        Ok(stored.str("id")?.to_owned())
    })
    .await
}

#[tokio::test(flavor = "multi_thread")]
async fn the_log_survives_failover_and_a_slot_move_and_verify_finds_tampering() -> Result<()> {
    let temporary = tempfile::tempdir()?;
    let folder = temporary.path();
    let mut cluster = Cluster::start(&folder.join("data"), 2)?;
    let url = cluster.dev.admin_url.clone();
    cluster
        .post("/api/admin/tenants", &json!({"tenant_id": "acme"}))
        .await?;
    let key = new_key(&cluster, &["graph:read", "graph:write", "admin:read"]).await?;
    identity::write(&folder.join("key"), key.as_bytes(), Access::Owner)?;
    let writer = Client::new(&cluster.gateways[0], &key)?;
    let reader = Client::new(&cluster.gateways[1], &new_key(&cluster, &["graph:read"]).await?)?;

    let content = format!("The pager code is {MARKER}");
    let first = store(&writer, &content, "first").await?;
    store(&writer, &content, "first").await?;
    reader.call("query_graph", json!({"query": MARKER})).await?.ok()?;
    assert!(
        reader
            .call("delete_node", json!({"node_id": first}))
            .await?
            .ok()
            .is_err()
    );
    eventually(async || {
        let reads = events(&cluster, &format!("type=graph.query.executed&resource_id={first}")).await?;
        let denials = events(&cluster, "status=denied").await?;
        ensure!(!reads.is_empty() && denials.first().is_some_and(|event| event["action"] == "delete_node"));
        Ok(())
    })
    .await?;
    assert_eq!(events(&cluster, "type=api_key.created").await?.len(), 2);
    assert_eq!(waggle(&url, folder, "audit export early.jsonl").await?.0, Some(0));

    let placed = cluster.admin("/api/admin/tenants/acme").await?;
    let source = placed["shard"].as_u64().context("the tenant's shard")?;
    let leader = eventually(async || {
        let status = cluster.admin("/api/admin/cluster").await?;
        status["shards"][usize::try_from(source)?]["leader"]
            .as_u64()
            .context("a leader")
    })
    .await?;
    cluster.kill_nine(leader)?;
    let second = store(&writer, "Invoices are archived every March", "second").await?;
    cluster.start_node(leader)?;
    cluster.whole().await?;

    let slot = Slot::of(&"acme".parse::<TenantId>()?).0;
    cluster
        .post("/api/admin/moves", &json!({"slot": slot, "to": 3 - source}))
        .await?;
    eventually(async || {
        ensure!(cluster.admin("/api/admin/tenants/acme").await?["shard"] == 3 - source);
        Ok(())
    })
    .await?;
    let third = store(&writer, "The greenhouse opens at dawn", "third").await?;

    let (_, listed) = waggle(&url, folder, "list-audit-events --type graph.node.created").await?;
    let created = listed["events"].as_array().context("events")?;
    let ids: Vec<&str> = created
        .iter()
        .filter_map(|event| event["resource_id"].as_str())
        .collect();
    assert_eq!(ids, [third.as_str(), second.as_str(), first.as_str()]);
    eventually(async || {
        let (code, report) = waggle(&url, folder, "audit verify --against early.jsonl").await?;
        ensure!(
            code == Some(0) && report["chains"][0]["unsigned_events"] == 0,
            "{report}"
        );
        Ok(())
    })
    .await?;

    let (_, exported) = waggle(&url, folder, "audit export late.jsonl").await?;
    let text = std::fs::read_to_string(folder.join("late.jsonl"))?;
    assert!(!text.contains(MARKER));
    let (code, _) = waggle(&url, folder, "audit verify --bundle early.jsonl --against late.jsonl").await?;
    assert_eq!(code, Some(9), "an older log passes for a newer one");
    let public_key = exported["public_key"].as_str().context("the public key")?;
    let verify = format!("audit verify --bundle edited.jsonl --public-key {public_key}");
    for edit in ["none", "change", "remove", "reorder"] {
        // Line 0 is the head, so line 2 is the second event.
        let mut lines: Vec<String> = text.lines().map(str::to_owned).collect();
        match edit {
            "change" => lines[2] = lines[2].replace("\"action\":\"", "\"action\":\"x"),
            "remove" => drop(lines.remove(2)),
            "reorder" => lines.swap(2, 3),
            _ => {}
        }
        std::fs::write(folder.join("edited.jsonl"), format!("\u{feff}{}", lines.join("\r\n")))?;
        let (code, report) = waggle(&url, folder, &verify).await?;
        let expected = if edit == "none" {
            (Some(0), None)
        } else {
            (Some(9), Some(2))
        };
        assert_eq!(
            (code, report["chains"][0]["chain_break"]["seq"].as_u64()),
            expected,
            "{edit}: {report}"
        );
    }
    cluster.stop()
}
