//! An erasure removes what was made from a text, spares what only stood beside it, and reports what it could not remove.

use anyhow::{Context, Result, ensure};
use reqwest::Method;
use serde_json::{Value, json};
use waggle_tests::operator::Operator;
use waggle_tests::site::Site;
use waggle_tests::world::World;

/// Only REST takes metadata.
async fn send(site: &Site, method: Method, path: &str, body: Value) -> Result<()> {
    let (status, _, text) = site.agent.at(path)?.send(method, &[], &body.to_string()).await?;
    ensure!(status.is_success(), "{text}");
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn what_was_made_from_a_text_goes_with_it() -> Result<()> {
    let world = World::start()?;
    let (site, operator) = (Site::of(&world.dev.ready)?, Operator::of(&world.dev)?);
    let sentence = "We decided to buy Zqharbour Ltd in March, because their routing patents expire late.";
    let message = format!("{sentence} I prefer short release notes.");
    let turn = json!({"project": "p", "user_message": message, "assistant_response": "Noted."});
    site.tool("observe_conversation", turn).await?;
    let notes = json!({"project": "q", "content": format!("{sentence}\nThe canteen opens at noon.")});
    site.tool("decompose_and_store", notes).await?;
    let wrapped = json!({"note": sentence.replace(", ", ",\n")});
    let node =
        json!({"project": "r", "node_type": "note", "label": "Deal", "content": "See the note", "metadata": wrapped});
    send(&site, Method::POST, "/api/graph/nodes", node).await?;
    site.store("unrelated", "We decided to buy").await?;

    let (code, report, errors) = operator.attempt("erase --stdin", sentence).await?;
    assert_eq!((code, &report["residue"]), (Some(0), &Value::Null), "{errors}");
    let left = site.export().await?.to_lowercase();
    assert!(!left.contains("zqharbour") && !left.contains("patents"), "{left}");
    assert!(
        left.contains("short release notes") && left.contains("canteen"),
        "{left}"
    );
    assert!(left.contains("\"we decided to buy\""), "{left}");
    let (code, _, errors) = operator.attempt("erase --stdin", "e\u{200b}\u{200b}\u{200b}").await?;
    assert!(code != Some(0) && errors.contains("at least 4"), "{errors}");
    world.stop()
}

#[tokio::test(flavor = "multi_thread")]
async fn erasing_a_session_undoes_what_its_duplicate_write_merged_in() -> Result<()> {
    let world = World::start()?;
    let (site, operator) = (Site::of(&world.dev.ready)?, Operator::of(&world.dev)?);
    for (session, word) in [("first", "kept"), ("second", "zqmerged")] {
        let node = json!({
            "project": "p", "session_id": session, "node_type": "fact", "label": "Queue", "content": "We use Kafka",
            "tags": [word], "metadata": (session == "second").then(|| json!({word: word})),
        });
        send(&site, Method::POST, "/api/graph/nodes", node).await?;
    }
    let edited = site.store("p", "Badges are blue").await?;
    let duplicate = json!({
        "project": "p", "session_id": "second", "node_type": "fact", "label": "Badges", "content": "Badges are blue",
        "metadata": {"note": "zqmerged"},
    });
    send(&site, Method::POST, "/api/graph/nodes", duplicate).await?;
    let path = format!("/api/graph/nodes/{}", edited.as_str().context("an ID")?);
    send(&site, Method::PATCH, &path, json!({"metadata": {"owner": "zqlater"}})).await?;
    assert!(site.export().await?.contains("zqmerged"));
    operator.erase("--session second").await?;
    let left = site.export().await?;
    assert!(left.contains("zqlater"), "{left}");
    assert!(!left.contains("zqmerged") && left.contains("[\"kept\"]"), "{left}");
    world.stop()
}

#[tokio::test(flavor = "multi_thread")]
async fn text_that_cannot_be_removed_fails_the_erasure() -> Result<()> {
    let world = World::start()?;
    let (site, operator) = (Site::of(&world.dev.ready)?, Operator::of(&world.dev)?);
    site.store("zqproject", "The canteen opens at noon").await?;
    let (code, report, errors) = operator.attempt("erase --stdin", "zqproject").await?;
    assert_eq!(code, Some(9), "{report} {errors}");
    assert!(
        report["residue"].is_object() && errors.contains("still found"),
        "{report} {errors}"
    );
    world.stop()
}
