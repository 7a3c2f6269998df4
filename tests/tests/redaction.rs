//! Secrets that a policy redacts reach no disk on any write path.

use std::path::Path;
use std::process::{Command, Output};

use anyhow::{Context, Result, ensure};
use reqwest::Method;
use serde_json::{Value, json};
use waggle_tests::disk::Disk;
use waggle_tests::server::Dev;
use waggle_tests::site::{Site, eventually};
use waggle_tests::turns::{checked_frame, compressed_turn};
use waggle_tests::workspace;

const POLICY: &str = r#"
[redaction.namespaces."team/*"]
mask = ["credentials", "baseline", 'ticket=zq[0-9]{4}leak']
refuse = ['launch_code=LC-[0-9]{6}']
"#;

/// One secret for each masking entry, in lower case because some derived fields are.
const SECRETS: [&str; 3] = [
    "sk-0planted1planted2planted3",
    "planted.person@example.org",
    "zq4711leak",
];

/// A sentence with every secret, and a control word that must be stored.
fn planted(path: &str) -> String {
    format!("We use kept{path} as the queue, see {}", SECRETS.join(" and "))
}

fn start(folder: &Path, name: &str, options: &[&str]) -> Result<(Dev, Site)> {
    let home = folder.to_string_lossy();
    let dev = Dev::start_in(&folder.join(name), options, &[("WAGGLE_CONFIG_HOME", &home)])?;
    let site = Site::of(&dev.ready)?;
    Ok((dev, site))
}

/// A server named `guarded` that runs with [`POLICY`].
fn start_guarded(folder: &Path) -> Result<(Dev, Site)> {
    let policy = folder.join("policy.toml");
    std::fs::write(&policy, POLICY)?;
    start(folder, "guarded", &["--policy", &policy.to_string_lossy()])
}

async fn send(site: &Site, method: Method, path: &str, body: &str) -> Result<Value> {
    let (status, _, text) = site.agent.at(path)?.send(method, &[], body).await?;
    ensure!(status.is_success(), "{path}: {status} {text}");
    Ok(serde_json::from_str(&text)?)
}

async fn export(site: &Site, project: &str) -> Result<String> {
    let query = format!("format=json&secrets=include&project={project}");
    let client = site.agent.at_with("/api/graph/export", &query)?;
    let (status, _, text) = client.send(Method::GET, &[], "").await?;
    ensure!(status.is_success(), "export: {status} {text}");
    Ok(text)
}

async fn observe(site: &Site, project: &str, path: &str) -> Result<Value> {
    let message = format!(
        "Mail {} first. We use PostgreSQL for orders. {}",
        SECRETS[1],
        planted(path)
    );
    let turn =
        json!({"project": project, "session_id": path, "user_message": message, "assistant_response": planted(path)});
    site.tool("observe_conversation", turn).await
}

/// Searches the data directory and the log of the `guarded` server, with tables and frames decoded.
fn assert_files_clean(folder: &Path, paths: &[&str]) -> Result<Disk> {
    let (data, log) = (
        Disk::read(&folder.join("guarded"))?,
        Disk::read(&folder.join("guarded.log"))?,
    );
    for path in paths {
        ensure!(
            !data.files_with(&format!("kept{path}")).is_empty(),
            "no control word of {path}"
        );
    }
    for secret in SECRETS.into_iter().chain(["lc-123456"]) {
        let files = [data.files_with(secret), log.files_with(secret)].concat();
        ensure!(files.is_empty(), "{secret} is in {files:?}");
    }
    Ok(data)
}

fn assert_clean(place: &str, text: &str, paths: &[&str]) {
    for path in paths {
        assert!(
            text.contains(&format!("kept{path}")),
            "{place}: no control word of {path}"
        );
    }
    for secret in SECRETS.into_iter().chain(["lc-123456"]) {
        assert!(!text.contains(secret), "{place} contain {secret}");
    }
}

/// Every quote must still be the bytes of its span.
fn assert_spans_match(backup: &str) -> Result<()> {
    let backup: Value = serde_json::from_str(backup)?;
    let turns = backup["transcripts"].as_array().context("turns")?;
    let nodes = backup["nodes"].as_array().context("nodes")?;
    let mut checked = 0;
    for evidence in nodes
        .iter()
        .filter_map(|node| node["evidence_records"].as_array())
        .flatten()
    {
        let span = &evidence["turn"];
        let turn = turns.iter().find(|turn| turn["transcript_id"] == span["turn_id"]);
        let text = turn.and_then(|turn| turn["text"].as_str()).context("the quoted turn")?;
        let offset = |name: &str| span[name].as_u64().map(|offset| offset as usize).context("an offset");
        assert_eq!(
            text.get(offset("span_start")?..offset("span_end")?),
            evidence["source_text"].as_str()
        );
        checked += 1;
    }
    ensure!(checked > 0, "no evidence in {backup}");
    Ok(())
}

async fn write_through_tools(site: &Site) -> Result<()> {
    assert_eq!(observe(site, "team/a", "observe").await?["redactions"], 7);
    let node = json!({
        "project": "team/a", "node_type": "fact", "label": planted("label"), "content": planted("store"),
        "tags": SECRETS, "source_prompt": planted("prompt"), "transcript": planted("attached"),
        "metadata": {"note": [planted("metadata")], "zq4711leak": 1},
    });
    let stored = send(site, Method::POST, "/api/graph/nodes", &node.to_string()).await?;
    let change = json!({
        "label": planted("newlabel"), "content": planted("update"), "tags": SECRETS, "reason": planted("reason"),
        "metadata": {"note": planted("newmetadata")},
    });
    let path = format!("/api/graph/nodes/{}", stored["id"].as_str().context("the new id")?);
    send(site, Method::PATCH, &path, &change.to_string()).await?;
    let pieces = json!({"project": "team/b", "content": planted("decompose"), "context": planted("context")});
    site.tool("decompose_and_store", pieces).await?;
    let messages =
        [("user", "handoff"), ("tool", "tool")].map(|(role, path)| json!({"role": role, "content": planted(path)}));
    let transcript = json!({"project": "team/c", "session_id": "s", "messages": messages});
    send(site, Method::POST, "/api/transcripts/handoff", &transcript.to_string()).await?;

    let turns = json!({"project": "team/c", "session_id": "b", "turns": [{"role": "user", "text": planted("batch")}]});
    send(site, Method::POST, "/api/transcripts/batch", &turns.to_string()).await?;

    let long = format!("{}. ", planted("frame")).repeat(20);
    let frame = compressed_turn("team/c", &checked_frame(long.as_bytes())?);
    send(site, Method::POST, "/api/transcripts", &frame.to_string()).await?;
    let swept = send(site, Method::POST, "/api/transcripts/sweep", "{}").await?;
    ensure!(swept["compressed"].as_u64() > Some(0), "{swept}");

    for database in ["MySQL", "MongoDB"] {
        site.store("team/d", &format!("We use {database} as the production database"))
            .await?;
    }
    let conflicts = site.tool("list_conflicts", json!({"project": "team/d"})).await?;
    let resolution = json!({"edge_id": conflicts["conflicts"][0]["edge"]["id"], "resolution_note": planted("resolve")});
    site.tool("resolve_conflict", resolution).await?;

    let code = json!({"project": "team/a", "node_type": "fact", "label": "Code", "content": "It is LC-123456"});
    let refused = site.agent.call("store_node", code).await?;
    assert_eq!(refused.structured["error_code"], "redaction_refused");
    assert!(refused.text.contains("launch_code") && !refused.text.contains("123456"));
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn planted_secrets_reach_no_disk_on_any_write_path() -> Result<()> {
    let folder = tempfile::tempdir()?;
    let (dev, site) = start_guarded(folder.path())?;
    let unmasked = folder.path().join("unmasked.toml");
    std::fs::write(&unmasked, "[redaction]\nmask = []\n")?;
    let (_plain, source) = start(folder.path(), "plain", &["--policy", &unmasked.to_string_lossy()])?;
    write_through_tools(&site).await?;

    observe(&source, "team/import", "import").await?;
    let backup = export(&source, "team/import").await?;
    ensure!(
        SECRETS.iter().all(|secret| backup.contains(secret)),
        "the source masks nothing"
    );
    send(&site, Method::POST, "/api/graph/import", &backup).await?;
    assert_spans_match(&export(&site, "team/import").await?)?;

    observe(&source, "team/upload", "upload").await?;
    let upload = send(
        &site,
        Method::POST,
        "/api/uploads",
        &export(&source, "team/upload").await?,
    )
    .await?;
    site.tool("import_graph_backup", json!({"upload_id": upload["upload_id"]}))
        .await?;

    site.store("other", "Outside the policy: outside@example.org").await?;
    let paths = [
        "observe",
        "label",
        "store",
        "prompt",
        "newlabel",
        "update",
        "reason",
        "newmetadata",
        "decompose",
        "context",
        "handoff",
        "tool",
        "attached",
        "batch",
        "frame",
        "resolve",
        "import",
        "upload",
    ];
    let tables = export(&site, "").await?.to_ascii_lowercase();
    assert_clean("the decoded tables", &tables, &paths);
    assert_eq!(dev.errors()?, [""; 0]);
    // After a kill, the write-ahead log still holds every command, also what later ones replaced.
    dev.kill_nine()?;
    let files = assert_files_clean(folder.path(), &paths)?;
    for text in ["keptmetadata", "outside@example.org", "[redacted:ticket]"] {
        ensure!(!files.files_with(text).is_empty(), "no file has {text}");
    }
    // Recovery writes that log into table files.
    start_guarded(folder.path())?.0.stop()?;
    let files = assert_files_clean(folder.path(), &paths)?;
    let is_table = |file: &Path| file.extension().is_some_and(|extension| extension == "sst");
    assert!(files.files_with("keptframe").into_iter().any(is_table));
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn a_secret_from_a_peer_is_quarantined_and_never_stored() -> Result<()> {
    let folder = tempfile::tempdir()?;
    let (_plain, a) = start(folder.path(), "plain", &[])?;
    let (dev, b) = start_guarded(folder.path())?;
    a.join(&b, None).await?;
    a.run("share b team --turns").await?;
    b.run("share a team --turns").await?;
    observe(&a, "team", "secret").await?;
    a.store("team", &planted("secret")).await?;
    a.store("team", "The keptpeer room is on the second floor").await?;
    b.holds("keptpeer", true).await?;
    eventually(async || {
        let listed = b.run("quarantine list a").await?;
        ensure!(listed["records"][0]["reason"] == "redaction_refused", "{listed}");
        Ok(())
    })
    .await?;
    dev.kill_nine()?;
    assert_files_clean(folder.path(), &["peer"]).map(drop)
}

fn waggle(dev: &Dev, folder: &Path, arguments: &str) -> Result<(Output, Value)> {
    let output = Command::new(workspace::binary()?)
        .args(arguments.split(' '))
        .arg("--json")
        .current_dir(folder)
        .env("WAGGLE_CONFIG_HOME", folder)
        .env("WAGGLE_URL", &dev.mcp_url)
        .env("WAGGLE_KEY", &dev.api_key)
        .output()?;
    let printed = serde_json::from_slice(&output.stdout).unwrap_or(Value::Null);
    Ok((output, printed))
}

#[tokio::test(flavor = "multi_thread")]
async fn the_commands_try_rules_and_find_stored_secrets() -> Result<()> {
    let folder = tempfile::tempdir()?;
    let (dev, site) = start(folder.path(), "plain", &[])?;
    let waggle = |arguments: &str| waggle(&dev, folder.path(), arguments);
    std::fs::write(folder.path().join("policy.toml"), POLICY)?;
    std::fs::write(folder.path().join("sample.txt"), "see zq4711leak")?;
    std::fs::write(
        folder.path().join("bad.toml"),
        "[redaction]\nmask = ['a=(']\nflag = ['b']",
    )?;

    let (_, tried) = waggle("redaction test policy.toml --namespace team/a --input sample.txt")?;
    assert_eq!(tried["text"], "see [REDACTED:ticket]");
    let (bad, _) = waggle("redaction test bad.toml --input sample.txt")?;
    let message = String::from_utf8_lossy(&bad.stderr);
    assert!(
        message.contains("unclosed group") && message.contains("is not a rule"),
        "{message}"
    );

    let id = site.store("team/a", "The ticket is zq4711leak").await?;
    site.store("team/b", "Nothing to hide").await?;
    let (found, report) = waggle("redaction scan --policy policy.toml")?;
    assert_eq!(found.status.code(), Some(9), "{found:?}");
    assert_eq!(report["rules"][0]["rule"], "ticket");
    assert_eq!(
        report["records"],
        json!([format!("memory {}", id.as_str().context("the id")?)])
    );
    assert!(!report.to_string().contains("zq4711leak"));
    let (clean, report) = waggle("redaction scan --policy policy.toml --namespace team/b")?;
    assert!(
        clean.status.success() && report["records_scanned"].as_u64() > Some(0),
        "{clean:?}"
    );
    dev.stop()
}
