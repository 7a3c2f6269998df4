//! The manual's tables of metrics are made from the help texts. `UPDATE=1` writes them; without it the test compares.

use std::collections::BTreeMap;
use std::fmt::Write as _;
use std::path::Path;

use anyhow::{Context, Result, ensure};
use waggle_tests::workspace::root;

use super::repository::read;

const PAGE: &str = "docs/reference/metrics.md";
const HEADER: &str = "| Metric | Meaning |\n|---|---|\n";
/// The file of each table, in the order of the page.
const SOURCES: [&str; 4] = [
    "node/server/src/telemetry.rs",
    "gateway/src/metric.rs",
    "cli/runtime/src/observe.rs",
    "node/federation/src/telemetry.rs",
];

/// Each metric's name with the sentence that follows it. A constant may stand for the name.
fn help_texts(source: &str) -> BTreeMap<String, String> {
    let mut text = source.to_owned();
    for line in source.lines() {
        let definition = line
            .strip_prefix("const ")
            .and_then(|rest| rest.split_once(": &str = "));
        let Some((constant, value)) = definition else { continue };
        let value = value.trim_end_matches(';');
        for before in ['(', ' '] {
            text = text.replace(&format!("{before}{constant},"), &format!("{before}{value},"));
        }
    }
    let literals = Vec::from_iter(text.split('"').skip(1).step_by(2));
    let mut found = BTreeMap::new();
    for pair in literals.windows(2) {
        if pair[0].starts_with("waggle_") && pair[1].ends_with('.') {
            found.insert(pair[0].to_owned(), pair[1].to_owned());
        }
    }
    found
}

#[test]
fn the_reference_page_has_the_help_texts() -> Result<()> {
    let written = read(Path::new(PAGE))?;
    let parts = Vec::from_iter(written.split(HEADER));
    ensure!(
        parts.len() == SOURCES.len() + 1,
        "{PAGE} needs one table for each of {SOURCES:?}"
    );
    let mut page = parts[0].to_owned();
    for (source, part) in SOURCES.iter().zip(&parts[1..]) {
        page += HEADER;
        for (name, help) in help_texts(&read(Path::new(source))?) {
            writeln!(page, "| `{name}` | {help} |")?;
        }
        let (_, rest) = part.split_once("\n\n").context("a paragraph must follow each table")?;
        write!(page, "\n{rest}")?;
    }
    if std::env::var_os("UPDATE").is_some() {
        return std::fs::write(root().join(PAGE), page).context("write the page");
    }
    ensure!(page == written, "{PAGE} is stale: run make generate");
    Ok(())
}
