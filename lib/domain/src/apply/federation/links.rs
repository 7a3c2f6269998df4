//! Projects links. A link is shown while both of its ends are.

use super::capture::key_of;
use super::compare::disagreement;
use super::records::Records;
use crate::apply::conflicts::leads_to;
use crate::apply::links::is_full;
use crate::apply::removal;
use crate::base::format::FormatVersion;
use crate::base::id::{LinkId, MemoryId, derived_uuid};
use crate::base::kind::{Origin, Relationship};
use crate::federation::{Record, RecordKey, Validity, Value};
use crate::graph::link::Link;
use crate::graph::memory::Memory;
use crate::query::erasure::records::ErasedNames;

impl Records<'_, '_> {
    pub(super) fn project_link(&mut self, source: MemoryId, relationship: Relationship, target: MemoryId) {
        let Some(record) = self.get(RecordKey::Link(source, relationship, target)) else {
            return;
        };
        let rows = self.tx.rows();
        let (Some(one), Some(other)) = (rows.resolved(source), rows.resolved(target)) else {
            if [source, target].iter().any(|end| rows.tombstone(*end).is_some()) {
                self.delete(record.key);
                if self.is_at_least_format_3() && relationship == Relationship::Contradicts && !record.is_deleted() {
                    // The deleted end may be a conflict copy of the other.
                    [source, target]
                        .map(RecordKey::Memory)
                        .into_iter()
                        .for_each(|end| self.enqueue(end));
                }
            }
            return;
        };
        if record.projects != [one.scope.project_key(), other.scope.project_key()].into() {
            return;
        }
        let shown = rows.link_of(source, relationship, target);
        let Some(Value::Link(mut link)) = self.local_value(&record) else {
            return shown.iter().for_each(|shown| {
                removal::record_link(self.tx, shown, false);
                self.tx.cut_link(shown);
            });
        };
        // A peer brought it back from its trash, which an erasure at this site does not search.
        if self.is_at_least_format_4() && shown.is_none() {
            if rows.was_erased(link.id) {
                return self.write(record.key, record.projects, Value::Removed);
            }
            let resolved = link
                .resolution
                .as_ref()
                .and_then(|resolution| resolution.by.as_ref().zip(resolution.at));
            let is_erased = |(by, at)| ErasedNames::of(rows, at).is_some_and(|names| names.has_author(by, at));
            if (rows.escaped_search(link.id)
                || (link.reason != crate::state::curation::TAG && resolved.is_some_and(is_erased)))
                && let Some(resolution) = link
                    .resolution
                    .as_mut()
                    .filter(|resolution| !resolution.note.is_empty())
            {
                resolution.note.clear();
                return self.write(record.key, record.projects, Value::Link(link));
            }
        }
        if (one.id, other.id) != (source, target) {
            return self.follow_merge(*link, record);
        }
        // Concurrent merges can carry one link id to two pairs of memories.
        while rows.link(link.id).is_some_and(|holder| key_of(&holder) != record.key) {
            link.id = LinkId::from_bytes(derived_uuid(
                link.created_at,
                &[&link.id.bytes(), &record.key.to_bytes()],
            ));
        }
        self.reopen_winner(&link, &record);
        link.version = 1;
        if shown.clone().map(Value::of_link) == Some(Value::Link(link.clone())) {
            return;
        }
        if link.origin == Origin::Conflict && relationship.is_conflict() {
            let found = disagreement(&one, &other).or_else(|| disagreement(&other, &one));
            link.reason = found.unwrap_or_else(|| "changed at different sites; compare the two".to_owned());
        }
        let winner = link.resolution.as_ref().and_then(|decided| decided.winner);
        match shown {
            Some(shown) if (shown.id, shown.source) == (link.id, link.source) => self.tx.change_link(&shown, *link),
            shown => {
                shown.iter().for_each(|shown| self.tx.cut_link(shown));
                if !is_full(self.tx, source) && !is_full(self.tx, target) {
                    removal::lift(self.tx, link.id.into());
                    self.tx.insert_link(*link);
                }
            }
        }
        if let Some(winner) = winner.filter(|_| self.tx.format >= FormatVersion::EIGHTH) {
            let replaced = if winner == source { target } else { source };
            self.oppose_successors(replaced, winner);
            self.settle_own_edit(replaced);
        }
    }

    /// Draws a link of a merged memory at the survivor. The old record stays, in case the merge is removed.
    fn follow_merge(&mut self, link: Link, record: Record) {
        let link = self.at_survivors(link);
        let closes_cycle = link.relationship == Relationship::Updates && leads_to(self.tx, link.target, link.source);
        if link.source != link.target && !closes_cycle {
            self.create(key_of(&link), record.projects, Value::of_link(link));
        }
    }

    fn at_survivors(&self, mut link: Link) -> Link {
        let rows = self.tx.rows();
        (link.source, link.target) = (rows.follow(link.source), rows.follow(link.target));
        if let Some(resolution) = &mut link.resolution {
            resolution.winner = resolution.winner.map(|winner| rows.follow(winner));
        }
        link
    }

    /// A link was changed or removed at a site that had not seen the merge which moved it here.
    pub(super) fn forward_change(&mut self, key: RecordKey, old: &Link) {
        let old = self.at_survivors(old.clone());
        let Some(moved) = self
            .get(key_of(&old))
            .filter(|moved| moved.key != key && moved.value() == Some(&Value::of_link(old)))
        else {
            return;
        };
        let value = match self.get(key).as_ref().and_then(Record::value) {
            Some(Value::Link(new)) => Value::of_link(self.at_survivors(Link::clone(new))),
            Some(_) => Value::Removed,
            None => return,
        };
        self.write(moved.key, moved.projects, value);
    }

    /// Takes the links off a memory that is being merged. Those into unshared projects have no record, so they move now.
    pub(super) fn detach_links(&mut self, memory: &Memory, survivor: MemoryId) {
        for link in self.tx.rows().links_at(memory.id, memory.link_count as usize) {
            let moved = |end| if end == memory.id { survivor } else { end };
            let (source, target) = (moved(link.source), moved(link.target));
            let is_free = source != target && self.tx.rows().link_of(source, link.relationship, target).is_none();
            if self.get(key_of(&link)).is_none() && is_free && !is_full(self.tx, survivor) {
                self.tx.move_link(&link, memory.id, survivor);
            } else {
                self.tx.remove_link(&link, memory.id);
            }
        }
    }

    /// Two sites resolved a conflict differently. A memory that only the overruled resolution closed holds again.
    fn reopen_winner(&mut self, link: &Link, record: &Record) {
        let Some(decided) = &link.resolution else { return };
        for head in &record.heads {
            if let Value::Link(other) = &head.value
                && let Some(overruled) = other.resolution.as_ref().filter(|other| other.winner != decided.winner)
                && let (Some(winner), Some(to)) = (overruled.winner, overruled.loser_valid_to_before)
                && let Some(closed) = self.tx.rows().memory(link.other_end(winner))
                && let Some(stored) = self.get(RecordKey::Validity(closed.id))
                && let Some(Value::Validity(validity)) = stored.value()
                && validity.superseded_by == Some(winner)
            {
                let to = to.filter(|to| *to > validity.from);
                let reopened = Validity {
                    to,
                    superseded_by: None,
                    ..*validity
                };
                self.write(stored.key, stored.projects, Value::Validity(reopened));
            }
        }
    }
}
