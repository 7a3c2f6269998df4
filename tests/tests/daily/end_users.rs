//! An application's user can list and delete what a context says about them.

use anyhow::Result;
use serde_json::json;
use waggle_tests::company::{Caller, text};

use super::{Office, list};

const IDA: &str = "app/users/ida";

async fn record(app: &Caller, session: &str, said: &str) -> Result<()> {
    let exchange = json!({"project": IDA, "session_id": session, "user_message": said, "assistant_response": "Noted."});
    app.tool("observe_conversation", exchange).await.map(drop)
}

async fn context(app: &Caller, query: &str) -> Result<String> {
    let reply = app
        .call("POST /api/context", json!({"project": IDA, "query": query}))
        .await?;
    Ok(reply.to_string())
}

#[tokio::test(flavor = "multi_thread")]
async fn what_the_context_quotes_is_listed_and_leaves_it_when_it_is_deleted() -> Result<()> {
    let office = Office::start().await?;
    let app = office.operator.issue("app", json!({"service": true})).await?;
    record(&app, "first", "I take sertraline every morning").await?;
    record(&app, "second", "I live in Berlin").await?;
    record(&app, "third", "We finally moved to Lisbon last week").await?;
    let told = context(&app, "Which restaurants are near me?").await?;
    assert!(told.contains("sertraline") && told.contains("Lisbon"), "{told}");

    let listed = app.get(&format!("/api/context/turns?project={IDA}")).await?;
    let mut entries = list(&listed, "results")?.clone();
    assert!(entries.iter().all(|entry| entry["content"] != "Noted."), "{listed}");
    entries.retain(|entry| text(entry, "/content").contains("sertraline"));
    assert_eq!(entries.len(), 1, "{listed}");
    let route = format!("DELETE /api/transcripts/{}", text(&entries[0], "/id"));
    app.call(&route, json!({})).await?;
    let told = context(&app, "What do you know about me?").await?;
    assert!(!told.contains("sertraline") && told.contains("Lisbon"), "{told}");

    let of_another = app.get("/api/context/turns?project=app/users/jon").await?;
    assert!(list(&of_another, "results")?.is_empty(), "{of_another}");
    office.dev.stop()
}
