//! A home directory with repositories, in which Claude Code's hooks are fired.

use std::fs;
use std::path::Path;
use std::process::Command;

use serde_json::{Value, json};

use super::{command, feed};
use crate::common::stderr;

/// Claude Code's hooks on one machine.
pub(super) struct Machine<'a> {
    pub(super) home: &'a Path,
    pub(super) key: Option<String>,
}

impl Machine<'_> {
    pub(super) fn hook(&self, dir: &Path, session: &str, event: &str, mut payload: Value) -> Value {
        (payload["hook_event_name"], payload["cwd"], payload["session_id"]) =
            (json!(event), json!(dir), json!(session));
        let mut command = command(self.home, &["agent-hook", "claude-code"]);
        feed(
            command.envs(self.key.iter().map(|key| ("WAGGLE_KEY", key))),
            &payload.to_string(),
        )
    }

    pub(super) fn say(&self, dir: &Path, session: &str, prompt: &str) {
        self.hook(dir, session, "UserPromptSubmit", json!({"prompt": prompt}));
        self.hook(dir, session, "Stop", json!({"last_assistant_message": "Understood."}));
    }

    /// Confirms every suggestion of the folder's project.
    pub(super) fn confirm_suggestions(&self, dir: &Path) {
        let run = |arguments: &[&str]| {
            let mut page = command(self.home, &[&["page"], arguments, &["--json"]].concat());
            page.envs(self.key.iter().map(|key| ("WAGGLE_KEY", key)));
            feed(page.current_dir(dir), "")
        };
        let page = run(&["show", "--all"]);
        let others = page["others"].as_array().into_iter().flatten();
        for line in others.filter(|line| line["suggested"] == true) {
            run(&["confirm", line["node_id"].as_str().expect("an ID")]);
        }
    }

    pub(super) fn git(&self, dir: &Path, arguments: &str) {
        let mut git = Command::new("git");
        git.args(["-c", "user.name=t", "-c", "user.email=t@example.org"])
            .args(arguments.split(' '));
        git.env_clear()
            .envs(std::env::vars().filter(|(name, _)| name == "PATH"));
        let output = git.env("HOME", self.home).current_dir(dir).output().expect("git");
        assert!(output.status.success(), "{}", stderr(&output));
    }

    pub(super) fn repository(&self, path: &str, remote: &str) -> std::path::PathBuf {
        let dir = self.home.join(path);
        fs::create_dir_all(&dir).expect("a folder");
        for arguments in [
            "init",
            "commit --allow-empty -m start",
            &format!("remote add origin {remote}"),
        ] {
            self.git(&dir, arguments);
        }
        dir
    }

    /// A folder outside Git whose settings name its project.
    pub(super) fn project(&self, name: &str) -> std::path::PathBuf {
        let dir = self.home.join(name);
        fs::create_dir_all(&dir).expect("a folder");
        fs::write(dir.join(".waggle.toml"), format!("project = '{name}'")).expect("write");
        dir
    }

    /// Every turn as `PROJECT ROLE: TEXT`, in the order of its conversation.
    pub(super) fn turns(&self) -> Vec<String> {
        let backup = feed(&mut command(self.home, &["export"]), "");
        let mut turns = backup["transcripts"].as_array().cloned().unwrap_or_default();
        turns.sort_by_key(|turn| (turn["session_id"].to_string(), turn["turn_index"].as_u64()));
        let field = |turn: &Value, name: &str| turn[name].as_str().unwrap_or_default().to_owned();
        let line = |turn: &Value| {
            format!(
                "{} {}: {}",
                field(turn, "project"),
                field(turn, "role"),
                field(turn, "text")
            )
        };
        turns.iter().map(line).collect()
    }
}
