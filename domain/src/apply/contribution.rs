//! Erases what an author or a session gave to a memory that somebody else supports. From format 5.

use super::clear::mark;
use super::removal::{self, put_trashed};
use super::transaction::Transaction;
use crate::base::format::FormatVersion;
use crate::base::id::{ErasedId, EvidenceId, Item, MemoryId};
use crate::base::kind::{Confidence, Origin};
use crate::federation::{FederationKey, RecordKey, Revision, Value, site_of};
use crate::governance::erasure::Contribution;
use crate::graph::attributes::facts;
use crate::graph::change::ChangeKind;
use crate::graph::link::Link;
use crate::graph::memory::{ChangeReason, Evidence, Memory, VectorDraft, Version};
use crate::graph::removal::{Removal, RemovalCause, RemovalKey};
use crate::query::erasure::contribution::{NOBODY, Remainder, without, without_peers_edit};
use crate::query::ownership::conflict_copy::{self, DELETED_COPIES};
use crate::query::ownership::{Act, Source, Sources};
use crate::state::curation::TAG;
use crate::state::recovery::RemovalRow;
use crate::state::tables::{Row, TenantKey};

pub(super) fn erase(tx: &mut Transaction<'_>, erased: &Contribution) {
    let id = erased.edits.memory;
    // After a newer edit, the statement would not fit. The search for residue then asks for another run.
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
        // Its last support was removed since the leader read it.
        return super::erasure::erase_memory(tx, id);
    }
    if sources
        .lost_edit()
        .is_some_and(|edit| erased.evidence.contains(&edit.evidence.id))
    {
        forget_deleted_copy(tx, id);
    } else {
        note_peers_edit(tx, id);
    }
    let Remainder {
        memory: mut new,
        versions,
        evidence,
        lacks_wording,
        ..
    } = without(tx.rows(), &sources, erased);
    // The original's own erasure still needs the evidence of a lost edit.
    let is_own = |id: &&EvidenceId| sources.lost_edit().is_none_or(|edit| edit.evidence.id != **id);
    if lacks_wording {
        super::erasure::take_evidence(tx, id, |one| evidence.contains(&one.id));
        evidence.iter().filter(is_own).for_each(|id| removal::erase(tx, *id));
        return removal::drop_unclean(tx, &sources.memory);
    }
    let old = &sources.memory;
    // A section's statement does not depend on its author, and a whole handbook would be embedded again.
    let is_section = tx.format >= FormatVersion::EIGHTH && new.attributes().source().is_some();
    let is_reworded =
        (&new.label, &new.content) != (&old.label, &old.content) || (new.author != old.author && !is_section);
    let is_same = new == *old || (sources.has_facts && facts::are_only_difference(old, &new));
    let has_lost_text = !is_same
        || versions
            .iter()
            .zip(&sources.versions)
            .any(|(a, b)| (&a.label, &a.content, &a.tags) != (&b.label, &b.content, &b.tags));
    let last = Version {
        replaced_by: crate::base::id::Principal(NOBODY.to_owned()),
        ..tx.version_of(&new, ChangeReason::Import)
    };
    for version in versions.into_iter().chain([last]) {
        put(
            tx,
            sources.is_trashed,
            TenantKey::Version(id, version.version),
            Row::Version(Box::new(version)),
        );
    }
    (new.version, new.updated_at) = (old.version.saturating_add(1), tx.now);
    if is_reworded {
        (new.statement, new.text_version) = (erased.edits.statement.clone(), new.version);
    }
    detach_edits(tx, &sources, |_| true);
    if sources.is_trashed {
        tx.delete(TenantKey::Trash(Box::new(TenantKey::Vector(Item::Memory(id)))));
        put_trashed(tx, TenantKey::Memory(id), Row::Memory(Box::new(new.clone())));
    } else {
        if is_reworded {
            tx.set_vector(Item::Memory(id), &VectorDraft::Pending);
        }
        tx.replace_memory(old, new.clone(), ChangeKind::Updated);
        super::erasure::take_evidence(tx, id, |one| evidence.contains(&one.id));
        // A record may have aliases that the memory has lost, as in a rollback.
        let has_aliases = |head: &Revision| matches!(&head.value, Value::Memory(shared) if !shared.aliases.is_empty());
        if !is_unsupported
            && let Some(record) = tx.rows().record(RecordKey::Memory(id))
            && (has_lost_text || record.heads.len() > 1 || record.heads.iter().any(has_aliases))
        {
            // Peers drop their versions of it, too.
            mark(
                tx,
                ErasedId::of_edited_generation(id, record.generation.saturating_add(1)),
            );
            tx.revived.insert(Item::Memory(id));
        }
    }
    forget_former(tx, id.into(), &|one| evidence.contains(&one.id));
    evidence.iter().filter(is_own).for_each(|id| removal::erase(tx, *id));
    if has_lost_text {
        clean_links(tx, erased, &new);
    }
    // Its other support is in the trash, so it follows, and returns with that.
    if is_unsupported && let Some(memory) = tx.rows().memory(id) {
        let cause = tx.removing.cause.replace(RemovalCause::Cleared);
        super::delete::reopen_replaced(tx, &memory);
        super::delete::erase(tx, &memory);
        tx.removing.cause = cause;
    }
}

/// Remembers the source of evidence that a memory loses, so that a later erasure still finds what it contributed.
pub(super) fn note_former(tx: &mut Transaction<'_>, memory: MemoryId, number: u32, evidence: &Evidence) {
    let is_gone = || {
        tx.rows()
            .removal(memory)
            .is_some_and(|removal| removal.cause != RemovalCause::Restored && removal.gone_at.is_some())
    };
    if tx.format >= FormatVersion::FIFTH && !tx.rows().was_erased(evidence.id) && !is_gone() {
        put_former(tx, memory, number, evidence);
    }
}

/// A peer erases only what it has, which may not be this site's earlier wordings. This site's own erasure then needs their source.
pub(super) fn note_erased_source(tx: &mut Transaction<'_>, id: MemoryId, number: u32, evidence: &Evidence) {
    let rows = tx.rows();
    let has_earlier_wording = |memory: Memory| {
        let versions = rows.versions(id, usize::MAX);
        versions.iter().any(|version| version.content != memory.content)
    };
    if evidence.id.act().is_none() && rows.memory(id).is_some_and(has_earlier_wording) {
        put_former(tx, id, number, evidence);
    }
}

fn put_former(tx: &mut Transaction<'_>, memory: MemoryId, number: u32, evidence: &Evidence) {
    if number <= Memory::EVIDENCE_KEPT_MAX {
        let mut bare = Evidence {
            text: String::new(),
            ..evidence.clone()
        };
        bare.scope.project.clear();
        let row = RemovalRow::Trashed(Box::new(Row::Evidence(Box::new(bare))));
        removal::put(tx, RemovalKey::Former(memory.into(), number, evidence.id.into()), row);
    }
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

/// Before a memory is deleted, notes who wrote its conflict copies, or who wrote it if it is one, so that a later erasure still
/// finds them.
pub(super) fn note_lost_edits(tx: &mut Transaction<'_>, memory: &Memory) {
    let rows = tx.rows();
    let may_have_conflict = tx.format >= FormatVersion::FIFTH
        && (memory.version > 1 || memory.evidence_count != 1 || memory.link_count > 0)
        && rows.record(RecordKey::Memory(memory.id)).is_some();
    let Some(sources) = may_have_conflict.then(|| Sources::read(rows, memory.id)).flatten() else {
        return;
    };
    for copy in conflict_copy::written_by(rows, &sources, &|source| source.act == Act::Edit) {
        if let Some(edit) = copy.lost_edit() {
            note_former(tx, copy.memory.id, 0, &edit.evidence);
        }
    }
    // A peer's edit names no writer.
    if let Some(edit) = sources
        .lost_edit()
        .filter(|edit| edit.evidence.id.bytes() != memory.id.bytes())
    {
        let named_after_copy = Evidence {
            id: EvidenceId::from_bytes(memory.id.bytes()),
            ..edit.evidence.clone()
        };
        note_former(tx, DELETED_COPIES, 0, &named_after_copy);
    }
}

/// Before an erasure rewrites a conflict copy's record, notes which peer's edit it keeps, if only that record says so.
pub(super) fn note_peers_edit(tx: &mut Transaction<'_>, id: MemoryId) {
    let edit = Sources::read(tx.rows(), id).and_then(|copy| copy.lost_edit().cloned());
    if let Some(edit) = edit.filter(|edit| edit.evidence.id.bytes() == id.bytes()) {
        note_former(tx, id, 0, &edit.evidence);
    }
}

/// Forgets who wrote a deleted conflict copy, once their text in it is erased or a peer has rewritten it. Returns whether that was
/// known.
pub(super) fn forget_deleted_copy(tx: &mut Transaction<'_>, id: MemoryId) -> bool {
    let key = RemovalKey::Former(DELETED_COPIES.into(), 0, id.into());
    let is_known = tx.format >= FormatVersion::FIFTH && tx.rows().removal_row(key).is_some();
    if is_known {
        tx.delete(TenantKey::Removal(key));
    }
    is_known
}

/// An expiry stays at its site. The erasure of an expired copy that nobody has edited must reach the peers all the same, because
/// they cannot tell who wrote it.
pub(super) fn erase_deleted_copy(tx: &mut Transaction<'_>, id: MemoryId) {
    let is_expired = |removal: Removal| removal.cause == RemovalCause::Expired && removal.version == 1;
    if forget_deleted_copy(tx, id) && tx.rows().removal(id).is_some_and(is_expired) {
        tx.delete(TenantKey::Federation(FederationKey::Reach(RecordKey::Memory(id))));
    }
}

pub(super) fn forget_former(tx: &mut Transaction<'_>, memory: ErasedId, is_selected: &dyn Fn(&Evidence) -> bool) {
    for (number, one) in tx
        .rows()
        .former_evidence(memory)
        .into_iter()
        .filter(|(_, one)| is_selected(one))
    {
        tx.delete(TenantKey::Removal(RemovalKey::Former(memory, number, one.id.into())));
    }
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
