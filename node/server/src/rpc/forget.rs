//! What goes with a deletion: the words that repeat it, and at the endpoint for agents its exchange and what came only from that.
//! The leader compares texts once, and the command carries the result (docs/develop/design/forgetting.md).

mod compare;
mod follow_up;
mod plan;

use waggle_config::limits::IDS_PER_CALL_MAX;
use waggle_domain::base::format::FormatVersion;
use waggle_domain::base::id::{ErasedId, MemoryId, TurnId};
use waggle_domain::graph::memory::{Memory, State};
use waggle_domain::graph::transcript::Turn;
use waggle_domain::state::command::Command;
use waggle_domain::state::forget::WatchChange;
use waggle_domain::state::tables::typed::TenantRows;
use waggle_language::passage::PassageFinder;
use waggle_proto::wire::{self, DeleteMemoryReply, Forgotten};
use waggle_recall::turns;

use super::lines;
use crate::call::Call;
use crate::error::CallError;
use crate::guards::access::WriteAccess;
pub(super) use follow_up::{Followed, after_chat, after_episode, after_note};
use plan::Plan;
pub(crate) use plan::repetitions_of;

/// Of a text in the reply.
const EXCERPT_BYTES: usize = 400;

fn stores_spans(call: &Call) -> bool {
    call.engine.require_format(FormatVersion::EIGHTH).is_ok()
}

/// Precedes the deletion of one memory. The spans hide nothing until that is gone, so it may still be refused or wait for approval.
pub(super) async fn hide_repetitions(call: &Call, id: MemoryId) -> Result<(), CallError> {
    if !stores_spans(call) {
        return Ok(());
    }
    call.linearize().await?;
    let Some(memory) = call.read_few(move |_, rows| Ok(rows.resolved(id))).await? else {
        return Ok(());
    };
    if WriteAccess::of(call).await?.require(&memory.scope.project).is_err() {
        return Ok(());
    }
    let mut plan = Plan::new(call);
    plan.hide_repetitions(call, &memory).await?;
    if !plan.command.hidden.is_empty() {
        let command = Command::Forget(Box::new(plan.command));
        call.without_request().propose_always(command).await?;
    }
    Ok(())
}

/// The live items among those that an agent has named.
fn find(rows: TenantRows<'_>, named: &[MemoryId]) -> Result<(Vec<Memory>, Vec<Turn>), CallError> {
    let mut memories = Vec::new();
    let mut turns = Vec::new();
    for id in named {
        if let Some(memory) = rows.resolved(*id) {
            memories.push(memory);
        } else if let Some(turn) = rows.turn_row(TurnId::from_bytes(id.bytes())) {
            turns.push(turn);
        } else if rows.tombstone(rows.follow(*id)).is_none() {
            return Err(CallError::not_found("memory", &id.to_string()));
        }
    }
    Ok((memories, turns))
}

/// An agent's deletion of memories and turns.
pub(super) async fn handle(call: &Call, named: Vec<MemoryId>) -> Result<DeleteMemoryReply, CallError> {
    call.engine.require_format(FormatVersion::EIGHTH)?;
    if named.len() > IDS_PER_CALL_MAX + 1 {
        return Err(CallError::invalid("also", format!("at most {IDS_PER_CALL_MAX} ids")));
    }
    call.linearize().await?;
    let first = named[0];
    let is_retry = call.first_outcome().await?.is_some();
    let (memories, turns) = if is_retry {
        Default::default()
    } else {
        // An agent is not shown end users' words, but may delete them by their ID.
        let reader = call.clone().showing_end_users();
        reader.read(move |_, rows| find(rows, &named)).await?
    };
    let mut plan = Plan::new(call);
    for memory in &memories {
        plan.add_memory(memory.id);
        plan.hide_repetitions(call, memory).await?;
        plan.hide_own_words(call, memory).await?;
    }
    plan.complete(call, turns.clone()).await?;
    plan.command.watch = Some((follow_up::owner(call), WatchChange::Deletion));

    let label = memories.first().filter(|memory| memory.id == first);
    let label = label.map(|memory| memory.label.clone()).unwrap_or_default();
    let deleted = plan.command.memories.clone();
    let before = call.read(move |_, rows| Ok((texts_of(rows, &memories, &turns), replaced_by(rows, &deleted))));
    let (texts, replaced) = before.await?;
    let deletes = plan.command.deletes();
    if deletes {
        call.propose_always(Command::Forget(Box::new(plan.command.clone())))
            .await?;
    }

    let named = plan.command.turns.iter().copied().map(ErasedId::from);
    let named = Vec::from_iter(named.chain(plan.command.memories.iter().copied().map(ErasedId::from)));
    let all = call.unfiltered();
    let batch = all.read(move |_, rows| {
        let entries: Option<Vec<_>> = named.iter().map(|id| rows.trash_entry(*id)).collect();
        Ok(entries.and_then(|entries| Some(entries.first()?.batch)))
    });
    let batch = batch.await?;
    call.read(move |engine, rows| {
        let now = engine.now(rows);
        let view = |memory: Memory| lines::view(rows, &memory, now);
        let reopened = replaced.iter().filter_map(|id| rows.memory(*id));
        let reopened = reopened.filter(|memory| memory.state_at(now) == State::Current);
        let kept_turns = plan.kept_turns.iter().filter_map(|id| turns::read(rows, *id));
        let forgotten = Forgotten {
            batch,
            memories: count(plan.command.memories.len()),
            turns: count(plan.command.turns.len()),
            blanked_turns: count(plan.blanked_turns()),
            kept: plan.kept.iter().filter_map(|id| rows.memory(*id)).map(view).collect(),
            kept_turns: kept_turns.map(turn_view).collect(),
            reopened: reopened.map(view).collect(),
            texts,
        };
        let id = rows.follow(first);
        let tombstone = rows.tombstone(id);
        Ok(DeleteMemoryReply {
            id: id.bytes().to_vec(),
            label,
            deleted: deletes || is_retry,
            deleted_links: tombstone.as_ref().map_or(0, |gone| gone.deleted_links),
            turns_kept: tombstone.as_ref().map_or(0, |gone| gone.turns_kept),
            receipt: tombstone.map(|gone| gone.receipt).unwrap_or_default(),
            forgotten: Some(forgotten),
        })
    })
    .await
}

fn count(number: usize) -> u32 {
    u32::try_from(number).unwrap_or(u32::MAX)
}

fn excerpt(text: &str) -> String {
    PassageFinder::default().excerpt(text.trim(), EXCERPT_BYTES)
}

fn texts_of(rows: TenantRows<'_>, memories: &[Memory], named: &[Turn]) -> Vec<String> {
    let readable = memories.iter().filter_map(|memory| rows.memory(memory.id));
    let mut texts = Vec::from_iter(readable.map(|memory| excerpt(&memory.content)));
    for turn in named.iter().filter_map(|turn| turns::read(rows, turn.id)) {
        texts.push(excerpt(&turn.text));
    }
    texts
}

/// The memories that these have replaced.
fn replaced_by(rows: TenantRows<'_>, deleted: &[MemoryId]) -> Vec<MemoryId> {
    let mut replaced = Vec::new();
    for id in deleted {
        for link in rows.links_at(*id, Memory::LINKS_MAX as usize) {
            let other = link.other_end(*id);
            let has_won = link.resolution.is_some_and(|decided| decided.winner == Some(*id));
            if has_won && !replaced.contains(&other) {
                replaced.push(other);
            }
        }
    }
    replaced
}

fn turn_view(turn: Turn) -> wire::TurnHit {
    wire::TurnHit {
        turn_id: turn.id.bytes().to_vec(),
        scope: Some(wire::scope(&turn.scope)),
        turn_index: turn.turn_index,
        role: u32::from(turn.role.number()),
        text: excerpt(&turn.text),
        observed_at: turn.observed_at.0,
        author: turn.author.0,
        ..Default::default()
    }
}
