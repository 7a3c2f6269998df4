//! Which memories answers have shown: counted once a day for each, so most calls write nothing.

use std::sync::Arc;

use waggle_domain::base::id::MemoryId;
use waggle_domain::state::command::{NoteUse, TenantCommand};
use waggle_domain::state::outcome::Outcome;
use waggle_proto::wire::{self, NoteUseReply, NoteUseRequest};

use crate::call::{Call, ReadAccess};
use crate::engine::Engine;
use crate::error::CallError;

pub(super) async fn handle(engine: &Arc<Engine>, request: NoteUseRequest) -> Result<NoteUseReply, CallError> {
    let call = Call::new(engine, request.context)?.with_access(ReadAccess::Upkeep);
    if request.memories.len() > NoteUse::MEMORIES_MAX {
        let why = format!("{} ids; at most {}", request.memories.len(), NoteUse::MEMORIES_MAX);
        return Err(CallError::invalid("memories", why));
    }
    let given = request.memories.iter().map(|id| wire::memory_id("memories", id));
    let given: Vec<MemoryId> = given.collect::<Result<_, _>>()?;
    // Only the leader goes on: what a replica that lags takes for new is old.
    call.linearize().await?;
    let day = engine.clock.wall().day();
    let memories = call
        .read(move |_, rows| {
            let new = |id: &MemoryId| {
                let memory = rows.resolved(*id)?;
                let usage = rows.usage(memory.id);
                (usage.on(day) != usage).then_some(memory.id)
            };
            Ok(given.iter().filter_map(new).collect::<Vec<_>>())
        })
        .await?;
    if memories.is_empty() {
        return Ok(NoteUseReply {});
    }
    let command = TenantCommand::NoteUse(NoteUse {
        tenant: call.tenant.clone(),
        day,
        memories,
    });
    match call.without_request().propose(command).await?.outcome {
        Outcome::Done => Ok(NoteUseReply {}),
        _ => Err(CallError::halted("note use", &"the outcome is of another command")),
    }
}
