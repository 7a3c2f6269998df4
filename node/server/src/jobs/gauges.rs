//! Sets the gauges of storage, indexes, the encoder and the other jobs. One that is not set again within minutes disappears.

use std::cell::Cell;
use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::{Duration, Instant};

use waggle_domain::cluster::meta::ShardId;

use super::{Board, Job, Round, Scope};
use crate::engine::{Engine, tenants_with};
use crate::error::CallError;

/// Counting reads a row of each tenant, so it is done in every third round, and only in shards that have changed.
const COUNT_EVERY: u64 = 3;
/// Measuring a shard reads all of its rows that are still in memory, so a size may be this old.
const SIZE_AGE_MAX: Duration = Duration::from_secs(60);

pub(crate) struct Gauges {
    engine: Arc<Engine>,
    board: Arc<Board>,
    rounds: u64,
    counts: BTreeMap<ShardId, Counts>,
}

#[derive(Clone, Copy)]
struct Counts {
    /// The position in the shard's log at which they were taken.
    index: u64,
    tenants: usize,
    memories: u64,
    bytes: u64,
    /// When that was measured, and at which position.
    measured: (Instant, u64),
}

impl Gauges {
    pub(crate) const fn new(engine: Arc<Engine>, board: Arc<Board>) -> Self {
        Self {
            engine,
            board,
            rounds: 0,
            counts: BTreeMap::new(),
        }
    }

    async fn count(&mut self, shard: ShardId) -> Result<(), CallError> {
        let Some(index) = self.engine.shards.get(shard).map(|handle| handle.answered_index()) else {
            return Ok(());
        };
        let known = self.counts.get(&shard).copied();
        let size = known.filter(|counts| counts.measured.1 == index || counts.measured.0.elapsed() < SIZE_AGE_MAX);
        if size.is_some_and(|counts| counts.index == index) {
            return Ok(());
        }
        let counted = self.engine.blocking(move |engine| {
            let memories = Cell::new(0);
            let tenants = tenants_with(engine, shard, &|rows| {
                let own = rows.state().counters.memories();
                memories.set(memories.get() + own);
                own + rows.state().counters.turns > 0
            })?;
            let (bytes, measured) = match size {
                Some(counts) => (Ok(counts.bytes), counts.measured),
                None => (engine.database.size_of(shard, None), (Instant::now(), index)),
            };
            Ok(Counts {
                bytes: bytes.map_err(|fault| CallError::unreadable("measure a shard", &fault))?,
                measured,
                index,
                tenants: tenants.len(),
                memories: memories.get(),
            })
        });
        let counts = counted.await?;
        self.counts.insert(shard, counts);
        Ok(())
    }
}

fn set_size(shard: ShardId, bytes: u64) {
    metrics::gauge!("waggle_shard_size_bytes", "shard" => shard.to_string()).set(bytes as f64);
}

impl Job for Gauges {
    const NAME: &str = "gauges";
    const WAITS_FOR_RAISE: bool = false;
    const INTERVAL: Duration = Duration::from_secs(5);
    const BACKOFF_MAX: Duration = Self::INTERVAL;
    const SCOPE: Scope = Scope::DataLeaders;

    async fn run(&mut self, round: &mut Round) {
        self.board.set_gauges();
        // Not in line with reads: a busy node is one that somebody looks at.
        let engine = Arc::clone(&self.engine);
        let set = tokio::task::spawn_blocking(move || crate::status::set_gauges(&engine)).await;
        round.check(set.map_err(|failed| CallError::of_task("set gauges", &failed)));

        let is_due = self.rounds.is_multiple_of(COUNT_EVERY);
        self.rounds += 1;
        // The gauge would linger for minutes beside that of the new leader.
        for (shard, _) in self.counts.extract_if(.., |shard, _| !round.shards.contains(shard)) {
            set_size(shard, 0);
        }
        for shard in round.shards.clone().into_iter().filter(|_| is_due) {
            // A shard that cannot be read has conditions of its own, and a full queue must not hold up the other gauges.
            if tokio::time::timeout(Self::INTERVAL, self.count(shard)).await.is_err() {
                break;
            }
        }
        for (shard, counts) in &self.counts {
            set_size(*shard, counts.bytes);
        }
        let all = self.counts.values();
        metrics::gauge!("waggle_tenants").set(all.clone().map(|counts| counts.tenants).sum::<usize>() as f64);
        metrics::gauge!("waggle_memories").set(all.map(|counts| counts.memories).sum::<u64>() as f64);
    }
}
