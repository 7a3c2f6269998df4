//! Words that were hidden in a conversation reach no reader.

use anyhow::{Context, Result, ensure};
use serde_json::{Value, json};
use waggle_tests::company::{Caller, note, text};

use super::{Firm, export};

const REQUEST: &str = "Remember only for me that I start dialysis on Monday.";

async fn after_a_personal_note() -> Result<Firm> {
    let firm = Firm::sharing("shop").await?;
    let mut personal = note(".personal", "Hana starts dialysis on Monday.");
    personal["request"] = json!(REQUEST);
    firm.hana.agent("store_node", personal).await?;
    for said in [REQUEST, "We decided to paint the depot green."] {
        let exchange =
            json!({"project": "shop", "session_id": "monday", "user_message": said, "assistant_response": "Saved."});
        firm.hana.agent("observe_conversation", exchange).await?;
    }
    Ok(firm)
}

async fn turn_ids(reader: &Caller) -> Result<Vec<String>> {
    let listed = reader.get("/api/graph/transcripts?project=shop").await?;
    let turns = listed["transcripts"].as_array().context("turns")?;
    Ok(Vec::from_iter(
        turns.iter().map(|turn| text(turn, "/transcript_id").to_owned()),
    ))
}

#[tokio::test(flavor = "multi_thread")]
async fn no_list_replay_export_or_trash_has_them() -> Result<()> {
    let firm = after_a_personal_note().await?;
    for reader in [&firm.ben, &firm.admin, &firm.service] {
        let mut read = export(reader).await?;
        ensure!(read.contains("depot green"));
        read += &reader.get("/api/graph/transcripts").await?.to_string();
        for id in turn_ids(reader).await? {
            let replay = json!({"memory_id": id, "full": true, "around": 2});
            read += &reader.send("POST /api/memory_replay", &replay).await?.1;
            let call = json!({"name": "memory_replay", "arguments": replay});
            read += &reader.rpc("/mcp", "tools/call", call).await?;
        }
        ensure!(!read.contains("dialysis"), "{}: {read}", reader.name);
    }

    let session = json!({"project": "shop", "session_id": "monday", "confirm": true});
    firm.admin.tool("clear_session", session).await?;
    let trash = firm.admin.get("/api/trash?with_texts=true").await?.to_string();
    ensure!(
        trash.contains("We decided to paint") && !trash.contains("dialysis"),
        "{trash}"
    );
    firm.stop()
}

#[tokio::test(flavor = "multi_thread")]
async fn importing_an_export_again_changes_nothing() -> Result<()> {
    let firm = after_a_personal_note().await?;
    let turns = async || anyhow::Ok(firm.ben.get("/api/graph/transcripts").await?["transcripts"].take());
    let before = turns().await?;
    for reader in [&firm.ben, &firm.admin] {
        let file = json!({"content": export(reader).await?});
        let report = reader.tool("import_graph_backup", file).await?;
        assert_eq!(report["conflict_count"], 0, "{report}");
        assert_eq!(turns().await?, before);
    }

    let other = json!({"tenant_id": "dev"});
    let newcomer = firm.operator.issue("Kei", other).await?;
    let file = json!({"content": export(&firm.admin).await?});
    newcomer.tool("import_graph_backup", file).await?;
    let copy = export(&newcomer).await?;
    ensure!(copy.contains("depot green") && !copy.contains("dialysis"), "{copy}");
    firm.stop()
}

#[tokio::test(flavor = "multi_thread")]
async fn only_an_administrator_scans_them_with_a_pattern() -> Result<()> {
    let firm = after_a_personal_note().await?;
    let policy = "[redaction]\nflag = [\"illness=dialysis\"]\n";
    let scan = json!({"policy": policy, "transcript_ids": turn_ids(&firm.ben).await?});
    let route = "POST /api/transcripts/matches";
    assert_eq!(firm.ben.send(route, &scan).await?.0, 403);
    let matches = |reply: Value| reply["found"][0]["matches"].clone();
    assert_eq!(matches(firm.admin.call(route, scan.clone()).await?), 1);

    let session = json!({"project": "shop", "session_id": "monday", "confirm": true});
    firm.admin.tool("clear_session", session).await?;
    assert_eq!(matches(firm.admin.call(route, scan).await?), 1, "in the trash");
    firm.stop()
}
