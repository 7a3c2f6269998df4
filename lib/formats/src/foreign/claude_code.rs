//! The session logs of Claude Code.

use std::collections::VecDeque;
use std::io;

use serde_json::Value;
use waggle_domain::base::kind::Role;
use waggle_domain::base::statement::Fingerprint;
use waggle_domain::base::time::Millis;
use waggle_domain::state::handoff::content_of;

use super::author::claude_sender;
use super::events::{INTERJECTION_SUFFIX, Sender};
use super::messages::{Writer, bounded_id};
use super::{list, string, text_of, time_of, typed_text};

/// The kinds of records that hold no message.
const OTHER_KINDS: &str = "system attachment queue-operation file-history-snapshot last-prompt mode permission-mode ai-title \
                           custom-title agent-name agent-setting agent-color pr-link bridge-session summary progress tag \
                           worktree-state";
/// How a refusal's reason begins that Claude Code wrote itself.
const CLARIFICATION: &str = "The user wants to clarify";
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
        for content in [&record["content"], &attachment["prompt"], &record["message"]["content"]] {
            writer.note_notification(content.as_str().unwrap_or(string(&content[0], "text")));
        }
        let is_queued_prompt = string(attachment, "type") == "queued_command"
            && matches!(string(attachment, "commandMode"), "" | "prompt")
            && matches!(string(&attachment["origin"], "kind"), "" | "human")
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
            (!reason.trim().starts_with(CLARIFICATION)).then(|| typed_text(reason.trim()))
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
        writer.note_private(&text_of(content));
        let text = typed_text(&text_of(content));
        // The queue also carries the client's records of background tasks.
        if serde_json::from_str::<Value>(&text).is_ok_and(|queued| queued.is_object()) {
            writer.skipped.leave_out("client_messages");
            return Ok(());
        }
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
        // The client's own text, such as the report of an outage.
        "assistant" if record["message"]["model"] == "<synthetic>" && writer.makes_episodes() => Role::Tool,
        "assistant" => Role::Assistant,
        other => {
            // Each version adds kinds for its own bookkeeping. Only one with a message could be a loss.
            let has_text = ["message", "content", "text", "prompt"]
                .iter()
                .any(|name| !record[name].is_null());
            writer
                .skipped
                .other_record(other, if has_text { OTHER_KINDS } else { other });
            return Ok(());
        }
    };
    if role == Role::Assistant {
        writer.note_response(string(&record["message"], "id"));
    }
    let content = &record["message"]["content"];
    let is_result = list(&record["message"], "content")
        .iter()
        .any(|block| block["type"] == "tool_result");
    if role == Role::User && !is_result {
        let sender = claude_sender(record);
        // What is queued later comes from the person or the program that runs the client.
        let runner = if typed_text(&text_of(content)).trim().is_empty() || sender == Sender::Agent {
            writer.sender
        } else {
            sender
        };
        writer.sender = sender;
        writer.message(role, content, string(record, "uuid"), &record["timestamp"])?;
        writer.sender = runner;
    } else {
        let details = &record["toolUseResult"];
        writer.detailed_message(role, content, string(record, "uuid"), &record["timestamp"], details)?;
    }
    writer.note_branch(&record["gitBranch"]);
    Ok(())
}
