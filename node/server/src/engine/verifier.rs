//! Hashes a replica's rows as they were at one log entry, slowly and while writes go on.

mod history;

use std::collections::BTreeMap;
use std::path::Path;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, OnceLock, mpsc};
use std::thread::JoinHandle;
use std::time::{Duration, Instant};

use parking_lot::{Mutex, MutexGuard};
use tokio::sync::Notify;
use waggle_domain::cluster::meta::ShardId;
use waggle_domain::state::command::Command;
use waggle_domain::state::outcome::Effects;
use waggle_shard::ApplyObserver;
use waggle_store::{Database, Fault};

use history::History;
pub(crate) use history::Verified;

/// After each slice of rows, hashing pauses this many times as long as the slice took. All runs of a node share that budget.
const PAUSE_FACTOR: u32 = 4;
const PAUSE_MAX: Duration = Duration::from_millis(100);
/// Each run holds a thread and a snapshot of the database.
const RUNNING_MAX: usize = 16;
/// A follower may still be busy with the previous run when its leader begins the next.
const RUNNING_PER_SHARD_MAX: usize = 2;
/// Results of one shard that other replicas and gateways can still ask for.
const KEPT_PER_SHARD: usize = 4;

#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Finding {
    Digest([u8; 32]),
    Unreadable(String),
    Cancelled(&'static str),
}

/// The verification of one replica at one entry.
pub(crate) struct Run {
    pub(crate) shard: ShardId,
    pub(crate) log_index: u64,
    /// The replica was recorded as damaged before the run began, so passing it clears the record.
    pub(crate) was_damaged: bool,
    /// Setting it ends the run.
    pub(crate) finding: OnceLock<Finding>,
    /// Whether the finding has been compared with those of the other replicas.
    pub(crate) is_judged: AtomicBool,
}

impl Run {
    fn is_running(&self) -> bool {
        self.finding.get().is_none()
    }

    fn cancel(&self, why: &'static str) {
        let _ = self.finding.set(Finding::Cancelled(why));
    }
}

/// What the threads share with the verifier.
struct Shared {
    database: Arc<Database>,
    turn: Mutex<()>,
    finished: Notify,
}

pub(crate) struct Verifier {
    shared: Arc<Shared>,
    /// Oldest first.
    runs: Mutex<BTreeMap<ShardId, Vec<Arc<Run>>>>,
    /// `None` once it is closed.
    threads: Mutex<Option<Vec<JoinHandle<()>>>>,
    pub(crate) history: History,
}

impl Verifier {
    pub(crate) fn new(database: Arc<Database>, cluster_dir: &Path) -> Self {
        Self {
            shared: Arc::new(Shared {
                database,
                turn: Mutex::new(()),
                finished: Notify::new(),
            }),
            runs: Mutex::default(),
            threads: Mutex::new(Some(Vec::new())),
            history: History::load(cluster_dir),
        }
    }

    /// Returns once the run has its snapshot, so the caller must keep the shard's rows still until then.
    fn begin(&self, shard: ShardId, log_index: u64) {
        let run = Arc::new(Run {
            shard,
            log_index,
            was_damaged: self.shared.database.damage().has(shard),
            finding: OnceLock::new(),
            is_judged: AtomicBool::new(false),
        });
        {
            let mut runs = self.runs.lock();
            let own = runs.entry(shard).or_default();
            own.push(Arc::clone(&run));
            let older = own.iter().rev().skip(RUNNING_PER_SHARD_MAX);
            older.for_each(|old| old.cancel("a later verification replaced it"));
            own.drain(..own.len().saturating_sub(KEPT_PER_SHARD));
        }
        let mut threads = self.threads.lock();
        let Some(threads) = threads.as_mut() else {
            return run.cancel("the node is stopping");
        };
        threads.retain(|thread| !thread.is_finished());
        if threads.len() >= RUNNING_MAX {
            return run.cancel("the node is verifying too many other shards");
        }
        let (shared, started, (taken, is_taken)) = (Arc::clone(&self.shared), Arc::clone(&run), mpsc::sync_channel(0));
        let thread = std::thread::Builder::new().name("waggle-verify".to_owned());
        match thread.spawn(move || shared.hash(&started, taken)) {
            Ok(thread) => threads.push(thread),
            Err(_) => run.cancel("the node could not start a thread"),
        }
        let _ = is_taken.recv();
    }

    pub(crate) fn run(&self, shard: ShardId, log_index: u64) -> Option<Arc<Run>> {
        self.runs
            .lock()
            .get(&shard)?
            .iter()
            .find(|run| run.log_index == log_index)
            .cloned()
    }

    pub(crate) fn running(&self) -> Vec<Arc<Run>> {
        self.those(Run::is_running)
    }

    pub(crate) fn unjudged(&self) -> Vec<Arc<Run>> {
        self.those(|run| !run.is_running() && !run.is_judged.load(Ordering::Relaxed))
    }

    fn those(&self, is_wanted: impl Fn(&Run) -> bool) -> Vec<Arc<Run>> {
        let runs = self.runs.lock();
        runs.values().flatten().filter(|run| is_wanted(run)).cloned().collect()
    }

    /// Completes when a run ends by itself.
    pub(crate) async fn finished(&self) {
        self.shared.finished.notified().await;
    }

    /// Ends every run, which lets go of the old rows that its snapshot holds.
    pub(crate) fn cancel_all(&self, why: &'static str) {
        self.running().iter().for_each(|run| run.cancel(why));
    }

    /// Blocks until no thread uses the database.
    pub(crate) fn close(&self) {
        let threads = self.threads.lock().take();
        self.cancel_all("the node is stopping");
        for thread in threads.into_iter().flatten() {
            // A panic has been logged.
            let _ = thread.join();
        }
    }
}

impl Drop for Verifier {
    fn drop(&mut self) {
        self.close();
    }
}

impl Shared {
    fn hash(&self, run: &Run, taken: mpsc::SyncSender<()>) {
        let view = self.database.view(run.shard);
        drop(taken);
        let mut turn = self.turn.lock();
        let mut resumed = Instant::now();
        let mut go_on = || {
            if run.is_running() {
                #[expect(clippy::disallowed_methods, reason = "this thread is its own")]
                std::thread::sleep((resumed.elapsed() * PAUSE_FACTOR).min(PAUSE_MAX));
                MutexGuard::bump(&mut turn);
                resumed = Instant::now();
            }
            run.is_running()
        };
        let digest = view.digest(&mut go_on);
        drop(view);
        let digest = digest.and_then(|digest| match digest {
            Some(digest) => Ok(self.database.check_files(run.shard, &mut go_on)?.then_some(digest)),
            None => Ok(None),
        });
        drop(turn);
        let finding = match digest {
            Ok(Some(digest)) => Finding::Digest(digest),
            Ok(None) | Err(Fault::Installing) => Finding::Cancelled("a snapshot replaced the rows"),
            Err(fault) if fault.is_shortage() => {
                tracing::warn!(shard = %run.shard, %fault, "a verification was cancelled");
                Finding::Cancelled("the node lacks disk space, memory or file descriptors; its log says which")
            }
            Err(fault) => {
                self.database.damage().record(run.shard, &fault.to_string());
                self.database.adapt_compactions();
                Finding::Unreadable(fault.to_string())
            }
        };
        let _ = run.finding.set(finding);
        self.finished.notify_one();
    }
}

/// Begins a run at each checkpoint, and passes everything else on.
pub(crate) struct Observer {
    pub(crate) verifier: Arc<Verifier>,
    pub(crate) next: Arc<dyn ApplyObserver>,
}

impl ApplyObserver for Observer {
    fn committed(&self, shard: ShardId, commands: &[Command]) {
        self.next.committed(shard, commands);
    }

    fn applied(&self, shard: ShardId, log_index: u64, effects: &[Effects]) {
        self.next.applied(shard, log_index, effects);
    }

    fn replaced(&self, shard: ShardId) {
        let runs = self.verifier.runs.lock().remove(&shard);
        runs.iter()
            .flatten()
            .for_each(|run| run.cancel("the replica was replaced or removed"));
        self.next.replaced(shard);
    }

    fn checkpoint(&self, shard: ShardId, log_index: u64) {
        self.verifier.begin(shard, log_index);
    }
}
