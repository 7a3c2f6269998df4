//! What is added to a coding agent's prompt.

use std::sync::Arc;

use waggle_proto::wire::{QueryReply, QueryRequest};
use waggle_recall::pipeline::{self, Purpose, Recall, Request};

use super::Fetched;
use super::rerank::{self, Reranking};
use crate::call::Call;
use crate::error::CallError;
use crate::rpc::{hits, views};

pub(super) async fn handle(call: &Call, message: QueryRequest, purpose: Purpose) -> Result<QueryReply, CallError> {
    super::refuse_blank(&message)?;
    let mut request = super::checked(&message, &message.query, call.engine.clock.wall())?;
    request.reader = Some(Arc::clone(&call.rights.viewer));
    let mut fetched = Fetched::of(call, &message, &request, purpose).await?;
    if pipeline::continues_work(&request, purpose)
        && let Some(empty) = Box::pin(empty_reply(call, request.clone(), fetched.clone(), purpose)).await?
    {
        return Ok(empty);
    }
    let mut request = fetched.embed(call, vec![request], false, purpose).await?.remove(0);
    call.read(move |engine, rows| {
        request.now = engine.now(rows);
        let index = fetched.index(engine)?;
        let source = fetched.source(rows, &index);
        let (found, of_reranking) = rerank::with_model(
            engine,
            source,
            std::slice::from_ref(&request),
            Reranking::Wanted,
            |source| pipeline::for_prompt(source, &request, purpose),
        );
        let mut warnings = fetched.warnings(&request, &found.recall);
        warnings.extend(of_reranking);
        let mut reply = hits::reply(engine, fetched.shard, rows, &request, found.recall, warnings)?;
        let view = hits::View {
            rows,
            request: &request,
        };
        reply.threads = found.threads.iter().map(|thread| view.thread(thread)).collect();
        for hit in &mut reply.nodes {
            views::add_metadata(rows, hit);
        }
        Ok(reply)
    })
    .await
}

/// The reply to a prompt that nothing can serve. Such a prompt is not even embedded.
async fn empty_reply(
    call: &Call,
    mut request: Request,
    fetched: Fetched,
    purpose: Purpose,
) -> Result<Option<QueryReply>, CallError> {
    call.read(move |engine, rows| {
        request.now = engine.now(rows);
        let index = fetched.index(engine)?;
        if pipeline::may_serve_prompt(fetched.source(rows, &index), &request, purpose) {
            return Ok(None);
        }
        let recall = Recall::default();
        let warnings = fetched.warnings(&request, &recall);
        hits::reply(engine, fetched.shard, rows, &request, recall, warnings).map(Some)
    })
    .await
}
