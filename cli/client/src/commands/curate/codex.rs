//! Codex as a plain model. The person's configuration stays, because it names the provider and where the login is kept.

use std::fs;
use std::path::{Path, PathBuf};
use std::time::Duration;

use anyhow::{Context as _, Result};
use serde_json::{Value, json};
use tempfile::TempDir;
use tokio::process::Command;
use waggle_config::identity::{self, Access};

use super::program;
use crate::connect::places::Places;

/// Codex has no single switch for its tools.
const FEATURES: &str = "apps browser_use code_mode code_mode_only computer_use goals hooks image_generation memories \
                        multi_agent multi_agent_v2 plugins shell_snapshot shell_tool sleep_tool tool_suggest view_image";
const SETTINGS: &str = "project_doc_max_bytes=0 include_environment_context=false web_search=disabled agents.enabled=false \
                        tools.update_plan.enabled=false tools.experimental_request_user_input.enabled=false \
                        skills.include_instructions=false history.persistence=none notify=[] developer_instructions=\"\" \
                        include_permissions_instructions=false include_apps_instructions=false \
                        include_collaboration_mode_instructions=false";
/// The members of a model's entry in the catalog that give it tools whatever the settings say.
const TOOL_MEMBERS: [&str; 3] = ["tool_mode", "apply_patch_tool_type", "multi_agent_version"];
const PERSONAL_INSTRUCTIONS: [&str; 2] = ["AGENTS.md", "AGENTS.override.md"];
const LOGIN: &str = "auth.json";
const CATALOG_TIME_MAX: Duration = Duration::from_secs(20);

pub(super) struct Codex {
    home: PathBuf,
    settings: Vec<String>,
    /// Has the catalog. With `is_home`, it stands in for the home folder.
    scratch: TempDir,
    is_home: bool,
}

impl Codex {
    pub(super) async fn prepare(dir: &Path, places: &Places) -> Result<Self> {
        let (home, scratch) = (places.or_home("CODEX_HOME", ".codex"), TempDir::new_in(dir)?);
        let mut settings: Vec<String> = SETTINGS.split(' ').map(str::to_owned).collect();
        settings.extend(FEATURES.split(' ').map(|name| format!("features.{name}=false")));
        let file = home.join("config.toml");
        let config = if file.exists() {
            crate::project::read(&file)?
        } else {
            String::new()
        };
        let config: toml_edit::DocumentMut = config.parse().context("read Codex's config.toml")?;
        let servers = config.get("mcp_servers").and_then(toml_edit::Item::as_table_like);
        let servers = servers.iter().flat_map(|table| table.iter());
        settings.extend(servers.map(|(name, _)| format!("mcp_servers.{name}.enabled=false")));
        if let Some(catalog) = catalog_without_tools().await {
            let file = scratch.path().join("waggle-models.json");
            fs::write(&file, catalog.to_string())?;
            settings.push(format!("model_catalog_json={}", json!(file.to_string_lossy())));
        }
        // A keyring has the login under the path of the home folder.
        let store = config
            .get("cli_auth_credentials_store")
            .and_then(toml_edit::Item::as_str);
        let is_home = cfg!(unix)
            && (store.is_none_or(|store| store == "file") || home.join(LOGIN).exists())
            && PERSONAL_INSTRUCTIONS.iter().any(|name| home.join(name).exists());
        if is_home {
            link_settings(&home, scratch.path()).context("leave out Codex's AGENTS.md")?;
        }
        Ok(Self {
            home,
            settings,
            scratch,
            is_home,
        })
    }

    pub(super) fn command(&self, instructions: &Path, provider: Option<&str>) -> Command {
        let mut settings = self.settings.clone();
        settings.push(format!(
            "model_instructions_file={}",
            json!(instructions.to_string_lossy())
        ));
        settings.extend(provider.map(|name| format!("model_provider={}", json!(name))));
        let mut command = Command::new(crate::platform::program("codex"));
        command.args(["exec", "--ephemeral", "--skip-git-repo-check", "--sandbox", "read-only"]);
        command
            .args(settings.iter().flat_map(|setting| ["-c", setting]))
            .env("CODEX_EXEC_SERVER_URL", "none");
        if self.is_home {
            command.env("CODEX_HOME", self.scratch.path());
        }
        command
    }

    /// If Codex has replaced the link with renewed tokens, the old ones no longer work.
    pub(super) fn keep_login(&self) -> Result<()> {
        let renewed = self.scratch.path().join(LOGIN);
        if renewed.symlink_metadata().is_ok_and(|file| file.is_file()) {
            identity::write(&self.home.join(LOGIN), &fs::read(renewed)?, Access::Owner)
                .context("keep Codex's login")?;
        }
        Ok(())
    }
}

/// `None` for a release of Codex that has no catalog, and whose tools all have a setting.
async fn catalog_without_tools() -> Option<Value> {
    let mut command = Command::new(crate::platform::program("codex"));
    command.args(["debug", "models"]);
    let printed = program::run("`codex`", command, String::new(), CATALOG_TIME_MAX)
        .await
        .ok()?;
    let mut catalog: Value = serde_json::from_str(&printed).ok()?;
    for model in catalog.get_mut("models")?.as_array_mut()? {
        model
            .as_object_mut()?
            .retain(|name, _| !TOOL_MEMBERS.contains(&name.as_str()));
        (model["experimental_supported_tools"], model["supports_search_tool"]) = (json!([]), json!(false));
    }
    Some(catalog)
}

/// No setting makes Codex skip the instructions in its home folder, so it gets a folder with links to the other files.
#[cfg(unix)]
fn link_settings(home: &Path, other: &Path) -> std::io::Result<()> {
    for entry in fs::read_dir(home)? {
        let (path, name) = entry.map(|entry| (entry.path(), entry.file_name().to_string_lossy().into_owned()))?;
        let is_history = name.contains(".sqlite") || name.contains(".jsonl");
        if path.is_file() && !is_history && !PERSONAL_INSTRUCTIONS.contains(&name.as_str()) {
            std::os::unix::fs::symlink(std::path::absolute(path)?, other.join(name))?;
        }
    }
    Ok(())
}

#[cfg(not(unix))]
fn link_settings(_home: &Path, _other: &Path) -> std::io::Result<()> {
    Ok(())
}
