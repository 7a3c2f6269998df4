//! TransferService: whole graphs out and in.

mod delete_link;
mod export;
mod get;
mod import;
mod list;

pub(super) use import::import_records;

use std::sync::Arc;

use tokio_stream::wrappers::ReceiverStream;
use tonic::{Request, Response, Status};
use waggle_domain::cluster::meta::ShardId;
use waggle_proto::rests_on;
use waggle_proto::rpc::Streaming;
use waggle_proto::wire::transfer_service_server::TransferService;
use waggle_proto::wire::{
    DeleteLinkReply, DeleteLinkRequest, ExportPage, ExportRequest, FilePiece, GetReply, GetRequest, ImportPart,
    ImportReply, KeepFileReply, ListReply, ListRequest, ReadFileRequest,
};

use crate::engine::Engine;
use crate::engine::kept_files::{FileStream, KeptFiles};

/// TransferService.
#[derive(Clone)]
pub(crate) struct TransferCalls {
    pub(crate) engine: Arc<Engine>,
    pub(crate) files: Arc<KeptFiles>,
}

impl TransferCalls {
    /// The answer of a write, with what it rests on: later reads of the caller must not lack it.
    fn written<T>(&self, shard: ShardId, reply: T) -> Response<T> {
        let mut response = Response::new(reply);
        if let Some(handle) = self.engine.shards.get(shard) {
            rests_on::put(response.metadata_mut(), handle.answered_index());
        }
        response
    }
}

impl TransferService for TransferCalls {
    type ExportStream = ReceiverStream<Result<ExportPage, Status>>;

    async fn export(&self, request: Request<ExportRequest>) -> Result<Response<Self::ExportStream>, Status> {
        Ok(Response::new(export::handle(&self.engine, request.into_inner()).await?))
    }

    async fn import(&self, request: Request<Streaming<ImportPart>>) -> Result<Response<ImportReply>, Status> {
        let started = self.engine.clock.monotonic();
        let result = import::handle(&self.engine, request.into_inner()).await;
        let spent = self.engine.clock.monotonic().saturating_sub(started);
        metrics::histogram!("waggle_node_call_duration_seconds", "call" => "import").record(spent.as_secs_f64());
        let (shard, reply) = result?;
        Ok(self.written(shard, reply))
    }

    async fn delete_link(&self, request: Request<DeleteLinkRequest>) -> Result<Response<DeleteLinkReply>, Status> {
        let (shard, reply) = delete_link::handle(&self.engine, request.into_inner()).await?;
        Ok(self.written(shard, reply))
    }

    async fn list(&self, request: Request<ListRequest>) -> Result<Response<ListReply>, Status> {
        Ok(Response::new(list::handle(&self.engine, request.into_inner()).await?))
    }

    async fn get(&self, request: Request<GetRequest>) -> Result<Response<GetReply>, Status> {
        Ok(Response::new(get::handle(&self.engine, request.into_inner()).await?))
    }

    async fn keep_file(&self, request: Request<Streaming<FilePiece>>) -> Result<Response<KeepFileReply>, Status> {
        self.files.keep(&self.engine, request.into_inner()).await?;
        Ok(Response::new(KeepFileReply {}))
    }

    type ReadFileStream = FileStream;

    async fn read_file(&self, request: Request<ReadFileRequest>) -> Result<Response<Self::ReadFileStream>, Status> {
        Ok(Response::new(self.files.read(request.get_ref()).await?))
    }
}
