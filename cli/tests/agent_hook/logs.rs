//! Importing the logs of clients, beside what their hooks record.

use std::fs;

use serde_json::{Value, json};

use super::machine::Machine;
use super::{command, feed};
use crate::common::stdout;
use crate::dev::start_dev;

#[test]
fn a_folder_of_logs_goes_into_the_projects_of_its_directories() {
    let home = tempfile::tempdir().expect("a folder");
    let _server = start_dev(home.path());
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
    assert_eq!(named["messages_by_project"], json!({"all": 3}));
    assert!(!machine.turns().concat().contains("4711"));
}

#[test]
fn hooks_and_imports_store_a_message_once_and_never_after_its_erasure() {
    let home = tempfile::tempdir().expect("a folder");
    let _server = start_dev(home.path());
    let machine = Machine {
        home: home.path(),
        key: None,
    };
    let dir = machine.project("yard");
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

#[test]
fn the_log_of_a_fork_adds_only_its_own_messages() {
    let home = tempfile::tempdir().expect("a folder");
    let _server = start_dev(home.path());
    let at = |second: u32| format!("2026-03-01T10:00:{second:02}Z");
    let claude = |role: &str, text: &str, second| json!({"type": role, "sessionId": "s", "uuid": text, "timestamp": at(second), "message": {"content": text}});
    let pi = |role: &str, text: &str, second| json!({"type": "message", "id": text, "parentId": null, "timestamp": at(second), "message": {"role": role, "content": text}});
    let branched = |mut record: Value| {
        record["forkedFrom"] = json!({"sessionId": "origin"});
        record
    };
    let copied = || vec![claude("user", "Old?", 1), claude("assistant", "Old.", 2)];
    let own = || vec![claude("user", "New?", 30), claude("assistant", "New.", 31)];
    let queued = json!({"type": "queue-operation", "operation": "enqueue", "sessionId": "s", "timestamp": at(29), "content": "New?"});
    let queued_again = queued.clone();
    let hook = json!({"type": "attachment", "sessionId": "s", "attachment": {"hookName": "SessionStart:fork"}});
    let header = json!({"type": "session", "version": 3, "id": "s", "cwd": "/gone", "timestamp": at(29), "parentSession": "origin.jsonl"});
    let of_pi = [
        ("user", "Old?", 1),
        ("assistant", "Old.", 2),
        ("user", "New?", 30),
        ("assistant", "New.", 31),
    ];
    let logs = [
        ([copied().into_iter().map(branched).collect(), own()].concat(), 2),
        ([vec![queued], copied(), own()].concat(), 2),
        ([copied(), vec![hook], own()].concat(), 2),
        (
            [
                vec![header],
                of_pi.map(|(role, text, second)| pi(role, text, second)).into(),
            ]
            .concat(),
            2,
        ),
        // A clock that was set back makes no fork.
        ([own(), copied()].concat(), 4),
        (
            [
                vec![queued_again, claude("user", "New?", 30), claude("assistant", "New.", 3)],
                copied(),
            ]
            .concat(),
            4,
        ),
    ];
    for (number, (records, written)) in logs.into_iter().enumerate() {
        let (path, project) = (home.path().join("log.jsonl"), format!("p{number}"));
        fs::write(
            &path,
            records.iter().map(|record| format!("{record}\n")).collect::<String>(),
        )
        .expect("write");
        let report = feed(
            command(home.path(), &["import", "--json", "--project", &project]).arg(&path),
            "",
        );
        let inherited = report["left_out"]["inherited_messages"].as_u64().unwrap_or(0);
        assert_eq!(
            (report["transcript_records_written"].as_u64(), inherited),
            (Some(written), 4 - written),
            "{report}"
        );
        let stored = feed(&mut command(home.path(), &["export", "--project", &project]), "").to_string();
        assert_eq!(
            (stored.contains("New?"), stored.contains("Old?")),
            (true, written == 4),
            "{stored}"
        );
    }
}

#[test]
fn a_prompt_that_is_repeated_after_the_state_has_expired_is_stored() {
    let home = tempfile::tempdir().expect("a folder");
    let (home, _server) = (home.path(), start_dev(home.path()));
    for source in ["startup", "resume"] {
        for (event, field, text) in [
            ("SessionStart", "source", source),
            ("BeforeAgent", "prompt", "Go on."),
            ("AfterAgent", "prompt_response", source),
        ] {
            let payload = json!({"hook_event_name": event, "session_id": "s", field: text});
            feed(
                &mut command(home, &["agent-hook", "gemini", "--project", "yard"]),
                &payload.to_string(),
            );
        }
        let aged = std::process::Command::new("find")
            .arg(home)
            .args([
                "-path",
                "*/sessions/*",
                "-exec",
                "touch",
                "-t",
                "202001010000",
                "{}",
                "+",
            ])
            .status();
        assert!(aged.expect("run find").success());
    }
    assert_eq!(feed(&mut command(home, &["export"]), "")["counts"]["transcripts"], 4);
}
