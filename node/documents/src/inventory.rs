//! What a project has of documents: its sources, a source's pages, and the pages that have no source.

use std::collections::{BTreeMap, BTreeSet};

use waggle_domain::base::id::{Item, MemoryId};
use waggle_domain::base::order::Order as _;
use waggle_domain::base::time::Millis;
use waggle_domain::graph::attributes::{MemoryAttributes, Provenance};
use waggle_domain::graph::memory::Memory;
use waggle_domain::graph::section::{
    Presence, SectionKey, SectionLocation, SectionRow, page_of, project_digest, unnamed_source,
};
use waggle_domain::state::tables::typed::TenantRows;
use waggle_formats::vault::document_path;
use waggle_formats::vault::documents::Source;
use waggle_formats::vault::documents::format_7::{Origin, digest};

use crate::names::copies;
use crate::stored::StoredSection;

/// Where a page without a source was imported from.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Folder {
    /// Before format 8: the digest of the folder and the path together.
    Earlier(String),
    /// The digests of its sections' places.
    Placed { source: u64, page: u64 },
}

impl Folder {
    /// What format 7 calls a file of this folder.
    pub(crate) fn note_of(folder: &str, path: &str) -> String {
        let packed = document_path(path).unwrap_or_else(|| path.to_owned());
        digest(&format!("{folder}/{packed}").to_lowercase())
    }

    pub(crate) fn is(&self, folder: &str, path: &str) -> bool {
        match self {
            Self::Earlier(note) => *note == Self::note_of(folder, path),
            Self::Placed { source, .. } => *source == unnamed_source(folder),
        }
    }
}

/// The live memories of a project that an import may take over. Only their IDs are kept.
#[derive(Default)]
pub(crate) struct Survey {
    /// The sections without a source, by [`path_key`] and folder, with the path as it is spelled.
    pub(crate) unnamed: BTreeMap<String, BTreeMap<Folder, (String, Vec<MemoryId>)>>,
    /// The source's own sections that arrived before format 8, and so have no row, by page.
    pub(crate) unindexed: BTreeMap<u64, Vec<MemoryId>>,
    /// The parts of files that were imported as notes, by [`Folder::note_of`].
    pub(crate) whole_notes: BTreeMap<String, Vec<MemoryId>>,
    /// The pages of other sources with a name.
    pub(crate) named_pages: BTreeSet<u64>,
    /// When the oldest of `unnamed` was imported.
    pub(crate) oldest: Option<Millis>,
}

/// A path as its sections store it, in lower case.
pub(crate) fn path_key(path: &str) -> String {
    let attributes = MemoryAttributes::default().of_document(path);
    attributes.document().unwrap_or_default().to_lowercase()
}

/// What an import before format 8 noted beside a memory, while its file still has it.
pub(crate) fn origin_of(memory: &Memory) -> Option<Origin> {
    let origin: Origin = serde_json::from_str(&memory.metadata).ok()?;
    Some(origin).filter(|origin| !origin.revision.is_empty())
}

impl Survey {
    pub(crate) fn of(rows: TenantRows<'_>, source: &Source) -> Self {
        let project = source.project_key();
        let own = source.digest();
        let mut survey = Self::default();
        let mut indexed = BTreeSet::new();
        for (key, row) in rows.sections(&project, None, None) {
            if row.presence == Presence::Live && (row.is_named || key.source == own) {
                indexed.insert(key.memory);
                survey.named_pages.extend((key.source != own).then_some(key.page));
            }
        }
        for (_, id) in rows.memories_of_project(&project, None, usize::MAX) {
            if !indexed.contains(&id)
                && let Some(memory) = rows.memory(id)
            {
                survey.add(&memory, own);
            }
        }
        survey
    }

    fn add(&mut self, memory: &Memory, own: u64) {
        let attributes = &memory.attributes;
        let folder = match (SectionLocation::of(memory), origin_of(memory)) {
            (Some(place), _) if place.source == own => {
                return self.unindexed.entry(place.page).or_default().push(memory.id);
            }
            (Some(_), _) if attributes.source().is_some() => return,
            (Some(SectionLocation { source, page, .. }), _) => Folder::Placed { source, page },
            (None, Some(origin)) if attributes.is_document() => Folder::Earlier(origin.note),
            // A file's rules stay rules, even if it also becomes a page.
            (None, Some(origin)) if !attributes.has(Provenance::Imported) => {
                return self.whole_notes.entry(origin.note).or_default().push(memory.id);
            }
            (None, _) => return,
        };
        let path = attributes.document().unwrap_or_default();
        let copies = self.unnamed.entry(path_key(path)).or_default();
        let (_, ids) = copies.entry(folder).or_insert_with(|| (path.to_owned(), Vec::new()));
        ids.push(memory.id);
        self.oldest = Some(self.oldest.map_or(memory.recorded_at, |at| at.min(memory.recorded_at)));
    }
}

#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct StoredPage {
    /// Empty if all its sections are gone. It may still be renamed.
    pub path: String,
    pub status: String,
    /// Its source's, when the page was last imported.
    pub base_url: String,
    pub date: Option<Millis>,
    pub sections: Vec<MemoryId>,
}

/// The pages that an import of a source would keep in step.
#[derive(Debug, Default)]
pub struct Inventory {
    pub pages: BTreeMap<u64, StoredPage>,
    /// The project's pages from other folders that have no source.
    pub unnamed_pages: usize,
    /// With a name and a folder: an import would find nothing to take over.
    pub has_nothing_to_take_over: bool,
}

impl Inventory {
    /// With a folder, it includes what a named source would take over from that. With neither, it has all pages without a source.
    pub fn of(rows: TenantRows<'_>, source: &Source) -> Self {
        let mut inventory = Self {
            has_nothing_to_take_over: source.is_named() && !source.folder.is_empty(),
            ..Self::default()
        };
        for copy in copies(rows, source) {
            inventory.add_rows(rows.sections(&copy.project_key(), Some(copy.digest()), None));
            if copy.is_named() != copy.folder.is_empty() {
                inventory.add_unindexed(Survey::of(rows, &copy), &copy);
            }
        }
        inventory.with_paths(rows)
    }

    /// Only the page with this path, if the source has rows of it.
    pub fn of_path(rows: TenantRows<'_>, source: &Source, path: &str) -> Self {
        let mut inventory = Self::default();
        for copy in copies(rows, source) {
            inventory.add_rows(rows.sections(&copy.project_key(), Some(copy.digest()), Some(copy.page_of(path))));
        }
        inventory.with_paths(rows)
    }

    /// Some pages, each with its first sections.
    pub fn sample(rows: TenantRows<'_>, source: &Source) -> Self {
        let mut inventory = Self::default();
        for copy in copies(rows, source) {
            let project = project_digest(&copy.project_key());
            inventory.add_rows(rows.sampled_sections(project, copy.digest()).collect());
        }
        inventory.with_paths(rows)
    }

    fn with_paths(mut self, rows: TenantRows<'_>) -> Self {
        for page in self.pages.values_mut() {
            if let Some(first) = page.sections.first().and_then(|id| rows.memory(*id)) {
                let attributes = &first.attributes;
                attributes.document().unwrap_or_default().clone_into(&mut page.path);
                attributes.base_url().unwrap_or_default().clone_into(&mut page.base_url);
                attributes
                    .page_status()
                    .unwrap_or_default()
                    .clone_into(&mut page.status);
            }
        }
        self
    }

    /// The live sections of some pages. The whole source is read only for a page that has no rows, as one from before format 8.
    pub fn sections_of(rows: TenantRows<'_>, source: &Source, pages: &[u64]) -> Vec<MemoryId> {
        let mut inventory = Self::default();
        for copy in copies(rows, source) {
            for page in pages {
                inventory.add_rows(rows.sections(&copy.project_key(), Some(copy.digest()), Some(*page)));
            }
        }
        if source.is_named() != source.folder.is_empty() && pages.iter().any(|page| !inventory.pages.contains_key(page))
        {
            inventory = Self::of(rows, source);
        }
        let found = pages.iter().filter_map(|key| inventory.pages.remove(key));
        found.flat_map(|page| page.sections).collect()
    }

    fn add_rows(&mut self, rows: Vec<(SectionKey, SectionRow)>) {
        for (key, row) in rows {
            let page = self.pages.entry(key.page).or_default();
            if row.presence == Presence::Live {
                page.date = page.date.max(row.place.date);
                page.sections.push(key.memory);
            }
        }
    }

    fn add_unindexed(&mut self, survey: Survey, source: &Source) {
        self.has_nothing_to_take_over &=
            survey.unindexed.is_empty() && survey.unnamed.is_empty() && survey.whole_notes.is_empty();
        for (key, ids) in survey.unindexed {
            self.pages.entry(key).or_default().sections.extend(ids);
        }
        for (folder, (path, ids)) in survey.unnamed.into_values().flatten() {
            // A long path is stored cut, so its page could not be told from a missing one.
            let is_whole = match &folder {
                Folder::Placed { page, .. } => *page == page_of(&path, false),
                Folder::Earlier(_) => true,
            };
            if !source.is_named() || (is_whole && folder.is(&source.folder, &path)) {
                self.pages
                    .entry(source.page_of(&path))
                    .or_default()
                    .sections
                    .extend(ids);
            } else {
                self.unnamed_pages += 1;
            }
        }
    }

    pub fn pending_vectors(&self, rows: TenantRows<'_>) -> usize {
        if rows.state().awaiting_vectors == 0 {
            return 0;
        }
        let sections = self.pages.values().flat_map(|page| &page.sections);
        sections.filter(|id| rows.awaits_vector(Item::Memory(**id))).count()
    }
}

/// The pages of a source in which somebody has corrected or pinned a section, which may have to follow its text to another page.
pub fn corrected_pages(rows: TenantRows<'_>, source: &Source, now: Millis) -> BTreeSet<u64> {
    let mut pages = BTreeSet::new();
    for copy in copies(rows, source) {
        for (key, row) in rows.sections(&copy.project_key(), Some(copy.digest()), None) {
            if StoredSection::of_row(rows, key, &row, now).is_some_and(|stored| stored.has_correction_to_keep()) {
                pages.insert(key.page);
            }
        }
    }
    pages
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct StoredSource {
    pub name: String,
    pub pages: usize,
    pub sections: usize,
}

/// The sources that have a name, under all names of a project.
pub fn sources(rows: TenantRows<'_>, project_key: &str) -> Vec<StoredSource> {
    let mut live = rows.sections(project_key, None, None);
    for other in rows.other_names(project_key) {
        live.extend(rows.sections(&other, None, None));
    }
    live.retain(|(_, row)| row.is_named && row.presence == Presence::Live);
    live.order_by_key(|(key, _)| (key.source, key.page));
    let mut all = Vec::new();
    for own in live.chunk_by(|(a, _), (b, _)| a.source == b.source) {
        if let Some(first) = rows.memory(own[0].0.memory) {
            all.push(StoredSource {
                name: first.attributes.source().unwrap_or_default().to_owned(),
                pages: own.chunk_by(|(a, _), (b, _)| a.page == b.page).count(),
                sections: own.len(),
            });
        }
    }
    all.order_by(|a, b| a.name.cmp(&b.name));
    all
}
