//! `waggle import` of notes and records that have changed since the last import.

#![cfg(unix)]

use std::fs;
use std::path::Path;

use serde_json::{Value, json};

use crate::dev::{run_with, start_dev};
use crate::import::succeed;

pub(crate) fn write(home: &Path, path: &str, text: impl AsRef<[u8]>) {
    fs::create_dir_all(home.join(path).parent().expect("a parent")).expect("a folder");
    fs::write(home.join(path), text).expect("write");
}

fn nodes(home: &Path, project: &str) -> Vec<Value> {
    let listed = succeed(home, &["memory", "list", "--project", project, "--json"]);
    listed["nodes"].as_array().expect("nodes").clone()
}

fn contents(home: &Path, project: &str) -> Vec<String> {
    let text = |node: &Value| node["content"].as_str().expect("a content").to_owned();
    let mut all: Vec<String> = nodes(home, project).iter().map(text).collect();
    all.sort();
    all
}

#[test]
fn an_edit_replaces_a_note_and_a_deletion_lasts() {
    let home = tempfile::tempdir().expect("a folder");
    let (home, _server) = (home.path(), start_dev(home.path()));
    let import = |folder: &str| succeed(home, &["import", folder, "--project", "p", "--json"]);
    for days in [30, 90, 30] {
        write(home, "ops/Backups.md", format!("Keep copies for {days} days."));
        import("ops");
        assert_eq!(contents(home, "p"), [format!("Keep copies for {days} days.")]);
    }
    let id = nodes(home, "p")[0]["id"].as_str().expect("an ID").to_owned();
    succeed(home, &["memory", "edit", &id, "Keep copies for a year.", "--json"]);
    assert_eq!(import("ops")["nodes_unchanged"], 1);
    write(home, "ops/Backups.md", "Keep copies for 60 days.");
    assert_eq!(import("ops")["conflicts"][0]["reason"], "both_changed");
    write(home, "home/ops/Backups.md", "Photos go to the attic disk.");
    import("home/ops");
    assert_eq!(
        contents(home, "p"),
        ["Keep copies for a year.", "Photos go to the attic disk."]
    );

    succeed(home, &["memory", "delete", &id, "--json"]);
    write(home, "ops/Backups.md", "Keep copies for 45 days.");
    assert_eq!(import("ops")["conflicts"][0]["reason"], "erased");
    assert_eq!(contents(home, "p"), ["Photos go to the attic disk."]);
}

#[test]
fn a_note_replaces_nothing_that_has_another_source() {
    let home = tempfile::tempdir().expect("a folder");
    let (home, _server) = (home.path(), start_dev(home.path()));
    let import = |path: &str, text: &str| {
        write(home, path, text);
        succeed(home, &["import", path, "--project", "p", "--json"]);
    };
    succeed(
        home,
        &["memory", "add", "The office is in Leeds", "--project", "p", "--json"],
    );
    import("v/Office.md", "The office is in Leeds");
    import("v/Office.md", "Buy eggs");
    import("v/AGENTS.md", "- Pin versions\n- Sign commits");
    import("v/CLAUDE.md", "- Pin versions");
    import("v/AGENTS.md", "- Sign commits.");
    assert_eq!(
        contents(home, "p"),
        ["Buy eggs", "Pin versions", "Sign commits.", "The office is in Leeds"]
    );
}

#[test]
fn rules_follow_their_file_into_its_repository() {
    let home = tempfile::tempdir().expect("a folder");
    let (home, _server) = (home.path(), start_dev(home.path()));
    write(home, "shop/.waggle.toml", "project = 'store'");
    for rules in [
        ["Pin versions", "Squash commits"],
        ["Pin versions", "Sign commits"],
        ["Pin versions", "Squash commits"],
    ] {
        write(
            home,
            "shop/CLAUDE.md",
            format!("# Rules\r\n\r\n* {}\r\n* {}\r\n", rules[0], rules[1]),
        );
        succeed(home, &["import", "shop/CLAUDE.md", "--json"]);
        assert_eq!(contents(home, "store"), rules);
    }
}

#[test]
fn a_long_note_is_divided_and_lost_text_fails_the_import() {
    let home = tempfile::tempdir().expect("a folder");
    let (home, _server) = (home.path(), start_dev(home.path()));
    let entries: Vec<String> = (0..1_500)
        .map(|day| format!("Day {day} of the voyage was calm and grey."))
        .collect();
    write(
        home,
        "v/Log.md",
        format!("{}\n\nLand at last.", entries.join(" Nothing else happened.\n\n")),
    );
    write(home, "v/map.png", "not text");
    succeed(home, &["import", "v", "--project", "p", "--json"]);
    assert!(contents(home, "p").iter().any(|part| part.ends_with("Land at last.")));
    write(home, "v/Log.md", "A short voyage.");
    write(home, "v/Latin.md", b"caf\xe9");
    assert_eq!(
        run_with(home, &["import", "v", "--project", "p"], "").status.code(),
        Some(8)
    );
    assert_eq!(contents(home, "p"), ["A short voyage."]);
}

#[test]
fn records_of_other_products_are_updated_and_kept_apart() {
    let home = tempfile::tempdir().expect("a folder");
    let (home, _server) = (home.path(), start_dev(home.path()));
    for (city, day, expected) in [
        ("Lyon", "02", "Lyon"),
        ("Porto", "20", "Porto"),
        ("Lyon", "02", "Porto"),
    ] {
        let dates = ("2026-03-01T09:00:00Z", format!("2026-03-{day}T09:00:00Z"));
        let record = json!({"id": "1", "memory": format!("Lives in {city}"), "user_id": "u7", "created_at": dates.0, "updated_at": dates.1});
        write(home, "mem0.json", json!({"results": [record]}).to_string());
        succeed(home, &["import", "mem0.json", "--project", "p", "--json"]);
        assert_eq!(contents(home, "p/users/u7"), [format!("Lives in {expected}")]);
    }
    let records = json!([{"memory": "Keeps bees", "user_id": "u8"}, {"memory": "Keeps hens", "user_id": "U8"}]);
    write(home, "users.json", records.to_string());
    succeed(home, &["import", "users.json", "--project", "app", "--json"]);
    assert_eq!(contents(home, "app/users/u8"), ["Keeps bees"]);

    write(
        home,
        "memory.jsonl",
        json!({"type": "entity", "name": "Queue", "observations": ["Queue is durable"]}).to_string(),
    );
    for project in ["shop", "garden", "shop"] {
        succeed(home, &["import", "memory.jsonl", "--project", project, "--json"]);
        assert_eq!(contents(home, project), ["Queue", "Queue is durable"]);
    }
}

#[test]
fn a_file_goes_to_its_owner_unless_it_was_imported_before() {
    let home = tempfile::tempdir().expect("a folder");
    let (home, _server) = (home.path(), start_dev(home.path()));
    let import = |path: &str| succeed(home, &["import", path, "--json"]);
    let chat = |id: &str| {
        json!([{"uuid": id, "chat_messages": [{"uuid": "m", "sender": "human", "text": "My rent is due."}]}])
            .to_string()
    };
    succeed(home, &["whoami", "--claim", "--json"]);
    write(home, "new.json", chat("a"));
    assert_eq!(import("new.json")["readable_by"], "only you");
    assert_eq!(import("new.json")["transcript_records_written"], 0);
    write(home, "old.json", chat("b"));
    succeed(home, &["import", "old.json", "--project", "", "--json"]);
    assert_eq!(import("old.json")["transcript_records_written"], 0);

    write(
        home,
        "memories.json",
        json!([{"conversations_memory": "**Home**\n\nLives on a barge."}]).to_string(),
    );
    import("memories.json");
    assert!(contents(home, ".personal").contains(&"Lives on a barge.".to_owned()));
    let users = json!([{"id": "1", "memory": "Rows", "user_id": "u1"}, {"id": "2", "memory": "Sails", "user_id": "u2", "expiration_date": "2090-01-01"}]);
    write(home, "mem0.json", users.to_string());
    assert_eq!([1, 2].map(|_| import("mem0.json")["nodes_created"].take()), [2, 0]);
    assert_eq!(contents(home, "mem0/users/u1"), ["Rows"]);
    assert_eq!(nodes(home, "mem0/users/u2")[0]["valid_to"], "2090-01-01T00:00:00.000Z");

    write(home, "port/.waggle.toml", "project = 'port'");
    write(
        home,
        "port/docs/locks.md",
        "# Locks\n\n**Date:** 2019-04-02\n\nOne lock suffices.",
    );
    import("port/docs");
    assert_eq!(nodes(home, "port")[0]["valid_from"], "2019-04-02T00:00:00.000Z");
    write(
        home,
        "port/.cursor/rules/sql.mdc",
        "---\nglobs: *.sql\n---\n- Name columns.\n-\u{a0}Avoid joins.\n",
    );
    write(home, "port/.cursor/rules/empty.md", "");
    import("port/.cursor/rules");
    assert_eq!(
        contents(home, "port")[1..],
        ["In *.sql: Avoid joins.", "In *.sql: Name columns."]
    );

    write(home, "port/AGENTS.md", "- Moor first.\n- Tie up twice.");
    import("port/AGENTS.md");
    write(home, "port/AGENTS.md", "- Moor first.");
    let outdated = fs::File::options()
        .write(true)
        .open(home.join("port/AGENTS.md"))
        .expect("open");
    outdated.set_modified(std::time::UNIX_EPOCH).expect("set the time");
    assert_eq!(import("port/AGENTS.md")["conflicts"][0]["current"], "Tie up twice.");
    assert!(contents(home, "port").contains(&"Tie up twice.".to_owned()));
}
