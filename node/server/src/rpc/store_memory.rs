//! store_node: one memory as the caller gives it. Moving and copying a note arrive in the same message, and have their own handlers.

pub(super) mod compare;
mod copy;
mod input;
mod relocate;
mod reply;
pub(super) mod supersede;

use std::sync::Arc;

use waggle_config::limits::METADATA_BYTES_MAX;
use waggle_domain::base::format::FormatVersion;
use waggle_domain::base::id::MemoryId;
use waggle_domain::base::kind::{Kind, Origin};
use waggle_domain::base::scope::Scope;
pub(crate) use waggle_domain::base::scope::namespace_of;

use waggle_domain::base::time::Millis;

use waggle_domain::graph::memory::{Vector, VectorDraft};
use waggle_domain::state::command::{NewMemory, NewTurn, Remember};
use waggle_domain::state::outcome::{Outcome, Remembered, StoredMemory};

use waggle_domain::state::tables::typed::TenantRows;
use waggle_proto::wire::{self, PossibleDuplicate, StoreMemoryReply, StoreMemoryRequest};
use waggle_recall::briefing::Effort;

use super::project_lock::ProjectLock;

use super::{lines, prompt_links, transcripts, views};
use crate::call::Call;
use crate::engine::Engine;
use crate::engine::embed::passages;
use crate::error::CallError;
use crate::plan::{self, Near};
use input::Draft;
use reply::CommittedWrite;

/// Longest label in bytes.
pub(super) const LABEL_BYTES_MAX: usize = waggle_config::limits::LABEL_BYTES_MAX;
/// Longest content in bytes.
pub(super) const CONTENT_BYTES_MAX: usize = waggle_config::limits::CONTENT_BYTES_MAX;

pub(super) async fn handle(
    engine: &Arc<Engine>,
    mut request: StoreMemoryRequest,
) -> Result<StoreMemoryReply, CallError> {
    let call = Call::new(engine, request.context.take())?;
    call.check_leads()?;
    let scope = wire::scope_of(request.scope.take())?;
    if request.moves {
        return Box::pin(relocate::handle(&call, &scope.project, &request)).await;
    }
    if !request.copy_of.is_empty() {
        return Box::pin(copy::handle(&call, scope, request)).await;
    }
    let draft = Draft::of(&call, scope, &mut request).await?;
    store(&call, draft, request).await
}

/// Compares a draft with what is stored, writes it, and tells its writer.
async fn store(call: &Call, draft: Draft, mut request: StoreMemoryRequest) -> Result<StoreMemoryReply, CallError> {
    let Draft {
        scope,
        mut memory,
        attributes,
        compared,
        meaning,
        replaced,
        continued,
        is_copy,
        may_follow_prompt,
        now,
    } = draft;
    let is_binding = attributes.is_binding(memory.kind);
    let Some(id) = input::id_for(call, &scope, &memory, &request.stable_id).await? else {
        return Ok(StoreMemoryReply::default());
    };
    memory.id = id;
    if call.is_agent {
        Box::pin(supersede::refuse_if_retired(call, &scope, &memory.statement, &replaced)).await?;
    }
    let span = (request.span_start, request.span_end);
    let turns = transcripts::attach(&mut memory, request.transcript.take(), span, now)?;

    // Compare it with what is stored.
    let comparison = compare::Comparison {
        project_key: scope.project_key(),
        vector: compared,
        observed_at: now,
        finds_repeats: !attributes.is_document(),
        confirms_suggestions: !is_copy,
    };
    let (memory, (near, neighbours)) = Box::pin(comparison.run(call, memory)).await?;
    let memories = vec![memory];

    // Write it, and close what it replaces.
    let predecessors = [replaced.as_slice(), continued.as_slice()].concat();
    let mut lock = None;
    let mut statement = None;
    if !replaced.is_empty() {
        // Apply refuses a rival from format 10 on. Until an upgrade is finalised, only this check does.
        if call.engine.placement.load().format < FormatVersion::TENTH {
            lock = Some(ProjectLock::take(call, &scope.project).await?);
        }
        // A retry gets its first outcome, whatever has happened since.
        statement = memories.first().map(|new| new.statement.clone());
        if matches!(call.first_outcome().await, Ok(None))
            && let Some(refusal) = Box::pin(supersede::lost_race(call, &replaced, statement.clone())).await?
        {
            return Ok(refusal);
        }
    }
    let proposal = Box::pin(propose(call, &scope, turns, memories, &predecessors));
    let proposed = match lock {
        Some(mut lock) => lock.cover(proposal).await,
        None => proposal.await,
    };
    let remembered = match proposed {
        Err(error) if error.is_version_conflict() => {
            return Box::pin(supersede::lost_race(call, &replaced, statement))
                .await?
                .ok_or(error);
        }
        proposed => proposed?,
    };
    let stored_id = remembered.memories.first().map(|stored| stored.id);
    let superseded = match stored_id {
        Some(id) => supersede::close(call, id, replaced.clone(), None).await?,
        None => Vec::new(),
    };
    let possibly_outdated = supersede::possibly_outdated(call, &remembered.memories, neighbours).await;
    let mut privacy = super::forget::Privacy::default();
    if let Some(id) = stored_id.filter(|_| may_follow_prompt) {
        Box::pin(prompt_links::after_rule(call, &scope, id, now)).await;
    }
    if let Some(id) = stored_id.filter(|_| super::forget::may_hide(call, request.request.as_deref())) {
        let hidden = Box::pin(super::forget::after_note(
            call,
            id,
            &scope.project,
            request.request.as_deref(),
        ))
        .await;
        privacy = hidden.map_err(CallError::after_a_part)?;
    }

    // Tell the writer.
    let mut write = CommittedWrite {
        scope,
        remembered,
        replaced,
        superseded,
        near,
        possibly_outdated,
        privacy,
        nearest: Some(lines::Neighbours::default()),
    };
    if request.lists_nearest {
        let effort = if request.waits_for_nearest || is_binding {
            Effort::Thorough
        } else {
            Effort::Quick
        };
        write.list_nearest(call, meaning, effort).await;
    }
    call.read_few(move |engine, rows| Ok(write.reply(rows, engine.now(rows))))
        .await
}

async fn propose(
    call: &Call,
    scope: &Scope,
    turns: Vec<NewTurn>,
    memories: Vec<NewMemory>,
    predecessors: &[MemoryId],
) -> Result<Box<Remembered>, CallError> {
    let remember = Remember {
        tenant: call.tenant.clone(),
        namespace: namespace_of(&scope.project),
        scope: scope.clone(),
        origin: Origin::Manual,
        pair: plan::new_pair_id(),
        turns,
        memories,
        links: Vec::new(),
    };
    let command = supersede::command(remember, predecessors);
    match call.propose(command).await?.outcome {
        Outcome::Remembered(remembered) => Ok(remembered),
        _ => Err(CallError::halted(
            "store a memory",
            &"the outcome is of another command",
        )),
    }
}

/// What a new memory is compared by.
#[derive(Clone)]
struct Meaning {
    text: String,
    vector: Option<Vector>,
    is_late: bool,
}

impl Meaning {
    fn new(label: &str, content: &str, draft: &VectorDraft) -> Self {
        Self {
            text: passages::meaning_of(label, content),
            vector: match draft {
                VectorDraft::Ready(vector) => Some(vector.clone()),
                VectorDraft::Pending | VectorDraft::None => None,
            },
            is_late: *draft == VectorDraft::Pending,
        }
    }

    /// Waits once for a vector that the write itself goes without.
    async fn complete(&mut self, call: &Call) {
        if std::mem::take(&mut self.is_late) {
            self.vector = Box::pin(lines::wait_for_vector(call, self.text.clone())).await;
        }
    }
}

pub(super) fn possible(near: &Near) -> PossibleDuplicate {
    PossibleDuplicate {
        id: near.memory.id.bytes().to_vec(),
        label: near.memory.label.clone(),
        similarity_thousandths: near.similarity_thousandths,
    }
}

/// What became of one memory of a Remember, with the memory as it is now.
pub(super) fn stored_view(rows: TenantRows<'_>, stored: &StoredMemory, now: Millis) -> Option<wire::StoredMemory> {
    Some(wire::StoredMemory {
        memory: Some(views::full_or_deleted(rows, stored.id, now)),
        created: stored.merged.is_none(),
        dedup_reason: stored.merged.map(|reason| reason.word().to_owned()).unwrap_or_default(),
        similarity_thousandths: stored.similarity_thousandths,
        alias_added: stored.alias_added,
        aliases_full: stored.aliases_full,
    })
}

pub(super) fn kind_of(number: u32) -> Result<Kind, CallError> {
    u8::try_from(number)
        .ok()
        .and_then(Kind::from_number)
        .ok_or_else(|| CallError::invalid("node_type", format!("{number} is not a kind")))
}

pub(super) fn check_text(field: &str, text: &str, bytes_max: usize) -> Result<(), CallError> {
    if text.trim().is_empty() {
        return Err(CallError::invalid(field, "must not be blank"));
    }
    if text.len() > bytes_max {
        return Err(CallError::invalid(
            field,
            format!("{} bytes; at most {bytes_max}", text.len()),
        ));
    }
    if text.contains('\0') {
        return Err(CallError::invalid(field, "must not hold a NUL character"));
    }
    Ok(())
}

/// Whether it is an object in canonical form is the gateway's business, as with imports: nobody here reads it.
pub(super) fn checked_metadata(metadata: String) -> Result<String, CallError> {
    if metadata.len() > METADATA_BYTES_MAX || metadata.contains('\0') {
        let why = format!("at most {METADATA_BYTES_MAX} bytes and no NUL");
        return Err(CallError::invalid("metadata", why));
    }
    Ok(metadata)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_project_that_is_a_path_is_its_own_namespace() {
        let cases = [
            ("payments", "payments"),
            ("team/Payments", "team/payments"),
            ("", "default"),
            ("a//b", "default"),
        ];
        for (project, namespace) in cases {
            assert_eq!(namespace_of(project), namespace, "{project}");
        }
        assert_eq!(namespace_of("my project!"), "default");
        assert_eq!(namespace_of("a/../b"), "default");
    }
}
