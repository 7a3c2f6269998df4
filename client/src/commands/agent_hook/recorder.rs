//! Turns the events of one session into hand-offs. It remembers a fingerprint of each message, so that the client's log
//! adds only what no event has delivered.

use std::collections::HashSet;
use std::fs::{self, File};
use std::io::{BufRead as _, BufReader, BufWriter, Cursor, Read, Seek, SeekFrom};
use std::path::{Path, PathBuf};

use anyhow::Result;
use serde_json::{Value, json};
use uuid::Uuid;
use waggle_config::identity::{self, Access};
use waggle_config::runtime::clock::{Clock as _, System};
use waggle_domain::base::kind::Role;
use waggle_domain::state::handoff::MESSAGE_BYTES_MAX;
use waggle_formats::foreign::{
    self, Format, INTERJECTION_SUFFIX, MessageIds, fingerprint, typed_text, without_private,
};

use super::spool::{FALLBACK_PROJECT, Spool};
use super::{prefix, string, warn};
use crate::connect::hooks::Event;

/// Small enough for the gateway to finish within a hook's timeout.
const HANDOFF_MESSAGES_MAX: usize = 20;
const FINGERPRINTS_MAX: usize = 50_000;
const LOG_BYTES_MAX: u64 = 256 * 1024 * 1024;
/// The end of a log that is searched after every response.
const TAIL_BYTES: u64 = 4 * 1024 * 1024;

pub(super) fn response(payload: &Value) -> &str {
    string(payload, &["last_assistant_message", "prompt_response", "text"])
}

/// Whether the hooks of a conversation that begins with this event see all of it, or can read the rest in its log.
pub(super) fn sees_start(client: &str, event: Event, payload: &Value) -> bool {
    let source = string(payload, &["source"]);
    event == Event::Start
        && match client {
            "gemini" => matches!(source, "startup" | "clear"),
            "pi" => !string(payload, &["transcript_path"]).is_empty(),
            _ => false,
        }
}

/// A message of a client's log.
struct Logged {
    role: Role,
    text: String,
    timestamp: Value,
    is_interjection: bool,
}

pub(super) struct Recorder<'a> {
    spool: &'a Spool,
    scope: Value,
    state_file: PathBuf,
    /// The role and hash of each recorded message, in order.
    fingerprints: Vec<String>,
    saved_count: usize,
    ids: MessageIds,
    /// Whether `ids` counts from the start of the conversation, as an import does.
    shares_ids: bool,
    messages: Vec<Value>,
}

impl<'a> Recorder<'a> {
    pub(super) fn new(spool: &'a Spool, mut scope: Value, former_project: Option<&str>, shares_ids: bool) -> Self {
        if let Some(name) = former_project {
            scope[FALLBACK_PROJECT] = json!(name);
        }
        let state_file = spool.session_file(&format!("{}/{}", scope["agent_id"], scope["session_id"]));
        let state = fs::read_to_string(&state_file).unwrap_or_default();
        let mut ids = MessageIds::default();
        state.lines().for_each(|print| drop(ids.next(print)));
        Self {
            saved_count: state.lines().count(),
            ids,
            shares_ids,
            spool,
            scope,
            state_file,
            fingerprints: state.lines().map(str::to_owned).collect(),
            messages: Vec::new(),
        }
    }

    pub(super) fn record(mut self, event: Event, payload: &Value) -> Result<()> {
        let now = json!(System::new().wall().to_string());
        let prompt = typed_text(string(payload, &["prompt"]));
        let log = string(payload, &["transcript_path"]);
        match event {
            Event::Start => {
                // What an import has stored must be counted, or a repeated prompt would be taken for it.
                if self.fingerprints.is_empty() && payload["source"] == "resume" && Path::new(log).exists() {
                    self.with_log(log, Self::catch_up);
                }
            }
            Event::Prompt => self.add(Role::User, &prompt, &now),
            Event::Compaction => self.with_log(log, Self::catch_up),
            Event::Response => {
                let response = without_private(response(payload));
                if !self.has_open_prompt() {
                    self.add(Role::User, &prompt, &now);
                }
                // The prompt's hook did not run, or the client is too old to pass the response.
                if !self.has_open_prompt() || response.is_empty() {
                    self.with_log(log, Self::catch_up);
                } else if self.scope["agent_id"] == "claude-code" {
                    self.with_log(log, Self::add_interjections);
                }
                if self.fingerprints.last() != Some(&fingerprint(Role::Assistant, &response)) {
                    self.add(Role::Assistant, &response, &now);
                }
            }
        }
        // A start renews the file, so that it is never pruned before the conversation's other state.
        if self.fingerprints.len() == self.saved_count && (event != Event::Start || self.saved_count == 0) {
            return Ok(());
        }
        self.save()
    }

    fn has_open_prompt(&self) -> bool {
        self.fingerprints
            .last()
            .is_some_and(|last| last.starts_with(Role::User.word()))
    }

    fn add(&mut self, role: Role, text: &str, timestamp: &Value) {
        if text.trim().is_empty() {
            return;
        }
        let print = fingerprint(role, text);
        let mut id = self.ids.next(&print);
        self.fingerprints.push(print);
        // A count that may have restarted would drop a repeated message.
        if !self.shares_ids {
            id = Uuid::now_v7().to_string();
        }
        let text = text.replace('\0', "\u{fffd}");
        let mut rest = text.as_str();
        while !rest.is_empty() {
            let (piece, tail) = rest.split_at(prefix(rest, MESSAGE_BYTES_MAX).len());
            rest = tail;
            if !piece.trim().is_empty() {
                let message = json!({"role": role.word(), "content": piece, "timestamp": timestamp, "message_id": id});
                self.messages.push(message);
                id.push('+');
            }
        }
    }

    fn with_log(&mut self, path: &str, read: fn(&mut Self, File) -> Result<()>) {
        if !path.is_empty()
            && let Err(error) = File::open(path).map_err(Into::into).and_then(|log| read(self, log))
        {
            warn(&error.context(format!("read {path}")));
        }
    }

    /// Adds the messages that only the log has.
    fn catch_up(&mut self, mut log: File) -> Result<()> {
        anyhow::ensure!(
            log.metadata()?.len() <= LOG_BYTES_MAX,
            "it has more than {LOG_BYTES_MAX} bytes"
        );
        let mut recorded = MessageIds::default();
        let known: HashSet<String> = self.fingerprints.iter().map(|print| recorded.next(print)).collect();
        let mut logged = MessageIds::default();
        // The log of a fork begins with the messages of its origin, some of which may have been erased since.
        let mut inherited = None;
        for Logged {
            role, text, timestamp, ..
        } in messages(&mut log)?
        {
            let print = fingerprint(role, &text);
            if known.contains(&logged.next(&print)) {
                continue;
            }
            if inherited
                .get_or_insert_with(|| self.spool.recorded_fingerprints())
                .contains(&print)
            {
                self.ids.next(&print);
                self.fingerprints.insert(0, print);
            } else {
                self.add(role, &text, &timestamp);
            }
        }
        Ok(())
    }

    /// Adds what the user typed while the agent was working.
    fn add_interjections(&mut self, mut log: File) -> Result<()> {
        let start = log.seek(SeekFrom::Start(log.metadata()?.len().saturating_sub(TAIL_BYTES)))?;
        let mut reader = BufReader::new(log.take(TAIL_BYTES));
        if start > 0 {
            reader.skip_until(b'\n')?;
        }
        let mut tail = Vec::new();
        reader.read_to_end(&mut tail)?;
        let known: HashSet<String> = self.fingerprints.iter().cloned().collect();
        let is_known = |message: &Logged| known.contains(&fingerprint(message.role, &message.text));
        let logged = messages(&mut Cursor::new(tail))?.into_iter();
        let own = logged.skip_while(|message| start == 0 && !is_known(message));
        for message in own.filter(|message| message.is_interjection && !is_known(message)) {
            self.add(message.role, &message.text, &message.timestamp);
        }
        Ok(())
    }

    fn save(self) -> Result<()> {
        let mut batches: Vec<Vec<Value>> = Vec::new();
        let mut bytes = 0;
        for message in self.messages {
            let size = string(&message, &["content"]).len();
            match batches.last_mut() {
                Some(batch) if batch.len() < HANDOFF_MESSAGES_MAX && bytes + size <= MESSAGE_BYTES_MAX => {
                    batch.push(message);
                    bytes += size;
                }
                _ => {
                    batches.push(vec![message]);
                    bytes = size;
                }
            }
        }
        let handoff = |batch: Vec<Value>| {
            let mut handoff = self.scope.clone();
            handoff["messages"] = Value::Array(batch);
            handoff
        };
        self.spool
            .push(&batches.into_iter().map(handoff).collect::<Vec<Value>>())?;
        let (_, newest) = self
            .fingerprints
            .split_at(self.fingerprints.len().saturating_sub(FINGERPRINTS_MAX));
        Ok(identity::write(
            &self.state_file,
            newest.join("\n").as_bytes(),
            Access::Owner,
        )?)
    }
}

/// What user and assistant said in a log. A log in an unknown format has nothing.
fn messages(log: &mut (impl Read + Seek)) -> Result<Vec<Logged>> {
    // Gemini CLI and Cursor log a message in other words than their hooks pass it.
    let is_readable = |format: Format| format.is_conversation() && !matches!(format, Format::Gemini | Format::Cursor);
    let Some(detected) = foreign::detect(log)?.filter(|detected| is_readable(detected.format)) else {
        return Ok(Vec::new());
    };
    let mut converted = tempfile::tempfile()?;
    let (conversations, _) =
        foreign::convert_conversations(log, detected, System::new().wall(), &mut BufWriter::new(&converted))?;
    let Some(first) = conversations.first() else {
        return Ok(Vec::new());
    };
    converted.seek(SeekFrom::Start(first.offset))?;
    let mut messages = Vec::new();
    for line in BufReader::new(converted).lines() {
        let mut message: Value = serde_json::from_str(&line?)?;
        let (role, text) = match (string(&message, &["role"]).parse(), string(&message, &["content"])) {
            (Ok(Role::User), text) => (Role::User, typed_text(text)),
            (Ok(Role::Assistant), text) => (Role::Assistant, without_private(text)),
            _ => continue,
        };
        let is_interjection = string(&message, &["message_id"]).ends_with(INTERJECTION_SUFFIX);
        messages.push(Logged {
            role,
            text,
            timestamp: message["timestamp"].take(),
            is_interjection,
        });
    }
    Ok(messages)
}
