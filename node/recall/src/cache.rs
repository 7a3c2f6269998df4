//! The indexes of a node: loaded on first use, kept under a budget of bytes, the longest unused thrown out first.
//!
//! Loading runs on the thread of the first caller, and everybody else waits for it.
//! Whoever changes rows only says which items changed. They are read again by the next one who asks for
//! the index, so a write costs nothing for searches that nobody makes, and an item that changed ten times is read once.
//! What [`IndexCache::load`] returns is never older than the rows were when it was called.
//!
//! Nothing here reads rows: whoever loads gives a [`Source`]. Dropping the cache loses nothing.

mod budget;
mod entries;
mod parts;
mod scan;

pub use parts::Part;
use parts::Place;
use scan::Paged;
pub use scan::Scan;

use std::collections::BTreeSet;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::{Duration, Instant};

use parking_lot::{Condvar, Mutex, RwLock, RwLockWriteGuard};
use waggle_domain::base::id::{Item, TenantId};
use waggle_domain::cluster::meta::ShardId;

use crate::index::{Document, TenantIndex};
use crate::project::Summaries;
use entries::{Entries, Entry};

/// Where documents come from: the applied state of the replica.
pub trait Source {
    /// Why a read failed.
    type Error;

    /// The items after `after`, in any order that does not change, at most `limit`; empty at the end. Turns of a session
    /// are best given in their order.
    fn page(&self, tenant: &TenantId, after: Option<&Document>, limit: usize) -> Result<Vec<Document>, Self::Error>;

    /// The item as it is now; None if it is no more.
    fn document(&self, tenant: &TenantId, item: Item) -> Result<Option<Document>, Self::Error>;

    /// The summaries of documents that it has just given. Lists read the rows of any memory that lacks one.
    fn summaries(&self, _tenant: &TenantId, _documents: &[Document]) -> Summaries {
        Summaries::default()
    }
}

/// A tenant in a shard. While a tenant moves a node may hold its rows twice, at different points of time: the index of one
/// shard never answers for the other.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Home {
    /// Where the rows are.
    pub shard: ShardId,
    /// Whose.
    pub tenant: TenantId,
}

/// An index that somebody uses. It stays valid, and may be evicted meanwhile.
#[derive(Clone)]
pub struct Handle {
    /// The index. Hold the lock for one search.
    pub index: Arc<RwLock<TenantIndex>>,
    /// False while it loads.
    pub complete: bool,
    /// Items that changed and are not in it yet as they are now.
    pub behind: usize,
    /// Somebody reads rows for it: who wants all of it has to wait.
    pub busy: bool,
    /// Living items, as last counted.
    pub items: usize,
    /// Its bytes, as last counted.
    pub bytes: usize,
}

/// What the cache did so far, and what it holds.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct CacheStats {
    /// Indexes held.
    pub tenants: usize,
    /// Their bytes.
    pub bytes: usize,
    /// Loads begun.
    pub loads: u64,
    /// Loads that failed.
    pub load_failures: u64,
    /// Indexes thrown out for room.
    pub evictions: u64,
    /// Compactions.
    pub compactions: u64,
}

/// The indexes of a node.
pub struct IndexCache {
    model: String,
    dimensions: usize,
    budget_bytes: usize,
    entries: Mutex<Entries>,
    loaded: Condvar,
    loads: AtomicU64,
    load_failures: AtomicU64,
    evictions: AtomicU64,
    compactions: AtomicU64,
}

impl IndexCache {
    /// An empty cache for indexes of one model.
    pub fn new(model: &str, dimensions: usize, budget_bytes: usize) -> Self {
        Self {
            model: model.to_owned(),
            dimensions,
            budget_bytes,
            entries: Mutex::default(),
            loaded: Condvar::new(),
            loads: AtomicU64::new(0),
            load_failures: AtomicU64::new(0),
            evictions: AtomicU64::new(0),
            compactions: AtomicU64::new(0),
        }
    }

    /// An index of a tenant if it is here, complete or loading. Never waits.
    pub fn lookup(&self, home: &Home, part: &Part) -> Option<Handle> {
        let home = &(home.clone(), part.clone());
        let mut entries = self.entries.lock();
        entries.clock += 1;
        let clock = entries.clock;
        let entry = entries.by_home.get_mut(home)?;
        entry.use_at(clock);
        Some(entry.handle())
    }

    /// The tenants of a shard whose indexes were used within `lately`, at most `most`, the last used first.
    pub fn last_used(&self, shard: ShardId, lately: Duration, most: usize) -> Vec<TenantId> {
        let tenant = TenantId::before_all();
        let entries = self.entries.lock();
        let of_shard = entries.by_home.range((Home { shard, tenant }, Part::Whole)..);
        let mut used: Vec<(u64, &TenantId)> = of_shard
            .take_while(|((home, _), _)| home.shard == shard)
            .filter(|(_, entry)| entry.used_at.elapsed() < lately)
            .map(|((home, _), entry)| (entry.used, &home.tenant))
            .collect();
        used.sort_unstable_by_key(|(at, _)| std::cmp::Reverse(*at));
        let mut seen = BTreeSet::new();
        used.retain(|(_, tenant)| seen.insert(*tenant));
        used.into_iter().take(most).map(|(_, tenant)| tenant.clone()).collect()
    }

    /// The complete index of a tenant, with all changes that were noted before this call. Loads it on this thread if nobody
    /// does yet, else waits for whoever does. Blocks: call it from a thread made for that. A failed load leaves nothing
    /// behind, and the next caller tries again.
    pub fn load<S: Source>(&self, home: &Home, source: &S) -> Result<Handle, S::Error> {
        self.load_with(&(home.clone(), Part::Whole), &Paged(source), TenantIndex::new)
    }

    /// As [`Self::load`], for an index with or without vectors. A cached index of the other sort is replaced.
    pub fn load_as<S: Source>(&self, home: &Home, source: &S, external: bool) -> Result<Handle, S::Error> {
        let cached = self.lookup(home, &Part::Whole);
        if cached.is_some_and(|handle| handle.index.read().is_external() != external) {
            self.forget(home);
        }
        if external {
            self.load_with(
                &(home.clone(), Part::Whole),
                &Paged(source),
                TenantIndex::without_vectors,
            )
        } else {
            self.load(home, source)
        }
    }

    /// The model and the dimensions of the indexes.
    pub fn vector_space(&self) -> (&str, usize) {
        (&self.model, self.dimensions)
    }

    fn load_with<S: Scan>(
        &self,
        place: &Place,
        source: &S,
        empty: fn(&str, usize) -> TenantIndex,
    ) -> Result<Handle, S::Error> {
        let wanted = self.entries.lock().noted;
        loop {
            let (index, missed) = {
                let mut entries = self.entries.lock();
                entries.clock += 1;
                let (clock, noted) = (entries.clock, entries.noted);
                match entries.by_home.get_mut(place) {
                    // Also while somebody reads what changed later: else those who ask would all wait for each other.
                    Some(entry) if !entry.loading && entry.level_at >= wanted => {
                        entry.use_at(clock);
                        return Ok(entry.handle());
                    }
                    Some(entry) if entry.is_busy() => {
                        self.loaded.wait(&mut entries);
                        continue;
                    }
                    Some(entry) => {
                        entry.use_at(clock);
                        if entry.missed.is_empty() {
                            return Ok(entry.handle());
                        }
                        (entry.index.clone(), Some(entry.take_missed(noted)))
                    }
                    None => {
                        let index = Arc::new(RwLock::new(empty(&self.model, self.dimensions)));
                        let entry = Entry {
                            index: index.clone(),
                            used: clock,
                            used_at: Instant::now(),
                            bytes: 0,
                            items: 0,
                            can_be_cut: false,
                            loading: true,
                            missed: BTreeSet::new(),
                            reading: 0,
                            taken_at: 0,
                            level_at: 0,
                        };
                        entries.make_room_for_part(&place.0);
                        entries.by_home.insert(place.clone(), entry);
                        (index, None)
                    }
                }
            };
            // Also when the source panics: else every later caller would wait for a load that nobody runs, or search an
            // index that lacks something for good.
            let mut guard = LoadGuard {
                cache: self,
                place,
                index: &index,
                done: false,
            };
            let missed = if missed.is_none() {
                self.loads.fetch_add(1, Ordering::Relaxed);
                self.fill(place, source, &index)?;
                let mut entries = self.entries.lock();
                let noted = entries.noted;
                Self::own(&mut entries, place, &index).map(|entry| entry.take_missed(noted))
            } else {
                missed
            };
            let caught_up = self.catch_up(place, source, &index, missed.unwrap_or_default())?;
            guard.done = true;
            drop(guard);
            self.evict(place);
            self.drop_if_outgrown(place);
            // Else it was forgotten meanwhile, together with what changed since, or because other rows took the place of those
            // that it was read from.
            if let Some(handle) = caught_up {
                return Ok(handle);
            }
        }
    }

    /// Opens its files, or reads all rows. The index is locked only to add a page that has been analysed.
    fn fill<S: Scan>(&self, place: &Place, source: &S, index: &Arc<RwLock<TenantIndex>>) -> Result<(), S::Error> {
        let add = |page: &[Document], summaries: Summaries| {
            let mut analyzer = index.read().analyzer();
            let words: Vec<_> = page.iter().map(|document| analyzer.words(document)).collect();
            let mut writing = index.write();
            for (document, words) in page.iter().zip(&words) {
                writing.upsert_analyzed(document, Some(words));
            }
            writing.add_summaries(summaries);
            let bytes = self.count(place, index, &writing);
            drop(writing);
            self.evict(place);
            bytes < self.share_max()
        };
        let is_complete = match source.open(&place.0.tenant, self.share_max()) {
            Some(opened) => {
                let is_complete = !opened.is_cut;
                *index.write() = opened;
                is_complete
            }
            None => source.scan(&place.0.tenant, &add)?,
        };
        let mut writing = index.write();
        writing.shrink();
        writing.is_cut = !is_complete;
        let (bytes, mut entries) = (writing.resident_bytes(), self.entries.lock());
        if !is_complete {
            entries.note_shortage();
        }
        if let Some(entry) = Self::own(&mut entries, place, index) {
            entry.can_be_cut = S::CAN_BE_CUT && bytes <= self.budget_bytes;
        }
        Ok(())
    }

    /// Reads what changed since the index was filled, under one lock of the index: a search finds all of a change or nothing.
    /// None if the index was forgotten meanwhile.
    fn catch_up<S: Scan>(
        &self,
        place: &Place,
        source: &S,
        index: &Arc<RwLock<TenantIndex>>,
        missed: BTreeSet<Item>,
    ) -> Result<Option<Handle>, S::Error> {
        let mut writing = index.write();
        let mut memories = Vec::new();
        for item in missed {
            match source.document(&place.0.tenant, item)? {
                Some(document) => {
                    writing.upsert(&document);
                    if document.kind.is_some() {
                        memories.push(document);
                    }
                }
                None => {
                    writing.remove(item);
                }
            }
        }
        if !memories.is_empty() {
            // Searches need no summaries, so they go on meanwhile. The entry is busy, so nobody else writes.
            let summaries = RwLockWriteGuard::unlocked(&mut writing, || source.summaries(&place.0.tenant, &memories));
            writing.add_summaries(summaries);
        }
        if writing.compact_if_needed() {
            self.compactions.fetch_add(1, Ordering::Relaxed);
        }
        self.count(place, index, &writing);
        let mut entries = self.entries.lock();
        Ok(Self::own(&mut entries, place, index).map(|entry| {
            entry.loading = false;
            entry.reading = 0;
            entry.level_at = entry.taken_at;
            entry.handle()
        }))
    }

    fn count(&self, place: &Place, index: &Arc<RwLock<TenantIndex>>, counted: &TenantIndex) -> usize {
        let (items, bytes) = (counted.len(), counted.resident_bytes());
        let mut entries = self.entries.lock();
        if let Some(entry) = Self::own(&mut entries, place, index) {
            entry.items = items;
            let before = std::mem::replace(&mut entry.bytes, bytes);
            entries.bytes = entries.bytes + bytes - before;
        }
        bytes
    }

    /// The entry if it is still the one of this load: a tenant may have been forgotten and begun again meanwhile.
    fn own<'a>(entries: &'a mut Entries, place: &Place, index: &Arc<RwLock<TenantIndex>>) -> Option<&'a mut Entry> {
        entries
            .by_home
            .get_mut(place)
            .filter(|entry| Arc::ptr_eq(&entry.index, index))
    }

    /// Notes that items are new, different or gone; call it when the rows show it, and before anybody is told of the change.
    /// Does nothing for a tenant whose index is not here.
    pub fn changed(&self, home: &Home, items: &[Item]) {
        self.changed_in(home, items, |_| None);
    }

    /// Throws an index out: its tenant moved away, or its state was replaced by a snapshot.
    pub fn forget(&self, home: &Home) {
        let mut entries = self.entries.lock();
        for place in entries.places_of(home) {
            entries.remove(&place);
        }
        self.loaded.notify_all();
    }

    /// Throws out the indexes for which `which` holds.
    pub fn forget_where(&self, which: impl Fn(&Home) -> bool) {
        let mut entries = self.entries.lock();
        let Entries { by_home, bytes, .. } = &mut *entries;
        by_home.retain(|(home, _), entry| {
            let stays = !which(home);
            *bytes -= if stays { 0 } else { entry.bytes };
            stays
        });
        drop(entries);
        self.loaded.notify_all();
    }

    /// For metrics.
    pub fn stats(&self) -> CacheStats {
        let entries = self.entries.lock();
        CacheStats {
            tenants: entries.by_home.len(),
            bytes: entries.bytes,
            loads: self.loads.load(Ordering::Relaxed),
            load_failures: self.load_failures.load(Ordering::Relaxed),
            evictions: self.evictions.load(Ordering::Relaxed),
            compactions: self.compactions.load(Ordering::Relaxed),
        }
    }
}

struct LoadGuard<'a> {
    cache: &'a IndexCache,
    place: &'a Place,
    index: &'a Arc<RwLock<TenantIndex>>,
    done: bool,
}

impl Drop for LoadGuard<'_> {
    fn drop(&mut self) {
        if !self.done {
            self.cache.load_failures.fetch_add(1, Ordering::Relaxed);
            let mut entries = self.cache.entries.lock();
            if IndexCache::own(&mut entries, self.place, self.index).is_some() {
                entries.remove(self.place);
            }
        }
        self.cache.loaded.notify_all();
    }
}
