//! update_node: a new version of one memory.

use std::sync::Arc;

use waggle_domain::base::id::MemoryId;
use waggle_domain::base::time::Millis;
use waggle_domain::graph::attributes::facts::LineFacts;
use waggle_domain::graph::attributes::{Annotated, MemoryAttributes};
use waggle_domain::graph::memory::{Memory, State};
use waggle_domain::state::command::{ResolveConflict, TenantCommand, UpdateMemory};
use waggle_domain::state::curation::is_extracted;
use waggle_domain::state::outcome::Outcome;
use waggle_language::extract::{RULES_VERSION, first_words};
use waggle_language::read::StatementInput;
use waggle_proto::wire::{self, UpdateMemoryReply, UpdateMemoryRequest};

use super::store_memory::compare::near_to;
use super::store_memory::{CONTENT_BYTES_MAX, LABEL_BYTES_MAX, check_text, checked_metadata, possible};
use super::views;
use crate::call::Call;
use crate::engine::Engine;
use crate::engine::embed::passages;
use crate::error::CallError;
use crate::plan;

/// The fewest words of a label that states something.
const STATEMENT_WORDS_MIN: usize = 3;

/// Most attempts of one update against others at the same memory; then the caller hears of the conflict.
const ATTEMPTS_MAX: u32 = 64;

pub(super) async fn handle(
    engine: &Arc<Engine>,
    mut request: UpdateMemoryRequest,
) -> Result<UpdateMemoryReply, CallError> {
    let call = Call::new(engine, request.context.clone())?;
    let id = wire::memory_id("node_id", &request.id)?;
    if let Some(label) = &request.label {
        check_text("label", label, LABEL_BYTES_MAX)?;
    }
    if let Some(content) = &request.content {
        check_text("content", content, CONTENT_BYTES_MAX)?;
    }
    super::forget::check_quote(request.request.as_deref())?;
    if request.valid_to == Some(UpdateMemory::NO_END.0) && Box::pin(undo_superseding(&call, id, &request)).await? {
        request.expected_version = None;
    }
    let mut attempt = 0;
    let (outcome, near, before) = loop {
        attempt += 1;
        // Each attempt has a request id of its own: a repetition of the call meets the refused ones again, and then the
        // one that was accepted.
        let step = if request.expected_version.is_some() {
            call.clone()
        } else {
            call.step(attempt)
        };
        // A first attempt without proof that this replica still leads saves a round to the others: what it plans on an old
        // state, apply refuses, and the second attempt is proven. Whoever names a version gets the conflict as his answer,
        // so it has to be a true one.
        let newest = request.expected_version.is_none();
        let proven = attempt > 1 || !newest;
        match update_once(&step, request.clone(), id, proven).await {
            // Whoever names no version means the newest, also when others write at the same time.
            Err(error) if newest && attempt < ATTEMPTS_MAX && error.is_version_conflict() => {}
            // Apply has refused it, perhaps because a replacement came first.
            Err(error) if error.is_version_conflict() => return refusal(&call, id, &request).await?.ok_or(error),
            Ok(None) => {
                if let Some(refusal) = refusal(&call, id, &request).await? {
                    return Ok(refusal);
                }
            }
            Ok(Some(done)) => break done,
            Err(error) => return Err(error),
        }
    };
    let Outcome::Updated {
        id,
        previous_version,
        conflicts,
    } = outcome
    else {
        return Err(CallError::halted(
            "update a memory",
            &"the outcome is of another command",
        ));
    };
    if request.content.is_some() {
        let replaced = Box::pin(super::repetitions::replace(&call, id)).await;
        replaced.map_err(CallError::after_a_part)?;
    }
    let mut privacy = super::forget::Privacy::default();
    if request.content.is_some() && super::forget::may_hide(&call, request.request.as_deref()) {
        let hidden = Box::pin(hide_if_private(&call, id, request.request.as_deref())).await;
        privacy = hidden.map_err(CallError::after_a_part)?;
    }
    call.read_few(move |engine, rows| {
        Ok(UpdateMemoryReply {
            has_hidden_words: privacy.has_hidden_words,
            lacks_request: privacy.lacks_request,
            overwritten: before.clone(),
            successor: None,
            memory: Some(views::full_or_deleted(rows, id, engine.now(rows))),
            previous_version,
            conflicts: views::links(rows, &conflicts),
            possible_duplicates: near.iter().filter(|near| near.memory.id != id).map(possible).collect(),
        })
    })
    .await
}

fn rewords_replaced(request: &UpdateMemoryRequest, memory: &Memory, now: Millis) -> bool {
    memory.is_replaced(now) && memory.differs_from(request.label.as_deref(), request.content.as_deref())
}

/// The reply to an edit of a memory that has been replaced. Its hit is empty if the caller may not read the successor.
async fn refusal(
    call: &Call,
    id: MemoryId,
    request: &UpdateMemoryRequest,
) -> Result<Option<UpdateMemoryReply>, CallError> {
    let request = request.clone();
    call.read_few(move |engine, rows| {
        let now = engine.now(rows);
        if !rows
            .resolved(id)
            .is_some_and(|memory| rewords_replaced(&request, &memory, now))
        {
            return Ok(None);
        }
        let successor = rows
            .latest_successor(id)
            .map(|successor| super::lines::view(rows, &successor, now));
        Ok(Some(UpdateMemoryReply {
            successor: Some(successor.unwrap_or_default()),
            ..UpdateMemoryReply::default()
        }))
    })
    .await
}

/// A new wording of a private note is as private as a new note.
async fn hide_if_private(call: &Call, id: MemoryId, quote: Option<&str>) -> Result<super::forget::Privacy, CallError> {
    match call.read_few(move |_, rows| Ok(rows.resolved(id))).await? {
        Some(memory) => super::forget::after_note(call, memory.id, &memory.scope.project, quote).await,
        None => Ok(super::forget::Privacy::default()),
    }
}

/// Keeps both sides of the conflict that a memory lost, so that it can be reopened. Returns whether it had lost one.
async fn undo_superseding(call: &Call, id: MemoryId, request: &UpdateMemoryRequest) -> Result<bool, CallError> {
    let step = call.step(ATTEMPTS_MAX + 1);
    call.linearize().await?;
    if step.first_outcome().await?.is_some() {
        return Ok(true);
    }
    let expected = request.expected_version;
    let found = call.read_few(move |_, rows| {
        let memory = rows
            .resolved(id)
            .filter(|memory| expected.is_none_or(|version| version == memory.version));
        Ok(memory.and_then(|memory| rows.conflict_between(rows.follow(memory.superseded_by?), memory.id)))
    });
    let Some(link) = found.await? else { return Ok(false) };
    let command = ResolveConflict {
        tenant: call.tenant.clone(),
        link,
        winner: None,
        note: request.note.clone(),
        valid_to: None,
    };
    step.propose(TenantCommand::ResolveConflict(command)).await?;
    Ok(true)
}

/// Reads the memory, plans the change and proposes it. `proven`: the memory is read as it is after every write that was
/// acknowledged before. Also gives what it overwrote of somebody else's edit. `None` if the memory has been replaced.
async fn update_once(
    call: &Call,
    request: UpdateMemoryRequest,
    id: MemoryId,
    proven: bool,
) -> Result<Option<(Outcome, Vec<plan::Near>, Option<wire::NodeHit>)>, CallError> {
    let only_confirms = [&request.label, &request.content, &request.metadata]
        .iter()
        .all(|text| text.is_none())
        && request.tags.is_none()
        && request.valid_from.or(request.valid_to).is_none()
        && !call.is_for_team;
    if proven || only_confirms {
        call.linearize().await?;
    }
    let mut current = call.read_few(move |_, rows| Ok(rows.resolved(id))).await?;
    if current.is_none() && !proven {
        // It may be that this replica has not heard of it yet.
        call.linearize().await?;
        current = call.read_few(move |_, rows| Ok(rows.resolved(id))).await?;
    }
    let Some(current) = current else {
        return match call.first_outcome().await? {
            Some(outcome) => Ok(Some((outcome, Vec::new(), None))),
            None => Err(CallError::not_found("memory", &id.to_string())),
        };
    };
    if only_confirms
        && current.state_at(call.engine.clock.wall()) == State::Closed
        && call.first_outcome().await?.is_none()
    {
        let why = "this memory has ended; bring it back first, with `reopen` or `waggle page restore`";
        return Err(CallError::invalid("confirm", why));
    }
    // A retry gets its first outcome, whatever has happened since.
    let now = call.read_few(|engine, rows| Ok(engine.now(rows))).await?;
    if rewords_replaced(&request, &current, now) && call.first_outcome().await?.is_none() {
        return Ok(None);
    }
    let mut overwritten = None;
    if request
        .content
        .as_ref()
        .is_some_and(|content| *content != current.content)
    {
        let (caller, old) = (call.clone(), current.clone());
        let found = call.read_few(move |engine, rows| {
            let editor = rows.editor_of(&old).filter(|editor| !caller.is_own(editor));
            Ok(editor.map(|_| super::lines::view(rows, &old, engine.now(rows))))
        });
        overwritten = found.await?;
    }
    let (command, near) = planned(call, request, current).await?;
    let written = call.propose(TenantCommand::UpdateMemory(Box::new(command))).await?;
    Ok(Some((written.outcome, near, overwritten)))
}

/// A label that only quotes the start of the old text would go on showing that text. A shorter one is taken for a title, and stays.
fn following_label(current: &Memory, content: &str) -> Option<String> {
    let on_one_line = |text: &str| Vec::from_iter(text.split_whitespace()).join(" ");
    let quoted = on_one_line(current.label.trim_end_matches('…'));
    let first_line = on_one_line(current.content.trim_start().lines().next()?);
    let is_statement = quoted.split(' ').count() >= STATEMENT_WORDS_MIN || quoted == first_line.trim_end_matches('.');
    let is_outdated = on_one_line(&current.content).starts_with(&quoted) && !on_one_line(content).starts_with(&quoted);
    let label = first_words(content);
    (is_statement && is_outdated && !current.attributes.is_document() && !label.is_empty()).then_some(label)
}

async fn planned(
    call: &Call,
    mut request: UpdateMemoryRequest,
    current: Memory,
) -> Result<(UpdateMemory, Vec<plan::Near>), CallError> {
    if let (None, Some(content)) = (&request.label, &request.content) {
        request.label = following_label(&current, content);
    }
    let changes_text = request.label.is_some() || request.content.is_some();
    let label = request.label.as_deref().unwrap_or(&current.label);
    let content = request.content.as_deref().unwrap_or(&current.content);
    let now = call.engine.clock.wall();
    let mut near = Vec::new();
    let (mut statement, mut vector) = (None, None);
    if changes_text {
        let input = StatementInput {
            label,
            content,
            kind: current.kind,
            author: &call.principal.0,
            observed_at: now,
        };
        statement = Some(plan::statement_of(&input, &current.attributes));
        let (draft, compared) = passages::for_write(call, label, content).await;
        (near, _) = near_to(call, &current.scope.project_key(), content, compared).await?;
        vector = Some(draft);
    }
    let mut tags = request
        .tags
        .map(|list| super::tags::replacing(&current, list.tags, request.attributes))
        .transpose()?;
    if call.is_for_team {
        if !current.scope.project_key().is_empty() {
            return Err(CallError::invalid(
                "id",
                "this memory has a project, so it does not reach every end user",
            ));
        }
        let audience = MemoryAttributes::default().for_team().to_tags();
        tags.get_or_insert_with(|| current.stored_tags_without_facts())
            .extend(audience);
    }
    if let Some(tags) = &mut tags {
        let given = LineFacts::take_from_caller(tags);
        tags.extend(given.entries(label, content));
    }
    // Apply decides whether the update confirms, and drops the sentence otherwise.
    if is_extracted(&current) && !changes_text {
        let memory = current.clone();
        let sentence = call.read(move |engine, rows| Ok(super::lines::sentence_entries(engine, rows, &memory)));
        let sentence = sentence.await?;
        if !sentence.is_empty() {
            tags.get_or_insert_default().extend(sentence);
        }
    }
    let command = UpdateMemory {
        tenant: call.tenant.clone(),
        id: current.id,
        expected_version: request.expected_version,
        based_on_version: current.version,
        label: request.label,
        content: request.content,
        tags,
        valid_from: request.valid_from.map(Millis),
        valid_to: request.valid_to.map(Millis),
        metadata: request.metadata.map(checked_metadata).transpose()?,
        statement,
        rules_version: RULES_VERSION,
        vector,
        note: request.note,
    };
    Ok((command, near))
}
