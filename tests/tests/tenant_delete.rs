//! `waggle tenant delete` on three nodes. backup.rs and qdrant.rs cover restores and Qdrant.

use anyhow::{Context, Result, ensure};
use serde_json::json;
use waggle_tests::cluster::Cluster;
use waggle_tests::disk::Disk;
use waggle_tests::mcp::Client;
use waggle_tests::operator::Operator;
use waggle_tests::site::{Site, eventually};

#[tokio::test(flavor = "multi_thread")]
async fn a_deleted_tenant_leaves_every_node_and_spares_its_neighbour() -> Result<()> {
    let folder = tempfile::tempdir()?;
    let mut cluster = Cluster::start(&folder.path().join("data"), 1)?;
    let (neighbour, operator) = (Site::of(&cluster.dev.ready)?, Operator::of_cluster(&cluster.dev)?);
    neighbour.store("p", "The canteen serves marmalade0815").await?;
    operator.run("tenant create --tenant-id doomed").await?;
    let key = operator.run("key create --tenant-id doomed --name zqkeyname").await?;
    let client = Client::new(&cluster.dev.mcp_url, key["raw_api_key"].as_str().context("the key")?)?;
    let turn = json!({
        "project": "zqproject", "session_id": "zqsession",
        "user_message": "We decided to name the release zeppelin4711.", "assistant_response": "Noted.",
    });
    client.call("observe_conversation", turn).await?.ok()?;
    cluster.replicas_are_equal().await?;

    for unconfirmed in ["", "--confirm dev"] {
        let (code, _, errors) = operator
            .attempt(&format!("tenant delete doomed {unconfirmed}"), "")
            .await?;
        assert!(code == Some(2) && errors.contains("nothing was deleted"), "{errors}");
    }
    assert!(operator.run("tenant delete system --confirm system").await.is_err());
    client.call("get_stats", json!({})).await?.ok()?;

    cluster.stop_node(3)?;
    let (code, _, errors) = operator
        .attempt("tenant delete doomed --confirm doomed --wait 0", "")
        .await?;
    assert_eq!(code, Some(8), "{errors}");
    cluster.start_node(3)?;
    operator.run("tenant delete doomed --confirm doomed").await?;
    for id in 1..=3 {
        let disk = Disk::read(&cluster.node(id)?.data_dir)?;
        assert!(!disk.files_with("marmalade0815").is_empty());
        assert!(disk.files_with("zeppelin4711").is_empty());
        // RocksDB's manifest lists the first and last keys of former files.
        let mut named = [disk.files_with("zqproject"), disk.files_with("zqsession")].concat();
        named.retain(|path| !path.to_string_lossy().contains("MANIFEST"));
        assert!(named.is_empty(), "{named:?}");
    }
    eventually(async || {
        let (status, ..) = client.at("/api/graph")?.send(reqwest::Method::GET, &[], "").await?;
        ensure!(status == 401, "{status}");
        Ok(())
    })
    .await?;
    assert!(!operator.run("tenant list").await?.to_string().contains("doomed"));
    assert!(operator.run("tenant create --tenant-id doomed").await.is_err());
    let events = operator
        .run("audit list --tenant-id system --type tenant.deleted")
        .await?;
    assert_eq!(events["events"][0]["resource_id"], "doomed", "{events}");
    neighbour.holds("marmalade0815", true).await?;
    cluster.stop()
}
