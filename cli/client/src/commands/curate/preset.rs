//! Runs a person's coding client as a plain model. It reads text that anybody may have planted, so it gets no tools. It
//! reads no personal instructions, runs no hooks and keeps no log, which an erasure could not reach.

use std::fs;
use std::path::Path;
use std::time::Duration;

use anyhow::{Context as _, Result};
use serde::{Deserialize, Serialize};
use serde_json::json;
use tokio::process::Command;
use waggle_config::identity::{self, Access};

use super::codex::Codex;
use super::program::{self, working_directory};
use crate::connect::places::Places;

const NO_SERVERS: &str = "--strict-mcp-config";

#[derive(Clone, Copy, PartialEq, Serialize, Deserialize, clap::ValueEnum)]
#[serde(rename_all = "kebab-case")]
pub(in crate::commands) enum Preset {
    ClaudeCode,
    Codex,
    Gemini,
}

impl Preset {
    pub(in crate::commands) fn name(self) -> &'static str {
        match self {
            Self::ClaudeCode => "claude-code",
            Self::Codex => "codex",
            Self::Gemini => "gemini",
        }
    }

    /// `input` is JSON.
    pub(super) async fn ask(
        self,
        model: Option<&str>,
        provider: Option<&str>,
        instructions: &str,
        input: &str,
        time_max: Duration,
    ) -> Result<String> {
        let (dir, places) = (working_directory()?, Places::here().context("find the home directory")?);
        let file = tempfile::NamedTempFile::new_in(&dir)?;
        fs::write(&file, instructions)?;
        let run = async |mut command: Command| {
            command.args(model.map(|model| format!("--model={model}")));
            let name = format!("`{}`", command.as_std().get_program().display());
            // A client would attach the local file that a text names as `@path`.
            program::run(&name, command, input.replace('@', "\\u0040"), time_max).await
        };
        match self {
            Self::ClaudeCode => match run(claude_code(instructions, file.path(), NO_SERVERS)).await {
                // An organisation that manages the servers forbids that option. Their tools are denied instead.
                Err(error) if error.to_string().contains(NO_SERVERS) => {
                    run(claude_code(instructions, file.path(), "--disallowedTools=mcp__*")).await
                }
                reply => reply,
            },
            Self::Codex => {
                let codex = Codex::prepare(&dir, &places).await?;
                let reply = run(codex.command(file.path(), provider)).await;
                codex.keep_login()?;
                reply
            }
            Self::Gemini => {
                let reply = run(gemini(file.path(), &dir)?).await;
                remove_gemini_logs(&dir, &places)?;
                reply
            }
        }
    }
}

fn claude_code(instructions: &str, file: &Path, without_servers: &str) -> Command {
    let mut command = Command::new(crate::platform::program("claude"));
    command.args([
        "--print",
        "--tools",
        "",
        without_servers,
        "--no-session-persistence",
        "--disable-slash-commands",
    ]);
    command.args(["--settings", r#"{"disableAllHooks":true}"#]);
    // An argument of a `.cmd` file cannot have a line break.
    if cfg!(windows) {
        command.arg("--system-prompt-file").arg(file);
    } else {
        command.args(["--system-prompt", instructions]);
    }
    // A hook inherits this mark, with which Claude Code refuses to start.
    command
        .env_remove("CLAUDECODE")
        .env("CLAUDE_CODE_DISABLE_AUTO_MEMORY", "1")
        .env("CLAUDE_CODE_DISABLE_CLAUDE_MDS", "1");
    command
}

fn gemini(instructions: &Path, dir: &Path) -> Result<Command> {
    let off = json!({"enabled": false});
    let settings = json!({
        "tools": {"core": []}, "hooksConfig": off, "skills": off, "ide": off, "experimental": {"enableAgents": false},
        "context": {"fileName": "no-such-file.md", "includeDirectoryTree": false},
    });
    identity::write(
        &dir.join(".gemini/settings.json"),
        settings.to_string().as_bytes(),
        Access::Owner,
    )?;
    let mut command = Command::new(crate::platform::program("gemini"));
    // An empty list would allow every server.
    command.args([
        "--extensions=none",
        "--allowed-mcp-server-names=no-such-server",
        "--approval-mode=default",
        "--prompt=Reply with the JSON object.",
    ]);
    command
        .env("GEMINI_SYSTEM_MD", instructions)
        .env("GEMINI_CLI_TRUST_WORKSPACE", "true");
    Ok(command)
}

/// Gemini CLI cannot be told to keep no log.
fn remove_gemini_logs(dir: &Path, places: &Places) -> Result<()> {
    let dir = dir.canonicalize()?;
    for project in fs::read_dir(places.or_home("GEMINI_CLI_HOME", "").join(".gemini/tmp"))
        .into_iter()
        .flatten()
        .flatten()
    {
        let root =
            fs::read_to_string(project.path().join(".project_root")).and_then(|root| fs::canonicalize(root.trim()));
        let chats = project.path().join("chats");
        if root.is_ok_and(|root| root == dir) && chats.exists() {
            fs::remove_dir_all(chats).context("remove Gemini CLI's log of the request")?;
        }
    }
    Ok(())
}
