//! No operation gives a person's or an end user's memory to anybody else.

use anyhow::{Context, Result, bail, ensure};
use serde_json::{Value, json};
use waggle_domain::base::handle::Handle;
use waggle_domain::base::id::MemoryId;
use waggle_tests::cluster::Cluster;
use waggle_tests::server::Dev;
use waggle_tests::site::{Site, eventually};
use waggle_tests::world::World;

use super::{ALL, GRAPH, Member, text};
use crate::follower_reads::counted;
use crate::operations::sample_request;

/// In the text, tags, session and agent of what is private, and in the end user's ID.
const MARKER: &str = "zebracorn";
const HIDDEN_USER: &str = "shop/users/zebracorn";
const OTHER_USER: &str = "shop/users/zebracort";

/// Reads that must show the owner something private, which proves that the sample request reaches it.
const SHOW_DATA: &str = "download_export export_context_bundle get_edge get_node get_node_history get_page get_related get_stats \
    get_topics graph_diff list_conflicts list_context_scopes list_edges list_graph list_nodes filter_nodes list_transcripts list_turns \
    list_uncurated memory_replay prime_context query_graph recall_for_prompt search get_context show_recalled timeline";
/// Reads that return counts, links to a download, settings, or what the sample lacks. They are searched all the same.
const SHOW_NO_DATA: &str = "list_context_turns dedup_candidates download_link export_graph_backup export_graph_html export_markdown_vault \
    get_approval get_me get_transcript_stats get_usage list_approvals list_names list_people list_users memory_capabilities \
    end_grant list_grants list_projects list_restore_erasures list_trash list_sources list_pages list_sections list_own_projects \
    name_authors read_uncurated stream_approvals admin_list_people compare_replicas get_audit_retention get_cluster get_erasure \
    list_busiest list_team_sites get_team list_end_user_notes list_erasure_review list_erased_texts count_matches \
    list_conditions get_load get_policy get_quotas get_retention get_tenant list_keys list_moves list_quarantine list_retention_runs list_sites list_tenants";
/// The audit log has the IDs of all memories, and no text.
const SHOW_IDS: &str = "list_audit_events read_audit_chain";

/// Two memories and their conflict. Sample requests use the word "victim" for every name and query.
async fn fill(owner: &Member, project: &str) -> Result<[String; 3]> {
    let mut ids: [String; 3] = Default::default();
    for (id, fact) in ids.iter_mut().zip(["is a victim", "owns 7 victim boats"]) {
        let content = format!("{MARKER} {fact}");
        let node = json!({
            "label": content, "content": content, "node_type": "fact", "tags": [MARKER], "project": project, "agent_id": MARKER,
            "session_id": MARKER, "transcript": content, "span_start": 0, "span_end": MARKER.len(),
        });
        *id = text(&owner.tool("store_node", node).await?, "/id").to_owned();
    }
    let edge = json!({"source_id": ids[0], "target_id": ids[1], "relationship": "contradicts"});
    ids[2] = text(&owner.tool("store_edge", edge).await?, "/id").to_owned();
    let deleted = owner.store(project, "fact", "A zebracorn was here").await?;
    owner.tool("delete_node", json!({"node_id": deleted["id"]})).await?;
    Ok(ids)
}

/// `None` if the operation takes no project although one is wanted.
pub(super) fn request(
    route: (&str, &str, &Value),
    ids: &[String; 3],
    project: &str,
) -> Result<Option<(String, Value)>> {
    let (method, template, operation) = route;
    let (path, mut query, mut body) = sample_request(template, operation, ids)?;
    let properties = &operation["requestBody"]["content"]["application/json"]["schema"]["properties"];
    let extras = json!({"explain": true, "confirm": true, "first": true, "prompt": "Who owns 7 victim boats?", "memory_id": ids[0]});
    for (name, value) in extras
        .as_object()
        .into_iter()
        .flatten()
        .filter(|(name, _)| properties[*name].is_object())
    {
        body[name] = value.clone();
    }
    if template == "/api/recalled" {
        let id: MemoryId = ids[0].parse().ok().context("a memory's ID")?;
        body["handles"] = json!([Handle::of(&id.bytes()).to_string()]);
    }
    if ["/api/search", "/api/context"].contains(&template) {
        body["query"] = json!("victim boats");
    }
    let is_in_query = operation["parameters"]
        .as_array()
        .into_iter()
        .flatten()
        .any(|one| one["name"] == "project");
    match project {
        "" => {}
        _ if is_in_query => query = format!("?project={project}"),
        _ if properties["project"].is_object() => body["project"] = json!(project),
        _ => return Ok(None),
    }
    Ok(Some((format!("{} {path}{query}", method.to_uppercase()), body)))
}

/// Sends every read, and every write that needs no administrator, as each of `others` with its project.
async fn sweep(owner: &Member, ids: &[String; 3], others: &[(&Member, &str)]) -> Result<()> {
    let document = owner.get("/api/openapi.json").await?;
    let state = async || {
        anyhow::Ok(
            owner.get(&format!("/api/graph?session_id={MARKER}")).await?["nodes"]
                .as_array()
                .into_iter()
                .flatten()
                .map(|node| format!("{} {}", node["id"], node["version"]))
                .collect::<Vec<_>>(),
        )
    };
    let (before, mut faults) = (state().await?, Vec::new());
    for (template, methods) in document["paths"].as_object().context("paths")? {
        for (method, operation) in methods.as_object().context("methods")? {
            let name = text(operation, "/operationId").trim_end_matches(['_', '1', '2']);
            let (scopes, is_in) = (operation["security"].to_string(), |list: &str| {
                list.split(' ').any(|one| one == name)
            });
            if scopes.contains("admin:write") {
                continue;
            } else if !scopes.contains("write") && ![SHOW_DATA, SHOW_NO_DATA, SHOW_IDS].into_iter().any(is_in) {
                bail!("classify the new read operation {name}");
            }
            let leaks = |sent: &str, response: &str| {
                let ids = ids.iter().map(String::as_str).filter(|_| !is_in(SHOW_IDS));
                ids.chain([MARKER])
                    .any(|private| response.contains(private) && !sent.contains(private))
            };
            // The owner goes first, and so fills any cache.
            let first = is_in(SHOW_DATA).then_some((owner, ""));
            for (member, project) in first.iter().chain(others) {
                let Some((route, body)) = request((method, template, operation), ids, project)? else {
                    continue;
                };
                let (status, response) = member.send(&route, &body).await?;
                let is_owner = member.key == owner.key && member.user == owner.user;
                if status >= 500 || leaks(&format!("{route} {body}"), &response) != is_owner {
                    faults.push(format!("owner: {is_owner}, {route} {body}: {status} {response:.600}"));
                }
            }
        }
    }
    ensure!(faults.is_empty(), "{}", faults.join("\n"));
    ensure!(
        before.len() == 2 && state().await? == before,
        "somebody else changed the memories"
    );
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn no_operation_reveals_personal_memory() -> Result<()> {
    let world = World::start()?;
    let operator = Member::operator(&world.dev)?;
    let (ana, lead) = (operator.hire("ana", &GRAPH).await?, operator.hire("lead", &ALL).await?);
    let wide = operator
        .issue(json!({"name": "wide", "permissions": ["write=*", "transcripts=*"]}))
        .await?;
    let (ids, hers, customer) = (
        fill(&ana, ".personal").await?,
        format!(".personal/{}", ana.id()),
        ana.for_user(OTHER_USER),
    );
    let shared = lead.store("shop", "fact", "The victim was refunded").await?;
    assert_eq!(lead.tool("get_stats", json!({})).await?["total_nodes"], 1);
    sweep(
        &ana,
        &ids,
        &[
            (&lead, ""),
            (&lead, &hers),
            (&wide, ""),
            (&wide, &hers),
            (&customer, ""),
        ],
    )
    .await?;

    let link = json!({"source_id": ids[0], "target_id": shared["id"], "relationship": "updates"});
    assert_eq!(ana.status("POST /api/graph/edges", link).await?, 400);
    let file = ana.export().await?;
    for (query, file) in [
        ("", file.clone()),
        ("strategy=overwrite", file.replace(&hers, "shop")),
        ("dry_run=true", file),
    ] {
        assert!(!world.import(&lead.key, query, file).await?.0.is_success(), "{query}");
    }
    lead.tool("clear_session", json!({"session_id": MARKER, "confirm": true}))
        .await?;
    assert_eq!(
        ana.tool("get_stats", json!({"project": ".personal"})).await?["total_nodes"],
        2
    );
    world.stop()
}

#[tokio::test(flavor = "multi_thread")]
async fn no_operation_for_one_end_user_reveals_another() -> Result<()> {
    let world = World::start()?;
    let application = Member::operator(&world.dev)?.hire("shop", &ALL).await?;
    let (hidden, other) = (application.for_user(HIDDEN_USER), application.for_user(OTHER_USER));
    let ids = fill(&hidden, HIDDEN_USER).await?;
    application.store("", "fact", "Every victim is refunded").await?;
    sweep(&hidden, &ids, &[(&other, ""), (&application, OTHER_USER)]).await?;
    world.stop()
}

#[tokio::test(flavor = "multi_thread")]
async fn followers_hide_the_same() -> Result<()> {
    let folder = tempfile::tempdir()?;
    let cluster = Cluster::start_in(
        &folder.path().join("data"),
        3,
        1,
        &[("WAGGLE__GATEWAY__FOLLOWER_READS", "always")],
    )?;
    cluster.whole().await?;
    let operator = Member::operator(&cluster.dev)?;
    let (ana, ben) = (operator.hire("ana", &GRAPH).await?, operator.hire("ben", &GRAPH).await?);
    fill(&ana, ".personal").await?;
    let began = std::time::Instant::now();
    while counted(&cluster, &[1, 2, 3], "waggle_follower_reads_total", "served").await? < 24.0 {
        ensure!(
            began.elapsed() < crate::follower_reads::PATIENCE,
            "followers serve too few recalls"
        );
        for (member, sees) in [(&ana, true), (&ben, false), (&ana.for_user(OTHER_USER), false)] {
            for tool in ["query_graph", "prime_context"].repeat(2) {
                let found = member.tool(tool, json!({"query": "victim"})).await?.to_string();
                assert!(found.contains(MARKER) == sees, "{found}");
            }
        }
    }
    cluster.stop()
}

#[tokio::test(flavor = "multi_thread")]
async fn a_peer_gets_personal_memory_only_by_a_rule_that_names_it() -> Result<()> {
    let folder = tempfile::tempdir()?;
    let home = folder.path().to_string_lossy();
    let dev = Dev::start_in(
        &folder.path().join("data"),
        &["--sites", "2"],
        &[("WAGGLE_CONFIG_HOME", &home)],
    )?;
    let (a, b) = (Site::of(&dev.ready)?, Site::of(&dev.ready["sites"][1])?);
    let peer_has_it = || {
        let disk = waggle_tests::disk::Disk::read(text(&dev.ready, "/sites/1/data_dir").as_ref())?;
        anyhow::Ok(!disk.files_with(MARKER).is_empty())
    };
    for rule in ["*", ".personal/*"] {
        b.run(&format!("share site-1 {rule}")).await?;
    }
    a.run("share site-2 *").await?;
    let ana = Member::operator(&dev)?.hire("ana", &GRAPH).await?;
    fill(&ana, ".personal").await?;
    ana.store("anywhere", "fact", "The ferry leaves at noon").await?;
    b.holds("ferry", true).await?;
    a.delivered_to("site-2").await?;
    assert!(!peer_has_it()?);
    a.run("share site-2 .personal/*").await?;
    eventually(async || peer_has_it()?.then_some(()).context("the peer lacks it")).await?;
    assert!(!b.export().await?.contains(MARKER));
    dev.stop()
}
