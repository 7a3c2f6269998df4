//! The recall indexes of tenants, as calls ask for them.

use std::sync::Arc;
use std::time::Duration;

use parking_lot::RwLock;
use waggle_domain::base::id::TenantId;
use waggle_domain::cluster::meta::ShardId;
use waggle_domain::state::tables::typed::TenantRows;
use waggle_recall::cache::{Handle, Home, Part};
use waggle_recall::index::TenantIndex;

use super::Engine;
use crate::engine::indexing::RowSource;
use crate::error::CallError;

/// How often it is looked whether an index that somebody loads is there.
const WARM_POLL: Duration = Duration::from_millis(10);
/// Changes that a read puts into an index by itself, in some ten milliseconds.
const WARM_BEHIND_MAX: usize = 256;
/// Loaded items from which a recall stops waiting for the rest: about half a second of loading.
const PARTIAL_ITEMS_MIN: usize = 50_000;
/// How long a recall waits for an index of fewer items, which only very long texts take.
const WARM_WAIT_MAX: Duration = Duration::from_secs(10);

/// How a tenant's index stands.
pub(crate) struct IndexStatus {
    pub(crate) word: &'static str,
    pub(crate) bytes: usize,
    pub(crate) documents: usize,
}

impl Engine {
    /// Waits until a tenant's index is here and lacks few changes. To load a large one takes seconds: whoever waits for it this
    /// way holds no place that the reads of others need.
    pub(crate) async fn warm(self: &Arc<Self>, shard: ShardId, tenant: &TenantId) -> Result<(), CallError> {
        self.warm_part(shard, tenant, &Part::Whole).await
    }

    pub(crate) async fn warm_part(
        self: &Arc<Self>,
        shard: ShardId,
        tenant: &TenantId,
        part: &Part,
    ) -> Result<(), CallError> {
        self.warm_up_to(shard, tenant, part, WARM_BEHIND_MAX).await
    }

    /// The index that serves a project, by the tenant's unrestricted rows. Qdrant answers for the whole tenant.
    pub(crate) fn part(&self, rows: TenantRows<'_>, project_key: &str) -> Part {
        if self.qdrant.is_configured() && super::qdrant::is_enabled(rows) {
            Part::Whole
        } else {
            Part::serving(rows, project_key)
        }
    }

    /// As [`Self::warm`], but gives the part that is loaded so far rather than wait for a large index.
    pub(crate) async fn warm_or_partial(
        self: &Arc<Self>,
        shard: ShardId,
        tenant: &TenantId,
        part: &Part,
    ) -> Result<Option<Arc<RwLock<TenantIndex>>>, CallError> {
        let partial = async {
            let home = Home {
                shard,
                tenant: tenant.clone(),
            };
            let deadline = tokio::time::Instant::now() + WARM_WAIT_MAX;
            loop {
                if let Some(loading) = self.indexes.lookup_part(&home, part).filter(|handle| !handle.complete)
                    && (loading.items >= PARTIAL_ITEMS_MIN || tokio::time::Instant::now() >= deadline)
                {
                    return loading.index;
                }
                tokio::time::sleep(WARM_POLL).await;
            }
        };
        tokio::select! {
            biased;
            warmed = self.warm_part(shard, tenant, part) => warmed.map(|()| None),
            index = partial => Ok(Some(index)),
        }
    }

    /// As [`Self::warm`], with another number of changes that it may lack. While it is read more may come.
    pub(crate) async fn warm_up_to(
        self: &Arc<Self>,
        shard: ShardId,
        tenant: &TenantId,
        part: &Part,
        behind_max: usize,
    ) -> Result<(), CallError> {
        let home = Home {
            shard,
            tenant: tenant.clone(),
        };
        let is_near = |handle: &Handle| handle.complete && handle.behind <= behind_max;
        loop {
            match self.indexes.lookup_part(&home, part) {
                Some(handle) if is_near(&handle) => return Ok(()),
                Some(handle) if handle.busy => tokio::time::sleep(WARM_POLL).await,
                _ => {
                    let place = Arc::clone(&self.loads).acquire_owned().await;
                    let known = self.indexes.lookup_part(&home, part);
                    if known.is_some_and(|handle| handle.busy || is_near(&handle)) {
                        continue;
                    }
                    let (engine, tenant, part) = (Arc::clone(self), tenant.clone(), part.clone());
                    // It holds its place to the end, also when nobody waits for it any more.
                    let loaded = tokio::task::spawn_blocking(move || {
                        let _place = place;
                        engine.index_of(shard, &tenant, &part).map(|_| ())
                    });
                    let loaded = loaded.await;
                    return loaded.map_err(|failed| CallError::of_task("load a recall index", &failed))?;
                }
            }
        }
    }

    /// The complete index of a tenant as of now, loaded on first use: see [`Self::warm`]. Blocks.
    pub(crate) fn index(&self, shard: ShardId, tenant: &TenantId) -> Result<Arc<RwLock<TenantIndex>>, CallError> {
        self.index_of(shard, tenant, &Part::Whole)
    }

    /// As [`Self::index`], for one that has at least this project.
    pub(crate) fn project_index(
        &self,
        shard: ShardId,
        rows: TenantRows<'_>,
        project_key: &str,
    ) -> Result<Arc<RwLock<TenantIndex>>, CallError> {
        let part = self.database.read(shard, |tables| {
            self.part(TenantRows::new(tables, rows.tenant()), project_key)
        });
        self.index_of(
            shard,
            rows.tenant(),
            &part.map_err(|fault| CallError::unreadable("choose a recall index", &fault))?,
        )
    }

    pub(crate) fn index_of(
        &self,
        shard: ShardId,
        tenant: &TenantId,
        part: &Part,
    ) -> Result<Arc<RwLock<TenantIndex>>, CallError> {
        let source = RowSource::new(&self.database, shard);
        let home = Home {
            shard,
            tenant: tenant.clone(),
        };
        let loaded = if *part != Part::Whole {
            self.indexes.load_part(&home, part, &source.of_part(part))
        } else if self.qdrant.is_configured() {
            self.indexes
                .load_as(&home, &source, crate::engine::qdrant::adopt(self, &home)?)
        } else {
            self.indexes.load(&home, &source)
        };
        if source.lacks_sentences.get() {
            self.embedder.without_sentences.lock().insert(home);
        }
        match loaded {
            Ok(handle) => Ok(handle.index),
            Err(fault) => Err(CallError::unreadable("load a recall index", &fault)),
        }
    }

    /// How a tenant's index stands, without loading it. A restricted caller does not learn its size.
    pub(crate) fn index_status(&self, shard: ShardId, rows: TenantRows<'_>) -> IndexStatus {
        let home = Home {
            shard,
            tenant: rows.tenant().clone(),
        };
        let shown = |size: usize| {
            if rows
                .permissions()
                .is_some_and(|view| view.has_rules() || view.end_user().is_some())
            {
                0
            } else {
                size
            }
        };
        match self.indexes.lookup(&home) {
            None => IndexStatus {
                word: "not_loaded",
                bytes: 0,
                documents: 0,
            },
            Some(handle) => IndexStatus {
                word: match (handle.complete, handle.behind) {
                    (false, _) => "loading",
                    (true, 0) => "loaded",
                    (true, _) => "behind",
                },
                bytes: shown(handle.bytes),
                documents: shown(handle.items),
            },
        }
    }
}
