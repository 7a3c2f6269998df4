//! A stored section, and what people have done to it.

use waggle_domain::base::id::MemoryId;
use waggle_domain::base::removal_flag::RemovalFlag;
use waggle_domain::base::time::Millis;
use waggle_domain::graph::attributes::Placement;
use waggle_domain::graph::memory::Memory;
use waggle_domain::graph::section::{Presence, SectionKey, SectionLocation, SectionRow};
use waggle_domain::state::tables::typed::TenantRows;

/// What a person has done to a section since its import.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Correction {
    /// Its memory has another text than the one that was imported.
    Edited,
    /// It was retired, or another memory has replaced it.
    Ended,
    /// It was merged into another memory.
    Merged,
    Deleted,
    Erased,
    /// Nobody knows whether its text was erased, so that waits for a person.
    Held,
}

/// A section as the last import left it. `place` describes the file's text at that import, whatever people have made of the memory since.
#[derive(Clone, Debug)]
pub(crate) struct StoredSection {
    pub(crate) id: MemoryId,
    pub(crate) place: SectionLocation,
    /// The long digests of its units. [`Matching::add`](crate::matching::Matching::add) supplies them if its row has none.
    pub(crate) digests: Vec<u128>,
    /// The section's row. A section from before format 8 has none.
    pub(crate) row: Option<(SectionKey, SectionRow)>,
    /// The live memory, or the one that went to the trash with its file. `None` if a person removed or merged it.
    pub(crate) memory: Option<Memory>,
    /// The batch in which the memory went to the trash.
    pub(crate) trashed_in: Option<u64>,
    pub(crate) correction: Option<Correction>,
    /// The section was imported before format 8, so its place is only a guess.
    pub(crate) is_of_format_7: bool,
}

impl StoredSection {
    /// Reads what became of a row's section. `None` if the row no longer matters to an import.
    pub(crate) fn of_row(rows: TenantRows<'_>, key: SectionKey, row: &SectionRow, now: Millis) -> Option<Self> {
        let id = key.memory;
        let mut stored = Self::gone(id, row.place.clone(), None);
        stored.row = Some((key, row.clone()));
        stored.digests.clone_from(&row.digests);
        if row.presence == Presence::Held {
            stored.correction = Some(Correction::Held);
            return Some(stored);
        }
        if let Some(memory) = rows.memory(id) {
            // A peer may have sent the memory back in another page. This row is then outdated.
            let (_, own) = SectionRow::of(&memory).filter(|(own, _)| *own == key)?;
            if own.place.units != row.place.units {
                stored.digests.clear();
            }
            stored.place = own.place;
            return Some(stored.with(memory, now));
        }
        let last = rows.follow(id);
        let is_rewritten = row.presence == Presence::RemovedAndRewritten;
        // Its heading had the erased text, and so may the one that replaces it.
        let had_erased_heading =
            || rows.erased_parts(last).is_some_and(|parts| parts.is_in_heading) && !rows.is_erased_on_record(last);
        stored.correction = match removal_by_person(rows, id) {
            Some(Correction::Erased) => Some(Correction::Erased),
            None if had_erased_heading() => Some(Correction::Held),
            Some(Correction::Deleted) => Some(Correction::Deleted),
            // The file has changed this text since an import or retention removed it. In a named source, that leaves nothing to keep out.
            _ if is_rewritten && (row.is_named || rows.memory(last).is_some()) => return None,
            _ if is_rewritten || row.presence == Presence::Withheld => Some(Correction::Deleted),
            None if last != id && rows.memory(last).is_some() => Some(Correction::Merged),
            None if row.presence == Presence::Cleared => return None,
            None => {
                stored.trashed_in = Some(rows.trash_entry(id)?.batch);
                return Some(stored.with(rows.in_trash(|trash| trash.memory(id))?, now));
            }
            deleted => deleted,
        };
        Some(stored)
    }

    pub(crate) const fn gone(id: MemoryId, place: SectionLocation, correction: Option<Correction>) -> Self {
        Self {
            id,
            place,
            digests: Vec::new(),
            row: None,
            memory: None,
            trashed_in: None,
            correction,
            is_of_format_7: false,
        }
    }

    pub(crate) fn with(mut self, memory: Memory, now: Millis) -> Self {
        self.correction = if self.place.is_ended(&memory, now) {
            Some(Correction::Ended)
        } else {
            self.place.is_edited(&memory).then_some(Correction::Edited)
        };
        self.memory = Some(memory);
        self
    }

    pub(crate) fn is_live(&self) -> bool {
        self.memory.is_some() && self.trashed_in.is_none()
    }

    pub(crate) fn is_pinned(&self) -> bool {
        self.memory.as_ref().is_some_and(is_pinned)
    }

    /// Nobody has corrected or pinned the section, so its text may be divided anew.
    pub(crate) fn is_plain(&self) -> bool {
        self.correction.is_none() && !self.is_pinned()
    }

    /// Whether the section must follow its text to another page: it is corrected or pinned, and its page had it at the last import. An
    /// erased section stays with its page, and the other page gets a row for it too (`trail.rs`).
    pub(crate) fn has_correction_to_keep(&self) -> bool {
        !self.is_plain() && !self.is_rewritten() && !self.is_guard()
    }

    /// Whether somebody has deleted it, so that its sentences stay out of its page.
    pub(crate) fn is_deleted(&self) -> bool {
        self.correction == Some(Correction::Deleted)
    }

    /// Whether its text was erased, or may have been.
    pub(crate) fn is_guard(&self) -> bool {
        matches!(self.correction, Some(Correction::Erased | Correction::Held))
    }

    /// Whether the page had the section at its last import, and new text in its place counts as its revision.
    pub(crate) fn may_be_revised(&self) -> bool {
        !self.is_rewritten() && self.correction != Some(Correction::Held)
    }

    pub(crate) fn presence(&self) -> Option<Presence> {
        self.row.as_ref().map(|(_, row)| row.presence)
    }

    /// The section was removed, and the file has changed at its place since.
    pub(crate) fn is_rewritten(&self) -> bool {
        self.presence() == Some(Presence::RemovedAndRewritten)
    }
}

pub(crate) fn is_pinned(memory: &Memory) -> bool {
    memory.attributes.placement() == Placement::Pinned
}

/// Whether somebody has deleted or erased a memory. A clear and an import remove memories too, but set neither flag. An erasure whose
/// text is on record does not count either, because the file's section may return with that text masked.
pub(crate) fn removal_by_person(rows: TenantRows<'_>, id: MemoryId) -> Option<Correction> {
    let last = rows.follow(id);
    if rows.has_flag(RemovalFlag::erased(last))
        && !rows.has_flag(RemovalFlag::OnlyHistoryErased(last))
        && !rows.is_erased_on_record(last)
    {
        Some(Correction::Erased)
    } else {
        rows.has_flag(RemovalFlag::Deleted(last)).then_some(Correction::Deleted)
    }
}
