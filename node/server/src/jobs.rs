//! Background work. Every loop of a node is a [`Job`] that owns its state; the runner supplies leadership, the clock guard,
//! backoff and cancellation, restarts a job after a panic, and reports how each one is doing.

mod expiry;
mod gauges;
mod key_expiry;
mod late_vectors;
mod preload;
mod qdrant;
pub(crate) mod reembed;
pub(crate) mod retention;
mod runner;
pub(crate) mod scrub;
mod steady_time;
mod stored_indexes;
mod suspensions;
pub(crate) mod sweep;
pub(crate) mod trash;
mod verification;

use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use tokio_util::sync::CancellationToken;
use waggle_config::runtime::tasks::{Kind, Tasks};
use waggle_domain::base::time::Millis;
use waggle_domain::cluster::meta::ShardId;
use waggle_shard::ShardHandle;

use crate::engine::Engine;
pub(crate) use crate::migrate::sentences::Sentences;
pub(crate) use expiry::{Files, RequestIds};
pub(crate) use gauges::Gauges;
pub(crate) use key_expiry::KeyExpiry;
pub(crate) use late_vectors::LateVectors;
pub(crate) use preload::{Preload, in_use, is_worth_loading, written_since};
pub(crate) use qdrant::QdrantSync;
pub use runner::JobStatus;
pub(crate) use runner::{Board, Job, Round, Scope};
use steady_time::SteadyTime;
pub(crate) use stored_indexes::StoreIndexes;
pub(crate) use suspensions::Suspensions;
pub(crate) use verification::Verification;

/// The jobs of one node.
pub(crate) struct Jobs {
    engine: Arc<Engine>,
    tasks: Tasks,
    pub(crate) board: Arc<Board>,
}

impl Jobs {
    pub(crate) fn new(engine: Arc<Engine>) -> Self {
        Self {
            engine,
            tasks: Tasks::new(),
            board: Arc::default(),
        }
    }

    pub(crate) fn start<J: Job>(&self, job: J) {
        let host = NodeHost {
            time: SteadyTime::new(self.engine.clock.wall(), self.engine.clock.monotonic()),
            engine: Arc::clone(&self.engine),
        };
        let supervised = runner::supervise(job, host, Arc::clone(&self.board));
        let engine = Arc::clone(&self.engine);
        let board = Arc::clone(&self.board);
        let running = async move {
            if J::WAITS_FOR_RAISE {
                engine.until_served().await;
            }
            // A round that is under way would keep trying until its deadline.
            tokio::select! {
                () = supervised => {}
                () = retirement(&engine), if J::CALLS_PEERS => board.remove(J::NAME),
            }
            std::future::pending::<()>().await;
        };
        self.tasks.spawn(Kind::Job, J::NAME, Box::pin(running));
    }

    /// For work on a blocking thread, which does not end when its job is dropped.
    pub(crate) fn stopping(&self) -> CancellationToken {
        self.tasks.stopping()
    }

    /// Drops every job at its next await. False if one has not reached it in time.
    pub(crate) async fn stop(self, time_max: Duration) -> bool {
        self.tasks.finish(time_max).await
    }
}

/// Completes once this node knows that it was decommissioned.
async fn retirement(engine: &Engine) {
    let mut changes = engine.placement.watch();
    while !crate::status::is_gone(engine) {
        // The engine has the sender, so this cannot fail.
        let _ = changes.changed().await;
    }
}

struct NodeHost {
    engine: Arc<Engine>,
    time: SteadyTime,
}

impl runner::Host for NodeHost {
    fn led(&self, scope: Scope) -> Vec<ShardId> {
        let handles = match scope {
            Scope::Node => Vec::new(),
            Scope::MetaLeader => Vec::from_iter(self.engine.shards.get(ShardId::META)),
            Scope::DataLeaders => {
                let mut all = self.engine.shards.handles();
                all.retain(|handle| handle.shard() != ShardId::META);
                all
            }
        };
        let led = handles.iter().filter(|handle| handle.leads());
        led.map(ShardHandle::shard).collect()
    }

    fn wall(&self) -> Millis {
        self.engine.clock.wall()
    }

    fn trusted_time(&mut self) -> Option<Millis> {
        let now = self.time.now(self.engine.clock.wall(), self.engine.clock.monotonic());
        (self.engine.clock_ahead_ms.load(Ordering::Relaxed) == 0).then_some(now)
    }
}
