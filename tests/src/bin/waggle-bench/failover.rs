//! How long clients wait when a node is killed, when a shard gets another leader, and when every node is restarted in turn.
//! docs/reference/benchmarks.md is its manual; scripts/bench-failover.sh builds and starts it.

use std::collections::BTreeMap;
use std::env;
use std::fmt;
use std::io::Write as _;
use std::time::{Duration, Instant};

use anyhow::{Context, Result};
use serde_json::{Value, json};
use waggle_tests::busy::{Told, Writers, nothing_is_lost};
use waggle_tests::cluster::Cluster;

/// Writes of each client between two faults, so that each fault has its own gap. A gap is looked for until each client can have
/// had an answer to a write that it began after the fault.
const WRITES_BETWEEN: usize = 10;

fn number(name: &str, default: usize) -> Result<usize> {
    match env::var(name) {
        Ok(text) => text.parse().with_context(|| format!("{name}={text} is no number")),
        Err(_) => Ok(default),
    }
}

#[tokio::main(worker_threads = 2)]
pub(crate) async fn main() -> Result<()> {
    let (clients, kills, transfers, restarts) = (
        number("FAILOVER_CLIENTS", 64)?,
        number("FAILOVER_KILLS", 5)?,
        number("FAILOVER_TRANSFERS", 40)?,
        number("FAILOVER_RESTARTS", 1)?,
    );
    let folder = tempfile::tempdir()?;
    eprintln!("three nodes, two gateways, {clients} clients that write all the time");
    let mut cluster = Cluster::start(&folder.path().join("data"), 4)?;
    cluster.whole().await?;
    let writers = Writers::start_with_pause(&cluster, clients, Duration::ZERO)?;
    let between = clients * WRITES_BETWEEN;
    writers.progress(Instant::now(), between).await?;

    let mut first_writes = Vec::new();
    for round in 1..=kills {
        let leader = cluster.busiest_leader().await?;
        let killed_at = Instant::now();
        cluster.kill_nine(leader)?;
        let told = writers.progress(killed_at, 1).await?;
        let first = told.since(killed_at).map(|write| write.ended - killed_at).min();
        let first = first.context("a write after the kill")?;
        eprintln!(
            "kill {round} of {kills}: node {leader}, first write after {} ms",
            first.as_millis()
        );
        first_writes.push(first);
        cluster.start_node(leader)?;
        cluster.whole().await?;
        writers.progress(Instant::now(), between).await?;
    }
    say("kill -9 of the leader", "first_write", &mut first_writes)?;

    // Beside each as many writes without a transfer: a busy machine has gaps of its own.
    let (mut gaps, mut quiet_gaps) = (Vec::new(), Vec::new());
    for round in 1..=transfers {
        writers.progress(Instant::now(), between).await?;
        let quiet_since = Instant::now();
        let quiet = longest_gap(&writers.progress(quiet_since, clients).await?, quiet_since);
        let moved_at = Instant::now();
        transfer(&cluster, round).await?;
        let gap = longest_gap(&writers.progress(Instant::now(), clients).await?, moved_at);
        eprintln!("transfer {round} of {transfers}: {gap}; without one: {quiet}");
        gaps.push(gap.time);
        quiet_gaps.push(quiet.time);
    }
    say("none", "gap", &mut quiet_gaps)?;
    say("leader transfer", "gap", &mut gaps)?;

    let mut gaps = Vec::new();
    for node in (1..=restarts).flat_map(|_| 1..=3) {
        let stopped_at = Instant::now();
        cluster.stop_node(node)?;
        cluster.start_node(node)?;
        cluster.whole().await?;
        let gap = longest_gap(&writers.progress(Instant::now(), between).await?, stopped_at);
        eprintln!("restart of node {node}: {gap}");
        gaps.push(gap.time);
    }
    say("restart of each node", "gap", &mut gaps)?;

    let repeated = writers.progress(Instant::now(), 0).await?.repeated;
    let ids = writers.end().await?;
    nothing_is_lost(&cluster, &ids).await?;
    line(&json!({"acknowledged": ids.len(), "lost": 0, "doubled": 0, "repeated_calls": repeated}))?;
    eprintln!("{} memories were acknowledged; all are there, once", ids.len());
    cluster.stop()
}

/// The shard that clients write to gets another leader.
async fn transfer(cluster: &Cluster, round: usize) -> Result<()> {
    let shown = cluster.admin("/api/admin/cluster").await?;
    let leader = cluster.busiest_leader().await?;
    let shards = shown["shards"].as_array().context("shards")?;
    let index = |shard: &&Value| shard["replicas"][0]["last_log_index"].as_u64();
    let busiest = shards.iter().filter(|shard| shard["shard"] != 0).max_by_key(index);
    let shard = busiest.context("a data shard")?["shard"]
        .as_u64()
        .context("its number")?;
    let others: Vec<u64> = (1..=3).filter(|node| *node != leader).collect();
    let path = format!("/api/admin/shards/{shard}/leader");
    cluster
        .post(&path, &json!({"to_node": others[round % others.len()]}))
        .await?;
    Ok(())
}

/// A time without any acknowledgement.
struct Gap {
    time: Duration,
    /// How long after the fault it began.
    after: Duration,
}

impl fmt::Display for Gap {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} ms, after {} ms", self.time.as_millis(), self.after.as_millis())
    }
}

/// The longest one since a moment.
fn longest_gap(told: &Told, at: Instant) -> Gap {
    let ends = told.writes.iter().map(|write| write.ended).filter(|end| *end >= at);
    let mut ends: Vec<Instant> = ends.chain([at]).collect();
    ends.sort_unstable();
    let gaps = ends.windows(2).map(|pair| Gap {
        time: pair[1] - pair[0],
        after: pair[0] - at,
    });
    gaps.max_by_key(|gap| gap.time).unwrap_or(Gap {
        time: Duration::ZERO,
        after: Duration::ZERO,
    })
}

fn line(data: &Value) -> Result<()> {
    writeln!(std::io::stdout(), "{data}").context("write to standard output")
}

/// A JSON line, and one for people.
fn say(fault: &str, what: &str, times: &mut [Duration]) -> Result<()> {
    if times.is_empty() {
        return Ok(());
    }
    times.sort_unstable();
    let millis = |share: usize| times[(times.len() * share).div_ceil(100) - 1].as_millis();
    let figures = BTreeMap::from([("p50_ms", millis(50)), ("p99_ms", millis(99)), ("max_ms", millis(100))]);
    line(&json!({"fault": fault, "measured": what, "times": times.len(), "figures": figures}))?;
    eprintln!(
        "{fault}, {} times: {what} {} ms in the middle, at most {} ms",
        times.len(),
        millis(50),
        millis(100)
    );
    Ok(())
}
