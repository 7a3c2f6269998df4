//! Projects the records of a memory: it is shown, merged into another one, or deleted.

use std::collections::BTreeSet;

use super::records::{Projects, Records};
use crate::apply::duplicates::united;
use crate::apply::removal;
use crate::apply::turn_rows::{enter, enter_session};
use crate::base::format::FormatVersion;
use crate::base::id::{Item, MemoryId};
use crate::base::removal_flag::RemovalFlag;
use crate::base::scope::namespace_of;
use crate::base::time::Stamp;
use crate::federation::{Attributes, Record, RecordKey, Revision, Value, site_of};
use crate::graph::attributes::{Annotated, facts};
use crate::graph::change::ChangeKind;
use crate::graph::memory::{Alias, ChangeReason, Memory, Tombstone, VectorDraft};
use crate::query::federation::wording;
use crate::state::tables::{Row, TenantKey};

/// The longest chain of merges that is followed.
const MERGES_MAX: usize = 1_000;

pub(super) fn same_text(a: &Memory, b: &Memory) -> bool {
    a.label == b.label && a.content == b.content && a.metadata == b.metadata
}

impl Records<'_, '_> {
    pub(super) fn project_memory(&mut self, id: MemoryId) {
        let record = self.get(RecordKey::Memory(id));
        if self.tx.rows().tombstone(id).is_some() || record.as_ref().is_some_and(|record| self.is_deleted(id, record)) {
            return self.delete_memory(id);
        }
        let Some(record) = record else { return };
        let redirect = self.tx.rows().redirect(id);
        // A deletion covers what was merged into the memory at the deleting site. What only others had merged is shown again.
        if redirect.is_some()
            && self.tx.rows().fate(id).is_removed()
            && (site_of(self.tx.principal).is_none() || self.get(RecordKey::Merge(id)).is_none())
        {
            return self.delete_memory(id);
        }
        if let Some(into) = redirect
            && self.get(RecordKey::Merge(id)).is_none()
        {
            // Merged here before the namespace was shared.
            self.write_merge(id, into, record.projects.clone());
        }
        let merge = self.merge_without_cycle(id, &record.projects);
        let merge = merge.filter(|(into, _)| self.can_redirect(id, *into, &record.projects));
        let target = merge.map(|(into, _)| into);
        if target != redirect {
            self.set_redirect(id, target);
        }
        if target.is_some() && self.tx.stores_facts() {
            self.pass_on_restatement(id, &record);
        }
        if target.is_none() {
            let memory = self.assemble(id, &record);
            let is_superseded = memory.as_ref().is_some_and(|memory| memory.superseded_by.is_some());
            self.show_memory(id, &record, memory);
            if is_superseded && self.is_at_least_format_3() {
                self.open_cycle(id);
            }
        }
        self.keep_losers(id, &record, merge.map(|(_, text)| text));
    }

    /// A conflict copy that a user here has never seen goes with the original that they deleted.
    fn is_deleted(&self, id: MemoryId, record: &Record) -> bool {
        let Some(Value::Memory(memory)) = record.value() else {
            return record.is_deleted();
        };
        let rows = self.tx.rows();
        memory.id != id
            && rows.resolved(id).is_none()
            && rows
                .tombstone(memory.id)
                .is_some_and(|tombstone| site_of(&tombstone.author).is_none())
    }

    /// A memory that goes with an erased one, as its merged twin or its conflict copy, is erased too.
    fn inherit_erasure(&mut self, id: MemoryId) {
        let original = match self.get(RecordKey::Memory(id)).as_ref().and_then(Record::value) {
            Some(Value::Memory(memory)) => memory.id,
            _ => id,
        };
        let rows = self.tx.rows();
        if [rows.follow(id), original]
            .into_iter()
            .any(|other| other != id && rows.has_flag(RemovalFlag::erased(other)))
        {
            self.tx.set_flag(RemovalFlag::erased(id));
        }
    }

    fn delete_memory(&mut self, id: MemoryId) {
        if self.is_at_least_format_3() {
            self.inherit_erasure(id);
        }
        for part in [
            RecordKey::Memory,
            RecordKey::Attributes,
            RecordKey::Validity,
            RecordKey::Merge,
        ] {
            self.delete(part(id));
        }
        if self.tx.rows().tombstone(id).is_some() {
            return;
        }
        if let Some(memory) = self.tx.rows().memory(id) {
            removal::delete_memory(self.tx, &memory);
        } else {
            if self.tx.rows().redirect(id).is_some() {
                self.set_redirect(id, None);
            }
            let tombstone = Tombstone {
                deleted_at: self.tx.now,
                author: self.tx.principal.clone(),
                receipt: self.tx.receipt(id),
                deleted_links: 0,
                turns_kept: 0,
                of: None,
            };
            self.tx.put(TenantKey::Tombstone(id), Row::Tombstone(tombstone));
        }
        self.enqueue_dependents(id.bytes());
    }

    /// A memory was deleted at one site and merged at another: its wording leaves the aliases of the survivor.
    pub(super) fn remove_merged_wording(&mut self, id: MemoryId, deleted: &Memory) {
        let survivor = self.tx.rows().follow(id);
        let record = self.get(RecordKey::Memory(survivor)).filter(|_| survivor != id);
        let Some((survivor, record)) = record.and_then(|record| Some((self.assemble(survivor, &record)?, record)))
        else {
            return;
        };
        let mut attributes = Attributes::of(&survivor);
        let wordings: Vec<&String> = deleted
            .aliases
            .iter()
            .map(|alias| &alias.text)
            .chain([&deleted.content, &deleted.label])
            .collect();
        attributes.aliases.retain(|alias| !wordings.contains(&&alias.text));
        if self.is_at_least_format_3() {
            self.remove_earlier_wording(survivor.id, &wordings);
        }
        if attributes.aliases != survivor.aliases {
            self.write(
                RecordKey::Attributes(survivor.id),
                record.projects,
                Value::Attributes(attributes),
            );
        }
    }

    /// Earlier wording is in no record, so it is removed from the graph directly.
    pub(super) fn remove_earlier_wording(&mut self, id: MemoryId, texts: &[&String]) {
        let Some(old) = self.tx.rows().memory(id) else { return };
        let mut new = old.clone();
        new.aliases
            .retain(|alias| !wording::is_earlier(alias) || !texts.contains(&&alias.text));
        if new != old {
            self.tx.change_memory(&old, new, ChangeReason::Import);
        }
    }

    /// The memory that its text, attributes and validity records describe together.
    pub(super) fn assemble(&self, id: MemoryId, record: &Record) -> Option<Memory> {
        let Value::Memory(mut memory) = self.local_value(record)? else {
            return None;
        };
        let of_text = facts::LineFacts::of(&memory);
        let part = |key| self.get(key).filter(|part| part.projects == record.projects);
        let heads = part(RecordKey::Attributes(id)).map_or_else(Vec::new, |part| {
            let is_stale = |head: &&Revision| {
                self.is_at_least_format_3() && Some(*head) != part.winner() && part.is_stale_copy(&head.id)
            };
            part.heads.iter().filter(|head| !is_stale(head)).cloned().collect()
        });
        let attributes = heads
            .into_iter()
            .rev()
            .filter_map(|head| match head.value.localized(&self.state.site) {
                Value::Attributes(attributes) => Some(attributes),
                _ => None,
            });
        let revisions = Vec::from_iter(attributes);
        if let Some(attributes) = revisions
            .iter()
            .cloned()
            .reduce(|newer, older| unite(self.tx.format, newer, older))
        {
            attributes.assign(&mut memory);
        }
        if self.tx.stores_facts() {
            self.assign_facts(&mut memory, of_text, &revisions);
            self.keep_audience(id, record, &mut memory);
        }
        if let Some(Value::Validity(validity)) = part(RecordKey::Validity(id)).as_ref().and_then(Record::value) {
            validity.assign(&mut memory);
        }
        memory.id = id;
        self.reopen_if_evicted(&mut memory);
        memory.superseded_by = memory
            .superseded_by
            .filter(|winner| *winner != id && self.tx.rows().tombstone(*winner).is_none());
        Some(*memory)
    }

    fn show_memory(&mut self, id: MemoryId, record: &Record, assembled: Option<Memory>) {
        let (Some(memory), Some(winner)) = (assembled, record.winner()) else {
            return;
        };
        let vector = self
            .vectors
            .remove(&(id, winner.id.clone()))
            .unwrap_or(VectorDraft::Pending);
        let Some(old) = self.tx.rows().memory(id) else {
            let new = Memory {
                namespace: namespace_of(&memory.scope.project),
                version: 1,
                text_version: 1,
                evidence_count: 0,
                link_count: 0,
                open_conflict_count: 0,
                ..memory
            };
            enter(self.tx, &new);
            self.tx.insert_memory(new, &vector);
            return self.enqueue_dependents(id.bytes());
        };
        let mut new = Memory {
            namespace: old.namespace.clone(),
            updated_at: old.updated_at,
            version: old.version,
            text_version: old.text_version,
            evidence_count: old.evidence_count,
            link_count: old.link_count,
            open_conflict_count: old.open_conflict_count,
            ..memory
        };
        if self.is_at_least_format_3() {
            new.aliases = with_earlier_wording(new.aliases, &old.aliases);
        }
        if new == old || new.scope.project_key() != old.scope.project_key() {
            return;
        }
        // An erasure reads the versions, and would take a further one for somebody's change.
        if self.tx.stores_facts() && facts::are_only_difference(&old, &new) {
            return self.tx.rewrite_memory(new);
        }
        if new.label != old.label || new.content != old.content {
            new.text_version = old.version.saturating_add(1);
            self.tx.set_vector(Item::Memory(id), &vector);
        }
        if self.tx.format >= FormatVersion::FIFTH && new.scope.session_id != old.scope.session_id {
            // It has passed to another session, whose evidence may not be shared.
            enter_session(self.tx, &new.scope, new.recorded_at);
        }
        let is_reworded = new.statement != old.statement;
        let is_edited = old.is_replaced(self.tx.now) && old.differs_from(Some(&new.label), Some(&new.content));
        let has_new_successor = new.superseded_by.is_some() && new.superseded_by != old.superseded_by;
        self.tx.change_memory(&old, new, ChangeReason::Import);
        if is_reworded {
            crate::apply::conflicts::refresh_reasons(self.tx, id);
        }
        if has_new_successor {
            self.settle_own_edit(id);
        } else if is_edited {
            self.settle_peers_edit(id);
        }
    }

    pub(super) fn write_merge(&mut self, id: MemoryId, into: MemoryId, projects: Projects) {
        let text = self
            .get(RecordKey::Memory(id))
            .and_then(|record| Some(record.winner()?.id.stamp));
        self.write(
            RecordKey::Merge(id),
            projects,
            Value::Merged {
                into,
                text: text.unwrap_or_default(),
            },
        );
    }

    /// The merge of a memory. Where concurrent merges form a cycle, that of the lowest id is removed, so one survives.
    fn merge_without_cycle(&mut self, id: MemoryId, projects: &Projects) -> Option<(MemoryId, Stamp)> {
        let merge_of = |id| match self
            .get(RecordKey::Merge(id))
            .filter(|record| record.projects == *projects)?
            .value()?
        {
            Value::Merged { into, text } => Some((*into, *text)),
            _ => None,
        };
        let merge = merge_of(id)?;
        let (mut chain, mut at) = (BTreeSet::from([id]), merge.0);
        while chain.len() < MERGES_MAX && chain.insert(at) {
            let Some((next, _)) = merge_of(at) else { break };
            at = next;
        }
        if at != id {
            return Some(merge);
        }
        let survivor = *chain.first()?;
        self.write(RecordKey::Merge(survivor), projects.clone(), Value::Removed);
        (survivor != id).then_some(merge)
    }

    /// A merge waits until its target has arrived. The chain is cut at `id`, so a redirect never forms a loop.
    fn can_redirect(&self, id: MemoryId, into: MemoryId, projects: &Projects) -> bool {
        let rows = self.tx.rows();
        let chain = std::iter::successors(Some(into), |at| rows.redirect(*at));
        let end = chain.take(MERGES_MAX).take_while(|at| *at != id).last();
        end.and_then(|end| rows.memory(end))
            .is_some_and(|end| projects.contains(&end.scope.project_key()))
    }

    fn set_redirect(&mut self, id: MemoryId, target: Option<MemoryId>) {
        let home = self.tx.rows().follow(id);
        match target {
            Some(into) => self.tx.put(TenantKey::Redirect(id), Row::Redirect(into)),
            None => self.tx.delete(TenantKey::Redirect(id)),
        }
        self.remove_evidence(home, |rows, evidence| {
            let record = rows.record(RecordKey::Evidence(evidence.id));
            home == id || matches!(record.as_ref().and_then(Record::value), Some(Value::Evidence(of, _)) if rows.follow(*of) != home)
        });
        if let (Some(memory), Some(into)) = (self.tx.rows().memory(id), target) {
            self.detach_links(&memory, self.tx.rows().follow(into));
            removal::remove_versions(self.tx, &memory);
            self.tx.note_memory(ChangeKind::Merged, &memory, target);
            self.tx.remove_memory(&memory);
        }
        self.enqueue_dependents(id.bytes());
    }
}

/// Concurrent changes of attributes: tags and aliases add up, and the newer one decides the rest.
fn unite(format: FormatVersion, mut newer: Attributes, older: Attributes) -> Attributes {
    newer.set_stored_tags(united(format, &newer.stored_tags(), &older.stored_tags()));
    for alias in older.aliases {
        if newer.aliases.len() < Memory::ALIASES_MAX && !newer.aliases.iter().any(|known| known.text == alias.text) {
            newer.aliases.push(alias);
        }
    }
    newer
}

/// The aliases of a memory's records, with the earlier wordings that only this site has.
fn with_earlier_wording(shared: Vec<Alias>, old: &[Alias]) -> Vec<Alias> {
    let is_local = |alias: &&Alias| wording::is_earlier(alias) && shared.iter().all(|other| other.text != alias.text);
    if old.iter().filter(|alias| !is_local(alias)).eq(&shared) {
        return old.to_vec();
    }
    let room = Memory::ALIASES_MAX.saturating_sub(shared.len());
    old.iter().filter(is_local).take(room).chain(&shared).cloned().collect()
}
