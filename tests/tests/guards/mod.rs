//! Every write path against every guard. The paths and their fields come from the OpenAPI document, which is generated from the
//! operation registry, so a new operation or field is covered without a change here, or fails until it is classified.

mod requests;

use anyhow::{Context, Result, ensure};
use serde_json::{Value, json};
use waggle_tests::disk::Disk;
use waggle_tests::operator::Operator;
use waggle_tests::world::World;

use requests::{Effect, MARKER, Write};

/// Everything that a project holds.
async fn contents(world: &World, write: &Write) -> Result<Value> {
    let query = format!("format=json&secrets=include&project={}", write.project);
    let file: Value = serde_json::from_slice(&world.export_bytes(&world.dev.api_key, &query).await?)?;
    Ok(json!([file["nodes"], file["edges"], file["transcripts"]]))
}

async fn apply_policy(world: &World, policy: &str) -> Result<()> {
    world
        .admin("/api/admin/policy", json!({"policy": policy}))
        .await
        .map(drop)
}

/// Sends a write that must fail with one of `codes`, and change nothing.
async fn assert_refused(world: &World, key: &str, write: &Write, codes: &[&str]) -> Result<()> {
    let before = contents(world, write).await?;
    let error = write.send(world, key).await?.err();
    let code = error.as_ref().and_then(|error| error["error_code"].as_str());
    ensure!(
        code.is_some_and(|code| codes.contains(&code)),
        "{}: {error:?}",
        write.id
    );
    ensure!(contents(world, write).await? == before, "{} changed data", write.id);
    Ok(())
}

async fn assert_applied(world: &World, key: &str, write: &Write) -> Result<()> {
    let before = contents(world, write).await?;
    let result = write.send(world, key).await?;
    ensure!(result.is_ok(), "{}: {result:?}", write.id);
    ensure!(contents(world, write).await? != before, "{} changed nothing", write.id);
    Ok(())
}

fn files_with(world: &World, text: &str) -> Result<Vec<String>> {
    let disk = Disk::read(world.dev.ready["data_dir"].as_str().context("data_dir")?.as_ref())?;
    Ok(disk
        .files_with(text)
        .iter()
        .map(|path| path.display().to_string())
        .collect())
}

#[tokio::test(flavor = "multi_thread")]
async fn every_text_field_is_redacted() -> Result<()> {
    let world = World::start()?;
    let writes = Write::all(&world).await?;
    apply_policy(&world, "[redaction]\nmask = ['ticket=zq[0-9]{4}leak']").await?;
    for write in &writes {
        assert_applied(&world, &world.dev.api_key, write).await?;
        let stored = contents(&world, write).await?.to_string();
        assert!(!stored.contains(MARKER), "{}: {stored}", write.id);
        assert!(
            stored.contains("[REDACTED:ticket]") || !write.has_text(),
            "{}",
            write.id
        );
    }
    assert_eq!(files_with(&world, MARKER)?, [""; 0]);
    assert_ne!(files_with(&world, "redacted:ticket")?, [""; 0]);
    world.stop()
}

#[tokio::test(flavor = "multi_thread")]
async fn every_write_is_audited_and_every_text_field_is_erased() -> Result<()> {
    let world = World::start()?;
    let (writes, operator) = (Write::all(&world).await?, Operator::of(&world.dev)?);
    let newest_event = async || anyhow::Ok(operator.run("audit list --limit 1").await?["events"][0].take());
    let key = world
        .new_key("dev", &["graph:read", "graph:write", "admin:write"])
        .await?;
    let author = world
        .client(&key)?
        .call("memory_capabilities", json!({}))
        .await?
        .structured["author"]
        .take();
    for write in &writes {
        let before = newest_event().await?;
        let result = write.send(&world, &key).await?;
        let event = newest_event().await?;
        assert!(result.is_ok() && event != before, "{}: {result:?} {event}", write.id);
        assert_eq!(event["actor_id"], author, "{}", write.id);
    }
    assert_ne!(files_with(&world, MARKER)?, [""; 0]);
    let (code, report, errors) = operator.attempt("erase --stdin", MARKER).await?;
    assert_eq!(code, Some(0), "{report} {errors}");
    assert_eq!(files_with(&world, MARKER)?, [""; 0]);
    world.stop()
}

#[tokio::test(flavor = "multi_thread")]
async fn every_write_needs_permission_for_its_namespace() -> Result<()> {
    let world = World::start()?;
    let key = json!({
        "tenant_id": "dev", "name": "reader", "unlimited": true, "scopes": ["graph:read", "graph:write", "admin:write"],
        "permissions": ["transcripts=*", "write=elsewhere"],
    });
    let made = world.admin("/api/admin/keys", key).await?;
    let key = made["raw_api_key"].as_str().context("the key")?;
    for write in &Write::all(&world).await? {
        assert_refused(&world, key, write, &["authorization_failed"]).await?;
    }
    world.stop()
}

#[tokio::test(flavor = "multi_thread")]
async fn every_write_is_held_whole_or_refused() -> Result<()> {
    let world = World::start()?;
    let (writes, key) = (Write::all(&world).await?, &world.dev.api_key);
    let approver = world
        .new_key("dev", &["graph:read", "graph:write", "admin:write"])
        .await?;
    apply_policy(
        &world,
        "[approvals]\nhold = true\n[redaction]\nmask = ['ticket=zq[0-9]{4}leak']",
    )
    .await?;
    for write in &writes {
        match write.effect {
            Effect::Removes => assert_applied(&world, key, write).await?,
            Effect::Imports => assert_refused(&world, key, write, &["validation_failed"]).await?,
            Effect::Adds | Effect::Relates => {
                assert_refused(&world, key, write, &["pending_approval"]).await?;
                let before = contents(&world, write).await?;
                let pending: Value = serde_json::from_str(&world.get(key, "/api/approvals?status=pending").await?.1)?;
                let id = pending["approvals"][0]["id"].as_str().context("an approval")?;
                let decision = json!({"decision": "approve", "note": MARKER}).to_string();
                let decide = world.client(&approver)?.at(&format!("/api/approvals/{id}"))?;
                let (_, _, decided) = decide.send(reqwest::Method::POST, &[], &decision).await?;
                assert!(decided.contains("executed"), "{}: {decided}", write.id);
                let after = contents(&world, write).await?;
                assert_ne!(after, before, "{}", write.id);
                write.assert_whole(&after);
            }
        }
    }
    assert_eq!(files_with(&world, MARKER)?, [""; 0]);
    world.stop()
}

#[tokio::test(flavor = "multi_thread")]
async fn a_full_quota_stops_every_write_that_adds_text() -> Result<()> {
    let world = World::start()?;
    let (writes, key) = (Write::all(&world).await?, &world.dev.api_key);
    Operator::of(&world.dev)?
        .run("quota set --stored-bytes 0 --memories 0")
        .await?;
    for write in &writes {
        match write.effect {
            Effect::Adds | Effect::Imports => assert_refused(&world, key, write, &["quota_exceeded"]).await?,
            Effect::Relates | Effect::Removes => assert_applied(&world, key, write).await?,
        }
    }
    world.stop()
}
