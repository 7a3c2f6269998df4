//! Compares an arriving memory with those written at other sites, which its origin may not have seen.

use std::collections::BTreeSet;

use super::records::{Projects, Records};
use crate::apply::conflicts::{
    conflict_link, has_conflict, in_slot, is_ended_by, may_conflict, periods_overlap, reason_of,
};
use crate::apply::transaction::is_open;
use crate::base::format::FormatVersion;
use crate::base::id::{LinkId, MemoryId, Principal, derived_uuid};
use crate::base::kind::{Modality, Relationship};
use crate::base::time::Millis;
use crate::federation::{Attributes, RecordKey, Value};
use crate::graph::attributes::{Annotated, Provenance};
use crate::graph::link::Link;
use crate::graph::memory::Memory;
use crate::graph::speaker;
use crate::state::tables::Form;

/// Fingerprints made by earlier rules ignore operators and order, so they do not prove that two wordings agree.
const TRUSTED_RULES_MIN: u32 = 5;

impl Records<'_, '_> {
    pub(super) fn compare_across_sites(&mut self, id: MemoryId) {
        let Some(memory) = self.tx.rows().memory(id).filter(|memory| is_open(memory, self.tx.now)) else {
            return;
        };
        let origin_of = |id| Some(self.get(RecordKey::Memory(id))?.heads.pop()?.id.site);
        let is_unrelated = |other: &Memory| {
            other.id != id
                && is_open(other, self.tx.now)
                && origin_of(other.id) != origin_of(id)
                && !has_conflict(self.tx, id, other.id)
        };
        let (project, statement) = (memory.scope.project_key(), &memory.statement);
        let (form, fingerprint) = statement
            .canonical
            .map_or((Form::Exact, statement.exact), |form| (Form::Canonical, form));
        let is_same_speaker =
            |other: &Memory| !self.tx.stores_facts() || speaker::of(&other.content) == speaker::of(&memory.content);
        let is_twin = |other: &Memory| is_same_fact(&memory, other) && is_same_speaker(other) && is_unrelated(other);
        let twin = self
            .tx
            .rows()
            .newest_with_fingerprint(&project, form, fingerprint, 1, is_twin)
            .pop();
        let slots: BTreeSet<_> = statement
            .claims
            .iter()
            .map(|claim| claim.slot)
            .chain(statement.ends.iter().map(|end| end.slot))
            .collect();
        let opposed: BTreeSet<MemoryId> = slots
            .into_iter()
            .flat_map(|slot| in_slot(self.tx, &memory, slot))
            .filter(|other| {
                periods_overlap(&memory, other)
                    && (may_conflict(self.tx, &memory, other) || states_end_of(&memory, other))
                    && disagreement(&memory, other).is_some()
                    && is_unrelated(other)
            })
            .map(|other| other.id)
            .collect();
        match twin {
            Some(twin) if twin.id < id => self.merge_twin(&memory, &twin),
            Some(twin) => self.merge_twin(&twin, &memory),
            None => {
                for other in opposed {
                    self.open_conflict(id.max(other), id.min(other), [project.clone()].into());
                }
            }
        }
    }

    /// Two sites that have replaced one memory by different statements get a conflict, whatever their words.
    pub(super) fn oppose_successors(&mut self, replaced: MemoryId, successor: MemoryId) {
        let rows = self.tx.rows();
        let now = self.tx.now;
        // A site may have replaced its own replacement since.
        let follows_chains = self.tx.format >= FormatVersion::TENTH;
        let latest = |id| {
            if follows_chains {
                rows.latest_of(id)
            } else {
                rows.resolved(id)
            }
        };
        let Some(one) = latest(successor).filter(|one| is_open(one, now)) else {
            return;
        };
        let origin_of = |id| Some(self.get(RecordKey::Memory(id))?.heads.pop()?.id.site);
        let mut rivals = Vec::new();
        for link in rows.links_at(replaced, Memory::LINKS_MAX as usize) {
            let winner = link.resolution.and_then(|decided| decided.winner);
            if let Some(other) = winner.filter(|id| *id != replaced).and_then(latest)
                && is_open(&other, now)
                && other.scope.project_key() == one.scope.project_key()
                && other.statement.exact != one.statement.exact
                && !is_same_fact(&one, &other)
                && origin_of(other.id) != origin_of(one.id)
                && !has_conflict(self.tx, one.id, other.id)
            {
                rivals.push(other.id);
            }
        }
        for other in rivals {
            self.open_conflict(one.id.max(other), one.id.min(other), [one.scope.project_key()].into());
        }
    }

    /// Merges as if both had been stored at one site. Every site picks the lower id as the survivor.
    fn merge_twin(&mut self, twin: &Memory, survivor: &Memory) {
        let is_decided = |memory: &Memory| self.get(RecordKey::Merge(memory.id)).is_some();
        if is_decided(twin) || self.is_at_least_format_3() && is_decided(survivor) {
            return;
        }
        let projects = Projects::from([twin.scope.project_key()]);
        let mut merged = survivor.clone();
        crate::apply::duplicates::merge_annotations(self.tx.format, &mut merged, &twin.stored_tags());
        crate::apply::lines::absorbed(self.tx, &mut merged, twin);
        // One site's suggestion must not take the other's rule off the page.
        if self.tx.stores_facts() {
            merged.confidence = survivor.confidence.min(twin.confidence);
        }
        if merged != *survivor {
            let attributes = Attributes::of(&merged);
            self.write(
                RecordKey::Attributes(survivor.id),
                projects.clone(),
                Value::Attributes(attributes),
            );
        }
        self.write_merge(twin.id, survivor.id, projects);
    }

    /// Records that a memory was split off another, so that no site merges the two again.
    pub(super) fn keep_apart(&mut self, id: MemoryId) {
        if let Some(projects) = self.projects_of(id) {
            self.write(RecordKey::Merge(id), projects, Value::Removed);
        }
    }

    /// Opens a conflict, under the same link id at every site that finds it.
    pub(super) fn open_conflict(&mut self, source: MemoryId, target: MemoryId, projects: Projects) {
        let relationship = Relationship::Contradicts;
        let key = RecordKey::link(source, relationship, target);
        // Conflicts are listed in id order, so the id takes the time of the newer end's UUIDv7.
        let time = i64::try_from(source.max(target).uuid().as_u128() >> 80).unwrap_or_default();
        let link = Link {
            id: LinkId::from_bytes(derived_uuid(Millis(time), &[&key.to_bytes()])),
            author: Principal("system".to_owned()),
            ..conflict_link(self.tx, relationship, source, target, String::new())
        };
        self.create(key, projects, Value::of_link(link));
    }
}

/// At one site, a person's stated change would have closed the note. Across sites it opens a conflict.
fn states_end_of(remark: &Memory, note: &Memory) -> bool {
    !remark.attributes.has(Provenance::Assistant)
        && remark.statement.modality == Modality::Asserted
        && remark.statement.ends.iter().any(|end| is_ended_by(note, end))
}

fn is_same_fact(a: &Memory, b: &Memory) -> bool {
    let is_trusted = a.statement.canonical.is_some() && a.rules_version.min(b.rules_version) >= TRUSTED_RULES_MIN;
    let start = |memory: &Memory| memory.valid_from_stated.then_some(memory.valid_from);
    (a.content == b.content || is_trusted)
        && a.statement.canonical == b.statement.canonical
        && a.statement.modality == b.statement.modality
        && a.kind.may_merge_with(b.kind)
        && (start(a), a.valid_to, &a.metadata) == (start(b), b.valid_to, &b.metadata)
}

/// Why `a` and `b` cannot both hold, if `a` says so.
pub(super) fn disagreement(a: &Memory, b: &Memory) -> Option<String> {
    let (a, b) = (&a.statement, &b.statement);
    let both_meant = a.modality == b.modality && matches!(a.modality, Modality::Asserted | Modality::Planned);
    b.claims.iter().find_map(|against| {
        let ended = a
            .ends
            .iter()
            .find(|end| (end.slot, end.value) == (against.slot, against.value) && !against.negated);
        let opposed = a.claims.iter().find(|claim| both_meant && claim.opposes(against));
        let ended = ended.map(|end| format!("'{}' is stated to have ended", end.value_text));
        ended.or_else(|| opposed.map(|claim| reason_of(claim, against)))
    })
}
