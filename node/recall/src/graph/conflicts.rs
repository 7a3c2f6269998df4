//! The conflicts at a memory.

use waggle_domain::base::kind::Relationship;
use waggle_domain::base::time::Millis;
use waggle_domain::graph::link::{Link, Resolution};
use waggle_domain::graph::memory::Memory;
use waggle_domain::state::tables::typed::TenantRows;

use super::LINKS_READ_MAX;

/// Open conflicts that mark a memory in a list. The whole memory and its history have all.
const CONFLICTS_SHOWN_MAX: usize = 16;

/// The conflicts at a memory; none costs nothing, because a memory counts its open ones.
pub fn conflicts_at(rows: TenantRows<'_>, memory: &Memory, with_resolved: bool) -> Vec<Link> {
    if memory.link_count == 0 || (memory.open_conflict_count == 0 && !with_resolved) {
        return Vec::new();
    }
    // By their own keys: a memory may have thousands of other links.
    [Relationship::Contradicts, Relationship::Updates]
        .into_iter()
        .flat_map(|relationship| rows.links_of_kind(memory.id, relationship, LINKS_READ_MAX))
        .filter(|link| with_resolved || link.is_open_conflict())
        .take(if with_resolved { usize::MAX } else { CONFLICTS_SHOWN_MAX })
        .collect()
}

/// The conflicts that were open as far as was known by a moment: what was settled later still was.
pub(crate) fn conflicts_known_by(rows: TenantRows<'_>, memory: &Memory, by: Millis) -> Vec<Link> {
    let mut conflicts = conflicts_at(rows, memory, true);
    conflicts.retain(|link| link.created_at <= by);
    for link in &mut conflicts {
        if link
            .resolution
            .as_ref()
            .and_then(|settled| settled.at)
            .is_some_and(|at| at > by)
        {
            link.resolution = Some(Resolution::open());
        }
    }
    conflicts.retain(Link::is_open_conflict);
    conflicts
}
