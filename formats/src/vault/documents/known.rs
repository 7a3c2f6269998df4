//! A stored section, and what people have done to it.

use waggle_domain::base::id::{ErasedId, MemoryId};
use waggle_domain::base::time::Millis;
use waggle_domain::graph::attributes::Placement;
use waggle_domain::graph::memory::{Memory, State};
use waggle_domain::graph::section::{Place, Presence, SectionKey, SectionRow};
use waggle_domain::state::tables::typed::TenantRows;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Correction {
    Edited,
    /// It was retired, or another memory has replaced it.
    Ended,
    /// It was merged into another memory.
    Merged,
    Deleted,
    Erased,
}

#[derive(Clone, Debug)]
pub(super) struct Known {
    pub(super) id: MemoryId,
    pub(super) place: Place,
    /// Its stored row. A section from before format 8 has none.
    pub(super) row: Option<(SectionKey, SectionRow)>,
    /// Live, or in the trash with its file.
    pub(super) memory: Option<Memory>,
    /// The batch in which it went there.
    pub(super) trashed_in: Option<u64>,
    pub(super) correction: Option<Correction>,
    /// It was imported before format 8, so its place is only a guess.
    pub(super) is_earlier: bool,
}

impl Known {
    /// `None` if the row no longer matters to an import.
    pub(super) fn of_row(rows: TenantRows<'_>, key: SectionKey, row: &SectionRow, now: Millis) -> Option<Self> {
        let id = key.memory;
        let mut known = Self::gone(id, row.place.clone(), None);
        known.row = Some((key, row.clone()));
        if let Some(memory) = rows.memory(id) {
            // It may have returned from a peer in another page.
            let (_, own) = SectionRow::of(&memory).filter(|(own, _)| *own == key)?;
            known.place = own.place;
            return Some(known.with(memory, now));
        }
        let last = rows.follow(id);
        known.correction = match withdrawal(rows, id) {
            Some(Correction::Erased) => Some(Correction::Erased),
            // Only a source with a name ends a deletion by changing the text.
            _ if row.presence == Presence::Outgrown && (row.is_named || rows.memory(last).is_some()) => return None,
            _ if matches!(row.presence, Presence::Withheld | Presence::Outgrown) => Some(Correction::Deleted),
            None if last != id && rows.memory(last).is_some() => Some(Correction::Merged),
            None => {
                known.trashed_in = Some(rows.trash_entry(id)?.batch);
                return Some(known.with(rows.in_trash(|trash| trash.memory(id))?, now));
            }
            deleted => deleted,
        };
        Some(known)
    }

    pub(super) const fn gone(id: MemoryId, place: Place, correction: Option<Correction>) -> Self {
        Self {
            id,
            place,
            row: None,
            memory: None,
            trashed_in: None,
            correction,
            is_earlier: false,
        }
    }

    pub(super) fn with(mut self, memory: Memory, now: Millis) -> Self {
        let has_ended = memory.state_at(now) == State::Closed && memory.valid_to != self.place.expires_at;
        self.correction = if has_ended || memory.superseded_by.is_some() {
            Some(Correction::Ended)
        } else {
            self.place.is_edited(&memory).then_some(Correction::Edited)
        };
        self.memory = Some(memory);
        self
    }

    pub(super) fn is_live(&self) -> bool {
        self.memory.is_some() && self.trashed_in.is_none()
    }

    pub(super) fn is_pinned(&self) -> bool {
        self.memory.as_ref().is_some_and(is_pinned)
    }

    /// Nobody has corrected or pinned it, so it may be divided anew.
    pub(super) fn is_plain(&self) -> bool {
        self.correction.is_none() && !self.is_pinned()
    }

    /// It is corrected or pinned, and its page had it at the last import. An erased one holds for all pages from where it is.
    pub(super) fn has_correction_to_keep(&self) -> bool {
        !self.is_plain() && !self.is_outgrown() && self.correction != Some(Correction::Erased)
    }

    pub(super) fn is_outgrown(&self) -> bool {
        self.row
            .as_ref()
            .is_some_and(|(_, row)| row.presence == Presence::Outgrown)
    }
}

pub(super) fn is_pinned(memory: &Memory) -> bool {
    memory.attributes().placement() == Placement::Pinned
}

/// Whether somebody has deleted or erased a memory. A clear and an import leave no such mark.
pub(super) fn withdrawal(rows: TenantRows<'_>, id: MemoryId) -> Option<Correction> {
    let last = rows.follow(id);
    if rows.is_erased(ErasedId::on_request(last)) && !rows.is_erased(ErasedId::of_erased_history(last)) {
        Some(Correction::Erased)
    } else {
        rows.is_erased(ErasedId::of_deletion(last))
            .then_some(Correction::Deleted)
    }
}
