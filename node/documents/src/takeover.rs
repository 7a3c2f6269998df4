//! Takes over what release 0.5.0, or an import without a source's name, has stored, and keeps its corrections.
//!
//! Such an import left no rows of sections, so this module divides the file as 0.5.0 did, and compares the parts with the memories and
//! their tombstones. Only [`Import::plan`] calls it, through [`Takeover`].

mod renamed;
mod withdrawn;

use std::cell::OnceCell;
use std::collections::{BTreeMap, BTreeSet};

use self::renamed::Candidate;
use self::withdrawn::Withdrawn;
use waggle_domain::base::id::MemoryId;
use waggle_domain::base::time::Millis;
use waggle_domain::graph::attributes::facts::{LineFacts, Owner};
use waggle_domain::graph::memory::{Erased, Memory, State};
use waggle_domain::graph::section::{Presence, SectionLocation, page_of, sentences, unnamed_source, wording_of};
use waggle_formats::vault::documents::format_7::{Section, WITHDRAWN_WHOLE, digest, divided, first_id};
use waggle_formats::vault::documents::units::{digest_of_line, digest_of_sentence, heading_of, short_text_digest};
use waggle_formats::vault::documents::{Page, derived_id};
use waggle_language::deleted::{generations, is_deleted};

use crate::import::Import;
use crate::inventory::{Folder, Survey, origin_of, path_key};
use crate::matching::{Matching, words};
use crate::report::PageReport;
use crate::stored::{Correction, StoredSection, removal_by_person};
use crate::writes::read_section;

/// A heading may have lost this many parts since format 7 imported it.
const PARTS_LOST_MAX: u32 = 8;
/// A shorter end of a text may begin the next unit by chance.
const OVERLAP_BYTES_MIN: usize = 8;

/// The sections of a source that are read to learn how old the source is.
const AGE_SAMPLE: usize = 64;

/// What the takeovers of one import have read of the project.
#[derive(Default)]
pub(crate) struct Cache {
    survey: OnceCell<Survey>,
    withdrawn: OnceCell<Withdrawn>,
    oldest_section: OnceCell<Option<Millis>>,
    candidates: OnceCell<Vec<Candidate>>,
}

/// The takeover of one page.
pub(crate) struct Takeover {
    /// The source has no memory of this page yet.
    is_new: bool,
    /// The notes as which the file was once imported whole. The page's sections replace them.
    pub(crate) whole_notes: Vec<Memory>,
}

impl Takeover {
    /// If the page is new to the source, adds the sections that the project has under the same path.
    pub(crate) fn begin(
        import: &Import<'_>,
        page: &Page,
        matching: &mut Matching<'_>,
        report: &mut PageReport,
    ) -> Result<Self, String> {
        let is_new = matching.has_no_memories();
        let mut notes = Vec::new();
        if is_new {
            notes = whole_notes(import, page)?;
            take_over(import, page, matching, report);
        }
        Ok(Self {
            is_new,
            whole_notes: notes,
        })
    }

    /// If nothing is stored of the page even now, looks for it under another path.
    pub(crate) fn follow_rename(
        &self,
        import: &Import<'_>,
        page: &Page,
        matching: &mut Matching<'_>,
        report: &mut PageReport,
    ) {
        if self.is_new && import.source.is_named() && matching.stored.is_empty() {
            renamed::take_over(import, page, matching, report);
        }
    }

    /// Keeps out the parts that somebody deleted or erased before the takeover.
    pub(crate) fn withhold_removed(&self, import: &Import<'_>, page: &Page, matching: &mut Matching<'_>) {
        withhold(import, page, matching, self.is_new);
        if self.is_new {
            renamed::withhold(import, page, matching);
        }
    }
}

fn survey<'i>(import: &'i Import<'_>) -> &'i Survey {
    import.takeover.survey.get_or_init(|| {
        if import.skips_takeover {
            Survey::default()
        } else {
            Survey::of(import.rows, import.source)
        }
    })
}

fn withdrawn<'i>(import: &'i Import<'_>) -> &'i Withdrawn {
    import.takeover.withdrawn.get_or_init(|| Withdrawn::of(import))
}

/// About when the oldest section of this source, or without a source, was imported.
fn oldest_section(import: &Import<'_>) -> Option<Millis> {
    *import.takeover.oldest_section.get_or_init(|| {
        let sample = import
            .rows
            .first_sections(import.project_digest, Some(import.source.digest()), None, AGE_SAMPLE);
        let ages = sample
            .into_iter()
            .filter_map(|(key, _)| Some(import.rows.memory(key.memory)?.recorded_at));
        ages.chain(survey(import).oldest).min()
    })
}

/// The notes as which the file was imported whole, and which its sections replace.
fn whole_notes(import: &Import<'_>, page: &Page) -> Result<Vec<Memory>, String> {
    let note = Folder::note_of(&import.source.folder, &page.file);
    let ids = survey(import).whole_notes.get(&note).into_iter().flatten();
    let notes = Vec::from_iter(ids.filter_map(|id| import.rows.memory(*id)));
    let was_retired = notes.iter().any(|note| note.state_at(import.now) == State::Closed);
    let was_deleted =
        notes.is_empty() && removal_by_person(import.rows, first_id(&import.project, &note, "1")).is_some();
    let has_sections = survey(import).unnamed.contains_key(&path_key(&page.file));
    if (was_retired || was_deleted) && !has_sections {
        return Err(WITHDRAWN_WHOLE.to_owned());
    }
    Ok(notes)
}

/// Adds the sections that the project has of a page which is new to this source.
fn take_over(import: &Import<'_>, page: &Page, matching: &mut Matching<'_>, report: &mut PageReport) {
    let Import { source, rows, now, .. } = *import;
    let survey = survey(import);
    let unindexed = survey.unindexed.get(&source.page_of(&page.file)).into_iter().flatten();
    for memory in unindexed.filter_map(|id| rows.memory(*id)) {
        let place = SectionLocation::of(&memory).unwrap_or_default();
        matching.add([StoredSection::gone(memory.id, place, None).with(memory, now)]);
    }
    if source.is_named() {
        let of_folder = import.stored_sections(unnamed_source(&source.folder), page_of(&page.file, false));
        matching.add(of_folder);
    }
    report.has_copy = survey.named_pages.contains(&page_of(&page.file, true));
    for (folder, (_, ids)) in survey.unnamed.get(&path_key(&page.file)).into_iter().flatten() {
        let unclaimed = ids.iter().filter(|id| !import.claimed.contains(id));
        let memories = Vec::from_iter(unclaimed.filter_map(|id| rows.memory(*id)));
        let is_own = folder.is(&source.folder, &page.file);
        let is_taken = is_own || (source.is_named() && is_copy(page, &memories));
        if !is_taken {
            report.has_copy = true;
            continue;
        }
        match folder {
            Folder::Placed { .. } if is_own => {}
            Folder::Placed { source, page } => matching.add(import.stored_sections(*source, *page)),
            Folder::Earlier(_) => add_earlier(import, page, memories, matching),
        }
    }
}

/// The version of a section that format 7 imported.
fn imported_text(import: &Import<'_>, memory: &Memory) -> Option<String> {
    let origin = origin_of(memory)?;
    let versions = import.rows.versions(memory.id, Memory::VERSIONS_KEPT_MAX as usize);
    versions
        .into_iter()
        .map(|version| version.content)
        .find(|text| digest(text) == origin.text)
}

/// Whether the sections from another folder are an earlier state of this page, and not a page with the same name.
fn is_copy(page: &Page, memories: &[Memory]) -> bool {
    let old = BTreeSet::from_iter(memories.iter().flat_map(|memory| words(&memory.content)));
    let new = words(&format!("\n{}", page.raw));
    !old.is_empty() && 3 * (&old & &new).len() >= 2 * old.len()
}

/// A section that was corrected or pinned keeps the range that has its imported text. The others are divided anew.
fn add_earlier(import: &Import<'_>, page: &Page, memories: Vec<Memory>, matching: &mut Matching<'_>) {
    let present = BTreeMap::from_iter(divided(page).into_iter().map(|one| (digest(&one.content), one.content)));
    let whole = squeezed(&page.raw);
    for memory in memories {
        let Some(origin) = origin_of(&memory) else { continue };
        // Redaction also makes a text differ from its digest.
        let is_own = matches!(LineFacts::of(&memory).owner, Some(Owner::File(_)));
        let is_edited = digest(&memory.content) != origin.text && !is_own;
        let mut imported = memory.content.clone();
        if is_edited {
            let in_file = present.get(&origin.text).cloned();
            imported = in_file.or_else(|| imported_text(import, &memory)).unwrap_or_default();
        }
        let (label, text) = imported.split_once('\n').unwrap_or((&memory.label, ""));
        let number = origin.part.rsplit('.').next().and_then(|number| number.parse().ok());
        let place = SectionLocation {
            position: number.unwrap_or_default(),
            heading: heading_of(label),
            wording: if is_edited {
                0
            } else {
                wording_of(&memory.label, &memory.content)
            },
            expires_at: memory.valid_to.filter(|end| Some(*end) == page.valid_to),
            units: digests_of(text),
            ..SectionLocation::default()
        };
        let is_unchanged = present.contains_key(&origin.text) || (!text.is_empty() && whole.contains(&squeezed(text)));
        let units = locate(matching, text, place.heading);
        let mut stored = StoredSection::gone(memory.id, place, None).with(memory, import.now);
        stored.is_of_format_7 = true;
        if stored.is_plain() || !is_unchanged || units.is_empty() {
            matching.add([stored]);
        } else {
            assign(matching, &units, stored);
        }
    }
}

/// Its sentences, or its lines if it is code or a table.
fn digests_of(text: &str) -> Vec<u64> {
    let ranges = sentences::ranges(text).into_iter();
    let mut all = Vec::from_iter(ranges.filter_map(|range| text.get(range)).map(digest_of_sentence));
    all.extend(text.lines().map(|line| digest_of_line(line.trim_end())));
    all.sort_unstable();
    all.dedup();
    all
}

/// Withholds the parts that were deleted or erased under format 7, of which no row tells.
fn withhold(import: &Import<'_>, page: &Page, matching: &mut Matching<'_>, is_new: bool) {
    // Nothing was ever removed.
    if import.rows.removal_state().last_batch == 0 {
        return;
    }
    let parts = divided(page);
    let mut page_rows = import.page_rows(import.source.page_of(&page.file));
    page_rows.retain(|(_, row)| row.presence != Presence::Cleared);
    // A release has emptied the row of a deleted section, whose text would otherwise look like a deletion of which no row tells.
    let is_released = page_rows.iter().any(|(_, row)| row.place.units.is_empty());
    let rows_of_page = page_rows.iter().map(|(key, row)| (key.memory, &row.place));
    let all_stored = rows_of_page.chain(matching.stored.iter().map(|stored| (stored.id, &stored.place)));
    let (ids, places): (BTreeSet<MemoryId>, Vec<&SectionLocation>) = all_stored.unzip();
    let text_digests = |digests: &[u64]| Vec::from_iter(digests.iter().map(|digest| short_text_digest(*digest)));
    let texts = BTreeSet::from_iter(places.into_iter().map(|place| text_digests(&place.units)));

    let mut gone = withdrawn_parts(import, page, &parts, matching);
    gone.retain(|(id, ..)| !ids.contains(id));
    for part in &parts {
        let text = part.content.split_once('\n').map_or("", |(_, text)| text);
        let units = locate(matching, text, heading_of(&part.label));
        if units.is_empty() || texts.contains(&text_digests(&matching.units.short_digests(&units))) {
            continue;
        }
        let hash = Erased::hash_of(&part.label, &part.content);
        let by_text = gone.iter().position(|(_, _, own)| *own == Some(hash));
        let id = by_text.map(|at| gone.remove(at).0);
        let id = id.or_else(|| is_new.then(|| erased_with(import, hash)).flatten());
        let was_deleted = || {
            is_deleted(
                import.rows,
                &import.project,
                &read_section(import, page, &part.label, &part.content),
            )
        };
        if id.is_some() || (!is_released && was_deleted()) {
            let id = id.unwrap_or_else(|| derived_id(&format!("withheld/{}", part.content)));
            assign_gone(import, matching, &units, id);
        }
    }
    for (id, name, hash) in gone {
        // The parts have shifted since, or its text was edited before it went.
        let by_number = || {
            let part = parts
                .iter()
                .find(|part| is_new && name_of(&part.label, part.number) == name)?;
            let text = part.content.split_once('\n')?.1;
            let is_stored =
                |stored: &StoredSection| stored.memory.as_ref().is_some_and(|one| one.content.contains(text));
            (!matching.stored.iter().any(is_stored)).then(|| locate(matching, text, heading_of(&part.label)))
        };
        if let Some(units) = hash.and_then(|hash| run_with_hash(matching, hash)).or_else(by_number) {
            assign_gone(import, matching, &units, id);
        }
    }
}

fn name_of(label: &str, number: u32) -> String {
    format!("{}.{number}", digest(label))
}

/// The ID, the name and the hash of each part that is withdrawn, under this folder's name and those of the copies taken over.
fn withdrawn_parts(
    import: &Import<'_>,
    page: &Page,
    parts: &[Section],
    matching: &Matching<'_>,
) -> Vec<(MemoryId, String, Option<[u8; 16]>)> {
    let rows = import.rows;
    let mut notes = BTreeSet::from([Folder::note_of(&import.source.folder, &page.file)]);
    let memories = matching.stored.iter().filter_map(|stored| stored.memory.as_ref());
    notes.extend(memories.filter_map(origin_of).map(|origin| origin.note));
    let counts = BTreeMap::from_iter(parts.iter().map(|part| (part.label.as_str(), part.number)));
    let mut all = Vec::new();
    for note in &notes {
        for (label, count) in &counts {
            for name in (1..=count + PARTS_LOST_MAX).map(|number| name_of(label, number)) {
                let is_used = |id: &MemoryId| rows.fate(*id).was_stored();
                let mut used = generations(first_id(&import.project, note, &name)).take_while(is_used);
                if let Some(id) = used.find(|id| removal_by_person(rows, *id).is_some()) {
                    let erased = rows.tombstone(id).and_then(|tombstone| tombstone.of);
                    all.push((id, name, erased.map(|erased| erased.content_hash)));
                }
            }
        }
    }
    all
}

/// The erased memory with this hash, for a page of which nothing is left to tell its folder. An erasure that left no older section
/// took the documents with their importer, and says nothing about their text.
fn erased_with(import: &Import<'_>, hash: [u8; 16]) -> Option<MemoryId> {
    let rows = import.rows;
    let erased_at = rows.retention().erased_at?;
    let oldest = oldest_section(import)?;
    if oldest >= erased_at {
        return None;
    }
    let id = *withdrawn(import).by_hash.get(&hash)?;
    (oldest < rows.tombstone(id)?.deleted_at && removal_by_person(rows, id) == Some(Correction::Erased)).then_some(id)
}

/// The free units that make the text of a tombstone.
fn run_with_hash(matching: &Matching<'_>, hash: [u8; 16]) -> Option<Vec<usize>> {
    let units = matching.units;
    let free = matching.free();
    for start in 0..free.len() {
        let rest = &free[start..];
        for length in 1..=units.fitting(rest) {
            let run = &rest[..length];
            if Erased::hash_of(units.label(run[0]), &units.content(run)) == hash {
                return Some(run.to_vec());
            }
        }
    }
    None
}

fn assign_gone(import: &Import<'_>, matching: &mut Matching<'_>, units: &[usize], id: MemoryId) {
    let correction = removal_by_person(import.rows, id).unwrap_or(Correction::Deleted);
    let mut stored = StoredSection::gone(id, SectionLocation::default(), Some(correction));
    stored.is_of_format_7 = true;
    assign(matching, units, stored);
}

/// A range may span headings that format 7 did not know. The known section stands for all of it, so the rest is withheld.
fn assign(matching: &mut Matching<'_>, units: &[usize], stored: StoredSection) {
    let all = &matching.units.all;
    let runs = units.chunk_by(|a, b| all[*a].part == all[*b].part);
    let runs = Vec::from_iter(runs.flat_map(|run| run.chunks(SectionLocation::UNITS_MAX)));
    for (number, run) in runs.into_iter().enumerate() {
        let mut own = stored.clone();
        if number > 0 {
            let id = derived_id(&format!("withheld/{}/{number}", stored.id));
            own = StoredSection::gone(id, SectionLocation::default(), Some(Correction::Deleted));
            own.is_of_format_7 = true;
        }
        own.place.units = matching.units.short_digests(run);
        own.digests = matching.units.digests(run);
        matching.assign(run.to_vec(), own);
    }
}

/// Without what the two ways of dividing a page may change.
fn squeezed(text: &str) -> String {
    text.replace(|c: char| c.is_whitespace() || c == '-', "")
}

/// The longest run of free units that a text has in that order, with a unit at either end that the text cuts through.
fn locate(matching: &Matching<'_>, text: &str, heading: u64) -> Vec<usize> {
    let units = matching.units;
    let text = squeezed(text);
    let mut candidates = matching.free();
    if units.headings.contains(&heading) && heading != heading_of("") {
        candidates.retain(|unit| units.heading(*unit) == heading);
    }
    let own = Vec::from_iter(candidates.iter().map(|unit| squeezed(units.text(*unit))));
    // The bytes that it covers, its candidates, and where it starts and ends in the text.
    let mut best = (0, 0..0, 0, 0);
    for start in 0..own.len() {
        let Some(first) = text.find(&own[start]) else { continue };
        let mut covered = 0;
        let mut end = start;
        let mut at = first;
        while let Some(found) = own.get(end).and_then(|unit| text[at..].find(unit)) {
            covered += own[end].len();
            at += found + own[end].len();
            end += 1;
        }
        if covered > best.0 {
            best = (covered, start..end, first, at);
        }
    }
    let (_, mut run, first, last) = best;
    if run.is_empty() {
        let inside = own
            .iter()
            .position(|unit| text.len() >= OVERLAP_BYTES_MIN && unit.contains(&text));
        return Vec::from_iter(inside.map(|at| candidates[at]));
    }
    if first >= OVERLAP_BYTES_MIN && run.start > 0 && own[run.start - 1].ends_with(&text[..first]) {
        run.start -= 1;
    }
    if text.len() - last >= OVERLAP_BYTES_MIN && own.get(run.end).is_some_and(|unit| unit.starts_with(&text[last..])) {
        run.end += 1;
    }
    candidates[run].to_vec()
}
