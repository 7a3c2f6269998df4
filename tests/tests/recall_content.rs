//! Recall shows the text that answers the query, and observing its output creates no memories.

use anyhow::{Result, ensure};
use serde_json::{Value, json};
use waggle_tests::mcp::Client;
use waggle_tests::world::World;

async fn observe(client: &Client, project: &str, text: &str) -> Result<Value> {
    let turn = json!({"user_message": text, "assistant_response": "", "project": project});
    let result = client.call("observe_conversation", turn).await?.ok()?;
    Ok(result.structured)
}

#[tokio::test(flavor = "multi_thread")]
async fn a_turn_is_shown_when_it_contains_more_than_its_memory() -> Result<()> {
    let world = World::start()?;
    let client = Client::of(&world.dev)?;
    let rule = "The release notes must be written for every version.";
    for (project, rest, turns) in [("a", "Send them to #launchpad.", 1), ("b", "", 0), ("c", "Thanks!", 0)] {
        observe(&client, project, &format!("{rule} {rest}")).await?;
        let query = json!({"query": "where do the release notes go", "project": project});
        let found = client.call("query_graph", query).await?.ok()?;
        ensure!(!found.list("nodes").is_empty(), "{}", found.text);
        ensure!(found.list("replay_hits").len() == turns, "{}", found.text);
    }
    world.stop()
}

#[tokio::test(flavor = "multi_thread")]
async fn a_long_hit_shows_the_matching_passage() -> Result<()> {
    let world = World::start()?;
    let client = Client::of(&world.dev)?;
    let filler = "Lorem ipsum dolor sit amet. ".repeat(400);
    let text = format!("{filler}Our landlord wants 900 euros. {filler}");
    let memory = json!({"label": "Notes", "content": text, "node_type": "fact", "project": "memory"});
    client.call("store_node", memory).await?.ok()?;
    observe(&client, "turn", &text).await?;
    for (tool, mut arguments) in [
        ("query_graph", json!({"project": "memory"})),
        ("query_graph", json!({"project": "memory", "token_budget": 250})),
        ("prime_context", json!({"project": "memory"})),
        ("query_graph", json!({"project": "turn", "retrieval_mode": "replay"})),
    ] {
        arguments["query"] = json!("landlords");
        let found = client.call(tool, arguments).await?.ok()?;
        ensure!(found.text.contains("900 euros"), "{tool}: {}", found.text);
    }
    world.stop()
}

#[tokio::test(flavor = "multi_thread")]
async fn observing_our_own_output_extracts_nothing() -> Result<()> {
    let world = World::start()?;
    let client = Client::of(&world.dev)?;
    let text = "We decided to use PostgreSQL for storage. I prefer small commits. Exports must be encrypted.";
    let stored = observe(&client, "p", text).await?;
    let id = &stored["stored_nodes"][0]["id"];
    let mut outputs = vec![stored.to_string()];
    for (tool, arguments) in [
        ("query_graph", json!({"query": "storage"})),
        ("prime_context", json!({})),
        ("get_stats", json!({})),
        ("get_topics", json!({})),
        ("timeline", json!({})),
        ("get_node_history", json!({"node_id": id})),
        ("memory_replay", json!({"memory_id": id})),
        ("export_context_bundle", json!({"format": "markdown"})),
        (
            "export_context_bundle",
            json!({"format": "markdown", "audience": "human"}),
        ),
        ("export_context_bundle", json!({"format": "json"})),
    ] {
        let result = client.call(tool, arguments).await?.ok()?;
        outputs.extend(result.structured["content"].as_str().map(str::to_owned));
        outputs.push(result.structured.to_string());
        outputs.push(serde_json::to_string_pretty(&result.structured)?);
        outputs.push(result.text);
    }
    for output in outputs {
        // Only the sentence after the output is extracted.
        let result = observe(&client, "p", &format!("{output}\n\nI prefer small commits.")).await?;
        ensure!(
            result["nodes_extracted"] == 1 && result["created_count"] == 0,
            "{output}\n{result}"
        );
    }
    world.stop()
}
