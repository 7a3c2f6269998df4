//! Copilot sends the first prompt without waiting for its start hook, and runs both the user's hooks and the project's.

use std::fs;
use std::net::TcpListener;
use std::path::Path;

use serde_json::{Value, json};

use super::{command, feed};
use crate::dev::start_dev;

#[test]
fn interleaved_copies_of_events_are_answered_once() {
    let home = tempfile::tempdir().unwrap();
    let _server = start_dev(home.path());
    let is_answered = |event: &str, second: u32| {
        let payload = json!({
            "hook_event_name": event, "session_id": "s", "cwd": home.path(),
            "timestamp": format!("2026-01-01T00:00:0{second}Z"), "prompt": "From now on, depths are in fathoms.",
        });
        let mut hook = command(home.path(), &["agent-hook", "copilot", "--project", "port"]);
        feed(&mut hook, &payload.to_string()).to_string().contains("store_node")
    };
    for is_first_copy in [true, false] {
        assert_eq!(is_answered("SessionStart", 1), is_first_copy);
        assert_eq!(is_answered("UserPromptSubmit", 2), is_first_copy);
    }
    assert!(is_answered("UserPromptSubmit", 3));
}

#[test]
fn a_slow_start_keeps_the_private_words_of_the_first_prompt() {
    overlap_a_start_and_a_private_prompt("s");
}

#[test]
fn a_slow_start_keeps_the_private_words_of_a_conversation_without_an_id() {
    overlap_a_start_and_a_private_prompt("");
}

fn overlap_a_start_and_a_private_prompt(session: &str) {
    let home = tempfile::tempdir().expect("create a home");
    let gateway = TcpListener::bind("127.0.0.1:0").expect("listen");
    let url = format!("http://{}", gateway.local_addr().expect("an address"));
    let fire = |event: &str, timeout: &str, mut payload: Value| {
        payload["hook_event_name"] = json!(event);
        payload["session_id"] = json!(session);
        payload["cwd"] = json!(home.path());
        let mut hook = command(home.path(), &["agent-hook", "claude-code", "--url", &url]);
        hook.env("WAGGLE_KEY", "unused");
        hook.env("WAGGLE_HOOK_TIMEOUT_SECONDS", timeout);
        feed(&mut hook, &payload.to_string())
    };
    std::thread::scope(|scope| {
        let start = scope.spawn(|| fire("SessionStart", "4", json!({})));
        // The start gets no answer, while later hooks are refused at once.
        let _unanswered = gateway.accept().expect("a connection");
        drop(gateway);
        let prompt = json!({"prompt": "Draft a letter. <private>I am leaving for Quillfeather Shipping</private>"});
        fire("UserPromptSubmit", "60", prompt);
        start.join().expect("the start hook");
    });
    let reply = json!({"last_assistant_message": "Here is the envelope for Quillfeather Shipping."});
    fire("Stop", "60", reply);
    assert_answer_is_masked(home.path());
}

#[test]
fn a_prompt_that_is_not_recorded_still_masks_its_answer() {
    let home = tempfile::tempdir().unwrap();
    fs::create_dir(home.path().join(".git")).unwrap();
    let silent_gateway = TcpListener::bind("127.0.0.1:0").unwrap();
    let url = format!("http://{}", silent_gateway.local_addr().unwrap());
    let fire = |flags: &[&str], mut payload: Value| {
        payload["session_id"] = json!("s");
        payload["cwd"] = json!(home.path());
        let mut hook = command(home.path(), &["agent-hook", "claude-code", "--url", &url]);
        hook.args(flags);
        hook.env("WAGGLE_KEY", "unused");
        hook.env("WAGGLE_HOOK_TIMEOUT_SECONDS", "1");
        feed(&mut hook, &payload.to_string())
    };
    // Without the list of repositories, this hook gives up before it records anything.
    let prompt = json!({"hook_event_name": "UserPromptSubmit", "prompt": "Write to <private>Quillfeather</private>"});
    fire(&["--only-listed"], prompt);
    let reply = json!({"hook_event_name": "Stop", "last_assistant_message": "An envelope for Quillfeather."});
    fire(&[], reply);
    assert_answer_is_masked(home.path());
}

fn assert_answer_is_masked(home: &Path) {
    let mut spooled = String::new();
    for spool in fs::read_dir(home.join(".local/state/waggle/hooks")).expect("list the spools") {
        for file in fs::read_dir(spool.expect("a spool").path().join("pending")).expect("list the spool") {
            spooled += &fs::read_to_string(file.expect("a file").path()).expect("read a file");
        }
    }
    assert!(spooled.contains("envelope"), "{spooled}");
    assert!(!spooled.contains("Quillfeather"), "{spooled}");
}
