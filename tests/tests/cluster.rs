//! A cluster of real processes loses a node, is restarted node by node, and does not let a node in that forgot everything.
//! Clients write all the time and repeat a call as MCP clients do: not at all, unless it was never answered.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};
use std::time::{Duration, Instant};

use anyhow::{Context, Result, ensure};
use serde_json::{Value, json};
use tokio::task::JoinSet;
use waggle_tests::balancer::Balancer;
use waggle_tests::cluster::Cluster;
use waggle_tests::mcp::{Answer, Client};

const WRITERS: usize = 8;
/// Writes that must be acknowledged after a fault before a test goes on.
const AFTER_FAULT: usize = 40;
const PROGRESS_MAX: Duration = Duration::from_secs(60);

/// What writers were told.
#[derive(Default)]
struct Told {
    acknowledged: Vec<String>,
    refused: Vec<String>,
    /// Of one writer, between two answers.
    longest_silence: Duration,
}

/// Writers at all gateways, until they are told to stop.
struct Writers {
    tasks: JoinSet<Result<Told>>,
    stop: Arc<AtomicBool>,
    acknowledged: Arc<AtomicUsize>,
}

impl Writers {
    fn start(cluster: &Cluster) -> Result<Self> {
        Self::start_at(cluster, &cluster.gateways)
    }

    fn start_at(cluster: &Cluster, urls: &[String]) -> Result<Self> {
        let (stop, acknowledged) = (Arc::new(AtomicBool::new(false)), Arc::new(AtomicUsize::new(0)));
        let mut tasks = JoinSet::new();
        for writer in 0..WRITERS {
            let url = &urls[writer % urls.len()];
            let client = Client::new(url, &cluster.dev.api_key)?;
            tasks.spawn(write(client, writer, Arc::clone(&stop), Arc::clone(&acknowledged)));
        }
        Ok(Self {
            tasks,
            stop,
            acknowledged,
        })
    }

    /// Waits until so many more writes are acknowledged.
    async fn progress(&self, more: usize) -> Result<()> {
        let (from, deadline) = (self.acknowledged.load(Ordering::Relaxed), Instant::now() + PROGRESS_MAX);
        while self.acknowledged.load(Ordering::Relaxed) < from + more {
            ensure!(Instant::now() < deadline, "the cluster acknowledges no writes");
            tokio::time::sleep(Duration::from_millis(20)).await;
        }
        Ok(())
    }

    async fn end(mut self) -> Result<Told> {
        self.stop.store(true, Ordering::Relaxed);
        let mut all = Told::default();
        while let Some(told) = self.tasks.join_next().await {
            let told = told.context("a writer")??;
            all.acknowledged.extend(told.acknowledged);
            all.refused.extend(told.refused);
            all.longest_silence = all.longest_silence.max(told.longest_silence);
        }
        Ok(all)
    }
}

async fn write(client: Client, writer: usize, stop: Arc<AtomicBool>, acknowledged: Arc<AtomicUsize>) -> Result<Told> {
    let mut told = Told::default();
    let mut number = 0;
    while !stop.load(Ordering::Relaxed) {
        let request_id = format!("cluster-{writer}-{number}");
        let asked = Instant::now();
        let answer = client
            .call_once("store_node", Cluster::memory(writer, number), &request_id)
            .await;
        told.longest_silence = told.longest_silence.max(asked.elapsed());
        match answer.and_then(Answer::ok) {
            Ok(answer) => {
                told.acknowledged.push(answer.str("id")?.to_owned());
                acknowledged.fetch_add(1, Ordering::Relaxed);
            }
            Err(refused) => told.refused.push(format!("{request_id}: {refused:#}")),
        }
        number += 1;
    }
    Ok(told)
}

/// Every acknowledged memory is there, once, and nothing else is.
async fn nothing_is_lost(cluster: &Cluster, told: &Told) -> Result<()> {
    let client = Client::new(&cluster.gateways[0], &cluster.dev.api_key)?;
    let mut ids = told.acknowledged.clone();
    ids.sort();
    ids.dedup();
    ensure!(ids.len() == told.acknowledged.len(), "two writes gave one memory");
    for id in &ids {
        let answer = client
            .call("get_related", json!({"node_id": id, "max_depth": 0}))
            .await?;
        answer.ok().with_context(|| format!("read {id} back"))?;
    }
    let stats = client.call("get_stats", json!({})).await?.ok()?;
    let total = stats.structured["total_nodes"].as_u64().context("total_nodes")?;
    ensure!(
        total == ids.len() as u64,
        "{} writes were acknowledged, {total} memories are there",
        ids.len()
    );
    Ok(())
}

fn folder() -> Result<tempfile::TempDir> {
    tempfile::tempdir().context("make a folder")
}

#[tokio::test(flavor = "multi_thread")]
async fn a_killed_leader_loses_nothing_and_comes_back() -> Result<()> {
    let folder = folder()?;
    let mut cluster = Cluster::start(&folder.path().join("data"), 4)?;
    let writers = Writers::start(&cluster)?;
    writers.progress(AFTER_FAULT).await?;

    let leader = cluster.busiest_leader().await?;
    cluster.kill_nine(leader)?;
    writers.progress(AFTER_FAULT).await?;
    cluster.start_node(leader)?;
    writers.progress(AFTER_FAULT).await?;
    let told = writers.end().await?;

    ensure!(told.refused.is_empty(), "{:?}", told.refused);
    cluster.whole().await?;
    nothing_is_lost(&cluster, &told).await?;
    cluster.replicas_are_equal().await?;
    cluster.stop()
}

/// Every process is replaced, one after the other, behind a balancer that knows nothing but `/readyz`. A client that repeats
/// nothing notices nothing.
#[tokio::test(flavor = "multi_thread")]
async fn a_rolling_restart_of_all_nodes_and_gateways_fails_no_call() -> Result<()> {
    let folder = folder()?;
    let leave = [("WAGGLE__GATEWAY__LEAVE_TIME", "1500ms")];
    let mut cluster = Cluster::start_in(&folder.path().join("data"), 3, 4, &leave)?;
    let balancer = Balancer::start(&cluster.gateways).await?;
    let writers = Writers::start_at(&cluster, std::slice::from_ref(&balancer.mcp_url))?;
    for node in 1..=3 {
        writers.progress(AFTER_FAULT).await?;
        cluster.stop_node(node)?;
        writers.progress(AFTER_FAULT).await?;
        cluster.start_node(node)?;
        cluster.whole().await?;
    }
    // The second one first: `waggle dev` has the first one's address for its own questions.
    for gateway in [2, 1] {
        writers.progress(AFTER_FAULT).await?;
        cluster.stop_gateway(gateway)?;
        writers.progress(AFTER_FAULT).await?;
        cluster.start_gateway(gateway)?;
        cluster.gateway_is_ready(gateway).await?;
    }
    writers.progress(AFTER_FAULT).await?;
    let told = writers.end().await?;
    ensure!(told.refused.is_empty(), "{:?}", told.refused);
    println!("longest time without an answer: {:?}", told.longest_silence);
    nothing_is_lost(&cluster, &told).await?;
    cluster.replicas_are_equal().await?;
    cluster.stop()
}

#[tokio::test(flavor = "multi_thread")]
async fn a_node_that_lost_its_directory_is_not_let_in_under_its_old_number() -> Result<()> {
    let folder = folder()?;
    let mut cluster = Cluster::start(&folder.path().join("data"), 2)?;
    cluster.whole().await?;
    cluster.kill_nine(3)?;
    let data = cluster.node(3)?.data_dir.clone();

    // Others count on what it acknowledged: it must not come back without a part of that either.
    let (status, said) = cluster.start_refused(3, &["--accept-damaged-log"])?;
    ensure!(status.code() == Some(78), "it ended with {status}: {said}");
    ensure!(said.contains("waggle nodes replace 3 --by"), "{said}");

    std::fs::remove_dir_all(&data).context("lose the data of node 3")?;

    // Its old token is there, and a new one would not help either: the number is taken.
    let (status, said) = cluster.start_refused(3, &[])?;
    ensure!(status.code() == Some(78), "it ended with {status}: {said}");
    ensure!(said.contains("rejected this node's join request"), "{said}");

    // The others go on.
    let client = Client::new(&cluster.gateways[1], &cluster.dev.api_key)?;
    client.call("store_node", Cluster::memory(0, 0)).await?.ok()?;
    cluster.stop()
}

#[tokio::test(flavor = "multi_thread")]
async fn leadership_goes_where_an_operator_sends_it_and_leaves_a_drained_node() -> Result<()> {
    let folder = folder()?;
    let mut cluster = Cluster::start(&folder.path().join("data"), 2)?;
    let leader_of = |cluster: &Value, number: u64| -> Option<u64> {
        let shards = cluster["shards"].as_array()?;
        shards.iter().find(|shard| shard["shard"] == number)?["leader"].as_u64()
    };
    let before = leader_of(&cluster.admin("/api/admin/cluster").await?, 1).context("shard 1 has a leader")?;
    let other = if before == 3 { 2 } else { 3 };
    let moved = cluster
        .post("/api/admin/shards/1/leader", &json!({"to_node": other}))
        .await?;
    ensure!(moved["leader"] == other, "{moved}");

    // To a node that does not answer it is not handed: nobody would lead until an election.
    let away = 6 - before - other;
    cluster.kill_nine(away)?;
    let deadline = Instant::now() + PROGRESS_MAX;
    loop {
        let refused = cluster
            .post("/api/admin/shards/1/leader", &json!({"to_node": away}))
            .await;
        match refused {
            // Until the leader has missed it for a second, the transfer is tried, and an election ends it.
            Ok(moved) => ensure!(moved["leader"] != away, "shard 1 was handed to a killed node"),
            Err(refused) if refused.to_string().contains("no voter that responds") => break,
            Err(refused) => ensure!(Instant::now() < deadline, "{refused}"),
        }
    }
    let led = leader_of(&cluster.admin("/api/admin/cluster").await?, 1);
    ensure!(led.is_some_and(|leader| leader != away), "shard 1 is led by {led:?}");
    cluster.start_node(away)?;
    cluster.whole().await?;
    let other = led.context("a leader")?;

    cluster
        .post(
            &format!("/api/admin/nodes/{other}/state"),
            &json!({"state": "draining"}),
        )
        .await?;
    let deadline = Instant::now() + PROGRESS_MAX;
    loop {
        let now = cluster.admin("/api/admin/cluster").await?;
        let shards = now["shards"].as_array().context("shards")?;
        if shards
            .iter()
            .all(|shard| shard["leader"].as_u64().is_some_and(|leader| leader != other))
        {
            break;
        }
        ensure!(Instant::now() < deadline, "node {other} still leads: {now}");
        tokio::time::sleep(Duration::from_millis(50)).await;
    }
    cluster.replicas_are_equal().await?;
    cluster.stop()
}

/// Reading a large index takes seconds, in which a new leader would have time for little else.
#[tokio::test(flavor = "multi_thread")]
async fn who_is_to_lead_has_read_the_indexes_that_are_in_use() -> Result<()> {
    let folder = folder()?;
    let cluster = Cluster::start(&folder.path().join("data"), 1)?;
    let client = Client::new(&cluster.gateways[0], &cluster.dev.api_key)?;
    client.call("store_node", Cluster::memory(0, 0)).await?.ok()?;
    let held_by = async |node: u64| -> Result<u64> {
        let status = cluster.admin("/status").await?;
        let nodes = status["nodes"].as_array().context("nodes")?;
        let found = nodes.iter().find(|known| known["node"] == format!("nod_{node}"));
        found
            .and_then(|node| node["index_tenants"].as_u64())
            .with_context(|| status.to_string())
    };
    let leader = cluster.busiest_leader().await?;
    let heir = leader % 3 + 1;
    ensure!(
        (held_by(leader).await?, held_by(heir).await?) == (1, 0),
        "one index, at the leader"
    );
    cluster
        .post("/api/admin/shards/1/leader", &json!({"to_node": heir}))
        .await?;
    ensure!(
        held_by(heir).await? == 1,
        "node {heir} leads and has not read the index"
    );
    cluster.stop()
}

/// Vectors that follow their texts are proposed in the background. Such a proposal waits for a quorum as long as a call may
/// last; a node that is told to end does not.
#[tokio::test(flavor = "multi_thread")]
async fn a_leader_that_lost_its_quorum_ends_when_it_is_told_to() -> Result<()> {
    // An embeddings endpoint that holds its responses, so that the leader has a vector to propose once it is alone.
    let (release, released) = tokio::sync::watch::channel(false);
    let embed = move || {
        let mut released = released.clone();
        async move {
            released.wait_for(|released| *released).await.unwrap();
            axum::Json(json!({"data": [{"embedding": vec![1.0; 384]}]}))
        }
    };
    let listener = tokio::net::TcpListener::bind("127.0.0.1:0").await?;
    let url = format!("http://{}/v1", listener.local_addr()?).leak();
    let routes = axum::Router::new().route("/v1/embeddings", axum::routing::post(embed));
    let mut endpoint = JoinSet::new();
    endpoint.spawn(async move { axum::serve(listener, routes).await });
    let settings = [("WAGGLE__EMBEDDING__URL", &*url), ("WAGGLE__EMBEDDING__MODEL", "held")];
    let folder = folder()?;
    let mut cluster = Cluster::start_in(&folder.path().join("data"), 3, 1, &settings)?;
    // Started from here, so that its status is seen.
    let node = 2;
    cluster.stop_node(node)?;
    cluster.start_node(node)?;
    cluster.whole().await?;
    // Until it leads: an election of the two others may come between.
    let deadline = Instant::now() + Duration::from_secs(30);
    loop {
        let moved = cluster
            .post("/api/admin/shards/1/leader", &json!({"to_node": node}))
            .await;
        if moved.as_ref().is_ok_and(|moved| moved["leader"] == node) {
            break;
        }
        ensure!(Instant::now() < deadline, "node {node} does not lead: {moved:?}");
        tokio::time::sleep(Duration::from_millis(500)).await;
    }

    let client = Client::new(&cluster.gateways[0], &cluster.dev.api_key)?;
    client.call("store_node", Cluster::memory(0, 0)).await?.ok()?;
    let stats = client.call("get_stats", json!({})).await?.ok()?;
    let awaiting = stats.structured["embedding_status"]["awaiting"].as_u64();
    ensure!(
        awaiting.is_some_and(|awaiting| awaiting > 0),
        "no vector is missing: {}",
        stats.structured
    );
    for other in [1, 3] {
        cluster.kill_nine(other)?;
    }
    release.send(true)?;
    // Lets the proposal begin. The node must stop whether or not it has.
    tokio::time::sleep(Duration::from_millis(200)).await;
    cluster.stop_node(node)
}
