//! Memories of an import, each with its evidence and earlier versions.

use std::collections::BTreeSet;

use super::{Import, turns};
use crate::apply::transaction::Transaction;
use crate::apply::turn_rows;
use crate::base::id::{EvidenceId, Item, MemoryId};
use crate::base::removal_flag::RemovalFlag;
use crate::graph::attributes::facts::LineFacts;
use crate::graph::attributes::{Annotated, Annotations};
use crate::graph::change::ChangeKind;
use crate::graph::memory::{Alias, ChangeReason, Evidence, Memory, Usage, Version};
use crate::graph::record::MemoryRecord;
use crate::query::erased::Erased;
use crate::state::import::{ConflictReason, ImportStrategy, RecordKind, differing, names_of, sorted};
use crate::state::tables::{Row, TenantKey};

pub(super) fn take_in(tx: &mut Transaction<'_>, import: &mut Import, record: &MemoryRecord) {
    let id = record.memory.id;
    if Erased::by(tx.rows()).memory(record) {
        if !tx.rows().fate(id).is_removed() {
            // Its later parts are known by it.
            tx.set_flag(RemovalFlag::gone(id));
        }
        import.report.memories.unchanged += 1;
        import.conflict(RecordKind::Memory, id.bytes(), ConflictReason::Erased, "");
        return;
    }
    if tx.rows().redirect(id).is_some() {
        import.report.memories.unchanged += 1;
        import.conflict(RecordKind::Memory, id.bytes(), ConflictReason::Merged, "");
        return;
    }
    let Some(there) = tx.rows().memory(id) else {
        if tx.rows().has_flag(RemovalFlag::gone(id)) {
            tx.clear_flag(RemovalFlag::gone(id));
        }
        insert(tx, import, record);
        import.report.memories.created += 1;
        return;
    };
    let changed = import.strategy != ImportStrategy::SkipExisting && unite(tx, import, &there, record);
    if changed {
        import.report.memories.updated += 1;
    } else {
        import.report.memories.unchanged += 1;
    }
}

fn insert(tx: &mut Transaction<'_>, import: &mut Import, record: &MemoryRecord) {
    turn_rows::enter(tx, &record.memory);
    let namespace = tx.project_mut(&record.memory.scope.project_key()).namespace.clone();
    let annotations = Annotations::from_stored(sorted(&record.memory.stored_tags()));
    let memory = Memory {
        namespace,
        tags: annotations.tags,
        attributes: annotations.attributes,
        superseded_by: None,
        link_count: 0,
        open_conflict_count: 0,
        ..record.memory.clone()
    };
    let id = memory.id;
    for (number, evidence) in &record.evidence {
        if Erased::by(tx.rows()).evidence(evidence) {
            continue;
        }
        turn_rows::enter_evidence(tx, &record.memory, evidence);
        put_evidence(tx, import, id, *number, evidence.clone());
    }
    for version in &record.versions {
        put_version(tx, &memory, version);
    }
    let vector = turns::awaited(import);
    tx.insert_memory(memory, &vector);
    let usage = usage_of(tx, record);
    tx.set_usage(id, usage);
}

/// What superseded what, once all memories of the command are there: a winner that is not here supersedes nothing (I-23).
/// Where the stored version is another one, its own state stays.
pub(super) fn settle(tx: &mut Transaction<'_>, import: &Import, records: &[&MemoryRecord]) {
    for record in records {
        let file = &record.memory;
        let (Some(winner), Some(there)) = (file.superseded_by, tx.rows().memory(file.id)) else {
            continue;
        };
        let is_its_state = there.version == file.version || import.strategy == ImportStrategy::Overwrite;
        let takes = there.superseded_by.is_none() && is_its_state && import.strategy != ImportStrategy::SkipExisting;
        if takes && winner != file.id && tx.rows().memory(winner).is_some() {
            tx.rewrite_memory(Memory {
                superseded_by: Some(winner),
                ..there
            });
        }
    }
}

/// Brings a record together with the memory of its id. True when that changed something.
fn unite(tx: &mut Transaction<'_>, import: &mut Import, there: &Memory, record: &MemoryRecord) -> bool {
    let file = &record.memory;
    let differs = differing(there, file, tx.stores_facts());
    // A memory keeps its place, whatever wins otherwise.
    let elsewhere = there.scope.project_key() != file.scope.project_key();
    let mut not_taken = names_of(&[("project", elsewhere)]);
    let overwrites = import.strategy == ImportStrategy::Overwrite && !differs.is_empty();
    let mut new = if file.version > there.version {
        keep_as_version(tx, there, Some(record));
        taking(there, file, file.version)
    } else if overwrites {
        keep_as_version(tx, there, None);
        let mut new = taking(there, file, there.version.saturating_add(1));
        new.updated_at = tx.now;
        new.text_version = if same_text(there, file) {
            there.text_version
        } else {
            new.version
        };
        new
    } else {
        if file.version == there.version && !differs.is_empty() {
            not_taken = names_of(&[(&differs, true), ("project", elsewhere)]);
        }
        there.clone()
    };
    if tx.stores_facts() && new.version != there.version {
        // The memory keeps its author, so a file must not give it words that they never typed.
        let mut facts = LineFacts::of(&new);
        let known = LineFacts::of(there).sentence;
        if facts.sentence != known && facts.sentence.take().is_some() {
            facts.standing = None;
        }
        facts.store(&mut new);
    }
    if !not_taken.is_empty() {
        import.conflict(RecordKind::Memory, file.id.bytes(), ConflictReason::Differs, &not_taken);
    }
    unite_aliases(&mut new, &file.aliases);
    let evidence_came = unite_evidence(tx, import, &mut new, record);
    let versions_came = unite_versions(tx, &new, &record.versions);
    let usage = tx.rows().usage(new.id).united(usage_of(tx, record));
    tx.set_usage(new.id, usage);
    let changed = new != *there;
    if changed {
        let kind = if new.version == there.version {
            ChangeKind::Evidence
        } else if there.valid_to.is_none() && new.valid_to.is_some() {
            ChangeKind::Closed
        } else {
            ChangeKind::Updated
        };
        tx.replace_memory(there, new.clone(), kind);
        if !same_text(there, &new) {
            let vector = turns::awaited(import);
            tx.set_vector(Item::Memory(new.id), &vector);
        }
    }
    changed || evidence_came || versions_came
}

/// Days that have not come yet would hide those that do.
fn usage_of(tx: &Transaction<'_>, record: &MemoryRecord) -> Usage {
    match record.usage.days {
        0 => Usage::default(),
        days => Usage {
            days,
            last_day: record.usage.last_day.min(tx.now).day(),
        },
    }
}

/// `there` with the state of `file`. Identity, author, scope, evidence and links stay: who changes a memory does not
/// become who made it.
fn taking(there: &Memory, file: &Memory, version: u32) -> Memory {
    let annotations = Annotations::from_stored(sorted(&file.stored_tags()));
    Memory {
        namespace: there.namespace.clone(),
        scope: there.scope.clone(),
        author: there.author.clone(),
        recorded_at: there.recorded_at,
        tags: annotations.tags,
        attributes: annotations.attributes,
        superseded_by: None,
        aliases: there.aliases.clone(),
        evidence_count: there.evidence_count,
        version,
        link_count: there.link_count,
        open_conflict_count: there.open_conflict_count,
        ..file.clone()
    }
}

fn same_text(a: &Memory, b: &Memory) -> bool {
    a.label == b.label && a.content == b.content
}

/// Keeps the state that is replaced, unless the record has it among its versions.
fn keep_as_version(tx: &mut Transaction<'_>, there: &Memory, record: Option<&MemoryRecord>) {
    let ours = tx.version_of(there, ChangeReason::Import);
    let theirs = record
        .and_then(|record| record.versions.iter().find(|v| v.version == there.version))
        .filter(|theirs| states_equal(theirs, &ours));
    let kept = theirs.cloned().unwrap_or(ours);
    tx.put(TenantKey::Version(there.id, kept.version), Row::Version(Box::new(kept)));
}

fn states_equal(a: &Version, b: &Version) -> bool {
    (&a.label, &a.content, a.kind, a.annotations(), a.valid_from, a.valid_to)
        == (&b.label, &b.content, b.kind, b.annotations(), b.valid_from, b.valid_to)
}

fn unite_aliases(memory: &mut Memory, aliases: &[Alias]) {
    for alias in aliases {
        let known = memory.aliases.iter().any(|there| there.text == alias.text);
        if !known && memory.aliases.len() < Memory::ALIASES_MAX {
            memory.aliases.push(alias.clone());
        }
    }
}

/// Adds evidence that is not there. A full list takes no more: what came later is kept, and the same import again finds
/// the same list.
fn unite_evidence(tx: &mut Transaction<'_>, import: &mut Import, memory: &mut Memory, record: &MemoryRecord) -> bool {
    let most = usize::try_from(Memory::EVIDENCE_KEPT_MAX).unwrap_or(usize::MAX);
    let there = tx.rows().evidence(memory.id, most);
    let known: BTreeSet<EvidenceId> = there.iter().map(|(_, evidence)| evidence.id).collect();
    let mut room = most.saturating_sub(there.len());
    let mut came = false;
    for (_, evidence) in &record.evidence {
        let is_out = known.contains(&evidence.id) || Erased::by(tx.rows()).evidence(evidence);
        if room == 0 || is_out || memory.evidence_count == u32::MAX {
            continue;
        }
        memory.evidence_count = memory.evidence_count.saturating_add(1);
        turn_rows::enter_evidence(tx, memory, evidence);
        put_evidence(tx, import, memory.id, memory.evidence_count, evidence.clone());
        room -= 1;
        came = true;
    }
    came
}

/// Evidence names the position that its turn has here.
fn put_evidence(tx: &mut Transaction<'_>, import: &mut Import, id: MemoryId, number: u32, mut evidence: Evidence) {
    if let Some(span) = &mut evidence.turn {
        if let Some(turn) = tx.rows().turn(span.turn) {
            span.turn_index = turn.turn_index;
        }
        turns::rests_on(import, id, span.turn);
    }
    tx.put(TenantKey::Evidence(id, number), Row::Evidence(Box::new(evidence)));
}

fn unite_versions(tx: &mut Transaction<'_>, memory: &Memory, versions: &[Version]) -> bool {
    let most = usize::try_from(Memory::VERSIONS_KEPT_MAX).unwrap_or(usize::MAX);
    let there = tx.rows().versions(memory.id, most);
    let known: BTreeSet<u32> = there.iter().map(|version| version.version).collect();
    let mut came = false;
    for version in versions.iter().filter(|version| !known.contains(&version.version)) {
        came |= put_version(tx, memory, version);
    }
    came
}

/// Versions so old that they would have been dropped are not taken in.
fn put_version(tx: &mut Transaction<'_>, memory: &Memory, version: &Version) -> bool {
    let kept = version.version < memory.version && memory.version - version.version <= Memory::VERSIONS_KEPT_MAX;
    if kept {
        tx.put(
            TenantKey::Version(memory.id, version.version),
            Row::Version(Box::new(version.clone())),
        );
    }
    kept
}
