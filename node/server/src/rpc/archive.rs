//! ArchiveService: bases and committed log entries for continuous backup. A node keeps nothing back for a slow reader.

use std::sync::Arc;
use std::time::Duration;

use tokio_stream::wrappers::ReceiverStream;
use tonic::{Request, Response, Status};
use waggle_domain::base::time::Millis;
use waggle_domain::cluster::meta::ShardId;
use waggle_proto::wire::archive_service_server::ArchiveService;
use waggle_proto::wire::{self, BasePage, ReadBaseRequest, ReadLogsReply, ReadLogsRequest, ShardLog};
use waggle_shard::ShardHandle;
use waggle_store::put_backup_row;

use super::backup_stream::{PAGE_BYTES, Sink, Stop, next_index, stream};
use crate::engine::Engine;
use crate::error::CallError;

/// A reply ends with the entry that brings it to this size.
const REPLY_BYTES: usize = 4 << 20;
/// What a shard may add to a reply at first, so that a busy one does not crowd out the others.
const SHARD_BYTES: usize = 1 << 20;
const CONFIRM_TIME_MAX: Duration = Duration::from_secs(1);

#[derive(Clone)]
pub(crate) struct ArchiveCalls {
    pub(crate) engine: Arc<Engine>,
}

impl ArchiveService for ArchiveCalls {
    type ReadBaseStream = ReceiverStream<Result<BasePage, Status>>;

    async fn read_base(&self, request: Request<ReadBaseRequest>) -> Result<Response<Self::ReadBaseStream>, Status> {
        let shard = ShardId(request.get_ref().shard);
        Ok(Response::new(
            stream(&self.engine, shard, move |engine, sink| write_base(engine, shard, sink)).await?,
        ))
    }

    async fn read_logs(&self, request: Request<ReadLogsRequest>) -> Result<Response<ReadLogsReply>, Status> {
        let (engine, request) = (&self.engine, request.into_inner());
        let asked_at = engine.clock.wall();
        let led = request.next_indexes.iter().filter_map(|(shard, next)| {
            let handle = engine.shard(ShardId(*shard)).ok().filter(ShardHandle::leads)?;
            Some(confirm(handle, *next))
        });
        let led = futures::future::join_all(led).await;
        let reply = engine.blocking(move |engine| {
            let placement = engine.placement.load();
            let mut reply = ReadLogsReply {
                placement: (placement.version > request.placement_version).then(|| wire::placement(&placement)),
                ..ReadLogsReply::default()
            };
            let mut room = REPLY_BYTES;
            for (shard, first_index, is_idle) in led.into_iter().flatten() {
                let read = match (is_idle, room) {
                    (true, _) => Ok(Some((Vec::new(), true))),
                    (false, 0) => Ok(Some((Vec::new(), false))),
                    (false, _) => engine
                        .database
                        .applied_commands(shard, first_index, room.min(SHARD_BYTES)),
                };
                // A base does not need the log, so it also gets past a log that cannot be read.
                let Ok(Some((commands, is_all))) = read else {
                    reply.gaps.push(shard.0);
                    continue;
                };
                room = room.saturating_sub(commands.iter().map(Vec::len).sum());
                // The log of a replica that has just left this node looks empty.
                reply.logs.extend(engine.shard(shard).is_ok().then(|| ShardLog {
                    shard: shard.0,
                    first_index,
                    commands,
                    read_at: engine.clock.wall().0,
                    complete_at: if is_all { asked_at.0 } else { 0 },
                    after: 0,
                }));
            }
            let noted =
                engine
                    .last_backup
                    .note_follower(request.next_indexes, Millis(request.archived_until), asked_at);
            if let Err(error) = noted {
                tracing::warn!(%error, "the time of the archive was not saved");
            }
            Ok(reply)
        });
        Ok(Response::new(reply.await?))
    }
}

/// Waits until a leader has applied every acknowledged write. One without a new entry is idle, and is left asleep.
async fn confirm(handle: ShardHandle, next: u64) -> Option<(ShardId, u64, bool)> {
    let status = handle.status();
    let is_idle = status.is_led && status.last_index.is_some_and(|last| last < next);
    (is_idle || handle.linearizable_read(CONFIRM_TIME_MAX).await.is_ok()).then_some((status.shard, next, is_idle))
}

fn write_base(engine: &Engine, shard: ShardId, sink: &Sink<'_, BasePage>) -> Result<(), Stop> {
    let failed = |error: CallError| Stop::Failed(error.into());
    let view = engine.database.view(shard);
    // A replica that left this node before the snapshot was taken would look empty.
    engine.shard(shard).map_err(failed)?;
    view.check()?;
    let empty = BasePage {
        next_index: next_index(&view)?,
        taken_at: engine.clock.wall().0,
        ..BasePage::default()
    };
    let mut page = empty.clone();
    view.visit_all_rows::<Stop>(&mut |key, row| {
        put_backup_row(&mut page.rows, &key, &row);
        page.count += 1;
        if page.rows.len() < PAGE_BYTES {
            return Ok(());
        }
        sink.send(Ok(std::mem::replace(&mut page, empty.clone())))
    })?;
    page.last = true;
    sink.send(Ok(page))
}
