//! A folder of documents, imported by section.

use anyhow::{Context, Result};
use serde_json::{Value, json};

use super::team::Team;
use super::text;

#[tokio::test(flavor = "multi_thread")]
async fn sections_replace_a_whole_note_follow_their_file_and_keep_an_edit() -> Result<()> {
    let team = Team::start().await?;
    let import = async |documents: bool, page: &str| {
        let route = format!("POST /api/graph/import?format=vault&folder=wiki&project=handbook&documents={documents}");
        team.lead.call(&route, json!({"hr.md": page})).await
    };
    let current = async || {
        let listed = team.stayer.get("/api/graph/nodes?project=handbook").await?;
        let mut nodes = listed["nodes"].as_array().context("a list")?.clone();
        nodes.sort_by_key(|node| text(node, "/content").to_owned());
        anyhow::Ok(nodes)
    };
    let texts = |nodes: Vec<Value>| Vec::from_iter(nodes.iter().map(|node| text(node, "/content").to_owned()));
    let page = "## Hours\nWe start at nine.\n## Leave\nWe have 25 days.\n## Pets\nDogs are welcome.\n";
    import(false, page).await?;
    import(true, page).await?;
    let sections = current().await?;
    assert_eq!(sections.len(), 3, "{sections:?}");
    for documents in [true, false] {
        import(documents, page).await?;
        assert_eq!(texts(current().await?), texts(sections.clone()));
    }
    assert!(
        team.stayer
            .briefings("handbook")
            .await?
            .iter()
            .all(|told| !told.contains("hr.md"))
    );
    let found = team
        .stayer
        .tool("query_graph", json!({"query": "Are dogs allowed?", "format": "text"}))
        .await?;
    assert!(
        text(&found, "/text").contains("hr.md › Pets Dogs are welcome."),
        "{found}"
    );

    team.stayer.reword(&sections[0], "We start at eight.").await?;
    import(
        true,
        "## Bikes\nUse the yard.\n## Hours\nWe start at ten.\n## Leave\nWe have 30 days.\n",
    )
    .await?;
    assert_eq!(
        texts(current().await?),
        [
            "We start at eight.",
            "hr.md › Bikes\nUse the yard.",
            "hr.md › Leave\nWe have 30 days."
        ]
    );
    import(true, "").await?;
    assert_eq!(texts(current().await?), ["We start at eight."]);
    Ok(())
}
