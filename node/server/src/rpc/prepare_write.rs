//! The namespace, policy and redacted text of a write, for the hooks of a gateway.

use std::sync::Arc;

use waggle_domain::base::scope::namespace_of;
use waggle_proto::wire::{PrepareWriteReply, PrepareWriteRequest};

use crate::call::Call;
use crate::engine::Engine;
use crate::error::CallError;
use crate::guards::redaction::{self, Redactable as _};

pub(super) async fn handle(engine: &Arc<Engine>, request: PrepareWriteRequest) -> Result<PrepareWriteReply, CallError> {
    let call = Call::new(engine, request.context)?;
    let mut write = request.write.unwrap_or_default();
    let Some((_, target)) = write.destination()? else {
        return Err(CallError::invalid("write", "is missing"));
    };
    let policies = redaction::policies(&call).await?;
    let mut projects = redaction::projects(&call, target.clone()).await?;
    if projects.is_empty() {
        // A deposed leader does not know new memories, and its answer would make the gateway skip the hooks.
        call.linearize().await?;
        projects = redaction::projects(&call, target).await?;
    }
    let namespace = projects
        .first()
        .map(|project| namespace_of(project))
        .unwrap_or_default();
    let project = projects.first().cloned().unwrap_or_default();
    let auto_extract = policies.settings.number("transcripts.auto_extract", &namespace) == Some(1);
    let holds = policies.held_as(&project).is_some();
    let mut masked = 0;
    if request.redact {
        (write, masked) = redaction::redact(&call, policies, projects, write).await?;
    }
    Ok(PrepareWriteReply {
        write: Some(write),
        namespace,
        project,
        auto_extract,
        holds,
        is_masked: masked > 0,
    })
}
