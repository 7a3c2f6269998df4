//! A briefing from the index's summaries equals one from the rows, and reads only the memories that it shows.

#![allow(clippy::unwrap_used, reason = "a test")]

use std::cell::Cell;
use std::collections::BTreeSet;
use std::sync::Arc;

use parking_lot::RwLock;
use waggle_domain::base::id::{Item, MemoryId, TurnId};
use waggle_domain::base::kind::{Confidence, Kind};
use waggle_domain::state::tables::typed::TenantRows;
use waggle_domain::state::tables::{Key, ReadTables, Row, TenantKey};
use waggle_recall::briefing::{compose, page};
use waggle_recall::index::{Document, Items, TenantIndex};
use waggle_recall::pipeline::{Request, Source, newest};
use waggle_recall::project::Summaries;
use waggle_recall::stored::{Layout, StoredIndex};

use crate::index_equals_rebuild::Random;
use crate::tenant::{NOW, Tenant, days_ago};

const KINDS: [Kind; 6] = [
    Kind::Fact,
    Kind::Decision,
    Kind::Preference,
    Kind::Note,
    Kind::Question,
    Kind::Concept,
];
const TAGS: [&str; 8] = [
    "constraint",
    "trap",
    "todo",
    "pinned",
    "demoted",
    "from-output",
    "model-worded",
    "\0folder=api",
];

/// An index of the memories that has been written to files and opened again.
fn reopened(rows: TenantRows<'_>, has_summaries: bool) -> RwLock<TenantIndex> {
    let memories = rows.memories_after(None, usize::MAX);
    let documents = Vec::from_iter(
        memories
            .iter()
            .map(|memory| Document::of_memory(memory, Vec::new(), memory.valid_from)),
    );
    let folder = tempfile::tempdir().unwrap();
    let layout = Layout::new(folder.path().to_owned(), ("test", 32), &[]);
    let (mut stored, mut items) = (
        StoredIndex::new(&layout),
        Vec::from_iter(documents.iter().map(|one| one.item)),
    );
    let mut read = |items: &[Item]| {
        Ok(documents
            .iter()
            .filter(|one| items.contains(&one.item))
            .cloned()
            .collect())
    };
    let summarize = |page: &[Document]| Summaries::of_documents(rows, if has_summaries { page } else { &[] });
    stored.build(&mut items, &mut read, &summarize).unwrap();
    let opened = stored.open((&BTreeSet::new(), &[]), (usize::MAX, usize::MAX), Arc::new(|_| None));
    RwLock::new(opened.unwrap().0)
}

#[test]
fn summaries_change_no_page_and_no_briefing() {
    for seed in 0..3 {
        let (mut random, mut tenant) = (Random(seed), Tenant::new());
        for _ in 0..120 {
            // Some repeat an earlier one, and some contradict it.
            let (crane, port) = (random.below(90), 80 + random.below(2));
            tenant.author = ["key:a", "key:b", "key:c"][random.below(3) as usize];
            tenant.store_with(&format!("The crane{crane} service uses port {port}."), |memory| {
                memory.kind = KINDS[crane as usize % KINDS.len()];
                memory.label = "x".repeat(random.below(60) as usize);
                memory
                    .tags
                    .extend(TAGS.into_iter().filter(|_| random.below(8) == 0).map(str::to_owned));
                if random.below(3) == 0 {
                    memory.confidence = Confidence::Weak;
                    memory.tags.push("curated".to_owned());
                }
                let at = Some(days_ago(random.below(20) as i64));
                (memory.default_valid_from, memory.evidence.observed_at) = (at, at);
            });
        }
        tenant.read(None, |source| {
            let indexes = [false, true].map(|has_summaries| reopened(source.rows, has_summaries));
            for (now, folder) in [(NOW, ""), (NOW.plus(1), "api"), (days_ago(-6), "docs")] {
                let [from_rows, from_summaries] = indexes.each_ref().map(|index| {
                    let (source, request) = (Source { index, ..source }, Request::new("", now));
                    let page = page(source, &request, folder, true);
                    assert!(page.omitted > 0 && page.lines.len() > 10);
                    format!(
                        "{page:?} {:?}",
                        compose(source, &request, &[], Default::default()).briefing.sections
                    )
                });
                assert!(from_rows == from_summaries, "seed {seed}, folder {folder:?}");
            }
        });
    }
}

/// Counts the memories that are read.
struct Counting<'a>(&'a dyn ReadTables, Cell<usize>);

impl ReadTables for Counting<'_> {
    fn get(&self, key: &Key) -> Option<Row> {
        self.1
            .update(|count| count + usize::from(matches!(key, Key::Tenant(_, TenantKey::Memory(_)))));
        self.0.get(key)
    }

    fn scan(&self, from: &Key, to: &Key, limit: usize) -> Vec<(Key, Row)> {
        self.0.scan(from, to, limit)
    }

    fn scan_back(&self, from: &Key, to: &Key, limit: usize) -> Vec<(Key, Row)> {
        self.0.scan_back(from, to, limit)
    }
}

#[test]
fn a_page_and_a_briefing_read_only_the_memories_that_they_show() {
    let mut tenant = Tenant::new();
    for crane in 0..60 {
        tenant.store_with(&format!("Grease crane{crane}."), |memory| {
            memory.label = format!("{crane:x<100}")
        });
    }
    tenant.read(None, |source| {
        let (index, tables) = (&reopened(source.rows, true), Counting(&tenant.tables, Cell::new(0)));
        let rows = TenantRows::new(&tables, source.rows.tenant());
        let page = page(Source { rows, index, ..source }, &Request::new("", NOW), "", false);
        assert!(page.omitted > 20);
        assert_eq!(
            (tables.1.get(), page.omitted),
            (page.lines.len(), 60 - page.lines.len())
        );
        tables.1.set(0);
        let briefing = compose(
            Source { rows, index, ..source },
            &Request::new("", NOW),
            &[],
            Default::default(),
        )
        .briefing;
        assert!(briefing.memories.len() < 60);
        assert_eq!(tables.1.get(), briefing.memories.len());
    });
}

#[test]
fn the_newest_items_are_the_start_of_the_list_of_all() {
    let (mut random, mut index) = (Random(1), TenantIndex::new("test", 32));
    for number in 0..4_000 {
        let mut document = random.document(200);
        let id = (number as u128).to_be_bytes();
        document.item = match document.item {
            Item::Memory(_) => Item::Memory(MemoryId::from_bytes(id)),
            Item::Turn(_) => Item::Turn(TurnId::from_bytes(id)),
        };
        document.valid_from = days_ago(number % 1_500 / 100 + random.below(3) as i64);
        index.upsert(&document);
    }
    let index = &RwLock::new(index);
    Tenant::new().read(None, |source| {
        for items in [Items::Both, Items::Turns, Items::Memories] {
            let list = |limit| {
                let mut request = Request::new("", NOW);
                (request.items, request.limit, request.include_invalidated) = (items, limit, true);
                newest(Source { index, ..source }, &request)
            };
            let all = list(usize::MAX);
            for limit in [0, 1, 200, 700] {
                assert_eq!(list(limit), all[..limit]);
            }
        }
    });
}
