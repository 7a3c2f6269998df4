//! Uploaded files at nodes: whichever gateway took one, every gateway can import it.

use std::path::Path;
use std::sync::atomic::Ordering;
use std::time::Duration;

use futures::stream::{self, Stream};
use tokio::fs::File;
use tokio::io::AsyncReadExt as _;
use tokio::time::Instant;
use tonic::{Code, Status};
use waggle_config::limits::TRANSFER_TIME_MAX;
use waggle_domain::base::order::Order as _;
use waggle_domain::cluster::meta::NodeId;
use waggle_proto::rpc::Streaming;
use waggle_proto::wire::transfer_service_client::TransferServiceClient;
use waggle_proto::wire::{FilePiece, ReadFileRequest};

use super::choose::node_status;
use super::{Cluster, META_DEADLINE, REPLICA_TIMEOUT, timed};
use crate::fault::Fault;

const PIECE_BYTES: usize = 256 * 1024;

/// What a file is called at its node.
#[derive(Clone, Debug)]
pub(crate) struct FileName {
    /// The same for all files of a tenant.
    pub(crate) owner: String,
    pub(crate) name: String,
}

impl Cluster {
    /// Hands a file to a node, and says to which.
    pub(crate) async fn keep_file(&self, name: &FileName, path: &Path) -> Result<NodeId, Fault> {
        let deadline = Instant::now() + TRANSFER_TIME_MAX;
        let mut nodes = self.nodes.all();
        let turn = self.round_robin.fetch_add(1, Ordering::Relaxed);
        let first = turn.checked_rem(nodes.len()).unwrap_or(0);
        nodes.rotate_left(first);
        // Those last that left a question unanswered lately.
        nodes.order_by_key(|(node, _)| self.was_unresponsive(*node));
        let mut last = None;
        for (node, channel) in nodes {
            // One that stands still would hold the upload until its connection is given up.
            if node_status(channel.clone(), REPLICA_TIMEOUT).await.is_none() {
                self.unresponsive.write().insert(node, Instant::now());
                continue;
            }
            let file = File::open(path).await.map_err(|_| Fault::internal())?;
            let mut client = TransferServiceClient::new(channel);
            let kept = tokio::time::timeout_at(deadline, client.keep_file(pieces(file, name.clone()))).await;
            match kept {
                Ok(Ok(_)) => return Ok(node),
                Ok(Err(status)) => last = Some(status),
                Err(_) => break,
            }
        }
        let why = last.map_or_else(
            || "no node responded in time".to_owned(),
            |status| status.message().to_owned(),
        );
        Err(Fault::unavailable(
            format!("the upload was not stored: {why}; send it again"),
            Duration::from_secs(30),
        ))
    }

    /// The file that a node keeps; None if it has none of this name.
    pub(crate) async fn read_file(&self, node: NodeId, name: &FileName) -> Result<Option<Streaming<FilePiece>>, Fault> {
        let unavailable = || {
            Fault::unavailable(
                "the node that stores the upload is unreachable; retry the call, or upload again",
                Duration::from_secs(5),
            )
        };
        let Some(channel) = self.nodes.get(node) else {
            return Ok(None);
        };
        let request = ReadFileRequest {
            owner: name.owner.clone(),
            name: name.name.clone(),
        };
        let mut client = TransferServiceClient::new(channel);
        let asked = client.read_file(timed(request, TRANSFER_TIME_MAX));
        match tokio::time::timeout(META_DEADLINE, asked).await {
            Ok(Ok(pieces)) => Ok(Some(pieces.into_inner())),
            Ok(Err(status)) if status.code() == Code::NotFound => Ok(None),
            Ok(Err(_)) | Err(_) => Err(unavailable()),
        }
    }
}

/// A file that cannot be read ends without its last piece, and is refused.
fn pieces(file: File, name: FileName) -> impl Stream<Item = FilePiece> + Send + 'static {
    stream::unfold(Some((file, Some(name))), |state| async move {
        let (mut file, name) = state?;
        let mut bytes = vec![0; PIECE_BYTES];
        let count = file.read(&mut bytes).await.ok()?;
        bytes.truncate(count);
        let last = count == 0;
        let FileName { owner, name } = name.unwrap_or(FileName {
            owner: String::new(),
            name: String::new(),
        });
        let piece = FilePiece {
            name,
            owner,
            bytes,
            last,
        };
        Some((piece, (!last).then_some((file, None))))
    })
}

/// The next piece; None after the last one.
pub(crate) async fn next_piece(pieces: &mut Streaming<FilePiece>) -> Result<Option<Vec<u8>>, Status> {
    match pieces.message().await? {
        Some(piece) if piece.last => Ok(None),
        Some(piece) => Ok(Some(piece.bytes)),
        None => Err(Status::data_loss("the stream was interrupted")),
    }
}
