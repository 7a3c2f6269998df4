//! Imports a folder of coding clients' logs, each into its own project.

use std::collections::BTreeMap;
use std::fs::{self, File};
use std::io::{Cursor, Read as _};
use std::path::{Path, PathBuf};

use anyhow::{Context as _, Result, bail, ensure};
use serde_json::{Value, json};
use waggle_domain::base::encoding::{LineEndings, decode};
use waggle_formats::foreign::{self, Format, Skipped};

use super::progress::Progress;
use super::source::{self, Source};
use crate::client::Client;
use crate::commands::handoff::{self, Overrides};
use crate::connect::places::Places;
use crate::failure::{self, Failure};
use crate::output::decode as typed;
use crate::responses::ImportReport;

const DEPTH_MAX: usize = 32;
const FILES_MAX: usize = 200_000;
/// The start of a `.json` file that is searched for the signs of a log.
const PROBED_BYTES: u64 = 64 << 10;
const SUMS: [&str; 5] = [
    "conversation_count",
    "input_message_count",
    "transcript_records_written",
    "transcript_records_skipped",
    "nodes_created",
];

#[derive(Default)]
pub(crate) struct Folder {
    logs: Vec<PathBuf>,
    notes: Vec<PathBuf>,
}

impl Folder {
    /// `None` for a file, and for a vault: a folder with more notes than logs.
    pub(super) fn of(path: &Path) -> Option<Self> {
        let mut folder = Self::default();
        // The reader of vaults names what cannot be listed.
        folder.collect(path, 0).ok()?;
        folder.logs.sort();
        (!folder.logs.is_empty() && folder.logs.len() >= folder.notes.len()).then_some(folder)
    }

    /// The logs that the installed clients keep for this user.
    pub(crate) fn of_clients() -> Result<Self> {
        let places = Places::here().context("find the home directory")?;
        let roots = [
            places.or_home("CLAUDE_CONFIG_DIR", ".claude").join("projects"),
            places.or_home("CODEX_HOME", ".codex").join("sessions"),
            places.or_home("CODEX_HOME", ".codex").join("archived_sessions"),
            places.or_home("GEMINI_CLI_HOME", "").join(".gemini/tmp"),
            places.home(".cursor/projects"),
            crate::connect::clients::copilot::home(&places).join("session-state"),
            places.or_home("PI_CODING_AGENT_DIR", ".pi/agent").join("sessions"),
        ];
        let mut folder = Self::default();
        for root in roots.iter().filter(|root| root.is_dir()) {
            folder
                .collect(root, 0)
                .with_context(|| format!("read {}", root.display()))?;
        }
        if folder.logs.is_empty() {
            let searched: Vec<String> = roots.iter().map(|root| places.short(root)).collect();
            let what = format!("no logs were found in {}", searched.join(", "));
            return Err(Failure::new(failure::NOT_FOUND, what).into());
        }
        folder.logs.sort();
        folder.notes.clear();
        Ok(folder)
    }

    pub(crate) fn log_count(&self) -> usize {
        self.logs.len()
    }

    /// Links are not followed.
    fn collect(&mut self, dir: &Path, depth: usize) -> Result<()> {
        ensure!(
            depth <= DEPTH_MAX && self.logs.len() + self.notes.len() <= FILES_MAX,
            "it is too large"
        );
        for entry in fs::read_dir(dir)? {
            let entry = entry?;
            let (kind, path) = (entry.file_type()?, entry.path());
            let extension = path.extension().unwrap_or_default().to_ascii_lowercase();
            match extension.to_str().filter(|_| kind.is_file()) {
                Some("jsonl" | "json" | "md") if is_log(&path) => self.logs.push(path),
                Some("md" | "markdown") => self.notes.push(path),
                None if kind.is_dir() => self.collect(&path, depth + 1)?,
                _ => {}
            }
        }
        Ok(())
    }

    /// The numbers of logs and messages by project, without a request.
    pub(super) fn preview(&self, project: Option<&str>, progress: &Progress) -> BTreeMap<String, (usize, usize)> {
        let mut found = BTreeMap::<String, (usize, usize)>::new();
        for (index, log) in self.logs.iter().enumerate() {
            progress.step(&format!("reading log {} of {}", index + 1, self.logs.len()), None);
            let (name, messages) =
                match open(log, project).and_then(|(text, overrides)| handoff::count(text, &overrides)) {
                    Ok((_, 0)) => continue,
                    Ok((name, messages)) if name.is_empty() => ("(all projects)".to_owned(), messages),
                    Ok(counted) => counted,
                    Err(_) => ("(unreadable, or without a directory)".to_owned(), 0),
                };
            let sums = found.entry(name).or_default();
            *sums = (sums.0 + 1, sums.1 + messages);
        }
        found
    }

    /// A log that fails does not stop the others, unless they would fail too.
    pub(super) fn import(
        &self,
        client: &Client,
        project: Option<&str>,
        dry_run: bool,
        progress: &Progress,
    ) -> Result<Value> {
        let mut report = json!({"format": "logs", "dry_run": dry_run, "file_count": self.logs.len()});
        let (mut skipped, mut failed, mut projects) = (Skipped::default(), 0, BTreeMap::<String, u64>::new());
        let count = |report: &Value, name: &str| report[name].as_u64().unwrap_or(0);
        for (index, log) in self.logs.iter().enumerate() {
            let verb = if dry_run { "reading" } else { "importing" };
            progress.step(&format!("{verb} log {} of {}", index + 1, self.logs.len()), None);
            let place = log.display().to_string();
            match import_one(client, log, project, dry_run) {
                Ok(one) => {
                    for name in SUMS {
                        report[name] = json!(count(&report, name) + count(&one, name));
                    }
                    for (kind, records) in one["unknown_records"].as_object().into_iter().flatten() {
                        skipped.add_unknown(kind, records.as_u64().unwrap_or(0));
                    }
                    let one: ImportReport = typed(&one)?;
                    if one.input_message_count > 0 {
                        *projects.entry(one.scope.project).or_default() += one.input_message_count;
                    }
                    if one.unstored_count > 0 {
                        skipped.add(&place, &format!("{} records are unreadable", one.unstored_count));
                    }
                }
                Err(error) if index == 0 && client.post("/api/tools/memory_capabilities", &json!({})).is_err() => {
                    return Err(error);
                }
                Err(error) => {
                    failed += 1;
                    skipped.add(&place, &format!("{error:#}"));
                }
            }
        }
        // Beside a client's JSON logs, notes are the client's own files.
        let is_mixed = self
            .logs
            .iter()
            .any(|log| log.extension().is_some_and(|ending| ending == "md"));
        let skip = if is_mixed { Skipped::add } else { Skipped::mention };
        for note in &self.notes {
            skip(
                &mut skipped,
                &note.display().to_string(),
                "is a note; import it separately",
            );
        }
        (report["messages_by_project"], report["failed_file_count"]) = (json!(projects), json!(failed));
        skipped.report(&mut report);
        Ok(report)
    }
}

/// Where the client was working, as far as the place of its log tells: aider and SpecStory write into the repository, and Gemini
/// CLI names the directory in a file above its logs.
pub(super) fn directory_of(log: &Path, text: &File) -> Result<Option<PathBuf>> {
    let log = std::path::absolute(log)?;
    let mut folders = log.ancestors().skip(1);
    Ok(match foreign::detect(&mut &*text)?.map(|detected| detected.format) {
        Some(Format::Aider | Format::SpecStory) => repository_of(&log),
        Some(Format::Gemini) => {
            let named = folders
                .nth(1)
                .and_then(|dir| fs::read_to_string(dir.join(".project_root")).ok());
            named.map(|path| PathBuf::from(path.trim()))
        }
        _ => None,
    })
}

/// The folder of a file, if that is in a repository.
pub(super) fn repository_of(file: &Path) -> Option<PathBuf> {
    let folder = std::path::absolute(file).ok()?.parent()?.to_owned();
    folder.ancestors().any(is_repository).then(|| folder.clone())
}

pub(super) fn is_repository(dir: &Path) -> bool {
    dir.join(".git").exists() || dir.join(".waggle.toml").is_file()
}

pub(super) fn is_log(path: &Path) -> bool {
    let probe = |bytes_max: u64| -> Result<bool> {
        let mut bytes = Vec::new();
        File::open(path)?.take(bytes_max).read_to_end(&mut bytes)?;
        let text = decode(&bytes, LineEndings::Keep).unwrap_or_else(|_| String::from_utf8_lossy(&bytes).into_owned());
        Ok(foreign::detect(&mut Cursor::new(text))?.is_some_and(|detected| detected.format.is_client_log()))
    };
    // The first line of a log can be long.
    let is_lines = path
        .extension()
        .is_some_and(|extension| extension.eq_ignore_ascii_case("jsonl"));
    probe(PROBED_BYTES).unwrap_or(is_lines) || (is_lines && probe(PROBED_BYTES << 9).unwrap_or(true))
}

fn import_one(client: &Client, log: &Path, project: Option<&str>, dry_run: bool) -> Result<Value> {
    let (text, overrides) = open(log, project)?;
    handoff::import(client, text, &overrides, dry_run, &Progress::default())
}

fn open(log: &Path, project: Option<&str>) -> Result<(File, Overrides)> {
    let Source::Conversations(text, ..) = source::open(log, None, &Progress::default()).context("read it")? else {
        bail!("it holds no conversation");
    };
    // Cursor names a conversation only by its file.
    let is_unnamed = foreign::detect(&mut &text)?.is_some_and(|detected| detected.format == Format::Cursor);
    let overrides = Overrides {
        project: project.map(str::to_owned),
        agent_id: None,
        directory: directory_of(log, &text)?,
        session_id: log
            .file_stem()
            .filter(|_| is_unnamed)
            .map(|stem| stem.to_string_lossy().into_owned()),
    };
    Ok((text, overrides))
}
