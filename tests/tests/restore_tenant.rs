//! `kill -9` at each step of a tenant's restore, on three nodes under load.

use std::time::{Duration, Instant};

use anyhow::{Context, Result, ensure};
use axum::body::Bytes;
use axum::http::{StatusCode, request::Parts};
use futures::{StreamExt, TryStreamExt};
use serde_json::json;
use tokio::process::Command;
use tokio::sync::{mpsc, oneshot};
use waggle_tests::busy::Writers;
use waggle_tests::cluster::Cluster;
use waggle_tests::mcp::Client;
use waggle_tests::site::eventually;
use waggle_tests::workspace;

/// With their prompts, so many memories need several pages and several commands to switch.
const COUNT: usize = 250;

/// Forwards to the admin listener. Each request is reported as it leaves, and its response waits until the report is dropped.
#[expect(
    clippy::disallowed_methods,
    reason = "the tasks outlive the killed client, and end with the test"
)]
async fn proxy(admin_url: String) -> Result<(String, mpsc::Receiver<(String, oneshot::Sender<()>)>)> {
    let (report, reports) = mpsc::channel(1);
    let http = waggle_tests::http_builder().build()?;
    let forward = move |parts: Parts, body: Bytes| async move {
        let step = match &serde_json::from_slice::<serde_json::Value>(&body) {
            Ok(json) => json["action"].as_str(),
            Err(_) => parts.uri.path().rsplit('/').next(),
        }
        .unwrap_or_default()
        .to_owned();
        let sent = tokio::spawn(
            http.request(parts.method, format!("{admin_url}{}", parts.uri))
                .headers(parts.headers)
                .body(body)
                .send(),
        );
        let (release, released) = oneshot::channel();
        let _ = report.send((step, release)).await;
        let _ = released.await;
        let response = sent.await.ok().and_then(Result::ok).ok_or(StatusCode::BAD_GATEWAY)?;
        Ok::<_, StatusCode>((response.status(), response.bytes().await.unwrap_or_default()))
    };
    let listener = tokio::net::TcpListener::bind("127.0.0.1:0").await?;
    let url = format!("http://{}", listener.local_addr()?);
    let router = axum::Router::new()
        .fallback(forward)
        .layer(axum::extract::DefaultBodyLimit::disable());
    tokio::spawn(axum::serve(listener, router).into_future());
    Ok((url, reports))
}

async fn fill(client: &Client, project: &str) -> Result<()> {
    let store = async |number| {
        let mut memory = Cluster::memory(1_000, number);
        (memory["project"], memory["source_prompt"]) = (json!(project), json!("word ".repeat(1_600)));
        client.call("store_node", memory).await?.ok().map(drop)
    };
    futures::stream::iter(0..COUNT)
        .map(store)
        .buffer_unordered(4)
        .try_collect()
        .await
}

/// Whether the tenant is as in the backup. Panics if one read sees a mix of both states.
async fn is_restored(client: &Client) -> Result<bool> {
    let stats = eventually(async || client.call("list_context_scopes", json!({})).await?.ok()).await?;
    let count = |project: &str| {
        let mut projects = stats.structured["details"].as_array().into_iter().flatten();
        projects
            .find(|one| one["kind"] == "project" && one["project"] == project)
            .and_then(|one| one["nodes"].as_u64())
            .unwrap_or(0)
    };
    let (counts, all) = ([count("earlier"), count("later")], COUNT as u64);
    assert!(counts == [all, 0] || counts == [0, all], "{}", stats.structured);
    Ok(counts[1] == 0)
}

#[tokio::test(flavor = "multi_thread")]
async fn kill_nine_leaves_a_tenant_wholly_old_or_wholly_new() -> Result<()> {
    let folder = tempfile::tempdir()?;
    let mut cluster = Cluster::start(&folder.path().join("data"), 1)?;
    let client = Client::of(&cluster.dev)?;
    let waggle = |line: &str| {
        let mut command = Command::new(workspace::binary()?);
        command
            .arg("backup")
            .args(line.split(' '))
            .current_dir(folder.path())
            .kill_on_drop(true);
        command.envs([("TMPDIR", folder.path()), ("WAGGLE_CONFIG_HOME", folder.path())]);
        anyhow::Ok(command)
    };
    fill(&client, "earlier").await?;
    ensure!(
        waggle("create --config data/config/gateway-1.toml --to backups")?
            .status()
            .await?
            .success()
    );
    client
        .call("clear_project", json!({"project": "earlier", "confirm": true}))
        .await?
        .ok()?;
    fill(&client, "later").await?;
    let writers = Writers::start_with_pause(&cluster, 4, Duration::from_millis(400))?;
    let key_file = cluster.dev.ready["operator_key_file"]
        .as_str()
        .context("the operator's key")?
        .to_owned();
    let access = |url: &str| format!("--tenant dev --url {url} --key-file {key_file}");

    // A second request to switch means that the first one left the switch half applied.
    for (step, occurrence, expected) in [
        ("begin", 1, Some(false)),
        ("pages", 2, Some(false)),
        ("switch", 1, None),
        ("switch", 2, Some(true)),
    ] {
        let (url, mut requests) = proxy(cluster.dev.admin_url.clone()).await?;
        let leader = cluster.busiest_leader().await?;
        let mut restore = waggle(&format!("restore-tenant --from backups --replace dev {}", access(&url)))?.spawn()?;
        let mut seen = 0;
        while seen < occurrence {
            let (name, _held) = tokio::select! {
                Some(request) = requests.recv() => request,
                status = restore.wait() => anyhow::bail!("the restore ended before {step} {occurrence}: {status:?}"),
            };
            seen += i32::from(name == step);
            if seen == occurrence {
                cluster.kill_nine(leader)?;
                restore.kill().await?;
            }
        }
        is_restored(&client).await?;
        cluster.start_node(leader)?;
        cluster.whole().await?;
        writers.progress(Instant::now(), 16).await?;
        let restored = is_restored(&client).await?;
        ensure!(
            expected.is_none_or(|expected| expected == restored),
            "{step} {occurrence}: {restored}"
        );
        if restored {
            ensure!(
                waggle(&format!("undo-restore {}", access(&cluster.dev.admin_url)))?
                    .status()
                    .await?
                    .success()
            );
            ensure!(!is_restored(&client).await?);
        }
    }
    writers.end().await?;
    cluster.replicas_are_equal().await?;
    cluster.stop()
}
