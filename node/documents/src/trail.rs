//! Keeps a guard beside its text when that moves to another page, so that a change makes that page wait too. From format 9.
//!
//! A page is only compared with its own guards. One that gains erased text therefore gets a row for it, and the old page keeps its own,
//! because its file may get the text back.

use std::collections::BTreeSet;

use waggle_domain::graph::section::SectionKey;
use waggle_domain::graph::section::digests::words_in;
use waggle_formats::vault::documents::Page;

use crate::import::Import;
use crate::matching::Matching;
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
    }
}
