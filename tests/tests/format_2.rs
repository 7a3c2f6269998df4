//! A data directory written by the release of format 2 (tests/fixtures/format-2.sh) opens whole, and is brought up to date.

use std::process::Command;

use anyhow::{Result, ensure};
use serde_json::{Value, json};
use waggle_tests::server::Dev;
use waggle_tests::site::{Site, eventually};
use waggle_tests::workspace;

pub(crate) fn unpack(name: &str) -> Result<tempfile::TempDir> {
    let folder = tempfile::tempdir()?;
    let mut unpack = Command::new("tar");
    unpack.args(["--no-same-owner", "-xzf"]).current_dir(&folder);
    ensure!(
        unpack
            .arg(workspace::root().join(format!("tests/fixtures/{name}.tar.gz")))
            .status()?
            .success()
    );
    Ok(folder)
}

/// Starts a server on a fixture, and checks that it lists what the release listed.
pub(crate) async fn open_unchanged(name: &str) -> Result<(tempfile::TempDir, Dev, Site)> {
    let folder = unpack(name)?;
    let dev = Dev::start(&folder.path().join("data"))?;
    let site = Site::of(&dev.ready)?;
    for list in ["nodes", "edges", "transcripts"] {
        let expected: Value = serde_json::from_slice(&std::fs::read(folder.path().join(format!("{list}.json")))?)?;
        assert!(expected[list][0].is_object(), "{expected}");
        let query = if list == "transcripts" {
            ""
        } else {
            "include_invalidated=true"
        };
        let listed = crate::format_1::as_released(site.get(&format!("/api/graph/{list}"), query).await?[list].take());
        assert_eq!(listed, expected[list]);
    }
    Ok((folder, dev, site))
}

#[tokio::test(flavor = "multi_thread")]
async fn released_data_opens_unchanged_gains_sentence_vectors_and_is_rechecked() -> Result<()> {
    let (_folder, dev, site) = open_unchanged("format-2").await?;

    // Only the vector of the sentence itself is this close to it.
    let sentence = "My daughter is allergic to walnuts and most other nuts.";
    let question = json!({"query": sentence, "project": "p", "retrieval_mode": "replay", "explain": true});
    eventually(async || {
        let found = site.tool("query_graph", question.clone()).await?;
        assert!(
            found["warnings"].is_null(),
            "no turn loses its vector meanwhile: {found}"
        );
        ensure!(found["explain"]["best_cosine"].as_f64() > Some(0.98), "{found}");
        Ok(())
    })
    .await?;

    // That release let a statement of 2024 close one of 2026.
    let is_current = async || {
        let found = site
            .tool("query_graph", json!({"query": "Redis", "retrieval_mode": "graph"}))
            .await?;
        anyhow::Ok(found["nodes"].to_string().contains("We use Redis"))
    };
    ensure!(!is_current().await?);
    let mut recheck = Command::new(workspace::binary()?);
    recheck.args(["memory", "recheck", "--undo", "--url", &dev.mcp_url]);
    ensure!(recheck.env("WAGGLE_KEY", &dev.api_key).status()?.success());
    ensure!(is_current().await?);
    dev.stop()
}
