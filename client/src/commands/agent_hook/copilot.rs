//! Copilot CLI's payloads lack parts of those of Claude Code, whose hooks it also runs.

use std::fs::File;
use std::io::{Read as _, Seek as _, SeekFrom};
use std::time::{Duration, Instant};

use serde_json::{Value, json};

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
/// The end of the log in which the answer is looked for.
const TAIL_BYTES: u64 = 2 * 1024 * 1024;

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

/// Waits until the log has this hook's own start.
fn answer(payload: &Value) -> Option<String> {
    let began = Instant::now();
    let time = |record: &Value| record["timestamp"].as_str()?.parse::<jiff::Timestamp>().ok();
    loop {
        let events = last_events(string(payload, &["transcript_path"]));
        let is_own_start = |event: &Value| event["data"]["hookType"] == "agentStop" && time(event) >= time(payload);
        if events.iter().any(is_own_start) {
            let answers = events.iter().filter(|event| event["type"] == "assistant.message");
            let mut texts = answers.map(|event| string(&event["data"], &["content"]));
            return texts.find(|text| !text.is_empty()).map(str::to_owned);
        }
        if began.elapsed() > FLUSH_TIME_MAX {
            return None;
        }
        pause(POLL);
    }
}

/// The main agent's events since the last prompt, newest first.
fn last_events(path: &str) -> Vec<Value> {
    let mut bytes = Vec::new();
    let read = File::open(path).and_then(|mut log| {
        log.seek(SeekFrom::Start(log.metadata()?.len().saturating_sub(TAIL_BYTES)))?;
        log.take(TAIL_BYTES).read_to_end(&mut bytes)
    });
    let lines = bytes[..read.unwrap_or(0)].rsplit(|byte| *byte == b'\n');
    let events = lines.filter_map(|line| serde_json::from_slice::<Value>(line).ok());
    let own = events.filter(|event| event["agentId"].is_null());
    own.take_while(|event| event["type"] != "user.message").collect()
}
