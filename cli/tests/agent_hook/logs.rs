//! Importing the logs of clients, beside what their hooks record.

use std::fs;

use serde_json::{Value, json};

use super::machine::Machine;
use super::{command, feed};
use crate::common::stdout;
use crate::dev::Dev;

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
