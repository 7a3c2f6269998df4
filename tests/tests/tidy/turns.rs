//! Readers get the text of a turn from `waggle_recall::turns`, so that no two of them disagree on what was deleted.

use std::fs;

use anyhow::Result;
use waggle_tests::workspace::root;

use super::repository::{report, tracked_files};

const READERS: [&str; 2] = ["node/recall/src/", "node/server/src/rpc/"];
const MODULE: &str = "node/recall/src/turns";
/// What gives a whole text, or blanks one.
const CALLS: [&str; 5] = [
    "rows.turn(",
    "trash.turn(",
    ".turns_after(",
    "without_deleted(",
    "deleted_spans(",
];
/// The files that make such calls, how many, and why no reader gets the result.
#[rustfmt::skip]
const EXCEPTIONS: &[(&str, usize, &str)] = &[
    ("briefing/memo.rs", 1, "It caches offsets, which are then read through the module."),
    ("briefing/statements.rs", 1, "The same."),
    ("briefing/profile.rs", 1, "It decides whether a live memory's words were pasted."),
    ("briefing/relevance.rs", 2, "The same, and a sentence that `is_intact` has checked."),
    ("rpc/curation.rs", 1, "It recognises an activity."),
    ("rpc/curation/evidence.rs", 3, "It checks a curator's quotes, and refuses a deleted one."),
    ("rpc/curation/read.rs", 2, "`shown` blanks them."),
    ("rpc/erasure/trash.rs", 2, "The list blanks them, and the scan only counts."),
    ("rpc/hidden_matches.rs", 1, "It only counts matches."),
    ("rpc/forget/arrivals.rs", 1, "It compares with what was deleted."),
    ("rpc/forget/plan.rs", 1, "It finds the spans to hide."),
    ("rpc/forget/rules.rs", 1, "The same."),
    ("rpc/handoff/extraction.rs", 1, "It is blanked at once."),
    ("rpc/handoff/input.rs", 1, "It recognises a message that is sent again."),
    ("rpc/handoff/sequence.rs", 3, "The same."),
    ("rpc/lines.rs", 1, "It reads the branch of an activity."),
    ("rpc/replay.rs", 1, "It is blanked at once."),
    ("rpc/transfer/import/records.rs", 2, "It recognises a turn that is imported again."),
    ("rpc/transfer/list.rs", 2, "They are blanked at once."),
];

#[test]
fn only_one_module_gives_readers_the_text_of_a_turn() -> Result<()> {
    let mut problems = Vec::new();
    for file in tracked_files()? {
        let path = file.to_string_lossy();
        let is_reader = READERS.iter().any(|folder| path.starts_with(folder));
        if !is_reader || !path.ends_with(".rs") || path.contains("tests") || path.starts_with(MODULE) {
            continue;
        }
        let text = fs::read_to_string(root().join(&file))?;
        let code = text.split("\n#[cfg(test)]\nmod tests {").next().unwrap_or_default();
        let code = String::from_iter(code.split_whitespace());
        let calls: usize = CALLS.iter().map(|call| code.matches(call).count()).sum();
        let exception = EXCEPTIONS.iter().find(|(name, ..)| path.ends_with(name));
        let allowed = exception.map_or(0, |(_, count, _)| *count);
        if calls != allowed {
            problems.push(format!(
                "{path} reads whole turns {calls} times, not {allowed}; use {MODULE}.rs"
            ));
        }
    }
    report(problems)
}
