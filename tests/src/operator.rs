//! The command line of an operator.

use std::path::PathBuf;
use std::process::Stdio;

use anyhow::{Context, Result, ensure};
use serde_json::Value;
use tokio::io::AsyncWriteExt as _;
use tokio::process::Command;
use waggle_config::identity::DataDir;

use crate::server::Dev;
use crate::workspace;

/// Runs commands with `--json` and the operator's key.
pub struct Operator {
    url: String,
    key_file: PathBuf,
    tenant: Option<&'static str>,
}

impl Operator {
    /// For commands about the tenant `dev`.
    pub fn of(dev: &Dev) -> Result<Self> {
        let in_data = DataDir::new(PathBuf::from(dev.ready["data_dir"].as_str().context("data_dir")?)).operator_key();
        Ok(Self {
            url: dev.admin_url.clone(),
            key_file: dev.ready["operator_key_file"].as_str().map_or(in_data, PathBuf::from),
            tenant: Some("dev"),
        })
    }

    /// For commands that take no `--tenant-id`.
    pub fn of_cluster(dev: &Dev) -> Result<Self> {
        Ok(Self {
            tenant: None,
            ..Self::of(dev)?
        })
    }

    /// The exit code, the JSON on stdout, and stderr.
    pub async fn attempt(&self, arguments: &str, stdin: &str) -> Result<(Option<i32>, Value, String)> {
        let mut child = Command::new(workspace::binary()?)
            .args(arguments.split_whitespace())
            .args(self.tenant.map(|tenant| format!("--tenant-id={tenant}")))
            .args(["--json", "--url", &self.url, "--key-file"])
            .arg(&self.key_file)
            .stdin(Stdio::piped())
            .stdout(Stdio::piped())
            .stderr(Stdio::piped())
            .spawn()?;
        child.stdin.take().context("stdin")?.write_all(stdin.as_bytes()).await?;
        let output = child.wait_with_output().await?;
        let report = serde_json::from_slice(&output.stdout).unwrap_or(Value::Null);
        Ok((
            output.status.code(),
            report,
            String::from_utf8_lossy(&output.stderr).into_owned(),
        ))
    }

    /// Runs an erasure, which may leave memories to review.
    pub async fn erase(&self, arguments: &str) -> Result<Value> {
        let (code, report, errors) = self.attempt(&format!("erase {arguments}"), "").await?;
        let expected = if report["needs_review"] == true { 8 } else { 0 };
        ensure!(
            code == Some(expected) && report["complete"] == true,
            "{arguments}: {code:?} {report} {errors}"
        );
        Ok(report)
    }

    pub async fn run(&self, arguments: &str) -> Result<Value> {
        let (code, report, errors) = self.attempt(arguments, "").await?;
        ensure!(code == Some(0), "{arguments}: {code:?} {report} {errors}");
        Ok(report)
    }
}
