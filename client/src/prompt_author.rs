//! Whether a person writes the prompts of this run of a coding client.

use std::fs::File;

use anyhow::{Result, bail};
use serde_json::Value;
use waggle_formats::foreign::{LogHeader, PromptAuthor, is_headless_entrypoint};

use crate::client::variable_text;

const VARIABLE: &str = "WAGGLE_PROMPT_AUTHOR";
/// A hook is at most a shell and a launcher away from its client.
const ANCESTORS_MAX: usize = 4;

/// What the switch says.
pub(crate) fn configured() -> Result<PromptAuthor> {
    Ok(match variable_text(VARIABLE).as_deref() {
        None => PromptAuthor::Detected,
        Some("person") => PromptAuthor::Person,
        Some("program") => PromptAuthor::Program,
        Some(other) => bail!("{VARIABLE} is {other:?}; it must be person or program"),
    })
}

/// The header of the log that a hook's payload names.
pub(crate) fn log_header(payload: &Value) -> LogHeader {
    let log = payload["transcript_path"]
        .as_str()
        .and_then(|path| File::open(path).ok());
    log.and_then(|mut log| LogHeader::read(&mut log).ok())
        .unwrap_or_default()
}

/// Whether a program started the client that runs this hook.
pub(crate) fn is_headless(client: &str, payload: &Value) -> bool {
    let is_set = |name: &str| variable_text(name).is_some_and(|value| !matches!(value.as_str(), "0" | "false"));
    let is_ci = ["CI", "GITHUB_ACTIONS", "TF_BUILD", "JENKINS_URL"]
        .into_iter()
        .any(is_set);
    is_ci
        || payload["headless"] == true
        || match client {
            "claude-code" => variable_text("CLAUDE_CODE_ENTRYPOINT").is_some_and(|name| is_headless_entrypoint(&name)),
            "codex" => log_header(payload).is_headless,
            "cursor" => payload["is_background_agent"] == true,
            // Only their command lines tell.
            "gemini" | "copilot" => client_arguments(client).is_some_and(|arguments| {
                let mut options = arguments.iter().filter_map(|word| word.split('=').next());
                options.any(|option| matches!(option, "-p" | "--prompt"))
            }),
            _ => false,
        }
}

/// The command line of the nearest ancestor that runs this program, itself or through an interpreter.
fn client_arguments(program: &str) -> Option<Vec<String>> {
    let own = process(std::process::id())?;
    let ancestors = std::iter::successors(process(own.0), |(parent, _)| process(*parent));
    ancestors
        .take(ANCESTORS_MAX)
        .map(|(_, arguments)| arguments)
        .find(|arguments| {
            let paths = arguments.iter().filter(|word| !word.starts_with('-')).take(2);
            paths
                .filter_map(|path| std::path::Path::new(path).file_stem())
                .any(|name| name == program)
        })
}

/// The parent and the command line of a process.
#[cfg(target_os = "linux")]
fn process(id: u32) -> Option<(u32, Vec<String>)> {
    let status = std::fs::read_to_string(format!("/proc/{id}/status")).ok()?;
    let parent = status.lines().find_map(|line| line.strip_prefix("PPid:"))?;
    let line = std::fs::read(format!("/proc/{id}/cmdline")).ok()?;
    let arguments = String::from_utf8_lossy(&line).split('\0').map(str::to_owned).collect();
    Some((parent.trim().parse().ok()?, arguments))
}

#[cfg(not(target_os = "linux"))]
fn process(id: u32) -> Option<(u32, Vec<String>)> {
    let mut ps = std::process::Command::new("/bin/ps");
    let output = ps.args(["-o", "ppid=,args=", "-p", &id.to_string()]).output().ok()?;
    let line = String::from_utf8_lossy(&output.stdout).into_owned();
    let mut words = line.split_whitespace();
    Some((words.next()?.parse().ok()?, words.map(str::to_owned).collect()))
}
