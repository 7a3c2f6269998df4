//! Makes a page wait for a person if its new text may be a rewording of erased text, or if its corrections would be lost. From format 9.
//!
//! A *guard* is the row of erased text. A unit is *new* if no row of its page has it, apart from the rows of held text.

use std::collections::BTreeSet;

use waggle_domain::base::owner::person_of;
use waggle_domain::base::removal_flag::RemovalFlag;
use waggle_domain::base::time::Millis;
use waggle_domain::graph::section::digests::words_in;
use waggle_domain::graph::section::{DISTINCT_BYTES_MIN, SectionKey, page_of, project_digest};
use waggle_formats::vault::documents::Page;
use waggle_formats::vault::documents::units::short_words;

use crate::import::Import;
use crate::matching::Matching;
use crate::report::{Held, HoldReason, PageReport};
use crate::stored::{Correction, StoredSection};

/// Whose word it is that a page's held text is to be stored.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Release {
    #[default]
    Nobody,
    Writer,
    Administrator,
}

/// Whether a release stores a sentence that somebody has deleted.
fn has_deleted_text(matching: &Matching<'_>) -> bool {
    let mut deleted = matching.stored.iter().filter(|stored| stored.is_deleted());
    deleted.any(|stored| !matching.remains_of(&stored.digests).is_empty())
}

impl Import<'_> {
    /// Notes in the report whether the page waits. The error refuses a release.
    pub(crate) fn hold(&self, page: &Page, matching: &Matching<'_>, report: &mut PageReport) -> Result<(), String> {
        let lost = Vec::from_iter(self.lost_by_reader(page, matching));
        let may_be_erased = self.may_reword_erased_text(page, matching);
        let reason = if !lost.is_empty() {
            HoldReason::OtherReader
        } else if may_be_erased {
            HoldReason::MayBeErased
        } else if matching.ends_deletions && has_deleted_text(matching) {
            HoldReason::Deleted
        } else {
            return Ok(());
        };
        // No administrator can import into personal memory, so its owner decides.
        let is_personal = person_of(&self.project).is_some();
        let needs_administrator = !is_personal && (may_be_erased || lost.iter().any(|stored| stored.is_guard()));
        if needs_administrator && self.release == Release::Writer {
            return Err("has text that may have been erased, which only an administrator can release".to_owned());
        }
        let units = matching.units;
        let free = matching.free();
        let parts = free.chunk_by(|a, b| units.all[*a].part == units.all[*b].part);
        let held = Held {
            reason,
            needs_administrator,
            text: Vec::from_iter(parts.map(|run| units.content(run))).join("\n\n"),
            is_released: self.release != Release::Nobody,
        };
        report.warnings.extend((!held.is_released).then(|| held.warning()));
        report.held = Some(held);
        Ok(())
    }

    /// The corrected sections that were imported with another reader, and are not found whole. What the file had lost before does not count.
    fn lost_by_reader<'m>(&self, page: &Page, matching: &'m Matching<'_>) -> impl Iterator<Item = &'m StoredSection> {
        let mut lost = Vec::from_iter(matching.unsettled().into_iter().map(|index| &matching.stored[index]));
        let reader = page.reader_digest();
        lost.retain(|stored| {
            let stored_reader = stored.row.as_ref().map_or(0, |(_, row)| row.reader);
            let is_lost = match stored.may_be_revised() {
                true => !stored.is_plain(),
                false => self.has_lost_erased_units(stored, matching),
            };
            reader.is_some_and(|reader| reader != stored_reader) && is_lost
        });
        lost.into_iter()
    }

    /// Whether the page has new text, and a reason to doubt it.
    pub(crate) fn may_reword_erased_text(&self, page: &Page, matching: &Matching<'_>) -> bool {
        let mut known = BTreeSet::new();
        for stored in matching
            .stored
            .iter()
            .filter(|stored| stored.correction != Some(Correction::Held))
        {
            known.extend(stored.digests.iter().map(|digest| words_in(*digest)));
        }
        let mut new = matching.free();
        new.retain(|unit| !known.contains(&words_in(matching.units.all[*unit].digest)));
        if new.is_empty() {
            return false;
        }
        let mut unsettled = matching.unsettled().into_iter().map(|index| &matching.stored[index]);
        unsettled.any(|stored| self.has_lost_erased_units(stored, matching))
            || new.iter().any(|unit| self.is_doubtful_elsewhere(page, matching, *unit))
            || self.follows_export(matching)
    }

    /// An export does not say what its removed sections said or where they stood, so any text that it lacked may be theirs.
    fn follows_export(&self, matching: &Matching<'_>) -> bool {
        // Only an import into this tenant writes long digests.
        let is_compared = |stored: &StoredSection| {
            stored.memory.is_some() && stored.row.as_ref().is_some_and(|(_, row)| !row.digests.is_empty())
        };
        self.is_whole_folder
            && self.orphan_imported_at() != Millis(0)
            && self.is_first_import()
            && !matching.stored.iter().any(is_compared)
    }

    /// When an export last brought a tombstone that may be that of a section.
    fn orphan_imported_at(&self) -> Millis {
        let projects = self.project_keys.iter().map(|key| project_digest(key));
        let times = projects.map(|project| self.rows.orphan_imported_at(project));
        times.max().unwrap_or_default()
    }

    /// Whether no import has reached the end of the source's folder since then.
    pub(crate) fn is_first_import(&self) -> bool {
        let projects = self.project_keys.iter().map(|key| project_digest(key));
        let times = projects.map(|project| self.rows.folder_compared_at(project, self.source.digest()));
        times.max().unwrap_or_default() <= self.orphan_imported_at()
    }

    /// Whether the page lacks a unit of a guard that it had at its last import, and that may have had the erased text.
    fn has_lost_erased_units(&self, stored: &StoredSection, matching: &Matching<'_>) -> bool {
        let Some((_, row)) = stored.row.as_ref().filter(|_| stored.is_guard()) else {
            return false;
        };
        let is_erased = stored.correction == Some(Correction::Erased);
        let mut suspects = Vec::from_iter(0..stored.digests.len());
        if is_erased && !row.digests.is_empty() && self.rows.has_flag(RemovalFlag::SectionSearched(stored.id)) {
            let mut marked = suspects.clone();
            marked.retain(|index| self.are_words_marked(words_in(stored.digests[*index])));
            if !marked.is_empty() {
                suspects = marked;
            }
        }
        // What a person has released, or a later section has kept, is ordinary text.
        if !is_erased {
            let live = matching.stored.iter().filter(|other| other.is_live());
            let live_words = BTreeSet::from_iter(live.flat_map(|other| &other.digests).map(|digest| words_in(*digest)));
            suspects.retain(|index| !live_words.contains(&words_in(stored.digests[*index])));
        }
        let was_lost = |index: usize| {
            row.lost_units
                .checked_shr(index as u32)
                .is_some_and(|bits| bits & 1 == 1)
        };
        suspects
            .into_iter()
            .any(|index| !was_lost(index) && !matching.has_alike(stored.digests[index]))
    }

    /// Whether any page has this very unit as held text, or in a section that was erased without marks.
    fn is_doubtful_elsewhere(&self, page: &Page, matching: &Matching<'_>, unit: usize) -> bool {
        let units = matching.units;
        let guards = self.guards();
        let indexes = guards.doubtful_by_words.get(&short_words(units.all[unit].short));
        indexes.into_iter().flatten().any(|index| {
            let (key, row) = &guards.doubtful[*index];
            let mut words = row.digests.iter().map(|digest| words_in(*digest));
            let has_words = row.digests.is_empty() || words.any(|own| own == words_in(units.all[unit].digest));
            let is_related = key.page == page_of(&page.file, row.is_named)
                || (self.is_own(*key) && self.missing.contains(&key.page))
                || units.text(unit).len() >= DISTINCT_BYTES_MIN
                || (units.heading(unit) == row.place.heading && units.label(unit).contains(" › "));
            has_words && is_related && (row.is_named || !self.went_with_its_importer(*key))
        })
    }

    /// An import without a source's name is erased whole with its importer, which says nothing about its text.
    fn went_with_its_importer(&self, key: SectionKey) -> bool {
        self.guards().unmarked.contains(&key.memory)
            && !self.is_own(key)
            && self.erased_elsewhere().iter().all(|(other, _)| *other != key)
    }

    pub(crate) fn is_own(&self, key: SectionKey) -> bool {
        key.project == self.project_digest && key.source == self.source.digest()
    }
}
