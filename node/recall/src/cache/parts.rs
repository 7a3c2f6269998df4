//! Indexes of parts of a large tenant. A call that names a project then costs what that project holds, and does not wait for
//! the others to load.

use std::collections::BTreeSet;
use std::sync::Arc;

use parking_lot::RwLock;
use waggle_domain::base::id::Item;
use waggle_domain::state::tables::typed::TenantRows;

use super::entries::{Entries, Entry, MISSED_MIN};
use super::{Handle, Home, IndexCache, Scan};
use crate::index::TenantIndex;

/// A smaller tenant has one index, which loads in about half a second.
const TENANT_ITEMS_MIN: u64 = 20_000;
/// Indexes of one tenant. An edit or a deletion is noted in each.
const PARTS_MAX: usize = Part::COMBINED_MAX + 16;

/// What an index covers.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Part {
    /// The tenant.
    Whole,
    /// The preferences of all projects, which follow their authors into any briefing.
    Preferences,
    /// The project with this key. The empty key stands for the items without a project.
    Project(String),
}

pub(super) type Place = (Home, Part);

impl Part {
    /// A search of a tenant with more projects than this uses one index of them all.
    pub const COMBINED_MAX: usize = 4_096;

    /// The index that serves a project. It depends on the rows alone, so that replicas rank alike.
    pub fn serving(rows: TenantRows<'_>, project_key: &str) -> Self {
        if project_key.is_empty() || !Self::divides(rows) {
            return Self::Whole;
        }
        Self::Project(project_key.to_owned())
    }

    /// Whether a tenant is large enough to have an index for each project.
    pub fn divides(rows: TenantRows<'_>) -> bool {
        let counters = rows.state().counters;
        counters.memories() + counters.turns >= TENANT_ITEMS_MIN
    }

    /// All memories without their words and vectors, for lists. No project's key has a NUL.
    pub fn listing() -> Self {
        Self::Project("\0".to_owned())
    }
}

impl IndexCache {
    /// As [`Self::load`], from a source that has only this part, and within the budget.
    pub fn scan_part<S: Scan>(&self, home: &Home, part: &Part, source: &S) -> Result<Handle, S::Error> {
        self.load_with(&(home.clone(), part.clone()), source, TenantIndex::new)
    }

    /// The indexes of a tenant that are loaded. They may lack the latest changes.
    pub fn loaded(&self, home: &Home) -> Vec<Handle> {
        self.entries
            .lock()
            .of(home)
            .map(|(_, entry)| entry.handle())
            .filter(|handle| handle.complete)
            .collect()
    }

    /// The parts of a tenant whose indexes are loaded.
    pub fn loaded_parts(&self, home: &Home) -> Vec<Part> {
        let entries = self.entries.lock();
        let mut parts = Vec::new();
        for ((owner, part), entry) in &entries.by_home {
            if owner == home && !entry.loading {
                parts.push(part.clone());
            }
        }
        parts
    }

    /// An index that is loaded, without counting that as a use.
    pub fn peek(&self, home: &Home, part: &Part) -> Option<Handle> {
        let entries = self.entries.lock();
        let entry = entries.by_home.get(&(home.clone(), part.clone()));
        entry.filter(|entry| !entry.loading).map(Entry::handle)
    }

    /// Opens a loaded index from its files again, while searches go on in the old one. `changed` must name all that has changed
    /// since before this call. If either fails, the index is thrown out.
    pub fn reopen<S: Scan>(
        &self,
        home: &Home,
        part: &Part,
        source: &S,
        changed: impl FnOnce() -> Option<BTreeSet<Item>>,
    ) {
        let Some(old) = self.peek(home, part) else { return };
        let (place, mut opened) = (
            (home.clone(), part.clone()),
            source.open(&home.tenant, self.share_max()),
        );
        opened.iter_mut().for_each(TenantIndex::shrink);
        let mut entries = self.entries.lock();
        if Self::own(&mut entries, &place, &old.index).is_none() {
            return;
        }
        if let (Some(entry), Some(index), Some(missed)) = (entries.remove(&place), opened, changed()) {
            let (items, bytes) = (index.len(), index.resident_bytes());
            let (index, can_be_cut) = (
                Arc::new(RwLock::new(index)),
                entry.can_be_cut && bytes <= self.budget_bytes,
            );
            entries.bytes += bytes;
            entries.by_home.insert(
                place,
                Entry {
                    index,
                    bytes,
                    items,
                    can_be_cut,
                    missed,
                    reading: 0,
                    taken_at: 0,
                    level_at: 0,
                    ..entry
                },
            );
        }
        drop(entries);
        self.loaded.notify_all();
    }

    /// As [`Self::changed`]. `parts_of` names the parts that an item is or was in, or `None` for any. It is called only if the
    /// tenant has an index of a part.
    pub fn changed_in(&self, home: &Home, items: &[Item], parts_of: impl Fn(Item) -> Option<Vec<Part>>) {
        let has_parts = self.entries.lock().of(home).any(|((_, part), _)| *part != Part::Whole);
        let routes: Vec<Option<Vec<Part>>> = items
            .iter()
            .map(|item| has_parts.then(|| parts_of(*item)).flatten())
            .collect();
        let mut entries = self.entries.lock();
        entries.noted += 1;
        let mut stale = Vec::new();
        let of_tenant = entries.by_home.range_mut((home.clone(), Part::Whole)..);
        for (place, entry) in of_tenant.take_while(|(place, _)| place.0 == *home) {
            let concerns = |route: &Option<Vec<Part>>| {
                place.1 == Part::Whole || route.as_ref().is_none_or(|parts| parts.contains(&place.1))
            };
            entry.missed.extend(
                items
                    .iter()
                    .zip(&routes)
                    .filter(|(_, route)| concerns(route))
                    .map(|(item, _)| item),
            );
            // The preferences are few, but finding them again reads every memory.
            let least = if place.1 == Part::Preferences {
                TENANT_ITEMS_MIN as usize
            } else {
                MISSED_MIN
            };
            if !entry.is_busy() && entry.missed.len() > least.max(entry.items / 2) {
                stale.push(place.clone());
            }
        }
        for place in stale {
            entries.remove(&place);
        }
    }
}

impl Entries {
    fn of(&self, home: &Home) -> impl Iterator<Item = (&Place, &Entry)> {
        self.by_home
            .range((home.clone(), Part::Whole)..)
            .take_while(move |(place, _)| place.0 == *home)
    }

    pub(super) fn places_of(&self, home: &Home) -> Vec<Place> {
        self.of(home).map(|(place, _)| place.clone()).collect()
    }

    pub(super) fn make_room_for_part(&mut self, home: &Home) {
        if self.by_home.len() < PARTS_MAX {
            return;
        }
        let projects = self
            .of(home)
            .filter(|(place, entry)| matches!(place.1, Part::Project(_)) && !entry.is_busy());
        let oldest = projects
            .min_by_key(|(_, entry)| entry.used)
            .map(|(place, _)| place.clone());
        if let Some(place) = oldest.filter(|_| self.of(home).count() >= PARTS_MAX) {
            self.remove(&place);
        }
    }
}
