//! One running site, as its agents and its operator use it.

use std::path::PathBuf;
use std::time::{Duration, Instant};

use anyhow::{Context, Result, ensure};
use reqwest::Method;
use serde_json::{Value, json};
use tokio::process::Command;
use waggle_config::identity::DataDir;

use crate::mcp::Client;
use crate::wan::Wan;
use crate::workspace;

const WAIT_MAX: Duration = Duration::from_secs(90);

/// Retries until the check succeeds.
pub async fn eventually<T>(mut check: impl AsyncFnMut() -> Result<T>) -> Result<T> {
    let deadline = Instant::now() + WAIT_MAX;
    loop {
        match check().await {
            Err(_) if Instant::now() < deadline => tokio::time::sleep(Duration::from_millis(100)).await,
            result => return result,
        }
    }
}

#[derive(Clone)]
pub struct Site {
    pub agent: Client,
    admin_url: String,
    key_file: PathBuf,
}

impl Site {
    /// From the JSON line of `waggle dev`, or an element of its `sites`.
    pub fn of(ready: &Value) -> Result<Self> {
        let text = |name: &str| ready[name].as_str().with_context(|| format!("find {name} in {ready}"));
        let in_data_dir = DataDir::new(PathBuf::from(text("data_dir")?)).operator_key();
        Ok(Self {
            agent: Client::new(text("mcp_url")?, text("api_key")?)?,
            admin_url: text("admin_url")?.to_owned(),
            key_file: text("operator_key_file").map_or(in_data_dir, PathBuf::from),
        })
    }

    /// Runs `waggle site ARGUMENTS --json`.
    pub async fn run(&self, arguments: &str) -> Result<Value> {
        let mut command = Command::new(workspace::binary()?);
        command
            .arg("site")
            .args(arguments.split_whitespace())
            .args(["--json", "--url", &self.admin_url, "--key-file"])
            .arg(&self.key_file);
        let output = command.output().await?;
        ensure!(
            output.status.success(),
            "site {arguments}: {}{}",
            String::from_utf8_lossy(&output.stderr),
            String::from_utf8_lossy(&output.stdout)
        );
        Ok(serde_json::from_slice(&output.stdout)?)
    }

    /// Joins this site as `a` and the other as `b`, through the relays of `wan` if there is one.
    pub async fn join(&self, other: &Self, wan: Option<&mut Wan>) -> Result<()> {
        let mut invited = self.run("invite b --as a").await?;
        if let Some(wan) = wan {
            let mut arguments = "invite b".to_owned();
            for address in serde_json::from_value::<Vec<_>>(invited["addresses"].take())? {
                arguments += &format!(" --address {}", wan.relay(address).await?);
            }
            invited = self.run(&arguments).await?;
        }
        other
            .run(&format!(
                "accept {}",
                invited["invitation"].as_str().context("the invitation")?
            ))
            .await
            .map(drop)
    }

    /// The status of the only tenant that is shared with a peer.
    pub async fn feed(&self, peer: &str) -> Result<Value> {
        Ok(self.run(&format!("show {peer}")).await?["peers"][0]["feeds"][0].take())
    }

    /// Waits until a peer has acknowledged everything.
    pub async fn delivered_to(&self, peer: &str) -> Result<()> {
        eventually(async || {
            let feed = self.feed(peer).await?;
            ensure!(
                feed["outbound_lag_records"] == 0
                    && feed["scanning"] == false
                    && feed["truncated"] == false
                    && feed["error"].is_null(),
                "{feed}"
            );
            Ok(())
        })
        .await
    }

    pub async fn tool(&self, name: &str, arguments: Value) -> Result<Value> {
        Ok(self.agent.call(name, arguments).await?.ok()?.structured)
    }

    /// Stores a fact, and returns its id.
    pub async fn store(&self, project: &str, content: &str) -> Result<Value> {
        let arguments = json!({"label": content, "content": content, "node_type": "fact", "project": project});
        Ok(self.tool("store_node", arguments).await?["id"].take())
    }

    pub async fn get(&self, path: &str, query: &str) -> Result<Value> {
        let (status, _, body) = self.agent.at_with(path, query)?.send(Method::GET, &[], "").await?;
        ensure!(status.is_success(), "{path}: {status} {body}");
        Ok(serde_json::from_str(&body)?)
    }

    /// Everything that the tenant holds, as the text of a JSON export.
    pub async fn export(&self) -> Result<String> {
        Ok(self.get("/api/graph/export", "format=json").await?.to_string())
    }

    /// Waits until the tenant holds a text, or no longer holds it.
    pub async fn holds(&self, text: &str, expected: bool) -> Result<()> {
        eventually(async || {
            ensure!(
                self.export().await?.contains(text) == expected,
                "{text:?} should be present: {expected}"
            );
            Ok(())
        })
        .await
    }
}
