//! Lifecycle hooks: the commands that `connect --hooks` installs, fed with each client's documented payloads.

#![cfg(unix)]

mod capture;
mod episodes;
mod failures;
mod greeting;
mod logs;
mod machine;
mod notes;
mod outage;
mod overlap;
mod people;
mod privacy;
mod proxy;
mod readme;
mod rules;
mod team;

use std::fs;
use std::io::Write as _;
use std::net::TcpListener;
use std::path::Path;
use std::process::{Command, Stdio};

use serde_json::{Value, json};

use crate::common::{stderr, stdout, waggle};
use crate::dev::start_dev;

const MOVED: [&str; 4] = ["XDG_STATE_HOME", "CLAUDE_CONFIG_DIR", "CODEX_HOME", "GEMINI_CLI_HOME"];

fn command(home: &Path, arguments: &[&str]) -> Command {
    let mut command = waggle(home);
    command.args(arguments).env("WAGGLE_HOOK_TIMEOUT_SECONDS", "60");
    for name in MOVED {
        command.env_remove(name);
    }
    command
}

/// Runs a command that must succeed, and returns the JSON that it prints.
fn feed(command: &mut Command, payload: &str) -> Value {
    let piped = command
        .stdin(Stdio::piped())
        .stdout(Stdio::piped())
        .stderr(Stdio::piped());
    let mut child = piped.spawn().expect("start the command");
    child
        .stdin
        .take()
        .expect("its input")
        .write_all(payload.as_bytes())
        .expect("write");
    let output = child.wait_with_output().expect("its end");
    assert_eq!(output.status.code(), Some(0), "{}", stderr(&output));
    serde_json::from_str(&stdout(&output)).expect("JSON")
}

/// What `waggle doctor` says about hooks. Its exit code also depends on how full the disk is.
fn hooks_diagnosis(home: &Path) -> String {
    let output = command(home, &["doctor", "--json"]).output().expect("run");
    let report: Value = serde_json::from_str(&stdout(&output)).expect("JSON");
    let mut checks = report["checks"].as_array().expect("a list").iter();
    let hooks = checks.find(|check| check["id"] == "hooks").expect("a check of hooks");
    assert_eq!(hooks["status"], "warn", "{report}");
    hooks["detail"].to_string()
}

/// Runs what a configuration file registers for an event, in a shell as the client does.
fn fire(home: &Path, file: &str, event: &str, mut payload: Value) -> Value {
    let config: Value = serde_json::from_slice(&fs::read(home.join(file)).expect("the file")).expect("JSON");
    let item = &config["hooks"][event][0];
    let line = item["command"].as_str().or(item["hooks"][0]["command"].as_str());
    payload["hook_event_name"] = json!(event);
    let mut shell = Command::new("/bin/sh");
    shell.args(["-c", line.expect("a command")]).env_clear();
    shell.env("HOME", home).env("WAGGLE_HOOK_TIMEOUT_SECONDS", "60");
    feed(&mut shell, &payload.to_string())
}

fn decision(name: &str) -> String {
    format!("We decided to use SQLite for the {name} service.")
}

#[test]
fn a_decision_reaches_the_next_briefing_in_every_client() {
    let home = tempfile::Builder::new()
        .prefix("it's home")
        .tempdir()
        .expect("a folder");
    let home = home.path();
    let _server = start_dev(home);
    let claude = ["SessionStart", "UserPromptSubmit", "Stop"];
    let gemini = ["SessionStart", "BeforeAgent", "AfterAgent"];
    let cursor = ["sessionStart", "beforeSubmitPrompt", "afterAgentResponse"];
    for (client, file, [start, prompt, response], field, name) in [
        (
            "claude-code",
            ".claude/settings.json",
            claude,
            "last_assistant_message",
            "ferry",
        ),
        ("codex", ".codex/hooks.json", claude, "last_assistant_message", "barge"),
        ("gemini", ".gemini/settings.json", gemini, "prompt_response", "tram"),
        ("cursor", ".cursor/hooks.json", cursor, "text", "sled"),
    ] {
        feed(&mut command(home, &["connect", client, "--hooks", "--json"]), "");
        feed(
            &mut command(home, &["connect", client, "--hooks", "--check", "--json"]),
            "",
        );
        let dir = home.join(name);
        fs::create_dir_all(dir.join(".git")).expect("a repository");
        let payload = |session: &str, field: &str, text: &str| match client {
            "cursor" => json!({"conversation_id": session, "workspace_roots": [dir], field: text}),
            _ => json!({"session_id": session, "cwd": dir.join("src"), field: text}),
        };
        fire(home, file, prompt, payload("one", "prompt", &decision(name)));
        assert_eq!(
            fire(home, file, response, payload("one", field, "Understood.")),
            json!({})
        );

        machine::Machine { home, key: None }.confirm_suggestions(&dir);
        let expected = format!("SQLite for the {name}");
        let briefing = fire(home, file, start, payload("two", "source", "startup"));
        let recalled = fire(
            home,
            file,
            prompt,
            payload("three", "prompt", &format!("What does the {name} service use?")),
        );
        if client == "cursor" {
            assert!(
                briefing["additional_context"].to_string().contains(&expected),
                "{briefing}"
            );
            assert_eq!(recalled, json!({"continue": true}));
        } else {
            for (event, output) in [(start, briefing), (prompt, recalled)] {
                let output = &output["hookSpecificOutput"];
                assert_eq!(output["hookEventName"], event, "{client}");
                assert!(
                    output["additionalContext"].to_string().contains(&expected),
                    "{client}: {output}"
                );
            }
        }
        feed(&mut command(home, &["disconnect", client, "--json"]), "");
        assert!(!home.join(file).exists(), "{client}");
    }
}

#[test]
fn turns_survive_a_silent_gateway_and_compaction_adds_only_what_is_missing() {
    let home = tempfile::tempdir().expect("a folder");
    let home = home.path();
    let _server = start_dev(home);
    let hook = |more: &[&str], event: &str, field: &str, text: &str| {
        let arguments = [&["agent-hook", "claude-code", "--project", "yard"], more].concat();
        let payload = json!({"hook_event_name": event, "session_id": "s", field: text});
        feed(&mut command(home, &arguments), &payload.to_string())
    };
    let silent = TcpListener::bind("127.0.0.1:0").expect("a port");
    let url = format!("http://{}", silent.local_addr().expect("its address"));
    let down = ["--url", url.as_str(), "--timeout-seconds", "1"];
    assert_eq!(hook(&down, "UserPromptSubmit", "prompt", &decision("crane")), json!({}));
    assert_eq!(hook(&down, "Stop", "last_assistant_message", "Understood."), json!({}));
    let diagnosis = hooks_diagnosis(home);
    assert!(diagnosis.contains("2 hand-offs are pending"), "{diagnosis}");
    hook(&[], "SessionStart", "source", "resume");
    let page = feed(
        &mut command(home, &["page", "show", "--all", "--project", "yard", "--json"]),
        "",
    );
    assert!(page["others"].to_string().contains("SQLite for the crane"), "{page}");

    let said = [
        decision("crane"),
        "Understood.".to_owned(),
        decision("winch"),
        "Agreed.".to_owned(),
    ];
    let log: Vec<String> = said
        .iter()
        .zip(["user", "assistant"].into_iter().cycle())
        .map(|(text, kind)| json!({"type": kind, "message": {"content": text}}).to_string())
        .collect();
    let path = home.join("log.jsonl");
    fs::write(&path, log.join("\n")).expect("write");
    for _ in 0..2 {
        hook(&[], "PreCompact", "transcript_path", path.to_str().expect("a path"));
    }
    let backup = feed(&mut command(home, &["export", "--project", "yard"]), "");
    assert_eq!(backup["counts"]["transcripts"], 4, "{backup}");
    assert!(backup["nodes"].to_string().contains("SQLite for the winch"), "{backup}");

    assert_eq!(
        feed(&mut command(home, &["agent-hook", "claude-code"]), "not JSON"),
        json!({})
    );
}

#[test]
fn a_prompt_with_an_unpaired_surrogate_is_recorded() {
    let home = tempfile::tempdir().expect("a folder");
    let home = home.path();
    let _server = start_dev(home);
    let payload = r#"{"hook_event_name":"UserPromptSubmit","session_id":"s","prompt":"cut \ud83d"}"#;
    feed(&mut command(home, &["agent-hook", "claude-code"]), payload);
    let stop = r#"{"hook_event_name":"Stop","session_id":"s","last_assistant_message":"Understood."}"#;
    feed(&mut command(home, &["agent-hook", "claude-code"]), stop);
    let listed = feed(&mut command(home, &["transcript", "list", "--json"]), "");
    assert_eq!(listed["transcripts"].as_array().map(Vec::len), Some(2), "{listed}");
}
