//! A server for the commands of a test, and commands that read their input.

use std::io::Write as _;
use std::path::Path;
use std::process::{Output, Stdio};

use waggle_launcher::Dev;

use crate::common::waggle;

/// A server that the commands find by the context that it saves in `home`.
pub(crate) fn start_dev(home: &Path) -> Dev {
    Dev::start_command(waggle(home), &home.join("data"), &[]).expect("start the server")
}

/// Runs the binary in its home with something on its input.
pub(crate) fn run_with(home: &Path, arguments: &[&str], input: &str) -> Output {
    let mut child = waggle(home)
        .args(arguments)
        .current_dir(home)
        .stdin(Stdio::piped())
        .stdout(Stdio::piped())
        .stderr(Stdio::piped())
        .spawn()
        .expect("start the command");
    // It may end before it has read everything.
    let _ = child.stdin.take().expect("its input").write_all(input.as_bytes());
    child.wait_with_output().expect("its end")
}
