//! What a peer's removals mean here beyond its tombstones, and the eviction of a peer. From format 5.

use std::collections::BTreeSet;

use super::Cause;
use super::generations::Renewal;
use super::records::Records;
use crate::apply::contribution::attribute_peers_edit;
use crate::apply::removal;
use crate::apply::transaction::section_rows;
use crate::base::format::FormatVersion;
use crate::base::id::{ErasedId, MemoryId};
use crate::base::removal_flag::RemovalFlag;
use crate::base::time::Millis;
use crate::federation::{Record, RecordKey, Revision, Value};
use crate::governance::erasure::record::{ErasureRecord, SelectorKind};
use crate::graph::attributes::Provenance;
use crate::graph::hidden::HiddenSpans;
use crate::graph::memory::{Evidence, Memory, Version};
use crate::graph::removal::{HiddenPassages, RemovalCause, RemovalKey};
use crate::graph::section::{ErasedParts, FolderImport, project_digest};
use crate::query::erasure::contribution::without_peers_edit;
use crate::query::erasure::records::ErasedNames;
use crate::query::ownership::{Act, Sources, is_evicted};
use crate::state::recovery::RemovalRow;

impl Records<'_, '_> {
    /// A batch tells a peer of an erasure by text. Repeating the last record makes one, even if that erasure found nothing.
    pub(super) fn announce_search(&mut self) {
        let rows = self.tx.rows();
        if self.tx.format >= FormatVersion::FIFTH
            && self.tx.removing.screens_undo.contains(&SelectorKind::Text)
            && let Some((_, key, _)) = rows.feed_entries(self.state.head.saturating_sub(1), 1).pop()
        {
            self.repeat_if(key, |_| true);
        }
    }

    pub(super) fn note_search(&mut self, peer: &str, at: Millis) {
        removal::put_erasure(self.tx, ErasureRecord::plain(SelectorKind::PeerText, peer, at));
        removal::undo::before_erasure(self.tx);
        self.tx.removing.screens_undo.insert(SelectorKind::PeerText);
    }

    /// What the erasure of live evidence at a peer means for this site's copy of its memory.
    pub(super) fn follow_erasure(&mut self, id: MemoryId, erased: Evidence) {
        removal::drop_copy(self.tx, id, &erased);
        let rows = self.tx.rows();
        if !self.renewed.contains_key(&id)
            && without_peers_edit(rows, id, &erased).is_some_and(|left| left.lacks_wording)
            && let Some(memory) = rows.memory(id)
        {
            removal::undo::before_erasure(self.tx);
            removal::drop_unclean(self.tx, &memory);
            self.enqueue(RecordKey::Memory(id));
            self.enqueue_dependents(id.bytes());
            self.project();
        } else if attribute_peers_edit(self.tx, id, erased) {
            // Only this site's versions can still undo the edit, so they outlive the peer's new generation.
            self.renewed.remove(&id);
        }
    }

    /// The memories whose label, tags or metadata were changed here by an author whom a peer has erased. Only this site's versions
    /// say what that change was, so they outlive the peer's new generation, until the erasure runs here.
    pub(super) fn awaiting_own_erasure(&self) -> BTreeSet<MemoryId> {
        let is_annotation = |id: MemoryId, erased: &Evidence| {
            // Otherwise it went only because it quotes somebody else's erased text.
            let is_alone = |(of, other): &(MemoryId, Evidence)| *of != id || other.author == erased.author;
            let is_its = |one: &Version| one.replaced_by == erased.author && one.replaced_at == erased.observed_at;
            erased.id.act() == Some(Act::Annotation)
                && matches!(self.renewed.get(&id), Some(Renewal::Edited(_)))
                && self.erased_evidence.iter().all(is_alone)
                && self.tx.rows().versions(id, usize::MAX).iter().any(is_its)
        };
        let annotations = self
            .erased_evidence
            .iter()
            .filter(|(id, erased)| is_annotation(*id, erased));
        annotations.map(|(id, _)| *id).collect()
    }

    /// A peer may hide what it could also delete.
    pub(super) fn hide(&mut self, peer: &str, all: &[HiddenPassages]) {
        let sharing = self.tx.rows().sharing(peer);
        for passages in all
            .iter()
            .filter(|passages| sharing.of_project(&passages.project_key).receive)
        {
            let rows = self.tx.rows();
            let turn = rows.live_or_trashed(|rows| rows.turn_row(passages.turn));
            if turn.is_none_or(|turn| turn.scope.project_key() == passages.project_key) {
                removal::hide_passages(self.tx, passages);
            }
        }
    }

    /// The same from format 8. The memories still have their evidence, because their tombstones follow.
    pub(super) fn hide_spans(&mut self, peer: &str, deleted: &[MemoryId], all: &[HiddenSpans]) {
        let sharing = self.tx.rows().sharing(peer);
        for id in deleted {
            let Some(memory) = self.tx.rows().memory(*id) else {
                continue;
            };
            let project = memory.scope.project_key();
            if sharing.of_project(&project).receive {
                removal::hide_sources(self.tx, &memory);
                crate::apply::sections::note_peers_deletion(self.tx, &memory);
                self.tx
                    .set_flag(RemovalFlag::StatementDeleted(&project, memory.statement.exact));
            }
        }
        for hidden in all {
            let turn = self.tx.rows().live_or_trashed(|rows| rows.turn_row(hidden.turn));
            if turn.is_none_or(|turn| sharing.of_project(&turn.scope.project_key()).receive) {
                removal::hide_spans(self.tx, hidden);
            }
        }
        self.send_hidden_spans();
    }

    /// A peer may mark the sections that it could also erase. The project is the one that this site knows, whatever the peer says.
    pub(super) fn mark_parts(&mut self, peer: &str, all: &[ErasedParts]) {
        let sharing = self.tx.rows().sharing(peer);
        for parts in all {
            let rows = self.tx.rows();
            let scope = rows.memory(parts.section).map(|memory| memory.scope);
            let scope = scope.or_else(|| Some(rows.tombstone(parts.section)?.of?.scope));
            if let Some(scope) = scope.filter(|scope| sharing.of_project(&scope.project).receive) {
                let project = project_digest(&scope.project_key());
                let mut parts = ErasedParts {
                    project,
                    ..parts.clone()
                };
                // The marks arrive before the tombstone, so an erasure that is already here is another one, which they must not weaken.
                if rows.has_flag(RemovalFlag::erased(parts.section)) {
                    parts.is_searched &= rows.has_flag(RemovalFlag::SectionSearched(parts.section));
                    parts.spares_body &= rows.has_flag(RemovalFlag::OnlyHistoryErased(parts.section));
                    parts.text = parts.text.filter(|_| rows.erased_parts(parts.section).is_some());
                }
                section_rows::mark_parts(self.tx, &parts);
            }
        }
    }

    /// An unchanged folder sends no records, so retention here would take what the peer keeps in step.
    pub(super) fn note_imports(&mut self, peer: &str, all: &[FolderImport]) {
        for import in all {
            if self.tx.rows().is_new_import(peer, import) {
                let at = import.at.min(self.tx.now);
                let key = RemovalKey::FolderImported(import.project, import.source);
                removal::put(self.tx, key, RemovalRow::Time(at));
            }
        }
    }

    /// A turn's spans travel beside its record, so that is offered again.
    pub(super) fn send_hidden_spans(&mut self) {
        for turn in std::mem::take(&mut self.tx.removing.hidden) {
            self.repeat_if(RecordKey::Turn(turn), |record| !record.is_deleted());
        }
    }

    /// A memory is judged before its evidence goes, which may be on an earlier page than its own record.
    pub(super) fn evict_unsupported(&mut self, peer: &str, keys: &[RecordKey]) {
        self.cause = Cause::Eviction;
        let rows = self.tx.rows();
        let resting_on = |key: &RecordKey| match key {
            RecordKey::Turn(id) => rows.turn_row(*id).map(|turn| turn.memories),
            RecordKey::Evidence(_) => rows.record(*key).map(|record| record.references()),
            _ => None,
        };
        let memories = keys.iter().filter_map(resting_on).flatten().map(RecordKey::Memory);
        let all = memories
            .chain(keys.iter().copied())
            .filter_map(|key| Some((key.item()?, rows.record(key)?)));
        let evicted: Vec<(ErasedId, Record)> = all.filter(|(_, record)| is_evicted(rows, record, peer)).collect();
        let mut replaced = Vec::new();
        for (id, record) in evicted {
            for project in &record.projects {
                removal::put_erasure(
                    self.tx,
                    ErasureRecord::plain(SelectorKind::Eviction, project, Millis(0)),
                );
            }
            if let RecordKey::Memory(id) = record.key {
                let links = self.tx.rows().links_at(id, usize::MAX).into_iter();
                replaced.extend(
                    links
                        .filter(|link| link.resolution.is_some())
                        .map(|link| link.other_end(id)),
                );
            }
            removal::evict(self.tx, id);
            self.delete(record.key);
        }
        self.project();
        replaced.into_iter().for_each(|id| self.enqueue(RecordKey::Memory(id)));
    }

    /// What an evicted memory had replaced is current again. No record says so, because other sites keep the replacement.
    pub(super) fn reopen_if_evicted(&self, memory: &mut Memory) {
        let winner = memory.superseded_by.filter(|_| self.tx.format >= FormatVersion::FIFTH);
        if winner
            .and_then(|id| self.tx.rows().removal(id))
            .is_some_and(|removal| removal.cause == RemovalCause::Evicted)
        {
            memory.valid_to = None;
        }
    }

    /// Whether an item that a peer brings back may have something that an erasure by name meant here.
    pub(super) fn returns_erased(&self, id: ErasedId, record: &Record) -> bool {
        let rows = self.tx.rows();
        let has_dropped_wording = |head: &Revision| {
            matches!(&head.value, Value::Memory(memory) if rows.awaits_wording(memory.id)
                && rows.has_flag(RemovalFlag::WordingDropped(memory.id, &memory.content)))
        };
        if record.heads.iter().any(has_dropped_wording) {
            return true;
        }
        let removal = rows.removal(id).filter(|removal| removal.cause.uses_trash());
        let Some((removal, names)) =
            removal.and_then(|removal| Some((removal.clone(), ErasedNames::of(rows, removal.at)?)))
        else {
            return false;
        };
        let is_erased = |value: &Value| match value {
            Value::Turn(turn) => names.cover(&turn.scope, &turn.author, turn.recorded_at),
            Value::Memory(memory) => match Sources::read(rows, memory.id) {
                // An erasure has changed this site's copy, and the peer's is older.
                Some(own) => own.memory.version > removal.version && own.memory.updated_at > memory.updated_at,
                // A record does not say who edited or repeated a memory, or whom a note quotes.
                None => {
                    // This site dropped its copy when the peer erased a part of its own.
                    let is_cleaned = rows.has_flag(RemovalFlag::VersionErased(memory.id, removal.version));
                    let has_other_sources = removal.version > 1
                        || memory.updated_at > memory.recorded_at
                        || memory.attributes.has(Provenance::Curated);
                    names.cover(&memory.scope, &memory.author, memory.recorded_at)
                        || (has_other_sources && !is_cleaned && rows.last_erasure(SelectorKind::Name) >= removal.at)
                }
            },
            _ => false,
        };
        record.heads.iter().any(|head| is_erased(&head.value))
    }
}
