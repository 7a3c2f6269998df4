//! A repository in which Claude Code works, with its log, its hooks, and a script in place of its model.

use std::fs;
use std::io::Write as _;
use std::os::unix::fs::PermissionsExt as _;
use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};

use serde_json::{Value, json};
use waggle_launcher::Dev;

use super::machine::Machine;
use super::{command, feed};
use crate::common::stdout;
use crate::dev::start_dev;

pub(super) struct Team {
    pub(super) server: Dev,
    home: tempfile::TempDir,
    pub(super) dir: PathBuf,
    pub(super) flags: &'static str,
}

/// A tool, its input, its output, and whether it failed.
pub(super) type Call<'a> = (&'a str, Value, &'a str, bool);

pub(super) fn shell<'a>(line: &str, output: &'a str, failed: bool) -> Call<'a> {
    ("Bash", json!({"command": line}), output, failed)
}

#[expect(clippy::disallowed_methods, reason = "polls a background process")]
pub(super) fn await_text(wanted: &str, read: impl Fn() -> String) {
    let began = Instant::now();
    while !read().contains(wanted) {
        assert!(
            began.elapsed() < Duration::from_secs(90),
            "{wanted:?} is not in {}",
            read()
        );
        std::thread::sleep(Duration::from_millis(200));
    }
}

impl Team {
    pub(super) fn start(flags: &'static str) -> Self {
        let home = tempfile::tempdir().expect("a folder");
        let dir = Machine {
            home: home.path(),
            key: None,
        }
        .repository("port", "git@h.org:sea/port.git");
        // No installed coding client is on this path.
        fs::create_dir(home.path().join("bin")).expect("a folder");
        for name in ["git", "cat", "sleep"] {
            let path = std::env::var_os("PATH").expect("a path");
            let found = std::env::split_paths(&path)
                .map(|dir| dir.join(name))
                .find(|file| file.is_file());
            std::os::unix::fs::symlink(found.expect(name), home.path().join("bin").join(name)).expect("a link");
        }
        Self {
            server: start_dev(home.path()),
            home,
            dir,
            flags,
        }
    }

    pub(super) fn home(&self) -> &Path {
        self.home.path()
    }

    pub(super) fn machine(&self) -> Machine<'_> {
        Machine {
            home: self.home(),
            key: None,
        }
    }

    pub(super) fn run(&self, arguments: &[&str]) -> String {
        let mut command = command(self.home(), arguments);
        stdout(
            &command
                .current_dir(&self.dir)
                .env("PATH", self.home().join("bin"))
                .output()
                .expect("run"),
        )
    }

    pub(super) fn log(&self, session: &str) -> String {
        self.home().join(format!("{session}.jsonl")).display().to_string()
    }

    /// Returns the context that the hook adds.
    pub(super) fn hook(&self, session: &str, event: &str, text: &str) -> String {
        let field = if event == "Stop" {
            "last_assistant_message"
        } else {
            "prompt"
        };
        let payload = json!({"hook_event_name": event, "cwd": self.dir, "session_id": session, "transcript_path": self.log(session), field: text});
        let mut hook = command(self.home(), &["agent-hook", "claude-code"]);
        hook.args(self.flags.split_whitespace())
            .env("PATH", self.home().join("bin"))
            .env("WAGGLE_CURATOR_TIMEOUT_SECONDS", "8");
        feed(&mut hook, &payload.to_string())["hookSpecificOutput"]["additionalContext"]
            .as_str()
            .unwrap_or_default()
            .to_owned()
    }

    pub(super) fn briefing(&self) -> String {
        self.hook("reader", "SessionStart", "")
    }

    pub(super) fn episode(&self, session: &str, prompt: &str, calls: &[Call<'_>], answer: &str) {
        self.hook(session, "UserPromptSubmit", prompt);
        let mut log = fs::File::options()
            .create(true)
            .append(true)
            .open(self.log(session))
            .expect("the log");
        let mut write = |role: &str, content: Value| {
            let record = json!({"type": role, "sessionId": session, "cwd": self.dir, "message": {"role": role, "content": content}});
            writeln!(log, "{record}").expect("write");
        };
        write("user", json!(prompt));
        for (tool, input, output, failed) in calls {
            write(
                "assistant",
                json!([{"type": "text", "text": "One moment."}, {"type": "tool_use", "id": "t", "name": tool, "input": input}]),
            );
            write(
                "user",
                json!([{"type": "tool_result", "tool_use_id": "t", "content": output, "is_error": failed}]),
            );
        }
        write("assistant", json!(answer));
        self.hook(session, "Stop", answer);
    }

    pub(super) fn model(&self, script: &str) {
        let file = self.home().join("bin/claude");
        fs::write(&file, format!("#!/bin/sh\ncat > \"$HOME/request\"\n{script}\n")).expect("a script");
        fs::set_permissions(file, fs::Permissions::from_mode(0o755)).expect("a mode");
    }

    pub(super) fn will_reply(&self, reply: &Value) {
        self.model(&format!("cat <<'END'\n{reply}\nEND"));
    }

    /// Curates what is pending with this reply, and returns the report.
    pub(super) fn curate(&self, reply: &Value) -> Value {
        self.will_reply(reply);
        serde_json::from_str(&self.run(&["curate", "--preset", "claude-code", "--json"])).expect("a report")
    }

    pub(super) fn page(&self) -> Value {
        serde_json::from_str(&self.run(&["page", "show", "--all", "--json"])).expect("a page")
    }
}
