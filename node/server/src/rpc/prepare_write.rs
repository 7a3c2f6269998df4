//! The namespace, policy and redacted text of a write, for the hooks of a gateway.

use std::sync::Arc;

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
    let mut namespaces = redaction::namespaces(&call, target.clone()).await?;
    if namespaces.is_empty() {
        // A deposed leader does not know new memories, and its answer would make the gateway skip the hooks.
        call.linearize().await?;
        namespaces = redaction::namespaces(&call, target).await?;
    }
    let namespace = namespaces.first().cloned().unwrap_or_default();
    let auto_extract = policies.number("transcripts.auto_extract", &namespace) == Some(1);
    let holds = crate::guards::approvals::holds(&policies, &namespace);
    if request.redact {
        write = redaction::redact(&call, policies, namespaces, write).await?.0;
    }
    Ok(PrepareWriteReply {
        write: Some(write),
        namespace,
        auto_extract,
        holds,
    })
}
