//! Writes conversations as hand-off messages, one a line, and reads the content blocks that all chat APIs share.

use std::collections::HashMap;
use std::io::{self, Read, Seek, Write};

use serde_json::{Value, json};
use waggle_domain::base::kind::Role;
use waggle_domain::base::statement::Fingerprint;
use waggle_domain::base::time::Millis;
use waggle_domain::state::handoff::{MESSAGE_BYTES_MAX, MESSAGE_ID_BYTES_MAX, content_of};

use super::activity::Collector;
use super::records::{Layout, walk};
use super::{
    Detected, Format, INTERJECTION_SUFFIX, Skipped, chatgpt, cline, copilot, id_of, letta, logs, markdown_logs,
    opencode, qwen, sessions, string, time_of, typed_text,
};
use crate::error::ReadError;
use crate::waggle::fields::derived;

/// How far a timestamp may lie ahead before a hand-off refuses it.
const AHEAD_MAX: i64 = 5 * 60 * Millis::SECOND;
const DIRECTORIES_MAX: usize = 256;

/// A run of lines in the output that belong to one session.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Conversation {
    /// As the file states it, or empty.
    pub project: String,
    /// As the file states it, or empty.
    pub agent_id: String,
    /// As the file states it, or empty.
    pub session_id: String,
    /// Where a coding client was working, in order. At most 256.
    pub directories: Vec<String>,
    /// Bytes of output before its first message.
    pub offset: u64,
    /// The number of its messages.
    pub count: usize,
    /// Whether any of them has an id.
    pub has_ids: bool,
}

/// Converts a file with conversations and returns those that have messages.
pub fn convert_conversations<R: Read + Seek>(
    input: &mut R,
    detected: Detected,
    now: Millis,
    out: &mut dyn Write,
) -> Result<(Vec<Conversation>, Skipped), ReadError> {
    convert(input, detected, now, out, false)
}

/// Like [`convert_conversations`], but of a coding client's log it keeps only the episodes: each prompt, its final answer, and
/// the activity between them.
pub fn convert_episodes<R: Read + Seek>(
    input: &mut R,
    detected: Detected,
    now: Millis,
    out: &mut dyn Write,
) -> Result<(Vec<Conversation>, Skipped), ReadError> {
    let is_log = detected.format.is_client_log();
    let (mut conversations, skipped) = convert(input, detected, now, out, is_log)?;
    for conversation in conversations.iter_mut().filter(|_| is_log) {
        conversation.agent_id = detected.format.word().replace('_', "-");
    }
    Ok((conversations, skipped))
}

fn convert<R: Read + Seek>(
    input: &mut R,
    detected: Detected,
    now: Millis,
    out: &mut dyn Write,
    as_episodes: bool,
) -> Result<(Vec<Conversation>, Skipped), ReadError> {
    let mut writer = Writer {
        as_episodes,
        is_subagent: false,
        activity: Collector::default(),
        answer: Vec::new(),
        latest: None,
        out,
        now,
        hides_private: detected.format.is_client_log(),
        written: 0,
        finished: Vec::new(),
        current: Conversation::default(),
        ids: HashMap::new(),
        place: String::new(),
        skipped: Skipped::default(),
    };
    if matches!(detected.format, Format::Aider | Format::SpecStory) {
        markdown_logs::read(input, detected.format, &mut writer)?;
    } else {
        read_records(input, detected, &mut writer)?;
    }
    writer.end_episode()?;
    writer.end_conversation();
    writer.out.flush()?;
    Ok((writer.finished, writer.skipped))
}

fn read_records<R: Read + Seek>(input: &mut R, detected: Detected, writer: &mut Writer<'_>) -> Result<(), ReadError> {
    let (mut claude_code, mut codex) = (logs::ClaudeCode::default(), logs::Codex::default());
    let mut pi = sessions::Pi::default();
    let (mut cline, mut copilot) = (cline::Cline::default(), copilot::Copilot::default());
    walk(input, detected.layout, &mut |record| {
        writer.place = record.place;
        match (record.value, detected.format) {
            (Err(why), _) => writer.skip(&why),
            (Ok(value), Format::ClaudeCode) => claude_code.read(&value, writer)?,
            (Ok(value), Format::Codex) => codex.read(&value, writer)?,
            (Ok(value), Format::Gemini) => sessions::gemini(record.member, &value, writer)?,
            (Ok(value), Format::Cursor) => sessions::cursor(&value, writer)?,
            (Ok(value), Format::Pi) => pi.read(&value, writer)?,
            (Ok(value), Format::Cline) => cline.read(&value, writer)?,
            (Ok(value), Format::Copilot) => copilot.read(value, writer),
            (Ok(value), Format::OpenCode) => opencode::read(record.member, &value, writer)?,
            (Ok(value), Format::Qwen) => qwen::read(&value, writer)?,
            (Ok(value), Format::ClaudeAi) => sessions::claude_ai(&value, writer)?,
            (Ok(value), Format::Letta) => letta::read(record.member, &value, writer)?,
            (Ok(value), Format::ChatGpt) => chatgpt::read(&value, writer)?,
            (Ok(value), _) if detected.layout == Layout::Object && record.member != "messages" => {
                writer.member(record.member, &value)?;
            }
            (Ok(value), _) => writer.api_message(&value)?,
        }
        Ok(true)
    })?;
    Ok(copilot.finish(writer)?)
}

pub(super) struct Writer<'a> {
    out: &'a mut dyn Write,
    now: Millis,
    hides_private: bool,
    as_episodes: bool,
    /// Its prompts were written by another agent.
    pub(super) is_subagent: bool,
    pub(super) activity: Collector,
    /// The pieces and IDs of the assistant's latest message, which is the answer unless another follows.
    answer: Vec<(String, String)>,
    latest: Option<Millis>,
    written: u64,
    finished: Vec<Conversation>,
    pub(super) current: Conversation,
    /// The content of each message id in the current conversation.
    ids: HashMap<String, Fingerprint>,
    /// The record that is being read.
    place: String,
    pub(super) skipped: Skipped,
}

impl Writer<'_> {
    pub(super) fn skip(&mut self, reason: &str) {
        self.skipped.add(&self.place, reason);
    }

    pub(super) fn note_directory(&mut self, record: &Value) {
        let (known, cwd) = (&mut self.current.directories, string(record, "cwd"));
        if !cwd.is_empty() && known.len() < DIRECTORIES_MAX && !known.iter().any(|directory| directory == cwd) {
            if known.is_empty() {
                cwd.clone_into(&mut self.activity.directory);
            }
            known.push(cwd.to_owned());
        }
    }

    /// Call it after the record's message, which may end an episode of the branch before.
    pub(super) fn note_branch(&mut self, branch: &Value) {
        if let Some(branch) = branch.as_str() {
            branch.clone_into(&mut self.activity.branch);
        }
    }

    pub(super) fn end_episode(&mut self) -> io::Result<()> {
        for (text, id) in std::mem::take(&mut self.answer) {
            self.write(Role::Assistant, &text, &id, self.latest)?;
        }
        match self
            .activity
            .finish()
            .filter(|_| self.as_episodes && self.current.count > 0)
        {
            Some(activity) => self.write(Role::Tool, &activity.to_string(), "", self.latest),
            None => Ok(()),
        }
    }

    /// Whether a message is a part of an episode. A prompt ends the episode before it.
    fn enters_episode(&mut self, role: Role, text: &str, id: &str) -> io::Result<bool> {
        let left_out = match role {
            _ if self.ids.get(id) == Some(&content_of(role, text)) => "repeated_messages",
            Role::Assistant => {
                self.answer
                    .drain(..)
                    .for_each(|_| self.skipped.leave_out("intermediate_messages"));
                return Ok(true);
            }
            Role::User if typed_text(text).trim().is_empty() => "client_messages",
            Role::User if id.ends_with(INTERJECTION_SUFFIX) => return Ok(true),
            Role::User => return self.end_episode().map(|()| true),
            Role::Tool => "tool_result",
            Role::System => "client_messages",
        };
        self.skipped.leave_out(left_out);
        Ok(false)
    }

    /// Notes a content block that calls a tool or has its result.
    fn note_tool(&mut self, kind: &str, block: &Value) {
        match kind {
            "tool_use" | "toolCall" => {
                let arguments = block.get("input").unwrap_or(&block["arguments"]);
                self.activity
                    .call(string(block, "id"), string(block, "name"), arguments);
            }
            "tool_result" => {
                let output = logs::text_of(&block["content"]);
                let output = if output.starts_with(logs::REFUSAL.0) {
                    "rejected by the user"
                } else {
                    &output
                };
                self.activity
                    .result(string(block, "tool_use_id"), output, block["is_error"] == true);
            }
            _ => {}
        }
    }

    /// The messages so far were copied from the conversation that this one was forked from. Its own log has them.
    pub(super) fn drop_inherited(&mut self) {
        self.current.count += std::mem::take(&mut self.answer).len();
        self.activity.finish();
        for _ in 0..std::mem::take(&mut self.current.count) {
            self.skipped.leave_out("inherited_messages");
        }
        self.current.offset = self.written;
    }

    pub(super) fn end_conversation(&mut self) {
        let conversation = std::mem::take(&mut self.current);
        if conversation.count > 0 {
            self.finished.push(conversation);
        }
        self.current.offset = self.written;
        self.ids.clear();
    }

    /// A member beside `messages`.
    fn member(&mut self, name: &str, value: &Value) -> io::Result<()> {
        match name {
            "project" => self.current.project = id_of(value),
            "agent_id" => self.current.agent_id = id_of(value),
            "session_id" => self.current.session_id = id_of(value),
            "system" => return self.message(Role::System, value, "", &Value::Null),
            other => self.skipped.leave_out(other),
        }
        Ok(())
    }

    /// A message of the Chat Completions, Responses or Messages API.
    fn api_message(&mut self, message: &Value) -> io::Result<()> {
        let (id, time) = (id_of(&message["message_id"]), &message["timestamp"]);
        let kind = string(message, "type");
        if let Some(role) = role_of(string(message, "role")) {
            super::list(message, "tool_calls")
                .iter()
                .for_each(|_| self.skipped.leave_out("tool_use"));
            return self.message(role, &message["content"], &id, time);
        }
        match message.as_object() {
            Some(_) if kind.ends_with("_call_output") => {
                return self.message(Role::Tool, &message["output"], &id, time);
            }
            Some(fields) if !fields.contains_key("role") && !kind.is_empty() => self.skipped.leave_out(kind),
            // The first line of NDJSON may hold the scope.
            Some(fields) if !fields.contains_key("role") && !fields.contains_key("content") => {
                for (name, value) in fields {
                    self.member(name, value)?;
                }
            }
            _ => self.skip("role is not user, assistant, system, developer, tool or function"),
        }
        Ok(())
    }

    /// Writes a text or a list of content blocks. Tool results become messages of their own, with `#N` after the id.
    pub(super) fn message(&mut self, role: Role, content: &Value, id: &str, time: &Value) -> io::Result<()> {
        let mut parts = Vec::new();
        self.collect(if self.is_subagent { Role::Tool } else { role }, content, &mut parts);
        if parts.is_empty() {
            self.skipped.leave_out("messages_without_text");
            return Ok(());
        }
        let at = time_of(time).filter(|at| *at <= self.now.plus(AHEAD_MAX));
        if at.is_none() && !time.is_null() {
            let why = "the timestamp is invalid or in the future; the message is stored without it";
            self.skipped.mention(&self.place, why);
        }
        let mut number = 0;
        for (role, mut text) in parts {
            if self.hides_private {
                // A tool may show a file that only mentions the tag.
                text = super::prompt::without_element(&text, "private", role != Role::Tool);
            }
            let text = text.replace('\0', "\u{fffd}");
            if self.as_episodes && !self.enters_episode(role, &text, id)? {
                continue;
            }
            self.latest = at;
            let mut rest = text.as_str();
            while !rest.is_empty() {
                let (piece, tail) = rest.split_at(rest.floor_char_boundary(MESSAGE_BYTES_MAX));
                rest = tail;
                let id = if id.is_empty() || number == 0 {
                    id.to_owned()
                } else {
                    format!("{id}#{number}")
                };
                number += 1;
                if piece.trim().is_empty() {
                    continue;
                }
                if self.as_episodes && role == Role::Assistant {
                    self.answer.push((piece.to_owned(), bounded_id(id)));
                } else {
                    self.write(role, piece, &bounded_id(id), at)?;
                }
            }
        }
        Ok(())
    }

    /// Collects the text of content blocks, joining neighbours of the same role.
    fn collect(&mut self, role: Role, content: &Value, parts: &mut Vec<(Role, String)>) {
        match content {
            Value::Null => {}
            Value::String(text) if text.trim().is_empty() => {}
            Value::String(text) => match parts.last_mut() {
                Some((last, joined)) if *last == role => {
                    joined.push_str("\n\n");
                    joined.push_str(text);
                }
                _ => parts.push((role, text.clone())),
            },
            Value::Array(blocks) => blocks.iter().for_each(|block| self.collect(role, block, parts)),
            Value::Object(block) => {
                let kind = content["type"].as_str().unwrap_or(string(content, "content_type"));
                if self.as_episodes {
                    self.note_tool(kind, content);
                }
                let text = ["text", "refusal", "parts", "result"]
                    .iter()
                    .find_map(|name| block.get(*name));
                match text {
                    _ if kind.ends_with("tool_result") => self.collect(Role::Tool, &content["content"], parts),
                    Some(text) => self.collect(role, text, parts),
                    // Structured tool output.
                    None if kind.is_empty() && role == Role::Tool => parts.push((role, content.to_string())),
                    None => self.skipped.leave_out(kind),
                }
            }
            other => parts.push((role, other.to_string())),
        }
    }

    fn write(&mut self, role: Role, text: &str, id: &str, at: Option<Millis>) -> io::Result<()> {
        if !id.is_empty() {
            let content = content_of(role, text);
            match self.ids.get(id).copied() {
                Some(earlier) if earlier == content => {
                    self.skipped.leave_out("repeated_messages");
                    return Ok(());
                }
                Some(_) => {
                    self.skip("an earlier message with another text has the same id");
                    return Ok(());
                }
                None => self.ids.insert(id.to_owned(), content),
            };
            self.current.has_ids = true;
        }
        let timestamp = at.map(|at| at.to_string());
        let message = json!({"role": role.word(), "content": text, "message_id": id, "timestamp": timestamp});
        let line = format!("{message}\n");
        self.out.write_all(line.as_bytes())?;
        self.written += line.len() as u64;
        self.current.count += 1;
        Ok(())
    }
}

pub(super) fn role_of(word: &str) -> Option<Role> {
    match word {
        "developer" => Some(Role::System),
        "function" => Some(Role::Tool),
        other => other.parse().ok(),
    }
}

/// Replaces an id that is too long with one derived from it.
pub(super) fn bounded_id(id: String) -> String {
    if id.len() > MESSAGE_ID_BYTES_MAX {
        derived(&id).to_string()
    } else {
        id
    }
}
