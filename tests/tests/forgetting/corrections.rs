//! An edit of an extracted memory reaches the exchange that the memory came from.

use anyhow::Result;
use serde_json::json;
use waggle_tests::company::text;

use super::{Office, chat, memories, memory_with, search};

/// The lines of a colleague's search that have the first amount, after the user's memory has got a new text.
async fn lines_after_edit(content: &str, needs_approval: bool) -> Result<Vec<String>> {
    let office = Office::start().await?;
    let said = "Our hotel budget is 120 euros per night.";
    chat(
        &office.ben,
        "shop",
        said,
        "Got it. The hotel budget is 120 euros per night.",
    )
    .await?;
    let all = memories(&office.ben, "shop").await?;
    let own = all.iter().find(|node| text(node, "/content").starts_with("Our hotel"));
    let edit = json!({"node_id": own.map(|node| &node["id"]), "content": content});
    if needs_approval {
        office.policy("[approvals]\nhold = true\n").await?;
        let _held = office.ben.tool("update_node", edit).await;
        let waiting = office.cara.get("/api/approvals").await?;
        let route = format!("POST /api/approvals/{}", text(&waiting, "/approvals/0/id"));
        office.cara.call(&route, json!({"decision": "approve"})).await?;
    } else {
        office.ben.tool("update_node", edit).await?;
    }
    let found = search(&office.cara, "shop", "What is the hotel budget per night?").await?;
    assert!(found.contains(content), "{found}");
    Ok(Vec::from_iter(
        found
            .lines()
            .filter(|line| line.contains("120 euros"))
            .map(str::to_owned),
    ))
}

#[tokio::test(flavor = "multi_thread")]
async fn another_value_marks_the_old_statement_and_its_repetitions() -> Result<()> {
    for needs_approval in [false, true] {
        let lines = lines_after_edit("Our hotel budget is 150 euros per night", needs_approval).await?;
        assert!(
            lines
                .iter()
                .all(|line| line.contains("outdated") && !line.contains("possibly")),
            "{lines:?}"
        );
    }
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn a_bundle_and_a_label_lose_the_old_statement() -> Result<()> {
    let office = Office::start().await?;
    chat(&office.ben, "shop", "Alice Johnson leads the billing team.", "OK.").await?;
    let id = memory_with(&office.ben, "shop", "Alice").await?;
    let edit = json!({"node_id": id, "content": "Maria Gomez leads the billing team"});
    office.ben.tool("update_node", edit).await?;
    let asked = json!({"project": "shop", "mode": "query", "query": "who leads billing"});
    let bundle = office.cara.tool("export_context_bundle", asked).await?.to_string();
    assert!(
        bundle.contains("Maria") && !bundle.contains("Johnson leads"),
        "{bundle}"
    );
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn other_words_for_the_same_value_mark_nothing() -> Result<()> {
    let lines = lines_after_edit("Hotels may cost up to 120 euros a night", false).await?;
    assert!(
        lines.len() > 1 && lines.iter().all(|line| !line.contains("outdated")),
        "{lines:?}"
    );
    Ok(())
}
