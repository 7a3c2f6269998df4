//! Runs one job round after round, and records the results.

use std::collections::BTreeMap;
use std::panic::AssertUnwindSafe;
use std::sync::Arc;
use std::time::Duration;

use futures::FutureExt as _;
use parking_lot::Mutex;
use tokio::time::sleep;
use waggle_domain::base::time::Millis;
use waggle_domain::cluster::meta::ShardId;

use crate::error::CallError;

/// The pause after the first failed round. It doubles with each further one.
const BACKOFF_MIN: Duration = Duration::from_millis(100);
/// Failed rounds in a row from which a job counts as failing.
const FAILING_FROM: u64 = 3;

/// Which shards a job is given.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Scope {
    /// None: it works for the node.
    Node,
    /// The meta shard, while this node leads it.
    MetaLeader,
    /// The data shards that this node leads.
    DataLeaders,
}

/// Recurring work. A round may be dropped at any await, so the next one must be able to start from what is stored.
pub(crate) trait Job: Send + 'static {
    /// Its name in `/status` and in metrics.
    const NAME: &str;
    const SCOPE: Scope = Scope::Node;
    /// The pause between two rounds.
    const INTERVAL: Duration;
    const BACKOFF_MAX: Duration = Duration::from_secs(30);
    /// Whether the first round waits for the interval too.
    const WAITS_AT_START: bool = false;
    /// Whether it calls other nodes in every round. They refuse a decommissioned node, so such a job then ends.
    const CALLS_PEERS: bool = false;
    /// Whether it starts only when the data has a format that is served. Those that keep the cluster together must not wait.
    const WAITS_FOR_RAISE: bool = true;

    fn run(&mut self, round: &mut Round) -> impl Future<Output = ()> + Send;

    /// Completes when the next round should not wait for the interval.
    fn woken(&mut self) -> impl Future<Output = ()> + Send {
        std::future::pending()
    }

    /// Discards the state that a panic may have left half changed.
    fn reset(&mut self) {}
}

/// The input and the result of one round.
pub(crate) struct Round {
    /// See [`Scope`].
    pub(crate) shards: Vec<ShardId>,
    /// The time to expire things by. `None` while this node's clock is ahead of the others'.
    pub(crate) now: Option<Millis>,
    /// A pause to take instead of the interval.
    pub(crate) next_in: Option<Duration>,
    failure: Option<String>,
    is_incomplete: bool,
}

impl Round {
    /// Records an error and lets the round go on, so that one tenant does not hold up the others. An election or a move is no
    /// failure, but the round is no success either.
    pub(crate) fn check<T>(&mut self, result: Result<T, CallError>) -> Option<T> {
        match result {
            Ok(value) => return Some(value),
            Err(error) if error.is_transient() => self.is_incomplete = true,
            Err(error) => self.fail(error.message()),
        }
        None
    }

    pub(crate) fn fail(&mut self, cause: &str) {
        self.failure.get_or_insert_with(|| cause.to_owned());
    }

    pub(crate) const fn has_failed(&self) -> bool {
        self.failure.is_some()
    }
}

/// What the runner needs of a node.
pub(super) trait Host: Send {
    fn led(&self, scope: Scope) -> Vec<ShardId>;
    fn wall(&self) -> Millis;
    fn trusted_time(&mut self) -> Option<Millis>;
}

/// How a background job is doing.
#[derive(Clone, Debug, Default, PartialEq, Eq, serde::Serialize)]
pub struct JobStatus {
    /// Stable name.
    pub name: &'static str,
    /// When a round last did all that was due.
    pub last_success_at: Option<String>,
    /// Failed rounds since the process started.
    pub failures: u64,
    /// Failed rounds since the last success.
    pub consecutive_failures: u64,
    /// The cause of the last failure.
    pub last_error: Option<String>,
}

impl JobStatus {
    /// Whether it has failed too often in a row for that to be chance.
    pub(crate) const fn is_failing(&self) -> bool {
        self.consecutive_failures >= FAILING_FROM
    }
}

/// The status of every job of a node, with the time of its last success.
#[derive(Default)]
pub(crate) struct Board(Mutex<BTreeMap<&'static str, (JobStatus, Option<Millis>)>>);

impl Board {
    pub(crate) fn all(&self) -> Vec<JobStatus> {
        let jobs = self.0.lock();
        let shown = jobs.iter().map(|(name, (status, succeeded_at))| JobStatus {
            name,
            last_success_at: succeeded_at.map(|at| at.to_string()),
            ..status.clone()
        });
        shown.collect()
    }

    pub(super) fn remove(&self, name: &'static str) {
        self.0.lock().remove(name);
    }

    /// A job may take or pause for longer than a gauge lasts, so it does not set its own.
    pub(super) fn set_gauges(&self) {
        for (name, (status, succeeded_at)) in &*self.0.lock() {
            let succeeded_at = succeeded_at.unwrap_or_default().0 as f64 / 1_000.0;
            metrics::gauge!("waggle_job_last_success_timestamp_seconds", "name" => *name).set(succeeded_at);
            metrics::gauge!("waggle_job_consecutive_failures", "name" => *name).set(status.consecutive_failures as f64);
        }
    }

    fn succeeded(&self, name: &'static str, at: Millis) {
        let mut jobs = self.0.lock();
        let (status, succeeded_at) = jobs.entry(name).or_default();
        (status.consecutive_failures, *succeeded_at) = (0, Some(at));
    }

    /// Returns the number of failures in a row.
    fn failed(&self, name: &'static str, cause: String) -> u64 {
        let mut jobs = self.0.lock();
        let (status, _) = jobs.entry(name).or_default();
        status.failures += 1;
        status.consecutive_failures += 1;
        status.last_error = Some(cause);
        status.consecutive_failures
    }
}

/// Never returns.
pub(super) async fn supervise<J: Job>(mut job: J, mut host: impl Host, board: Arc<Board>) {
    let failures = metrics::counter!("waggle_job_failures_total", "name" => J::NAME);
    board.0.lock().entry(J::NAME).or_default();
    let mut pause = if J::WAITS_AT_START { J::INTERVAL } else { Duration::ZERO };
    loop {
        let attempt = async {
            tokio::select! {
                () = job.woken() => {}
                () = wait(pause) => {}
            }
            let mut round = Round {
                shards: host.led(J::SCOPE),
                now: host.trusted_time(),
                next_in: None,
                failure: None,
                is_incomplete: false,
            };
            job.run(&mut round).await;
            round
        };
        let failure = match AssertUnwindSafe(attempt).catch_unwind().await {
            Ok(round) => {
                pause = round.next_in.unwrap_or(J::INTERVAL);
                if round.failure.is_none() && !round.is_incomplete {
                    let now = host.wall();
                    board.succeeded(J::NAME, now);
                }
                round.failure
            }
            // The payload may quote stored text.
            Err(_) => {
                job.reset();
                Some("it panicked; the log has the location".to_owned())
            }
        };
        if let Some(cause) = failure {
            tracing::warn!(job = J::NAME, cause, "a background job failed and will be retried");
            let count = board.failed(J::NAME, cause);
            failures.increment(1);
            let doublings = u32::try_from(count - 1).unwrap_or(u32::MAX);
            let backoff = BACKOFF_MIN.saturating_mul(2_u32.saturating_pow(doublings));
            sleep(backoff.min(J::BACKOFF_MAX)).await;
        }
    }
}

/// A timer would round a pause of zero up to a millisecond.
async fn wait(pause: Duration) {
    if pause.is_zero() {
        tokio::task::yield_now().await;
    } else {
        sleep(pause).await;
    }
}

#[cfg(test)]
mod tests {
    use tokio::sync::mpsc;

    use super::*;

    struct Leader;

    impl Host for Leader {
        fn led(&self, scope: Scope) -> Vec<ShardId> {
            Vec::from_iter((scope == Scope::DataLeaders).then_some(ShardId(7)))
        }

        fn wall(&self) -> Millis {
            Millis(5_000)
        }

        fn trusted_time(&mut self) -> Option<Millis> {
            None
        }
    }

    /// Does in each round what the script says, and reports the status that the previous round left.
    struct Scripted {
        script: std::vec::IntoIter<&'static str>,
        board: Arc<Board>,
        seen: mpsc::Sender<(JobStatus, usize)>,
        resets: usize,
    }

    impl Job for Scripted {
        const NAME: &str = "scripted";
        const SCOPE: Scope = Scope::DataLeaders;
        const INTERVAL: Duration = Duration::ZERO;
        const BACKOFF_MAX: Duration = Duration::from_millis(1);

        async fn run(&mut self, round: &mut Round) {
            assert_eq!((round.shards.as_slice(), round.now), (&[ShardId(7)][..], None));
            let status = self.board.all().remove(0);
            self.seen.send((status, self.resets)).await.unwrap();
            match self.script.next() {
                Some("panic") => panic!("on purpose"),
                Some("error") => _ = round.check::<()>(Err(CallError::invalid("row", "is broken"))),
                Some("election") => _ = round.check::<()>(Err(CallError::not_leader(2))),
                _ => {}
            }
        }

        fn reset(&mut self) {
            self.resets += 1;
        }
    }

    #[tokio::test]
    async fn a_job_outlives_panics_and_errors_and_reports_them() {
        let (board, (seen, mut statuses)) = (Arc::<Board>::default(), mpsc::channel(1));
        let job = Scripted {
            script: vec!["panic", "error", "election", "panic", "ok"].into_iter(),
            board: Arc::clone(&board),
            seen,
            resets: 0,
        };
        let observe = async {
            let mut all = Vec::new();
            while all.len() < 6 {
                all.push(statuses.recv().await.unwrap());
            }
            all
        };
        let all = tokio::select! {
            all = observe => all,
            () = supervise(job, Leader, board) => unreachable!(),
        };
        let counts: Vec<_> = all
            .iter()
            .map(|(status, resets)| (status.consecutive_failures, status.is_failing(), *resets))
            .collect();
        let expected = [
            (0, false, 0),
            (1, false, 1),
            (2, false, 1),
            (2, false, 1),
            (3, true, 2),
            (0, false, 2),
        ];
        assert_eq!(counts, expected);
        assert_eq!(all[2].0.last_error.as_deref(), Some("row: is broken"));
        assert_eq!(all[4].0.last_success_at, None);
        assert_eq!(all[5].0.last_success_at, Some(Millis(5_000).to_string()));
        assert_eq!(all[5].0.failures, 3);
    }
}
