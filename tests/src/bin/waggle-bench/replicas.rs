//! `make bench-replicas`: how one tenant's load spreads over three nodes. With `BENCH_CGROUP`, a writable directory of the CPU
//! controller, it also compares three nodes with one while each is limited to the same share of a core.

#![expect(clippy::print_stdout, reason = "the figures are the output")]

use std::fs;
use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};

use anyhow::{Context, Result};
use serde_json::json;
use waggle_tests::cluster::Cluster;
use waggle_tests::machine::{cpu_seconds, round};
use waggle_tests::mcp::Client;

use crate::workload::{ROUNDS, Workload, embedded, median};

const CLIENTS: usize = 8;
const ROUND_TIME: Duration = Duration::from_secs(8);
/// Microseconds of CPU time in each period of a limited node: 30% of a core.
const QUOTA: (u32, u32) = (6_000, 20_000);

struct Running {
    cluster: Cluster,
    client: Client,
    workload: Workload,
    pids: Vec<u32>,
}

#[tokio::main(worker_threads = 1)]
pub(crate) async fn main() -> Result<()> {
    let folder = tempfile::tempdir()?;
    let three = Running::start(&folder.path().join("three"), 3).await?;
    if let Some(parent) = std::env::var_os("BENCH_CGROUP").map(PathBuf::from) {
        let one = Running::start(&folder.path().join("one"), 1).await?;
        let pids = three.pids.iter().chain(&one.pids);
        let _limits = pids.map(|pid| Limit::set(&parent, *pid)).collect::<Result<Vec<_>>>()?;
        let mut rates = [Vec::new(), Vec::new()];
        for _ in 0..ROUNDS {
            for (running, rates) in [&one, &three].into_iter().zip(&mut rates) {
                rates.push(running.measure("query_graph").await?.0);
            }
        }
        let [one, three] = rates.map(median);
        println!(
            "{}",
            json!({"limited_recalls_per_s": {"one_node": round(one), "three_nodes": round(three)}, "ratio": round(three / one)})
        );
    }
    for tool in ["query_graph", "observe_conversation"] {
        let mut rounds = Vec::new();
        for _ in 0..ROUNDS {
            rounds.push(three.measure(tool).await?);
        }
        let (rates, shares) = rounds.into_iter().unzip();
        println!(
            "{}",
            json!({"call": tool, "calls_per_s": round(median(rates)), "busiest_node_cpu_percent": round(median(shares) * 100.0)})
        );
    }
    three.cluster.replicas_are_equal().await
}

impl Running {
    async fn start(data: &Path, nodes: u32) -> Result<Self> {
        let cluster = Cluster::start_with(data, nodes, 1)?;
        let (client, workload) = (Client::of(&cluster.dev)?, Workload::read()?);
        workload.fill(&client).await?;
        let pids = (1..=nodes)
            .map(|id| Ok(cluster.node(id.into())?.pid))
            .collect::<Result<_>>()?;
        Ok(Self {
            cluster,
            client,
            workload,
            pids,
        })
    }

    /// Calls per second, and the busiest node's share of the nodes' CPU time.
    async fn measure(&self, tool: &str) -> Result<(f64, f64)> {
        eprintln!("{tool} on {} nodes", self.pids.len());
        let cpu = || {
            self.pids
                .iter()
                .map(|pid| cpu_seconds(*pid))
                .collect::<Result<Vec<f64>>>()
        };
        let (before, began) = (cpu()?, Instant::now());
        let clients = (0..CLIENTS).map(|_| async {
            let mut calls = 0.0;
            while began.elapsed() < ROUND_TIME {
                self.workload.call(&self.client, tool).await?;
                calls += 1.0;
            }
            anyhow::Ok(calls)
        });
        let calls: f64 = futures::future::try_join_all(clients).await?.into_iter().sum();
        embedded(&self.client).await?;
        let used: Vec<f64> = cpu()?
            .iter()
            .zip(before)
            .map(|(after, before)| after - before)
            .collect();
        let busiest = used.iter().copied().fold(0.0, f64::max);
        Ok((
            calls / began.elapsed().as_secs_f64(),
            busiest / used.iter().sum::<f64>(),
        ))
    }
}

/// A control group for one process, of cgroup version 1 or 2.
struct Limit {
    group: PathBuf,
    pid: String,
}

impl Limit {
    fn set(parent: &Path, pid: u32) -> Result<Self> {
        let (group, (quota, period)) = (parent.join(format!("waggle-bench-{pid}")), QUOTA);
        fs::create_dir(&group).with_context(|| format!("create {}", group.display()))?;
        let limit = Self {
            group,
            pid: pid.to_string(),
        };
        let write =
            |name: &str, value: String| fs::write(limit.group.join(name), value).with_context(|| format!("set {name}"));
        if limit.group.join("cpu.max").exists() {
            write("cpu.max", format!("{quota} {period}"))?;
        } else {
            write("cpu.cfs_period_us", period.to_string())?;
            write("cpu.cfs_quota_us", quota.to_string())?;
        }
        write("cgroup.procs", limit.pid.clone())?;
        Ok(limit)
    }
}

impl Drop for Limit {
    fn drop(&mut self) {
        drop(fs::write(self.group.with_file_name("cgroup.procs"), &self.pid));
        if let Err(error) = fs::remove_dir(&self.group) {
            eprintln!("remove {}: {error}", self.group.display());
        }
    }
}
