//! Taking curated memories away leaves the current value, and no outdated one.

use anyhow::Result;
use serde_json::json;

use super::scripted::Rig;
use super::{CHANGE, NEW, OLD};

#[tokio::test(flavor = "multi_thread")]
async fn what_a_person_has_chosen_stays() -> Result<()> {
    let rig = Rig::start().await?;
    rig.site.store("p", "Sessions live in Valkey").await?;
    rig.say("a", CHANGE).await?;
    rig.will_add(NEW, CHANGE, &["<Valkey>"]);
    rig.curate(&[]).await?;
    let conflicts = rig.site.tool("list_conflicts", json!({"project": "p"})).await?;
    let edge = &conflicts["conflicts"][0]["edge"];
    let choice = json!({"edge_id": edge["id"], "winner": edge["source_id"]});
    rig.site.tool("resolve_conflict", choice).await?;
    assert_eq!(rig.run(&["undo", "--project", "p"]).await?.1["nodes_deleted"], 0);
    assert_eq!(rig.current().await?, [NEW]);
    rig.world.stop()
}

#[tokio::test(flavor = "multi_thread")]
async fn what_a_person_has_replaced_reopens_nothing() -> Result<()> {
    let rig = Rig::start().await?;
    rig.say("a", OLD).await?;
    rig.say("a", CHANGE).await?;
    rig.will_add(NEW, CHANGE, &["<Redis>"]);
    rig.curate(&[]).await?;
    let curated = &rig.site.get("/api/graph/nodes", "project=p").await?["nodes"][0]["id"];
    let latest = "Logins are rows in Postgres";
    let memory =
        json!({"project": "p", "label": latest, "content": latest, "node_type": "fact", "supersedes": [curated]});
    rig.site.tool("store_node", memory).await?;
    rig.run(&["undo", "--project", "p"]).await?;
    assert_eq!(rig.current().await?, [latest]);
    rig.world.stop()
}

#[tokio::test(flavor = "multi_thread")]
async fn clearing_a_conversation_reopens_what_it_replaced() -> Result<()> {
    for (said, written) in [
        (
            "so redis for those sessions then",
            "Sessions use Redis, as the user confirmed.",
        ),
        (CHANGE, NEW),
    ] {
        let rig = Rig::start().await?;
        rig.say("a", OLD).await?;
        rig.curate(&[]).await?;
        rig.say("b", said).await?;
        rig.will_add(written, said, &["<We use Redis>"]);
        rig.curate(&[]).await?;
        assert_eq!(rig.current().await?, [written]);
        rig.site
            .tool(
                "clear_session",
                json!({"project": "p", "session_id": "b", "confirm": true}),
            )
            .await?;
        assert_eq!(rig.current().await?, [OLD]);
        rig.world.stop()?;
    }
    Ok(())
}
