//! Erased text leaves every file of every node, and retention works from the command line.

use std::path::Path;

use anyhow::{Context, Result, ensure};
use serde_json::{Value, json};
use waggle_tests::cluster::Cluster;
use waggle_tests::disk::Disk;
use waggle_tests::operator::Operator;
use waggle_tests::server::Dev;
use waggle_tests::site::{Site, eventually};
use waggle_tests::world::World;

const SECRET: &str = "zeppelin4711";
const CONTROL: &str = "marmalade0815";

/// Stores two turns and the memories extracted from them. Returns the ID of the first memory.
async fn say(site: &Site, session: &str, word: &str) -> Result<String> {
    let turn = json!({
        "project": "p",
        "session_id": session,
        "user_message": format!("We decided to name the {session} release {word}."),
        "assistant_response": "Noted.",
    });
    let observed = site.tool("observe_conversation", turn).await?;
    let id = observed["stored_nodes"][0]["id"].as_str();
    Ok(id.with_context(|| format!("a memory in {observed}"))?.to_owned())
}

#[track_caller]
fn assert_absent(disk: &Disk, text: &str) {
    assert_eq!(disk.files_with(text), Vec::<&Path>::new(), "files with {text}");
}

#[track_caller]
fn assert_in_a_table(disk: &Disk, text: &str) {
    let files = disk.files_with(text);
    let is_table = |path: &&Path| path.extension().is_some_and(|extension| extension == "sst");
    assert!(files.iter().any(is_table), "{text} is only in {files:?}");
}

#[tokio::test(flavor = "multi_thread")]
async fn erased_text_leaves_every_node_including_one_that_was_down() -> Result<()> {
    let folder = tempfile::tempdir()?;
    let mut cluster = Cluster::start(&folder.path().join("data"), 1)?;
    let (site, operator) = (Site::of(&cluster.dev.ready)?, Operator::of(&cluster.dev)?);
    say(&site, "first", CONTROL).await?;
    say(&site, "second", SECRET).await?;
    // The secret is left only in an earlier version, and in a memory in the trash.
    let edited = site.store("p", &format!("The pager code is {SECRET}")).await?;
    let rotated = "The pager code was rotated";
    site.tool(
        "update_node",
        json!({"node_id": edited, "label": rotated, "content": rotated}),
    )
    .await?;
    let deleted = site.store("q", &format!("The door opens with {SECRET}")).await?;
    site.tool("delete_node", json!({"node_id": deleted})).await?;
    cluster.replicas_are_equal().await?;
    for id in 1..=3 {
        assert!(!Disk::read(&cluster.node(id)?.data_dir)?.files_with(SECRET).is_empty());
    }

    let as_saved = format!("\u{feff}{}\r\n", SECRET.to_uppercase());
    let (code, planned, errors) = operator.attempt("erase --stdin --dry-run", &as_saved).await?;
    assert_eq!(
        (code, &planned["memories"], &planned["turns"]),
        (Some(0), &json!(3), &json!(1)),
        "{errors}"
    );
    assert!(site.export().await?.contains(SECRET));

    cluster.stop_node(3)?;
    let (code, erased, errors) = operator.attempt("erase --stdin --wait 0", &as_saved).await?;
    assert_eq!((code, &erased["memories"]), (Some(8), &planned["memories"]), "{errors}");
    assert!(!site.export().await?.contains(SECRET));
    eventually(async || {
        let (_, status, _) = operator.attempt("erase --status --wait 0", "").await?;
        let pending = status["pending_nodes"].as_array().context("pending_nodes")?;
        ensure!(pending.len() == 1 && pending[0]["node"] == 3, "{status}");
        Ok(())
    })
    .await?;

    cluster.start_node(3)?;
    assert_eq!(operator.run("erase --status --wait 60").await?["complete"], true);
    assert_absent(&Disk::read(folder.path())?, SECRET);
    for id in 1..=3 {
        assert_in_a_table(&Disk::read(&cluster.node(id)?.data_dir)?, CONTROL);
    }

    // A node restarts from its scrubbed files.
    cluster.kill_nine(1)?;
    cluster.start_node(1)?;
    cluster.whole().await?;
    say(&site, "third", "afterwards").await?;
    cluster.replicas_are_equal().await?;
    cluster.stop()
}

#[tokio::test(flavor = "multi_thread")]
async fn erasing_by_memory_session_and_author_removes_only_that_and_no_import_restores_it() -> Result<()> {
    let world = World::start()?;
    let (site, operator) = (Site::of(&world.dev.ready)?, Operator::of(&world.dev)?);
    let data = Path::new(world.dev.ready["data_dir"].as_str().context("data_dir")?);
    let key = json!({"tenant_id": "dev", "name": "leaver"});
    let key = world.admin("/api/admin/keys", key).await?;
    let raw_key = key["raw_api_key"].as_str().context("the key")?;
    let mut leaver = site.clone();
    leaver.agent = world.client(raw_key)?;

    say(&site, "kept", CONTROL).await?;
    let memory = say(&site, "kept", "bymemory1").await?;
    say(&site, "doomed", "bysession2").await?;
    say(&leaver, "other", "byauthor3").await?;
    let backup = world.export_bytes(&world.dev.api_key, "format=json").await?;
    // Each erasure rotates the write-ahead log, so the later ones meet recycled files.
    for (selector, word) in [
        (format!("--memory {memory}"), "bymemory1"),
        ("--session doomed".to_owned(), "bysession2"),
        (
            format!("--author key:{}", key["key_id"].as_str().context("key_id")?),
            "byauthor3",
        ),
    ] {
        assert!(!Disk::read(data)?.files_with(word).is_empty(), "{word}");
        let report = operator.run(&format!("erase {selector} --wait 60")).await?;
        assert_eq!(
            (&report["memories"], &report["complete"]),
            (&json!(1), &json!(true)),
            "{report}"
        );
        let disk = Disk::read(data)?;
        assert_absent(&disk, word);
        assert_in_a_table(&disk, CONTROL);
    }
    let (status, report) = world.import(&world.dev.api_key, "", backup).await?;
    assert!(status.is_success(), "{report}");
    let export = site.export().await?;
    assert!(
        ["bymemory1", "bysession2", "byauthor3"]
            .iter()
            .all(|word| !export.contains(word)),
        "{export}"
    );

    for (arguments, cause) in [
        ("erase --pattern x*", "empty string"),
        ("erase --pattern (hidden", "unclosed group"),
        ("erase --stdin", "must not be empty"),
        ("erase --memory 00000000-0000-0000-0000-000000000001", "no memory"),
    ] {
        let (code, _, errors) = operator.attempt(arguments, "").await?;
        assert!(
            code != Some(0) && errors.contains(cause) && !errors.contains("hidden"),
            "{arguments}: {errors}"
        );
    }
    // Neither an agent's key nor another tenant's administrator may erase here.
    let stranger = world.new_tenant("other", &["admin:read", "admin:write"]).await?;
    for key in [raw_key, stranger.as_str()] {
        let request = world.http.post(format!("{}/api/admin/erasures", world.dev.admin_url));
        let body = json!({"tenant_id": "dev", "text": CONTROL});
        assert_eq!(request.bearer_auth(key).json(&body).send().await?.status(), 403);
    }
    assert!(site.export().await?.contains(CONTROL));
    world.stop()
}

#[tokio::test(flavor = "multi_thread")]
async fn a_peer_is_listed_until_it_confirms_the_deletions() -> Result<()> {
    let folder = tempfile::tempdir()?;
    let home = folder.path().to_string_lossy();
    let dev = Dev::start_in(
        &folder.path().join("data"),
        &["--sites", "2"],
        &[("WAGGLE_CONFIG_HOME", &home)],
    )?;
    let (a, b, operator) = (
        Site::of(&dev.ready)?,
        Site::of(&dev.ready["sites"][1])?,
        Operator::of(&dev)?,
    );
    a.store("shared", &format!("The pager code is {SECRET}")).await?;
    b.holds(SECRET, true).await?;
    a.run("pause site-2").await?;
    let report = operator.run("erase --pattern zep+elin[0-9]{4} --wait 60").await?;
    assert_eq!(report["unconfirmed_peers"], json!(["site-2"]));
    a.run("resume site-2").await?;
    a.delivered_to("site-2").await?;
    assert_eq!(operator.run("erase --status").await?["unconfirmed_peers"], json!([]));
    b.holds(SECRET, false).await?;
    dev.stop()
}

#[tokio::test(flavor = "multi_thread")]
async fn retention_deletes_nothing_until_it_is_enabled_and_then_runs_automatically() -> Result<()> {
    let folder = tempfile::tempdir()?;
    let (data, home) = (folder.path().join("data"), folder.path().to_string_lossy());
    let dev = Dev::start_in(&data, &[], &[("WAGGLE_CONFIG_HOME", &home)])?;
    say(&Site::of(&dev.ready)?, "old", SECRET).await?;
    dev.stop()?;

    let ten_days_later = [("WAGGLE_CONFIG_HOME", &*home), ("WAGGLE_CLOCK_OFFSET_MS", "864000000")];
    let dev = Dev::start_in(&data, &[], &ten_days_later)?;
    let (site, operator) = (Site::of(&dev.ready)?, Operator::of(&dev)?);
    say(&site, "new", CONTROL).await?;
    let policy = operator.run("set-retention --days 7 --interval-hours 12").await?;
    assert_eq!(
        (&policy["enabled"], &policy["next_due_at"]),
        (&json!(false), &Value::Null)
    );
    assert_eq!(operator.run("prune-retention").await?["status"], "skipped");
    let planned = operator.run("prune-retention --dry-run").await?;
    assert_eq!(
        (&planned["deleted_nodes"], &planned["deleted_transcripts"]),
        (&json!(1), &json!(2))
    );
    let (code, _, errors) = operator.attempt("set-retention --enabled --days 0", "").await?;
    assert!(code == Some(1) && errors.contains("between 1 and"), "{errors}");
    assert!(site.export().await?.contains(SECRET));

    operator.run("set-retention --enabled").await?;
    let status = eventually(async || {
        let status = operator.run("retention-status").await?;
        ensure!(status["recent_runs"][0]["status"] == "completed", "{status}");
        Ok(status)
    })
    .await?;
    for count in ["deleted_nodes", "deleted_edges", "deleted_transcripts"] {
        assert_eq!(status["recent_runs"][0][count], planned[count], "{count}");
    }
    assert!(
        status["next_due_at"].as_str() > status["last_pruned_at"].as_str(),
        "{status}"
    );
    let export = site.export().await?;
    assert!(export.contains(CONTROL) && !export.contains(SECRET), "{export}");

    let again = operator.run("retention prune --batch-size 1").await?;
    assert_eq!(
        (&again["status"], &again["deleted_nodes"]),
        (&json!("completed"), &json!(0))
    );
    assert_eq!(
        operator
            .run("list-retention-runs --limit 2")
            .await?
            .as_array()
            .map(Vec::len),
        Some(2)
    );
    dev.stop()
}
