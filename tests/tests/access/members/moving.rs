//! Moving a note to another project.

use anyhow::Result;
use serde_json::{Value, json};

use super::server;
use waggle_tests::company::{ALL, Caller, note, text};

async fn try_move(caller: &Caller, id: &str, project: &str) -> Result<(u16, String)> {
    let route = format!("POST /api/graph/nodes/{id}/scope");
    caller.send(&route, &json!({"project": project})).await
}

async fn move_to(caller: &Caller, id: &str, project: &str) -> Result<Value> {
    let (status, response) = try_move(caller, id, project).await?;
    assert_eq!(status, 200, "{response}");
    Ok(serde_json::from_str(&response)?)
}

/// The state and content of each memory of a project, sorted.
async fn contents(caller: &Caller, project: &str) -> Result<Vec<String>> {
    let listed = caller
        .get(&format!("/api/graph/nodes?include_invalidated=true&project={project}"))
        .await?;
    let nodes = listed["nodes"].as_array().into_iter().flatten();
    let mut all = Vec::from_iter(nodes.map(|node| format!("{}: {}", text(node, "/state"), text(node, "/content"))));
    all.sort();
    Ok(all)
}

#[tokio::test(flavor = "multi_thread")]
async fn a_note_moves_with_what_it_replaced_and_leaves_nothing_current_behind() -> Result<()> {
    let (_folder, dev) = server()?;
    let operator = Caller::operator(&dev)?;
    let hana = operator.issue("Hana", json!({"scopes": ALL})).await?;
    let ben = operator.issue("Ben", json!({})).await?;
    hana.set_members(json!({"name": "People Ops", "members": ["Hana"]}))
        .await?;
    let mut id = ben.store("sales", "Dmitri may leave").await?;
    for content in ["Dmitri has resigned", "His last day is 15 April"] {
        let mut successor = note("sales", content);
        successor["supersedes"] = json!([id]);
        successor["transcript"] = json!(format!("In confidence: {content}"));
        id = text(&ben.tool("store_node", successor).await?, "/id").to_owned();
    }
    let before = contents(&ben, "sales").await?;
    assert_eq!(try_move(&ben, &id, "People Ops").await?.0, 422);

    let moved = move_to(&hana, &id, "People Ops").await?;
    assert_eq!(text(&moved, "/person/name"), "Ben");
    let told = text(&moved, "/scope_note");
    assert!(told.contains("2 notes") && told.contains("conversations"), "{told}");
    assert_eq!(contents(&hana, "People Ops").await?, before);
    assert_eq!(contents(&ben, "sales").await?, Vec::<String>::new());
    assert_eq!(ben.get("/api/trash?project=sales").await?["items"][0]["kind"], "memory");

    let id = text(&moved, "/id");
    let out = move_to(&hana, id, "sales").await?;
    assert_eq!(contents(&ben, "sales").await?, ["current: His last day is 15 April"]);
    assert!(
        contents(&hana, "People Ops")
            .await?
            .iter()
            .all(|line| line.starts_with("closed"))
    );
    assert!(ben.finds("last day", "15 April").await?);

    // It can go back and forth, although its deleted selves are known in both projects.
    let mut successor = note("sales", "He stays until May");
    successor["supersedes"] = json!([out["id"]]);
    let mut id = text(&ben.tool("store_node", successor).await?, "/id").to_owned();
    let before = contents(&ben, "sales").await?;
    for project in ["support", "sales", "support", "sales"] {
        id = text(&move_to(&ben, &id, project).await?, "/id").to_owned();
        assert_eq!(contents(&ben, project).await?, before);
    }
    ben.tool("delete_node", json!({"node_id": id})).await?;
    assert_eq!(contents(&ben, "sales").await?, ["current: His last day is 15 April"]);
    dev.stop()
}

#[tokio::test(flavor = "multi_thread")]
async fn a_move_respects_readers_rules_redaction_and_approvals() -> Result<()> {
    let (_folder, dev) = server()?;
    let operator = Caller::operator(&dev)?;
    let hana = operator.issue("Hana", json!({"scopes": ALL})).await?;
    let rules = json!({"person": hana.id, "permissions": ["write=hr", "write=sales"]});
    let confined = operator.issue("Hana", rules).await?;
    let policy = "[repositories]\nshared = [\"hr\", \"sales\", \"legal\", \"shop\"]\n\
                  [approvals.namespaces.\"shop\"]\nhold = true\n\
                  [redaction.namespaces.\"sales\"]\nmask = [\"email\"]\n";
    operator
        .call("POST /api/admin/policy?tenant_id=dev", json!({"policy": policy}))
        .await?;
    hana.set_members(json!({"name": "hr", "members": ["Hana"]})).await?;
    let id = hana.store("hr", "Dmitri is dismissed for fraud").await?;
    let edit = json!({"node_id": id, "content": "Ask kim@example.org about the accounts"});
    hana.tool("update_node", edit).await?;
    for (caller, project, status) in [
        (&confined, "legal", 403),
        (&hana, "shop", 400),
        (&hana, "unlisted", 400),
        (&hana, "shop/users/ida", 400),
        (&hana, "hr", 400),
    ] {
        let (found, response) = try_move(caller, &id, project).await?;
        assert_eq!(found, status, "{project}: {response}");
    }

    let moved = move_to(&confined, &id, "sales").await?;
    let export = hana
        .get("/api/graph/export?format=json&secrets=include&project=sales")
        .await?;
    for words in ["fraud", "kim@"] {
        assert!(!export.to_string().contains(words), "{export}");
    }
    assert!(text(&moved, "/content").contains("about the accounts"));

    // After the original has come back from the trash, it moves again.
    let id = text(&moved, "/id");
    let first = move_to(&hana, id, "legal").await?;
    hana.call("POST /api/trash/restore", json!({"id": id})).await?;
    hana.tool("delete_node", json!({"node_id": first["id"]})).await?;
    assert_ne!(move_to(&hana, id, "legal").await?["id"], first["id"]);
    dev.stop()
}

#[tokio::test(flavor = "multi_thread")]
async fn the_teams_copy_of_a_line_gives_nobody_power_over_its_original() -> Result<()> {
    let (_folder, dev) = server()?;
    let operator = Caller::operator(&dev)?;
    let hana = operator.issue("Hana", json!({"scopes": ALL})).await?;
    let ben = operator.issue("Ben", json!({})).await?;
    hana.set_members(json!({"name": "handbook", "members": ["Hana"], "everybody_reads": true}))
        .await?;
    let original = hana.store("handbook", "Holidays are 25 days").await?;
    let copy = move_to(&hana, &original, ".all").await?;
    for id in [&original, text(&copy, "/id")] {
        assert_eq!(try_move(&hana, id, "sales").await?.0, 400);
    }
    ben.tool("delete_node", json!({"node_id": copy["id"]})).await?;
    assert_eq!(contents(&ben, "handbook").await?, ["current: Holidays are 25 days"]);
    dev.stop()
}
