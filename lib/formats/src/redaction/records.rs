//! Redaction of whole records: imports, scans of stored data, and records from other sites.

use std::collections::{BTreeMap, BTreeSet};

use waggle_domain::base::id::{MemoryId, TurnId};
use waggle_domain::base::scope::name_key;
use waggle_domain::federation::{self, Value};
use waggle_domain::graph::attributes::Annotated;
use waggle_domain::graph::memory::{Evidence, Usage};
use waggle_domain::graph::record::{MemoryRecord, Record};
use waggle_domain::graph::transcript::Session;

use super::PLACEHOLDER_PREFIX;
use super::edits::Edits;
use super::pass::{Error, MATCHES_MAX, Pass};
use crate::secrets::{drop_fingerprints, fields};

/// Replaces the reason of a link to a masked memory.
const WITHHELD: &str = "[REDACTED]";

impl Pass<'_> {
    /// Redacts every text of a record. For a turn, returns the edits to its text.
    pub fn record(&mut self, project: &str, record: &mut Record) -> Result<Edits, Error> {
        let (masked, mut statement_changed) = (self.masked(), false);
        let mut result = Ok(Edits::default());
        fields::visit(record, &mut |field, text| {
            if result.is_err() {
                return;
            }
            let before = self.masked();
            result = if field == fields::METADATA {
                self.json_text(project, field, text).map(|()| Edits::default())
            } else {
                self.text(project, field, text)
            };
            if self.masked() > before {
                statement_changed |= fields::affects_statement(field);
                // A note may be private as a whole, and must still have a text for the links that name it.
                if text.trim().is_empty() && ["label", "content"].iter().any(|name| field.ends_with(name)) {
                    "[private]".clone_into(text);
                }
                // These two are excerpts of a turn, often at their limit already. Any other field that outgrows its
                // limit fails validation.
                if field == "title" {
                    text.truncate(text.floor_char_boundary(Session::TITLE_BYTES_MAX));
                } else if field.ends_with(".source_text") {
                    text.truncate(text.floor_char_boundary(Evidence::TEXT_BYTES_MAX));
                }
            }
        });
        if self.masked() > masked {
            drop_fingerprints(record, statement_changed);
            if let Record::Memory(record) = record {
                let content = record.memory.content.clone();
                drop_stale_tags(&mut record.memory, &content);
                for version in &mut record.versions {
                    let content = version.content.clone();
                    drop_stale_tags(version, &content);
                }
            }
        }
        result
    }

    /// Whether a record from another site can be stored unchanged. Editing it would make the sites diverge.
    pub fn admits(&mut self, record: &federation::Record) -> bool {
        let masked = self.masked();
        for project in record.projects.iter().map(|project| name_key(project)) {
            if !self.covers(&project) {
                continue;
            }
            for head in &record.heads {
                if self.value(&project, head.value.clone()).is_err() {
                    return false;
                }
            }
        }
        self.masked() == masked
    }

    fn value(&mut self, project: &str, value: Value) -> Result<(), Error> {
        let mut record = match value {
            Value::Turn(turn) => Record::Turn(turn, None),
            Value::Link(link) => Record::Link(link),
            Value::Memory(mut memory) => {
                // Claims repeat the content in a normalised form, which the same rules at its own site never saw.
                memory.statement.claims.clear();
                Record::Memory(Box::new(MemoryRecord {
                    memory: *memory,
                    evidence: Vec::new(),
                    versions: Vec::new(),
                    usage: Usage::default(),
                }))
            }
            Value::Evidence(_, mut evidence) => return self.text(project, "evidence", &mut evidence.text).map(drop),
            Value::Attributes(attributes) => {
                let aliases = attributes.aliases.iter().map(|alias| alias.text.as_str());
                for text in aliases.chain(attributes.annotation_texts()) {
                    self.text(project, "attributes", &mut text.to_owned())?;
                }
                return Ok(());
            }
            Value::Validity(_) | Value::Merged { .. } | Value::Removed => return Ok(()),
        };
        self.record(project, &mut record).map(drop)
    }
}

/// Removes extracted tags whose value was masked in the content. They are normalized, so a rule may not recognize them.
fn drop_stale_tags(annotated: &mut dyn Annotated, content: &str) {
    if !content.contains(PLACEHOLDER_PREFIX) {
        return;
    }
    let letters = |text: &str| text.to_lowercase().replace(|c: char| !c.is_alphanumeric(), "");
    let content = letters(content);
    let mut tags = annotated.stored_tags();
    tags.retain(|tag| match tag.split_once(':') {
        Some(("choice" | "previous" | "rejected", value)) => content.contains(&letters(value)),
        _ => true,
    });
    annotated.set_stored_tags(tags);
}

/// Redacts records that arrive in export order: sessions, turns, memories, links.
#[derive(Debug, Default)]
pub struct ImportRedactor {
    /// The edits to masked turns, for the evidence spans that point into them.
    turns: BTreeMap<TurnId, Edits>,
    edits: usize,
    /// The projects of memories that rules cover. A link has no project but those of its ends.
    projects: BTreeMap<MemoryId, String>,
    masked: BTreeSet<MemoryId>,
}

impl ImportRedactor {
    /// Redacts the next record. `stored_project` gives the project of a memory that is not part of the import.
    pub fn redact(
        &mut self,
        pass: &mut Pass<'_>,
        record: &mut Record,
        stored_project: &dyn Fn(MemoryId) -> Option<String>,
    ) -> Result<(), Error> {
        let projects = self.projects_of(record, stored_project);
        let before = pass.masked();
        let mut edits = Edits::default();
        for project in &projects {
            if pass.covers(project) {
                edits = pass.record(project, record)?;
            }
        }
        match record {
            Record::Turn(turn, _) if !edits.is_empty() => {
                self.edits += edits.len();
                if self.edits > MATCHES_MAX {
                    return Err(Error::TooManyMatches);
                }
                self.turns.insert(turn.id, edits);
            }
            Record::Memory(record) => {
                let id = record.memory.id;
                let covered = projects.into_iter().filter(|project| pass.covers(project));
                self.projects.extend(covered.map(|project| (id, project)));
                if pass.masked() > before {
                    self.masked.insert(id);
                }
                for span in record
                    .evidence
                    .iter_mut()
                    .filter_map(|(_, evidence)| evidence.turn.as_mut())
                {
                    if let Some(edits) = self.turns.get(&span.turn) {
                        (span.start, span.end) = (edits.start(span.start), edits.end(span.end));
                    }
                }
            }
            // These quote words of both ends in a normalized form, which a rule may no longer recognize.
            Record::Link(link) if self.masked.contains(&link.source) || self.masked.contains(&link.target) => {
                link.shared_terms.clear();
                if !link.reason.is_empty() {
                    WITHHELD.clone_into(&mut link.reason);
                }
            }
            _ => {}
        }
        Ok(())
    }

    /// The projects whose rules apply to the next record.
    pub fn projects_of(
        &self,
        record: &Record,
        stored_project: &dyn Fn(MemoryId) -> Option<String>,
    ) -> BTreeSet<String> {
        let project = match record {
            Record::Session(session) => &session.project,
            Record::Turn(turn, _) => &turn.scope.project,
            // A memory that is already stored stays in its project, whatever the record says.
            Record::Memory(record) => {
                let projects =
                    stored_project(record.memory.id)
                        .into_iter()
                        .chain([record.memory.scope.project.clone()]);
                return projects.map(|project| name_key(&project)).collect();
            }
            Record::Link(link) => {
                let of_end = |id: MemoryId| {
                    let imported = self.projects.get(&id).cloned();
                    imported
                        .into_iter()
                        .chain(stored_project(id).map(|project| name_key(&project)))
                };
                return [link.source, link.target].into_iter().flat_map(of_end).collect();
            }
            Record::Redirect(_) | Record::Tombstone(..) => return BTreeSet::new(),
        };
        BTreeSet::from([name_key(project)])
    }
}
