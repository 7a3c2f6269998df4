//! Memories and links as answers show them: with conflicts, evidence and the state of their vector.

use std::collections::BTreeSet;

use waggle_domain::base::id::{Item, LinkId, MemoryId};
use waggle_domain::base::kind::{Confidence, Relationship};
use waggle_domain::base::time::Millis;
use waggle_domain::federation::RecordKey;
use waggle_domain::graph::link::Link;
use waggle_domain::graph::memory::Memory;
use waggle_domain::graph::section::SectionLocation;
use waggle_domain::query::line::{Line, LineState};
use waggle_domain::query::sections::Written;
use waggle_domain::state::tables::typed::TenantRows;
use waggle_language::extract::label_is_outdated;
use waggle_proto::wire;
pub(super) use waggle_recall::graph::{LINKS_READ_MAX, conflicts_at, similar_names};

/// Most evidence shown with a full memory.
const EVIDENCE_SHOWN_MAX: usize = 20;
/// Earlier versions among which the last edit of a text is looked for.
const VERSIONS_COMPARED: usize = 8;

fn mark(memory: MemoryId, link: &Link) -> wire::ConflictMark {
    let open = link.is_open_conflict();
    wire::ConflictMark {
        link_id: link.id.bytes().to_vec(),
        relationship: u32::from(link.relationship.number()),
        with: link.other_end(memory).bytes().to_vec(),
        resolved: !open,
        updated_by_other: open && link.relationship == Relationship::Updates && link.target == memory,
    }
}

/// A memory as lists show it.
pub(super) fn brief(rows: TenantRows<'_>, memory: &Memory, at: Millis) -> (wire::Memory, Vec<Link>) {
    let conflicts = conflicts_at(rows, memory, false);
    (brief_with(rows, memory, at, &conflicts), conflicts)
}

/// The same with these conflicts.
pub(super) fn brief_with(rows: TenantRows<'_>, memory: &Memory, at: Millis, conflicts: &[Link]) -> wire::Memory {
    let mut view = wire::memory(memory, &[], at);
    hide_absent_winner(rows, memory, &mut view);
    // The page may have put a whole sentence in place of its clause. That is nobody's edit.
    let stored = (memory.version > 1 && memory.text_version == 1)
        .then(|| rows.memory(memory.id))
        .flatten();
    let line = rows.line(stored.as_ref().unwrap_or(memory));
    add_origin(rows, memory, &line, &mut view);
    if let Some(sentence) = line.sentence() {
        sentence.clone_into(&mut view.content);
    }
    let written = rows.written(memory);
    view.said_at = Some(match written {
        Some(Written::At(date)) => date.0,
        Some(Written::Undated) | None => line.stated_at().0,
    });
    view.is_undated = written == Some(Written::Undated);
    // Only a turn has a time zone.
    if memory.valid_from_stated || memory.confidence != Confidence::Explicit {
        let newest = rows
            .evidence_of(memory, 1)
            .pop()
            .and_then(|(_, evidence)| evidence.turn);
        view.said_in = newest.map(|span| span.turn.bytes().to_vec()).unwrap_or_default();
    }
    // What starts in the future was stated when it was stored.
    if memory.valid_from > at {
        view.said_at = view.said_at.min(Some(memory.updated_at.0));
    }
    view.is_suggestion = line.state() == LineState::Suggested;
    view.conflicts = conflicts.iter().map(|link| mark(memory.id, link)).collect();
    if memory.text_version > 1 {
        // An edit replaces such a label. One from before format 10, or from an earlier peer, has left it.
        let versions = rows.versions(memory.id, VERSIONS_COMPARED).into_iter();
        let mut with_label = versions.take_while(|version| version.label == memory.label);
        view.has_old_label = with_label.any(|old| label_is_outdated(&memory.label, &old.content, &memory.content));
    }
    view
}

fn add_origin(rows: TenantRows<'_>, memory: &Memory, line: &Line<'_>, view: &mut wire::Memory) {
    view.editor = line.editor().map(|editor| editor.0).unwrap_or_default();
    // An import is no edit.
    if SectionLocation::of(memory).is_some_and(|place| !place.is_edited(memory)) {
        view.editor.clear();
    }
    view.is_confirmed = line.has_stored_confirmation();
    view.origin_site = rows
        .origin_site(RecordKey::Memory(memory.id), &memory.author)
        .unwrap_or_default();
    view.relaying_site = rows.relaying_site(memory).unwrap_or_default();
    view.speaker = rows.speaker_of(memory).map(|speaker| speaker.0).unwrap_or_default();
}

/// No answer names a winner that was erased, or that a part of a graph did not bring along.
fn hide_absent_winner(rows: TenantRows<'_>, memory: &Memory, view: &mut wire::Memory) {
    if let Some(winner) = memory.superseded_by {
        view.superseded_by = rows
            .resolved(winner)
            .map(|winner| winner.id.bytes().to_vec())
            .unwrap_or_default();
    }
}

/// A memory with everything.
pub(super) fn full(rows: TenantRows<'_>, memory: &Memory, at: Millis) -> wire::Memory {
    let evidence: Vec<_> = rows
        .evidence_of(memory, EVIDENCE_SHOWN_MAX)
        .into_iter()
        .map(|(_, evidence)| waggle_recall::turns::blank_quote(rows, evidence))
        .collect();
    let mut view = wire::memory(memory, &evidence, at);
    hide_absent_winner(rows, memory, &mut view);
    add_origin(rows, memory, &rows.line(memory), &mut view);
    view.conflicts = conflicts_at(rows, memory, true)
        .iter()
        .map(|link| mark(memory.id, link))
        .collect();
    let item = Item::Memory(memory.id);
    view.has_vector = rows.vector(item).is_some();
    view.awaits_vector = !view.has_vector && rows.awaits_vector(item);
    let usage = rows.usage(memory.id);
    view.used_days = usage.days;
    view.last_used_day = usage.last_day.0;
    view.metadata.clone_from(&memory.metadata);
    view
}

/// A memory with everything, or its id alone: somebody may have erased it since the write that is answered.
pub(super) fn full_or_deleted(rows: TenantRows<'_>, id: MemoryId, at: Millis) -> wire::Memory {
    match rows.memory(id) {
        Some(memory) => full(rows, &memory, at),
        None => wire::Memory {
            id: id.bytes().to_vec(),
            state: "deleted".to_owned(),
            ..wire::Memory::default()
        },
    }
}

/// A link, or its id alone, like [`full_or_deleted`].
pub(super) fn link_or_deleted(rows: TenantRows<'_>, id: LinkId) -> wire::Link {
    match rows.link(id) {
        Some(link) => wire::link(&link),
        None => wire::Link {
            id: id.bytes().to_vec(),
            deleted: true,
            ..wire::Link::default()
        },
    }
}

/// Links by id, in the order given; those that are gone are left out.
pub(super) fn links(rows: TenantRows<'_>, ids: &[LinkId]) -> Vec<wire::Link> {
    ids.iter()
        .filter_map(|id| rows.link(*id))
        .map(|link| wire::link(&link))
        .collect()
}

/// Whether the caller can read more than `limit` links of a memory. Its own count includes hidden ones.
pub(super) fn has_more_links(rows: TenantRows<'_>, memory: &Memory, limit: usize) -> bool {
    memory.link_count as usize > limit && rows.links_at(memory.id, limit + 1).len() > limit
}

/// Links whose both ends are shown, each once.
pub(super) fn links_among(rows: TenantRows<'_>, memories: &[Memory]) -> Vec<wire::Link> {
    let shown: BTreeSet<MemoryId> = memories.iter().map(|memory| memory.id).collect();
    let mut links = Vec::new();
    for memory in memories.iter().filter(|memory| memory.link_count > 0) {
        let from_here = rows.links_from(memory.id, LINKS_READ_MAX);
        links.extend(
            from_here
                .iter()
                .filter(|link| shown.contains(&link.target))
                .map(wire::link),
        );
    }
    links
}

/// A short note for the first use of a project name: similar names that exist may be what was meant.
pub(super) fn scope_note(rows: TenantRows<'_>, project: &str) -> String {
    let similar = similar_names(project, rows.projects(1_000).into_iter().map(|p| p.name));
    if similar.is_empty() {
        format!("first use of project '{project}'")
    } else {
        format!(
            "first use of project '{project}'; similar known projects: {}",
            similar.join(", ")
        )
    }
}

/// Lists leave metadata out, but a hook needs a note's branch and files.
pub(super) fn add_metadata(rows: TenantRows<'_>, hit: &mut wire::NodeHit) {
    if let Some(view) = &mut hit.memory
        && let Some(memory) = view
            .id
            .as_slice()
            .try_into()
            .ok()
            .and_then(|id| rows.memory(MemoryId::from_bytes(id)))
    {
        view.metadata = memory.metadata;
    }
}
