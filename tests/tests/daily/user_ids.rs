//! An application names its user with `user_id`, in every call.

use anyhow::Result;
use serde_json::{Value, json};
use waggle_tests::company::{Caller, note, text};

use super::{Office, list};

/// What the packages make of the ID `Ana/Ölund 東京`.
const HASHED: &str = "app/users/h.02c0e96717f6a302ba7df1bac81546f7";

fn with_user(mut arguments: Value, user: impl Into<Value>) -> Value {
    arguments["user_id"] = user.into();
    arguments
}

async fn finds(app: &Caller, user: &str, words: &str) -> Result<bool> {
    let search = json!({"project": "app", "user_id": user, "query": words});
    Ok(app.call("POST /api/search", search).await?.to_string().contains(words))
}

#[tokio::test(flavor = "multi_thread")]
async fn every_door_confines_a_call_to_its_user() -> Result<()> {
    let office = Office::start().await?;
    let app = office.operator.issue("app", json!({"service": true})).await?;
    app.store(HASHED, "Keeps bees").await?;
    assert!(finds(&app, "Ana/Ölund 東京", "Keeps bees").await?);

    let stored = app
        .tool("store_node", with_user(note("app", "Rows on Sundays"), 7))
        .await?;
    assert_eq!(stored["project"], "app/users/7");
    app.agent("store_node", with_user(note("app", "Plays the oboe"), "7"))
        .await?;
    let messages = [json!({"role": "user", "content": "I live at 3 Birch Road."})];
    let handoff = json!({"project": "app", "user_id": 7, "session_id": "s", "messages": messages});
    let report = app.call("POST /api/transcripts/handoff", handoff).await?;
    assert_eq!(
        (&report["scope"]["project"], &report["warnings"]),
        (&json!("app/users/7"), &json!([]))
    );
    for words in ["Rows on Sundays", "Plays the oboe", "Birch Road"] {
        assert!(
            finds(&app, "7", words).await? && !finds(&app, "8", words).await?,
            "{words}"
        );
        assert!(!office.ben.finds(words, words).await?, "{words}");
    }

    let path = format!("/api/graph/nodes/{}?project=app&user_id=", text(&stored, "/id"));
    for method in ["GET", "DELETE"] {
        assert_eq!(
            app.send(&format!("{method} {path}8"), &json!({})).await?.0,
            404,
            "{method}"
        );
        assert_eq!(
            app.send(&format!("{method} {path}7"), &json!({})).await?.0,
            200,
            "{method}"
        );
    }
    let search =
        |user: &str| json!({"name": "search", "arguments": {"query": "oboe", "project": "app", "user_id": user}});
    for (user, is_found) in [("7", true), ("8", false)] {
        let found = app.rpc("/mcp/research", "tools/call", search(user)).await?;
        assert_eq!(found.contains("Plays the oboe"), is_found, "{found}");
    }
    assert!(!app.rpc("/mcp", "tools/list", json!({})).await?.contains("user_id"));
    office.dev.stop()
}

#[tokio::test(flavor = "multi_thread")]
async fn a_user_who_is_missing_contradicted_or_stored_in_another_form_is_refused() -> Result<()> {
    let office = Office::start().await?;
    let app = office.operator.issue("app", json!({"service": true})).await?;
    app.store("app/users/Ida", "Keeps hens").await?;
    app.store("app/users/otto", "Keeps geese").await?;
    let as_otto = app.with_header("waggle-user", "app/users/otto");
    for (caller, project, user, status) in [
        (&app, "app", json!(null), 400),
        (&app, "app", json!(""), 400),
        (&app, "", json!("otto"), 400),
        (&app, "app/users/otto", json!("ben"), 400),
        (&app, "app", json!("Ida"), 400),
        (&app, "app", json!("ida"), 400),
        (&as_otto, "app", json!("ben"), 403),
        (&as_otto, "", json!("otto"), 200),
        (&app, "app", json!("Otto"), 200),
    ] {
        let arguments = with_user(note(project, "Keeps ducks"), user);
        let (given, reply) = caller.send("POST /api/tools/store_node", &arguments).await?;
        assert_eq!(given, status, "{arguments}: {reply}");
    }
    let message = json!({"role": "user", "content": "Keeps ducks", "user_id": "otto"});
    let handoff = json!({"project": "app", "messages": [message]});
    assert_eq!(app.send("POST /api/transcripts/handoff", &handoff).await?.0, 400);
    let store = json!({"name": "store_node", "arguments": note("app", "Keeps ducks")});
    let reply = app.rpc("/mcp?user_id=otto", "tools/call", store).await?;
    assert!(reply.contains("takes no 'user_id'"), "{reply}");
    assert!(!office.ben.finds("Keeps ducks", "Keeps ducks").await?);
    assert_eq!(list(&app.get("/api/users?project=app").await?, "users")?.len(), 3);
    office.dev.stop()
}
