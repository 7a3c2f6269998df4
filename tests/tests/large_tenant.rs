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

/// More than fit into the smallest budget.
const TURNS: u64 = 20_000;
/// Storing a turn takes much longer than indexing a word, so words that no other turn has fill the index soonest.
const OWN_WORDS: u64 = 12;

fn text_of(build: u64) -> String {
    let jobs = Vec::from_iter((0..OWN_WORDS).map(|job| format!("{job}job{build}x")));
    format!("Build {build} passed on the second attempt, with {}.", jobs.join(" "))
}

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
                text: text_of(number),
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

/// Whether a search finds a build. `None` if it is refused for lack of room.
async fn search(client: &Client, project: &str, build: u64) -> Result<Option<bool>> {
    eventually(async || {
        let query = json!({"query": build.to_string(), "project": project});
        let found = client.call("query_graph", query).await?;
        if found.text.contains("limit_exceeded") && found.text.contains("recall.index_bytes_max") {
            return Ok(None);
        }
        let hits = found.ok()?.structured["replay_hits"].to_string();
        Ok(Some(hits.contains(&format!("Build {build} "))))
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
            Some(is_found),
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
async fn a_search_that_exceeds_the_budget_is_refused_with_the_remedy() -> Result<()> {
    let folder = tempfile::tempdir()?;
    fill(folder.path(), &[("team/small", 1_000), (PROJECT, TURNS)]).await?;
    let dev = Dev::start_in(folder.path(), &[], &[("WAGGLE__RECALL__INDEX_BYTES_MAX", "16MiB")])?;
    let client = Client::of(&dev)?;
    assert_eq!(search(&client, "team/small", 5).await?, Some(true));
    assert_eq!(search(&client, PROJECT, 1_000 + TURNS - 1).await?, None);
    assert_eq!(search(&client, "", 5).await?, None);
    assert_eq!(search(&client, "team/small", 5).await?, Some(true));

    let key = Operator::of_cluster(&dev)?
        .run("key create --tenant-id dev --name reader --transcripts team/small")
        .await?;
    let reader = Client::new(&dev.mcp_url, key["raw_api_key"].as_str().unwrap_or_default())?;
    assert_eq!(search(&reader, "", 5).await?, Some(true));

    // A write and a deletion go on, and the deletion still finds the conversation in which its note was said.
    let said = "The wombat of the night shift is called Rufus";
    let chat = json!({"project": "tiny", "session_id": "s", "user_message": said, "assistant_response": "Noted."});
    let note = json!({"label": "Wombat", "content": said, "node_type": "fact", "project": PROJECT});
    let id = client.call("store_node", note).await?.ok()?.structured["id"].clone();
    client.call("observe_conversation", chat).await?.ok()?;
    let forget = json!({"node_id": id, "request": "Forget the wombat."});
    eventually(async || client.call("delete_node", forget.clone()).await?.ok()).await?;
    let left = json!({"query": "night shift", "project": "tiny", "retrieval_mode": "replay"});
    let left = client.call("query_graph", left).await?.ok()?;
    assert!(!left.text.contains("Rufus"), "{}", left.text);
    assert!(is_budget_low(&dev).await?);
    dev.stop()
}

#[tokio::test(flavor = "multi_thread")]
async fn a_search_waits_for_a_cold_index_and_is_never_partial() -> Result<()> {
    let folder = tempfile::tempdir()?;
    let data = folder.path().join("data");
    fill(&data, &[(PROJECT, TURNS)]).await?;
    let dev = Dev::start(&data)?;
    // The oldest turns are loaded last, and the first result counts.
    assert_eq!(search(&Client::of(&dev)?, PROJECT, 123).await?, Some(true));
    dev.stop()?;

    // After a restart, it is opened from its files.
    let dev = Dev::start(&data)?;
    let query = json!({"mode": "query", "query": "123", "project": PROJECT});
    let client = Client::of(&dev)?;
    let bundle = eventually(async || client.call("export_context_bundle", query.clone()).await?.ok()).await?;
    ensure!(bundle.text.contains("Build 123 "), "{}", bundle.text);
    dev.stop()
}
