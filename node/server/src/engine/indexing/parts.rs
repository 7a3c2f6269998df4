//! The documents of one part of a large tenant, read in batches on several threads.

use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};

use parking_lot::Mutex;
use waggle_domain::base::handle::Handle;
use waggle_domain::base::id::{Item, TenantId};
use waggle_domain::base::kind::Kind;
use waggle_domain::cluster::meta::ShardId;
use waggle_domain::graph::memory::Memory;
use waggle_domain::graph::transcript::storage::TranscriptKey;
use waggle_domain::state::tables::typed::TenantRows;
use waggle_domain::state::tables::{Key, ReadTables, Row, TenantKey};
use waggle_recall::cache::{Part, Scan, Source as _};
use waggle_recall::index::{Document, TenantIndex};
use waggle_recall::project::Summaries;

use super::{Fault, RowSource};
use crate::engine::Engine;
use crate::error::CallError;

/// Items that one thread reads at once. A turn may have 1 MiB.
const PAGE: usize = 128;
/// Rows that are listed at once.
const LISTED: usize = 1_024;
/// Adding a page to the index is serial, so more would only wait.
const THREADS_MAX: usize = 6;
/// Loads of more items take turns: each uses all cores, and together they could exceed the budget.
const LARGE_ITEMS_MIN: usize = 20_000;
static LARGE_LOAD: Mutex<()> = Mutex::new(());

pub(crate) struct PartScan<'a> {
    pub(crate) engine: &'a Engine,
    pub(crate) shard: ShardId,
    pub(crate) part: &'a Part,
    /// As in [`RowSource`].
    pub(crate) lacks_sentences: AtomicBool,
}

impl Scan for PartScan<'_> {
    type Error = Fault;

    fn open(&self, tenant: &TenantId, bytes_max: usize) -> Option<TenantIndex> {
        super::stored::open(self, tenant, bytes_max)
    }

    fn summaries(&self, tenant: &TenantId, documents: &[Document]) -> Summaries {
        // That index only lists by time.
        if *self.part == Part::listing() {
            return Summaries::default();
        }
        RowSource::new(&self.engine.database, self.shard).summaries(tenant, documents)
    }

    /// Every memory, then the turns from the newest back, while there is room.
    fn scan(&self, tenant: &TenantId, add: &(dyn Fn(&[Document], Summaries) -> bool + Sync)) -> Result<bool, Fault> {
        let database = &self.engine.database;
        let mut items = database.read(self.shard, |tables| items_of(tables, tenant, self.part))?;
        items.sort_unstable_by_key(|item| (matches!(item, Item::Turn(_)), std::cmp::Reverse(*item)));
        let _turn = (items.len() >= LARGE_ITEMS_MIN).then(|| LARGE_LOAD.lock());
        let (memories, turns) = items.split_at(items.partition_point(|item| matches!(item, Item::Memory(_))));
        let pages: Vec<&[Item]> = memories.chunks(PAGE).chain(turns.chunks(PAGE)).collect();
        let (next, is_full, is_cut) = (AtomicUsize::new(0), AtomicBool::new(false), AtomicBool::new(false));
        let work = || {
            let rows = RowSource::new(database, self.shard);
            while let Some(page) = pages.get(next.fetch_add(1, Ordering::Relaxed)) {
                if matches!(page, [Item::Turn(_), ..]) && is_full.load(Ordering::Relaxed) {
                    is_cut.store(true, Ordering::Relaxed);
                    break;
                }
                let documents = self.read_page(&rows, tenant, page);
                let documents = documents.inspect_err(|_| next.store(pages.len(), Ordering::Relaxed))?;
                is_full.fetch_or(!add(&documents, self.summaries(tenant, &documents)), Ordering::Relaxed);
            }
            self.lacks_sentences
                .fetch_or(rows.lacks_sentences.get(), Ordering::Relaxed);
            Ok(())
        };
        let helpers = self
            .engine
            .loads
            .available_permits()
            .min(THREADS_MAX - 1)
            .min(pages.len() / 4);
        std::thread::scope(|scope| {
            // A thread that cannot start leaves its pages to the others.
            let spawn = |_| {
                std::thread::Builder::new()
                    .name("index-load".to_owned())
                    .spawn_scoped(scope, work)
                    .ok()
            };
            let helpers: Vec<_> = (0..helpers).filter_map(spawn).collect();
            let joined = helpers
                .into_iter()
                .map(|helper| helper.join().unwrap_or_else(|panic| std::panic::resume_unwind(panic)));
            std::iter::once(work()).chain(joined).collect::<Result<(), Fault>>()
        })?;
        Ok(!is_cut.into_inner())
    }

    fn document(&self, tenant: &TenantId, item: Item) -> Result<Option<Document>, Fault> {
        let rows = RowSource::new(&self.engine.database, self.shard);
        let read = |tables: &dyn ReadTables| rows.of_item(TenantRows::new(tables, tenant), item, false);
        Ok(rows
            .database
            .read(self.shard, read)?
            .and_then(|document| self.kept(document)))
    }
}

impl<'a> PartScan<'a> {
    pub(crate) fn new(engine: &'a Engine, shard: ShardId, part: &'a Part) -> Self {
        Self {
            engine,
            shard,
            part,
            lacks_sentences: AtomicBool::new(false),
        }
    }

    pub(super) fn read_page(
        &self,
        rows: &RowSource<'_>,
        tenant: &TenantId,
        items: &[Item],
    ) -> Result<Vec<Document>, Fault> {
        let keys = items.iter().flat_map(|item| keys_of(*item));
        let keys = keys.map(|key| Key::Tenant(tenant.clone(), key)).collect();
        let read = rows.database.read_prefetched(self.shard, keys, |tables| {
            let documents = items
                .iter()
                .filter_map(|item| rows.of_item(TenantRows::new(tables, tenant), *item, true));
            documents.filter_map(|document| self.kept(document)).collect()
        });
        match (read, items) {
            (Err(fault @ Fault::MalformedRow { .. }), [Item::Turn(id)]) => {
                tracing::error!(%fault, %tenant, transcript_id = %id, "a corrupt transcript is left out of the index");
                Ok(Vec::new())
            }
            (Err(Fault::MalformedRow { .. }), [_, _, ..]) => {
                let (first, second) = items.split_at(items.len() / 2);
                Ok([
                    self.read_page(rows, tenant, first)?,
                    self.read_page(rows, tenant, second)?,
                ]
                .concat())
            }
            (read, _) => read,
        }
    }

    /// What this part holds of a document.
    fn kept(&self, document: Document) -> Option<Document> {
        let is_listed = match self.part {
            Part::Whole => return Some(document),
            Part::Preferences => document.kind == Some(Kind::Preference),
            part if *part == Part::listing() => document.kind.is_some(),
            Part::Project(key) => return Some(document).filter(|document| document.project_key == *key),
        };
        // These two are only filtered, never searched.
        is_listed.then(|| Document {
            label: String::new(),
            text: String::new(),
            aliases: Vec::new(),
            ..document.with_vector(None, false)
        })
    }
}

/// The rows that a document is usually made of.
fn keys_of(item: Item) -> [TenantKey; 4] {
    let [row, more] = match item {
        Item::Memory(id) => [TenantKey::Memory(id), TenantKey::Evidence(id, 1)],
        Item::Turn(id) => [TenantKey::Turn(id), TenantKey::Transcript(TranscriptKey::Body(id))],
    };
    [row, more, TenantKey::Vector(item), TenantKey::AwaitsVector(item)]
}

pub(super) fn items_of(tables: &dyn ReadTables, tenant: &TenantId, part: &Part) -> Vec<Item> {
    let rows = TenantRows::new(tables, tenant);
    let memories = |is_wanted: fn(Kind) -> bool| {
        let pages = std::iter::successors(Some(rows.memories_after(None, PAGE)), |page| {
            Some(rows.memories_after(Some(page.last()?.id), PAGE))
        });
        let wanted = pages.flatten().filter(|memory| is_wanted(memory.kind));
        wanted.map(|memory| Item::Memory(memory.id)).collect()
    };
    match part {
        Part::Preferences => memories(|kind| kind == Kind::Preference),
        part if *part == Part::listing() => memories(|_| true),
        Part::Project(key) => items_of_project(tables, tenant, key),
        Part::Whole => project_keys(rows)
            .flat_map(|key| items_of_project(tables, tenant, &key))
            .collect(),
    }
}

/// With the empty key.
fn project_keys(rows: TenantRows<'_>) -> impl Iterator<Item = String> + use<> {
    rows.project_keys("\u{1}", usize::MAX)
        .into_iter()
        .chain([String::new()])
}

fn items_of_project(tables: &dyn ReadTables, tenant: &TenantId, key: &str) -> Vec<Item> {
    let rows = TenantRows::new(tables, tenant);
    let memories = std::iter::successors(Some(rows.memories_of_project(key, None, LISTED)), |page| {
        let last = page.get(LISTED - 1)?;
        Some(rows.memories_of_project(key, Some(*last), LISTED))
    });
    // No key has a NUL, so this one ends the project's range.
    let start_of = |key: String| Key::Tenant(tenant.clone(), TenantKey::TurnAt(key, String::new(), 0));
    let (start, end) = (start_of(key.to_owned()), start_of(format!("{key}\0")));
    // The last row of a full page is the first of the next.
    let turns = std::iter::successors(Some(tables.scan(&start, &end, LISTED + 1)), |page| {
        Some(tables.scan(&page.get(LISTED)?.0, &end, LISTED + 1))
    });
    let turns = turns
        .flat_map(|page| page.into_iter().take(LISTED))
        .filter_map(|(_, row)| match row {
            Row::TurnId(id) => Some(Item::Turn(id)),
            _ => None,
        });
    memories
        .flatten()
        .map(|(_, id)| Item::Memory(id))
        .chain(turns)
        .collect()
}

impl Engine {
    /// The items that have one of these handles, found without an index.
    pub(crate) fn items_with_handles(
        &self,
        shard: ShardId,
        tenant: &TenantId,
        handles: &[Handle],
    ) -> Result<Vec<(Handle, Item)>, CallError> {
        let failed = |fault| CallError::unreadable("look for a handle", &fault);
        if let Some(lookups) = self.database.lookups(shard, tenant).map_err(failed)? {
            let mut found = Vec::new();
            for handle in handles {
                found.extend(
                    lookups
                        .items_with(*handle)
                        .map_err(failed)?
                        .into_iter()
                        .map(|item| (*handle, item)),
                );
            }
            return Ok(found);
        }
        let with_handle = |item: Item| match item {
            Item::Memory(id) => (Handle::of(&id.bytes()), item),
            Item::Turn(id) => (Handle::of(&id.bytes()), item),
        };
        let found = self.database.read(shard, |tables| {
            let keys = project_keys(TenantRows::new(tables, tenant));
            let items = keys.flat_map(|key| items_of_project(tables, tenant, &key));
            items
                .map(with_handle)
                .filter(|(handle, _)| handles.contains(handle))
                .collect()
        });
        found.map_err(failed)
    }
}

/// `None` if the item may concern any part: it is gone, or was changed.
pub(super) fn parts_of(rows: TenantRows<'_>, item: Item) -> Option<Vec<Part>> {
    holders_of(rows, item, |memory| memory.version == 1)
}

/// The parts that an item is in now, unless it is a memory that is not `wanted`.
pub(super) fn holders_of(rows: TenantRows<'_>, item: Item, wanted: fn(&Memory) -> bool) -> Option<Vec<Part>> {
    match item {
        Item::Turn(id) => Some(vec![Part::Project(rows.turn_row(id)?.scope.project_key())]),
        Item::Memory(id) => {
            let memory = rows.memory(id).filter(wanted)?;
            let mut parts = vec![Part::Project(memory.scope.project_key()), Part::listing()];
            parts.extend((memory.kind == Kind::Preference).then_some(Part::Preferences));
            Some(parts)
        }
    }
}
