//! Runs the `sh` blocks of the guides that start from nothing.

mod first_day;

use anyhow::{Result, ensure};
use waggle_tests::workspace;

use crate::deploying_page::{pasted, run};

fn ends_with_a_line_that_has(page: &str, wanted: &str) -> Result<()> {
    let steps = pasted(&std::fs::read_to_string(workspace::root().join(page))?);
    let output = run(&format!("exec 2>&1\n{steps}"))?;
    ensure!(
        output.trim().lines().last().is_some_and(|line| line.contains(wanted)),
        "{output}"
    );
    Ok(())
}

#[test]
fn an_agent_with_only_the_url_finds_the_handbook() -> Result<()> {
    ends_with_a_line_that_has("docs/guide/shared-projects.md", "before ten")
}

#[test]
fn a_coding_agent_starts_with_the_rule() -> Result<()> {
    ends_with_a_line_that_has("docs/guide/coding-teams.md", "fathoms")
}
