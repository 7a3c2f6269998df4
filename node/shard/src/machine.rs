//! Implements openraft's state machine on the [`StateStore`] port. The shard's apply thread applies each batch of entries in one
//! transaction, notifies the derived indexes, and only then responds to the callers. A checkpoint entry commits the transaction
//! early. `waggle_domain::apply` defines what commands do.
//!
//! A fault (an undecodable command, a panic, a failed read or write) halts the replica: the open transaction is discarded,
//! openraft stops, and the shard continues on its other replicas.

use std::io;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::path::Path;
use std::sync::Arc;
use std::thread::JoinHandle;

use futures::{Stream, TryStreamExt};
use openraft::EntryPayload;
use openraft::storage::{ApplyResponder, EntryResponder, RaftLogStorage, RaftSnapshotBuilder, RaftStateMachine};
use tokio::sync::Semaphore;
use waggle_domain::cluster::meta::ShardId;
use waggle_domain::state::outcome::{Effects, Outcome};

use crate::codec::{Position, payload_bytes};
use crate::error::{Fault, StartError};
use crate::ports::{ApplyObserver, CHECKPOINT_AUTHOR, SnapshotFiles, StateStore};
use crate::snapshot_need::SnapshotNeed;
use crate::state_files::{SnapshotData, SnapshotSource};
use crate::telemetry;
use crate::types::{Answer, LogEntry, LogId, SnapshotMeta, StoredMembership, Types};
use crate::worker::Worker;

/// Batches are bounded because a transaction keeps all its writes in memory until it commits.
const BATCH_ENTRIES_MAX: usize = 1024;
const BATCH_BYTES_MAX: usize = 4 << 20;
const APPLY_THREADS_MAX: usize = 4;

type Snapshot = openraft::type_config::alias::SnapshotOf<Types, SnapshotData>;

/// What the state machines of a node share.
#[derive(Clone)]
pub struct Services {
    /// The apply threads. A shard always uses the same one.
    appliers: Arc<[Worker]>,
    observer: Arc<dyn ApplyObserver>,
    /// At most one snapshot is written at a time.
    building: Arc<Semaphore>,
}

impl Services {
    /// Starts the apply threads. They exit once every state machine and every clone of this value has been dropped.
    pub fn start(observer: Arc<dyn ApplyObserver>) -> Result<(Self, Vec<JoinHandle<()>>), StartError> {
        // With several threads, a large command, such as part of an import, delays only the shards that share its thread.
        let count = std::thread::available_parallelism().map_or(1, usize::from);
        let started = (0..count.min(APPLY_THREADS_MAX)).map(|_| Worker::spawn("waggle-apply"));
        let (appliers, threads): (Vec<Worker>, Vec<JoinHandle<()>>) =
            started.collect::<Result<Vec<_>, _>>()?.into_iter().unzip();
        let services = Self {
            appliers: appliers.into(),
            observer,
            building: Arc::new(Semaphore::new(1)),
        };
        Ok((services, threads))
    }

    fn applier(&self, shard: ShardId) -> &Worker {
        &self.appliers[shard.0 as usize % self.appliers.len()]
    }
}

/// The state machine of one replica.
pub struct Machine {
    shard: ShardId,
    state: Arc<dyn StateStore>,
    services: Services,
    position: Position,
    /// The position up to which the log may be purged. openraft treats it as the last snapshot.
    released: SnapshotMeta,
    files: Arc<SnapshotSource>,
    need: Arc<SnapshotNeed>,
}

impl Machine {
    /// Opens the state machine at its stored position. This blocks on storage.
    pub fn open(shard: ShardId, state: Arc<dyn StateStore>, services: Services) -> Result<Self, Fault> {
        let position = state.position()?;
        #[cfg(feature = "planted-bugs")]
        let position = crate::planted::position(position);
        let (released, need) = (meta_of(&position), Arc::new(SnapshotNeed::default()));
        need.set_table_bytes(state.bytes()?);
        Ok(Self {
            shard,
            files: SnapshotSource::new(
                Arc::clone(&state),
                Arc::clone(&need),
                Arc::clone(&services.building),
                index_of(&released),
            ),
            state,
            services,
            position,
            released,
            need,
        })
    }

    pub(crate) fn snapshot_need(&self) -> Arc<SnapshotNeed> {
        Arc::clone(&self.need)
    }

    /// Counts the applied entries that an earlier process left in the log, so that they count towards the next release.
    pub(crate) async fn count_inherited_entries<L: RaftLogStorage<Types>>(&self, log: &mut L) -> Result<(), io::Error> {
        let purged = log
            .get_log_state()
            .await?
            .last_purged_log_id
            .map_or(0, |last| last.index);
        self.need
            .set_inherited_entries(index_of(&self.released).saturating_sub(purged));
        Ok(())
    }

    /// The last applied entry, and the membership at that entry.
    pub const fn position(&self) -> &Position {
        &self.position
    }
}

impl RaftStateMachine<Types> for Machine {
    type SnapshotData = SnapshotData;
    type SnapshotBuilder = Release;

    async fn applied_state(&mut self) -> Result<(Option<LogId>, StoredMembership), io::Error> {
        Ok((self.position.applied, self.position.membership.clone()))
    }

    async fn apply<S>(&mut self, mut entries: S) -> Result<(), io::Error>
    where
        S: Stream<Item = Result<EntryResponder<Types>, io::Error>> + Unpin + Send,
    {
        loop {
            let (batch, bytes) = next_batch(&mut entries).await?;
            if batch.is_empty() {
                return Ok(());
            }
            let count = batch.len() as u64;
            let (shard, position) = (self.shard, self.position.clone());
            let (state, observer) = (Arc::clone(&self.state), Arc::clone(&self.services.observer));
            let applied = self
                .services
                .applier(self.shard)
                .run(move || apply_batch(shard, &*state, &*observer, position, batch))
                .await?;
            self.position = applied?;
            self.need.record_applied(count, bytes as u64);
        }
    }

    async fn try_create_snapshot_builder(&mut self, _force: bool) -> Option<Release> {
        Some(self.get_snapshot_builder().await)
    }

    async fn get_snapshot_builder(&mut self) -> Release {
        self.released = meta_of(&self.position);
        self.files.release(index_of(&self.released));
        self.need.record_release();
        Release {
            state: Arc::clone(&self.state),
            need: Arc::clone(&self.need),
            files: Arc::clone(&self.files),
            upto: self.released.clone(),
        }
    }

    async fn install_snapshot(&mut self, meta: &SnapshotMeta, snapshot: SnapshotData) -> Result<(), io::Error> {
        let started = telemetry::now();
        let files = match snapshot {
            SnapshotData::Files(files) => files,
            // Only openraft's test suite installs a snapshot that was not sent over the network.
            SnapshotData::Unwritten(files) => files
                .get_or_write(meta)
                .await?
                .map(|written| written.files)
                .ok_or_else(outdated_snapshot)?,
        };
        let (state, meta) = (Arc::clone(&self.state), meta.clone());
        self.position = blocking(move || state.install_snapshot(&meta, &files)).await?;
        self.released = meta_of(&self.position);
        self.files.release(index_of(&self.released));
        self.need.record_release();
        self.services.observer.replaced(self.shard);
        telemetry::snapshot("in", started);
        Ok(())
    }

    async fn get_current_snapshot(&mut self) -> Result<Option<Snapshot>, io::Error> {
        // Report the release position and never a later one, because existing snapshot files may be older than the tables.
        Ok(self.released.last_log_id.is_some().then(|| Snapshot {
            meta: self.released.clone(),
            snapshot: self.files.unwritten(),
        }))
    }
}

fn outdated_snapshot() -> io::Error {
    io::Error::other("the snapshot is outdated")
}

fn meta_of(position: &Position) -> SnapshotMeta {
    SnapshotMeta {
        last_log_id: position.applied,
        last_membership: position.membership.clone(),
    }
}

fn index_of(meta: &SnapshotMeta) -> u64 {
    meta.last_log_id.map_or(0, |last| last.index)
}

/// openraft's snapshot builder. It writes no snapshot files: it makes the applied state durable, so that the log can be purged up
/// to a position.
pub struct Release {
    state: Arc<dyn StateStore>,
    need: Arc<SnapshotNeed>,
    files: Arc<SnapshotSource>,
    upto: SnapshotMeta,
}

impl RaftSnapshotBuilder<Types> for Release {
    type SnapshotData = SnapshotData;

    async fn build_snapshot(&mut self) -> Result<Snapshot, io::Error> {
        let state = Arc::clone(&self.state);
        let bytes = blocking(move || {
            state.release_log()?;
            state.bytes()
        })
        .await?;
        self.need.set_table_bytes(bytes);
        telemetry::log_released();
        Ok(Snapshot {
            meta: self.upto.clone(),
            snapshot: self.files.unwritten(),
        })
    }
}

pub(crate) fn build_snapshot(
    state: &dyn StateStore,
    into: Option<&Path>,
) -> Result<(SnapshotMeta, SnapshotFiles), Fault> {
    let started = telemetry::now();
    let built = state.build_snapshot(into)?;
    telemetry::snapshot("out", started);
    Ok(built)
}

async fn blocking<T: Send + 'static>(work: impl FnOnce() -> Result<T, Fault> + Send + 'static) -> Result<T, io::Error> {
    tokio::task::spawn_blocking(work)
        .await
        .map_err(io::Error::other)?
        .map_err(io::Error::from)
}

/// Returns the next batch of entries to apply, and the total size of their payloads.
async fn next_batch<S>(entries: &mut S) -> Result<(Vec<EntryResponder<Types>>, usize), io::Error>
where
    S: Stream<Item = Result<EntryResponder<Types>, io::Error>> + Unpin + Send,
{
    let (mut batch, mut bytes) = (Vec::new(), 0);
    while batch.len() < BATCH_ENTRIES_MAX && bytes < BATCH_BYTES_MAX {
        let Some(item) = entries.try_next().await? else { break };
        bytes += payload_bytes(&item.0.payload);
        batch.push(item);
    }
    Ok((batch, bytes))
}

fn apply_batch(
    shard: ShardId,
    state: &dyn StateStore,
    observer: &dyn ApplyObserver,
    mut position: Position,
    batch: Vec<EntryResponder<Types>>,
) -> Result<Position, Fault> {
    let mut transaction = state.begin();
    let mut responses: Vec<(ApplyResponder<Types>, Outcome)> = Vec::with_capacity(batch.len());
    let mut effects: Vec<Effects> = Vec::new();
    let mut commands = Vec::with_capacity(batch.len());
    for (entry, responder) in batch {
        check_order(&position, &entry)?;
        let index = entry.log_id.index;
        let mut is_checkpoint = false;
        let outcome = match &entry.payload {
            EntryPayload::Blank => Outcome::Done,
            EntryPayload::Membership(membership) => {
                position.membership = StoredMembership::new(Some(entry.log_id), membership.clone());
                Outcome::Done
            }
            EntryPayload::Normal(command) => {
                let decoded =
                    waggle_proto::log::decode_entry(&command.0).map_err(|why| Fault::undecodable(index, &why))?;
                is_checkpoint = decoded.principal.0 == CHECKPOINT_AUTHOR;
                #[cfg(feature = "planted-bugs")]
                let decoded = crate::planted::bent(decoded);
                // A panic would recur on every replica and at every start. Catching it halts this replica at this entry with its
                // files intact, and the transaction is discarded.
                let applied = catch_unwind(AssertUnwindSafe(|| {
                    waggle_domain::apply::apply(&mut *transaction, &decoded)
                }))
                .map_err(|_| Fault::panicked(index))?;
                #[cfg(feature = "planted-bugs")]
                if crate::planted::applies_twice(index) {
                    let again = waggle_domain::state::command::Entry {
                        request: None,
                        ..decoded.clone()
                    };
                    waggle_domain::apply::apply(&mut *transaction, &again);
                }
                if applied.effects.has_work() {
                    effects.push(applied.effects);
                }
                commands.push(decoded.command);
                applied.outcome
            }
        };
        position.applied = Some(entry.log_id);
        if is_checkpoint {
            transaction.commit(&position)?;
            observer.checkpoint(shard, index);
            transaction = state.begin();
        }
        if let Some(responder) = responder {
            responses.push((responder, outcome));
        }
    }
    transaction.commit(&position)?;
    observer.committed(shard, &commands);
    if let Some(last) = position.applied.filter(|_| !effects.is_empty()) {
        observer.applied(shard, last.index, &effects);
    }
    for (responder, outcome) in responses {
        responder.send(Answer(outcome));
    }
    Ok(position)
}

/// Rejects an entry that is not after the last applied one, so that none is applied twice (I-05 in docs/develop/invariants.md).
/// Gaps are not checked here, because openraft's test suite applies entries with gaps. The log detects them instead: a read that
/// finds a gap is a fault.
fn check_order(position: &Position, entry: &LogEntry) -> Result<(), Fault> {
    match position.applied {
        Some(last) if entry.log_id <= last || entry.log_id.index <= last.index => Err(Fault::new(
            "shard_apply_order",
            format!(
                "apply entry {} after {last}: the entries are out of order; report this as a bug",
                entry.log_id
            ),
        )),
        _ => Ok(()),
    }
}
