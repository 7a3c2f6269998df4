//! Snapshots between nodes: files in pieces, and whatever arrived is kept, so that a broken transfer goes on where it was.
//! One attempt has a time; a large file over a slow wire that began anew with each would never end. The snapshot is named
//! by the hash of its manifest; the manifest is sent last, and installing checks every hash again.

mod idle;

use std::io::SeekFrom;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use parking_lot::Mutex;
use tokio::fs::{self, File};
use tokio::io::{AsyncReadExt as _, AsyncSeekExt as _, AsyncWriteExt as _};
use tokio::sync::{OwnedSemaphorePermit, Semaphore, mpsc};
use tokio_stream::wrappers::ReceiverStream;
use tonic::Status;
use waggle_domain::cluster::meta::ShardId;
use waggle_proto::rpc::Streaming;
use waggle_proto::wire::snapshot_piece::{FileEnd, FileStart, Install, Piece, SnapshotHead};
use waggle_proto::wire::{SnapshotPiece, SnapshotProgressReply, SnapshotProgressRequest};
use waggle_shard::{CallKind, Frame, SnapshotFiles, Target, TransportError};

use super::Peers;
use crate::error::CallError;

/// Bytes of one piece.
const PIECE_BYTES: usize = 256 * 1024;
/// Received bytes that may wait for the disk: all of them at the end would keep the syncs of the log waiting.
const UNSYNCED_MAX: usize = 1 << 20;
/// How long the other side may take to install what it has. A connection that broke ends the wait at once.
const INSTALL_TIME_MAX: Duration = Duration::from_secs(60 * 60);
/// How long it may take to say why it ended a transfer.
const REFUSAL_TIME_MAX: Duration = Duration::from_secs(5);
const PIECES_WAITING_MAX: usize = 8;
const FILES_MAX: usize = 64;
const MANIFEST: &str = "manifest";
/// Behind the name of a file that is not complete.
const PART: &str = ".part";

/// Sends what the other side lacks, and then the message. The turn and the time are for sending: a transfer that takes longer
/// goes on with the next attempt. Whoever has all of it may take longer to install it.
pub(super) async fn send(
    peers: &Peers,
    target: &Target,
    frame: Frame,
    files: &SnapshotFiles,
    (turn, time_max): (OwnedSemaphorePermit, Duration),
) -> Result<Bytes, TransportError> {
    let deadline = tokio::time::Instant::now() + time_max;
    let late = |_| TransportError::Timeout { after: time_max };
    let lost = |why: String| TransportError::Lost(why);
    let mut client = peers
        .cluster(target.member.node(), &target.member.address)
        .map_err(|error| TransportError::Unreachable(error.to_string()))?;
    let directory = &*files.directory;
    let manifest = fs::read(directory.join(MANIFEST)).await;
    let manifest = manifest.map_err(|error| lost(format!("read the manifest: {error}")))?;
    let snapshot = blake3_name(&manifest);
    let names = names_in(directory).await.map_err(lost)?;
    let asked = client.snapshot_progress(SnapshotProgressRequest {
        shard: target.shard.0,
        snapshot: snapshot.clone(),
    });
    let progress = tokio::time::timeout_at(deadline, asked)
        .await
        .map_err(late)?
        .map_err(|status| lost(status.message().to_owned()))?;
    let there = progress.into_inner();
    let missing: Vec<(String, u64)> = names
        .into_iter()
        .filter(|name| !there.complete_files.contains(name))
        .map(|name| {
            let offset = if name == there.partial_file {
                there.partial_bytes
            } else {
                0
            };
            (name, offset)
        })
        .collect();

    let (pieces, receive) = mpsc::channel(PIECES_WAITING_MAX);
    let head = SnapshotHead {
        shard: target.shard.0,
        to_replica: target.to,
        snapshot,
    };
    let feeding = feed(pieces, head, directory, missing, frame.body);
    let sending = client.send_snapshot(ReceiverStream::new(receive));
    let feeding = async {
        let fed = tokio::time::timeout_at(deadline, feeding).await.map_err(late)?;
        drop(turn);
        // The receiver has ended the transfer and says why.
        let answer_time = if fed.is_ok() {
            INSTALL_TIME_MAX
        } else {
            REFUSAL_TIME_MAX
        };
        tokio::time::sleep(answer_time).await;
        Err(fed.map_or_else(lost, |()| TransportError::Timeout { after: answer_time }))
    };
    tokio::select! {
        answer = sending => match answer {
            Ok(answer) => Ok(answer.into_inner().body.into()),
            // Who refuses has a reason that lasts: it installs another snapshot, or has no room.
            Err(status) if !status.details().is_empty() => Err(TransportError::Unreachable(status.message().to_owned())),
            Err(status) => Err(lost(status.message().to_owned())),
        },
        given_up = feeding => given_up,
    }
}

async fn feed(
    pieces: mpsc::Sender<SnapshotPiece>,
    head: SnapshotHead,
    directory: &Path,
    missing: Vec<(String, u64)>,
    body: Bytes,
) -> Result<(), String> {
    let put = |piece: Piece| {
        let pieces = &pieces;
        async move {
            let sent = pieces.send(SnapshotPiece { piece: Some(piece) }).await;
            sent.map_err(|_| "the receiver closed the transfer".to_owned())
        }
    };
    put(Piece::Head(head)).await?;
    for (name, offset) in missing {
        let path = directory.join(&name);
        let failed = |error: std::io::Error| format!("read {}: {error}", path.display());
        let mut file = File::open(&path).await.map_err(failed)?;
        let bytes = file.metadata().await.map_err(failed)?.len();
        // Nobody has more of a file than there is; if somebody says so, it begins anew.
        let offset = if offset <= bytes { offset } else { 0 };
        file.seek(SeekFrom::Start(offset)).await.map_err(failed)?;
        put(Piece::File(FileStart { name, bytes, offset })).await?;
        loop {
            let mut piece = vec![0; PIECE_BYTES];
            let count = file.read(&mut piece).await.map_err(failed)?;
            if count == 0 {
                break;
            }
            piece.truncate(count);
            put(Piece::Data(piece)).await?;
        }
        put(Piece::End(FileEnd {})).await?;
    }
    put(Piece::Install(Install { body: body.into() })).await
}

/// Names of a snapshot's files, the manifest last: where it is, all others are.
async fn names_in(directory: &Path) -> Result<Vec<String>, String> {
    let failed = |error: std::io::Error| format!("list {}: {error}", directory.display());
    let mut entries = fs::read_dir(directory).await.map_err(failed)?;
    let mut names = Vec::new();
    while let Some(entry) = entries.next_entry().await.map_err(failed)? {
        names.extend(entry.file_name().into_string().ok().filter(|name| name != MANIFEST));
    }
    names.sort();
    names.push(MANIFEST.to_owned());
    Ok(names)
}

fn blake3_name(manifest: &[u8]) -> String {
    blake3::hash(manifest).to_hex().to_string()
}

/// Where snapshots arrive.
pub(crate) struct Incoming {
    home: PathBuf,
    /// At most one arrives at a time.
    turn: Arc<Semaphore>,
    /// The file that arrived last, under its name while it is not complete. Of this process only: what another one left
    /// unsynced may have holes after a crash of the machine.
    part: Mutex<Option<PathBuf>>,
}

/// A snapshot that is here completely.
pub(crate) struct Arrived {
    pub(crate) shard: ShardId,
    pub(crate) replica: u64,
    pub(crate) frame: Frame,
    pub(crate) files: SnapshotFiles,
    /// To be held until the files are installed: the next transfer of the shard removes them.
    pub(crate) turn: OwnedSemaphorePermit,
}

impl Incoming {
    pub(crate) fn new(home: PathBuf) -> Self {
        Self {
            home,
            turn: Arc::new(Semaphore::new(1)),
            part: Mutex::new(None),
        }
    }

    fn directory(&self, shard: u32, snapshot: &str) -> Result<PathBuf, CallError> {
        let is_hash = snapshot.len() == 64 && snapshot.bytes().all(|byte| byte.is_ascii_hexdigit());
        if !is_hash {
            return Err(CallError::invalid("snapshot", "is the hash of a manifest"));
        }
        Ok(self.home.join(shard.to_string()).join(snapshot))
    }

    pub(crate) async fn progress(&self, request: &SnapshotProgressRequest) -> Result<SnapshotProgressReply, CallError> {
        let directory = self.directory(request.shard, &request.snapshot)?;
        let mut complete_files = Vec::new();
        let (partial_file, partial_bytes) = self.partial(&directory).await.unwrap_or_default();
        if let Ok(mut entries) = fs::read_dir(directory).await {
            while let Ok(Some(entry)) = entries.next_entry().await {
                let name = entry.file_name().into_string().unwrap_or_default();
                if is_file_name(&name) {
                    complete_files.push(name);
                }
            }
        }
        Ok(SnapshotProgressReply {
            complete_files,
            partial_file,
            partial_bytes,
        })
    }

    /// The file of a snapshot that broke off, and how much of it is there.
    async fn partial(&self, directory: &Path) -> Option<(String, u64)> {
        let part = self.part.lock().clone()?;
        let name = part.file_name()?.to_str()?.strip_suffix(PART)?.to_owned();
        if part.parent() != Some(directory) {
            return None;
        }
        Some((name, fs::metadata(&part).await.ok()?.len()))
    }

    /// Takes one transfer in. What arrived stays when it breaks; what another snapshot of the shard left is removed first.
    /// `bytes_max` bounds all files together.
    pub(crate) async fn receive(
        &self,
        pieces: &mut Streaming<SnapshotPiece>,
        bytes_max: u64,
    ) -> Result<Arrived, Status> {
        let Ok(turn) = Arc::clone(&self.turn).try_acquire_owned() else {
            return Err(CallError::unavailable(
                "another snapshot is arriving or being installed",
                Duration::from_secs(1),
            )
            .into());
        };
        let Some(Piece::Head(head)) = next(pieces).await? else {
            return Err(CallError::invalid("piece", "a transfer begins with its head").into());
        };
        let directory = self.directory(head.shard, &head.snapshot)?;
        self.remove_others(head.shard, &directory).await;
        let failed = |error: std::io::Error| Status::from(CallError::halted("receive a snapshot", &error));
        fs::create_dir_all(&directory).await.map_err(failed)?;
        let (mut left, mut count) = (bytes_max, 0);
        loop {
            match next(pieces).await? {
                Some(Piece::File(file)) => {
                    count += 1;
                    if !is_file_name(&file.name) || count > FILES_MAX {
                        return Err(CallError::invalid("file", "has an invalid name, or there are too many").into());
                    }
                    // What is there of it takes its part of the room already.
                    let needed = file.bytes - file.offset.min(file.bytes) / 4;
                    if needed > left {
                        let why = format!(
                            "{} of shd_{} has {} bytes, and this node has space for {left} more: it needs four times \
                             as much free space beyond its reserve",
                            file.name, head.shard, file.bytes
                        );
                        tracing::warn!(shard = head.shard, "a snapshot was not installed: {why}");
                        return Err(CallError::storage_full(why).into());
                    }
                    left -= needed;
                    self.receive_file(pieces, &directory, &file).await?;
                }
                Some(Piece::Install(install)) => {
                    let frame = Frame::new(CallKind::Snapshot, install.body.into());
                    return Ok(Arrived {
                        shard: ShardId(head.shard),
                        replica: head.to_replica,
                        frame,
                        files: SnapshotFiles {
                            directory: directory.into(),
                        },
                        turn,
                    });
                }
                _ => return Err(CallError::invalid("piece", "is out of order").into()),
            }
        }
    }

    /// Under another name until it is complete and on the disk.
    async fn receive_file(
        &self,
        pieces: &mut Streaming<SnapshotPiece>,
        directory: &Path,
        start: &FileStart,
    ) -> Result<(), Status> {
        let (part, whole) = (
            directory.join(format!("{}{PART}", start.name)),
            directory.join(&start.name),
        );
        let failed = |error: std::io::Error| Status::from(CallError::halted("receive a snapshot", &error));
        let mut file = self.open_part(&part, start).await?;
        let (mut left, mut unsynced) = (start.bytes - start.offset, 0);
        loop {
            match next(pieces).await? {
                Some(Piece::Data(data)) if data.len() as u64 <= left => {
                    left -= data.len() as u64;
                    file.write_all(&data).await.map_err(failed)?;
                    unsynced += data.len();
                    if unsynced >= UNSYNCED_MAX {
                        file.sync_data().await.map_err(failed)?;
                        unsynced = 0;
                    }
                    metrics::counter!("waggle_raft_snapshot_received_bytes_total").increment(data.len() as u64);
                }
                Some(Piece::End(_)) if left == 0 => break,
                _ => return Err(CallError::invalid("piece", "is out of order, or the file has another size").into()),
            }
        }
        file.sync_all().await.map_err(failed)?;
        fs::rename(&part, &whole).await.map_err(failed)
    }

    /// Empty, or with what is there of it.
    async fn open_part(&self, part: &Path, start: &FileStart) -> Result<File, Status> {
        let failed = |error: std::io::Error| Status::from(CallError::halted("receive a snapshot", &error));
        let is_known = self.part.lock().as_deref() == Some(part);
        if start.offset == 0 {
            *self.part.lock() = Some(part.to_owned());
            return File::create(part).await.map_err(failed);
        }
        let not_there = || Status::from(CallError::invalid("offset", "is behind what is there of the file"));
        if !is_known || start.offset > start.bytes {
            return Err(not_there());
        }
        let mut file = File::options().write(true).open(part).await.map_err(failed)?;
        if file.metadata().await.map_err(failed)?.len() < start.offset {
            return Err(not_there());
        }
        // A write of the transfer that broke off may still be on its way; it writes the same bytes to the same place.
        file.seek(SeekFrom::Start(start.offset)).await.map_err(failed)?;
        tracing::info!(
            file = start.name,
            bytes = start.bytes,
            offset = start.offset,
            "resuming an interrupted snapshot transfer"
        );
        metrics::counter!("waggle_raft_snapshots_continued_total").increment(1);
        Ok(file)
    }

    /// After a snapshot was installed, or its shard left.
    pub(crate) async fn remove(&self, shard: ShardId) {
        let _ = fs::remove_dir_all(self.home.join(shard.0.to_string())).await;
    }

    async fn remove_others(&self, shard: u32, keep: &Path) {
        let Ok(mut entries) = fs::read_dir(self.home.join(shard.to_string())).await else {
            return;
        };
        while let Ok(Some(entry)) = entries.next_entry().await {
            if entry.path() != keep {
                let _ = fs::remove_dir_all(entry.path()).await;
            }
        }
    }
}

async fn next(pieces: &mut Streaming<SnapshotPiece>) -> Result<Option<Piece>, Status> {
    Ok(pieces.message().await?.and_then(|piece| piece.piece))
}

/// A plain name: nothing that leads out of the directory, and no unfinished file.
fn is_file_name(name: &str) -> bool {
    let plain = |byte: u8| byte.is_ascii_lowercase() || byte == b'_';
    let stem = name.strip_suffix(".rows").unwrap_or(name);
    !stem.is_empty() && stem.len() <= 32 && stem.bytes().all(plain)
}

#[cfg(test)]
mod tests;
