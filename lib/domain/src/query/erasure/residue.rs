//! The search that ends an erasure. Selection follows the graph; this looks at every stored row, so it also finds what
//! selection missed, what was written meanwhile, and names, which cannot be erased.

use std::collections::BTreeSet;

use crate::federation::{Record, Value};
use crate::graph::attributes::Annotated;
use crate::graph::link::Link;
use crate::graph::memory::{ChangeReason, Memory, Version};
use crate::graph::transcript::storage::TranscriptRow;
use crate::query::approvals;
use crate::query::erasure::search::{Found, PAGE, Search};
use crate::query::ownership::Sources;
use crate::state::federation_rows::FederationRow;
use crate::state::recovery::RemovalRow;
use crate::state::tables::Row;
use crate::state::tables::typed::TenantRows;

impl Search<'_> {
    /// As [`Self::residue_in`], for each of some rows that were stored next to each other.
    pub fn residue_among(&self, rows: TenantRows<'_>, stored: &[&Row]) -> Vec<&'static str> {
        let with_sources = |row: &&Row| match row {
            Row::Memory(memory) if !self.is_textual() => Some(memory.id),
            _ => None,
        };
        let mut kinds = Vec::new();
        for page in stored.chunks(PAGE) {
            Sources::reading_ahead(rows, &Vec::from_iter(page.iter().filter_map(with_sources)), |rows| {
                kinds.extend(page.iter().filter_map(|row| self.residue_in(rows, row)));
            });
        }
        kinds
    }

    /// The kind of a row that still holds something selected.
    pub(crate) fn residue_in(&self, rows: TenantRows<'_>, row: &Row) -> Option<&'static str> {
        if self.is_textual() {
            return self.text_in(row);
        }
        let finds = |scan: &dyn Fn(&mut Found)| {
            let mut found = Found::default();
            scan(&mut found);
            !found.targets.is_empty()
        };
        let (kind, is_left) = match row {
            Row::Memory(memory) => ("memory", finds(&|found| self.memory(rows, memory.id, found))),
            Row::Turn(turn) => ("turn", self.origin(&turn.scope, &turn.author)),
            Row::Link(link) => ("link", self.link(rows, link)),
            Row::Removal(stored) => (
                "trash",
                matches!(&**stored, RemovalRow::Entry(entry) if finds(&|found| self.trashed(rows, entry, found))),
            ),
            _ => return None,
        };
        is_left.then_some(kind)
    }

    #[deny(
        clippy::wildcard_enum_match_arm,
        reason = "a new kind of row must say whether it holds text"
    )]
    fn text_in(&self, row: &Row) -> Option<&'static str> {
        let any = |kind, texts: Vec<&str>| texts.into_iter().any(|text| self.matches(text)).then_some(kind);
        // A pattern describes content, and may match a name by chance.
        let name = |kind, name: &str| (matches!(self, Self::Literal(_)) && self.matches(name)).then_some(kind);
        match row {
            Row::Memory(memory) => any("memory", of_memory(memory).collect()),
            Row::Version(version) => any("memory", of_version(version).collect()),
            Row::Evidence(evidence) => any("evidence", vec![&evidence.text]),
            Row::Link(link) => any("link", of_link(link).collect()),
            Row::Turn(turn) => any("turn", vec![&turn.text]),
            Row::Transcript(stored) => match &**stored {
                TranscriptRow::Body(body) => any("turn", vec![&body.text]),
                TranscriptRow::Info(_) | TranscriptRow::Totals(_) | TranscriptRow::Queued(_) => None,
            },
            Row::Session(session) => {
                any("session_title", vec![&session.title]).or(name("session_id", &session.session_id))
            }
            Row::Project(project) => name("project_name", &project.name),
            Row::Agent(agent) => name("agent_id", &agent.name),
            Row::Approvals(approvals) => any("approval", approvals.all.iter().map(|one| one.note.as_str()).collect()),
            Row::Held(held) => any(
                "approval",
                approvals::texts(&held.command)
                    .iter()
                    .map(|(_, text)| text.as_str())
                    .collect(),
            ),
            Row::Federation(stored) => {
                let FederationRow::Record(_, record) = &**stored else {
                    return None;
                };
                any("federation_record", of_record(record))
            }
            Row::Removal(stored) => {
                // An erasure leaves in the differences of a restore only texts that other rows have too.
                let RemovalRow::Trashed(row) = &**stored else {
                    return None;
                };
                self.text_in(row).map(|_| "trash")
            }
            // Settings, and rows of IDs, numbers and fixed words.
            Row::Policy(_)
            | Row::Audit(_)
            | Row::Request(_)
            | Row::Change(_)
            | Row::Tombstone(_)
            | Row::Vector(_)
            | Row::State(_)
            | Row::LinkId(_)
            | Row::TurnId(_)
            | Row::Redirect(_)
            | Row::Message(_)
            | Row::Usage(_)
            | Row::Retention(_)
            | Row::Charge(_)
            | Row::Section(_)
            | Row::Mark => None,
            // No tenant has these.
            Row::Stamp(_)
            | Row::Placement(_)
            | Row::TenantInfo(_)
            | Row::ApiKey(_)
            | Row::Person(_)
            | Row::Credential(_)
            | Row::SignIn(_)
            | Row::JoinToken(_)
            | Row::Gate(_)
            | Row::MoveNote(..)
            | Row::Format(_)
            | Row::Sites(_) => None,
        }
    }
}

/// Every text of a memory and of its versions.
pub(crate) fn texts<'a>(memory: &'a Memory, versions: &'a [Version]) -> BTreeSet<&'a str> {
    of_memory(memory)
        .chain(versions.iter().flat_map(of_version))
        .chain([""])
        .collect()
}

fn of_memory(memory: &Memory) -> impl Iterator<Item = &str> {
    let own = [&memory.label, &memory.content, &memory.source_prompt, &memory.metadata];
    let aliases = memory.aliases.iter().map(|alias| &alias.text);
    let own = own.into_iter().map(String::as_str);
    own.chain(memory.annotation_texts()).chain(aliases.map(String::as_str))
}

/// The note of a merge is ours.
fn of_version(version: &Version) -> impl Iterator<Item = &str> {
    let note = (version.reason != ChangeReason::Merge).then_some(&version.note);
    let own = [&version.label, &version.content].into_iter().chain(note);
    own.map(String::as_str).chain(version.annotation_texts())
}

pub(crate) fn of_link(link: &Link) -> impl Iterator<Item = &str> {
    let note = link.resolution.iter().map(|resolution| &resolution.note);
    link.shared_terms
        .iter()
        .chain([&link.reason])
        .chain(note)
        .map(String::as_str)
}

pub(super) fn of_record(record: &Record) -> Vec<&str> {
    let mut texts: Vec<&str> = Vec::new();
    for head in &record.heads {
        match &head.value {
            Value::Memory(memory) => texts.extend(of_memory(memory)),
            Value::Link(link) => texts.extend(of_link(link)),
            Value::Turn(turn) => texts.push(&turn.text),
            Value::Evidence(_, evidence) => texts.push(&evidence.text),
            Value::Attributes(attributes) => {
                let aliases = attributes.aliases.iter().map(|alias| &alias.text);
                texts.extend(aliases.map(String::as_str).chain(attributes.annotation_texts()));
            }
            Value::Validity(_) | Value::Merged { .. } | Value::Removed => {}
        }
    }
    texts
}
