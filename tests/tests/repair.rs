//! Clusters of real processes that find damage and replace failed replicas with no operator's command.

use std::fs;
use std::path::Path;
use std::time::{Duration, Instant};

use anyhow::{Context, Result, ensure};
use serde_json::{Value, json};
use waggle_tests::busy::{Writers, nothing_is_lost};
use waggle_tests::cluster::Cluster;
use waggle_tests::metrics;
use waggle_tests::operator::Operator;

const WAIT_MAX: Duration = Duration::from_secs(120);

/// Waits for a state. Meanwhile it restarts a node that has exited, as a damaged one does when a compaction meets the bad block.
async fn until(cluster: &mut Cluster, path: &str, holds: impl Fn(&Value) -> bool) -> Result<Value> {
    let deadline = Instant::now() + WAIT_MAX;
    loop {
        cluster.restart_exited()?;
        match cluster.admin(path).await {
            Ok(shown) if holds(&shown) => return Ok(shown),
            shown => ensure!(Instant::now() < deadline, "{path} stays at {shown:?}"),
        }
        tokio::time::sleep(Duration::from_millis(200)).await;
    }
}

async fn until_condition(cluster: &mut Cluster, name: &str) -> Result<Value> {
    let has = |shown: &Value| items(&shown["conditions"]).any(|condition| condition["name"] == name);
    until(cluster, "/api/admin/cluster/conditions", has)
        .await
        .with_context(|| format!("wait for {name}"))
}

/// A scrape leaves out a node that is slow to answer, so one page may lack the condition.
async fn until_gauge(cluster: &mut Cluster, name: &str) -> Result<()> {
    let deadline = Instant::now() + WAIT_MAX;
    while metrics::sum(&metrics::page(&cluster.dev.admin_url).await?, "waggle_condition", name) < 1.0 {
        ensure!(Instant::now() < deadline, "no gauge shows {name}");
        cluster.restart_exited()?;
        tokio::time::sleep(Duration::from_millis(200)).await;
    }
    Ok(())
}

fn items(list: &Value) -> impl Iterator<Item = &Value> {
    list.as_array().into_iter().flatten()
}

fn replicas(shown: &Value) -> impl Iterator<Item = &Value> {
    items(&shown["shards"]).flat_map(|shard| items(&shard["replicas"]))
}

/// Flips bits in each table file of a column family. After a kill, any one of them may be the leftover of a compaction.
fn spoil_tables<I>(data_dir: &Path, family: &str, bytes_min: usize, offsets: impl Fn(usize) -> I) -> Result<()>
where
    I: IntoIterator<Item = usize>,
{
    let mut flipped = 0;
    for entry in fs::read_dir(data_dir.join("store/db"))? {
        let path = entry?.path();
        let mut bytes = fs::read(&path).unwrap_or_default();
        // The table's properties, at its end, name its column family.
        let name = format!("name{family}");
        let mut tail = bytes.windows(name.len()).rev().take(2_000);
        let is_of_family = tail.any(|window| window == name.as_bytes());
        if path.extension().is_some_and(|it| it == "sst") && bytes.len() > bytes_min && is_of_family {
            offsets(bytes.len()).into_iter().for_each(|at| bytes[at] ^= 4);
            fs::write(path, bytes)?;
            flipped += 1;
        }
    }
    ensure!(flipped > 0, "no table file is of {family}");
    Ok(())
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
    until(&mut cluster, "/api/admin/cluster", is_spread).await?;
    cluster
        .post("/api/admin/policy", &json!({"policy": "[repair]\npaused = true"}))
        .await?;
    until_condition(&mut cluster, "repair_paused").await?;
    let writers = Writers::start(&cluster, 2)?;
    writers.progress(Instant::now(), 60).await?;
    until(&mut cluster, "/api/admin/cluster/load", |load| {
        let load = &load["shards"][1];
        load["bytes"].as_u64() > Some(10_000) && load["calls_per_minute"].as_u64() >= Some(30)
    })
    .await?;
    cluster.replicas_are_equal().await?;
    let mut ids = writers.end().await?;

    let victim = cluster.busiest_leader().await?;
    // A start writes the log to table files.
    cluster.kill_nine(victim)?;
    cluster.start_node(victim)?;
    cluster.whole().await?;
    cluster.kill_nine(victim)?;
    let data_dir = cluster.node(victim)?.data_dir.clone();
    spoil_tables(&data_dir, "vector", 10_000, |length| [length * 2 / 5])?;
    cluster.start_node(victim)?;
    until(&mut cluster, "/api/admin/cluster", |_| {
        data_dir.join("store/damage").exists()
    })
    .await?;
    cluster.kill_nine(victim)?;
    cluster.start_node(victim)?;
    until_condition(&mut cluster, "replica_damaged").await?;
    // The scheduled verifications can replace this one, and the node may just be giving up its leadership.
    until(&mut cluster, "/api/admin/shards/1/digests", |verified| {
        verified["verdict"] == "damaged" && verified["damaged"] == json!([victim])
    })
    .await?;
    until_gauge(&mut cluster, "replica_damaged").await?;
    nothing_is_lost(&cluster, &ids).await?;

    cluster.set("WAGGLE__NODE__VERIFY_INTERVAL", "0s");
    cluster.kill_nine(victim)?;
    cluster.start_node(victim)?;
    until_condition(&mut cluster, "replica_damaged").await?;
    let writers = Writers::start(&cluster, 2)?;
    cluster.post("/api/admin/policy", &json!({"policy": ""})).await?;
    until(&mut cluster, "/api/admin/cluster", |shown| {
        replicas(shown).all(|it| it["node"] != victim)
    })
    .await?;
    until_condition(&mut cluster, "node_damaged").await?;
    ids.extend(writers.end().await?);
    ids.sort();
    ids.dedup();
    cluster.replicas_are_equal().await?;
    nothing_is_lost(&cluster, &ids).await
}

/// Waits until a node has new replicas of both shards, and has deleted its damaged files.
async fn until_rejoined(cluster: &mut Cluster, node: u64, before: &Value) -> Result<()> {
    let newest = replicas(before).filter_map(|it| it["replica"].as_u64()).max();
    let kept = cluster.node(node)?.data_dir.join("store/damaged");
    let is_new = |it: &&Value| it["node"] == node && it["state"] == "voting" && it["replica"].as_u64() > newest;
    until(cluster, "/api/admin/cluster", |shown| {
        replicas(shown).filter(is_new).count() == 2 && !kept.exists()
    })
    .await?;
    cluster.replicas_are_equal().await
}

async fn status_check(cluster: &Cluster) -> Result<Option<i32>> {
    Ok(Operator::of_cluster(&cluster.dev)?
        .attempt("status --check", "")
        .await?
        .0)
}

#[tokio::test(flavor = "multi_thread")]
async fn a_node_whose_disk_went_back_is_reported_and_repaired_in_place_once_that_is_allowed() -> Result<()> {
    let folder = tempfile::tempdir()?;
    let mut cluster = Cluster::start(&folder.path().join("data"), 1)?;
    cluster.whole().await?;
    cluster
        .post("/api/admin/policy", &json!({"policy": "[repair]\nin_place = false"}))
        .await?;
    // The leader must stay, because the next one would know of no acknowledgement.
    let operator = Operator::of_cluster(&cluster.dev)?;
    let leader = cluster.admin("/api/admin/cluster").await?["shards"][1]["leader"].as_u64();
    let victim = if leader == Some(3) { 2 } else { 3 };
    operator.run(&format!("nodes drain {victim}")).await?;
    let (data, older) = (cluster.node(victim)?.data_dir.clone(), folder.path().join("older"));
    cluster.kill_nine(victim)?;
    ensure!(
        std::process::Command::new("cp")
            .arg("-a")
            .args([&data, &older])
            .status()?
            .success()
    );
    cluster.start_node(victim)?;
    let writers = Writers::start(&cluster, 2)?;
    writers.progress(Instant::now(), 20).await?;
    let ids = writers.end().await?;
    cluster.replicas_are_equal().await?;
    let before = cluster.admin("/api/admin/cluster").await?;
    assert_eq!(status_check(&cluster).await?, Some(0));

    cluster.kill_nine(victim)?;
    fs::remove_dir_all(&data)?;
    fs::rename(older, &data)?;
    cluster.start_node(victim)?;
    let shown = until_condition(&mut cluster, "replica_damaged").await?;
    assert!(shown.to_string().contains("went back"), "{shown}");
    assert_eq!(status_check(&cluster).await?, Some(9));

    operator.run(&format!("nodes resume {victim}")).await?;
    until(&mut cluster, "/api/admin/cluster/conditions", |shown| {
        shown.to_string().contains("in_place = true")
    })
    .await?;
    cluster.post("/api/admin/policy", &json!({"policy": ""})).await?;
    until_rejoined(&mut cluster, victim, &before).await?;
    cluster.kill_nine(1)?;
    cluster.start_node(1)?;
    nothing_is_lost(&cluster, &ids).await
}

#[tokio::test(flavor = "multi_thread")]
async fn a_node_whose_database_does_not_open_is_repaired_in_place_but_not_twice() -> Result<()> {
    let folder = tempfile::tempdir()?;
    let mut cluster = Cluster::start(&folder.path().join("data"), 1)?;
    cluster.whole().await?;
    cluster
        .post("/api/admin/policy", &json!({"policy": "[repair]\npaused = true"}))
        .await?;
    let writers = Writers::start(&cluster, 2)?;
    writers.progress(Instant::now(), 20).await?;
    let (before, store) = (
        cluster.admin("/api/admin/cluster").await?,
        cluster.node(3)?.data_dir.join("store"),
    );
    until(&mut cluster, "/api/admin/cluster", |_| {
        store.join("../cluster/in-place").exists()
    })
    .await?;
    let spoil = || {
        let manifest = store
            .join("db")
            .join(fs::read_to_string(store.join("db/CURRENT"))?.trim());
        let mut bytes = fs::read(&manifest)?;
        bytes[20] ^= 4;
        fs::write(manifest, bytes)
    };
    cluster.kill_nine(3)?;
    spoil()?;
    cluster.start_node(3)?;
    let shown = until_condition(&mut cluster, "replica_damaged").await?;
    assert!(shown.to_string().contains("does not open"), "{shown}");
    assert!(!store.join("damaged").exists(), "repair is paused");

    cluster.post("/api/admin/policy", &json!({"policy": ""})).await?;
    until_rejoined(&mut cluster, 3, &before).await?;
    nothing_is_lost(&cluster, &writers.end().await?).await?;

    cluster.kill_nine(3)?;
    spoil()?;
    let (status, said) = cluster.start_refused(3, &[])?;
    ensure!(
        status.code() == Some(78) && said.contains("data_database"),
        "{status}: {said}"
    );
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn a_node_that_meets_corruption_while_it_replays_its_log_is_repaired_in_place() -> Result<()> {
    let folder = tempfile::tempdir()?;
    let mut cluster = Cluster::start(&folder.path().join("data"), 1)?;
    cluster.whole().await?;
    cluster
        .post("/api/admin/policy", &json!({"policy": "[repair]\npaused = true"}))
        .await?;
    let writers = Writers::start(&cluster, 2)?;
    writers.progress(Instant::now(), 60).await?;
    let before = cluster.admin("/api/admin/cluster").await?;
    // A start writes the log to table files.
    cluster.kill_nine(3)?;
    cluster.start_node(3)?;
    cluster.whole().await?;
    cluster.kill_nine(3)?;
    let fails_to_start = |shown: &Value| shown.to_string().contains("does not open");
    // Only apply reads these rows, so the node halts at a committed entry, at this start or soon after.
    spoil_tables(&cluster.node(3)?.data_dir, "index", 3_000, |length| {
        (0..(length - 1_500) / 2).step_by(256)
    })?;
    cluster.start_node(3)?;
    until(&mut cluster, "/api/admin/cluster", |shown| {
        fails_to_start(shown) || replicas(shown).any(|it| it["node"] == 3 && it["halted"].is_string())
    })
    .await?;

    cluster.kill_nine(3)?;
    cluster.start_node(3)?;
    until_condition(&mut cluster, "replica_damaged").await?;
    cluster.post("/api/admin/policy", &json!({"policy": ""})).await?;
    until_rejoined(&mut cluster, 3, &before).await?;
    nothing_is_lost(&cluster, &writers.end().await?).await
}
