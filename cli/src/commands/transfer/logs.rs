//! Imports a folder of coding clients' logs, each into its own project.

use std::collections::BTreeMap;
use std::fs::{self, File};
use std::io::{Cursor, Read as _};
use std::path::{Path, PathBuf};

use anyhow::{Context as _, Result, bail, ensure};
use serde_json::{Value, json};
use waggle_formats::foreign::{self, Skipped};
use waggle_memory::encoding::{LineEndings, decode};

use super::progress::Progress;
use super::source::{self, Source};
use crate::client::Client;
use crate::commands::handoff::{self, Overrides};
use crate::failure::{self, Failure};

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
pub(super) struct Folder {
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
                Some("md" | "markdown") => self.notes.push(path),
                Some("jsonl" | "json") if is_log(&path) => self.logs.push(path),
                None if kind.is_dir() => self.collect(&path, depth + 1)?,
                _ => {}
            }
        }
        Ok(())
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
            progress.step(&format!("importing log {} of {}", index + 1, self.logs.len()), None);
            let place = log.display().to_string();
            match import_one(client, log, project, dry_run) {
                Ok(one) => {
                    for name in SUMS {
                        report[name] = json!(count(&report, name) + count(&one, name));
                    }
                    if let Some(name) = one["scope"]["project"]
                        .as_str()
                        .filter(|_| count(&one, "input_message_count") > 0)
                    {
                        *projects.entry(name.to_owned()).or_default() += count(&one, "input_message_count");
                    }
                    if count(&one, "skipped_count") > 0 {
                        skipped.add(
                            &place,
                            &format!("{} records are unreadable", count(&one, "skipped_count")),
                        );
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
        for note in &self.notes {
            skipped.add(&note.display().to_string(), "is a note; import it separately");
        }
        (report["messages_by_project"], report["failed_file_count"]) = (json!(projects), json!(failed));
        skipped.report(&mut report);
        Ok(report)
    }
}

pub(super) fn check_complete(report: &Value) -> Result<()> {
    match report["failed_file_count"].as_u64() {
        None | Some(0) => Ok(()),
        Some(count) => {
            let failure = Failure::new(failure::PARTIAL, format!("{count} logs were not imported"));
            Err(failure
                .next("fix the causes under `skipped`, and run this again")
                .into())
        }
    }
}

fn is_log(path: &Path) -> bool {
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
    let quiet = Progress::default();
    let Source::Conversations(text) = source::open(log, &quiet).context("read it")? else {
        bail!("it holds no conversation");
    };
    // Cursor names a conversation only by its file.
    let is_unnamed = foreign::detect(&mut &text)?.is_some_and(|detected| detected.format == foreign::Format::Cursor);
    let overrides = Overrides {
        project: project.map(str::to_owned),
        agent_id: None,
        session_id: log
            .file_stem()
            .filter(|_| is_unnamed)
            .map(|stem| stem.to_string_lossy().into_owned()),
    };
    handoff::import(client, text, &overrides, dry_run, &quiet)
}
