//! Exports and imports run beside agents that work, and the database flushes and lets old entries of its logs go: no call of
//! an agent fails or waits for them, nothing is lost, and each export is the graph of one moment.

use std::collections::BTreeMap;
use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};
use std::time::{Duration, Instant};

use anyhow::{Context, Result, ensure};
use serde_json::{Value, json};
use tokio::task::JoinSet;
use waggle_tests::cluster::Cluster;
use waggle_tests::mcp::Client;
use waggle_tests::metrics;
use waggle_tests::texts::{self, Dice};

const AGENTS: usize = 4;
/// Between an agent's memories. Without it, the agents would take all the processor time that the imports leave.
const PAUSE: Duration = Duration::from_millis(300);
/// When a client gives a call up.
const PATIENCE: Duration = Duration::from_secs(20);
/// Of exports and imports.
const TRANSFER_MAX: Duration = Duration::from_secs(60);
const IMPORTS: usize = 3;
const MEMORIES_OF_EACH: usize = 40;
/// Long texts that no encoder reads, so that the database has something to flush.
const TURNS_OF_EACH: usize = 400;
const TURN_BYTES: usize = 12 << 10;
const EXPORTS_MIN: usize = 3;
const BESIDE_MAX: Duration = Duration::from_secs(60);
/// Old entries go as often as they can.
const RAFT: &str = "\n[raft]\nsnapshot_entries = 100\nkept_entries = 20\n";
/// The fewest bytes that a database may have, so that it flushes often.
const STORE: (&str, &str) = ("store_bytes_max = \"64MiB\"", "store_bytes_max = \"32MiB\"");

/// Three nodes that purge their logs and flush all the time.
fn start(data: &Path) -> Result<Cluster> {
    let cluster = Cluster::start(data, 1)?;
    let configs = (1..=3).map(|id| Ok(cluster.node(id)?.config.clone()));
    let configs = configs.collect::<Result<Vec<_>>>()?;
    cluster.stop()?;
    for config in configs {
        let text = std::fs::read_to_string(&config)?;
        ensure!(text.contains(STORE.0), "{text}");
        std::fs::write(&config, text.replace(STORE.0, STORE.1) + RAFT)?;
    }
    Cluster::start(data, 1)
}

async fn patiently<T>(what: &str, call: impl Future<Output = Result<T>>) -> Result<T> {
    let answered = tokio::time::timeout(PATIENCE, call).await;
    answered
        .with_context(|| format!("{what}: no answer within {PATIENCE:?}"))?
        .with_context(|| what.to_owned())
}

fn index(agent: usize, number: usize) -> u64 {
    (agent * 100_000 + number) as u64
}

/// Stores a chain, one memory after the other, each linked to the one before it, and asks for each.
async fn work(client: Client, agent: usize, stop: Arc<AtomicBool>, stored: Arc<AtomicUsize>) -> Result<Vec<String>> {
    let mut ids: Vec<String> = Vec::new();
    while !stop.load(Ordering::Relaxed) {
        let fact = index(agent, ids.len());
        let (label, content) = texts::fact(fact);
        let memory = json!({
            "label": label, "content": content, "node_type": "fact", "project": "agents",
            "agent_id": format!("agent-{agent}"), "tags": [format!("n{}", ids.len())],
        });
        let answer = patiently("store_node", client.call("store_node", memory)).await?.ok()?;
        let id = answer.str("id")?.to_owned();
        if let Some(before) = ids.last() {
            let link = json!({"source_id": id, "target_id": before, "relationship": "depends_on"});
            patiently("store_edge", client.call("store_edge", link)).await?.ok()?;
        }
        let question = json!({"query": texts::question(fact), "project": "agents", "max_nodes": 5});
        let found = patiently("query_graph", client.call("query_graph", question))
            .await?
            .ok()?;
        ensure!(found.text.contains(&content), "{id} is not found: {}", found.text);
        ids.push(id);
        stored.store(ids.len(), Ordering::Relaxed);
        tokio::time::sleep(PAUSE).await;
    }
    Ok(ids)
}

/// A backup as Waggle wrote it: memories, and transcripts that cannot be made much smaller.
fn backup(number: usize) -> String {
    let id = |kind: u64, at: usize| format!("0190c0de-{number:04x}-7{kind:03x}-8000-{at:012x}");
    let nodes: Vec<Value> = (0..MEMORIES_OF_EACH)
        .map(|at| {
            let (label, content) = texts::fact(index(AGENTS + number, at));
            json!({"id": id(1, at), "label": label, "content": content, "node_type": "fact"})
        })
        .collect();
    let mut dice = Dice::new(number as u64 + 1);
    let turns: Vec<Value> = (0..TURNS_OF_EACH)
        .map(|at| {
            let words: Vec<String> = (0..TURN_BYTES / 17).map(|_| format!("{:016x}", dice.roll())).collect();
            json!({"id": id(2, at), "transcript_text": words.join(" "), "role": "assistant", "turn_index": at})
        })
        .collect();
    json!({"schema_version": 7, "tenant_id": "elsewhere", "nodes": nodes, "edges": [], "transcripts": turns})
        .to_string()
}

struct Transfers {
    http: reqwest::Client,
    base: String,
    key: String,
}

impl Transfers {
    fn at(cluster: &Cluster, gateway: usize) -> Result<Self> {
        Ok(Self {
            http: waggle_tests::http_builder().timeout(TRANSFER_MAX).build()?,
            base: cluster.gateways[gateway].trim_end_matches("/mcp").to_owned(),
            key: cluster.dev.api_key.clone(),
        })
    }

    async fn import(&self, file: String) -> Result<Value> {
        let url = format!("{}/api/graph/import?project=imported", self.base);
        let answer = self.http.post(url).bearer_auth(&self.key).body(file).send().await?;
        let (status, text) = (answer.status(), answer.text().await?);
        ensure!(status.is_success(), "an import: {status} {text}");
        Ok(serde_json::from_str(&text)?)
    }

    async fn export(&self) -> Result<Value> {
        let url = format!("{}/api/graph/export?format=json&secrets=include", self.base);
        let answer = self.http.get(url).bearer_auth(&self.key).send().await?;
        let (status, text) = (answer.status(), answer.text().await?);
        ensure!(status.is_success(), "an export: {status} {text}");
        Ok(serde_json::from_str(&text)?)
    }
}

/// One moment: of each agent the first so many memories, at least those that were acknowledged when the export began; no
/// link without its ends, and of every import all or nothing.
fn is_of_one_moment(export: &Value, acknowledged: &[usize]) -> Result<()> {
    let list = |name: &str| export[name].as_array().with_context(|| format!("find {name}"));
    let nodes = list("nodes")?;
    let mut numbers: BTreeMap<String, Vec<usize>> = BTreeMap::new();
    let mut imported = 0;
    for node in nodes {
        if node["project"] == "imported" {
            imported += 1;
            continue;
        }
        let number = node["tags"][0]
            .as_str()
            .and_then(|tag| tag.strip_prefix('n')?.parse().ok());
        let agent = node["agent_id"].as_str().context("the agent of a memory")?;
        let number = number.with_context(|| format!("the number of {node}"))?;
        numbers.entry(agent.to_owned()).or_default().push(number);
    }
    ensure!(
        imported % MEMORIES_OF_EACH == 0,
        "{imported} memories of imports are a part of one"
    );
    for (agent, known) in acknowledged.iter().enumerate() {
        let mut there = numbers.remove(&format!("agent-{agent}")).unwrap_or_default();
        there.sort_unstable();
        ensure!(
            there.iter().copied().eq(0..there.len()),
            "agent {agent} has holes: {there:?}"
        );
        ensure!(
            there.len() >= *known,
            "agent {agent} had stored {known}, {} are there",
            there.len()
        );
    }
    let ids: std::collections::BTreeSet<&str> = nodes.iter().filter_map(|node| node["id"].as_str()).collect();
    for edge in list("edges")? {
        for end in ["source_id", "target_id"] {
            let end = edge[end].as_str().context("the end of a link")?;
            ensure!(ids.contains(end), "a link leads to {end}, which is not there");
        }
    }
    Ok(())
}

/// What a node has done in the background so far.
#[derive(Debug, PartialEq, Eq)]
struct Background {
    /// How often it let old entries of a log go since it was started.
    releases: u64,
    /// The youngest table file of its database: flushes and compactions write new ones, numbered upwards.
    table: u64,
}

impl Background {
    async fn of(cluster: &Cluster, id: u64) -> Result<Self> {
        let node = cluster.node(id)?;
        let config: toml::Table = toml::from_str(&std::fs::read_to_string(&node.config)?)?;
        let admin = config["node"]["admin_listen"].as_str().context("the admin listener")?;
        let page = metrics::page(&format!("http://{admin}")).await?;
        let releases = metrics::sum(&page, "waggle_raft_log_releases_total", "");
        let files = std::fs::read_dir(node.data_dir.join("store/db")).context("list the database")?;
        let tables = files.filter_map(|file| {
            let name = file.ok()?.file_name().into_string().ok()?;
            name.strip_suffix(".sst")?.parse().ok()
        });
        Ok(Self {
            releases: releases as u64,
            table: tables.max().unwrap_or(0),
        })
    }

    fn is_after(&self, before: &Self) -> bool {
        self.releases > before.releases && self.table > before.table
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn agents_work_on_beside_exports_imports_and_flushes() -> Result<()> {
    let folder = tempfile::tempdir().context("make a folder")?;
    let cluster = start(&folder.path().join("data"))?;
    let mut before = Vec::new();
    for id in 1..=3 {
        before.push(Background::of(&cluster, id).await?);
    }
    let stop = Arc::new(AtomicBool::new(false));
    let (mut agents, mut stored) = (JoinSet::new(), Vec::new());
    for agent in 0..AGENTS {
        let client = Client::new(&cluster.gateways[agent % 2], &cluster.dev.api_key)?;
        let count = Arc::new(AtomicUsize::new(0));
        stored.push(Arc::clone(&count));
        agents.spawn(work(client, agent, Arc::clone(&stop), count));
    }
    let imports = async {
        let transfers = Transfers::at(&cluster, 0)?;
        for number in 0..IMPORTS {
            let told = transfers.import(backup(number)).await?;
            ensure!(told["nodes_created"] == MEMORIES_OF_EACH, "{told}");
            ensure!(told["transcripts_created"] == TURNS_OF_EACH, "{told}");
        }
        anyhow::Ok(())
    };
    // Until every node has had all of it to do.
    let exports = async {
        let (transfers, deadline) = (Transfers::at(&cluster, 1)?, Instant::now() + BESIDE_MAX);
        for number in 1.. {
            let acknowledged: Vec<usize> = stored.iter().map(|count| count.load(Ordering::Relaxed)).collect();
            is_of_one_moment(&transfers.export().await?, &acknowledged)?;
            let mut now = Vec::new();
            for id in 1..=3 {
                now.push(Background::of(&cluster, id).await?);
            }
            let busy = now.iter().zip(&before).all(|(now, before)| now.is_after(before));
            if number >= EXPORTS_MIN && busy {
                eprintln!("{number} exports; {before:?}, then {now:?}");
                break;
            }
            ensure!(
                Instant::now() < deadline,
                "not every node was busy: {before:?}, then {now:?}"
            );
            tokio::time::sleep(PAUSE).await;
        }
        Ok(())
    };
    tokio::try_join!(imports, exports)?;
    stop.store(true, Ordering::Relaxed);
    let mut ids = Vec::new();
    while let Some(ended) = agents.join_next().await {
        ids.extend(ended.context("an agent")??);
    }

    eprintln!("{} memories of agents", ids.len());
    let client = Client::new(&cluster.gateways[0], &cluster.dev.api_key)?;
    let stats = client.call("get_stats", json!({})).await?.ok()?;
    let total = stats.structured["total_nodes"].as_u64().context("total_nodes")?;
    let wanted = ids.len() + IMPORTS * MEMORIES_OF_EACH;
    ensure!(
        total == wanted as u64,
        "{wanted} memories were acknowledged, {total} are there"
    );
    let acknowledged: Vec<usize> = stored.iter().map(|count| count.load(Ordering::Relaxed)).collect();
    is_of_one_moment(&Transfers::at(&cluster, 0)?.export().await?, &acknowledged)?;
    cluster.replicas_are_equal().await?;
    let errors = cluster.dev.errors()?;
    ensure!(errors.is_empty(), "{}", errors.join("\n"));
    cluster.stop()
}
