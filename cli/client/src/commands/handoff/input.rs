//! The transcript as it comes: spooled under its limit, read as one object or line by line, checked as a whole before
//! anything is sent. The files of other products are converted to lines first.
//!
//! Lines are read twice from the spooled copy, once to check and once to send, so that a long transcript is never held in
//! memory.

mod spool;

use std::collections::HashMap;
use std::fs::File;
use std::io::{BufRead, BufReader, BufWriter, Read as _, Seek as _, SeekFrom};
use std::path::Path;

use serde::de::IgnoredAny;
use serde_json::Value;
use waggle_domain::base::time::Millis;
use waggle_domain::state::handoff::{Named, content_of, identity_of};
use waggle_formats::foreign::{self, Conversation, Detected, Format, LogHeader, Skipped};
use waggle_formats::handoff::{
    Ignored, Malformed, Message, Problem, Scope, Transcript, check_scope_part, read_document, read_message, read_scope,
};
use waggle_formats::json_text::replace_lone_surrogates;
use waggle_formats::text;

use super::export::digest;
use super::failure::Failed;
use super::{Args, InputFormat, Overrides};
use crate::client::Client;
use crate::client::variable_text;
use crate::project::Project;
use crate::{prompt_author, sharing};

/// Longest line: a message of the largest size with every letter escaped, and its other members.
const LINE_BYTES_MAX: u64 = 8 * 1024 * 1024;

const NO_SESSION: &str =
    "no session_id: messages go to the unnamed session, which all such hand-offs share; pass --session-id";

/// Conversations that were read and found good.
pub(super) struct Input {
    pub(super) format: Format,
    pub(super) conversations: Vec<Conversation>,
    pub(super) skipped: Skipped,
    /// What all conversations have in common.
    scope: Scope,
    source: Source,
    ignored: Ignored,
    now: Millis,
    /// SHA-256 and length of the raw input.
    checksum: Option<(String, u64)>,
    /// The positions of the conversations that took place outside a repository.
    personal: Vec<(usize, bool)>,
    /// The projects of its conversations come from their folders.
    is_by_folder: bool,
    /// The remote that a log names, or empty.
    repository_url: String,
}

enum Source {
    Messages(Vec<Message>),
    Lines(File),
    /// The lines that the converter wrote.
    Converted(File),
}

/// Reads and checks the whole input.
pub(super) fn read(args: &Args) -> Result<Input, Failed> {
    let overrides = Overrides {
        project: args.project.clone(),
        agent_id: args.agent_id.clone(),
        session_id: args.session_id.clone(),
        directory: None,
    };
    let mut spooled = spool::spool(args)?;
    let checksum = digest(&mut spooled).map_err(unreadable)?;
    let mut input = parse(decoded(spooled)?, args.input_format, &overrides, false)?;
    input.checksum = Some(checksum);
    Ok(input)
}

/// The input as UTF-8. A ChatGPT export may be its whole ZIP.
fn decoded(mut raw: File) -> Result<File, Failed> {
    let out = tempfile::tempfile().map_err(unreadable)?;
    let mut magic = Vec::new();
    raw.rewind().map_err(unreadable)?;
    (&raw).take(4).read_to_end(&mut magic).map_err(unreadable)?;
    raw.rewind().map_err(unreadable)?;
    if magic != b"PK\x03\x04" && magic != waggle_formats::abhi::MAGIC {
        text::copy(&raw, &out).map_err(unreadable)?;
        return Ok(out);
    }
    match foreign::unpack_chatgpt(&raw, &out) {
        Ok(true) => Ok(out),
        Ok(false) => Err(Failed::for_import("an archive")),
        Err(error) => Err(Failed::not_found("the archive", &error.to_string())),
    }
}

/// Detects the format of UTF-8 text and checks all of it.
pub(super) fn parse(
    mut text: File,
    asked: InputFormat,
    overrides: &Overrides,
    episodes: bool,
) -> Result<Input, Failed> {
    let now = now()?;
    let mut input = match foreign::detect(&mut text).map_err(Failed::unconvertible)? {
        Some(detected) if !detected.format.is_conversation() => transcript(text, asked, now)
            .map_err(|_| Failed::for_import(&format!("a file of memories ({})", detected.format.word())))?,
        Some(detected) if detected.format != Format::Transcript => converted(text, detected, now, episodes)?,
        _ => transcript(text, asked, now)?,
    };
    input.apply(overrides)?;
    Ok(input)
}

fn transcript(mut text: File, asked: InputFormat, now: Millis) -> Result<Input, Failed> {
    text.rewind().map_err(unreadable)?;
    let input = match format_of(asked, &mut text)? {
        InputFormat::Ndjson => lines(text, now)?,
        _ => document(text, now)?,
    };
    // A lone object is a document without `messages`, unless NDJSON was requested and it holds only a scope.
    let may_be_empty = matches!(input.source, Source::Messages(_))
        || (asked == InputFormat::Ndjson && input.ignored.warnings().is_empty());
    if input.count() == 0 && !may_be_empty {
        return Err(Failed::problem(&Problem {
            index: None,
            field: "messages".to_owned(),
            why: "is missing".to_owned(),
        }));
    }
    Ok(input)
}

fn converted(mut text: File, detected: Detected, now: Millis, episodes: bool) -> Result<Input, Failed> {
    let out = tempfile::tempfile().map_err(unreadable)?;
    let mut lines = BufWriter::new(&out);
    let written = if episodes {
        let author = prompt_author::configured().map_err(|error| Failed::internal(error.to_string()))?;
        foreign::convert_episodes(&mut text, detected, now, &mut lines, author)
    } else {
        foreign::convert_conversations(&mut text, detected, now, &mut lines)
    };
    drop(lines);
    let (conversations, skipped) = written.map_err(Failed::unconvertible)?;
    Ok(Input {
        format: detected.format,
        conversations,
        skipped,
        repository_url: match detected.format {
            Format::Codex => LogHeader::read(&mut text).unwrap_or_default().repository_url,
            _ => String::new(),
        },
        ..Input::new(Source::Converted(out), now)
    })
}

/// The wall clock, for timestamps that lie ahead.
fn now() -> Result<Millis, Failed> {
    use waggle_config::runtime::clock::{Clock as _, System};
    let now = System::new().wall();
    if now.0 > 0 {
        Ok(now)
    } else {
        Err(Failed::internal("the system clock is before 1970"))
    }
}

/// One object with all messages, unless the first line is an object of its own without `messages`.
fn format_of(asked: InputFormat, spooled: &mut File) -> Result<InputFormat, Failed> {
    if asked != InputFormat::Auto {
        return Ok(asked);
    }
    let mut reader = BufReader::new(&mut *spooled);
    let mut first = Vec::new();
    loop {
        first.clear();
        let read = (&mut reader).take(LINE_BYTES_MAX).read_until(b'\n', &mut first);
        if read.map_err(unreadable)? == 0 || !first.trim_ascii().is_empty() {
            break;
        }
    }
    drop(reader);
    spooled.rewind().map_err(unreadable)?;
    let members: Result<HashMap<String, IgnoredAny>, _> = serde_json::from_slice(&first);
    Ok(match members {
        Ok(members) if !members.contains_key("messages") => InputFormat::Ndjson,
        _ => InputFormat::Json,
    })
}

fn unreadable(error: std::io::Error) -> Failed {
    Failed::internal(format!("read the spooled input: {error}"))
}

fn document(mut spooled: File, now: Millis) -> Result<Input, Failed> {
    let mut bytes = Vec::new();
    spooled.read_to_end(&mut bytes).map_err(unreadable)?;
    replace_lone_surrogates(&mut bytes);
    let text = text_of(&bytes, 1)?;
    let Transcript {
        scope,
        messages,
        ignored,
    } = read_document(text, now).map_err(|malformed| match malformed {
        Malformed::Json { line, column, why } => Failed::malformed(line, column, &why),
        Malformed::Content(problem) => Failed::problem(&problem),
    })?;
    let mut seen = Identities::default();
    for (index, message) in messages.iter().enumerate() {
        seen.check(index, message)?;
    }
    Ok(Input {
        scope: scope.clone(),
        conversations: vec![conversation(scope, messages.len(), &seen)],
        ignored,
        ..Input::new(Source::Messages(messages), now)
    })
}

fn conversation(scope: Scope, count: usize, seen: &Identities) -> Conversation {
    Conversation {
        project: scope.project,
        agent_id: scope.agent_id,
        session_id: scope.session_id,
        directories: Vec::new(),
        offset: 0,
        count,
        has_ids: seen.with_ids,
    }
}

fn lines(spooled: File, now: Millis) -> Result<Input, Failed> {
    let mut input = Input::new(Source::Lines(spooled), now);
    let (mut scope, mut ignored) = (Scope::default(), Ignored::default());
    let (mut seen, mut count) = (Identities::default(), 0);
    input.each_line(|number, value| {
        if number == 0 && is_scope(&value) {
            let fields = value.as_object().cloned().unwrap_or_default();
            scope = read_scope(&fields, &mut ignored).map_err(|problem| Failed::problem(&problem))?;
            return Ok(true);
        }
        let message = read_message(count, &value, now, &mut ignored).map_err(|problem| Failed::problem(&problem))?;
        seen.check(count, &message)?;
        count += 1;
        Ok(true)
    })?;
    Ok(Input {
        scope: scope.clone(),
        conversations: vec![conversation(scope, count, &seen)],
        ignored,
        ..input
    })
}

/// The first line may hold the scope: an object that is no message.
fn is_scope(value: &Value) -> bool {
    value
        .as_object()
        .is_some_and(|fields| !fields.contains_key("role") && !fields.contains_key("content"))
}

fn text_of(bytes: &[u8], first_line: usize) -> Result<&str, Failed> {
    std::str::from_utf8(bytes).map_err(|error| {
        let good = bytes.get(..error.valid_up_to()).unwrap_or_default();
        let line = good.iter().filter(|byte| **byte == b'\n').count();
        let column = good.iter().rev().take_while(|byte| **byte != b'\n').count();
        Failed::malformed(first_line + line, column + 1, "it is not UTF-8 or UTF-16")
    })
}

impl Input {
    fn new(source: Source, now: Millis) -> Self {
        Self {
            personal: Vec::new(),
            is_by_folder: false,
            repository_url: String::new(),
            format: Format::Transcript,
            conversations: Vec::new(),
            skipped: Skipped::default(),
            scope: Scope::default(),
            source,
            ignored: Ignored::default(),
            now,
            checksum: None,
        }
    }

    /// Applies the flags. Several conversations keep their own sessions, with the flag as a prefix.
    fn apply(&mut self, overrides: &Overrides) -> Result<(), Failed> {
        if self.format.is_client_log() {
            for one in self.conversations.iter_mut().filter(|one| one.directories.is_empty()) {
                one.directories
                    .extend(overrides.directory.iter().map(|dir| dir.display().to_string()));
            }
            self.find_projects(
                overrides
                    .project
                    .clone()
                    .or_else(|| variable_text("WAGGLE_PROJECT"))
                    .as_deref(),
            )?;
        }
        let is_single = self.conversations.len() == 1;
        for one in &mut self.conversations {
            let session_id = match &overrides.session_id {
                Some(prefix) if !is_single => Some(format!("{prefix}/{}", one.session_id)),
                given => given.clone(),
            };
            for (name, place, given) in [
                ("project", &mut one.project, &overrides.project),
                ("agent_id", &mut one.agent_id, &overrides.agent_id),
                ("session_id", &mut one.session_id, &session_id),
            ] {
                if let Some(given) = given {
                    place.clone_from(given);
                }
                check_scope_part(name, place).map_err(|problem| Failed::problem(&problem))?;
            }
            if let Some(user) = &self.scope.user_id {
                one.project = user
                    .project_in(&one.project)
                    .map_err(|problem| Failed::problem(&problem))?;
            }
        }
        if let Some(first) = self.conversations.first() {
            self.scope = Scope {
                project: first.project.clone(),
                user_id: self.scope.user_id.take(),
                agent_id: first.agent_id.clone(),
                session_id: if is_single {
                    first.session_id.clone()
                } else {
                    String::new()
                },
            };
        }
        Ok(())
    }

    /// Gives each log the project that hooks would give it. Without one, its memories would appear in every project.
    fn find_projects(&mut self, named: Option<&str>) -> Result<(), Failed> {
        let refused = |why: String| {
            Failed::problem(&Problem {
                index: None,
                field: "project".to_owned(),
                why,
            })
        };
        self.is_by_folder = named.is_none();
        let mut kept = Vec::new();
        for mut one in std::mem::take(&mut self.conversations) {
            // A log from another system may have backslashes.
            let projects = one
                .directories
                .iter()
                .map(|directory| Project::of(Path::new(&directory.replace('\\', "/"))));
            let projects = projects.collect::<anyhow::Result<Option<Vec<Project>>>>();
            let Some(projects) = projects.map_err(|error| refused(format!("is unknown: {error:#}")))? else {
                self.skipped.leave_out("conversations_that_opted_out");
                continue;
            };
            // A worktree that has been removed cannot name its repository any more.
            let is_gone =
                |directory: &&String| !Path::new(directory).exists() && !Project::is_named(Path::new(directory));
            let remote = one.directories.first().filter(is_gone);
            let remote = remote.and_then(|_| Project::name_of_remote(&self.repository_url));
            if named.is_none() && remote.is_none() && projects.first().is_none_or(|first| first.is_personal) {
                self.personal
                    .push((kept.len(), projects.first().is_some_and(|first| first.is_work_tree)));
            }
            match named.or(remote.as_deref()).or_else(|| Some(&projects.first()?.name)) {
                Some(name) => name.clone_into(&mut one.project),
                None if matches!(self.format, Format::ClaudeCode | Format::Codex) => {}
                None => {
                    return Err(refused(
                        "is unknown, because this log names no directory; pass --project".to_owned(),
                    ));
                }
            }
            kept.push(one);
        }
        self.conversations = kept;
        Ok(())
    }

    /// Moves the conversations from outside a repository into the caller's personal project, as hooks do.
    pub(super) fn use_personal_project(&mut self, client: &Client) -> anyhow::Result<()> {
        let has_folders = self.format.is_client_log() && self.is_by_folder;
        if (self.format.is_client_log() && sharing::sends_only_listed())
            || (has_folders && client.me()?.personal_project.is_none())
        {
            let (me, personal, mut positions) = (client.me()?, std::mem::take(&mut self.personal), 0..);
            let mut kept = 0;
            let mut is_listed = |one: &mut Conversation| {
                let at = positions.next().unwrap_or_default();
                let is_listed = sharing::is_listed(&me, &one.project, !personal.contains(&(at, false)));
                self.personal
                    .extend((is_listed && personal.contains(&(at, true))).then_some((kept, true)));
                kept += usize::from(is_listed);
                is_listed
            };
            for _ in self.conversations.extract_if(.., |one| !is_listed(one)) {
                self.skipped.leave_out("unlisted_conversations");
            }
        }
        for (at, is_work_tree) in std::mem::take(&mut self.personal) {
            let project = &mut self.conversations[at].project;
            *project = client.personal_project_or(project, is_work_tree)?;
            if at == 0 {
                self.scope.project.clone_from(project);
            }
        }
        Ok(())
    }

    pub(super) fn scope(&self) -> &Scope {
        &self.scope
    }

    /// Whether the file holds this input. Comparing contents also covers links and input that came through a pipe.
    pub(super) fn is_stored_in(&self, path: &Path) -> bool {
        File::open(path)
            .and_then(|mut file| digest(&mut file))
            .is_ok_and(|found| Some(found) == self.checksum)
    }

    pub(super) fn count(&self) -> usize {
        self.conversations.iter().map(|one| one.count).sum()
    }

    pub(super) fn warnings(&self) -> Vec<String> {
        let mut warnings = self.ignored.warnings();
        if self
            .conversations
            .iter()
            .any(|one| one.session_id.is_empty() && one.count > 0)
        {
            warnings.push(NO_SESSION.to_owned());
        }
        warnings
    }

    /// Gives the messages of one conversation in order, until `take` fails.
    pub(super) fn each(
        &mut self,
        conversation: &Conversation,
        mut take: impl FnMut(Message) -> Result<(), Failed>,
    ) -> Result<(), Failed> {
        if let Source::Messages(messages) = &self.source {
            return messages.iter().try_for_each(|message| take(message.clone()));
        }
        if let Source::Converted(file) = &mut self.source {
            file.seek(SeekFrom::Start(conversation.offset)).map_err(unreadable)?;
            for line in BufReader::new(file).lines().take(conversation.count) {
                let value: Value = serde_json::from_str(&line.map_err(unreadable)?)
                    .map_err(|error| Failed::internal(format!("read a converted message: {error}")))?;
                let message = read_message(0, &value, self.now, &mut Ignored::default());
                take(message.map_err(|problem| Failed::problem(&problem))?)?;
            }
            return Ok(());
        }
        let (now, mut count) = (self.now, 0);
        self.each_line(|number, value| {
            if number == 0 && is_scope(&value) {
                return Ok(true);
            }
            let message = read_message(count, &value, now, &mut Ignored::default());
            count += 1;
            take(message.map_err(|problem| Failed::problem(&problem))?)?;
            Ok(true)
        })
    }

    /// Gives the lines that are not blank, numbered from 0 without the blank ones, until `take` says no.
    fn each_line(&mut self, mut take: impl FnMut(usize, Value) -> Result<bool, Failed>) -> Result<(), Failed> {
        let Source::Lines(spooled) = &mut self.source else {
            return Ok(());
        };
        spooled.rewind().map_err(unreadable)?;
        let mut reader = BufReader::new(spooled);
        let (mut line, mut number, mut bytes) = (0, 0, Vec::new());
        loop {
            line += 1;
            bytes.clear();
            let limit = LINE_BYTES_MAX + 1;
            let read = (&mut reader)
                .take(limit)
                .read_until(b'\n', &mut bytes)
                .map_err(unreadable)?;
            if read == 0 {
                return Ok(());
            }
            if bytes.len() as u64 == limit {
                return Err(Failed::malformed(line, 1, "the line is longer than 8 MiB"));
            }
            replace_lone_surrogates(&mut bytes);
            // Files that were concatenated may each have brought a byte order mark.
            let text = text_of(&bytes, line)?.trim_start_matches('\u{feff}').trim();
            if text.is_empty() {
                continue;
            }
            let value: Value = serde_json::from_str(text).map_err(|error| {
                let sentence = error.to_string();
                let why = sentence
                    .rsplit_once(" at line ")
                    .map_or(sentence.as_str(), |(what, _)| what);
                Failed::malformed(line, error.column(), why)
            })?;
            if !take(number, value)? {
                return Ok(());
            }
            number += 1;
        }
    }
}

/// Names of messages that were seen, so that two messages under one name are found before anything is sent.
#[derive(Default)]
struct Identities {
    seen: HashMap<waggle_domain::base::id::MessageId, waggle_domain::base::statement::Fingerprint>,
    with_ids: bool,
}

impl Identities {
    fn check(&mut self, index: usize, message: &Message) -> Result<(), Failed> {
        if message.message_id.is_empty() {
            return Ok(());
        }
        self.with_ids = true;
        let identity = identity_of(Named::ById(&message.message_id), message.role, &message.content);
        let content = content_of(message.role, &message.content);
        match self.seen.insert(identity, content) {
            Some(earlier) if earlier != content => Err(Failed::reused(index)),
            _ => Ok(()),
        }
    }
}
