//! canonicalize_node: merge memories into one by hand.

use std::sync::Arc;

use waggle_domain::state::command::{Canonicalize, TenantCommand};
use waggle_domain::state::outcome::Outcome;
use waggle_proto::wire::{self, CanonicalizeReply, CanonicalizeRequest};

use super::views;
use crate::call::Call;
use crate::engine::Engine;
use crate::error::CallError;

pub(super) async fn handle(engine: &Arc<Engine>, request: CanonicalizeRequest) -> Result<CanonicalizeReply, CallError> {
    let call = Call::new(engine, request.context)?;
    if request.ids.is_empty() || request.ids.len() > Canonicalize::MEMORIES_MAX {
        let why = format!("{} ids; 1 to {}", request.ids.len(), Canonicalize::MEMORIES_MAX);
        return Err(CallError::invalid("node_ids", why));
    }
    let memories = request.ids.iter().map(|id| wire::memory_id("node_ids", id));
    let command = Canonicalize {
        tenant: call.tenant.clone(),
        memories: memories.collect::<Result<_, _>>()?,
        canonical: wire::memory_id("canonical_id", &request.canonical)?,
    };
    let written = call.propose(TenantCommand::Canonicalize(command)).await?;
    let Outcome::Canonicalized(done) = written.outcome else {
        return Err(CallError::halted(
            "merge memories",
            &"the outcome is of another command",
        ));
    };
    call.read(move |engine, rows| {
        let id = rows.resolved(done.id).map_or(done.id, |memory| memory.id);
        Ok(CanonicalizeReply {
            memory: Some(views::full_or_deleted(rows, id, engine.now(rows))),
            merged: done.merged.iter().map(|id| id.bytes().to_vec()).collect(),
            links_moved: done.links_moved,
            links_dropped: done.links_dropped,
            aliases_added: done.aliases_added,
        })
    })
    .await
}
