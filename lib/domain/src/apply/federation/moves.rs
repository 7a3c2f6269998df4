//! Keeps what one site changed in a note while another moved it. From format 9.
//!
//! A move deletes the original, and a tombstone beats every revision. So the site that made a correction keeps it as a conflict copy.
//! Only the mover is sure to have the destination, so it puts the correction beside the moved note, and deletes that conflict copy.

use std::collections::BTreeSet;

use super::Cause;
use super::memories::same_text;
use super::records::{Projects, Records};
use crate::apply::conflicts::conflict_link;
use crate::apply::removal;
use crate::apply::transaction::Transaction;
use crate::apply::turn_rows::enter;
use crate::base::format::FormatVersion;
use crate::base::id::MemoryId;
use crate::base::kind::Relationship;
use crate::base::scope::Scope;
use crate::federation::{Move, Record, RecordKey, RevisionId, Shipped, Validity, Value, site_of};
use crate::graph::attributes::facts::LineFacts;
use crate::graph::memory::{Memory, VectorDraft};
use crate::graph::removal::RemovalKey;
use crate::state::recovery::RemovalRow;

/// A peer cannot fill a project to which it may not write, so a moved note takes no corrections beyond this many open conflicts.
const CONFLICTS_MAX: u32 = 16;

/// What remains to be done once a batch is merged.
#[derive(Default)]
pub(super) struct Meetings {
    /// Originals that were replaced or retired here, each with its copy.
    ended: Vec<(Memory, MemoryId)>,
    /// Other sites' wordings of notes that were moved here, each with the moved note.
    pub(super) corrections: Vec<(Memory, MemoryId)>,
}

/// The ID of a correction in the destination. It is the same whether the revision arrives itself or as a conflict copy.
fn id_beside_copy(revision: &RevisionId, original: MemoryId) -> MemoryId {
    revision.conflict_copy(revision.conflict_copy(original))
}

impl Records<'_, '_> {
    /// A peer may report the move of what it could also delete.
    pub(super) fn note_moves(&mut self, peer: &str, moves: &[Move]) {
        let sharing = self.tx.rows().sharing(peer);
        for moved in moves {
            let original = self.tx.rows().memory(moved.original);
            let Some(original) = original.filter(|one| sharing.of_project(&one.scope.project).receive) else {
                continue;
            };
            removal::put(
                self.tx,
                RemovalKey::Moved(original.id.into()),
                RemovalRow::Moved(moved.clone()),
            );
            if self.tx.rows().relaying_site(&original).is_none() {
                let newest = self
                    .get(RecordKey::Memory(original.id))
                    .and_then(|mut record| record.heads.pop());
                let unseen = newest.filter(|head| !moved.has_seen(&head.id));
                let copy = unseen.map_or(moved.copy, |head| id_beside_copy(&head.id, original.id));
                self.tx.set_flag_key(self.tx.rows().known_wording(copy, &original));
            }
        }
    }

    /// Called before a checked record is merged.
    pub(super) fn keep_own_changes(&mut self, shipped: &Shipped) {
        let RecordKey::Memory(id) = shipped.record.key else {
            return;
        };
        if self.tx.format < FormatVersion::NINTH || !shipped.record.is_deleted() || shipped.erased {
            return;
        }
        let Some((moved, original)) = self.tx.rows().move_of(id).zip(self.tx.rows().memory(id)) else {
            return;
        };
        let own_site = self.state.site.clone();
        let is_unseen = |revision: &RevisionId| revision.site == own_site && !moved.has_seen(revision);
        let Some(text) = self.get(RecordKey::Memory(id)) else {
            return;
        };
        for head in text.heads.iter().filter(|head| is_unseen(&head.id)) {
            let key = RecordKey::Memory(head.id.conflict_copy(id));
            if matches!(&head.value, Value::Memory(memory) if memory.id == id) && self.get(key).is_none() {
                self.store(Record {
                    key,
                    projects: text.projects.clone(),
                    heads: vec![head.clone()],
                    superseded: BTreeSet::new(),
                    generation: 0,
                });
            }
        }
        let validity = self.get(RecordKey::Validity(id));
        if validity
            .as_ref()
            .and_then(Record::winner)
            .is_some_and(|head| is_unseen(&head.id))
        {
            self.meetings.ended.push((original, moved.copy));
        }
    }

    /// Called after a checked record is merged.
    pub(super) fn collect_corrections(&mut self, record: &Record) {
        if self.tx.format < FormatVersion::NINTH {
            return;
        }
        for head in &record.heads {
            let Value::Memory(text) = &head.value else { continue };
            let rows = self.tx.rows();
            let Some(moved) = rows.move_of(text.id).filter(|moved| !moved.has_seen(&head.id)) else {
                continue;
            };
            let is_mover = rows
                .tombstone(text.id)
                .is_some_and(|tombstone| site_of(&tombstone.author).is_none());
            let is_in_source = rows
                .record(RecordKey::Memory(text.id))
                .is_some_and(|own| own.projects == record.projects);
            let is_restored = record.key == RecordKey::Memory(text.id) && record.generation != moved.generation;
            if !is_mover || !is_in_source || is_restored {
                continue;
            }
            if let Value::Memory(mut correction) = head.value.clone().localized(&self.state.site) {
                correction.id = id_beside_copy(&head.id, text.id);
                // It has no history that could show who edited it, and a peer must not pass its text off as a local person's.
                let writer = LineFacts::of(&correction)
                    .writer
                    .unwrap_or_else(|| correction.author.clone());
                correction.author = if site_of(&writer).is_some() {
                    writer
                } else {
                    self.tx.principal.clone()
                };
                self.meetings.corrections.push((*correction, moved.copy));
            }
            self.cause = Cause::Request;
            self.delete(record.key);
            self.cause = Cause::Projection;
        }
    }

    /// A successor of the original conflicts with the copy, and a retirement holds for the copy too.
    pub(super) fn pass_on_ends(&mut self) {
        for (original, copy) in std::mem::take(&mut self.meetings.ended) {
            let rows = self.tx.rows();
            let Some(copy) = rows.resolved(copy).filter(|copy| copy.superseded_by.is_none()) else {
                continue;
            };
            let Some(projects) = self.projects_of(copy.id) else {
                continue;
            };
            let Some(successor) = original.superseded_by else {
                if original.valid_to != copy.valid_to && original.valid_to.is_none_or(|to| to > copy.valid_from) {
                    let ended = Validity {
                        to: original.valid_to,
                        ..Validity::of(&copy)
                    };
                    self.write(RecordKey::Validity(copy.id), projects, Value::Validity(ended));
                }
                continue;
            };
            if let Some(successor) = rows.resolved(successor).filter(|one| one.id != copy.id) {
                let both = &projects | &Projects::from([successor.scope.project_key()]);
                self.open_conflict(successor.id, copy.id, both);
            }
        }
        self.project();
    }
}

/// Stores a correction in the project of the moved note, in conflict with it.
pub(super) fn store_correction(tx: &mut Transaction<'_>, text: Memory, moved: MemoryId) {
    let rows = tx.rows();
    let Some(note) = rows.resolved(moved) else { return };
    if rows.fate(text.id).was_stored()
        || same_text(&note, &text)
        || note.open_conflict_count >= CONFLICTS_MAX
        || note.link_count >= Memory::LINKS_MAX
    {
        return;
    }
    let mut correction = Memory {
        scope: Scope {
            project: note.scope.project.clone(),
            ..text.scope.clone()
        },
        namespace: note.namespace.clone(),
        superseded_by: None,
        version: 1,
        text_version: 1,
        evidence_count: 0,
        link_count: 0,
        open_conflict_count: 0,
        ..text
    };
    let mut facts = LineFacts::of(&correction).for_move();
    facts.writer = facts.writer.map(|_| correction.author.clone());
    facts.store(&mut correction);
    correction.attributes.leave_page();
    let link = conflict_link(tx, Relationship::Contradicts, correction.id, note.id, String::new());
    enter(tx, &correction);
    tx.insert_memory(correction, &VectorDraft::Pending);
    tx.insert_link(link);
}
