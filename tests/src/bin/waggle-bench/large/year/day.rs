//! A working day of 200 people, on three nodes and two gateways that hold their year; `make bench-day` runs it.
//!
//! A JSON line for each build, and one for the peer, go to standard output, the tables and the progress to standard error.

mod load;
mod peer;
mod staff;

use std::collections::BTreeMap;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Instant;

use anyhow::{Context, Result, ensure};
use serde_json::{Value, json};
use waggle_tests::cluster::Cluster;
use waggle_tests::machine::{cpu_seconds, disk_bytes, load_average, millis, open_files, resident_bytes, round};

use self::load::{P99_MAX, Step};
use self::staff::{Call, DAY, Staff};
use super::{Corpus, QUIET_SECONDS, Subject, YEAR_EPISODES, erasure, settle, subjects};

const PEOPLE: u64 = 200;
/// The busiest hour of a day of eight has three times their mean.
const PEAK_SHARE_PER_SECOND: f64 = 3.0 / (8.0 * 3_600.0);
const CALLS: u32 = 100;
const RATES: &str = "5 10 15 20 25 30 40 50 60 80 100 125 150 200 250 300 400 500";

#[tokio::main]
pub(crate) async fn main() -> Result<()> {
    let text = std::env::args_os().nth(2).map(PathBuf::from);
    let corpus = Corpus::read(&text.context("usage: waggle-bench day TEXT_FILE")?)?;
    let episodes = number("BENCH_EPISODES", YEAR_EPISODES)?;
    let seconds = number("BENCH_SECONDS", 20)?;
    let rates = rates()?;
    let folder = tempfile::tempdir()?;
    let parent = std::env::var_os("BENCH_DATA").map_or(folder.path().to_owned(), PathBuf::from);
    std::fs::create_dir_all(&parent)?;
    let data = parent.canonicalize()?.join(format!("day-{episodes}"));
    let corpus = Arc::new(corpus);
    if std::env::var_os("BENCH_PEER").is_none_or(|peer| peer != "only") {
        let (own, baseline) = subjects(&data, episodes, PEOPLE, &corpus).await?;
        for subject in baseline.iter().chain([&own]) {
            Box::pin(measure(subject, &corpus, &rates, seconds)).await?;
        }
    }
    if let Some(python) = std::env::var_os("BENCH_PEER_PYTHON") {
        let figures = peer::compare(&corpus, episodes, python.as_ref())?;
        println!("{figures}");
        eprintln!("{:16}{:16}{:>8}{:>8}", "engine", "scope", "cpu_ms", "recall");
        for (engine, scopes) in figures.as_object().into_iter().flatten() {
            for (scope, one) in scopes.as_object().into_iter().flatten() {
                let [cpu_ms, recall] = ["cpu_ms", "recall"].map(|name| one[name].to_string());
                eprintln!("{engine:16}{scope:16}{cpu_ms:>8}{recall:>8}");
            }
        }
    }
    Ok(())
}

async fn measure(subject: &Subject, corpus: &Arc<Corpus>, rates: &[u32], seconds: u64) -> Result<()> {
    eprintln!("measuring {}", subject.binary.display());
    let cluster = subject.start().await?;
    settle(&cluster, QUIET_SECONDS).await?;
    let staff = Arc::new(Staff::new(&cluster, Arc::clone(corpus), subject).await?);
    let began = Instant::now();
    staff.load_indexes().await?;
    let load_ms = millis(began.elapsed());
    staff.warm_briefings().await?;
    settle(&cluster, 2).await?;
    let costs = costs(&cluster, &staff).await?;
    let mut steps = Vec::new();
    for &rate in rates {
        let step = load::offer(&staff, rate, seconds).await?;
        eprintln!(
            "{rate:>4} calls a second: p50 {} ms, p99 {} ms",
            step.p50_ms, step.p99_ms
        );
        let holds = step.holds();
        steps.push(step);
        if !holds {
            break;
        }
    }
    let mut figures = figures(&costs, &steps);
    figures["episodes"] = json!(subject.episodes);
    figures["is_baseline"] = json!(subject.is_baseline);
    figures["resident_mb"] = resident(&cluster)?;
    figures["load_ms"] = json!(load_ms);
    figures["index_mb"] = json!(index_bytes(&cluster).await? / 1_000_000);
    figures["disk_mb"] = disk(&cluster)?;
    figures["notes_read_back"] = json!(staff.check_notes().await?);
    figures["open_files"] = json!(open_files(cluster.pid(1)?)?);
    // An erasure compacts what has changed since the previous one, so the first costs more.
    eprintln!("erasing two conversations");
    figures["erase_first"] = json!(erasure::time(&cluster, subject).await?);
    for _ in 0..CALLS {
        staff.make(Call::Turn).await?;
    }
    settle(&cluster, 2).await?;
    figures["erase_later"] = json!(erasure::time(&cluster, subject).await?);
    figures["load_average"] = json!(load_average());
    println!("{figures}");
    for (name, value) in figures.as_object().into_iter().flatten() {
        if !["cpu_ms", "steps"].contains(&name.as_str()) {
            eprintln!("{name:32}{value}");
        }
    }
    cluster.stop()
}

fn number(name: &str, default: u64) -> Result<u64> {
    let Ok(text) = std::env::var(name) else {
        return Ok(default);
    };
    let number = text.parse().ok().filter(|number| *number > 0);
    number.with_context(|| format!("{name} is a number above 0"))
}

fn rates() -> Result<Vec<u32>> {
    let text = std::env::var("BENCH_RATES").unwrap_or_else(|_| RATES.to_owned());
    let rates: Result<Vec<u32>, _> = text.split([' ', ',']).map(str::parse).collect();
    let rates = rates.context("BENCH_RATES is a list of numbers")?;
    ensure!(
        rates.is_sorted() && !rates.contains(&0),
        "BENCH_RATES rise from 1 or more"
    );
    Ok(rates)
}

/// The nodes, and then the gateways.
fn servers(cluster: &Cluster) -> Result<Vec<u32>> {
    let mut pids = Vec::new();
    for id in 1..=3 {
        pids.push(cluster.pid(id)?);
    }
    for pid in cluster.dev.ready["gateway_pids"].as_array().into_iter().flatten() {
        pids.push(u32::try_from(pid.as_u64().context("a gateway's process")?)?);
    }
    Ok(pids)
}

fn cpu_of_all(cluster: &Cluster) -> Result<f64> {
    servers(cluster)?.into_iter().map(cpu_seconds).sum()
}

fn resident(cluster: &Cluster) -> Result<Value> {
    let mut megabytes = Vec::new();
    for pid in servers(cluster)? {
        megabytes.push(resident_bytes(pid)? / 1_000_000);
    }
    let (nodes, gateways) = megabytes.split_at(3);
    Ok(json!({"nodes": nodes, "gateways": gateways}))
}

/// Of the leader, which has the most.
async fn index_bytes(cluster: &Cluster) -> Result<u64> {
    let status = cluster.admin("/status").await?;
    let nodes = status["nodes"].as_array().into_iter().flatten();
    let most = nodes.filter_map(|node| node["index_bytes"].as_u64()).max();
    most.context("no node reports its indexes")
}

/// Of one node.
fn disk(cluster: &Cluster) -> Result<Value> {
    let store = cluster.node(1)?.data_dir.join("store");
    let tables = disk_bytes(&store.join("db"))?;
    // A small tenant stores no indexes.
    let indexes = disk_bytes(&store.join("index")).unwrap_or(0);
    Ok(json!({"tables": tables / 1_000_000, "indexes": indexes / 1_000_000}))
}

/// Milliseconds of all servers' CPU time for one call of each kind, with one client.
async fn costs(cluster: &Cluster, staff: &Staff) -> Result<BTreeMap<Call, f64>> {
    let mut kinds = Vec::from(DAY.map(|(call, _)| call));
    kinds.extend([Call::ProjectSearch { wordings: 1 }, Call::TenantSearch { wordings: 1 }]);
    let mut costs = BTreeMap::new();
    for call in kinds {
        let before = cpu_of_all(cluster)?;
        for _ in 0..CALLS {
            staff.make(call).await?;
        }
        if matches!(call, Call::Note | Call::Turn) {
            // Vectors follow the reply.
            settle(cluster, 1).await?;
        }
        let cost = (cpu_of_all(cluster)? - before) * 1_000.0 / f64::from(CALLS);
        eprintln!("{:32}{cost:>8.1} ms of CPU time", call.name());
        costs.insert(call, round(cost));
    }
    Ok(costs)
}

fn figures(costs: &BTreeMap<Call, f64>, steps: &[Step]) -> Value {
    let mut calls_a_day = 0.0;
    let mut cpu_seconds_a_day = 0.0;
    for (call, count) in DAY {
        calls_a_day += f64::from(count);
        cpu_seconds_a_day += f64::from(count) * costs[&call] / 1_000.0;
    }
    let highest = steps.iter().rfind(|step| step.holds()).map_or(0, |step| step.rate);
    let named = BTreeMap::from_iter(costs.iter().map(|(call, cost)| (call.name(), cost)));
    json!({
        "p99_max_ms": P99_MAX.as_millis(),
        "highest_rate": highest,
        "people_at_highest_rate": (f64::from(highest) / calls_a_day / PEAK_SHARE_PER_SECOND).floor(),
        "cpu_seconds_per_person_and_day": round(cpu_seconds_a_day),
        "cpu_ms": named,
        "steps": steps,
    })
}
