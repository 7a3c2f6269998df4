//! The benchmarks of docs/reference/benchmarks.md. Each has a make target, which builds it.

mod calls;
mod cluster;
mod failover;
mod federation;
mod large;
mod replicas;
mod single;
mod transcripts;
mod workload;

use anyhow::{Result, bail};

fn main() -> Result<()> {
    match std::env::args().nth(1).as_deref() {
        None | Some("single") => single::main(),
        Some("calls") => calls::main(),
        Some("cluster") => cluster::main(),
        Some("day") => large::year::day::main(),
        Some("failover") => failover::main(),
        Some("federation") => federation::main(),
        Some("large") => large::main(),
        Some("replicas") => replicas::main(),
        Some("transcripts") => transcripts::main(),
        Some(other) => bail!(
            "no benchmark '{other}'; use single, calls, cluster, day, failover, federation, large, replicas or transcripts"
        ),
    }
}
