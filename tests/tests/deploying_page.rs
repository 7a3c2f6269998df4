//! docs/operate/deploying.md, pasted as it stands into a shell in an empty directory, up to the loss of a node. Only the ports
//! are others.

use std::fs;
use std::net::TcpListener;
use std::process::Command;

use anyhow::{Context, Result, ensure};
use waggle_tests::workspace;

/// A cluster is made, waits for its copies, and loses a node; on a machine that is busy with other tests.
const SECONDS_MAX: u32 = 300;
/// The ports of the page are these two digits and two more.
const PORTS: &str = "127.0.0.1:77";
const USED: [u16; 12] = [1, 2, 11, 12, 13, 14, 21, 22, 23, 24, 31, 32];

/// The shell blocks before the load balancer section.
pub(crate) fn pasted(page: &str) -> String {
    let (page, _) = page.split_once("\n## Load balancer").unwrap_or((page, ""));
    let blocks = page.split("```sh\n").skip(1);
    blocks.filter_map(|block| block.split("```").next()).collect()
}

/// Other first digits, so that the test is in nobody's way.
fn free_ports() -> Result<String> {
    let free = |hundreds: &u16| {
        USED.iter()
            .all(|port| TcpListener::bind(("127.0.0.1", hundreds * 100 + port)).is_ok())
    };
    let hundreds = (150..320).find(free).context("find free ports")?;
    Ok(format!("127.0.0.1:{hundreds}"))
}

#[test]
fn the_page_about_deploying_works_as_it_is_written() -> Result<()> {
    let page = fs::read_to_string(workspace::root().join("docs/operate/deploying.md"))?;
    let steps = pasted(&page);
    ensure!(
        steps.contains("waggle shard verify") && steps.contains(PORTS),
        "the page has other steps now"
    );
    let said = run(&steps)?;
    // The second memory, which has no project, is stored while a node is dead.
    for wanted in ["The billing service deploys on Fridays", "in all projects"] {
        ensure!(said.contains(wanted), "'{wanted}' is missing: {said}");
    }
    Ok(())
}

/// Runs the steps of a page in an empty directory, and returns their output.
pub(crate) fn run(steps: &str) -> Result<String> {
    let steps = steps.replace(PORTS, &free_ports()?);
    let folder = tempfile::tempdir()?;
    // Whoever pastes sees each failure; here the first one ends it. The processes go with the shell.
    let script = format!("set -euo pipefail\ntrap 'kill -9 $(cat ./*.pid) 2> /dev/null || true' EXIT\n{steps}\n");
    fs::write(folder.path().join("steps.sh"), script)?;
    let binaries = workspace::binary()?
        .parent()
        .context("the folder of the binary")?
        .to_owned();
    let path = std::env::var("PATH").unwrap_or_default();
    let ran = Command::new("timeout")
        .args([&SECONDS_MAX.to_string(), "bash", "steps.sh"])
        .current_dir(folder.path())
        // A developer has settings and clients of their own.
        .env_clear()
        .env("PATH", format!("{}:{path}", binaries.display()))
        .env("HOME", folder.path().join("home"))
        .env("WAGGLE_CONFIG_HOME", folder.path())
        .output()
        .context("run the steps")?;
    let said = format!(
        "{}{}",
        String::from_utf8_lossy(&ran.stdout),
        String::from_utf8_lossy(&ran.stderr)
    );
    ensure!(ran.status.success(), "{}: {said}", ran.status);
    Ok(said)
}
