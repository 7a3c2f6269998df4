//! The briefing that the README shows.

use serde_json::json;

use super::people::colleague;
use super::team::Team;
use super::{command, feed};

/// A test cannot wait for days, so ages are left out of the comparison.
fn without_ages(briefing: &str) -> Vec<String> {
    let strip = |line: &str| match line.strip_prefix("- [") {
        Some(rest) => rest.split_once("] ").map_or(rest, |(_, text)| text).to_owned(),
        None => line.to_owned(),
    };
    briefing.lines().map(strip).collect()
}

#[test]
fn the_readme_shows_what_the_hook_prints() {
    let team = Team::start("");
    for (name, kind, text) in [
        ("Ana", "rule", "Give depths in fathoms, not metres."),
        (
            "Ben",
            "trap",
            "The chart tests fail with a stale tide table; run make tables first.",
        ),
    ] {
        let mut add = command(
            team.home(),
            &[
                "memory",
                "add",
                text,
                "--kind",
                kind,
                "--project",
                "h.org/sea/port",
                "--json",
            ],
        );
        feed(add.env("WAGGLE_KEY", colleague(&team, name).key.expect("a key")), "");
    }
    let output = colleague(&team, "Cy").hook(&team.dir, "new", "SessionStart", json!({}));
    let printed = output["hookSpecificOutput"]["additionalContext"]
        .as_str()
        .and_then(|text| Some(text.split_once('\n')?.1))
        .expect("a briefing after the line that names the project");

    let readme = std::fs::read_to_string(concat!(env!("CARGO_MANIFEST_DIR"), "/../README.md")).expect("the README");
    let shown = readme.split("```").find_map(|block| block.strip_prefix("text\n"));
    let shown = shown.expect("its first block of text");
    assert_eq!(
        without_ages(shown),
        without_ages(printed),
        "the hook prints:\n{printed}"
    );
}
