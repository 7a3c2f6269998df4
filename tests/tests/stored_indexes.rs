//! Every replica of a large tenant stores its indexes, and an erasure reaches those files.

use std::path::{Path, PathBuf};

use anyhow::{Context, Result, ensure};
use serde_json::{Value, json};
use waggle_domain::base::handle::Handle;
use waggle_domain::base::id::{Item, TurnId};
use waggle_domain::graph::memory::Vector;
use waggle_domain::state::tables::{Key, Row, TenantKey, typed};
use waggle_encoder::Encoder;
use waggle_tests::cluster::Cluster;
use waggle_tests::disk::Disk;
use waggle_tests::offline::{self, Offline, PROJECT};
use waggle_tests::operator::Operator;
use waggle_tests::site::{Site, eventually};

/// Two sessions, and the vectors of one turn of each. The vectors are letters, so that files can be searched for them.
const ERASED: (u64, &str) = (700, "zeppelin");
const KEPT: (u64, &str) = (900, "marzipan");

fn letters(word: &str) -> String {
    word.repeat(Vector::DIMENSIONS / word.len())
}

fn segments(data: &Path) -> Vec<PathBuf> {
    let entries = |folder: PathBuf| {
        folder
            .read_dir()
            .into_iter()
            .flatten()
            .flatten()
            .map(|entry| entry.path())
    };
    entries(data.join("store/index")).flat_map(entries).collect()
}

fn has(data: &Path, text: &str) -> bool {
    let files = segments(data).into_iter().filter_map(|file| std::fs::read(file).ok());
    files
        .into_iter()
        .any(|bytes| String::from_utf8_lossy(&bytes).contains(text))
}

fn plant(nodes: &[PathBuf]) -> Result<()> {
    let (offline, model) = (
        Offline::open_replicas(nodes)?,
        Encoder::embedded()?.model_id().to_owned(),
    );
    offline.edit(|tables| {
        let now = typed::last_stamp(&*tables).wall;
        offline.add_turns(tables, 0..20_500, now)?;
        for (number, word) in [ERASED, KEPT] {
            let key = TenantKey::Vector(Item::Turn(TurnId::from_bytes(offline::id(number))));
            let components = letters(word).bytes().map(|byte| byte as i8).collect();
            let vector = Vector {
                model: model.clone(),
                scale_bits: 0.0005_f32.to_bits(),
                components,
            };
            tables.put(Key::Tenant(offline.tenant.clone(), key), Row::Vector(vector));
        }
        Ok(())
    })
}

/// The ID and score of each turn that a search for a build finds.
async fn search(site: &Site, build: u64) -> Result<Vec<(Value, Value)>> {
    eventually(async || {
        let found = site
            .tool("query_graph", json!({"query": build.to_string(), "project": PROJECT}))
            .await?;
        ensure!(!found["warnings"].to_string().contains("index_"));
        let hits = found["replay_hits"].as_array().into_iter().flatten();
        let own = hits.filter(|hit| hit.to_string().contains(&format!("Build {build} ")));
        Ok(own.map(|hit| (hit["turn_id"].clone(), hit["score"].clone())).collect())
    })
    .await
}

#[tokio::test(flavor = "multi_thread")]
async fn stored_indexes_survive_a_kill_and_damage_and_are_erased_on_a_node_that_was_away() -> Result<()> {
    let folder = tempfile::tempdir()?;
    let data = folder.path().join("data");
    let cluster = Cluster::start(&data, 1)?;
    Site::of(&cluster.dev.ready)?
        .store(PROJECT, "The ferry leaves at dawn")
        .await?;
    cluster.replicas_are_equal().await?;
    let nodes = Vec::from_iter((1..=3).filter_map(|id| Some(cluster.node(id).ok()?.data_dir.clone())));
    cluster.stop()?;
    assert!(
        nodes.iter().all(|node| !node.join("store/index").exists()),
        "a small tenant has files"
    );
    plant(&nodes)?;

    let mut cluster = Cluster::start(&data, 1)?;
    let (site, operator) = (Site::of(&cluster.dev.ready)?, Operator::of(&cluster.dev)?);
    let all_have = async |text: &str| {
        eventually(async || {
            nodes
                .iter()
                .all(|node| has(node, text))
                .then_some(())
                .context("no segment has it")
        })
        .await
    };
    let before = search(&site, KEPT.0).await?;
    assert_eq!(before.len(), 1);
    all_have(&letters(ERASED.1)).await?;

    // All are killed, because one that has led would still have the index in RAM. The follower rebuilds its damaged file, too.
    (1..=3).try_for_each(|id| cluster.kill_nine(id))?;
    let mut damaged = Vec::new();
    for file in nodes
        .iter()
        .flat_map(|node| segments(node))
        .filter(|file| file.metadata().is_ok_and(|own| own.len() > 100_000))
    {
        let mut bytes = std::fs::read(&file)?;
        bytes[50_000] ^= 1;
        std::fs::write(&file, bytes)?;
        damaged.push(file);
    }
    (1..=2).try_for_each(|id| cluster.start_node(id))?;
    assert_eq!(search(&site, KEPT.0).await?, before);
    eventually(async || {
        damaged
            .iter()
            .all(|file| !file.exists() || file.starts_with(&nodes[2]))
            .then_some(())
            .context("it is still there")
    })
    .await?;
    all_have(&letters(ERASED.1)).await?;

    let erase = format!("erase --session session-{} --project {PROJECT} --wait 0", ERASED.0);
    let (code, erased, errors) = operator.attempt(&erase, "").await?;
    assert_eq!((code, &erased["turns"]), (Some(8), &json!(100)), "{errors}");
    cluster.start_node(3)?;
    assert_eq!(operator.run("erase --status --wait 90").await?["complete"], true);
    assert_eq!(Disk::read(&data)?.files_with(&letters(ERASED.1)), Vec::<&Path>::new());
    all_have(&letters(KEPT.1)).await?;

    // The next leader opens its files.
    let memory = site.store(PROJECT, "The ferry carries bicycles").await?;
    cluster.whole().await?;
    let leader = cluster.busiest_leader().await?;
    cluster.kill_nine(leader)?;
    assert_eq!(
        (search(&site, KEPT.0).await?.len(), search(&site, ERASED.0).await?.len()),
        (1, 0)
    );
    let found = site
        .tool("query_graph", json!({"query": "bicycles", "project": PROJECT}))
        .await?;
    assert_eq!(found["nodes"][0]["id"], memory);
    let id: waggle_domain::base::id::MemoryId = memory.as_str().context("an ID")?.parse().ok().context("a UUID")?;
    let handle = json!({"node_id": Handle::of(&id.bytes()).to_string()});
    assert!(
        site.tool("get_node_history", handle)
            .await?
            .to_string()
            .contains("bicycles")
    );
    let scopes = site
        .tool("list_context_scopes", json!({"token_budget": 20_000}))
        .await?;
    let listed = |number: u64| {
        scopes["session_ids"]
            .as_array()
            .is_some_and(|all| all.contains(&json!(format!("session-{number}"))))
    };
    assert!(listed(0) && !listed(ERASED.0), "{scopes}");
    cluster.start_node(leader)?;
    cluster.replicas_are_equal().await?;
    cluster.stop()
}
