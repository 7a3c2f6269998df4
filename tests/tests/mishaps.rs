//! What people and machines do to a cluster without meaning it: the last operator's key is gone, a node is made anew as a
//! cluster of its own, one is stopped while another one hangs, a client asks a replica for what it has just written.

use std::path::Path;
use std::process::Command;
use std::time::{Duration, Instant};

use anyhow::{Context, Result, ensure};
use serde_json::{Value, json};
use waggle_tests::cluster::{Cluster, WHOLE_MAX};
use waggle_tests::mcp::{Answer, Client};
use waggle_tests::site::eventually;
use waggle_tests::workspace;

const WRITES: usize = 30;

fn waggle(arguments: &[&str]) -> Result<String> {
    waggle_in(Path::new("."), arguments)
}

fn waggle_in(folder: &Path, arguments: &[&str]) -> Result<String> {
    let mut command = Command::new(workspace::binary()?);
    let output = command.current_dir(folder).args(arguments).output();
    let output = output.context("run waggle")?;
    let said = String::from_utf8_lossy(&output.stderr).into_owned();
    ensure!(
        output.status.success(),
        "waggle {arguments:?}: {} {said}",
        output.status
    );
    Ok(String::from_utf8_lossy(&output.stdout).into_owned())
}

fn text(path: &Path) -> Result<&str> {
    path.to_str().context("a path in UTF-8")
}

#[tokio::test(flavor = "multi_thread")]
async fn without_any_operators_key_the_certificate_of_a_gateway_makes_one() -> Result<()> {
    let folder = tempfile::tempdir().context("make a folder")?;
    let data = folder.path().join("data");
    let cluster = Cluster::start(&data, 1)?;
    let keys = cluster.admin("/api/admin/keys?tenant_id=system").await?;
    let id = keys["keys"][0]["key_id"].as_str().context("the operator's key")?;
    cluster.delete(&format!("/api/admin/keys/{id}")).await?;

    let (config, out) = (data.join("config/gateway-2.toml"), folder.path().join("operator-key"));
    // In the folder where it is run: nothing else was said.
    waggle_in(folder.path(), &["cluster", "operator-key", "--config", text(&config)?])?;
    let nodes = waggle(&[
        "nodes",
        "list",
        "--json",
        "--url",
        &cluster.dev.admin_url,
        "--key-file",
        text(&out)?,
    ])?;
    let nodes: Value = serde_json::from_str(&nodes).context("read the list of nodes")?;
    ensure!(nodes["nodes"].as_array().map(Vec::len) == Some(3), "{nodes}");
    cluster.stop()
}

/// The node that was made anew has secrets of its own, and a gateway with those of the old cluster would refuse every key.
async fn says_that_its_secrets_are_others(gateway: &str) -> Result<()> {
    let url = format!("{}/readyz", gateway.trim_end_matches("/mcp"));
    let deadline = Instant::now() + WHOLE_MAX;
    loop {
        let said = match reqwest::get(&url).await {
            Ok(answer) => format!("{} {}", answer.status(), answer.text().await?),
            Err(error) => error.to_string(),
        };
        if said.starts_with("503") && said.contains("this gateway has another secret than its cluster") {
            return Ok(());
        }
        ensure!(Instant::now() < deadline, "{said}");
        tokio::time::sleep(Duration::from_millis(50)).await;
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_node_made_anew_as_a_cluster_of_its_own_gets_nothing_of_the_old_one() -> Result<()> {
    let folder = tempfile::tempdir().context("make a folder")?;
    let mut cluster = Cluster::start(&folder.path().join("data"), 2)?;
    let client = Client::new(&cluster.gateways[0], &cluster.dev.api_key)?;
    client.call("store_node", Cluster::memory(0, 0)).await?.ok()?;
    cluster.kill_nine(3)?;
    let node = cluster.node(3)?.clone();
    std::fs::remove_dir_all(&node.data_dir).context("lose the data of node 3")?;
    waggle(&["cluster", "init", "--shards", "2", "--config", text(&node.config)?])?;
    cluster.start_node(3)?;

    // One gateway knew the cluster before, the other one finds nodes of two.
    cluster.stop_gateway(2)?;
    cluster.start_gateway(2)?;
    cluster.gateway_is_ready(2).await?;
    for gateway in 0..2 {
        let client = Client::new(&cluster.gateways[gateway], &cluster.dev.api_key)?;
        for number in 1..WRITES {
            let written = client.call("store_node", Cluster::memory(gateway, number)).await?;
            written.ok()?;
            // Any replica may answer this, and that of node 3 has nothing.
            let (label, meta) = (
                format!("run {gateway}-{number}"),
                json!({"waggle/consistency": "bounded"}),
            );
            let asked = json!({"name": "query_graph", "arguments": {"query": label}, "_meta": meta});
            let answer = client.rpc("tools/call", asked).await?;
            let found = &answer["result"]["structuredContent"];
            ensure!(found["total_nodes_in_graph"].as_u64() > Some(0), "{answer}");
        }
    }
    let stored = client.call("get_stats", json!({})).await?.ok()?;
    ensure!(
        stored.structured["total_nodes"] == 1 + 2 * (WRITES - 1),
        "{}",
        stored.structured
    );

    // A gateway that finds nobody but the wrong node says so, and comes to the right ones when they are back.
    cluster.stop_gateway(2)?;
    cluster.kill_nine(1)?;
    cluster.kill_nine(2)?;
    cluster.start_gateway(2)?;
    says_that_its_secrets_are_others(&cluster.gateways[1]).await?;
    cluster.start_node(1)?;
    cluster.start_node(2)?;
    cluster.gateway_is_ready(2).await?;
    let client = Client::new(&cluster.gateways[1], &cluster.dev.api_key)?;
    let deadline = Instant::now() + WHOLE_MAX;
    loop {
        let asked = client.call("get_stats", json!({})).await;
        let total = |answer: &Answer| answer.structured["total_nodes"].clone();
        if asked.as_ref().is_ok_and(|stats| total(stats) == total(&stored)) {
            break;
        }
        ensure!(Instant::now() < deadline, "gateway 2 serves another cluster: {asked:?}");
        tokio::time::sleep(Duration::from_millis(100)).await;
    }
    cluster.stop()
}

#[tokio::test(flavor = "multi_thread")]
async fn a_node_ends_while_another_one_hangs_and_bounded_reads_show_what_was_written() -> Result<()> {
    let folder = tempfile::tempdir().context("make a folder")?;
    let mut cluster = Cluster::start(&folder.path().join("data"), 1)?;
    let writer = Client::new(&cluster.gateways[0], &cluster.dev.api_key)?;
    let reader = Client::new(&cluster.gateways[1], &cluster.dev.api_key)?;
    for number in 0..WRITES {
        let asked = json!({"name": "store_node", "arguments": Cluster::memory(1, number)});
        let written = writer.rpc("tools/call", asked).await?;
        let read_at = written["result"]["_meta"]["waggle/readAt"].as_str();
        let read_at = read_at.with_context(|| format!("a read point in {written}"))?;
        let meta = json!({"waggle/consistency": "bounded", "waggle/readAfter": read_at});
        let asked = json!({"name": "query_graph", "arguments": {"query": format!("run 1-{number}")}, "_meta": meta});
        let answer = reader.rpc("tools/call", asked).await?;
        let total = answer["result"]["structuredContent"]["total_nodes_in_graph"].as_u64();
        ensure!(total == Some(number as u64 + 1), "write {number}: {answer}");
    }

    // It has connections to a node that will never answer again.
    cluster.pause(3)?;
    cluster.stop_node(2)?;
    cluster.resume(3)?;
    cluster.start_node(2)?;
    cluster.whole().await?;
    cluster.stop()
}

#[tokio::test(flavor = "multi_thread")]
async fn a_gateway_follows_a_listed_node_to_its_new_address() -> Result<()> {
    let folder = tempfile::tempdir()?;
    let mut cluster = Cluster::start(&folder.path().join("data"), 1)?;
    cluster.whole().await?;
    cluster.stop_node(2)?;
    let file = &cluster.node(2)?.config;
    let old = waggle_tests::company::text(&cluster.dev.ready, "/nodes/1/addr");
    let new = std::net::TcpListener::bind("127.0.0.1:0")?.local_addr()?;
    std::fs::write(file, std::fs::read_to_string(file)?.replace(old, &new.to_string()))?;
    cluster.start_node(2)?;
    eventually(async || {
        let status = cluster.admin("/status").await?;
        ensure!(status["nodes"][1]["answers"] == true, "{status}");
        Ok(())
    })
    .await?;
    cluster.stop()
}
