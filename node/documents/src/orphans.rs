//! Holds text that may belong to an *orphan*: a tombstone without a row. It came with an export, or it escaped an erasure. From format 9.
//!
//! A tombstone has only an ID and a hash, and both cover the section's path and text. So a section that the folder has renamed or changed
//! cannot be recognised. Unless the first import of that folder finds every orphan, it therefore holds all text that the export lacked.

use std::collections::{BTreeMap, BTreeSet};

use waggle_domain::base::id::MemoryId;
use waggle_domain::base::time::Millis;
use waggle_domain::graph::memory::{Erased, Tombstone};
use waggle_domain::graph::section::digests::words_in;
use waggle_domain::graph::section::{may_be_section, project_digest};
use waggle_domain::state::tables::typed::TenantRows;
use waggle_formats::vault::documents::Page;
use waggle_formats::vault::documents::units::Units;

use crate::import::Import;
use crate::matching::Matching;
use crate::stored::{StoredSection, removal_by_person};
use crate::writes::first_id;

const TOMBSTONES_AT_ONCE: usize = 1_024;
/// Each new section is hashed once for each path.
const PATHS_MAX: usize = 1_000;

/// [`Erased::hash_of`] a section's last text.
type Hash = [u8; 16];

/// The orphans of one project.
#[derive(Default)]
pub(crate) struct Orphans {
    ids: BTreeSet<MemoryId>,
    /// For those from an export, with when their memories were stored.
    hashes: BTreeMap<Hash, Option<Millis>>,
    /// Those from an export, by that time.
    by_time: BTreeMap<Millis, Vec<Hash>>,
    /// Those from an export that may be sections, and when the last of them was removed.
    sections: BTreeSet<Hash>,
    last_removal: Millis,
    /// The paths of the pages that were stored together with an orphan, and so probably had it.
    paths: BTreeSet<String>,
    /// The sources that have a section from before `last_removal`.
    earlier_sources: BTreeSet<u64>,
    /// Those of `sections` of whose page nothing is left. All of their source may have gone.
    solitary: BTreeSet<Hash>,
}

/// What the pages of one request have of the orphans.
#[derive(Default)]
pub(crate) struct Preview {
    /// The words of each unit of those that were found.
    words: BTreeSet<u64>,
    /// One was not found, so it may be anywhere.
    misses_section: bool,
}

/// What one page has of the orphans.
#[derive(Default)]
struct Found {
    units: BTreeSet<usize>,
    hashes: BTreeSet<Hash>,
}

impl Orphans {
    /// `known` has the memory and the source of each row of the project.
    pub(crate) fn of(
        rows: TenantRows<'_>,
        project_keys: &[String],
        known: &BTreeSet<(MemoryId, u64)>,
        searched_at: Millis,
    ) -> Self {
        let mut orphans = Self::default();
        let mut after = None;
        loop {
            let page = rows.tombstones_after(after, TOMBSTONES_AT_ONCE);
            let Some((last, _)) = page.last() else { break };
            after = Some(*last);
            for (id, tombstone) in page {
                let is_elsewhere = tombstone
                    .of
                    .as_ref()
                    .is_some_and(|of| !project_keys.contains(&of.scope.project_key()));
                let has_row = known.range((id, 0)..=(id, u64::MAX)).next().is_some();
                if is_elsewhere || has_row || rows.was_erased(id) || removal_by_person(rows, id).is_some() {
                    continue;
                }
                let is_imported = rows.removal(id).is_none();
                if is_imported || rows.is_unsearched(id, searched_at) {
                    orphans.add(id, &tombstone, is_imported);
                }
            }
        }
        if !orphans.by_time.is_empty() {
            orphans.find_neighbours(rows, known);
        }
        // A tenant's restore brings tombstones too, but also a row for each section that must stay out.
        let is_from_export = |key: &String| rows.orphan_imported_at(project_digest(key)) != Millis(0);
        if !project_keys.iter().any(is_from_export) {
            orphans.solitary.clear();
        }
        orphans
    }

    fn add(&mut self, id: MemoryId, tombstone: &Tombstone, is_imported: bool) {
        self.ids.insert(id);
        let Some(of) = &tombstone.of else { return };
        let stored_at = self.hashes.entry(of.content_hash).or_default();
        if !is_imported {
            return;
        }
        *stored_at = Some(of.recorded_at);
        self.by_time.entry(of.recorded_at).or_default().push(of.content_hash);
        if may_be_section(id, of) {
            self.sections.insert(of.content_hash);
            self.last_removal = self.last_removal.max(tombstone.deleted_at);
        }
    }

    fn find_neighbours(&mut self, rows: TenantRows<'_>, known: &BTreeSet<(MemoryId, u64)>) {
        self.solitary.clone_from(&self.sections);
        for (id, source) in known {
            let Some(memory) = rows.memory(*id).or_else(|| rows.in_trash(|trash| trash.memory(*id))) else {
                continue;
            };
            if memory.recorded_at <= self.last_removal {
                self.earlier_sources.insert(*source);
            }
            let Some(neighbours) = self.by_time.get(&memory.recorded_at) else {
                continue;
            };
            for hash in neighbours {
                self.solitary.remove(hash);
            }
            if self.paths.len() < PATHS_MAX {
                self.paths.extend(memory.attributes().document().map(str::to_owned));
            }
        }
    }

    pub(crate) fn len(&self) -> usize {
        self.ids.len()
    }

    /// The orphans that may have been sections of this source.
    fn of_source(&self, source: u64) -> &BTreeSet<Hash> {
        if self.earlier_sources.contains(&source) {
            &self.sections
        } else {
            &self.solitary
        }
    }

    /// A hash covers the path, so a section that has moved to another page matches only under its old one.
    fn find_moved(&self, label: &str, content: &str) -> Option<Hash> {
        let headings = label
            .find(" › ")
            .and_then(|start| label.get(start..))
            .unwrap_or_default();
        let body = content.strip_prefix(label).unwrap_or(content);
        for path in &self.paths {
            let old_label = format!("{path}{headings}");
            let hash = Erased::hash_of(&old_label, &format!("{old_label}{body}"));
            if self.hashes.contains_key(&hash) {
                return Some(hash);
            }
        }
        None
    }
}

impl Import<'_> {
    /// Whether no import has reached the end of the source's folder since an export last brought orphans.
    pub(crate) fn is_first_import(&self) -> bool {
        let mut imported_at = Millis(0);
        let mut compared_at = Millis(0);
        for project in self.project_keys.iter().map(|key| project_digest(key)) {
            imported_at = imported_at.max(self.rows.orphan_imported_at(project));
            compared_at = compared_at.max(self.rows.folder_compared_at(project, self.source.digest()));
        }
        self.has_format_9() && compared_at <= imported_at
    }

    /// Whether a request must call [`Self::preview`] before it plans a page.
    ///
    /// A source of single files or uploads never reaches the end of a folder. Its doubt ends once it has taken text, as by a release.
    pub fn needs_preview(&self, is_whole_folder: bool) -> bool {
        if !self.is_first_import() {
            return false;
        }
        let guards = self.guards();
        let source = self.source.digest();
        !guards.orphans.of_source(source).is_empty() && (is_whole_folder || !guards.used_sources.contains(&source))
    }

    /// Looks for the orphans in all pages of a request, so that their order does not decide what is held.
    pub fn preview(&mut self, pages: &[Page]) {
        let mut preview = Preview::default();
        let mut hashes = BTreeSet::new();
        for page in pages {
            let units = Units::of(page);
            let stored = self.stored_sections(self.source.digest(), self.source.page_of(&page.file));
            let mut matching = Matching::new(&units, stored);
            matching.match_unchanged();
            let found = self.find_orphans(page, &matching);
            hashes.extend(found.hashes);
            for unit in found.units {
                preview.words.insert(words_in(units.all[unit].digest));
            }
        }
        let wanted = self.guards().orphans.of_source(self.source.digest());
        preview.misses_section = !wanted.is_subset(&hashes);
        self.preview = preview;
    }

    /// The fresh units that may be those of an orphan.
    pub(crate) fn of_orphans(&self, page: &Page, matching: &Matching<'_>, fresh: &BTreeSet<usize>) -> BTreeSet<usize> {
        let orphans = &self.guards().orphans;
        if orphans.ids.is_empty() {
            return BTreeSet::new();
        }
        let is_first_sight = !matching.stored.iter().any(is_compared);
        if is_first_sight && self.preview.misses_section {
            return fresh.clone();
        }
        let units = matching.units;
        let found = self.find_orphans(page, matching);
        let is_missed = |hashes: &Vec<Hash>| hashes.iter().any(|hash| !found.hashes.contains(hash));
        // What was stored at one moment was in one page. If an orphan of that moment is not found, the file may have changed it.
        let lacks_neighbour = |stored_at: Millis| orphans.by_time.get(&stored_at).is_some_and(is_missed);
        let mut moments = found.hashes.iter().filter_map(|hash| orphans.hashes[hash]);
        if is_first_sight && moments.any(lacks_neighbour) {
            return fresh.clone();
        }
        let mut doubtful = found.units.clone();
        for stored in matching.stored.iter().filter(|stored| !is_compared(stored)) {
            let Some(memory) = stored.memory.as_ref().filter(|_| stored.row.is_some()) else {
                continue;
            };
            if lacks_neighbour(memory.recorded_at) {
                return fresh.clone();
            }
            // This section may be the rest of an earlier one. The file then has all of it, and the erased sentence beside it.
            let mut earlier = orphans.by_time.range(..memory.recorded_at);
            let has_earlier = earlier.any(|(_, hashes)| is_missed(hashes));
            if has_earlier && stored.digests.iter().all(|digest| matching.has_alike(*digest)) {
                let own = stored.digests.iter().flat_map(|digest| matching.alike(*digest));
                let parts = BTreeSet::from_iter(own.map(|unit| units.all[unit].part));
                doubtful.extend(fresh.iter().filter(|unit| parts.contains(&units.all[**unit].part)));
            }
        }
        // The old tenant kept an erased sentence out of every page, not only out of its own.
        let is_copy = |unit: &&usize| self.preview.words.contains(&words_in(units.all[**unit].digest));
        doubtful.extend(fresh.iter().filter(is_copy));
        &doubtful & fresh
    }

    /// The free units that have an orphan's ID or hash.
    fn find_orphans(&self, page: &Page, matching: &Matching<'_>) -> Found {
        let orphans = &self.guards().orphans;
        let units = matching.units;
        let key = self.source.page_of(&page.file);
        let free = matching.free();
        let mut found = Found::default();
        for gap in free.chunk_by(|a, b| a + 1 == *b && units.all[*a].part == units.all[*b].part) {
            for run in units.pack(gap) {
                let id = first_id(self, key, units.heading(run[0]), &units.short_digests(run));
                let moved = orphans.find_moved(units.label(run[0]), &units.content(run));
                if moved.is_some() || orphans.ids.contains(&id) {
                    found.hashes.extend(moved);
                    found.units.extend(run);
                }
            }
            // A section that was revised has the ID of its first text, and the hash of its last.
            for rest in (0..gap.len()).map(|start| &gap[start..]) {
                for run in (1..=units.fitting(rest)).map(|length| &rest[..length]) {
                    let hash = Erased::hash_of(units.label(run[0]), &units.content(run));
                    if orphans.hashes.contains_key(&hash) {
                        found.hashes.insert(hash);
                        found.units.extend(run);
                    }
                }
            }
        }
        found
    }
}

/// Whether a section has a memory that an import into this tenant has compared with its file. Only that writes long digests.
fn is_compared(stored: &StoredSection) -> bool {
    stored.memory.is_some() && stored.row.as_ref().is_some_and(|(_, row)| !row.digests.is_empty())
}
