//! An edit that lost to a concurrent one at another site lives on as a memory of its own. That copy has no evidence and names the
//! original's author, so only the original can tell who wrote it.

use std::collections::btree_map::Entry;
use std::collections::{BTreeMap, BTreeSet};

use super::{Act, Source, Sources};
use crate::base::format::FormatVersion;
use crate::base::id::{EvidenceId, MemoryId, Principal};
use crate::base::scope::Scope;
use crate::base::time::Millis;
use crate::federation::{Record, RecordKey, RevisionId, Value};
use crate::graph::memory::{Evidence, Memory};
use crate::state::tables::typed::TenantRows;

/// No memory has this ID. Its former evidence names the writer of each deleted copy, under that copy's ID, because a peer's backup
/// may have the copy without any evidence.
pub(crate) const DELETED_COPIES: MemoryId = MemoryId::from_bytes([0; 16]);

/// A copy's ID is a UUIDv7 with the time of its edit, which follows the making of its original. `None` for most other memories.
pub(crate) fn edited_at(copy: &Sources) -> Option<Millis> {
    let id = u128::from_be_bytes(copy.memory.id.bytes());
    let time = i64::try_from(id >> 80).ok().map(Millis);
    time.filter(|at| (id >> 76) & 0xf == 7 && *at > copy.memory.recorded_at)
}

/// After a rollback, only the time of an edit may be left.
fn wrote(source: &Source, copy: &Sources) -> bool {
    if source.evidence.text.is_empty() {
        return source.act == Act::Edit && Some(source.evidence.observed_at) == edited_at(copy);
    }
    source.quotes(copy.first_wording())
}

/// Those of these memories and of its neighbours that were made with it, as a copy and its original were.
fn relatives(rows: TenantRows<'_>, memory: &Memory, known: impl Iterator<Item = MemoryId>) -> BTreeSet<MemoryId> {
    let links = rows
        .links_at(memory.id, usize::MAX)
        .into_iter()
        .chain(rows.trashed_links(memory.id));
    let mut ids: BTreeSet<_> = links.map(|link| link.other_end(memory.id)).chain(known).collect();
    ids.retain(|id| {
        let other = rows.live_or_trashed(|rows| rows.memory(*id));
        other.is_some_and(|other| other.recorded_at == memory.recorded_at)
    });
    ids
}

/// The ID of the original, until the copy is edited or deleted.
fn named_original(record: &Record, copy: MemoryId) -> Option<MemoryId> {
    match record.value()? {
        Value::Memory(original) if original.id != copy => Some(original.id),
        _ => None,
    }
}

/// The memories of which this may be a copy.
fn originals(rows: TenantRows<'_>, copy: &Sources) -> Vec<Sources> {
    let Some((at, record)) = edited_at(copy).and_then(|at| Some((at, rows.record(RecordKey::Memory(copy.memory.id))?)))
    else {
        return Vec::new();
    };
    let ids = match named_original(&record, copy.memory.id) {
        Some(original) => vec![rows.follow(original)],
        None => Vec::from_iter(relatives(rows, &copy.memory, std::iter::empty())),
    };
    ids.into_iter()
        .filter(|original| *original != copy.memory.id)
        .filter_map(|original| Sources::read_own(rows, original))
        .filter(|original| edited_at(original).is_none_or(|other| other < at))
        .collect()
}

/// The memories that may be copies of this one.
fn copies(rows: TenantRows<'_>, original: &Memory) -> impl Iterator<Item = Sources> {
    let known = revisions(rows, original.id).map(|revision| revision.conflict_copy(original.id));
    let ids = relatives(rows, original, known).into_iter();
    ids.filter_map(move |copy| Sources::read(rows, copy))
}

/// All that `next` leads to, each once and newest first.
fn reachable(start: &Sources, next: impl Fn(&Sources) -> Vec<Sources>) -> Vec<Sources> {
    let (mut found, mut open) = (BTreeMap::new(), next(start));
    while let Some(one) = open.pop() {
        if let Entry::Vacant(place) = found.entry((edited_at(&one), one.memory.id)) {
            open.extend(next(place.insert(one)));
        }
    }
    found.into_values().rev().collect()
}

/// The originals of a copy, and theirs. The first memory of them all comes last.
pub(crate) fn ancestors(rows: TenantRows<'_>, copy: &Sources) -> Vec<Sources> {
    reachable(copy, |copy| originals(rows, copy))
}

/// The copies of a memory, and theirs. Each comes before its original.
pub(crate) fn descendants(rows: TenantRows<'_>, original: &Sources) -> Vec<Sources> {
    reachable(original, |original| {
        copies(rows, &original.memory)
            .filter(|copy| edited_at(copy) > edited_at(original))
            .collect()
    })
}

/// The source of the original that wrote a copy. `None` if it may be that of several authors.
pub(super) fn lost_edit(rows: TenantRows<'_>, copy: &Sources) -> Option<Source> {
    let at = edited_at(copy).filter(|_| rows.format() >= FormatVersion::FIFTH)?;
    let record = rows.record(RecordKey::Memory(copy.memory.id))?;
    let mut edits: Vec<Source> = originals(rows, copy)
        .into_iter()
        .flat_map(|original| original.all)
        .filter(|source| source.act == Act::Edit && wrote(source, copy))
        .collect();
    // Evidence has only the beginning of a long text, so the time decides where it can.
    if edits.iter().any(|edit| edit.evidence.observed_at == at) {
        edits.retain(|edit| edit.evidence.observed_at == at);
    }
    let Some(edit) = edits.pop() else {
        return peers_edit(rows, copy, &record);
    };
    let is_alone = edits.iter().all(|other| other.evidence.author == edit.evidence.author);
    is_alone.then_some(edit)
}

/// A peer that has seen its edit lose never sends that evidence. The edit is then known only as that site's.
fn peers_edit(rows: TenantRows<'_>, copy: &Sources, record: &Record) -> Option<Source> {
    named_original(record, copy.memory.id)?;
    let revision = &record.winner()?.id;
    let evidence = Evidence {
        id: EvidenceId::from_bytes(copy.memory.id.bytes()),
        turn: None,
        scope: Scope {
            project: copy.memory.scope.project.clone(),
            ..Scope::default()
        },
        text: String::new(),
        observed_at: revision.stamp.wall,
        author: Principal(format!("site:{}", revision.site)),
    };
    (revision.site != rows.feed_state()?.site).then_some(Source::edit(evidence))
}

/// Whether a memory is a copy, and no evidence is left that says who wrote it.
pub(crate) fn has_unknown_writer(rows: TenantRows<'_>, copy: &Sources) -> bool {
    let (id, at) = (copy.memory.id, edited_at(copy));
    let is_copy = |record: Record| {
        named_original(&record, id).is_some()
            || (at.is_some() && (copy.is_trashed || record.generation > 0))
            || record.superseded.iter().any(|first| Some(first.stamp.wall) == at)
    };
    let is_first =
        |source: &Source| source.evidence.turn.is_some() || (source.act != Act::Annotation && wrote(source, copy));
    let mut known = copy
        .all
        .iter()
        .filter(|source| source.evidence.id.bytes() != id.bytes());
    !known.any(is_first) && rows.record(RecordKey::Memory(id)).is_some_and(is_copy)
}

fn revisions(rows: TenantRows<'_>, id: MemoryId) -> impl Iterator<Item = RevisionId> {
    let record = rows.record(RecordKey::Memory(id)).into_iter();
    record.flat_map(|record| record.heads.into_iter().map(|head| head.id).chain(record.superseded))
}

/// The copies of selected edits that were deleted for good, and that a backup could still bring back.
pub(crate) fn deleted(rows: TenantRows<'_>, original: &Sources, leaves: &dyn Fn(&Source) -> bool) -> Vec<MemoryId> {
    let id = original.memory.id;
    let is_selected = |revision: &RevisionId| {
        let mut edits = original.all.iter().filter(|source| source.act == Act::Edit);
        edits.any(|edit| edit.evidence.observed_at == revision.stamp.wall && leaves(edit))
    };
    let copies = revisions(rows, id)
        .filter(is_selected)
        .map(|revision| revision.conflict_copy(id));
    copies.filter(|copy| may_be_in_backup(rows, *copy)).collect()
}

/// As [`deleted`], for the copies of these authors whose original may be gone too.
pub(crate) fn deleted_of(rows: TenantRows<'_>, is_author: &dyn Fn(&Principal) -> bool) -> Vec<MemoryId> {
    let edits = rows.former_evidence(DELETED_COPIES.into()).into_iter();
    let theirs = edits.filter(|(_, edit)| is_author(&edit.author));
    let copies = theirs.map(|(_, edit)| MemoryId::from_bytes(edit.id.bytes()));
    copies.filter(|copy| may_be_in_backup(rows, *copy)).collect()
}

fn may_be_in_backup(rows: TenantRows<'_>, copy: MemoryId) -> bool {
    rows.tombstone(copy).is_some() && rows.trash_entry(copy).is_none() && !rows.was_erased(copy)
}

/// The copies of a memory whose edit `leaves` selects.
pub(crate) fn written_by(rows: TenantRows<'_>, original: &Sources, leaves: &dyn Fn(&Source) -> bool) -> Vec<Sources> {
    let all = &original.all;
    let selected: Vec<&Source> = all
        .iter()
        .filter(|source| source.number > 0 && source.act != Act::Annotation && leaves(source))
        .collect();
    if selected.is_empty() {
        return Vec::new();
    }
    let is_selected = |copy: &Sources| {
        let is_its = |source: &Source| match copy.lost_edit() {
            Some(edit) => edit.evidence.id == source.evidence.id,
            // With another writer of the same words, it stays for review.
            None => {
                wrote(source, copy)
                    && all
                        .iter()
                        .all(|other| other.act != Act::Edit || !wrote(other, copy) || leaves(other))
            }
        };
        selected.iter().copied().any(is_its)
    };
    copies(rows, &original.memory).filter(is_selected).collect()
}
