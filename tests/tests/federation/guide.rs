//! Runs the `sh` blocks of the federation guide as they are written.

use anyhow::Result;
use waggle_tests::workspace;

use crate::deploying_page::{pasted, run};

#[test]
fn the_guide_works_as_it_is_written() -> Result<()> {
    let output = run(&pasted(&std::fs::read_to_string(
        workspace::root().join("docs/operate/federation.md"),
    )?))?;
    assert!(
        output
            .lines()
            .any(|line| line.contains("deploys on Fridays") && line.ends_with("paris")),
        "{output}"
    );
    for wanted in [
        "Joined paris",
        "Dry run",
        "REPAIRED",
        "The quarantine is empty",
        "Removed tokyo",
    ] {
        assert!(output.contains(wanted), "{wanted}: {output}");
    }
    Ok(())
}
