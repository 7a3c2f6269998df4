//! One tenant's recalls and embeddings on all three nodes.

use std::time::{Duration, Instant};

use anyhow::{Context, Result, ensure};
use serde_json::{Value, json};
use waggle_tests::cluster::Cluster;
use waggle_tests::mcp::Client;
use waggle_tests::{metrics, texts};

/// A node that was slow is left alone for up to 51 s.
pub(crate) const PATIENCE: Duration = Duration::from_secs(120);

/// The sum of a counter over these nodes.
pub(crate) async fn counted(cluster: &Cluster, nodes: &[u64], name: &str, label: &str) -> Result<f64> {
    let mut sum = 0.0;
    for id in nodes {
        let config: toml::Table = std::fs::read_to_string(&cluster.node(*id)?.config)?.parse()?;
        let address = config["node"]["admin_listen"].as_str().context("an admin address")?;
        sum += metrics::sum(&metrics::page(&format!("http://{address}")).await?, name, label);
    }
    Ok(sum)
}

async fn store(client: &Client, project: &str, number: u64) -> Result<String> {
    let (label, content) = texts::fact(number);
    let memory = json!({"label": label, "content": content, "node_type": "fact", "project": project});
    Ok(client.call("store_node", memory).await?.ok()?.str("id")?.to_owned())
}

/// Whether a memory is found, which must be the same in three calls: idle replicas take turns.
async fn is_found(client: &Client, number: u64, id: &str) -> Result<bool> {
    let mut answers = Vec::new();
    for _ in 0..3 {
        let found = client
            .call("query_graph", json!({"query": texts::fact(number).1}))
            .await?
            .ok()?;
        answers.push(found.list("nodes").iter().any(|node| node["id"] == id));
    }
    ensure!(
        answers.iter().all(|found| *found == answers[0]),
        "memory {number}: {answers:?}"
    );
    Ok(answers[0])
}

#[tokio::test(flavor = "multi_thread")]
async fn followers_show_every_acknowledged_write_and_share_the_embedding() -> Result<()> {
    let folder = tempfile::tempdir()?;
    let settings = [
        ("WAGGLE__GATEWAY__FOLLOWER_READS", "always"),
        ("WAGGLE__RECALL__ENCODER_DEFERRAL_BUDGET", "5s"),
    ];
    let cluster = Cluster::start_in(&folder.path().join("data"), 3, 1, &settings)?;
    cluster.whole().await?;
    let client = Client::of(&cluster.dev)?;
    let key = json!({"tenant_id": "dev", "name": "a", "scopes": ["graph:read"], "permissions": ["read=open"], "unlimited": true});
    let key: Value = cluster.post("/api/admin/keys", &key).await?;
    let restricted = Client::new(&cluster.dev.mcp_url, key["key"].as_str().context("a key")?)?;
    let served = async |nodes: &[u64]| counted(&cluster, nodes, "waggle_follower_reads_total", "served").await;

    let (mut number, began) = (0, Instant::now());
    while served(&[1, 2, 3]).await? < 40.0 {
        number += 1;
        ensure!(began.elapsed() < PATIENCE, "followers serve too few recalls");
        let project = if number % 2 == 0 { "open" } else { "closed" };
        let id = store(&client, project, number).await?;
        ensure!(is_found(&client, number, &id).await?);
        ensure!(is_found(&restricted, number, &id).await? == (project == "open"));
        client.call("delete_node", json!({"node_id": id})).await?.ok()?;
        ensure!(!is_found(&client, number, &id).await?);
    }

    // A follower that stood still has missed a write. The other gateway has not noticed, and sends it a recall at once.
    let follower = cluster.busiest_leader().await? % 3 + 1;
    let other = cluster
        .gateways
        .iter()
        .find(|url| **url != cluster.dev.mcp_url)
        .context("a second gateway")?;
    let other = Client::new(other, &cluster.dev.api_key)?;
    cluster.pause(follower)?;
    let id = store(&client, "open", 100_000).await?;
    ensure!(is_found(&client, 100_000, &id).await?);
    cluster.resume(follower)?;
    ensure!(is_found(&other, 100_000, &id).await?);

    let began = Instant::now();
    for round in (1..).take_while(|_| began.elapsed() < PATIENCE) {
        let numbers = (0..8).map(|writer| 100_000 + 8 * round + writer);
        let ids = futures::future::try_join_all(numbers.clone().map(|number| store(&client, "open", number))).await?;
        if counted(&cluster, &[1, 2, 3], "waggle_embedding_offloads_total", "ok").await? == 0.0 {
            continue;
        }
        for (number, id) in numbers.zip(ids) {
            // As a query, the same text is embedded by whichever node serves it.
            let (label, content) = texts::fact(number);
            let query = json!({"query": format!("{label}: {content}"), "explain": true, "token_budget": 20_000});
            let found = client.call("query_graph", query).await?.ok()?;
            let hit = found
                .list("nodes")
                .iter()
                .find(|node| node["id"] == id)
                .context("a hit")?;
            ensure!(hit["explain"]["dense"].as_f64() > Some(0.9), "{hit}");
        }
        return Ok(());
    }
    anyhow::bail!("no text was embedded by another node")
}
