//! The copy of the page that hooks keep for the time when the gateway is out of reach.

use std::fs;
use std::os::unix::fs::PermissionsExt as _;
use std::path::PathBuf;

use serde_json::{Value, json};
use waggle_launcher::Signal;

use super::team::Team;
use super::{command, feed};

const PROJECT: &str = "h.org/sea/port";
const RULE: &str = "Give depths in fathoms.";

fn with_saved_page() -> Team {
    let team = Team::start("");
    team.run(&["memory", "add", RULE, "--kind", "rule"]);
    assert!(team.briefing().contains(RULE));
    assert_eq!(copies(&team).len(), 1);
    team
}

fn copies(team: &Team) -> Vec<PathBuf> {
    let mut files = Vec::new();
    for spool in fs::read_dir(team.home().join(".local/state/waggle/hooks"))
        .expect("the spools")
        .flatten()
    {
        let pages = fs::read_dir(spool.path().join("pages")).into_iter().flatten().flatten();
        files.extend(pages.map(|page| page.path()));
    }
    files
}

fn told_during_an_outage(team: &Team, event: &str, flags: &[&str]) -> String {
    team.server.signal(Signal::STOP).expect("signal the server");
    let payload = json!({"hook_event_name": event, "cwd": team.dir, "session_id": uuid::Uuid::now_v7().to_string()});
    let mut hook = command(team.home(), &["agent-hook", "claude-code", "--timeout-seconds=1"]);
    let told = feed(hook.args(flags), &payload.to_string());
    team.server.signal(Signal::CONT).expect("signal the server");
    told["hookSpecificOutput"].to_string()
}

#[test]
fn the_copy_serves_its_own_server_for_three_days_and_states_its_age() {
    let team = with_saved_page();
    let file = copies(&team).remove(0);
    assert_eq!(file.metadata().unwrap().permissions().mode() & 0o777, 0o600);
    let grow_older = |hours: i64| {
        let mut saved: Value = serde_json::from_slice(&fs::read(&file).unwrap()).unwrap();
        saved["saved_at"] = json!(saved["saved_at"].as_i64().unwrap() - hours * 3_600_000);
        fs::write(&file, saved.to_string()).unwrap();
    };
    grow_older(71);
    for event in ["SessionStart", "SubagentStart"] {
        let told = told_during_an_outage(&team, event, &[]);
        assert!(told.contains(RULE) && told.contains("71h old"), "{told}");
    }
    let elsewhere = team.server.mcp_url.replace("127.0.0.1", "localhost");
    let key = team.home().join("key");
    fs::write(&key, &team.server.api_key).unwrap();
    fs::set_permissions(&key, fs::Permissions::from_mode(0o600)).unwrap();
    let key_file = format!("--key-file={}", key.display());
    assert!(!told_during_an_outage(&team, "SessionStart", &["--url", &elsewhere, &key_file]).contains(RULE));
    grow_older(1);
    assert!(!told_during_an_outage(&team, "SessionStart", &[]).contains(RULE));
    assert!(copies(&team).is_empty());
}

#[test]
fn a_restriction_a_refusal_and_a_sign_out_drop_the_copy() {
    let team = with_saved_page();
    team.run(&["logout"]);
    assert!(copies(&team).is_empty());

    let key_file = team.home().join("key");
    let flags = ["agent-hook", "claude-code", "--key-file", key_file.to_str().unwrap()];
    let payload = json!({"hook_event_name": "SessionStart", "cwd": team.dir}).to_string();
    fs::write(&key_file, &team.server.api_key).unwrap();
    fs::set_permissions(&key_file, fs::Permissions::from_mode(0o600)).unwrap();
    feed(&mut command(team.home(), &flags), &payload);
    assert_eq!(copies(&team).len(), 1);
    fs::write(&key_file, team.server.api_key.to_lowercase()).unwrap();
    let refused = feed(&mut command(team.home(), &flags), &payload);
    assert!(
        copies(&team).is_empty() && !refused.to_string().contains(RULE),
        "{refused}"
    );

    assert!(team.briefing().contains(RULE) && copies(&team).len() == 1);
    team.run(&[
        "project",
        "members",
        PROJECT,
        "--add",
        "waggle dev",
        "--yes",
        "--tenant-id=dev",
    ]);
    assert!(team.briefing().contains(RULE));
    assert!(copies(&team).is_empty());
}
