//! Parts of a note that no field of its memory holds: they are appended to the content or reported.

use std::collections::BTreeSet;

use waggle_domain::base::id::MemoryId;
use waggle_domain::graph::record::MemoryRecord;

use super::body::{Layout, one_line};
use super::changes::cut;
use super::new_memory::claim_of_line;
use super::note::Note;
use super::plan::{Conflict, ConflictReason, StoreMemory};
use super::write::evidence_line;
use super::yaml::Yaml;
use crate::redaction::Redactor;

/// Front matter that is read from every note, provided that its value is a scalar.
const SCALAR_KEYS: [&str; 9] = [
    "node_id",
    "tenant_id",
    "project",
    "agent_id",
    "session_id",
    "node_type",
    "valid_from",
    "valid_to",
    "source_prompt",
];
/// Front matter that has a meaning only in an exported note.
const EXPORT_KEYS: [&str; 10] = [
    "namespace",
    "attributes",
    "aliases",
    "confidence",
    "version",
    "created_at",
    "updated_at",
    "metadata",
    "evidence",
    "left_out",
];

/// The front matter by which a coding client files a note of its own memory. It says nothing that the note's text does not.
const CLIENT_KEYS: [&str; 5] = ["name", "description", "type", "metadata", "originSessionId"];

fn is_clients_note(note: &Note) -> bool {
    let mut places = note.front.get("metadata").into_iter().chain([&note.front]);
    let has_type = places.any(|place| {
        matches!(
            place.text_of("type"),
            Some("user" | "feedback" | "project" | "reference")
        )
    });
    let has_text = note.body.content.as_deref().is_some_and(|text| !text.trim().is_empty());
    has_type && has_text && note.text("name").is_some() && note.text("description").is_some()
}

/// The non-empty front matter that maps to no field, as `key: value` lines.
pub(super) fn properties(note: &Note) -> Option<String> {
    let Yaml::Map(entries) = &note.front else { return None };
    let is_clients = is_clients_note(note);
    let mut lines = Vec::new();
    for (key, value) in entries {
        let key = key.as_str();
        let known = matches!(key, "tags" | "edges" | super::RULES_FOR)
            || (is_clients && CLIENT_KEYS.contains(&key))
            || (SCALAR_KEYS.contains(&key) && value.text().is_some())
            || (note.layout != Layout::Freeform && EXPORT_KEYS.contains(&key));
        if !known && let Some(text) = flattened(value) {
            lines.push(format!("{key}: {text}"));
        }
    }
    (!lines.is_empty()).then(|| lines.join("\n"))
}

/// A value as one line of text; `None` if it is empty.
pub(super) fn flattened(value: &Yaml) -> Option<String> {
    let parts: Vec<String> = match value {
        Yaml::Null => Vec::new(),
        Yaml::Scalar(text) => vec![text.trim().to_owned()],
        Yaml::List(items) => items.iter().filter_map(flattened).collect(),
        Yaml::Map(entries) => entries
            .iter()
            .filter_map(|(key, inner)| flattened(inner).map(|text| format!("{key}: {text}")))
            .collect(),
    };
    let text = parts.join(", ");
    (!text.is_empty()).then_some(text)
}

/// The evidence lines of a note that quote none of the given texts, ignoring differences in whitespace.
fn unmatched_evidence<'a>(note: &Note, texts: impl Iterator<Item = &'a str>) -> Vec<String> {
    let normalized = |text: &str| one_line(text).split_whitespace().collect::<String>();
    let known: BTreeSet<String> = texts.map(normalized).collect();
    let mut lines = note.body.evidence.clone();
    lines.retain(|line| {
        let source_only = line.starts_with('[') && line.split_once(']').is_some_and(|(_, rest)| rest.is_empty());
        !source_only && claim_of_line(line).is_some_and(|claim| !known.contains(&normalized(&claim.text)))
    });
    lines
}

/// The evidence lines that were added to the note of a stored memory, or edited.
pub(super) fn added_evidence(note: &Note, record: &MemoryRecord, redactor: &Redactor) -> Vec<String> {
    let stored = record.evidence.iter().map(|(_, evidence)| evidence);
    let complete = record.memory.evidence_count as usize <= record.evidence.len();
    if note.layout == Layout::Exported && complete {
        let known: BTreeSet<String> = stored
            .map(|one| evidence_line(one, &redactor.again(&one.text)))
            .collect();
        return note
            .body
            .evidence
            .iter()
            .filter(|line| !known.contains(*line))
            .cloned()
            .collect();
    }
    // Waggle names sources differently, and evidence evicted since the export is only in the front matter.
    let exported = note
        .records("evidence")
        .iter()
        .filter_map(|one| one.text_of("source_text"));
    unmatched_evidence(note, stored.map(|one| one.text.as_str()).chain(exported))
}

/// Reports additions to an exported note that cannot be stored.
pub(super) fn of_note(note: &Note, id: Option<MemoryId>) -> Vec<Conflict> {
    let mut found = Vec::new();
    if note.layout != Layout::Freeform {
        let why = "was not stored; move it under '## Content'";
        found.extend(properties(note).map(|text| conflict(note, id, "front_matter", text, why)));
        found.extend(
            note.body
                .unplaced
                .clone()
                .map(|text| conflict(note, id, "body", text, why)),
        );
    }
    if !note.body.comments.is_empty() {
        let why = "was not stored; remove the comment marks to keep the text";
        found.push(conflict(note, id, "comment", note.body.comments.join("\n"), why));
    }
    found
}

/// Reports the fields of an exported note that its new memory does not keep.
pub(super) fn of_new_memory(note: &Note, store: &StoreMemory) -> Vec<Conflict> {
    if note.layout == Layout::Freeform {
        return Vec::new();
    }
    let has_id = store.id.is_some();
    let why = if has_id {
        "was not stored in full: it is malformed, exceeds a limit or differs from the front matter"
    } else {
        "was not stored: it is kept only for a note with a node_id"
    };
    let mut found = Vec::new();
    for (field, kept) in [
        ("aliases", store.aliases.len() >= note.records("aliases").len().max(1)),
        ("metadata", !store.metadata.is_empty()),
    ] {
        if !(has_id && kept) {
            let given = note.front.get(field).and_then(flattened);
            found.extend(given.map(|text| conflict(note, store.id, field, text, why)));
        }
    }
    let kept = store.evidence.iter().filter(|_| has_id);
    let lost = unmatched_evidence(note, kept.map(|claim| claim.text.as_str()));
    if !lost.is_empty() {
        found.push(conflict(note, store.id, "evidence", lost.join("\n"), why));
    }
    found
}

fn conflict(note: &Note, node_id: Option<MemoryId>, field: &str, text: String, why: &str) -> Conflict {
    Conflict {
        node_id,
        path: note.path.clone(),
        field: field.to_owned(),
        base: None,
        vault: Some(cut(text)),
        current: None,
        reason: ConflictReason::Invalid(why.to_owned()),
    }
}
