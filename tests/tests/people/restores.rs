//! An erasure keeps out of a restore only what it names, and that stays out.

use anyhow::{Result, ensure};
use serde_json::{Value, json};
use waggle_tests::operator::Operator;
use waggle_tests::site::{Site, eventually};

use super::Member;
use super::team::Team;

const KEPT: &str = "The kiln cools for two days";
const SECRET: &str = "Ask zebrafish for the door code";

/// Without a trash, so that no erasure can search what the backup has.
async fn backed_up_and_cleared() -> Result<Team> {
    let team = Team::start().await?;
    team.policy("trash.days = 0").await?;
    team.stayer.store("p", "fact", KEPT).await?;
    team.leaver.store("p", "fact", SECRET).await?;
    team.leaver
        .reword(
            &team.stayer.store("p", "fact", "Clay is delivered").await?,
            "The zebrafish brings clay",
        )
        .await?;
    team.back_up("")?;
    team.lead
        .tool("clear_project", json!({"project": "p", "confirm": true}))
        .await?;
    Ok(team)
}

async fn recalled(member: &Member) -> Result<String> {
    Ok(member
        .tool(
            "query_graph",
            json!({"query": "what happens to the wheel", "project": "p"}),
        )
        .await?
        .to_string())
}

#[tokio::test(flavor = "multi_thread")]
async fn an_erased_author_stays_out_of_a_rollback_and_its_undo() -> Result<()> {
    let team = backed_up_and_cleared().await?;
    team.erase_leaver().await?;
    team.stayer.store("p", "fact", "Later work").await?;
    team.leaver.talk("s", "feed the quokka", "Fed.").await?;
    let (code, report) = team.restore("--replace dev", "").await?;
    assert_eq!((code, &report["erased"]), (0, &json!(1)), "{report}");
    team.erase_leaver().await?;
    team.erase("--stdin", "something else").await?;
    team.lead
        .assert_has(&[KEPT, "Clay is delivered", "Later work"], &["zebrafish"])
        .await?;
    Operator::of_cluster(&team.dev)?
        .run("backup undo-restore --tenant dev")
        .await?;
    assert!(team.lead.memory_with("Later work").await?.is_object());
    team.lead.assert_has(&[], &["quokka"]).await?;
    team.dev.stop()
}

#[tokio::test(flavor = "multi_thread")]
async fn an_erased_text_is_given_again_or_its_risk_accepted_also_after_the_tenant_is_deleted() -> Result<()> {
    let team = backed_up_and_cleared().await?;
    team.erase("--stdin", "zebrafish").await?;
    let (code, report) = team.restore("--replace dev", "").await?;
    assert_eq!((code, &report["unsearched"]), (8, &json!(3)), "{report}");
    assert_eq!(
        team.restore("--replace dev --erased-text-file -", "zebra fish")
            .await?
            .0,
        2
    );
    assert_eq!(
        team.restore("--replace dev --erased-text-file -", "\u{feff}ZebraFish\r\n")
            .await?
            .0,
        0
    );
    team.lead.assert_has(&[KEPT], &["zebrafish"]).await?;

    Operator::of_cluster(&team.dev)?
        .run("tenant delete dev --confirm dev")
        .await?;
    assert_eq!(
        team.restore("--into copy --accept-missing", "").await?,
        (8, Value::Null)
    );
    assert_eq!(
        team.restore("--into copy --erased-text-file -", "zebrafish").await?.0,
        0
    );
    team.reader_of("copy")
        .await?
        .assert_has(&[KEPT], &["zebrafish"])
        .await?;
    assert_eq!(team.restore("--into whole --accept-unsearched", "").await?.0, 0);
    team.reader_of("whole").await?.assert_has(&[KEPT, SECRET], &[]).await?;
    team.dev.stop()
}

#[tokio::test(flavor = "multi_thread")]
async fn a_restored_cluster_keeps_its_erasures_and_can_be_rolled_back() -> Result<()> {
    let team = Team::start().await?;
    let kept = team.leaver.store("p", "fact", SECRET).await?;
    team.stayer.reword(&kept, KEPT).await?;
    team.back_up("")?;
    team.erase_leaver().await?;
    team.back_up("--erasures-only")?;
    let team = team.recover().await?;
    team.lead.assert_has(&[KEPT], &["zebrafish"]).await?;
    team.lead.delete(&kept).await?;
    team.back_up("--erasures-only")?;
    let (code, report) = team.restore("--replace dev", "").await?;
    assert_eq!((code, &report["nodes_created"]), (0, &json!(1)), "{report}");
    team.lead.assert_has(&[KEPT], &["zebrafish"]).await?;
    team.dev.stop()
}

#[tokio::test(flavor = "multi_thread")]
async fn peers_and_copies_hide_a_message_that_lost_an_edited_memory_and_another() -> Result<()> {
    let here = Team::start().await?;
    let there = Team::start().await?;
    let a = Site::of(&here.dev.ready)?;
    let b = Site::of(&there.dev.ready)?;
    a.join(&b, None).await?;
    a.run("share b p --turns --tenant-id dev").await?;
    b.run("share a p --turns --tenant-id dev").await?;
    let message = "We decided to auction the wheel. I prefer stoneware clay. We decided to repaint the shed.";
    here.stayer.talk("s", message, "Fine.").await?;
    let edited = here.lead.memory_with("auction").await?;
    here.stayer.reword(&edited, "Old tools are sold").await?;
    b.holds("Old tools", true).await?;
    a.delivered_to("b").await?;
    assert!(recalled(&there.lead).await?.contains("auction"));

    here.stayer.delete(&here.lead.memory_with("stoneware").await?).await?;
    here.stayer.delete(&edited).await?;
    here.back_up("")?;
    assert_eq!(here.restore("--into copy", "").await?.0, 0);
    a.delivered_to("b").await?;
    let copy = here.reader_of("copy").await?;
    copy.delete(&copy.memory_with("repaint").await?).await?;
    for (place, reader) in [("here", &here.stayer), ("peer", &there.lead), ("copy", &copy)] {
        let found = recalled(reader).await?;
        assert!(!found.contains("auction"), "{place}: {found}");
    }

    here.stayer.untrash(&edited).await?;
    a.delivered_to("b").await?;
    for (place, reader) in [("here", &here.stayer), ("peer", &there.lead)] {
        let found = recalled(reader).await?;
        assert!(
            found.contains("auction") && !found.contains("stoneware"),
            "{place}: {found}"
        );
    }
    here.dev.stop().and(there.dev.stop())
}

#[tokio::test(flavor = "multi_thread")]
async fn peers_and_copies_keep_deleted_passages_hidden_and_erased_text_out() -> Result<()> {
    let (here, there) = (Team::start().await?, Team::start().await?);
    let (a, b) = (Site::of(&here.dev.ready)?, Site::of(&there.dev.ready)?);
    a.join(&b, None).await?;
    a.run("share b p --turns --tenant-id dev").await?;
    b.run("share a p --turns --tenant-id dev").await?;
    here.stayer
        .talk("s", "We decided to auction the wheel.", "Fine.")
        .await?;
    b.holds("auction", true).await?;
    let said = here.lead.memory_with("auction").await?;
    here.stayer.delete(&said).await?;
    here.back_up("")?;
    assert_eq!(here.restore("--into copy", "").await?.0, 0);
    a.delivered_to("b").await?;
    for reader in [&there.lead, &here.reader_of("copy").await?] {
        assert!(!recalled(reader).await?.contains("auction"));
    }

    let hers = here.leaver.store("p", "fact", "The quokka has the keys").await?;
    b.holds("quokka", true).await?;
    there
        .stayer
        .tool("update_node", json!({"node_id": hers["id"], "tags": ["pinned"]}))
        .await?;
    b.delivered_to("a").await?;
    here.erase_leaver().await?;
    b.holds("quokka", false).await?;

    let memory =
        json!({"project": "p", "label": KEPT, "content": KEPT, "node_type": "fact", "metadata": {"ask": "zebrafish"}});
    let memory = there.stayer.call("POST /api/graph/nodes", memory).await?;
    there.back_up("")?;
    there
        .stayer
        .call(
            &format!("PATCH /api/graph/nodes/{}", super::text(&memory, "/id")),
            json!({"metadata": {"ask": "front desk"}}),
        )
        .await?;
    a.holds("front desk", true).await?;
    here.erase("--stdin", "zebrafish").await?;
    eventually(async || {
        ensure!(
            there.restore("--replace dev --dry-run", "").await?.0 == 8,
            "the peer has not heard of it"
        );
        Ok(())
    })
    .await?;
    assert_eq!(there.restore("--replace dev --accept-missing", "").await?.0, 0);
    there.lead.assert_has(&[KEPT], &["zebrafish"]).await?;

    a.run("unshare b p --tenant-id dev").await?;
    here.back_up("")?;
    a.run("evict b p --tenant-id dev").await?;
    let (code, report) = here.restore("--replace dev", "").await?;
    assert_eq!((code, &report["removed_with_peer"]), (8, &json!(1)), "{report}");
    there.stayer.store("p", "fact", SECRET).await?;
    here.erase("--stdin", "zebrafish").await?;
    let (_, export) = there.lead.send("GET /api/graph/export?format=json", &"").await?;
    let (_, refusal) = here.lead.send("POST /api/graph/import", &export).await?;
    assert!(refusal.contains("--accept-unsearched"), "{refusal}");
    here.lead.assert_has(&[], &[KEPT, "zebrafish"]).await?;
    here.lead
        .send("POST /api/graph/import?accept_unsearched=true", &export)
        .await?;
    here.lead
        .assert_has(&["Ask [REDACTED:erased] for the door code"], &["zebrafish"])
        .await?;
    here.dev.stop().and(there.dev.stop())
}

#[tokio::test]
async fn a_restored_cluster_names_those_who_need_a_new_invitation() -> Result<()> {
    let team = Team::start().await?;
    let invite = |name| json!({"tenant_id": "dev", "name": name, "scopes": ["graph:read"]});
    team.operator
        .call("POST /api/admin/invitations", invite("Guest"))
        .await?;
    let withdrawn = team
        .operator
        .call("POST /api/admin/invitations", invite("Withdrawn"))
        .await?;
    let operator = Operator::of_cluster(&team.dev)?;
    assert_eq!(
        operator
            .attempt(
                &format!("key revoke --api-key-id {}", super::text(&withdrawn, "/key_id")),
                ""
            )
            .await?
            .0,
        Some(0)
    );
    team.back_up("")?;
    let (_, report) = team.recover_with_report().await?;
    assert!(
        report.contains("Guest") && !report.contains("Withdrawn") && !report.contains("Stayer"),
        "{report}"
    );
    Ok(())
}
