//! What hooks record, in which project, and what they do when delivery fails.

use std::fs;

use serde_json::json;

use super::machine::Machine;
use super::{command, decision, feed};
use crate::dev::start_dev;

#[test]
fn a_project_is_a_repository() {
    let home = tempfile::tempdir().expect("a folder");
    let _server = start_dev(home.path());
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

    // That project has only the name of two folders. The agent enters another repository in the middle of the turn.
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
    machine.confirm_suggestions(&api);
    for (session, dir, expected) in [
        ("b", home.path().join("acme/hotfix"), [true, false]),
        ("c", clone, [true, false]),
        ("d", unrelated, [false, false]),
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
    let _server = start_dev(home.path());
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
    let _server = start_dev(home.path());
    let run = |line: &str| feed(&mut command(home.path(), &line.split(' ').collect::<Vec<_>>()), "");
    let key = run("key create --tenant-id dev --name ana --write shop,full --json");
    let machine = Machine {
        home: home.path(),
        key: key["raw_api_key"].as_str().map(str::to_owned),
    };
    run("quota set --tenant-id dev --namespace full --stored-bytes 0 --json");
    let shop = machine.project("shop");
    machine.say(&machine.project("forbidden"), "a", &decision("crane"));
    machine.say(&machine.project("full"), "b", &decision("winch"));
    machine.say(&shop, "c", &decision("ferry"));
    assert_eq!(
        machine.turns(),
        [
            format!("shop user: {}", decision("ferry")),
            "shop assistant: Understood.".to_owned()
        ]
    );

    let line = run("page show --all --project shop --json")["others"][0]["node_id"].take();
    run(&format!("page confirm {} --json", line.as_str().expect("a suggestion")));
    let briefing = machine.hook(&shop, "d", "SessionStart", json!({}));
    assert!(
        briefing["hookSpecificOutput"].to_string().contains("ferry"),
        "{briefing}"
    );
    for report in [
        briefing["systemMessage"].to_string(),
        super::hooks_diagnosis(home.path()),
    ] {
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
