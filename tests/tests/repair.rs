//! Clusters of real processes that find damage and replace failed replicas with no operator's command.

use std::fs;
use std::path::Path;
use std::time::{Duration, Instant};

use anyhow::{Context, Result, ensure};
use serde_json::{Value, json};
use waggle_tests::busy::{Writers, nothing_is_lost};
use waggle_tests::cluster::Cluster;
use waggle_tests::metrics;

const WAIT_MAX: Duration = Duration::from_secs(120);

async fn until(cluster: &Cluster, path: &str, holds: impl Fn(&Value) -> bool) -> Result<Value> {
    let deadline = Instant::now() + WAIT_MAX;
    loop {
        match cluster.admin(path).await {
            Ok(shown) if holds(&shown) => return Ok(shown),
            shown => ensure!(Instant::now() < deadline, "{path} stays at {shown:?}"),
        }
        tokio::time::sleep(Duration::from_millis(200)).await;
    }
}

async fn until_condition(cluster: &Cluster, name: &str) -> Result<Value> {
    let has = |shown: &Value| items(&shown["conditions"]).any(|condition| condition["name"] == name);
    until(cluster, "/api/admin/cluster/conditions", has).await
}

fn items(list: &Value) -> impl Iterator<Item = &Value> {
    list.as_array().into_iter().flatten()
}

fn replicas(shown: &Value) -> impl Iterator<Item = &Value> {
    items(&shown["shards"]).flat_map(|shard| items(&shard["replicas"]))
}

/// Flips a bit in the first block of the largest table file of memories.
fn flip_a_bit(data_dir: &Path) -> Result<()> {
    let mut tables = Vec::new();
    for entry in fs::read_dir(data_dir.join("store/db"))? {
        let path = entry?.path();
        let bytes = fs::read(&path).unwrap_or_default();
        if path.extension().is_some_and(|it| it == "sst") && !bytes.windows(5).any(|window| window == b"raft_") {
            tables.push((bytes, path));
        }
    }
    let (mut bytes, path) = tables
        .into_iter()
        .max_by_key(|(bytes, _)| bytes.len())
        .context("a table file")?;
    let at = bytes.len() * 2 / 5;
    bytes[at] ^= 4;
    Ok(fs::write(path, bytes)?)
}

#[tokio::test(flavor = "multi_thread")]
async fn a_damaged_replica_is_found_reported_across_a_restart_and_replaced_once_repair_is_resumed() -> Result<()> {
    let folder = tempfile::tempdir()?;
    let settings = [("WAGGLE__NODE__VERIFY_INTERVAL", "3s")];
    let mut cluster = Cluster::start_in(&folder.path().join("data"), 4, 1, &settings)?;
    let is_spread = |shown: &Value| {
        replicas(shown).filter(|it| it["state"] == "voting").count() == 6
            && replicas(shown).count() == 6
            && (1..=4).all(|node| replicas(shown).any(|it| it["node"] == node))
    };
    until(&cluster, "/api/admin/cluster", is_spread).await?;
    cluster
        .post("/api/admin/policy", &json!({"policy": "[repair]\npaused = true"}))
        .await?;
    until_condition(&cluster, "repair_paused").await?;
    let writers = Writers::start(&cluster, 2)?;
    writers.progress(Instant::now(), 60).await?;
    cluster.replicas_are_equal().await?;
    let load = cluster.admin("/api/admin/cluster/load").await?;
    let load = &load["shards"][1];
    ensure!(
        load["bytes"].as_u64() > Some(10_000) && load["calls_per_minute"].as_u64() >= Some(30),
        "{load}"
    );
    let mut ids = writers.end().await?;

    let victim = cluster.busiest_leader().await?;
    // A start writes the log to table files.
    cluster.kill_nine(victim)?;
    cluster.start_node(victim)?;
    cluster.whole().await?;
    cluster.kill_nine(victim)?;
    let data_dir = cluster.node(victim)?.data_dir.clone();
    flip_a_bit(&data_dir)?;
    cluster.start_node(victim)?;
    until(&cluster, "/api/admin/cluster", |_| {
        data_dir.join("store/damage").exists()
    })
    .await?;
    // If a compaction has found it, the node exits, and its supervisor starts it again.
    cluster.kill_nine(victim)?;
    cluster.start_node(victim)?;
    until_condition(&cluster, "replica_damaged").await?;
    let verified = cluster.admin("/api/admin/shards/1/digests").await?;
    ensure!(
        verified["verdict"] == "damaged" && verified["damaged"] == json!([victim]),
        "{verified}"
    );
    let page = metrics::page(&cluster.dev.admin_url).await?;
    ensure!(metrics::sum(&page, "waggle_condition", "replica_damaged") >= 1.0);
    nothing_is_lost(&cluster, &ids).await?;

    cluster.set("WAGGLE__NODE__VERIFY_INTERVAL", "0s");
    cluster.kill_nine(victim)?;
    cluster.start_node(victim)?;
    until_condition(&cluster, "replica_damaged").await?;
    let writers = Writers::start(&cluster, 2)?;
    cluster.post("/api/admin/policy", &json!({"policy": ""})).await?;
    until(&cluster, "/api/admin/cluster", |shown| {
        replicas(shown).all(|it| it["node"] != victim)
    })
    .await?;
    until_condition(&cluster, "node_damaged").await?;
    ids.extend(writers.end().await?);
    ids.sort();
    ids.dedup();
    cluster.replicas_are_equal().await?;
    nothing_is_lost(&cluster, &ids).await
}
