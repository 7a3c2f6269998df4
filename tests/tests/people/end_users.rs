//! Listing, exporting, deleting and erasing an application's end users.

use anyhow::Result;
use serde_json::json;
use waggle_tests::operator::Operator;
use waggle_tests::world::World;

use super::{ALL, Member};

#[tokio::test(flavor = "multi_thread")]
async fn one_call_each_lists_exports_deletes_and_erases_a_user() -> Result<()> {
    let world = World::start()?;
    let operator = Member::operator(&world.dev)?;
    let (admin, shop) = (
        operator.hire("lead", &ALL).await?,
        operator
            .issue(json!({"name": "shop", "permissions": ["write=shop/*"]}))
            .await?,
    );
    for (user, town) in [("anabel", "Ghent"), ("benno", "Leeds"), ("cyrus", "Turin")] {
        let project = format!("shop/users/{user}");
        shop.store(&project, "fact", &format!("Parcels go to {town}")).await?;
        shop.say(&project, &format!("I live in {town}.")).await?;
    }
    let first = shop.get("/api/users?project=Shop&limit=2").await?;
    assert_eq!([&first["users"][0]["id"], &first["next"]], ["anabel", "benno"]);
    assert_eq!(
        shop.get("/api/users?project=shop&after=benno").await?["users"][0]["id"],
        "cyrus"
    );
    let (anabel, shared) = (
        admin.for_user("shop/users/anabel"),
        admin.store("shop/users", "fact", "Returns are free").await?,
    );
    let hers = anabel.export().await?;
    assert!(
        hers.contains("I live in Ghent") && hers.contains("Parcels go to Ghent") && !hers.contains("Leeds"),
        "{hers}"
    );
    assert_eq!(
        anabel
            .status("POST /api/tools/delete_node", json!({"node_id": shared["id"]}))
            .await?,
        403
    );
    for narrowed in [
        json!({"query": "returns", "in": "hr"}),
        json!({"query": "returns", "by": "lead"}),
    ] {
        assert_eq!(anabel.status("POST /api/tools/query_graph", narrowed).await?, 400);
    }
    assert_eq!(admin.for_user("shop").status("GET /api/graph", json!({})).await?, 400);

    assert_eq!(
        admin
            .status("POST /api/users/delete", json!({"project": "shop"}))
            .await?,
        400
    );
    shop.call("POST /api/users/delete", json!({"project": "shop/users/benno"}))
        .await?;
    assert!(anabel.call("POST /api/users/erase", json!({})).await?["next"].is_null());
    Operator::of(&world.dev)?
        .run("erase --project shop/users/benno")
        .await?;
    world.import(&admin.key, "undelete=true", hers).await?;
    let mut left = admin.export().await?;
    for tool in ["list_context_scopes", "graph_diff", "timeline"] {
        left += &admin.tool(tool, json!({})).await?.to_string();
    }
    let found = ["anabel", "Ghent", "benno", "Leeds", "cyrus", "Turin"].map(|word| left.contains(word));
    assert_eq!(found, [false, false, false, false, true, true], "{left}");
    world.stop()
}

#[tokio::test(flavor = "multi_thread")]
async fn reading_the_default_namespace_reveals_no_end_user() -> Result<()> {
    let world = World::start()?;
    let operator = Member::operator(&world.dev)?;
    let shop = operator
        .issue(json!({"name": "shop", "permissions": ["write=default"]}))
        .await?;
    let reader = operator
        .issue(json!({"name": "reader", "permissions": ["read=default"]}))
        .await?;
    shop.for_user("Caf%C3%A9%20Nord/users/7")
        .store("", "fact", "Parcels go to Ghent")
        .await?;
    assert!(shop.export().await?.contains("Café Nord/users/7"));
    assert!(
        !reader
            .tool("query_graph", json!({"query": "parcels"}))
            .await?
            .to_string()
            .contains("Ghent")
    );
    world.stop()
}
