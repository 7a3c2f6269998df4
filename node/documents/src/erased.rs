//! Keeps text out that somebody has erased and that the file still has.
//!
//! An erased section keeps its row, which has the digests of its units but no text. An erasure by text also flags each sentence, heading
//! and tag that had the text, for the whole project. A unit that matches either is *withheld*: it belongs to no section, and is not stored.

use std::collections::BTreeSet;

use waggle_domain::base::removal_flag::RemovalFlag;
use waggle_domain::graph::section::{Presence, SectionKey, SectionRow, mark_of_erased_text, page_of};
use waggle_formats::vault::documents::Page;
use waggle_formats::vault::documents::units::text_digest;

use crate::import::Import;
use crate::matching::Matching;
use crate::report::{Notice, NoticeKind, PageReport};
use crate::stored::{Correction, StoredSection, removal_by_person};

impl Import<'_> {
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
            if is_new && key.page == page_of(&page.file, row.is_named) {
                matching
                    .stored
                    .extend(StoredSection::of_row(self.rows, *key, row, self.now));
            }
        }
        matching.match_unchanged();
    }

    /// Withholds what the file still has of each erased section that it has changed.
    ///
    /// After an erasure by text, the sentences with that text are flagged, so the section's other sentences may be stored again once the
    /// file has changed the section. After any other erasure, nobody knows which sentence mattered, so all of them stay out.
    pub(crate) fn withhold_erased(&self, matching: &mut Matching<'_>, report: &mut PageReport) {
        let waiting = matching.unsettled().into_iter().map(|index| &matching.stored[index]);
        let live = waiting.filter(|stored| stored.is_live() && !stored.is_of_format_7);
        let still_stored = BTreeSet::from_iter(
            live.flat_map(|stored| &stored.place.units)
                .map(|digest| text_digest(*digest)),
        );
        for index in matching.unsettled() {
            let stored = &matching.stored[index];
            // In a named source, a changed file overrules a deletion. An import without a name overrules nobody.
            let stays_deleted = stored.correction == Some(Correction::Deleted) && !self.source.is_named();
            if stored.correction != Some(Correction::Erased) && !stays_deleted {
                continue;
            }
            let id = stored.id;
            let mut units = matching.remains_of(&stored.place.units);
            let is_whole = units.len() == stored.place.units.len()
                && stored.place.units.iter().all(|digest| matching.has(*digest));
            // A peer may have erased the section and stored its harmless sentences again. That peer had the flags, so those sentences stay.
            units.retain(|unit| !still_stored.contains(&text_digest(matching.units.all[*unit].digest)));
            if !units.is_empty() && (is_whole || !self.rows.has_flag(RemovalFlag::SectionSearched(id))) {
                matching.withhold(&units);
                report.notices.push(Notice::new(NoticeKind::Withheld, Some(id)));
            }
        }
        let units = matching.units;
        let mut marked = matching.free();
        marked.retain(|unit| self.is_marked(units.text(*unit)));
        withhold_marked(&marked, matching, report);
    }

    /// The erased sections of the project's other sources. If all of a source is erased, it went with its importer, which says nothing
    /// about its text, so it is left out.
    pub(crate) fn erased_elsewhere(&self) -> &[(SectionKey, SectionRow)] {
        self.erased_elsewhere.get_or_init(|| {
            let mut all = Vec::new();
            let is_erased = |(key, row): &&(SectionKey, SectionRow)| {
                row.presence != Presence::Live && removal_by_person(self.rows, key.memory) == Some(Correction::Erased)
            };
            let rows = self.rows.sections(&self.project, None, None);
            for source in rows.chunk_by(|(a, _), (b, _)| a.source == b.source) {
                let erased = Vec::from_iter(source.iter().filter(is_erased).cloned());
                if source[0].0.source != self.source.digest() && erased.len() < source.len() {
                    all.extend(erased);
                }
            }
            all
        })
    }

    /// Whether an erasure by text has flagged this sentence, heading or tag.
    pub(crate) fn is_marked(&self, text: &str) -> bool {
        !text.is_empty() && self.rows.has_flag_key(mark_of_erased_text(&self.project, text))
    }
}

fn withhold_marked(units: &[usize], matching: &mut Matching<'_>, report: &mut PageReport) {
    if !units.is_empty() {
        matching.withhold(units);
        report.notices.push(Notice::new(NoticeKind::Withheld, None));
    }
}
