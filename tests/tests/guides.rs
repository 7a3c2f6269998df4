//! Runs the `sh` blocks of the guides that start from nothing.

mod first_day;

use anyhow::{Context, Result, ensure};
use waggle_tests::workspace;

use crate::deploying_page::{pasted, run};

/// The page for agents, cut before each of the headings.
fn parts(headings: &[&str]) -> Result<Vec<String>> {
    let mut rest = std::fs::read_to_string(workspace::root().join("docs/guide/agents.md"))?;
    let mut parts = Vec::new();
    for heading in headings {
        let start = rest.find(heading).with_context(|| format!("no heading {heading}"))?;
        parts.push(rest.drain(..start).collect());
    }
    parts.push(rest);
    Ok(parts)
}

fn ends_with_a_line_that_has(page: &str, wanted: &str) -> Result<()> {
    let steps = pasted(page);
    let output = run(&format!("exec 2>&1\n{steps}"))?;
    ensure!(
        output.trim().lines().last().is_some_and(|line| line.contains(wanted)),
        "{output}"
    );
    Ok(())
}

#[test]
fn an_agent_with_only_the_url_finds_the_handbook() -> Result<()> {
    let parts = parts(&["## Memory for coding agents"])?;
    ends_with_a_line_that_has(&parts[0], "before ten")
}

#[test]
fn a_coding_agent_starts_with_the_rule() -> Result<()> {
    let parts = parts(&["## Name the shared projects", "## Memory for coding agents"])?;
    ends_with_a_line_that_has(&format!("{}{}", parts[0], parts[2]), "fathoms")
}
