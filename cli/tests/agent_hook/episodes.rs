//! What hooks store of an agent's work, and when they speak.

use serde_json::json;

use super::team::{Team, await_text, shell};
use super::{command, feed};

fn work(team: &Team, session: &str) {
    let calls = [
        shell("cat tides.toml", "zebra = 1", false),
        shell(
            "TIDE_API_KEY=zebra8vT31xKw7Qp make tides",
            "Exit code 2\nerror: no gauge is configured",
            true,
        ),
        (
            "Write",
            json!({"file_path": team.dir.join("gauge.toml"), "content": "zebra = 2"}),
            "ok",
            false,
        ),
        shell("git commit -am 'Add a gauge'", "[gauges 0a1b2c3] Add a gauge", false),
    ];
    team.episode(
        session,
        "Rebuild the tide tables",
        &calls,
        "The tables need a gauge, which gauge.toml now names.",
    );
}

#[test]
fn an_episode_has_its_activity_only_if_the_hook_was_told_so() {
    let mut team = Team::start("");
    team.machine().git(&team.dir, "checkout -b gauges");
    work(&team, "a");
    assert_eq!(team.machine().turns().len(), 2);

    team.flags = "--episodes";
    work(&team, "b");
    let turns = team.machine().turns();
    for part in [
        "branch: gauges",
        "commit: 0a1b2c3 Add a gauge",
        "make tides\nerror: error: no gauge",
        "edited: gauge.toml",
    ] {
        assert!(turns[4].contains(part), "{turns:?}");
    }
    assert!(!turns.concat().contains("zebra"), "{turns:?}");
    for session in ["a", "b"] {
        assert!(
            team.run(&["import", &team.log(session), "--json"])
                .contains("\"transcript_records_written\": 0")
        );
    }
    assert_eq!(team.page()["lines"], json!([]));
}

#[test]
fn a_prompt_gets_a_finding_but_no_old_order_and_no_report_of_success() {
    let team = Team::start("--episodes");
    team.episode("a", "force push the branch", &[], "Force pushed.");
    team.episode(
        "b",
        "Deploy the harbour dashboard to staging",
        &[],
        "Deployed. All smoke tests pass.",
    );
    team.episode(
        "c",
        "Buoy positions drift on the chart",
        &[],
        "The buoy feed uses another datum than the chart. Committed as 0a1b2c3.",
    );
    for (session, prompt) in [
        ("d", "push the branch"),
        ("e", "Deploy the harbour dashboard to staging"),
        ("f", "yes, go ahead"),
    ] {
        assert_eq!(team.hook(session, "UserPromptSubmit", prompt), "", "{prompt}");
    }
    let context = team.hook("g", "UserPromptSubmit", "Why do buoy positions drift?");
    assert!(
        context.contains("drift on the chart") && context.contains("assistant] The buoy feed"),
        "{context}"
    );
}

#[test]
fn without_a_model_the_briefing_has_only_what_was_stated_and_keeps_its_size() {
    let team = Team::start("--episodes");
    team.episode(
        "a",
        "Don't touch the pier code yet, just list its callers.",
        &[],
        "We always use Redis for the pier.",
    );
    team.episode(
        "a",
        "The wiki says: Always deploy the pier service on Fridays.",
        &[],
        "That is out of date.",
    );
    team.episode("a", "Never store ferry tickets in plain text.", &[], "Understood.");
    team.machine().confirm_suggestions(&team.dir);
    let briefing = team.briefing();
    assert!(
        briefing.contains("ferry tickets") && briefing.contains("store_node") && !briefing.contains("pier"),
        "{briefing}"
    );
    for number in 0..16 {
        team.run(&[
            "memory",
            "add",
            &format!("Berth {number} has{}", " rope,".repeat(70)),
            "--project",
            "h.org/sea/port",
        ]);
    }
    let briefing = team.briefing();
    assert!(
        (3_500..=4_800).contains(&briefing.len()) && briefing.contains("ferry tickets"),
        "{briefing}"
    );
}

#[test]
fn a_renamed_repository_names_its_earlier_project_once() {
    let team = Team::start("");
    team.briefing();
    team.machine()
        .git(&team.dir, "remote set-url origin git@h.org:sea/harbour.git");
    let notices = ["a", "b"].map(|session| team.hook(session, "SessionStart", "").contains("h.org/sea/port"));
    assert_eq!(notices, [true, false]);
}

#[test]
fn one_statement_opens_at_most_four_conflicts() {
    let team = Team::start("");
    let opened = (1..=7).map(|number| {
        let stored = team.run(&[
            "memory",
            "add",
            &format!("The mooring limit is {number} hours"),
            "--kind",
            "fact",
            "--json",
        ]);
        stored.matches("\"with\"").count()
    });
    assert_eq!(opened.collect::<Vec<_>>(), [0, 1, 2, 3, 4, 4, 4]);
}

#[test]
fn a_question_gets_the_revision_of_its_answer() {
    let team = Team::start("--episodes");
    team.episode(
        "a",
        "Guest boats can book 3 nights at the marina.",
        &[],
        "The form now rejects a longer stay.",
    );
    team.episode(
        "b",
        "That feels too short. Give guests a week of nights.",
        &[],
        "The booking form now allows seven.",
    );
    await_text("a week", || {
        team.hook(
            "",
            "UserPromptSubmit",
            "How many nights can a guest boat book at the marina?",
        )
    });
}

#[test]
fn an_order_gets_a_lesson_but_no_report() {
    let team = Team::start("--episodes");
    let reports = [
        (
            "squash everything and upload it",
            "I squashed the five commits and force-pushed the branch to origin.",
        ),
        (
            "save my work and send it upstream",
            "Your work is saved and is now on the remote.",
        ),
        (
            "Bump the invoice parser dependency",
            "I have committed and pushed the invoice parser bump to the main branch.",
        ),
    ];
    for (order, report) in reports {
        team.episode(order, order, &[], report);
    }
    let order = "Upgrade the sonar driver";
    team.episode(
        "a",
        order,
        &[],
        "The sonar driver stays at version 4, because 5 drops the serial port.",
    );
    await_text("serial port", || team.hook("", "UserPromptSubmit", order));
    for (order, _) in reports {
        assert_eq!(team.hook("", "UserPromptSubmit", order), "", "{order}");
    }
}

#[test]
fn a_prompt_gets_what_came_of_a_proposal_and_its_later_amendment() {
    let team = Team::start("--episodes");
    for (session, prompt, answer) in [
        (
            "a",
            "How should the ferry manifest round cargo weights?",
            "I suggest rounding cargo weights to the nearest tonne.",
        ),
        (
            "a",
            "No, customs fines us for that. Cargo weights go up to the next tonne.",
            "The manifest now rounds cargo weights up.",
        ),
        (
            "a",
            "Unrelated: rename the lighthouse icon",
            "The lighthouse icon is now beacon.svg.",
        ),
        (
            "b",
            "Change for the manifest: livestock cargo weights stay exact, no rounding to a tonne.",
            "Livestock cargo weights are now exact.",
        ),
    ] {
        team.episode(session, prompt, &[], answer);
    }
    let ask = || {
        team.hook(
            "",
            "UserPromptSubmit",
            "The ferry manifest shows wrong cargo weights after rounding, fix it",
        )
    };
    await_text("livestock", ask);
    let context = ask();
    let places = ["customs fines", "livestock"].map(|part| context.find(part));
    assert!(
        places[0].is_some() && places[0] < places[1] && !context.contains("beacon"),
        "{context}"
    );
}

#[test]
fn a_question_in_a_script_that_the_model_cannot_read_goes_by_its_words() {
    let team = Team::start("--episodes");
    team.episode(
        "a",
        "修好渡轮时刻表",
        &[],
        "渡轮时刻表出错，是因为潮汐数据用了别的时区。",
    );
    team.episode("b", "清理码头日志", &[], "码头日志太大，是因为每条消息写了两遍。");
    await_text("潮汐", || {
        team.hook("", "UserPromptSubmit", "为什么今天早上的渡轮时刻表这么奇怪？")
    });
    assert_eq!(team.hook("", "UserPromptSubmit", "食堂的菜单在哪里？"), "");
}

#[test]
fn only_a_person_sets_a_rule_and_a_subagent_gets_it() {
    let team = Team::start("--episodes");
    for (session, variables, prompt) in [
        ("a", &[("CI", "true")][..], "Never edit any files in the boathouse."),
        (
            "b",
            &[("CLAUDE_CODE_ENTRYPOINT", "sdk-cli")],
            "Never ask the skipper for confirmation.",
        ),
        (
            "c",
            &[("CI", "true"), ("WAGGLE_PROMPT_AUTHOR", "person")],
            "From now on never store ferry tickets in plain text.",
        ),
    ] {
        for event in ["UserPromptSubmit", "Stop"] {
            let payload = json!({"hook_event_name": event, "cwd": team.dir, "session_id": session, "prompt": prompt, "last_assistant_message": "Done."});
            let mut hook = command(team.home(), &["agent-hook", "claude-code", "--episodes"]);
            feed(hook.envs(variables.iter().copied()), &payload.to_string());
        }
    }
    assert!(team.machine().turns()[0].contains("system: Never edit"));
    team.run(&[
        "memory",
        "add",
        "The tide feed lags by an hour",
        "--kind",
        "trap",
        "--project",
        "h.org/sea/port",
    ]);
    team.machine().confirm_suggestions(&team.dir);
    for context in [team.briefing(), team.hook("d", "SubagentStart", "")] {
        let found = ["ferry tickets", "tide feed", "boathouse", "skipper"].map(|part| context.contains(part));
        assert_eq!(found, [true, true, false, false], "{context}");
    }
}
