//! What becomes of a stored section, and of its correction, when the file has changed or dropped it.

use waggle_domain::base::id::{LinkId, derived_uuid};
use waggle_domain::base::kind::Relationship;
use waggle_domain::graph::attributes::{Annotated, tags};
use waggle_domain::graph::memory::{ChangeReason, Memory, State};
use waggle_domain::graph::section::SectionLocation;
use waggle_domain::state::sections::{Ending, Revision};

use super::{Section, Writer, update_of};
use crate::inventory::origin_of;
use crate::report::{MovedSection, NoticeKind};
use crate::stored::{Correction, StoredSection, is_pinned};

/// The longest chain of replacements that is followed.
const SUCCESSORS_MAX: usize = 1_000;

impl Writer<'_, '_> {
    /// The file has changed the text of this section. In a named source, the file's new text wins over any correction, and a notice says
    /// so.
    pub(super) fn replace(&mut self, stored: &StoredSection, section: Section) {
        if !self.import.source.is_named() {
            return self.replace_without_source(stored, section);
        }
        self.report_departure(stored);
        match (stored.correction, &stored.memory) {
            (None, Some(memory)) => self.revise(stored, memory, section, true),
            (Some(Correction::Edited), Some(memory)) => {
                self.notice(NoticeKind::CorrectionEnded, stored.id, Some(memory), Some(&section));
                self.revise(stored, memory, section, true);
            }
            (_, Some(memory)) => self.overrule(stored, memory, section),
            (_, None) => {
                let mut remains = stored.digests.iter().flat_map(|digest| self.matching.alike(*digest));
                if !remains.any(|unit| self.matching.is_withheld(unit)) {
                    self.notice(NoticeKind::CorrectionEnded, stored.id, None, Some(&section));
                }
                self.note_rewritten(stored);
                self.store(section, false);
            }
        }
    }

    /// The same for an import without a source's name, which overrules no person.
    fn replace_without_source(&mut self, stored: &StoredSection, section: Section) {
        match (stored.correction, &stored.memory) {
            (None, Some(memory)) if stored.is_plain() => self.revise(stored, memory, section, true),
            (Some(Correction::Edited), Some(memory)) => {
                self.notice(NoticeKind::BothChanged, stored.id, Some(memory), Some(&section));
                // It keeps the units that it was imported with, so that the next import sees the conflict too.
                let mut kept = section;
                kept.place.units = Vec::from_iter(stored.place.units.iter().copied().take(SectionLocation::UNITS_MAX));
                kept.digests = stored
                    .row
                    .as_ref()
                    .map(|(_, row)| row.digests.clone())
                    .unwrap_or_default();
                kept.place.revised_at = stored.place.revised_at;
                self.revise(stored, memory, kept, false);
            }
            (Some(Correction::Deleted | Correction::Erased), _) if !self.matching.ends_deletions => {
                self.notice(NoticeKind::Withheld, stored.id, None, None)
            }
            _ => {
                self.drop_section(stored);
                self.store(section, false);
            }
        }
    }

    /// Stores the new text of a section that was retired or replaced, and ends what has replaced it.
    fn overrule(&mut self, stored: &StoredSection, memory: &Memory, section: Section) {
        let rows = self.import.rows;
        self.import.overruled.insert(stored.id);
        let chain = std::iter::successors(Some(memory.clone()), |one| rows.resolved(one.superseded_by?));
        let successors = Vec::from_iter(chain.skip(1).take(SUCCESSORS_MAX));
        let is_current_note =
            |last: &&Memory| last.state_at(self.import.now) != State::Closed && SectionLocation::of(last).is_none();
        let correction = successors.last().filter(is_current_note);
        let correction = correction.filter(|note| note.scope.project_key() == self.import.project);
        let stands_for_another = |note: &Memory| {
            let replaced = rows.targets(note.id, Relationship::Updates, SUCCESSORS_MAX).into_iter();
            let mut others = replaced
                .filter(|id| !self.import.overruled.contains(id))
                .filter_map(|id| rows.memory(id));
            others.any(|other| other.superseded_by == Some(note.id) && SectionLocation::of(&other).is_some())
        };
        let is_kept = correction.is_some() && successors.iter().any(stands_for_another);
        let kind = if is_kept {
            NoticeKind::CorrectionKept
        } else {
            NoticeKind::CorrectionEnded
        };
        self.notice(
            kind,
            correction.map_or(stored.id, |note| note.id),
            correction,
            Some(&section),
        );

        let ending = correction.filter(|_| !is_kept);
        let new_id = self.store(section, stored.is_pinned() || ending.is_some_and(is_pinned));
        if let Some((note, section)) = ending.zip(new_id) {
            self.next.ended.push(Ending {
                correction: note.id,
                section,
                link: LinkId::from_bytes(derived_uuid(self.import.now, &[&section.bytes(), &note.id.bytes()])),
            });
        }
        self.remove(stored);
    }

    /// The file no longer has this section.
    pub(super) fn drop_section(&mut self, stored: &StoredSection) {
        self.report_departure(stored);
        let Some(memory) = &stored.memory else {
            return self.note_rewritten(stored);
        };
        if self.import.source.is_named() {
            if stored.correction == Some(Correction::Edited) {
                self.notice(NoticeKind::CorrectionEnded, stored.id, Some(memory), None);
            }
            if stored.is_pinned() {
                self.notice(NoticeKind::PinEnded, stored.id, Some(memory), None);
            }
            return self.remove(stored);
        }
        if self.import.modified_at.is_some_and(|at| at < memory.recorded_at) {
            return self.notice(NoticeKind::BothChanged, stored.id, Some(memory), None);
        }
        // What somebody else has corrected, pinned or repeated stays, apart from the page.
        let versions = self.import.rows.versions(memory.id, Memory::VERSIONS_KEPT_MAX as usize);
        let is_repeated = versions.iter().any(|version| version.reason == ChangeReason::Merge);
        let mut update = update_of(self.import, memory);
        let mut all = memory.stored_tags_without_facts();
        all.retain(|tag| !tags::is_of_place(tag));
        update.tags = Some(all);
        update.metadata = origin_of(memory).map(|origin| origin.removed());
        if stored.is_plain() && !is_repeated && memory.state_at(self.import.now) != State::Closed {
            update.valid_to = Some(self.import.now.max(memory.valid_from.plus(1)));
        }
        self.next.revised.push(Revision { update, evidence: None });
        self.report.updated += 1;
    }

    /// Another page may have the section's text now. The leader sees only a few pages at a time, so the client must find that out.
    fn report_departure(&mut self, stored: &StoredSection) {
        if let Some((key, _)) = &stored.row
            && self.import.source.is_named()
            && stored.has_correction_to_keep()
        {
            self.report.departed.push(MovedSection::of(*key));
        }
    }

    /// Moves a section to the trash. If the file gets the text back, that is stored anew and without the correction, unless somebody has
    /// erased the section in the trash.
    fn remove(&mut self, stored: &StoredSection) {
        if stored.is_live() {
            self.next.removed.push(stored.id);
            self.report.removed += 1;
        }
        self.note_rewritten(stored);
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
