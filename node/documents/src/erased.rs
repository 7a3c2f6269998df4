//! Keeps text out that somebody has deleted or erased, and that the file still has. A text that is on record needs none of this, because
//! it is masked before a page is planned.
//!
//! An erased section keeps its row, which has the digests of its units but no text. An erasure by text also flags each sentence, heading
//! and tag that had the text, for the whole project. A unit that matches either is *withheld*: it belongs to no section, and is not stored.

use std::collections::{BTreeMap, BTreeSet};

use waggle_domain::base::removal_flag::RemovalFlag;
use waggle_domain::graph::section::{SectionKey, SectionRow, digests, mark_of_erased_text, page_of, project_digest};
use waggle_formats::vault::documents::Page;
use waggle_formats::vault::documents::units::{Units, heading_of, short_words, text_digest};

use crate::import::Import;
use crate::matching::Matching;
use crate::report::{Notice, NoticeKind, PageReport};
use crate::stored::{Correction, StoredSection, removal_by_person};

impl Import<'_> {
    /// Whether the project has ever had a document.
    pub fn has_sections(&self) -> bool {
        let mut projects = self.project_keys.iter().map(|key| project_digest(key));
        projects.any(|project| !self.rows.first_sections(project, None, None, 1).is_empty())
    }

    /// Whether an import of this page into a new source would leave anything out. The file must then not be stored as one note.
    pub fn has_erased_text(&self, page: &Page) -> bool {
        let units = Units::of(page);
        let mut matching = Matching::new(&units, page, Vec::new());
        let report = &mut PageReport::default();
        self.withhold_under_erased_headings(page, &mut matching, report);
        self.add_erased_elsewhere(page, &mut matching);
        self.follow_moved_sections(page, &mut matching, report);
        self.withhold_erased(&mut matching, report);
        matching.free().len() < units.all.len() || self.may_reword_erased_text(page, &matching)
    }

    /// A section repeats its headings, its table's header, its page's status and its source's name, and none of those is in a unit's
    /// digest. If one of them was erased, the units below it are withheld before anything can match them.
    pub(crate) fn withhold_under_erased_headings(
        &self,
        page: &Page,
        matching: &mut Matching<'_>,
        report: &mut PageReport,
    ) {
        let units = matching.units;
        let is_marked = |text: &str| self.is_marked(text);
        let has_marked_label = Vec::from_iter(units.labels.iter().map(|label| label.split(" › ").any(is_marked)));
        let mut marked = matching.free();
        if !is_marked(&page.status) && !is_marked(&self.source.name) {
            marked.retain(|unit| has_marked_label[units.all[*unit].part] || units.header(*unit).any(is_marked));
        }
        withhold_marked(&marked, matching, report);
    }

    /// The same file may have been imported into another source, and erased there. Adds those erased sections to the stored ones.
    pub(crate) fn add_erased_elsewhere(&self, page: &Page, matching: &mut Matching<'_>) {
        for (key, row) in self.erased_elsewhere() {
            let is_new = matching.stored.iter().all(|stored| stored.id != key.memory);
            if is_new && key.page == page_of(&page.file, row.is_named) && self.is_same_page(*key, row, matching.units) {
                matching.add(StoredSection::of_row(self.rows, *key, row, self.now));
            }
        }
        matching.match_unchanged();
    }

    /// Many folders have a `README.md`. Another source's page is this one if they share a sentence or the erased section's heading, or if
    /// nothing else of it is left to compare.
    fn is_same_page(&self, key: SectionKey, row: &SectionRow, units: &Units) -> bool {
        let own = BTreeSet::from_iter(units.all.iter().map(|unit| short_words(unit.short)));
        let rows = self
            .rows
            .first_sections(key.project, Some(key.source), Some(key.page), usize::MAX);
        let mut theirs = rows.iter().flat_map(|(_, row)| &row.place.units);
        let has_heading = row.place.heading != heading_of("") && units.headings.contains(&row.place.heading);
        rows.len() <= 1 || has_heading || theirs.any(|short| own.contains(&short_words(*short)))
    }

    /// Withholds what the file still has of each erased section that it has changed.
    ///
    /// After an erasure by text, the sentences with that text are flagged, so the section's other sentences may be stored again once the
    /// file has changed the section. After any other erasure, nobody knows which sentence mattered, so all of them stay out.
    pub(crate) fn withhold_erased(&self, matching: &mut Matching<'_>, report: &mut PageReport) {
        let waiting = matching.unsettled().into_iter().map(|index| &matching.stored[index]);
        let live = waiting.filter(|stored| stored.is_live() && !stored.is_of_format_7);
        let still_stored = BTreeSet::from_iter(
            live.flat_map(|stored| &stored.digests)
                .map(|digest| text_digest(*digest)),
        );
        for index in matching.unsettled() {
            let stored = &matching.stored[index];
            // Retention takes a corrected section without a deletion. A named source's changed file overrules that.
            let is_overruled = self.source.is_named() && removal_by_person(self.rows, stored.id).is_none();
            let stays_deleted = stored.is_deleted() && !is_overruled && !matching.ends_deletions;
            if stored.correction != Some(Correction::Erased) && !stays_deleted {
                continue;
            }
            let id = stored.id;
            let mut units = matching.remains_of(&stored.digests);
            let is_whole =
                units.len() == stored.digests.len() && stored.digests.iter().all(|digest| matching.has(*digest));
            // A peer may have erased the section and stored its harmless sentences again. That peer had the flags, so those sentences stay.
            units.retain(|unit| !still_stored.contains(&text_digest(matching.units.all[*unit].digest)));
            if !units.is_empty() && (is_whole || stays_deleted || !self.rows.has_flag(RemovalFlag::SectionSearched(id)))
            {
                matching.withhold(&units);
                report.notices.push(Notice::new(NoticeKind::Withheld, Some(id)));
            }
        }
        let units = matching.units;
        let mut marked = matching.free();
        marked.retain(|unit| {
            let mut unmasked = matching.unmasked_of(*unit);
            self.is_unit_marked(units, *unit) || unmasked.any(|digest| self.are_words_marked(digests::words_in(digest)))
        });
        withhold_marked(&marked, matching, report);
    }

    pub(crate) fn is_unit_marked(&self, units: &Units, unit: usize) -> bool {
        self.are_words_marked(digests::words_in(units.all[unit].digest)) || self.is_marked_by_format_8(units.text(unit))
    }

    /// The erased sections of the project's other sources. If all of a source is erased by name, it went with its importer, which says nothing
    /// about its text, so it is left out.
    pub(crate) fn erased_elsewhere(&self) -> &[(SectionKey, SectionRow)] {
        self.erased_elsewhere.get_or_init(|| {
            let mut by_source = BTreeMap::<_, Vec<_>>::new();
            for (key, row) in self.guards().erased.iter().filter(|(key, _)| !self.is_own(*key)) {
                by_source
                    .entry((key.project, key.source))
                    .or_default()
                    .push((*key, row.clone()));
            }
            by_source.retain(|(project, source), erased| {
                let is_copy = *source == self.source.digest();
                let is_by_text = erased
                    .iter()
                    .any(|(key, _)| self.rows.erased_parts(key.memory).is_some());
                is_copy
                    || is_by_text
                    || self
                        .rows
                        .first_sections(*project, Some(*source), None, erased.len() + 1)
                        .len()
                        > erased.len()
            });
            by_source.into_values().flatten().collect()
        })
    }

    /// Whether an erasure by text has flagged this heading or tag.
    pub(crate) fn is_marked(&self, text: &str) -> bool {
        let words = || digests::of_words(&digests::without_markup(text));
        !text.is_empty() && (self.are_words_marked(words()) || self.is_marked_by_format_8(text))
    }

    pub(crate) fn are_words_marked(&self, words: u64) -> bool {
        let mut projects = self.project_keys.iter().map(|key| project_digest(key));
        projects.any(|project| self.rows.has_flag(RemovalFlag::WordsErased(project, words)))
    }

    fn is_marked_by_format_8(&self, text: &str) -> bool {
        let mut marks = self.project_keys.iter().map(|key| mark_of_erased_text(key, text));
        marks.any(|mark| self.rows.has_flag_key(mark))
    }
}

fn withhold_marked(units: &[usize], matching: &mut Matching<'_>, report: &mut PageReport) {
    if !units.is_empty() {
        matching.withhold(units);
        report.notices.push(Notice::new(NoticeKind::Withheld, None));
    }
}
