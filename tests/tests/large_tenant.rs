//! Recall in a tenant whose index takes a while to load.

use anyhow::{Result, ensure};
use serde_json::json;
use waggle_domain::state::tables::typed;
use waggle_tests::mcp::Client;
use waggle_tests::offline::{Offline, PROJECT};
use waggle_tests::server::Dev;
use waggle_tests::site::eventually;

/// Twice what a recall waits for.
const TURNS: u64 = 100_000;

#[tokio::test(flavor = "multi_thread")]
async fn a_cold_index_gives_partial_results_with_a_warning() -> Result<()> {
    let folder = tempfile::tempdir()?;
    let data = folder.path().join("data");
    let dev = Dev::start(&data)?;
    let first = json!({"label": "First", "content": "The first memory", "node_type": "note", "project": PROJECT});
    Client::of(&dev)?.call("store_node", first).await?.ok()?;
    dev.stop()?;
    let offline = Offline::open(&data)?;
    for first in (0..TURNS).step_by(1_000) {
        offline.edit(|tables| {
            let at = typed::last_stamp(&*tables).wall;
            offline.add_turns(tables, first..first + 1_000, at)
        })?;
    }
    drop(offline);

    let dev = Dev::start(&data)?;
    let client = Client::of(&dev)?;
    let recall = async |build: u64| {
        let query = json!({"query": build.to_string(), "project": PROJECT});
        let found = client.call("query_graph", query).await?.ok()?.structured;
        let is_found = found["replay_hits"].to_string().contains(&format!("Build {build} "));
        anyhow::Ok((is_found, found["warnings"].to_string().contains("index_warming")))
    };
    ensure!(recall(123).await? == (true, true), "the oldest turns are loaded first");
    eventually(async || {
        let (is_found, is_warming) = recall(TURNS - 1).await?;
        assert!(is_found || is_warming, "an incomplete result has no warning");
        ensure!(!is_warming);
        Ok(())
    })
    .await?;
    dev.stop()?;

    // A tool that shows no warnings waits for the whole index.
    let dev = Dev::start(&data)?;
    let query = json!({"mode": "query", "query": (TURNS - 1).to_string(), "project": PROJECT});
    let bundle = Client::of(&dev)?.call("export_context_bundle", query).await?.ok()?;
    ensure!(bundle.text.contains("Build 99999 "), "{}", bundle.text);
    dev.stop()
}
