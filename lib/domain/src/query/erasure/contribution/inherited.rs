//! A conflict copy begins with its original's label, tags and metadata, and has no history that says who wrote them.

use std::collections::BTreeSet;

use super::remainder;
use crate::governance::erasure::Contribution;
use crate::graph::attributes::Annotated;
use crate::graph::memory::{Memory, Version};
use crate::query::ownership::{Sources, conflict_copy};
use crate::state::tables::typed::TenantRows;

/// The texts beside the content.
fn fields(memory: &Memory, versions: &[Version]) -> BTreeSet<String> {
    let mut all = BTreeSet::from([memory.label.clone(), memory.metadata.clone()]);
    all.extend(memory.stored_tags());
    for version in versions {
        all.insert(version.label.clone());
        all.extend(version.stored_tags());
    }
    all.remove("");
    all
}

/// What a copy began with, and its original loses to this erasure. The copy must therefore be erased first.
pub(in crate::query::erasure) fn erased_fields(
    rows: TenantRows<'_>,
    copy: &Sources,
    erased: &Contribution,
) -> BTreeSet<String> {
    let memory = &copy.memory;
    let (label, tags) = match copy.versions.first() {
        Some(first) => (&first.label, first.stored_tags()),
        None => (&memory.label, memory.stored_tags()),
    };
    let began_with: BTreeSet<&String> = tags.iter().chain([label, &memory.metadata]).collect();
    // The copy names the first author itself.
    let edits = Contribution::new(erased.edits.clone(), erased.evidence.clone(), false);
    let (mut lost, mut kept) = (BTreeSet::new(), BTreeSet::new());
    for original in conflict_copy::ancestors(rows, copy) {
        let left = remainder(rows, &original, &edits, &BTreeSet::new());
        let (before, after) = (
            fields(&original.memory, &original.versions),
            fields(&left.memory, &left.versions),
        );
        lost.extend((&before - &after).into_iter().filter(|text| began_with.contains(text)));
        kept = after;
    }
    // What the first memory keeps is not the erased author's, even if they gave the same to another copy.
    &lost - &kept
}
