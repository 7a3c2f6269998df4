//! What is added to a coding agent's prompt.

use std::sync::Arc;

use waggle_proto::wire::{QueryReply, QueryRequest};
use waggle_recall::pipeline::{self, Purpose};

use super::rerank::{self, Reranking};
use crate::call::Call;
use crate::error::CallError;
use crate::rpc::{hits, views};

pub(super) async fn handle(call: &Call, message: QueryRequest, purpose: Purpose) -> Result<QueryReply, CallError> {
    super::refuse_blank(&message)?;
    let (mut request, fetched) = super::fetch(call, message, purpose).await?;
    request.reader = Some(Arc::clone(&call.rights.viewer));
    call.read(move |engine, rows| {
        request.now = engine.now(rows);
        let index = fetched.index(engine)?;
        let source = fetched.source(engine, rows, &index);
        let (found, of_reranking) = rerank::with_model(engine, source, &request, Reranking::Wanted, |source| {
            pipeline::for_prompt(source, &request, purpose)
        });
        let mut warnings = fetched.warnings(&request, &found.recall, &index);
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
