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

#[tokio::test(flavor = "multi_thread")]
async fn a_change_outlasts_later_requests_and_no_answer_is_quoted() -> Result<()> {
    let office = Office::start().await?;
    let app = office.operator.issue("app", json!({"service": true})).await?;
    record(&app, "first", "I live in Berlin").await?;
    record(&app, "second", "Just moved to Lisbon!").await?;
    for subject in [
        "rain", "snow", "fog", "wind", "hail", "frost", "heat", "dew", "dust", "ice",
    ] {
        record(&app, subject, &format!("Write a haiku about {subject}")).await?;
    }
    let exchange = json!({
        "project": IDA, "session_id": "juice", "user_message": "Can I drink grapefruit juice?",
        "assistant_response": "Better not, because you take sertraline.",
    });
    app.tool("observe_conversation", exchange).await?;
    let told = context(&app, "Is grapefruit juice all right with my medication?").await?;
    assert!(told.contains("Lisbon") && !told.contains("sertraline"), "{told}");
    let listed = app.get(&format!("/api/context/turns?project={IDA}")).await?;
    assert!(listed.to_string().contains("Lisbon"), "{listed}");
    office.dev.stop()
}

#[tokio::test(flavor = "multi_thread")]
async fn a_users_search_has_the_nearest_memories_and_a_teams_only_matches() -> Result<()> {
    let office = Office::start().await?;
    let app = office.operator.issue("app", json!({"service": true})).await?;
    for project in [IDA, "sales"] {
        for fact in ["Prefers email to phone calls", "Is allergic to nuts", "Likes hiking"] {
            app.store(project, fact).await?;
        }
    }
    let search = |project: &str| json!({"project": project, "query": "dietary restrictions"});
    waggle_tests::site::eventually(async || {
        let found = app.call("POST /api/search", search(IDA)).await?;
        let best = &found["results"][0];
        anyhow::ensure!(
            best["content"] == "Is allergic to nuts" && best["score"].is_number(),
            "{found}"
        );
        Ok(())
    })
    .await?;
    assert!(list(&app.call("POST /api/search", search("sales")).await?, "results")?.is_empty());
    office.dev.stop()
}
