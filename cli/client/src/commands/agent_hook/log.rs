//! Reads the episodes in a client's own log.

use std::collections::BTreeMap;
use std::fs::File;
use std::io::{BufRead as _, BufReader, BufWriter, Cursor, Read, Seek, SeekFrom};

use anyhow::Result;
use serde::Deserialize;
use serde_json::Value;
use waggle_config::runtime::clock::{Clock as _, System};
use waggle_domain::base::kind::Role;
use waggle_formats::foreign::{self, DIALOG_SUFFIX, Format, INTERJECTION_SUFFIX, PromptAuthor, without_private};

/// The end of a log that is read after every response.
const TAIL_BYTES: u64 = 4 * 1024 * 1024;

/// A prompt, an answer or an activity.
pub(super) struct Logged {
    pub(super) role: Role,
    pub(super) text: String,
    pub(super) timestamp: Value,
    pub(super) is_interjection: bool,
    /// An answer to the agent's question, or an approved plan.
    pub(super) is_dialog: bool,
}

impl Logged {
    pub(super) fn is_prompt(&self) -> bool {
        matches!(self.role, Role::User | Role::System)
    }
}

#[derive(Default)]
pub(super) struct Log {
    pub(super) messages: Vec<Logged>,
    /// The number of records of each kind that this release cannot read.
    pub(super) unknown: BTreeMap<String, u64>,
}

#[derive(Deserialize)]
struct Converted {
    role: String,
    content: String,
    message_id: String,
    timestamp: Value,
}

/// The messages that may be recorded as they are. Gemini CLI and Cursor log them in other words than their hooks pass.
pub(super) fn messages(log: &mut File, author: PromptAuthor) -> Result<Log> {
    read(log, author, |format| !matches!(format, Format::Gemini | Format::Cursor))
}

/// The last messages, and whether they are all.
pub(super) fn tail(log: File, author: PromptAuthor) -> Result<(Log, bool)> {
    let start = log.metadata()?.len().saturating_sub(TAIL_BYTES);
    let (mut reader, mut bytes) = (BufReader::new(log), Vec::new());
    if start > 0 {
        // The first line names the format and the directory.
        (&mut reader)
            .take(start.min(TAIL_BYTES))
            .read_until(b'\n', &mut bytes)?;
        bytes.push(b'\n');
        reader.seek(SeekFrom::Start(start))?;
        reader.skip_until(b'\n')?;
    }
    reader.take(TAIL_BYTES).read_to_end(&mut bytes)?;
    Ok((read(&mut Cursor::new(bytes), author, |_| true)?, start == 0))
}

/// A log in an unknown format has nothing.
fn read(log: &mut (impl Read + Seek), author: PromptAuthor, is_wanted: fn(Format) -> bool) -> Result<Log> {
    let Some(detected) =
        foreign::detect(log)?.filter(|found| found.format.is_conversation() && is_wanted(found.format))
    else {
        return Ok(Log::default());
    };
    let (mut converted, now) = (tempfile::tempfile()?, System::new().wall());
    let (conversations, skipped) =
        foreign::convert_episodes(log, detected, now, &mut BufWriter::new(&converted), author)?;
    let unknown = skipped.unknown().clone();
    let Some(first) = conversations.first() else {
        let messages = Vec::new();
        return Ok(Log { messages, unknown });
    };
    converted.seek(SeekFrom::Start(first.offset))?;
    let mut messages = Vec::new();
    for line in BufReader::new(converted).lines() {
        let message: Converted = serde_json::from_str(&line?)?;
        let (role, text) = match message.role.parse() {
            Ok(Role::User) => (Role::User, foreign::typed_text(&message.content)),
            Ok(Role::System) if detected.format.is_client_log() => (Role::System, message.content),
            Ok(Role::Assistant) => (Role::Assistant, without_private(&message.content)),
            Ok(Role::Tool) if detected.format.is_client_log() => (Role::Tool, message.content),
            _ => continue,
        };
        let is_interjection = message.message_id.ends_with(INTERJECTION_SUFFIX);
        messages.push(Logged {
            role,
            text,
            timestamp: message.timestamp,
            is_interjection,
            is_dialog: message.message_id.ends_with(DIALOG_SUFFIX),
        });
    }
    Ok(Log { messages, unknown })
}
