//! delete_node: delete one memory. Works on a full disk, too.

use std::sync::Arc;

use waggle_domain::state::command::Command;
use waggle_domain::state::outcome::Outcome;
use waggle_proto::wire::{self, DeleteMemoryReply, DeleteMemoryRequest};

use super::forget::Reason;
use crate::call::Call;
use crate::engine::Engine;
use crate::error::CallError;

pub(super) async fn handle(engine: &Arc<Engine>, request: DeleteMemoryRequest) -> Result<DeleteMemoryReply, CallError> {
    let call = Call::new(engine, request.context)?;
    let id = wire::memory_id("node_id", &request.id)?;
    if request.forgets {
        let mut named = vec![id];
        for other in &request.also {
            named.push(wire::memory_id("also", other)?);
        }
        super::forget::check_quote(Some(&request.request))?;
        let reason = if request.is_correction {
            Reason::WrongOrOutdated
        } else {
            Reason::AskedToForget(request.request)
        };
        return Box::pin(super::forget::handle(&call, named, reason)).await;
    }
    Box::pin(super::forget::hide_repetitions(&call, id)).await?;
    let written = call
        .propose_always(Command::DeleteMemory {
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
    })
}
