//! Turns the events of one session into hand-offs. It remembers a fingerprint of each message, so that the client's log
//! adds only what no event has delivered.

use std::collections::HashSet;
use std::fs::{self, File};
use std::path::{Path, PathBuf};

use anyhow::Result;
use serde_json::{Value, json};
use uuid::Uuid;
use waggle_config::identity::{self, Access};
use waggle_config::runtime::clock::{Clock as _, System};
use waggle_domain::base::kind::Role;
use waggle_domain::graph::episode::{Activity, ExplainedActivity, with_recalled};
use waggle_domain::state::handoff::MESSAGE_BYTES_MAX;
use waggle_formats::foreign::{
    MessageIds, PrivateWords, PromptAuthor, counted_role, opencode_activity, opencode_answers, typed_text,
    without_private,
};

use super::conversation::Conversation;
use super::log::{self, Log, Logged};
use super::spool::Spool;
use super::{Args, prefix, string, warn};
use crate::connect::hooks::Event;
use crate::{project, prompt_author, sharing};

/// Small enough for the gateway to finish within a hook's timeout.
const HANDOFF_MESSAGES_MAX: usize = 20;
const FINGERPRINTS_MAX: usize = 50_000;
const LOG_BYTES_MAX: u64 = 256 * 1024 * 1024;

fn fingerprint(role: Role, text: &str) -> String {
    waggle_formats::foreign::fingerprint(counted_role(role), text)
}

pub(super) fn response(payload: &Value) -> &str {
    match string(payload, &["last_assistant_message", "prompt_response", "text"]) {
        // Gemini CLI passes this for a turn without text.
        "[no response text]" => "",
        text => text,
    }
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
    /// Whether commands, errors, file names, the branch and dialogs may be sent.
    with_activity: bool,
    /// Whether what the agent said after a failure may be sent.
    with_explanations: bool,
    author: PromptAuthor,
    private: &'a PrivateWords,
    secrets: &'a PrivateWords,
    /// The handles that the next activity of a live episode carries.
    recalled: &'a [String],
}

impl<'a> Recorder<'a> {
    pub(super) fn new(spool: &'a Spool, scope: Value, shares_ids: bool, conversation: &'a Conversation) -> Self {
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
            with_activity: false,
            with_explanations: false,
            author: PromptAuthor::Detected,
            private: &conversation.private,
            secrets: &conversation.secrets,
            recalled: &conversation.recalled,
        }
    }

    /// Returns whether no handle of what the model was told waits to be recorded.
    pub(super) fn record(mut self, event: Event, payload: &Value, args: &Args) -> Result<bool> {
        let with_activity = args.episodes;
        (self.with_activity, self.with_explanations) = (with_activity, args.explanations);
        let now = json!(System::new().wall().to_string());
        let prompt = typed_text(string(payload, &["prompt"]));
        let log = string(payload, &["transcript_path"]);
        let client = self.scope["agent_id"].as_str().unwrap_or_default();
        self.author = author_of(client, payload);
        let sender = self.author.role(&prompt, false);
        match event {
            Event::Start => {
                // What an import has stored must be counted, or a repeated prompt would be taken for it.
                if self.fingerprints.is_empty() && payload["source"] == "resume" && Path::new(log).exists() {
                    self.with_log(log, Self::catch_up);
                }
            }
            Event::Prompt | Event::End => {
                // The user interrupted the agent, so no response ended the episode.
                if with_activity && self.has_open_prompt() {
                    let activity = self.read_open_episode(log, false);
                    self.end_episode(activity.unwrap_or_default(), &now);
                }
                self.add(sender, &prompt, &now);
            }
            Event::Compaction => self.with_log(log, Self::catch_up),
            Event::Subagent => {}
            Event::Response => {
                let response = self.private.remove_from(&without_private(response(payload)));
                if !self.has_open_prompt() {
                    self.add(sender, &prompt, &now);
                }
                // The prompt's hook did not run, or the client is too old to pass the response.
                if !self.has_open_prompt() || response.is_empty() {
                    self.with_log(log, Self::catch_up);
                }
                let logged = self.read_open_episode(log, true);
                let parts = payload["tool_parts"].as_array();
                for answer in parts
                    .filter(|_| with_activity)
                    .map(|parts| opencode_answers(parts))
                    .unwrap_or_default()
                {
                    if !self.fingerprints.contains(&fingerprint(Role::User, &answer)) {
                        self.add(Role::User, &answer, &now);
                    }
                }
                let said = self
                    .fingerprints
                    .iter()
                    .rfind(|print| !print.starts_with(Role::Tool.word()));
                if said != Some(&fingerprint(Role::Assistant, &response)) {
                    self.add(Role::Assistant, &response, &now);
                }
                let passed = parts.and_then(|parts| opencode_activity(parts, string(payload, &["cwd"])));
                let mut whole = logged.or(passed).unwrap_or_default();
                // Most logs have no branch, or only the one on which the conversation began.
                let branch = project::work_tree(&super::directory(payload)).and_then(project::branch);
                whole.activity.branch = branch.unwrap_or(whole.activity.branch);
                self.end_episode(whole, &now);
            }
        }
        // A start renews the file, so that it is never pruned before the conversation's other state.
        let is_recorded = self.recalled.is_empty() || !with_activity;
        if self.fingerprints.len() == self.saved_count && (event != Event::Start || self.saved_count == 0) {
            return Ok(is_recorded);
        }
        self.save().map(|()| is_recorded)
    }

    fn has_open_prompt(&self) -> bool {
        self.fingerprints
            .last()
            .is_some_and(|last| last.starts_with(Role::User.word()))
    }

    /// The handles are no part of the activity's ID, so that an import of the log finds it stored.
    fn end_episode(&mut self, activity: ExplainedActivity, timestamp: &Value) {
        let (count, is_empty) = (self.messages.len(), activity.activity == Activity::default());
        if is_empty && self.with_activity && !self.recalled.is_empty() && !self.fingerprints.is_empty() {
            self.add(Role::Tool, &activity.to_string(), timestamp);
        }
        self.add_activity(Some(activity), timestamp);
        if let Some([message]) = self.messages.get_mut(count..) {
            message["content"] =
                with_recalled(string(message, &["content"]), std::mem::take(&mut self.recalled)).into();
        }
    }

    /// An episode that goes on after its response, when a background task ends, does not repeat its activity.
    fn add_activity(&mut self, activity: Option<ExplainedActivity>, timestamp: &Value) {
        let Some(mut activity) = activity.filter(|whole| self.with_activity && whole.activity != Activity::default())
        else {
            return;
        };
        activity.explanations.retain(|_, _| self.with_explanations);
        let text = self.private.remove_from(&activity.to_string());
        let print = fingerprint(Role::Tool, &text);
        let mut episode = self
            .fingerprints
            .iter()
            .rev()
            .take_while(|print| !print.starts_with(Role::User.word()));
        if !self.fingerprints.is_empty() && episode.all(|recorded| *recorded != print) {
            self.add(Role::Tool, &text, timestamp);
        }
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
        // The ID is that of the unmasked text, so that it stays the same whatever is masked.
        let text = sharing::masked(role, text, self.secrets);
        let text = text.replace('\0', "\u{fffd}");
        let local = in_local_zone(timestamp).filter(|_| self.with_activity);
        let timestamp = local.as_ref().unwrap_or(timestamp);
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

    fn with_log(&mut self, path: &str, read: impl FnOnce(&mut Self, File) -> Result<()>) {
        if !path.is_empty()
            && let Err(error) = File::open(path).map_err(Into::into).and_then(|log| read(self, log))
        {
            warn(&error.context(format!("read {path}")));
        }
    }

    fn recordable(&self, mut log: Log) -> Vec<Logged> {
        self.spool
            .note_unknown(self.scope["agent_id"].as_str().unwrap_or_default(), &log.unknown);
        log.messages.retain(|message| self.with_activity || !message.is_dialog);
        log.messages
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
        let mut messages = self.recordable(log::messages(&mut log, self.author)?);
        // The last episode may still be running; its response records its activity.
        messages.pop_if(|last| last.role == Role::Tool);
        let mut is_new_episode = false;
        for Logged {
            role,
            text,
            timestamp,
            is_interjection,
            ..
        } in messages
        {
            if role == Role::Tool {
                self.add_activity(ExplainedActivity::parse(&text).filter(|_| is_new_episode), &timestamp);
                continue;
            }
            is_new_episode &= counted_role(role) != Role::User || is_interjection;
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
                is_new_episode |= counted_role(role) == Role::User && !is_interjection;
            }
        }
        Ok(())
    }

    /// Adds dialogs and what the user typed while the agent was working, and returns the activity since the latest prompt.
    fn read_open_episode(&mut self, path: &str, has_ended: bool) -> Option<ExplainedActivity> {
        let mut activity = None;
        let is_needed = self.with_activity || self.scope["agent_id"] == "claude-code";
        self.with_log(if is_needed { path } else { "" }, |recorder, log| {
            let (tail, is_whole) = log::tail(log, recorder.author)?;
            let logged = recorder.recordable(tail);
            let known: HashSet<String> = recorder.fingerprints.iter().cloned().collect();
            let print = |message: &Logged| fingerprint(message.role, &message.text);
            let latest = recorder
                .fingerprints
                .iter()
                .rfind(|print| print.starts_with(Role::User.word()));
            let prompt = logged.iter().rposition(|message| Some(&print(message)) == latest);
            // A log that has the prompt in other words, or not in its tail, ends with its episode.
            let start = prompt.or_else(|| {
                let last = logged
                    .iter()
                    .rposition(|message| message.is_prompt() && !message.is_interjection);
                (has_ended && last.is_none_or(|at| !known.contains(&print(&logged[at])))).then_some(last.unwrap_or(0))
            });
            let mut episode = logged
                .iter()
                .skip(start.map_or(usize::MAX, |start| start + 1))
                .take_while(|message| !message.is_prompt() || message.is_interjection);
            activity = episode
                .find(|message| message.role == Role::Tool)
                .and_then(|message| ExplainedActivity::parse(&message.text));

            let own = logged
                .iter()
                .skip_while(|message| is_whole && !known.contains(&print(message)));
            for message in own.filter(|message| message.is_interjection && !known.contains(&print(message))) {
                // The log's tail may lack the prompt that had the private text.
                let text = if message.is_prompt() {
                    message.text.clone()
                } else {
                    recorder.private.remove_from(&message.text)
                };
                if !known.contains(&fingerprint(message.role, &text)) {
                    recorder.add(message.role, &text, &message.timestamp);
                }
            }
            Ok(())
        });
        activity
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

/// Clients log in UTC, but "tomorrow" is meant by this machine's calendar.
fn in_local_zone(timestamp: &Value) -> Option<Value> {
    let at: jiff::Timestamp = timestamp.as_str()?.parse().ok()?;
    let offset = jiff::tz::TimeZone::system().to_offset(at);
    (!offset.is_zero()).then(|| at.display_with_offset(offset).to_string().into())
}

/// Who writes the prompts of this run. A mistyped switch must lose no message, and must let no program set a rule.
pub(super) fn author_of(client: &str, payload: &Value) -> PromptAuthor {
    match prompt_author::configured().inspect_err(warn) {
        Ok(PromptAuthor::Detected) | Err(_) if prompt_author::is_headless(client, payload) => PromptAuthor::Program,
        configured => configured.unwrap_or(PromptAuthor::Program),
    }
}
