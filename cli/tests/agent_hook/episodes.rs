//! What hooks store of an agent's work, and when they speak.

use serde_json::json;

use super::team::{Team, await_text, shell};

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
            team.run(&["import", &team.log(session)])
                .contains("transcript_records_written: 0")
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
        context.contains("drift on the chart → assistant: The buoy feed") && !context.contains("0a1b2c3"),
        "{context}"
    );
    assert_eq!(context.lines().count(), 2, "{context}");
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
