//! An index that is opened from its files answers as one that was built anew, whatever happened to the process and the files.

#![allow(clippy::unwrap_used, reason = "a test")]

use std::collections::{BTreeMap, BTreeSet};
use std::hash::{Hash as _, Hasher as _};
use std::io;
use std::path::PathBuf;
use std::sync::Arc;

use siphasher::sip::SipHasher13;
use waggle_domain::base::id::Item;
use waggle_recall::index::{Document, TenantIndex};
use waggle_recall::stored::{Layout, StoredIndex};

use crate::index_equals_rebuild::{Random, assert_same};

/// The rows, the journal and the manifest, as the database keeps them.
struct Owner {
    folder: tempfile::TempDir,
    layout: Layout,
    rows: BTreeMap<Item, Document>,
    journal: BTreeSet<Item>,
    manifest: Option<Vec<u8>>,
    rebuilds: usize,
}

impl Owner {
    fn new() -> Self {
        let folder = tempfile::tempdir().unwrap();
        let mut layout = Layout::new(folder.path().to_owned(), ("test", 32), &[]);
        (layout.segment_slots, layout.tail_items) = (40, 8);
        Self {
            folder,
            layout,
            rows: BTreeMap::new(),
            journal: BTreeSet::new(),
            manifest: None,
            rebuilds: 0,
        }
    }

    fn put(&mut self, document: Document) {
        self.journal.insert(document.item);
        self.rows.insert(document.item, document);
    }

    fn remove(&mut self, item: Item) {
        self.journal.insert(item);
        self.rows.remove(&item);
    }

    fn own(&self) -> Vec<Item> {
        self.journal
            .iter()
            .copied()
            .filter(|item| self.rows.contains_key(item))
            .collect()
    }

    fn files(&self) -> Vec<PathBuf> {
        let mut files = Vec::from_iter(self.folder.path().read_dir().unwrap().map(|file| file.unwrap().path()));
        files.sort_by_key(|file| file.metadata().unwrap().len());
        files
    }

    /// Writes files, and returns the manifest that names them. A kill comes before it is kept.
    fn write(&self, scrubs: bool) -> io::Result<Vec<u8>> {
        let known = self
            .manifest
            .as_ref()
            .and_then(|manifest| StoredIndex::decode(&self.layout, manifest));
        let mut index = known.unwrap_or_else(|| StoredIndex::new(&self.layout));
        let mut read = |items: &[Item]| Ok(items.iter().filter_map(|item| self.rows.get(item)).cloned().collect());
        index.note_changes(&self.journal, &self.own())?;
        if scrubs {
            index.scrub()?;
        } else if index.is_complete() {
            index.flush(&mut read, &|_| Default::default())?;
        } else {
            index.build(
                &mut index.missing(self.rows.keys().copied().collect())?,
                &mut read,
                &|_| Default::default(),
            )?;
        }
        Ok(index.encode())
    }

    /// Returns whether the index is complete.
    fn step(&mut self, scrubs: bool) -> bool {
        self.manifest = self.write(scrubs).ok();
        self.rebuilds += usize::from(self.manifest.is_none());
        self.journal.clear();
        let index = self
            .manifest
            .as_ref()
            .and_then(|manifest| StoredIndex::decode(&self.layout, manifest));
        let named = Vec::from_iter(index.iter().flat_map(StoredIndex::files));
        for file in self
            .files()
            .iter()
            .filter(|file| !named.iter().any(|name| file.ends_with(name)))
        {
            std::fs::remove_file(file).unwrap();
        }
        index.is_some_and(|index| index.is_complete())
    }

    fn open(&self, limits: (usize, usize)) -> Option<io::Result<TenantIndex>> {
        let stored = StoredIndex::decode(&self.layout, self.manifest.as_ref()?).filter(StoredIndex::is_complete)?;
        let rows = self.rows.clone();
        let fallback = Arc::new(move |item| rows.get(&item)?.vector.clone());
        Some(
            stored
                .open((&self.journal, &self.own()), limits, fallback)
                .map(|(mut index, tail)| {
                    tail.iter().for_each(|item| index.upsert(&self.rows[item]));
                    index
                }),
        )
    }

    fn has(&self, bytes: &[u8]) -> bool {
        self.files().iter().any(|file| {
            std::fs::read(file)
                .unwrap()
                .windows(bytes.len())
                .any(|own| own == bytes)
        })
    }
}

#[test]
fn a_reopened_index_equals_a_rebuilt_one_after_writes_kills_and_damage() {
    let (mut compared, mut rebuilds, mut damaged_rows) = (0, 0, 0);
    for seed in 0..8 {
        let (mut random, mut owner) = (Random(seed), Owner::new());
        for _ in 0..60 {
            for _ in 0..random.below(16) {
                let document = random.document(200);
                if random.below(4) == 0 {
                    owner.remove(document.item)
                } else {
                    owner.put(document)
                }
            }
            match (random.below(16), owner.files().pop()) {
                (0, Some(file)) => {
                    let mut bytes = std::fs::read(&file).unwrap();
                    let at = bytes.len() - 1 - random.below(bytes.len() as u64 / (1 + seed % 2 * 7)) as usize;
                    if random.below(6) == 0 {
                        bytes.truncate(at)
                    } else {
                        bytes[at] ^= 4
                    }
                    std::fs::write(file, bytes).unwrap();
                }
                (1 | 2, _) => drop(owner.write(false)),
                (kind, _) => drop(owner.step(kind == 3)),
            }
            let mut index = match owner.open((usize::MAX, [0, 1_000][random.below(2) as usize])) {
                Some(Ok(index)) => index,
                Some(Err(_)) => {
                    (owner.manifest, owner.rebuilds) = (None, owner.rebuilds + 1);
                    continue;
                }
                None => continue,
            };
            let document = random.document(200);
            index.upsert(&document);
            owner.put(document);
            assert_same(&mut random, &index, &owner.rows);
            compared += 1;
            if index.has_damaged_file() {
                (owner.manifest, damaged_rows) = (None, damaged_rows + 1);
            }
        }
        rebuilds += owner.rebuilds;
    }
    assert!(
        compared > 200 && rebuilds > 2 && damaged_rows > 0,
        "{compared} {rebuilds} {damaged_rows}"
    );
}

fn filled(random: &mut Random, items: u64) -> Owner {
    let mut owner = Owner::new();
    (0..3 * items).for_each(|_| owner.put(random.document(items)));
    owner.journal.clear();
    while !owner.step(false) {}
    owner
}

#[test]
fn a_scrub_leaves_no_term_name_or_vector_of_a_deleted_item() {
    let mut random = Random(1);
    let mut owner = filled(&mut random, 200);
    let has_vector = |one: &&Document| one.vector.as_ref().is_some_and(|vector| vector.model == "test");
    let mut secret = owner.rows.values().rfind(has_vector).unwrap().clone();
    (secret.text, secret.session) = ("zebra".to_owned(), "wombat".to_owned());
    owner.put(secret.clone());
    owner.layout.tail_items = 1;
    owner.step(false);

    let key = |at: usize| u64::from_le_bytes(owner.manifest.as_ref().unwrap()[at..at + 8].try_into().unwrap());
    let mut term = SipHasher13::new_with_keys(key(2), key(10));
    "zebra".hash(&mut term);
    let vector = Vec::from_iter(secret.vector.unwrap().components[..32].iter().map(|value| *value as u8));
    let traces: [&[u8]; 3] = [&term.finish().to_le_bytes(), b"wombat", &vector];
    assert_eq!(traces.map(|trace| owner.has(trace)), [true; 3]);
    let (before, held) = (owner.files().len(), owner.open((usize::MAX, 0)).unwrap().unwrap());
    owner.remove(secret.item);
    owner.step(true);
    assert_eq!(traces.map(|trace| owner.has(trace)), [false; 3]);
    assert!(owner.files().len() >= before - 1 && held.has_deleted_file());
    assert_same(&mut random, &owner.open((usize::MAX, 0)).unwrap().unwrap(), &owner.rows);
}

#[test]
fn rows_in_files_survive_a_compaction_and_a_small_budget_leaves_out_only_the_oldest_turns() {
    let mut random = Random(2);
    let mut owner = filled(&mut random, 2_400);
    let [resident, mut index] = [usize::MAX, 0].map(|rows_max| owner.open((usize::MAX, rows_max)).unwrap().unwrap());
    assert!(index.resident_bytes() < resident.resident_bytes());

    let cut = owner.open((index.resident_bytes() * 3 / 4, 0)).unwrap().unwrap();
    let (memories, turns): (Vec<Item>, Vec<Item>) = owner.rows.keys().partition(|item| matches!(item, Item::Memory(_)));
    let kept = Vec::from_iter(turns.iter().map(|turn| cut.contains(*turn)));
    assert!(cut.is_cut() && memories.iter().all(|memory| cut.contains(*memory)));
    assert!(kept.is_sorted() && !kept[0] && kept[kept.len() - 1]);

    for turn in turns.into_iter().take(1_100) {
        index.remove(turn);
        owner.remove(turn);
    }
    assert!(index.compact_if_needed());
    assert_same(&mut random, &index, &owner.rows);
}

#[test]
fn another_model_or_analysis_needs_another_index() {
    let owner = filled(&mut Random(3), 20);
    for (model, languages) in [("other", vec![]), ("test", vec!["german".to_owned()])] {
        let layout = Layout::new(owner.folder.path().to_owned(), (model, 32), &languages);
        assert!(StoredIndex::decode(&layout, owner.manifest.as_ref().unwrap()).is_none());
    }
}
