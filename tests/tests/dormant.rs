//! Shards that nobody uses sleep, in a cluster of real processes: they are there for the first call after it, whatever
//! happened to their nodes meanwhile.

use std::collections::BTreeMap;
use std::time::{Duration, Instant};

use anyhow::{Context, Result, ensure};
use serde_json::{Value, json};
use tokio::task::JoinSet;
use waggle_tests::cluster::Cluster;
use waggle_tests::mcp::Client;

const SHARDS: u32 = 8;
/// Enough that each shard holds some of them: their names decide which.
const TENANTS: usize = 40;
/// Ten seconds unused, ten more for leaders that go where they belong, and a machine that has other things to do.
const ASLEEP_MAX: Duration = Duration::from_secs(120);

/// Tenants, each with a client at one of the gateways.
struct Tenants(Vec<Client>);

impl Tenants {
    async fn make(cluster: &Cluster) -> Result<Self> {
        let mut clients = Vec::new();
        for number in 0..TENANTS {
            let tenant = format!("sleeper-{number}");
            cluster
                .post("/api/admin/tenants", &json!({ "tenant_id": tenant }))
                .await?;
            let key = json!({"tenant_id": tenant, "name": "test", "scopes": ["graph:read", "graph:write"], "unlimited": true});
            let made = cluster.post("/api/admin/keys", &key).await?;
            let key = made["raw_api_key"].as_str().context("find the new key")?;
            clients.push(Client::new(&cluster.gateways[number % cluster.gateways.len()], key)?);
        }
        Ok(Self(clients))
    }

    /// Every tenant stores a memory; none of the calls may fail. Gives the longest that one took.
    async fn write(&self, round: usize) -> Result<Duration> {
        let mut calls = JoinSet::new();
        for (number, client) in self.0.iter().cloned().enumerate() {
            calls.spawn(async move {
                let began = Instant::now();
                let request_id = format!("sleeper-{number}-{round}");
                let answer = client
                    .call_once("store_node", Cluster::memory(number, round), &request_id)
                    .await?;
                answer.ok()?;
                anyhow::Ok(began.elapsed())
            });
        }
        let mut longest = Duration::ZERO;
        while let Some(took) = calls.join_next().await {
            longest = longest.max(took.context("a writer")??);
        }
        Ok(longest)
    }
}

/// The replicas of all shards but the meta shard, which looking at the cluster may wake.
fn replicas(cluster: &Value) -> Vec<Value> {
    let shards = cluster["shards"].as_array().cloned().unwrap_or_default();
    let data = shards.into_iter().filter(|shard| shard["shard"] != 0);
    data.flat_map(|shard| shard["replicas"].as_array().cloned().unwrap_or_default())
        .collect()
}

async fn asleep(cluster: &Cluster) -> Result<()> {
    let deadline = Instant::now() + ASLEEP_MAX;
    loop {
        let now = cluster.admin("/api/admin/cluster").await?;
        let replicas = replicas(&now);
        if replicas.len() == 3 * SHARDS as usize && replicas.iter().all(|replica| replica["dormant"] == true) {
            return Ok(());
        }
        ensure!(Instant::now() < deadline, "somebody does not sleep: {now}");
        // Each look asks every node about every replica, which costs more than the idle cluster does.
        tokio::time::sleep(Duration::from_secs(1)).await;
    }
}

/// The last entry of each data shard.
async fn entries(cluster: &Cluster) -> Result<BTreeMap<u64, u64>> {
    let now = cluster.admin("/api/admin/cluster").await?;
    let mut last = BTreeMap::new();
    for shard in now["shards"].as_array().context("shards")? {
        let replicas = shard["replicas"].as_array().context("replicas")?;
        let newest = replicas
            .iter()
            .filter_map(|replica| replica["last_log_index"].as_u64())
            .max();
        last.insert(shard["shard"].as_u64().context("a number")?, newest.unwrap_or(0));
    }
    last.remove(&0);
    Ok(last)
}

/// Writes to every shard, and shows that it was every shard.
async fn every_shard_takes_a_write(cluster: &Cluster, tenants: &Tenants, round: usize) -> Result<Duration> {
    let before = entries(cluster).await?;
    let longest = tenants.write(round).await?;
    let after = entries(cluster).await?;
    for (shard, last) in &before {
        ensure!(
            after.get(shard) > Some(last),
            "shard {shard} got no write: the test needs more tenants"
        );
    }
    Ok(longest)
}

#[tokio::test(flavor = "multi_thread")]
async fn shards_that_sleep_take_writes_after_their_node_was_killed_or_stood_still() -> Result<()> {
    let folder = tempfile::tempdir().context("make a folder")?;
    let mut cluster = Cluster::start(&folder.path().join("data"), SHARDS)?;
    let tenants = Tenants::make(&cluster).await?;
    every_shard_takes_a_write(&cluster, &tenants, 0).await?;

    asleep(&cluster).await?;
    let took = every_shard_takes_a_write(&cluster, &tenants, 1).await?;
    println!("first writes after a sleep: at most {took:?}");

    asleep(&cluster).await?;
    let killed = cluster.busiest_leader().await?;
    cluster.kill_nine(killed)?;
    let took = tenants.write(2).await?;
    println!("first writes after the node of some leaders was killed in its sleep: at most {took:?}");
    cluster.start_node(killed)?;
    cluster.whole().await?;

    asleep(&cluster).await?;
    let paused = cluster.busiest_leader().await?;
    cluster.pause(paused)?;
    let took = tenants.write(3).await;
    cluster.resume(paused)?;
    println!("first writes after a node stood still: at most {:?}", took?);
    cluster.whole().await?;

    asleep(&cluster).await?;
    cluster.replicas_are_equal().await?;
    cluster.stop()
}

#[tokio::test(flavor = "multi_thread")]
async fn a_cluster_that_was_stopped_in_its_sleep_comes_back() -> Result<()> {
    let folder = tempfile::tempdir().context("make a folder")?;
    let mut cluster = Cluster::start(&folder.path().join("data"), SHARDS)?;
    let tenants = Tenants::make(&cluster).await?;
    every_shard_takes_a_write(&cluster, &tenants, 0).await?;
    asleep(&cluster).await?;
    for node in 1..=3 {
        cluster.kill_nine(node)?;
    }
    for node in 1..=3 {
        cluster.start_node(node)?;
    }
    cluster.whole().await?;
    every_shard_takes_a_write(&cluster, &tenants, 1).await?;
    asleep(&cluster).await?;
    cluster.replicas_are_equal().await?;
    cluster.stop()
}
