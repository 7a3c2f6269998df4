//! The memories of a project that somebody has deleted or erased, as their tombstones tell.

use std::collections::BTreeMap;

use waggle_domain::base::id::MemoryId;

use crate::import::Import;
use crate::inventory::origin_of;
use crate::stored::{Correction, removal_by_person};

const TOMBSTONES_AT_ONCE: usize = 1_024;

#[derive(Default)]
pub(super) struct Withdrawn {
    /// Of equal texts, the last that was erased, or else the last that was deleted.
    pub(super) by_hash: BTreeMap<[u8; 16], MemoryId>,
    /// Those that are still in the trash, by what format 7 calls their file.
    pub(super) in_trash: BTreeMap<String, Vec<MemoryId>>,
}

impl Withdrawn {
    pub(super) fn of(import: &Import<'_>) -> Self {
        let rows = import.rows;
        let rank = |id| {
            let is_erased = removal_by_person(rows, id) == Some(Correction::Erased);
            (is_erased, rows.tombstone(id).map(|tombstone| tombstone.deleted_at))
        };
        let mut all = Self::default();
        let mut after = None;
        loop {
            let page = rows.tombstones_after(after, TOMBSTONES_AT_ONCE);
            let Some((last, _)) = page.last() else { return all };
            after = Some(*last);
            for (id, tombstone) in page {
                if let Some(erased) = tombstone.of
                    && erased.scope.project_key() == import.project
                    && removal_by_person(rows, id).is_some()
                {
                    let last = all.by_hash.entry(erased.content_hash).or_insert(id);
                    if rank(*last) < rank(id) {
                        *last = id;
                    }
                    if let Some(origin) = rows.in_trash(|trash| trash.memory(id)).as_ref().and_then(origin_of) {
                        all.in_trash.entry(origin.note).or_default().push(id);
                    }
                }
            }
        }
    }
}
