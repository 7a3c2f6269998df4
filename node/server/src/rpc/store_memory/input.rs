//! Turns a request into the memory to store: its checks, its tags and its ID.

use waggle_config::limits::SOURCE_PROMPT_BYTES_MAX;
use waggle_domain::base::id::MemoryId;
use waggle_domain::base::kind::Kind;
use waggle_domain::base::scope::Scope;
use waggle_domain::base::time::Millis;
use waggle_domain::graph::attributes::MemoryAttributes;
use waggle_domain::graph::attributes::facts::LineFacts;
use waggle_domain::state::command::NewMemory;
use waggle_language::deleted::{is_deleted, unused_id};
use waggle_proto::wire::{self, StoreMemoryRequest};

use super::{CONTENT_BYTES_MAX, LABEL_BYTES_MAX, check_text, checked_metadata, kind_of};
use crate::call::Call;
use crate::error::CallError;
use crate::plan;
use crate::rpc::{lines, tags};

/// Makes the checks that need no read. Returns the memory's kind.
pub(super) fn check(request: &StoreMemoryRequest) -> Result<Kind, CallError> {
    check_text("label", &request.label, LABEL_BYTES_MAX)?;
    check_text("content", &request.content, CONTENT_BYTES_MAX)?;
    if request.source_prompt.len() > SOURCE_PROMPT_BYTES_MAX {
        return Err(CallError::invalid(
            "source_prompt",
            format!("at most {SOURCE_PROMPT_BYTES_MAX} bytes"),
        ));
    }
    kind_of(request.kind)
}

/// Moves the memory's fields out of the request. Also returns the attributes that the caller gave it.
pub(super) async fn take_memory(
    call: &Call,
    scope: &Scope,
    kind: Kind,
    may_follow_prompt: bool,
    request: &mut StoreMemoryRequest,
) -> Result<(plan::Given, MemoryAttributes), CallError> {
    let mut tags = tags::of_new(std::mem::take(&mut request.tags), request.attributes.take())?;
    let facts = LineFacts::take_from_caller(&mut tags);
    tags.extend(facts.entries(&request.label, &request.content));
    let attributes = MemoryAttributes::from_tags(&tags);
    // A note is about the branch that its writer works on, whereas a rule holds on every branch.
    if may_follow_prompt && !attributes.is_binding(kind) && attributes.branch().is_none() {
        let branch = Box::pin(lines::recent_branch(call, scope.clone())).await;
        tags.extend(
            MemoryAttributes::default()
                .on_branch(&branch.unwrap_or_default())
                .to_tags(),
        );
    }
    let given = plan::Given {
        label: std::mem::take(&mut request.label),
        content: std::mem::take(&mut request.content),
        kind,
        tags,
        source_prompt: std::mem::take(&mut request.source_prompt),
        metadata: checked_metadata(std::mem::take(&mut request.metadata))?,
        valid_from: request.valid_from.map(Millis),
        valid_to: request.valid_to.map(Millis),
    };
    Ok((given, attributes))
}

/// The ID to store the memory under. An imported note asks for a stable one, and gets `None` if that note was deleted.
pub(super) async fn id_for(
    call: &Call,
    scope: &Scope,
    memory: &NewMemory,
    stable_id: &[u8],
) -> Result<Option<MemoryId>, CallError> {
    if stable_id.is_empty() {
        return Ok(Some(memory.id));
    }
    let stable = wire::memory_id("stable_id", stable_id)?;
    let fresh = memory.id;
    let project_key = scope.project_key();
    let statement = memory.statement.clone();
    let reader = call.for_deletion_check(&scope.project).await?;
    let unused = reader.read(move |_, rows| {
        Ok(unused_id(rows, stable, fresh).filter(|_| !is_deleted(rows, &project_key, &statement)))
    });
    unused.await
}
