//! Selects memories in a cluster whose apply cannot yet take one contribution out of a memory.

use crate::base::format::FormatVersion;
use crate::base::id::Principal;
use crate::federation::RecordKey;
use crate::governance::erasure::Target;
use crate::graph::memory::{ChangeReason, Evidence, Memory};
use crate::query::erasure::derived;
use crate::query::erasure::search::Search;
use crate::query::erasure::select::HISTORY_MAX;
use crate::state::tables::typed::TenantRows;

pub(crate) fn targets(search: &Search<'_>, rows: TenantRows<'_>, memory: &Memory, is_trashed: bool) -> Vec<Target> {
    if !is_trashed {
        return of_memory(search, rows, memory);
    }
    let mut found = rows.in_trash(|trash| of_memory(search, trash, memory));
    found.retain(|target| !matches!(target, Target::Evidence(..)));
    // Only the erasure of a whole memory reaches a peer's trash.
    let is_shared = rows.record(RecordKey::Memory(memory.id)).is_some();
    if found
        .iter()
        .any(|target| is_shared || !matches!(target, Target::Edits(_)))
    {
        return vec![Target::Memory(memory.id)];
    }
    found
}

/// A memory goes if its own text is selected, and otherwise loses the evidence and the merges that are.
fn of_memory(search: &Search<'_>, rows: TenantRows<'_>, memory: &Memory) -> Vec<Target> {
    let evidence: Vec<Evidence> = rows
        .evidence(memory.id, HISTORY_MAX)
        .into_iter()
        .map(|(_, one)| one)
        .collect();
    let selected: Vec<&Evidence> = evidence
        .iter()
        .filter(|one| search.origin(&one.scope, &one.author))
        .collect();
    let versions = rows.versions(memory.id, HISTORY_MAX);
    // An alias does not record its session, so any from an author who spoke there counts.
    let spoke = |author: &Principal| search.is_author(author) || selected.iter().any(|one| one.author == *author);
    let has_selected_text = memory.aliases.iter().any(|alias| spoke(&alias.author))
        || versions.iter().any(|version| {
            search.is_author(&version.replaced_by)
                && version.reason != ChangeReason::Merge
                && (version.reason == ChangeReason::Update || !version.note.is_empty())
        });
    let edits = Some(search.edits(memory))
        .filter(|edits| has_selected_text && !edits.authors.is_empty() && rows.format() >= FormatVersion::FOURTH);
    if (has_selected_text && edits.is_none()) || search.origin(&memory.scope, &memory.author) {
        return vec![Target::Memory(memory.id)];
    }
    let merges = derived::merges(memory, &versions, &evidence, &selected);
    let targets = [
        (!merges.is_empty()).then_some(Target::Merges(memory.id, merges)),
        edits.map(|edits| Target::Edits(Box::new(edits))),
        (!selected.is_empty()).then(|| Target::Evidence(memory.id, selected.iter().map(|one| one.id).collect())),
    ];
    targets.into_iter().flatten().collect()
}
