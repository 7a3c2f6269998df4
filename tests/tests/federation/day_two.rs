//! What happens to sites that have shared for a while: a new key, a wrong clock, ageing, long histories and a mistaken deletion.

use anyhow::{Context, Result, ensure};
use serde_json::{Value, json};
use tokio::process::Command;
use waggle_config::runtime::clock::OFFSET_VARIABLE;
use waggle_tests::company::Caller;
use waggle_tests::mcp::Client;
use waggle_tests::operator::Operator;
use waggle_tests::server::Dev;
use waggle_tests::site::{Site, eventually};
use waggle_tests::workspace;

use super::assert_fails;
use super::operating::pair;

async fn apply_policy(dev: &Dev, policy: &str) -> Result<()> {
    let file = tempfile::NamedTempFile::new()?;
    std::fs::write(&file, policy)?;
    let line = format!("policy apply {} --tenant dev", file.path().display());
    Operator::of_cluster(dev)?.run(&line).await.map(drop)
}

/// Over REST, because a debug build takes seconds to cut a long text to the size of an MCP response.
async fn edit(site: &Site, id: &Value, content: &str) -> Result<()> {
    let body = json!({"node_id": id, "content": content}).to_string();
    let route = site.agent.at("/api/tools/update_node")?;
    let (status, _, text) = route.send(reqwest::Method::POST, &[], &body).await?;
    ensure!(status.is_success(), "{status} {text}");
    Ok(())
}

async fn administrator(dev: &Dev) -> Result<Client> {
    let key = Operator::of(dev)?
        .run("key create --name admin --scopes graph:read,graph:write,admin:write")
        .await?;
    Client::new(&dev.mcp_url, key["raw_api_key"].as_str().context("the key")?)
}

async fn backup(site: &Site) -> Result<String> {
    let export = site.agent.at_with("/api/graph/export", "format=json")?;
    Ok(export.send(reqwest::Method::GET, &[], "").await?.2)
}

async fn post(client: &Client, path: &str, query: &str, body: &str) -> Result<Value> {
    let (status, _, text) = client
        .at_with(path, query)?
        .send(reqwest::Method::POST, &[], body)
        .await?;
    ensure!(status.is_success(), "{path}: {text}");
    Ok(serde_json::from_str(&text)?)
}

#[tokio::test(flavor = "multi_thread")]
async fn a_site_keeps_its_identity_through_a_new_key() -> Result<()> {
    let folder = tempfile::tempdir()?;
    let ([a, b], [one, two]) = pair(folder.path()).await?;
    let id = a.store("p", "The ferry leaves at dawn").await?;
    b.holds("ferry", true).await?;

    let old = a.run("list").await?["fingerprint"].take();
    let new = a.run("rotate-key").await?["fingerprint"].take();
    assert_ne!(old, new);
    edit(&b, &id, "The ferry leaves at dusk").await?;
    a.store("p", "Visitor badges are blue").await?;
    assert_fails(b.run("trust a SHA256:short").await, "fingerprint");
    b.run(&format!("trust a {}", new.as_str().context("a fingerprint")?))
        .await?;
    a.run("resume b").await?;
    a.holds("dusk", true).await?;
    b.holds("badges", true).await?;
    b.delivered_to("a").await?;
    assert_eq!(a.run("verify b --dry-run").await?["equal"], true);
    one.stop().and(two.stop())
}

#[tokio::test(flavor = "multi_thread")]
async fn an_export_brings_back_what_was_deleted_and_never_what_was_erased() -> Result<()> {
    let folder = tempfile::tempdir()?;
    let ([a, b], [one, two]) = pair(folder.path()).await?;
    let deleted = a.store("p", "The ferry leaves at dawn").await?;
    let kept = a.store("p", "The canteen opens at noon").await?;
    a.tool(
        "store_edge",
        json!({"source_id": deleted, "target_id": kept, "relationship": "depends_on"}),
    )
    .await?;
    let searched = a.store("p", "The door code is zqsearched").await?;
    let late = a.store("p", "The safe is behind zqlate").await?;
    a.store("p", "Invoices go to zqthere").await?;
    a.delivered_to("b").await?;
    let export = backup(&a).await?;

    a.tool("delete_node", json!({"node_id": searched})).await?;
    Operator::of(&one)?.run("erase --pattern zqsearched").await?;
    Operator::of(&two)?.run("erase --pattern zqthere").await?;
    for id in [&deleted, &late] {
        b.tool("delete_node", json!({"node_id": id})).await?;
    }
    b.delivered_to("a").await?;
    Operator::of(&two)?
        .run(&format!("erase --memory {}", late.as_str().context("an ID")?))
        .await?;
    b.delivered_to("a").await?;
    post(&a.agent, "/api/graph/import", "", &export).await?;
    assert!(!a.export().await?.contains("ferry"));

    let admin = administrator(&one).await?;
    for _ in 0..2 {
        post(&admin, "/api/graph/import", "undelete=true", &export).await?;
    }
    a.delivered_to("b").await?;
    for site in [&a, &b] {
        let left = site.export().await?;
        assert!(
            left.contains("ferry")
                && left.contains("depends_on")
                && !["zqsearched", "zqlate", "zqthere"]
                    .iter()
                    .any(|word| left.contains(word)),
            "{left}"
        );
        assert_eq!(site.tool("get_stats", json!({})).await?["total_nodes"], 2);
    }
    Operator::of(&one)?
        .run(&format!("erase --memory {}", deleted.as_str().context("an ID")?))
        .await?;
    b.holds("ferry", false).await?;
    one.stop().and(two.stop())
}

#[tokio::test(flavor = "multi_thread")]
async fn an_erased_memory_does_not_return_as_its_merged_twin() -> Result<()> {
    let folder = tempfile::tempdir()?;
    let ([a, b], [one, two]) = pair(folder.path()).await?;
    a.run("pause b").await?;
    let id = a.store("p", "Bob takes insulin daily").await?;
    b.store("p", "Bob takes insulin daily").await?;
    let exports = [backup(&a).await?, backup(&b).await?];
    a.run("resume b").await?;
    for (site, peer) in [(&a, "b"), (&b, "a"), (&a, "b")] {
        site.delivered_to(peer).await?;
    }
    Operator::of(&one)?
        .run(&format!("erase --memory {}", id.as_str().context("an ID")?))
        .await?;
    a.delivered_to("b").await?;
    for (site, dev) in [(&a, &one), (&b, &two)] {
        let admin = administrator(dev).await?;
        for export in &exports {
            post(&admin, "/api/graph/import", "undelete=true", export).await?;
        }
        assert!(!site.export().await?.contains("insulin"));
    }
    one.stop().and(two.stop())
}

#[tokio::test(flavor = "multi_thread")]
async fn a_peer_with_the_same_redaction_rules_refuses_nothing() -> Result<()> {
    let folder = tempfile::tempdir()?;
    let ([a, b], [one, two]) = pair(folder.path()).await?;
    for dev in [&one, &two] {
        apply_policy(dev, "[redaction]\nmask = [\"credentials\"]\n").await?;
    }
    for (project, value) in [("masked", "hunter2hunter2"), ("variable", "myValue")] {
        let message = format!(
            "We decided to use the following for the nightly export of the old ledger system, The staging password: {value}."
        );
        a.tool(
            "observe_conversation",
            json!({"project": project, "user_message": message, "assistant_response": "Noted."}),
        )
        .await?;
        // A conversation makes no memory of a clause with a mask.
        a.tool("decompose_and_store", json!({"project": project, "content": message}))
            .await?;
    }
    a.delivered_to("b").await?;
    let (sent, received) = (
        a.tool("get_stats", json!({})).await?,
        b.tool("get_stats", json!({})).await?,
    );
    assert!(
        sent["total_nodes"].as_u64() >= Some(2) && sent["total_nodes"] == received["total_nodes"],
        "{sent} {received}"
    );
    one.stop().and(two.stop())
}

#[tokio::test(flavor = "multi_thread")]
async fn a_correction_crosses_after_a_refusal_and_after_many_edits() -> Result<()> {
    let folder = tempfile::tempdir()?;
    let ([a, b], [one, two]) = pair(folder.path()).await?;
    apply_policy(&two, "[redaction]\nmask = [\"email\"]\n").await?;
    let id = a.store("p", "Refunds are paid from Lyon").await?;
    b.holds("Lyon", true).await?;
    edit(&a, &id, "Refunds are paid from Dublin, ask ana@example.org").await?;
    a.delivered_to("b").await?;
    eventually(async || {
        let mut doctor = Command::new(workspace::binary()?);
        let key = folder.path().join("a/secrets/operator-key");
        doctor
            .args(["doctor", "--json", "--key-file"])
            .arg(key)
            .env("HOME", folder.path());
        let output = doctor
            .envs([("WAGGLE_URL", &one.mcp_url), ("WAGGLE_ADMIN_URL", &one.admin_url)])
            .output()
            .await?;
        let report = String::from_utf8(output.stdout)?;
        ensure!(report.contains("\"peers\"") && report.contains("refused"), "{report}");
        Ok(())
    })
    .await?;
    edit(&a, &id, "Refunds are paid from Dublin").await?;
    b.holds("Dublin", true).await?;
    b.holds("ana@", false).await?;

    // Together, these revisions are larger than a record may be.
    a.run("pause b").await?;
    for revision in 0..45 {
        edit(&a, &id, &format!("Revision {revision}. {}", "x".repeat(50_000))).await?;
    }
    edit(&a, &id, "The runbook is in the wiki now").await?;
    a.run("resume b").await?;
    b.holds("wiki", true).await?;
    one.stop().and(two.stop())
}

#[tokio::test(flavor = "multi_thread")]
async fn ageing_and_a_fast_clock_at_one_site_cost_the_other_nothing() -> Result<()> {
    let folder = tempfile::tempdir()?;
    let ([a, b], [one, two]) = pair(folder.path()).await?;
    a.run("share b * --turns").await?;
    b.run("share a * --turns").await?;
    let turn =
        json!({"project": "p", "role": "user", "text": "Minutes of the audit call", "observed_at": "2020-01-01"});
    post(&a.agent, "/api/transcripts", "", &turn.to_string()).await?;
    let doomed = b.store("p", "The ferry leaves at dawn").await?;
    b.holds("Minutes", true).await?;
    a.holds("ferry", true).await?;
    apply_policy(&two, "[transcripts]\ndefault_ttl_secs = 1\narchive_grace_secs = 1\n").await?;
    eventually(async || {
        post(&b.agent, "/api/transcripts/sweep", "", "{}").await?;
        ensure!(!b.export().await?.contains("Minutes"));
        Ok(())
    })
    .await?;
    two.stop()?;

    let fast = Dev::start_in(&folder.path().join("b"), &[], &[(OFFSET_VARIABLE, "32400000")])?;
    Site::of(&fast.ready)?.store("q", "Written nine hours ahead").await?;
    fast.stop()?;
    let two = Dev::start(&folder.path().join("b"))?;
    Site::of(&two.ready)?
        .tool("delete_node", json!({"node_id": doomed}))
        .await?;
    a.holds("ferry", false).await?;
    a.holds("Minutes", true).await?;
    one.stop().and(two.stop())
}

#[tokio::test(flavor = "multi_thread")]
async fn a_question_about_work_finds_somebody_who_is_only_known_at_a_peer() -> Result<()> {
    let folder = tempfile::tempdir()?;
    let ([a, b], [one, two]) = pair(folder.path()).await?;
    a.run("share b * --turns").await?;
    b.run("share a * --turns").await?;
    let kei = Caller::operator(&one)?.issue("Kei", json!({})).await?;
    assert_eq!(kei.say("p", "fair", "Rebuild the spring catalogue").await?.0, 200);
    let agent = b.agent.at("/mcp/agent")?;
    let is_listed = async |query: &str| {
        let found = agent.call("query_graph", json!({"query": query})).await?.ok()?;
        anyhow::Ok(found.text.contains("conversations by their titles"))
    };
    eventually(async || {
        ensure!(
            is_listed("What did Kei work on?").await?,
            "Kei's conversation is not listed"
        );
        Ok(())
    })
    .await?;
    assert!(is_listed("What did codex work on?").await?);
    assert!(!is_listed("Did the catalogue work?").await?);
    one.stop().and(two.stop())
}
