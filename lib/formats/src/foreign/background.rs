//! How clients report a command that outlasts the call which started it.

use std::sync::LazyLock;

use regex::Regex;
use serde_json::Value;

use super::events::Verdict;
use super::prompt::inside;

/// Each has the client's ID of the command. They are anchored where the client writes them, because output may quote them.
const STILL_RUNNING: [&str; 4] = [
    // Codex
    r"\A(?:(?:Command|Chunk ID|Wall time):.*\n)*Process running with session ID ([0-9]+)",
    // Copilot CLI
    r"<command [a-z ]*with (?:shellId|sessionId|id): ([^\s>]+)(?: is still running[^>]*)?>\s*\z",
    // Claude Code
    r"\ACommand [^\n:]*background[^\n:]*[ (]ID: ([A-Za-z0-9_-]+)",
    // Gemini CLI
    r"\A(?:<untrusted_context>\s*)?Command (?:is running in|moved to) background\.? \(?PID: ([0-9]+)",
];

/// The ID of the command, if this result says that it goes on.
pub(super) fn still_running(output: &str) -> Option<&str> {
    static PATTERNS: LazyLock<[Regex; 4]> =
        LazyLock::new(|| STILL_RUNNING.map(|pattern| Regex::new(pattern).expect("a valid pattern")));
    let found = PATTERNS.iter().find_map(|pattern| pattern.captures(output))?;
    Some(found.get(1)?.as_str())
}

/// The ID of the command whose result a call fetches.
pub(super) fn awaited_by(tool: &str, arguments: &Value) -> Option<String> {
    let name = match tool {
        "write_stdin" => "session_id",
        "read_bash" | "write_bash" | "read_powershell" | "write_powershell" => {
            // Earlier versions of Copilot CLI call a shell a session.
            if arguments["shellId"].is_null() {
                "sessionId"
            } else {
                "shellId"
            }
        }
        "TaskOutput" => "task_id",
        "BashOutput" => "bash_id",
        _ => return None,
    };
    Some(super::id_of(&arguments[name]))
}

/// The output and the outcome in the result of such a call, if the command has ended.
pub(super) fn ending(result: &str) -> Option<(&str, Verdict)> {
    if still_running(result).is_some() {
        return None;
    }
    let Some(status) = inside(result, "status").filter(|_| result.trim_start().starts_with('<')) else {
        return super::shell::has_exit_code(result).then_some((result, Verdict::InOutput));
    };
    let has_failed = status == "failed" || inside(result, "exit_code").is_some_and(|code| code != "0");
    let output = ["output", "stderr", "stdout"]
        .iter()
        .find_map(|name| inside(result, name));
    matches!(status, "completed" | "failed").then(|| (output.unwrap_or_default(), Verdict::of(has_failed)))
}

/// The ID of the command that a notification of Claude Code is about.
pub(super) fn notified(message: &str) -> Option<&str> {
    inside(message.trim_start().strip_prefix("<task-notification>")?, "task-id")
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn earlier_versions_of_copilot_report_the_end_of_a_command() {
        assert_eq!(
            still_running("<command started in background with sessionId: run>"),
            Some("run")
        );
        assert_eq!(
            awaited_by("read_bash", &json!({"sessionId": "run"})).as_deref(),
            Some("run")
        );
        assert!(ending("no gauge\n<command with id: run exited with exit code 2>").is_some());
        assert!(ending("<command with id: run stopped>").is_none());
    }
}
