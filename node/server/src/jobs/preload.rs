//! A new leader loads the indexes of the projects that are in use, before anybody asks for them.
//!
//! A leader that was killed tells nobody what it had loaded, so use is judged by the last write, which every replica knows.
//! A small tenant or project is left alone, because its index loads in less time than an election takes.

use std::collections::{BTreeSet, VecDeque};
use std::sync::Arc;
use std::time::Duration;

use waggle_domain::base::id::TenantId;
use waggle_domain::base::time::Millis;
use waggle_domain::cluster::meta::ShardId;
use waggle_domain::state::tables::typed::TenantRows;
use waggle_recall::cache::Part;

use super::{Job, Round, Scope};
use crate::engine::indexes::{Cover, Reach, occupied_projects};
use crate::engine::{Engine, tenants_with};
use crate::error::CallError;

const WRITTEN_WITHIN: i64 = 1_800 * Millis::SECOND;
/// Of each tenant.
const PROJECTS_MAX: usize = 64;
const PROJECT_ITEMS_MIN: usize = 2_000;

pub(crate) struct Preload {
    engine: Arc<Engine>,
    /// The shards that have been looked through since this node began to lead them.
    known: BTreeSet<ShardId>,
    waiting: VecDeque<Cover>,
}

impl Preload {
    pub(crate) fn new(engine: Arc<Engine>) -> Self {
        Self {
            engine,
            known: BTreeSet::new(),
            waiting: VecDeque::new(),
        }
    }

    async fn look_through(&mut self, shard: ShardId) -> Result<(), CallError> {
        let large = self
            .engine
            .blocking(move |engine| tenants_with(engine, shard, &|rows| engine.divides(rows)));
        for tenant in large.await? {
            let covers = in_use(&self.engine, shard, tenant).await?;
            let is_slow = |cover: &Cover| cover.parts.iter().any(|(_, items)| *items >= PROJECT_ITEMS_MIN);
            self.waiting.extend(covers.into_iter().filter(is_slow));
        }
        Ok(())
    }
}

impl Job for Preload {
    const NAME: &str = "index_preload";
    const SCOPE: Scope = Scope::DataLeaders;
    const INTERVAL: Duration = Duration::from_secs(1);

    async fn run(&mut self, round: &mut Round) {
        self.known.retain(|shard| round.shards.contains(shard));
        self.waiting.retain(|cover| self.known.contains(&cover.home.shard));
        for shard in round.shards.clone() {
            if self.known.insert(shard) {
                round.check(self.look_through(shard).await);
            }
        }
        // Loads that calls wait for come first.
        if !self.waiting.is_empty()
            && !self.engine.indexes.is_loading()
            && let Some(cover) = self.waiting.pop_front()
        {
            if is_worth_loading(&self.engine, &cover) {
                round.check(self.engine.warm(&cover).await);
            }
            round.next_in = Some(Duration::ZERO);
        }
    }
}

/// The one index of a small tenant, or the projects of a large one that were lately written to, the last one first.
pub(crate) async fn in_use(engine: &Arc<Engine>, shard: ShardId, tenant: TenantId) -> Result<Vec<Cover>, CallError> {
    let since = engine.clock.wall().plus(-WRITTEN_WITHIN);
    written_since(engine, shard, tenant, since).await
}

pub(crate) async fn written_since(
    engine: &Arc<Engine>,
    shard: ShardId,
    tenant: TenantId,
    since: Millis,
) -> Result<Vec<Cover>, CallError> {
    let read = engine.few_rows(shard, move |engine, tables| {
        let rows = TenantRows::new(tables, &tenant);
        let whole = engine.cover(shard, rows, &Reach::Listing, None);
        if !whole.is_divided {
            return vec![whole];
        }
        let projects = occupied_projects(rows, Some(None)).into_iter().flatten();
        let recent = projects
            .take(PROJECTS_MAX)
            .filter(|project| project.written_at >= since);
        let covers = recent.map(|project| Cover {
            parts: vec![(Part::Project(project.key), project.items)],
            ..whole.clone()
        });
        covers.collect()
    });
    read.await
}

/// A guess must not evict what calls have asked for.
pub(crate) fn is_worth_loading(engine: &Engine, cover: &Cover) -> bool {
    let (indexes, mut parts) = (&engine.indexes, cover.parts.iter());
    !cover.is_divided
        || parts.all(|(part, items)| indexes.lookup(&cover.home, part).is_some() || indexes.has_room_for(*items))
}
