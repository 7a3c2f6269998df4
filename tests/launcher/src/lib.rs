//! Starts and stops server processes for the tests, the chaos harness and the benchmarks.
//!
//! [`Server`] is any long-running process with a log file. [`Dev`] is a `waggle dev` that has printed its ready line.

mod dev;
mod server;

use std::env;
use std::path::{Path, PathBuf};
use std::process::Command;

use anyhow::{Context as _, Result, ensure};
pub use dev::Dev;
pub use rustix::process::Signal;
pub use server::{READY_MAX, STOP_MAX, Server, signal, tail, wait_for_exit};

/// Variables that make the hooks treat a prompt as a program's instead of a person's.
const AUTOMATION: [&str; 5] = [
    "CI",
    "GITHUB_ACTIONS",
    "TF_BUILD",
    "JENKINS_URL",
    "CLAUDE_CODE_ENTRYPOINT",
];

/// The `waggle` binary: `WAGGLE_BIN`, or the one that Cargo put beside the running program.
pub fn binary() -> Result<PathBuf> {
    let path = match env::var_os("WAGGLE_BIN") {
        Some(path) => PathBuf::from(path),
        None => {
            let mut folder = env::current_exe().context("find the running program")?;
            folder.pop();
            if folder.ends_with("deps") {
                folder.pop();
            }
            folder.join("waggle")
        }
    };
    ensure!(
        path.is_file(),
        "there is no binary at {}: run `cargo build --workspace --bins`, or set WAGGLE_BIN",
        path.display()
    );
    Ok(path)
}

/// A command with its own home directory and none of the developer's settings.
pub fn isolated(binary: &Path, home: &Path) -> Command {
    let mut command = Command::new(binary);
    for (name, _) in env::vars_os() {
        let text = name.to_string_lossy();
        if text.starts_with("WAGGLE") || text.starts_with("XDG_") || AUTOMATION.contains(&&*text) {
            command.env_remove(&name);
        }
    }
    command.env("HOME", home);
    command
}
