//! ErasureService: erasing on request, the state of erasures, retention, the trash and a tenant's restore.

mod erase;
mod pages;
mod project_names;
mod restore_tenant;
mod retention;
pub(crate) mod selection;
mod texts;
pub(super) mod trash;

use std::sync::Arc;

use tokio::sync::Notify;
use tonic::{Request, Response, Status};
use waggle_domain::query::federation::erasures::owed_peers;
use waggle_domain::query::federation::feed::Outbound;
use waggle_proto::wire::erasure_service_server::ErasureService;
use waggle_proto::wire::{
    CallContext, EraseReply, EraseRequest, ErasureStatusReply, ErasureStatusRequest, RetentionReply, RetentionRequest,
};
use waggle_proto::wire::{
    ErasedTextsReply, ErasedTextsRequest, RestoreTenantReply, RestoreTenantRequest, TrashReply, TrashRequest,
};

use crate::call::{Call, ReadAccess};
use crate::engine::Engine;
use crate::error::CallError;
use crate::federation::Site;
use crate::jobs::retention::command;
use crate::jobs::scrub::Scrubs;

/// ErasureService.
#[derive(Clone)]
pub(crate) struct ErasureCalls {
    pub(crate) engine: Arc<Engine>,
    pub(crate) site: Arc<Site>,
    pub(crate) scrubs: Arc<Scrubs>,
    /// Starts the next round of the retention job at once.
    pub(crate) wake: Arc<Notify>,
}

impl ErasureCalls {
    /// Every step is idempotent, so none is recorded under the request ID.
    async fn begin(&self, context: Option<CallContext>) -> Result<Call, CallError> {
        let call = Call::new(&self.engine, context)?
            .without_request()
            .with_access(ReadAccess::Upkeep);
        call.linearize().await?;
        Ok(call)
    }
}

impl ErasureService for ErasureCalls {
    async fn trash(&self, request: Request<TrashRequest>) -> Result<Response<TrashReply>, Status> {
        Ok(Response::new(
            Box::pin(trash::handle(&self.engine, request.into_inner())).await?,
        ))
    }

    async fn restore_tenant(
        &self,
        request: Request<RestoreTenantRequest>,
    ) -> Result<Response<RestoreTenantReply>, Status> {
        let request = request.into_inner();
        let call = self.begin(request.context.clone()).await?;
        Ok(Response::new(Box::pin(restore_tenant::handle(&call, request)).await?))
    }

    async fn erase(&self, request: Request<EraseRequest>) -> Result<Response<EraseReply>, Status> {
        let request = request.into_inner();
        let call = self.begin(request.context.clone()).await?;
        Ok(Response::new(erase::handle(&call, request).await?))
    }

    async fn erasure_status(
        &self,
        request: Request<ErasureStatusRequest>,
    ) -> Result<Response<ErasureStatusReply>, Status> {
        let request = request.into_inner();
        let call = self.begin(request.context).await?;
        if !request.reviewed.is_empty() {
            erase::mark_reviewed(&call, &request.reviewed).await?;
            return Ok(Response::new(ErasureStatusReply::default()));
        }
        Ok(Response::new(match request.review_after {
            Some(after) => erase::left_to_review(&call, &after).await?,
            None => ErasureStatusReply {
                site: self.site.own_name(),
                peers: self.site.peer_names(),
                ..status(&call, &self.scrubs, self.site.peer_names()).await?
            },
        }))
    }

    async fn erased_texts(&self, request: Request<ErasedTextsRequest>) -> Result<Response<ErasedTextsReply>, Status> {
        let request = request.into_inner();
        let call = self.begin(request.context).await?;
        Ok(Response::new(texts::list(&call, &request.lift).await?))
    }

    async fn retention(&self, request: Request<RetentionRequest>) -> Result<Response<RetentionReply>, Status> {
        let request = request.into_inner();
        let call = self.begin(request.context).await?;
        Ok(Response::new(
            retention::handle(&call, &self.wake, request.action).await?,
        ))
    }
}

async fn status(call: &Call, scrubs: &Scrubs, mut peers: Vec<String>) -> Result<ErasureStatusReply, CallError> {
    let read = call.read(move |_, rows| {
        let row = rows.retention();
        let mut removed = owed_peers(rows);
        removed.retain(|peer| !peers.contains(peer));
        // The feed is in order, so a peer has the deletions unless it still needs a record that is as old.
        peers.retain(|peer| {
            let oldest = Outbound::new(rows, peer, None).backlog().oldest;
            let has_skipped = !rows.peer_view(peer).skipped.is_empty();
            row.erased_at
                .is_some_and(|erased| has_skipped || oldest.is_some_and(|oldest| oldest <= erased))
        });
        peers.extend(removed);
        Ok((row, peers))
    });
    let (row, unconfirmed_peers) = read.await?;
    Ok(ErasureStatusReply {
        pending_nodes: scrubs.collect(&call.engine, call.shard, &call.tenant, &row).await?,
        unconfirmed_peers,
        erased_at: row.erased_at.map(|at| at.0),
        ..ErasureStatusReply::default()
    })
}
