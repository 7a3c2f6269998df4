//! Tells apart the accounts and providers under which a coding client can run on one machine.

use std::collections::BTreeMap;
use std::path::Path;

use serde::Deserialize;
use serde_json::{Value, json};
use sha2::{Digest as _, Sha256};

use super::preset::Preset;
use crate::connect::places::Places;

/// How the names of variables begin and end that select an account, a provider or a model with any client.
const PREFIXES: [&str; 7] = [
    "AWS_",
    "AZURE_",
    "GOOGLE_",
    "GCLOUD_",
    "CLOUDSDK_",
    "CLOUD_ML_",
    "VERTEX_",
];
const SUFFIXES: [&str; 2] = ["_API_KEY", "_BASE_URL"];
const NAMES: [&str; 3] = ["HOME", "USERPROFILE", "WAGGLE_CURATOR_MODEL"];

impl Preset {
    /// A digest of everything that decides where this client sends a request from this process. It reveals no credential.
    pub(in crate::commands) fn account(self) -> String {
        let variables = std::env::vars_os().map(|(name, value)| (name.to_string_lossy().to_uppercase(), value));
        let selecting: BTreeMap<String, String> = variables
            .filter(|(name, value)| !value.is_empty() && self.is_selected_by(name))
            .map(|(name, value)| (name, value.to_string_lossy().into_owned()))
            .collect();
        let login = Places::here().map(|places| self.login(&places));
        let digest = Sha256::digest(json!([self.name(), selecting, login]).to_string());
        hex::encode(&digest[..12])
    }

    fn is_selected_by(self, variable: &str) -> bool {
        let own: &[&str] = match self {
            Self::ClaudeCode => &[
                "ANTHROPIC_",
                "CLAUDE_CONFIG_DIR",
                "CLAUDE_CODE_USE_",
                "CLAUDE_CODE_SKIP_",
                "CLAUDE_CODE_OAUTH_",
                "CLAUDE_CODE_CLIENT_",
            ],
            Self::Codex => &["OPENAI_", "CODEX_HOME", "CODEX_ACCESS_TOKEN", "CODEX_OSS_"],
            Self::Gemini => &[
                "GEMINI_API_",
                "GEMINI_MODEL",
                "GEMINI_CLI_HOME",
                "GEMINI_CLI_SYSTEM_",
                "CODE_ASSIST_",
            ],
        };
        NAMES.contains(&variable)
            || PREFIXES.iter().chain(own).any(|start| variable.starts_with(start))
            || SUFFIXES.iter().any(|end| variable.ends_with(end))
    }

    /// Who is signed in. Tokens that the client renews are left out.
    fn login(self, places: &Places) -> Value {
        match self {
            Self::ClaudeCode => {
                /// The rest of the file can be megabytes.
                #[derive(Default, Deserialize)]
                struct State {
                    #[serde(rename = "oauthAccount")]
                    account: Value,
                }
                let State { account } = read(&places.or_home("CLAUDE_CONFIG_DIR", "").join(".claude.json"));
                json!([account["accountUuid"], account["organizationUuid"]])
            }
            Self::Codex => {
                let login: Value = read(&places.or_home("CODEX_HOME", ".codex").join("auth.json"));
                json!([login["tokens"]["account_id"], login["OPENAI_API_KEY"]])
            }
            Self::Gemini => {
                let dir = places.or_home("GEMINI_CLI_HOME", "").join(".gemini");
                let accounts: Value = read(&dir.join("google_accounts.json"));
                let settings: Value = read(&dir.join("settings.json"));
                json!([accounts["active"], settings["security"]["auth"]["selectedType"]])
            }
        }
    }
}

fn read<T: Default + for<'de> Deserialize<'de>>(file: &Path) -> T {
    let bytes = std::fs::read(file).unwrap_or_default();
    serde_json::from_slice(&bytes).unwrap_or_default()
}
