//! Renaming, finishing and removing projects, and tenants with many.

use anyhow::Result;
use serde_json::{Value, json};
use waggle_tests::company::{ALL, Caller};

use super::server;

async fn edit(administrator: &Caller, changes: Value) -> Result<Value> {
    administrator
        .call("POST /api/admin/projects", json!({"changes": changes, "confirm": true}))
        .await
}

fn restricted(name: &str, members: &[&str]) -> [Value; 2] {
    [
        json!({"action": "add", "name": name}),
        json!({"action": "members", "name": name, "members": members}),
    ]
}

#[tokio::test(flavor = "multi_thread")]
async fn a_restricted_project_keeps_its_readers_through_a_rename_and_its_end() -> Result<()> {
    let (_folder, dev) = server()?;
    let operator = Caller::operator(&dev)?;
    let hana = operator.issue("Hana", json!({"scopes": ALL})).await?;
    let gus = operator.issue("Gus", json!({})).await?;
    let ben = operator.issue("Ben", json!({})).await?;
    edit(&hana, json!(restricted("hr", &["Hana", "Gus"]))).await?;
    let first = hana.store("hr", "The salary band of welders rises").await?;

    edit(&hana, json!([{"action": "rename", "name": "hr", "new_name": "people"}])).await?;
    hana.store("people", "The salary band of potters falls").await?;
    let found = gus.agent("query_graph", json!({"query": "salary band"})).await?;
    assert!(found.contains("potters") && found.contains("people"), "{found}");
    assert!(!ben.finds("salary band", "salary band of").await?);
    let told = ben
        .agent("query_graph", json!({"query": "band", "project": "people"}))
        .await?;
    assert!(told.contains("no member"), "{told}");
    assert!(gus.get("/api/me/projects").await?.to_string().contains("Hana"));

    edit(&hana, json!([{"action": "remove", "name": "people"}])).await?;
    for name in ["hr", "people"] {
        let (status, response) = gus.try_store(name, "The salary band of clerks stays").await?;
        assert!(status == 422 && response.contains("finished"), "{response}");
    }
    assert!(gus.finds("salary band", "potters").await? && !ben.finds("salary band", "salary band of").await?);
    hana.tool("delete_node", json!({"node_id": first})).await?;

    edit(&hana, json!([{"action": "add", "name": "people"}])).await?;
    gus.store("hr", "The salary band of clerks stays").await?;
    assert!(hana.finds("salary band", "clerks").await? && !ben.finds("salary band", "clerks").await?);
    dev.stop()
}

#[tokio::test(flavor = "multi_thread")]
async fn a_request_makes_thousands_of_changes_or_none() -> Result<()> {
    let (_folder, dev) = server()?;
    let operator = Caller::operator(&dev)?;
    let hana = operator.issue("Hana", json!({"scopes": ALL})).await?;
    let ben = operator.issue("Ben", json!({})).await?;
    let count = async || {
        anyhow::Ok(
            hana.get("/api/admin/projects").await?["projects"]
                .as_array()
                .map(Vec::len),
        )
    };
    edit(&hana, json!([{"action": "remove", "name": "*"}])).await?;
    let mut changes = Vec::new();
    for number in 0..4_000 {
        let both = restricted(&format!("client-{number}"), &["Hana"]);
        changes.extend(both.into_iter().take(if number % 20 == 19 { 2 } else { 1 }));
    }

    let too_many = [&changes[..], &[json!({"action": "add", "name": "one-more"})]].concat();
    let refusal = edit(&hana, too_many.into()).await.expect_err("4,001 projects");
    assert!(refusal.to_string().contains("limit_exceeded"), "{refusal}");
    assert_eq!(count().await?, Some(0));

    edit(&hana, changes.into()).await?;
    assert_eq!(count().await?, Some(4_000));
    hana.store("client-3998", "The offer for the harbour is public").await?;
    hana.store("client-3999", "The offer for the mill is secret").await?;
    assert!(ben.finds("offer", "harbour").await? && !ben.finds("offer", "mill").await?);
    dev.stop()
}

#[tokio::test(flavor = "multi_thread")]
async fn a_join_locks_no_key_out_and_hides_no_deletion() -> Result<()> {
    let (_folder, dev) = server()?;
    let operator = Caller::operator(&dev)?;
    let hana = operator.issue("Hana", json!({"scopes": ALL})).await?;
    let bill = operator
        .issue("bill", json!({"service": true, "permissions": ["write=billing"]}))
        .await?;
    hana.store("care", "The desk answers within a day").await?;
    let invoice = bill.store("billing", "Invoices go out on Mondays").await?;
    edit(
        &hana,
        json!([{"action": "rename", "name": "care", "new_name": "billing"}]),
    )
    .await?;

    bill.store("billing", "Reminders go out on Fridays").await?;
    assert!(!bill.finds("desk answers", "within a day").await?);
    let found = hana
        .agent("query_graph", json!({"query": "reminders", "project": "care"}))
        .await?;
    assert!(found.contains("Fridays"), "{found}");
    hana.tool("delete_node", json!({"node_id": invoice})).await?;
    for name in ["care", "billing"] {
        let trash = hana.get(&format!("/api/trash?project={name}")).await?;
        assert!(trash.to_string().contains("Mondays"), "{trash}");
    }

    edit(&hana, json!(restricted("board", &["Hana"]))).await?;
    edit(&hana, json!([{"action": "add", "name": "design"}])).await?;
    let onto_open = edit(
        &hana,
        json!([{"action": "rename", "name": "board", "new_name": "design"}]),
    )
    .await;
    assert!(onto_open.is_err_and(|error| error.to_string().contains("different people")));
    dev.stop()
}
