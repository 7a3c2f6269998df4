//! Moves pages to the trash, from which they return if their files do.

use std::sync::Arc;

use waggle_documents::{Inventory, removals};
use waggle_proto::wire::{RemovePagesReply, RemovePagesRequest};

use crate::call::Call;
use crate::engine::Engine;
use crate::error::CallError;

pub(in crate::rpc) async fn handle(
    engine: &Arc<Engine>,
    request: RemovePagesRequest,
) -> Result<RemovePagesReply, CallError> {
    let call = Call::new(engine, request.context)?;
    let source = super::source_of(request.source)?;
    let mut lock = super::begin_write(&call, &source).await?;
    super::require_reading(&call, &source).await?;
    let commands = call.read(move |_, rows| Ok(removals(rows, &Inventory::sections_of(rows, &source, &request.pages))));
    let mut reply = RemovePagesReply {
        sections: 0,
        batch: request.batch,
    };
    for command in commands.await? {
        let count = u32::try_from(command.removed.len()).unwrap_or(u32::MAX);
        let proposed = lock
            .cover(Box::pin(super::propose(&call, command, &mut reply.batch)))
            .await;
        proposed.map_err(|error| {
            if reply.sections > 0 {
                error.after_a_part()
            } else {
                error
            }
        })?;
        reply.sections += count;
    }
    Ok(reply)
}
