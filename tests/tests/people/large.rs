//! In a large tenant, a project has an index of its own, and there is room for thousands of people.

use std::collections::BTreeSet;

use anyhow::Result;
use serde_json::json;
use waggle_domain::graph::transcript::Project;
use waggle_domain::state::tables::{Key, Row, TenantKey, typed};
use waggle_tests::offline::Offline;
use waggle_tests::server::Dev;

use super::{GRAPH, Member, text};

#[tokio::test(flavor = "multi_thread")]
async fn the_list_of_projects_pages_to_its_end() -> Result<()> {
    let folder = tempfile::tempdir()?;
    let dev = Dev::start(&folder.path().join("data"))?;
    let ana = Member::operator(&dev)?.hire("Ana", &GRAPH).await?;
    ana.store("p0", "fact", "The ferry leaves at dawn").await?;
    dev.stop()?;
    let offline = Offline::open(&folder.path().join("data"))?;
    offline.edit(|tables| {
        for name in (1..1_500).map(|number| format!("p{number}")) {
            let project = Project {
                name: name.clone(),
                namespace: name.clone(),
                ..Project::default()
            };
            tables.put(
                Key::Tenant(offline.tenant.clone(), TenantKey::Project(name)),
                Row::Project(project),
            );
        }
        Ok(())
    })?;
    drop(offline);

    let dev = Dev::start(&folder.path().join("data"))?;
    let ana = Member::operator(&dev)?.with_key(ana.created);
    let (mut arguments, mut listed) = (json!({"token_budget": 20_000}), Vec::new());
    loop {
        let page = ana.tool("list_context_scopes", arguments.clone()).await?;
        assert!(page["warnings"].is_null(), "{}", page["warnings"]);
        listed.extend(
            page["projects"]
                .as_array()
                .into_iter()
                .flatten()
                .map(ToString::to_string),
        );
        let Some(cursor) = page.get("next_cursor") else { break };
        arguments["cursor"] = cursor.clone();
    }
    assert_eq!((listed.len(), BTreeSet::from_iter(&listed).len()), (1_500, 1_500));
    dev.stop()
}

#[tokio::test(flavor = "multi_thread")]
async fn a_project_is_served_whole_without_loading_the_others() -> Result<()> {
    let folder = tempfile::tempdir()?;
    let dev = Dev::start(&folder.path().join("data"))?;
    let ana = Member::operator(&dev)?.hire("Ana", &GRAPH).await?;
    let ferry = ana.store("shop", "fact", "The ferry leaves at dawn").await?;
    ana.store(".all", "fact", "Ferry tickets are refunded").await?;
    ana.store("docs", "fact", "The ferry chapter is missing").await?;
    ana.store(".personal", "preference", "I prefer short answers").await?;
    ana.say("docs", "I always prefer tabs over spaces in my editor.")
        .await?;
    ana.say("shop", "Why was the ferry timetable blank yesterday?").await?;
    let query = json!({"query": "ferry", "project": "shop", "format": "text"});
    let briefings = ana.briefings("shop").await?;
    assert!(briefings[0].contains("short answers"), "{briefings:?}");
    dev.stop()?;

    let offline = Offline::open(&folder.path().join("data"))?;
    offline.edit(|tables| {
        let at = typed::last_stamp(&*tables).wall;
        offline.add_turns(tables, 0..20_000, at)
    })?;
    drop(offline);
    let dev = Dev::start(&folder.path().join("data"))?;
    let ana = Member::operator(&dev)?.with_key(ana.created);
    let finds = async |words: [&str; 4]| {
        let found = ana.tool("query_graph", query.clone()).await?.to_string();
        anyhow::Ok(words.map(|word| found.contains(word)))
    };
    assert_eq!(
        finds(["dawn", "refunded", "timetable", "chapter"]).await?,
        [true, true, true, false]
    );
    // Studio and the command line ask for explanations.
    let explained = json!({"query": "ferry", "project": "shop", "explain": true});
    let explained = ana.tool("query_graph", explained).await?["explain"].take();
    let loaded = explained["index_documents"].as_u64().unwrap_or_default();
    assert!((1..100).contains(&loaded), "{explained}");
    assert_eq!(ana.briefings("shop").await?[0], briefings[0]);
    ana.store("shop", "fact", "The ferry carries bicycles").await?;
    ana.store(".personal", "preference", "I like metric units").await?;
    ana.tool(
        "update_node",
        json!({"node_id": ferry["id"], "label": "Departure", "content": "The ferry leaves at dusk"}),
    )
    .await?;
    assert_eq!(
        finds(["dawn", "dusk", "bicycles", "metric"]).await?,
        [false, true, true, false]
    );
    assert!(ana.briefings("shop").await?[0].contains("metric units"));

    ana.store(".all", "fact", "Ferry captains wear hats").await?;
    ana.tool("delete_node", json!({"node_id": ferry["id"]})).await?;
    assert_eq!(
        finds(["hats", "dusk", "bicycles", "chapter"]).await?,
        [true, false, true, false]
    );
    dev.stop()
}

#[tokio::test(flavor = "multi_thread")]
async fn five_thousand_people_are_invited_and_listed_in_pages() -> Result<()> {
    let folder = tempfile::tempdir()?;
    let dev = Dev::start(folder.path())?;
    let operator = &Member::operator(&dev)?;
    let invite = async |number: usize| {
        let person = json!({"tenant_id": "dev", "name": format!("Person {number}"), "scopes": GRAPH});
        operator.call("POST /api/admin/invitations", person).await.map(drop)
    };
    let lanes = (0..8).map(async |lane| {
        for number in (lane..5_000).step_by(8) {
            invite(number).await?;
        }
        anyhow::Ok(())
    });
    futures::future::try_join_all(lanes).await?;
    let (mut invited, mut after) = (Vec::new(), Some(String::new()));
    while let Some(last) = after {
        let page = operator
            .get(&format!("/api/admin/people?tenant_id=dev&after={last}"))
            .await?;
        let people = page["people"].as_array().into_iter().flatten();
        invited.extend(
            people
                .filter(|one| text(one, "/name").starts_with("Person "))
                .map(|one| one["id"].clone()),
        );
        after = page["next"].as_str().map(str::to_owned);
    }
    assert_eq!(invited.len(), 5_000);
    let laptop = operator
        .issue(json!({"name": "laptop", "scopes": GRAPH, "person": invited[4_999]}))
        .await?;
    laptop
        .store(".personal", "preference", "I prefer short answers")
        .await?;
    dev.stop()
}
