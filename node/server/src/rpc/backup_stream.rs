//! Streams the pages of a shard's snapshot. The snapshot is held while the stream lasts, so a stalled reader ends it.

use std::sync::Arc;
use std::time::Duration;

use tokio::runtime::Handle;
use tokio::sync::mpsc;
use tokio_stream::wrappers::ReceiverStream;
use tonic::Status;
use waggle_domain::cluster::meta::ShardId;
use waggle_store::Fault;

use crate::engine::Engine;
use crate::error::CallError;

/// A page is sent once it has this many bytes.
pub(super) const PAGE_BYTES: usize = 512 * 1024;
/// Pages that wait for the reader.
const PAGES_AHEAD: usize = 4;
/// Longest wait for the reader to take a page.
const STALL_MAX: Duration = Duration::from_secs(600);
/// The name under which backups count among a node's exports. No tenant can have it.
const EXPORTER: &str = "(backup)";

pub(super) enum Stop {
    ReaderGone,
    Failed(Status),
}

impl From<Fault> for Stop {
    fn from(fault: Fault) -> Self {
        Self::Failed(CallError::unreadable("read rows for a backup", &fault).into())
    }
}

pub(super) struct Sink<'a, P> {
    engine: &'a Engine,
    runtime: Handle,
    sender: mpsc::Sender<Result<P, Status>>,
}

impl<P> Sink<'_, P> {
    /// Blocks.
    pub(super) fn send(&self, page: Result<P, Status>) -> Result<(), Stop> {
        let sent = self.runtime.block_on(async {
            let sending = tokio::time::timeout(STALL_MAX, self.sender.send(page));
            self.engine.ending.run_until_cancelled(sending).await
        });
        match sent {
            Some(Ok(Ok(()))) => Ok(()),
            _ => Err(Stop::ReaderGone),
        }
    }
}

/// Runs `write` on a blocking thread, once this replica has proven that it leads and has every acknowledged write.
pub(super) async fn stream<P: Send + 'static>(
    engine: &Arc<Engine>,
    shard: ShardId,
    write: impl FnOnce(&Engine, &Sink<'_, P>) -> Result<(), Stop> + Send + 'static,
) -> Result<ReceiverStream<Result<P, Status>>, CallError> {
    engine
        .shard(shard)?
        .linearizable_read(engine.options.call_time_max)
        .await?;
    let place = engine
        .exports
        .enter(EXPORTER)
        .map_err(|full| CallError::unavailable(format!("exports on this node: {full}"), Duration::from_secs(2)))?;
    let (sender, reader) = mpsc::channel(PAGES_AHEAD);
    let (engine, runtime) = (Arc::clone(engine), Handle::current());
    // Not awaited: it ends with its reader or with the node.
    tokio::task::spawn_blocking(move || {
        let (_place, engine) = (place, &*engine);
        let sink = Sink {
            engine,
            runtime,
            sender,
        };
        if let Err(Stop::Failed(status)) = write(engine, &sink) {
            let _ = sink.send(Err(status));
        }
    });
    Ok(ReceiverStream::new(reader))
}

/// The first log entry that a snapshot lacks.
pub(super) fn next_index(view: &waggle_store::ShardView<'_>) -> Result<u64, Stop> {
    let position = view
        .applied_state()?
        .map(|bytes| waggle_shard::Position::decode(&bytes));
    let position = position
        .transpose()
        .map_err(|malformed| Stop::Failed(CallError::halted("read the applied state", &malformed).into()))?;
    let applied = position.and_then(|position| position.applied);
    Ok(applied.map_or(0, |last| last.index + 1))
}
