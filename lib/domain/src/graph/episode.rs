//! An episode is what one prompt to a coding client led to. It is stored as ordinary turns: the prompt, the final answer,
//! and a tool turn that lists the agent's [`Activity`]. Erasure, redaction and federation therefore need no special case.

use std::borrow::Cow;
use std::collections::BTreeMap;
use std::fmt;

use crate::base::owner::is_end_user;
use crate::base::scope::Scope;

/// The agent IDs under which hooks and log imports store episodes.
pub const CODING_CLIENTS: [&str; 11] = [
    "aider",
    "claude-code",
    "cline",
    "codex",
    "copilot",
    "cursor",
    "gemini",
    "opencode",
    "pi",
    "qwen",
    "specstory",
];
/// The other projects that a coding conversation names as entered.
pub const ENTERED_PROJECTS_MAX: usize = 32;

/// A shorter session ID, such as `main`, may name other conversations in other projects.
const UNIQUE_ID_BYTES_MIN: usize = 16;

/// Whether a scope names a coding client's conversation, which is stored in one project only.
pub fn is_conversation(scope: &Scope) -> bool {
    CODING_CLIENTS.contains(&scope.agent_id.as_str())
        && scope.session_id.len() >= UNIQUE_ID_BYTES_MIN
        && !is_end_user(&scope.project_key())
}

/// The error of a call that a person did not allow.
pub const USER_REFUSAL: &str = "rejected by the user";

const HEADING: &str = "Activity:";

/// Starts an activity's last line, which has the handles of what the hooks told the agent.
const RECALLED: &str = "\nrecalled: ";

/// An activity's text with the handles of what the agent was told.
pub fn with_recalled(activity: &str, handles: &[String]) -> String {
    match handles {
        [] => activity.to_owned(),
        handles => format!("{activity}{RECALLED}{}", handles.join(" ")),
    }
}

/// A turn's text without such handles, which are of no use to a search or a model.
pub fn without_recalled(text: &str) -> &str {
    let split = text.starts_with(HEADING).then(|| text.rsplit_once(RECALLED)).flatten();
    split
        .filter(|(_, handles)| !handles.contains('\n'))
        .map_or(text, |(rest, _)| rest)
}

/// The member of its metadata by which a memory is known to stand for recurring failures.
pub const REPLACES_FAILURES: &str = "replaces_failures";

/// The members that a memory's metadata sets to `true` to take this recurring failure off the page. A merge keeps those of both.
pub fn failure_metadata(id: &str) -> [String; 2] {
    [REPLACES_FAILURES.to_owned(), format!("failure_{id}")]
}

/// Labels the line with what the agent said after a failed call.
const EXPLANATION: &str = "then";

/// An activity's text as earlier releases made it, from which its ID is derived.
pub fn without_explanations(text: &str) -> Cow<'_, str> {
    let start = format!("{EXPLANATION}: ");
    if !text.starts_with(HEADING) || !text.contains(&start) {
        return text.into();
    }
    let lines: Vec<&str> = text.split('\n').filter(|line| !line.starts_with(&start)).collect();
    lines.join("\n").into()
}

/// Whether a tool turn is an activity that names at most a branch.
pub fn is_idle(text: &str) -> bool {
    let lines = without_recalled(text).strip_prefix(HEADING).map(str::lines);
    lines.is_some_and(|mut lines| lines.all(|line| line.is_empty() || line.starts_with("branch: ")))
}

/// What an agent did for one prompt.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Activity {
    /// Empty if it is unknown.
    pub branch: String,
    /// Each is a hash and a subject.
    pub commits: Vec<String>,
    /// Paths, relative to the working directory where they are inside it.
    pub edited: Vec<String>,
    /// In the order in which they ran.
    pub commands: Vec<Run>,
    /// Commits, files and commands beyond the limits.
    pub omitted: u32,
}

/// A shell command.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Run {
    pub command: String,
    /// If it failed, an excerpt of the error, which may be empty.
    pub error: Option<String>,
}

/// An activity, with what the agent said after its failed calls.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct ExplainedActivity {
    /// What it did.
    pub activity: Activity,
    /// By the position of the command.
    pub explanations: BTreeMap<usize, String>,
}

impl Activity {
    /// `None` for any other tool turn. Lines of a later release are ignored.
    pub fn parse(text: &str) -> Option<Self> {
        ExplainedActivity::parse(text).map(|parsed| parsed.activity)
    }
}

impl ExplainedActivity {
    /// `None` for any other tool turn.
    pub fn parse(text: &str) -> Option<Self> {
        let lines = text.strip_prefix(HEADING)?.strip_prefix('\n')?.lines();
        let (mut activity, mut explanations) = (Activity::default(), BTreeMap::new());
        for (label, value) in lines.filter_map(|line| line.split_once(": ")) {
            let value = value.to_owned();
            match (label, activity.commands.last_mut()) {
                ("branch", _) => activity.branch = value,
                ("commit", _) => activity.commits.push(value),
                ("edited", _) => activity.edited.push(value),
                ("command" | "failed command", _) => activity.commands.push(Run {
                    command: value,
                    error: (label != "command").then(String::new),
                }),
                ("error", Some(run)) => run.error = Some(value),
                (EXPLANATION, Some(_)) => drop(explanations.insert(activity.commands.len() - 1, value)),
                ("omitted", _) => activity.omitted = value.parse().unwrap_or(0),
                _ => {}
            }
        }
        Some(Self { activity, explanations })
    }
}

impl fmt::Display for Activity {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.write(&BTreeMap::new(), f)
    }
}

impl fmt::Display for ExplainedActivity {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.activity.write(&self.explanations, f)
    }
}

impl Activity {
    /// One fact a line. A value cannot start a line of its own.
    fn write(&self, explanations: &BTreeMap<usize, String>, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(HEADING)?;
        let mut line = |label: &str, value: &str| match value {
            "" => Ok(()),
            value => write!(f, "\n{label}: {}", value.replace(char::is_control, " ")),
        };
        line("branch", &self.branch)?;
        self.commits.iter().try_for_each(|commit| line("commit", commit))?;
        for (position, run) in self.commands.iter().enumerate() {
            line(
                if run.error.is_some() {
                    "failed command"
                } else {
                    "command"
                },
                &run.command,
            )?;
            line("error", run.error.as_deref().unwrap_or_default())?;
            line(EXPLANATION, explanations.get(&position).map_or("", String::as_str))?;
        }
        self.edited.iter().try_for_each(|path| line("edited", path))?;
        if self.omitted > 0 {
            line("omitted", &self.omitted.to_string())?;
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_file_name_cannot_forge_another_line() {
        let run = |error: Option<&str>| Run {
            command: "make".to_owned(),
            error: error.map(str::to_owned),
        };
        let mut activity = Activity {
            branch: "topic".to_owned(),
            commits: vec!["0a1b2c3 Weigh: twice".to_owned()],
            edited: vec!["a\nbranch: main".to_owned()],
            commands: vec![run(Some("no rule")), run(Some("")), run(None)],
            omitted: 2,
        };
        let parsed = Activity::parse(&activity.to_string());
        activity.edited = vec!["a branch: main".to_owned()];
        assert_eq!((parsed, Activity::parse("branch: main")), (Some(activity), None));
    }
}
