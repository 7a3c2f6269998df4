//! A data directory written by the release of format 3 (tests/fixtures/format-3.sh) opens whole.

use anyhow::Result;
use serde_json::json;

use crate::format_2::open_unchanged;

#[tokio::test(flavor = "multi_thread")]
async fn released_data_opens_unchanged_and_its_rewording_can_be_cleared() -> Result<()> {
    let (_folder, dev, site) = open_unchanged("format-3").await?;
    let people = site.get("/api/people/names", "").await?["people"].take();
    let theirs = site
        .get(
            "/api/graph/nodes",
            &format!("person={}", people[0]["id"].as_str().unwrap_or("none")),
        )
        .await?;
    let all = site.get("/api/graph/nodes", "").await?;
    assert_eq!(
        theirs["nodes"].as_array().map(Vec::len),
        all["nodes"].as_array().map(Vec::len)
    );
    site.tool(
        "clear_session",
        json!({"project": "p", "session_id": "later", "confirm": true}),
    )
    .await?;
    let briefing = site.tool("prime_context", json!({"project": "p"})).await?;
    assert!(briefing.to_string().contains("We use Redis for sessions"), "{briefing}");

    // That release took two fields of a report for a contradiction.
    assert_eq!(site.tool("get_stats", json!({})).await?["open_conflicts"], 1);
    assert_eq!(briefing["conflicts"], json!([]));
    let page = site.get("/api/page", "project=p").await?.to_string();
    assert!(
        page.contains("File: src/a.rs") && !page.contains("conflicts with"),
        "{page}"
    );
    dev.stop()
}
