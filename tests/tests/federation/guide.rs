//! Runs the `sh` blocks of the federation guide as they are written.

use anyhow::{Context, Result};
use waggle_tests::workspace;

use crate::deploying_page::{pasted, run};

/// The part on a second office, and the rest.
fn parts() -> Result<(String, String)> {
    let page = std::fs::read_to_string(workspace::root().join("docs/operate/federation.md"))?;
    let (office, rest) = page.split_once("## Join two sites").context("no such heading")?;
    Ok((office.to_owned(), rest.to_owned()))
}

#[test]
fn the_guide_works_as_it_is_written() -> Result<()> {
    let (_, page) = parts()?;
    let output = run(&pasted(&page))?;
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

#[test]
fn two_single_servers_join_by_the_guide() -> Result<()> {
    let (page, _) = parts()?;
    let mut steps = String::new();
    for (number, block) in pasted(&page).split("# In ").enumerate().skip(1) {
        steps += &format!("cat > {number}.sh <<'END'\n# {block}END\n");
    }
    steps += &format!(
        "script='{}'\n",
        workspace::root()
            .join("tests/tests/federation/second_office.sh")
            .display()
    );
    steps += r#"
        paris=127.0.0.1:7711 tokyo=127.0.0.1:7721
        export PARIS_PORT=${paris#*:} TOKYO_PORT=${tokyo#*:}
        if unshare -rn ip link add one type veth peer name other; then unshare -rn bash "$script" namespaces
        else bash "$script" loopback; fi"#;
    let output = run(&steps)?;
    for wanted in ["was not accepted", "Join on these terms?", "Joined paris", ".all sales"] {
        assert!(output.contains(wanted), "{wanted}: {output}");
    }
    Ok(())
}
