//! Runs a program as the model: it reads the request and prints the reply.

use std::path::PathBuf;
use std::process::Stdio;
use std::time::Duration;

use anyhow::{Context as _, Result, bail, ensure};
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio::process::Command;
use waggle_domain::base::encoding::{LineEndings, decode};
use waggle_formats::redaction::redact;

use crate::context::config_home;

/// While this is set, hooks neither record nor recall.
pub(in crate::commands) const DISABLING_VARIABLE: &str = "WAGGLE_NO_HOOKS";
pub(super) const RESPONSE_BYTES_MAX: usize = 4 << 20;
const LOGGED_OUT: [&str; 5] = [
    "not logged in",
    "/login",
    "401 unauthorized",
    "auth method",
    "authentication",
];
const USAGE_LIMIT: [&str; 9] = [
    "usage limit",
    "hit your",
    "limit reached",
    "rate limit",
    "rate_limit",
    "quota",
    "too many requests",
    "resource_exhausted",
    "credit balance",
];
const MESSAGE_BYTES_MAX: usize = 300;

/// The request has reached no model, and so costs nothing.
#[derive(Debug, thiserror::Error)]
#[error("{0}")]
pub(super) struct NotSent(pub(super) String);

/// The provider refuses the account's requests for now, and charges nothing for them.
#[derive(Debug, thiserror::Error)]
#[error("{0}")]
pub(super) struct UsageLimit(String);

#[derive(Debug, thiserror::Error)]
#[error("{0}")]
pub(super) struct TimedOut(String);

/// A coding client that runs here has no repository to read, and its logs are left out of later imports.
pub(super) fn working_directory() -> Result<PathBuf> {
    let dir = config_home().context("find the home directory")?.join("curator");
    std::fs::create_dir_all(&dir).with_context(|| format!("create {}", dir.display()))?;
    let settings = dir.join(".waggle.toml");
    if !settings.exists() {
        std::fs::write(&settings, "enabled = false\n").with_context(|| format!("write {}", settings.display()))?;
    }
    Ok(dir)
}

/// Ends a program with its children, such as the rest of a pipeline.
#[cfg_attr(
    windows,
    allow(dead_code, reason = "Windows has no such groups; the program itself ends on drop")
)]
struct ProcessGroup(Option<u32>);

impl Drop for ProcessGroup {
    fn drop(&mut self) {
        #[cfg(unix)]
        if let Some(leader) = self.0.and_then(|id| rustix::process::Pid::from_raw(id.cast_signed())) {
            let _ = rustix::process::kill_process_group(leader, rustix::process::Signal::KILL);
        }
    }
}

/// `name` stands for the program in errors.
pub(super) async fn run(name: &str, mut command: Command, request: String, time_max: Duration) -> Result<String> {
    command
        .current_dir(working_directory()?)
        .env(DISABLING_VARIABLE, "1")
        .env_remove("WAGGLE_KEY");
    command
        .stdin(Stdio::piped())
        .stdout(Stdio::piped())
        .stderr(Stdio::piped())
        .kill_on_drop(true);
    // At a terminal it stays in our group, so that Ctrl-C reaches it.
    #[cfg(unix)]
    if !std::io::IsTerminal::is_terminal(&std::io::stdin()) {
        command.process_group(0);
    }
    let mut child = command
        .spawn()
        .map_err(|error| NotSent(format!("start {name}: {error}")))?;
    let mut group = ProcessGroup(child.id());
    let pipes = child.stdin.take().zip(child.stdout.take()).zip(child.stderr.take());
    let ((mut stdin, stdout), mut stderr) = pipes.context("open its pipes")?;
    let (mut reply, mut complaints) = (Vec::new(), Vec::new());
    let exchange = async {
        // A program that does not read all of it says so by its reply or its exit code.
        let write = async move {
            drop(stdin.write_all(request.as_bytes()).await);
            anyhow::Ok(())
        };
        let read = async {
            stdout
                .take(RESPONSE_BYTES_MAX as u64 + 1)
                .read_to_end(&mut reply)
                .await?;
            ensure!(
                reply.len() <= RESPONSE_BYTES_MAX,
                "the reply has more than {RESPONSE_BYTES_MAX} bytes"
            );
            Ok(child.wait().await?)
        };
        // A server that the program started may keep this pipe open, so its end is not awaited.
        let listen = async {
            while stderr.read_buf(&mut complaints).await.is_ok_and(|count| count > 0) {
                complaints.drain(..complaints.len().saturating_sub(16 * MESSAGE_BYTES_MAX));
            }
            std::future::pending().await
        };
        tokio::select! {
            biased;
            never = listen => never,
            done = async { tokio::try_join!(write, read) } => done,
        }
    };
    let Ok(done) = tokio::time::timeout(time_max, exchange).await else {
        bail!(TimedOut(format!("{name} did not finish in {} s", time_max.as_secs())));
    };
    let ((), status) = done?;
    group.0 = None;
    if !status.success() {
        let cause = format!(
            "{name} failed: {status}: {}",
            last_words(&[complaints, reply].join(&b' '))
        );
        let shows = |signs: &[&str]| signs.iter().any(|sign| cause.to_lowercase().contains(sign));
        return Err(if shows(&USAGE_LIMIT) {
            UsageLimit(cause).into()
        } else if shows(&LOGGED_OUT) {
            NotSent(cause).into()
        } else {
            anyhow::anyhow!(cause)
        });
    }
    Ok(decode(&reply, LineEndings::Keep)?)
}

fn last_words(output: &[u8]) -> String {
    let text = redact(&String::from_utf8_lossy(output))
        .text
        .split_whitespace()
        .collect::<Vec<_>>()
        .join(" ");
    text[text.floor_char_boundary(text.len().saturating_sub(MESSAGE_BYTES_MAX))..].to_owned()
}
