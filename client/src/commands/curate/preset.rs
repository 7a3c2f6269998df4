//! Runs a person's coding client as a plain model. It reads text that anybody may have planted, so it gets no tools. It
//! runs no hooks and keeps no log, which an erasure could not reach.

use std::fs;
use std::path::Path;
use std::time::Duration;

use anyhow::{Context as _, Result};
use serde::{Deserialize, Serialize};
use serde_json::json;
use tokio::process::Command;
use waggle_config::identity::{self, Access};

use super::program::{self, working_directory};
use crate::connect::places::Places;

/// Codex has no single switch for its tools.
const CODEX_FEATURES: &str = "apps browser_use code_mode code_mode_only computer_use goals hooks image_generation memories \
                              multi_agent multi_agent_v2 plugins shell_snapshot shell_tool sleep_tool tool_suggest view_image";
const CODEX_SETTINGS: &str = "project_doc_max_bytes=0 include_environment_context=false web_search=disabled agents.enabled=false \
                              tools.update_plan.enabled=false tools.experimental_request_user_input.enabled=false \
                              skills.include_instructions=false history.persistence=none notify=[]";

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
        instructions: &str,
        input: &str,
        time_max: Duration,
    ) -> Result<String> {
        let (dir, places) = (working_directory()?, Places::here().context("find the home directory")?);
        let file = tempfile::NamedTempFile::new_in(&dir)?;
        fs::write(&file, instructions)?;
        let mut command = match self {
            Self::ClaudeCode => claude_code(instructions, file.path()),
            Self::Codex => codex(file.path(), &places)?,
            Self::Gemini => gemini(file.path(), &dir)?,
        };
        command.args(model.map(|model| format!("--model={model}")));
        let name = format!("`{}`", command.as_std().get_program().display());
        // A client would attach the local file that a text names as `@path`.
        let reply = program::run(&name, command, input.replace('@', "\\u0040"), time_max).await;
        if self == Self::Gemini {
            remove_gemini_logs(&dir, &places)?;
        }
        reply
    }
}

fn claude_code(instructions: &str, file: &Path) -> Command {
    let mut command = Command::new(crate::platform::program("claude"));
    command.args([
        "--print",
        "--tools",
        "",
        "--strict-mcp-config",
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
        .env("CLAUDE_CODE_DISABLE_AUTO_MEMORY", "1");
    command
}

/// The person's configuration stays, because it names the provider and where the login is kept.
fn codex(instructions: &Path, places: &Places) -> Result<Command> {
    let mut settings: Vec<String> = CODEX_SETTINGS.split(' ').map(str::to_owned).collect();
    settings.extend(CODEX_FEATURES.split(' ').map(|name| format!("features.{name}=false")));
    settings.push(format!(
        "model_instructions_file={}",
        json!(instructions.to_string_lossy())
    ));
    let file = places.or_home("CODEX_HOME", ".codex").join("config.toml");
    if file.exists() {
        let config: toml_edit::DocumentMut = crate::project::read(&file)?
            .parse()
            .context("read Codex's config.toml")?;
        let servers = config.get("mcp_servers").and_then(toml_edit::Item::as_table_like);
        settings.extend(
            servers
                .iter()
                .flat_map(|table| table.iter())
                .map(|(name, _)| format!("mcp_servers.{name}.enabled=false")),
        );
    }
    let mut command = Command::new(crate::platform::program("codex"));
    command.args(["exec", "--ephemeral", "--skip-git-repo-check", "--sandbox", "read-only"]);
    command
        .args(settings.iter().flat_map(|setting| ["-c", setting]))
        .env("CODEX_EXEC_SERVER_URL", "none");
    Ok(command)
}

fn gemini(instructions: &Path, dir: &Path) -> Result<Command> {
    let off = json!({"enabled": false});
    let settings = json!({"tools": {"core": []}, "hooksConfig": off, "skills": off, "ide": off, "experimental": {"enableAgents": false}});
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
