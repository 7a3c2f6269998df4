//! Finds stored merges and closings that the current rules would not make.

use std::collections::{BTreeMap, BTreeSet};

use waggle_domain::base::id::{LinkId, MemoryId, Principal};
use waggle_domain::base::kind::Modality;
use waggle_domain::base::statement::Statement;
use waggle_domain::base::time::Millis;
use waggle_domain::graph::chronology;
use waggle_domain::graph::link::Link;
use waggle_domain::graph::memory::{Alias, ChangeReason, Evidence, Memory};
use waggle_domain::graph::record::{MemoryRecord, Record};
use waggle_domain::state::command::{PlanSplit, SplitAlias};
use waggle_domain::state::tables::typed::TenantRows;

use crate::read::{StatementInput, is_repeat, read_legacy_statement, read_statement};

/// Length of the label that a restored memory gets; a merge does not keep the original one.
const LABEL_CHARS_MAX: usize = 80;

/// A merge or closing that the current rules reject.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Finding {
    /// The memory that was merged into or closed.
    pub memory: MemoryId,
    /// Its project.
    pub project: String,
    /// Its text.
    pub content: String,
    /// The text that was merged into it, or that closed it.
    pub statement: String,
    /// The link that records a closing; `None` for a merge.
    pub link: Option<LinkId>,
}

/// Collects the records of an export and checks them. Manual merges and resolutions are never reported.
#[derive(Default)]
pub struct Recheck {
    memories: BTreeMap<MemoryId, MemoryRecord>,
    closings: Vec<Link>,
    merged_manually: BTreeSet<MemoryId>,
    turn_times: BTreeSet<Millis>,
}

impl Recheck {
    /// Adds one record, in any order.
    pub fn add(&mut self, record: Record) {
        match record {
            Record::Memory(mut record) => {
                record.versions.retain(|version| version.reason == ChangeReason::Merge);
                self.memories.insert(record.memory.id, *record);
            }
            Record::Link(link) if link.resolution.as_ref().is_some_and(|r| r.stated) => self.closings.push(*link),
            Record::Redirect(redirect) => {
                self.merged_manually.insert(redirect.to);
            }
            Record::Turn(turn, _) => {
                self.turn_times.insert(turn.recorded_at);
            }
            _ => {}
        }
    }

    /// The wrong closings, followed by the wrong merges.
    pub fn findings(&self) -> Vec<Finding> {
        let mut findings: Vec<Finding> = self
            .closings
            .iter()
            .filter_map(|link| self.wrong_closing(link))
            .collect();
        for record in self.memories.values() {
            for alias in &record.memory.aliases {
                if self.is_automatic(record, alias) && !is_valid_alias(record, alias) {
                    findings.push(finding(&record.memory, &alias.text, None));
                }
            }
        }
        findings.dedup();
        findings
    }

    fn wrong_closing(&self, link: &Link) -> Option<Finding> {
        let source = self.memories.get(&link.source)?;
        let target = self.memories.get(&link.target)?;
        let closed = &target.memory;
        // The closing itself is the last change of the closed memory, and no assertion of it.
        let asserted = last_asserted(target, closed.recorded_at);
        let is_earlier = |other: &MemoryRecord| {
            let said = last_asserted(other, other.memory.updated_at);
            chronology::precedes(said, link.created_at.max(other.memory.recorded_at), asserted)
        };
        if closed.superseded_by != Some(link.source)
            || !(is_earlier(source) || closes(&read_legacy_statement(&input_of(source)), closed))
        {
            return None;
        }
        // A real change may have followed the wrong one and found the memory closed already.
        let justified = std::iter::once(source).chain(self.memories.values()).any(|other| {
            let memory = &other.memory;
            (memory.id == link.source || memory.recorded_at >= link.created_at)
                && closes(&memory.statement, closed)
                && !is_earlier(other)
                && memory.scope.project_key() == closed.scope.project_key()
                && closes(&read_statement(&input_of(other)), closed)
        });
        (!justified).then(|| finding(closed, &source.memory.content, Some(link.id)))
    }

    /// An automatic merge adds its alias in the same log entry as a version and its evidence or turn. Aliases from an
    /// edit, a foreign file or a manual merge do not fit that pattern.
    fn is_automatic(&self, record: &MemoryRecord, alias: &Alias) -> bool {
        alias.exact.is_some()
            && record
                .versions
                .iter()
                .any(|version| version.replaced_at == alias.added_at)
            && (!self.merged_manually.contains(&record.memory.id)
                || self.turn_times.contains(&alias.added_at)
                || record.evidence.iter().any(|(_, e)| e.observed_at == alias.added_at))
    }
}

fn finding(memory: &Memory, statement: &str, link: Option<LinkId>) -> Finding {
    Finding {
        memory: memory.id,
        project: memory.scope.project.clone(),
        content: memory.content.clone(),
        statement: statement.to_owned(),
        link,
    }
}

fn last_asserted(record: &MemoryRecord, edited_at: Millis) -> Millis {
    let memory = Memory {
        updated_at: edited_at,
        ..record.memory.clone()
    };
    chronology::last_asserted(&memory, record.evidence.iter().map(|(_, evidence)| evidence))
}

fn closes(statement: &Statement, memory: &Memory) -> bool {
    let claims = &memory.statement.claims;
    statement.modality == Modality::Asserted
        && statement.ends.iter().any(|end| {
            claims
                .iter()
                .any(|c| c.slot == end.slot && c.value == end.value && !c.negated)
        })
}

fn is_valid_alias(record: &MemoryRecord, alias: &Alias) -> bool {
    let own = input_of(record);
    let statement = read_statement(&own);
    let observed_at = source_of(&record.evidence, &alias.text).map_or(alias.added_at, |e| e.observed_at);
    // The label of the merged statement was not kept; for a name it is the text itself.
    [own.label, alias.text.as_str()].into_iter().any(|label| {
        let input = StatementInput {
            label,
            content: &alias.text,
            author: &alias.author.0,
            observed_at,
            ..own
        };
        is_repeat(&statement, &read_statement(&input))
    })
}

fn input_of(record: &MemoryRecord) -> StatementInput<'_> {
    let memory = &record.memory;
    let source = source_of(&record.evidence, &memory.content);
    let author: &Principal = source.map_or(&memory.author, |e| &e.author);
    StatementInput {
        label: &memory.label,
        content: &memory.content,
        kind: memory.kind,
        author: &author.0,
        observed_at: source.map_or(memory.recorded_at, |e| e.observed_at),
    }
}

fn source_of<'a>(evidence: &'a [(u32, Evidence)], text: &str) -> Option<&'a Evidence> {
    evidence.iter().map(|(_, e)| e).find(|e| quotes(e, text))
}

/// Evidence keeps the original white space, but only the start of a long text.
fn quotes(evidence: &Evidence, text: &str) -> bool {
    evidence.text.split_whitespace().eq(text.split_whitespace())
        || (evidence.text.len() + 4 > Evidence::TEXT_BYTES_MAX && text.starts_with(&evidence.text))
}

/// Names this crate's implementation of [`PlanSplit`].
pub enum English {}

impl PlanSplit<English> for SplitAlias {
    fn plan(rows: TenantRows<'_>, id: MemoryId, text: &str, new_id: MemoryId) -> Option<Self> {
        let memory = rows.resolved(id)?;
        let alias = memory.aliases.iter().find(|alias| alias.text == text)?;
        let mut evidence = rows.evidence(memory.id, Memory::EVIDENCE_KEPT_MAX as usize);
        evidence.retain(|(_, e)| quotes(e, text) && !quotes(e, &memory.content));
        let words: Vec<&str> = text.split_whitespace().collect();
        let label: String = words.join(" ").chars().take(LABEL_CHARS_MAX).collect();
        let mut statement = read_statement(&StatementInput {
            label: &label,
            content: text,
            kind: memory.kind,
            author: &alias.author.0,
            observed_at: evidence.last().map_or(alias.added_at, |(_, e)| e.observed_at),
        });
        // An old statement must not close what was stored after it.
        statement.ends.clear();
        Some(Self {
            tenant: rows.tenant().clone(),
            id: memory.id,
            alias: text.to_owned(),
            new_id,
            label,
            statement,
            rules_version: crate::extract::RULES_VERSION,
            evidence: evidence.iter().map(|(number, _)| *number).collect(),
        })
    }
}
