//! The sections of documents, by source and page.

mod removed;

use crate::base::id::MemoryId;
use crate::base::order::Order as _;
use crate::base::time::Millis;
use crate::graph::attributes::facts::{LineFacts, Owner};
use crate::graph::memory::Memory;
use crate::graph::section::{Presence, SectionKey, SectionLocation, SectionRow, project_digest};
use crate::state::tables::typed::TenantRows;
use crate::state::tables::{Row, TenantKey};

/// A sample has so many pages, and so many rows of each.
const SAMPLED_PAGES: usize = 100;
const SAMPLED_ROWS: usize = 4;

/// When the words of a section were written, as far as its file tells.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Written {
    At(Millis),
    Undated,
}

impl TenantRows<'_> {
    /// The rows of a project's sections, of one source's, or of one page's, in the order of their keys.
    pub fn sections(&self, project_key: &str, source: Option<u64>, page: Option<u64>) -> Vec<(SectionKey, SectionRow)> {
        self.first_sections(project_digest(project_key), source, page, usize::MAX)
    }

    /// The same up to a limit, by the project's digest.
    pub fn first_sections(
        &self,
        project: u64,
        source: Option<u64>,
        page: Option<u64>,
        limit: usize,
    ) -> Vec<(SectionKey, SectionRow)> {
        let bound = |number: u64, byte: u8| SectionKey {
            project,
            source: source.unwrap_or(number),
            page: page.unwrap_or(number),
            memory: MemoryId::from_bytes([byte; 16]),
        };
        self.sections_between(bound(0, 0), bound(u64::MAX, 0xff), limit)
    }

    /// The first rows of each of a source's first pages, at a fixed cost. Keys are digests, so those are spread over its folders.
    pub fn sampled_sections(&self, project: u64, source: u64) -> impl Iterator<Item = (SectionKey, SectionRow)> {
        let key = move |page: u64, byte: u8| SectionKey {
            project,
            source,
            page,
            memory: MemoryId::from_bytes([byte; 16]),
        };
        let mut next = Some(0);
        let pages = std::iter::from_fn(move || {
            let mut rows = self.sections_between(key(next?, 0), key(u64::MAX, 0xff), SAMPLED_ROWS);
            let page = rows.first()?.0.page;
            rows.retain(|(key, _)| key.page == page);
            next = page.checked_add(1);
            Some(rows)
        });
        pages.take(SAMPLED_PAGES).flatten()
    }

    pub(crate) fn sections_between(
        &self,
        from: SectionKey,
        to: SectionKey,
        limit: usize,
    ) -> Vec<(SectionKey, SectionRow)> {
        let mut all = Vec::new();
        for entry in self.range(TenantKey::Section(from), TenantKey::Section(to), limit) {
            if let (TenantKey::Section(key), Row::Section(row)) = entry {
                all.push((key, *row));
            }
        }
        all
    }

    pub fn section(&self, key: SectionKey) -> Option<SectionRow> {
        match self.get(TenantKey::Section(key))? {
            Row::Section(row) => Some(*row),
            _ => None,
        }
    }

    /// The live sections of a memory's page, in their order. Empty if it has no place.
    pub fn page_around(&self, memory: &Memory) -> Vec<(SectionKey, SectionRow)> {
        let Some(place) = SectionLocation::of(memory) else {
            return Vec::new();
        };
        let mut all = self.sections(&memory.scope.project_key(), Some(place.source), Some(place.page));
        all.retain(|(_, row)| row.presence == Presence::Live);
        all.order_by_key(|(_, row)| row.place.position);
        all
    }

    /// `None` for a memory whose words are not a file's, which is as old as its last statement.
    pub fn written(&self, memory: &Memory) -> Option<Written> {
        if !memory.attributes.is_document() {
            return None;
        }
        let date = match SectionLocation::of(memory) {
            Some(place) if place.is_edited(memory) => return None,
            Some(place) => {
                let mut date = place.date.max(place.revised_at);
                for (_, row) in self.page_around(memory) {
                    date = date.max(row.place.date);
                }
                date
            }
            // It was imported before format 8.
            None if matches!(LineFacts::of(memory).owner, Some(Owner::File(_))) => {
                Some(memory.valid_from).filter(|_| memory.valid_from_stated)
            }
            None => return None,
        };
        Some(date.map_or(Written::Undated, Written::At))
    }
}
