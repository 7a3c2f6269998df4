//! Follows an erasure from a line to its copies in other scopes. A copy is in the name of whoever made it, so only its link tells
//! whose words it has.

use super::search::Search;
use crate::base::id::MemoryId;
use crate::base::owner::person_of;
use crate::graph::attributes::facts::LineFacts;
use crate::graph::memory::Memory;
use crate::query::ownership::Sources;
use crate::query::tenant_restore::walk;
use crate::state::tables::typed::TenantRows;

/// A personal copy can be made from the team's copy, and the reverse.
const CHAIN_MAX: usize = 8;
pub(super) const PAGE: usize = 64;

impl Search<'_> {
    /// Whether a copy's first words are erased. The original may have gone on an earlier page, at a peer, or with the trash.
    pub(super) fn takes_original(&self, rows: TenantRows<'_>, copy: &Sources) -> bool {
        if !copy.has_facts {
            return false;
        }
        let facts = LineFacts::of(&copy.memory);
        let Some(mut id) = facts.copy_of else { return false };
        let writer = facts.copied_writer.as_ref().unwrap_or(&copy.memory.author);
        if self.is_author(writer) {
            return true;
        }
        for _ in 0..CHAIN_MAX {
            id = rows.follow(id);
            let Some(original) = Sources::read(rows, id) else {
                let gone = rows.tombstone(id).and_then(|tombstone| tombstone.of);
                return gone.is_some_and(|gone| self.origin(&gone.scope, writer));
            };
            if self.takes_by_name(rows, &original) {
                return true;
            }
            let Some(earlier) = LineFacts::of(&original.memory).copy_of else {
                break;
            };
            id = earlier;
        }
        false
    }
}

/// A memory, the originals or earlier imports that it stands for, and the copies of those. A personal copy never takes the team's line
/// along.
pub(super) fn family(rows: TenantRows<'_>, id: MemoryId) -> Vec<MemoryId> {
    let read = |id: MemoryId| rows.live_or_trashed(|rows| rows.memory(id));
    let id = rows.follow(id);
    let mut family = vec![id];
    let originals = read(id)
        .map(|copy| LineFacts::of(&copy).originals())
        .unwrap_or_default();
    for original in originals.into_iter().filter_map(read) {
        if rows.line(&original).continued_in() == Some(id) {
            family.push(original.id);
        }
    }
    family.extend(super::sections::earlier_imports(rows, id));
    let copies = all_copies(rows);
    // The copy of another clause has the whole sentence.
    for source in Sources::read(rows, id).map(|sources| sources.all).unwrap_or_default() {
        let quote = source.evidence.text.trim();
        let turn = source
            .evidence
            .turn
            .and_then(|span| rows.live_or_trashed(|rows| rows.turn_row(span.turn)));
        let Some(turn) = turn.filter(|_| !quote.is_empty()) else {
            continue;
        };
        let clauses = super::episode::resting_on(rows, &turn);
        for (copy, _) in copies.iter().filter(|(_, original)| clauses.contains(original)) {
            if !family.contains(copy) && read(*copy).is_some_and(|copy| copy.content.contains(quote)) {
                family.push(*copy);
            }
        }
    }
    for _ in 0..CHAIN_MAX {
        for (copy, original) in &copies {
            if family.contains(original) && !family.contains(copy) {
                family.push(*copy);
            }
        }
    }
    family
}

/// Each copy with its original. An original does not name its personal copies, because colleagues read it.
fn all_copies(rows: TenantRows<'_>) -> Vec<(MemoryId, MemoryId)> {
    let pairs = |memory: Memory| {
        let originals = LineFacts::of(&memory).originals().into_iter();
        originals.map(move |original| (memory.id, rows.follow(original)))
    };
    let mut copies: Vec<_> = rows.in_trash(|trash| {
        let trashed = walk(|last: Option<&Memory>| trash.memories_after(last.map(|last| last.id), PAGE));
        trashed.flat_map(pairs).collect()
    });
    for key in rows.project_keys("", usize::MAX) {
        let is_own_project = person_of(&key).is_some_and(|person| key.ends_with(person));
        if key.is_empty() || is_own_project {
            let ids = rows.memories_of_project(&key, None, usize::MAX);
            copies.extend(ids.into_iter().filter_map(|(_, id)| rows.memory(id)).flat_map(pairs));
        }
    }
    copies
}
