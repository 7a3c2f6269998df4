//! The sessions of Gemini CLI, Cursor and Pi, and the conversations of a Claude.ai export.

use std::collections::{HashMap, HashSet};
use std::io;

use serde_json::Value;
use waggle_domain::base::kind::Role;
use waggle_domain::base::time::Millis;

use super::events::{Sender, Verdict};
use super::messages::{Writer, bounded_id};
use super::{list, string, text_of, time_of, typed_text};

/// The kinds of records that hold no message.
const GEMINI_KINDS: &str = "info error warning";
const CURSOR_KINDS: &str = "turn_ended";
const PI_KINDS: &str = "session model_change thinking_level_change custom custom_message session_info compaction branch_summary \
                        label bashExecution branchSummary compactionSummary";

/// Writes what the user typed, without what the client added.
fn typed(prompt: &str, id: &str, time: &Value, writer: &mut Writer<'_>) -> io::Result<()> {
    writer.note_private(prompt);
    writer.message(Role::User, &typed_text(prompt.trim()).into(), id, time)
}

/// A member of the session's object, or a line of its log. Newer versions write a message again whenever it changes.
pub(super) fn gemini(member: &str, record: &Value, writer: &mut Writer<'_>) -> io::Result<()> {
    let session = if member == "sessionId" {
        record
    } else {
        &record["sessionId"]
    };
    if let Some(id) = session.as_str().filter(|_| writer.current.session_id.is_empty()) {
        writer.current.session_id = bounded_id(id.to_owned());
    }
    if if member == "kind" { record } else { &record["kind"] } == "subagent" {
        (writer.is_subagent, writer.sender) = (true, Sender::Agent);
    }
    for message in list(&record["$set"], "messages") {
        gemini("", message, writer)?;
    }
    let (id, time) = (string(record, "id"), &record["timestamp"]);
    match string(record, "type") {
        "user" => typed(
            &text_of(record.get("displayContent").unwrap_or(&record["content"])),
            id,
            time,
            writer,
        ),
        "gemini" | "model" => {
            writer.message(Role::Assistant, &record["content"], id, time)?;
            writer.note_response(id);
            for call in list(record, "toolCalls")
                .iter()
                .filter(|call| call["result"].is_array())
            {
                let id = call["id"].as_str().unwrap_or("call");
                writer.call(id, string(call, "name"), &call["args"])?;
                function_response(id, &call["result"][0], call.get("timestamp").unwrap_or(time), writer)?;
            }
            Ok(())
        }
        "" => Ok(()),
        other => {
            writer.skipped.other_record(other, GEMINI_KINDS);
            Ok(())
        }
    }
}

/// Notes the result in a part of Gemini's API, if it has one.
pub(super) fn function_response(id: &str, part: &Value, time: &Value, writer: &mut Writer<'_>) -> io::Result<()> {
    let Some(response) = part["functionResponse"].get("response") else {
        return Ok(());
    };
    let (output, verdict) = match response["error"].as_str() {
        Some(error) => (error, Verdict::Failed),
        None => (string(response, "output"), Verdict::InOutput),
    };
    writer.detailed_result(id, output, verdict, &Value::Null, time)
}

#[derive(Default)]
pub(super) struct Cursor {
    /// That of the latest prompt. No other record has one.
    time: Value,
}

impl Cursor {
    /// Cursor puts the user's words into an element, between attached files and rules.
    pub(super) fn read(&mut self, record: &Value, writer: &mut Writer<'_>) -> io::Result<()> {
        let content = &record["message"]["content"];
        match string(record, "role") {
            "user" => {
                let prompt = text_of(content);
                let parts = prompt.split_once("<user_query>");
                let added = parts.map_or("", |(before, _)| before);
                if let Some(time) = super::prompt::inside(added, "timestamp").and_then(cursor_time) {
                    self.time = time.to_string().into();
                }
                let query = parts.and_then(|(_, rest)| rest.rsplit_once("</user_query>"));
                typed(
                    query.map_or(prompt.as_str(), |(query, _)| query),
                    "",
                    &self.time,
                    writer,
                )
            }
            "assistant" if writer.makes_episodes() => {
                // It stands for the model's reasoning.
                let mut content = content.clone();
                for block in content.as_array_mut().into_iter().flatten() {
                    if let Some(Value::String(text)) = block.get_mut("text") {
                        *text = text.replace("[REDACTED]", "").trim().to_owned();
                    }
                }
                writer.message(Role::Assistant, &content, "", &self.time)
            }
            "assistant" => writer.message(Role::Assistant, content, "", &self.time),
            _ => {
                writer.skipped.other_record(string(record, "type"), CURSOR_KINDS);
                Ok(())
            }
        }
    }
}

/// `Monday, Mar 2, 2026, 1:15 PM (UTC+5:30)`
fn cursor_time(text: &str) -> Option<jiff::Timestamp> {
    let text = text.replace(['\u{202f}', '\u{a0}'], " ");
    let (local, zone) = text.split_once(", ")?.1.strip_suffix(')')?.split_once(" (UTC")?;
    let formats = ["%b %d, %Y, %I:%M %p", "%B %d, %Y, %I:%M %p"];
    let local = formats
        .iter()
        .find_map(|format| jiff::civil::DateTime::strptime(format, local).ok())?;
    let (hours, minutes) = zone.split_once(':').unwrap_or((zone, "0"));
    let hours: i8 = if hours.is_empty() { 0 } else { hours.parse().ok()? };
    let minutes = i32::from(minutes.parse::<u8>().ok()?) * if zone.starts_with('-') { -1 } else { 1 };
    let offset = jiff::tz::Offset::from_seconds((i32::from(hours) * 60 + minutes) * 60).ok()?;
    offset.to_timestamp(local).ok()
}

#[derive(Default)]
pub(super) struct Pi {
    /// Set until the first entry of a fork that is not a copy.
    forked_at: Option<Millis>,
}

impl Pi {
    pub(super) fn read(&mut self, record: &Value, writer: &mut Writer<'_>) -> io::Result<()> {
        pi_entry(record, writer)?;
        let at = time_of(&record["timestamp"]);
        match self.forked_at.zip(at) {
            _ if string(record, "type") == "session" => {
                self.forked_at =
                    at.filter(|_| record["parentSession"].is_string() || record["branchedFrom"].is_string())
            }
            Some((forked_at, at)) if at < forked_at => writer.drop_inherited(),
            _ => self.forked_at = None,
        }
        Ok(())
    }
}

/// Every branch of the session is kept, in the order in which it was written.
fn pi_entry(record: &Value, writer: &mut Writer<'_>) -> io::Result<()> {
    let (id, time, message) = (string(record, "id"), &record["timestamp"], &record["message"]);
    match (string(record, "type"), string(message, "role")) {
        ("session", _) if writer.current.session_id.is_empty() => {
            writer.current.session_id = bounded_id(id.to_owned());
            writer.note_directory(record);
        }
        ("message", "user") => return typed(&text_of(&message["content"]), id, time, writer),
        ("message", "assistant") => return writer.message(Role::Assistant, &message["content"], id, time),
        ("message", "toolResult") => {
            // The calls that a script has made.
            for call in list(&message["nestedCalls"], "calls")
                .iter()
                .filter(|call| matches!(string(call, "status"), "ok" | "error"))
            {
                writer.note_response(id);
                writer.call(string(call, "id"), string(call, "name"), &call["arguments"])?;
                writer.result(
                    string(call, "id"),
                    string(call, "error"),
                    Verdict::of(call["status"] == "error"),
                )?;
            }
            writer.note_response("");
            let (output, verdict) = (text_of(&message["content"]), Verdict::of(message["isError"] == true));
            writer.detailed_result(
                string(message, "toolCallId"),
                &output,
                verdict,
                &message["details"],
                time,
            )?;
            return writer.message(Role::Tool, &message["content"], id, time);
        }
        ("message", kind) | (kind, _) => writer.skipped.other_record(kind, PI_KINDS),
    }
    Ok(())
}

/// Writes the branch of the last message, or in an export without branches all messages.
pub(super) fn claude_ai(conversation: &Value, writer: &mut Writer<'_>) -> io::Result<()> {
    let Some(messages) = conversation["chat_messages"].as_array() else {
        writer.skip("the conversation has no chat_messages");
        return Ok(());
    };
    writer.current.session_id = bounded_id(string(conversation, "uuid").to_owned());
    let parents: HashMap<&str, &str> = messages
        .iter()
        .map(|message| (string(message, "uuid"), string(message, "parent_message_uuid")))
        .collect();
    let has_branches = parents.values().any(|parent| parents.contains_key(parent));
    let (mut branch, mut id) = (HashSet::new(), messages.last().map_or("", |last| string(last, "uuid")));
    while let Some(parent) = parents.get(id).filter(|_| branch.insert(id)) {
        id = parent;
    }
    for message in messages {
        let id = string(message, "uuid");
        if has_branches && !branch.contains(id) {
            writer.skipped.leave_out("messages_of_other_branches");
            continue;
        }
        for _ in list(message, "attachments").iter().chain(list(message, "files")) {
            writer.skipped.leave_out("attachments");
        }
        let role = if string(message, "sender") == "human" {
            Role::User
        } else {
            Role::Assistant
        };
        // `text` also has the model's thinking, so it serves only where there are no blocks.
        let content = if list(message, "content").is_empty() {
            "text"
        } else {
            "content"
        };
        writer.message(role, &message[content], id, &message["created_at"])?;
    }
    writer.end_conversation();
    Ok(())
}
