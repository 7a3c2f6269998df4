//! Follows text that has left its page: a whole file that was renamed, and single sections that were moved to another file.

use std::collections::BTreeSet;

use waggle_domain::graph::section::DISTINCT_BYTES_MIN;
use waggle_formats::vault::documents::Page;
use waggle_formats::vault::documents::units::text_digest;

use crate::import::Import;
use crate::matching::Matching;
use crate::report::{MovedSection, Notice, NoticeKind, PageReport};
use crate::stored::{Correction, StoredSection};

impl Import<'_> {
    /// A file without live sections may be a missing file under a new name. It then continues that page's sections.
    pub(crate) fn follow_rename(&self, matching: &mut Matching<'_>, report: &mut PageReport) {
        if !matching.has_no_memories() {
            return;
        }
        report.renamed_from = self.renamed_from(matching);
        if let Some(old) = report.renamed_from {
            matching.add(self.stored_sections(self.source.digest(), old));
        }
    }

    /// The missing page that shares most units with this file, if those are at least half of each.
    fn renamed_from(&self, matching: &Matching<'_>) -> Option<u64> {
        let mut related = BTreeSet::new();
        for (key, row) in self.departed_rows() {
            if self.missing.contains(&key.page)
                && matching
                    .digests_of(&row.place, &row.digests)
                    .into_iter()
                    .any(|digest| matching.has(digest))
            {
                related.insert(key.page);
            }
        }
        let mut best = None;
        for page in related {
            let stored = self.stored_sections(self.source.digest(), page);
            let current = stored.iter().filter(|stored| !stored.is_rewritten());
            let mut old = BTreeSet::from_iter(
                current
                    .flat_map(|stored| matching.digests_of(&stored.place, &stored.digests))
                    .map(text_digest),
            );
            // The file has changed a removed section, and still has some of its sentences. Those are a part of the page too.
            for removed in stored.iter().filter(|stored| stored.is_rewritten()) {
                let digests = matching.digests_of(&removed.place, &removed.digests);
                old.extend(
                    digests
                        .into_iter()
                        .filter(|digest| matching.has(*digest))
                        .map(text_digest),
                );
            }
            let shared = old.iter().filter(|digest| matching.has(**digest)).count();
            let size = old.len().max(matching.distinct_units());
            if shared > 0 && 2 * shared >= size {
                best = best.max(Some((1_000 * shared / size, page)));
            }
        }
        best.map(|(_, page)| page)
    }

    /// Looks for sections of other pages whose whole text is now in this file.
    ///
    /// A plain section is not followed: its old page drops it, and this page stores its text anew. Three kinds are followed. A corrected or
    /// pinned section in [`Import::moved`] is adopted with its correction. So is one whose own file is missing. The text of an erased
    /// section is withheld.
    ///
    /// A section is adopted only if this file has all of its imported units, unchanged and in their order. So if the file's author has
    /// moved and also changed a section, it counts as new text here. Its old page then trashes the section or revises it with other text,
    /// and reports that the correction ended. If the old page's file is missing, the whole page goes to the trash, and the client warns.
    pub(crate) fn follow_moved_sections(&self, page: &Page, matching: &mut Matching<'_>, report: &mut PageReport) {
        let own_page = self.source.page_of(&page.file);
        let own = BTreeSet::from_iter(matching.stored.iter().map(|stored| stored.id));
        let erased = self
            .guards()
            .erased
            .iter()
            .filter(|(key, _)| self.is_own(*key) && !self.departed_rows().contains_key(key));
        let erased = erased.chain(self.erased_elsewhere()).map(|(key, row)| (key, row));
        for (key, row) in self.departed_rows().iter().chain(erased) {
            let is_missing = self.missing.contains(&key.page);
            let digests = matching.digests_of(&row.place, &row.digests);
            let is_here = digests.iter().all(|digest| matching.has_alike(*digest));
            if key.page == own_page || !is_here || own.contains(&key.memory) {
                continue;
            }
            let Some(stored) = StoredSection::of_row(self.rows, *key, row, self.now) else {
                continue;
            };
            let is_distinct = |units: &[usize]| {
                let bytes: usize = units.iter().map(|unit| matching.units.text(*unit).len()).sum();
                bytes >= DISTINCT_BYTES_MIN
                    || units
                        .first()
                        .is_some_and(|unit| matching.units.heading(*unit) == row.place.heading)
            };
            if self.moved.contains(&MovedSection::of(*key))
                && stored.has_correction_to_keep()
                && !self.claimed.contains(&stored.id)
                && let Some(run) = matching.find(&digests, None, 0)
                && is_distinct(&run)
            {
                matching.assign(run, stored);
                report.arrived.push(MovedSection::of(*key));
            } else if stored.correction == Some(Correction::Erased) {
                let units = matching.remains_of(&digests);
                if units.len() == row.place.units.len() && (is_missing || is_distinct(&units)) {
                    self.copy_guard(page, matching, stored);
                    matching.match_unchanged();
                    // If it has not matched, the file spells it otherwise.
                    if units.iter().all(|unit| matching.is_free(*unit)) {
                        matching.withhold(&units);
                        report.notices.push(Notice::new(NoticeKind::Withheld, Some(key.memory)));
                    }
                }
            } else if is_missing
                && !stored.is_plain()
                && stored.correction != Some(Correction::Held)
                && !self.claimed.contains(&stored.id)
                && let Some(run) = matching.find(&digests, None, 0)
            {
                matching.assign(run, stored);
            }
        }
    }
}
