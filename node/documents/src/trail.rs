//! Keeps a guard beside its text when that moves to another page, so that a change there is held too. From format 9.
//!
//! A page is only compared with its own guards. One that gains erased text therefore gets a row for it, and the old page keeps its own,
//! because its file may get the text back.

use std::collections::{BTreeMap, BTreeSet};

use waggle_domain::graph::section::digests::words_in;
use waggle_domain::graph::section::{DISTINCT_BYTES_MIN, Presence, SectionKey, SectionRow};
use waggle_formats::vault::documents::Page;
use waggle_formats::vault::documents::units::heading_of;

use crate::import::Import;
use crate::matching::Matching;
use crate::report::{MovedSection, PageReport};
use crate::stored::{Correction, StoredSection};

impl Import<'_> {
    /// Adds another page's guard to the stored sections. Its row is then written for this page as well.
    pub(crate) fn copy_guard(&self, page: &Page, matching: &mut Matching<'_>, mut guard: StoredSection) {
        // The text is coming back to a page that had lost it.
        if let Some(own) = matching.stored.iter_mut().find(|own| own.id == guard.id) {
            if let Some((_, row)) = &mut own.row {
                row.lost_units = 0;
            }
            return;
        }
        let own = self.source.page_of(&page.file);
        if let Some((key, row)) = &mut guard.row {
            *key = SectionKey::new(&self.project, self.source.digest(), own, guard.id);
            row.reader = page.reader_digest().unwrap_or(0);
            row.lost_units = 0;
        }
        matching.add([guard]);
    }

    /// Reports the guards whose text has left this file with its heading or with another sentence, so that the client offers them to the other pages.
    pub(crate) fn report_departed_guards(&self, matching: &Matching<'_>, report: &mut PageReport) {
        for index in matching.unsettled() {
            let stored = &matching.stored[index];
            let Some((key, _)) = stored.row.as_ref().filter(|(key, _)| self.is_own(*key)) else {
                continue;
            };
            let has_heading = matching.units.headings.contains(&stored.place.heading);
            let lost = stored.digests.iter().filter(|digest| !matching.has_alike(**digest));
            if self.source.is_named()
                && stored.is_erased_or_held()
                && (!has_heading || lost.count() > 1)
                && self.has_lost_erased_units(stored, matching)
            {
                report.departed.push(MovedSection::of(*key));
            }
        }
    }

    /// A section that has both moved and changed is known only by its heading, or by its unchanged sentences. So a guard comes here if its
    /// own page has just lost those or is missing, and this page has just gained them.
    pub(crate) fn follow_changed_sections(&self, page: &Page, matching: &mut Matching<'_>, report: &mut PageReport) {
        let units = matching.units;
        let mut gained = BTreeSet::from_iter(matching.free().into_iter().map(|unit| units.heading(unit)));
        gained.remove(&heading_of(""));
        let mut gained_bytes = BTreeMap::new();
        for unit in matching.free() {
            gained_bytes.insert(words_in(units.all[unit].digest), units.text(unit).len());
        }
        for stored in matching.stored.iter().filter(|stored| !has_left(stored)) {
            gained.remove(&stored.place.heading);
            for digest in &stored.digests {
                gained_bytes.remove(&words_in(*digest));
            }
        }
        for (key, row) in self.departed_rows() {
            let digests = matching.digests_of(&row.place, &row.digests);
            let shared = digests.iter().filter_map(|digest| gained_bytes.get(&words_in(*digest)));
            if !gained.contains(&row.place.heading) && shared.sum::<usize>() < DISTINCT_BYTES_MIN {
                continue;
            }
            let guard = StoredSection::of_row(self.rows, *key, row, self.now);
            let Some(guard) = guard.filter(StoredSection::is_erased_or_held) else {
                continue;
            };
            if self.moved.contains(&MovedSection::of(*key)) {
                self.copy_guard(page, matching, guard);
                report.arrived.push(MovedSection::of(*key));
            } else if self.missing.contains(&key.page) && !has_left(&guard) && self.is_offered(*key) {
                self.copy_guard(page, matching, guard);
            }
        }
    }

    /// A missing page keeps its guards for good, and a heading such as "Notes" recurs. So they are offered only by the import that removes
    /// the page. If it has nothing else, as after a peer has renamed it, they are offered until a page has taken them.
    fn is_offered(&self, guard: SectionKey) -> bool {
        let rows = self.page_rows(guard.page);
        if rows.iter().any(|(_, row)| row.presence == Presence::Live) {
            return true;
        }
        let is_removed =
            |(key, row): &(SectionKey, SectionRow)| match StoredSection::of_row(self.rows, *key, row, self.now) {
                Some(stored) => stored.trashed_in.is_some(),
                None => row.presence != Presence::RemovedAndRewritten,
            };
        let guards = self.guards();
        let mut all = guards.erased.iter().chain(&guards.doubtful);
        let is_taken =
            all.any(|(key, _)| key.memory == guard.memory && self.is_own(*key) && !self.missing.contains(&key.page));
        !is_taken && !rows.iter().any(is_removed)
    }

    /// A sentence with an erasure's mark is withheld in any page. Where no guard has it, it gets a row like held text.
    pub(crate) fn guard_marked_units(&self, matching: &mut Matching<'_>) {
        let mut guarded = BTreeSet::new();
        for stored in &matching.stored {
            if stored.correction == Some(Correction::Erased) {
                guarded.extend(stored.digests.iter().map(|digest| words_in(*digest)));
            }
        }
        let units = matching.units;
        for (index, unit) in units.all.iter().enumerate() {
            let is_open = matching.is_withheld(index) && !guarded.contains(&words_in(unit.digest));
            if is_open && self.is_unit_marked(units, index) {
                matching.held.push(index);
            }
        }
        matching.held.sort_unstable();
        matching.held.dedup();
    }
}

/// Whether a section's page had none of its units at the last import.
fn has_left(stored: &StoredSection) -> bool {
    let is_lost = |(_, row): &(SectionKey, SectionRow)| row.lost_units.count_ones() as usize >= row.place.units.len();
    stored.row.as_ref().is_some_and(is_lost)
}
