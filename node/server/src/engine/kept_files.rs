//! Uploaded files, for an hour: a gateway that took one hands it to a node, and the gateway that is to import it fetches it
//! there. The node knows neither tenant nor author: names are keyed hashes that only gateways can make.

use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::{Duration, SystemTime};

use futures::stream::{self, BoxStream, StreamExt as _};
use tokio::fs::{self, File};
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio::sync::Semaphore;
use tonic::Status;
use waggle_config::limits::{
    TRANSFER_TIME_MAX, UPLOAD_AGE_MAX, UPLOAD_BYTES_MAX, UPLOADS_BYTES_MAX, UPLOADS_PER_TENANT_MAX,
};
use waggle_domain::base::order::Order as _;
use waggle_proto::rpc::Streaming;
use waggle_proto::wire::{FilePiece, ReadFileRequest};

use crate::engine::Engine;
use crate::error::CallError;

/// Files that come in at the same time, each of up to 512 MiB.
const COMING_MAX: usize = 4;
/// How long a file waits for others that come in: its gateway has it already.
const TURN_TIME_MAX: Duration = Duration::from_secs(60);
const PIECE_BYTES: usize = 256 * 1024;
/// Behind the name of a file that is not complete.
const PART: &str = "part";

/// The directory of kept files.
#[derive(Debug)]
pub(crate) struct KeptFiles {
    home: PathBuf,
    coming: Semaphore,
}

struct Kept {
    path: PathBuf,
    bytes: u64,
    modified: SystemTime,
}

impl KeptFiles {
    pub(crate) fn new(home: PathBuf) -> Arc<Self> {
        Arc::new(Self {
            home,
            coming: Semaphore::new(COMING_MAX),
        })
    }

    fn path(&self, owner: &str, name: &str) -> Result<PathBuf, CallError> {
        let is_plain = |text: &str| (8..=64).contains(&text.len()) && text.bytes().all(|b| b.is_ascii_alphanumeric());
        if is_plain(owner) && is_plain(name) {
            return Ok(self.home.join(owner).join(name));
        }
        Err(CallError::invalid("name", "has 8 to 64 letters and digits"))
    }

    /// Takes a file in. What broke off is removed.
    pub(crate) async fn keep(&self, engine: &Engine, mut pieces: Streaming<FilePiece>) -> Result<(), Status> {
        let busy = || CallError::unavailable("this node is busy receiving other files", Duration::from_secs(2));
        let place = tokio::time::timeout(TURN_TIME_MAX, self.coming.acquire()).await;
        let _place = place.map_err(|_| busy())?.map_err(|_| busy())?;
        let Some(first) = pieces.message().await? else {
            return Err(CallError::invalid("name", "is missing").into());
        };
        let path = self.path(&first.owner, &first.name)?;
        self.make_room(engine, &first.owner).await?;
        let part = path.with_extension(PART);
        let received = tokio::time::timeout(TRANSFER_TIME_MAX, receive(&part, first, &mut pieces)).await;
        let done = match received {
            Ok(Ok(())) => fs::rename(&part, &path).await.map_err(|error| failed(&error)),
            Ok(Err(status)) => Err(status),
            Err(_) => Err(Status::deadline_exceeded("the file did not arrive in time")),
        };
        if done.is_err() {
            let _ = fs::remove_file(&part).await;
        }
        done
    }

    /// Removes what is over, the oldest files of an owner with too many, and the oldest of all when they are too large
    /// together; refuses where the disk is needed for memories.
    async fn make_room(&self, engine: &Engine, owner: &str) -> Result<(), Status> {
        let full = || CallError::storage_full("this node has no space for uploads");
        let coming = bytes((COMING_MAX - self.coming.available_permits()) * UPLOAD_BYTES_MAX);
        let needed = coming.saturating_add(engine.database.reserve_bytes());
        if engine.database.free_bytes().map_or(true, |free| free < needed) {
            return Err(full().into());
        }
        self.sweep().await;
        let home = self.home.clone();
        let own = home.join(owner);
        let made = fs::create_dir_all(&own).await;
        made.map_err(|error| failed(&error))?;
        let files = tokio::task::spawn_blocking(move || files_in(&home)).await;
        // What is coming in has its place already.
        let complete = files
            .unwrap_or_default()
            .into_iter()
            .filter(|file| file.path.extension().is_none());
        let mut files: Vec<Kept> = complete.collect();
        files.order_by_key(|file| file.modified);
        let of_owner = files.iter().filter(|file| file.path.starts_with(&own)).count();
        let mut too_many = (of_owner + 1).saturating_sub(UPLOADS_PER_TENANT_MAX);
        let mut taken: u64 = files.iter().map(|file| file.bytes).sum();
        for file in files {
            let is_one_too_many = too_many > 0 && file.path.starts_with(&own);
            if is_one_too_many || taken.saturating_add(coming) > bytes(UPLOADS_BYTES_MAX) {
                too_many -= usize::from(is_one_too_many);
                taken = taken.saturating_sub(file.bytes);
                let _ = fs::remove_file(file.path).await;
            }
        }
        Ok(())
    }

    /// Removes files whose hour is over.
    pub(crate) async fn sweep(&self) {
        let home = self.home.clone();
        // It only fails when the process ends.
        let _ = tokio::task::spawn_blocking(move || {
            for file in files_in(&home) {
                if file.modified.elapsed().is_ok_and(|age| age > UPLOAD_AGE_MAX) {
                    let _ = std::fs::remove_file(file.path);
                }
            }
            // Those with files stay.
            for owner in std::fs::read_dir(&home).into_iter().flatten().flatten() {
                let _ = std::fs::remove_dir(owner.path());
            }
        })
        .await;
    }

    pub(crate) async fn read(&self, request: &ReadFileRequest) -> Result<FileStream, Status> {
        let path = self.path(&request.owner, &request.name)?;
        let opened = File::open(path).await;
        let file = opened.map_err(|_| CallError::not_found("upload", &request.name))?;
        Ok(stream::unfold(Some(file), next_piece).boxed())
    }
}

/// The pieces of a file that is read.
pub(crate) type FileStream = BoxStream<'static, Result<FilePiece, Status>>;

async fn next_piece(file: Option<File>) -> Option<(Result<FilePiece, Status>, Option<File>)> {
    let mut file = file?;
    let mut bytes = vec![0; PIECE_BYTES];
    let count = match file.read(&mut bytes).await {
        Ok(count) => count,
        Err(error) => return Some((Err(failed(&error)), None)),
    };
    bytes.truncate(count);
    let last = count == 0;
    let piece = FilePiece {
        bytes,
        last,
        ..FilePiece::default()
    };
    Some((Ok(piece), (!last).then_some(file)))
}

async fn receive(part: &Path, first: FilePiece, pieces: &mut Streaming<FilePiece>) -> Result<(), Status> {
    let mut file = File::create(part).await.map_err(|error| failed(&error))?;
    let (mut piece, mut total) = (first, 0);
    loop {
        total += piece.bytes.len();
        if total > UPLOAD_BYTES_MAX {
            return Err(CallError::invalid("bytes", "exceed the upload size limit").into());
        }
        file.write_all(&piece.bytes).await.map_err(|error| failed(&error))?;
        if piece.last {
            return file.flush().await.map_err(|error| failed(&error));
        }
        let next = pieces.message().await?;
        piece = next.ok_or_else(|| CallError::invalid("last", "is missing: the stream was interrupted"))?;
    }
}

/// All files, whosever they are. Blocks.
fn files_in(home: &Path) -> Vec<Kept> {
    let owners = std::fs::read_dir(home).into_iter().flatten().flatten();
    let files = owners.flat_map(|owner| std::fs::read_dir(owner.path()).into_iter().flatten().flatten());
    files
        .filter_map(|file| {
            let found = file.metadata().ok()?;
            Some(Kept {
                path: file.path(),
                bytes: found.len(),
                modified: found.modified().ok()?,
            })
        })
        .collect()
}

fn bytes(count: usize) -> u64 {
    u64::try_from(count).unwrap_or(u64::MAX)
}

fn failed(error: &std::io::Error) -> Status {
    tracing::warn!(%error, "an uploaded file cannot be stored or read");
    CallError::unavailable("this node cannot store or read uploads now", Duration::from_secs(30)).into()
}
