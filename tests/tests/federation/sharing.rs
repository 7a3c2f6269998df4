//! What agents and operators see of two sites.

use anyhow::{Result, ensure};
use serde_json::json;
use waggle_tests::server::Dev;
use waggle_tests::site::{Site, eventually};

use super::assert_fails;

#[tokio::test(flavor = "multi_thread")]
async fn dev_sites_share_one_graph_through_an_outage_and_a_restart() -> Result<()> {
    let folder = tempfile::tempdir()?;
    let start = || {
        let home = folder.path().to_string_lossy();
        let dev = Dev::start_in(
            &folder.path().join("data"),
            &["--sites", "2"],
            &[("WAGGLE_CONFIG_HOME", &home)],
        )?;
        anyhow::Ok((Site::of(&dev.ready)?, Site::of(&dev.ready["sites"][1])?, dev))
    };
    let (a, b, dev) = start()?;
    a.store("sharedx", "The private marker is quince").await?;
    let doomed = a.store("shared/ops", "The pager code is walnut").await?;
    let edited = a.store("shared", "Deploys happen on Friday").await?;
    b.holds("Friday", true).await?;
    let found = b
        .tool("query_graph", json!({"query": "deploys", "project": "shared"}))
        .await?;
    let hit = &found["nodes"][0];
    assert_eq!((&hit["id"], &hit["origin_site"]), (&edited, &json!("site-1")));
    assert!(hit["author"].to_string().contains("site:site-1/key:"), "{hit}");
    let briefing = b.tool("prime_context", json!({"project": "shared"})).await?;
    assert!(briefing["sections"].to_string().contains("site-1"), "{briefing}");

    a.run("pause site-2").await?;
    a.tool("delete_node", json!({"node_id": doomed})).await?;
    b.tool(
        "update_node",
        json!({"node_id": doomed, "content": "The pager code is walnut two"}),
    )
    .await?;
    for (site, day, database) in [(&a, "Monday", "PostgreSQL"), (&b, "Tuesday", "MySQL")] {
        site.tool(
            "update_node",
            json!({"node_id": edited, "content": format!("Deploys happen on {day}")}),
        )
        .await?;
        site.store("shared", "The office has a green door").await?;
        site.store("shared", &format!("We use {database} as the production database"))
            .await?;
    }
    assert_eq!(a.feed("site-2").await?["unconfirmed_deletions"], 1);
    dev.stop()?;

    let (a, b, dev) = start()?;
    a.run("resume site-2").await?;
    for (site, peer) in [(&a, "site-2"), (&b, "site-1"), (&a, "site-2")] {
        site.delivered_to(peer).await?;
    }
    for site in [&a, &b] {
        site.holds("walnut", false).await?;
        let conflicts = site.tool("list_conflicts", json!({"project": "shared"})).await?;
        assert_eq!(conflicts["conflicts"].as_array().map(Vec::len), Some(2), "{conflicts}");
        let stats = site.tool("get_stats", json!({"project": "shared"})).await?;
        assert_eq!(stats["total_nodes"], 5, "two days, two databases and one door");
    }
    b.holds("quince", false).await?;
    assert_eq!(a.run("verify site-2 --dry-run").await?["equal"], true);
    assert_eq!(dev.errors()?, [""; 0]);
    dev.stop()
}

#[tokio::test(flavor = "multi_thread")]
async fn nothing_crosses_without_a_rule_at_both_sites() -> Result<()> {
    let folder = tempfile::tempdir()?;
    let (one, two) = (
        Dev::start(&folder.path().join("a"))?,
        Dev::start(&folder.path().join("b"))?,
    );
    let (a, b) = (Site::of(&one.ready)?, Site::of(&two.ready)?);
    let said = json!({"user_message": "Hello there, marzipan! We decided to use Kafka for events.", "assistant_response": "ok ".repeat(340_000), "project": "team/x", "session_id": "s"});
    a.tool("observe_conversation", said).await?;
    a.store("team/hr", "The salary marker is quince").await?;
    a.join(&b, None).await?;

    a.run("share b team/hr --direction none").await?;
    let plan = a.run("share b team/* --turns --dry-run").await?;
    assert_eq!(plan["outbound"].as_array().map(Vec::len), Some(1), "{plan}");
    assert_eq!(plan["outbound"][0]["turns"], 2);
    b.run("share a *").await?;
    eventually(async || {
        ensure!(b.feed("a").await?["error"].to_string().contains("not_shared"));
        Ok(())
    })
    .await?;

    a.run("share b team/* --turns").await?;
    a.delivered_to("b").await?;
    b.holds("Kafka", true).await?;
    b.holds("marzipan", false).await?;
    b.run("share a * --turns").await?;
    b.holds("marzipan", true).await?;
    b.holds(&"ok ".repeat(339_000), true).await?;
    a.tool(
        "clear_session",
        json!({"session_id": "s", "project": "team/x", "confirm": true}),
    )
    .await?;
    for text in ["marzipan", "Kafka", "quince"] {
        b.holds(text, false).await?;
    }

    assert_fails(a.run("share b te*m").await, "a pattern such as");
    assert_fails(a.run("share c *").await, "no peer 'c'");
    assert_fails(a.run("accept wgsite1_abc").await, "not the complete output");
    a.run("unshare b team/*").await?;
    a.store("team/x", "Written after unsharing").await?;
    a.run("share b other").await?;
    a.store("other", "Written last").await?;
    b.holds("Written last", true).await?;
    b.holds("after unsharing", false).await?;
    a.run("remove b").await?;
    eventually(async || {
        ensure!(
            b.run("show a").await?["peers"][0]["error"]
                .to_string()
                .contains("unknown_site")
        );
        Ok(())
    })
    .await?;
    one.stop().and(two.stop())
}
