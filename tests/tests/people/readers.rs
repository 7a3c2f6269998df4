//! What a writer and an administrator are told about readers, and what keeps text from the wrong ones.

use anyhow::Result;
use anyhow::{Context as _, bail};
use serde_json::{Value, json};
use waggle_domain::graph::attributes::Annotated;
use waggle_domain::state::tables::{Key, Row, TenantKey};
use waggle_tests::offline::Offline;
use waggle_tests::server::Dev;
use waggle_tests::world::World;

use super::team::Team;
use super::{ALL, GRAPH, Member, text};

#[tokio::test(flavor = "multi_thread")]
async fn private_text_is_removed_at_every_endpoint() -> Result<()> {
    let world = World::start()?;
    let operator = Member::operator(&world.dev)?;
    let ana = operator.hire("Ana", &GRAPH).await?;
    let program = operator.issue(json!({"name": "bot", "service": true})).await?;
    let ways = [
        (&ana, "/mcp"),
        (&ana, "/mcp/core"),
        (&ana, "/mcp/agent"),
        (&program, "/mcp/agent"),
        (&program, "/mcp"),
        (&ana, "POST /api/graph/nodes"),
    ];
    for (number, (member, route)) in ways.into_iter().enumerate() {
        let content = format!("The safe is in the cabin <private>code{number}x</private>");
        let note = json!({"label": "Safe", "content": content, "node_type": "fact", "project": format!("p{number}")});
        let (is_stored, reply) = member.at(&world, "store_node", route, &note).await?;
        assert!(is_stored && reply.contains("was left out"), "{route}: {reply}");
        assert!(!ana.export().await?.contains(&format!("code{number}x")), "{route}");
    }
    let exchange =
        json!({"user_message": "<private>Victor</private> wants tabs", "assistant_response": "I will tell Victor."});
    assert!(ana.at(&world, "observe_conversation", "/mcp", &exchange).await?.0);
    let (_, found) = ana
        .at(&world, "query_graph", "/mcp", &json!({"query": "Who wants tabs?"}))
        .await?;
    assert!(found.contains("tabs") && !found.contains("Victor"), "{found}");
    for (content, is_kept) in [
        ("Load it as Key<Private> and never log it", true),
        ("The code is <private>quokka", false),
    ] {
        let note = json!({"label": "Key", "content": content, "node_type": "fact"});
        let (is_stored, reply) = ana.at(&world, "store_node", "/mcp", &note).await?;
        assert_eq!((is_stored, reply.contains(content)), (is_kept, is_kept), "{reply}");
    }
    world.stop()
}

#[tokio::test(flavor = "multi_thread")]
async fn a_placeholder_is_an_absent_argument_and_a_broken_call_is_refused() -> Result<()> {
    let world = World::start()?;
    let client = world.client(&world.dev.api_key)?;
    let note =
        json!({"label": "Keel", "content": "The keel is oak", "node_type": "fact", "supersedes": [""], "valid_to": ""});
    client.call("store_node", note).await?.ok()?;
    let search = json!({"query": "keel", "max_nodes": 0, "token_budget": 0, "as_of": ""});
    assert!(client.call("query_graph", search).await?.ok()?.text.contains("oak"));
    let broken =
        json!({"label": "Mast", "content": "The mast is pine</content>\n<project>port</project>", "node_type": "fact"});
    let refused = client.call("store_node", broken).await?;
    assert!(refused.is_error && refused.text.contains("markup"), "{}", refused.text);
    world.stop()
}

#[tokio::test(flavor = "multi_thread")]
async fn an_administrator_keeps_an_earlier_note_from_end_users() -> Result<()> {
    let folder = tempfile::tempdir()?;
    let data = folder.path().join("data");
    let dev = Dev::start(&data)?;
    let service = Member::operator(&dev)?
        .issue(json!({"name": "job", "service": true}))
        .await?;
    let note = service.store("", "rule", "Never deploy on Fridays").await?;
    dev.stop()?;
    // An earlier release stored such a note without an audience.
    let offline = Offline::open(&data)?;
    let id = text(&note, "/id").parse().ok().context("an ID")?;
    let key = Key::Tenant(offline.tenant.clone(), TenantKey::Memory(id));
    offline.edit(|tables| {
        let Some(Row::Memory(mut memory)) = tables.get(&key) else {
            bail!("the note is not stored");
        };
        memory.set_stored_tags(memory.visible_tags());
        tables.put(key, Row::Memory(memory));
        Ok(())
    })?;
    drop(offline);
    let team = Team::start_in(folder, "").await?;
    let customer = team.lead.for_user("shop/users/alice");
    let listed = async || anyhow::Ok(team.lead.get("/api/admin/team/end-user-notes").await?["notes"].take());
    let found = async || {
        anyhow::Ok(
            customer
                .tool("query_graph", json!({"query": "When do we deploy?"}))
                .await?
                .to_string(),
        )
    };
    team.stayer.store(".all", "rule", "Review every migration").await?;
    assert_eq!(listed().await?, json!([]), "nobody reads it yet");

    customer.store("shop/users/alice", "fact", "Alice has a cat").await?;
    let notes = listed().await?;
    assert_eq!((&notes[0]["id"], &notes[1]), (&note["id"], &Value::Null));
    let route = format!("DELETE /api/admin/team/end-user-notes/{}", text(&note, "/id"));
    assert_eq!(team.stayer.status(&route, json!({})).await?, 403);
    assert!(found().await?.contains("Fridays"));

    team.lead.call(&route, json!({})).await?;
    assert_eq!(listed().await?, json!([]));
    assert!(!found().await?.contains("Fridays"));
    assert!(
        team.leaver
            .briefings("port")
            .await?
            .iter()
            .all(|one| one.contains("Fridays"))
    );
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn work_under_both_names_of_a_repository_is_found_and_erased_together() -> Result<()> {
    let team = Team::start().await?;
    let (ana, names) = (&team.stayer, ["h.org/sea/old", "h.org/sea/new"]);
    ana.store(names[0], "rule", "Moor to port").await?;
    ana.store(names[1], "rule", "Reef the sails early").await?;
    team.policy("[repositories]\naliases = ['h.org/sea/new=h.org/sea/old']\n")
        .await?;
    for name in names {
        let [page, primed] = ana.briefings(name).await?;
        let listed = ana.get(&format!("/api/graph/nodes?project={name}")).await?.to_string();
        for told in [page, primed, listed] {
            assert!(told.contains("Moor") && told.contains("Reef"), "{name}: {told}");
        }
    }
    assert_eq!(team.erase("--project h.org/sea/new", "").await?["memories"], 2);
    ana.assert_has(&[], &["Moor", "Reef"]).await
}

#[tokio::test(flavor = "multi_thread")]
async fn a_late_listing_tells_each_person_where_their_earlier_work_is() -> Result<()> {
    let team = Team::start().await?;
    team.policy("[repositories]\nshared = ['h.org/sea/dock']\n").await?;
    let early = team.stayer.store("h.org/sea/port", "rule", "Moor to port").await?;
    assert_eq!(early["audience"], "author");
    let found = team
        .stayer
        .tool("query_graph", json!({"query": "moor", "format": "text"}))
        .await?;
    assert!(text(&found, "/text").contains("personal]"), "{found}");

    team.policy("[repositories]\nshared = ['h.org/sea/*']\n").await?;
    for (member, is_told) in [(&team.stayer, true), (&team.leaver, false)] {
        let page = member.get("/api/page?project=h.org/sea/port").await?;
        assert_eq!(
            page["warnings"].to_string().contains(text(&early, "/project")),
            is_told,
            "{page}"
        );
    }
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn the_teams_page_has_no_line_of_a_project() -> Result<()> {
    let team = Team::start().await?;
    team.policy("[repositories]\nshared = ['dock']\n").await?;
    for (project, rule) in [
        (".all", "Wear a vest"),
        ("dock", "Moor to port"),
        (".personal", "Answer briefly"),
    ] {
        team.stayer.store(project, "rule", rule).await?;
    }
    let page = team.stayer.get("/api/page?project=.all&include_others=true").await?;
    assert_eq!(page["lines"][0]["content"], "Wear a vest", "{page}");
    for absent in ["Moor", "briefly", "scope_unknown"] {
        assert!(!page.to_string().contains(absent), "{page}");
    }
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn a_removal_by_a_name_that_two_projects_have_is_refused() -> Result<()> {
    let team = Team::start().await?;
    let admin = team.operator.hire("Admin", &ALL).await?;
    team.policy("[repositories]\nshared = ['garden']\n").await?;
    let shared = team.stayer.store("garden", "fact", "The roses need water").await?;
    team.policy("[repositories]\nshared = ['shop']\n").await?;
    let own = admin.store("garden", "fact", "The shed is locked").await?;

    let clear = "POST /api/tools/clear_project";
    let status = admin
        .status(clear, json!({"project": "garden", "confirm": true}))
        .await?;
    assert_eq!(status, 400);
    admin
        .call(clear, json!({"project": own["project"], "confirm": true}))
        .await?;
    let kept = team
        .stayer
        .get(&format!("/api/graph/nodes/{}", text(&shared, "/id")))
        .await?;
    assert_eq!(kept["state"], "current");
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn a_laptop_creates_an_applications_key_with_no_more_rights_than_the_tenants() -> Result<()> {
    let team = Team::start().await?;
    let mut laptop = team.operator.hire("Admin", &ALL).await?;
    laptop.urls[1] = laptop.urls[0].clone();
    let route = "POST /api/admin/service-keys";
    let shop = laptop.with_key(laptop.call(route, json!({"name": "shop"})).await?);
    shop.store("shop/users/alice", "fact", "Alice has a cat").await?;
    assert_eq!(shop.get("/api/me").await?["personal_project"], Value::Null);
    laptop
        .call(route, json!({"name": "second", "person": shop.id()}))
        .await?;
    for refused in [
        json!({"name": "x", "scopes": ALL}),
        json!({"name": "x", "person": team.stayer.id()}),
        json!({"name": "x", "tenant_id": "system"}),
        json!({"name": "x", "unlimited": true}),
        json!({"name": "x", "restore": true}),
    ] {
        let status = laptop.status(route, refused.clone()).await?;
        assert!((400..500).contains(&status), "{refused}: {status}");
    }
    laptop
        .call(
            &format!("DELETE /api/admin/keys/{}", text(&shop.created, "/key_id")),
            json!({}),
        )
        .await?;
    assert_eq!(shop.status("GET /api/me", json!({})).await?, 401);
    Ok(())
}
