//! A stored section, and what people have done to it.

use waggle_domain::base::id::MemoryId;
use waggle_domain::base::removal_flag::RemovalFlag;
use waggle_domain::base::time::Millis;
use waggle_domain::graph::attributes::Placement;
use waggle_domain::graph::memory::{Memory, State};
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
}

/// A section as the last import left it. `place` describes the file's text at that import, whatever people have made of the memory since.
#[derive(Clone, Debug)]
pub(crate) struct StoredSection {
    pub(crate) id: MemoryId,
    pub(crate) place: SectionLocation,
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
        if let Some(memory) = rows.memory(id) {
            // A peer may have sent the memory back in another page. This row is then outdated.
            let (_, own) = SectionRow::of(&memory).filter(|(own, _)| *own == key)?;
            stored.place = own.place;
            return Some(stored.with(memory, now));
        }
        let last = rows.follow(id);
        stored.correction = match removal_by_person(rows, id) {
            Some(Correction::Erased) => Some(Correction::Erased),
            // The file has changed this text since its deletion. In a named source, that has ended the deletion.
            _ if row.presence == Presence::RemovedAndRewritten && (row.is_named || rows.memory(last).is_some()) => {
                return None;
            }
            _ if matches!(row.presence, Presence::Withheld | Presence::RemovedAndRewritten) => {
                Some(Correction::Deleted)
            }
            None if last != id && rows.memory(last).is_some() => Some(Correction::Merged),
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
            row: None,
            memory: None,
            trashed_in: None,
            correction,
            is_of_format_7: false,
        }
    }

    pub(crate) fn with(mut self, memory: Memory, now: Millis) -> Self {
        let has_ended = memory.state_at(now) == State::Closed && memory.valid_to != self.place.expires_at;
        self.correction = if has_ended || memory.superseded_by.is_some() {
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
    /// erased section need not move, because it keeps its text out of every page.
    pub(crate) fn has_correction_to_keep(&self) -> bool {
        !self.is_plain() && !self.is_rewritten() && self.correction != Some(Correction::Erased)
    }

    /// The section was removed, and the file has changed at its place since.
    pub(crate) fn is_rewritten(&self) -> bool {
        self.row
            .as_ref()
            .is_some_and(|(_, row)| row.presence == Presence::RemovedAndRewritten)
    }
}

pub(crate) fn is_pinned(memory: &Memory) -> bool {
    memory.attributes().placement() == Placement::Pinned
}

/// Whether somebody has deleted or erased a memory. A clear and an import remove memories too, but set neither flag.
pub(crate) fn removal_by_person(rows: TenantRows<'_>, id: MemoryId) -> Option<Correction> {
    let last = rows.follow(id);
    if rows.has_flag(RemovalFlag::erased(last)) && !rows.has_flag(RemovalFlag::OnlyHistoryErased(last)) {
        Some(Correction::Erased)
    } else {
        rows.has_flag(RemovalFlag::Deleted(last)).then_some(Correction::Deleted)
    }
}
