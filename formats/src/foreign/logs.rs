//! The session logs of Claude Code and Codex.

use std::collections::VecDeque;
use std::io;

use serde_json::Value;
use waggle_domain::base::kind::Role;
use waggle_domain::base::statement::Fingerprint;
use waggle_domain::base::time::Millis;
use waggle_domain::state::handoff::content_of;

use super::detect::is_codex_header;
use super::messages::{Writer, bounded_id, role_of};
use super::{list, string, time_of, typed_text};

/// How the texts begin that Codex itself sends in the user's name.
const CODEX_CONTEXT: [&str; 4] = [
    "<environment_context>",
    "<user_instructions>",
    "<turn_aborted>",
    "# AGENTS.md instructions",
];
/// Messages that wait for their second copy. The copies are at most a few records apart.
const UNMATCHED_MAX: usize = 8;

/// Ends the ID of what a user typed while Claude Code was working, which no hook event delivers.
pub const INTERJECTION_SUFFIX: &str = ":typed";
/// How the result of a tool begins that the user refused, and what precedes their reason.
pub(super) const REFUSAL: (&str, &str) = ("The user doesn't want to proceed with this tool use", "the user said:");
/// Messages that can wait in Claude Code's queue. Any more are counted as left out.
const QUEUED_MAX: usize = 256;

/// A queued message leaves the queue as the next prompt (`dequeue`), or in the middle of a turn (`remove`). Newer versions also
/// log the latter as an attachment.
#[derive(Default)]
pub(super) struct ClaudeCode {
    queue: VecDeque<Value>,
    /// Messages that have been written from one of their two records: whether that was the attachment, and the text.
    unmatched: VecDeque<(bool, Fingerprint)>,
    /// The first time in the log, and whether a prompt was queued at it.
    start: Option<(Millis, bool)>,
    has_own_prompt: bool,
    has_own_response: bool,
}

impl ClaudeCode {
    pub(super) fn read(&mut self, record: &Value, writer: &mut Writer<'_>) -> io::Result<()> {
        self.read_record(record, writer)?;
        if self.is_inherited(record) {
            writer.drop_inherited();
        }
        Ok(())
    }

    /// Whether this record and all before it come from a fork's origin. `/branch` says so in each, and a hook's result follows
    /// them. Otherwise only their times tell, which precede the prompt that opens the log.
    fn is_inherited(&mut self, record: &Value) -> bool {
        let at = time_of(&record["timestamp"]);
        let kind = string(record, "type");
        self.start = self.start.or(at.map(|at| (at, kind == "queue-operation")));
        let is_earlier = at
            .zip(self.start)
            .is_some_and(|(at, (start, is_queued))| is_queued && at.plus(Millis::SECOND) < start);
        self.has_own_prompt |= kind == "user" && !is_earlier;
        let is_response = kind == "assistant";
        let is_copy = record["forkedFrom"].is_object() || (is_response && is_earlier && !self.has_own_prompt);
        self.has_own_response |= is_response && !is_copy;
        (is_copy && !self.has_own_response) || string(&record["attachment"], "hookName") == "SessionStart:fork"
    }

    fn read_record(&mut self, record: &Value, writer: &mut Writer<'_>) -> io::Result<()> {
        let attachment = &record["attachment"];
        let is_queued_prompt = string(attachment, "type") == "queued_command"
            && matches!(string(attachment, "commandMode"), "" | "prompt")
            && record["isSidechain"] != true;
        match (string(record, "type"), string(record, "operation")) {
            ("queue-operation", "enqueue") if self.queue.len() < QUEUED_MAX => self.queue.push_back(record.clone()),
            ("queue-operation", "dequeue") => drop(self.queue.pop_front()),
            ("queue-operation", "popAll") => self.queue.clear(),
            ("queue-operation", "remove") => {
                let named = self
                    .queue
                    .iter()
                    .position(|queued| queued["content"] == record["content"]);
                if let Some(queued) = self.queue.remove(named.unwrap_or(0)) {
                    return self.interject(false, &queued, &queued["content"], writer);
                }
            }
            ("attachment", _) if is_queued_prompt => {
                return self.interject(true, record, &attachment["prompt"], writer);
            }
            _ => {}
        }
        claude_message(record, writer)?;
        let results = list(&record["message"], "content").iter();
        let refusals = results.filter(|block| block["is_error"] == true && record["isSidechain"] != true);
        let reason = refusals.map(|block| text_of(&block["content"])).find_map(|text| {
            let (_, reason) = text.strip_prefix(REFUSAL.0)?.split_once(REFUSAL.1)?;
            Some(typed_text(reason.trim()))
        });
        reason.map_or(Ok(()), |reason| interjection(record, reason, writer))
    }

    fn interject(
        &mut self,
        is_attachment: bool,
        record: &Value,
        content: &Value,
        writer: &mut Writer<'_>,
    ) -> io::Result<()> {
        let text = typed_text(&text_of(content));
        let print = content_of(Role::User, &text);
        if let Some(index) = self
            .unmatched
            .iter()
            .position(|first| *first == (!is_attachment, print))
        {
            self.unmatched.remove(index);
            writer.skipped.leave_out("repeated_messages");
            return Ok(());
        }
        if self.unmatched.len() == QUEUED_MAX {
            self.unmatched.pop_front();
        }
        self.unmatched.push_back((is_attachment, print));
        interjection(record, text, writer)
    }
}

fn interjection(record: &Value, text: String, writer: &mut Writer<'_>) -> io::Result<()> {
    let print = content_of(Role::User, &text).0;
    let id = format!("{}:{print:x}{INTERJECTION_SUFFIX}", string(record, "timestamp"));
    writer.message(Role::User, &text.into(), &id, &record["timestamp"])
}

/// A string, or the texts of a list of blocks.
pub(super) fn text_of(content: &Value) -> String {
    match content {
        Value::Array(blocks) => blocks
            .iter()
            .map(|block| string(block, "text"))
            .collect::<Vec<_>>()
            .join("\n"),
        other => other.as_str().unwrap_or_default().to_owned(),
    }
}

fn claude_message(record: &Value, writer: &mut Writer<'_>) -> io::Result<()> {
    if writer.current.session_id.is_empty() {
        writer.current.session_id = bounded_id(string(record, "sessionId").to_owned());
    }
    writer.note_directory(record);
    let flag = |name: &str| record[name].as_bool() == Some(true);
    let role = match string(record, "type") {
        // A subagent's exchange is tool work: its prompts were not written by the user.
        "user" | "assistant" if flag("isSidechain") => Role::Tool,
        "user" if flag("isMeta") || flag("isCompactSummary") => Role::System,
        "user" => Role::User,
        "assistant" => Role::Assistant,
        other => {
            writer.skipped.leave_out(other);
            return Ok(());
        }
    };
    let content = &record["message"]["content"];
    writer.message(role, content, string(record, "uuid"), &record["timestamp"])?;
    writer.note_branch(&record["gitBranch"]);
    Ok(())
}

/// Codex may log a message twice, as an event and as an item, in either order. The first copy is kept.
#[derive(Default)]
pub(super) struct Codex {
    /// Whether it was an event, and the fingerprints of its texts.
    unmatched: VecDeque<(bool, Vec<Fingerprint>)>,
    /// Older logs have no other time.
    started_at: Value,
}

impl Codex {
    pub(super) fn read(&mut self, record: &Value, writer: &mut Writer<'_>) -> io::Result<()> {
        // In older logs, the header and the items stand alone.
        let (outer, payload) = match record.get("payload") {
            Some(payload) => (string(record, "type"), payload),
            None if is_codex_header(record) => ("session_meta", record),
            None => ("response_item", record),
        };
        codex_tool(payload, writer);
        let (role, content) = match (outer, string(payload, "type")) {
            ("session_meta", _) => {
                if writer.current.session_id.is_empty() {
                    writer.current.session_id = bounded_id(string(payload, "id").to_owned());
                    writer.is_subagent = payload["source"].get("subagent").is_some();
                    writer.note_branch(&payload["git"]["branch"]);
                }
                writer.note_directory(payload);
                self.started_at = payload["timestamp"].clone();
                return Ok(());
            }
            ("event_msg", "user_message") => (Role::User, &payload["message"]),
            ("event_msg", "agent_message") => (Role::Assistant, &payload["message"]),
            ("response_item", "message") => (item_role(payload), &payload["content"]),
            ("response_item", kind) if kind.ends_with("_call_output") => (Role::Tool, &payload["output"]),
            (_, kind) => {
                writer.skipped.leave_out(if kind.is_empty() { outer } else { kind });
                return Ok(());
            }
        };
        if matches!(role, Role::User | Role::Assistant) && self.is_copy(outer == "event_msg", role, content) {
            writer.skipped.leave_out("repeated_messages");
            return Ok(());
        }
        if role == Role::System && writer.current.directories.is_empty() {
            let context = text_of(content);
            let labels = [("<cwd>", "</cwd>"), ("Current working directory: ", "\n")];
            let cwd = labels
                .iter()
                .find_map(|(start, end)| Some(context.split_once(start)?.1.split_once(end)?.0));
            writer.note_directory(&serde_json::json!({"cwd": cwd}));
        }
        writer.message(role, content, "", record.get("timestamp").unwrap_or(&self.started_at))
    }

    fn is_copy(&mut self, is_event: bool, role: Role, content: &Value) -> bool {
        let mut texts: Vec<String> = match content {
            Value::Array(blocks) => blocks.iter().map(|block| string(block, "text").to_owned()).collect(),
            other => vec![other.as_str().unwrap_or_default().to_owned()],
        };
        texts.push(texts.concat());
        texts.retain(|text| !text.trim().is_empty());
        let prints: Vec<Fingerprint> = texts.iter().map(|text| content_of(role, text)).collect();
        let first = self.unmatched.iter().position(|(was_event, earlier)| {
            *was_event != is_event && earlier.iter().any(|print| prints.contains(print))
        });
        if let Some(index) = first {
            self.unmatched.remove(index);
            return true;
        }
        if self.unmatched.len() == UNMATCHED_MAX {
            self.unmatched.pop_front();
        }
        self.unmatched.push_back((is_event, prints));
        false
    }
}

/// Arguments, and the output of older versions, are JSON inside a string.
fn codex_tool(item: &Value, writer: &mut Writer<'_>) {
    let (id, activity) = (string(item, "call_id"), &mut writer.activity);
    let parsed = |name: &str| serde_json::from_str::<Value>(string(item, name)).unwrap_or_default();
    match string(item, "type") {
        "function_call" => activity.call(id, string(item, "name"), &parsed("arguments")),
        "custom_tool_call" => activity.call(id, string(item, "name"), &item["input"]),
        "local_shell_call" => activity.call(id, "shell", &item["action"]),
        "function_call_output" | "custom_tool_call_output" => match parsed("output") {
            old if old["metadata"]["exit_code"].is_number() => {
                activity.result(id, string(&old, "output"), old["metadata"]["exit_code"] != 0)
            }
            _ => activity.result(id, &text_of(&item["output"]), false),
        },
        "item_completed" if item["item"]["type"] == "CommandExecution" => {
            let run = &item["item"];
            activity.call("", "shell", run);
            activity.result(
                "",
                string(run, "aggregated_output"),
                run["exit_code"].as_i64().is_some_and(|code| code != 0),
            );
        }
        _ => {}
    }
}

fn item_role(item: &Value) -> Role {
    let is_context = list(item, "content").iter().all(|block| {
        let text = string(block, "text").trim_start();
        CODEX_CONTEXT.iter().any(|start| text.starts_with(start))
    });
    match role_of(string(item, "role")) {
        Some(Role::User) if is_context => Role::System,
        role => role.unwrap_or(Role::System),
    }
}
