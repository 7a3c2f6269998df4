//! delete_node: deletes memories and turns. Works on a full disk, too.

use std::sync::Arc;

use waggle_domain::base::id::TurnId;
use waggle_domain::state::command::TenantCommand;
use waggle_domain::state::outcome::{Outcome, Rejection};
use waggle_proto::wire::{self, DeleteMemoryReply, DeleteMemoryRequest};

use super::forget::Reason;
use crate::call::{Call, ReadAccess};
use crate::engine::Engine;
use crate::error::CallError;

pub(super) async fn handle(engine: &Arc<Engine>, request: DeleteMemoryRequest) -> Result<DeleteMemoryReply, CallError> {
    let call = Call::new(engine, request.context)?;
    let id = wire::memory_id("node_id", &request.id)?;
    let mut named = vec![id];
    for other in &request.also {
        named.push(wire::memory_id("also", other)?);
    }
    // Every call of `/mcp/agent` goes this way, and so does any other that gives a reason.
    if request.forgets {
        super::forget::check_quote(Some(&request.request))?;
        let reason = if request.is_correction {
            Reason::WrongOrOutdated
        } else {
            Reason::AskedToForget(request.request)
        };
        return Box::pin(super::forget::handle(&call, named, reason)).await;
    }
    call.linearize().await?;
    let reader = call.with_access(ReadAccess::ItemNamedById);
    let found = reader.read_few(move |_, rows| {
        let turn = rows.turn_row(TurnId::from_bytes(id.bytes()));
        Ok((rows.resolved(id).map(|memory| memory.version), turn.is_some()))
    });
    let (version, is_turn) = found.await?;
    if is_turn || named.len() > 1 {
        if let Some(current) =
            version.filter(|current| request.expected_version.is_some_and(|expected| expected != *current))
        {
            return Err(Rejection::VersionConflict { current }.into());
        }
        return Box::pin(super::forget::handle(&call, named, Reason::Unstated)).await;
    }
    // A retry of a turn's deletion finds no turn.
    if version.is_none() && call.first_outcome().await? == Some(Outcome::Done) {
        return Box::pin(super::forget::handle(&call, named, Reason::Unstated)).await;
    }
    Box::pin(super::forget::hide_repetitions(&call, id)).await?;
    let written = call
        .propose_always(TenantCommand::DeleteMemory {
            tenant: call.tenant.clone(),
            id,
            expected_version: request.expected_version,
        })
        .await?;
    let Outcome::Deleted {
        id,
        deleted,
        label,
        deleted_links,
        turns_kept,
        receipt,
    } = written.outcome
    else {
        return Err(CallError::halted(
            "delete a memory",
            &"the outcome is of another command",
        ));
    };
    Ok(DeleteMemoryReply {
        id: id.bytes().to_vec(),
        label,
        deleted,
        deleted_links,
        turns_kept,
        receipt,
        forgotten: None,
        also_deleted: Vec::new(),
        batch: None,
    })
}
