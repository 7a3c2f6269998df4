//! Whether a person writes the prompts of this run of a coding client.

use std::fs::File;

use anyhow::{Result, bail};
use serde_json::Value;
use waggle_formats::foreign::{LogHeader, PromptAuthor, is_headless_entrypoint};

use crate::client::variable_text;

const VARIABLE: &str = "WAGGLE_PROMPT_AUTHOR";
/// A hook is at most a shell and a launcher away from its client.
const ANCESTORS_MAX: usize = 4;
/// With these, an editor passes on what a person types.
const EDITOR_OPTIONS: [&str; 3] = ["--acp", "--experimental-acp", "--stdio"];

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
            // Only their processes tell.
            "gemini" | "copilot" => client_process(client).is_some_and(|(id, arguments)| {
                let has = |names: &[&str]| {
                    arguments
                        .iter()
                        .any(|word| names.contains(&word.split('=').next().unwrap_or_default()))
                };
                has(&["-p", "--prompt"]) || (has_redirected_input(id) && !has(&EDITOR_OPTIONS))
            }),
            _ => false,
        }
}

/// Whether a process reads a pipe or a file. Only Linux shows that.
fn has_redirected_input(id: u32) -> bool {
    std::fs::read_link(format!("/proc/{id}/fd/0")).is_ok_and(|input| !input.starts_with("/dev"))
}

/// The ID and the command line of the nearest ancestor that runs this program, itself or through an interpreter.
fn client_process(program: &str) -> Option<(u32, Vec<String>)> {
    let (mut id, _) = process(std::process::id())?;
    for _ in 0..ANCESTORS_MAX {
        let (parent, arguments) = process(id)?;
        let mut paths = arguments.iter().filter(|word| !word.starts_with('-')).take(2);
        if paths.any(|path| {
            std::path::Path::new(path)
                .file_stem()
                .is_some_and(|name| name == program)
        }) {
            return Some((id, arguments));
        }
        id = parent;
    }
    None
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
