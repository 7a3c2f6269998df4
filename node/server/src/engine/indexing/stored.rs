//! Where this node keeps the indexes of large tenants, and how one is opened. `upkeep.rs` writes them.

use std::collections::{BTreeMap, BTreeSet};
use std::io;
use std::path::PathBuf;
use std::sync::Arc;
use std::sync::atomic::Ordering;

use parking_lot::{Mutex, RwLock};
use waggle_domain::base::id::{Item, TenantId};
use waggle_domain::state::tables::typed::TenantRows;
use waggle_recall::cache::{Home, Part, Scan as _};
use waggle_recall::index::TenantIndex;
use waggle_recall::stored::{Layout, StoredIndex};
use waggle_store::Fault;

use super::RowSource;
use super::parts::{PartScan, holders_of};
pub(crate) use super::upkeep::{EMBEDDED, Step};
use crate::engine::Engine;

/// With more changes since its manifest, an index is read from the rows.
pub(crate) const CHANGES_MAX: usize = 1 << 18;
const PAGE: usize = 128;

#[derive(Default)]
pub(crate) struct StoredIndexes {
    /// Held by whoever writes manifests or files. It has the index that is being built.
    pub(super) writer: Mutex<Option<super::upkeep::Build>>,
    /// Shared from reading a manifest until its files are open, and exclusive for deleting files.
    pub(super) files: RwLock<()>,
    /// The names of the manifests that could not be opened.
    pub(super) damaged: Mutex<BTreeSet<(Home, String)>>,
}

/// The name of a part's manifest.
pub(super) fn name_of(part: &Part) -> String {
    match part {
        Part::Whole => "whole".to_owned(),
        Part::Preferences => "preferences".to_owned(),
        Part::Project(key) => format!("project {key}"),
    }
}

pub(super) fn part_named(name: &str) -> Option<Part> {
    let project = name.strip_prefix("project ").map(|key| Part::Project(key.to_owned()));
    project.or((name == "preferences").then_some(Part::Preferences))
}

impl Engine {
    pub(super) fn index_root(&self) -> PathBuf {
        self.database.path().join("index")
    }

    pub(super) fn index_folder(&self, home: &Home) -> PathBuf {
        self.index_root().join(format!("{}-{}", home.shard.0, home.tenant))
    }

    pub(super) fn index_layout(&self, home: &Home) -> Layout {
        Layout::new(
            self.index_folder(home),
            self.indexes.vector_space(),
            &self.options.embedding.languages,
        )
    }

    /// The size of all segment files. Blocks.
    pub(crate) fn stored_index_bytes(&self) -> u64 {
        let entries = |folder| std::fs::read_dir(folder).into_iter().flatten().flatten();
        let files = entries(self.index_root()).flat_map(|tenant| entries(tenant.path()));
        files
            .filter_map(|file| file.metadata().ok())
            .map(|file| file.len())
            .sum()
    }

    /// The items that still exist, by the parts that they are in.
    pub(super) fn by_part(&self, home: &Home, items: &BTreeSet<Item>) -> Result<BTreeMap<Part, Vec<Item>>, Fault> {
        self.database.read(home.shard, |tables| {
            let (rows, mut parts) = (TenantRows::new(tables, &home.tenant), BTreeMap::<_, Vec<_>>::new());
            for item in items {
                for part in holders_of(rows, *item, |_| true).unwrap_or_default() {
                    parts.entry(part).or_default().push(*item);
                }
            }
            parts
        })
    }

    pub(super) fn note_damaged_index(&self, home: &Home, part: &Part, error: &io::Error) {
        tracing::warn!(tenant = %home.tenant, %error, "a stored recall index is unusable and will be rebuilt");
        self.stored.damaged.lock().insert((home.clone(), name_of(part)));
    }
}

/// `None` if the part has no complete stored index. A fault of the database is met again by the scan that follows.
pub(super) fn open(scan: &PartScan<'_>, tenant: &TenantId, bytes_max: usize) -> Option<TenantIndex> {
    let (engine, name) = (scan.engine, name_of(scan.part));
    let home = Home {
        shard: scan.shard,
        tenant: tenant.clone(),
    };
    let (layout, files) = (engine.index_layout(&home), engine.stored.files.read());
    let journal = engine
        .database
        .journal(home.shard, tenant, Some(&name), CHANGES_MAX)
        .ok()??;
    let stored = StoredIndex::decode(&layout, journal.manifests.get(&name)?);
    let stored = stored.filter(|stored| stored.is_complete() && journal.is_whole)?;
    let own = engine
        .by_part(&home, &journal.changed)
        .ok()?
        .remove(scan.part)
        .unwrap_or_default();
    let (database, place) = (Arc::downgrade(&engine.database), home.clone());
    let fallback = Arc::new(move |item| {
        let read = database.upgrade()?.read(place.shard, |tables| {
            TenantRows::new(tables, &place.tenant).vector(item)
        });
        read.ok()?
    });
    let opened = stored.open(
        (&journal.changed, &own),
        (bytes_max, engine.exact_scan_max_of(&home)),
        fallback,
    );
    drop(files);
    let (mut index, tail) = opened
        .inspect_err(|error| engine.note_damaged_index(&home, scan.part, error))
        .ok()?;
    let rows = RowSource::new(&engine.database, home.shard);
    for page in tail.chunks(PAGE) {
        let documents = scan.read_page(&rows, tenant, page).ok()?;
        documents.iter().for_each(|document| index.upsert(document));
        index.add_summaries(scan.summaries(tenant, &documents));
    }
    scan.lacks_sentences
        .fetch_or(rows.lacks_sentences.get() || index.lacks_sentences(), Ordering::Relaxed);
    tracing::debug!(%tenant, items = index.len(), tail = tail.len(), "opened a stored recall index");
    Some(index)
}
