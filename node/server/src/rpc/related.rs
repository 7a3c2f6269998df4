//! get_related: the neighbourhood of a memory, strongest first.

use std::sync::Arc;

use waggle_config::limits::NODES_MAX;
use waggle_domain::base::id::MemoryId;
use waggle_domain::graph::memory::Memory;
use waggle_domain::state::tables::typed::TenantRows;
use waggle_proto::wire::{self, RelatedNode, RelatedReply, RelatedRequest};
use waggle_recall::graph::{Projects, Reached, Walk};

use super::views;
use crate::call::Call;
use crate::engine::Engine;
use crate::error::CallError;

/// Deepest walk.
const DEPTH_MAX: u32 = waggle_config::limits::DEPTH_MAX as u32;

pub(super) async fn handle(engine: &Arc<Engine>, request: RelatedRequest) -> Result<RelatedReply, CallError> {
    let call = Call::new(engine, request.context.clone())?;
    let id = wire::memory_id("node_id", &request.id)?;
    call.linearize().await?;
    // One memory is a few rows; a walk may be thousands.
    if request.max_depth == 0 {
        call.read_few(move |engine, rows| answer(engine, rows, &request, id))
            .await
    } else {
        call.read(move |engine, rows| answer(engine, rows, &request, id)).await
    }
}

fn answer(
    engine: &Engine,
    rows: TenantRows<'_>,
    request: &RelatedRequest,
    id: MemoryId,
) -> Result<RelatedReply, CallError> {
    let limit = usize::try_from(request.limit).unwrap_or(NODES_MAX).clamp(1, NODES_MAX);
    let now = engine.now(rows);
    let start = rows
        .resolved(id)
        .ok_or_else(|| CallError::not_found("memory", &id.to_string()))?;
    let start_id = start.id;
    let walk = Walk {
        depth_max: request.max_depth.min(DEPTH_MAX),
        closed_too: request.include_invalidated,
        scheduled_too: request.include_invalidated,
        now,
        projects: Projects::of(&start),
        may_cross: true,
    };
    let mut reached = vec![Reached {
        depth: 0,
        via: None,
        path: Vec::new(),
        strength_millionths: 1_000_000,
        memory: start,
    }];
    reached.extend(walk.from(rows, &[start_id]));
    let more = reached.len() > limit || views::has_more_links(rows, &reached[0].memory, views::LINKS_READ_MAX);
    reached.truncate(limit);
    let memories: Vec<Memory> = reached.iter().map(|reached| reached.memory.clone()).collect();
    let nodes = reached
        .iter()
        .map(|reached| RelatedNode {
            memory: Some(views::brief(rows, &reached.memory, now).0),
            depth: reached.depth,
            via_link_id: reached.via.map(|link| link.bytes().to_vec()).unwrap_or_default(),
            strength_thousandths: u32::try_from(reached.strength_millionths / 1_000).unwrap_or(u32::MAX),
        })
        .collect();
    Ok(RelatedReply {
        nodes,
        links: views::links_among(rows, &memories),
        more,
    })
}
