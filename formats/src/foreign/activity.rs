//! Collects an episode's activity from the tool calls of any coding client.

use std::collections::VecDeque;

use serde_json::Value;
use waggle_domain::graph::episode::{Activity, Run};

use super::shell;

/// Per episode. Further ones are counted.
const COMMANDS_MAX: usize = 30;
const FAILURES_MAX: usize = 15;
const FILES_MAX: usize = 40;
const COMMITS_MAX: usize = 10;
/// Calls that wait for their results.
const PENDING_MAX: usize = 64;
const SHELL_TOOLS: &str =
    "bash powershell shell shell_command exec_command execute_command run_shell_command run_terminal_cmd";
const EDIT_TOOLS: &str = "edit multiedit notebookedit write strreplace replace write_file edit_file write_to_file replace_in_file \
                          apply_diff search_replace search_and_replace insert_content";
const PATH_ARGUMENTS: [&str; 5] = ["file_path", "filePath", "path", "absolutePath", "notebook_path"];
const PATCHED: [&str; 3] = ["*** Add File: ", "*** Update File: ", "*** Move to: "];

enum Call {
    Shell(String),
    Edit(Vec<String>),
}

#[derive(Default)]
pub(super) struct Collector {
    pub(super) branch: String,
    /// Paths below it become relative.
    pub(super) directory: String,
    pending: VecDeque<(String, Call)>,
    activity: Activity,
}

impl Collector {
    /// A call of any other tool than a shell or an editor is ignored.
    pub(super) fn call(&mut self, id: &str, tool: &str, arguments: &Value) {
        let is_among = |names: &str| names.split(' ').any(|name| name.eq_ignore_ascii_case(tool));
        let text = |names: &[&str]| {
            names
                .iter()
                .find_map(|name| arguments[*name].as_str())
                .unwrap_or_default()
        };
        let script = match arguments["command"].as_array().map(Vec::as_slice) {
            Some([_, flag, Value::String(script)]) if flag == "-lc" || flag == "-c" || flag == "-Command" => {
                script.clone()
            }
            Some(words) => words.iter().filter_map(Value::as_str).collect::<Vec<_>>().join(" "),
            None => arguments
                .as_str()
                .unwrap_or(text(&["command", "cmd", "patchText", "patch", "input"]))
                .to_owned(),
        };
        let call = if tool == "apply_patch" || script.starts_with("apply_patch") {
            let paths = script
                .lines()
                .filter_map(|line| PATCHED.iter().find_map(|start| line.strip_prefix(start)));
            Call::Edit(paths.map(str::to_owned).collect())
        } else if is_among(SHELL_TOOLS) {
            Call::Shell(script)
        } else if is_among(EDIT_TOOLS) {
            Call::Edit(vec![text(&PATH_ARGUMENTS).to_owned()])
        } else {
            return;
        };
        self.pending.push_back((id.to_owned(), call));
        self.settle(PENDING_MAX);
    }

    pub(super) fn result(&mut self, id: &str, output: &str, is_failure: bool) {
        let position = self.pending.iter().position(|(pending, _)| pending == id);
        if let Some((_, call)) = position.and_then(|at| self.pending.remove(at)) {
            self.record(call, output, is_failure);
        }
    }

    /// Ends the episode. `None` if nothing is known about it.
    pub(super) fn finish(&mut self) -> Option<Activity> {
        self.settle(0);
        if self.branch != "HEAD" {
            self.activity.branch = shell::bounded(&self.branch);
        }
        Some(std::mem::take(&mut self.activity)).filter(|activity| *activity != Activity::default())
    }

    /// Some clients log no results.
    fn settle(&mut self, keep: usize) {
        while self.pending.len() > keep
            && let Some((_, call)) = self.pending.pop_front()
        {
            self.record(call, "", false);
        }
    }

    fn record(&mut self, call: Call, output: &str, is_failure: bool) {
        let Activity {
            commands,
            commits,
            edited,
            omitted,
            ..
        } = &mut self.activity;
        match call {
            Call::Edit(paths) => {
                let root = format!("{}/", self.directory.replace('\\', "/").trim_end_matches('/'));
                for path in paths
                    .iter()
                    .filter(|path| !is_failure && !path.is_empty())
                    .map(|path| path.replace('\\', "/"))
                {
                    let relative = path.strip_prefix(&root).filter(|_| root != "/");
                    *omitted += add(edited, shell::bounded(relative.unwrap_or(&path)), FILES_MAX);
                }
            }
            Call::Shell(script) => {
                let (command, error) = (shell::command(&script), shell::error(&script, output, is_failure));
                if command.is_empty() || (error.is_none() && shell::only_reads(&script)) {
                    return;
                }
                *omitted += shell::commits(output)
                    .map(|commit| add(commits, commit, COMMITS_MAX))
                    .sum::<u32>();
                let others = commands
                    .iter()
                    .filter(|run| run.error.is_some() != error.is_some())
                    .count();
                let limit = others + if error.is_some() { FAILURES_MAX } else { COMMANDS_MAX };
                *omitted += add(commands, Run { command, error }, limit);
            }
        }
    }
}

/// Returns 1 if a new item has no room.
fn add<T: PartialEq>(list: &mut Vec<T>, item: T, limit: usize) -> u32 {
    let is_new = !list.contains(&item);
    let is_omitted = is_new && list.len() >= limit;
    list.extend((is_new && !is_omitted).then_some(item));
    is_omitted.into()
}
