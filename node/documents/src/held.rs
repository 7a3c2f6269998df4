//! Holds text for a person where the import cannot tell whether it was erased or corrected. From format 9.
//!
//! A *guard* is a section whose text was erased, or may have been. A unit is *fresh* if it is free and no other stored section has it.
//! Only fresh units are held, so an import never holds what is already stored. Held units get rows, which are guards in their turn.

use std::collections::BTreeSet;

use waggle_domain::base::removal_flag::RemovalFlag;
use waggle_domain::graph::section::digests::words_in;
use waggle_domain::graph::section::{DISTINCT_BYTES_MIN, SectionKey, page_of};
use waggle_formats::vault::documents::units::short_words;
use waggle_formats::vault::documents::{Page, is_converted};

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

impl Import<'_> {
    /// Notes in the report what is held, and takes that out of the matching. The error refuses a release.
    pub(crate) fn hold(&self, page: &Page, matching: &mut Matching<'_>, report: &mut PageReport) -> Result<(), String> {
        let doubtful = self.doubtful_units(page, matching);
        let lost = Vec::from_iter(self.lost_by_reader(page, matching));
        let successor_of = self.missing_page_with_erasures(page, matching, report);
        let keeps_page = !lost.is_empty() || successor_of.is_some();
        if doubtful.is_empty() && !keeps_page {
            return Ok(());
        }
        let needs_administrator =
            !doubtful.is_empty() || successor_of.is_some() || lost.iter().any(|stored| stored.is_guard());
        if needs_administrator && self.release == Release::Writer {
            return Err("has text that may have been erased, which only an administrator can release".to_owned());
        }
        let shown = if keeps_page { matching.free() } else { doubtful.clone() };
        let units = matching.units;
        let parts = shown.chunk_by(|a, b| units.all[*a].part == units.all[*b].part);
        let held = Held {
            reason: if keeps_page {
                HoldReason::OtherReader
            } else {
                HoldReason::MayBeErased
            },
            needs_administrator,
            text: Vec::from_iter(parts.map(|run| units.content(run))).join("\n\n"),
            is_released: self.release != Release::Nobody,
        };
        if !held.is_released {
            report.warnings.push(held.warning());
            // The client then leaves that page where it is.
            report.renamed_from = report.renamed_from.or(successor_of);
            matching.withhold(&doubtful);
            matching.held = doubtful;
            matching.match_unchanged();
        }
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

    /// A new converted page may be a missing one under another name. If another reader imported that, its digests would not show it.
    fn missing_page_with_erasures(&self, page: &Page, matching: &Matching<'_>, report: &PageReport) -> Option<u64> {
        let reader = page
            .reader_digest()
            .filter(|_| matching.has_no_memories() && report.renamed_from.is_none())?;
        if matching.free().is_empty() {
            return None;
        }
        for (key, row) in &self.guards().erased {
            // A row of format 9 without a reader is of a file that needs none.
            let is_other = row.reader != reader && (row.reader != 0 || row.digests.is_empty());
            if !is_other || !self.is_own(*key) || !self.missing.contains(&key.page) {
                continue;
            }
            let stored = self.stored_sections(key.source, key.page);
            let is_markup = |stored: &StoredSection| {
                let attributes = stored.memory.as_ref().map(|memory| memory.attributes());
                attributes.is_some_and(|attributes| attributes.document().is_some_and(|path| !is_converted(path)))
            };
            if !stored.iter().any(is_markup) {
                return Some(key.page);
            }
        }
        None
    }

    /// The fresh units that may be erased text, in their order.
    pub(crate) fn doubtful_units(&self, page: &Page, matching: &Matching<'_>) -> Vec<usize> {
        let others = matching.stored.iter().filter(|stored| !stored.is_guard());
        let known = BTreeSet::from_iter(
            others
                .flat_map(|stored| &stored.digests)
                .map(|digest| words_in(*digest)),
        );
        let mut fresh = BTreeSet::from_iter(matching.free());
        fresh.retain(|unit| !known.contains(&words_in(matching.units.all[*unit].digest)));
        if fresh.is_empty() {
            return Vec::new();
        }
        let mut doubtful = self.of_orphans(page, matching, &fresh);
        doubtful.extend(
            fresh
                .iter()
                .filter(|unit| self.is_doubtful_elsewhere(page, matching, **unit)),
        );
        for index in matching.unsettled() {
            let stored = &matching.stored[index];
            let own = BTreeSet::from_iter(stored.digests.iter().flat_map(|digest| matching.alike(*digest)));
            if stored.is_guard() && stored.correction != Some(Correction::Erased) {
                doubtful.extend(&own & &fresh);
            }
            if self.has_lost_erased_units(stored, matching) {
                doubtful.extend(&in_place_of(stored, matching, &own, &fresh) - &own);
            }
        }
        doubtful.extend(self.under_doubtful_headings(matching, &fresh));
        doubtful.into_iter().collect()
    }

    /// A section repeats its headings. If it was erased without marks, each of them may have had the text, unless a live section has it.
    fn under_doubtful_headings(&self, matching: &Matching<'_>, fresh: &BTreeSet<usize>) -> Vec<usize> {
        let units = matching.units;
        let mut suspects = BTreeSet::new();
        for stored in &matching.stored {
            if !self.guards().unmarked.contains(&stored.id) {
                continue;
            }
            let with_words = stored.digests.iter().flat_map(|digest| matching.alike(*digest));
            let with_heading = (0..units.all.len()).filter(|unit| units.heading(*unit) == stored.place.heading);
            for unit in with_words.chain(with_heading) {
                suspects.extend(outlines(units.label(unit)));
            }
        }
        for stored in matching.stored.iter().filter(|stored| stored.is_live()) {
            for outline in stored.memory.iter().flat_map(|memory| outlines(&memory.label)) {
                suspects.remove(outline);
            }
        }
        let is_doubtful = |unit: &usize| outlines(units.label(*unit)).any(|outline| suspects.contains(outline));
        fresh.iter().copied().filter(is_doubtful).collect()
    }

    /// Whether the page lacks a unit of a guard that it had at its last import, and that may have had the erased text.
    pub(crate) fn has_lost_erased_units(&self, stored: &StoredSection, matching: &Matching<'_>) -> bool {
        let Some((_, row)) = stored.row.as_ref().filter(|_| stored.is_guard()) else {
            return false;
        };
        let is_erased = stored.correction == Some(Correction::Erased);
        // Format 8 did not note which units a page had lost, but it was long ago if the section has left the trash since.
        if !is_erased && stored.is_rewritten() && row.digests.is_empty() {
            return false;
        }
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

    /// Whether another page holds this unit, or had it in a section that escaped an erasure.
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

/// The headings of a label down to each level: "A" and "A › B" for "a.md › A › B".
fn outlines(label: &str) -> impl Iterator<Item = &str> {
    let headings = label.split_once(" › ").map_or("", |(_, headings)| headings);
    let ends = headings
        .match_indices(" › ")
        .map(|(end, _)| end)
        .chain([headings.len()]);
    ends.filter_map(|end| headings.get(..end))
        .filter(|outline| !outline.is_empty())
}

/// The fresh units that stand where a guard stood. `own` are the units that have its words.
fn in_place_of(
    guard: &StoredSection,
    matching: &Matching<'_>,
    own: &BTreeSet<usize>,
    fresh: &BTreeSet<usize>,
) -> BTreeSet<usize> {
    let units = matching.units;
    // The rest of an erased section has been stored again, and may have grown since.
    let mut anchors = own.clone();
    for stored in matching.stored.iter().filter(|stored| stored.is_live()) {
        if stored
            .digests
            .iter()
            .any(|digest| matching.alike(*digest).any(|unit| own.contains(&unit)))
        {
            anchors.extend(stored.digests.iter().flat_map(|digest| matching.alike(*digest)));
        }
    }
    // A common sentence says nothing under another heading.
    anchors.retain(|unit| {
        units.heading(*unit) == guard.place.heading || matching.alike(units.all[*unit].digest).count() == 1
    });
    if anchors.is_empty() {
        return between_neighbours(guard, matching, fresh);
    }
    let old_headings = BTreeSet::from_iter(matching.stored.iter().map(|stored| stored.place.heading));
    let mut found = BTreeSet::new();
    for anchor in anchors {
        let continues = |unit: &usize| {
            let is_new = fresh.contains(unit) || matching.is_withheld(*unit);
            match units.all[*unit].part.abs_diff(units.all[anchor].part) {
                0 => is_new || units.share_frame(*unit, anchor),
                // A heading may have been put in before the sentence.
                1 => is_new && !old_headings.contains(&units.heading(*unit)),
                _ => false,
            }
        };
        found.extend((0..anchor).rev().take_while(continues));
        found.extend((anchor + 1..units.all.len()).take_while(continues));
    }
    &found & fresh
}

/// For a guard of which nothing is left. Its position is only roughly comparable with later ones, so this looks one section further each way.
fn between_neighbours(guard: &StoredSection, matching: &Matching<'_>, fresh: &BTreeSet<usize>) -> BTreeSet<usize> {
    let units = matching.units;
    let mut starts = Vec::new();
    let mut before: usize = 0;
    for slot in &matching.slots {
        starts.push(slot.units[0]);
        before += usize::from(
            slot.stored
                .is_some_and(|index| matching.stored[index].place.position < guard.place.position),
        );
    }
    starts.sort_unstable();
    let from = before.checked_sub(2).map_or(0, |index| starts[index]);
    let to = starts.get(before + 1).copied().unwrap_or(units.all.len());
    let old_headings = BTreeSet::from_iter(matching.stored.iter().map(|stored| stored.place.heading));
    let settled_parts = BTreeSet::from_iter(starts.iter().map(|unit| units.all[*unit].part));
    let has_heading = units.headings.contains(&guard.place.heading);
    let is_in_place = |unit: &&usize| {
        let is_near = (from..to).contains(*unit);
        match has_heading {
            // The heading may have moved with its text.
            true => {
                units.heading(**unit) == guard.place.heading
                    && (is_near || !settled_parts.contains(&units.all[**unit].part))
            }
            false => is_near && !old_headings.contains(&units.heading(**unit)),
        }
    };
    fresh.iter().filter(is_in_place).copied().collect()
}
