//! Quotas refuse growth and never a deletion.

use anyhow::{Context, Result, ensure};
use serde_json::{Value, json};
use tokio::process::Command;
use waggle_tests::mcp::{Answer, Client};
use waggle_tests::workspace;
use waggle_tests::world::World;

/// Runs `waggle quota ARGUMENTS` as the operator, for the tenant `dev`.
async fn quota(world: &World, arguments: &str) -> Result<Value> {
    let data = world.dev.ready["data_dir"].as_str().context("data_dir")?;
    let output = Command::new(workspace::binary()?)
        .arg("quota")
        .args(arguments.split_whitespace())
        .args([
            "--json",
            "--tenant-id",
            "dev",
            "--url",
            &world.dev.admin_url,
            "--key-file",
        ])
        .arg(format!("{data}/secrets/operator-key"))
        .output()
        .await?;
    ensure!(output.status.success(), "{arguments}: {output:?}");
    Ok(serde_json::from_slice(&output.stdout)?)
}

async fn store(client: &Client, project: &str, text: &str) -> Result<Answer> {
    let node = json!({"label": text, "content": text, "node_type": "fact", "project": project});
    client.call("store_node", node).await
}

fn used(report: &Value, kind: &str, resource: &str) -> u64 {
    let all = report["usage"].as_array().into_iter().flatten();
    let own = all.filter(|line| line["kind"] == kind && line["resource"] == resource);
    own.filter_map(|line| line["used"].as_u64()).sum()
}

#[track_caller]
fn assert_refused(answer: &Answer, cause: &str) {
    assert_eq!(answer.structured["error_code"], "quota_exceeded", "{}", answer.text);
    assert!(answer.text.contains(cause), "{}", answer.text);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_full_quota_refuses_growth_and_nothing_else() -> Result<()> {
    let world = World::start()?;
    let one = world.client(&world.dev.api_key)?;
    let two = world.client(&world.new_key("dev", &["graph:read", "graph:write"]).await?)?;
    let older = store(&one, "team/a", "Backups run nightly").await?.ok()?;
    assert_eq!(quota(&world, "show").await?["quotas"], json!([]));

    // Parallel writers do not overshoot.
    quota(&world, "set --namespace team/* --memories 2").await?;
    let (a, b, c) = tokio::join!(
        store(&one, "team/a", "The office has a red door"),
        store(&two, "team/a", "Invoices go to Lisbon"),
        store(&two, "team/a", "Kafka keeps orders"),
    );
    assert_eq!([a?, b?, c?].iter().filter(|answer| !answer.is_error).count(), 1);
    assert_refused(&store(&one, "team/a", "Cats are welcome").await?, "namespace 'team/a'");
    assert_eq!(
        store(&one, "team/a", "Backups run nightly").await?.ok()?.str("id")?,
        older.str("id")?
    );
    store(&one, "team/b", "Cats are welcome").await?.ok()?;

    // An agent pays for what it stores from now on, and deleting refunds exactly that.
    quota(&world, "set --agent * --memories 1").await?;
    let own = store(&one, "free", "Tea is on the second floor").await?.ok()?;
    store(&two, "free", "Deploys need a reviewer").await?.ok()?;
    one.call("delete_node", json!({"node_id": older.str("id")?}))
        .await?
        .ok()?;
    assert_refused(&store(&one, "free", "Parking costs nothing").await?, "agent 'key:");
    two.call("delete_node", json!({"node_id": own.str("id")?}))
        .await?
        .ok()?;
    store(&one, "free", "Parking costs nothing").await?.ok()?;
    quota(&world, "set --agent * --memories none").await?;

    // A refused command leaves nothing behind.
    let before = quota(&world, "set --transcript-bytes 10").await?;
    let turn = json!({"project": "talk", "user_message": "We decided to use Redis.", "assistant_response": "Noted."});
    assert_refused(&one.call("observe_conversation", turn).await?, "transcript_bytes");
    assert_eq!(quota(&world, "show").await?, before);

    // Far above a lowered limit, a memory may be retired but not grow, and clearing works. A new wording is growth,
    // because the old one stays as an alias.
    let long = store(&one, "free", "The staging cluster restarts every Sunday")
        .await?
        .ok()?;
    quota(&world, "set --stored-bytes 0").await?;
    let id = long.str("id")?;
    let update = |content: &str| json!({"node_id": id, "label": "The staging cluster restarts every Sunday", "content": content});
    let retire = json!({"node_id": id, "valid_to": "in 2 days"});
    one.call("update_node", retire).await?.ok()?;
    assert_refused(
        &one.call("update_node", update("Staging restarts")).await?,
        "the tenant",
    );
    // The tenant's usage includes namespaces that a restricted key cannot read.
    let key = json!({"tenant_id": "dev", "name": "team", "permissions": ["read=team/*", "write=team/*"]});
    let key = world.admin("/api/admin/keys", key).await?;
    let restricted = world.client(key["raw_api_key"].as_str().context("the key")?)?;
    for (client, sees_usage) in [(&one, true), (&restricted, false)] {
        let refused = store(client, "team/c", "Lunch is at noon").await?;
        assert_refused(&refused, "the tenant");
        assert_eq!(refused.text.contains("current="), sees_usage, "{}", refused.text);
    }
    let admin = world.client(&world.new_key("dev", &["graph:write", "admin:write"]).await?)?;
    admin.call("clear_all", json!({"confirm": true})).await?.ok()?;
    let report = quota(&world, "show").await?;
    for kind in ["tenant", "namespace", "agent"] {
        assert_eq!(
            (used(&report, kind, "memories"), used(&report, kind, "stored_bytes")),
            (0, 0),
            "{kind}"
        );
    }
    world.stop()
}
