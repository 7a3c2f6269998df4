//! Recognises what a user deleted, so that it does not return by way of a note or of the assistant quoting it. Clearing a
//! project and retention leave no such record. Written from format 3 on.

mod transfer;

use waggle_domain::base::id::{MemoryId, derived_uuid};
use waggle_domain::base::removal_flag::RemovalFlag;
use waggle_domain::base::statement::Statement;
use waggle_domain::base::time::Millis;
use waggle_domain::graph::speaker;
use waggle_domain::graph::transcript::Turn;
use waggle_domain::state::tables::typed::TenantRows;

use crate::text::cues::informative_terms;

pub use crate::migrate::deleted_passages::hidden_passages;
pub use transfer::keep_for_import;
pub use transfer::{blank_for_export, mark_for_export};

/// How often one note can be cleared or removed and imported again under a derived ID.
const GENERATIONS_MAX: usize = 64;

/// Whether a memory with this text was deleted from the project.
pub fn is_deleted(rows: TenantRows<'_>, project_key: &str, statement: &Statement) -> bool {
    rows.has_flag(RemovalFlag::StatementDeleted(project_key, statement.exact))
}

/// The byte ranges of a turn that deletions hide.
pub fn deleted_spans(rows: TenantRows<'_>, turn: &Turn) -> Vec<(usize, usize)> {
    let Some(mut spans) = crate::migrate::deleted_passages::spans(rows, turn) else {
        return vec![(0, turn.text.len())];
    };
    let stored = rows.hidden_ranges(turn.id, turn.text.len());
    spans.extend(stored.into_iter().map(|range| (range.start, range.end)));
    spans
}

/// A turn with blanks for those ranges, so that offsets still hold. `None` if nothing else is left.
pub fn without_deleted(rows: TenantRows<'_>, mut turn: Turn) -> Option<Turn> {
    let spans = deleted_spans(rows, &turn);
    if spans.is_empty() {
        return Some(turn);
    }
    blank(&mut turn.text, &spans);
    (!informative_terms(speaker::split(&turn.text).1).is_empty()).then_some(turn)
}

fn blank(text: &mut String, spans: &[(usize, usize)]) {
    // A span may start at the speaker's name, which the rest still needs.
    let name_bytes = text.len() - speaker::split(text).1.len();
    for (start, end) in spans.iter().copied() {
        // A file or a peer may give any offsets.
        let start = text.floor_char_boundary(start.max(name_bytes));
        let rest = &text[text.ceil_char_boundary(end.max(start))..];
        let end = text.len() - rest.trim_start_matches(['.', '!', ';', '。']).len();
        text.replace_range(start..end, &" ".repeat(end - start));
    }
}

/// The IDs that the successive memories of one note get.
pub fn generations(first: MemoryId) -> impl Iterator<Item = MemoryId> {
    let next = |id: &MemoryId| Some(MemoryId::from_bytes(derived_uuid(Millis(0), &[&id.bytes(), b"note"])));
    std::iter::successors(Some(first), next).take(GENERATIONS_MAX)
}

/// The first unused ID of those that follow from `stable`, else `fresh`. `None` if one of them was deleted or erased.
pub fn unused_id(rows: TenantRows<'_>, stable: MemoryId, fresh: MemoryId) -> Option<MemoryId> {
    for id in generations(stable) {
        let last = rows.follow(id);
        if rows.has_flag(RemovalFlag::erased(last)) || rows.has_flag(RemovalFlag::Deleted(last)) {
            return None;
        }
        if !rows.fate(id).was_stored() {
            return Some(id);
        }
    }
    Some(fresh)
}
