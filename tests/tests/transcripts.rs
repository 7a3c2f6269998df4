//! `waggle policy` and `waggle transcript` against real processes.

use std::path::Path;

use anyhow::{Context, Result, ensure};
use futures::future::try_join_all;
use reqwest::Method;
use serde_json::{Value, json};
use tokio::process::Command;
use waggle_config::identity::DataDir;
use waggle_config::runtime::clock::OFFSET_VARIABLE;
use waggle_domain::base::id::TurnId;
use waggle_domain::graph::transcript::storage::{Body, TranscriptKey, TranscriptRow};
use waggle_domain::state::tables::{Key, Row, TenantKey};
use waggle_tests::offline::Offline;
use waggle_tests::operator::Operator;
use waggle_tests::server::Dev;
use waggle_tests::site::{Site, eventually};
use waggle_tests::turns::{checked_frame, compressed_turn, oversized_frame, post, request};
use waggle_tests::workspace;

const DAY: i64 = 86_400_000;

/// Runs a client command with `--json`; `policy` goes to the admin listener with the operator's key.
async fn waggle(dev: &Dev, data: &Path, arguments: &[&str]) -> Result<Value> {
    let keys = DataDir::new(data.to_owned());
    let (url, key) = match arguments.first().copied() {
        Some("policy") => (&dev.admin_url, keys.operator_key()),
        _ => (&dev.mcp_url, keys.dev_key()),
    };
    let mut command = Command::new(workspace::binary()?);
    command
        .args(arguments)
        .args(["--json", "--url", url.as_str(), "--key-file"])
        .arg(key);
    let output = command.output().await?;
    ensure!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
    Ok(serde_json::from_slice(&output.stdout)?)
}

fn write(folder: &Path, name: &str, text: &str) -> Result<String> {
    let path = folder.join(name);
    std::fs::write(&path, text)?;
    Ok(path.display().to_string())
}

fn start_after(data: &Path, days: i64, options: &[&str]) -> Result<Dev> {
    Dev::start_in(data, options, &[(OFFSET_VARIABLE, (days * DAY).to_string().as_str())])
}

#[tokio::test(flavor = "multi_thread")]
async fn format_1_turns_survive_a_year_and_age_only_under_a_policy() -> Result<()> {
    let folder = tempfile::tempdir()?;
    let mut unpack = Command::new("tar");
    unpack
        .args(["--no-same-owner", "-xzf"])
        .arg(workspace::root().join("tests/fixtures/format-1.tar.gz"));
    ensure!(unpack.current_dir(&folder).status().await?.success());
    let data = folder.path().join("data");
    let before: Value = serde_json::from_slice(&std::fs::read(folder.path().join("transcripts.json"))?)?;

    let dev = start_after(&data, 730, &[])?;
    let site = Site::of(&dev.ready)?;
    let policy = write(
        folder.path(),
        "policy.toml",
        "\u{feff}[transcripts]\r\ndefault_ttl_secs = 2592000\r\n",
    )?;
    let preview = waggle(&dev, &data, &["policy", "apply", &policy, "--dry-run"]).await?;
    assert_eq!(preview["due"]["archived"], 1, "the reply that no memory rests on");
    let swept = waggle(&dev, &data, &["transcript", "sweep"]).await?;
    assert_eq!((&swept["archived"], &swept["pruned"]), (&json!(0), &json!(0)));
    assert_eq!(
        crate::format_1::as_released(site.get("/api/graph/transcripts", "").await?["transcripts"].take()),
        before["transcripts"]
    );
    let linked = waggle(&dev, &data, &["transcript", "list", "--linked", "true"]).await?;
    let memory = linked["transcripts"][0]["memory_ids"][0]
        .as_str()
        .context("a linked turn")?;
    let replay = waggle(&dev, &data, &["replay", "--memory-id", memory, "--full"]).await?;
    assert_eq!(
        replay["entries"][0]["content"],
        "We decided to use Kafka as the message broker."
    );

    waggle(&dev, &data, &["policy", "apply", &policy, "--tenant", "dev"]).await?;
    assert_eq!(waggle(&dev, &data, &["transcript", "sweep"]).await?["archived"], 1);
    dev.stop()?;
    let dev = start_after(&data, 738, &[])?;
    assert_eq!(waggle(&dev, &data, &["transcript", "sweep"]).await?["pruned"], 1);
    let stats = waggle(&dev, &data, &["transcript", "stats"]).await?;
    assert_eq!(stats["namespaces"][0]["rows"], 1);
    dev.stop()
}

#[tokio::test(flavor = "multi_thread")]
async fn a_turn_ages_with_its_memories_only_where_the_policy_says_so() -> Result<()> {
    let folder = tempfile::tempdir()?;
    let data = folder.path().join("data");
    let text = "[transcripts.namespaces.\"brief/*\"]\ndefault_ttl_secs = 2592000\nage_when_expired = true\n";
    let dev = start_after(&data, 0, &["--policy", &write(folder.path(), "policy.toml", text)?])?;
    let site = Site::of(&dev.ready)?;
    for (project, text, valid_to) in [
        ("brief/a", "The door code is 1234", "2020-01-02"),
        ("brief/b", "The canteen opens at noon", "2999-01-01"),
        ("other", "Badges are blue", "2020-01-02"),
    ] {
        let node = json!({
            "project": project, "node_type": "fact", "label": text, "content": text, "transcript": text,
            "valid_from": "2020-01-01", "valid_to": valid_to,
        });
        site.tool("store_node", node).await?;
    }
    assert_eq!(waggle(&dev, &data, &["transcript", "sweep"]).await?["archived"], 0);
    dev.stop()?;
    for (days, action) in [(400, "archived"), (410, "pruned")] {
        let dev = start_after(&data, days, &[])?;
        assert_eq!(waggle(&dev, &data, &["transcript", "sweep"]).await?[action], 1);
        let listed = waggle(&dev, &data, &["transcript", "list"]).await?.to_string();
        assert!(listed.contains("brief/b") && listed.contains("other"), "{listed}");
        Site::of(&dev.ready)?.holds("door code", true).await?;
        dev.stop()?;
    }
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn a_configured_section_is_the_policy_until_one_is_applied() -> Result<()> {
    let folder = tempfile::tempdir()?;
    let (data, options) = (folder.path().join("data"), ["--gateways", "2", "--shards", "1"]);
    Dev::start_with(&data, &options)?.stop()?;
    let config = data.join("config/node-1.toml");
    let text = std::fs::read_to_string(&config)?;
    std::fs::write(&config, format!("{text}\n[transcripts]\ndefault_ttl_secs = 123456\n"))?;
    let shows = async |dev: &Dev, seconds: &str| {
        let shown = Operator::of_cluster(dev)?.run("policy show").await?;
        ensure!(shown.to_string().contains(seconds), "{shown}");
        Ok(())
    };
    let dev = Dev::start_with(&data, &options)?;
    eventually(async || shows(&dev, "123456").await).await?;
    let policy = write(
        folder.path(),
        "policy.toml",
        "[transcripts]\ndefault_ttl_secs = 654321\n",
    )?;
    Operator::of_cluster(&dev)?
        .run(&format!("policy apply {policy}"))
        .await?;
    dev.stop()?;
    let dev = Dev::start_with(&data, &options)?;
    Site::of(&dev.ready)?.store("p", "The node is up again").await?;
    shows(&dev, "654321").await?;
    dev.stop()
}

#[tokio::test(flavor = "multi_thread")]
async fn a_policy_from_the_start_caps_turns_and_outlives_a_bad_one() -> Result<()> {
    let folder = tempfile::tempdir()?;
    let data = folder.path().join("data");
    let text = "[transcripts.namespaces.\"small/*\"]\nmax_decompressed_bytes = 65536\n";
    let dev = start_after(&data, 0, &["--policy", &write(folder.path(), "policy.toml", text)?])?;
    let bad = write(
        folder.path(),
        "bad.toml",
        "[transcripts]\nttl = 1\n[transcripts.namespaces.\"a/\"]",
    )?;
    let refused = waggle(&dev, &data, &["policy", "apply", &bad]).await;
    let refused = refused.err().context("a refusal")?.to_string();
    assert!(refused.contains("unknown key") && refused.contains("'a/'"), "{refused}");
    assert_eq!(waggle(&dev, &data, &["policy", "show"]).await?["version"], 1);
    let explained = waggle(&dev, &data, &["policy", "explain", "small/x"]).await?;
    assert!(explained["settings"].to_string().contains("\"65536\""), "{explained}");

    let log = write(folder.path(), "log.txt", &"connection reset by peer\n".repeat(4_000))?;
    let refused = waggle(&dev, &data, &["transcript", "put", &log, "--project", "small"]).await;
    assert!(refused.is_err_and(|error| error.to_string().contains("65536 byte cap")));
    let stored = waggle(&dev, &data, &["transcript", "put", &log, "--project", "large"]).await?;
    waggle(&dev, &data, &["transcript", "sweep"]).await?;
    let listed = waggle(&dev, &data, &["transcript", "list", "--min-original-size", "65536"]).await?;
    assert_eq!(listed["transcripts"][0]["original_size"], 100_000);
    assert_eq!(listed["transcripts"][0]["codec"], "zstd");
    let id = stored["transcript_id"].as_str().context("the id")?;
    waggle(&dev, &data, &["transcript", "delete", id]).await?;
    assert_eq!(
        waggle(&dev, &data, &["transcript", "list"]).await?["transcripts"],
        json!([])
    );
    dev.stop()
}

#[tokio::test(flavor = "multi_thread")]
async fn oversized_and_malformed_requests_store_nothing() -> Result<()> {
    let folder = tempfile::tempdir()?;
    let dev = Dev::start(&folder.path().join("data"))?;
    let site = Site::of(&dev.ready)?;
    let oversized = compressed_turn("p", &oversized_frame()).to_string();
    for (status, error) in try_join_all((0..8).map(|_| request(&site, Method::POST, "", &oversized))).await? {
        let text = "transcript decompression exceeded 16777216 byte cap (decompression bomb defence)";
        ensure!(status == 413 && error.to_string().contains(text), "{status} {error}");
    }
    let warnings = || -> Result<usize> {
        let log = std::fs::read_to_string(folder.path().join("data.log"))?;
        Ok(log.matches("decompressed size would exceed cap").count())
    };
    eventually(async || {
        ensure!(warnings()? == 8);
        Ok(())
    })
    .await?;
    for body in [compressed_turn("p", &[0x28]).to_string(), "[".repeat(100_000)] {
        assert_eq!(request(&site, Method::POST, "", &body).await?.0, 400);
    }
    let client = site.agent.at("/api/transcripts")?;
    for encoding in ["zstd, zstd", "gzip"] {
        let headers = [("content-encoding", encoding)];
        assert_eq!(client.send(Method::POST, &headers, "{}").await?.0, 415);
    }
    assert_eq!(warnings()?, 8, "a corrupt frame is no bomb");
    assert_eq!(site.get("/api/transcripts", "").await?["transcripts"], json!([]));
    dev.stop()
}

#[tokio::test(flavor = "multi_thread")]
async fn a_corrupt_turn_hides_no_other_and_can_be_deleted() -> Result<()> {
    let folder = tempfile::tempdir()?;
    let data = folder.path().join("data");
    let dev = Dev::start(&data)?;
    let site = Site::of(&dev.ready)?;
    let memory = site.store("p", "The broker is Kafka").await?;
    let texts = ["We chose Kafka. ".repeat(40), "It keeps a week of events. ".repeat(40)];
    let turn = |text: &String| json!({"text": text, "links": [{"memory_id": memory}]});
    let turns: Vec<Value> = texts.iter().map(turn).collect();
    let stored = post(
        &site,
        "/batch",
        &json!({"project": "p", "session_id": "s", "turns": turns}),
    )
    .await?;
    let id = stored["transcripts"][0]["transcript_id"].as_str().context("the id")?;
    post(
        &site,
        "",
        &json!({"project": "q", "text": "The offsite is in Zanzibar."}),
    )
    .await?;
    assert_eq!(post(&site, "/sweep", &json!({})).await?["compressed"], 2);
    dev.stop()?;

    let offline = Offline::open(&data)?;
    let body = TranscriptKey::Body(id.parse::<TurnId>().ok().context("a turn id")?);
    let key = Key::Tenant(offline.tenant.clone(), TenantKey::Transcript(body));
    let bomb = TranscriptRow::Body(Body {
        frame: checked_frame(&vec![0; 40 << 20])?,
        text: texts[0].clone(),
    });
    offline.edit(|tables| {
        tables.put(key, Row::Transcript(Box::new(bomb)));
        Ok(())
    })?;
    drop(offline);

    let dev = Dev::start(&data)?;
    let site = Site::of(&dev.ready)?;
    let replay = site.tool("memory_replay", json!({"memory_id": memory})).await?;
    assert_eq!(replay["entries"][0]["status"], "damaged");
    assert_eq!(replay["entries"][1]["content"], texts[1]);
    let query = json!({"project": "q", "query": "offsite Zanzibar"});
    let found = site.tool("query_graph", query).await?;
    assert!(found.to_string().contains("The offsite is in Zanzibar."), "{found}");
    eventually(async || {
        let is_report = |line: &String| line.contains("left out of the index") && line.contains(id);
        ensure!(dev.errors()?.iter().any(is_report), "the corrupt turn is not reported");
        Ok(())
    })
    .await?;

    assert_eq!(request(&site, Method::DELETE, &format!("/{id}"), "").await?.0, 200);
    assert!(site.export().await?.contains(&texts[1]));
    dev.stop()
}
