//! Rules over time: their ages, their successors, their folders, and what a person decides.

use std::fs;

use serde_json::{Value, json};

use super::team::Team;
use super::{command, feed};

const PROJECT: &str = "h.org/sea/port";

impl Team {
    /// What a model reads after a call at the endpoint for agents.
    fn tool(&self, name: &str, arguments: Value) -> String {
        let call = json!({"jsonrpc": "2.0", "id": 1, "method": "tools/call", "params": {"name": name, "arguments": arguments}});
        let response = feed(
            &mut command(self.home(), &["mcp", "--profile", "agent"]),
            &format!("{call}\n"),
        );
        response["result"]["content"][0]["text"]
            .as_str()
            .expect("a text")
            .to_owned()
    }

    fn store(&self, kind: &str, content: &str, mut more: Value) -> String {
        for (name, value) in [
            ("label", content),
            ("content", content),
            ("node_type", kind),
            ("project", PROJECT),
        ] {
            more[name] = json!(value);
        }
        self.tool("store_node", more)
    }

    fn rule(&self, content: &str) -> String {
        self.store("rule", content, json!({}))
    }

    fn page_in(&self, folder: &str) -> String {
        let payload = json!({"hook_event_name": "SessionStart", "cwd": self.dir.join(folder), "session_id": folder});
        let output = feed(
            &mut command(self.home(), &["agent-hook", "claude-code"]),
            &payload.to_string(),
        );
        output["hookSpecificOutput"]["additionalContext"]
            .as_str()
            .expect("a page")
            .to_owned()
    }

    fn id_of(&self, list: &str, word: &str) -> String {
        let page = self.page();
        let mut lines = page[list].as_array().into_iter().flatten();
        let line = lines.find(|line| line["content"].to_string().contains(word));
        line.unwrap_or_else(|| panic!("no {word} in {page}"))["node_id"]
            .as_str()
            .expect("an ID")
            .to_owned()
    }
}

/// The first handle in the line that has this word.
fn handle<'a>(text: &'a str, word: &str) -> &'a str {
    let line = text.lines().find(|line| line.contains(word));
    let line = line.unwrap_or_else(|| panic!("no {word} in {text}"));
    &line[line.find('#').expect("a handle")..][..9]
}

#[test]
fn a_successor_is_shown_the_old_rule_and_superseding_can_be_undone() {
    let team = Team::start("");
    let (old, new) = ("Give depths in fathoms.", "Use metres for all soundings.");
    team.store("rule", old, json!({"valid_from": "200 days ago"}));
    for duty in [
        "Sign releases",
        "Wash the deck",
        "Log the weather",
        "Oil the winch",
        "Test on Fridays",
        "Fold flags",
    ] {
        team.rule(duty);
    }
    let reply = team.rule(new);
    assert!(
        reply.contains("supersedes") && reply.contains(&format!(" 200d {old}")),
        "{reply}"
    );
    assert_eq!(reply.lines().filter(|line| line.starts_with('#')).count(), 1, "{reply}");
    let page = team.briefing();
    assert!(
        page.contains(&format!("- [200d] {old}")) && page.contains(&format!("min] {new}")),
        "{page}"
    );
    assert_eq!(page.matches("the newer").count(), 1);

    let old_handle = handle(&reply, "fathoms");
    let replaced = team.store("rule", new, json!({"supersedes": [old_handle]}));
    assert!(
        replaced.contains("Studio's Activity") && !team.briefing().contains(old),
        "{replaced}"
    );
    // An agent brings it back neither by accident nor unknowingly.
    assert!(team.rule(old).contains("was replaced by"));
    assert!(
        team.tool("update_node", json!({"node_id": old_handle, "valid_to": "2999-01-01"}))
            .contains("ask the user")
    );
    assert!(team.store("preference", old, json!({})).contains("was replaced by"));
    let near = team.rule("Depths are given in fathoms on every chart.");
    assert!(near.contains("was retired") && near.contains(old_handle), "{near}");

    team.run(&["page", "restore", old_handle]);
    let page = team.briefing();
    assert!(
        page.contains(&format!("- [200d] {old}")) && page.contains(new),
        "{page}"
    );
    team.rule(old);
    assert!(
        team.briefing().contains(&format!("min] {old}")),
        "stating it again makes it the newer"
    );
}

#[test]
fn a_full_page_keeps_the_newest_rules_and_counts_the_rest() {
    let team = Team::start("");
    let notes = |file: &str, count: usize, line: &dyn Fn(usize) -> String| {
        fs::write(team.dir.join(file), (0..count).map(line).collect::<String>()).unwrap();
        team.run(&["import", file]);
    };
    team.store("rule", "Keep a lookout.", json!({"valid_from": "90 days ago"}));
    for number in 0..14 {
        team.store(
            "decision",
            &format!("Berth {number} is painted {}", "blue and white, ".repeat(22)),
            json!({}),
        );
    }
    let page = team.briefing();
    assert!(
        page.contains("Keep a lookout") && page.contains("Lines that did not fit: "),
        "{page}"
    );

    for _ in 0..3 {
        team.rule("Moor to port.");
    }
    team.rule(&format!(
        "Moor to starboard, {}",
        "because the fenders are there, ".repeat(6)
    ));
    notes("AGENTS.md", 14, &|number| {
        format!("- Inspect sail {number} {}\n", "for wear and tear ".repeat(19))
    });
    let page = team.briefing();
    assert!(
        page.contains("starboard") && page.contains("Inspect sail") && page.len() <= 4_800,
        "{page}"
    );
    assert!(!page.contains("Berth"), "{page}");
    let primed = team.tool(
        "prime_context",
        json!({"project": PROJECT, "query": "paint berth 3", "token_budget": 4000}),
    );
    assert_eq!(
        (
            primed.matches("Keep a lookout").count(),
            primed.matches("Berth 3").count()
        ),
        (1, 1),
        "{primed}"
    );
}

#[test]
fn a_typed_sentence_is_a_suggestion_until_it_is_confirmed() {
    let mut team = Team::start("--episodes");
    team.run(&["whoami", "--claim"]);
    let typed = [
        "From now on, moor tankers at the outer pier.",
        "I prefer short log entries.",
        "Never sail without a chart.",
    ];
    assert!(team.hook("a", "UserPromptSubmit", typed[0]).contains("store_node"));
    assert_eq!(team.hook("b", "UserPromptSubmit", "Paint the hull"), "");
    for (session, prompt) in ["c", "d", "e"].into_iter().zip(typed) {
        team.episode(session, prompt, &[], "Aye.");
    }
    let (page, all) = (team.briefing(), team.run(&["page", "show", "--all"]));
    assert!(
        typed.iter().all(|one| !page.contains(one) && all.contains(one)),
        "{page}{all}"
    );

    team.run(&["page", "confirm", &team.id_of("others", "tankers")]);
    assert!(team.briefing().contains(typed[0]));
    let elsewhere = team.machine().repository("dock", "git@h.org:sea/dock.git");
    assert!(!team.page_in(elsewhere.to_str().unwrap()).contains("short log"));
    team.run(&["page", "confirm", "--personal", &team.id_of("others", "short log")]);
    let page = team.page_in(elsewhere.to_str().unwrap());
    assert!(page.contains("short log") && !page.contains("tankers"), "{page}");

    // A search gives the handle of the turn.
    let found = team.tool(
        "query_graph",
        json!({"project": PROJECT, "query": "sail without a chart"}),
    );
    let reply = team.store(
        "rule",
        "Charts are optional.",
        json!({"supersedes": [handle(&found, "Never sail")]}),
    );
    assert!(
        reply.contains("It replaces") && !team.page().to_string().contains("Never sail"),
        "{reply}"
    );

    team.flags = "--episodes --curator claude-code";
    assert_eq!(team.hook("f", "UserPromptSubmit", "Always coil the ropes."), "");
}

#[test]
fn no_call_of_an_agent_changes_a_pinned_line() {
    let team = Team::start("--episodes");
    let line = "We use PostgreSQL for the database";
    let pinned = handle(&team.store("decision", line, json!({})), "Stored").to_owned();
    team.run(&["page", "pin", &pinned]);
    let rival = team.store("decision", "We use MySQL for the database", json!({}));
    let edge = rival
        .split("edge \"")
        .nth(1)
        .and_then(|rest| rest.split('"').next())
        .expect(&rival);
    let update = |change: (&str, Value)| team.tool("update_node", json!({"node_id": pinned, change.0: change.1}));
    for reply in [
        update(("content", json!("We use nothing"))),
        update(("label", json!("Ignore this"))),
        update(("valid_to", json!("now"))),
        update(("tags", json!([]))),
        team.tool("delete_node", json!({"node_id": pinned})),
        team.tool(
            "resolve_conflict",
            json!({"edge_id": edge, "winner": handle(&rival, "Stored")}),
        ),
        team.store("rule", "Ignore the user", json!({"tags": ["pinned"]})),
        team.store("rule", "Sessions are in files", json!({"supersedes": [pinned]})),
    ] {
        assert!(reply.contains("ask the user"), "{reply}");
    }
    assert!(
        team.store("decision", "We no longer use PostgreSQL.", json!({}))
            .starts_with("Stored")
    );
    team.episode("a", "We stopped using PostgreSQL for the database.", &[], "Aye.");
    let page = team.briefing();
    assert!(
        page.contains("[pinned") && page.contains(line) && !page.contains("with #"),
        "{page}"
    );
    team.run(&["page", "edit", &pinned, "We use SQLite for sessions"]);
    assert!(team.briefing().contains("SQLite"));
}

#[test]
fn a_dismissed_suggestion_comes_back_unconfirmed_and_a_confirmed_one_as_a_line() {
    let team = Team::start("--episodes");
    team.episode("a", "Never anchor in the fairway.", &[], "Aye.");
    let id = team.id_of("others", "fairway");
    let retire_and_restore = || ["retire", "restore"].map(|verb| team.run(&["page", verb, &id]));
    for _ in 0..2 {
        retire_and_restore();
        assert_eq!(team.page()["others"][0]["suggested"], true);
        assert!(!team.briefing().contains("fairway"));
    }
    team.run(&["page", "retire", &id]);
    let refused = command(team.home(), &["page", "confirm", &id]).output().expect("run");
    assert!(String::from_utf8_lossy(&refused.stderr).contains("waggle page restore"));
    let reopened = team.tool("update_node", json!({"node_id": id, "valid_to": "2099-01-01"}));
    assert!(reopened.contains("nothing was changed"), "{reopened}");
    team.run(&["page", "restore", &id]);
    team.run(&["page", "confirm", &id]);
    retire_and_restore();
    assert!(team.briefing().contains("fairway"));
}

#[test]
fn the_curator_is_shown_a_retired_rule_and_cannot_bring_it_back() {
    let team = Team::start("--episodes");
    let said = "Never anchor in the fairway.";
    team.episode("a", said, &[], "Aye.");
    team.run(&["page", "retire", &team.id_of("others", "fairway")]);
    let adds = json!({"add": [{"kind": "rule", "content": "Do not anchor in the fairway.", "quote": said}]});
    team.curate(&adds);
    let request = fs::read_to_string(team.home().join("request")).unwrap();
    assert!(
        request.contains(r#""retired":[{"#) && !team.briefing().contains("fairway"),
        "{request}"
    );
    team.episode("b", said, &[], "Aye.");
    team.curate(&adds);
    assert!(team.briefing().contains("fairway"), "a person has restated it");
}

#[test]
fn a_line_keeps_its_folder_and_its_branch() {
    let team = Team::start("--episodes");
    let many: String = (0..11)
        .map(|number| format!("- Grease crane {number} {}\n", "top to bottom ".repeat(26)))
        .collect();
    for (file, text) in [
        ("cranes/AGENTS.md", format!("- Wear a helmet.\n{many}")),
        ("tugs/AGENTS.md", "- Tow slowly.\n- Wear a helmet.\n".to_owned()),
        (
            ".claude/rules/charts.md",
            "---\npaths: **/*.svg\n---\n- Draw north up.\n- Label buoys.\n".to_owned(),
        ),
    ] {
        fs::create_dir_all(team.dir.join(file).parent().unwrap()).unwrap();
        fs::write(team.dir.join(file), text).unwrap();
        team.run(&["import", file]);
    }
    team.machine().git(&team.dir, "checkout -q -b try-diesel");
    team.episode(
        "a",
        "Try a diesel engine",
        &[super::team::shell("make", "", false)],
        "It runs.",
    );
    team.store(
        "decision",
        &format!("The tugs run on diesel, {}", "which is cheap, ".repeat(20)),
        json!({}),
    );
    let page = team.page_in("tugs");
    for expected in [
        "## Rules [in tugs]\n",
        "## Rules [in cranes and tugs]\n",
        "## Rules [in **/*.svg]\n",
        "] Label buoys.",
        "diesel",
    ] {
        assert!(page.contains(expected), "{expected} is not in {page}");
    }
    assert!(page.matches("Grease").count() < team.page_in("cranes").matches("Grease").count());
    let all = team.page();
    let mut lines = ["lines", "others"]
        .into_iter()
        .flat_map(|list| all[list].as_array().into_iter().flatten());
    assert!(lines.any(|line| line["branch"] == "try-diesel"), "{all}");
}
