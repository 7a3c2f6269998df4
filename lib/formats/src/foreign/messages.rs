//! Writes conversations as hand-off messages, one a line, and reads the content blocks that all chat APIs share.

mod convert;

use std::collections::HashMap;
use std::io::{self, Write};

use serde_json::{Value, json};
use waggle_domain::base::kind::Role;
use waggle_domain::base::statement::Fingerprint;
use waggle_domain::base::time::Millis;
use waggle_domain::state::handoff::{MESSAGE_BYTES_MAX, MESSAGE_ID_BYTES_MAX, content_of};

use super::episodes::Builder;
use super::events::{Event, INTERJECTION_SUFFIX, Message, Sender, Verdict};
use super::private::PrivateWords;
use super::{Skipped, claude_code, id_of, string, text_of, time_of, typed_text};
use crate::waggle::fields::derived;
pub use convert::{convert_conversations, convert_episodes};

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

pub(super) struct Writer<'a> {
    out: &'a mut dyn Write,
    now: Millis,
    hides_private: bool,
    private: PrivateWords,
    /// With those of the prompt that is being read.
    later_private: Option<PrivateWords>,
    /// `None` if every message is kept.
    episodes: Option<Builder>,
    /// Who writes the messages in the user's role.
    pub(super) sender: Sender,
    /// Its prompts were written by another agent.
    pub(super) is_subagent: bool,
    /// The client ran it for its own purposes, so it has no episodes.
    pub(super) is_internal: bool,
    written: u64,
    /// Of the message that is being written.
    speaker: Option<String>,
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
            if let Some(episodes) = self.episodes.as_mut().filter(|_| known.is_empty()) {
                cwd.clone_into(&mut episodes.activity.directory);
            }
            known.push(cwd.to_owned());
        }
    }

    /// Call it after the record's message, which may end an episode of the branch before.
    pub(super) fn note_branch(&mut self, branch: &Value) {
        if let Some((branch, episodes)) = branch.as_str().zip(self.episodes.as_mut()) {
            branch.clone_into(&mut episodes.activity.branch);
        }
    }

    /// Names the response of the model that the next blocks belong to.
    pub(super) fn note_response(&mut self, id: &str) {
        if let Some(episodes) = &mut self.episodes {
            id.clone_into(&mut episodes.activity.response);
        }
    }

    /// For words of the agent that are not reported as a message before its next call.
    pub(super) fn remark(&mut self, text: &str) {
        if let Some(episodes) = &mut self.episodes {
            episodes.activity.remark(text);
        }
    }

    /// Notes the end of a command in the background, if this message reports one.
    pub(super) fn note_notification(&mut self, message: &str) {
        if let Some((command, episodes)) = super::background::notified(message).zip(self.episodes.as_mut()) {
            episodes.activity.resume(command, message);
        }
    }

    pub(super) fn leave_unexplained(&mut self) {
        if let Some(episodes) = &mut self.episodes {
            episodes.activity.unexplained.clear();
        }
    }

    /// The open episode is older than this prompt, and a hook stored it without knowing these words.
    pub(super) fn note_private(&mut self, prompt: &str) {
        self.later_private
            .get_or_insert_with(|| self.private.clone())
            .note(prompt);
    }

    pub(super) fn makes_episodes(&self) -> bool {
        self.episodes.is_some()
    }

    /// Passes an event to the builder of episodes, if there is one.
    pub(super) fn event(&mut self, event: Event<'_>) -> io::Result<()> {
        if let Some(episodes) = self.episodes.as_mut().filter(|_| !self.is_internal) {
            episodes.push(event, &mut self.skipped);
        }
        self.write_turns()
    }

    pub(super) fn call(&mut self, id: &str, tool: &str, arguments: &Value) -> io::Result<()> {
        match tool {
            "" => Ok(()),
            tool => self.event(Event::Call { id, tool, arguments }),
        }
    }

    pub(super) fn result(&mut self, id: &str, output: &str, verdict: Verdict) -> io::Result<()> {
        self.detailed_result(id, output, verdict, &Value::Null, &Value::Null)
    }

    pub(super) fn detailed_result(
        &mut self,
        id: &str,
        output: &str,
        verdict: Verdict,
        details: &Value,
        time: &Value,
    ) -> io::Result<()> {
        let at = self.valid_time(time);
        self.event(Event::Result {
            id,
            output,
            verdict,
            details,
            at,
        })
    }

    pub(super) fn end_episode(&mut self) -> io::Result<()> {
        self.episodes.iter_mut().for_each(Builder::end);
        self.write_turns()
    }

    fn write_turns(&mut self) -> io::Result<()> {
        let turns = self
            .episodes
            .as_mut()
            .map(|episodes| std::mem::take(&mut episodes.turns));
        turns
            .into_iter()
            .flatten()
            .try_for_each(|(role, turn)| self.write_pieces(role, &turn.text, &turn.id, turn.at, &mut 0))
    }

    /// Reports a content block that calls a tool or has its result.
    fn tool_block(&mut self, block: &Value, details: &Value, time: &Value) -> io::Result<()> {
        match string(block, "type") {
            "tool_use" | "toolCall" => {
                let arguments = block.get("input").unwrap_or(&block["arguments"]);
                self.call(string(block, "id"), string(block, "name"), arguments)
            }
            "tool_result" => {
                let output = text_of(&block["content"]);
                let output = if output.starts_with(claude_code::REFUSAL.0) {
                    waggle_domain::graph::episode::USER_REFUSAL
                } else {
                    &output
                };
                let verdict = Verdict::of(block["is_error"] == true);
                self.detailed_result(string(block, "tool_use_id"), output, verdict, details, time)
            }
            _ => Ok(()),
        }
    }

    /// The messages so far were copied from the conversation that this one was forked from. Its own log has them.
    pub(super) fn drop_inherited(&mut self) {
        self.current.count += usize::from(self.episodes.as_mut().is_some_and(Builder::discard));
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
        self.episodes.as_mut().map(Builder::discard);
        self.ids.clear();
    }

    /// A member beside `messages`.
    fn member(&mut self, name: &str, value: &Value) -> io::Result<()> {
        match name {
            "project" => self.current.project = id_of(value),
            "agent_id" => self.current.agent_id = id_of(value),
            "session_id" => self.current.session_id = id_of(value),
            "system" => return self.message(Role::System, value, "", &Value::Null),
            // Leaving it out would give an end user's words to the team.
            "user_id" => {
                let why =
                    "a conversation has a user_id; hand it off by itself, with `waggle ingest-transcript-handoff`";
                return Err(io::Error::new(io::ErrorKind::InvalidData, why));
            }
            other => self.skipped.leave_out(other),
        }
        Ok(())
    }

    /// A message of the Chat Completions, Responses or Messages API.
    fn api_message(&mut self, message: &Value) -> io::Result<()> {
        if let Some(user) = message.get(crate::end_user::FIELD) {
            return self.member(crate::end_user::FIELD, user);
        }
        let id = id_of(&message["message_id"]);
        let time = message
            .get("timestamp")
            .filter(|time| !time.is_null())
            .unwrap_or(&message["created_at"]);
        let kind = string(message, "type");
        if let Some(role) = role_of(string(message, "role")) {
            super::list(message, "tool_calls")
                .iter()
                .for_each(|_| self.skipped.leave_out("tool_use"));
            self.speaker = crate::handoff::speaker_of(message);
            let written = self.message(role, &message["content"], &id, time);
            self.speaker = None;
            return written;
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
        self.detailed_message(role, content, id, time, &Value::Null)
    }

    /// `details` is the client's structured form of the tool result in `content`.
    pub(super) fn detailed_message(
        &mut self,
        role: Role,
        content: &Value,
        id: &str,
        time: &Value,
        details: &Value,
    ) -> io::Result<()> {
        let is_tool_work = self.is_internal || (self.is_subagent && !self.makes_episodes());
        let mut parts = Vec::new();
        self.collect(if is_tool_work { Role::Tool } else { role }, content, &mut parts);
        let at = self.valid_time(time);
        if parts.is_empty() {
            self.skipped.leave_out("messages_without_text");
        } else if at.is_none() && !time.is_null() {
            let why = "the timestamp is invalid or in the future; the message is stored without it";
            self.skipped.mention(&self.place, why);
        }
        let blocks = content.as_array().map_or(&[][..], Vec::as_slice);
        let (results, calls): (Vec<&Value>, _) = blocks.iter().partition(|block| block["type"] == "tool_result");
        for block in results {
            self.tool_block(block, details, time)?;
        }
        let mut number = 0;
        for (role, mut text) in parts {
            if self.hides_private {
                if role == Role::User && text.contains('<') {
                    self.note_private(&text);
                }
                // A tool may show a file that only mentions the tag.
                text = super::prompt::without_element(&text, "private", role != Role::Tool);
            }
            let text = text.replace('\0', "\u{fffd}");
            if self.makes_episodes() {
                let id = id.to_owned();
                self.report(role, Message { text, id, at })?;
            } else {
                self.write_pieces(role, &text, id, at, &mut number)?;
            }
        }
        if let Some(later) = self.later_private.take() {
            self.private = later;
        }
        calls
            .into_iter()
            .try_for_each(|block| self.tool_block(block, details, time))
    }

    fn valid_time(&self, time: &Value) -> Option<Millis> {
        time_of(time).filter(|at| *at <= self.now.plus(AHEAD_MAX))
    }

    /// Reports a message as an event.
    fn report(&mut self, role: Role, message: Message) -> io::Result<()> {
        let left_out = match role {
            Role::Tool => "tool_result",
            _ if self.is_written(role, &message) => "repeated_messages",
            Role::System => return self.event(Event::Notice),
            Role::Assistant => return self.event(Event::Response(message)),
            Role::User if message.id.ends_with(INTERJECTION_SUFFIX) => {
                return self.event(Event::Interjection(self.sender, message));
            }
            Role::User => return self.event(Event::Prompt(self.sender, message)),
        };
        self.skipped.leave_out(left_out);
        Ok(())
    }

    /// Some clients log a message again whenever anything about it changes.
    fn is_written(&self, role: Role, message: &Message) -> bool {
        self.ids.get(&message.id).is_some_and(|written| match role {
            Role::User => [role, Role::System]
                .into_iter()
                .any(|role| *written == content_of(role, &typed_text(&message.text))),
            role => *written == content_of(role, &message.text),
        })
    }

    /// `number` counts the pieces of one message.
    fn write_pieces(
        &mut self,
        role: Role,
        text: &str,
        id: &str,
        at: Option<Millis>,
        number: &mut u32,
    ) -> io::Result<()> {
        let is_repeated = matches!(role, Role::Assistant | Role::Tool);
        let text = if is_repeated {
            self.private.remove_from(text)
        } else {
            text.to_owned()
        };
        let mut rest = text.as_str();
        while !rest.is_empty() {
            let (piece, tail) = rest.split_at(rest.floor_char_boundary(MESSAGE_BYTES_MAX));
            rest = tail;
            let id = if id.is_empty() || *number == 0 {
                id.to_owned()
            } else {
                format!("{id}#{number}")
            };
            *number += 1;
            if !piece.trim().is_empty() {
                self.write(role, piece, &bounded_id(id), at)?;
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
        let mut message = json!({"role": role.word(), "content": text, "message_id": id, "timestamp": timestamp});
        if let Some(name) = self.speaker.as_ref().filter(|_| role != Role::Tool) {
            message["name"] = json!(name);
        }
        let line = format!("{message}\n");
        self.out.write_all(line.as_bytes())?;
        self.written += line.len() as u64;
        self.current.count += 1;
        Ok(())
    }
}

pub(crate) fn role_of(word: &str) -> Option<Role> {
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
