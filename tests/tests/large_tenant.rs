//! Recall in a tenant whose indexes take a while to load, or do not fit.

use std::path::Path;

use anyhow::{Result, ensure};
use serde_json::{Value, json};
use waggle_domain::base::id::{PairId, TurnId};
use waggle_domain::base::kind::{Origin, Role};
use waggle_domain::base::scope::Scope;
use waggle_domain::graph::memory::VectorDraft;
use waggle_domain::state::command::{NewTurn, Remember};
use waggle_domain::state::tables::typed;
use waggle_tests::mcp::Client;
use waggle_tests::metrics;
use waggle_tests::offline::{self, Offline, PROJECT};
use waggle_tests::operator::Operator;
use waggle_tests::server::Dev;
use waggle_tests::site::eventually;

/// More than the 50,000 that a recall waits for, and than fit into the smallest budget.
const TURNS: u64 = 64_000;

/// Fills each project with so many turns. The turns are numbered through, and their text has the number.
async fn fill(data: &Path, projects: &[(&str, u64)]) -> Result<()> {
    let dev = Dev::start(data)?;
    let first = json!({"label": "First", "content": "The first memory", "node_type": "note", "project": PROJECT});
    Client::of(&dev)?.call("store_node", first).await?.ok()?;
    dev.stop()?;
    let offline = Offline::open(data)?;
    let sessions = projects
        .iter()
        .flat_map(|(project, turns)| std::iter::repeat_n(*project, *turns as usize / 50));
    let sessions: Vec<(u64, &str)> = (0..).step_by(50).zip(sessions).collect();
    for batch in sessions.chunks(20) {
        offline.edit(|tables| {
            let at = typed::last_stamp(&*tables).wall;
            let turn = |number: u64| NewTurn {
                id: TurnId::from_bytes(offline::id(number)),
                role: Role::User,
                text: format!("Build {number} passed on the second attempt, after the runner's cache was cleared."),
                observed_at: at,
                vector: VectorDraft::None,
            };
            batch.iter().try_for_each(|(first, project)| {
                let write = Remember {
                    tenant: offline.tenant.clone(),
                    scope: Scope {
                        project: (*project).to_owned(),
                        agent_id: String::new(),
                        session_id: format!("session-{first}"),
                    },
                    namespace: (*project).to_owned(),
                    origin: Origin::Manual,
                    pair: PairId::from_bytes(offline::id(*first)),
                    turns: (*first..first + 50).map(turn).collect(),
                    memories: Vec::new(),
                    links: Vec::new(),
                };
                Offline::apply(tables, at, "system", write)
            })
        })?;
    }
    Ok(())
}

/// Whether a complete load has a build, and whether the result is said to be incomplete.
async fn search(client: &Client, project: &str, build: u64) -> Result<(bool, bool)> {
    eventually(async || {
        let query = json!({"query": build.to_string(), "project": project});
        let found = client.call("query_graph", query).await?.ok()?.structured;
        let warnings = found["warnings"].to_string();
        ensure!(!warnings.contains("index_warming"));
        let is_found = found["replay_hits"].to_string().contains(&format!("Build {build} "));
        Ok((is_found, warnings.contains("index_incomplete")))
    })
    .await
}

async fn is_budget_low(dev: &Dev) -> Result<bool> {
    let status = Operator::of_cluster(dev)?.run("status").await?;
    Ok(status.to_string().contains("index_budget_low"))
}

#[tokio::test(flavor = "multi_thread")]
async fn a_search_of_the_tenant_combines_the_projects_indexes() -> Result<()> {
    let folder = tempfile::tempdir()?;
    fill(folder.path(), &[("a", 10_000), ("b", 10_000), ("c", 1_000)]).await?;
    let dev = Dev::start(folder.path())?;
    let client = Client::of(&dev)?;
    eventually(async || {
        let page = metrics::page(&dev.admin_url).await?;
        let bytes = metrics::sum(&page, "waggle_storage_bytes", r#"kind="index""#);
        ensure!(bytes > 1e6, "recent projects are preloaded");
        Ok(())
    })
    .await?;
    for (project, build, is_found) in [("", 5, true), ("", 20_500, true), ("a", 5, true), ("b", 5, false)] {
        assert_eq!(
            search(&client, project, build).await?,
            (is_found, false),
            "{project} {build}"
        );
    }

    // A new project, and a memory of none, are found at once; a deleted one is gone at once.
    let mut ids = Vec::new();
    for (project, content) in [
        ("d", "The wombat is called Rufus"),
        ("", "Every wombat needs a licence"),
    ] {
        let memory = json!({"label": content, "content": content, "node_type": "fact", "project": project});
        ids.push(client.call("store_node", memory).await?.ok()?.structured["id"].clone());
    }
    let wombats = async |project: &str| {
        let found = client
            .call("query_graph", json!({"query": "wombat", "project": project}))
            .await?
            .ok()?;
        let nodes = found.structured["nodes"].as_array().cloned().unwrap_or_default();
        let is_wombat = |node: &&Value| node.to_string().contains("wombat");
        anyhow::Ok(nodes.iter().filter(is_wombat).count())
    };
    assert_eq!(
        [wombats("").await?, wombats("d").await?, wombats("a").await?],
        [2, 2, 1]
    );
    client.call("delete_node", json!({"node_id": ids[1]})).await?.ok()?;
    assert_eq!(
        [wombats("").await?, wombats("d").await?, wombats("a").await?],
        [1, 1, 0]
    );
    assert!(!is_budget_low(&dev).await?);
    dev.stop()
}

#[tokio::test(flavor = "multi_thread")]
async fn what_exceeds_the_budget_is_left_out_with_a_warning() -> Result<()> {
    let folder = tempfile::tempdir()?;
    fill(folder.path(), &[("team/small", 20_000), (PROJECT, TURNS)]).await?;
    let dev = Dev::start_in(folder.path(), &[], &[("WAGGLE__RECALL__INDEX_BYTES_MAX", "16MiB")])?;
    let client = Client::of(&dev)?;
    assert_eq!(search(&client, "team/small", 5).await?, (true, false));
    assert_eq!(search(&client, PROJECT, 20_000 + TURNS - 1).await?, (true, true));
    assert_eq!(search(&client, PROJECT, 20_005).await?, (false, true));
    assert!(search(&client, "", 5).await?.1);
    let missing = json!({"query": "20005", "project": PROJECT, "retrieval_mode": "graph"});
    let missing = client.call("query_graph", missing).await?.ok()?;
    assert_eq!(missing.structured["empty_reason"], "index_incomplete");

    // Neither a small project nor a restricted caller's own one gives way to the large one that is loaded.
    let memory =
        json!({"label": "Wombat", "content": "Build 7777777 was a wombat", "node_type": "fact", "project": "tiny"});
    client.call("store_node", memory).await?.ok()?;
    let key = Operator::of_cluster(&dev)?
        .run("key create --tenant-id dev --name reader --read team/small")
        .await?;
    let reader = Client::new(&dev.mcp_url, key["raw_api_key"].as_str().unwrap_or_default())?;
    let memory =
        json!({"label": "Heron", "content": "Build 8888888 was a heron", "node_type": "fact", "project": "team/small"});
    client.call("store_node", memory).await?.ok()?;
    for (client, word) in [(&client, "wombat"), (&reader, "heron")] {
        search(&Client::of(&dev)?, PROJECT, 20_005).await?;
        eventually(async || {
            let found = client.call("query_graph", json!({"query": word})).await?.ok()?;
            ensure!(found.structured["nodes"].to_string().contains(word), "{}", found.text);
            Ok(())
        })
        .await?;
    }
    let query = json!({"mode": "query", "query": "first memory", "project": PROJECT});
    // It waits for the index, which the other projects' calls may have unloaded.
    let bundle = eventually(async || client.call("export_context_bundle", query.clone()).await?.ok()).await?;
    assert!(bundle.text.contains("The first memory"), "memories are never left out");
    assert!(
        bundle.structured["truncation_flags"]
            .to_string()
            .contains("index_incomplete")
    );
    assert_eq!(search(&client, "team/small", 5).await?, (true, false));
    assert!(is_budget_low(&dev).await?);
    dev.stop()
}

#[tokio::test(flavor = "multi_thread")]
async fn a_cold_index_gives_partial_results_with_a_warning() -> Result<()> {
    let folder = tempfile::tempdir()?;
    let data = folder.path().join("data");
    fill(&data, &[(PROJECT, TURNS)]).await?;
    let dev = Dev::start(&data)?;
    let client = Client::of(&dev)?;
    let recall = async |build: u64| {
        let query = json!({"query": build.to_string(), "project": PROJECT});
        let found = client.call("query_graph", query).await?.ok()?.structured;
        let is_found = found["replay_hits"].to_string().contains(&format!("Build {build} "));
        anyhow::Ok((is_found, found["warnings"].to_string().contains("index_warming")))
    };
    eventually(async || {
        let (is_found, is_warming) = recall(123).await?;
        assert!(is_found || is_warming, "an incomplete result has no warning");
        ensure!(!is_warming);
        Ok(())
    })
    .await?;
    dev.stop()?;

    // A tool that shows no warnings waits for the whole index, or times out.
    let dev = Dev::start(&data)?;
    let query = json!({"mode": "query", "query": "123", "project": PROJECT});
    let client = Client::of(&dev)?;
    let bundle = eventually(async || client.call("export_context_bundle", query.clone()).await?.ok()).await?;
    ensure!(bundle.text.contains("Build 123 "), "{}", bundle.text);
    dev.stop()
}
