//! `make bench-calls`: the server's CPU time for each kind of call, with one client. `BENCH_BASELINE` names a second binary,
//! which takes turns with the first.

#![expect(clippy::print_stdout, reason = "the figures are the output")]

use std::path::PathBuf;

use anyhow::Result;
use serde_json::json;
use waggle_tests::machine::{cpu_seconds, round};
use waggle_tests::mcp::Client;
use waggle_tests::server::Dev;
use waggle_tests::workspace;

use crate::workload::{ROUNDS, Workload, embedded, median};

const CALLS: u32 = 150;
const CALLS_AT_ONCE: u32 = 10;

#[tokio::main]
pub(crate) async fn main() -> Result<()> {
    let folder = tempfile::tempdir()?;
    let binaries = [
        Some(workspace::binary()?),
        std::env::var_os("BENCH_BASELINE").map(PathBuf::from),
    ];
    let mut servers = Vec::new();
    for (number, binary) in binaries.into_iter().flatten().enumerate() {
        let dev = Dev::start_binary(&binary, &folder.path().join(number.to_string()), &[], &[])?;
        let (client, workload) = (Client::of(&dev)?, Workload::read()?);
        workload.fill(&client).await?;
        servers.push((dev, client, workload));
    }
    for tool in ["query_graph", "prime_context", "store_node", "observe_conversation"] {
        let mut millis = vec![Vec::new(); servers.len()];
        for _ in 0..ROUNDS {
            for ((dev, client, workload), millis) in servers.iter().zip(&mut millis) {
                let mut seconds = 0.0;
                for _ in 0..CALLS / CALLS_AT_ONCE {
                    // What is derived from stored text is cached, so a project that stands still would flatter reads.
                    workload.call(client, "observe_conversation").await?;
                    embedded(client).await?;
                    let before = cpu_seconds(dev.pid())?;
                    for _ in 0..CALLS_AT_ONCE {
                        workload.call(client, tool).await?;
                    }
                    if matches!(tool, "store_node" | "observe_conversation") {
                        embedded(client).await?;
                    }
                    seconds += cpu_seconds(dev.pid())? - before;
                }
                millis.push(seconds * 1e3 / f64::from(CALLS));
            }
        }
        let medians: Vec<f64> = millis.into_iter().map(median).map(round).collect();
        println!(
            "{}",
            json!({"call": tool, "cpu_ms": medians[0], "baseline_cpu_ms": medians.get(1)})
        );
    }
    servers.into_iter().try_for_each(|(dev, ..)| dev.stop())
}
