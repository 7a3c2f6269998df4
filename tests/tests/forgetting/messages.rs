//! What a deleted message takes with it.

use anyhow::{Context, Result};
use serde_json::json;
use waggle_tests::company::{Caller, text};

use super::{Office, chat, everything, memory_with};

const SAID: &str = "We decided that Olga works from home after her surgery.";
const ANSWER: &str = "Understood. Olga's recovery takes six weeks.";

async fn message_with(caller: &Caller, project: &str, words: &str) -> Result<String> {
    let listed = caller.get(&format!("/api/graph/transcripts?project={project}")).await?;
    let mut all = listed["transcripts"].as_array().context("a list")?.iter();
    let found = all.find(|turn| text(turn, "/text").contains(words));
    Ok(text(found.context("no such message")?, "/transcript_id").to_owned())
}

#[tokio::test(flavor = "multi_thread")]
async fn a_message_takes_its_answer_and_their_memories_at_every_door() -> Result<()> {
    let office = Office::start().await?;
    let ben = &office.ben;
    for door in ["route", "tool", "agent"] {
        chat(ben, "shop", SAID, ANSWER).await?;
        memory_with(ben, "shop", "surgery").await?;
        let id = message_with(ben, "shop", "surgery").await?;
        match door {
            "route" => drop(ben.call(&format!("DELETE /api/transcripts/{id}"), json!({})).await?),
            "tool" => drop(ben.tool("delete_node", json!({"node_id": id})).await?),
            _ => drop(
                ben.agent("delete_node", json!({"node_id": id, "reason": "wrong_or_outdated"}))
                    .await?,
            ),
        }
        let left = everything(&office.cara, "shop").await?;
        assert!(
            !left.contains("surgery") && !left.contains("recovery"),
            "{door}: {left}"
        );
        ben.call(
            "POST /api/trash/restore",
            json!({"batch": ben.get("/api/trash").await?["items"][0]["batch"]}),
        )
        .await?;
        memory_with(ben, "shop", "surgery").await?;
        office
            .cara
            .tool("clear_project", json!({"project": "shop", "confirm": true}))
            .await?;
    }
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn a_note_and_its_messages_are_one_batch() -> Result<()> {
    let office = Office::start().await?;
    let ben = &office.ben;
    let note = ben.store("shop", "Olga is on sick leave until February").await?;
    chat(ben, "shop", SAID, ANSWER).await?;
    let before = everything(ben, "shop").await?;
    let also = [message_with(ben, "shop", "surgery").await?];
    let stale = json!({"node_id": note, "also": also, "expected_version": 2});
    assert_eq!(ben.send("POST /api/tools/delete_node", &stale).await?.0, 409);

    let deleted = ben.tool("delete_node", json!({"node_id": note, "also": also})).await?;
    assert_eq!(everything(&office.cara, "shop").await?, "[]");
    ben.call("POST /api/trash/restore", json!({"batch": deleted["batch"]}))
        .await?;
    assert_eq!(everything(ben, "shop").await?, before);
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn nothing_more_goes_with_an_answer_an_edited_memory_or_no_trash() -> Result<()> {
    for case in ["answer", "alone", "edited", "no trash"] {
        let office = Office::start().await?;
        let ben = &office.ben;
        chat(ben, "shop", SAID, ANSWER).await?;
        let memory = memory_with(ben, "shop", "surgery").await?;
        if case == "edited" {
            ben.tool(
                "update_node",
                json!({"node_id": memory, "content": "Olga works from home."}),
            )
            .await?;
        } else if case == "no trash" {
            office.policy("[trash]\ndays = 0\n").await?;
        }
        let id = message_with(ben, "shop", if case == "answer" { "recovery" } else { "surgery" }).await?;
        let route = format!("DELETE /api/transcripts/{id}?alone={}", case == "alone");
        ben.call(&route, json!({})).await?;
        ben.get(&format!("/api/graph/nodes/{memory}")).await?;
        let other = message_with(ben, "shop", if case == "answer" { "surgery" } else { "recovery" }).await;
        assert_eq!(other.is_ok(), case != "edited", "{case}");
    }
    Ok(())
}
