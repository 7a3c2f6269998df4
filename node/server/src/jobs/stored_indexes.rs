//! Every replica stores the indexes of its large tenants, so that whichever leads next can open them at once.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::{Duration, Instant};

use tokio_util::sync::CancellationToken;
use waggle_domain::cluster::meta::ShardId;
use waggle_recall::cache::Home;

use super::{Job, Round};
use crate::engine::indexing::IndexObserver;
use crate::engine::indexing::stored::Step;
use crate::engine::{Engine, tenants_with};
use crate::error::CallError;

/// How often all tenants and projects are looked through. Those that are written to are noticed sooner.
const SURVEY_EVERY: Duration = Duration::from_secs(3_600);

pub(crate) struct StoreIndexes {
    engine: Arc<Engine>,
    observer: Arc<IndexObserver>,
    stop: CancellationToken,
    surveyed: BTreeMap<ShardId, Instant>,
    /// The tenants that were tracked after the last round. One that no longer is has had its rows replaced.
    tracked: BTreeSet<Home>,
}

impl StoreIndexes {
    pub(crate) fn new(engine: Arc<Engine>, observer: Arc<IndexObserver>, stop: CancellationToken) -> Self {
        Self {
            engine,
            observer,
            stop,
            surveyed: BTreeMap::new(),
            tracked: BTreeSet::new(),
        }
    }

    fn tracked_now(&self) -> BTreeSet<Home> {
        self.engine
            .database
            .tracked_tenants()
            .into_iter()
            .map(|(shard, tenant)| Home { shard, tenant })
            .collect()
    }

    async fn due(&mut self, round: &mut Round) -> BTreeMap<Home, Step> {
        let (written, tracked) = (std::mem::take(&mut *self.observer.written.lock()), self.tracked_now());
        let all = written.into_iter().chain(self.tracked.iter().chain(&tracked).cloned());
        let step = |home: &Home| {
            if tracked.contains(home) {
                Step::Build
            } else {
                Step::Survey
            }
        };
        let mut due: BTreeMap<Home, Step> = all.map(|home| (home.clone(), step(&home))).collect();
        // A replica that is catching up may not have its tenants yet.
        let whole = self
            .engine
            .shards
            .handles()
            .into_iter()
            .filter(|handle| handle.status().is_whole);
        let shards: BTreeSet<ShardId> = whole
            .map(|handle| handle.shard())
            .filter(|shard| *shard != ShardId::META)
            .collect();
        self.surveyed
            .retain(|shard, at| shards.contains(shard) && at.elapsed() < SURVEY_EVERY);
        for shard in shards
            .into_iter()
            .filter(|shard| !self.surveyed.contains_key(shard))
            .collect::<Vec<_>>()
        {
            let large = self
                .engine
                .blocking(move |engine| tenants_with(engine, shard, &|rows| engine.divides(rows)));
            if let Some(tenants) = round.check(large.await) {
                due.extend(tenants.into_iter().map(|tenant| (Home { shard, tenant }, Step::Survey)));
                self.surveyed.insert(shard, Instant::now());
            }
        }
        due
    }
}

impl Job for StoreIndexes {
    const NAME: &str = "stored_indexes";
    const INTERVAL: Duration = Duration::from_secs(10);

    async fn run(&mut self, round: &mut Round) {
        let (due, began) = (self.due(round).await, Instant::now());
        let (engine, stop) = (Arc::clone(&self.engine), self.stop.clone());
        // Not through `Engine::blocking`: a build would hold a permit that reads need.
        let steps = tokio::task::spawn_blocking(move || {
            let own = due.into_iter().filter(|(home, _)| engine.shard(home.shard).is_ok());
            let kept = own.map(|(home, step)| engine.keep_indexes(&home, step, &|| stop.is_cancelled()));
            let mut results = Vec::from_iter(kept);
            results.push(engine.remove_untracked_indexes().map(|()| false));
            results
        });
        let results = round.check(
            steps
                .await
                .map_err(|failed| CallError::of_task("store recall indexes", &failed)),
        );
        for result in results.into_iter().flatten() {
            match result {
                // A build takes at most half of one core.
                Ok(true) => round.next_in = Some(began.elapsed()),
                Ok(false) | Err(waggle_store::Fault::Installing) => {}
                Err(fault) => round.fail(&fault.to_string()),
            }
        }
        self.tracked = self.tracked_now();
    }
}
