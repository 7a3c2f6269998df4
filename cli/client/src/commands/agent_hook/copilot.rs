//! Copilot CLI's payloads lack parts of those of Claude Code, whose hooks it also runs.

use std::fs::File;
use std::io::{Read as _, Seek as _, SeekFrom};
use std::time::{Duration, Instant};

use serde_json::{Value, json};
use waggle_domain::base::kind::Role;
use waggle_formats::foreign::PromptAuthor;

use super::string;
use crate::client::variable_text;
use crate::commands::curate::pause;
use crate::connect::clients::copilot::home;
use crate::connect::hooks::SUBAGENT_START;
use crate::connect::places::Places;

pub(super) const CLIENT: &str = "copilot";
/// Copilot writes its log about a tenth of a second late.
const FLUSH_TIME_MAX: Duration = Duration::from_secs(2);
const POLL: Duration = Duration::from_millis(25);
/// The end of the log in which a hook's start is looked for.
const TAIL_BYTES: u64 = 256 * 1024;

/// Whether Copilot runs another client's hook. A client that was started from its shell has the variable too, but sends no time.
pub(super) fn has_sent(payload: &Value) -> bool {
    variable_text("COPILOT_CLI").is_some()
        && variable_text("COPILOT_PROJECT_DIR").is_some()
        && !payload["timestamp"].is_null()
}

/// Adds the log's path, the answer, and the name of a subagent's start.
pub(super) fn complete(payload: &mut Value) {
    if !payload.is_object() {
        return;
    }
    if payload["hook_event_name"].is_null() && payload["agentName"].is_string() {
        (payload["hook_event_name"], payload["session_id"]) = (json!(SUBAGENT_START), payload["sessionId"].take());
    }
    let session = string(payload, &["session_id"]);
    let is_name = !session.is_empty() && session.chars().all(|c| c.is_ascii_alphanumeric() || c == '-');
    let log = Places::here().map(|places| home(&places).join("session-state").join(session).join("events.jsonl"));
    if let Some(log) = log.filter(|log| is_name && payload["transcript_path"].is_null() && log.exists()) {
        payload["transcript_path"] = json!(log.to_string_lossy());
    }
    if payload["hook_event_name"] == "Stop" && payload["agent_id"].is_null() {
        payload["last_assistant_message"] = json!(answer(payload));
    }
}

/// What the agent has said last, unless a prompt came after that.
fn answer(payload: &Value) -> Option<String> {
    let path = string(payload, &["transcript_path"]);
    let began = Instant::now();
    while !has_logged(path, payload) {
        if began.elapsed() > FLUSH_TIME_MAX {
            return None;
        }
        pause(POLL);
    }
    let (log, _) = super::log::tail(File::open(path).ok()?, PromptAuthor::Detected).ok()?;
    let last = log
        .messages
        .into_iter()
        .rfind(|message| message.role != Role::Tool && !message.is_interjection)?;
    (last.role == Role::Assistant).then_some(last.text)
}

/// Whether the log has this hook's own start, and so all that came before.
fn has_logged(path: &str, payload: &Value) -> bool {
    let mut bytes = Vec::new();
    let read = File::open(path).and_then(|mut log| {
        log.seek(SeekFrom::Start(log.metadata()?.len().saturating_sub(TAIL_BYTES)))?;
        log.take(TAIL_BYTES).read_to_end(&mut bytes)
    });
    let time = |record: &Value| record["timestamp"].as_str()?.parse::<jiff::Timestamp>().ok();
    let lines = bytes[..read.unwrap_or(0)].rsplit(|byte| *byte == b'\n');
    let mut events = lines.filter_map(|line| serde_json::from_slice::<Value>(line).ok());
    events.any(|event| {
        event["agentId"].is_null() && event["data"]["hookType"] == "agentStop" && time(&event) >= time(payload)
    })
}
