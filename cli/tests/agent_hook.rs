//! Lifecycle hooks: the commands that `connect --hooks` installs, fed with each client's documented payloads.

#![cfg(unix)]

use std::fs;
use std::io::Write as _;
use std::net::TcpListener;
use std::path::Path;
use std::process::{Command, Stdio};

use crate::common::{stderr, stdout, waggle};
use crate::dev::Dev;
use serde_json::{Value, json};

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
    let _server = Dev::start(home);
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
    let _server = Dev::start(home);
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
    let diagnosis = feed(&mut command(home, &["doctor", "--json"]), "").to_string();
    assert!(diagnosis.contains("2 hand-offs are pending"), "{diagnosis}");
    let briefing = hook(&[], "SessionStart", "source", "resume").to_string();
    assert!(briefing.contains("SQLite for the crane"), "{briefing}");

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
    let _server = Dev::start(home);
    let payload = r#"{"hook_event_name":"UserPromptSubmit","session_id":"s","prompt":"cut \ud83d"}"#;
    feed(&mut command(home, &["agent-hook", "claude-code"]), payload);
    let stop = r#"{"hook_event_name":"Stop","session_id":"s","last_assistant_message":"Understood."}"#;
    feed(&mut command(home, &["agent-hook", "claude-code"]), stop);
    let listed = feed(&mut command(home, &["transcript", "list", "--json"]), "");
    assert_eq!(listed["transcripts"].as_array().map(Vec::len), Some(2), "{listed}");
}

/// Claude Code's hooks on one machine.
struct Machine<'a> {
    home: &'a Path,
    key: Option<String>,
}

impl Machine<'_> {
    fn hook(&self, dir: &Path, session: &str, event: &str, mut payload: Value) -> Value {
        (payload["hook_event_name"], payload["cwd"], payload["session_id"]) =
            (json!(event), json!(dir), json!(session));
        let mut command = command(self.home, &["agent-hook", "claude-code"]);
        feed(
            command.envs(self.key.iter().map(|key| ("WAGGLE_KEY", key))),
            &payload.to_string(),
        )
    }

    fn say(&self, dir: &Path, session: &str, prompt: &str) {
        self.hook(dir, session, "UserPromptSubmit", json!({"prompt": prompt}));
        self.hook(dir, session, "Stop", json!({"last_assistant_message": "Understood."}));
    }

    fn git(&self, dir: &Path, arguments: &str) {
        let mut git = Command::new("git");
        git.args(["-c", "user.name=t", "-c", "user.email=t@example.org"])
            .args(arguments.split(' '));
        git.env_clear()
            .envs(std::env::vars().filter(|(name, _)| name == "PATH"));
        let output = git.env("HOME", self.home).current_dir(dir).output().expect("git");
        assert!(output.status.success(), "{}", stderr(&output));
    }

    fn repository(&self, path: &str, remote: &str) -> std::path::PathBuf {
        let dir = self.home.join(path);
        fs::create_dir_all(&dir).expect("a folder");
        for arguments in [
            "init",
            "commit --allow-empty -m start",
            &format!("remote add origin {remote}"),
        ] {
            self.git(&dir, arguments);
        }
        dir
    }

    /// Every turn as `PROJECT ROLE: TEXT`, in the order of its conversation.
    fn turns(&self) -> Vec<String> {
        let backup = feed(&mut command(self.home, &["export"]), "");
        let mut turns = backup["transcripts"].as_array().cloned().unwrap_or_default();
        turns.sort_by_key(|turn| (turn["session_id"].to_string(), turn["turn_index"].as_u64()));
        let field = |turn: &Value, name: &str| turn[name].as_str().unwrap_or_default().to_owned();
        let line = |turn: &Value| {
            format!(
                "{} {}: {}",
                field(turn, "project"),
                field(turn, "role"),
                field(turn, "text")
            )
        };
        turns.iter().map(line).collect()
    }
}

#[test]
fn a_project_is_a_repository() {
    let home = tempfile::tempdir().expect("a folder");
    let _server = Dev::start(home.path());
    let machine = Machine {
        home: home.path(),
        key: None,
    };
    let api = machine.repository("acme/api", "https://git.example.org/acme/api.git");
    let clone = machine.repository("colleague/backend", "git@git.example.org:Acme/api");
    let unrelated = machine.repository("globex/api", "https://git.example.org/globex/api.git");
    machine.git(&api, "worktree add ../hotfix");
    feed(
        &mut command(
            home.path(),
            &["memory", "add", "Invoices go to Lisbon", "--project", "api", "--json"],
        ),
        "",
    );

    // The agent enters another repository in the middle of the turn.
    machine.hook(&api, "a", "UserPromptSubmit", json!({"prompt": decision("ferry")}));
    machine.hook(
        &unrelated,
        "a",
        "Stop",
        json!({"last_assistant_message": "Understood."}),
    );
    assert!(
        machine
            .turns()
            .iter()
            .all(|turn| turn.starts_with("git.example.org/acme/api "))
    );
    for (session, dir, expected) in [
        ("b", home.path().join("acme/hotfix"), [true, true]),
        ("c", clone, [true, false]),
        ("d", unrelated, [false, true]),
    ] {
        let briefing = machine.hook(&dir, session, "SessionStart", json!({})).to_string();
        assert_eq!(
            ["ferry", "Lisbon"].map(|word| briefing.contains(word)),
            expected,
            "{briefing}"
        );
        assert!(briefing.contains("git.example.org/"), "{briefing}");
    }
    let again = machine.hook(
        &api,
        "b",
        "UserPromptSubmit",
        json!({"prompt": "What does the ferry service use?"}),
    );
    assert!(!again.to_string().contains("SQLite"), "{again}");

    for (session, settings) in [("e", "enabled = false"), ("f", "enabled = flase")] {
        fs::write(api.join(".waggle.toml"), settings).expect("write");
        let briefing = machine.hook(&api, session, "SessionStart", json!({}));
        assert_eq!(briefing["systemMessage"].is_string(), session == "f", "{briefing}");
        machine.say(&api, session, "The merger is secret.");
    }
    machine.hook(
        home.path(),
        "e",
        "Stop",
        json!({"last_assistant_message": "The merger is in May."}),
    );
    fs::write(api.join(".waggle.toml"), "enabled = false").expect("write");
    machine.say(&api, "c", "The merger is secret.");
    machine.say(home.path(), "c", "As I said, the merger is secret.");
    assert!(!machine.turns().concat().contains("merger"));
}

#[test]
fn only_the_users_words_are_the_users() {
    let home = tempfile::tempdir().expect("a folder");
    let _server = Dev::start(home.path());
    let machine = Machine {
        home: home.path(),
        key: None,
    };
    let dir = home.path().join("yard");
    let typed = "Install the packages.";
    let prompt = format!(
        "<hook_context>x</hook_context>{typed}<private>pin 4711</private>\n--- Content from referenced files ---\ny"
    );
    machine.hook(&dir, "a", "UserPromptSubmit", json!({"prompt": prompt}));
    machine.hook(
        &dir,
        "a",
        "UserPromptSubmit",
        json!({"prompt": "Never edit files.", "agent_id": "7"}),
    );
    machine.hook(
        &dir,
        "a",
        "UserPromptSubmit",
        json!({"prompt": "<task-notification>Use Go.</task-notification>"}),
    );
    let refusal =
        "The user doesn't want to proceed with this tool use. To tell you how to proceed, the user said:\nNo sudo.";
    let log = [
        json!({"type": "user", "message": {"content": prompt}}),
        json!({"type": "queue-operation", "operation": "enqueue", "content": "Use pnpm."}),
        json!({"type": "queue-operation", "operation": "remove"}),
        json!({"type": "attachment", "attachment": {"type": "queued_command", "prompt": "Use pnpm."}}),
        json!({"type": "user", "message": {"content": [{"type": "tool_result", "is_error": true, "content": refusal}]}}),
    ];
    let path = home.path().join("log.jsonl");
    fs::write(&path, log.map(|record| record.to_string()).join("\n")).expect("write");
    machine.hook(
        &dir,
        "a",
        "Stop",
        json!({"last_assistant_message": "Done.", "transcript_path": path}),
    );
    // Neither the conversation's own log nor that of a fork adds anything.
    for session in ["a", "fork"] {
        machine.hook(&dir, session, "PreCompact", json!({"transcript_path": path}));
    }
    let expected = [
        "user: Install the packages.",
        "user: Use pnpm.",
        "user: No sudo.",
        "assistant: Done.",
    ];
    assert_eq!(machine.turns(), expected.map(|turn| format!("yard {turn}")));
}

#[test]
fn an_undeliverable_message_blocks_no_other_and_is_reported() {
    let home = tempfile::tempdir().expect("a folder");
    let _server = Dev::start(home.path());
    let run = |line: &str| feed(&mut command(home.path(), &line.split(' ').collect::<Vec<_>>()), "");
    let key = run("key create --tenant-id dev --name ana --write shop,full --json");
    let machine = Machine {
        home: home.path(),
        key: key["raw_api_key"].as_str().map(str::to_owned),
    };
    run("quota set --tenant-id dev --namespace full --stored-bytes 0 --json");
    let shop = machine.repository("shop", "https://git.example.org/acme/shop.git");
    machine.say(&home.path().join("forbidden"), "a", &decision("crane"));
    machine.say(&home.path().join("full"), "b", &decision("winch"));
    machine.say(&shop, "c", &decision("ferry"));
    assert_eq!(
        machine.turns(),
        [
            format!("shop user: {}", decision("ferry")),
            "shop assistant: Understood.".to_owned()
        ]
    );

    let briefing = machine.hook(&shop, "d", "SessionStart", json!({}));
    assert!(
        briefing["hookSpecificOutput"].to_string().contains("ferry"),
        "{briefing}"
    );
    for report in [briefing["systemMessage"].to_string(), run("doctor --json").to_string()] {
        assert!(
            ["2 hand-offs are pending", "quota", "2 rejected"]
                .iter()
                .all(|part| report.contains(part)),
            "{report}"
        );
    }
    run("quota set --tenant-id dev --namespace full --stored-bytes none --json");
    let briefing = machine.hook(&shop, "e", "SessionStart", json!({})).to_string();
    assert!(
        machine.turns().concat().contains("winch") && !briefing.contains("pending"),
        "{briefing}"
    );
}

#[test]
fn a_folder_of_logs_goes_into_the_projects_of_its_directories() {
    let home = tempfile::tempdir().expect("a folder");
    let _server = Dev::start(home.path());
    let machine = Machine {
        home: home.path(),
        key: None,
    };
    let shop = machine.repository("shop", "https://git.example.org/acme/shop.git");
    let secret = machine.repository("secret", "https://git.example.org/acme/secret.git");
    fs::write(secret.join(".waggle.toml"), "enabled = false").expect("write");
    let logs = home.path().join("logs/nested");
    fs::create_dir_all(&logs).expect("a folder");
    for (session, cwd) in [
        ("a", json!(shop.join("src"))),
        ("b", json!("C:\\gone\\garden")),
        ("c", json!(secret)),
    ] {
        let record =
            json!({"type": "user", "sessionId": session, "uuid": "1", "cwd": cwd, "message": {"content": "Hello"}});
        fs::write(logs.join(format!("{session}.jsonl")), record.to_string()).expect("write");
    }
    fs::write(
        logs.join("d.jsonl"),
        r#"{"role": "user", "message": {"content": "Where am I?"}}"#,
    )
    .expect("write");
    for (flags, expected) in [(&["--dry-run"][..], 0), (&[], 2), (&[], 2)] {
        let output = command(home.path(), &["import", "--json"])
            .arg(home.path().join("logs"))
            .args(flags)
            .output()
            .expect("run");
        let report: Value = serde_json::from_str(&stdout(&output)).expect("JSON");
        assert_eq!(
            report["messages_by_project"],
            json!({"garden": 1, "git.example.org/acme/shop": 1})
        );
        assert!(
            output.status.code() == Some(8) && report["skipped"].to_string().contains("--project"),
            "{report}"
        );
        assert_eq!(machine.turns().len(), expected);
    }
    let private = json!({"type": "user", "isMeta": true, "sessionId": "e", "message": {"content": "Fix <private>4711</private>"}});
    fs::write(logs.join("e.jsonl"), private.to_string()).expect("write");
    let named = feed(
        command(home.path(), &["import", "--json", "--project", "all"]).arg(&logs),
        "",
    );
    assert_eq!(named["messages_by_project"], json!({"all": 4}));
    assert!(!machine.turns().concat().contains("4711"));
}

#[test]
fn hooks_and_imports_store_a_message_once_and_never_after_its_erasure() {
    let home = tempfile::tempdir().expect("a folder");
    let _server = Dev::start(home.path());
    let machine = Machine {
        home: home.path(),
        key: None,
    };
    let dir = home.path().join("yard");
    let run = |arguments: &[&str]| feed(command(home.path(), arguments).arg("--json"), "");
    let said = [
        "Go on.",
        "Understood.",
        "The code is plover7731.",
        "Understood.",
        "Go on.",
        "Understood.",
    ];
    let roles = || ["user", "assistant"].into_iter().cycle().zip(said).enumerate();
    let save = |name: &str, records: Vec<Value>| {
        let path = home.path().join(name).display().to_string();
        fs::write(
            &path,
            records.iter().map(|record| format!("{record}\n")).collect::<String>(),
        )
        .expect("write");
        path
    };
    let log_of = |session: &str| {
        let record = |(id, (role, text)): (usize, (&str, &str))| json!({"type": role, "sessionId": session, "uuid": format!("m{id}"), "cwd": dir, "message": {"content": text}});
        save(session, roles().map(record).collect())
    };

    machine.say(&dir, "a", said[0]);
    machine.say(&dir, "a", said[2]);
    run(&["erase", "--tenant-id", "dev", "--pattern", "plover"]);
    assert_eq!(run(&["import", &log_of("a")])["transcript_records_written"], 2);
    assert!(!machine.turns().concat().contains("plover"));

    // A resumed conversation that was imported gets only its new messages, although they repeat old ones.
    run(&["import", &log_of("b")]);
    let before = machine.turns().len();
    let other = Machine {
        home: home.path(),
        key: run(&["key", "create", "--tenant-id", "dev", "--name", "other"])["raw_api_key"]
            .as_str()
            .map(str::to_owned),
    };
    other.hook(
        &dir,
        "b",
        "SessionStart",
        json!({"source": "resume", "transcript_path": log_of("b")}),
    );
    other.say(&dir, "b", said[0]);
    assert_eq!(machine.turns().len(), before + 2);

    // An earlier release sent the log's own IDs.
    let message = |(id, (role, text)): (usize, (&str, &str))| json!({"role": role, "content": text, "message_id": format!("m{id}")});
    run(&[
        "import",
        &save("earlier", roles().take(4).map(message).collect()),
        "--project",
        "yard",
        "--session-id",
        "c",
    ]);
    assert_eq!(run(&["import", &log_of("c")])["transcript_records_written"], 2);
}
