//! The recall indexes of tenants, as calls ask for them.

mod cover;

use std::sync::Arc;
use std::time::Duration;

use parking_lot::RwLock;
use tokio::time::Instant;
use waggle_domain::base::id::TenantId;
use waggle_domain::cluster::meta::ShardId;
use waggle_domain::state::tables::typed::TenantRows;
use waggle_recall::cache::{Handle, Home, Part};
use waggle_recall::index::TenantIndex;

use super::Engine;
use crate::engine::indexing::{PartScan, RowSource};
use crate::error::CallError;
use crate::timings::{self, Phase};
pub(crate) use cover::{Cover, Reach, occupied_projects};

type Index = Arc<RwLock<TenantIndex>>;

/// How often it is looked whether an index that somebody loads is there.
const WARM_POLL: Duration = Duration::from_millis(10);
/// Changes that a read puts into an index by itself, in some ten milliseconds.
const WARM_BEHIND_MAX: usize = 256;
/// Loaded items from which a recall stops waiting for the rest.
const PARTIAL_ITEMS_MIN: usize = 50_000;
/// How long a search of many projects waits at least, because most of them may be loaded already.
const COMBINED_WAIT_MIN: Duration = Duration::from_millis(500);
/// How long a recall waits for an index of fewer items, which only very long texts take.
const WARM_WAIT_MAX: Duration = Duration::from_secs(10);

/// How a tenant's index stands.
pub(crate) struct IndexStatus {
    pub(crate) word: &'static str,
    pub(crate) bytes: usize,
    pub(crate) documents: usize,
}

impl Engine {
    /// The parts that are searched. One project and the items without a project always are, even if they evict each other.
    fn chosen(&self, cover: &Cover) -> Vec<Part> {
        if !cover.may_be_cut {
            return cover.parts.iter().map(|(part, _)| part.clone()).collect();
        }
        let fitting = self.indexes.fitting(&cover.home, &cover.parts);
        if fitting.len() == cover.parts.len() || cover.foreign == 0 {
            return fitting;
        }
        // What others have loaded must not take the place of the caller's own projects.
        self.indexes
            .fitting(&cover.home, &cover.parts[..cover.parts.len() - cover.foreign])
    }

    /// Waits until the indexes are here and lack few changes. To load a large one takes seconds: whoever waits for it this
    /// way holds no place that the reads of others need.
    pub(crate) async fn warm(self: &Arc<Self>, cover: &Cover) -> Result<(), CallError> {
        self.warm_up_to(cover, WARM_BEHIND_MAX).await
    }

    /// As [`Self::warm`], with another number of changes that each may lack. While they are read more may come.
    pub(crate) async fn warm_up_to(self: &Arc<Self>, cover: &Cover, behind_max: usize) -> Result<(), CallError> {
        let _timer = timings::time(Phase::LoadIndex);
        // The first choice rests on estimated sizes.
        for _ in 0..=usize::from(cover.may_be_cut) {
            for part in self.chosen(cover) {
                self.warm_part(cover, &part, behind_max).await?;
            }
        }
        Ok(())
    }

    /// As [`Self::warm`], but gives what is loaded so far rather than wait for many items. The load then goes on.
    pub(crate) async fn warm_or_partial(self: &Arc<Self>, cover: &Cover) -> Result<Option<Index>, CallError> {
        let partial = async {
            let began = Instant::now();
            if cover.may_be_cut {
                tokio::time::sleep(COMBINED_WAIT_MIN).await;
            }
            loop {
                let parts = cover.parts.iter();
                let loaded: Vec<Handle> = parts
                    .filter_map(|(part, _)| self.indexes.lookup(&cover.home, part))
                    .collect();
                let counted = loaded.iter().filter(|handle| cover.may_be_cut || !handle.complete);
                let items = counted.map(|handle| handle.items).reduce(|sum, items| sum + items);
                if items.is_some_and(|items| items >= PARTIAL_ITEMS_MIN || began.elapsed() >= WARM_WAIT_MAX) {
                    return loaded;
                }
                tokio::time::sleep(WARM_POLL).await;
            }
        };
        let loaded = tokio::select! {
            biased;
            warmed = self.warm(cover) => return warmed.map(|()| None),
            loaded = partial => loaded,
        };
        if cover.may_be_cut {
            self.warm_in_background(cover);
        }
        let indexes = loaded.into_iter().map(|handle| handle.index).collect();
        self.blocking(move |engine| Ok(Some(engine.combined(indexes, false))))
            .await
    }

    /// At most once at a time for each tenant.
    fn warm_in_background(self: &Arc<Self>, cover: &Cover) {
        if !self.warming.lock().insert(cover.home.clone()) {
            return;
        }
        let (engine, cover) = (Arc::clone(self), cover.clone());
        #[expect(
            clippy::disallowed_methods,
            reason = "it outlives the call, and ends with the load or its first error"
        )]
        tokio::spawn(async move {
            if let Err(error) = engine.warm(&cover).await {
                tracing::debug!(tenant = %cover.home.tenant, ?error, "an index was not loaded");
            }
            engine.warming.lock().remove(&cover.home);
        });
    }

    async fn warm_part(self: &Arc<Self>, cover: &Cover, part: &Part, behind_max: usize) -> Result<(), CallError> {
        let is_near = |handle: &Handle| handle.complete && handle.behind <= behind_max;
        loop {
            match self.indexes.lookup(&cover.home, part) {
                Some(handle) if is_near(&handle) => return Ok(()),
                Some(handle) if handle.busy => tokio::time::sleep(WARM_POLL).await,
                _ => {
                    let place = Arc::clone(&self.loads).acquire_owned().await;
                    let known = self.indexes.lookup(&cover.home, part);
                    if known.is_some_and(|handle| handle.busy || is_near(&handle)) {
                        continue;
                    }
                    let (engine, home, part) = (Arc::clone(self), cover.home.clone(), part.clone());
                    let is_divided = cover.is_divided;
                    // It holds its place to the end, also when nobody waits for it any more.
                    let loaded = tokio::task::spawn_blocking(move || {
                        let _place = place;
                        engine.load(&home, &part, is_divided).map(|_| ())
                    });
                    let loaded = loaded.await;
                    return loaded.map_err(|failed| CallError::of_task("load a recall index", &failed))?;
                }
            }
        }
    }

    /// One index of all that a cover holds as of now, loaded on first use: see [`Self::warm`]. Blocks.
    pub(crate) fn index(&self, cover: &Cover) -> Result<Index, CallError> {
        let chosen = self.chosen(cover);
        let indexes = chosen.iter().map(|part| self.load(&cover.home, part, cover.is_divided));
        Ok(self.combined(indexes.collect::<Result<_, _>>()?, chosen.len() < cover.parts.len()))
    }

    /// As [`Self::index`], with a cover chosen now.
    pub(crate) fn index_for(&self, shard: ShardId, tenant: &TenantId, reach: &Reach) -> Result<Index, CallError> {
        self.index(&self.unrestricted_cover(shard, tenant, reach)?)
    }

    fn unrestricted_cover(&self, shard: ShardId, tenant: &TenantId, reach: &Reach) -> Result<Cover, CallError> {
        let cover = self.database.read(shard, |tables| {
            self.cover(shard, TenantRows::new(tables, tenant), reach, None)
        });
        cover.map_err(|fault| CallError::unreadable("choose a recall index", &fault))
    }

    fn combined(&self, indexes: Vec<Index>, is_cut: bool) -> Index {
        match indexes.as_slice() {
            [only] if !is_cut => Arc::clone(only),
            _ => {
                let (model, dimensions) = self.indexes.vector_space();
                Arc::new(RwLock::new(TenantIndex::combining(model, dimensions, indexes, is_cut)))
            }
        }
    }

    fn load(&self, home: &Home, part: &Part, is_divided: bool) -> Result<Index, CallError> {
        let source = RowSource::new(&self.database, home.shard);
        let scan = PartScan::new(self, home.shard, part);
        let loaded = if *part == Part::Whole && self.qdrant.is_configured() {
            self.indexes
                .load_as(home, &source, crate::engine::qdrant::adopt(self, home)?)
        } else if is_divided {
            self.indexes.scan_part(home, part, &scan)
        } else {
            self.indexes.load(home, &source)
        };
        if source.lacks_sentences.get() || scan.lacks_sentences.into_inner() {
            self.embedder.without_sentences.lock().insert(home.clone());
        }
        match loaded {
            Ok(handle) => Ok(handle.index),
            Err(fault) => Err(CallError::unreadable("load a recall index", &fault)),
        }
    }

    /// How the indexes of a search of the whole tenant stand, without loading them. A restricted caller does not learn its size.
    pub(crate) fn index_status(&self, shard: ShardId, rows: TenantRows<'_>) -> IndexStatus {
        let cover = self.unrestricted_cover(shard, rows.tenant(), &Reach::Tenant).ok();
        let handles: Option<Vec<Handle>> = cover.and_then(|Cover { home, parts, .. }| {
            parts.iter().map(|(part, _)| self.indexes.lookup(&home, part)).collect()
        });
        let shown = |size: usize| {
            if rows
                .permissions()
                .is_some_and(|view| view.has_rules() || view.end_user().is_some() || view.hides_restricted())
            {
                0
            } else {
                size
            }
        };
        match handles {
            None => IndexStatus {
                word: "not_loaded",
                bytes: 0,
                documents: 0,
            },
            Some(handles) => IndexStatus {
                word: match () {
                    () if handles.iter().any(|handle| !handle.complete) => "loading",
                    () if handles.iter().any(|handle| handle.behind > 0) => "behind",
                    () => "loaded",
                },
                bytes: shown(handles.iter().map(|handle| handle.bytes).sum()),
                documents: shown(handles.iter().map(|handle| handle.items).sum()),
            },
        }
    }
}
