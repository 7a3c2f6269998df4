//! What a write replaces: the memories that the caller names, and those that it may want to name.

use waggle_config::limits::IDS_PER_CALL_MAX;
use waggle_domain::base::handle::Handle;
use waggle_domain::base::id::{Item, LinkId, MemoryId, TurnId};
use waggle_domain::base::kind::{Kind, Relationship};
use waggle_domain::base::order::Order as _;
use waggle_domain::base::scope::{Scope, namespace_of};
use waggle_domain::base::statement::Statement;
use waggle_domain::governance::approval::Review;
use waggle_domain::governance::repositories::ALL;
use waggle_domain::graph::memory::{Memory, State, VectorDraft};
use waggle_domain::graph::metadata::CallerMetadata;
use waggle_domain::graph::transcript::Turn;
use waggle_domain::state::command::{Remember, RememberLinked, ResolveConflict, StoreLink, TenantCommand};
use waggle_domain::state::outcome::{Outcome, StoredMemory};
use waggle_domain::state::tables::typed::TenantRows;
use waggle_proto::wire::{self, PossibleDuplicate};
use waggle_recall::pipeline::is_statement;

use super::Meaning;
use crate::call::Call;
use crate::error::CallError;
use crate::guards::access::WriteAccess;
use crate::plan;
use crate::rpc::lines::{retired_twin, similarity, view};

/// New memories of one write that are compared with the stored ones.
const COMPARED_MAX: usize = 4;
/// Memories named in one response.
const NAMED_MAX: usize = 3;

/// Validates `supersedes` before anything is written.
pub(super) async fn checked(
    call: &Call,
    scope: &Scope,
    given: &[Vec<u8>],
    meaning: &mut Meaning,
) -> Result<Vec<MemoryId>, CallError> {
    if given.is_empty() {
        return Ok(Vec::new());
    }
    if given.len() > IDS_PER_CALL_MAX {
        return Err(CallError::invalid(
            "supersedes",
            format!("at most {IDS_PER_CALL_MAX} ids"),
        ));
    }
    let mut ids = Vec::new();
    for bytes in given {
        ids.push(wire::memory_id("supersedes", bytes)?);
    }
    call.linearize().await?;
    let access = WriteAccess::of(call).await?;
    access.require_membership(&scope.project)?;
    let turns = Vec::from_iter(ids.iter().map(|id| TurnId::from_bytes(id.bytes())));
    let names_turn = call.read_few(move |_, rows| Ok(turns.iter().any(|id| rows.turn_row(*id).is_some())));
    if names_turn.await? {
        // The vector decides which of a turn's rules ends.
        meaning.complete(call).await;
    }
    let meaning = meaning.clone();
    let (project_key, namespace) = (scope.project_key(), namespace_of(&scope.project));
    let found = call.read(move |_, rows| {
        let other_keys = rows.joined_keys(&project_key);
        let mut found = Vec::new();
        for id in ids {
            let is_here = |memory: &Memory| {
                let key = memory.scope.project_key();
                // In a project that began with an import of conversations alone, memories have no namespace.
                let is_in_namespace = memory.namespace == namespace || memory.namespace.is_empty();
                (key == project_key && is_in_namespace) || other_keys.contains(&key)
            };
            let turn = || {
                let turn = rows.turn_row(TurnId::from_bytes(id.bytes()));
                turn.filter(|turn| {
                    turn.scope.project_key() == project_key || other_keys.contains(&turn.scope.project_key())
                })
            };
            let memory = match (rows.resolved(id).filter(is_here), turn()) {
                (None, None) => return Err(elsewhere(rows, &access, id)),
                (None, Some(turn)) => match stated_in(rows, &turn, &meaning) {
                    Some(rule) if rule.superseded_by.is_some() && !is_here(&rule) => None,
                    Some(rule) if !is_here(&rule) => return Err(elsewhere(rows, &access, rule.id)),
                    rule => rule,
                },
                (memory, _) => memory,
            };
            let id = memory.map(|memory| memory.id).filter(|id| !found.contains(id));
            found.extend(id);
        }
        // The command is checked and held by its own project, so the rules of a joined one are checked here.
        let mut is_held = false;
        for memory in found.iter().filter_map(|id| rows.memory(*id)) {
            let key = memory.scope.project_key();
            if key != project_key {
                access.require(&key)?;
                access.require_same_readers(&project_key, &key)?;
                is_held |= [&project_key, &key]
                    .iter()
                    .any(|key| rows.policy_view().held_as(key).is_some());
            }
        }
        Ok((found, is_held))
    });
    let (found, would_stay_open) = found.await?;
    if would_stay_open {
        let why = "that memory is from before this project's join, so an approval would not replace it; retire it with update_node";
        return Err(CallError::invalid("supersedes", why));
    }
    Ok(found)
}

/// The reply that shows the successors of `replaced` which the writer has not named. `None` if there are none that it can read.
pub(super) async fn lost_race(
    call: &Call,
    replaced: &[MemoryId],
    new: Option<Statement>,
) -> Result<Option<wire::StoreMemoryReply>, CallError> {
    let Some(new) = new else { return Ok(None) };
    let replaced = replaced.to_vec();
    let found = call.read(move |engine, rows| {
        let now = engine.now(rows);
        let rivals = rows.rivals(&replaced, &new);
        Ok(Vec::from_iter(rivals.iter().map(|rival| view(rows, rival, now))))
    });
    let reply = wire::StoreMemoryReply {
        rivals: found.await?,
        ..Default::default()
    };
    Ok(Some(reply).filter(|reply| !reply.rivals.is_empty()))
}

/// Names the project to pass, if the caller can read the item.
fn elsewhere(rows: TenantRows<'_>, access: &WriteAccess, id: MemoryId) -> CallError {
    let of_turn = || rows.turn_row(TurnId::from_bytes(id.bytes())).map(|turn| turn.scope);
    let advice = match rows.resolved(id).map(|memory| memory.scope).or_else(of_turn) {
        Some(scope) => {
            if let Err(refusal) = access.require_membership(&scope.project) {
                return refusal;
            }
            let project = if scope.project.is_empty() { ALL } else { &scope.project };
            format!("to replace it, repeat this call with the project {project:?}, or retire it with update_node")
        }
        None => "retire one of another with update_node".to_owned(),
    };
    CallError::invalid("supersedes", format!("{id} is not a memory of this project; {advice}"))
}

/// The memory that the handle of a turn stands for: of the rules and decisions that rest on it, the nearest to the new one.
fn stated_in(rows: TenantRows<'_>, turn: &Turn, meaning: &Meaning) -> Option<Memory> {
    let nearness = |memory: &Memory| {
        let stored = rows.vector(Item::Memory(memory.id));
        similarity(
            (&memory.content, stored.as_ref()),
            (&meaning.text, meaning.vector.as_ref()),
        )
    };
    let memories = turn.memories.iter().filter_map(|id| rows.resolved(*id));
    let memories = memories.map(|memory| rows.line(&memory).continuation().unwrap_or(memory));
    memories
        .filter(|memory| memory.kind == Kind::Decision || memory.attributes.is_binding(memory.kind))
        .max_by(|a, b| nearness(a).total_cmp(&nearness(b)))
}

/// An agent may have read a retired rule in an old conversation. It brings one back only by naming it, or what replaced it.
pub(super) async fn refuse_if_retired(
    call: &Call,
    scope: &Scope,
    statement: &Statement,
    replaced: &[MemoryId],
) -> Result<(), CallError> {
    let (project_key, statement) = (scope.project_key(), statement.clone());
    let found = call.read_few(move |engine, rows| Ok(retired_twin(rows, &project_key, &statement, engine.now(rows))));
    let is_named = |twin: &Memory| {
        replaced
            .iter()
            .any(|id| *id == twin.id || Some(*id) == twin.superseded_by)
    };
    let Some(twin) = found
        .await?
        .filter(|twin| twin.attributes.is_binding(twin.kind) && !is_named(twin))
    else {
        return Ok(());
    };
    let handle = Handle::of(&twin.superseded_by.unwrap_or(twin.id).bytes());
    let how = if twin.superseded_by.is_some() {
        format!("was replaced by {handle}")
    } else {
        format!("was retired as {handle}")
    };
    let is_teams = twin.scope.project_key() != scope.project_key();
    let place = if is_teams { " and the project \".all\"" } else { "" };
    let why = format!(
        "this rule {how} at {}, so it was not stored. If the user has now restated it, store it again with {handle} in supersedes{place}",
        twin.valid_to.unwrap_or_default()
    );
    Err(CallError::invalid("supersedes", why))
}

/// The write itself closes the memories that it supersedes.
pub(super) fn command(remember: Remember, old: &[MemoryId]) -> TenantCommand {
    if old.is_empty() {
        return TenantCommand::Remember(Box::new(remember));
    }
    TenantCommand::RememberLinked(Box::new(RememberLinked {
        remember,
        supersedes: old.iter().map(|id| (*id, plan::new_link_id())).collect(),
        turn_links: Vec::new(),
    }))
}

/// Returns those of `old` that `new` has replaced. What format 9 leaves open across a join is closed here with further
/// commands; repeating the call completes an interrupted one.
pub(in crate::rpc) async fn close(
    call: &Call,
    new: MemoryId,
    old: Vec<MemoryId>,
    review: Option<Review>,
) -> Result<Vec<Vec<u8>>, CallError> {
    let mut closed = Vec::new();
    let mut step = 0;
    for id in old.into_iter().filter(|id| *id != new) {
        step += 2;
        let (successor, link) = call
            .read_few(move |_, rows| {
                let successor = rows.memory(id).and_then(|memory| memory.superseded_by);
                Ok((successor, rows.conflict_between(new, id)))
            })
            .await?;
        if successor.is_none() {
            let link = match link {
                Some(link) => link,
                None => link_update(&call.step(step), new, id, review).await?,
            };
            let command = ResolveConflict {
                tenant: call.tenant.clone(),
                link,
                winner: Some(new),
                note: RememberLinked::NOTE.to_owned(),
                valid_to: None,
            };
            call.step(step + 1)
                .propose(reviewed(TenantCommand::ResolveConflict(command), review))
                .await?;
        }
        if successor.is_none_or(|successor| successor == new) {
            closed.push(id.bytes().to_vec());
        }
    }
    Ok(closed)
}

fn reviewed(command: TenantCommand, review: Option<Review>) -> TenantCommand {
    match review {
        Some(review) => TenantCommand::Reviewed(review, Box::new(command)),
        None => command,
    }
}

async fn link_update(
    call: &Call,
    source: MemoryId,
    target: MemoryId,
    review: Option<Review>,
) -> Result<LinkId, CallError> {
    let command = StoreLink {
        tenant: call.tenant.clone(),
        id: plan::new_link_id(),
        source,
        target,
        relationship: Relationship::Updates,
        weight_thousandths: 1_000,
    };
    match call
        .propose(reviewed(TenantCommand::StoreLink(command), review))
        .await?
        .outcome
    {
        Outcome::LinkStored { id, .. } => Ok(id),
        _ => Err(CallError::halted("store a link", &"the outcome is of another command")),
    }
}

/// Current memories of the same project that are close in meaning to those just created, closest first. The write has
/// succeeded by now, so a failure here only leaves the hint out. `searched` are the neighbours of a single memory, if the
/// write has found them already.
pub(in crate::rpc) async fn possibly_outdated(
    call: &Call,
    stored: &[StoredMemory],
    mut searched: Option<plan::Neighbours>,
) -> Vec<PossibleDuplicate> {
    let written: Vec<MemoryId> = stored.iter().map(|stored| stored.id).collect();
    let created: Vec<MemoryId> = stored
        .iter()
        .filter(|stored| stored.merged.is_none())
        .map(|stored| stored.id)
        .take(COMPARED_MAX)
        .collect();
    let Some(first) = created.first().copied().filter(|_| call.engine.embedder.is_available()) else {
        return Vec::new();
    };
    let is_warm = async {
        let key = call
            .read_few(move |_, rows| Ok(rows.memory(first).map(|memory| memory.scope.project_key())))
            .await
            .ok()??;
        call.is_warm_for_write(&key).await.ok()
    };
    if searched.is_none() && is_warm.await != Some(true) {
        return Vec::new();
    }
    let shard = call.shard;
    call.read(move |engine, rows| {
        let now = engine.now(rows);
        let mut near: Vec<(Memory, f32)> = Vec::new();
        for new in created.iter().filter_map(|id| rows.memory(*id)).filter(is_statement) {
            let project_key = new.scope.project_key();
            let found = searched.take().or_else(|| {
                let vector = VectorDraft::Ready(rows.vector(Item::Memory(new.id))?);
                plan::neighbours(engine, rows, shard, &project_key, &new.content, &vector, now)
            });
            for (item, cosine) in found.unwrap_or_default() {
                if let Item::Memory(id) = item
                    && cosine >= engine.tuning.outdated_memory_cosine
                    && !written.contains(&id)
                    && near.iter().all(|(known, _)| known.id != id)
                    && let Some(old) = rows.memory(id).filter(is_statement)
                    && old.superseded_by.is_none()
                    && old.state_at(now) == State::Current
                    && old.namespace == new.namespace
                    && !CallerMetadata::of(&old).differs_from(&CallerMetadata::of(&new))
                    && old.scope.project_key() == project_key
                {
                    near.push((old, cosine));
                }
            }
        }
        near.order_by(|a, b| b.1.total_cmp(&a.1));
        let named = near.into_iter().take(NAMED_MAX).map(|(old, cosine)| PossibleDuplicate {
            id: old.id.bytes().to_vec(),
            label: old.label,
            similarity_thousandths: (cosine.min(1.0) * 1_000.0) as u32,
        });
        Ok(named.collect::<Vec<_>>())
    })
    .await
    .unwrap_or_default()
}
