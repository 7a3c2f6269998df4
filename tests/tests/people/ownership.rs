//! A memory lives while somebody supports it, and an erasure takes exactly what it names.

use anyhow::Result;
use serde_json::{Value, json};

use super::team::Team;
use super::{ALL, Member, text};

impl Member {
    async fn curate(&self, session: &str, list: &str, mut operation: Value) -> Result<()> {
        operation["turn_index"] = json!(0);
        let body = json!({"project": "p", "session_id": session, "from": 0, "to": 2, list: [operation]});
        let done = self.call("POST /api/curation", body).await?;
        assert!(
            done["skipped"][0].is_null() && done["already_curated"] != true,
            "{done}"
        );
        Ok(())
    }

    async fn clear_session(&self, session: &str) -> Result<Value> {
        self.tool(
            "clear_session",
            json!({"project": "p", "session_id": session, "confirm": true}),
        )
        .await?;
        Ok(json!({"batch": self.get("/api/trash").await?["items"][0]["batch"]}))
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_leaver_takes_only_her_own_words_and_no_import_brings_them_back() -> Result<()> {
    let team = Team::start().await?;
    let Team {
        lead, leaver, stayer, ..
    } = &team;
    let shared = json!({"project": "p", "label": "Zebrafish", "content": "The kiln cools for two days", "node_type": "fact", "tags": ["zebrafish"]});
    let shared = leaver.tool("store_node", shared).await?;
    stayer.store("p", "fact", "The kiln cools for two days").await?;
    let fixed = stayer.store("p", "fact", "Sieve teh glaze").await?;
    leaver.reword(&fixed, "Sieve the zebrafish glaze").await?;
    stayer.reword(&fixed, "Stir the slip before use").await?;
    let trashed = leaver.store("p", "fact", "Zebrafish sells clay").await?;
    stayer.reword(&trashed, "Clay arrives by barge").await?;
    stayer.delete(&trashed).await?;
    let pinned = leaver.store("p", "fact", "Zebrafish owns the wheel").await?;
    stayer
        .tool("update_node", json!({"node_id": pinned["id"], "tags": ["pinned"]}))
        .await?;
    let (_, export) = lead.send("GET /api/graph/export?format=json", &"").await?;

    let report = team.erase_leaver().await?;
    assert_eq!(report["review"], json!([shared["id"], fixed["id"], trashed["id"]]));
    stayer.untrash(&trashed).await?;
    assert_eq!(lead.reread(&shared).await?["person"]["name"], "Stayer");
    assert_eq!(
        lead.send("POST /api/graph/import?strategy=overwrite", &export).await?.0,
        200
    );
    lead.assert_has(&["kiln cools", "Stir the slip", "by barge"], &["ebrafish"])
        .await?;
    team.dev.stop()
}

#[tokio::test(flavor = "multi_thread")]
async fn a_note_belongs_to_its_speaker_and_follows_the_conversations_behind_it() -> Result<()> {
    let team = Team::start().await?;
    let Team {
        lead, leaver, stayer, ..
    } = &team;
    let note = |content: &str, quote: &str| json!({"kind": "decision", "content": content, "quote": quote});
    stayer.talk("first", "no, bisque at zebrafish heat", "Changed.").await?;
    leaver
        .curate(
            "first",
            "add",
            note("Bisque firing uses zebrafish heat.", "bisque at zebrafish heat"),
        )
        .await?;
    for (reader, marks) in [
        (lead, "[by Stayer, curated, submitted by Leaver]"),
        (stayer, "[curated, submitted by Leaver]"),
        (leaver, "[by Stayer, curated, submitted by you]"),
    ] {
        let [page, _] = reader.briefings("p").await?;
        assert!(page.contains(marks), "{page}");
    }
    let id = lead.memory_with("Bisque firing").await?["id"].take();

    let said = "bisque firing, that heat: scrap it";
    stayer.talk("second", said, "Changed.").await?;
    leaver
        .curate("second", "retire_notes", json!({"node_id": id, "quote": said}))
        .await?;
    team.erase_leaver().await?;
    let is_current = async || anyhow::Ok(lead.memory_with("Bisque firing").await?.is_object());
    assert!(!is_current().await?);
    let batch = stayer.clear_session("second").await?;
    assert!(is_current().await?);
    stayer.call("POST /api/trash/restore", batch).await?;
    assert!(!is_current().await?);
    team.erase("--session second", "").await?;
    assert!(is_current().await?);

    lead.talk("third", "same for the glaze", "Changed.").await?;
    let mut wider = note("Bisque and glaze firing use zebrafish heat.", "same for the glaze");
    wider["supersedes"] = json!([id]);
    lead.curate("third", "add", wider).await?;
    team.erase("--session first", "").await?;
    lead.assert_has(&["same for the glaze"], &["zebrafish"]).await?;
    lead.curate(
        "third",
        "add",
        note("The glaze is treated the same.", "same for the glaze"),
    )
    .await?;
    team.dev.stop()
}

#[tokio::test(flavor = "multi_thread")]
async fn an_edit_outlives_its_session_and_restored_turns_keep_their_order() -> Result<()> {
    let team = Team::start().await?;
    team.leaver.talk("s", "We decided to fire on Mondays.", "one").await?;
    team.leaver.talk("s", "two", "three").await?;
    team.lead
        .reword(&team.lead.memory_with("fire on").await?, "Firing is weekly")
        .await?;
    let batch = team.leaver.clear_session("s").await?;
    assert!(team.lead.memory_with("weekly").await?.is_object());
    team.leaver.talk("s", "four", "five").await?;
    team.leaver.call("POST /api/trash/restore", batch).await?;
    let mut turns: Vec<Value> =
        serde_json::from_value(team.lead.get("/api/graph/transcripts").await?["transcripts"].take())?;
    turns.sort_by_key(|turn| turn["turn_index"].as_u64());
    assert_eq!(
        Vec::from_iter(turns[1..].iter().map(|turn| text(turn, "/text"))),
        ["one", "two", "three", "four", "five"]
    );
    team.dev.stop()
}

#[tokio::test(flavor = "multi_thread")]
async fn a_session_that_was_cleared_for_good_is_still_erased_from_what_outlived_it() -> Result<()> {
    let team = Team::start().await?;
    team.policy("trash.days = 0").await?;
    team.leaver
        .talk("s", "We decided to fire the zebrafish kiln.", "Fine.")
        .await?;
    team.lead
        .reword(&team.lead.memory_with("fire the").await?, "Firing is weekly")
        .await?;
    team.leaver.clear_session("s").await?;
    team.back_up("")?;
    team.erase("--session s", "").await?;
    team.lead.assert_has(&["Firing is weekly"], &["zebrafish"]).await?;
    team.back_up("--erasures-only")?;
    let team = team.recover().await?;
    team.lead.assert_has(&["Firing is weekly"], &["zebrafish"]).await?;
    team.dev.stop()
}

#[tokio::test(flavor = "multi_thread")]
async fn support_in_the_trash_brings_a_memory_back_without_its_erased_author() -> Result<()> {
    let team = Team::start().await?;
    team.leaver.talk("a", "We decided to fire on Mondays.", "Fine.").await?;
    team.stayer.talk("b", "We decided to fire on Mondays.", "Fine.").await?;
    let batch = team.stayer.clear_session("b").await?;
    team.erase_leaver().await?;
    assert!(team.lead.memory_with("fire on").await?.is_null());
    team.stayer.call("POST /api/trash/restore", batch).await?;
    assert_eq!(team.lead.memory_with("fire on").await?["person"]["name"], "Stayer");
    team.dev.stop()
}

#[tokio::test(flavor = "multi_thread")]
async fn an_erasure_reaches_the_answer_and_what_came_from_a_deleted_turn() -> Result<()> {
    let team = Team::start().await?;
    team.leaver
        .talk("s", "We decided to sell the zebrafish wheel.", "Fine, zebrafish goes.")
        .await?;
    team.leaver.talk("s", "sweep up", "Swept.").await?;
    team.erase(
        &format!("--memory {}", text(&team.lead.memory_with("sell").await?, "/id")),
        "",
    )
    .await?;
    team.lead.assert_has(&["sweep up", "Swept."], &["zebrafish"]).await?;

    for (days, said) in [
        (14, "Well. We decided to drop the quokka glaze."),
        (0, "Well. We decided to buy a quokka press."),
    ] {
        team.policy(&format!("trash.days = {days}")).await?;
        team.leaver.talk("t", said, "Fine.").await?;
        for turn in team.lead.get("/api/graph/transcripts").await?["transcripts"]
            .as_array()
            .into_iter()
            .flatten()
        {
            team.lead
                .call(
                    &format!("DELETE /api/transcripts/{}?alone=true", text(turn, "/transcript_id")),
                    json!({}),
                )
                .await?;
        }
        assert!(team.lead.memory_with("quokka").await?.is_object());
        team.erase("--stdin", said).await?;
        team.lead.assert_has(&[], &["quokka"]).await?;
    }
    team.dev.stop()
}

#[tokio::test(flavor = "multi_thread")]
async fn authors_and_applications_erase_only_their_own() -> Result<()> {
    let team = Team::start().await?;
    team.leaver.talk("both", "I prefer zebrafish tea.", "Fine.").await?;
    team.stayer.talk("both", "wedge the clay", "Wedged.").await?;
    team.stayer.talk("other", "trim the foot", "Trimmed.").await?;
    let of_a_user =
        json!({"project": "bank/users/2", "session_id": "chat", "user_message": "hello", "assistant_response": "Hi."});
    team.leaver.tool("observe_conversation", of_a_user).await?;
    for (session, status) in [("other", 404), ("chat", 404), ("both", 200)] {
        assert_eq!(
            team.leaver
                .status("POST /api/me/erasures", json!({"session_id": session}))
                .await?,
            status
        );
    }
    let application = team
        .operator
        .issue(json!({"name": "shop", "scopes": ALL, "permissions": ["write=shop/*", "read=bank/*"]}))
        .await?;
    for (user, content, status) in [
        ("shop/users/1", "Keeps a zebrafish", 200),
        ("bank/users/1", "Saves monthly", 403),
    ] {
        team.lead.store(user, "fact", content).await?;
        assert_eq!(
            application
                .status("POST /api/users/erase", json!({"project": user}))
                .await?,
            status
        );
    }
    team.lead
        .assert_has(&["wedge the clay", "trim the foot", "Saves monthly"], &["zebrafish"])
        .await?;
    team.dev.stop()
}

#[tokio::test(flavor = "multi_thread")]
async fn the_scan_and_later_rules_cover_the_trash() -> Result<()> {
    let team = Team::start().await?;
    team.policy("redaction.mask = []").await?;
    let token = format!("ghp_{}", "a1B2c3D4e5F6g7H8i9J0k1L2m3N4o5P6q7R8");
    let stored = team
        .stayer
        .store("p", "fact", &format!("The uploader has {token}"))
        .await?;
    team.stayer.reword(&stored, "The uploader has a token").await?;
    team.stayer.delete(&stored).await?;
    team.stayer.talk("s", &format!("try {token} there"), "Tried.").await?;
    let batch = team.stayer.clear_session("s").await?;
    let mut scan = tokio::process::Command::new(waggle_tests::workspace::binary()?);
    let scanned = scan
        .args(["redaction", "scan", "--url", &team.dev.mcp_url])
        .env("WAGGLE_KEY", &team.lead.key)
        .output()
        .await?;
    assert_eq!(scanned.status.code(), Some(9), "{scanned:?}");

    team.policy("redaction.mask = ['credentials']").await?;
    team.stayer.untrash(&stored).await?;
    assert!(!team.lead.get("/api/trash").await?.to_string().contains(&token));
    team.stayer.call("POST /api/trash/restore", batch).await?;
    team.lead
        .assert_has(&["The uploader has a token", "Tried."], &[&token])
        .await?;
    team.dev.stop()
}

#[tokio::test]
async fn erasing_a_person_leaves_no_name_of_their_folders() -> Result<()> {
    let team = Team::start().await?;
    team.policy("[repositories]\nshared = [\"p\"]\n").await?;
    team.leaver
        .store("job-search", "fact", "The interview is on Monday.")
        .await?;
    team.leaver.say("side-project", "Add a landing page.").await?;
    let operator = waggle_tests::operator::Operator::of_cluster(&team.dev)?;
    for words in ["remove Leaver --erase", "edit Leaver --readmit"] {
        let (code, report, errors) = operator.attempt(&format!("person {words} --tenant-id dev"), "").await?;
        assert_eq!(code, Some(0), "{report} {errors}");
    }
    let key = json!({"name": "again", "scopes": super::GRAPH, "person": team.leaver.id()});
    let returned = team.operator.issue(key).await?;
    for (member, is_own) in [(&returned, true), (&team.stayer, false)] {
        let seen = member.tool("list_context_scopes", json!({})).await?.to_string()
            + &member.tool("graph_diff", json!({"since": "1h"})).await?.to_string();
        assert!(!seen.contains("job-search") && !seen.contains("side-project"), "{seen}");
        assert!(
            is_own || !(seen.contains(".personal") || seen.contains("(erased)")),
            "{seen}"
        );
    }
    Ok(())
}
