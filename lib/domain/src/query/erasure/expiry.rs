//! Which memories and turns a retention run removes, and which it spares.

use std::collections::{BTreeMap, BTreeSet};

use crate::base::format::FormatVersion;
use crate::base::id::{Item, LinkId, MemoryId};
use crate::base::kind::Relationship;
use crate::base::time::Millis;
use crate::governance::erasure::retention::Spared;
use crate::graph::link::Link;
use crate::graph::memory::Memory;
use crate::graph::section::SectionRow;
use crate::state::tables::typed::TenantRows;

const PAGE: usize = 64;
const LINKS_MAX: usize = Memory::LINKS_MAX as usize;
/// How many of the memories that a note has replaced are looked at.
const REPLACED_MAX: usize = 64;

/// What a run would remove.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Plan {
    /// Memories come before turns, which expire only once no memory is derived from them.
    pub items: Vec<Item>,
    pub memories: u64,
    pub links: u64,
    pub turns: u64,
    pub spared: Spared,
}

/// Reads all of a tenant's memories and turns.
pub fn plan(rows: TenantRows<'_>, cutoff: Millis) -> Plan {
    let mut plan = Plan::default();
    // With the number of links at each.
    let mut expired: BTreeMap<MemoryId, u32> = BTreeMap::new();
    let mut after = None;
    loop {
        let page = rows.memories_after(after, PAGE);
        let Some(last) = page.last() else { break };
        after = Some(last.id);
        for memory in page.iter().filter(|memory| is_expired(rows, memory, cutoff)) {
            if memory.open_conflict_count > 0 {
                plan.spared.open_conflict += 1;
            } else {
                expired.insert(memory.id, memory.link_count);
            }
        }
    }
    plan.spared.dependency = spare_dependencies(rows, &mut expired);
    let linked = expired.iter().filter(|(_, links)| **links > 0);
    let links: BTreeSet<LinkId> = linked
        .flat_map(|(id, _)| rows.links_at(*id, LINKS_MAX))
        .map(|link| link.id)
        .collect();
    (plan.memories, plan.links) = (expired.len() as u64, links.len() as u64);
    plan.items.extend(expired.keys().copied().map(Item::Memory));

    let mut after = None;
    loop {
        let page = rows.turns_without_body(after, PAGE);
        let Some((last, _)) = page.last() else { return plan };
        after = Some(last.id);
        for (turn, _) in page.iter().filter(|(turn, _)| turn.recorded_at < cutoff) {
            if turn.memories.iter().all(|id| expired.contains_key(id)) {
                plan.turns += 1;
                plan.items.push(Item::Turn(turn.id));
            } else {
                plan.spared.evidence += 1;
            }
        }
    }
}

/// Takes the memories that a kept one depends on, directly or not, out of `expired`. Returns their number.
fn spare_dependencies(rows: TenantRows<'_>, expired: &mut BTreeMap<MemoryId, u32>) -> u64 {
    let before = expired.len();
    let mut pending: Vec<MemoryId> = expired
        .iter()
        .filter(|(id, links)| **links > 0 && dependents(rows, **id).any(|source| !expired.contains_key(&source)))
        .map(|(id, _)| *id)
        .collect();
    while let Some(id) = pending.pop() {
        if expired.remove(&id).is_some() {
            let links = rows.links_from(id, LINKS_MAX);
            pending.extend(links.into_iter().filter(is_dependency).map(|link| link.target));
        }
    }
    (before - expired.len()) as u64
}

/// The check of apply: whether a planned memory, or one that depends on it directly, has not become active since.
pub(crate) fn is_still_prunable(rows: TenantRows<'_>, memory: &Memory, cutoff: Millis) -> bool {
    let is_idle = |memory: &Memory| memory.open_conflict_count == 0 && is_expired(rows, memory, cutoff);
    is_idle(memory) && dependents(rows, memory.id).all(|id| rows.memory(id).is_none_or(|source| is_idle(&source)))
}

/// Age counts from the latest version, evidence or use. Use is recorded by the day, so it counts from the end of that day.
fn is_expired(rows: TenantRows<'_>, memory: &Memory, cutoff: Millis) -> bool {
    if memory.updated_at >= cutoff || is_kept_by_folder(rows, memory, cutoff) {
        return false;
    }
    let usage = rows.usage(memory.id);
    let newest = rows.evidence_of(memory, 1).pop();
    (usage.days == 0 || usage.last_day.plus(Millis::DAY) <= cutoff)
        && newest.is_none_or(|(_, evidence)| evidence.observed_at < cutoff)
}

/// Whether it is a section of a folder that was imported since the cutoff, or a note that stands in the place of one.
fn is_kept_by_folder(rows: TenantRows<'_>, memory: &Memory, cutoff: Millis) -> bool {
    if rows.format() < FormatVersion::NINTH {
        return false;
    }
    let mut pending = vec![memory.clone()];
    for _ in 0..REPLACED_MAX {
        let Some(one) = pending.pop() else { break };
        if SectionRow::of(&one).is_some_and(|(key, _)| rows.folder_imported_by(key.project, key.source) >= Some(cutoff))
        {
            return true;
        }
        if one.link_count > 0 {
            let replaced = rows.targets(one.id, Relationship::Updates, LINKS_MAX).into_iter();
            let replaced = replaced.filter_map(|id| rows.memory(id));
            pending.extend(replaced.filter(|old| old.superseded_by == Some(one.id)));
        }
    }
    false
}

fn dependents(rows: TenantRows<'_>, id: MemoryId) -> impl Iterator<Item = MemoryId> + use<> {
    let links = rows.links_to(id, LINKS_MAX);
    links.into_iter().filter(is_dependency).map(|link| link.source)
}

fn is_dependency(link: &Link) -> bool {
    matches!(
        link.relationship,
        Relationship::DependsOn | Relationship::PartOf | Relationship::DerivedFrom
    )
}
