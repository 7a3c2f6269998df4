//! `waggle dev` on a free loopback port.

use std::io::{BufRead as _, BufReader};
use std::path::Path;
use std::process::{ChildStdout, Command};
use std::sync::mpsc::{self, RecvTimeoutError};
use std::time::{Duration, Instant};

use anyhow::{Context as _, Result};
use serde_json::Value;
use tempfile::TempDir;

use crate::{READY_MAX, Server, Signal, binary};

/// A server that is ready, which is killed when this is dropped.
pub struct Dev {
    server: Server,
    pub mcp_url: String,
    pub admin_url: String,
    pub api_key: String,
    /// The whole ready line.
    pub ready: Value,
    /// The time from the start of the process to its ready line.
    pub ready_after: Duration,
    /// Receives the server's saved context, which would otherwise replace the developer's.
    config_home: Option<TempDir>,
}

impl Dev {
    /// Starts the binary under test with its data in `data`. The log is a file beside that, which a restart continues.
    pub fn start(data: &Path) -> Result<Self> {
        Self::start_with(data, &[])
    }

    /// With further options of `waggle dev`.
    pub fn start_with(data: &Path, options: &[&str]) -> Result<Self> {
        Self::start_in(data, options, &[])
    }

    /// With further variables in the environment of all its processes.
    pub fn start_in(data: &Path, options: &[&str], settings: &[(&str, &str)]) -> Result<Self> {
        Self::start_binary(&binary()?, data, options, settings)
    }

    /// Starts another build, such as the previous release.
    pub fn start_binary(binary: &Path, data: &Path, options: &[&str], settings: &[(&str, &str)]) -> Result<Self> {
        let config_home = tempfile::tempdir().context("create a folder for the server's context")?;
        let mut command = Command::new(binary);
        command
            .env("WAGGLE_CONFIG_HOME", config_home.path())
            .envs(settings.iter().copied());
        let mut dev = Self::start_command(command, data, options)?;
        dev.config_home = Some(config_home);
        Ok(dev)
    }

    /// Starts a command that has its environment and no arguments yet, such as one from [`crate::isolated`].
    pub fn start_command(mut command: Command, data: &Path, options: &[&str]) -> Result<Self> {
        command
            .args(["dev", "--json", "--listen", "127.0.0.1:0", "--data"])
            .arg(data)
            .args(options);
        let began = Instant::now();
        let (mut server, output) = Server::start_piped("waggle dev", &mut command, &data.with_extension("log"))?;
        let line = match first_line(output) {
            Ok(line) => line,
            Err(RecvTimeoutError::Timeout) => {
                return Err(server.failure(&format!("was not ready within {READY_MAX:?}")));
            }
            Err(RecvTimeoutError::Disconnected) => {
                let status = server.wait()?;
                return Err(server.failure(&format!("ended before it was ready ({status})")));
            }
        };
        let ready_after = began.elapsed();
        let ready: Value = serde_json::from_str(&line).with_context(|| format!("read the ready line {line:?}"))?;
        let text = |field: &str| {
            let value = ready[field].as_str().map(str::to_owned);
            value.with_context(|| format!("find {field} in the ready line {ready}"))
        };
        Ok(Self {
            server,
            mcp_url: text("mcp_url")?,
            admin_url: text("admin_url")?,
            api_key: text("api_key")?,
            ready,
            ready_after,
            config_home: None,
        })
    }

    pub fn pid(&self) -> u32 {
        self.server.pid()
    }

    pub fn signal(&self, which: Signal) -> Result<()> {
        self.server.signal(which)
    }

    /// See [`Server::kill`].
    pub fn kill_nine(mut self) -> Result<()> {
        self.server.kill().map(drop)
    }

    /// See [`Server::stop`].
    pub fn stop(self) -> Result<()> {
        self.server.stop()
    }

    /// See [`Server::errors`].
    pub fn errors(&self) -> Result<Vec<String>> {
        self.server.errors()
    }

    /// Waits for a log entry that contains `text`.
    pub fn logged(&self, text: &str) -> Result<Value> {
        self.server.logged(text)
    }
}

/// Later lines are read and discarded, so that the server never blocks on its output.
fn first_line(output: ChildStdout) -> Result<String, RecvTimeoutError> {
    let (sender, receiver) = mpsc::sync_channel(1);
    std::thread::spawn(move || {
        for line in BufReader::new(output).lines().map_while(Result::ok) {
            let _ = sender.try_send(line);
        }
    });
    receiver.recv_timeout(READY_MAX)
}
