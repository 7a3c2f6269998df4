//! What a round did: for people, for programs, and for Prometheus.

use std::collections::BTreeMap;
use std::fmt::Write as _;
use std::path::Path;

use anyhow::{Context as _, Result};
use serde::Serialize;
use tempfile::TempPath;
use waggle_formats::model_api::{ApiError, ErrorKind};

use super::ask::UnusableReply;
use super::operations::Proposed;
use super::session::Session;
use crate::failure::{self, Failure};
use crate::output::table;

/// Operations and failures that a report lists. All are counted.
const LISTED_MAX: usize = 1_000;

#[derive(Default, Serialize)]
pub(super) struct Report {
    dry_run: bool,
    conversations_curated: u64,
    conversations_failed: u64,
    /// The failed ones too.
    pub(super) conversations_left: u64,
    memories_added: u64,
    links_added: u64,
    memories_retired: u64,
    notes_confirmed: u64,
    notes_demoted: u64,
    operations_skipped: u64,
    pub(super) held_writes: u64,
    pub(super) input_tokens: u64,
    pub(super) output_tokens: u64,
    #[serde(rename = "over_budget")]
    pub(super) is_over_budget: bool,
    /// How the last conversation has ended.
    #[serde(skip)]
    pub(super) latest: Option<Result<(), String>>,
    /// Those that were skipped, and in a dry run all.
    operations: Vec<Entry>,
    /// What digests have added.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    new_lines: Vec<NewLine>,
}

#[derive(Serialize)]
struct NewLine {
    project: String,
    line: String,
}

#[derive(Serialize)]
struct Entry {
    project: String,
    session_id: String,
    operation: &'static str,
    description: String,
    skipped: Option<String>,
}

impl Report {
    pub(super) fn new(dry_run: bool, conversations: usize) -> Self {
        Self {
            dry_run,
            conversations_left: conversations as u64,
            ..Self::default()
        }
    }

    pub(super) fn is_empty(&self) -> bool {
        self.conversations_curated + self.conversations_failed + self.input_tokens == 0
    }

    pub(super) fn progress(&self) -> String {
        let done = self.conversations_curated + self.conversations_failed;
        format!(
            "curating conversation {} of {}",
            done + 1,
            self.conversations_curated + self.conversations_left
        )
    }

    pub(super) fn refusals(self) -> Vec<String> {
        self.operations.into_iter().filter_map(|entry| entry.skipped).collect()
    }

    pub(super) fn finish_conversation(&mut self) {
        self.conversations_curated += 1;
        self.conversations_left -= 1;
        self.latest = Some(Ok(()));
    }

    pub(super) fn fail(&mut self, session: &Session, error: &anyhow::Error) {
        self.conversations_failed += 1;
        // A server's status shows this, also to those who may not read the conversation.
        let without_text = match error.downcast_ref::<ApiError>() {
            Some(api) if api.kind != ErrorKind::Misconfigured => {
                format!("the model's endpoint answered {}", api.status)
            }
            _ if error.is::<UnusableReply>() => UnusableReply.to_string(),
            _ => format!("{error:#}"),
        };
        self.latest = Some(Err(without_text));
        self.list(session, "conversation", String::new(), Some(format!("{error:#}")));
    }

    pub(super) fn count(&mut self, session: &Session, proposed: Vec<Proposed>) {
        for one in proposed {
            *match one.list {
                _ if one.skipped.is_some() => &mut self.operations_skipped,
                "add" => &mut self.memories_added,
                "links" => &mut self.links_added,
                "confirm" => &mut self.notes_confirmed,
                "demote" => &mut self.notes_demoted,
                _ => &mut self.memories_retired,
            } += 1;
            if self.dry_run || one.skipped.is_some() {
                self.list(session, one.list.trim_end_matches('s'), one.description, one.skipped);
            }
        }
    }

    pub(super) fn show_new_lines(&mut self, session: &Session, proposed: &[Proposed]) {
        for one in proposed {
            if one.skipped.is_none() && !self.dry_run && self.new_lines.len() < LISTED_MAX {
                self.new_lines.push(NewLine {
                    project: session.project.clone(),
                    line: one.description.clone(),
                });
            }
        }
    }

    fn list(&mut self, session: &Session, operation: &'static str, description: String, skipped: Option<String>) {
        if self.operations.len() < LISTED_MAX {
            self.operations.push(Entry {
                project: session.project.clone(),
                session_id: session.session_id.clone(),
                operation,
                description,
                skipped,
            });
        }
    }

    pub(super) fn to_text(&self) -> String {
        let row = |entry: &Entry| {
            let reason = entry
                .skipped
                .as_ref()
                .map(|why| format!("skipped: {why}; "))
                .unwrap_or_default();
            vec![
                entry.project.clone(),
                entry.session_id.clone(),
                entry.operation.to_owned(),
                reason + &entry.description,
            ]
        };
        let rows: Vec<Vec<String>> = self.operations.iter().map(row).collect();
        let mut text = String::new();
        if !rows.is_empty() {
            text = table(&["PROJECT", "CONVERSATION", "OPERATION", "DETAILS"], &rows);
        }
        let _ = writeln!(
            text,
            "{} {}: {} added, {}, {} retired, {} skipped. Tokens: {} in, {} out.",
            if self.dry_run { "Dry run of" } else { "Curated" },
            counted(self.conversations_curated, "conversation", "conversations"),
            counted(self.memories_added, "memory", "memories"),
            counted(self.links_added, "link", "links"),
            self.memories_retired,
            counted(self.operations_skipped, "operation", "operations"),
            self.input_tokens,
            self.output_tokens
        );
        if self.notes_confirmed + self.notes_demoted > 0 {
            let _ = writeln!(
                text,
                "{} memories confirmed, {} demoted.",
                self.notes_confirmed, self.notes_demoted
            );
        }
        if !self.new_lines.is_empty() {
            let rows = Vec::from_iter(
                self.new_lines
                    .iter()
                    .map(|new| vec![new.project.clone(), new.line.clone()]),
            );
            text += &table(&["PROJECT", "NEW LINE"], &rows);
            text += "To remove a line, run `waggle page retire ID` with its ID from `waggle page show`.\n\
                     `waggle curate undo --project PROJECT` removes all that any curator has written there.\n";
        }
        if self.held_writes > 0 {
            let _ = writeln!(text, "{} writes wait for approval.", self.held_writes);
        }
        text
    }

    pub(super) fn check_complete(&self) -> Result<()> {
        let next = match self.conversations_left {
            0 => return Ok(()),
            _ if self.is_over_budget => "the token budget is used up; run this again, or raise --token-budget",
            _ => "fix the causes that the report names, and run this again",
        };
        let what = format!("{} conversations are not curated", self.conversations_left);
        Err(Failure::new(failure::PARTIAL, what).next(next).into())
    }
}

/// The metrics of this process, by series.
#[derive(Default)]
pub(super) struct Totals(BTreeMap<&'static str, u64>);

impl Totals {
    pub(super) fn add(&mut self, report: &Report) {
        for (series, count) in [
            (
                r#"conversations_total{outcome="curated"}"#,
                report.conversations_curated,
            ),
            (r#"conversations_total{outcome="failed"}"#, report.conversations_failed),
            (r#"operations_total{outcome="added"}"#, report.memories_added),
            (r#"operations_total{outcome="linked"}"#, report.links_added),
            (r#"operations_total{outcome="retired"}"#, report.memories_retired),
            (r#"operations_total{outcome="skipped"}"#, report.operations_skipped),
            (r#"tokens_total{direction="input"}"#, report.input_tokens),
            (r#"tokens_total{direction="output"}"#, report.output_tokens),
        ] {
            let total = self.0.entry(series).or_default();
            *total = total.saturating_add(count);
        }
        self.0.insert("conversations_left", report.conversations_left);
        self.0.insert("over_budget", report.is_over_budget.into());
    }

    /// Renames the file into place, so that a scrape never reads half of it.
    pub(super) fn write(&self, path: &Path) -> Result<()> {
        let lines: Vec<String> = self
            .0
            .iter()
            .map(|(series, value)| format!("waggle_curator_{series} {value}\n"))
            .collect();
        let part = TempPath::try_from_path(path.with_extension(format!("{}.part", std::process::id())))?;
        std::fs::write(&part, lines.concat())
            .and_then(|()| Ok(part.persist(path)?))
            .with_context(|| format!("write {}", path.display()))
    }
}

pub(super) fn counted(count: u64, one: &str, many: &str) -> String {
    format!("{count} {}", if count == 1 { one } else { many })
}
