//! Finds the ids that short handles stand for.

use std::sync::Arc;

use waggle_config::limits::IDS_PER_CALL_MAX;
use waggle_domain::base::handle::Handle;
use waggle_domain::base::id::Item;
use waggle_proto::wire::{ResolveHandlesReply, ResolveHandlesRequest};

use crate::call::Call;
use crate::engine::Engine;
use crate::error::CallError;

/// A list of ids, and the few other id fields of a call.
const HANDLES_MAX: usize = IDS_PER_CALL_MAX + 4;

pub(super) async fn handle(
    engine: &Arc<Engine>,
    request: ResolveHandlesRequest,
) -> Result<ResolveHandlesReply, CallError> {
    let call = Call::new(engine, request.context)?;
    if request.handles.len() > HANDLES_MAX {
        return Err(CallError::invalid("handles", format!("at most {HANDLES_MAX}")));
    }
    call.linearize().await?;
    let shard = call.shard;
    engine.warm(shard, &call.tenant).await?;
    call.read(move |engine, rows| {
        let index = engine.index(shard, rows.tenant())?;
        let resolve = |handle: Handle| {
            let items = index.read().with_handle(handle);
            // The rows hide what the caller may not read.
            let mut ids = items.into_iter().filter_map(|item| match item {
                Item::Memory(id) => rows.memory(id).map(|_| id.bytes()),
                Item::Turn(id) => rows.turn_without_body(id).map(|_| id.bytes()),
            });
            match (ids.next(), ids.next()) {
                (Some(id), None) => Ok(id.to_vec()),
                (None, _) => Err(CallError::not_found("memory", &handle.to_string())),
                (Some(_), Some(_)) => Err(CallError::invalid(
                    "id",
                    format!("the handle {handle} is ambiguous; use the full id from the JSON form"),
                )),
            }
        };
        let ids = request.handles.into_iter().map(Handle).map(resolve);
        Ok(ResolveHandlesReply {
            ids: ids.collect::<Result<_, _>>()?,
        })
    })
    .await
}
