//! What becomes a memory and a line of a briefing without a curator, through both ways of recording.

use anyhow::{Context, Result};
use serde_json::{Value, json};
use waggle_tests::site::Site;
use waggle_tests::world::{EMBED_ON_WRITE, World};

async fn briefing(site: &Site, project: &str) -> Result<String> {
    Ok(site.tool("prime_context", json!({"project": project})).await?["sections"].to_string())
}

async fn say(site: &Site, user: &str, assistant: &str, more: Value) -> Result<()> {
    let mut turn = json!({"project": "observed", "user_message": user, "assistant_response": assistant});
    turn.as_object_mut()
        .context("an object")?
        .extend(more.as_object().cloned().unwrap_or_default());
    site.tool("observe_conversation", turn).await.map(drop)
}

#[tokio::test(flavor = "multi_thread")]
async fn rules_stay_and_talk_about_one_task_does_not() -> Result<()> {
    let world = World::start_in(&[EMBED_ON_WRITE])?;
    let site = Site::of(&world.dev.ready)?;
    let exchanges = [
        ("Never log card numbers.", "Understood."),
        (
            "Don't touch the pager code yet, only outline the steps.",
            "Here is the outline.",
        ),
        ("let's take the third variant", "Taking it."),
        (
            "The tariff page shows the wrong total.",
            "Fixed: `sum_fares()` skipped the last leg.",
        ),
        (
            "We decided to use ClickHouse for analytics (the managed one).",
            "Noted.",
        ),
    ];
    let mut messages = Vec::new();
    for (user, assistant) in exchanges {
        say(&site, user, assistant, json!({})).await?;
        messages.extend([
            json!({"role": "user", "content": user}),
            json!({"role": "assistant", "content": assistant}),
        ]);
    }
    world
        .hand_over(
            &world.dev.api_key,
            &json!({"project": "handed", "session_id": "s", "messages": messages}),
        )
        .await?;
    for project in ["observed", "handed"] {
        let text = briefing(&site, project).await?;
        assert!(text.contains("card numbers") && text.contains("ClickHouse"), "{text}");
        assert!(
            ["pager", "variant", "tariff", "sum_fares"]
                .iter()
                .all(|junk| !text.contains(junk)),
            "{text}"
        );
    }
    world.stop()
}

#[tokio::test(flavor = "multi_thread")]
async fn recent_changes_go_by_when_they_were_said() -> Result<()> {
    let world = World::start_in(&[EMBED_ON_WRITE])?;
    let site = Site::of(&world.dev.ready)?;
    for (content, start) in [
        ("Ferry rota", json!("2024-03-02T09:00:00Z")),
        ("Tram rota", Value::Null),
    ] {
        let note =
            json!({"project": "p", "node_type": "note", "label": content, "content": content, "valid_from": start});
        site.tool("store_node", note).await?;
    }
    let sections: Value = serde_json::from_str(&briefing(&site, "p").await?)?;
    let first = |at: usize| json!([sections[at]["title"], sections[at]["items"][0]["text"]]);
    assert_eq!(
        [first(0), first(1)],
        [
            json!(["Changes of the last 7 days", "Tram rota"]),
            json!(["Notes and names", "Ferry rota"])
        ]
    );
    world.stop()
}

#[tokio::test(flavor = "multi_thread")]
async fn a_deleted_memory_returns_by_the_user_and_not_by_the_assistant() -> Result<()> {
    let world = World::start_in(&[EMBED_ON_WRITE])?;
    let (site, rule) = (
        Site::of(&world.dev.ready)?,
        "All refunds must be approved by the treasurer.",
    );
    say(&site, rule, "Noted.", json!({})).await?;
    let stored = site.get("/api/graph/nodes", "").await?;
    site.tool("delete_node", json!({"node_id": stored["nodes"][0]["id"]}))
        .await?;
    say(
        &site,
        "Is it gone?",
        &format!("Yes, this one is gone. {rule}"),
        json!({}),
    )
    .await?;
    assert!(
        !site
            .get("/api/graph/nodes", "")
            .await?
            .to_string()
            .contains("treasurer")
    );
    say(&site, rule, "Noted.", json!({})).await?;
    assert!(briefing(&site, "observed").await?.contains("treasurer"));
    world.stop()
}

#[tokio::test(flavor = "multi_thread")]
async fn a_colleagues_preference_names_its_speaker() -> Result<()> {
    let world = World::start_in(&[EMBED_ON_WRITE])?;
    let site = Site::of(&world.dev.ready)?;
    say(&site, "I prefer answers in Dutch.", "Noted.", json!({})).await?;
    let colleague = world.client(&world.new_key("dev", &["graph:read"]).await?)?;
    let theirs = colleague
        .call("prime_context", json!({"project": "observed"}))
        .await?
        .structured;
    assert!(theirs["sections"][0]["items"][0]["said_by"].is_string(), "{theirs}");
    let own = briefing(&site, "observed").await?;
    assert!(own.contains("Dutch") && !own.contains("said_by"), "{own}");
    world.stop()
}

#[tokio::test(flavor = "multi_thread")]
async fn of_a_prompt_that_starts_work_only_the_rule_stays() -> Result<()> {
    let world = World::start_in(&[EMBED_ON_WRITE])?;
    let prompt =
        "The timetable view needs a filter for night sailings. Never edit generated files. Why is the list empty?";
    let messages = [("user", prompt), ("tool", "3 files"), ("assistant", "Done.")];
    let messages = messages.map(|(role, content)| json!({"role": role, "content": content}));
    let log = json!({"project": "p", "session_id": "s", "messages": messages});
    world.hand_over(&world.dev.api_key, &log).await?;
    let text = briefing(&Site::of(&world.dev.ready)?, "p").await?;
    assert!(
        text.contains("generated files") && !text.contains("timetable") && !text.contains("empty"),
        "{text}"
    );
    world.stop()
}

#[tokio::test(flavor = "multi_thread")]
async fn a_question_is_open_again_once_its_answer_is_deleted() -> Result<()> {
    let world = World::start_in(&[EMBED_ON_WRITE])?;
    let site = Site::of(&world.dev.ready)?;
    for (project, scope) in [
        ("a", json!({"project": "a"})),
        ("b", json!({"project": "b", "session_id": "s"})),
    ] {
        let answer = "No, the volume is too small.";
        say(&site, "Should we use Kafka for the event bus?", answer, scope).await?;
        assert!(!briefing(&site, project).await?.contains("Kafka"), "{project}");
        let turns = site
            .get("/api/graph/transcripts", &format!("project={project}"))
            .await?;
        let mut turns = turns["transcripts"].as_array().context("turns")?.iter();
        let reply = turns.find(|turn| turn["role"] == "assistant").context("a reply")?;
        let path = format!("/api/transcripts/{}", reply["transcript_id"].as_str().context("an ID")?);
        site.agent.at(&path)?.send(http::Method::DELETE, &[], "").await?;
        assert!(briefing(&site, project).await?.contains("Kafka"), "{project}");
    }
    world.stop()
}
