//! resolve_conflict: settle a contradiction or an update.

use std::sync::Arc;

use waggle_config::limits::NOTE_BYTES_MAX;
use waggle_domain::base::time::Millis;
use waggle_domain::state::command::{ResolveConflict, TenantCommand};
use waggle_domain::state::outcome::Outcome;
use waggle_proto::wire::{self, ResolveConflictReply, ResolveConflictRequest};

use super::views;
use crate::call::Call;
use crate::engine::Engine;
use crate::error::CallError;

pub(super) async fn handle(
    engine: &Arc<Engine>,
    request: ResolveConflictRequest,
) -> Result<ResolveConflictReply, CallError> {
    let call = Call::new(engine, request.context)?;
    if request.note.len() > NOTE_BYTES_MAX {
        return Err(CallError::invalid(
            "resolution_note",
            format!("at most {NOTE_BYTES_MAX} bytes"),
        ));
    }
    let command = ResolveConflict {
        tenant: call.tenant.clone(),
        link: wire::link_id("edge_id", &request.link_id)?,
        winner: wire::optional_memory_id("winner", &request.winner)?,
        note: request.note,
        valid_to: request.valid_to.map(Millis),
    };
    let written = call.propose(TenantCommand::ResolveConflict(command)).await?;
    let Outcome::ConflictResolved { id } = written.outcome else {
        return Err(CallError::halted(
            "resolve a conflict",
            &"the outcome is of another command",
        ));
    };
    call.read(move |engine, rows| {
        let now = engine.now(rows);
        let ends = rows.link(id).map(|link| (link.source, link.target));
        let end = |memory| rows.memory(memory).map(|memory| views::full(rows, &memory, now));
        Ok(ResolveConflictReply {
            link: Some(views::link_or_deleted(rows, id)),
            source: ends.and_then(|(source, _)| end(source)),
            target: ends.and_then(|(_, target)| end(target)),
        })
    })
    .await
}
