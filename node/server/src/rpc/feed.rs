//! What the calls about the past share: which scopes are asked for, texts cut to what lists show, tombstones.

use waggle_domain::base::id::MemoryId;
use waggle_domain::base::time::Millis;
use waggle_domain::graph::change::Change;
use waggle_domain::graph::memory::{Memory, Tombstone};
use waggle_domain::state::tables::typed::TenantRows;
use waggle_proto::wire;
pub(super) use waggle_recall::graph::Wanted;

use super::scoped::paged;
use super::views;

/// Content of a memory in a list: gateways show less.
const CONTENT_BYTES_MAX: usize = 1_024;
/// Changes that are read at once.
const PAGE: usize = 256;

/// The tenant's changes from a number back, with their numbers. The feed keeps at most [`Change::KEPT_MAX`].
pub(super) fn changes_back(rows: TenantRows<'_>, newest: u64) -> impl Iterator<Item = (u64, Change)> {
    paged(
        move |last: Option<&(u64, Change)>| match last.map_or(newest, |(number, _)| number - 1) {
            0 => Vec::new(),
            next => rows.changes_back(next, PAGE),
        },
    )
}

/// Whether the feed has dropped changes that may have been made since a moment.
pub(super) fn begins_after(rows: TenantRows<'_>, since: Millis) -> bool {
    let before = rows.last_change_by(since);
    rows.state().changes > 0 && rows.change(before.max(1)).is_none()
}

/// A memory in a list about the past.
pub(super) fn listed(rows: TenantRows<'_>, memory: &Memory, at: Millis) -> wire::Memory {
    let mut view = views::brief(rows, memory, at).0;
    view.content = cut(&view.content, CONTENT_BYTES_MAX).to_owned();
    view.aliases.clear();
    view
}

pub(super) fn tombstone(id: MemoryId, tombstone: &Tombstone) -> wire::Tombstone {
    let of = tombstone.of.as_ref();
    wire::Tombstone {
        id: id.bytes().to_vec(),
        deleted_at: tombstone.deleted_at.0,
        author: tombstone.author.0.clone(),
        receipt: tombstone.receipt.clone(),
        deleted_links: tombstone.deleted_links,
        scope: of.map(|of| wire::scope(&of.scope)),
        kind: of.map_or(0, |of| u32::from(of.kind.number())),
        content_hash: of.map(|of| of.content_hash.to_vec()).unwrap_or_default(),
    }
}

/// The front of a text, on a character boundary.
pub(super) fn cut(text: &str, bytes_max: usize) -> &str {
    let mut end = text.len().min(bytes_max);
    while !text.is_char_boundary(end) {
        end -= 1;
    }
    text.get(..end).unwrap_or_default()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn texts_are_cut_between_characters() {
        assert_eq!(cut("aé", 2), "a");
        assert_eq!(cut("aé", 3), "aé");
    }
}
