//! Runs the built binary.

use std::path::Path;
use std::process::{Command, Output, Stdio};

/// The binary, with a home of its own and none of the developer's settings.
pub(crate) fn waggle(home: &Path) -> Command {
    let mut command = waggle_launcher::isolated(Path::new(env!("CARGO_BIN_EXE_waggle")), home);
    command.stdin(Stdio::null());
    command
}

pub(crate) fn run(home: &Path, arguments: &[&str]) -> Output {
    waggle(home).args(arguments).output().expect("start the binary")
}

pub(crate) fn stdout(output: &Output) -> String {
    String::from_utf8_lossy(&output.stdout).into_owned()
}

pub(crate) fn stderr(output: &Output) -> String {
    String::from_utf8_lossy(&output.stderr).into_owned()
}
