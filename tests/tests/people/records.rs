//! An application's records and speakers stay apart, also through imports.

use anyhow::Result;
use serde_json::{Value, json};

use super::team::Team;
use super::text;

const HANDOFF: &str = "POST /api/transcripts/handoff";

#[tokio::test(flavor = "multi_thread")]
async fn a_filter_finds_nothing_of_a_colleagues_personal_memory() -> Result<()> {
    let team = Team::start().await?;
    let metadata = json!({"salary": {"gte": 5}});
    let memory = json!({"project": ".personal", "label": "Pay", "content": "I want a raise.", "node_type": "fact", "metadata": metadata});
    team.leaver.tool("store_node", memory).await?;
    for route in ["POST /api/list", "POST /api/search"] {
        for (member, is_theirs) in [(&team.leaver, true), (&team.stayer, false)] {
            let found = member.call(route, json!({"filters": {"salary": "*"}})).await?;
            assert_eq!(found.to_string().contains("raise"), is_theirs, "{found}");
            assert_eq!(
                member.call(route, json!({"metadata": metadata})).await.is_ok(),
                is_theirs
            );
        }
    }
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn messages_that_were_stored_without_name_or_date_are_not_stored_again() -> Result<()> {
    let team = Team::start().await?;
    let written = async |messages: Value| {
        let body = json!({"project": "shop", "session_id": "group", "messages": messages});
        anyhow::Ok(team.lead.call(HANDOFF, body).await?["transcript_records_written"].take())
    };
    let mut messages =
        json!([{"role": "user", "content": "Hello"}, {"role": "user", "content": "Hi", "message_id": "1"}]);
    assert_eq!(written(messages.clone()).await?, 2);
    for at in 0..2 {
        messages[at]["name"] = json!("Ada");
        messages[at]["created_at"] = json!("2025-04-10T15:02:00Z");
    }
    assert_eq!(written(messages).await?, 0);
    for name in ["Ada", "Ben"] {
        let message =
            json!({"role": "user", "name": name, "content": "Yes", "message_id": "yes", "created_at": "2025-04-11"});
        assert_eq!(written(json!([message])).await?, 1);
    }
    let turns = team.lead.get("/api/graph/transcripts?project=shop").await?;
    assert!(
        text(&turns, "/transcripts/3/observed_at").starts_with("2025-04-11"),
        "{turns}"
    );

    // The most messages pass the check of the body, so the error is about the first one.
    let blank = json!({"role": "user", "content": "", "message_id": "", "timestamp": null});
    let refused = written(json!(vec![blank; 100_000])).await.unwrap_err();
    assert!(format!("{refused:#}").contains("messages[0].content"), "{refused:#}");
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn a_branch_keeps_end_users_apart() -> Result<()> {
    let team = Team::start().await?;
    let node = json!({"id": "0190a000-0000-7000-8000-000000000001", "label": "Boat", "content": "Owns a raft", "node_type": "fact", "project": "shop/users/ada"});
    let backup = json!({"schema_version": 1, "nodes": [node], "edges": []});
    let route = |project| format!("POST /api/graph/import?strategy=branch&per_user=true&project={project}");
    assert!(team.lead.call(&route("other"), backup.clone()).await.is_err());
    team.lead.call(&route("shop"), backup).await?;
    let listed = team.lead.get("/api/graph/nodes?project=shop/users/ada").await?;
    assert_eq!(text(&listed, "/nodes/0/content"), "Owns a raft");
    assert_ne!(listed["nodes"][0]["id"], node["id"]);
    Ok(())
}
