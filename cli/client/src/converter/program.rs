//! Runs another program for a limited time, and reads a limited amount of its output.

use std::io;
use std::process::Stdio;
use std::time::Duration;

use anyhow::{Result, anyhow};
use tokio::io::{AsyncRead, AsyncReadExt as _, AsyncWriteExt as _};
use tokio::process::Command;

use crate::client::block_on;

/// Of what it says about a failure.
const ERROR_BYTES_MAX: u64 = 2_048;
const VERSION_BYTES_MAX: usize = 64;

pub(crate) enum Ending {
    Done(Vec<u8>),
    /// It was stopped after this much output.
    Cut(Vec<u8>),
    /// With its exit code, and the first line of its error output.
    Failed(Option<i32>, String),
    NotInstalled,
}

/// A file is given as `input`, so that no file's name can pass for an option or an address.
pub(crate) fn run(mut command: Command, input: &[u8], time_max: Duration, bytes_max: usize) -> Result<Ending> {
    command
        .stdin(Stdio::piped())
        .stdout(Stdio::piped())
        .stderr(Stdio::piped())
        .kill_on_drop(true);
    let work = async {
        let mut child = match command.spawn() {
            Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(Ending::NotInstalled),
            child => child?,
        };
        let (out, errors) = child
            .stdout
            .take()
            .zip(child.stderr.take())
            .ok_or(io::ErrorKind::BrokenPipe)?;
        let mut pipe = child.stdin.take().ok_or(io::ErrorKind::BrokenPipe)?;
        let feed = async move {
            // A program that refuses its input may not read all of it, and its ending says why.
            drop(pipe.write_all(input).await);
            io::Result::Ok(())
        };
        let output = async {
            let output = beginning(out, bytes_max as u64 + 1).await?;
            if output.len() > bytes_max {
                child.kill().await?;
            }
            io::Result::Ok(output)
        };
        let (output, said, ()) = futures::try_join!(output, first_line(errors), feed)?;
        let status = child.wait().await?;
        io::Result::Ok(match status.success() {
            _ if output.len() > bytes_max => Ending::Cut(output),
            true => Ending::Done(output),
            false => Ending::Failed(status.code(), said),
        })
    };
    block_on(async {
        let ending = tokio::time::timeout(time_max, work).await;
        Ok(ending.map_err(|_| anyhow!("took more than {} s", time_max.as_secs()))??)
    })
}

/// The start of the first line that a program prints for an option, on either output.
pub(crate) fn first_words(name: &str, option: &str, time_max: Duration) -> Option<String> {
    let mut command = Command::new(name);
    command.arg(option).stdin(Stdio::null()).kill_on_drop(true);
    let output = block_on(async { Ok(tokio::time::timeout(time_max, command.output()).await??) }).ok()?;
    let text = String::from_utf8([output.stdout, output.stderr].concat()).ok()?;
    Some(
        text.lines()
            .next()?
            .chars()
            .filter(char::is_ascii)
            .take(VERSION_BYTES_MAX)
            .collect(),
    )
}

async fn beginning(pipe: impl AsyncRead + Unpin, bytes_max: u64) -> io::Result<Vec<u8>> {
    let mut bytes = Vec::new();
    pipe.take(bytes_max).read_to_end(&mut bytes).await?;
    Ok(bytes)
}

/// The rest is read too, so that the program does not wait.
async fn first_line(mut pipe: impl AsyncRead + Unpin) -> io::Result<String> {
    let bytes = beginning(&mut pipe, ERROR_BYTES_MAX).await?;
    tokio::io::copy(&mut pipe, &mut tokio::io::sink()).await?;
    let text = String::from_utf8_lossy(&bytes);
    Ok(text.lines().next().unwrap_or_default().to_owned())
}

#[cfg(all(test, unix))]
mod tests {
    use super::*;

    fn shell(script: &str, millis: u64) -> Result<Ending> {
        let mut command = Command::new("sh");
        command.args(["-c", script]);
        run(command, &[], Duration::from_millis(millis), 10)
    }

    #[test]
    fn a_program_is_stopped_at_either_limit() {
        assert!(matches!(shell("exec yes", 60_000), Ok(Ending::Cut(_))));
        assert!(shell("exec sleep 600", 50).is_err_and(|error| error.to_string().contains("took more")));
        let failed = shell("echo why >&2; exit 3", 60_000);
        assert!(matches!(failed, Ok(Ending::Failed(Some(3), why)) if why == "why"));
    }
}
