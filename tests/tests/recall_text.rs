//! The plain-text form of recall, its handles, and the closest items of an empty response.

use anyhow::{Context, Result, ensure};
use serde_json::{Value, json};
use waggle_tests::mcp::{Answer, Client};
use waggle_tests::world::{EMBED_ON_WRITE, World};

async fn call(client: &Client, tool: &str, arguments: Value) -> Result<Answer> {
    client.call(tool, arguments).await?.ok()
}

async fn say(client: &Client, user: &str, assistant: &str) -> Result<Answer> {
    let turn = json!({"user_message": user, "assistant_response": assistant, "observed_at": "2026-03-04"});
    call(client, "observe_conversation", turn).await
}

fn handle_of<'a>(text: &'a str, part: &str) -> Result<&'a str> {
    let line = text.lines().find(|line| line.contains(part));
    line.and_then(|line| line.split(' ').next())
        .with_context(|| format!("no {part} in {text}"))
}

#[tokio::test(flavor = "multi_thread")]
async fn lines_carry_handles_that_tools_accept() -> Result<()> {
    let world = World::start_in(&[EMBED_ON_WRITE])?;
    let client = Client::of(&world.dev)?;
    let stored = say(&client, "We decided to use Typesense for search.", "Noted.").await?;
    let long = format!("{}Does the search index fit in memory?", "Hmm, well then. ".repeat(100));
    say(&client, &long, "Roughly, at 3 GB?").await?;

    let found = call(&client, "query_graph", json!({"query": "search", "format": "text"})).await?;
    let handle = handle_of(&found.text, "Typesense")?;
    ensure!(
        found.text.contains(&format!(
            "{handle} 2026-03-04 We decided to use Typesense for search.\n"
        )),
        "{}",
        found.text
    );
    ensure!(
        found.text.contains("2026-03-04 [assistant] Roughly, at 3 GB?\n"),
        "{}",
        found.text
    );
    ensure!(
        found.text == found.str("text")? && found.text.lines().count() == 4,
        "{}",
        found.text
    );
    let briefing = call(&client, "prime_context", json!({"format": "text"})).await?;
    ensure!(
        briefing.text.contains(&format!("## Decisions in force\n{handle} ")),
        "{}",
        briefing.text
    );

    let turn = json!({"memory_id": handle_of(&found.text, "fit in memory")?, "full": true});
    ensure!(call(&client, "memory_replay", turn).await?.text.contains(&long));
    for output in [&found.text, &briefing.text] {
        let observed = say(&client, &format!("You recalled: {output}"), "").await?;
        ensure!(observed.structured["nodes_extracted"] == 0, "{}", observed.text);
    }

    let new = json!({"label": "Search", "content": "Quickwit it is", "node_type": "decision", "supersedes": [handle]});
    let new = call(&client, "store_node", new).await?;
    ensure!(
        new.structured["superseded"][0] == stored.structured["stored_nodes"][0]["id"],
        "{}",
        new.text
    );
    let past = json!({"query": "Typesense", "format": "text", "include_invalidated": true});
    let past = call(&client, "query_graph", past).await?;
    ensure!(
        past.text
            .contains(&format!("{handle} 2026-03-04 [outdated] We decided")),
        "{}",
        past.text
    );
    call(&client, "delete_node", json!({"node_id": handle})).await?;
    let gone = client.call("get_node_history", json!({"node_id": handle})).await?;
    ensure!(gone.structured["error_code"] == "not_found", "{}", gone.text);
    world.stop()
}

#[tokio::test(flavor = "multi_thread")]
async fn lines_fit_their_budget_and_continue_on_the_next_page() -> Result<()> {
    let world = World::start_in(&[EMBED_ON_WRITE])?;
    let client = Client::of(&world.dev)?;
    for number in 0..12 {
        say(
            &client,
            &format!("was ferry {number} {}on time?", "really truly ".repeat(40)),
            "",
        )
        .await?;
    }
    let mut question = json!({"query": "ferry", "format": "text", "token_budget": 300, "retrieval_mode": "replay"});
    let mut handles = Vec::new();
    for _ in 0..20 {
        let page = call(&client, "query_graph", question.clone()).await?;
        ensure!(page.text.len() <= 1_200, "{}", page.text);
        handles.extend(
            page.text
                .lines()
                .filter_map(|line| Some(line.strip_prefix('#')?.get(..8)?.to_owned())),
        );
        question["cursor"] = page.structured["next_cursor"].clone();
        if question["cursor"].is_null() {
            break;
        }
    }
    let count = handles.len();
    handles.sort();
    handles.dedup();
    ensure!((count, handles.len()) == (12, 12), "{handles:?}");
    world.stop()
}

#[tokio::test(flavor = "multi_thread")]
async fn an_empty_response_carries_the_closest_items_and_a_distant_date_is_ordinary_text() -> Result<()> {
    let world = World::start_in(&[EMBED_ON_WRITE])?;
    let client = Client::of(&world.dev)?;
    say(&client, "The caves were painted 40,000 years ago.", "").await?;
    let found = call(
        &client,
        "query_graph",
        json!({"query": "what was painted 40,000 years ago"}),
    )
    .await?;
    ensure!(
        found.text.contains("caves") && found.structured["closest"].is_null(),
        "{}",
        found.text
    );
    let question = json!({"query": "invoice numbering"});
    let empty = call(&client, "query_graph", question).await?.structured;
    ensure!(
        empty["empty_reason"] == "no_match" && empty["nodes"] == json!([]),
        "{empty}"
    );
    ensure!(
        empty["closest"][0]["weak"] == true && empty["closest"].to_string().contains("caves"),
        "{empty}"
    );
    let lines = call(
        &client,
        "query_graph",
        json!({"query": "invoice numbering", "format": "text"}),
    )
    .await?;
    ensure!(lines.text.contains("[weak] The caves"), "{}", lines.text);
    world.stop()
}

#[tokio::test(flavor = "multi_thread")]
async fn a_turn_that_quotes_a_memory_has_its_handle_and_weak_items_have_no_next_page() -> Result<()> {
    let world = World::start_in(&[EMBED_ON_WRITE])?;
    let client = Client::of(&world.dev)?;
    let said = say(&client, "We decided to use Typesense. Ping #launchpad about it?", "").await?;
    let found = call(&client, "query_graph", json!({"query": "Typesense", "format": "text"})).await?;
    ensure!(found.text.matches("Typesense").count() == 1, "{}", found.text);
    let edit = json!({"node_id": handle_of(&found.text, "#launchpad")?, "tags": ["search"]});
    let edited = call(&client, "update_node", edit).await?;
    ensure!(
        edited.structured["id"] == said.structured["stored_nodes"][0]["id"],
        "{}",
        edited.text
    );

    for animal in ["otters", "herons", "badgers"] {
        say(&client, &format!("seen any {animal} near the weir? ").repeat(30), "").await?;
    }
    let empty = call(
        &client,
        "query_graph",
        json!({"query": "invoice numbering", "token_budget": 300}),
    )
    .await?;
    ensure!(empty.structured["closest"][0]["weak"] == true, "{}", empty.text);
    ensure!(empty.structured["next_cursor"].is_null(), "{}", empty.text);
    world.stop()
}
