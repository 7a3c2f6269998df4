//! An upgrade, node by node, and its end: the format version of the cluster. The nodes only claim another release; what is
//! tested is the gate.

use std::time::{Duration, Instant};

use anyhow::{Context, Result, ensure};
use serde_json::{Value, json};
use waggle_tests::cluster::Cluster;

const REGISTERED_MAX: Duration = Duration::from_secs(30);
/// Exit code of a start that is refused.
const REFUSED: i32 = 78;

async fn finalize(cluster: &Cluster, dry_run: bool) -> Result<Value> {
    let body = json!({"dry_run": dry_run});
    cluster.post("/api/admin/cluster/finalize-upgrade", &body).await
}

/// Starts a node again as one of a release that supports versions up to `highest`, and waits until the cluster knows.
async fn upgrade(cluster: &mut Cluster, id: u64, highest: u32) -> Result<()> {
    cluster.claim_format(id, highest);
    cluster.stop_node(id)?;
    cluster.start_node(id)?;
    let deadline = Instant::now() + REGISTERED_MAX;
    loop {
        let shown = cluster.admin("/api/admin/cluster").await;
        let is_known = |node: &Value| node["node"] == id && node["format_highest"] == highest;
        if let Ok(shown) = &shown
            && shown["nodes"]
                .as_array()
                .is_some_and(|nodes| nodes.iter().any(is_known))
        {
            return cluster.whole().await;
        }
        ensure!(Instant::now() < deadline, "the cluster does not know: {shown:?}");
        tokio::time::sleep(Duration::from_millis(100)).await;
    }
}

fn refused(cluster: &Cluster, id: u64) -> Result<()> {
    let (status, said) = cluster.start_refused(id, &[])?;
    ensure!(status.code() == Some(REFUSED), "{status:?}: {said}");
    for words in [
        "the cluster uses format version 10, and this release supports 1 to 9; start a release that supports version 10",
        "code: cluster_format_unsupported",
    ] {
        ensure!(said.contains(words), "{said}");
    }
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn the_format_version_rises_when_every_node_supports_it_and_then_older_nodes_stay_out() -> Result<()> {
    let folder = tempfile::tempdir()?;
    let mut cluster = Cluster::start_in(&folder.path().join("data"), 3, 2, &[("WAGGLE_TEST_FORMAT_MAX", "9")])?;
    cluster.whole().await?;
    let nothing = finalize(&cluster, false).await?;
    ensure!(
        nothing["format_version"] == json!({"before": 9, "after": 9}),
        "{nothing}"
    );
    ensure!(nothing["applied"] == false, "{nothing}");

    upgrade(&mut cluster, 1, 10).await?;
    for dry_run in [true, false] {
        let why = finalize(&cluster, dry_run)
            .await
            .err()
            .context("nodes 2 and 3 are old")?;
        let why = format!("{why:#}");
        let names = "not every node supports format version 10: node 2 (supports 1 to 9), node 3 (supports 1 to 9);";
        ensure!(why.contains(names), "{why}");
    }

    upgrade(&mut cluster, 2, 10).await?;
    upgrade(&mut cluster, 3, 10).await?;
    for dry_run in [true, false] {
        let why = finalize(&cluster, dry_run)
            .await
            .err()
            .context("the gateways are old")?;
        let why = format!("{why:#}");
        ensure!(why.contains("this gateway supports format version 1 to 9"), "{why}");
    }
    cluster.set("WAGGLE_TEST_FORMAT_MAX", "10");
    for gateway in [1, 2] {
        cluster.stop_gateway(gateway)?;
        cluster.start_gateway(gateway)?;
        cluster.gateway_is_ready(gateway).await?;
    }
    let planned = finalize(&cluster, true).await?;
    ensure!(
        planned["format_version"] == json!({"before": 9, "after": 10}),
        "{planned}"
    );
    let shown = cluster.admin("/api/admin/cluster").await?;
    ensure!(shown["format_version"] == 9, "a dry run changed it: {shown}");

    // Away while it happens, and of the older release when it comes back: it learns of it from the others.
    cluster.stop_node(3)?;
    let raised = finalize(&cluster, false).await?;
    ensure!(
        raised["format_version"] == json!({"before": 9, "after": 10}),
        "{raised}"
    );
    ensure!(raised["applied"] == true, "{raised}");
    let again = finalize(&cluster, false).await?;
    ensure!(again["format_version"] == json!({"before": 10, "after": 10}), "{again}");
    cluster.claim_format(3, 9);
    refused(&cluster, 3)?;
    // Now it knows before it takes part in anything.
    refused(&cluster, 3)?;
    cluster.claim_format(3, 10);
    cluster.start_node(3)?;
    cluster.whole().await?;
    cluster.replicas_are_equal().await?;
    cluster.stop()
}
