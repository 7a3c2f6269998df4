//! The line with which a conversation starts, and the page after a resumption.

use serde_json::{Value, json};

use super::team::Team;
use super::{command, feed};

const CORRECTION: &str = "no, depths in fathoms here, not metres";
const RULE: &str = "Give depths in fathoms, not metres.";

fn start(team: &Team, client: &str, session: &str, source: &str) -> Value {
    let payload = json!({"hook_event_name": "SessionStart", "cwd": team.dir, "session_id": session, "source": source});
    let mut hook = command(team.home(), &["agent-hook", client]);
    feed(hook.env("WAGGLE_PROMPT_AUTHOR", "person"), &payload.to_string())
}

fn with_rule() -> Team {
    let team = Team::start("");
    team.episode("a", CORRECTION, &[], "Changed.");
    team.curate(&json!({"add": [{"kind": "rule", "content": RULE, "quote": CORRECTION}]}));
    team
}

#[test]
fn a_person_learns_once_that_their_remark_is_a_rule_and_the_model_does_not() {
    let team = with_rule();
    // Nobody sees these starts, so the rule stays new.
    assert_eq!(start(&team, "copilot", "b", "startup")["systemMessage"], Value::Null);
    assert_eq!(
        start(&team, "claude-code", "a", "compact")["systemMessage"],
        Value::Null
    );
    let first = start(&team, "claude-code", "c", "startup");
    assert_eq!(
        first["systemMessage"],
        format!("Waggle: 1 rule. New from you: \"{RULE}\"")
    );
    assert!(!first["hookSpecificOutput"].to_string().contains("1 rule"), "{first}");
    assert_eq!(
        start(&team, "codex", "d", "startup")["systemMessage"],
        "Waggle: 1 rule."
    );
}

#[test]
fn only_a_client_that_restores_the_page_goes_without_it_when_it_resumes() {
    let team = with_rule();
    for (client, restores) in [
        ("claude-code", true),
        ("codex", true),
        ("copilot", false),
        ("gemini", false),
        ("pi", false),
    ] {
        assert!(start(&team, client, client, "startup").to_string().contains(RULE));
        let mut resumed = start(&team, client, client, "resume");
        resumed["systemMessage"].take();
        assert_eq!(resumed.to_string().contains(RULE), !restores, "{client}: {resumed}");
    }
}
