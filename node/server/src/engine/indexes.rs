//! The recall indexes of tenants, as calls ask for them.

mod cover;

use std::sync::Arc;
use std::time::Duration;

use parking_lot::RwLock;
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
/// A search that has waited this long has the load go on without it, because a hook does not wait much longer.
const OWN_LOAD_MAX: Duration = Duration::from_millis(200);
/// How long a search waits for its indexes. The gateway then asks again, until the call's time is up.
const WARM_WAIT_MAX: Duration = Duration::from_secs(10);
const RETRY_AFTER: Duration = Duration::from_secs(1);

fn too_large() -> CallError {
    CallError::rejected(
        "limit_exceeded",
        "the recall indexes of this search do not fit into the server's memory; name a smaller project, or ask the operator to raise \
recall.index_bytes_max",
    )
}

/// How a tenant's index stands.
pub(crate) struct IndexStatus {
    pub(crate) word: &'static str,
    pub(crate) bytes: usize,
    pub(crate) documents: usize,
}

impl Engine {
    /// Waits until the indexes are here and lack few changes. To load a large one takes seconds: whoever waits for it this
    /// way holds no place that the reads of others need.
    pub(crate) async fn warm(self: &Arc<Self>, cover: &Cover) -> Result<(), CallError> {
        self.warm_up_to(cover, WARM_BEHIND_MAX).await
    }

    /// As [`Self::warm`], with another number of changes that each may lack. While they are read more may come.
    pub(crate) async fn warm_up_to(self: &Arc<Self>, cover: &Cover, behind_max: usize) -> Result<(), CallError> {
        let _timer = timings::time(Phase::LoadIndex);
        let mut is_checked = false;
        for (part, _) in &cover.parts {
            // A loaded index tells the size of the others, and must not be evicted for them.
            let is_loaded = self.indexes.peek(&cover.home, part).is_some();
            if cover.spans_tenant && !(is_loaded && is_checked) && !self.indexes.may_fit(&cover.home, &cover.parts) {
                return Err(too_large());
            }
            is_checked = true;
            self.warm_part(cover, part, behind_max).await?;
        }
        Ok(())
    }

    /// As [`Self::warm`] for a search, which fails as unavailable if that takes long. The load then goes on.
    pub(crate) async fn warm_in_time(self: &Arc<Self>, cover: &Cover) -> Result<(), CallError> {
        if let Ok(warmed) = tokio::time::timeout(OWN_LOAD_MAX, self.warm(cover)).await {
            return warmed;
        }
        self.warm_in_background(cover);
        let warmed = tokio::time::timeout(WARM_WAIT_MAX, self.warm(cover)).await;
        warmed.unwrap_or_else(|_| Err(CallError::unavailable("the recall index is still loading", RETRY_AFTER)))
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
        let indexes = cover
            .parts
            .iter()
            .map(|(part, _)| self.load(&cover.home, part, cover.is_divided));
        let mut indexes: Vec<Index> = indexes.collect::<Result<_, _>>()?;
        if indexes.len() == 1 {
            return Ok(indexes.remove(0));
        }
        let (model, dimensions) = self.indexes.vector_space();
        Ok(Arc::new(RwLock::new(TenantIndex::combining(
            model, dimensions, indexes,
        ))))
    }

    /// The same for a search, which must not miss the oldest conversations of a project that exceeds the budget.
    pub(crate) fn whole_index(&self, cover: &Cover) -> Result<Index, CallError> {
        let index = self.index(cover)?;
        if index.read().is_cut() {
            return Err(too_large());
        }
        Ok(index)
    }

    /// Whether a loaded index of the cover lacks its oldest conversations.
    pub(crate) fn has_cut_index(&self, cover: &Cover) -> bool {
        let mut loaded = cover
            .parts
            .iter()
            .filter_map(|(part, _)| self.indexes.lookup(&cover.home, part));
        loaded.any(|handle| handle.index.read().is_cut())
    }

    /// The most vectors that a search in this tenant compares one by one. An index with more keeps its turns' vectors in files.
    ///
    /// The projects of a large tenant would otherwise each be small enough to keep theirs in RAM, and would take most of it together.
    pub(crate) fn exact_scan_max(&self, rows: TenantRows<'_>) -> usize {
        let counters = rows.state().counters;
        let most = self.options.exact_scan_max;
        if counters.memories() + counters.turns > most as u64 {
            most / 20
        } else {
            most
        }
    }

    pub(crate) fn exact_scan_max_of(&self, home: &Home) -> usize {
        let read = self.database.read(home.shard, |tables| {
            self.exact_scan_max(TenantRows::new(tables, &home.tenant))
        });
        read.unwrap_or(self.options.exact_scan_max)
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

    /// How the indexes of a search stand, without loading them. A restricted caller does not learn its size.
    pub(crate) fn index_status(&self, shard: ShardId, rows: TenantRows<'_>, reach: &Reach) -> IndexStatus {
        let cover = self.unrestricted_cover(shard, rows.tenant(), reach).ok();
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
