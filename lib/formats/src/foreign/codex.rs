//! The session logs of Codex.

use std::collections::VecDeque;
use std::io;

use serde_json::Value;
use waggle_domain::base::kind::Role;
use waggle_domain::base::statement::Fingerprint;
use waggle_domain::base::time::Millis;
use waggle_domain::state::handoff::content_of;

use super::author::codex_sender;
use super::detect::is_codex_header;
use super::events::{Event, Verdict};
use super::messages::{Writer, bounded_id, role_of};
use super::{list, string, text_of, time_of};

/// How the texts begin that Codex itself sends in the user's name.
const CODEX_CONTEXT: [&str; 4] = [
    "<environment_context>",
    "<user_instructions>",
    "<turn_aborted>",
    "# AGENTS.md instructions",
];
/// Messages that wait for their second copy. The copies are at most a few records apart.
const UNMATCHED_MAX: usize = 8;
/// The kinds of records that hold no message.
const OTHER_KINDS: &str = "turn_context compacted world_state state inter_agent_communication inter_agent_communication_metadata \
    reasoning function_call custom_tool_call local_shell_call web_search_call tool_search_call tool_search_output \
    image_generation_call compaction context_compaction ghost_snapshot agent_message task_started task_complete token_count \
    exec_command_end patch_apply_end web_search_end mcp_tool_call_end image_generation_end turn_aborted error item_completed \
    context_compacted thread_name_updated thread_goal_updated thread_rolled_back thread_settings_applied agent_reasoning \
    agent_reasoning_raw_content entered_review_mode exited_review_mode sub_agent_activity";
/// A fork copies its origin at once. A header that comes later is that of a resumed session.
const COPYING_MILLIS: i64 = 60 * Millis::SECOND;

/// Codex may log a message twice, as an event and as an item, in either order. The first copy is kept.
#[derive(Default)]
pub(super) struct Codex {
    /// Whether it was an event, and the fingerprints of its texts.
    unmatched: VecDeque<(bool, Vec<Fingerprint>)>,
    /// Older logs have no other time.
    started_at: Value,
    /// Set until the first record that a fork has not copied from its origin.
    fork: Option<Fork>,
}

struct Fork {
    id: String,
    at: Option<Millis>,
    /// A turn was older than the session.
    has_copies: bool,
}

impl Codex {
    pub(super) fn read(&mut self, record: &Value, writer: &mut Writer<'_>) -> io::Result<()> {
        // In older logs, the header and the items stand alone.
        let (outer, payload) = match record.get("payload") {
            Some(payload) => (string(record, "type"), payload),
            None if is_codex_header(record) => ("session_meta", record),
            None => ("response_item", record),
        };
        self.skip_origin(outer, payload, time_of(&record["timestamp"]), writer);
        tool(payload, &record["timestamp"], writer)?;
        let (role, content) = match (outer, string(payload, "type")) {
            ("session_meta", _) => {
                self.header(payload, time_of(&record["timestamp"]), writer);
                return Ok(());
            }
            ("event_msg", "user_message") => (Role::User, &payload["message"]),
            ("event_msg", "agent_message") => (Role::Assistant, &payload["message"]),
            ("response_item", "message") => (item_role(payload), &payload["content"]),
            ("response_item", kind) if kind.ends_with("_call_output") => (Role::Tool, &payload["output"]),
            (_, kind) => {
                let kinds = [kind, string(record, "record_type"), outer];
                let kind = kinds.into_iter().find(|kind| !kind.is_empty());
                writer.skipped.other_record(kind.unwrap_or_default(), OTHER_KINDS);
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

    /// A fork may have no turn of its own.
    pub(super) fn finish(self, writer: &mut Writer<'_>) {
        if self.fork.is_some_and(|fork| fork.has_copies) {
            writer.drop_inherited();
        }
    }

    fn header(&mut self, header: &Value, at: Option<Millis>, writer: &mut Writer<'_>) {
        if writer.current.session_id.is_empty() {
            writer.current.session_id = bounded_id(string(header, "id").to_owned());
            writer.sender = codex_sender(header);
            writer.is_subagent = header["source"].get("subagent").is_some();
            // A review or a compaction is the client's own work, and its result is in the log of its parent.
            writer.is_internal = writer.is_subagent && header["source"]["subagent"].get("thread_spawn").is_none();
            writer.note_branch(&header["git"]["branch"]);
            self.fork = header["forked_from_id"].is_string().then(|| Fork {
                id: string(header, "id").to_owned(),
                at,
                has_copies: false,
            });
        }
        writer.note_directory(header);
        self.started_at = header["timestamp"].clone();
    }

    /// The copies bear the time of the fork. They end at the first turn that is younger than the session, as IDs of UUID
    /// version 7 tell, or where the fork's own header is repeated.
    fn skip_origin(&mut self, outer: &str, payload: &Value, at: Option<Millis>, writer: &mut Writer<'_>) {
        let Some(fork) = &mut self.fork else { return };
        let turn = string(payload, "turn_id");
        let is_ordered = [turn, &fork.id].iter().all(|id| id.as_bytes().get(14) == Some(&b'7'));
        let is_own = if outer == "session_meta" {
            let is_soon = at
                .zip(fork.at)
                .is_some_and(|(at, start)| at <= start.plus(COPYING_MILLIS));
            payload["id"] == fork.id.as_str() && is_soon
        } else {
            is_ordered && turn >= fork.id.as_str()
        };
        fork.has_copies |= is_ordered && !is_own;
        if is_own {
            if fork.has_copies || outer == "session_meta" {
                writer.drop_inherited();
            }
            self.fork = None;
        }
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
fn tool(item: &Value, time: &Value, writer: &mut Writer<'_>) -> io::Result<()> {
    let id = string(item, "call_id");
    let parsed = |name: &str| serde_json::from_str::<Value>(string(item, name)).unwrap_or_default();
    match string(item, "type") {
        "function_call" => writer.call(id, string(item, "name"), &parsed("arguments")),
        "custom_tool_call" => writer.call(id, string(item, "name"), &item["input"]),
        "local_shell_call" => writer.call(id, "shell", &item["action"]),
        "function_call_output" | "custom_tool_call_output" => {
            let (old, text) = (parsed("output"), text_of(&item["output"]));
            let (output, verdict) = match old["metadata"]["exit_code"].as_i64() {
                Some(code) => (string(&old, "output"), Verdict::of(code != 0)),
                None => (text.as_str(), Verdict::InOutput),
            };
            writer.detailed_result(id, output, verdict, &Value::Null, time)
        }
        "patch_apply_end" if item["success"] == true => changes(item, writer),
        "mcp_tool_call_end" => {
            let (result, call) = (&item["result"], &item["invocation"]);
            let is_failure = result.get("Err").is_some() || result["Ok"]["isError"] == true;
            let output = result["Err"].as_str().map(str::to_owned);
            let output = output.unwrap_or_else(|| text_of(&result["Ok"]["content"]));
            mcp_call(call, &output, is_failure, writer)
        }
        "item_completed" => completed(&item["item"], writer),
        _ => Ok(()),
    }
}

/// Newer models call their tools from a script, so only these items say what happened.
fn completed(item: &Value, writer: &mut Writer<'_>) -> io::Result<()> {
    let has_failed = matches!(string(item, "status"), "failed" | "declined");
    match string(item, "type") {
        "CommandExecution" => {
            let is_failure = item["exit_code"].as_i64().map_or(has_failed, |code| code != 0);
            writer.call("", "shell", item)?;
            writer.result("", string(item, "aggregated_output"), Verdict::of(is_failure))
        }
        "FileChange" if !has_failed => changes(item, writer),
        "McpToolCall" => {
            let output = item["error"]["message"].as_str().map(str::to_owned);
            let output = output.unwrap_or_else(|| text_of(&item["result"]["content"]));
            mcp_call(item, &output, has_failed, writer)
        }
        _ => Ok(()),
    }
}

fn mcp_call(call: &Value, output: &str, is_failure: bool, writer: &mut Writer<'_>) -> io::Result<()> {
    let name = format!("mcp__{}__{}", string(call, "server"), string(call, "tool"));
    writer.call(&name, &name, &Value::Null)?;
    writer.result(&name, output, Verdict::of(is_failure))
}

fn changes(item: &Value, writer: &mut Writer<'_>) -> io::Result<()> {
    let mut changes = item["changes"].as_object().into_iter().flatten();
    changes.try_for_each(|(path, change)| writer.event(Event::Edited(change["move_path"].as_str().unwrap_or(path))))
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
