//! The free texts of a record, with the names that findings show.

use waggle_domain::base::statement::Statement;
use waggle_domain::graph::attributes::Annotated;
use waggle_domain::graph::link::Link;
use waggle_domain::graph::memory::Evidence;
use waggle_domain::graph::record::{MemoryRecord, Record};

use crate::limits::{
    CONTENT_BYTES_MAX, LABEL_BYTES_MAX, NOTE_BYTES_MAX, SHORT_BYTES_MAX, SOURCE_PROMPT_BYTES_MAX, TURN_BYTES_MAX,
};

const LABEL: &str = "label";
const CONTENT: &str = "content";
pub(crate) const METADATA: &str = "metadata";

/// Whether a memory's statement must be read again when this field changes.
pub(crate) fn affects_statement(field: &str) -> bool {
    matches!(field, LABEL | CONTENT) || field.starts_with("statement")
}

/// Gives every text to `visit`, which may change it.
pub(crate) fn visit(record: &mut Record, visit: &mut impl FnMut(&str, &mut String)) {
    match record {
        Record::Session(session) => visit("title", &mut session.title),
        Record::Turn(turn, _) => visit("text", &mut turn.text),
        Record::Memory(record) => visit_memory(record, visit),
        Record::Link(link) => visit_link(link, visit),
        Record::Redirect(_) | Record::Tombstone(..) => {}
    }
}

/// How long a field may be.
pub(super) fn bytes_max(field: &str) -> usize {
    let last = field.rsplit('.').next().unwrap_or(field);
    match last {
        "label" => LABEL_BYTES_MAX,
        "source_prompt" => SOURCE_PROMPT_BYTES_MAX,
        "source_text" => Evidence::TEXT_BYTES_MAX,
        "content" => CONTENT_BYTES_MAX,
        "text" if field.starts_with("aliases") => CONTENT_BYTES_MAX,
        "text" => TURN_BYTES_MAX,
        "reason" | "note" | "slot_text" | "value_text" => NOTE_BYTES_MAX,
        _ => SHORT_BYTES_MAX,
    }
}

fn visit_memory(record: &mut MemoryRecord, visit: &mut impl FnMut(&str, &mut String)) {
    let memory = &mut record.memory;
    visit(LABEL, &mut memory.label);
    visit(CONTENT, &mut memory.content);
    memory.edit_annotation_texts(&mut |at, text| visit(&format!("tags[{at}]"), text));
    for (index, alias) in memory.aliases.iter_mut().enumerate() {
        visit(&format!("aliases[{index}].text"), &mut alias.text);
    }
    visit("source_prompt", &mut memory.source_prompt);
    if !memory.metadata.is_empty() {
        visit(METADATA, &mut memory.metadata);
    }
    visit_statement(&mut memory.statement, visit);
    for (index, (_, evidence)) in record.evidence.iter_mut().enumerate() {
        visit(&format!("evidence_records[{index}].source_text"), &mut evidence.text);
    }
    for (index, version) in record.versions.iter_mut().enumerate() {
        visit(&format!("versions[{index}].label"), &mut version.label);
        visit(&format!("versions[{index}].content"), &mut version.content);
        visit(&format!("versions[{index}].note"), &mut version.note);
        version.edit_annotation_texts(&mut |at, text| visit(&format!("versions[{index}].tags[{at}]"), text));
    }
}

fn visit_statement(statement: &mut Statement, visit: &mut impl FnMut(&str, &mut String)) {
    for (index, claim) in statement.claims.iter_mut().enumerate() {
        visit(&format!("statement.claims[{index}].slot_text"), &mut claim.slot_text);
        visit(&format!("statement.claims[{index}].value_text"), &mut claim.value_text);
    }
    for (index, end) in statement.ends.iter_mut().enumerate() {
        visit(&format!("statement.ends[{index}].value_text"), &mut end.value_text);
    }
}

fn visit_link(link: &mut Link, visit: &mut impl FnMut(&str, &mut String)) {
    visit("reason", &mut link.reason);
    for (index, term) in link.shared_terms.iter_mut().enumerate() {
        visit(&format!("shared_terms[{index}]"), term);
    }
    if let Some(resolution) = &mut link.resolution {
        visit("resolution.note", &mut resolution.note);
    }
}
