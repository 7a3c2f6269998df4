//! Finds the ids that short handles stand for.

use std::collections::BTreeSet;
use std::sync::Arc;

use parking_lot::RwLock;
use waggle_config::limits::IDS_PER_CALL_MAX;
use waggle_domain::base::handle::Handle;
use waggle_domain::base::id::Item;
use waggle_domain::base::scope::name_key;
use waggle_domain::graph::episode::without_recalled;
use waggle_domain::state::tables::typed::TenantRows;
use waggle_language::passage::PassageFinder;
use waggle_proto::wire::{self, ResolveHandlesReply, ResolveHandlesRequest};
use waggle_recall::index::TenantIndex;

use super::views;
use crate::call::{Call, ReadAccess};
use crate::engine::Engine;
use crate::engine::indexes::Reach;
use crate::error::CallError;

/// A list of ids, and the few other id fields of a call.
const HANDLES_MAX: usize = IDS_PER_CALL_MAX + 4;
const EXCERPT_BYTES: usize = 700;

pub(super) async fn handle(
    engine: &Arc<Engine>,
    request: ResolveHandlesRequest,
) -> Result<ResolveHandlesReply, CallError> {
    let call = Call::new(engine, request.context)?;
    if request.handles.len() > HANDLES_MAX {
        return Err(CallError::invalid("handles", format!("at most {HANDLES_MAX}")));
    }
    call.linearize().await?;
    let handles: Vec<Handle> = request.handles.into_iter().map(Handle).collect();
    match request.recalled_in {
        Some(project) => recalled(&call, name_key(&project), handles).await,
        None if request.finds_removed => Box::pin(resolve_again(&call, handles)).await,
        None => match resolve(&call, handles.clone()).await {
            // The request is a repetition, and may have deleted or merged what it names.
            Err(error) if !error.is_transient() && matches!(call.first_outcome().await, Ok(Some(_))) => {
                Box::pin(resolve_again(&call, handles)).await
            }
            resolved => resolved,
        },
    }
}

fn items_in(indexes: &[Arc<RwLock<TenantIndex>>], handle: Handle) -> BTreeSet<Item> {
    indexes
        .iter()
        .flat_map(|index| index.read().with_handle(handle))
        .collect()
}

/// The rows hide what the caller may not read.
fn only_id(rows: TenantRows<'_>, handle: Handle, items: BTreeSet<Item>) -> Result<Vec<u8>, CallError> {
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
}

async fn resolve(call: &Call, handles: Vec<Handle>) -> Result<ResolveHandlesReply, CallError> {
    let cover = call.cover(Reach::Listing).await?;
    if !cover.is_divided {
        call.engine.warm(&cover).await?;
    }
    call.read(move |engine, rows| {
        let ids = |items: &dyn Fn(Handle) -> BTreeSet<Item>| {
            handles
                .iter()
                .map(|handle| only_id(rows, *handle, items(*handle)))
                .collect::<Result<Vec<_>, _>>()
        };
        let home = &cover.home;
        let ids = if !cover.is_divided {
            let index = [engine.index(&cover)?];
            ids(&|handle| items_in(&index, handle))?
        } else {
            // Without lookups, every ID would be read. A handle comes from a recent result, whose index is usually still loaded.
            let has_lookups = matches!(engine.database.lookups(home.shard, &home.tenant), Ok(Some(_)));
            let loaded = if has_lookups {
                Vec::new()
            } else {
                engine.indexes.loaded(home)
            };
            let loaded: Vec<_> = loaded.into_iter().map(|part| part.index).collect();
            ids(&|handle| items_in(&loaded, handle)).or_else(|_| {
                let all = engine.items_with_handles(home.shard, &home.tenant, &handles)?;
                ids(&|handle| {
                    all.iter()
                        .filter(|(own, _)| *own == handle)
                        .map(|(_, item)| *item)
                        .collect()
                })
            })?
        };
        Ok(ResolveHandlesReply {
            ids,
            ..Default::default()
        })
    })
    .await
}

/// Also finds removed items. That reads every record of a removal, which only an erasure or a repeated write is worth.
async fn resolve_again(call: &Call, handles: Vec<Handle>) -> Result<ResolveHandlesReply, CallError> {
    let wanted = handles.clone();
    let all = call.with_access(ReadAccess::WholeTenant);
    let removed = all.read(move |_, rows| Ok(rows.removed_with_handles(&wanted))).await?;
    let mut reply = ResolveHandlesReply::default();
    for handle in handles {
        match resolve(call, vec![handle]).await {
            Ok(live) => reply.ids.extend(live.ids),
            Err(error) => {
                let id = removed.iter().find(|id| Handle::of(*id) == handle).ok_or(error)?;
                reply.ids.push(id.to_vec());
            }
        }
    }
    Ok(reply)
}

/// Hooks recall from a project, and from the reader's preferences in all others.
async fn recalled(call: &Call, project_key: String, handles: Vec<Handle>) -> Result<ResolveHandlesReply, CallError> {
    let mut covers = vec![call.warm_for(Reach::of_search(&project_key)).await?];
    if covers[0].is_divided {
        covers.push(call.warm_for(Reach::Preferences).await?);
    }
    call.read(move |engine, rows| {
        let indexes = covers.iter().map(|cover| engine.index(cover));
        let (indexes, now) = (indexes.collect::<Result<Vec<_>, _>>()?, engine.now(rows));
        let mut reply = ResolveHandlesReply::default();
        let excerpt = |text: &str| PassageFinder::default().excerpt(text, EXCERPT_BYTES);
        for item in handles.into_iter().flat_map(|handle| items_in(&indexes, handle)) {
            match item {
                Item::Memory(id) => {
                    let Some(memory) = rows.memory(id) else { continue };
                    reply.ids.push(id.bytes().to_vec());
                    reply.nodes.push(wire::NodeHit {
                        memory: Some(views::brief(rows, &memory, now).0),
                        ..Default::default()
                    });
                }
                Item::Turn(id) => {
                    let Some(turn) = waggle_recall::turns::read(rows, id) else {
                        continue;
                    };
                    reply.ids.push(id.bytes().to_vec());
                    reply.turns.push(wire::TurnHit {
                        turn_id: id.bytes().to_vec(),
                        scope: Some(wire::scope(&turn.scope)),
                        turn_index: turn.turn_index,
                        role: u32::from(turn.role.number()),
                        text: excerpt(without_recalled(&turn.text)),
                        observed_at: turn.observed_at.0,
                        author: turn.author.0,
                        ..Default::default()
                    });
                }
            }
        }
        Ok(reply)
    })
    .await
}
