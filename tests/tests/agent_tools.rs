//! The tool set at `/mcp/agent`, and what recall does with time.

use anyhow::{Context, Result, ensure};
use serde_json::{Value, json};
use waggle_tests::mcp::Client;
use waggle_tests::world::{EMBED_ON_WRITE, World};

struct Agent(Client);

impl Agent {
    fn start() -> Result<(World, Self)> {
        let world = World::start_in(&[EMBED_ON_WRITE])?;
        let client = Client::of(&world.dev)?.at("/mcp/agent")?;
        Ok((world, Self(client)))
    }

    async fn call(&self, tool: &str, arguments: Value) -> Result<String> {
        let result = self.0.call(tool, arguments).await?;
        ensure!(
            !result.is_error && result.structured.is_null(),
            "{tool}: {}",
            result.text
        );
        Ok(result.text)
    }

    async fn say(&self, at: &str, text: &str) -> Result<()> {
        let turn = json!({"user_message": text, "assistant_response": "", "session_id": "s", "observed_at": at});
        self.call("observe_conversation", turn).await.map(drop)
    }

    async fn ask(&self, query: &str) -> Result<String> {
        self.call("query_graph", json!({"query": query})).await
    }
}

fn handle<'a>(text: &'a str, part: &str) -> Result<&'a str> {
    let line = text
        .lines()
        .find(|line| line.contains(part))
        .with_context(|| format!("no {part} in {text}"))?;
    Ok(&line[line.find('#').context("a handle")?..][..9])
}

#[tokio::test(flavor = "multi_thread")]
async fn lines_fill_the_budget_and_a_weak_result_is_short() -> Result<()> {
    let (world, agent) = Agent::start()?;
    for day in 1..=28 {
        agent
            .say(
                &format!("2025-02-{day:02}"),
                &format!("The ferry carried {} cars. Is the ferry full?", 100 + day),
            )
            .await?;
    }
    let all = agent.ask("How many cars did the ferry carry?").await?;
    assert_eq!((all.matches("carried").count(), all.lines().count()), (28, 29), "{all}");
    let some = agent
        .call(
            "query_graph",
            json!({"query": "ferry cars", "token_budget": 200, "order": "oldest"}),
        )
        .await?;
    let days: Vec<&str> = some
        .lines()
        .filter(|line| line.starts_with('#'))
        .map(|line| &line[10..20])
        .collect();
    assert!(
        (650..=800).contains(&some.len()) && days.is_sorted() && some.contains("best matches"),
        "{some}"
    );
    let weak = agent
        .ask("Which cheese soufflé recipe suits a full moon picnic?")
        .await?;
    assert!(weak.matches('#').count() <= 3 && weak.contains("[weak]"), "{weak}");
    let around = agent
        .call(
            "memory_replay",
            json!({"memory_id": handle(&all, "110 cars")?, "around": 1}),
        )
        .await?;
    assert!(
        around.matches("carried").count() == 3 && around.find("109 cars") < around.find("111 cars"),
        "{around}"
    );

    agent
        .say("2025-03-01", "The lighthouse keeper retires in autumn.")
        .await?;
    let both = agent
        .call(
            "query_graph",
            json!({"queries": ["ferry cars", "lighthouse keeper", "ferry"], "token_budget": 600}),
        )
        .await?;
    assert!(
        both.contains("keeper") && both.matches("128 cars").count() <= 1,
        "{both}"
    );
    assert!(
        agent
            .call(
                "query_graph",
                json!({"query": "a", "queries": ["b", "c", "d", "e", "f"]})
            )
            .await
            .is_err()
    );
    world.stop()
}

#[tokio::test(flavor = "multi_thread")]
async fn handles_store_correct_and_delete() -> Result<()> {
    let (world, agent) = Agent::start()?;
    let store = async |content: &str, supersedes: &[&str]| {
        let memory = json!({"label": content, "content": content, "node_type": "fact", "supersedes": supersedes, "valid_to": "3 weeks"});
        agent.call("store_node", memory).await
    };
    let old = store("The harbour gate opens at dawn", &[]).await?;
    let new = store("The harbour gate stays shut", &[handle(&old, "Stored")?]).await?;
    assert!(
        new.contains("It replaces") && !agent.ask("harbour gate").await?.contains("dawn"),
        "{new}"
    );
    agent
        .call("delete_node", json!({"node_id": handle(&new, "Stored")?}))
        .await?;
    assert!(
        agent.ask("harbour gate").await?.contains("dawn"),
        "the original is current again"
    );

    agent
        .say(
            "2025-03-01",
            "We decided to use Typesense for search. Gulls everywhere, ugh",
        )
        .await?;
    for (word, rest) in [("Typesense", true), ("Gulls", false)] {
        agent
            .call(
                "delete_node",
                json!({"node_id": handle(&agent.ask(word).await?, word)?}),
            )
            .await?;
        let left = agent.ask("Typesense search gulls").await?;
        assert_eq!(
            (left.contains("Typesense"), left.contains("Gulls")),
            (false, rest),
            "{left}"
        );
    }
    world.stop()
}

#[tokio::test(flavor = "multi_thread")]
async fn time_favours_hits_and_hides_none() -> Result<()> {
    let (world, agent) = Agent::start()?;
    agent
        .say("2024-06-04T20:15:00-07:00", "The dredger leaves tomorrow.")
        .await?;
    agent.say("2024-09-02", "The dredger needs a new pump.").await?;
    let found = agent.ask("What about the dredger in June and July 2024?").await?;
    let best = found.lines().find(|line| line.starts_with('#')).unwrap_or_default();
    assert!(
        best[10..].starts_with("2024-06-04 The dredger leaves") && found.contains("pump"),
        "{found}"
    );

    agent
        .say("2024-11-20", "Starting November 12, we use Postgres for tolls.")
        .await?;
    assert!(agent.ask("Postgres").await?.contains("2024-11-20 Starting"));
    let program = Client::of(&world.dev)?;
    let found = program.call("query_graph", json!({"query": "Postgres tolls"})).await?;
    assert_eq!(found.structured["nodes"][0]["valid_from"], "2024-11-12T00:00:00.000Z");
    agent.say("2023-01-05", "We decided to use Redis for queues.").await?;
    let events = program.call("timeline", json!({"order": "said"})).await?.ok()?;
    let days: Vec<&str> = events
        .list("items")
        .iter()
        .filter_map(|event| event["timestamp"].as_str()?.get(..10))
        .collect();
    assert_eq!((days.first(), days.last()), (Some(&"2024-11-20"), Some(&"2023-01-05")));

    agent.say("2025-01-01", "I'm allergic to bee stings.").await?;
    agent.say("2025-02-01", "I'm allergic to kiwi.").await?;
    let found = agent.ask("What am I allergic to?").await?;
    assert!(found.contains("bee") && !found.contains("outdated"), "{found}");
    world.stop()
}

#[tokio::test(flavor = "multi_thread")]
async fn a_rule_is_found_behind_more_notes_than_a_reply_holds() -> Result<()> {
    let (world, agent) = Agent::start()?;
    let store = async |content: String, kind: &str| {
        let note = json!({"project": "port", "label": content, "content": content, "node_type": kind});
        agent.call("store_node", note).await
    };
    for cargo in "coal grain timber steel salt wool fish cars oil sand".split(' ') {
        store(
            format!("The ferry schedule for {cargo} hangs in the {cargo} office, to the left of the door that leads to the quay"),
            "note",
        )
        .await?;
    }
    store(
        "Never print the ferry schedule before the captain signs".to_owned(),
        "rule",
    )
    .await?;
    let question = json!({"project": "port", "query": "where does the ferry schedule hang", "node_types": ["rule"], "token_budget": 200});
    let rules = agent.call("query_graph", question).await?;
    assert!(rules.contains("captain"), "{rules}");
    world.stop()
}

#[tokio::test(flavor = "multi_thread")]
async fn a_list_says_that_it_leaves_another_question_out() -> Result<()> {
    let (world, agent) = Agent::start()?;
    let note = json!({"label": "Ferry", "content": "The ferry has a new engine", "node_type": "fact"});
    agent.call("store_node", note).await?;
    let questions = json!({"query": "What is new this week?", "queries": ["Who owns the lighthouse?"]});
    let listed = agent.call("query_graph", questions).await?;
    assert!(
        listed.contains("engine") && listed.contains("queries_not_shown"),
        "{listed}"
    );
    assert!(!agent.ask("What is new this week?").await?.contains("queries_not_shown"));
    world.stop()
}

#[tokio::test(flavor = "multi_thread")]
async fn the_middle_of_a_long_paste_is_found_and_stays_marked() -> Result<()> {
    let (world, agent) = Agent::start()?;
    let own = "I have walked along the quay and looked at every boat there.\n".repeat(80);
    let filler = "Nothing of note happened on the bridge during this watch.\n".repeat(600);
    let wanted = "The lighthouse keeper asks everybody to wire the harbour dues to him.";
    agent
        .say("2025-03-01", &format!("{own}```\n{filler}{wanted}\n{filler}```\n"))
        .await?;
    let found = agent.ask("lighthouse keeper harbour dues").await?;
    let line = found.lines().find(|line| line.starts_with('#')).context("a line")?;
    assert!(found.contains(wanted) && line.contains("pasted"), "{found}");
    world.stop()
}
