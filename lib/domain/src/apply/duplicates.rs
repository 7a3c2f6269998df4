//! Exact duplicates and merging. Apply finds what fingerprints can tell, whatever the leader knew when it planned, so
//! two concurrent stores of one fact end as one memory. A match found by `waggle_language::repeats` comes in the command.

use super::transaction::{Transaction, is_open};
use crate::base::format::FormatVersion;
use crate::base::id::MemoryId;
use crate::base::kind::Kind;
use crate::base::time::Millis;
use crate::graph::attributes::{Annotated, extension, facts, tags};
use crate::graph::memory::{Alias, ChangeReason, Evidence, Memory, Version};
use crate::graph::metadata::CallerMetadata;
use crate::graph::speaker;
use crate::state::command::{DedupReason, NewMemory, validity_agrees};
use crate::state::import::check;
use crate::state::outcome::StoredMemory;
use crate::state::tables::{Form, Row, TenantKey};

/// Most tags that a memory collects by merges, bookkeeping tags included.
const TAGS_MAX: usize = 64;

/// A stored memory that the new one repeats.
pub(super) struct Duplicate {
    pub(super) memory: Memory,
    pub(super) reason: DedupReason,
    pub(super) similarity_thousandths: u32,
}

pub(super) fn find(tx: &Transaction<'_>, project_key: &str, new: &NewMemory) -> Option<Duplicate> {
    let statement = &new.statement;
    let by_form = [
        (DedupReason::ExactContent, Form::Exact, Some(statement.exact)),
        // A wording that was merged in before is an alias of its memory.
        (DedupReason::ExactContent, Form::Exact, Some(statement.reading())),
        (DedupReason::CanonicalForm, Form::Canonical, statement.canonical),
        // One of the two spells out the name that the other abbreviates.
        (DedupReason::CanonicalForm, Form::Canonical, statement.acronym),
        (DedupReason::CanonicalForm, Form::Acronym, statement.canonical),
    ];
    for (reason, form, fingerprint) in by_form {
        let Some(fingerprint) = fingerprint else { continue };
        let rows = tx.rows();
        let found = rows.newest_with_fingerprint(project_key, form, fingerprint, 1, |there| may_merge(tx, there, new));
        if let Some(memory) = found.into_iter().next() {
            return Some(Duplicate {
                memory,
                reason,
                similarity_thousandths: 1_000,
            });
        }
    }
    let similar = new.similar.as_ref()?;
    let memory = tx.rows().memory(similar.id)?;
    let unchanged = memory.text_version == similar.text_version && memory.scope.project_key() == project_key;
    let agrees = unchanged && kinds_states_and_times_agree(tx, &memory, new);
    agrees.then_some(Duplicate {
        memory,
        reason: similar.reason,
        similarity_thousandths: similar.similarity_thousandths,
    })
}

/// Equal words are not enough: "tomorrow" said on two days, or "I prefer tabs" said by two authors, differ in the
/// canonical form, which holds resolved dates and subjects.
fn may_merge(tx: &Transaction<'_>, there: &Memory, new: &NewMemory) -> bool {
    let (theirs, ours) = (&there.statement, &new.statement);
    let abbreviated = (ours.acronym.is_some() && ours.acronym == theirs.canonical)
        || (theirs.acronym.is_some() && theirs.acronym == ours.canonical);
    let same_reading = theirs.canonical == ours.canonical
        || abbreviated
        || there.aliases.iter().any(|alias| alias.exact == Some(ours.reading()));
    same_reading && theirs.modality == ours.modality && kinds_states_and_times_agree(tx, there, new)
}

fn kinds_states_and_times_agree(tx: &Transaction<'_>, there: &Memory, new: &NewMemory) -> bool {
    there.kind.may_merge_with(new.kind)
        && is_open(there, tx.now)
        && validity_agrees(there, new)
        && (tx.format < FormatVersion::SEVENTH || loses_nothing(there, new))
}

/// Whether one memory can have the expiry, the metadata and the speaker of both.
fn loses_nothing(there: &Memory, new: &NewMemory) -> bool {
    there.valid_to == new.valid_to
        && CallerMetadata::read(&new.metadata, &new.attributes()).survives_merge(&there.metadata)
        && speaker::of(&there.content) == speaker::of(&new.content)
}

/// Merges `new` into a stored memory: it keeps id, label and content; the wording becomes an alias and evidence.
pub(super) fn merge(tx: &mut Transaction<'_>, found: Duplicate, new: &NewMemory, evidence: Evidence) -> StoredMemory {
    let old = found.memory;
    let mut memory = old.clone();
    let wording_known = memory.statement.exact == new.statement.exact
        || memory
            .aliases
            .iter()
            .any(|alias| alias.exact == Some(new.statement.reading()));
    let aliases_full = !wording_known && memory.aliases.len() >= Memory::ALIASES_MAX;
    let alias_added = !wording_known && !aliases_full;
    if alias_added {
        memory.aliases.push(Alias {
            text: new.content.clone(),
            author: evidence.author.clone(),
            added_at: tx.now,
            exact: Some(new.statement.reading()),
        });
    }
    merge_annotations(tx.format, &mut memory, &new.tags);
    if memory.kind == Kind::Note && matches!(new.kind, Kind::Decision | Kind::Fact | Kind::Preference) {
        memory.kind = new.kind;
    }
    if memory.metadata.is_empty() {
        memory.metadata.clone_from(&new.metadata);
    }
    unite_validity(&mut memory, new);
    memory.confidence = memory.confidence.min(new.confidence);
    super::lines::repeated(tx, &old, &mut memory, &new.tags, &evidence);
    tx.add_evidence(&mut memory, evidence);
    let stored = StoredMemory {
        id: memory.id,
        merged: Some(found.reason),
        similarity_thousandths: found.similarity_thousandths,
        alias_added,
        aliases_full,
    };
    let adds_metadata = memory.metadata != old.metadata;
    tx.change_memory(&old, memory, ChangeReason::Merge);
    // So that erasing the duplicate's author or session finds it.
    if adds_metadata && tx.format >= FormatVersion::THIRD {
        let version = Version {
            note: Version::ADDED_METADATA.to_owned(),
            ..tx.version_of(&old, ChangeReason::Merge)
        };
        tx.put(TenantKey::Version(old.id, old.version), Row::Version(Box::new(version)));
    }
    stored
}

/// Metadata that has been replaced is no longer a duplicate's, and stays when that is erased.
pub(super) fn forget_merged_metadata(tx: &mut Transaction<'_>, id: MemoryId) {
    if tx.format < FormatVersion::THIRD {
        return;
    }
    for mut version in tx.rows().versions(id, Memory::VERSIONS_KEPT_MAX as usize) {
        if version.reason == ChangeReason::Merge && version.note == Version::ADDED_METADATA {
            version.note.clear();
            tx.put(TenantKey::Version(id, version.version), Row::Version(Box::new(version)));
        }
    }
}

/// Takes back the tags and metadata that the merges which replaced these versions added.
pub(super) fn undo(tx: &mut Transaction<'_>, id: MemoryId, numbers: &[u32]) {
    let Some(mut memory) = tx.rows().memory(id) else { return };
    let versions = tx.rows().versions(id, Memory::VERSIONS_KEPT_MAX as usize);
    let merges: Vec<&Version> = versions.iter().filter(|one| numbers.contains(&one.version)).collect();
    let Some(first) = merges.iter().map(|merge| merge.version).min() else {
        return;
    };
    let added: Vec<String> = merges
        .iter()
        .flat_map(|merge| merge.added_tags(&memory, &versions))
        .collect();
    if merges.iter().any(|merge| merge.note == Version::ADDED_METADATA) {
        memory.metadata.clear();
    }
    let take_back = |from: &mut dyn Annotated| {
        let mut stored = from.stored_tags();
        stored.retain(|one| !added.contains(one));
        from.set_stored_tags(stored);
    };
    take_back(&mut memory);
    tx.rewrite_memory(memory);
    for mut version in versions.into_iter().filter(|version| version.version >= first) {
        take_back(&mut version);
        if numbers.contains(&version.version) {
            version.note.clear();
        }
        tx.put(TenantKey::Version(id, version.version), Row::Version(Box::new(version)));
    }
}

/// If one states a validity, the merged memory has it; of two defaults, the earlier.
fn unite_validity(memory: &mut Memory, new: &NewMemory) {
    match (memory.valid_from_stated, new.valid_from) {
        (false, Some(stated)) if memory.valid_to.is_none_or(|end| stated < end) => {
            memory.valid_from = stated;
            memory.valid_from_stated = true;
        }
        (false, None) => {
            memory.valid_from = memory
                .valid_from
                .min(new.default_valid_from.unwrap_or(Millis(i64::MAX)))
        }
        _ => {}
    }
    if memory.valid_to.is_none() && new.valid_to.is_some_and(|end| end > memory.valid_from) {
        memory.valid_to = new.valid_to;
    }
}

/// The sorted union of two stored lists, bounded. From format 6, nothing of `there` is cut, and attributes count only towards the limit of a record.
pub(super) fn united(format: FormatVersion, there: &[String], new: &[String]) -> Vec<String> {
    let mut all: Vec<String> = there.to_vec();
    let new = new.iter().filter(|tag| !there.contains(tag)).cloned();
    if format >= FormatVersion::SIXTH {
        let (attributes, plain): (Vec<String>, Vec<String>) =
            new.partition(|tag| tags::is_neutral(tag) || extension::parse(tag).is_some());
        all.extend(attributes);
        all.extend(plain.into_iter().take(TAGS_MAX.saturating_sub(there.len())));
        all.truncate(check::TAGS_MAX);
    } else {
        all.extend(new);
        all.truncate(TAGS_MAX);
    }
    all.sort();
    all.dedup();
    all
}

/// Gives a memory the tags and attributes of another that becomes one with it. `new` is the other's stored list.
pub(super) fn merge_annotations(format: FormatVersion, memory: &mut Memory, new: &[String]) {
    let there = &memory.stored_tags();
    let mut all = if format >= FormatVersion::SEVENTH {
        // The survivor keeps its own facts, and they take no tag's place.
        let mut all = united(format, &facts::without(there), &facts::without(new));
        all.extend(there.iter().filter(|tag| facts::is_fact(tag)).cloned());
        all.sort();
        all
    } else {
        united(format, there, new)
    };
    tags::widen(&mut all, there, new);
    if format >= FormatVersion::EIGHTH {
        // A memory stands at one place of one page.
        all.retain(|tag| !tags::is_of_place(tag) || there.contains(tag));
    }
    memory.set_stored_tags(all);
}
