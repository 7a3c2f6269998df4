//! What the hooks of one conversation remember between events.

use std::collections::{BTreeMap, BTreeSet};
use std::fs::{self, File};
use std::path::PathBuf;

use anyhow::{Context as _, Result};
use serde::{Deserialize, Serialize};
use serde_json::Value;
use waggle_config::identity::{self, Access};
use waggle_config::runtime::clock::{Clock as _, System};
use waggle_domain::base::handle::Handle;
use waggle_domain::base::kind::Role;
use waggle_domain::graph::episode::ENTERED_PROJECTS_MAX;
use waggle_domain::state::handoff::content_of;
use waggle_formats::foreign::PrivateWords;

use super::{lock, private_log, string, warn};
use crate::connect::hooks::Event;
use crate::project::Project;

/// Beyond this, a sentence may be given to the model again.
const SENTENCES_MAX: usize = 20_000;
/// Handles that one episode records.
const RECALLED_MAX: usize = 100;
/// How long a timeout at the start of a conversation counts towards its first turn.
const START_MILLIS: i64 = 60_000;

#[derive(Default, Serialize, Deserialize)]
#[serde(default)]
pub(super) struct Conversation {
    pub(super) has_begun: bool,
    /// No message of it has escaped the hooks' count.
    pub(super) is_seen_from_start: bool,
    /// That of its first event, wherever the agent has gone since. `None` after an opt-out.
    pub(super) project: Option<Project>,
    /// The other projects that it has been in. The gateway knows whether one of them is restricted.
    pub(super) entered: Vec<String>,
    pub(super) has_prompt: bool,
    /// Who could read its project when it began. It stays there, whatever is listed later.
    pub(super) readers: String,
    /// The gateway refuses its project.
    pub(super) stores_nothing: bool,
    /// The model no longer has the conversation's first turns.
    pub(super) is_compacted: bool,
    /// A compaction removed the briefing, and no start has followed.
    pub(super) lacks_briefing: bool,
    /// The gateway has not delivered the whole page yet.
    pub(super) lacks_page: bool,
    /// The latest time of each of Copilot's events, by name.
    event_times: BTreeMap<String, Value>,
    /// The kinds of notice that the person has been given.
    pub(super) notices: BTreeSet<String>,
    pub(super) private: PrivateWords,
    pub(super) secrets: PrivateWords,
    /// The handles of what the model was told since the last recorded activity.
    pub(super) recalled: Vec<String>,
    /// Hashes of the sentences that the model has already read.
    sentences: BTreeSet<u64>,
    timeout: Option<Timeout>,
    #[serde(skip)]
    file: PathBuf,
    #[serde(skip)]
    lock_file: Option<PathBuf>,
    #[serde(skip)]
    lock: Option<File>,
}

#[derive(Clone, Copy, Serialize, Deserialize)]
enum Timeout {
    AtStart(i64),
    InTurn,
}

impl Conversation {
    /// Notes that the agent is in another project than its own. Returns whether that is new.
    pub(super) fn enter(&mut self, here: &Project) -> bool {
        let is_elsewhere = self.project.as_ref().is_some_and(|own| own.name != here.name);
        if !is_elsewhere || self.entered.contains(&here.name) {
            return false;
        }
        if self.entered.len() == ENTERED_PROJECTS_MAX {
            self.entered.remove(0);
        }
        self.entered.push(here.name.clone());
        true
    }

    /// Holds the lock until it is dropped. A missing or corrupt file starts afresh.
    pub(super) fn load(file: PathBuf, lock_file: Option<PathBuf>) -> Self {
        // Recall goes on without the lock, as on a full disk.
        let lock = lock_file
            .as_deref()
            .and_then(|path| lock::acquire(path).inspect_err(warn).ok());
        let saved = fs::read(&file)
            .ok()
            .and_then(|bytes| serde_json::from_slice(&bytes).ok());
        let mut conversation = Self {
            file,
            lock_file,
            lock,
            ..saved.unwrap_or_default()
        };
        conversation.read_private_log();
        conversation
    }

    fn read_private_log(&mut self) {
        for entry in private_log::read(&self.private_log()) {
            self.private.merge(&entry.private);
            self.secrets.merge(&entry.secrets);
        }
    }

    fn private_log(&self) -> PathBuf {
        self.file.with_extension("private")
    }

    /// Notes the private text of a whole prompt, and the secrets in the part that the person typed.
    pub(super) fn note_private(&mut self, prompt: &str, typed: &str) -> Result<()> {
        let mut found = private_log::Entry::default();
        found.private.note(prompt);
        found.secrets.note_secrets(typed);
        let added = private_log::Entry {
            private: self.private.merge(&found.private),
            secrets: self.secrets.merge(&found.secrets),
        };
        let log = self.private_log();
        private_log::append(&log, &added).with_context(|| format!("append to {}", log.display()))
    }

    pub(super) fn save(&self) -> Result<()> {
        let bytes = serde_json::to_vec(self)?;
        // A write waits for the disk.
        if fs::read(&self.file).is_ok_and(|saved| saved == bytes) {
            return Ok(());
        }
        Ok(identity::write(&self.file, &bytes, Access::Owner)?)
    }

    /// Lets other hooks run during a wait, and then goes on from the state that they have left.
    pub(super) fn unlocked<T>(&mut self, wait: impl FnOnce() -> T) -> T {
        let is_saved = self.lock.is_some() && self.save().inspect_err(warn).is_ok();
        self.lock = None;
        let outcome = wait();
        if is_saved {
            *self = Self::load(self.file.clone(), self.lock_file.take());
        } else {
            self.read_private_log();
        }
        outcome
    }

    /// Notes an event of Copilot, which runs both the user's hook and the project's. Another event may come between the two.
    pub(super) fn is_repeated_event(&mut self, payload: &Value) -> bool {
        let name = string(payload, &["hook_event_name"]);
        let time = &payload["timestamp"];
        let earlier = self.event_times.insert(name.to_owned(), time.clone());
        !time.is_null() && earlier.as_ref() == Some(time)
    }

    /// Notes that the model reads a text. Returns whether any sentence of it is new.
    pub(super) fn read(&mut self, text: &str) -> bool {
        let mut is_new = false;
        for sentence in text
            .split(['\n', '…', '→'])
            .flat_map(|line| line.split_inclusive(". "))
            .flat_map(|part| part.split(['!', '?']))
        {
            let words: Vec<&str> = sentence
                .split(|c: char| !c.is_alphanumeric())
                .filter(|word| !word.is_empty())
                .collect();
            let hash = content_of(Role::User, &words.join(" ").to_lowercase()).0;
            if !words.is_empty() && !self.sentences.contains(&hash) {
                is_new = true;
                if self.sentences.len() < SENTENCES_MAX {
                    self.sentences.insert(hash);
                }
            }
        }
        is_new
    }

    /// Notes the handle that starts a line which the model gets.
    pub(super) fn note_recalled(&mut self, line: &str) {
        let handle = line
            .split(' ')
            .next()
            .filter(|word| word.starts_with('#'))
            .and_then(Handle::parse);
        let handle = handle
            .map(|handle| handle.to_string())
            .filter(|handle| !self.recalled.contains(handle));
        let has_room = self.recalled.len() < RECALLED_MAX;
        self.recalled.extend(handle.filter(|_| has_room));
    }

    /// The model's context has been replaced.
    pub(super) fn forget(&mut self) {
        self.sentences.clear();
    }

    /// False if this turn has already waited for the gateway in vain.
    pub(super) fn may_wait(&mut self, event: Event) -> bool {
        let now = System::new().wall().0;
        self.timeout = match (event, self.timeout) {
            (Event::Prompt, Some(Timeout::AtStart(at))) if now - at < START_MILLIS => Some(Timeout::InTurn),
            (Event::Start | Event::Prompt, _) => None,
            (Event::Response | Event::Compaction | Event::End | Event::Subagent, timeout) => timeout,
        };
        let may_wait = self.timeout.is_none();
        if event == Event::Response {
            self.timeout = None;
        }
        may_wait
    }

    pub(super) fn note_timeout(&mut self, event: Event) {
        self.timeout = match event {
            Event::Start => Some(Timeout::AtStart(System::new().wall().0)),
            Event::Prompt | Event::Compaction => Some(Timeout::InTurn),
            Event::Response | Event::End | Event::Subagent => None,
        };
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const PROMPT: &str = "Write to <private>Quillfeather</private> with password=Zq81mNo4tt7x";

    #[test]
    fn private_words_survive_a_stale_save_and_a_torn_log() {
        let folder = tempfile::tempdir().unwrap();
        let load = || Conversation::load(folder.path().join("state"), None);
        let stale = load();
        fs::write(stale.private_log(), r#"{"private":[12"#).unwrap();
        let mut prompted = load();
        prompted.note_private(PROMPT, PROMPT).unwrap();
        prompted.save().unwrap();
        stale.save().unwrap();

        assert_eq!(load().private.remove_from("Dear Quillfeather"), "Dear [private]");
        assert_eq!(load().secrets.remove_from("I used Zq81mNo4tt7x"), "I used [private]");
    }

    #[test]
    fn the_lock_is_released_only_during_a_wait() {
        let folder = tempfile::tempdir().unwrap();
        let lock_file = folder.path().join("lock");
        let load = || Conversation::load(folder.path().join("state"), Some(lock_file.clone()));
        let is_locked = || File::open(&lock_file).unwrap().try_lock().is_err();
        let mut start = load();
        assert!(is_locked());
        start.unlocked(|| {
            let mut prompt = load();
            assert!(prompt.lock.is_some());
            prompt.has_prompt = true;
            prompt.save().unwrap();
        });
        assert!(is_locked());
        assert!(start.has_prompt);
    }

    #[test]
    fn only_new_private_words_are_logged() {
        let folder = tempfile::tempdir().unwrap();
        let load = || Conversation::load(folder.path().join("state"), None);
        for prompt in ["Write a letter", PROMPT, PROMPT] {
            load().note_private(prompt, prompt).unwrap();
        }
        assert_eq!(private_log::read(&load().private_log()).len(), 1);
    }

    #[test]
    fn a_frozen_gateway_costs_each_turn_one_timeout() {
        use Event::{Compaction, Prompt, Response, Start};
        let mut conversation = Conversation::default();
        let events = [
            Start, Prompt, Compaction, Response, Prompt, Compaction, Prompt, Response, Prompt,
        ];
        let waits = events.map(|event| {
            let waits = conversation.may_wait(event);
            if waits {
                conversation.note_timeout(event);
            }
            waits
        });
        assert_eq!(waits, [true, false, false, false, true, false, true, false, true]);
    }
}
