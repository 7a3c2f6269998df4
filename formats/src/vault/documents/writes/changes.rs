//! What becomes of a stored section, and of its correction, when the file has changed or dropped it.

use waggle_domain::base::id::{LinkId, derived_uuid};
use waggle_domain::base::kind::Relationship;
use waggle_domain::graph::attributes::{facts, tags};
use waggle_domain::graph::memory::{ChangeReason, Memory, State};
use waggle_domain::graph::section::{Place, Presence, SectionKey, SectionRow};
use waggle_domain::state::sections::{Ending, Revision};

use super::{Section, Writer, update_of};
use crate::vault::documents::import::NoticeKind;
use crate::vault::documents::inventory::origin_of;
use crate::vault::documents::known::{Correction, Known, is_pinned};

/// The longest chain of replacements that is followed.
const SUCCESSORS_MAX: usize = 1_000;
/// The requests of one import are this close together. An older copy of a text is a section in its own right.
const MOVE_MILLIS_MAX: i64 = 60 * 60 * 1_000;

impl Writer<'_, '_> {
    /// The file has changed this very section.
    pub(super) fn replace(&mut self, known: &Known, section: Section) {
        if !self.import.source.is_named() {
            return self.replace_without_source(known, section);
        }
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
        if let Some(copy) = self.moved_copy(known) {
            return self.take_place_of(known, &copy);
        }
        let Some(memory) = &known.memory else {
            return self.outgrow(known);
        };
        if self.import.source.is_named() {
            if known.correction == Some(Correction::Edited) {
                self.notice(NoticeKind::CorrectionEnded, known.id, Some(memory), None);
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

    /// The section of another page that has just been stored with the text of a corrected one, as when a page is split.
    fn moved_copy(&self, known: &Known) -> Option<Known> {
        let import = &*self.import;
        if !import.source.is_named() || known.is_outgrown() || known.trashed_in.is_some() {
            return None;
        }
        let corrected_at = match (known.correction?, &known.memory) {
            (_, Some(memory)) => memory.updated_at,
            (Correction::Deleted, None) => import.rows.tombstone(known.id)?.deleted_at,
            _ => return None,
        };
        let since = corrected_at.max(import.now.plus(-MOVE_MILLIS_MAX));
        for (key, row) in import.source_rows() {
            if (row.place.heading, &row.place.units) == (known.place.heading, &known.place.units)
                && !import.claimed.contains(&key.memory)
                && !import.missing.contains(&key.page)
                && let Some(copy) = Known::of_row(import.rows, *key, row, import.now)
                && copy.is_live()
                && copy.is_plain()
                && copy.memory.as_ref().is_some_and(|memory| memory.recorded_at > since)
            {
                return Some(copy);
            }
        }
        None
    }

    fn take_place_of(&mut self, known: &Known, copy: &Known) {
        let (Some(stored), Some((key, row))) = (&copy.memory, &copy.row) else {
            return;
        };
        let outgrown = SectionRow {
            presence: Presence::Outgrown,
            ..row.clone()
        };
        self.next.removed.push(copy.id);
        self.next.rows.push((*key, Some(outgrown)));
        self.report.removed += 1;
        let Some(memory) = &known.memory else {
            return self.keep_row(known, copy.place.clone());
        };
        let mut all = facts::without(&memory.tags);
        all.retain(|tag| !tags::is_of_document(tag));
        all.extend(stored.tags.iter().filter(|tag| tags::is_of_document(tag)).cloned());
        all.sort();
        let mut update = update_of(self.import, memory);
        update.tags = Some(all);
        self.next.revised.push(Revision { update, evidence: None });
        self.report.updated += 1;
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
