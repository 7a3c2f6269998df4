//! The SQLite file of the older product, from its rows to what a server holds afterwards: with the real binary, and files
//! as several versions of that product leave them.

#![cfg(unix)]

#[allow(dead_code, reason = "each test binary uses a part")]
use std::collections::BTreeSet;
use std::fmt::Write as _;
use std::path::{Path, PathBuf};

use crate::common::{run, stderr, stdout};
use crate::dev::{run_with, start_dev};
use crate::older::{BEFORE_ALIASES, Database, OLDEST, S1};
use serde_json::{Value, json};
use sha2::{Digest as _, Sha256};
use waggle_launcher::Dev;

/// What a server tells in the end, checked by a person against the rows.
const NEWEST_TOLD: &str = include_str!("older/newest.txt");
const OLDEST_TOLD: &str = include_str!("older/oldest.txt");

/// Everything in a folder: names and hashes.
fn folder_of(path: &Path) -> Vec<(PathBuf, [u8; 32])> {
    let mut found: Vec<_> = std::fs::read_dir(path.parent().expect("a folder"))
        .expect("read it")
        .map(|entry| entry.expect("an entry").path())
        .map(|path| (path.clone(), Sha256::digest(std::fs::read(&path).expect("read")).into()))
        .collect();
    found.sort();
    found
}

fn report(home: &Path, arguments: &[&str]) -> Value {
    let output = run(home, arguments);
    assert_eq!(output.status.code(), Some(0), "{arguments:?}: {}", stderr(&output));
    serde_json::from_slice(&output.stdout).expect("a report")
}

fn exported(home: &Path) -> Value {
    let output = run(home, &["export", "--secrets", "include"]);
    assert_eq!(output.status.code(), Some(0), "{}", stderr(&output));
    let mut file: Value = serde_json::from_str(&stdout(&output)).expect("a backup");
    let members = file.as_object_mut().expect("an object");
    for own in ["exported_at", "read_at", "content_hash", "signature"] {
        members.shift_remove(own);
    }
    file
}

fn texts(list: &Value, field: &str) -> String {
    let texts: Vec<&str> = list
        .as_array()
        .into_iter()
        .flatten()
        .filter_map(|item| item[field].as_str())
        .collect();
    texts.join("; ")
}

/// What a server holds, in lines that a person can check against the rows.
fn told(file: &Value) -> String {
    let items = |member: &str| file[member].as_array().cloned().unwrap_or_default();
    let short = |id: &Value| id.as_str().unwrap_or("-").chars().take(4).collect::<String>();
    let word = |value: &Value| value.as_str().unwrap_or("-").to_owned();
    let mut lines = BTreeSet::new();
    for node in items("nodes") {
        let mut line = format!(
            "node {} {} [{}]",
            short(&node["id"]),
            word(&node["node_type"]),
            word(&node["label"])
        );
        for field in [
            "valid_from",
            "valid_to",
            "recorded_at",
            "updated_at",
            "project",
            "session_id",
            "confidence",
        ] {
            if let Some(value) = node[field].as_str().filter(|value| !value.is_empty()) {
                let _ = write!(line, " {field} {value}");
            }
        }
        let _ = write!(line, " tags {} metadata {}", node["tags"], node["metadata"]);
        for (list, field) in [("aliases", "text"), ("evidence_records", "source_text")] {
            let _ = write!(line, " {list} <{}>", texts(&node[list], field));
        }
        lines.insert(line);
    }
    for edge in items("edges") {
        let resolution = &edge["resolution"];
        let state = match resolution["resolved"].as_bool() {
            None => String::new(),
            Some(false) => " open".to_owned(),
            Some(true) => format!(
                " settled {} for {}: {}",
                word(&resolution["at"]),
                short(&resolution["winner"]),
                word(&resolution["note"])
            ),
        };
        lines.insert(format!(
            "edge {} {} {} {} {}{state} {}",
            short(&edge["source_id"]),
            word(&edge["relationship"]),
            short(&edge["target_id"]),
            word(&edge["confidence"]),
            edge["weight_thousandths"],
            word(&edge["reason"]),
        ));
    }
    for turn in items("transcripts") {
        let message = match turn["message"]["extracted"].as_bool() {
            None => "no message",
            Some(true) => "read",
            Some(false) => "waits",
        };
        lines.insert(format!(
            "turn {} {} {} {} {message}: {}",
            word(&turn["session_id"]),
            turn["turn_index"],
            word(&turn["role"]),
            word(&turn["observed_at"]),
            word(&turn["text"]),
        ));
    }
    for session in items("sessions") {
        let id = word(&session["session_id"]);
        if !id.is_empty() {
            lines.insert(format!("session {id}: {}", word(&session["title"])));
        }
    }
    lines.iter().map(|line| format!("{}\n", line.trim_end())).collect()
}

/// Migrates a file of that age twice, with everything that must hold each time. Gives what the server holds.
fn migrated(home: &Path, lacks: &str, name: &[&str]) -> (Dev, Value) {
    let path = home.join("old/memory.db");
    std::fs::create_dir_all(home.join("old")).expect("a folder");
    let database = Database::make(&path, lacks);
    database.fill();
    drop(database);
    let before = folder_of(&path);
    assert_eq!(before.len(), 1, "closed, it is one file: {before:?}");

    let server = start_dev(home);
    let arguments: Vec<&str> = name
        .iter()
        .copied()
        .chain([path.to_str().expect("a path"), "--json"])
        .collect();
    let first = report(home, &arguments);
    assert_eq!(folder_of(&path), before, "the file and its folder are as they were");
    assert_eq!(first["format"], "waggle_sqlite", "{first}");
    assert_eq!(first["source"]["tenant_id"], "local-default", "{first}");
    let holds = exported(home);
    let again = report(home, &arguments);
    for field in [
        "nodes_created",
        "nodes_updated",
        "edges_created",
        "edges_updated",
        "transcripts_created",
    ] {
        assert_eq!(again[field], 0, "{field} the second time: {again}");
    }
    assert_eq!(
        again["conflicts"], first["conflicts"],
        "only the cycle is refused, each time"
    );
    assert_eq!(exported(home), holds, "the second time changes nothing");
    assert_eq!(folder_of(&path), before);
    (server, first)
}

#[test]
fn the_newest_file_comes_over_with_aliases_and_identities() {
    let home = tempfile::tempdir().expect("a home");
    let home = home.path();
    let (_server, report_of_it) = migrated(home, "", &["migrate-sqlite", "--db-path"]);
    assert_eq!(told(&exported(home)), NEWEST_TOLD, "{}", told(&exported(home)));
    let source = &report_of_it["source"];
    assert_eq!(source["messages_known"], 6, "{source}");
    assert_eq!(source["messages_unknown"], 0, "{source}");
    assert_eq!(source["values_unreadable"], 1, "{source}");
    assert_eq!(source["columns_ignored"], json!(["nodes.mood"]), "{source}");

    // The same transcripts handed over again, with a blank at an end that was cut off there: nothing is written or read.
    let message = |(role, text): &(&str, &str)| json!({"role": role, "content": format!("{text}\n")});
    let mut messages: Vec<Value> = S1.iter().map(message).collect();
    let handed = |session: &str, messages: &[Value]| {
        let transcript =
            json!({"project": "ledger", "agent_id": "claude", "session_id": session, "messages": messages});
        let arguments = ["ingest-transcript-handoff", "--output-path", "handoff"];
        let output = run_with(home, &arguments, &transcript.to_string());
        assert_eq!(output.status.code(), Some(0), "{}", stderr(&output));
        let report: Value = serde_json::from_slice(&output.stdout).expect("a report");
        [
            "transcript_records_written",
            "transcript_records_skipped",
            "logical_turns_processed",
            "nodes_created",
        ]
        .map(|field| report[field].as_u64().expect("a number"))
    };
    let holds = exported(home);
    assert_eq!(handed("s1", &messages), [0, 4, 0, 0]);
    let by_id = [
        json!({"role": "user", "content": "Do we keep logs?", "message_id": "m1"}),
        json!({"role": "assistant", "content": "We decided to keep logs for a week.", "message_id": "m2"}),
    ];
    assert_eq!(handed("s2", &by_id), [0, 2, 0, 0]);
    assert_eq!(exported(home), holds, "a repeated hand-off is no news");

    // The answer that was missing makes a logical turn with the question that came over.
    messages.push(json!({"role": "assistant", "content": "We decided to keep backups for 90 days."}));
    let [written, skipped, turns, created] = handed("s1", &messages);
    assert_eq!([written, skipped, turns], [1, 4, 1]);
    assert!(created > 0, "the new turn is read");
}

#[test]
fn a_file_from_before_aliases_and_identities_comes_over_without_them() {
    let home = tempfile::tempdir().expect("a home");
    let (_server, _) = migrated(home.path(), BEFORE_ALIASES, &["import"]);
    let expect = NEWEST_TOLD
        .replace("aliases <The ledger runs on PostgreSQL.>", "aliases <>")
        .replace(" read: ", " no message: ")
        .replace(" waits: ", " no message: ");
    assert_eq!(told(&exported(home.path())), expect);
}

#[test]
fn the_oldest_file_has_memories_and_links_only() {
    let home = tempfile::tempdir().expect("a home");
    let (_server, report) = migrated(home.path(), OLDEST, &["import"]);
    assert_eq!(report["source"]["schema_version"], Value::Null, "{report}");
    let told = told(&exported(home.path()));
    assert_eq!(told, OLDEST_TOLD, "{told}");
}

#[test]
fn nothing_is_sent_when_the_file_does_not_say_whose_memory_is_meant() {
    let home = tempfile::tempdir().expect("a home");
    let home = home.path();
    let path = home.join("memory.db");
    let database = Database::make(&path, "");
    database.fill();
    database.node(json!({
        "id": "44444444-4444-4444-8444-444444444444", "tenant_id": "other", "label": "Theirs",
        "content": "The badge of the others is red.", "node_type": "fact", "created_at": "2026-01-04T12:00:00+00:00",
    }));
    drop(database);
    let _server = start_dev(home);
    let path = path.to_str().expect("a path");
    let key_file = home.join("data/dev-key");
    let key_file = key_file.to_str().expect("a path");

    let refused = run(home, &["migrate-sqlite", "--db-path", path]);
    assert_eq!(refused.status.code(), Some(1));
    assert!(
        stderr(&refused).contains("several tenants: local-default, other"),
        "{}",
        stderr(&refused)
    );
    let missing = run(home, &["import", path, "--tenant-id", "nobody"]);
    assert_eq!(missing.status.code(), Some(3), "{}", stderr(&missing));
    let wrong = run(home, &["import", key_file, "--tenant-id", "other"]);
    assert_eq!(wrong.status.code(), Some(2), "{}", stderr(&wrong));
    let tried = report(
        home,
        &["migrate-sqlite", "--db-path", path, "--tenant-id", "other", "--dry-run"],
    );
    assert_eq!(
        (&tried["nodes_created"], &tried["dry_run"]),
        (&json!(1), &json!(true)),
        "{tried}"
    );
    assert_eq!(exported(home)["nodes"], json!([]), "nothing was stored so far");

    report(home, &["migrate-sqlite", "--db-path", path, "--tenant-id", "other"]);
    let told = told(&exported(home));
    assert!(told.contains("[Theirs]") && told.lines().count() == 2, "{told}");
}
