//! Changes a line's scope. A memory never leaves its project, because permissions, peers and indexes go by that. The line is
//! therefore stored again with a link to its original, which keeps the evidence and the earlier versions for their readers.

use waggle_domain::base::id::MemoryId;
use waggle_domain::base::owner::person_of;
use waggle_domain::base::scope::Scope;
use waggle_domain::governance::permissions::Right;
use waggle_domain::graph::attributes::facts::LineFacts;
use waggle_domain::graph::attributes::{Annotated, Provenance, tags};
use waggle_domain::graph::memory::State;
use waggle_domain::query::line::LineState;
use waggle_domain::state::command::NewMemory;
use waggle_domain::state::outcome::Rejection;
use waggle_proto::wire::{self, StoreMemoryReply, StoreMemoryRequest};

use super::input::Draft;

use crate::call::Call;
use crate::error::CallError;

pub(super) async fn handle(
    call: &Call,
    scope: Scope,
    mut request: StoreMemoryRequest,
) -> Result<StoreMemoryReply, CallError> {
    let mut draft = Draft::of(call, scope, &mut request).await?;
    let original = wire::memory_id("node_id", &request.copy_of)?;
    draft.continued = prepare(call, &draft.scope, original, request.copied_version, &mut draft.memory).await?;
    draft.is_copy = true;
    super::store(call, draft, request).await
}

/// Gives `copy` what it keeps of its original. Returns the original if the copy is to stand for it.
async fn prepare(
    call: &Call,
    scope: &Scope,
    id: MemoryId,
    version: u32,
    copy: &mut NewMemory,
) -> Result<Option<MemoryId>, CallError> {
    call.linearize().await?;
    if call.first_outcome().await?.is_some() {
        // The proposal repeats that outcome, and the first attempt may have ended the original.
        return Ok(None);
    }
    let found = call.read_few(move |engine, rows| {
        let original = rows
            .resolved(id)
            .ok_or_else(|| CallError::not_found("memory", &id.to_string()))?;
        if original.version != version {
            return Err(Rejection::VersionConflict {
                current: original.version,
            }
            .into());
        }
        if original.state_at(engine.now(rows)) == State::Closed {
            let why = "this memory has ended; bring it back first, with `reopen` or `waggle page restore`";
            return Err(CallError::invalid("node_id", why));
        }
        let line = rows.line(&original);
        let mut facts = LineFacts::for_copy(&original);
        facts.writer = line.editor();
        facts.copied_writer = Some(line.content_writer());
        Ok((facts, line.state(), original))
    });
    let (mut facts, state, original) = found.await?;

    let is_personal = person_of(&scope.project_key()).is_some();
    let view = call.current_view().await?;
    let may_write = view.is_none_or(|view| view.allows_project(Right::Write, &original.scope.project));
    if !is_personal && !may_write {
        let why = "only somebody who may write to a line's project can apply it to every repository";
        return Err(CallError::rejected("authorization_failed", why));
    }

    let attributes = &original.attributes;
    let is_typed =
        !attributes.has(Provenance::Curated) && !attributes.has(Provenance::Pasted) && !attributes.is_only_assistants();
    let is_own = call.is_own(&original.author);
    if facts.writer.is_none() && is_typed && !is_own {
        facts.writer = Some(original.author.clone());
    }
    copy.tags.extend(tags::for_copy(&original.stored_tags()));
    copy.tags.extend(facts.entries(&copy.label, &copy.content));
    copy.valid_to = original.valid_to;
    copy.valid_from = Some(original.valid_from).filter(|start| *start > call.engine.clock.wall());

    // A personal copy settles only its owner's own suggestion. Colleagues keep everything else.
    let stands_for_it = !is_personal
        || (is_own
            && may_write
            && (state == LineState::Suggested || person_of(&original.scope.project_key()).is_some()));
    Ok(stands_for_it.then_some(original.id))
}
