//! Erases one link. Works on a full disk, too.

use std::sync::Arc;

use waggle_domain::cluster::meta::ShardId;
use waggle_domain::state::command::TenantCommand;
use waggle_domain::state::outcome::Outcome;
use waggle_proto::wire::{self, DeleteLinkReply, DeleteLinkRequest};

use crate::call::Call;
use crate::engine::Engine;
use crate::error::CallError;

/// Gives the shard that was written to as well.
pub(super) async fn handle(
    engine: &Arc<Engine>,
    request: DeleteLinkRequest,
) -> Result<(ShardId, DeleteLinkReply), CallError> {
    let call = Call::new(engine, request.context)?;
    let id = wire::link_id("edge_id", &request.id)?;
    let written = call
        .propose_always(TenantCommand::DeleteLink {
            tenant: call.tenant.clone(),
            id,
            expected_version: request.expected_version,
        })
        .await?;
    match written.outcome {
        Outcome::LinkDeleted { deleted, .. } => Ok((call.shard, DeleteLinkReply { deleted })),
        _ => Err(CallError::halted("delete a link", &"the outcome is of another command")),
    }
}
