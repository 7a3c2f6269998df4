//! The log writer: one thread per node that puts what all shards append into one batch, syncs once, and completes
//! everybody in order. Waking many waiters costs more than a sync on a busy machine, so a completion wakes nobody who
//! does not wait.
//!
//! Order is what the rest relies on: of one shard, a vote is before the entries of its term, a truncation before the
//! append that follows it. A failed write is final: everything that waits and everything later fails, and the owner of
//! the process is told, because nobody knows what a failed sync left behind.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::{Duration, Instant};

use parking_lot::Mutex;
use rocksdb::WriteBatch;
use tokio::sync::{OwnedSemaphorePermit, Semaphore, mpsc, oneshot};
use waggle_domain::cluster::meta::ShardId;
use waggle_shard::{Flushed, LogId, encode_log_id};

use crate::fault::Fault;
use crate::key_kind::{Family, MetaKind};
use crate::keys;
use crate::open::Database;
use crate::raft_log::ShardLog;

/// Writes that wait; more make consensus wait, which is back pressure.
const QUEUE_WRITES_MAX: usize = 4096;
/// Their bytes, of all shards together.
const QUEUE_KIBIBYTES_MAX: usize = 64 << 10;
/// What goes into one batch.
const ROUND_WRITES_MAX: usize = 1024;
const ROUND_BYTES_MAX: usize = 4 << 20;

/// Told once when a write has failed. The process must end: what is on the disk is unknown.
pub type OnFatal = Box<dyn Fn(&Fault) + Send + Sync>;

pub(crate) enum Write {
    Append {
        log: Arc<ShardLog>,
        number: u64,
        records: Vec<(u64, Vec<u8>)>,
        done: Flushed,
    },
    Vote {
        shard: ShardId,
        bytes: Vec<u8>,
        done: oneshot::Sender<Result<(), Fault>>,
    },
    Truncate {
        log: Arc<ShardLog>,
        from: u64,
    },
    /// With its log, as the others: a replica is removed only when nothing more can be written for it.
    Purge {
        log: Arc<ShardLog>,
        upto: LogId,
    },
    /// The thread ends after this round.
    Close,
}

/// The way to the log writer.
#[derive(Clone)]
pub(crate) struct LogWriter {
    queue: mpsc::Sender<(Write, OwnedSemaphorePermit)>,
    room: Arc<Semaphore>,
    round: Arc<Round>,
}

/// Since when the thread has been writing; None: it waits for work. A disk that stands still fails no write and completes
/// none, and nothing else would tell.
#[derive(Default)]
struct Round(Mutex<Option<Instant>>);

impl LogWriter {
    pub(crate) fn spawn(
        database: Arc<Database>,
        on_fatal: OnFatal,
    ) -> Result<(Self, std::thread::JoinHandle<()>), Fault> {
        let (queue, receiver) = mpsc::channel(QUEUE_WRITES_MAX);
        let round = Arc::new(Round::default());
        let working = Arc::clone(&round);
        let thread = std::thread::Builder::new()
            .name("waggle-log".to_owned())
            .spawn(move || work(&database, receiver, &working, &on_fatal))
            .map_err(|error| Fault::FileSystem {
                operation: "start the log writer",
                detail: error.to_string(),
            })?;
        Ok((
            Self {
                queue,
                room: Arc::new(Semaphore::new(QUEUE_KIBIBYTES_MAX)),
                round,
            },
            thread,
        ))
    }

    /// Puts a write into the queue. Not cancel-safe: a dropped call may have taken no place.
    pub(crate) async fn send(&self, write: Write, bytes: usize) -> Result<(), Fault> {
        let kibibytes = (bytes >> 10).clamp(1, QUEUE_KIBIBYTES_MAX);
        let room = Arc::clone(&self.room)
            .acquire_many_owned(u32::try_from(kibibytes).unwrap_or(u32::MAX))
            .await
            .map_err(|_| closed())?;
        self.queue.send((write, room)).await.map_err(|_| closed())
    }

    /// How long the present write has taken; zero while nothing is written.
    pub(crate) fn writing_for(&self) -> Duration {
        self.round.0.lock().map_or(Duration::ZERO, |began| began.elapsed())
    }

    /// Tells the thread to end after what is queued; later sends fail. False if it could not be told. Blocking.
    pub(crate) fn close(&self) -> bool {
        let Ok(room) = Arc::clone(&self.room).try_acquire_many_owned(0) else {
            return false;
        };
        // A store that is dropped has no choice of its thread, and a thread of a runtime may not wait for the queue.
        std::thread::scope(|scope| {
            let send = || {
                // A queue that is closed already is what was asked for.
                let _ = self.queue.blocking_send((Write::Close, room));
            };
            std::thread::Builder::new().spawn_scoped(scope, send).is_ok()
        })
    }
}

fn closed() -> Fault {
    Fault::WriteFailed {
        operation: "append to the log",
        detail: "the log writer has stopped".to_owned(),
    }
}

fn work(
    database: &Database,
    mut queue: mpsc::Receiver<(Write, OwnedSemaphorePermit)>,
    working: &Round,
    on_fatal: &OnFatal,
) {
    let mut told = false;
    while let Some(first) = queue.blocking_recv() {
        let mut bytes = size(&first.0);
        let (mut round, mut rooms) = (vec![first.0], vec![first.1]);
        while round.len() < ROUND_WRITES_MAX && bytes < ROUND_BYTES_MAX {
            let Ok((write, room)) = queue.try_recv() else { break };
            bytes += size(&write);
            round.push(write);
            rooms.push(room);
        }
        let ends = round.iter().any(|write| matches!(write, Write::Close));
        *working.0.lock() = Some(Instant::now());
        let result = write_round(database, &round);
        *working.0.lock() = None;
        for write in round {
            complete(write, &result);
        }
        drop(rooms);
        // After the completions: whoever waits must not hang, whatever this does.
        if let Err(fault) = &result
            && !std::mem::replace(&mut told, true)
        {
            tracing::error!(%fault, "the log cannot be written");
            on_fatal(fault);
        }
        if ends {
            return;
        }
    }
}

fn size(write: &Write) -> usize {
    match write {
        Write::Append { records, .. } => records.iter().map(|(_, record)| record.len() + 32).sum(),
        Write::Vote { .. } | Write::Truncate { .. } | Write::Purge { .. } | Write::Close => 64,
    }
}

fn write_round(database: &Database, round: &[Write]) -> Result<(), Fault> {
    let (log_family, meta_family) = (database.family(Family::RaftLog)?, database.family(Family::RaftMeta)?);
    let mut batch = WriteBatch::default();
    let mut committed: BTreeMap<ShardId, LogId> = BTreeMap::new();
    let mut synced = false;
    for write in round {
        match write {
            Write::Append { log, records, .. } => {
                synced = true;
                for (index, record) in records {
                    batch.put_cf(log_family, keys::log_key(log.shard(), *index), record);
                }
                committed.extend(log.take_unsaved_committed().map(|log_id| (log.shard(), log_id)));
            }
            Write::Vote { shard, bytes, .. } => {
                synced = true;
                batch.put_cf(meta_family, keys::meta_key(*shard, MetaKind::Vote), bytes);
            }
            Write::Truncate { log, from } => {
                let shard = log.shard();
                // Synced with the append that follows it, or harmless: a tail that comes back is an uncommitted one.
                let (_, end) = keys::shard_range(shard);
                batch.delete_range_cf(log_family, keys::log_key(shard, *from).as_slice(), end.as_slice());
            }
            Write::Purge { log, upto } => {
                let shard = log.shard();
                let (begin, end) = (
                    keys::log_key(shard, 0),
                    keys::log_key(shard, upto.index.saturating_add(1)),
                );
                batch.delete_range_cf(log_family, begin.as_slice(), end.as_slice());
                batch.put_cf(
                    meta_family,
                    keys::meta_key(shard, MetaKind::Purged),
                    encode_log_id(upto),
                );
            }
            Write::Close => synced = true,
        }
    }
    for (shard, log_id) in committed {
        batch.put_cf(
            meta_family,
            keys::meta_key(shard, MetaKind::Committed),
            encode_log_id(&log_id),
        );
    }
    if !synced {
        return database.write_unsynced(batch, "change the log");
    }
    let started = Instant::now();
    database.write_synced(batch, "append to the log")?;
    database.log_syncs.lock().record(started.elapsed());
    metrics::histogram!("waggle_raft_append_fsync_duration_seconds").record(started.elapsed());
    Ok(())
}

fn complete(write: Write, result: &Result<(), Fault>) {
    match write {
        Write::Append { log, number, done, .. } => {
            log.written(number, result);
            done.io_completed(result.clone().map_err(std::io::Error::other));
        }
        // Nobody waits any more when the replica is being shut down.
        Write::Vote { done, .. } => drop(done.send(result.clone())),
        Write::Truncate { .. } | Write::Purge { .. } | Write::Close => {}
    }
}
