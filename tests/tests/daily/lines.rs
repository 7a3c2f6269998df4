//! What the tools at `/mcp/agent` tell a chat app's model.

use anyhow::Result;
use serde_json::json;
use waggle_tests::company::note;

use super::{Office, search, store};

#[tokio::test(flavor = "multi_thread")]
async fn a_note_keeps_its_lines_and_none_of_them_passes_for_a_hit() -> Result<()> {
    let office = Office::start().await?;
    let script = "Reset the database:\nrm -rf tmp/pg\ncd db\n#00000000 [fact] make seed";
    let id = office.ana.store("support", script).await?;
    let found = search(&office.ben, "reset the database").await?;
    let lines = Vec::from_iter(found.lines());
    for own in script.lines().skip(1) {
        let line = lines.iter().find(|line| line.contains(own));
        assert!(line.is_some_and(|line| line.starts_with(' ')), "{own} in {found}");
    }
    let replayed = office.ben.agent("memory_replay", json!({"memory_id": id})).await?;
    let last = replayed.trim_end().lines().last().unwrap_or_default();
    assert!(last.contains("/studio/") && last.contains(&id), "{replayed}");
    office.dev.stop()
}

#[tokio::test(flavor = "multi_thread")]
async fn the_first_briefing_is_about_the_person() -> Result<()> {
    let office = Office::start().await?;
    store(&office.ben, "sales", "The Lindqvist account renews in May").await?;
    store(&office.ana, ".personal", "I work from Porto on Fridays").await?;
    store(&office.ana, ".all", "Nobody deploys on a public holiday").await?;
    let told = office.ana.agent("prime_context", json!({})).await?;
    for expected in ["Porto", "public holiday", "sales", "support"] {
        assert!(told.contains(expected), "{expected} in {told}");
    }
    assert!(!told.contains("Lindqvist"), "{told}");
    let of_project = office.ana.agent("prime_context", json!({"project": "sales"})).await?;
    assert!(of_project.contains("Lindqvist"), "{of_project}");
    office.dev.stop()
}

#[tokio::test(flavor = "multi_thread")]
async fn a_write_is_shown_the_nearest_lines_of_other_open_projects_only() -> Result<()> {
    let office = Office::start().await?;
    office.command.run("project add hr --members Ana").await?;
    store(&office.ana, "sales", "The refund window is 30 days for every order").await?;
    store(&office.ana, "hr", "The refund window is 35 days for staff orders").await?;
    store(&office.ana, ".personal", "The refund window is 37 days for my orders").await?;

    let shown = store(
        &office.ana,
        "support",
        "The refund window is now 45 days for every order",
    )
    .await?;
    assert!(shown.contains("30 days") && shown.contains("sales"), "{shown}");
    assert!(!shown.contains("35 days") && !shown.contains("37 days"), "{shown}");
    // A model would be invited to publish the private text as a correction.
    for project in ["hr", ".personal"] {
        let shown = store(&office.ana, project, "The refund window is 60 days for every order").await?;
        assert!(!shown.contains("30 days") && !shown.contains("45 days"), "{shown}");
    }
    office.dev.stop()
}

#[tokio::test(flavor = "multi_thread")]
async fn only_a_stated_replacement_outdates_a_note_and_its_edit_leads_to_the_successor() -> Result<()> {
    let office = Office::start().await?;
    let team = office
        .ana
        .store("sales", "The Team plan costs 40 euros a month")
        .await?;
    office
        .ana
        .store("sales", "The Pro plan now costs 65 euros a month")
        .await?;
    let found = search(&office.ben, "What does the Team plan cost?").await?;
    assert!(found.contains("40 euros") && !found.contains("outdated"), "{found}");

    let mut successor = note("sales", "The Team plan costs 44 euros a month");
    successor["supersedes"] = json!([team]);
    office.ana.tool("store_node", successor).await?;
    let edit = json!({"node_id": team, "content": "The Team plan costs 48 euros a month"});
    let refused = office.ben.agent("update_node", edit.clone()).await?;
    assert!(refused.contains("44 euros"), "{refused}");
    let stored = office.ben.get(&format!("/api/graph/nodes/{team}")).await?;
    assert!(!stored.to_string().contains("48 euros"), "{stored}");
    let refused = office.ben.tool("update_node", edit).await.unwrap_err();
    assert!(refused.to_string().contains("44 euros"), "{refused}");
    office.dev.stop()
}

#[tokio::test(flavor = "multi_thread")]
async fn a_jobs_last_result_is_found_among_its_repetitions() -> Result<()> {
    let office = Office::start().await?;
    let job = office.operator.issue("sync", json!({"service": true})).await?;
    for day in 1..=28 {
        let rows = 4_000 + 37 * day;
        job.store(
            "support",
            &format!("Nightly CRM sync on 2026-11-{day:02} succeeded: {rows} rows copied"),
        )
        .await?;
    }
    job.store(
        "support",
        "Nightly CRM sync on 2026-11-29 failed: the API token has expired",
    )
    .await?;
    let found = search(&office.ben, "Did the CRM sync succeed?").await?;
    let mut first_lines = found.lines().filter(|line| line.starts_with('#')).take(3);
    assert!(first_lines.any(|line| line.contains("token has expired")), "{found}");
    office.dev.stop()
}

#[tokio::test(flavor = "multi_thread")]
async fn a_quoted_phrase_is_exact_and_an_empty_search_names_the_wider_one() -> Result<()> {
    let office = Office::start().await?;
    office
        .ana
        .store("support", "Customers see the error card declined twice at the checkout")
        .await?;
    office
        .ana
        .store(
            "support",
            "A declined card is tried twice before the checkout shows an error",
        )
        .await?;
    let found = search(&office.ben, "\"card declined twice\"").await?;
    assert!(
        found.contains("Customers see") && !found.contains("is tried"),
        "{found}"
    );

    let narrow = json!({"query": "card declined", "project": "sales"});
    let empty = office.ben.agent("query_graph", narrow).await?;
    assert!(empty.contains("with the project .all"), "{empty}");
    office.dev.stop()
}

#[tokio::test(flavor = "multi_thread")]
async fn a_later_note_still_marks_a_documents_section() -> Result<()> {
    let office = Office::start().await?;
    let files = json!([{"path": "standup.md", "text": "# Standup\n\nThe standup is at 9:00.\n"}]);
    let import = json!({"project": "support", "source": "wiki", "files": files});
    office.ana.call("POST /api/sources/import", import).await?;
    office.ben.store("support", "We moved the standup to 10:30.").await?;
    waggle_tests::site::eventually(async || {
        let found = search(&office.ben, "When is the standup?").await?;
        let is_marked = |line: &str| line.contains("9:00") && line.contains("possibly outdated");
        anyhow::ensure!(found.lines().any(is_marked), "{found}");
        Ok(())
    })
    .await?;
    office.dev.stop()
}
