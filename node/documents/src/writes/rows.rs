//! The rows that a plan writes itself: those of sections without a memory, and the long digests of the others.

use std::collections::BTreeSet;

use waggle_domain::base::id::MemoryId;
use waggle_domain::graph::section::digests::words_in;
use waggle_domain::graph::section::{Presence, SectionKey, SectionLocation, SectionRow};
use waggle_formats::vault::documents::derived_id;

use super::{Section, Writer};
use crate::held::Release;
use crate::stored::{Correction, StoredSection, removal_by_person};

impl Writer<'_, '_> {
    fn row(
        &self,
        id: MemoryId,
        place: SectionLocation,
        digests: &[u128],
        presence: Presence,
    ) -> (SectionKey, SectionRow) {
        let key = SectionKey::new(&self.import.project, place.source, place.page, id);
        let row = SectionRow {
            place,
            is_named: self.import.source.is_named(),
            presence,
            digests: digests.to_vec(),
            reader: self.page.reader_digest().unwrap_or(0),
            lost_units: 0,
        };
        (key, row)
    }

    /// For a section that has a memory, from which apply derives the rest of its row.
    pub(super) fn note_digests(&mut self, id: MemoryId, section: &Section, stored: Option<&(SectionKey, SectionRow)>) {
        let (key, row) = self.row(id, section.place.clone(), &section.digests, Presence::Live);
        let is_stored = stored.is_some_and(|(_, old)| {
            old.place.units == row.place.units && old.digests == row.digests && old.reader == row.reader
        });
        if row.needs_format_9() && !is_stored {
            self.next.rows.push((key, Some(row)));
        }
    }

    fn replace_row(&mut self, stored: &StoredSection, wanted: (SectionKey, SectionRow)) {
        if stored.row.as_ref() == Some(&wanted) {
            return;
        }
        let (key, row) = wanted;
        // Another source keeps its own row, for its own imports.
        if let Some((old, _)) = stored
            .row
            .as_ref()
            .filter(|(old, _)| *old != key && self.import.is_own(*old))
        {
            self.next.rows.push((*old, None));
        }
        self.next.rows.push((key, Some(row)));
    }

    /// Moves the row of a section without a memory to where its text is now.
    pub(super) fn keep_row(&mut self, stored: &StoredSection, section: &Section) {
        // The rest matters only with a memory, and would make the row change in vain.
        let place = SectionLocation {
            wording: stored.place.wording,
            fields: stored.place.fields,
            date: stored.place.date,
            revised_at: stored.place.revised_at,
            expires_at: stored.place.expires_at,
            ..section.place.clone()
        };
        let has_mark = removal_by_person(self.import.rows, stored.id).is_some();
        let presence = if has_mark || stored.correction == Some(Correction::Merged) {
            Presence::Gone
        } else {
            Presence::Withheld
        };
        self.replace_row(stored, self.row(stored.id, place, &section.digests, presence));
    }

    /// Notes that the file has changed where a removed section was. The row stays, and moves with its page, because a later erasure must
    /// still keep the text out.
    pub(super) fn note_rewritten(&mut self, stored: &StoredSection) {
        let Some((_, old)) = stored.row.as_ref().filter(|(_, old)| old.presence != Presence::Held) else {
            return;
        };
        // A release stores the sentences again, where a later erasure finds them. Without any row, the tombstone would keep them out.
        let is_back = stored.is_deleted() && stored.digests.iter().any(|digest| self.matching.has_alike(*digest));
        if self.matching.ends_deletions && is_back {
            let mut empty = old.clone();
            empty.digests.clear();
            empty.place.units.clear();
            return self.carry_row(stored, &empty, Presence::RemovedAndRewritten);
        }
        self.carry_row(stored, old, Presence::RemovedAndRewritten);
    }

    fn carry_row(&mut self, stored: &StoredSection, old: &SectionRow, presence: Presence) {
        let source = self.import.source;
        let place = SectionLocation {
            source: source.digest(),
            page: source.page_of(&self.page.file),
            heading: self.heading_now(stored).unwrap_or(old.place.heading),
            ..old.place.clone()
        };
        let (key, mut row) = self.row(stored.id, place, &old.digests, presence);
        // Text that comes later does not take the place of these.
        for (index, digest) in stored.digests.iter().take(SectionLocation::UNITS_MAX).enumerate() {
            row.lost_units |= u64::from(!self.matching.has_alike(*digest)) << index;
        }
        self.replace_row(stored, (key, row));
    }

    /// The heading under which a section's remaining units stand, unless one is still under its own.
    fn heading_now(&self, stored: &StoredSection) -> Option<u64> {
        let mut found = None;
        for digest in &stored.digests {
            let headings = Vec::from_iter(
                self.matching
                    .alike(*digest)
                    .map(|unit| self.matching.units.heading(unit)),
            );
            if headings.contains(&stored.place.heading) {
                return None;
            }
            // A common sentence says nothing about the place.
            if let [only] = headings[..] {
                found = Some(only);
            }
        }
        found
    }

    /// Gives rows to the erased sentences that have come from other pages. Only a release ends an earlier one for good.
    /// `positions` are those of the slots.
    pub(super) fn renew_held_rows(&mut self, positions: &[u64]) {
        let matching = self.matching;
        let units = matching.units;
        let mut wanted = Vec::new();
        let stretches = matching
            .held
            .chunk_by(|a, b| a + 1 == *b && units.all[*a].part == units.all[*b].part);
        for run in stretches.flat_map(|stretch| units.pack(stretch)) {
            let before = matching.slots.partition_point(|slot| slot.units[0] < run[0]);
            let section = self.section(run, before.checked_sub(1).map_or(0, |slot| positions[slot] + 1));
            let SectionLocation {
                source,
                page,
                position,
                heading,
                ..
            } = section.place;
            let place = SectionLocation {
                source,
                page,
                position,
                heading,
                units: section.place.units,
                ..SectionLocation::default()
            };
            let id = derived_id(&format!(
                "held/{}/{source}/{page}/{heading}/{:?}",
                self.import.project_digest, section.digests
            ));
            if wanted.iter().all(|(key, _): &(SectionKey, _)| key.memory != id) {
                wanted.push(self.row(id, place, &section.digests, Presence::Held));
            }
        }
        let held_words = wanted.iter().flat_map(|(_, row)| &row.digests);
        let held_words = BTreeSet::from_iter(held_words.map(|digest| words_in(*digest)));
        let mut spent = self.import.spent_rows(self.import.source.page_of(&self.page.file));
        for stored in &matching.stored {
            let Some(old) = stored.row.as_ref().filter(|(_, row)| row.presence == Presence::Held) else {
                continue;
            };
            let is_held_anew = stored
                .digests
                .iter()
                .all(|digest| held_words.contains(&words_in(*digest)));
            if let Some(same) = wanted.iter().position(|new| new == old) {
                wanted.remove(same);
            } else if is_held_anew || self.import.release == Release::Administrator {
                spent.push(old.0);
            } else {
                // The file may get the text back, or another page may have it by now.
                self.carry_row(stored, &old.1, Presence::Held);
            }
        }
        let deleted = spent.into_iter().map(|key| (key, None));
        for change in deleted.chain(wanted.into_iter().map(|(key, row)| (key, Some(row)))) {
            self.next.rows.push(change);
            self.close_if_full();
        }
    }
}
