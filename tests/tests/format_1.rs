//! A data directory written by the release of format 1 (tests/fixtures/format-1.sh) opens whole, and can be shared.

use std::process::Command;

use anyhow::{Result, ensure};
use serde_json::{Value, json};
use waggle_tests::server::Dev;
use waggle_tests::site::Site;
use waggle_tests::workspace;

#[tokio::test(flavor = "multi_thread")]
async fn released_data_opens_unchanged_and_reaches_a_peer() -> Result<()> {
    let folder = tempfile::tempdir()?;
    let archive = workspace::root().join("tests/fixtures/format-1.tar.gz");
    ensure!(
        Command::new("tar")
            .args(["--no-same-owner", "-xzf"])
            .arg(archive)
            .current_dir(&folder)
            .status()?
            .success()
    );
    let old = Dev::start(&folder.path().join("data"))?;
    let a = Site::of(&old.ready)?;
    for list in ["nodes", "edges", "transcripts"] {
        let expected: Value = serde_json::from_slice(&std::fs::read(folder.path().join(format!("{list}.json")))?)?;
        assert!(expected[list][0].is_object(), "{expected}");
        assert_eq!(
            as_released(a.get(&format!("/api/graph/{list}"), "").await?[list].take()),
            expected[list]
        );
    }
    let question = json!({"query": "which message broker", "project": "shared"});
    assert!(
        a.tool("query_graph", question.clone()).await?["nodes"][0]
            .to_string()
            .contains("Kafka")
    );

    let new = Dev::start(&folder.path().join("new"))?;
    let b = Site::of(&new.ready)?;
    a.join(&b, None).await?;
    a.run("share b shared --turns").await?;
    b.run("share a shared --turns").await?;
    a.delivered_to("b").await?;
    assert_eq!(b.tool("query_graph", question).await?["nodes"][0]["origin_site"], "a");

    // That release merged two opposites and closed a memory that still holds. Undoing both reaches the peer.
    let mut recheck = Command::new(workspace::binary()?);
    recheck
        .args(["memory", "recheck", "--undo", "--url", &old.mcp_url])
        .env("WAGGLE_KEY", &old.api_key);
    ensure!(recheck.status()?.success());
    a.delivered_to("b").await?;
    for site in [&a, &b] {
        let nodes = site.get("/api/graph/nodes", "").await?;
        for content in ["Retry when status == 503", "Retry when status != 503", "We use MongoDB"] {
            let is_current = |node: &Value| node["content"] == content && node["state"] == "current";
            assert!(
                nodes["nodes"]
                    .as_array()
                    .is_some_and(|nodes| nodes.iter().any(is_current)),
                "{content}: {nodes}"
            );
        }
    }
    assert_eq!(a.run("verify b --dry-run").await?["equal"], true);
    old.stop().and(new.stop())
}

/// A listing without the fields about people, which no earlier release has.
pub(crate) fn as_released(mut listed: Value) -> Value {
    for record in listed
        .as_array_mut()
        .into_iter()
        .flatten()
        .filter_map(Value::as_object_mut)
    {
        record.retain(|name, _| !["person", "written_by", "written_as"].contains(&name.as_str()));
    }
    listed
}
