//! Erases what some authors changed in another person's memory, which stays. Format 5 has `contribution` instead.

use std::collections::BTreeSet;

use super::removal;
use super::text::prefix;
use super::transaction::Transaction;
use crate::base::format::FormatVersion;
use crate::base::id::{Item, Principal};
use crate::base::removal_flag::RemovalFlag;
use crate::base::statement::{Fingerprint, Statement};
use crate::federation::RecordKey;
use crate::governance::erasure::{Contribution, ErasedEdits};
use crate::graph::change::ChangeKind;
use crate::graph::memory::{ChangeReason, Evidence, Memory, VectorDraft};
use crate::query::erasure::edits::{Unedited, without};
use crate::state::tables::typed::TenantRows;
use crate::state::tables::{Row, TenantKey};

pub(super) fn erase(tx: &mut Transaction<'_>, edits: &ErasedEdits) {
    if tx.format >= FormatVersion::FIFTH {
        return super::contribution::erase(tx, &Contribution::new(edits.clone(), Vec::new(), false));
    }
    erase_by_authors(tx, edits);
}

fn erase_by_authors(tx: &mut Transaction<'_>, edits: &ErasedEdits) {
    let id = edits.memory;
    for author in &edits.authors {
        tx.set_flag(RemovalFlag::EditorErased(id, &author.0));
    }
    let Some(old) = tx.rows().memory(id) else {
        return erase_in_trash(tx, edits);
    };
    let Unedited {
        memory: mut new,
        versions,
        erased,
        first_affected,
    } = without(tx.rows(), &old, &edits.authors);
    // Reopening it may have added a version since the leader read it, which leaves the text alone.
    if old.text_version > edits.version {
        return;
    }
    for version in versions.into_iter().chain([tx.version_of(&new, ChangeReason::Import)]) {
        if version.version >= first_affected {
            tx.set_flag(RemovalFlag::VersionErased(id, version.version));
        }
        tx.put(TenantKey::Version(id, version.version), Row::Version(Box::new(version)));
    }
    (new.version, new.updated_at) = (old.version.saturating_add(1), tx.now);
    if (&new.label, &new.content) != (&old.label, &old.content) {
        (new.statement, new.text_version) = (edits.statement.clone(), new.version);
        tx.set_vector(Item::Memory(id), &VectorDraft::Pending);
    }
    let kept = new.content.clone();
    tx.replace_memory(&old, new, ChangeKind::Updated);
    removal::take_evidence(tx, id, |one| quotes_erased(one, &kept, &erased));
    super::conflicts::refresh_reasons(tx, id);
    // Peers drop their versions of it, too.
    if let Some(record) = tx.rows().record(RecordKey::Memory(id)) {
        tx.set_flag(RemovalFlag::GenerationErased(id, record.generation.saturating_add(1)));
    }
    tx.revived.insert(Item::Memory(id));
}

fn quotes_erased(evidence: &Evidence, kept: &str, erased: &BTreeSet<String>) -> bool {
    let quotes = |text: &str| evidence.text == prefix(text, Evidence::TEXT_BYTES_MAX);
    evidence.turn.is_none() && !quotes(kept) && erased.iter().any(|text| quotes(text))
}

fn erase_in_trash(tx: &mut Transaction<'_>, edits: &ErasedEdits) {
    let id = edits.memory;
    let read = |trash: TenantRows<'_>| {
        Some((
            without(trash, &trash.memory(id)?, &edits.authors),
            trash.evidence(id, usize::MAX),
        ))
    };
    let Some((
        Unedited {
            mut memory,
            versions,
            erased,
            first_affected,
        },
        evidence,
    )) = tx.rows().in_trash(read)
    else {
        return;
    };
    for version in versions
        .into_iter()
        .chain([tx.version_of(&memory, ChangeReason::Import)])
    {
        if version.version >= first_affected {
            tx.set_flag(RemovalFlag::VersionErased(id, version.version));
        }
        removal::put_trashed(
            tx,
            TenantKey::Version(id, version.version),
            Row::Version(Box::new(version)),
        );
    }
    memory.version = memory.version.saturating_add(1);
    (memory.statement, memory.text_version) = (edits.statement.clone(), memory.version);
    let kept = memory.content.clone();
    tx.delete(TenantKey::Trash(Box::new(TenantKey::Vector(Item::Memory(id)))));
    removal::put_trashed(tx, TenantKey::Memory(id), Row::Memory(Box::new(memory)));
    for (_, one) in evidence.iter().filter(|(_, one)| quotes_erased(one, &kept, &erased)) {
        removal::erase(tx, one.id);
    }
}

/// Repeats an erasure of edits on a memory from an older backup. Returns false if the authors are not known.
pub(super) fn replay(tx: &mut Transaction<'_>, memory: &Memory) -> bool {
    let (rows, id) = (tx.rows(), memory.id);
    let versions = [
        rows.versions(id, usize::MAX),
        rows.in_trash(|trash| trash.versions(id, usize::MAX)),
    ]
    .concat();
    let editors = versions.into_iter().map(|version| version.replaced_by);
    let authors: Vec<Principal> = editors
        .chain(memory.aliases.iter().map(|alias| alias.author.clone()))
        .filter(|author| rows.has_flag(RemovalFlag::EditorErased(id, &author.0)))
        .collect();
    if authors.is_empty() {
        return false;
    }
    // The language rules do not run during a recovery, so it is nobody's duplicate until its next edit.
    let unique = Fingerprint::of("unread", &id.to_string());
    let statement = Statement {
        exact: unique,
        canonical: None,
        label: unique,
        acronym: None,
        general: Vec::new(),
        modality: memory.statement.modality,
        claims: Vec::new(),
        ends: Vec::new(),
    };
    // The restored rows have been raised, but an erasure of format 4 named no evidence, which `contribution` would need.
    erase_by_authors(
        tx,
        &ErasedEdits {
            memory: id,
            version: memory.version,
            authors,
            statement,
        },
    );
    // The lost cluster may have marked later versions, whose numbers are now used again.
    for version in memory.version.saturating_add(1)..u32::MAX {
        let flag = RemovalFlag::VersionErased(id, version);
        if !tx.rows().has_flag(flag) {
            break;
        }
        tx.clear_flag(flag);
    }
    true
}
