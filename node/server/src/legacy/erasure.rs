//! An erasure in a cluster before format 3.

use waggle_domain::base::id::MemoryId;
use waggle_domain::governance::erasure::Target;

/// Apply cannot yet take a merged statement out of a memory. Its evidence stays too, so that it counts as residue and is found again
/// after the upgrade.
pub(crate) fn spare_merges(targets: &mut Vec<Target>) {
    let merged: Vec<MemoryId> = targets.iter().filter_map(merged_memory).collect();
    targets.retain(|target| !matches!(target, Target::Merges(id, _) | Target::Evidence(id, _) if merged.contains(id)));
}

const fn merged_memory(target: &Target) -> Option<MemoryId> {
    match target {
        Target::Merges(id, _) => Some(*id),
        _ => None,
    }
}
