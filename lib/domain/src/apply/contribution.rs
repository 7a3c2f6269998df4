//! Erases what an author or a session gave to a memory that somebody else supports. From format 5.

use super::removal::{self, put_trashed};
use super::transaction::Transaction;
use crate::base::format::FormatVersion;
use crate::base::id::{Item, MemoryId};
use crate::base::kind::{Confidence, Origin};
use crate::base::removal_flag::RemovalFlag;
use crate::federation::{RecordKey, Revision, Value, site_of};
use crate::governance::erasure::Contribution;
use crate::graph::attributes::{Annotated, facts};
use crate::graph::change::ChangeKind;
use crate::graph::link::Link;
use crate::graph::memory::{ChangeReason, Evidence, Memory, VectorDraft, Version};
use crate::graph::removal::RemovalCause;
use crate::query::erasure::contribution::{NOBODY, Remainder, without, without_peers_edit};
use crate::query::ownership::{Act, Source, Sources};
use crate::state::curation::TAG;
use crate::state::tables::{Row, TenantKey};

/// Takes the erased authors' words out of a memory. The memory's versions are replayed without their changes, and what remains becomes
/// the memory's next version.
pub(super) fn erase(tx: &mut Transaction<'_>, erased: &Contribution) {
    let id = erased.edits.memory;
    // The leader computed the remaining statement from one version, and it would not fit after a newer edit. The erasure's search for
    // residue then asks for another run.
    let Some(sources) =
        Sources::read(tx.rows(), id).filter(|sources| sources.memory.text_version <= erased.edits.version)
    else {
        return;
    };
    let others = || {
        sources
            .all
            .iter()
            .filter(|source| !erased.evidence.contains(&source.evidence.id))
    };
    let is_unsupported = erased.is_origin && !others().any(Source::supports);
    if is_unsupported && !others().any(Source::may_return) {
        // The memory has lost its last other support since the leader read it, so all of it is the erased authors'.
        return removal::erase_memory(tx, id);
    }
    update_copy_writer(tx, erased, &sources);
    let remainder = without(tx.rows(), &sources, erased);
    if remainder.lacks_wording {
        // This site has no wording of the memory but the erased one. A peer may have another, and then sends it.
        removal::take_evidence(tx, id, |one| remainder.evidence.contains(&one.id));
        erase_evidence(tx, &sources, &remainder);
        return removal::drop_unclean(tx, &sources.memory);
    }

    let has_lost_text = has_lost_text(&sources, &remainder);
    let is_reworded = is_reworded(tx, &sources.memory, &remainder.memory);
    put_versions(tx, &sources, &remainder);
    let mut new = remainder.memory.clone();
    new.version = sources.memory.version.saturating_add(1);
    new.updated_at = tx.now;
    if is_reworded {
        new.statement = erased.edits.statement.clone();
        new.text_version = new.version;
    }
    detach_edits(tx, &sources, |_| true);
    if sources.is_trashed {
        tx.delete(TenantKey::Trash(Box::new(TenantKey::Vector(Item::Memory(id)))));
        put_trashed(tx, TenantKey::Memory(id), Row::Memory(Box::new(new.clone())));
    } else {
        if is_reworded {
            tx.set_vector(Item::Memory(id), &VectorDraft::Pending);
        }
        tx.replace_memory(&sources.memory, new.clone(), ChangeKind::Updated);
        removal::take_evidence(tx, id, |one| remainder.evidence.contains(&one.id));
        if !is_unsupported {
            clean_at_peers(tx, id, has_lost_text);
        }
    }

    removal::drop_former(tx, id.into(), &|one| remainder.evidence.contains(&one.id));
    erase_evidence(tx, &sources, &remainder);
    if has_lost_text {
        clean_links(tx, erased, &new);
    }
    if is_unsupported {
        follow_support_into_trash(tx, id);
    }
}

/// The memory may be a conflict copy. Its writer is no longer needed if the writer is the one erased, and must be kept otherwise.
fn update_copy_writer(tx: &mut Transaction<'_>, erased: &Contribution, sources: &Sources) {
    let is_writer_erased = sources
        .lost_edit()
        .is_some_and(|edit| erased.evidence.contains(&edit.evidence.id));
    if is_writer_erased {
        removal::drop_copy_writer(tx, erased.edits.memory);
    } else {
        removal::note_peers_edit(tx, erased.edits.memory);
    }
}

/// A conflict copy shares the evidence of its edit with the original memory. The original's own erasure still needs that piece.
fn erase_evidence(tx: &mut Transaction<'_>, sources: &Sources, remainder: &Remainder) {
    for id in &remainder.evidence {
        if sources.lost_edit().is_none_or(|edit| edit.evidence.id != *id) {
            removal::erase(tx, *id);
        }
    }
}

fn has_lost_text(sources: &Sources, remainder: &Remainder) -> bool {
    let (old, new) = (&sources.memory, &remainder.memory);
    let is_same = new == old || (sources.has_facts && facts::are_only_difference(old, new));
    let mut versions = remainder.versions.iter().zip(&sources.versions);
    !is_same
        || versions.any(|(a, b)| (&a.label, &a.content, a.annotations()) != (&b.label, &b.content, b.annotations()))
}

/// Whether the memory needs a new statement and vector. A statement can depend on its author, as "I" does. A section's never does, and
/// erasing its importer would otherwise embed a whole handbook again.
fn is_reworded(tx: &Transaction<'_>, old: &Memory, new: &Memory) -> bool {
    let is_section = tx.format >= FormatVersion::EIGHTH && new.attributes.source().is_some();
    (&new.label, &new.content) != (&old.label, &old.content) || (new.author != old.author && !is_section)
}

/// Overwrites the earlier versions with their cleaned forms, and adds one for the state that the erasure replaces.
fn put_versions(tx: &mut Transaction<'_>, sources: &Sources, remainder: &Remainder) {
    let last = Version {
        replaced_by: crate::base::id::Principal(NOBODY.to_owned()),
        ..tx.version_of(&remainder.memory, ChangeReason::Import)
    };
    for version in remainder.versions.iter().cloned().chain([last]) {
        let key = TenantKey::Version(sources.memory.id, version.version);
        put(tx, sources.is_trashed, key, Row::Version(Box::new(version)));
    }
}

/// Peers keep their own versions of a shared memory, which may have the erased words. A new generation makes them drop those.
fn clean_at_peers(tx: &mut Transaction<'_>, id: MemoryId, has_lost_text: bool) {
    let Some(record) = tx.rows().record(RecordKey::Memory(id)) else {
        return;
    };
    // The record can still have aliases that the memory has lost, as after a rollback.
    let has_aliases = |head: &Revision| matches!(&head.value, Value::Memory(shared) if !shared.aliases.is_empty());
    if has_lost_text || record.heads.len() > 1 || record.heads.iter().any(has_aliases) {
        tx.set_flag(RemovalFlag::GenerationErased(id, record.generation.saturating_add(1)));
        tx.revived.insert(Item::Memory(id));
    }
}

/// All other support of the memory is in the trash. The memory goes there too, so that it returns with that support.
fn follow_support_into_trash(tx: &mut Transaction<'_>, id: MemoryId) {
    let Some(memory) = tx.rows().memory(id) else { return };
    let cause = tx.removing.cause.replace(RemovalCause::Cleared);
    removal::reopen_replaced(tx, &memory);
    removal::delete_memory(tx, &memory);
    tx.removing.cause = cause;
}

/// A peer that has no earlier wording erases only the evidence of an edit. The version that brought the text here then names its
/// writer instead of the site, so that an erasure at this site can still undo it. Returns whether the memory has that text now.
pub(super) fn attribute_peers_edit(tx: &mut Transaction<'_>, id: MemoryId, erased: Evidence) -> bool {
    let Some(memory) = tx
        .rows()
        .memory(id)
        .filter(|_| erased.id.act() != Some(Act::Annotation))
    else {
        return false;
    };
    let (edit, mut after) = (Source::edit(erased), memory.content.clone());
    let is_repeated = |(_, one): (u32, Evidence)| Source::edit(one).quotes(&after);
    let is_current = edit.quotes(&after) && !tx.rows().evidence(id, usize::MAX).into_iter().any(is_repeated);
    let mut is_attributed = false;
    for mut version in tx.rows().versions(id, usize::MAX) {
        let after = std::mem::replace(&mut after, version.content.clone());
        let is_from_peer = version.reason == ChangeReason::Import && site_of(&version.replaced_by).is_some();
        if is_from_peer && version.content != after && edit.quotes(&after) {
            version.replaced_by.clone_from(&edit.evidence.author);
            tx.put(TenantKey::Version(id, version.version), Row::Version(Box::new(version)));
            is_attributed = true;
        }
    }
    is_current && (is_attributed || add_missing_version(tx, &memory, &edit.evidence))
}

/// A memory may have come back from a restore or an import without its versions. The edit then gets one, with the earlier wording
/// that the other evidence has. Returns whether that was needed and possible.
fn add_missing_version(tx: &mut Transaction<'_>, memory: &Memory, edit: &Evidence) -> bool {
    let versions = tx.rows().versions(memory.id, usize::MAX);
    let number = versions
        .last()
        .map_or(memory.version, |oldest| oldest.version)
        .saturating_sub(1);
    let has_room = number > 0 && memory.version - number <= Memory::VERSIONS_KEPT_MAX;
    if !has_room || site_of(&edit.author).is_some() || versions.iter().any(|one| one.content != memory.content) {
        return false;
    }
    let Some(earlier) =
        without_peers_edit(tx.rows(), memory.id, edit).filter(|left| left.memory.content != memory.content)
    else {
        return false;
    };
    let version = Version {
        version: number,
        recorded_at: memory.recorded_at,
        replaced_at: edit.observed_at,
        replaced_by: edit.author.clone(),
        ..tx.version_of(&earlier.memory, ChangeReason::Update)
    };
    tx.put(TenantKey::Version(memory.id, number), Row::Version(Box::new(version)));
    true
}

fn put(tx: &mut Transaction<'_>, is_trashed: bool, key: TenantKey, row: Row) {
    if is_trashed {
        put_trashed(tx, key, row)
    } else {
        tx.put(key, row)
    }
}

/// The evidence of an edit names the memory's session, which it now outlives.
pub(super) fn detach_edits(tx: &mut Transaction<'_>, sources: &Sources, is_left: impl Fn(&str) -> bool) {
    for source in sources
        .all
        .iter()
        .filter(|source| source.act == Act::Edit && !source.evidence.text.is_empty())
    {
        let key = TenantKey::Evidence(sources.memory.id, source.number);
        let is_trashed = sources.is_trashed || source.is_withdrawn;
        let stored = if is_trashed {
            tx.rows().trashed(&key)
        } else {
            tx.rows().get(key.clone())
        };
        if matches!(stored, Some(Row::Evidence(stored)) if is_left(&stored.scope.session_id)) {
            put(tx, is_trashed, key, Row::Evidence(Box::new(source.evidence.clone())));
        }
    }
}

/// The links that the rules drew quote the erased wording, and name its author.
fn clean_links(tx: &mut Transaction<'_>, erased: &Contribution, memory: &Memory) {
    let cleaned = |link: &Link| {
        let mut new = Link {
            shared_terms: Vec::new(),
            ..link.clone()
        };
        if link.origin == Origin::Conflict || !link.shared_terms.is_empty() {
            new.reason.clear();
        }
        let resolver = new
            .resolution
            .iter_mut()
            .filter(|resolution| resolution.stated)
            .flat_map(|resolution| &mut resolution.by);
        for author in resolver
            .chain([&mut new.author])
            .filter(|author| link.source == memory.id && erased.edits.authors.contains(author))
        {
            author.clone_from(&memory.author);
        }
        (link.confidence != Confidence::Explicit && link.reason != TAG && new != *link).then_some(new)
    };
    for link in tx.rows().links_at(memory.id, usize::MAX) {
        if let Some(new) = cleaned(&link) {
            tx.change_link(&link, new);
        }
    }
    for new in tx.rows().trashed_links(memory.id).iter().filter_map(cleaned) {
        put_trashed(tx, TenantKey::Link(new.id), Row::Link(Box::new(new)));
    }
    super::conflicts::refresh_reasons(tx, memory.id);
}
