//! What becomes of a stored section, and of its correction, when the file has changed or dropped it.

use waggle_domain::base::id::{LinkId, derived_uuid};
use waggle_domain::base::kind::Relationship;
use waggle_domain::graph::attributes::{facts, tags};
use waggle_domain::graph::memory::{ChangeReason, Memory, State};
use waggle_domain::graph::section::{Place, Presence, SectionKey, SectionRow};
use waggle_domain::state::sections::{Ending, Revision};

use super::{Section, Writer, update_of};
use crate::vault::documents::import::{Departure, NoticeKind};
use crate::vault::documents::inventory::origin_of;
use crate::vault::documents::known::{Correction, Known, is_pinned};

/// The longest chain of replacements that is followed.
const SUCCESSORS_MAX: usize = 1_000;

impl Writer<'_, '_> {
    /// The file has changed this very section.
    pub(super) fn replace(&mut self, known: &Known, section: Section) {
        if !self.import.source.is_named() {
            return self.replace_without_source(known, section);
        }
        self.note_departure(known);
        match (known.correction, &known.memory) {
            (None, Some(memory)) => self.revise(known, memory, section, true),
            (Some(Correction::Edited), Some(memory)) => {
                self.notice(NoticeKind::CorrectionEnded, known.id, Some(memory), Some(&section));
                self.revise(known, memory, section, true);
            }
            (_, Some(memory)) => self.overrule(known, memory, section),
            (_, None) => {
                self.notice(NoticeKind::CorrectionEnded, known.id, None, Some(&section));
                self.outgrow(known);
                self.store(section, false);
            }
        }
    }

    /// Such an import overrules nobody.
    fn replace_without_source(&mut self, known: &Known, section: Section) {
        match (known.correction, &known.memory) {
            (None, Some(memory)) if known.is_plain() => self.revise(known, memory, section, true),
            (Some(Correction::Edited), Some(memory)) => {
                self.notice(NoticeKind::BothChanged, known.id, Some(memory), Some(&section));
                // It keeps the units that it was imported with, so that the next import sees the conflict too.
                let mut kept = section;
                kept.place.units = Vec::from_iter(known.place.units.iter().copied().take(Place::UNITS_MAX));
                kept.place.revised_at = known.place.revised_at;
                self.revise(known, memory, kept, false);
            }
            (Some(Correction::Deleted | Correction::Erased), _) => {
                self.notice(NoticeKind::Withheld, known.id, None, None)
            }
            _ => {
                self.drop_section(known);
                self.store(section, false);
            }
        }
    }

    /// Stores the new text of a section that was retired or replaced, and ends what has replaced it.
    fn overrule(&mut self, known: &Known, memory: &Memory, section: Section) {
        let rows = self.import.rows;
        self.import.overruled.insert(known.id);
        let chain = std::iter::successors(Some(memory.clone()), |one| rows.resolved(one.superseded_by?));
        let successors = Vec::from_iter(chain.skip(1).take(SUCCESSORS_MAX));
        let is_current_note =
            |last: &&Memory| last.state_at(self.import.now) != State::Closed && Place::of(last).is_none();
        let correction = successors.last().filter(is_current_note);
        let correction = correction.filter(|note| note.scope.project_key() == self.import.project);
        let stands_for_another = |note: &Memory| {
            let replaced = rows.targets(note.id, Relationship::Updates, SUCCESSORS_MAX).into_iter();
            let mut others = replaced
                .filter(|id| !self.import.overruled.contains(id))
                .filter_map(|id| rows.memory(id));
            others.any(|other| other.superseded_by == Some(note.id) && Place::of(&other).is_some())
        };
        let is_kept = correction.is_some() && successors.iter().any(stands_for_another);
        let kind = if is_kept {
            NoticeKind::CorrectionKept
        } else {
            NoticeKind::CorrectionEnded
        };
        self.notice(
            kind,
            correction.map_or(known.id, |note| note.id),
            correction,
            Some(&section),
        );

        let ending = correction.filter(|_| !is_kept);
        let stored = self.store(section, known.is_pinned() || ending.is_some_and(is_pinned));
        if let Some((note, section)) = ending.zip(stored) {
            self.next.ended.push(Ending {
                correction: note.id,
                section,
                link: LinkId::from_bytes(derived_uuid(self.import.now, &[&section.bytes(), &note.id.bytes()])),
            });
        }
        self.remove(known);
    }

    /// The file no longer has this section.
    pub(super) fn drop_section(&mut self, known: &Known) {
        self.note_departure(known);
        let Some(memory) = &known.memory else {
            if self.import.source.is_named() && known.correction == Some(Correction::Deleted) && !known.is_outgrown() {
                self.notice(NoticeKind::CorrectionEnded, known.id, None, None);
            }
            return self.outgrow(known);
        };
        if self.import.source.is_named() {
            if known.correction == Some(Correction::Edited) {
                self.notice(NoticeKind::CorrectionEnded, known.id, Some(memory), None);
            }
            if known.is_pinned() {
                self.notice(NoticeKind::PinEnded, known.id, Some(memory), None);
            }
            return self.remove(known);
        }
        if self.import.modified_at.is_some_and(|at| at < memory.recorded_at) {
            return self.notice(NoticeKind::BothChanged, known.id, Some(memory), None);
        }
        // What somebody else has corrected, pinned or repeated stays, apart from the page.
        let versions = self.import.rows.versions(memory.id, Memory::VERSIONS_KEPT_MAX as usize);
        let is_repeated = versions.iter().any(|version| version.reason == ChangeReason::Merge);
        let mut update = update_of(self.import, memory);
        let mut all = facts::without(&memory.tags);
        all.retain(|tag| !tags::is_of_place(tag));
        update.tags = Some(all);
        update.metadata = origin_of(memory).map(|origin| origin.removed());
        if known.is_plain() && !is_repeated && memory.state_at(self.import.now) != State::Closed {
            update.valid_to = Some(self.import.now.max(memory.valid_from.plus(1)));
        }
        self.next.revised.push(Revision { update, evidence: None });
        self.report.updated += 1;
    }

    /// Another page may have its text now, which only the caller can find out.
    fn note_departure(&mut self, known: &Known) {
        if let Some((key, _)) = &known.row
            && self.import.source.is_named()
            && known.has_correction_to_keep()
        {
            self.report.departed.push(Departure::of(*key));
        }
    }

    /// Its text would come back as the file has it, and without a correction, unless somebody erases it in the trash.
    fn remove(&mut self, known: &Known) {
        if known.is_live() {
            self.next.removed.push(known.id);
            self.report.removed += 1;
        }
        self.outgrow(known);
    }

    /// Notes that the file has changed where a section was withdrawn. The row moves with its page, to keep what is left out.
    fn outgrow(&mut self, known: &Known) {
        let Some((old, row)) = &known.row else { return };
        let source = self.import.source;
        let place = Place {
            source: source.digest(),
            page: source.page_of(&self.page.file),
            ..row.place.clone()
        };
        let key = SectionKey::new(&self.import.project, place.source, place.page, known.id);
        let wanted = SectionRow {
            place,
            is_named: source.is_named(),
            presence: Presence::Outgrown,
        };
        if *old != key && old.source == key.source {
            self.next.rows.push((*old, None));
        }
        if *old != key || *row != wanted {
            self.next.rows.push((key, Some(wanted)));
        }
    }

    pub(super) fn end_whole_note(&mut self, note: &Memory) {
        let Some(origin) = origin_of(note) else { return };
        let mut update = update_of(self.import, note);
        if origin.owns(note) && note.state_at(self.import.now) != State::Closed {
            update.valid_to = Some(self.import.now.max(note.valid_from.plus(1)));
        }
        update.metadata = Some(origin.removed());
        self.next.revised.push(Revision { update, evidence: None });
        self.report.updated += 1;
    }
}
