//! `waggle cluster apply --shards` on real processes, under load.

use std::time::{Duration, Instant};

use anyhow::{Context, Result, bail, ensure};
use serde_json::{Value, json};
use waggle_domain::base::id::TenantId;
use waggle_domain::cluster::meta::Slot;
use waggle_tests::busy::{Writers, nothing_is_lost};
use waggle_tests::cluster::Cluster;
use waggle_tests::mcp::Client;
use waggle_tests::workspace;

/// How long all moves may stand still. Their total time depends on the machine and on the other tests.
const STALL_MAX: Duration = Duration::from_secs(90);

/// Returns the slots' states once they have stopped changing.
async fn stall(cluster: &Cluster) -> String {
    let (mut last, mut since) = (String::new(), Instant::now());
    while since.elapsed() < STALL_MAX {
        tokio::time::sleep(Duration::from_secs(5)).await;
        let Ok(listed) = cluster.admin("/api/admin/moves").await else {
            continue;
        };
        let moves = listed["moves"].as_array().into_iter().flatten();
        let states = Vec::from_iter(moves.map(|it| format!("{} {}", it["slot"], it["state"]))).join(", ");
        if states != last {
            (last, since) = (states, Instant::now());
        }
    }
    last
}

/// Returns once some slots belong to the new shard.
async fn first_slots(cluster: &Cluster) {
    loop {
        tokio::time::sleep(Duration::from_millis(200)).await;
        let listed = cluster.admin("/api/admin/moves").await.unwrap_or_default();
        if listed["moves"]
            .as_array()
            .into_iter()
            .flatten()
            .filter(has_arrived)
            .count()
            >= 4
        {
            return;
        }
    }
}

fn has_arrived(known: &&Value) -> bool {
    known["state"] == "committed" || known["state"] == "done"
}

#[tokio::test(flavor = "multi_thread")]
async fn a_new_shard_is_replicated_and_takes_its_first_slots_while_clients_write() -> Result<()> {
    grow(2, false).await
}

#[tokio::test(flavor = "multi_thread")]
async fn a_new_shard_is_replicated_and_takes_all_its_slots_while_clients_write() -> Result<()> {
    // With many shards, one more has a small share: 124 slots.
    grow(32, true).await
}

async fn grow(shards: u32, to_the_end: bool) -> Result<()> {
    let folder = tempfile::tempdir()?;
    let (cluster, new) = (Cluster::start(&folder.path().join("cluster"), shards)?, shards + 1);
    let writers = Writers::start(&cluster, 2)?;
    let key_file = cluster.dev.ready["operator_key_file"].as_str().context("a key file")?;
    let waggle = |line: &str| -> Result<tokio::process::Command> {
        let mut command = tokio::process::Command::new(workspace::binary()?);
        command.args(line.split(' ')).args(["--key-file", key_file, "--json"]);
        command.env("WAGGLE_ADMIN_URL", &cluster.dev.admin_url);
        command.kill_on_drop(true);
        Ok(command)
    };
    let fewer = waggle(&format!("cluster apply --shards {}", shards - 1))?
        .output()
        .await?;
    let range = format!("must be {shards} to 1024");
    ensure!(String::from_utf8_lossy(&fewer.stderr).contains(&range), "{fewer:?}");

    let mut apply = waggle(&format!("cluster apply --shards {new}"))?;
    let grown = tokio::select! {
        grown = apply.output() => Some(grown?),
        () = first_slots(&cluster), if !to_the_end => None,
        stalled = stall(&cluster) => bail!("no move advances: {stalled}"),
    };
    ensure!(grown.as_ref().is_none_or(|it| it.status.success()), "{grown:?}");
    let plan = waggle(&format!("cluster plan --shards {new}"))?.output().await?;
    let plan: Value = serde_json::from_slice(&plan.stdout)?;
    ensure!(
        plan["shards"]["before"] == new && (plan["shards"]["slots_to_move"] == 0) == to_the_end,
        "{plan}"
    );

    // A tenant of a slot that has moved lives in the new shard.
    let moves = cluster.admin("/api/admin/moves").await?;
    let moves = moves["moves"].as_array().context("moves")?;
    let has_moved = |name: &String| {
        let slot = name.parse::<TenantId>().map(|tenant| Slot::of(&tenant).0);
        slot.is_ok_and(|slot| moves.iter().filter(has_arrived).any(|it| it["slot"] == slot))
    };
    let name = (0..100_000).map(|number| format!("t{number}")).find(has_moved);
    let name = name.context("no slot has moved")?;
    cluster.post("/api/admin/tenants", &json!({"tenant_id": name})).await?;
    let key = json!({"tenant_id": name, "name": "test"});
    let key = cluster.post("/api/admin/keys", &key).await?;
    let client = Client::new(&cluster.gateways[1], key["raw_api_key"].as_str().context("a key")?)?;
    client.call("store_node", Cluster::memory(9, 1)).await?.ok()?;
    let tenant = cluster.admin(&format!("/api/admin/tenants/{name}")).await?;
    ensure!(tenant["shard"] == new, "{tenant}");

    cluster.whole().await?;
    writers.progress(Instant::now(), 8).await?;
    nothing_is_lost(&cluster, &writers.end().await?).await?;
    cluster.stop()
}
