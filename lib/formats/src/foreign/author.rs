//! Whether a person wrote a prompt. Any other prompt is stored with the role `system`, and so sets no rule.

use std::io::{Read, Seek};

use serde_json::Value;
use waggle_domain::base::kind::Role;

use super::events::Sender;
use super::records::{Layout, walk};
use super::string;
use crate::error::ReadError;

/// How the prompts begin in which a client hands the agent its own plan.
const PLANS: [&str; 2] = [
    "Implement the following plan:",
    "A previous agent produced the plan below",
];

/// Who writes the prompts of a run.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum PromptAuthor {
    /// A person, unless the client runs headless.
    #[default]
    Detected,
    /// A person, also through an application that runs the client headless.
    Person,
    /// A program, whatever the client says.
    Program,
}

impl PromptAuthor {
    /// The role under which a prompt is stored.
    pub fn role(self, prompt: &str, is_headless: bool) -> Role {
        let is_person = match self {
            Self::Detected => !is_headless,
            Self::Person => true,
            Self::Program => false,
        };
        if is_person && !PLANS.iter().any(|start| prompt.trim_start().starts_with(start)) {
            Role::User
        } else {
            Role::System
        }
    }
}

/// The role from which the ID of an episode's turn is derived. A prompt keeps its ID whoever is taken to have written it.
pub fn counted_role(role: Role) -> Role {
    if role == Role::System { Role::User } else { role }
}

/// Whether Claude Code was started by a program, going by its `CLAUDE_CODE_ENTRYPOINT`.
pub fn is_headless_entrypoint(entrypoint: &str) -> bool {
    entrypoint.starts_with("sdk-") || entrypoint.contains("github-action") || entrypoint == "mcp"
}

/// What the first record of a Codex log says about its session. Any other log says nothing.
#[derive(Debug, Default)]
pub struct LogHeader {
    /// A program or an agent started the session.
    pub is_headless: bool,
    /// The `model_provider` that the session ran with, or empty.
    pub provider: String,
    /// The remote of its repository, or empty.
    pub repository_url: String,
}

impl LogHeader {
    /// Reads the first line of a log.
    pub fn read(log: &mut (impl Read + Seek)) -> Result<Self, ReadError> {
        let mut header = Self::default();
        walk(log, Layout::Lines, &mut |record| {
            if let Some(record) = record.value.ok().filter(|record| record["type"] == "session_meta") {
                let payload = &record["payload"];
                header = Self {
                    is_headless: codex_sender(payload) != Sender::Person,
                    provider: string(payload, "model_provider").to_owned(),
                    repository_url: string(&payload["git"], "repository_url").to_owned(),
                };
            }
            Ok(false)
        })?;
        Ok(header)
    }
}

/// Who writes the prompts of the Codex session with this header.
pub(super) fn codex_sender(header: &Value) -> Sender {
    match &header["source"] {
        source if source.get("subagent").is_some() => Sender::Agent,
        _ if !matches!(string(header, "thread_source"), "" | "user") => Sender::Program,
        Value::Null => Sender::Person,
        source if source == "cli" || source == "vscode" => Sender::Person,
        _ => Sender::Program,
    }
}

/// Who wrote a `user` record of Claude Code.
pub(super) fn claude_sender(record: &Value) -> Sender {
    let (origin, entrypoint) = (string(&record["origin"], "kind"), string(record, "entrypoint"));
    // An application on the SDK can say that a person typed. `claude --print` cannot know that.
    let is_headless = is_headless_entrypoint(entrypoint) && (origin != "human" || entrypoint == "sdk-cli");
    match origin {
        _ if record["planContent"].is_string() => Sender::Agent,
        "peer" | "coordinator" => Sender::Agent,
        "" | "human" if !is_headless && record["promptSource"] != "system" => Sender::Person,
        _ => Sender::Program,
    }
}
