//! Undoes a merge: turns one alias of a memory into a memory of its own.

use std::sync::Arc;

use waggle_domain::state::command::{SplitAlias, TenantCommand};
use waggle_domain::state::outcome::Outcome;
use waggle_proto::wire::{self, SplitAliasReply, SplitAliasRequest};

use super::store_memory::{CONTENT_BYTES_MAX, check_text};
use super::views;
use crate::call::Call;
use crate::engine::Engine;
use crate::error::CallError;
use crate::plan;

pub(super) async fn handle(engine: &Arc<Engine>, request: SplitAliasRequest) -> Result<SplitAliasReply, CallError> {
    let call = Call::new(engine, request.context)?;
    let id = wire::memory_id("node_id", &request.id)?;
    let alias = request.alias;
    check_text("alias", &alias, CONTENT_BYTES_MAX)?;
    call.linearize().await?;
    let planned = call
        .read(move |_, rows| Ok(SplitAlias::plan(rows, id, &alias, plan::new_memory_id())))
        .await?;
    let outcome = match planned {
        Some(command) => {
            call.propose(TenantCommand::SplitAlias(Box::new(command)))
                .await?
                .outcome
        }
        // A retry no longer finds the alias.
        None => call
            .first_outcome()
            .await?
            .ok_or_else(|| CallError::not_found("alias of memory", &id.to_string()))?,
    };
    let Outcome::Updated { id, .. } = outcome else {
        return Err(CallError::halted(
            "split an alias",
            &"the outcome is of another command",
        ));
    };
    call.read(move |engine, rows| {
        Ok(SplitAliasReply {
            memory: Some(views::full_or_deleted(rows, id, engine.now(rows))),
        })
    })
    .await
}
