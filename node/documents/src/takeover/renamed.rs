//! A takeover after a page's path or headings have changed. Format 7 has both in a section's ID and in its tombstone's hash.

use std::cmp::Reverse;
use std::collections::BTreeSet;

use waggle_domain::base::id::MemoryId;
use waggle_domain::base::order::Order as _;
use waggle_domain::graph::memory::{Erased, Memory};
use waggle_formats::vault::documents::Page;
use waggle_formats::vault::documents::format_7::{Section, divided, first_id};
use waggle_formats::vault::documents::units::heading_of;

use super::{add_earlier, assign_gone, digests_of, imported_text, locate, name_of, squeezed, survey, withdrawn};
use crate::import::Import;
use crate::inventory::{Folder, origin_of};
use crate::matching::Matching;
use crate::report::PageReport;
use crate::stored::removal_by_person;

const SEPARATOR: &str = " › ";
/// The pages from which one page may have got text.
const RELATIVES_MAX: usize = 4;
/// Each is tried with each part of a page.
const FORMER_LABELS_MAX: usize = 256;

/// A page without a source.
pub(super) struct Candidate {
    path: String,
    folder: Folder,
    sections: Vec<MemoryId>,
    /// Of each section's imported text.
    digests: Vec<Vec<u64>>,
}

impl Candidate {
    fn memories(&self, import: &Import<'_>) -> Vec<Memory> {
        self.sections.iter().filter_map(|id| import.rows.memory(*id)).collect()
    }
}

fn text_of(content: &str) -> &str {
    content.split_once('\n').map_or("", |(_, text)| text)
}

fn candidates(import: &Import<'_>) -> Vec<Candidate> {
    let mut all = Vec::new();
    for (folder, (path, sections)) in survey(import).unnamed.values().flatten() {
        let memories = sections.iter().filter_map(|id| import.rows.memory(*id));
        let texts = memories.map(|memory| imported_text(import, &memory).unwrap_or(memory.content));
        all.push(Candidate {
            path: path.clone(),
            folder: folder.clone(),
            sections: sections.clone(),
            digests: texts.map(|text| digests_of(text_of(&text))).collect(),
        });
    }
    all
}

/// The pages without a source that share units with this one, and how many, most first.
fn relatives<'i>(import: &'i Import<'_>, matching: &Matching<'_>) -> Vec<(usize, &'i Candidate)> {
    let mut all = Vec::new();
    for candidate in import.takeover.candidates.get_or_init(|| candidates(import)) {
        let shared = candidate
            .digests
            .iter()
            .flatten()
            .filter(|digest| matching.units.has_short(**digest))
            .count();
        if shared > 0 {
            all.push((shared, candidate));
        }
    }
    all.order_by_key(|(shared, _)| Reverse(*shared));
    all
}

/// Takes over a page without a source whose file this folder has renamed.
pub(super) fn take_over(import: &Import<'_>, page: &Page, matching: &mut Matching<'_>, report: &mut PageReport) {
    if import.missing.is_empty() {
        return;
    }
    for (shared, old) in relatives(import, matching) {
        let key = import.source.page_of(&old.path);
        let is_missing = import.missing.contains(&key) && old.folder.is(&import.source.folder, &old.path);
        let continued = old
            .digests
            .iter()
            .filter(|digests| digests.iter().any(|digest| matching.units.has_short(*digest)));
        // What was deleted counts only in the file, so that needs less than in other renames.
        let is_alike = 3 * shared >= matching.distinct_units() && 2 * continued.count() > old.sections.len();
        if is_missing && is_alike && old.sections.iter().all(|id| !import.claimed.contains(id)) {
            report.renamed_from = Some(key);
            return match old.folder {
                Folder::Placed { source, page } => matching.add(import.stored_sections(source, page)),
                Folder::Earlier(_) => add_earlier(import, page, old.memories(import), matching),
            };
        }
    }
}

/// Withholds the parts of a new page that were withdrawn under another label.
pub(super) fn withhold(import: &Import<'_>, page: &Page, matching: &mut Matching<'_>) {
    if survey(import).unnamed.is_empty() || withdrawn(import).by_hash.is_empty() {
        return;
    }
    let earlier = matching.stored.iter().filter(|stored| stored.is_of_format_7);
    let own = Vec::from_iter(earlier.filter_map(|stored| stored.memory.clone()));
    let mut siblings = own.clone();
    // Without a source, another path is another page.
    if import.source.is_named() {
        for (_, relative) in relatives(import, matching).into_iter().take(RELATIVES_MAX) {
            siblings.extend(relative.memories(import));
        }
    }
    let parts = divided(page);
    let found = [
        by_hash(import, &parts, &siblings),
        in_trash(import, page, &siblings),
        by_number(import, &parts, &own),
    ];
    for (id, content) in found.concat() {
        let (label, text) = content.split_once('\n').unwrap_or_default();
        // Somebody may have deleted it because this page has it too.
        let is_stored = own.iter().any(|memory| memory.content.contains(text));
        if !is_stored && matching.stored.iter().all(|stored| stored.id != id) {
            let units = locate(matching, text, heading_of(label));
            assign_gone(import, matching, &units, id);
        }
    }
}

/// A label's path, that with each further heading, and so the whole label.
fn beginnings(label: &str) -> impl Iterator<Item = &str> {
    let ends = label.match_indices(SEPARATOR).map(|(end, _)| end);
    ends.filter_map(|end| label.get(..end)).chain([label])
}

/// Tries each part under the labels of the sections that may have stood beside it. Returns IDs and contents, like the following.
fn by_hash(import: &Import<'_>, parts: &[Section], siblings: &[Memory]) -> Vec<(MemoryId, String)> {
    let present = BTreeSet::from_iter(parts.iter().flat_map(|part| beginnings(&part.label)));
    let all = BTreeSet::from_iter(siblings.iter().flat_map(|memory| beginnings(&memory.label)));
    let mut former = Vec::from_iter(&all - &present);
    former.order_by_key(|label| label.matches(SEPARATOR).count());
    let mut found = Vec::new();
    for start in former.into_iter().take(FORMER_LABELS_MAX) {
        for part in parts {
            for replaced in beginnings(&part.label) {
                let [label, content] = [&part.label, &part.content].map(|text| text.replacen(replaced, start, 1));
                if let Some(id) = withdrawn(import).by_hash.get(&Erased::hash_of(&label, &content)) {
                    found.push((*id, part.content.clone()));
                }
            }
        }
    }
    found
}

/// No sibling tells a heading under which everything was deleted, but the trash may still have the text.
fn in_trash(import: &Import<'_>, page: &Page, siblings: &[Memory]) -> Vec<(MemoryId, String)> {
    let whole = squeezed(&page.raw);
    let notes = BTreeSet::from_iter(siblings.iter().filter_map(origin_of).map(|origin| origin.note));
    let mut found = Vec::new();
    for id in notes
        .iter()
        .filter_map(|note| withdrawn(import).in_trash.get(note))
        .flatten()
    {
        if let Some(memory) = import.rows.in_trash(|trash| trash.memory(*id))
            && whole.contains(&squeezed(text_of(&memory.content)))
        {
            found.push((*id, memory.content));
        }
    }
    found
}

/// A part that was edited before it went is known only by the ID that it had under the page's former path.
fn by_number(import: &Import<'_>, parts: &[Section], own: &[Memory]) -> Vec<(MemoryId, String)> {
    let mut found = Vec::new();
    let Some(sibling) = own.first() else { return found };
    let attributes = &sibling.attributes;
    let Some((former, origin)) = attributes.document().zip(origin_of(sibling)) else {
        return found;
    };
    for part in parts {
        let path = beginnings(&part.label).next().unwrap_or_default();
        let name = name_of(&part.label.replacen(path, former, 1), part.number);
        let id = first_id(&import.project, &origin.note, &name);
        if path != former && removal_by_person(import.rows, id).is_some() {
            found.push((id, part.content.clone()));
        }
    }
    found
}
