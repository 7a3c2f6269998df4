//! Brings a deleted memory or turn back under its ID, at every site.
//!
//! Berlin and Lisbon share a note. Ana deletes the note in Berlin, and restores it from the trash an hour later. Within one record, a
//! deletion wins over every revision, so Lisbon would keep the note deleted. The restore therefore starts *generation* 1 of the record,
//! which replaces all of generation 0, its deletion included. Lisbon ends with the same note whether or not it ever saw the deletion.
//!
//! * A memory's *parts* are the records of its attributes, its validity and its merge. They have the memory's generation, and a link has
//!   the sum of those of its ends. So what Lisbon changed in generation 0 is void, and `discard_outdated` deletes it.
//! * An erasure wins over every generation. If Lisbon has erased the note, it ignores Berlin's restore.
//! * Erasing one edit of a note starts a generation too, because that is the only way to make a peer drop a revision that has won.
//!
//! In Berlin, `capture_revivals` writes the new generation. In Lisbon, `receive_generation` decides whether the note returns, and
//! `finish_renewals` mends what only Lisbon has of it.

use std::collections::BTreeSet;

use super::capture::key_of;
use super::records::Records;
use crate::apply::removal;
use crate::base::format::FormatVersion;
use crate::base::id::{ErasedId, Item, LinkId, MemoryId};
use crate::base::removal_flag::RemovalFlag;
use crate::federation::{FederationKey, Record, RecordKey, Value};
use crate::graph::attributes::Annotated;
use crate::graph::change::ChangeKind;
use crate::graph::memory::{ChangeReason, Memory, Version};
use crate::graph::removal::RemovedKind;
use crate::graph::transcript::Turn;
use crate::state::tables::typed::TenantRows;
use crate::state::tables::{Row, TenantKey};

/// Why a peer began a new generation of a memory.
pub(super) enum Renewal {
    /// It erased an edit, or may have. Backups must not bring back the versions up to this one.
    Edited(u32),
    /// It undid a deletion. These versions were in this site's trash, newest first, and from format 5 the state that followed them.
    Restored(Vec<Version>, Option<Box<Version>>),
}

impl Records<'_, '_> {
    pub(super) fn is_at_least_format_4(&self) -> bool {
        self.tx.format >= FormatVersion::FOURTH
    }

    /// The generation in which a record is written now.
    pub(super) fn generation_of(&self, key: RecordKey) -> u32 {
        let stored = |key| self.tx.rows().record(key).map_or(0, |record| record.generation);
        match key {
            _ if !self.is_at_least_format_4() => 0,
            RecordKey::Evidence(_) => 0,
            RecordKey::Link(source, _, target) => {
                stored(RecordKey::Memory(source)).saturating_add(stored(RecordKey::Memory(target)))
            }
            _ => stored(key.memory().map_or(key, RecordKey::Memory)),
        }
    }

    /// Records the items that a local command brought back, and their links.
    pub(super) fn capture_revivals(&mut self) {
        let mut links = BTreeSet::new();
        for item in std::mem::take(&mut self.tx.revived) {
            let rows = self.tx.rows();
            let (key, value) = match item {
                Item::Memory(id) => (RecordKey::Memory(id), rows.memory(id).map(Value::of_memory)),
                Item::Turn(id) => {
                    let bare = |turn| {
                        Value::Turn(Box::new(Turn {
                            text: String::new(),
                            memories: Vec::new(),
                            ..turn
                        }))
                    };
                    (RecordKey::Turn(id), rows.turn_row(id).map(bare))
                }
            };
            let Some((old, value)) = self.get(key).zip(value) else {
                continue;
            };
            links.extend(
                key.memory()
                    .into_iter()
                    .flat_map(|id| rows.links_at(id, usize::MAX))
                    .map(|link| key_of(&link)),
            );
            self.write_in(old.generation.saturating_add(1), key, old.projects.clone(), value);
            self.renew(key);
            if let Item::Memory(id) = item {
                self.record_sentence(id, old.projects);
            }
        }
        links.into_iter().for_each(|key| self.capture_link(key, None));
    }

    fn renew(&mut self, key: RecordKey) {
        self.tx.delete(TenantKey::Federation(FederationKey::Reach(key)));
        key.item()
            .into_iter()
            .for_each(|id| self.enqueue_dependents(id.bytes()));
    }

    pub(super) fn send_late_erasures(&mut self) {
        for key in std::mem::take(&mut self.tx.erased_late) {
            self.send_again(key);
        }
    }

    /// Prepares for a peer's record of a memory or turn. Returns false if it is to be ignored.
    pub(super) fn receive_generation(&mut self, record: &mut Record, is_erasure: bool) -> bool {
        let (item, id): (_, ErasedId) = match record.key {
            RecordKey::Memory(id) => (Item::Memory(id), id.into()),
            RecordKey::Turn(id) => (Item::Turn(id), id.into()),
            _ => return true,
        };
        let known = self.generation_of(record.key);
        // An erasure ends every generation.
        if is_erasure && record.is_deleted() {
            record.generation = record.generation.max(known);
        }
        if record.generation <= known {
            return record.generation == known;
        }
        if self.tx.rows().was_erased(id) {
            return false;
        }
        self.renew(record.key);
        if record.is_deleted() {
            return true;
        }
        let own = self.tx.rows().record(record.key);
        let is_next = record.generation - known == 1;
        let was_deleted = self
            .tx
            .rows()
            .removal(id)
            .is_some_and(|removal| removal.cause.uses_trash());
        // The peer has erased an edit of a note that was deleted here meanwhile. That must not bring the note back.
        let only_erases_an_edit = is_erasure && is_next && was_deleted;
        // The note had left this site's trash when an erasure searched for a text, so the peer's copy may have that text.
        let is_outdated = only_erases_an_edit || self.tx.rows().escaped_search(id);
        if is_outdated {
            removal::purge(self.tx, id);
        }
        if is_outdated || self.returns_erased(id, record) {
            self.cause = super::Cause::Request;
            self.store(record.clone().deleted());
            self.cause = super::Cause::Projection;
            return false;
        }
        if let Item::Memory(id) = item {
            // A generation that this site missed may have been an erasure.
            let renewal = if is_erasure || !is_next {
                Renewal::Edited(
                    self.tx
                        .rows()
                        .memory(id)
                        .filter(|_| is_erasure)
                        .map_or(0, |memory| memory.version),
                )
            } else {
                let read = |trash: TenantRows<'_>| (trash.versions(id, usize::MAX), trash.memory(id));
                let (versions, last) = self.tx.rows().in_trash(read);
                let last = last.filter(|_| self.tx.format >= FormatVersion::FIFTH && !versions.is_empty());
                Renewal::Restored(
                    versions,
                    last.map(|last| Box::new(self.tx.version_of(&last, ChangeReason::Import))),
                )
            };
            self.renewed.insert(id, renewal);
            if is_erasure {
                removal::note_peers_edit(self.tx, id);
                self.tx.set_flag(RemovalFlag::GenerationErased(id, record.generation));
                // An edit that was made here meanwhile stays, as in any conflict.
                if let Some(mut own) = own.filter(|_| is_next) {
                    own.heads.retain(|head| head.id.site == self.state.site);
                    if !own.heads.is_empty() {
                        *record = Record {
                            generation: record.generation,
                            ..own
                        }
                        .merge(record.clone());
                    }
                }
            }
        }
        self.tx.unbury(item);
        self.drop_trashed_evidence(id);
        true
    }

    /// The peer sends the evidence that returns, under new IDs.
    fn drop_trashed_evidence(&mut self, parent: ErasedId) {
        for id in self.tx.rows().trash_dependents(parent) {
            if let Some(entry) = self
                .tx
                .rows()
                .trash_entry(id)
                .filter(|entry| entry.kind == RemovedKind::Evidence)
            {
                if let (TenantKey::Evidence(memory, _), Some(Row::Evidence(evidence))) =
                    (&entry.key, self.tx.rows().trashed(&entry.key))
                    && let Some(span) = evidence.turn.filter(|_| parent == ErasedId::from(*memory))
                {
                    removal::show_source(self.tx, *memory, span.turn);
                }
                removal::purge(self.tx, id);
            }
        }
    }

    /// Deals with what only this site has of the memories that began a generation: versions and unshared links.
    pub(super) fn finish_renewals(&mut self) {
        for (id, renewal) in std::mem::take(&mut self.renewed) {
            let Some(old) = self.tx.rows().memory(id) else { continue };
            match renewal {
                Renewal::Edited(version) => self.forget_history(&old, version),
                Renewal::Restored(mut versions, last) => {
                    // Without it, whoever made the last change here would count as the writer of what the peer brings back.
                    let present = self.tx.version_of(&old, ChangeReason::Import);
                    let differs = |last: &Version| {
                        (&last.label, &last.content, last.annotations())
                            != (&old.label, &old.content, present.annotations())
                    };
                    if let Some(last) = last.filter(|last| differs(last)) {
                        versions.insert(0, *last);
                        versions.truncate(Memory::VERSIONS_KEPT_MAX as usize);
                    }
                    if let Some(newest) = versions.first().filter(|_| old.version == 1) {
                        self.tx.rewrite_memory(Memory {
                            version: newest.version.saturating_add(1),
                            ..old
                        });
                        for version in versions {
                            self.tx
                                .put(TenantKey::Version(id, version.version), Row::Version(Box::new(version)));
                        }
                    }
                }
            }
            self.skip_erased_versions(id);
            for dependent in self.tx.rows().trash_dependents(id.into()) {
                let rows = self.tx.rows();
                let link = rows.in_trash(|trash| trash.link(LinkId::from_bytes(dependent.bytes())));
                if link.is_some_and(|link| rows.record(key_of(&link)).is_none() && link.resolution.is_none())
                    && rows.removal(dependent).is_some_and(|removal| removal.is_dependent)
                {
                    removal::untrash::item(self.tx, dependent);
                }
            }
        }
    }

    /// A memory that returns counts its versions anew, and restores must not take them for the erased ones.
    fn skip_erased_versions(&mut self, id: MemoryId) {
        let rows = self.tx.rows();
        let is_clean = |version: &u32| !rows.has_flag(RemovalFlag::VersionErased(id, *version));
        if self.tx.format >= FormatVersion::FIFTH
            && let Some(memory) = rows.memory(id)
            && let Some(version) = (memory.version..=u32::MAX).find(is_clean)
            && version > memory.version
        {
            self.tx.rewrite_memory(Memory { version, ..memory });
        }
    }

    /// The peer erased an edit, which any version up to `last` may have.
    fn forget_history(&mut self, old: &Memory, last: u32) {
        for version in (1..old.version).take_while(|version| *version <= last) {
            self.tx.set_flag(RemovalFlag::VersionErased(old.id, version));
        }
        if last > 0 {
            removal::undo::before_erasure(self.tx);
        }
        removal::remove_versions(self.tx, old);
        let rows = self.tx.rows();
        let former = rows.former_evidence(old.id.into()).into_iter().map(|(_, one)| one.id);
        let erased: BTreeSet<_> = former.filter(|id| rows.was_erased(*id)).collect();
        removal::drop_former(self.tx, old.id.into(), &|one| erased.contains(&one.id));
        let mut memory = old.clone();
        memory.aliases.retain(|alias| alias.exact.is_some());
        if memory != *old {
            self.tx.replace_memory(old, memory, ChangeKind::Updated);
        }
    }

    /// Deletes a link, or the parts of a memory, whose generation is over. One of a later generation waits.
    pub(super) fn discard_outdated(&mut self, key: RecordKey) {
        let (keys, memories) = match key {
            _ if !self.is_at_least_format_4() => return,
            RecordKey::Memory(id) => (
                vec![RecordKey::Attributes(id), RecordKey::Validity(id), RecordKey::Merge(id)],
                vec![id],
            ),
            RecordKey::Link(source, _, target) => (vec![key], vec![source, target]),
            _ => return,
        };
        for key in keys {
            let Some(record) = self.tx.rows().record(key).filter(|record| !record.is_deleted()) else {
                continue;
            };
            let current = self.generation_of(key);
            if record.generation < current
                || (record.generation > current && memories.iter().any(|id| self.tx.rows().was_erased(*id)))
            {
                self.store(record.deleted());
                if let RecordKey::Link(source, relationship, target) = key
                    && let Some(link) = self.tx.rows().link_of(source, relationship, target)
                {
                    removal::record_link(self.tx, &link, true);
                    self.tx.cut_link(&link);
                }
            }
        }
    }
}
