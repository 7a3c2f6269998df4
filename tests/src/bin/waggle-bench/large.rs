//! One tenant of up to a million memories; `make bench-large` runs it. The tables are filled in this process, and
//! the real server is measured over MCP with one client.
//!
//! One JSON line for each size goes to standard output, the table and the progress to standard error.
#![expect(clippy::print_stdout, reason = "the figures are the output")]

mod corpus;
pub(crate) mod year;

use std::collections::BTreeSet;
use std::ops::Range;
use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};

use anyhow::{Context, Result, ensure};
use serde_json::{Value, json};
use waggle_domain::base::id::{EvidenceId, MemoryId};
use waggle_domain::base::kind::{Confidence, Kind};
use waggle_domain::base::time::Millis;
use waggle_domain::graph::memory::VectorDraft;
use waggle_domain::state::command::{NewEvidence, NewMemory};
use waggle_domain::state::tables::typed;
use waggle_language::extract::RULES_VERSION;
use waggle_language::read::{StatementInput, read_statement};
use waggle_tests::machine::{cpu_seconds, disk_bytes, millis, quantile, resident_bytes, round};
use waggle_tests::mcp::Client;
use waggle_tests::offline::{self, Offline};
use waggle_tests::server::Dev;

use self::corpus::Corpus;

const CALLS: u64 = 400;
const PER_TRANSACTION: usize = 1_000;
const WAIT_MAX: Duration = Duration::from_secs(600);

#[tokio::main]
pub(crate) async fn main() -> Result<()> {
    let text = std::env::args_os().nth(2).map(PathBuf::from);
    let corpus = Corpus::read(&text.context("usage: waggle-bench large TEXT_FILE")?)?;
    let sizes = std::env::var("BENCH_SIZES").unwrap_or_else(|_| "1000 10000 100000 1000000".to_owned());
    let sizes: Result<BTreeSet<u64>, _> = sizes.split([' ', ',']).map(str::parse).collect();
    let folder = tempfile::tempdir()?;
    let parent = std::env::var_os("BENCH_DATA").map_or(folder.path().to_owned(), PathBuf::from);
    std::fs::create_dir_all(&parent)?;
    let empty = create(&folder.path().join("empty"), &corpus).await?;
    let mut rows = Vec::new();
    for size in sizes.context("BENCH_SIZES is a list of numbers")? {
        let data = parent.join(size.to_string());
        let filled = data.with_extension("filled");
        if !filled.exists() {
            ensure!(!data.exists(), "{} is incomplete; delete it", data.display());
            create(&data, &corpus).await?;
            fill(&data, &corpus, 0..size)?;
            std::fs::write(filled, "")?;
        }
        let row = Box::pin(measure(&data, &corpus, size, empty)).await?;
        println!("{row}");
        rows.push(row);
    }
    for name in rows
        .iter()
        .take(1)
        .filter_map(Value::as_object)
        .flat_map(|row| row.keys())
    {
        let cells = rows.iter().map(|row| format!("{:>12}", row[name].to_string()));
        eprintln!("{name:28}{}", cells.collect::<String>());
    }
    Ok(())
}

/// Creates a data directory with one memory, which activates the current format. Returns the server's resident bytes.
async fn create(data: &Path, corpus: &Corpus) -> Result<u64> {
    let dev = Dev::start(data)?;
    store(&Client::of(&dev)?, corpus, u64::MAX).await?;
    let resident = resident_bytes(dev.pid())?;
    dev.stop()?;
    Ok(resident)
}

async fn measure(data: &Path, corpus: &Corpus, size: u64, empty: u64) -> Result<Value> {
    eprintln!("measuring {size} memories");
    let dev = Dev::start_in(data, &[], &[("WAGGLE__RECALL__EXACT_SCAN_MAX", "1000000000")])?;
    load_index(&dev, corpus).await?;
    let exact = recalls(&dev, corpus).await?;
    dev.stop()?;

    let dev = Dev::start(data)?;
    let (first_response, loaded) = load_index(&dev, corpus).await?;
    let found = recalls(&dev, corpus).await?;
    let resident = resident_bytes(dev.pid())?;
    let shared = exact.ids.iter().zip(&found.ids).map(|(a, b)| a.intersection(b).count());
    let wanted: usize = exact.ids.iter().map(BTreeSet::len).sum();

    let (client, mut micros) = (Client::of(&dev)?, Vec::new());
    let before = cpu_seconds(dev.pid())?;
    // Numbers that no earlier run on these data has stored.
    let first = std::time::UNIX_EPOCH.elapsed()?.as_millis() as u64;
    for number in first..first + CALLS {
        let sent = Instant::now();
        store(&client, corpus, number).await?;
        micros.push(sent.elapsed().as_micros() as u64);
    }
    let store_cpu = cpu_seconds(dev.pid())? - before;
    dev.stop()?;
    micros.sort_unstable();
    Ok(json!({
        "memories": size,
        "recall_cpu_ms": found.cpu_ms,
        "exact_recall_cpu_ms": exact.cpu_ms,
        "share_of_exact_top_10": (shared.sum::<usize>() * 10_000 / wanted.max(1)) as f64 / 1e4,
        "store_p50_ms": quantile(&micros, 50),
        "store_cpu_ms": round(store_cpu * 1e3 / CALLS as f64),
        "first_response_ms": millis(first_response),
        "index_loaded_ms": millis(loaded),
        "resident_bytes_per_memory": resident.saturating_sub(empty) / size,
        "disk_bytes_per_memory": disk_bytes(data)? / size,
    }))
}

/// Whether a search has failed because its index loads. A baseline of 0.8.0 says so in a warning.
fn is_loading(reply: &Result<impl ToString>) -> bool {
    match reply {
        Ok(reply) => reply.to_string().contains("index_warming"),
        Err(error) => format!("{error:#}").contains("still loading"),
    }
}

/// The times until the first response and the first complete one. Returns once compaction has ended as well.
async fn load_index(dev: &Dev, corpus: &Corpus) -> Result<(Duration, Duration)> {
    let (client, began) = (Client::of(dev)?, Instant::now());
    let mut response = recall(&client, corpus, CALLS).await;
    let first = began.elapsed();
    while is_loading(&response) {
        ensure!(began.elapsed() < WAIT_MAX, "the index is still loading");
        tokio::time::sleep(Duration::from_millis(100)).await;
        response = recall(&client, corpus, CALLS).await;
    }
    response?;
    let loaded = began.elapsed();
    idle(dev.pid()).await?;
    Ok((first, loaded))
}

async fn idle(pid: u32) -> Result<()> {
    let began = Instant::now();
    loop {
        ensure!(began.elapsed() < WAIT_MAX, "the server does not become idle");
        let before = cpu_seconds(pid)?;
        tokio::time::sleep(Duration::from_secs(1)).await;
        if cpu_seconds(pid)? - before < 0.05 {
            return Ok(());
        }
    }
}

struct Recalls {
    ids: Vec<BTreeSet<String>>,
    cpu_ms: f64,
}

async fn recalls(dev: &Dev, corpus: &Corpus) -> Result<Recalls> {
    let (client, mut ids) = (Client::of(dev)?, Vec::new());
    let before = cpu_seconds(dev.pid())?;
    for number in 0..CALLS {
        let response = recall(&client, corpus, number).await?;
        let nodes = response["nodes"].as_array().into_iter().flatten();
        ids.push(nodes.map(|node| node["id"].to_string()).collect());
    }
    let cpu_ms = round((cpu_seconds(dev.pid())? - before) * 1e3 / CALLS as f64);
    Ok(Recalls { ids, cpu_ms })
}

async fn recall(client: &Client, corpus: &Corpus, number: u64) -> Result<Value> {
    let query = json!({"query": corpus.query(number), "project": offline::PROJECT, "max_nodes": 10});
    Ok(client.call("query_graph", query).await?.ok()?.structured)
}

async fn store(client: &Client, corpus: &Corpus, number: u64) -> Result<()> {
    let (content, _) = corpus.memory(number)?;
    let label = label_of(&content);
    let memory = json!({"label": label, "content": content, "node_type": "fact", "project": offline::PROJECT});
    client.call("store_node", memory).await?.ok().map(drop)
}

fn label_of(content: &str) -> String {
    content.split(' ').take(4).collect::<Vec<_>>().join(" ")
}

fn fill(data: &Path, corpus: &Corpus, numbers: Range<u64>) -> Result<()> {
    let offline = Offline::open(data)?;
    for first in numbers.clone().step_by(PER_TRANSACTION) {
        if first.is_multiple_of(50_000) {
            eprintln!("storing memory {first} of {}", numbers.end);
        }
        offline.edit(|tables| {
            let at = typed::last_stamp(&*tables).wall;
            for number in (first..numbers.end).take(PER_TRANSACTION) {
                offline.remember(tables, number, at, Vec::new(), vec![memory(corpus, number, at)?])?;
            }
            Ok(())
        })?;
    }
    Ok(())
}

fn memory(corpus: &Corpus, number: u64, at: Millis) -> Result<NewMemory> {
    let (content, vector) = corpus.memory(number)?;
    let label = label_of(&content);
    let statement = read_statement(&StatementInput {
        label: &label,
        content: &content,
        kind: Kind::Fact,
        author: "system",
        observed_at: at,
    });
    Ok(NewMemory {
        id: MemoryId::from_bytes(offline::id(number)),
        evidence: NewEvidence {
            id: EvidenceId::from_bytes(offline::id(number)),
            span: None,
            text: content.clone(),
            observed_at: None,
        },
        label,
        content,
        kind: Kind::Fact,
        tags: Vec::new(),
        source_prompt: String::new(),
        metadata: String::new(),
        confidence: Confidence::Explicit,
        valid_from: None,
        default_valid_from: None,
        valid_to: None,
        due: None,
        statement,
        rules_version: RULES_VERSION,
        vector: VectorDraft::Ready(vector),
        similar: None,
    })
}
