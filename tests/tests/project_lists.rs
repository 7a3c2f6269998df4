//! Every call for one project sees all of it, however busy its neighbours are, and its cursor reaches the end.

use std::collections::BTreeSet;

use anyhow::Result;
use serde_json::{Value, json};
use waggle_tests::server::Dev;
use waggle_tests::site::Site;

/// Imports facts. With conflicts, each contradicts the next. Runes get no vector, which keeps this quick.
async fn fill(site: &Site, project: &str, numbers: std::ops::Range<u32>, has_conflicts: bool) -> Result<()> {
    let id = |sort: u32, number: u32| format!("ffffffff-0000-7000-8000-{sort:04x}{number:08x}");
    let mut nodes = Vec::new();
    let mut edges = Vec::new();
    for number in numbers.clone() {
        let runes = format!("{number:05}")
            .into_bytes()
            .into_iter()
            .map(|digit| 0x1670 + u32::from(digit));
        let text: String = runes.filter_map(char::from_u32).collect();
        nodes.push(json!({"id": id(0, number), "label": text, "content": text, "node_type": "fact", "project": project, "created_at": "2026-01-01T00:00:00Z"}));
        if has_conflicts && number > numbers.start {
            edges.push(json!({"id": id(1, number), "source_id": id(0, number), "target_id": id(0, number - 1), "relationship": "contradicts", "created_at": "2026-01-01T00:00:00Z"}));
        }
    }
    let backup = json!({"schema_version": 7, "nodes": nodes, "edges": edges});
    let done = site
        .tool("import_graph_backup", json!({"content": backup.to_string()}))
        .await?;
    assert_eq!(done["nodes_created"], numbers.len(), "{done}");
    Ok(())
}

async fn walk(site: &Site, tool: &str, mut arguments: Value) -> Result<Vec<Value>> {
    let mut pages = Vec::new();
    loop {
        let page = site.tool(tool, arguments.clone()).await?;
        arguments["cursor"] = page["next_cursor"].clone();
        pages.push(page);
        if arguments["cursor"].is_null() {
            return Ok(pages);
        }
    }
}

fn each(list: &Value) -> impl Iterator<Item = &Value> {
    list.as_array().into_iter().flatten()
}

#[tokio::test(flavor = "multi_thread")]
async fn a_busy_project_hides_nothing_of_a_quiet_one() -> Result<()> {
    let folder = tempfile::tempdir()?;
    let dev = Dev::start_in(folder.path(), &[], &[])?;
    let site = Site::of(&dev.ready)?;
    // Some lists begin at the lowest ID, and some at the highest.
    fill(&site, "first", 0..2, true).await?;
    fill(&site, "last", 9_000..9_002, true).await?;
    for start in (10..5_110).step_by(850) {
        fill(&site, "busy", start..start + 850, true).await?;
    }
    for project in ["first", "last"] {
        for (tool, list, count) in [
            ("prime_context", "conflicts", 1),
            ("list_conflicts", "conflicts", 1),
            ("get_stats", "most_recent_nodes", 2),
            ("get_stats", "most_connected_nodes", 2),
            ("graph_diff", "added_nodes", 2),
            ("get_topics", "clusters", 1),
        ] {
            let reply = site.tool(tool, json!({"project": project})).await?;
            assert_eq!(each(&reply[list]).count(), count, "{tool}: {reply}");
            assert!(reply["warnings"].is_null(), "{tool}: {reply}");
        }
        for (list, count) in [("nodes", 2), ("edges", 1)] {
            let reply = site
                .get(&format!("/api/graph/{list}"), &format!("project={project}"))
                .await?;
            assert_eq!(each(&reply[list]).count(), count, "{reply}");
            assert!(reply["next_cursor"].is_null(), "{reply}");
        }
    }
    let busy = site.tool("prime_context", json!({"project": "busy"})).await?;
    assert!(busy["warnings"].to_string().contains("conflicts_cut"), "{busy}");
    dev.stop()
}

#[tokio::test(flavor = "multi_thread")]
async fn a_cursor_reaches_every_line_once_and_each_reply_says_what_it_left_out() -> Result<()> {
    const COUNT: usize = 620;
    let folder = tempfile::tempdir()?;
    let dev = Dev::start_in(folder.path(), &[], &[])?;
    let site = Site::of(&dev.ready)?;
    fill(&site, "shop", 0..COUNT as u32, false).await?;
    let arguments = json!({"project": "shop", "token_budget": 6_000});

    let mut lines = BTreeSet::new();
    for page in walk(&site, "prime_context", arguments.clone()).await? {
        for line in each(&page["sections"]).flat_map(|section| each(&section["items"])) {
            assert!(lines.insert(line["node_id"].to_string()), "{line}");
        }
        assert_eq!(
            page["lines_omitted"].as_u64().unwrap_or(0) as usize,
            COUNT - lines.len()
        );
    }
    assert_eq!(lines.len(), COUNT);

    let mut added = BTreeSet::new();
    for page in walk(&site, "graph_diff", arguments).await? {
        assert!(page["warnings"].is_null(), "{page}");
        assert!(each(&page["added_nodes"]).all(|node| added.insert(node["id"].to_string())));
    }
    assert_eq!(added, lines);

    let page = site
        .get("/api/page", "project=shop&include_others=true&omit_failures=true")
        .await?;
    assert_eq!(page["lines_omitted"], COUNT - each(&page["lines"]).count());
    assert!(page["warnings"].to_string().contains("others_cut"), "{page}");
    let bundle = site
        .tool("export_context_bundle", json!({"project": "shop", "mode": "graph"}))
        .await?;
    assert!(
        each(&bundle["truncation_flags"]).any(|flag| flag == "max_nodes"),
        "{bundle}"
    );
    dev.stop()
}
