//! After a memory is corrected, replaces the memories that were extracted from its exchange and only repeat its old statement.

use std::collections::BTreeSet;

use waggle_domain::base::id::MemoryId;
use waggle_domain::base::time::Millis;
use waggle_domain::governance::approval::Review;
use waggle_domain::graph::memory::{Memory, State};
use waggle_domain::state::tables::typed::TenantRows;
use waggle_language::correction::Correction;
use waggle_recall::turns::{exchange, has_changed_value};

use super::forget::is_only_derived;
use super::store_memory::supersede;
use crate::call::{Call, ReadAccess};
use crate::error::CallError;

/// The evidence records of one memory that are read.
const EVIDENCE_MAX: usize = 32;

/// The edit has passed the guards of the project that has these memories too. Repeating the edit completes an interrupted call.
pub(super) async fn replace(call: &Call, corrected: MemoryId) -> Result<(), CallError> {
    let writer = call.without_request().with_access(ReadAccess::WholeTenant);
    let found = writer.read(move |engine, rows| Ok(find(rows, corrected, engine.now(rows))));
    supersede::close(&writer, corrected, found.await?, Some(Review::Waived))
        .await
        .map(drop)
}

fn find(rows: TenantRows<'_>, corrected: MemoryId, now: Millis) -> Vec<MemoryId> {
    let Some(memory) = rows.memory(corrected).filter(|one| one.state_at(now) == State::Current) else {
        return Vec::new();
    };
    if !has_changed_value(rows, &memory) {
        return Vec::new();
    }
    let mut corrections = Vec::new();
    let mut turns = BTreeSet::new();
    let mut candidates = BTreeSet::new();
    for (_, evidence) in rows.evidence_of(&memory, EVIDENCE_MAX) {
        if let Some(source) = evidence.turn.and_then(|span| rows.turn_row(span.turn))
            && let Some(correction) = Correction::of(&evidence.text, &memory.content, evidence.observed_at)
        {
            corrections.push(correction);
            for turn in exchange(rows, &source) {
                turns.insert(turn.id);
                candidates.extend(turn.memories);
            }
        }
    }
    candidates.remove(&corrected);
    let is_only_from_there = |other: &Memory| {
        let mut all = rows.evidence_of(other, EVIDENCE_MAX).into_iter();
        all.all(|(_, evidence)| evidence.turn.is_some_and(|span| turns.contains(&span.turn)))
    };
    let mut repetitions = Vec::new();
    for other in candidates.into_iter().filter_map(|id| rows.memory(id)) {
        if other.scope.project_key() == memory.scope.project_key()
            && other.state_at(now) == State::Current
            && is_only_derived(rows, &other)
            && corrections.iter().any(|one| one.is_only_repeated_by(&other.content))
            && is_only_from_there(&other)
        {
            repetitions.push(other.id);
        }
    }
    repetitions
}
