//! A temporary directory for a restored backup, and a private server on it.

use std::io::{BufRead as _, BufReader};
use std::path::Path;
use std::process::{Child, Command, Stdio};

use anyhow::{Context as _, Result};
use serde_json::Value;
use tempfile::TempDir;
use waggle_client::client::{Client, without_mcp};
use waggle_client::output::print_error;
use waggle_config::identity::DataDir;

pub(super) fn directory() -> Result<TempDir> {
    let dir = tempfile::tempdir().context("create a temporary directory")?;
    print_error(&format!(
        "if this is interrupted, delete the unencrypted copy in {}",
        dir.path().display()
    ));
    Ok(dir)
}

/// `waggle dev` on free loopback ports. It ends with this value, or with this process.
pub(super) struct Server {
    _process: Process,
    pub(super) url: String,
    pub(super) admin: Client,
}

struct Process(Child);

impl Drop for Process {
    fn drop(&mut self) {
        // Its data is about to be removed.
        drop(self.0.kill().and_then(|()| self.0.wait()));
    }
}

impl Server {
    /// Serves `data`. It sees none of this process's settings, and saves its context below `home`.
    pub(super) fn start(home: &Path, data: &Path) -> Result<Self> {
        let mut command = Command::new(std::env::current_exe().context("find this program")?);
        command
            .args([
                "dev",
                "--json",
                "--stop-with-stdin",
                "--no-jobs",
                "--listen",
                "127.0.0.1:0",
                "--data",
            ])
            .arg(data);
        for (name, _) in std::env::vars_os() {
            if name
                .to_str()
                .is_some_and(|name| name.starts_with("WAGGLE") || name.starts_with("XDG_"))
            {
                command.env_remove(name);
            }
        }
        command
            .env("HOME", home)
            .env("WAGGLE_LOG", "error")
            .stdin(Stdio::piped())
            .stdout(Stdio::piped());
        let mut process = Process(command.spawn().context("start a temporary server")?);
        let mut line = String::new();
        BufReader::new(process.0.stdout.as_mut().context("read its output")?).read_line(&mut line)?;
        let ready: Value = serde_json::from_str(&line)
            .ok()
            .context("the temporary server did not start")?;
        let url = |name: &str| ready[name].as_str().unwrap_or_default();
        Ok(Self {
            _process: process,
            url: without_mcp(url("mcp_url")).to_owned(),
            admin: Client::for_admin(url("admin_url"), &DataDir::new(data).operator_key())?,
        })
    }
}
