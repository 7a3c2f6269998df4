//! What loses to a concurrent change: a text becomes a conflict copy, and a cycle of replacements is opened again.
//!
//! # Two edits of one note
//!
//! A note, which the code calls a [`Memory`], says "The office opens at 8". While the link is down, Berlin edits it to
//! "at 9" on Monday, and Lisbon to "at 10" on Tuesday. Neither edit has seen the other. Once the link is back, the note's [`Record`]
//! therefore has two *heads*, or newest revisions, at both sites. [`Record::merge`] orders them by their clocks, and then by their
//! sites' names.
//!
//! * The later head wins. The note keeps its ID, and says "at 10" at both sites.
//! * "At 9" is the *loser*. [`Records::keep_losers`] stores that text as a new memory, the *conflict copy*, and opens a conflict
//!   between the copy and the note. A person or the curator then decides which is true.
//! * Each site derives the copy's ID from the losing revision, so both make the same copy without talking to each other.
//! * If somebody deletes the copy, [`Records::remove_lost_text`] also takes "at 9" out of the note's history.
//!
//! An edit also loses if the other site has meanwhile folded the note into a duplicate, which this file calls a *merge*. Equal texts
//! make no copy.
//!
//! # Two notes that replace each other
//!
//! During the outage, Berlin decides that note A replaces note B, and Lisbon that B replaces A. Applying both would leave
//! neither note current. [`Records::open_cycle`] undoes the earlier decision, and opens a conflict between the two notes.

use std::collections::BTreeSet;

use super::memories::same_text;
use super::records::Records;
use crate::apply::text::prefix;
use crate::base::id::MemoryId;
use crate::base::kind::Relationship;
use crate::base::time::{Millis, Stamp};
use crate::federation::{Record, RecordKey, Validity, Value};
use crate::graph::memory::{Evidence, Memory};
use crate::state::tables::TenantKey;

/// The longest cycle of replacements that is found.
const CYCLE_MAX: usize = 32;

impl Records<'_, '_> {
    /// Gives each text that lost to a concurrent edit or merge a memory of its own, in conflict with the original.
    ///
    /// The copy's record holds the losing revision unchanged, so every site derives the same one, with the true origin.
    /// `merged_text` is set if the memory was merged into another, and dates the text that the merge saw.
    pub(super) fn keep_losers(&mut self, id: MemoryId, record: &Record, merged_text: Option<Stamp>) {
        let survivor = merged_text.and_then(|_| self.tx.rows().resolved(id));
        let mut seen: Vec<&Memory> = survivor.iter().collect();
        for (rank, head) in record.heads.iter().rev().enumerate() {
            let Value::Memory(text) = &head.value else { continue };
            if rank > 0 && self.is_at_least_format_3() && record.is_stale_copy(&head.id) {
                continue;
            }
            // The newest head has rank 0. It loses too if a merge removed the memory without having seen that text.
            let lost = rank > 0 || merged_text.is_some_and(|merged| head.id.stamp > merged);
            if lost && text.id == id && !seen.iter().any(|other| same_text(other, text)) {
                let copy = head.id.conflict_copy(id);
                match self.get(RecordKey::Memory(copy)) {
                    None => {
                        self.store(Record {
                            key: RecordKey::Memory(copy),
                            projects: record.projects.clone(),
                            heads: vec![head.clone()],
                            superseded: BTreeSet::new(),
                            generation: 0,
                        });
                        self.open_conflict(copy, id, record.projects.clone());
                    }
                    // Somebody has deleted the copy, so the losing text must leave the original's record as well.
                    Some(copy)
                        if copy.is_deleted() && rank > 0 && self.is_at_least_format_3() && !self.is_local(copy.key) =>
                    {
                        let mut without = record.clone();
                        without.heads.retain(|other| other.id != head.id);
                        without.superseded = BTreeSet::from([head.id.clone()]);
                        self.store(without);
                        self.remove_lost_text(text);
                    }
                    Some(_) => {}
                }
            }
            seen.push(text);
        }
    }

    /// The conflict copy of this text was deleted, so the original loses it from its versions, aliases and evidence.
    pub(super) fn remove_lost_text(&mut self, lost: &Memory) {
        self.enqueue(RecordKey::Memory(lost.id));
        let original = self.tx.rows().resolved(lost.id);
        let Some(original) = original.filter(|original| original.content != lost.content) else {
            return;
        };
        let id = original.id;
        for version in self.tx.rows().versions(id, Memory::VERSIONS_KEPT_MAX as usize) {
            if version.content == lost.content {
                self.tx.delete(TenantKey::Version(id, version.version));
            }
        }
        let quote = prefix(&lost.content, Evidence::TEXT_BYTES_MAX);
        for (_, evidence) in self.evidence_of(&original) {
            if evidence.turn.is_none() && evidence.text == quote && !original.content.starts_with(quote) {
                self.delete(RecordKey::Evidence(evidence.id));
            }
        }
        self.remove_earlier_wording(id, &[&lost.content]);
    }

    /// Memories that replace each other in a circle would all be closed. The first closing is undone, in favour of a conflict.
    pub(super) fn open_cycle(&mut self, id: MemoryId) {
        let Some(cycle) = self.cycle_at(id) else { return };
        let closed_at = |memory: &Memory| {
            self.get(RecordKey::Validity(memory.id))?
                .heads
                .pop()
                .map(|head| head.id)
        };
        let Some((first, winner)) = cycle.iter().min_by_key(|(memory, _)| (closed_at(memory), memory.id)) else {
            return;
        };
        let reopened = Validity {
            to: self.end_before(first.id, *winner).filter(|to| *to > first.valid_from),
            superseded_by: None,
            ..Validity::of(first)
        };
        let projects = BTreeSet::from([first.scope.project_key()]);
        self.write(
            RecordKey::Validity(first.id),
            projects.clone(),
            Value::Validity(reopened),
        );
        self.open_conflict(first.id.max(*winner), first.id.min(*winner), projects);
    }

    /// Each member with the one that replaces it. It reads records, because the graph may show only part of a batch.
    fn cycle_at(&self, id: MemoryId) -> Option<Vec<(Memory, MemoryId)>> {
        let (mut cycle, mut at): (Vec<(Memory, MemoryId)>, _) = (Vec::new(), id);
        while cycle.len() < CYCLE_MAX {
            let memory = self.assemble(at, &self.get(RecordKey::Memory(at))?)?;
            let next = self.tx.rows().follow(memory.superseded_by?);
            let is_apart = |(first, _): &(Memory, MemoryId)| first.scope.project_key() != memory.scope.project_key();
            if next == at || cycle.first().is_some_and(is_apart) {
                return None;
            }
            cycle.push((memory, next));
            if next == id {
                return Some(cycle);
            }
            at = next;
        }
        None
    }

    /// The end date that a memory had before it lost to `winner`.
    fn end_before(&self, loser: MemoryId, winner: MemoryId) -> Option<Millis> {
        [Relationship::Updates, Relationship::Contradicts]
            .into_iter()
            .find_map(|relationship| {
                let record = self.get(RecordKey::link(winner, relationship, loser))?;
                let Value::Link(link) = record.value()? else {
                    return None;
                };
                link.resolution
                    .as_ref()
                    .filter(|decided| decided.winner == Some(winner))?
                    .loser_valid_to_before?
            })
    }
}
