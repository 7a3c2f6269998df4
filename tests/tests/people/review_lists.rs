//! An erasure's report names the memories in doubt.

use anyhow::Result;
use serde_json::json;
use waggle_tests::operator::Operator;

use super::team::Team;
use super::text;

#[tokio::test(flavor = "multi_thread")]
async fn a_merged_edit_is_listed_by_a_dry_run_by_the_erasure_and_afterwards() -> Result<()> {
    let team = Team::start().await?;
    let (leaver, stayer) = (&team.leaver, &team.stayer);
    let kept = stayer.store("p", "fact", "The ferry leaves at noon").await?;
    let merged = stayer.store("p", "fact", "Barges wait in the basin").await?;
    stayer.store("p", "fact", "Nobody else touched the lighthouse").await?;
    leaver.store("p", "fact", "Her own kayak is red").await?;
    let edit = json!({"node_id": merged["id"], "content": "Barges wait beside her quokka"});
    leaver.tool("update_node", edit).await?;
    let merge = json!({"node_ids": [merged["id"]], "canonical_id": kept["id"]});
    stayer.tool("canonicalize_node", merge).await?;

    let selector = format!("--author key:{}", text(&leaver.created, "/key_id"));
    for flags in [&format!("{selector} --dry-run"), &selector, "--status"] {
        let report = team.erase(flags, "").await?;
        assert_eq!(
            (&report["review"], &report["needs_review"]),
            (&json!([kept["id"]]), &json!(true)),
            "{flags}: {report}"
        );
    }
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn an_erasure_by_text_names_what_it_takes_or_says_that_nothing_matched() -> Result<()> {
    let team = Team::start().await?;
    let note = team.stayer.store("p", "fact", "The password is quokka").await?;
    let edit = json!({"node_id": note["id"], "content": "The password is in the vault"});
    team.lead.tool("update_node", edit).await?;
    for (flags, words, removed, is_unmatched) in [
        ("--stdin", "wombat", json!(null), true),
        ("--stdin --dry-run", "quokka", json!([note["id"]]), false),
        ("--stdin", "quokka", json!([note["id"]]), false),
    ] {
        let report = team.erase(flags, words).await?;
        assert_eq!(
            (&report["removed"], &report["nothing_matched"]),
            (&removed, &json!(is_unmatched)),
            "{report}"
        );
        assert_eq!(report["needs_review"], false);
    }
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn a_sessions_erasure_names_a_memory_that_a_colleague_has_titled() -> Result<()> {
    let team = Team::start().await?;
    let note = json!({"label": "Ferry", "content": "The ferry leaves at noon", "node_type": "fact", "project": "p", "session_id": "s"});
    let note = team.leaver.tool("store_node", note).await?;
    team.stayer
        .tool("update_node", json!({"node_id": note["id"], "label": "Timetable"}))
        .await?;
    assert_eq!(team.erase("--session s", "").await?["removed"], json!([note["id"]]));
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn a_colleagues_copy_for_every_repository_is_listed_with_its_original() -> Result<()> {
    let team = Team::start().await?;
    team.leaver
        .say("p", "We never anchor near the reef, and we always log the depth.")
        .await?;
    let original = team.leaver.memory_with("reef").await?;
    let confirmed = tokio::process::Command::new(waggle_tests::workspace::binary()?)
        .args([
            "page",
            "confirm",
            text(&original, "/id"),
            "--everywhere",
            "--json",
            "--url",
            &team.dev.mcp_url,
        ])
        .env("WAGGLE_KEY", &team.stayer.key)
        .output()
        .await?;
    assert!(confirmed.status.success(), "{confirmed:?}");
    let copy: serde_json::Value = serde_json::from_slice(&confirmed.stdout)?;
    assert_ne!(copy["content"], original["content"], "the copy is the whole sentence");
    let linked = team.erase("--session s --dry-run", "").await?;
    assert_eq!(linked["removed"], json!([original["id"], copy["id"]]));
    // An earlier release stored a copy without a link.
    let unlinked = json!({"project": ".all", "label": copy["label"], "content": copy["content"], "node_type": "rule", "valid_to": "2999-01-01"});
    let copy = team.stayer.tool("store_node", unlinked).await?;
    team.stayer.store(".all", "rule", "Wear a life jacket on deck").await?;
    for selector in [
        "--session s",
        "--project p",
        &format!("--memory {}", text(&original, "/id")),
    ] {
        let report = team.erase(&format!("{selector} --dry-run"), "").await?;
        assert_eq!(report["review"], json!([copy["id"]]), "{selector}: {report}");
    }

    // The leaver's own copy goes, so it needs no review.
    for project in ["p", ".all"] {
        team.leaver.store(project, "rule", "Rinse the kayak after use").await?;
    }
    assert_eq!(team.erase_leaver().await?["review"], json!([copy["id"]]));
    team.lead.assert_has(&["reef", "life jacket"], &["kayak"]).await
}

#[tokio::test(flavor = "multi_thread")]
async fn removing_a_person_lists_a_copy_without_a_project_but_not_their_own() -> Result<()> {
    let team = Team::start().await?;
    for project in [".personal", ".all"] {
        team.leaver.store(project, "rule", "Rinse the kayak after use").await?;
    }
    team.leaver.store("p", "rule", "Coil every rope clockwise").await?;
    let copy = team.stayer.store(".all", "rule", "Coil every rope clockwise").await?;
    let removal = format!("person remove {} --erase", team.leaver.id());
    let (code, report, _) = Operator::of(&team.dev)?.attempt(&removal, "").await?;
    assert_eq!(code, Some(8));
    assert_eq!(report["erasure"]["review"], json!([copy["id"]]), "{report}");
    team.lead.assert_has(&["clockwise"], &["kayak"]).await
}
