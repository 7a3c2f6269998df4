//! `waggle import` with the files of other products, against a real server.

#![cfg(unix)]

use std::fs;
use std::os::unix::fs::PermissionsExt as _;
use std::path::Path;

use crate::common::{stderr, stdout};
use crate::dev::{run_with, start_dev};
use serde_json::{Value, json};

pub(crate) fn succeed(home: &Path, arguments: &[&str]) -> Value {
    let output = run_with(home, arguments, "");
    assert_eq!(output.status.code(), Some(0), "{arguments:?}: {}", stderr(&output));
    serde_json::from_str(&stdout(&output)).expect("JSON")
}

/// As Windows PowerShell saves a file.
fn utf16(text: &str) -> Vec<u8> {
    let text = format!("\u{feff}{}\r\n", text.replace('\n', "\r\n"));
    text.encode_utf16().flat_map(u16::to_le_bytes).collect()
}

pub(crate) fn decision(name: &str) -> String {
    format!("We decided to use SQLite for the {name} service.")
}

fn chat(id: &str) -> Value {
    let message = |role: &str, text: &str| json!({"author": {"role": role}, "content": {"parts": [text]}});
    json!({"id": id, "mapping": {
        "1": {"message": message("user", &decision(id))},
        "2": {"parent": "1", "message": message("assistant", "Understood.")},
    }})
}

#[test]
fn every_kind_of_file_is_imported_once_and_found() {
    let home = tempfile::tempdir().expect("a folder");
    let home = home.path();
    let _server = start_dev(home);
    let log = [("user", decision("ferry")), ("assistant", "Understood.".to_owned())].map(|(kind, text)| {
        json!({"type": kind, "uuid": kind, "sessionId": "s", "message": {"content": text}}).to_string()
    });
    let entity = json!({"type": "entity", "name": "loom", "observations": [decision("loom")]});
    let node = json!({"id": "n", "label": "kiln", "content": decision("kiln"), "node_type": "fact"});
    for (name, format, text) in [
        ("ferry.jsonl", "claude_code", log.join("\n")),
        ("tram.json", "chatgpt", json!([chat("barge"), chat("tram")]).to_string()),
        ("loom.json", "mcp_memory", entity.to_string()),
        (
            "forge.json",
            "mem0",
            format!("{:#}", json!({"results": [{"memory": decision("forge")}]})),
        ),
        (
            "kiln.json",
            "waggle_json",
            json!({"schema_version": 7, "nodes": [node]}).to_string(),
        ),
        ("wharf.md", "vault", format!("# Wharf\n\n{}", decision("wharf"))),
    ] {
        fs::write(home.join(name), utf16(&text)).expect("write");
        let written = |report: &Value| {
            let counts = ["nodes_created", "edges_created", "transcript_records_written"];
            counts.iter().filter_map(|count| report[*count].as_u64()).sum::<u64>()
        };
        let first = succeed(home, &["import", name, "--json"]);
        assert!(first["format"] == format && written(&first) > 0, "{name}: {first}");
        let second = succeed(home, &["import", name, "--json"]);
        assert_eq!(written(&second), 0, "{name}: {second}");

        let (subject, _) = name.split_once('.').expect("an extension");
        let found = succeed(home, &["memory", "search", &format!("{subject} service"), "--json"]);
        assert!(
            found.to_string().contains(&format!("SQLite for the {subject}")),
            "{name}: {found}"
        );
    }

    // The hand-off knows what the import stored, and a changed conversation does not hold up a new one.
    let mut changed = chat("tram");
    changed["mapping"]["2"]["message"]["content"]["parts"] = json!(["Rewritten."]);
    fs::write(
        home.join("later.json"),
        json!([chat("barge"), changed, chat("sled")]).to_string(),
    )
    .expect("write");
    let report = succeed(
        home,
        &[
            "ingest-transcript-handoff",
            "--input",
            "later.json",
            "--project",
            "chatgpt",
        ],
    );
    assert_eq!(report["transcript_records_written"], 2, "{report}");
    assert_eq!(report["skipped"][0]["place"], "conversation tram", "{report}");

    let refused = run_with(home, &["ingest-transcript-handoff", "--input", "forge.json"], "");
    assert_eq!(refused.status.code(), Some(1));
    assert!(stderr(&refused).contains("waggle import"), "{}", stderr(&refused));

    let context = fs::read(home.join(".config/waggle/contexts/dev.json")).expect("the context");
    let context: Value = serde_json::from_slice(&context).expect("JSON");
    let key = fs::read_to_string(context["key_file"].as_str().expect("a path")).expect("the key");
    fs::write(home.join("saved.key"), utf16(key.trim())).expect("write");
    fs::set_permissions(home.join("saved.key"), fs::Permissions::from_mode(0o600)).expect("chmod");
    succeed(home, &["memory", "search", "kiln", "--json", "--key-file", "saved.key"]);
}

/// JavaScript writes half of a surrogate pair where it cuts a string inside an emoji.
#[test]
fn an_unpaired_surrogate_loses_no_message() {
    let home = tempfile::tempdir().expect("a folder");
    let home = home.path();
    let _server = start_dev(home);
    let message = r#"{"role":"user","content":"cut \ud83d"}"#;
    for (name, text) in [
        ("document", format!(r#"{{"messages":[{message}]}}"#)),
        ("lines", format!("{message}\n")),
        ("array", format!("[{message}]")),
        ("log", format!(r#"{{"type":"user","uuid":"u","message":{message}}}"#)),
    ] {
        fs::write(home.join(name), text).expect("write");
        let report = succeed(home, &["import", name, "--session-id", name, "--json"]);
        assert_eq!(report["transcript_records_written"], 1, "{name}: {report}");
    }
}

#[test]
fn policy_and_hooks_files_may_be_utf16() {
    let home = tempfile::tempdir().expect("a folder");
    let home = home.path();
    let _server = start_dev(home);
    let hook = "[[hook]]\nevent = 'pre_store'\ncommand = 'builtin:transcript-extractor'";
    fs::write(home.join("hooks.toml"), utf16(hook)).expect("write");
    fs::write(home.join("policy.toml"), utf16("[redaction]\nmask = ['email']")).expect("write");
    succeed(home, &["hooks", "check", "hooks.toml", "--json"]);
    succeed(home, &["policy", "apply", "policy.toml", "--dry-run", "--json"]);
    let masked = run_with(home, &["redaction", "test", "policy.toml"], "ana@example.org");
    assert!(stdout(&masked).contains("[REDACTED:email]"), "{}", stderr(&masked));
}
