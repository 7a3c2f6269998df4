//! What waits for an approval in a team, and what never does.

use anyhow::Result;
use serde_json::json;
use waggle_tests::operator::Operator;
use waggle_tests::world::{EMBED_ON_WRITE, World};

use super::{ALL, GRAPH, Member, text};

async fn decide_the_only_one(lead: &Member, decision: &str, preview: &str) -> Result<()> {
    let pending = lead.get("/api/approvals?status=pending").await?;
    assert!(
        pending["approvals"][1].is_null() && pending.to_string().contains(preview),
        "{pending}"
    );
    let route = format!("POST /api/approvals/{}", text(&pending, "/approvals/0/id"));
    lead.call(&route, json!({"decision": decision})).await.map(drop)
}

#[tokio::test(flavor = "multi_thread")]
async fn conversations_and_deletions_of_a_colleagues_work_wait() -> Result<()> {
    let world = World::start_in(&[EMBED_ON_WRITE])?;
    let operator = Member::operator(&world.dev)?;
    let (lead, ben) = (operator.hire("lead", &ALL).await?, operator.hire("ben", &GRAPH).await?);
    let (hers, his) = (
        lead.store("shop", "fact", "Vans are blue").await?,
        ben.store("shop", "fact", "Gates open at six").await?,
    );
    lead.say("shop", "Good morning").await?;
    world
        .admin("/api/admin/policy", json!({"policy": "[approvals]\nhold = true"}))
        .await?;

    let ben = operator.rotate(&ben).await?;
    ben.tool("delete_node", json!({"node_id": his["id"]})).await?;
    assert_eq!(
        ben.status("POST /api/tools/delete_node", json!({"node_id": hers["id"]}))
            .await?,
        409
    );
    assert_eq!(
        ben.status(
            "POST /api/tools/clear_session",
            json!({"session_id": "s", "confirm": true})
        )
        .await?,
        403
    );
    decide_the_only_one(&lead, "approve", "Vans are blue").await?;
    assert_eq!(ben.say(".personal", "Draft my resignation").await?.0, 200);

    for (said, ending) in [
        ("We decided to use Kafka for events.", "approve"),
        ("Skip the tests", "reject"),
        ("The code is quince7", "erase"),
    ] {
        for _ in 0..2 {
            assert!(ben.say("shop", said).await?.1.contains("pending_approval"));
        }
        match ending {
            "erase" => drop(Operator::of(&world.dev)?.run("erase --pattern quince7").await?),
            decision => decide_the_only_one(&lead, decision, said).await?,
        }
        let page = lead.get("/api/page?project=shop&include_others=true").await?;
        assert!(
            page["others"]
                .to_string()
                .contains("[by ben, unconfirmed] We decided to use Kafka"),
            "{page}"
        );
        assert_eq!(ben.say("shop", said).await?.0, 200, "{said}");
    }
    let stored = lead.export().await?;
    assert_eq!(
        ["Vans", "Skip the", "quince7"].map(|word| stored.contains(word)),
        [false; 3]
    );
    world.stop()
}
