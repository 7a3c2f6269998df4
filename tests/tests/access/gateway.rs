//! A gateway process with settings of its own, in front of a one-node cluster.

use std::path::Path;
use std::process::Command;
use std::time::{Duration, Instant};

use anyhow::{Context, Result, ensure};
use waggle_tests::server::{Dev, Server};
use waggle_tests::workspace;

pub(super) struct Gateway {
    pub(super) server: Server,
    pub(super) dev: Dev,
    /// host:port of the public listener.
    pub(super) address: String,
    pub(super) admin_address: String,
}

impl Gateway {
    /// `settings` are environment variables without the `WAGGLE__` prefix.
    pub(super) fn start(folder: &Path, settings: &[(&str, &str)]) -> Result<Self> {
        waggle_tests::install_tls_provider();
        let data = folder.join("data");
        let dev = Dev::start_with(&data, &["--gateways", "2", "--shards", "1"])?;
        let mut command = Command::new(workspace::binary()?);
        command
            .args(["gateway", "--stop-with-stdin", "--config"])
            .arg(data.join("config/gateway-1.toml"))
            .env("TMPDIR", folder)
            .env("WAGGLE_LOG", "info")
            .env("WAGGLE__GATEWAY__LISTEN", "127.0.0.1:0")
            .env("WAGGLE__GATEWAY__ADMIN_LISTEN", "127.0.0.1:0");
        for (name, value) in settings {
            command.env(format!("WAGGLE__{name}"), value);
        }
        let server = Server::start("gateway", &mut command, &folder.join("gateway.log"))?;
        let ready = server.logged("admin_address")?;
        Ok(Self {
            server,
            dev,
            address: ready["address"].as_str().context("the address")?.to_owned(),
            admin_address: ready["admin_address"].as_str().context("the admin address")?.to_owned(),
        })
    }
}

/// Bounds a loop that polls for a condition.
pub(super) struct Deadline(Instant);

impl Deadline {
    pub(super) fn start() -> Self {
        Self(Instant::now() + Duration::from_secs(30))
    }

    pub(super) async fn pause(&self, awaited: &str) -> Result<()> {
        ensure!(Instant::now() < self.0, "timed out waiting for {awaited}");
        tokio::time::sleep(Duration::from_millis(50)).await;
        Ok(())
    }
}
