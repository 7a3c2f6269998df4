//! update_node: a new version of one memory.

use std::collections::BTreeSet;
use std::sync::Arc;

use waggle_domain::base::id::MemoryId;
use waggle_domain::base::time::Millis;
use waggle_domain::graph::attributes::facts::LineFacts;
use waggle_domain::graph::attributes::{Annotated, MemoryAttributes};
use waggle_domain::graph::memory::{Memory, State};
use waggle_domain::state::command::{ResolveConflict, TenantCommand, UpdateMemory};
use waggle_domain::state::curation::is_extracted;
use waggle_domain::state::outcome::{Outcome, Rejection};
use waggle_domain::state::tables::typed::TenantRows;
use waggle_language::extract::{RULES_VERSION, first_words, label_is_outdated, label_starts_text};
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
    let mut of_version = call.clone();
    if request.edits_passage {
        of_version = Box::pin(step_after_conflicts(&call)).await?;
    }
    let mut attempt = 0;
    let (outcome, near) = loop {
        attempt += 1;
        // Each attempt has a request id of its own: a repetition of the call meets the refused ones again, and then the
        // one that was accepted.
        let step = if request.expected_version.is_some() {
            of_version.clone()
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
    let changes_content = request.content.is_some() || request.edits_passage;
    if changes_content {
        let replaced = Box::pin(super::repetitions::replace(&call, id)).await;
        replaced.map_err(CallError::after_a_part)?;
    }
    let mut privacy = super::forget::Privacy::default();
    if changes_content && super::forget::may_hide(&call, request.request.as_deref()) {
        let hidden = Box::pin(hide_if_private(&call, id, request.request.as_deref())).await;
        privacy = hidden.map_err(CallError::after_a_part)?;
    }
    call.read_few(move |engine, rows| {
        let edit = Edit::read(rows, id, previous_version).filter(|_| changes_content);
        let of_whole_text = edit.as_ref().filter(|_| !request.edits_passage);
        Ok(UpdateMemoryReply {
            is_label_replaced: request.label.is_none() && edit.as_ref().is_some_and(Edit::has_replaced_title),
            has_hidden_words: privacy.has_hidden_words,
            lacks_request: privacy.lacks_request,
            overwritten: of_whole_text.and_then(|edit| edit.removed_lines(rows, engine.now(rows))),
            successor: None,
            memory: Some(views::full_or_deleted(rows, id, engine.now(rows))),
            previous_version,
            conflicts: views::links(rows, &conflicts),
            possible_duplicates: near.iter().filter(|near| near.memory.id != id).map(possible).collect(),
        })
    })
    .await
}

/// The first step of a passage's edit that apply has not refused for its version. A repetition of the call so finds the step that
/// succeeded.
async fn step_after_conflicts(call: &Call) -> Result<Call, CallError> {
    call.linearize().await?;
    for attempt in 1..ATTEMPTS_MAX {
        let step = call.step(attempt);
        if !step
            .first_outcome()
            .await
            .is_err_and(|error| error.is_version_conflict())
        {
            return Ok(step);
        }
    }
    Ok(call.step(ATTEMPTS_MAX))
}

/// A memory before and after an update. Both come from its versions, so that a repetition of the call is told the same.
struct Edit {
    before: Memory,
    label: String,
    content: String,
}

impl Edit {
    fn read(rows: TenantRows<'_>, id: MemoryId, previous_version: u32) -> Option<Self> {
        let mut before = rows.memory(id)?;
        let since = before.version.checked_sub(previous_version)?;
        let mut versions = rows.versions(id, since as usize);
        let old = versions.pop().filter(|old| old.version == previous_version)?;
        let label = std::mem::replace(&mut before.label, old.label);
        let content = std::mem::replace(&mut before.content, old.content);
        before.version = previous_version;
        before.updated_at = old.recorded_at;
        let (label, content) = versions
            .pop()
            .map_or((label, content), |next| (next.label, next.content));
        Some(Self { before, label, content })
    }

    /// A label that only started the text told nothing that is now lost.
    fn has_replaced_title(&self) -> bool {
        self.label != self.before.label && !label_starts_text(&self.before.label, &self.before.content)
    }

    /// They are shown under the name of whoever wrote the text before this edit.
    fn removed_lines(&self, rows: TenantRows<'_>, now: Millis) -> Option<wire::NodeHit> {
        let kept = BTreeSet::from_iter(self.content.lines().map(str::trim).chain([""]));
        let removed = Vec::from_iter(self.before.content.lines().filter(|line| !kept.contains(line.trim())));
        if removed.is_empty() {
            return None;
        }
        let versions = rows.versions(self.before.id, Memory::VERSIONS_KEPT_MAX as usize);
        let mut earlier = versions.into_iter().filter(|old| old.version < self.before.version);
        let editor = earlier
            .find(|old| old.content != self.before.content)
            .map(|old| old.replaced_by);
        let mut line = views::brief_with(rows, &self.before, now, &[]);
        line.content = removed.join("\n");
        line.has_old_label = true;
        line.editor = editor.map(|editor| editor.0).unwrap_or_default();
        line.said_at = Some(self.before.updated_at.0);
        Some(wire::NodeHit {
            memory: Some(line),
            ..wire::NodeHit::default()
        })
    }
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
/// acknowledged before. `None` if the memory has been replaced.
async fn update_once(
    call: &Call,
    request: UpdateMemoryRequest,
    id: MemoryId,
    proven: bool,
) -> Result<Option<(Outcome, Vec<plan::Near>)>, CallError> {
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
            Some(outcome) => Ok(Some((outcome, Vec::new()))),
            None => Err(CallError::not_found("memory", &id.to_string())),
        };
    };
    if request.edits_passage && request.expected_version != Some(current.version) {
        let conflict = Rejection::VersionConflict {
            current: current.version,
        };
        let first = call.first_outcome().await?.ok_or(conflict)?;
        return Ok(Some((first, Vec::new())));
    }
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
    let (command, near) = planned(call, request, current).await?;
    let written = call.propose(TenantCommand::UpdateMemory(Box::new(command))).await?;
    Ok(Some((written.outcome, near)))
}

/// The start of the new text takes the place of a label that the edit has outdated.
fn following_label(current: &Memory, content: &str) -> Option<String> {
    let is_outdated = !current.attributes.is_document() && label_is_outdated(&current.label, &current.content, content);
    Some(first_words(content)).filter(|label| is_outdated && !label.is_empty())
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
