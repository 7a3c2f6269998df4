//! Recognises a format by its content. File names are not reliable: logs are saved as `.json` too.

use std::io::{Read, Seek};

use serde_json::Value;

use super::records::{Layout, walk};
use super::string;
use crate::error::ReadError;
use crate::scanner::Scanner;

/// Records without a known shape after which a file counts as unknown.
const PROBED_MAX: usize = 200;

/// The formats of text files.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Format {
    /// A hand-off transcript, which needs no conversion.
    Transcript,
    /// Messages of the OpenAI or Anthropic API.
    Messages,
    /// A session log of Claude Code.
    ClaudeCode,
    /// A rollout log of Codex.
    Codex,
    /// One or more conversations of a ChatGPT export.
    ChatGpt,
    /// The file of the reference MCP memory server.
    McpMemory,
    /// An export of mem0.
    Mem0,
    /// An export of ai-memory.
    AiMemory,
    /// A JSON backup of Waggle or Waggle Cluster, which needs no conversion.
    Backup,
    /// A session of Gemini CLI.
    Gemini,
    /// An agent transcript of Cursor.
    Cursor,
    /// A session of Pi.
    Pi,
    /// One or more conversations of a Claude.ai export.
    ClaudeAi,
    /// The chat history of aider.
    Aider,
    /// A conversation that SpecStory saved.
    SpecStory,
    /// A Letta agent file, which has both messages and memories.
    Letta,
    /// A task of Cline or Roo Code.
    Cline,
    /// An export of OpenCode.
    OpenCode,
    /// A session log of Qwen Code.
    Qwen,
    /// A chat of GitHub Copilot in VS Code, or a session of Copilot CLI.
    Copilot,
    /// The `memories.json` of a Claude.ai export.
    ClaudeMemories,
}

impl Format {
    /// The name in reports.
    pub const fn word(self) -> &'static str {
        match self {
            Self::Transcript => "transcript",
            Self::Messages => "messages",
            Self::ClaudeCode => "claude_code",
            Self::Codex => "codex",
            Self::ChatGpt => "chatgpt",
            Self::McpMemory => "mcp_memory",
            Self::Mem0 => "mem0",
            Self::AiMemory => "ai_memory",
            Self::Backup => "backup",
            Self::Gemini => "gemini",
            Self::Cursor => "cursor",
            Self::Pi => "pi",
            Self::ClaudeAi => "claude_ai",
            Self::Aider => "aider",
            Self::SpecStory => "specstory",
            Self::Letta => "letta",
            Self::Cline => "cline",
            Self::OpenCode => "opencode",
            Self::Qwen => "qwen",
            Self::Copilot => "copilot",
            Self::ClaudeMemories => "claude_memories",
        }
    }

    /// Whether it holds messages rather than memories.
    pub const fn is_conversation(self) -> bool {
        self.is_client_log()
            || matches!(
                self,
                Self::Transcript | Self::Messages | Self::ChatGpt | Self::ClaudeAi | Self::Letta
            )
    }

    /// Whether a coding client wrote it, so that it belongs to one repository.
    pub const fn is_client_log(self) -> bool {
        matches!(
            self,
            Self::ClaudeCode
                | Self::Codex
                | Self::Gemini
                | Self::Cursor
                | Self::Pi
                | Self::Aider
                | Self::SpecStory
                | Self::Cline
                | Self::OpenCode
                | Self::Qwen
                | Self::Copilot
        )
    }
}

/// A recognised file.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Detected {
    /// What it holds.
    pub format: Format,
    pub(super) layout: Layout,
}

/// The format of a UTF-8 file; `None` if it is unknown.
pub fn detect<R: Read + Seek>(input: &mut R) -> Result<Option<Detected>, ReadError> {
    input.rewind()?;
    if let Some(format) = super::markdown_logs::detect(&mut *input)? {
        let layout = Layout::Lines;
        return Ok(Some(Detected { format, layout }));
    }
    input.rewind()?;
    let first = Scanner::new(&mut *input).peek().ok().flatten();
    if first == Some(b'[') {
        return probe(input, Layout::Array);
    }
    if first == Some(b'{')
        && let Some(detected) = probe(input, Layout::Object)?
    {
        return Ok(Some(detected));
    }
    probe(input, Layout::Lines)
}

fn probe<R: Read + Seek>(input: &mut R, layout: Layout) -> Result<Option<Detected>, ReadError> {
    let mut found = None;
    let (mut seen, mut starts_well) = (0, true);
    let walked = walk(input, layout, &mut |record| {
        starts_well &= seen > 0 || record.value.is_ok();
        seen += 1;
        let format = record.value.ok().and_then(|value| match layout {
            Layout::Object => of_member(record.member, &value),
            _ => of_record(&value),
        });
        found = format.or(found);
        // A later message may still need conversion.
        Ok(found == Some(Format::Transcript) || (found.is_none() && seen < PROBED_MAX))
    });
    let is_corrupt = match walked {
        Err(ReadError::Io(error)) => return Err(error.into()),
        other => other.is_err(),
    };
    Ok(match (found, layout) {
        // A line inside an unknown document may look like a record.
        (Some(Format::Transcript | Format::Messages | Format::Mem0), Layout::Lines) if !starts_well => None,
        (Some(Format::Transcript), Layout::Array) => Some((Format::Messages, layout)),
        (None, Layout::Array) if seen == 0 && !is_corrupt => Some((Format::Messages, layout)),
        (Some(Format::ChatGpt | Format::ClaudeAi | Format::Gemini), Layout::Object) if is_followed(input)? => None,
        (Some(format @ (Format::ChatGpt | Format::ClaudeAi | Format::Copilot)), Layout::Object) => {
            Some((format, Layout::Single))
        }
        _ => found.map(|format| (format, layout)),
    }
    .map(|(format, layout)| Detected { format, layout }))
}

/// Whether more follows the first value, as in a file with one conversation a line.
fn is_followed<R: Read + Seek>(input: &mut R) -> Result<bool, ReadError> {
    input.rewind()?;
    let mut scanner = Scanner::new(input);
    let is_whole = scanner.value(crate::limits::RECORD_BYTES_MAX, "bytes").is_ok();
    Ok(is_whole && matches!(scanner.peek(), Ok(Some(_))))
}

fn of_member(member: &str, value: &Value) -> Option<Format> {
    match member {
        "format" if value.as_str() == Some(crate::backup::FORMAT) => Some(Format::Backup),
        "nodes" | "transcripts" | "context_windows" if value["id"].is_string() => Some(Format::Backup),
        "session" if is_codex_header(value) => Some(Format::Codex),
        "agents" if value["block_ids"].is_array() => Some(Format::Letta),
        "core_memory" | "blocks" if value["label"].is_string() && value["value"].is_string() => Some(Format::Letta),
        "projectHash" if value.is_string() => Some(Format::Gemini),
        "messages" if value["type"] == "user" && value.get("role").is_none() => Some(Format::Gemini),
        "chat_messages" if value["sender"].is_string() => Some(Format::ClaudeAi),
        "info" if string(value, "id").starts_with("ses_") => Some(Format::OpenCode),
        "messages" if value["info"]["role"].is_string() && value["parts"].is_array() => Some(Format::OpenCode),
        "responderUsername" => Some(Format::Copilot),
        "requests" if value["message"]["text"].is_string() => Some(Format::Copilot),
        "messages" => Some(of_message(value)),
        "mapping" if is_mapping(value) => Some(Format::ChatGpt),
        "results" | "memories" if value["memory"].is_string() => Some(Format::Mem0),
        "memories" if value["content"].is_string() => Some(Format::AiMemory),
        "entities" if value["entityType"].is_string() => Some(Format::McpMemory),
        _ => None,
    }
}

fn of_record(value: &Value) -> Option<Format> {
    let has = |name: &str| value.get(name).is_some();
    match string(value, "type") {
        _ if has("role") && !has("content") && value["message"].is_object() => Some(Format::Cursor),
        _ if super::cline::is_task(value) => Some(Format::Cline),
        "session.start" if value["data"]["sessionId"].is_string() => Some(Format::Copilot),
        _ if value["kind"] == 0 && value["v"]["requests"].is_array() => Some(Format::Copilot),
        _ if has("sessionId") && (value["message"]["parts"].is_array() || has("systemPayload")) => Some(Format::Qwen),
        _ if has("role") => Some(of_message(value)),
        "" if is_codex_header(value) || value["record_type"] == "state" => Some(Format::Codex),
        _ if has("projectHash") && has("sessionId") => Some(Format::Gemini),
        _ if value["chat_messages"].is_array() => Some(Format::ClaudeAi),
        _ if has("conversations_memory") || has("project_memories") => Some(Format::ClaudeMemories),
        "session" if has("cwd") && has("id") => Some(Format::Pi),
        _ if is_mapping(&value["mapping"]) => Some(Format::ChatGpt),
        "session_meta" | "turn_context" | "event_msg" | "response_item" if has("payload") => Some(Format::Codex),
        "entity" if has("name") => Some(Format::McpMemory),
        "relation" if has("from") => Some(Format::McpMemory),
        "user" | "assistant" if has("message") => Some(Format::ClaudeCode),
        _ if has("type") && (has("sessionId") || has("leafUuid")) => Some(Format::ClaudeCode),
        "function_call" | "function_call_output" => Some(Format::Messages),
        _ if value["memory"].is_string() => Some(Format::Mem0),
        _ => None,
    }
}

/// How the logs of Codex began until September 2025.
pub(super) fn is_codex_header(value: &Value) -> bool {
    value["id"].is_string() && value["timestamp"].is_string() && value.get("instructions").is_some()
}

fn is_mapping(value: &Value) -> bool {
    value
        .as_object()
        .is_some_and(|nodes| nodes.values().any(|node| node.get("message").is_some()))
}

/// A hand-off transcript is validated strictly, so a message counts as foreign only for a feature of the APIs that such
/// a transcript cannot have.
fn of_message(message: &Value) -> Format {
    let role = string(message, "role");
    let has = |name: &str| message.get(name).is_some();
    let is_call = role == "tool" || has("tool_calls") || has("function_call");
    let is_foreign = matches!(role, "developer" | "function")
        || matches!(string(message, "type"), "function_call" | "function_call_output")
        || matches!(message.get("content"), Some(Value::Array(_) | Value::Null))
        || (is_call && string(message, "content").trim().is_empty())
        || message["timestamp"].is_number()
        || message["created_at"].is_number()
        || message["message_id"].is_number();
    if is_foreign {
        Format::Messages
    } else {
        Format::Transcript
    }
}
