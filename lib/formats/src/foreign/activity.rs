//! Collects an episode's activity from the tool calls of any coding client.

use std::collections::VecDeque;

use serde_json::Value;
use waggle_domain::graph::episode::{Activity, ExplainedActivity, Run};

use super::events::Verdict;
use super::{background, explanation, shell};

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
                          apply_diff search_replace search_and_replace insert_content create";
const PATCH_TOOLS: &str = "apply_patch applypatch";
const PATH_ARGUMENTS: [&str; 6] = [
    "target_file",
    "file_path",
    "filePath",
    "path",
    "absolutePath",
    "notebook_path",
];
const PATCHED: [&str; 3] = ["*** Add File: ", "*** Update File: ", "*** Move to: "];

enum Call {
    Shell(String),
    /// The tool, and the files.
    Edit(String, Vec<String>),
    /// Waits for a command that an earlier call left running.
    Wait(String),
    Other(String),
}

#[derive(Default)]
pub(super) struct Collector {
    pub(super) branch: String,
    /// Paths below it become relative.
    pub(super) directory: String,
    pending: VecDeque<(String, Call)>,
    /// Commands in the background, by the client's ID. One may end in a later episode.
    running: VecDeque<(String, String)>,
    /// The client's log has calls, but never their results.
    pub(super) lacks_results: bool,
    activity: Activity,
    /// The ID of the model's current response, where a log has one, and that of the response which made the latest call.
    pub(super) response: String,
    calling_response: String,
    /// The failures on which the agent has not commented, and after which it has called nothing.
    pub(super) unexplained: Vec<Run>,
    explanations: Vec<(Run, String)>,
}

impl Collector {
    /// Of any other tool than a shell or an editor, only a failure is kept.
    pub(super) fn call(&mut self, id: &str, tool: &str, arguments: &Value) {
        // Calls that were made together may be logged between each other's results.
        if self.response.is_empty() || self.response != self.calling_response {
            self.unexplained.clear();
            self.calling_response.clone_from(&self.response);
        }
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
        let call = if is_among(PATCH_TOOLS) || script.starts_with("apply_patch") {
            let paths = script
                .lines()
                .filter_map(|line| PATCHED.iter().find_map(|start| line.strip_prefix(start)));
            let paths = paths.chain([text(&PATH_ARGUMENTS)]);
            Call::Edit("apply_patch".to_owned(), paths.map(str::to_owned).collect())
        } else if is_among(SHELL_TOOLS) {
            Call::Shell(script)
        } else if is_among(EDIT_TOOLS) {
            Call::Edit(tool.to_owned(), vec![text(&PATH_ARGUMENTS).to_owned()])
        } else if let Some(command) = background::awaited_by(tool, arguments) {
            Call::Wait(command)
        } else if id.is_empty() {
            // Without IDs, it would take the result of another call.
            return;
        } else {
            Call::Other(tool.to_owned())
        };
        self.pending.push_back((id.to_owned(), call));
        self.settle(PENDING_MAX);
    }

    pub(super) fn result(&mut self, id: &str, output: &str, verdict: Verdict) {
        let position = self.pending.iter().position(|(pending, _)| pending == id);
        match position.and_then(|at| self.pending.remove(at)) {
            Some((_, Call::Wait(command))) => self.resume(&command, output),
            Some((_, Call::Shell(script))) => match background::still_running(output) {
                Some(command) => {
                    self.running.truncate(PENDING_MAX - 1);
                    self.running.push_front((command.to_owned(), script));
                }
                None => self.record(Call::Shell(script), output, verdict),
            },
            Some((_, call)) => self.record(call, output, verdict),
            None => {}
        }
    }

    /// Records a command in the background, if `report` says how it ended.
    pub(super) fn resume(&mut self, command: &str, report: &str) {
        if let Some((output, verdict)) = background::ending(report)
            && let Some(position) = self.running.iter().position(|(id, _)| id == command)
            && let Some((_, script)) = self.running.remove(position)
        {
            self.record(Call::Shell(script), output, verdict);
        }
    }

    /// Notes what the agent says. Its beginning explains the failures that it follows.
    pub(super) fn remark(&mut self, text: &str) {
        if self.unexplained.is_empty() || text.trim().is_empty() {
            return;
        }
        let said = explanation::of(text);
        self.explanations
            .retain(|(run, _)| self.activity.commands.contains(run));
        for run in std::mem::take(&mut self.unexplained) {
            if !said.is_empty() && self.explanations.iter().all(|(known, _)| *known != run) {
                self.explanations.push((run, said.clone()));
            }
        }
    }

    pub(super) fn edited(&mut self, path: &str) {
        let root = format!("{}/", self.directory.replace('\\', "/").trim_end_matches('/'));
        let path = path.replace('\\', "/");
        let relative = path.strip_prefix(&root).filter(|_| root != "/").unwrap_or(&path);
        if !relative.is_empty() {
            self.activity.omitted += add(&mut self.activity.edited, shell::bounded(relative), FILES_MAX);
        }
    }

    /// Ends the episode. `None` if nothing is known about it.
    pub(super) fn finish(&mut self) -> Option<ExplainedActivity> {
        self.settle(0);
        if self.branch != "HEAD" {
            self.activity.branch = shell::bounded(&self.branch);
        }
        self.unexplained.clear();
        let mut whole = ExplainedActivity {
            activity: std::mem::take(&mut self.activity),
            ..ExplainedActivity::default()
        };
        for (run, said) in self.explanations.drain(..) {
            let position = whole.activity.commands.iter().position(|kept| *kept == run);
            whole.explanations.extend(position.map(|position| (position, said)));
        }
        Some(whole).filter(|whole| whole.activity != Activity::default())
    }

    /// A command without a result was interrupted, unless the client logs none.
    fn settle(&mut self, keep: usize) {
        while self.pending.len() > keep
            && let Some((_, call)) = self.pending.pop_front()
        {
            if self.lacks_results || !matches!(call, Call::Shell(_)) {
                self.record(call, "", Verdict::Succeeded);
            }
        }
    }

    fn record(&mut self, call: Call, output: &str, verdict: Verdict) {
        let is_failure = shell::has_failed(output, verdict);
        match call {
            _ if verdict == Verdict::Running => {}
            Call::Edit(_, paths) if !is_failure && !shell::is_refused_patch(output) => {
                paths.iter().for_each(|path| self.edited(path));
            }
            Call::Edit(tool, _) => self.add_tool_failure(&tool, output),
            // The output of another tool may be a file that mentions an exit code.
            Call::Other(tool) if verdict == Verdict::Failed => self.add_tool_failure(&tool, output),
            Call::Other(_) | Call::Wait(_) => {}
            Call::Shell(script) => {
                let (command, error) = (shell::command(&script), shell::error(&script, output, is_failure));
                if command.is_empty() || (error.is_none() && shell::only_reads(&script)) {
                    return;
                }
                for commit in shell::commits(output) {
                    self.activity.omitted += add(&mut self.activity.commits, commit, COMMITS_MAX);
                }
                self.add_run(Run { command, error });
            }
        }
    }

    fn add_tool_failure(&mut self, tool: &str, output: &str) {
        if let Some(error) = shell::tool_error(output) {
            self.add_run(Run {
                command: shell::bounded(&format!("tool {tool}")),
                error: Some(error),
            });
        }
    }

    /// Of too many failures, the last are kept: they are the ones that the answer is about.
    fn add_run(&mut self, run: Run) {
        if run.error.is_some() && self.unexplained.len() < FAILURES_MAX {
            self.unexplained.push(run.clone());
        }
        let Activity { commands, omitted, .. } = &mut self.activity;
        let is_failure = |run: &Run| run.error.is_some();
        let failures = commands.iter().filter(|run| is_failure(run)).count();
        if !is_failure(&run) {
            *omitted += add(commands, run, failures + COMMANDS_MAX);
        } else if !commands.contains(&run) {
            if let Some(oldest) = commands
                .iter()
                .position(is_failure)
                .filter(|_| failures >= FAILURES_MAX)
            {
                commands.remove(oldest);
                *omitted += 1;
            }
            commands.push(run);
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
