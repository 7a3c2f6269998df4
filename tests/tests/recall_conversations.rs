//! Memory over a conversation: replaced statements, client scaffolding and briefings.

use anyhow::{Result, ensure};
use serde_json::{Value, json};
use waggle_tests::mcp::Client;
use waggle_tests::site::eventually;
use waggle_tests::world::{EMBED_ON_WRITE, World};

async fn call(client: &Client, tool: &str, mut arguments: Value) -> Result<Value> {
    arguments["project"] = json!("p");
    Ok(client.call(tool, arguments).await?.ok()?.structured)
}

#[tokio::test(flavor = "multi_thread")]
async fn store_node_closes_what_it_supersedes() -> Result<()> {
    let world = World::start_in(&[EMBED_ON_WRITE])?;
    let client = Client::of(&world.dev)?;
    let fact = |content: &str, old: Value| json!({"label": content, "content": content, "node_type": "fact", "supersedes": old});
    let old = call(&client, "store_node", fact("Standup happens in the kitchen", json!([]))).await?;
    let replacement = fact("Standup: video call from now on", json!([old["id"]]));
    let mut elsewhere = replacement.clone();
    elsewhere["project"] = json!("other");
    ensure!(client.call("store_node", elsewhere).await?.ok().is_err());
    for _ in 0..2 {
        let new = call(&client, "store_node", replacement.clone()).await?;
        ensure!(new["superseded"] == json!([old["id"]]), "{new}");
    }
    let found = call(&client, "query_graph", json!({"query": "standup"})).await?;
    let nodes = found["nodes"].as_array().into_iter().flatten();
    let contents = Vec::from_iter(nodes.map(|node| &node["content"]));
    ensure!(contents == [&replacement["content"]], "{found}");
    world.stop()
}

#[tokio::test(flavor = "multi_thread")]
async fn a_superseded_turn_brings_its_successor() -> Result<()> {
    let world = World::start_in(&[EMBED_ON_WRITE])?;
    let client = Client::of(&world.dev)?;
    let turn = json!({"user_message": "We use Celery for background jobs.", "assistant_response": ""});
    let old = call(&client, "observe_conversation", turn).await?;
    let ids = json!([old["stored_nodes"][0]["id"]]);
    let new = json!({"label": "Huey", "content": "Huey it is", "node_type": "decision", "supersedes": ids});
    call(&client, "store_node", new).await?;
    let found = call(
        &client,
        "query_graph",
        json!({"query": "background jobs", "max_depth": 0}),
    )
    .await?;
    ensure!(found["nodes"][0]["label"] == "Huey", "{found}");
    world.stop()
}

#[tokio::test(flavor = "multi_thread")]
async fn a_change_that_only_the_reply_names_comes_with_the_old_answer() -> Result<()> {
    let world = World::start_in(&[EMBED_ON_WRITE])?;
    let client = Client::of(&world.dev)?;
    let exchanges = [
        (
            "which format do the product thumbnails use",
            "Product thumbnails are encoded as JPEG images.",
        ),
        (
            "where are product thumbnails stored",
            "Product thumbnails are in the media bucket.",
        ),
        ("how big are product thumbnails", "Product thumbnails have 200 pixels."),
        ("who uploads product photos", "The catalogue team uploads them."),
        (
            "pages load slowly on phones. avif from today",
            "Switched the image encoder to AVIF.",
        ),
    ];
    for (day, (user, assistant)) in (1..).zip(exchanges) {
        let turn =
            json!({"user_message": user, "assistant_response": assistant, "observed_at": format!("2024-02-0{day}")});
        call(&client, "observe_conversation", turn).await?;
    }
    let query = json!({"query": "Which image format do product thumbnails use?", "max_nodes": 3, "format": "text"});
    let found = call(&client, "query_graph", query).await?.to_string();
    ensure!(found.contains("JPEG") && found.contains("AVIF"), "{found}");
    let facts = json!({"query": "Which image format do product thumbnails use?", "node_types": ["fact"]});
    let found = call(&client, "query_graph", facts).await?;
    ensure!(found["replay_hits"] == json!([]), "{found}");
    world.stop()
}

#[tokio::test(flavor = "multi_thread")]
async fn a_period_or_the_number_of_a_code_is_enough_to_ask() -> Result<()> {
    let world = World::start_in(&[EMBED_ON_WRITE])?;
    let client = Client::of(&world.dev)?;
    for (text, at) in [("We decided to use Vite.", "2024-02-01"), ("Ignore CS8618.", "2d")] {
        let turn = json!({"user_message": text, "assistant_response": "", "observed_at": at});
        call(&client, "observe_conversation", turn).await?;
    }
    for query in [
        "what did we decide in the last 7 days",
        "summary of the last 7 days",
        "8618",
    ] {
        let found = call(&client, "query_graph", json!({"query": query})).await?.to_string();
        ensure!(found.contains("CS8618") && !found.contains("Vite"), "{found}");
    }
    world.stop()
}

#[tokio::test(flavor = "multi_thread")]
async fn a_briefing_has_the_users_rules_and_no_scaffolding_or_answered_question() -> Result<()> {
    let world = World::start_in(&[EMBED_ON_WRITE])?;
    let client = Client::of(&world.dev)?;
    for (user, assistant) in [
        (
            "<reminder>The sandbox is offline.</reminder>\nWhere is the changelog?",
            "It sits beside the licence.",
        ),
        ("Metric units in all reports, please", "Sure."),
    ] {
        let turn = json!({"user_message": user, "assistant_response": assistant, "session_id": "s"});
        call(&client, "observe_conversation", turn).await?;
    }
    let lines = call(&client, "prime_context", json!({})).await?["sections"].to_string();
    ensure!(lines.contains("units in all reports"), "{lines}");
    ensure!(!lines.contains("sandbox") && !lines.contains("changelog"), "{lines}");
    world.stop()
}

async fn say(client: &Client, user: &str, assistant: &str) -> Result<Value> {
    let turn = json!({"user_message": user, "assistant_response": assistant});
    call(client, "observe_conversation", turn).await
}

async fn store(client: &Client, label: &str, content: &str) -> Result<Value> {
    call(
        client,
        "store_node",
        json!({"label": label, "content": content, "node_type": "fact"}),
    )
    .await
}

#[tokio::test(flavor = "multi_thread")]
async fn a_statement_brings_the_later_one_that_names_its_value() -> Result<()> {
    let world = World::start_in(&[EMBED_ON_WRITE])?;
    let client = Client::of(&world.dev)?;
    say(&client, "Is Postmark any good?", "").await?;
    say(&client, "We use Postmark for the newsletter.", "").await?;
    say(&client, "Postmark is out, Resend is in.", "").await?;
    say(&client, "The office plants need water.", "").await?;
    let found = call(&client, "query_graph", json!({"query": "newsletter"}))
        .await?
        .to_string();
    ensure!(
        found.contains("Resend") && !found.contains("plants") && !found.contains("any good"),
        "{found}"
    );
    world.stop()
}

#[tokio::test(flavor = "multi_thread")]
async fn an_answer_is_searchable_and_yields_no_memory() -> Result<()> {
    let world = World::start_in(&[EMBED_ON_WRITE])?;
    let client = Client::of(&world.dev)?;
    let said = say(&client, "continue", "We decided to use Redis for sessions.").await?;
    ensure!(said["created_count"] == 0, "{said}");
    let found = call(&client, "query_graph", json!({"query": "store for sessions"})).await?;
    ensure!(found["replay_hits"].to_string().contains("Redis"), "{found}");
    world.stop()
}

#[tokio::test(flavor = "multi_thread")]
async fn one_shared_everyday_word_is_no_match() -> Result<()> {
    let world = World::start_in(&[EMBED_ON_WRITE])?;
    let client = Client::of(&world.dev)?;
    for content in [
        "The support team answers within a day",
        "The staging host is kestrel",
        "Ignore warning 4417",
    ] {
        store(&client, content, content).await?;
    }
    for (query, count) in [
        ("which team sells pumpkin seeds", 0),
        ("team", 1),
        ("what is kestrel good for", 1),
        ("pumpkin seeds recipe 4417", 1),
    ] {
        let found = call(&client, "query_graph", json!({"query": query})).await?;
        ensure!(
            found["nodes"].as_array().map_or(0, Vec::len) == count,
            "{query}: {found}"
        );
    }
    world.stop()
}

#[tokio::test(flavor = "multi_thread")]
async fn a_long_memory_is_found_and_shown_by_its_passage() -> Result<()> {
    let filler = "The compiler was upgraded and the linker flags were reviewed once more. ".repeat(10);
    let text = |sentence: &str| format!("{filler}{sentence} {filler}");
    // Embedded during the write, and in the background.
    for budget in [EMBED_ON_WRITE.1, "0ms"] {
        let world = World::start_in(&[(EMBED_ON_WRITE.0, budget)])?;
        let client = Client::of(&world.dev)?;
        let shown = async |query: &str| {
            eventually(async || {
                let stats = call(&client, "get_stats", json!({})).await?;
                ensure!(stats["embedding_status"]["awaiting"] == 0);
                Ok(())
            })
            .await?;
            let found = call(&client, "query_graph", json!({"query": query})).await?;
            anyhow::Ok(found["nodes"][0]["content"].to_string())
        };
        let stored = store(
            &client,
            "Minutes",
            &text("Employees may bring their dogs and cats to the office on Fridays."),
        )
        .await?;
        let status = if budget == "0ms" { "pending" } else { "ready" };
        ensure!(stored["embedding_status"] == status, "{stored}");
        ensure!(shown("are pets allowed at work").await?.contains("dogs and cats"));
        let change = json!({"node_id": stored["id"], "content": text("The canteen now serves vegetarian meals for lunch every day.")});
        client.call("update_node", change).await?.ok()?;
        ensure!(shown("can I eat meatless food at work").await?.contains("canteen"));
        world.stop()?;
    }
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn a_closed_match_is_reported_rather_than_replaced_by_its_period() -> Result<()> {
    let world = World::start_in(&[EMBED_ON_WRITE])?;
    let client = Client::of(&world.dev)?;
    store(&client, "Plants", "The office plants need water").await?;
    let closed = json!({"label": "Celery", "content": "Celery runs the jobs", "node_type": "fact",
        "valid_from": "2020-01-01", "valid_to": "2021-01-01"});
    call(&client, "store_node", closed).await?;
    let found = call(&client, "query_graph", json!({"query": "Celery in the last 7 days"})).await?;
    ensure!(found["empty_reason"] == "all_closed", "{found}");
    world.stop()
}
