//! Adds the responses of an import of documents up to its report, which has the fields of a vault's.

use std::collections::{BTreeMap, BTreeSet};

use anyhow::Result;
use serde::Deserialize;
use serde_json::{Map, Value, json};
use waggle_formats::foreign::Skipped;
use waggle_formats::vault::documents::{Conversion, NotConverted, Source};

use crate::output::decode;

/// Conflicts and warnings that a report lists.
const LISTED_MAX: usize = 1_000;
const COUNTS: [&str; 7] = [
    "nodes_created",
    "nodes_updated",
    "nodes_unchanged",
    "edges_created",
    "edges_updated",
    "edges_deleted",
    "stub_nodes_created",
];

#[derive(Default, Deserialize)]
#[serde(default)]
struct Imported {
    pages: Vec<Page>,
    batch: Option<u64>,
}

#[derive(Default, Deserialize)]
#[serde(default)]
struct Page {
    path: String,
    created: u64,
    updated: u64,
    removed: u64,
    returned: u64,
    renamed_from: Option<String>,
    has_copy: bool,
    is_draft: bool,
    refusal: String,
    warnings: Vec<String>,
    conflicts: Vec<Value>,
    departed: Vec<Value>,
    arrived: Vec<Value>,
    held: Option<Held>,
}

#[derive(Default, Deserialize)]
#[serde(default)]
pub(super) struct Held {
    pub(super) text: String,
    reason: String,
    needs_administrator: bool,
    released: bool,
    keeps_page: bool,
}

#[derive(Default)]
pub(super) struct Tally {
    /// The new paths by the old keys.
    renamed: BTreeMap<String, String>,
    /// The keys of the missing pages that a held one may continue.
    awaited: BTreeSet<String>,
    /// By path.
    pub(super) held: BTreeMap<String, Held>,
    /// Of the trash.
    pub(super) batch: Option<u64>,
    pub(super) pending_vectors: u64,
    pub(super) unnamed_pages: u64,
    /// The corrected sections that have left a page, and those that another has taken.
    pub(super) departed: Vec<Value>,
    pub(super) arrived: Vec<Value>,
    pub(super) dry_run: bool,
    counts: BTreeMap<&'static str, u64>,
    pages: u64,
    removed: Vec<String>,
    returned: Vec<String>,
    copies: Vec<String>,
    conflicts: Vec<Value>,
    warnings: Vec<String>,
    skipped: Skipped,
    /// What the report of the other files says beside its counts.
    of_vault: Map<String, Value>,
}

impl Tally {
    pub(super) fn new(dry_run: bool) -> Self {
        Self {
            dry_run,
            ..Self::default()
        }
    }

    fn add(&mut self, name: &'static str, count: u64) {
        *self.counts.entry(name).or_default() += count;
    }

    fn count(&self, name: &str) -> u64 {
        self.counts.get(name).copied().unwrap_or(0)
    }

    pub(super) fn has_new_text(&self) -> bool {
        !self.dry_run && self.pages > 0 && self.count("nodes_created") + self.count("nodes_updated") > 0
    }

    /// Whether a file with text could not be read, was refused, or is held whole.
    pub(super) fn has_failed_page(&self) -> bool {
        self.skipped.has_unstored() || self.held.values().any(|held| held.keeps_page)
    }

    /// Whether another file continues a missing page, which must then not go to the trash.
    pub(super) fn continues(&self, key: &str) -> bool {
        self.renamed.contains_key(key) || self.awaited.contains(key)
    }

    pub(super) fn add_read(&mut self, path: &str, read: &Conversion) {
        for (kind, count) in &read.left_out {
            self.skipped.leave_out_many(kind, *count);
        }
        self.warnings
            .extend(read.warnings.iter().map(|warning| format!("{path}: {warning}")));
    }

    pub(super) fn add_unread(&mut self, path: &str, error: &anyhow::Error) {
        if matches!(error.downcast_ref(), Some(NotConverted::NoText)) {
            self.skipped.mention(path, &error.to_string());
        } else {
            self.skipped.add(path, &error.to_string());
        }
    }

    pub(super) fn add_pages(&mut self, response: &Value) -> Result<()> {
        let imported: Imported = decode(response)?;
        self.batch = imported.batch;
        for mut page in imported.pages {
            if page.is_draft {
                self.skipped.leave_out("draft");
                continue;
            }
            if !page.refusal.is_empty() {
                self.skipped.add(&page.path, &page.refusal);
                continue;
            }
            self.pages += 1;
            if let Some(held) = page.held {
                self.awaited.extend(page.renamed_from.take_if(|_| held.keeps_page));
                self.held.insert(page.path.clone(), held);
            }
            self.departed.extend(page.departed);
            self.arrived.extend(page.arrived);
            self.add("nodes_created", page.created + page.returned);
            self.add("nodes_updated", page.updated);
            self.add("nodes_removed", page.removed);
            self.add(
                "nodes_unchanged",
                u64::from(page.created + page.returned + page.updated + page.removed == 0),
            );
            self.add("conflict_count", page.conflicts.len() as u64);
            self.conflicts.extend(page.conflicts);
            self.conflicts.truncate(LISTED_MAX);
            self.warnings
                .extend(page.warnings.iter().map(|warning| format!("{}: {warning}", page.path)));
            self.renamed
                .extend(page.renamed_from.map(|key| (key, page.path.clone())));
            self.returned.extend((page.returned > 0).then(|| page.path.clone()));
            self.copies.extend(page.has_copy.then_some(page.path));
        }
        Ok(())
    }

    /// The paths and sizes of pages that go to the trash.
    pub(super) fn add_removed(&mut self, pages: impl Iterator<Item = (String, u64)>) {
        for (path, sections) in pages {
            self.add("nodes_removed", sections);
            self.removed.push(path);
        }
        self.removed.sort();
    }

    /// The leader reports the corrections that end in the pages that it is sent, and a missing page is none of those.
    pub(super) fn add_removed_correction(&mut self, path: &str) {
        self.warnings.push(format!(
            "{path}: correction_ended: this page goes to the trash; any correction or pin in it ends, \
             unless another page has its section unchanged"
        ));
    }

    pub(super) fn add_vault(&mut self, report: &Value) {
        for name in COUNTS.into_iter().chain(["conflict_count"]) {
            self.add(name, report[name].as_u64().unwrap_or(0));
        }
        self.conflicts
            .extend(report["conflicts"].as_array().into_iter().flatten().cloned());
        let warnings = report["warnings"].as_array().into_iter().flatten();
        self.warnings
            .extend(warnings.filter_map(Value::as_str).map(str::to_owned));
        self.of_vault = report.as_object().cloned().unwrap_or_default();
    }

    /// `old_paths` are those of the pages that were missing, by their keys.
    pub(super) fn into_report(mut self, source: &Source, old_paths: &BTreeMap<String, String>) -> Value {
        self.add_warnings(source);
        let mut report = json!({"format": "vault"});
        for name in COUNTS {
            report[name] = json!(self.count(name));
        }
        report["conflicts"] = json!(self.conflicts);
        report["conflict_count"] = json!(self.count("conflict_count"));
        report["dry_run"] = json!(self.dry_run);
        if !self.warnings.is_empty() {
            report["warnings"] = json!(self.warnings);
        }
        if source.is_named() {
            let renamed = self
                .renamed
                .iter()
                .map(|(key, to)| json!({"from": old_paths.get(key), "to": to}));
            report["source"] = json!(source.name);
            report["pages"] = json!(self.pages);
            report["nodes_removed"] = json!(self.count("nodes_removed"));
            report["removed_pages"] = json!(self.removed);
            report["returned_pages"] = json!(self.returned);
            report["renamed_pages"] = json!(Vec::from_iter(renamed));
        }
        // The text itself stays out, because a report may end up in a log.
        let mut held_pages = Vec::new();
        let mut released_pages = Vec::new();
        for (path, held) in &self.held {
            let pages = if held.released {
                &mut released_pages
            } else {
                &mut held_pages
            };
            pages.push(json!({"path": path, "reason": held.reason, "needs_administrator": held.needs_administrator}));
        }
        for (name, pages) in [("held_pages", held_pages), ("released_pages", released_pages)] {
            if !pages.is_empty() {
                report[name] = json!(pages);
            }
        }
        if let Some(batch) = self.batch {
            report["trash_batch"] = json!(batch);
        }
        if self.pending_vectors > 0 {
            report["pending_vectors"] = json!(self.pending_vectors);
        }
        for (name, value) in self.of_vault {
            if report.get(&name).is_none() {
                report[name] = value;
            }
        }
        self.skipped.report(&mut report);
        report
    }

    fn add_warnings(&mut self, source: &Source) {
        self.warnings.truncate(LISTED_MAX);
        if let Some(first) = self.copies.first().filter(|_| !source.is_named()) {
            self.warnings.push(format!(
                "already_imported: the project already has {} of these pages from another folder or source, such as {first}, \
                 and now has both; import with --source NAME to keep one copy in step",
                self.copies.len()
            ));
        }
        if self.unnamed_pages > 0 {
            self.warnings.push(format!(
                "unnamed_pages: the project also has {} pages that were imported from other folders without a source; \
                 `waggle source show --unnamed --project {}` lists them",
                self.unnamed_pages, source.project
            ));
        }
    }
}
