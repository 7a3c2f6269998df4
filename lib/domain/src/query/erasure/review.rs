//! The memories that an erasure's report names: every one that is not wholly the erased party's and that the erasure may concern.
//! This asks who appears in a memory, and never who wrote which text. Apply does not use the lists.

use std::collections::BTreeSet;

use super::contribution::{NOBODY, without};
use super::search::{Found, Search};
use super::select::Cursor;
use crate::base::id::{MemoryId, Principal};
use crate::base::kind::Confidence;
use crate::base::owner::person_of;
use crate::base::removal_flag::RemovalFlag;
use crate::base::time::Millis;
use crate::federation::{RecordKey, site_of};
use crate::governance::erasure::Target;
use crate::governance::erasure::record::{Name, SelectorKind};
use crate::governance::repositories::ALL;
use crate::graph::attributes::Provenance;
use crate::graph::memory::{ChangeReason, Memory, Version};
use crate::graph::removal::RemovalKey;
use crate::query::erasure::records::stored_at;
use crate::query::ownership::{Act, Sources, conflict_copy};
use crate::query::trash::{FIRST_ID, LAST_ID};
use crate::state::curation::is_curated;
use crate::state::tables::typed::TenantRows;
use crate::state::tables::{Form, TenantKey};

const PAGE: usize = 64;
/// The newest memories of one label or text among which copies are sought.
const ALIKE_MAX: usize = 32;

/// Whether a memory has the evidence that was made together with this ID, if it is a UUIDv7. A conflict copy and a memory that was
/// split off begin with somebody else's text, and have none. An imported ID is a hash.
fn has_first_evidence(sources: &Sources, id: MemoryId) -> bool {
    let id = u128::from_be_bytes(id.bytes());
    let made_at = i64::try_from(id >> 80).unwrap_or_default();
    // The clock may tick between the two IDs.
    let mut own = sources.all.iter().filter(|source| source.number > 0);
    (id >> 76) & 0xf != 7 || own.any(|source| (made_at..=made_at + 1).contains(&stored_at(&source.evidence).0))
}

/// Whether somebody may have given it text without appearing in it.
fn is_incomplete(rows: TenantRows<'_>, sources: &Sources) -> bool {
    let memory = &sources.memory;
    // A peer that shares no turns keeps their evidence, and its own report covers it.
    let is_peers_sentence = memory.attributes.has(Provenance::Extracted)
        && site_of(&memory.author).is_some()
        && conflict_copy::edited_at(sources).is_none();
    memory.evidence_count > Memory::EVIDENCE_KEPT_MAX
        || !(is_peers_sentence || has_first_evidence(sources, memory.id))
        || (is_curated(memory) && sources.quotation().is_none())
        || conflict_copy::has_unknown_writer(rows, sources)
}

/// The ID of each memory that was merged by hand, with the memory that it is now part of.
fn merges(rows: TenantRows<'_>) -> impl Iterator<Item = (MemoryId, Sources)> {
    let next = move |page: &Vec<(MemoryId, MemoryId)>| Some(rows.redirects_after(Some(page.last()?.0), PAGE));
    let pages = std::iter::successors(Some(rows.redirects_after(None, PAGE)), next);
    pages
        .flatten()
        .filter_map(move |(merged, into)| Some((merged, Sources::read(rows, rows.follow(into))?)))
}

/// The memories into which an incomplete one was merged.
fn incomplete_by_merge(rows: TenantRows<'_>) -> Vec<Memory> {
    merges(rows)
        .filter(|(merged, all)| !has_first_evidence(all, *merged))
        .map(|(_, all)| all.memory)
        .collect()
}

/// A merge drops the versions that showed an erasure's rewriting.
fn merged_after_an_erasure(rows: TenantRows<'_>) -> impl Iterator<Item = Memory> {
    let first = rows
        .erasure_records(None, usize::MAX)
        .0
        .iter()
        .map(|record| record.at)
        .min();
    let is_later = move |version: &Version| {
        version.reason == ChangeReason::Merge && first.is_some_and(|at| version.replaced_at > at)
    };
    merges(rows)
        .filter(move |(_, all)| all.versions.iter().any(is_later))
        .map(|(_, all)| all.memory)
}

/// What somebody gives to a memory at another site is not sent once the memory has been deleted or merged here.
fn may_differ_at_a_peer(rows: TenantRows<'_>, sources: &Sources) -> bool {
    let was_merged = sources
        .versions
        .iter()
        .any(|version| version.reason == ChangeReason::Merge);
    (sources.is_trashed || was_merged) && rows.record(RecordKey::Memory(sources.memory.id)).is_some()
}

/// Who has changed a memory or given it a wording, apart from its evidence.
fn editors(sources: &Sources) -> impl Iterator<Item = &Principal> {
    let of_aliases = sources.memory.aliases.iter().map(|alias| &alias.author);
    of_aliases.chain(sources.versions.iter().map(|version| &version.replaced_by))
}

/// Who has drawn or settled a link of a memory by hand.
fn linkers(rows: TenantRows<'_>, id: MemoryId) -> impl Iterator<Item = Principal> {
    let links = rows.links_at(id, usize::MAX).into_iter().chain(rows.trashed_links(id));
    links.flat_map(|link| {
        let author = Some(link.author).filter(|_| link.confidence == Confidence::Explicit);
        author
            .into_iter()
            .chain(link.resolution.and_then(|resolution| resolution.by))
    })
}

/// Applying a line to every repository stores it again under its label, in the name of whoever does that.
fn copies_for_the_team(rows: TenantRows<'_>, original: &Memory) -> BTreeSet<MemoryId> {
    let (statement, mut copies) = (&original.statement, BTreeSet::new());
    for key in ["", ALL] {
        for (form, fingerprint) in [(Form::Label, statement.label), (Form::Exact, statement.exact)] {
            let alike =
                rows.newest_with_fingerprint(key, form, fingerprint, ALIKE_MAX, |other| other.id != original.id);
            copies.extend(alike.iter().map(|other| other.id));
        }
    }
    copies
}

impl Search<'_> {
    /// Lists a memory if that is due. `is_changed` says that the erasure has found something of its own there.
    pub(super) fn list(&self, rows: TenantRows<'_>, sources: &Sources, is_changed: bool, found: &mut Found) {
        let memory = &sources.memory;
        let takes = |target: &Target| match target {
            Target::Memory(id) => *id == memory.id,
            Target::Contribution(erased) => {
                erased.edits.memory == memory.id && without(rows, sources, erased).lacks_wording
            }
            _ => false,
        };
        let goes = is_changed && found.targets.iter().any(takes);
        let is_listed = if self.names().all(|name| matches!(name, Name::Memory(_))) {
            // A text or an ID takes a memory whoever has written it.
            goes
        } else if self.names().all(|name| matches!(name, Name::Project(_))) {
            false
        } else if !goes && super::sections::is_projects_text(rows, sources) {
            // Its words are the file's, and the report names its source.
            false
        } else {
            let is_concerned = is_changed || self.appears_in(sources);
            (is_concerned && (self.has_others(rows, sources) || may_differ_at_a_peer(rows, sources)))
                || ((is_concerned || self.may_reach(memory)) && is_incomplete(rows, sources))
        };
        if goes && (found.review.remove(&memory.id) || is_listed) {
            found.removed.insert(memory.id);
        } else if is_listed && !found.removed.contains(&memory.id) {
            found.review.insert(memory.id);
        }
    }

    /// Lists the memories that targets from this position on change.
    pub(super) fn list_targets(&self, rows: TenantRows<'_>, first: usize, found: &mut Found) {
        let id_of = |target: &Target| match target {
            Target::Memory(id) | Target::Evidence(id, _) | Target::Merges(id, _) => Some(*id),
            Target::Contribution(erased) => Some(erased.edits.memory),
            Target::Edits(edits) => Some(edits.memory),
            _ => None,
        };
        let ids: BTreeSet<MemoryId> = found.targets.iter().skip(first).filter_map(id_of).collect();
        for sources in ids.into_iter().filter_map(|id| Sources::read(rows, id)) {
            self.list(rows, &sources, true, found);
            // A search for a text reads the copies themselves.
            if !self.is_textual() {
                let mut copies = copies_for_the_team(rows, &sources.memory);
                copies.retain(|id| !found.review.contains(id) && !found.targets.contains(&Target::Memory(*id)));
                found
                    .review
                    .extend(copies.into_iter().filter(|id| !self.takes(rows, *id)));
            }
        }
    }

    pub(super) fn list_merges(&self, rows: TenantRows<'_>, found: &mut Found) {
        if self
            .names()
            .any(|name| matches!(name, Name::Author(_) | Name::Session { .. }))
        {
            let reached = incomplete_by_merge(rows)
                .into_iter()
                .filter(|memory| self.may_reach(memory));
            found.review.extend(reached.map(|memory| memory.id));
        }
    }

    fn appears_in(&self, sources: &Sources) -> bool {
        self.origin(&sources.memory.scope, &sources.memory.author)
            || sources
                .all
                .iter()
                .any(|source| self.origin(&source.evidence.scope, &source.evidence.author))
            || editors(sources).any(|author| self.is_author(author))
    }

    /// A change or a link has no session, so it counts for a session if its author has spoken there.
    fn has_others(&self, rows: TenantRows<'_>, sources: &Sources) -> bool {
        let memory = &sources.memory;
        // An annotation has the scope of its memory, whoever made it.
        let (annotations, given): (Vec<_>, Vec<_>) =
            sources.all.iter().partition(|source| source.act == Act::Annotation);
        let evidence = given
            .iter()
            .map(|source| (&source.evidence.scope, &source.evidence.author));
        let (erased, others): (Vec<_>, Vec<_>) = evidence
            .chain([(&memory.scope, &memory.author)])
            .partition(|(scope, author)| self.origin(scope, author));
        let is_other = |author: &Principal| !self.is_author(author) && erased.iter().all(|(_, own)| *own != author);
        !others.is_empty()
            || annotations.iter().any(|source| is_other(&source.evidence.author))
            || editors(sources).any(is_other)
            || linkers(rows, memory.id).any(|author| is_other(&author))
    }

    /// Whether the erased party could have written to a memory's project. A leaver's personal projects are erased whole.
    fn may_reach(&self, memory: &Memory) -> bool {
        let key = memory.scope.project_key();
        self.names().any(|name| match name {
            Name::Session {
                project: Some(project), ..
            } => *project == key,
            Name::Session { .. } | Name::Author(_) => person_of(&key).is_none(),
            _ => false,
        })
    }
}

impl TenantRows<'_> {
    /// The time of the latest erasure that can leave memories to review. One by text takes whole memories.
    pub(crate) fn last_erasure_by_name(&self) -> Millis {
        let (records, ..) = self.erasure_records(None, usize::MAX);
        let by_name = records.iter().filter(|record| record.kind == SelectorKind::Name);
        by_name.map(|record| record.at).max().unwrap_or_default()
    }

    /// Leaves out the memories that an administrator has reviewed since then.
    pub fn keep_unreviewed(&self, ids: &mut BTreeSet<MemoryId>) {
        let erased_at = self.last_erasure_by_name();
        ids.retain(|id| !self.has_flag(RemovalFlag::Reviewed(*id, erased_at)));
    }
}

/// Adds the memories after `cursor` that an erasure has rewritten, or whose contributors are incomplete. Returns where to continue.
pub fn earlier_page(rows: TenantRows<'_>, cursor: Cursor, found: &mut BTreeSet<MemoryId>) -> Option<Cursor> {
    let is_shared = |memory: &Memory| person_of(&memory.scope.project_key()).is_none();
    let (ids, next): (Vec<MemoryId>, _) = match cursor {
        Cursor::Memories(after) => {
            let ids: Vec<MemoryId> = rows
                .memories_after(after, PAGE)
                .iter()
                .map(|memory| memory.id)
                .collect();
            let next = ids
                .last()
                .map_or(Cursor::Trash(None), |last| Cursor::Memories(Some(*last)));
            (ids, Some(next))
        }
        Cursor::Trash(after) => {
            let mut page = rows.indexed(
                RemovalKey::Entry(after.unwrap_or(FIRST_ID)),
                RemovalKey::Entry(LAST_ID),
                PAGE,
            );
            page.retain(|id| Some(*id) != after);
            let memory_of = |key| {
                if let TenantKey::Memory(id) = key {
                    Some(id)
                } else {
                    None
                }
            };
            let ids = page.iter().filter_map(|id| memory_of(rows.trash_entry(*id)?.key));
            (ids.collect(), page.last().map(|last| Cursor::Trash(Some(*last))))
        }
        _ => {
            found.extend(
                incomplete_by_merge(rows)
                    .into_iter()
                    .filter(is_shared)
                    .map(|memory| memory.id),
            );
            found.extend(merged_after_an_erasure(rows).filter(is_shared).map(|memory| memory.id));
            return Some(Cursor::Memories(None));
        }
    };
    for sources in ids.into_iter().filter_map(|id| Sources::read(rows, id)) {
        let mut versions = sources.versions.iter();
        let was_rewritten = versions.any(|one| one.reason == ChangeReason::Import && one.replaced_by.0 == NOBODY);
        // A note that a person has edited may still have words of a source that is gone.
        let is_edited_note = is_curated(&sources.memory) && !sources.is_rewording();
        if was_rewritten || (is_shared(&sources.memory) && (is_edited_note || is_incomplete(rows, &sources))) {
            found.insert(sources.memory.id);
        }
    }
    next
}
