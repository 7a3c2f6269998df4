//! Loading on first use, changes that arrive meanwhile and afterwards, eviction under a budget.

use std::collections::BTreeMap;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::{Arc, Barrier, Mutex};
use std::time::Duration;

use waggle_domain::base::id::{Item, MemoryId, TenantId};
use waggle_domain::base::kind::{Confidence, Kind};
use waggle_domain::base::time::Millis;
use waggle_domain::cluster::meta::ShardId;
use waggle_recall::cache::{Home, IndexCache, Part, Source};
use waggle_recall::index::Document;

fn tenant(name: &str) -> TenantId {
    name.parse().expect("a tenant id")
}

fn home(name: &str) -> Home {
    Home {
        shard: ShardId(1),
        tenant: tenant(name),
    }
}

fn memory(number: u32, text: &str) -> Document {
    let mut id = [0; 16];
    id[..4].copy_from_slice(&number.to_be_bytes());
    Document {
        item: Item::Memory(MemoryId::from_bytes(id)),
        namespace: String::new(),
        project_key: String::new(),
        session: String::new(),
        agent_key: String::new(),
        also_sessions: Vec::new(),
        also_agent_keys: Vec::new(),
        speaker: String::new(),
        kind: Some(Kind::Fact),
        confidence: Confidence::Explicit,
        tags: Vec::new(),
        label: String::new(),
        text: text.to_owned(),
        aliases: Vec::new(),
        valid_from: Millis(0),
        valid_from_stated: false,
        valid_to: None,
        observed_at: Millis(0),
        recorded_at: Millis(0),
        turn_index: None,
        from_turns: Vec::new(),
        vector: None,
        awaits_vector: false,
    }
}

type Shared = Arc<Mutex<BTreeMap<Item, Document>>>;

/// Rows in memory. `on_page` runs before each page is read.
struct Rows<F: Fn(usize)> {
    documents: Shared,
    pages: AtomicUsize,
    on_page: F,
    fails: bool,
}

impl<F: Fn(usize)> Rows<F> {
    fn new(count: u32, on_page: F) -> Self {
        let documents = (0..count)
            .map(|number| memory(number, "wombat"))
            .map(|document| (document.item, document));
        Self {
            documents: Arc::new(Mutex::new(documents.collect())),
            pages: AtomicUsize::new(0),
            on_page,
            fails: false,
        }
    }
}

impl<F: Fn(usize)> Source for Rows<F> {
    type Error = String;

    fn page(&self, _tenant: &TenantId, after: Option<&Document>, limit: usize) -> Result<Vec<Document>, String> {
        (self.on_page)(self.pages.fetch_add(1, Ordering::SeqCst));
        if self.fails {
            return Err("no rows".to_owned());
        }
        let documents = self.documents.lock().expect("not poisoned");
        let rest = documents
            .values()
            .filter(|document| after.is_none_or(|after| document.item > after.item));
        Ok(rest.take(limit).cloned().collect())
    }

    fn document(&self, _tenant: &TenantId, item: Item) -> Result<Option<Document>, String> {
        Ok(self.documents.lock().expect("not poisoned").get(&item).cloned())
    }
}

#[test]
fn an_index_is_loaded_once_for_all_who_ask() {
    let cache = Arc::new(IndexCache::new("test", 8, usize::MAX));
    let rows = Arc::new(Rows::new(2_000, |_| {}));
    let start = Arc::new(Barrier::new(4));
    let threads: Vec<_> = (0..4)
        .map(|_| {
            let (cache, rows, start) = (cache.clone(), rows.clone(), start.clone());
            std::thread::spawn(move || {
                start.wait();
                let handle = cache.load(&home("t"), &*rows).expect("loads");
                assert!(handle.complete);
                assert_eq!(handle.index.read().len(), 2_000);
            })
        })
        .collect();
    threads.into_iter().for_each(|thread| thread.join().expect("no panic"));
    assert_eq!(cache.stats().loads, 1);
}

#[test]
fn what_changes_while_loading_is_read_again() {
    let cache = IndexCache::new("test", 8, usize::MAX);
    let rows: std::rc::Rc<std::cell::OnceCell<Shared>> = std::rc::Rc::default();
    let (gone, fresh) = (memory(3, "").item, memory(9_999, "kiwi"));
    let shared = rows.clone();
    let on_page = |page: usize| {
        let Some(rows) = shared.get().filter(|_| page == 1) else {
            return;
        };
        // The first page, with memory 3 on it, is in the index already.
        let handle = cache.lookup(&home("t"), &Part::Whole).expect("is loading");
        assert!(!handle.complete && handle.busy && handle.index.read().contains(gone));
        let mut rows = rows.lock().expect("not poisoned");
        rows.remove(&gone);
        rows.insert(fresh.item, fresh.clone());
        cache.changed(&home("t"), &[gone, fresh.item]);
    };
    let source = Rows::new(1_000, on_page);
    assert!(rows.set(source.documents.clone()).is_ok());
    let handle = cache.load(&home("t"), &source).expect("loads");
    assert!(!handle.index.read().contains(gone));
    assert!(handle.index.read().contains(fresh.item));
    assert_eq!(handle.index.read().len(), 1_000);
}

#[test]
fn who_asks_finds_every_change_and_others_none() {
    let cache = IndexCache::new("test", 8, usize::MAX);
    let rows = Rows::new(10, |_| {});
    cache.changed(&home("t"), &[memory(50, "").item]);
    assert!(cache.lookup(&home("t"), &Part::Whole).is_none());
    cache.load(&home("t"), &rows).expect("loads");
    let (gone, fresh) = (memory(0, "").item, memory(50, "later"));
    {
        let mut rows = rows.documents.lock().expect("not poisoned");
        rows.remove(&gone);
        rows.insert(fresh.item, fresh.clone());
    }
    cache.changed(&home("t"), &[gone, fresh.item, gone]);
    cache.changed(&home("u"), &[memory(51, "").item]);
    let behind = cache.lookup(&home("t"), &Part::Whole).expect("is there");
    assert_eq!((behind.complete, behind.behind), (true, 2));
    let handle = cache.load(&home("t"), &rows).expect("catches up");
    assert!(handle.index.read().contains(fresh.item) && !handle.index.read().contains(gone));
    assert_eq!((handle.index.read().len(), handle.behind), (10, 0));
    assert_eq!(cache.stats().loads, 1);
    cache.forget(&home("t"));
    assert!(cache.lookup(&home("t"), &Part::Whole).is_none());
}

#[test]
fn an_index_that_nobody_asks_while_everything_changes_is_let_go() {
    let cache = IndexCache::new("test", 8, usize::MAX);
    let rows = Rows::new(10, |_| {});
    cache.load(&home("t"), &rows).expect("loads");
    let items: Vec<Item> = (0..65).map(|number| memory(number, "").item).collect();
    cache.changed(&home("t"), &items[..64]);
    assert_eq!(
        cache.lookup(&home("t"), &Part::Whole).map(|handle| handle.behind),
        Some(64)
    );
    cache.changed(&home("t"), &items);
    assert!(cache.lookup(&home("t"), &Part::Whole).is_none());
    assert_eq!((cache.stats().tenants, cache.stats().bytes), (0, 0));
}

/// Each thread changes a memory of its own, and afterwards must find it as it is, however many others catch up at the same
/// time: an index that took an older state of an item after a newer one would miss it.
#[test]
fn everybody_finds_what_was_changed_before_they_asked() {
    const THREADS: u32 = 4;
    let cache = Arc::new(IndexCache::new("test", 8, usize::MAX));
    let rows = Arc::new(Rows::new(THREADS, |_| {}));
    let threads: Vec<_> = (0..THREADS)
        .map(|own| {
            let (cache, rows) = (cache.clone(), rows.clone());
            std::thread::spawn(move || {
                let item = memory(own, "").item;
                for round in 0..500 {
                    let is_there = round % 2 == 0;
                    {
                        let mut rows = rows.documents.lock().expect("not poisoned");
                        match is_there {
                            true => rows.insert(item, memory(own, "wombat")),
                            false => rows.remove(&item),
                        };
                    }
                    cache.changed(&home("t"), &[item]);
                    let handle = cache.load(&home("t"), &*rows).expect("loads");
                    assert_eq!(handle.index.read().contains(item), is_there, "round {round} of {own}");
                }
            })
        })
        .collect();
    threads.into_iter().for_each(|thread| thread.join().expect("no panic"));
}

#[test]
fn the_longest_unused_index_makes_room() {
    let rows = Rows::new(400, |_| {});
    let one = {
        let cache = IndexCache::new("test", 8, usize::MAX);
        cache.load(&home("t"), &rows).expect("loads");
        cache.stats().bytes
    };
    let cache = IndexCache::new("test", 8, one * 5 / 2);
    for name in ["a", "b"] {
        cache.load(&home(name), &rows).expect("loads");
    }
    assert!(cache.lookup(&home("a"), &Part::Whole).is_some());
    cache.load(&home("c"), &rows).expect("loads");
    let is_held = |name| cache.lookup(&home(name), &Part::Whole).is_some();
    assert!(is_held("a") && is_held("c") && !is_held("b"));
    assert_eq!((cache.stats().evictions, cache.stats().tenants), (1, 2));
    // One tenant above the budget stays: it must not be built again for each query.
    let tiny = IndexCache::new("test", 8, 1);
    tiny.load(&home("a"), &rows).expect("loads");
    assert!(tiny.lookup(&home("a"), &Part::Whole).is_some());
}

#[test]
fn a_failed_load_leaves_nothing_and_may_be_tried_again() {
    let cache = IndexCache::new("test", 8, usize::MAX);
    let mut rows = Rows::new(10, |_| {});
    rows.fails = true;
    assert!(cache.load(&home("t"), &rows).is_err());
    assert!(cache.lookup(&home("t"), &Part::Whole).is_none());
    rows.fails = false;
    assert!(cache.load(&home("t"), &rows).is_ok());
    assert_eq!((cache.stats().loads, cache.stats().load_failures), (2, 1));
}

#[test]
fn the_last_used_indexes_of_a_shard_come_first() {
    let cache = IndexCache::new("test", 8, usize::MAX);
    let rows = Rows::new(1, |_| {});
    let elsewhere = |shard| Home {
        shard: ShardId(shard),
        tenant: tenant("x"),
    };
    for home in [elsewhere(0), home("a"), home("b"), home("c"), elsewhere(2)] {
        cache.load(&home, &rows).expect("loads");
    }
    cache.lookup(&home("a"), &Part::Whole);
    let used = |shard, most| cache.last_used(ShardId(shard), Duration::MAX, most);
    assert_eq!(used(1, 2), [tenant("a"), tenant("c")]);
    assert_eq!(used(1, 9).len(), 3);
    assert!(used(3, 9).is_empty());
    assert!(cache.last_used(ShardId(1), Duration::ZERO, 9).is_empty());
}
