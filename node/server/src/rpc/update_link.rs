//! Another weight for one link.

use std::sync::Arc;

use waggle_domain::state::command::{TenantCommand, UpdateLink};
use waggle_domain::state::outcome::Outcome;
use waggle_proto::wire::{self, UpdateLinkReply, UpdateLinkRequest};

use super::views;
use crate::call::Call;
use crate::engine::Engine;
use crate::error::CallError;

pub(super) async fn handle(engine: &Arc<Engine>, request: UpdateLinkRequest) -> Result<UpdateLinkReply, CallError> {
    let call = Call::new(engine, request.context)?;
    if request.weight_thousandths > 1_000 {
        return Err(CallError::invalid("weight", "must be between 0 and 1"));
    }
    let command = UpdateLink {
        tenant: call.tenant.clone(),
        id: wire::link_id("edge_id", &request.id)?,
        expected_version: request.expected_version,
        weight_thousandths: request.weight_thousandths,
    };
    let written = call.propose(TenantCommand::UpdateLink(command)).await?;
    let Outcome::LinkStored { id, .. } = written.outcome else {
        return Err(CallError::halted("change a link", &"the outcome is of another command"));
    };
    call.read_few(move |_, rows| {
        Ok(UpdateLinkReply {
            link: Some(views::link_or_deleted(rows, id)),
        })
    })
    .await
}
