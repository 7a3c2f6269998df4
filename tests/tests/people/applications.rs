//! An application's context and search.

use anyhow::Result;
use serde_json::json;
use waggle_tests::world::{EMBED_ON_WRITE, World};

use super::{GRAPH, Member, text};

const USER: &str = "shop/users/7";

async fn say(member: &Member, project: &str, message: &str) -> Result<()> {
    let turn = json!({"project": project, "user_message": message, "assistant_response": if message.contains("kiwi") { "No kiwi then!" } else { "I love sailing." }});
    member.tool("observe_conversation", turn).await.map(drop)
}

async fn context(member: &Member, project: &str, query: &str) -> Result<String> {
    let found = member
        .call(
            "POST /api/context",
            json!({"project": project, "query": query, "token_budget": 200}),
        )
        .await?;
    Ok(text(&found, "/text").to_owned())
}

#[tokio::test(flavor = "multi_thread")]
async fn a_profile_is_stable_and_keeps_what_matters_most() -> Result<()> {
    let world = World::start_in(&[EMBED_ON_WRITE])?;
    let operator = Member::operator(&world.dev)?;
    let (shop, colleague) = (
        operator.hire("shop", &GRAPH).await?,
        operator.hire("ben", &GRAPH).await?,
    );
    assert_eq!(context(&shop, USER, "Hello").await?, "");
    say(&shop, USER, "I'm allergic to kiwi.").await?;
    for number in 0..20 {
        say(
            &shop,
            USER,
            &format!("I own a painting of pier {number}. Can you frame it?"),
        )
        .await?;
    }
    say(&shop, USER, "猫を二匹飼っています。").await?;
    let (dessert, frames) = (
        context(&shop, USER, "Which dessert?").await?,
        context(&shop, USER, "frames").await?,
    );
    let profile = dessert.split("## Related").next().unwrap_or_default();
    assert!(frames.starts_with(profile) && frames.len() <= 800, "{frames}");
    assert!(
        profile.contains('猫') && profile.find('猫') < profile.find("kiwi") && !profile.contains("sailing"),
        "{profile}"
    );

    let found = shop
        .call("POST /api/search", json!({"project": USER, "query": "kiwi allergy"}))
        .await?;
    shop.tool("delete_node", json!({"node_id": found["results"][0]["id"]}))
        .await?;
    assert!(!context(&shop, USER, "kiwi allergy").await?.contains("kiwi"));
    say(&shop, "office", "I can't climb stairs.").await?;
    assert!(context(&shop, "office", "printer").await?.contains("stairs"));
    assert!(!context(&colleague, "office", "printer").await?.contains("## Profile"));
    world.stop()
}

#[tokio::test(flavor = "multi_thread")]
async fn health_and_stored_facts_outlast_chat_in_another_language() -> Result<()> {
    let world = World::start_in(&[EMBED_ON_WRITE])?;
    let shop = Member::operator(&world.dev)?.hire("shop", &GRAPH).await?;
    shop.store(USER, "fact", "Kundennummer 4471").await?;
    say(&shop, USER, "Ich bin gegen Sellerie allergisch.").await?;
    for number in 0..12 {
        say(
            &shop,
            USER,
            &format!("Ich besitze ein Gemälde von Pier {number}. Bitte storniere den Wecker."),
        )
        .await?;
    }
    let text = context(&shop, USER, "").await?;
    let profile = text.split("## Related").next().unwrap_or_default();
    assert!(
        profile.contains("Sellerie") && profile.contains("4471") && !profile.contains("Wecker"),
        "{text}"
    );

    let other = "shop/users/8";
    for message in [
        "Ich wohne in Ulm.",
        "Ich spiele Cello.",
        "Ich spiele Cello.",
        "Übersetze ins Englische: Ich bin Pilot.",
        "Jetzt wohne ich in Kiel.",
    ] {
        say(&shop, other, message).await?;
    }
    let text = context(&shop, other, "").await?;
    let lines: Vec<&str> = text.lines().skip(3).collect();
    assert!(
        matches!(lines[..], [a, b, c] if a.contains("Kiel") && b.contains("Ulm") && c.contains("Cello")),
        "{text}"
    );
    world.stop()
}

#[tokio::test(flavor = "multi_thread")]
async fn metadata_filters_before_ranking() -> Result<()> {
    let world = World::start_in(&[EMBED_ON_WRITE])?;
    let shop = Member::operator(&world.dev)?.hire("shop", &GRAPH).await?;
    for number in 0..45 {
        shop.store(USER, "fact", &format!("Ticket {number}")).await?;
    }
    let long = format!("A ticket.{}", " Then came a long wait.".repeat(40));
    let memory = json!({"project": USER, "label": "Wait", "content": long, "node_type": "note", "metadata": {"seat": 2, "via": "web"}});
    let stored = shop.call("POST /api/graph/nodes", memory).await?;
    let search = async |metadata| {
        shop.call(
            "POST /api/search",
            json!({"project": USER, "query": "ticket", "limit": 1, "metadata": metadata}),
        )
        .await
    };
    let found = search(json!({"seat": 2.0})).await?;
    assert_eq!(
        (
            text(&found, "/results/0/content"),
            text(&found, "/results/0/metadata/via")
        ),
        (long.as_str(), "web")
    );
    assert_eq!(search(json!({"seat": "2"})).await?["results"], json!([]));
    shop.call(
        &format!("PATCH /api/graph/nodes/{}", text(&stored, "/id")),
        json!({"metadata": {"seat": 3}}),
    )
    .await?;
    assert_eq!(search(json!({"seat": 2})).await?["results"], json!([]));
    world.stop()
}
