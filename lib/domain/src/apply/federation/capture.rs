//! From the graph to records: the changes of a local command, and the initial scan of existing data.

use std::collections::{BTreeMap, BTreeSet};

use super::records::{Projects, Records};
use crate::apply::policy::check_count;
use crate::base::format::FormatVersion;
use crate::base::id::MemoryId;
use crate::base::order::Order as _;
use crate::base::scope::Scope;
use crate::federation::{Attributes, Record, RecordKey, Sharing, Validity, Value};
use crate::graph::link::Link;
use crate::graph::memory::{Evidence, Memory};
use crate::graph::transcript::Turn;
use crate::query::federation::wording;
use crate::state::outcome::Rejection;
use crate::state::tables::{Row, TenantKey};

/// A step of the scan ends after reading this many rows or writing this many records.
const SCAN_STEP: usize = 500;
/// Maximum number of distinct patterns that a tenant ever shares.
const TRACKED_MAX: usize = 4_096;

impl Records<'_, '_> {
    /// Records the difference between these rows and their current state.
    pub(super) fn capture(&mut self, before: BTreeMap<TenantKey, Option<Row>>) {
        let (mut turns, mut memories, mut evidence) = (Vec::new(), Vec::new(), Vec::new());
        let (mut lost_evidence, mut links) = (BTreeSet::new(), BTreeMap::new());
        for (key, old) in before {
            let new = self.tx.rows().get(key.clone());
            if old == new {
                continue;
            }
            match &old {
                Some(Row::Evidence(old)) => _ = lost_evidence.insert(old.id),
                Some(Row::Link(old)) => _ = links.insert(key_of(old), Some(Link::clone(old))),
                _ => {}
            }
            if let Some(Row::Turn(turn)) = &new
                && self.state.tracks(&turn.scope.project)
            {
                self.unname_without_evidence(turn);
            }
            match (key, old, new) {
                (_, None, Some(Row::Turn(turn))) => turns.push(*turn),
                (TenantKey::Turn(id), _, None) => self.delete(RecordKey::Turn(id)),
                (TenantKey::Memory(id), Some(Row::Memory(old)), _) => memories.push((id, Some(*old))),
                (TenantKey::Memory(id), ..) => memories.push((id, None)),
                (TenantKey::Evidence(memory, _), _, Some(Row::Evidence(new))) => evidence.push((memory, *new)),
                (_, _, Some(Row::Link(new))) => _ = links.entry(key_of(&new)).or_insert(None),
                _ => {}
            }
        }
        // A running scan will reach these, and keeps them behind the older turns of their session.
        if let Some(next @ TenantKey::TurnAt(..)) = &self.state.scan {
            turns.retain(|turn| {
                TenantKey::TurnAt(turn.scope.project_key(), turn.scope.session_id.clone(), turn.turn_index) < *next
            });
        }
        turns.order_by_key(|turn| turn.turn_index);
        turns.into_iter().for_each(|turn| self.capture_turn(turn));
        for (id, old) in memories {
            self.capture_memory(id, old);
        }
        for (memory, evidence) in evidence {
            // A manual merge moves evidence to another row.
            lost_evidence.remove(&evidence.id);
            self.capture_evidence(memory, evidence);
        }
        for id in lost_evidence {
            self.delete(RecordKey::Evidence(id));
        }
        for (key, old) in links {
            self.capture_link(key, old);
        }
    }

    fn tracked(&self, scope: &Scope) -> Option<Projects> {
        self.state.tracks(&scope.project).then(|| [scope.project_key()].into())
    }

    pub(super) fn projects_of(&self, memory: MemoryId) -> Option<Projects> {
        self.tracked(&self.tx.rows().memory(memory)?.scope)
    }

    fn capture_turn(&mut self, turn: Turn) {
        if let Some(projects) = self.tracked(&turn.scope) {
            let turn = Turn {
                text: String::new(),
                memories: Vec::new(),
                ..turn
            };
            self.create(RecordKey::Turn(turn.id), projects, Value::Turn(Box::new(turn)));
        }
    }

    fn capture_memory(&mut self, id: MemoryId, old: Option<Memory>) {
        let key = RecordKey::Memory(id);
        let new = self.tx.rows().memory(id);
        let Some(projects) = new
            .as_ref()
            .or(old.as_ref())
            .and_then(|memory| self.tracked(&memory.scope))
        else {
            return;
        };
        let Some(new) = new else {
            match self.tx.rows().redirect(id) {
                Some(into) => self.write_merge(id, into, projects),
                None => {
                    _ = self.store(Record {
                        generation: self.generation_of(key),
                        ..Record::tombstone(key, projects)
                    })
                }
            }
            return self.enqueue_dependents(id.bytes());
        };
        let Some(old) = old.filter(|_| self.get(key).is_some()) else {
            self.create_memory(new, projects.clone());
            self.record_sentence(id, projects);
            return self.enqueue_dependents(id.bytes());
        };
        if Attributes::of(&old) != Attributes::of(&new) {
            self.write(
                RecordKey::Attributes(id),
                projects.clone(),
                Value::Attributes(Attributes::of(&new)),
            );
        }
        let mut was = Validity::of(&old);
        if self.is_at_least_format_3() {
            // Each site that loses the winner drops its name, and the others must keep it.
            was.superseded_by
                .take_if(|winner| self.tx.rows().tombstone(*winner).is_some());
        }
        if was != Validity::of(&new) {
            self.write(
                RecordKey::Validity(id),
                projects.clone(),
                Value::Validity(Validity::of(&new)),
            );
        }
        let is_earlier_wording = || {
            old.aliases
                .iter()
                .any(|alias| wording::is_earlier(alias) && alias.text == new.content)
        };
        // The feed withheld its evidence while an edit had replaced it, and without that a peer cannot tell who wrote it.
        let withheld = (self.tx.format >= FormatVersion::FIFTH && old.content != new.content && is_earlier_wording())
            .then(|| self.evidence_of(&new));
        if !super::memories::same_text(&old, &new)
            || old.statement != new.statement
            || old.source_prompt != new.source_prompt
        {
            self.write(key, projects, Value::of_memory(new));
        }
        for (_, evidence) in withheld.into_iter().flatten().rev() {
            self.repeat_if(RecordKey::Evidence(evidence.id), |record| !record.is_deleted());
        }
    }

    fn capture_evidence(&mut self, memory: MemoryId, evidence: Evidence) {
        let key = RecordKey::Evidence(evidence.id);
        let record = self.get(key);
        let is_recorded = matches!(record.as_ref().and_then(Record::value), Some(Value::Evidence(of, _)) if self.tx.rows().follow(*of) == memory);
        self.enqueue(key);
        if !is_recorded && let Some(projects) = self.projects_of(memory) {
            self.write(key, projects, Value::Evidence(memory, Box::new(evidence)));
        }
    }

    pub(super) fn capture_link(&mut self, key: RecordKey, old: Option<Link>) {
        let RecordKey::Link(source, relationship, target) = key else {
            return;
        };
        // A link that went with a deleted or merged end follows from that end's record.
        let (Some(one), Some(other)) = (self.projects_of(source), self.projects_of(target)) else {
            return;
        };
        let new = self.tx.rows().link_of(source, relationship, target).map(Value::of_link);
        if new != old.map(Value::of_link) {
            if self.is_at_least_format_3() && new.is_none() {
                self.set_link_reach(key);
            }
            self.write(key, &one | &other, new.unwrap_or(Value::Removed));
        }
    }

    /// One step of the initial scan: turns in session order, then memories with their evidence and links.
    pub(super) fn scan(&mut self, site: &str) -> Result<(), Rejection> {
        if self.is_at_least_format_3() && self.rename(site) {
            return Ok(());
        }
        let known = self.state.tracked.len();
        self.state
            .tracked
            .extend(Sharing::patterns(&self.tx.rows().policy_view().settings.tenant).cloned());
        check_count(
            "patterns ever shared by a tenant",
            self.state.tracked.len(),
            TRACKED_MAX,
        )?;
        if self.state.tracked.len() > known {
            site.clone_into(&mut self.state.site);
            self.state.scan = Some(TenantKey::TurnAt(String::new(), String::new(), 0));
        }
        let Some(from) = self.state.scan.take() else {
            return Ok(());
        };
        let memory = |byte| TenantKey::Memory(MemoryId::from_bytes([byte; 16]));
        let to = if matches!(from, TenantKey::TurnAt(..)) {
            self.state.scan = Some(memory(0));
            TenantKey::Session(String::new(), String::new())
        } else {
            memory(0xff)
        };
        let head_max = self.state.head + SCAN_STEP as u64;
        for (read, (key, row)) in self.tx.rows().range(from, to, SCAN_STEP + 1).into_iter().enumerate() {
            match (key, row) {
                (TenantKey::Session(..), _) => break,
                (key, _) if read == SCAN_STEP || self.state.head >= head_max => {
                    self.state.scan = Some(key);
                    break;
                }
                (TenantKey::TurnAt(project, ..), Row::TurnId(id)) if self.state.tracks(&project) => {
                    self.tx
                        .rows()
                        .turn(id)
                        .into_iter()
                        .for_each(|turn| self.capture_turn(turn));
                }
                (_, Row::Memory(memory)) => self.scan_memory(*memory),
                _ => {}
            }
        }
        Ok(())
    }

    fn scan_memory(&mut self, memory: Memory) {
        let Some(projects) = self.tracked(&memory.scope) else {
            return;
        };
        let (id, evidence) = (memory.id, self.evidence_of(&memory));
        let links = self.tx.rows().links_at(id, memory.link_count as usize);
        self.create_memory(memory, projects.clone());
        self.record_sentence(id, projects);
        for (_, evidence) in evidence.into_iter().rev() {
            self.capture_evidence(id, evidence);
        }
        for key in links.iter().map(key_of) {
            if self.get(key).is_none() {
                self.capture_link(key, None);
            }
        }
    }
}

pub(super) fn key_of(link: &Link) -> RecordKey {
    RecordKey::link(link.source, link.relationship, link.target)
}
