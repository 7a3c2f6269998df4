//! A person outlives their keys.

use anyhow::{Result, ensure};
use serde_json::json;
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
async fn use_and_expiry_are_reported() -> Result<()> {
    let world = World::start()?;
    let operator = Member::operator(&world.dev)?;
    let (lead, ben) = (
        operator.hire("lead", &ALL).await?,
        operator.issue(json!({"name": "ben", "expires_in_days": 2})).await?,
    );
    lead.store("shop", "decision", "Parcels leave at five").await?;
    ben.store(".personal", "fact", "My parcels go to Ghent").await?;
    let briefing = ben.tool("prime_context", json!({"project": ".all"})).await?;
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
