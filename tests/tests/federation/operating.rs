//! Day-to-day operations at one site, and what the other one sees of them.

use std::path::Path;
use std::process::Command;

use anyhow::{Context, Result, ensure};
use serde_json::{Value, json};
use waggle_config::identity::DataDir;
use waggle_tests::server::Dev;
use waggle_tests::site::{Site, eventually};
use waggle_tests::workspace;

use super::assert_fails;

/// Two sites, `a` and `b`, that share everything.
pub(super) async fn pair(folder: &Path) -> Result<([Site; 2], [Dev; 2])> {
    let settings = [("WAGGLE__NODE__FEDERATION_VERIFY_INTERVAL", "1s")];
    let start = |name| Dev::start_in(&folder.join(name), &[], &settings);
    let servers = [start("a")?, start("b")?];
    let (a, b) = (Site::of(&servers[0].ready)?, Site::of(&servers[1].ready)?);
    a.join(&b, None).await?;
    a.run("share b *").await?;
    b.run("share a *").await?;
    Ok(([a, b], servers))
}

/// Runs a command with the operator's key.
fn operate(dev: &Dev, arguments: &[&str]) -> Result<String> {
    let text = |name: &str| dev.ready[name].as_str().context("a field of the ready line");
    let mut command = Command::new(workspace::binary()?);
    command
        .args(arguments)
        .args(["--url", text("admin_url")?, "--key-file"]);
    let output = command
        .arg(DataDir::new(Path::new(text("data_dir")?).to_owned()).operator_key())
        .output()?;
    ensure!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
    Ok(String::from_utf8(output.stdout)?)
}

pub(super) async fn reports(site: &Site, peer: &str, field: &str, value: Value) -> Result<()> {
    eventually(async || {
        let feed = site.feed(peer).await?;
        ensure!(feed[field] == value, "{feed}");
        Ok(())
    })
    .await
}

#[tokio::test(flavor = "multi_thread")]
async fn a_site_that_tidies_up_costs_the_owner_nothing() -> Result<()> {
    let folder = tempfile::tempdir()?;
    let ([a, b], [one, two]) = pair(folder.path()).await?;
    a.store("evicted", "The ferry leaves at dawn").await?;
    a.store("cleared", "Visitor badges are blue").await?;
    b.store("evicted", "The canteen opens at noon").await?;
    b.holds("badges", true).await?;

    assert_eq!(b.run("evict a evicted --dry-run").await?["memories"], 1);
    b.holds("ferry", true).await?;
    assert_eq!(b.run("evict a evicted").await?["memories"], 1);
    assert_fails(b.run("evict b *").await, "is this site");

    // Only the owner withdraws.
    a.run("unshare b *").await?;
    eventually(async || {
        ensure!(b.feed("a").await?["error"].to_string().contains("not_shared"));
        Ok(())
    })
    .await?;
    b.tool("clear_project", json!({"project": "cleared", "confirm": true}))
        .await?;
    a.run("share b *").await?;
    b.store("other", "Written last").await?;
    for text in ["Written last", "ferry", "badges"] {
        a.holds(text, true).await?;
    }
    a.delivered_to("b").await?;
    assert_eq!(a.run("verify b").await?["equal"], true);
    for (text, is_there) in [("ferry", false), ("badges", false), ("canteen", true)] {
        b.holds(text, is_there).await?;
    }
    one.stop().and(two.stop())
}

#[tokio::test(flavor = "multi_thread")]
async fn refusals_differences_and_skipped_deletions_are_reported() -> Result<()> {
    let folder = tempfile::tempdir()?;
    let ([a, b], [one, two]) = pair(folder.path()).await?;
    let erased = a.store("team", "The safe is in the cellar").await?;
    let doomed = a.store("team", "The account number is 4417").await?;
    b.holds("number is 4417", true).await?;
    let policy = folder.path().join("policy.toml");
    std::fs::write(&policy, "[redaction]\nmask = [\"email\"]\n")?;
    operate(&two, &["policy", "apply", &policy.to_string_lossy(), "--tenant", "dev"])?;

    a.store("other", "Send invoices to ana@example.org").await?;
    reports(&a, "b", "refused_by_peer", json!(2)).await?;
    assert!(operate(&one, &["status"])?.contains("peer b has refused 2 records"));
    let metrics = format!("{}/metrics", two.ready["admin_url"].as_str().context("the admin URL")?);
    let key = std::fs::read_to_string(DataDir::new(folder.path().join("b")).operator_key())?;
    eventually(async || {
        let page = waggle_tests::mcp::Client::new(&metrics, key.trim())?
            .send(reqwest::Method::GET, &[], "")
            .await?
            .2;
        ensure!(page.contains("waggle_federation_differing_records{peer=\"a\"} 2"));
        Ok(())
    })
    .await?;
    b.run("quarantine drop a").await?;
    reports(&a, "b", "refused_by_peer", json!(0)).await?;

    b.run("share a team --direction send").await?;
    reports(&a, "b", "inbound", json!(["*", "team"])).await?;
    // Only the erasure crosses in spite of the rules.
    a.tool("delete_node", json!({"node_id": doomed})).await?;
    let id = erased.as_str().context("an id")?;
    operate(&one, &["erase", "--tenant-id", "dev", "--memory", id])?;
    b.holds("cellar", false).await?;
    reports(&a, "b", "skipped_deletions", json!(1)).await?;
    assert!(operate(&one, &["erase", "--tenant-id", "dev", "--status"])?.contains("Peer b has not confirmed"));
    b.run("share a team --direction both").await?;
    b.holds("number is 4417", false).await?;
    reports(&a, "b", "skipped_deletions", json!(0)).await?;
    one.stop().and(two.stop())
}

#[tokio::test(flavor = "multi_thread")]
async fn a_split_stays_split_and_a_used_name_needs_its_key() -> Result<()> {
    let folder = tempfile::tempdir()?;
    let ([a, b], [one, two]) = pair(folder.path()).await?;
    let alias = "JWTs expire after fifteen minutes";
    let id = a.store("p", "JWT tokens expire after 15 minutes").await?;
    a.store("p", alias).await?;
    a.delivered_to("b").await?;
    let (split, body) = (
        b.agent.at_with("/api/graph/split-alias", "")?,
        json!({"node_id": id, "alias": alias}),
    );
    let headers = [("content-type", "application/json")];
    let (status, _, text) = split.send(reqwest::Method::POST, &headers, &body.to_string()).await?;
    ensure!(status.is_success(), "{text}");
    b.delivered_to("a").await?;
    assert_eq!(a.tool("get_stats", json!({"project": "p"})).await?["total_nodes"], 2);

    a.run("remove b").await?;
    let rebuilt = Dev::start(&folder.path().join("rebuilt"))?;
    assert_fails(a.join(&Site::of(&rebuilt.ready)?, None).await, "another site's key");
    a.join(&b, None).await?;
    one.stop().and(two.stop()).and(rebuilt.stop())
}
