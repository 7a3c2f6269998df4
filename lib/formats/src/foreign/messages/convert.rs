//! Passes each record of a file with conversations to the reader of its format.

use std::collections::HashMap;
use std::io::{Read, Seek, Write};

use waggle_domain::base::time::Millis;

use super::{Conversation, Writer};
use crate::error::ReadError;
use crate::foreign::author::PromptAuthor;
use crate::foreign::episodes::Builder;
use crate::foreign::events::Sender;
use crate::foreign::private::PrivateWords;
use crate::foreign::records::{Layout, walk};
use crate::foreign::{
    Detected, Format, Skipped, chatgpt, claude_code, cline, codex, copilot, copilot_cli, letta, markdown_logs,
    opencode, qwen, sessions,
};

/// Converts a file with conversations and returns those that have messages.
pub fn convert_conversations<R: Read + Seek>(
    input: &mut R,
    detected: Detected,
    now: Millis,
    out: &mut dyn Write,
) -> Result<(Vec<Conversation>, Skipped), ReadError> {
    convert(input, detected, now, out, None)
}

/// Like [`convert_conversations`], but of a coding client's log it keeps only the episodes: each prompt, its final answer, and
/// the activity between them. A prompt that no person wrote has the role `system`, and the caller may know better than the log.
pub fn convert_episodes<R: Read + Seek>(
    input: &mut R,
    detected: Detected,
    now: Millis,
    out: &mut dyn Write,
    author: PromptAuthor,
) -> Result<(Vec<Conversation>, Skipped), ReadError> {
    let is_log = detected.format.is_client_log();
    let (mut conversations, skipped) = convert(input, detected, now, out, is_log.then_some(author))?;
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
    episodes_by: Option<PromptAuthor>,
) -> Result<(Vec<Conversation>, Skipped), ReadError> {
    let mut writer = Writer {
        episodes: episodes_by.map(Builder::new),
        sender: Sender::Person,
        is_subagent: false,
        is_internal: false,
        out,
        now,
        hides_private: detected.format.is_client_log(),
        private: PrivateWords::default(),
        later_private: None,
        written: 0,
        speaker: None,
        finished: Vec::new(),
        current: Conversation::default(),
        ids: HashMap::new(),
        place: String::new(),
        skipped: Skipped::default(),
    };
    if let Some(episodes) = &mut writer.episodes {
        episodes.activity.lacks_results = detected.format == Format::Cursor;
    }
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
    let (mut claude_code, mut codex) = (claude_code::ClaudeCode::default(), codex::Codex::default());
    let (mut pi, mut cursor) = (sessions::Pi::default(), sessions::Cursor::default());
    let (mut cline, mut copilot) = (cline::Cline::default(), copilot::Copilot::default());
    walk(input, detected.layout, &mut |record| {
        writer.place = record.place;
        match (record.value, detected.format) {
            (Err(why), _) => writer.skip(&why),
            (Ok(value), Format::ClaudeCode) => claude_code.read(&value, writer)?,
            (Ok(value), Format::Codex) => codex.read(&value, writer)?,
            (Ok(value), Format::Gemini) => sessions::gemini(record.member, &value, writer)?,
            (Ok(value), Format::Cursor) => cursor.read(&value, writer)?,
            (Ok(value), Format::Pi) => pi.read(&value, writer)?,
            (Ok(value), Format::Cline) => cline.read(&value, writer)?,
            (Ok(value), Format::Copilot) if copilot_cli::is_event(&value) => copilot_cli::read(&value, writer)?,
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
    codex.finish(writer);
    Ok(copilot.finish(writer)?)
}
