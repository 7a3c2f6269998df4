//! Finds the ids that short handles stand for.

use std::collections::BTreeSet;
use std::sync::Arc;

use parking_lot::RwLock;
use waggle_config::limits::IDS_PER_CALL_MAX;
use waggle_domain::base::handle::Handle;
use waggle_domain::base::id::Item;
use waggle_proto::wire::{ResolveHandlesReply, ResolveHandlesRequest};
use waggle_recall::index::TenantIndex;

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
    // A handle comes from a recent result, whose index is usually still loaded. That of a large tenant may not be.
    let home = waggle_recall::cache::Home {
        shard,
        tenant: call.tenant.clone(),
    };
    if engine.indexes.lookup(&home).is_none_or(|whole| !whole.complete) {
        let parts = engine
            .indexes
            .loaded(&home)
            .into_iter()
            .map(|part| part.index)
            .collect();
        if let Ok(reply) = resolve_in(&call, Some(parts), request.handles.clone()).await {
            return Ok(reply);
        }
    }
    engine.warm(shard, &call.tenant).await?;
    resolve_in(&call, None, request.handles).await
}

/// Looks in these indexes, or else in the tenant's.
async fn resolve_in(
    call: &Call,
    parts: Option<Vec<Arc<RwLock<TenantIndex>>>>,
    handles: Vec<u64>,
) -> Result<ResolveHandlesReply, CallError> {
    let shard = call.shard;
    call.read(move |engine, rows| {
        let indexes = match parts {
            Some(parts) => parts,
            None => vec![engine.index(shard, rows.tenant())?],
        };
        let resolve = |handle: Handle| {
            let items: BTreeSet<Item> = indexes
                .iter()
                .flat_map(|index| index.read().with_handle(handle))
                .collect();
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
        let ids = handles.into_iter().map(Handle).map(resolve);
        Ok(ResolveHandlesReply {
            ids: ids.collect::<Result<_, _>>()?,
        })
    })
    .await
}
