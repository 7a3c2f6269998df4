//! A person outlives their keys.

use anyhow::{Result, ensure};
use serde_json::json;
use waggle_tests::cluster::Cluster;
use waggle_tests::operator::Operator;
use waggle_tests::site::eventually;
use waggle_tests::world::World;

use super::{ALL, GRAPH, Member, text};

#[tokio::test(flavor = "multi_thread")]
async fn one_command_removes_and_erases_a_leaver_under_every_key() -> Result<()> {
    let world = World::start()?;
    let (operator, command) = (Member::operator(&world.dev)?, Operator::of(&world.dev)?);
    let (first, ben) = (operator.hire("ana", &GRAPH).await?, operator.hire("ben", &GRAPH).await?);
    let second = operator.rotate(&first).await?;
    let third = operator
        .issue(json!({"name": "tablet", "person": first.id(), "permissions": ["write=shop"]}))
        .await?;
    for (key, content) in [
        (&first, "Ledgers close at midnight"),
        (&second, "Refunds take a week"),
        (&third, "Vans are blue"),
    ] {
        let stored = key.store("shop", "fact", content).await?;
        assert_eq!(stored["person"], json!({"id": first.id(), "name": "ana"}));
        assert_eq!(stored["author"], format!("key:{}", text(&key.created, "/key_id")));
    }
    third.store(".personal", "fact", "My dentist is in Ghent").await?;
    ben.store("shop", "fact", "Parcels leave at five").await?;
    assert!(first.export().await?.contains("Ghent"));
    for order in ["id", "newest"] {
        let hers = ben
            .get(&format!("/api/graph/nodes?order={order}&person={}", first.id()))
            .await?;
        assert_eq!(hers["nodes"].as_array().map(Vec::len), Some(3));
    }
    assert_eq!(
        command.run("person edit ana --groups ops,web").await?["groups"],
        json!(["ops", "web"])
    );

    assert_eq!(
        command.run("person remove ana --erase").await?["erasure"]["memories"],
        4
    );
    for key in [&first, &second, &third] {
        assert_eq!(key.status("GET /api/me", json!({})).await?, 401);
    }
    assert_eq!(ben.tool("get_stats", json!({})).await?["total_nodes"], 1);
    assert!(
        operator
            .issue(json!({"name": "again", "person": first.id()}))
            .await
            .is_err()
    );
    command.run("person edit ana --readmit").await?;
    assert_eq!(
        command.run("key create --name again --person ana").await?["person"]["id"],
        first.id()
    );
    world.stop()
}

#[tokio::test(flavor = "multi_thread")]
async fn an_upgrade_makes_a_rotation_chain_one_unclaimed_person() -> Result<()> {
    let folder = tempfile::tempdir()?;
    let mut cluster = Cluster::start_in(&folder.path().join("data"), 3, 1, &[("WAGGLE_TEST_FORMAT_MAX", "3")])?;
    cluster.whole().await?;
    let operator = Member::operator(&cluster.dev)?;
    let (old, namesake) = (operator.hire("ana", &GRAPH).await?, operator.hire("ana", &GRAPH).await?);
    let new = operator.rotate(&old).await?;
    assert!(new.created["person"].is_null());
    for node in 1..=3 {
        cluster.stop_node(node)?;
        cluster.claim_format(node, 4);
        cluster.start_node(node)?;
        cluster.whole().await?;
    }
    cluster.set("WAGGLE_TEST_FORMAT_MAX", "4");
    cluster.stop_gateway(1)?;
    cluster.start_gateway(1)?;
    cluster.gateway_is_ready(1).await?;
    eventually(async || cluster.post("/api/admin/cluster/finalize-upgrade", &json!({})).await).await?;
    let person = async |member: &Member| {
        eventually(async || {
            let me = member.get("/api/me").await?;
            ensure!(me["person"]["name"] == "ana" && me["kind"] == "unclaimed", "{me}");
            Ok(me["person"]["id"].clone())
        })
        .await
    };
    assert_eq!(person(&old).await?, person(&new).await?);
    assert_ne!(person(&old).await?, person(&namesake).await?);
    assert!(new.store(".personal", "fact", "My dentist is in Ghent").await.is_err());
    assert_eq!(
        new.status("POST /api/me/claim", json!({})).await?,
        400,
        "the old key still works"
    );
    cluster
        .delete(&format!("/api/admin/keys/{}", text(&old.created, "/key_id")))
        .await?;
    assert_eq!(new.call("POST /api/me/claim", json!({})).await?["kind"], "person");
    new.store(".personal", "fact", "My dentist is in Ghent").await?;
    cluster.stop()
}

#[tokio::test(flavor = "multi_thread")]
async fn use_and_expiry_are_reported() -> Result<()> {
    let world = World::start()?;
    let operator = Member::operator(&world.dev)?;
    let (lead, ben) = (
        operator.hire("lead", &ALL).await?,
        operator.issue(json!({"name": "ben", "expires_in_days": 2})).await?,
    );
    lead.store("shop", "decision", "Parcels leave at five").await?;
    ben.store(".personal", "fact", "My parcels go to Ghent").await?;
    let briefing = ben.tool("prime_context", json!({})).await?;
    assert!(text(&briefing, "/warnings/0").starts_with("key_expiring"));
    eventually(async || {
        let (usage, people) = (lead.get("/api/usage").await?, lead.get("/api/people").await?);
        ensure!(
            usage["recalled"] == 1 && usage["recalled_from_colleagues"] == 1,
            "{usage}"
        );
        assert!(!usage.to_string().contains("Ghent"));
        let his = || {
            usage["days"]
                .as_array()
                .into_iter()
                .flatten()
                .filter(|day| day["person"]["name"] == "ben")
        };
        assert_eq!(
            ["recalls", "writes"].map(|count| his().filter_map(|day| day[count].as_u64()).sum::<u64>()),
            [1, 1]
        );
        let mut people = people["people"].as_array().into_iter().flatten();
        ensure!(people.any(|person| person["name"] == "ben" && person["last_used_at"].is_string()));
        Ok(())
    })
    .await?;
    assert_eq!(
        lead.status("POST /api/admin/keys", json!({"name": "all", "restore": true}))
            .await?,
        403
    );
    let service = operator.issue(json!({"name": "nightly", "service": true})).await?;
    assert_eq!(service.status("POST /api/me/claim", json!({})).await?, 400);
    world.stop()
}
