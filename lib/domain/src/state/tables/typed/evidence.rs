//! The evidence of memories.

use std::collections::BTreeMap;

use super::TenantRows;
use crate::base::id::MemoryId;
use crate::graph::memory::{Evidence, Memory};
use crate::state::tables::{Key, Row, TenantKey};

/// Pieces of evidence a memory that are read together; most memories have one.
const NEIGHBOURS_EVIDENCE: usize = 4;
/// So many rows are looked up one by one: to begin a scan costs more than that.
const LOOKED_UP_MAX: u32 = 3;

impl TenantRows<'_> {
    /// Evidence with its number, newest first.
    pub fn evidence(&self, id: MemoryId, limit: usize) -> Vec<(u32, Evidence)> {
        let from = self.key(TenantKey::Evidence(id, 0));
        let to = self.key(TenantKey::Evidence(id, u32::MAX));
        self.tables
            .scan_back(&from, &to, limit)
            .into_iter()
            .filter_map(numbered)
            .collect()
    }

    /// The same of a memory that was read: its count says where the newest lies, and none costs nothing.
    pub fn evidence_of(&self, memory: &Memory, limit: usize) -> Vec<(u32, Evidence)> {
        let most = u32::try_from(limit).unwrap_or(u32::MAX).min(memory.evidence_count);
        if most == 0 {
            return Vec::new();
        }
        let first = memory.evidence_count - most + 1;
        let key = |number| self.key(TenantKey::Evidence(memory.id, number));
        let rows = if most <= LOOKED_UP_MAX {
            let row = |key: Key| self.tables.get(&key).map(|row| (key, row));
            (first..=memory.evidence_count).filter_map(|n| row(key(n))).collect()
        } else {
            // Upwards, because that is the fast direction of a scan.
            self.tables.scan(&key(first), &key(memory.evidence_count), limit)
        };
        if first > 1 && rows.len() < limit {
            // Some were removed one by one: older ones take their place.
            return self.evidence(memory.id, limit);
        }
        rows.into_iter().rev().filter_map(numbered).collect()
    }

    /// Evidence of each of `memories`, newest first and at most `limit` each. They are neighbours in id order, so their
    /// rows are read together: a walk over a tenant would otherwise seek once for each.
    pub fn evidence_of_neighbours(&self, memories: &[Memory], limit: usize) -> Vec<Vec<Evidence>> {
        let (Some(first), Some(last)) = (memories.first(), memories.last()) else {
            return Vec::new();
        };
        let from = self.key(TenantKey::Evidence(first.id, 0));
        let to = self.key(TenantKey::Evidence(last.id, u32::MAX));
        let most = memories.len().saturating_mul(NEIGHBOURS_EVIDENCE);
        let rows = self.tables.scan(&from, &to, most);
        let all = rows.len() < most;
        let mut found: BTreeMap<MemoryId, Vec<Evidence>> = BTreeMap::new();
        for (key, row) in rows {
            if let (Key::Tenant(_, TenantKey::Evidence(id, _)), Row::Evidence(evidence)) = (key, row) {
                found.entry(id).or_default().push(*evidence);
            }
        }
        // Where the scan was cut, the last one may lack some.
        let complete_before = found.last_key_value().map(|(id, _)| *id).filter(|_| !all);
        memories
            .iter()
            .map(|memory| match complete_before {
                Some(cut) if memory.id >= cut => {
                    let rows = self.evidence(memory.id, limit);
                    rows.into_iter().map(|(_, evidence)| evidence).collect()
                }
                _ => {
                    let mut evidence = found.remove(&memory.id).unwrap_or_default();
                    evidence.reverse();
                    evidence.truncate(limit);
                    evidence
                }
            })
            .collect()
    }
}

fn numbered((key, row): (Key, Row)) -> Option<(u32, Evidence)> {
    match (key, row) {
        (Key::Tenant(_, TenantKey::Evidence(_, number)), Row::Evidence(evidence)) => Some((number, *evidence)),
        _ => None,
    }
}
