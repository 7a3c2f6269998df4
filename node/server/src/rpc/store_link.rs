//! store_edge: a link that somebody draws.

use std::sync::Arc;

use waggle_domain::base::kind::Relationship;
use waggle_domain::state::command::{StoreLink, TenantCommand};
use waggle_domain::state::outcome::Outcome;
use waggle_proto::wire::{self, StoreLinkReply, StoreLinkRequest};

use super::views;
use crate::call::Call;
use crate::engine::Engine;
use crate::error::CallError;
use crate::plan;

pub(super) async fn handle(engine: &Arc<Engine>, request: StoreLinkRequest) -> Result<StoreLinkReply, CallError> {
    let call = Call::new(engine, request.context)?;
    let relationship = u8::try_from(request.relationship)
        .ok()
        .and_then(Relationship::from_number)
        .ok_or_else(|| {
            CallError::invalid(
                "relationship",
                format!("{} is not a relationship", request.relationship),
            )
        })?;
    if request.weight_thousandths > 1_000 {
        return Err(CallError::invalid("weight", "must be between 0 and 1"));
    }
    let command = StoreLink {
        tenant: call.tenant.clone(),
        id: plan::new_link_id(),
        source: wire::memory_id("source_id", &request.source)?,
        target: wire::memory_id("target_id", &request.target)?,
        relationship,
        weight_thousandths: request.weight_thousandths,
    };
    let written = call.propose(TenantCommand::StoreLink(command)).await?;
    let Outcome::LinkStored { id, created } = written.outcome else {
        return Err(CallError::halted("store a link", &"the outcome is of another command"));
    };
    call.read_few(move |_, rows| {
        Ok(StoreLinkReply {
            link: Some(views::link_or_deleted(rows, id)),
            created,
        })
    })
    .await
}
