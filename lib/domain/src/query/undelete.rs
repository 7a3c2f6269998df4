//! Brings deleted memories back from an export. Only the trash can give a memory its ID back (`apply::removal::untrash`), so each returns
//! under a new one that is derived from the old: the same import again meets the same IDs. What was erased on request never returns.

use std::collections::{BTreeMap, BTreeSet};

use crate::base::id::{EvidenceId, LinkId, MemoryId, derived_uuid};
use crate::base::removal_flag::RemovalFlag;
use crate::base::time::Millis;
use crate::federation::{Reach, RecordKey};
use crate::graph::memory::{Evidence, Memory};
use crate::graph::record::{MemoryRecord, Record};
use crate::query::erased::Erased;
use crate::state::tables::typed::TenantRows;

/// How often one memory can be deleted and brought back.
const GENERATIONS_MAX: usize = 32;

/// Renames the records of one import, which arrive with memories before links.
#[derive(Debug, Default)]
pub struct Undelete {
    renamed: BTreeMap<MemoryId, MemoryId>,
    /// A long memory comes in parts, and only the first has its evidence.
    erased: BTreeSet<MemoryId>,
}

impl Undelete {
    /// Returns the old and the new ID if the record is the first part of a memory that returns.
    pub fn rename(&mut self, rows: TenantRows<'_>, record: &mut Record) -> Option<(MemoryId, MemoryId)> {
        match record {
            Record::Memory(record) => return self.rename_memory(rows, record),
            Record::Link(link) => {
                let new = |id: MemoryId| self.renamed.get(&id).copied().unwrap_or(id);
                let (source, target) = (new(link.source), new(link.target));
                if (source, target) != (link.source, link.target) && !rows.has_flag(RemovalFlag::gone(link.id)) {
                    link.id =
                        LinkId::from_bytes(successor(link.id.bytes(), &[source.bytes(), target.bytes()].concat()));
                    (link.source, link.target) = (source, target);
                    if let Some(resolution) = &mut link.resolution {
                        resolution.winner = resolution.winner.map(new);
                    }
                }
            }
            Record::Session(_) | Record::Turn(..) | Record::Redirect(_) | Record::Tombstone(..) => {}
        }
        None
    }

    fn rename_memory(&mut self, rows: TenantRows<'_>, record: &mut MemoryRecord) -> Option<(MemoryId, MemoryId)> {
        let old = record.memory.id;
        let new = new_id(rows, old)?;
        let quotes_erased = |(_, evidence): &(u32, Evidence)| {
            let turn = evidence.turn.as_ref();
            turn.is_some_and(|span| rows.has_flag(RemovalFlag::erased(span.turn)))
        };
        if self.erased.contains(&old) || record.evidence.iter().any(quotes_erased) {
            self.erased.insert(old);
            return None;
        }
        record.memory.id = new;
        record.memory.superseded_by = record.memory.superseded_by.map(|id| new_id(rows, id).unwrap_or(id));
        record
            .evidence
            .retain(|(_, evidence)| !Erased::by(rows).evidence(evidence));
        for (_, evidence) in &mut record.evidence {
            evidence.id = EvidenceId::from_bytes(successor(evidence.id.bytes(), &new.bytes()));
        }
        if record.evidence.is_empty() && !self.renamed.contains_key(&old) {
            // It is attributed to its author alone (I-22).
            record.memory.evidence_count = 0;
        }
        self.renamed.insert(old, new).is_none().then_some((old, new))
    }
}

/// The memory that a deleted one has come back as.
pub(crate) fn returned(rows: TenantRows<'_>, old: MemoryId) -> Option<Memory> {
    let next = |id: &MemoryId| Some(MemoryId::from_bytes(successor(id.bytes(), b"undelete")));
    let mut ids = std::iter::successors(Some(old), next).take(GENERATIONS_MAX + 1);
    rows.resolved(ids.find(|id| !rows.fate(*id).is_removed())?)
}

/// `None` for a memory that is not deleted, that was erased, or that still lives at the peer whose copy was evicted.
fn new_id(rows: TenantRows<'_>, old: MemoryId) -> Option<MemoryId> {
    let mut id = old;
    for _ in 0..GENERATIONS_MAX {
        let deleted = rows.follow(id);
        let Some(tombstone) = rows.tombstone(deleted) else {
            return (id != old).then_some(id);
        };
        let is_evicted = rows.reach(RecordKey::Memory(deleted)) == Some(Reach::LOCAL);
        if is_evicted
            || rows.has_flag(RemovalFlag::erased(deleted))
            || (tombstone.deleted_at <= rows.retention().unmarked_until() && !was_searched(rows, deleted))
        {
            return None;
        }
        id = MemoryId::from_bytes(successor(id.bytes(), b"undelete"));
    }
    None
}

/// A memory in the trash was searched by every erasure. If it was ever changed, an export may still have other text.
fn was_searched(rows: TenantRows<'_>, id: MemoryId) -> bool {
    rows.in_trash(|trash| trash.memory(id))
        .is_some_and(|memory| memory.version == 1)
}

/// An ID with the same time as `id`, so that lists keep their order.
pub(super) fn successor(id: [u8; 16], salt: &[u8]) -> [u8; 16] {
    let time = i64::try_from(u128::from_be_bytes(id) >> 80).unwrap_or_default();
    derived_uuid(Millis(time), &[&id, salt])
}
