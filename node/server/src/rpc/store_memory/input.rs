//! Turns a request into the memory to store: its checks, its tags and its ID.

use waggle_config::limits::SOURCE_PROMPT_BYTES_MAX;
use waggle_domain::base::id::MemoryId;
use waggle_domain::base::kind::Kind;
use waggle_domain::base::scope::Scope;
use waggle_domain::base::statement::Fingerprint;
use waggle_domain::base::time::Millis;
use waggle_domain::governance::repositories::THIS_SITE;
use waggle_domain::graph::attributes::facts::LineFacts;
use waggle_domain::graph::attributes::tags::PINNED;
use waggle_domain::graph::attributes::{MemoryAttributes, Placement};
use waggle_domain::graph::memory::{Memory, State, VectorDraft};
use waggle_domain::state::command::NewMemory;
use waggle_domain::state::tables::Form;
use waggle_language::deleted::{is_deleted, unused_id};
use waggle_proto::wire::{self, StoreMemoryRequest};

use super::{CONTENT_BYTES_MAX, LABEL_BYTES_MAX, Meaning, check_text, checked_metadata, kind_of, supersede};
use crate::call::Call;
use crate::engine::embed::passages;
use crate::error::CallError;
use crate::plan;
use crate::rpc::{forget, lines, tags};

/// The memory that a request asks for, before it is compared with what is stored.
pub(super) struct Draft {
    pub(super) scope: Scope,
    pub(super) memory: NewMemory,
    /// Those that the caller gave it.
    pub(super) attributes: MemoryAttributes,
    /// The vector by which duplicates are sought.
    pub(super) compared: VectorDraft,
    pub(super) meaning: Meaning,
    /// The memories that it supersedes.
    pub(super) replaced: Vec<MemoryId>,
    /// The original that a copy stands for from now on.
    pub(super) continued: Option<MemoryId>,
    pub(super) is_copy: bool,
    /// A user may just have said this to a coding agent.
    pub(super) may_follow_prompt: bool,
    pub(super) now: Millis,
}

impl Draft {
    /// Moves the memory's fields out of the request.
    pub(super) async fn of(call: &Call, mut scope: Scope, request: &mut StoreMemoryRequest) -> Result<Self, CallError> {
        let now = call.engine.clock.wall();
        let kind = check(request)?;
        forget::check_quote(request.request.as_deref())?;
        let (vector, compared) = passages::for_write(call, &request.label, &request.content).await;
        let mut meaning = Meaning::new(&request.label, &request.content, &compared);
        let replaced = supersede::checked(call, &scope, &request.supersedes, &mut meaning).await?;
        if has_pin(call, replaced.clone()).await? {
            request.tags.push(PINNED.to_owned());
        }
        let may_follow_prompt = request.is_stated && lines::may_have_turns(call, &scope).await?;
        let (given, attributes) = take_memory(call, &scope, kind, may_follow_prompt, request).await?;
        let memory = plan::given(given, &call.principal.0, now, vector);
        if scope.project == THIS_SITE && is_stored_without_project(call, memory.statement.exact).await? {
            scope.project.clear();
        }
        Ok(Self {
            scope,
            memory,
            attributes,
            compared,
            meaning,
            replaced,
            continued: None,
            is_copy: false,
            may_follow_prompt,
            now,
        })
    }
}

/// Whoever replaces a pinned rule changes its words, and has not chosen to let agents change it.
async fn has_pin(call: &Call, replaced: Vec<MemoryId>) -> Result<bool, CallError> {
    if replaced.is_empty() {
        return Ok(false);
    }
    call.read_few(move |_, rows| {
        let mut memories = replaced.iter().filter_map(|id| rows.memory(*id));
        Ok(memories.any(|memory| memory.attributes.placement() == Placement::Pinned))
    })
    .await
}

/// A model may repeat a note that was stored without a project, and must then find that one.
async fn is_stored_without_project(call: &Call, statement: Fingerprint) -> Result<bool, CallError> {
    call.read_few(move |engine, rows| {
        let now = engine.now(rows);
        let is_open = |memory: &Memory| memory.state_at(now) != State::Closed;
        Ok(!rows
            .newest_with_fingerprint("", Form::Exact, statement, 1, is_open)
            .is_empty())
    })
    .await
}

/// Makes the checks that need no read. Returns the memory's kind.
fn check(request: &StoreMemoryRequest) -> Result<Kind, CallError> {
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

/// Also returns the attributes that the caller gave the memory.
async fn take_memory(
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
