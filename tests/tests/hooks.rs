//! Hooks, with real hook processes.

use std::path::Path;

use anyhow::{Context, Result, ensure};
use serde_json::{Value, json};
use tempfile::TempDir;
use waggle_tests::company::{ALL, Caller};
use waggle_tests::mcp::Answer;
use waggle_tests::server::{Dev, Signal};
use waggle_tests::site::{Site, eventually};
use waggle_tests::workspace;

const POLICY: &str = r#"
[redaction]
mask = ["email"]
[transcripts.namespaces."talk/*"]
auto_extract = true
"#;

/// A hook that runs a shell script in one namespace.
fn hook(namespace: &str, script: &str, keys: &str) -> String {
    format!(
        "[[hook]]\nevent = 'pre_store'\nnamespace = '{namespace}'\ncommand = '/bin/sh'\nargs = ['-c', {}]\n{keys}\n",
        json!(script)
    )
}

fn printing(decision: &Value) -> String {
    format!("echo '{decision}'")
}

fn start(folder: &TempDir, hooks: &str) -> Result<(Dev, Site)> {
    let path = |name: &str| folder.path().join(name).to_string_lossy().into_owned();
    std::fs::write(path("hooks.toml"), hooks)?;
    std::fs::write(path("policy.toml"), POLICY)?;
    let dev = Dev::start_in(
        &folder.path().join("data"),
        &["--hooks", &path("hooks.toml"), "--policy", &path("policy.toml")],
        &[("WAGGLE_CONFIG_HOME", &path("home"))],
    )?;
    let site = Site::of(&dev.ready)?;
    Ok((dev, site))
}

async fn store(site: &Site, project: &str, content: &str) -> Result<Answer> {
    let arguments = json!({"label": "Note", "content": content, "node_type": "fact", "project": project});
    site.agent.call("store_node", arguments).await
}

fn event_in(file: &Path) -> Result<Value> {
    Ok(serde_json::from_slice(&std::fs::read(file)?)?)
}

#[tokio::test(flavor = "multi_thread")]
async fn hooks_run_in_order_around_redaction() -> Result<()> {
    let folder = tempfile::tempdir()?;
    let [raw, first, last] = ["raw", "first", "last"].map(|name| folder.path().join(name));
    let save = |file: &Path| format!("/bin/cat > {}", file.display());
    let modify = printing(&json!({"action": "modify", "delta": {"content": "B, says hook@example.org"}}));
    let deny = printing(&json!({"action": "deny", "code": "frozen", "reason": "release week"}));
    let hooks = [
        hook("team/*", &save(&last), "priority = 1"),
        hook("team/*", &format!("{}; {modify}", save(&first)), "priority = 2"),
        hook("team/*", &save(&raw), "raw = true"),
        hook("frozen", &deny, ""),
    ];
    let (dev, site) = start(&folder, &hooks.concat())?;

    let stored = store(&site, "team/a", "A, says ana@example.org").await?.ok()?;
    assert_eq!(event_in(&raw)?["payload"]["content"], "A, says ana@example.org");
    assert_eq!(event_in(&first)?["payload"]["content"], "A, says [REDACTED:email]");
    assert_eq!(event_in(&last)?["payload"]["content"], "B, says hook@example.org");
    assert_eq!(stored.structured["content"], "B, says [REDACTED:email]");

    let update = json!({"node_id": stored.structured["id"], "content": "C"});
    let pieces = json!({"project": "team/a", "content": "We use Kafka."});
    for (tool, arguments) in [("update_node", update), ("decompose_and_store", pieces)] {
        site.tool(tool, arguments).await?;
        let event = event_in(&last)?;
        assert_eq!(
            (&event["operation"], &event["namespace"]),
            (&json!(tool), &json!("team/a"))
        );
    }
    assert_eq!(store(&site, "teams", "A").await?.structured["content"], "A");

    let denied = store(&site, "frozen", "Denied text").await?;
    assert_eq!(denied.structured["error_code"], "hook_denied");
    assert!(denied.text.contains("frozen: release week"), "{}", denied.text);
    let stored = site.export().await?;
    assert!(!stored.contains("Denied text") && !stored.contains("Kafka"));
    dev.stop()
}

#[tokio::test(flavor = "multi_thread")]
async fn a_hook_that_hangs_crashes_or_floods_is_killed_and_its_fail_mode_applies() -> Result<()> {
    let folder = tempfile::tempdir()?;
    let child = folder.path().join("child");
    let hang = format!("/bin/sleep 60 & echo $! > {}; wait", child.display());
    let move_out = printing(&json!({"action": "modify", "delta": {"tenant": "other"}}));
    let cases = [
        (hang.as_str(), "timeout_ms = 1000", "timed out"),
        ("kill -9 $$", "", "signal"),
        ("exit 3", "", "exit status: 3"),
        ("exec /usr/bin/yes", "", "wrote more than"),
        ("echo nonsense", "", "JSON decision"),
        (move_out.as_str(), "", "may change only"),
    ];
    let mut hooks = String::new();
    for (number, (script, keys, _)) in cases.iter().enumerate() {
        hooks += &hook(&format!("closed/{number}"), script, keys);
        hooks += &hook(
            &format!("open/{number}"),
            script,
            &format!("{keys}\nfail_mode = 'open'"),
        );
    }
    let (dev, site) = start(&folder, &hooks)?;
    for (number, (_, _, cause)) in cases.iter().enumerate() {
        let failed = store(&site, &format!("closed/{number}"), "Not stored").await?;
        assert_eq!(failed.structured["error_code"], "hook_failed");
        assert!(failed.text.contains(*cause), "{}", failed.text);
        store(&site, &format!("open/{number}"), "Stored anyway").await?.ok()?;
    }
    for project in ["closed/2", "open/2"].repeat(2) {
        store(&site, project, "Once more").await?;
    }
    let http = waggle_tests::http_builder().build()?;
    let metrics = http
        .get(format!("{}/metrics", dev.admin_url))
        .send()
        .await?
        .text()
        .await?;
    assert!(
        metrics.contains(r#"name="hook_failing",severity="critical"} 1"#),
        "{metrics}"
    );
    assert!(!site.export().await?.contains("Not stored"));
    let child = std::fs::read_to_string(child)?;
    eventually(async || {
        // A zombie has an empty command line.
        let command = std::fs::read(format!("/proc/{}/cmdline", child.trim())).unwrap_or_default();
        ensure!(command.is_empty(), "the hook's child is still running");
        Ok(())
    })
    .await?;
    dev.stop()
}

#[tokio::test(flavor = "multi_thread")]
async fn a_denied_message_is_left_out_under_any_name_and_blocks_no_later_one() -> Result<()> {
    let folder = tempfile::tempdir()?;
    let denial = printing(&json!({"action": "deny", "reason": "not yet"}));
    let script = format!(
        "if grep -q merger; then {denial}; else {}; fi",
        printing(&json!({"action": "allow"}))
    );
    let (dev, site) = start(&folder, &hook("legal/*", &script, ""))?;
    let ana = Caller::operator(&dev)?.issue("Ana", json!({"scopes": ALL})).await?;
    ana.store("Deal Team", "The data room is open").await?;
    let rename = json!({"changes": [{"action": "rename", "name": "Deal Team", "new_name": "legal/deals"}]});
    ana.call("POST /api/admin/projects", rename).await?;

    let said = [
        ("user", "Plan the merger with <private>Hallam 5550142</private>."),
        ("assistant", "I will call 5550142 today."),
        ("user", "Book a room for Monday."),
    ];
    let messages = said.map(|(role, content)| json!({"role": role, "content": content}));
    for project in ["Deal Team", "legal/Key Accounts"] {
        let handoff = json!({"project": project, "session_id": project, "messages": messages});
        let reply = ana.call("POST /api/transcripts/handoff", handoff).await?;
        ensure!(reply["warnings"].to_string().contains("hook_denied"), "{reply}");
        let chat = json!({"project": project, "user_message": "The merger is on.", "assistant_response": "Noted."});
        let (_, refusal) = ana.send("POST /api/tools/observe_conversation", &chat).await?;
        ensure!(refusal.contains("hook_denied"), "{refusal}");
    }
    let stored = site.export().await?;
    ensure!(
        stored.contains("Book a room") && !stored.contains("merger") && !stored.contains("5550142"),
        "{stored}"
    );
    dev.stop()
}

#[tokio::test(flavor = "multi_thread")]
async fn sighup_reloads_the_file_unless_it_is_invalid() -> Result<()> {
    let folder = tempfile::tempdir()?;
    let (dev, site) = start(&folder, &hook("*", &printing(&json!({"action": "deny"})), ""))?;
    let reload = |hooks: &str| -> Result<()> {
        std::fs::write(folder.path().join("hooks.toml"), hooks)?;
        dev.signal(Signal::HUP)
    };
    reload(&hook("*", "true", "timeout_ms = 0\nmode = 'daemon'"))?;
    let logged = eventually(async || dev.errors()?.pop().context("no error is logged yet")).await?;
    assert!(
        logged.contains("timeout_ms") && logged.contains("mode must be exec"),
        "{logged}"
    );
    assert_eq!(store(&site, "a", "Text").await?.structured["error_code"], "hook_denied");

    reload(&hook("*", "exit 1", "enabled = false"))?;
    eventually(async || store(&site, "a", "Text").await?.ok()).await?;
    dev.stop()
}

#[tokio::test(flavor = "multi_thread")]
async fn the_extractor_attaches_a_transcript_where_auto_extract_is_on() -> Result<()> {
    let folder = tempfile::tempdir()?;
    let hooks = format!(
        "[[hook]]\nevent = 'pre_store'\nnamespace = 'talk/exec'\ncommand = {}\n\
         args = ['hooks', 'transcript-extractor']\ntimeout_ms = 5000\n\
         [[hook]]\nevent = 'pre_store'\ncommand = 'builtin:transcript-extractor'\nargs = ['--attach', 'flagged']\n",
        json!(workspace::binary()?)
    );
    let (dev, site) = start(&folder, &hooks)?;
    for (project, tag, turns) in [
        ("talk/exec", "plain", 1),
        ("talk/flagged", "attach_transcript", 1),
        ("talk/unflagged", "plain", 0),
        ("quiet", "attach_transcript", 0),
    ] {
        let content = "User: which queue?\nAssistant: ask ana@example.org";
        let node =
            json!({"label": "Queue", "content": content, "node_type": "note", "project": project, "tags": [tag]});
        let stored = site.tool("store_node", node).await?;
        let listed = site
            .get("/api/graph/transcripts", &format!("project={project}"))
            .await?;
        assert_eq!(listed["transcripts"].as_array().map_or(0, Vec::len), turns, "{project}");
        if turns > 0 {
            let replayed = site.tool("memory_replay", json!({"memory_id": stored["id"]})).await?;
            assert_eq!(
                replayed["entries"][0]["content"],
                content.replace("ana@example.org", "[REDACTED:email]")
            );
        }
    }
    dev.stop()
}
