//! What an erasure and a clear reach once the rules have changed.

use std::path::Path;

use anyhow::{Result, ensure};
use serde_json::json;
use waggle_tests::company::{ALL, Caller, text};
use waggle_tests::operator::Operator;
use waggle_tests::server::{Dev, isolated};
use waggle_tests::site::{Site, eventually};
use waggle_tests::workspace;

use super::operating::{pair, reports};

async fn erase(dev: &Dev, selector: &str) -> Result<()> {
    Operator::of(dev)?.erase(selector).await.map(drop)
}

#[tokio::test(flavor = "multi_thread")]
async fn after_unshare_an_erasure_takes_only_our_own_words_and_a_deletion_stays_here() -> Result<()> {
    let folder = tempfile::tempdir()?;
    let ([a, b], [one, two]) = pair(folder.path()).await?;
    let ana = Caller::operator(&one)?.issue("Ana", json!({})).await?;
    ana.store("p", "The safe is behind zqalone").await?;
    let rewritten = ana.store("p", "Invoices go to zqfirst").await?;
    let edited = a.store("p", "The ferry leaves at dawn").await?;
    let deleted = a.store("p", "The canteen opens at noon").await?;
    let theirs = b.store("p", "Badges are blue").await?;
    b.holds("canteen", true).await?;
    ana.tool(
        "update_node",
        json!({"node_id": edited, "content": "The ferry leaves zqedit"}),
    )
    .await?;
    b.holds("zqedit", true).await?;
    a.holds("Badges", true).await?;
    a.tool(
        "update_node",
        json!({"node_id": theirs, "content": "Badges are zqours"}),
    )
    .await?;
    a.delivered_to("b").await?;
    a.run("unshare b *").await?;
    b.run("unshare a *").await?;

    b.tool(
        "update_node",
        json!({"node_id": rewritten, "content": "Invoices go to Lyon"}),
    )
    .await?;
    a.tool("delete_node", json!({"node_id": deleted})).await?;
    erase(&one, &format!("--memory {}", text(&theirs, ""))).await?;
    erase(
        &one,
        &format!("--author {}", text(&ana.get("/api/me").await?, "/author")),
    )
    .await?;
    b.holds("zq", false).await?;
    let left = b.export().await?;
    for kept in ["Lyon", "at dawn", "canteen", "Badges are blue"] {
        assert!(left.contains(kept), "{kept}: {left}");
    }
    a.run("share b other").await?;
    // The ordinary deletion, and the erasure of the peer's own memory.
    reports(&a, "b", "skipped_deletions", json!(2)).await?;
    one.stop().and(two.stop())
}

#[tokio::test(flavor = "multi_thread")]
async fn an_erasure_passes_a_hub_that_has_restricted_the_project() -> Result<()> {
    let folder = tempfile::tempdir()?;
    let ([hub, b], [one, two]) = pair(folder.path()).await?;
    let three = Dev::start(&folder.path().join("c"))?;
    let c = Site::of(&three.ready)?;
    let invited = hub.run("invite c --share * --transit").await?;
    c.run(&format!("accept {} --yes", text(&invited, "/invitation")))
        .await?;
    let first = b.store("p", "The door code is zqfirst").await?;
    let second = b.store("q", "The safe is behind zqsecond").await?;
    c.holds("zqsecond", true).await?;

    let lead = Caller::operator(&one)?.issue("Lead", json!({"scopes": ALL})).await?;
    lead.set_members(json!({"name": "p", "members": ["Lead"]})).await?;
    erase(&two, &format!("--memory {}", text(&first, ""))).await?;
    c.holds("zqfirst", false).await?;
    // The hub's own words stay everywhere.
    let third = b.store("r", "Invoices go to zqthird").await?;
    c.holds("zqthird", true).await?;
    b.run("share a r --direction none").await?;
    hub.tool(
        "update_node",
        json!({"node_id": third, "content": "Invoices go to Lyon"}),
    )
    .await?;
    c.holds("Lyon", true).await?;
    erase(&two, &format!("--memory {}", text(&third, ""))).await?;
    c.holds("zqthird", false).await?;
    // The feed still brings this one to the hub.
    hub.run("unshare c *").await?;
    erase(&two, &format!("--memory {}", text(&second, ""))).await?;
    c.holds("zqsecond", false).await?;
    assert!(hub.export().await?.contains("Lyon") && c.export().await?.contains("Lyon"));
    one.stop().and(two.stop()).and(three.stop())
}

#[tokio::test(flavor = "multi_thread")]
async fn only_its_writers_erasure_passes_a_second_hub_that_no_longer_shares() -> Result<()> {
    let folder = tempfile::tempdir()?;
    let ([first_hub, writer], [one, two]) = pair(folder.path()).await?;
    let three = Dev::start(&folder.path().join("c"))?;
    let four = Dev::start(&folder.path().join("d"))?;
    let second_hub = Site::of(&three.ready)?;
    let last = Site::of(&four.ready)?;
    for (hub, name, next) in [(&first_hub, "c", &second_hub), (&second_hub, "d", &last)] {
        let invited = hub.run(&format!("invite {name} --share * --transit")).await?;
        next.run(&format!("accept {} --yes", text(&invited, "/invitation")))
            .await?;
    }
    let kept = writer.store("p", "The ferry leaves at dawn").await?;
    let erased = writer.store("p", "The door code is zqcode").await?;
    last.holds("zqcode", true).await?;
    second_hub.run("unshare d *").await?;

    erase(&one, &format!("--memory {}", text(&kept, ""))).await?;
    second_hub.holds("ferry", false).await?;
    erase(&two, &format!("--memory {}", text(&erased, ""))).await?;
    last.holds("zqcode", false).await?;
    assert!(last.export().await?.contains("ferry"));
    one.stop().and(two.stop()).and(three.stop()).and(four.stop())
}

#[tokio::test(flavor = "multi_thread")]
async fn an_erasures_report_names_a_removed_peer_that_had_the_text() -> Result<()> {
    let folder = tempfile::tempdir()?;
    let ([a, b], [one, two]) = pair(folder.path()).await?;
    let id = a.store("p", "The door code is zqcode").await?;
    b.holds("zqcode", true).await?;
    a.delivered_to("b").await?;
    a.run("remove b").await?;
    let report = Operator::of(&one)?
        .run(&format!("erase --memory {}", text(&id, "")))
        .await?;
    assert_eq!(report["unconfirmed_peers"], json!(["b"]), "{report}");
    one.stop().and(two.stop())
}

#[tokio::test(flavor = "multi_thread")]
async fn an_erasure_reaches_a_peer_that_has_silently_stopped_pulling() -> Result<()> {
    let folder = tempfile::tempdir()?;
    let ([a, b], [one, two]) = pair(folder.path()).await?;
    a.run("share b * --direction send").await?;
    b.run("share a * --direction receive").await?;
    let id = a.store("p", "The door code is zqcode").await?;
    b.holds("zqcode", true).await?;
    for command in ["pause a", "unshare a *", "resume a"] {
        b.run(command).await?;
    }
    erase(&one, &format!("--memory {}", text(&id, ""))).await?;
    b.holds("zqcode", false).await?;
    one.stop().and(two.stop())
}

#[tokio::test(flavor = "multi_thread")]
async fn a_clear_names_the_sites_that_lose_records_and_evict_counts_what_it_keeps() -> Result<()> {
    let folder = tempfile::tempdir()?;
    let ([a, b], [one, two]) = pair(folder.path()).await?;
    a.store("p", "The ferry leaves at dawn").await?;
    b.store("own", "Badges are blue").await?;
    b.holds("ferry", true).await?;
    b.store("p", "The ferry leaves at dawn").await?;
    let lead = Caller::operator(&two)?.issue("Lead", json!({"scopes": ALL})).await?;
    let preview = async |project| {
        lead.tool("clear_project", json!({"project": project, "dry_run": true}))
            .await
    };
    assert!(preview("own").await?["sites"].is_null());
    eventually(async || {
        let said = preview("p").await?;
        ensure!(
            said["sites"] == json!(["a"]) && text(&said, "/warning").contains("evict"),
            "{said}"
        );
        Ok(())
    })
    .await?;
    b.run("unshare a *").await?;
    assert_eq!(b.run("evict a p").await?["kept"], 1);
    one.stop().and(two.stop())
}

/// Imports one folder with these pages, with the server's own key.
fn import(dev: &Dev, folder: &Path, project: &str, pages: &[(&str, &str)]) -> Result<()> {
    std::fs::create_dir_all(folder)?;
    for (name, text) in pages {
        std::fs::write(folder.join(name), text)?;
    }
    let mut command = isolated(&workspace::binary()?, folder);
    command.args([
        "import",
        "--documents",
        "--source",
        "wiki",
        "--no-strict",
        "--project",
        project,
    ]);
    command.env("WAGGLE_URL", &dev.mcp_url).env("WAGGLE_KEY", &dev.api_key);
    let output = command.arg(folder).output()?;
    ensure!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn a_peer_spares_an_imported_source_and_holds_what_an_owed_erasure_took() -> Result<()> {
    const SENTENCE: &str = "At night, call zqvolkov on his private number.";
    let folder = tempfile::tempdir()?;
    let ([a, b], [one, two]) = pair(folder.path()).await?;
    let wiki = folder.path().join("wiki");
    let night = format!("# Night\nStay calm. {SENTENCE}\n# Pets\nDogs are welcome.\n");
    import(&one, &wiki, "p", &[("night.md", &night)])?;
    b.holds("zqvolkov", true).await?;
    let theirs = Operator::of(&two)?;
    theirs.run("retention set --enabled true --days 90").await?;
    eventually(async || {
        let status = theirs.run("retention status").await?;
        ensure!(status["spared_sources"] == 1, "{status}");
        Ok(())
    })
    .await?;

    // The leader keeps what this import has read of the erasures.
    let own = folder.path().join("own");
    import(
        &two,
        &own,
        "p",
        &[("night.md", &night), ("lunch.md", "Lunch is at noon.")],
    )?;
    a.run("unshare b *").await?;
    let (code, _, errors) = Operator::of(&one)?.attempt("erase --stdin", "zqvolkov").await?;
    ensure!(code == Some(0), "{errors}");
    b.holds("zqvolkov", false).await?;
    let duty = format!("# Duty\nThe rota is weekly. {SENTENCE}\n");
    import(&two, &own, "p", &[("duty.md", &duty)])?;
    let left = b.export().await?;
    assert!(!left.contains("rota is weekly") && !left.contains("zqvolkov"), "{left}");
    one.stop().and(two.stop())
}
