//! Recall through Qdrant, and without it. `make test-qdrant` provides the server for the contract test.

use std::path::{Path, PathBuf};
use std::time::Instant;

use anyhow::{Context, Result, ensure};
use qdrant_client::Qdrant;
use qdrant_client::qdrant::{Condition, CountPointsBuilder, Filter};
use serde_json::{Value, json};
use tokio::net::{TcpListener, TcpStream};
use tokio::process::Command;
use tokio::sync::watch;
use tokio::task::JoinSet;
use waggle_config::identity::DataDir;
use waggle_tests::cluster::Cluster;
use waggle_tests::server::Dev;
use waggle_tests::site::{Site, eventually};
use waggle_tests::workspace;

use crate::follower_reads::{PATIENCE, counted};
use waggle_tests::company::Company;

const FACTS: [&str; 3] = [
    "My puppy barks at the postman",
    "Invoices are paid on Fridays",
    "The database is backed up nightly",
];
/// Shares no word with the facts.
const QUESTION: &str = "noisy dog";

/// A TCP relay that drops all connections while it is down.
struct Relay {
    url: String,
    is_up: watch::Sender<bool>,
    _task: JoinSet<()>,
}

impl Relay {
    /// Starts down.
    async fn to(address: String) -> Result<Self> {
        let listener = TcpListener::bind("127.0.0.1:0").await?;
        let url = format!("http://{}", listener.local_addr()?);
        let (is_up, state) = watch::channel(false);
        let mut task = JoinSet::new();
        task.spawn(async move {
            let mut connections = JoinSet::new();
            while let Ok((client, _)) = listener.accept().await {
                if *state.borrow() {
                    connections.spawn(forward(client, address.clone(), state.clone()));
                }
            }
        });
        Ok(Self {
            url,
            is_up,
            _task: task,
        })
    }
}

async fn forward(mut client: TcpStream, address: String, mut is_up: watch::Receiver<bool>) -> Result<()> {
    let mut server = TcpStream::connect(address).await?;
    tokio::select! {
        _ = tokio::io::copy_bidirectional(&mut client, &mut server) => {}
        _ = is_up.wait_for(|is_up| !is_up) => {}
    }
    Ok(())
}

async fn admin(dev: &Dev, arguments: &[&str]) -> Result<Value> {
    let data = dev.ready["data_dir"].as_str().context("data_dir")?;
    let in_data_dir = DataDir::new(PathBuf::from(data)).operator_key();
    let key_file = dev.ready["operator_key_file"].as_str();
    let output = Command::new(workspace::binary()?)
        .args(arguments)
        .args(["--json", "--url", &dev.admin_url, "--key-file"])
        .arg(key_file.map_or(in_data_dir, PathBuf::from))
        .output()
        .await?;
    serde_json::from_slice(&output.stdout).with_context(|| format!("{arguments:?}: {output:?}"))
}

async fn set_enabled(dev: &Dev, folder: &Path, enabled: bool) -> Result<()> {
    let file = folder.join("policy.toml");
    std::fs::write(&file, format!("[qdrant]\nenabled = {enabled}\n"))?;
    admin(dev, &["policy", "apply", &file.to_string_lossy(), "--tenant", "dev"]).await?;
    Ok(())
}

/// Waits for a recall with all vectors, and with exactly this Qdrant warning or none. Returns the labels in order.
async fn recall(site: &Site, query: &str, warning: Option<&str>) -> Result<Vec<String>> {
    let response = eventually(async || {
        let response = site.tool("query_graph", json!({"query": query, "project": "p"})).await;
        // A failed call is not retried.
        let Ok(found) = &response else { return Ok(response) };
        let warnings = found["warnings"].to_string();
        let is_expected = warning.map_or(!warnings.contains("qdrant"), |code| warnings.contains(code));
        ensure!(is_expected && !warnings.contains("embedding_behind"), "{found}");
        Ok(response)
    })
    .await??;
    let nodes = response["nodes"].as_array().context("nodes")?;
    let labels = nodes.iter().filter_map(|node| node["label"].as_str());
    Ok(labels.map(str::to_owned).collect())
}

/// Starts a server with the facts, and returns what the embedded index finds for the question.
async fn start(folder: &Path, relay: &Relay) -> Result<(Dev, Site, Vec<String>)> {
    let dev = Dev::start_with(&folder.join("data"), &["--qdrant-url", &relay.url])?;
    let site = Site::of(&dev.ready)?;
    for fact in FACTS {
        site.store("p", fact).await?;
    }
    let embedded = recall(&site, QUESTION, None).await?;
    assert_eq!(embedded.first().map(String::as_str), Some(FACTS[0]));
    Ok((dev, site, embedded))
}

async fn collections(qdrant: &Qdrant) -> Result<Vec<String>> {
    let listed = Box::pin(qdrant.list_collections()).await?;
    Ok(listed.collections.into_iter().map(|listed| listed.name).collect())
}

async fn wait_for_points(qdrant: &Qdrant, collection: &str, expected: u64) -> Result<()> {
    eventually(async || {
        let of_tenant = Filter::must([Condition::matches("tenant", "dev".to_owned())]);
        let request = CountPointsBuilder::new(collection).filter(of_tenant).exact(true);
        let counted = Box::pin(qdrant.count(request)).await?.result.context("a count")?.count;
        ensure!(counted == expected, "{counted} points, expected {expected}");
        Ok(())
    })
    .await
}

#[tokio::test(flavor = "multi_thread")]
async fn an_erasure_and_a_restore_say_when_they_cannot_reach_qdrant() -> Result<()> {
    let folder = tempfile::tempdir()?;
    let dev = Dev::start_with(&folder.path().join("data"), &[])?;
    Site::of(&dev.ready)?.store("p", FACTS[0]).await?;
    set_enabled(&dev, folder.path(), true).await?;
    let run = |words: &str| -> Result<String> {
        let mut command = waggle_tests::server::isolated(&workspace::binary()?, folder.path());
        let output = command.args(words.split(' ')).current_dir(folder.path()).output()?;
        Ok(String::from_utf8(output.stdout)? + &String::from_utf8(output.stderr)?)
    };
    run("backup create --data data --to backups")?;
    let restored = run("backup restore --from backups --data restored --new-secrets")?;
    assert!(restored.contains("former cluster's collections"), "{restored}");

    run("erase --pattern e --tenant-id dev --data data --wait 0")?;
    let status = "erase --status --tenant-id dev --data data --wait 1";
    eventually(async || {
        let said = run(status)?;
        ensure!(said.contains("recall.qdrant_url"), "{said}");
        Ok(())
    })
    .await?;
    dev.stop()
}

#[tokio::test(flavor = "multi_thread")]
async fn recall_falls_back_and_writes_go_on_while_qdrant_is_down() -> Result<()> {
    let folder = tempfile::tempdir()?;
    let relay = Relay::to(String::new()).await?;
    let (dev, site, embedded) = start(folder.path(), &relay).await?;
    set_enabled(&dev, folder.path(), true).await?;
    assert_eq!(recall(&site, QUESTION, Some("qdrant_unavailable")).await?, embedded);
    site.store("p", "The kitten sleeps all day").await?;
    let found = recall(&site, "tired cat", Some("qdrant_unavailable")).await?;
    assert_eq!(found[0], "The kitten sleeps all day");
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs Qdrant: scripts/test-qdrant.sh"]
async fn its_candidates_show_no_restricted_project() -> Result<()> {
    let url = std::env::var("QDRANT_URL").context("QDRANT_URL")?;
    let folder = tempfile::tempdir()?;
    let dev = Dev::start_with(&folder.path().join("data"), &["--qdrant-url", &url])?;
    let company = Company::start(&dev).await?;
    set_enabled(&dev, folder.path(), true).await?;
    let site = Site::of(&dev.ready)?;
    site.store("p", FACTS[0]).await?;
    assert_eq!(recall(&site, QUESTION, None).await?, [FACTS[0]]);
    company.assert_restricted(&[&company.colleague]).await?;
    dev.stop()
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs Qdrant: scripts/test-qdrant.sh"]
async fn the_copy_follows_writes_outages_erasure_and_loss() -> Result<()> {
    let url = std::env::var("QDRANT_URL").context("QDRANT_URL")?;
    let address = url.strip_prefix("http://").context("QDRANT_URL must be http")?;
    let qdrant = Qdrant::from_url(&url).skip_compatibility_check().build()?;
    let earlier = collections(&qdrant).await?;
    let folder = tempfile::tempdir()?;
    let relay = Relay::to(address.trim_end_matches('/').to_owned()).await?;
    relay.is_up.send_replace(true);
    let (dev, site, embedded) = start(folder.path(), &relay).await?;
    assert_eq!(collections(&qdrant).await?.len(), earlier.len(), "off by default");

    set_enabled(&dev, folder.path(), true).await?;
    assert_eq!(recall(&site, QUESTION, None).await?, embedded);
    let mut created = collections(&qdrant).await?;
    created.retain(|name| name.starts_with("waggle_") && !earlier.contains(name));
    ensure!(created.len() == 1, "new collections: {created:?}");
    let collection = created[0].as_str();
    wait_for_points(&qdrant, collection, 3).await?;

    let kitten = site.store("p", "The kitten sleeps all day").await?;
    assert_eq!(recall(&site, "tired cat", None).await?[0], "The kitten sleeps all day");
    wait_for_points(&qdrant, collection, 4).await?;
    site.tool("delete_node", json!({"node_id": kitten})).await?;
    let found = recall(&site, "tired cat", None).await?;
    assert!(found.iter().all(|label| !label.contains("kitten")), "{found:?}");
    wait_for_points(&qdrant, collection, 3).await?;

    Box::pin(qdrant.delete_collection(collection)).await?;
    assert_eq!(recall(&site, QUESTION, None).await?, embedded);
    wait_for_points(&qdrant, collection, 3).await?;

    // An erasure during an outage stays unconfirmed until Qdrant is back.
    relay.is_up.send_replace(false);
    assert_eq!(recall(&site, QUESTION, Some("qdrant_unavailable")).await?, embedded);
    admin(
        &dev,
        &["erase", "--pattern", "Invoices", "--wait", "0", "--tenant-id", "dev"],
    )
    .await?;
    let status = ["erase", "--status", "--wait", "0", "--tenant-id", "dev"];
    eventually(async || {
        let status = admin(&dev, &status).await?;
        ensure!(status["pending_nodes"].to_string().contains("Qdrant"), "{status}");
        Ok(())
    })
    .await?;
    wait_for_points(&qdrant, collection, 3).await?;
    relay.is_up.send_replace(true);
    eventually(async || {
        let status = admin(&dev, &status).await?;
        ensure!(status["pending_nodes"] == json!([]), "{status}");
        Ok(())
    })
    .await?;
    wait_for_points(&qdrant, collection, 2).await?;

    set_enabled(&dev, folder.path(), false).await?;
    wait_for_points(&qdrant, collection, 0).await?;
    assert_eq!(recall(&site, QUESTION, None).await?[0], FACTS[0]);

    set_enabled(&dev, folder.path(), true).await?;
    assert_eq!(recall(&site, QUESTION, None).await?[0], FACTS[0]);
    wait_for_points(&qdrant, collection, 2).await?;
    let deleted = admin(&dev, &["tenant", "delete", "dev", "--confirm", "dev"]).await?;
    assert_eq!(deleted["complete"], true);
    wait_for_points(&qdrant, collection, 0).await?;
    dev.stop()?;
    Box::pin(qdrant.delete_collection(collection)).await?;
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs Qdrant: scripts/test-qdrant.sh"]
async fn followers_search_qdrant_and_show_unsent_writes() -> Result<()> {
    let url = std::env::var("QDRANT_URL").context("QDRANT_URL")?;
    let folder = tempfile::tempdir()?;
    let settings = [
        ("WAGGLE__GATEWAY__FOLLOWER_READS", "always"),
        ("WAGGLE__RECALL__ENCODER_DEFERRAL_BUDGET", "5s"),
        ("WAGGLE__RECALL__QDRANT_URL", &*url.leak()),
    ];
    let cluster = Cluster::start_in(&folder.path().join("data"), 3, 1, &settings)?;
    cluster.whole().await?;
    let site = Site::of(&cluster.dev.ready)?;
    set_enabled(&cluster.dev, folder.path(), true).await?;
    for fact in FACTS {
        site.store("p", fact).await?;
    }
    assert_eq!(recall(&site, QUESTION, None).await?[0], FACTS[0]);

    let count = async |name, label| counted(&cluster, &[1, 2, 3], name, label).await;
    let served = async || count("waggle_follower_reads_total", "served").await;
    let (before, began) = (served().await?, Instant::now());
    let fallbacks = count("waggle_qdrant_fallbacks_total", "").await?;
    while served().await? < before + 20.0 {
        ensure!(began.elapsed() < PATIENCE, "followers serve too few recalls");
        let kitten = site.store("p", "The kitten sleeps all day").await?;
        for _ in 0..3 {
            let found = site
                .tool("query_graph", json!({"query": "tired cat", "project": "p"}))
                .await?;
            assert_eq!(found["nodes"][0]["id"], kitten, "{found}");
        }
        site.tool("delete_node", json!({"node_id": kitten})).await?;
    }
    assert_eq!(count("waggle_qdrant_fallbacks_total", "").await?, fallbacks);
    cluster.stop()
}
