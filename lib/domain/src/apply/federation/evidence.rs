//! Projects evidence onto the memory that it belongs to, following merges.

use std::collections::BTreeSet;

use super::records::Records;
use crate::apply::removal;
use crate::apply::turn_rows::enter_evidence;
use crate::base::id::{EvidenceId, Item, MemoryId};
use crate::base::removal_flag::RemovalFlag;
use crate::federation::{RecordKey, Value};
use crate::graph::memory::{Evidence, Memory};
use crate::graph::transcript::Turn;
use crate::query::erased::Erased;
use crate::query::ownership::Act;
use crate::state::tables::typed::TenantRows;
use crate::state::tables::{Row, TenantKey};

impl Records<'_, '_> {
    pub(super) fn project_evidence(&mut self, id: EvidenceId) {
        let Some(record) = self.get(RecordKey::Evidence(id)) else {
            return;
        };
        let Some(Value::Evidence(of, mut evidence)) = self.local_value(&record) else {
            return self.tx.set_flag(RemovalFlag::gone(id));
        };
        let rows = self.tx.rows();
        let memory = rows.resolved(of);
        // That of a pin quotes the erased wording, so it does not wait for the memory's return.
        let waits = || rows.awaits_wording(of) && id.act() != Some(Act::Annotation);
        let is_deleted = memory.is_none() && rows.tombstone(of).is_some() && !waits();
        if is_deleted || Erased::by(rows).evidence(&evidence) {
            return self.delete(record.key);
        }
        let Some(mut memory) = memory.filter(|memory| record.projects.contains(&memory.scope.project_key())) else {
            return;
        };
        if let Some(span) = &mut evidence.turn
            && let Some(mut turn) = rows.turn(span.turn)
        {
            span.turn_index = turn.turn_index;
            if !record.projects.contains(&turn.scope.project_key()) {
                evidence.turn = None;
            } else if !turn.memories.contains(&memory.id) && turn.memories.len() < Turn::MEMORIES_MAX {
                turn.memories.push(memory.id);
                removal::show_passages(self.tx, &memory, turn.id);
                self.tx.changed(Item::Turn(turn.id));
                self.tx.changed(Item::Memory(memory.id));
                self.tx.put(TenantKey::Turn(turn.id), Row::Turn(Box::new(turn)));
            }
        }
        // After a local write it is the newest piece, which saves reading the others.
        let is_among = |shown: Vec<(u32, Evidence)>| shown.iter().any(|(_, shown)| shown.id == id);
        if !is_among(self.tx.rows().evidence_of(&memory, 1)) && !is_among(self.evidence_of(&memory)) {
            enter_evidence(self.tx, &memory, &evidence);
            let oldest = memory.evidence_count.checked_sub(Memory::EVIDENCE_KEPT_MAX - 1);
            let evicted = oldest.and_then(|number| self.tx.rows().get(TenantKey::Evidence(memory.id, number)));
            self.tx.add_evidence(&mut memory, *evidence);
            self.tx.rewrite_memory(memory);
            // A record without a row would outlive the clearing of its session.
            if let Some(Row::Evidence(evicted)) = evicted {
                self.delete(RecordKey::Evidence(evicted.id));
            }
        }
    }

    /// Peers derive a turn's memories from evidence, and an import can name one whose evidence was cleared or moved.
    pub(super) fn unname_without_evidence(&mut self, turn: &Turn) {
        let cites = |all: Vec<(u32, Evidence)>| {
            all.iter()
                .any(|(_, evidence)| evidence.turn.as_ref().is_some_and(|span| span.turn == turn.id))
        };
        for id in &turn.memories {
            let rows = self.tx.rows();
            if !rows
                .memory(*id)
                .is_some_and(|memory| cites(rows.evidence_of(&memory, 1)) || cites(self.evidence_of(&memory)))
            {
                removal::unlink_from_turns(self.tx, &BTreeSet::from([turn.id]), *id);
            }
        }
    }

    /// All evidence rows of a memory, newest first.
    pub(super) fn evidence_of(&self, memory: &Memory) -> Vec<(u32, Evidence)> {
        self.tx
            .rows()
            .evidence_of(memory, Memory::EVIDENCE_KEPT_MAX as usize + 1)
    }

    /// Removes evidence rows from a memory, and returns them. Their records stay.
    pub(super) fn remove_evidence(
        &mut self,
        id: MemoryId,
        selected: impl Fn(TenantRows<'_>, &Evidence) -> bool,
    ) -> Vec<(u32, Evidence)> {
        let Some(mut memory) = self.tx.rows().memory(id) else {
            return Vec::new();
        };
        let (removed, kept): (Vec<_>, Vec<_>) = self
            .evidence_of(&memory)
            .into_iter()
            .partition(|(_, evidence)| selected(self.tx.rows(), evidence));
        if removed.is_empty() {
            return removed;
        }
        for (number, _) in &removed {
            self.tx.delete(TenantKey::Evidence(id, *number));
        }
        let turns = |all: &[(u32, Evidence)]| -> BTreeSet<_> {
            all.iter()
                .filter_map(|(_, evidence)| Some(evidence.turn.as_ref()?.turn))
                .collect()
        };
        removal::unlink_from_turns(self.tx, &(&turns(&removed) - &turns(&kept)), id);
        if kept.is_empty() {
            // It rests on its author alone (I-22).
            memory.evidence_count = 0;
        }
        self.tx.rewrite_memory(memory);
        removed
    }
}
