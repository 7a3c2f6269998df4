//! What belongs into an answer and what does not: pages, links, scopes, and what was known at a moment.

use std::collections::BTreeSet;

use anyhow::{Context, Result, ensure};
use serde_json::{Value, json};
use waggle_tests::mcp::{Answer, Client};
use waggle_tests::world::World;

async fn store(client: &Client, content: &str, more: Value) -> Result<Answer> {
    let mut memory = json!({"label": content, "content": content, "node_type": "fact", "project": "p"});
    if let (Some(fields), Value::Object(more)) = (memory.as_object_mut(), more) {
        fields.extend(more);
    }
    client.call("store_node", memory).await?.ok()
}

async fn link(client: &Client, source: &str, target: &str) -> Result<()> {
    let link = json!({"source_id": source, "target_id": target, "relationship": "relates_to"});
    client.call("store_edge", link).await?.ok()?;
    Ok(())
}

fn ids(answer: &Answer) -> Vec<String> {
    let nodes = answer.list("nodes");
    nodes
        .iter()
        .filter_map(|node| node["id"].as_str().map(str::to_owned))
        .collect()
}

#[tokio::test(flavor = "multi_thread")]
async fn pages_bring_all_that_links_lead_to_and_nothing_twice() -> Result<()> {
    let world = World::start()?;
    let client = Client::of(&world.dev)?;
    let seed = store(&client, "The barometer hangs in the lighthouse", json!({})).await?;
    let seed = seed.str("id")?.to_owned();
    // None of them says a word of the question.
    let colours = [
        "amber", "beige", "coral", "denim", "ecru", "fawn", "green", "hazel", "ivory", "jade",
    ];
    for colour in colours {
        let other = store(&client, &format!("Boat {colour} sails on Sundays"), json!({})).await?;
        link(&client, &seed, other.str("id")?).await?;
    }
    let mut question = json!({"query": "barometer", "project": "p", "token_budget": 400});
    let (mut seen, mut pages) = (Vec::new(), 0);
    loop {
        let page = client.call("query_graph", question.clone()).await?.ok()?;
        seen.extend(ids(&page));
        pages += 1;
        let Some(cursor) = page.structured["next_cursor"].as_str() else {
            break;
        };
        ensure!(pages < 30, "it does not end: {seen:?}");
        question["cursor"] = json!(cursor);
    }
    ensure!(pages > 1, "one page shows nothing of pages");
    let distinct: BTreeSet<&String> = seen.iter().collect();
    ensure!(distinct.len() == seen.len(), "twice: {seen:?}");
    ensure!(
        seen.len() == colours.len() + 1,
        "{} of {}",
        seen.len(),
        colours.len() + 1
    );

    // The number that was asked for holds for what links bring, too.
    let few = json!({"query": "barometer", "project": "p", "max_nodes": 5, "token_budget": 20_000});
    let few = client.call("query_graph", few).await?.ok()?;
    ensure!(ids(&few).len() == 5, "{}", few.text);
    world.stop()
}

#[tokio::test(flavor = "multi_thread")]
async fn links_do_not_lead_out_of_a_strict_scope() -> Result<()> {
    let world = World::start()?;
    let client = Client::of(&world.dev)?;
    let inside = store(
        &client,
        "The barometer hangs in the lighthouse",
        json!({"session_id": "s1"}),
    )
    .await?;
    let other = store(&client, "Boats sail on Sundays", json!({"session_id": "s2"})).await?;
    let wide = store(&client, "Tea is served at four", json!({"project": ""})).await?;
    let inside = inside.str("id")?.to_owned();
    link(&client, &inside, other.str("id")?).await?;
    link(&client, &inside, wide.str("id")?).await?;
    let question = json!({"query": "barometer", "project": "p", "session_id": "s1"});
    let shared = client.call("query_graph", question.clone()).await?.ok()?;
    ensure!(ids(&shared).len() == 3, "{}", shared.text);
    let mut strict = question;
    strict["strict_scope"] = json!(true);
    let strict = client.call("query_graph", strict).await?.ok()?;
    ensure!(ids(&strict) == [inside], "{}", strict.text);
    world.stop()
}

#[tokio::test(flavor = "multi_thread")]
async fn what_ended_later_was_not_over_as_far_as_was_known() -> Result<()> {
    let world = World::start()?;
    let client = Client::of(&world.dev)?;
    let berlin = store(&client, "The office is in Berlin", json!({})).await?;
    let id = berlin.str("id")?.to_owned();
    let question = json!({"query": "where is the office", "project": "p", "retrieval_mode": "graph"});
    let before = client.call("query_graph", question.clone()).await?.ok()?;
    let then = before.list("nodes").first().context("a memory")?["updated_at"].clone();
    let said =
        json!({"project": "p", "user_message": "The office moved from Berlin to Munich.", "assistant_response": "ok"});
    client.call("observe_conversation", said).await?.ok()?;
    let today = client.call("query_graph", question.clone()).await?.ok()?;
    ensure!(!ids(&today).contains(&id), "{}", today.text);
    let mut known = question;
    known["known_at"] = then;
    let known = client.call("query_graph", known).await?.ok()?;
    ensure!(ids(&known) == [id], "{}", known.text);
    world.stop()
}

#[tokio::test(flavor = "multi_thread")]
async fn a_flood_of_newer_memories_hides_no_rule_and_no_open_conflict_from_a_brief() -> Result<()> {
    let world = World::start()?;
    let client = Client::of(&world.dev)?;
    let rule = json!({"node_type": "rule"});
    store(&client, "Card numbers never go into a log", rule).await?;
    for place in ["Ghent", "Bruges"] {
        store(&client, &format!("The archive is in {place}"), json!({})).await?;
    }
    for number in 0..60 {
        let kind = json!({"node_type": if number % 2 == 0 { "decision" } else { "concept" }});
        store(
            &client,
            &format!("Shelf {number} holds folders of year {}", 1900 + number),
            kind,
        )
        .await?;
    }
    let brief = client
        .call("prime_context", json!({"project": "p", "token_budget": 8_000}))
        .await?
        .ok()?;
    ensure!(
        brief.text.contains("Card numbers never go into a log"),
        "{}",
        brief.text
    );
    ensure!(brief.list("conflicts").len() == 1, "{}", brief.text);
    world.stop()
}
