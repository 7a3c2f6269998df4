//! The tags that store a memory's attributes are spelled in one module, so that no two lists of them can disagree.

use std::fs;

use anyhow::Result;
use waggle_tests::workspace::root;

use super::repository::{report, tracked_files};

const MODULE: &str = "lib/domain/src/graph/attributes/tags.rs";
const TAGS: &str =
    "constraint curated decomposed demoted from-output model-worded negated observed pinned requirement todo trap";
/// Where one of them is a word in another sense: a field, a value of the API, or English.
const OTHER_SENSES: [(&str, &str); 8] = [
    ("cli/client/src/commands/curate/operations.rs", "demoted todo trap"),
    ("cli/client/src/commands/curate/report.rs", "curated"),
    ("cli/client/src/commands/memory.rs", "trap"),
    ("cli/client/src/commands/page.rs", "pinned"),
    ("gateway/src/arguments/node_type.rs", "trap"),
    ("lib/language/src/read/lead_in.rs", "constraint requirement"),
    ("lib/language/src/text/speaker.rs", "todo"),
    // The original Waggle's tags, which its files keep whatever we store.
    ("lib/formats/src/waggle/node.rs", "decomposed observed"),
];

#[test]
fn only_one_module_spells_the_special_tags() -> Result<()> {
    let mut problems = Vec::new();
    for file in tracked_files()? {
        let path = file.to_string_lossy();
        let is_product =
            path.contains("/src/") && file.extension().is_some_and(|it| it == "rs") && !path.contains("tests");
        if !is_product || path == MODULE {
            continue;
        }
        let text = fs::read_to_string(root().join(&file))?;
        let code = text.split("\n#[cfg(test)]\nmod tests {").next().unwrap_or_default();
        let allowed = OTHER_SENSES
            .iter()
            .find(|(other, _)| *other == path)
            .map_or("", |(_, words)| words);
        let tags = TAGS
            .split(' ')
            .filter(|tag| !allowed.split(' ').any(|word| word == *tag));
        for literal in tags.map(|tag| format!("\"{tag}\"")).chain(["\"speaker:".to_owned()]) {
            if code
                .lines()
                .any(|line| !line.trim_start().starts_with("//") && line.contains(&literal))
            {
                problems.push(format!("{path} has {literal}; use MemoryAttributes or {MODULE}"));
            }
        }
    }
    report(problems)
}
