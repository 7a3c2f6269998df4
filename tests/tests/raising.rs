//! Data of a format below 9 is raised before it is served: in a killed cluster (tests/fixtures/cluster_3.py), and in a restore.

use std::time::Duration;

use anyhow::{Context as _, Result, ensure};
use reqwest::Method;
use serde_json::{Value, json};
use waggle_config::identity::DataDir;
use waggle_domain::cluster::meta::ShardId;
use waggle_domain::state::tables::typed;
use waggle_store::{Database, Start, StoreOptions};
use waggle_tests::cluster::Cluster;
use waggle_tests::operator::Operator;
use waggle_tests::server::Dev;
use waggle_tests::site::{Site, eventually};

use crate::fixture::Fixture;

const DATA_SHARD: ShardId = ShardId(1);
const UNACKNOWLEDGED: &str = "Nobody has acknowledged this note";

/// The recorded nodes in a stopped cluster with new addresses and certificates. Any further node has an empty directory.
fn killed_cluster(nodes: u32) -> Result<(Fixture, Cluster)> {
    let fixture = Fixture::unpack("cluster-3")?;
    let mut cluster = Cluster::start_with(&fixture.folder.path().join("live"), nodes, 1)?;
    cluster.take_directories(&fixture.folder.path().join("data"))?;
    Ok((fixture, cluster))
}

fn start(cluster: &mut Cluster, nodes: &[u64]) -> Result<()> {
    for node in nodes {
        cluster.start_node(*node)?;
    }
    cluster.start_gateway(1)
}

fn open_store(cluster: &Cluster, node: u64) -> Result<std::sync::Arc<Database>> {
    let store = DataDir::new(cluster.node(node)?.data_dir.clone()).store();
    Ok(Database::open(&store, &StoreOptions::development(Start::Any))?)
}

async fn format_of(cluster: &Cluster) -> Result<Value> {
    Ok(cluster.admin("/api/admin/cluster").await?["format_version"].take())
}

/// Every acknowledged write is there, old keys have their people, and the cluster takes writes of today's kind.
async fn assert_served(fixture: &Fixture, dev: &Dev) -> Result<()> {
    let admin = fixture.person(dev, "admin_key")?;
    let listed = eventually(async || admin.get("/api/graph/nodes", "include_invalidated=true").await).await?;
    let mut nodes = listed["nodes"].as_array().context("nodes")?.clone();
    // Raft may keep or drop a write that no majority had.
    nodes.retain(|node| node["content"] != UNACKNOWLEDGED);
    let released: Value = serde_json::from_slice(&std::fs::read(fixture.folder.path().join("nodes.json"))?)?;
    crate::fixture::assert_kept(&released["nodes"], &nodes.into());

    let me = async |key: &str| fixture.person(dev, key)?.get("/api/me", "").await;
    let ana = me("successor_key").await?;
    let namesake = me("namesake_key").await?;
    assert_eq!([&ana["person"]["name"], &ana["kind"]], ["ana", "unclaimed"]);
    assert_ne!(ana["person"]["id"], namesake["person"]["id"]);
    let keys = Operator::of_cluster(dev)?.run("key list --tenant-id dev").await?;
    let is_rotated = |key: &&Value| key["api_key_id"] == fixture.recorded["rotated_key_id"];
    let rotated = keys["api_keys"].as_array().into_iter().flatten().find(is_rotated);
    assert_eq!(rotated.context("the old key")?["person"]["id"], ana["person"]["id"]);

    let writer = fixture.person(dev, "writer_key")?;
    let stored = writer.store("p", "The second kiln arrives in May").await?;
    writer.tool("delete_node", json!({"node_id": stored})).await?;
    let left = writer.get("/api/graph/nodes", "").await?.to_string();
    assert!(!left.contains("second kiln"), "{left}");
    Ok(())
}

async fn assert_raised(fixture: &Fixture, cluster: &Cluster) -> Result<()> {
    cluster.gateway_is_ready(1).await?;
    cluster.whole().await?;
    // Format 10 would end the way back to release 0.8.0.
    assert_eq!(format_of(cluster).await?, 9);
    assert_served(fixture, &cluster.dev).await?;
    cluster.replicas_are_equal().await
}

#[tokio::test(flavor = "multi_thread")]
async fn a_killed_cluster_comes_up_with_equal_replicas() -> Result<()> {
    let (fixture, mut cluster) = killed_cluster(3)?;
    let node = |role: &str| fixture.recorded[role].as_u64().context("a node");
    let leader = open_store(&cluster, node("leader")?)?;
    let lagging = open_store(&cluster, node("lagging")?)?;
    let mut unapplied = 0;
    leader.visit_unapplied(DATA_SHARD, &mut |_| unapplied += 1)?;
    assert!(unapplied > 0);
    assert!(lagging.read(DATA_SHARD, typed::last_stamp)? < leader.read(DATA_SHARD, typed::last_stamp)?);
    assert_eq!(leader.read(DATA_SHARD, typed::format)?.0, 3);
    drop((leader, lagging));

    start(&mut cluster, &[1, 2, 3])?;
    assert_raised(&fixture, &cluster).await?;
    cluster.stop()
}

#[tokio::test(flavor = "multi_thread")]
async fn a_kill_during_the_raise_loses_nothing() -> Result<()> {
    let (fixture, mut cluster) = killed_cluster(3)?;
    start(&mut cluster, &[1, 2, 3])?;
    // A call with a key would complete the raise, so this watches the nodes' logs for its first step.
    let logs = (1..=3).map(|id| cluster.log_of(id)).collect::<Result<Vec<_>>>()?;
    let has_begun = |log| std::fs::read_to_string(log).is_ok_and(|text| text.contains("upgraded the data format"));
    let begun = async {
        while !logs.iter().any(has_begun) {
            tokio::time::sleep(Duration::from_millis(2)).await;
        }
    };
    tokio::time::timeout(waggle_tests::cluster::WHOLE_MAX, begun).await?;
    for node in 1..=3 {
        cluster.kill_nine(node)?;
    }

    for node in 1..=3 {
        cluster.start_node(node)?;
    }
    assert_raised(&fixture, &cluster).await?;
    cluster.stop()
}

#[tokio::test(flavor = "multi_thread")]
async fn a_dead_node_holds_the_raise_up_until_it_is_decommissioned() -> Result<()> {
    let (fixture, mut cluster) = killed_cluster(4)?;
    let dead = fixture.recorded["leader"].as_u64().context("a node")?;
    start(&mut cluster, &Vec::from_iter((1..=3).filter(|node| *node != dead)))?;
    let cause = format!("not every node supports format version 9: node {dead} (supports 1 to 3)");
    eventually(async || {
        let status = cluster.admin("/status").await?.to_string();
        ensure!(status.contains(&cause), "{status}");
        Ok(())
    })
    .await?;
    let writer = fixture.person(&cluster.dev, "writer_key")?;
    for (path, words) in [("/api/graph/nodes", "has format 3"), ("/readyz", "waits to be raised")] {
        let (status, _, body) = writer.agent.at(path)?.send(Method::GET, &[], "").await?;
        assert!(status == 503 && body.contains(words), "{path}: {status} {body}");
    }
    let refused = cluster.post("/api/admin/policy", &json!({"policy": ""})).await;
    assert!(refused.is_err_and(|error| error.to_string().contains("has format 3")));
    let config = fixture.folder.path().join("live/config/gateway-1.toml");
    let back_up = format!("backup create --config {} --to backups", config.display());
    fixture.run(&cluster.dev, &back_up)?;

    // A token has the nodes' addresses, which differ from the recorded ones.
    for node in (1..=3).filter(|node| *node != dead) {
        let address = cluster.dev.ready["nodes"][usize::try_from(node - 1)?]["addr"]
            .as_str()
            .context("an address")?;
        eventually(async || {
            let listed = Operator::of_cluster(&cluster.dev)?.run("nodes list").await?.to_string();
            ensure!(listed.contains(address), "{listed}");
            Ok(())
        })
        .await?;
    }
    // The new node replays the log of format 3, and then the raise.
    let token = cluster.post("/api/admin/join-tokens", &json!({})).await?;
    let file = fixture.folder.path().join("live/config/join-token-4");
    std::fs::write(file, token["token"].as_str().context("a token")?)?;
    cluster.start_node(4)?;
    let operator = Operator::of_cluster(&cluster.dev)?;
    eventually(async || operator.run(&format!("nodes decommission {dead}")).await).await?;
    cluster.forget(dead)?;
    assert_raised(&fixture, &cluster).await?;
    cluster.stop()
}

#[tokio::test(flavor = "multi_thread")]
async fn a_cluster_that_is_recovered_from_one_node_is_raised() -> Result<()> {
    let fixture = Fixture::unpack("cluster-3")?;
    let secrets = "--pepper-file data/node-1/secrets/pepper --cluster-secret-file data/node-1/secrets/cluster-secret";
    let survivor = &fixture.recorded["leader"];
    fixture.run_locally(&format!(
        "cluster recover --from data/node-{survivor} --data recovered {secrets} --yes"
    ))?;
    let dev = fixture.start("recovered")?;
    assert_served(&fixture, &dev).await?;
    dev.stop()
}

#[tokio::test(flavor = "multi_thread")]
async fn a_backup_of_format_2_or_3_restores_whole_and_without_what_was_erased_later() -> Result<()> {
    for name in ["backups-2", "backups-3"] {
        let fixture = Fixture::unpack(name)?;
        let dev = fixture.restore("--from backups")?;
        fixture.assert_listed(&dev).await?;
        let me = fixture.person(&dev, "writer_key")?.get("/api/me", "").await?;
        assert_eq!(me["person"]["name"], "writer", "{name}");

        let first = fixture.recorded["first_backup"].as_str().context("a backup")?;
        let backups = fixture.folder.path().join("backups");
        let words = format!(
            "backup restore-tenant {first} --from {} --tenant dev",
            backups.display()
        );
        // These formats do not tell an erased item from a deleted one, so the report lists the erased ones as missing.
        Operator::of_cluster(&dev)?
            .run(&format!("{words} --replace dev --accept-missing"))
            .await?;
        assert_first_backup(&Site::of(&dev.ready)?).await?;
        dev.stop()?;

        let fixture = Fixture::unpack(name)?;
        let dev = fixture.restore(&format!("{first} --from backups"))?;
        assert_first_backup(&Site::of(&dev.ready)?).await?;
        dev.stop()?;
    }
    Ok(())
}

async fn assert_first_backup(site: &Site) -> Result<()> {
    let all = site.export().await?;
    let held = ["fired on Mondays", "weights are in grams", "Erasedword", "Orders ship"].map(|text| all.contains(text));
    assert_eq!(held, [true, true, false, false], "{all}");
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn a_later_restriction_holds_in_a_backup_whose_format_had_no_members() -> Result<()> {
    let fixture = Fixture::unpack("format-7")?;
    let dev = fixture.start("data")?;
    let project = fixture.recorded["project"].as_str().unwrap_or("p");
    let finds = async |dev: &Dev| {
        let all = fixture.person(dev, "writer_key")?.get("/api/graph/nodes", "").await?;
        anyhow::Ok(all.to_string().contains("fired on Mondays"))
    };
    assert!(finds(&dev).await?);
    fixture.run(&dev, "key create --name cara")?;
    fixture.run(&dev, &format!("project members {project} --add cara"))?;
    fixture.run_locally("backup create --data data --to backups --erasures-only")?;
    dev.stop()?;

    let dev = fixture.restore("--from backups")?;
    assert!(!finds(&dev).await?);
    fixture.run(&dev, &format!("project members {project} --add writer"))?;
    fixture.run(&dev, "project confirm --yes")?;
    assert!(finds(&dev).await?);
    dev.stop()
}
