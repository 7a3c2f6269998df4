//! What goes with a deletion: the words that repeat it, and at the endpoint for agents the request that asked for it.
//! The leader compares texts once, and the command carries the result (docs/develop/design/forgetting.md).

mod arrivals;
mod compare;
mod end_user;
mod plan;
mod private;
mod quote;
mod recorded;
mod rules;

use waggle_config::limits::{IDS_PER_CALL_MAX, QUOTE_BYTES_MAX};
use waggle_domain::base::id::{ErasedId, MemoryId, TurnId};
use waggle_domain::base::removal_flag::RemovalFlag;
use waggle_domain::base::time::Millis;
use waggle_domain::graph::attributes::Placement;
use waggle_domain::graph::memory::{Memory, State};
use waggle_domain::graph::transcript::Turn;
use waggle_domain::state::command::TenantCommand;
use waggle_domain::state::forget::{WatchChange, Watches};
use waggle_domain::state::tables::typed::TenantRows;
use waggle_language::passage::PassageFinder;
use waggle_proto::wire::{self, DeleteMemoryReply, Forgotten};
use waggle_recall::turns;

use super::lines;
use crate::call::{Call, ReadAccess};
use crate::engine::watches::{NextChat, Watch, WholeExchanges};
use crate::error::CallError;
use crate::guards::access::WriteAccess;
pub(super) use arrivals::{Screened, after_chat, after_handoff, before_chat, before_handoff, is_watched};
use compare::Statements;
use plan::Plan;
pub(super) use plan::is_only_derived;
pub(crate) use plan::repetitions_of;
pub(super) use private::{Privacy, after_note};
pub(super) use rules::Message;
use rules::{Rules, Timing};

/// How long before an agent's call its request may have been recorded, and how long a chat app may take to record it afterwards.
const RECENT: i64 = 10 * 60 * Millis::SECOND;
/// A shorter sentence of a deleted turn, such as "Noted.", states nothing that must be hidden elsewhere.
const TURN_TERMS_MIN: usize = 3;
/// Of a text in the reply.
const EXCERPT_BYTES: usize = 400;

/// A person's hooks and apps have different credentials, and a service has several keys. So watches belong to the person or service.
fn owner(call: &Call) -> u64 {
    let holder = call.rights.holder().map(ToString::to_string);
    let name = holder.unwrap_or_else(|| call.principal.0.clone());
    Watches::key(&name, call.rights.viewer.end_user.as_deref())
}

fn search_texts(watch: &Watch) -> Vec<String> {
    let quote = Some(watch.quote.to_string()).filter(|quote| !quote.trim().is_empty());
    quote
        .into_iter()
        .chain(watch.statements.iter().map(|(_, text)| text.clone()))
        .collect()
}

/// Whether a private note may hide words in conversations. A program that quotes no request changes only what it names.
pub(super) fn may_hide(call: &Call, quote: Option<&str>) -> bool {
    call.is_agent || quote.is_some_and(|quote| !quote.is_empty())
}

pub(super) fn check_quote(quote: Option<&str>) -> Result<(), CallError> {
    if quote.is_some_and(|quote| quote.len() > QUOTE_BYTES_MAX) {
        return Err(CallError::invalid(
            "request",
            format!("at most {QUOTE_BYTES_MAX} bytes"),
        ));
    }
    Ok(())
}

/// Precedes the deletion of one memory. The spans hide nothing until that is gone, so it may still be refused or wait for approval.
pub(super) async fn hide_repetitions(call: &Call, id: MemoryId) -> Result<(), CallError> {
    let Some(memory) = call.read_few(move |_, rows| Ok(rows.resolved(id))).await? else {
        return Ok(());
    };
    if WriteAccess::of(call).await?.require(&memory.scope.project).is_err() {
        return Ok(());
    }
    let mut plan = Plan::new(call);
    plan.hide_repetitions(call, &memory).await?;
    plan.propose_spans(call).await
}

/// The memories that rest on a reply's repetition of moved memories. They would go on saying it to the former readers.
#[derive(Default)]
pub(super) struct Echoes {
    /// They were only extracted from that repetition, and say the same.
    pub(super) to_delete: Vec<MemoryId>,
    /// They say something else too, or somebody has vouched for them.
    pub(super) kept: Vec<MemoryId>,
}

/// Precedes the move of memories to fewer readers.
pub(super) async fn hide_moved(call: &Call, moved: Vec<MemoryId>) -> Result<Echoes, CallError> {
    let ids = moved.clone();
    let memories = call.read(move |_, rows| Ok(Vec::from_iter(ids.iter().filter_map(|id| rows.memory(*id)))));
    let mut plan = Plan::new(call);
    plan.is_move = true;
    let mut statements = Statements::default();
    for memory in memories.await? {
        statements.add(&memory.content, 1);
        plan.hide_repetitions(call, &memory).await?;
    }
    plan.complete(call, Vec::new()).await?;

    let derived = std::mem::take(&mut plan.command.memories);
    let mut resting = [derived.clone(), std::mem::take(&mut plan.kept)].concat();
    resting.retain(|id| !moved.contains(id));
    let readable = call.read(move |_, rows| Ok(Vec::from_iter(resting.iter().filter_map(|id| rows.memory(*id)))));
    let mut echoes = Echoes::default();
    for memory in readable.await? {
        let matches = statements.matches(call, &memory.content, plan.has_time(call)).await;
        if derived.contains(&memory.id) && matches.iter().any(|found| found.likeness >= plan::FURTHER_MIN) {
            echoes.to_delete.push(memory.id);
        } else {
            echoes.kept.push(memory.id);
        }
    }
    plan.propose_spans(call).await?;
    Ok(echoes)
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
        } else if rows.tombstone(rows.follow(*id)).is_none() && !rows.has_flag(RemovalFlag::gone(*id)) {
            return Err(CallError::not_found("memory", &id.to_string()));
        }
    }
    Ok((memories, turns))
}

/// Why somebody deletes.
pub(super) enum Reason {
    /// A person or a program names what is to go, and no other conversation is searched.
    Unstated,
    WrongOrOutdated,
    /// With the user's words, which are empty if the agent quoted none. An agent's call without a reason counts as this.
    AskedToForget(String),
}

/// The watch of a deletion. `item` is the first of the memories and turns.
async fn watch_for(
    call: &Call,
    item: MemoryId,
    (memories, turns): (Vec<Memory>, Vec<Turn>),
    quote: &str,
) -> Result<Watch, CallError> {
    let reader = call
        .with_access(ReadAccess::ItemNamedById)
        .with_access(ReadAccess::WritableTranscripts);
    let watched = reader.read(move |_, rows| {
        let mut watched = Vec::new();
        for memory in &memories {
            plan::statements_of(rows, memory).add_to(&mut watched, memory.id);
        }
        for turn in turns.iter().filter_map(|turn| turns::read(rows, turn.id)) {
            let mut statements = Statements::default();
            statements.add(&turn.text, TURN_TERMS_MIN);
            statements.add_to(&mut watched, MemoryId::from_bytes(turn.id.bytes()));
        }
        Ok(watched)
    });
    let watched = match watched.await {
        // A corrupt turn must be deletable.
        Err(error) if !error.is_transient() => Vec::new(),
        watched => watched?,
    };
    Ok(Watch {
        owner: owner(call),
        author: call.principal.clone(),
        at: call.engine.clock.wall(),
        item,
        private_project: None,
        statements: watched.into(),
        quote: quote.into(),
        has_found_request: false,
        next_chat: NextChat::of(quote),
        whole_exchanges: WholeExchanges::default(),
    })
}

/// Rules 2 to 4 for the exchanges that are already recorded.
async fn forget_in_exchanges(call: &Call, plan: &mut Plan, watch: Watch) -> Result<(), CallError> {
    let recent = watch.at.plus(-RECENT);
    let mut rules = Rules::new(watch);
    for recorded in recorded::own_exchanges(call, search_texts(&rules.watch), &mut plan.exchanges).await? {
        let timing = if recorded.at >= recent {
            Timing::Recent
        } else {
            Timing::Earlier
        };
        rules.hide_in(call, plan, &recorded.exchange, timing).await;
    }
    // A user who had to ask twice has an earlier exchange and one that is still to come, and both are hidden whole.
    rules.watch.whole_exchanges = WholeExchanges::default();
    call.engine.watches.update(&call.tenant, &rules.watch);
    Ok(())
}

/// Deletes memories and turns as one batch, with what came only from the turns.
pub(super) async fn handle(call: &Call, named: Vec<MemoryId>, reason: Reason) -> Result<DeleteMemoryReply, CallError> {
    if named.len() > IDS_PER_CALL_MAX + 1 {
        return Err(CallError::invalid("also", format!("at most {IDS_PER_CALL_MAX} ids")));
    }
    call.linearize().await?;
    let call = &match reason {
        Reason::Unstated => call.clone(),
        _ => end_user::call_for_items(call, named.clone()).await?,
    };
    let first = named[0];
    let is_retry = call.first_outcome().await?.is_some();
    let (memories, turns) = if is_retry {
        Default::default()
    } else {
        let reader = call.with_access(ReadAccess::ItemNamedById);
        reader.read(move |_, rows| find(rows, &named)).await?
    };
    let mut plan = Plan::new(call);
    plan.is_plain = matches!(reason, Reason::Unstated);
    for memory in &memories {
        plan.add_memory(memory.id);
        plan.hide_repetitions(call, memory).await?;
        if !plan.is_plain {
            let stored_at = plan.note_own_evidence(call, memory).await?;
            plan.hide_where_stored(call, memory, &stored_at).await?;
        }
    }
    let mut watch = None;
    if let Reason::AskedToForget(quote) = &reason {
        let live = memories.iter().map(|memory| memory.id);
        let mut live = live.chain(turns.iter().map(|turn| MemoryId::from_bytes(turn.id.bytes())));
        let item = live.next().unwrap_or(first);
        let items = (memories.clone(), turns.clone());
        let new = watch_for(call, item, items, quote).await?;
        // The watch begins before the search, because the request may be recorded meanwhile. A retry finds its own.
        let is_its_own = |kept: &Watch| kept.quote == new.quote && kept.private_project.is_none();
        if !is_retry || !call.engine.watches.of(&call.tenant, new.owner).iter().any(is_its_own) {
            call.engine.watches.keep(&call.tenant, new.clone());
        }
        Box::pin(forget_in_exchanges(call, &mut plan, new.clone())).await?;
        watch = Some(new);
        plan.command.watch = Some((owner(call), WatchChange::Deletion));
    }
    plan.complete(call, turns.clone()).await?;

    let label = memories.first().filter(|memory| memory.id == first);
    let label = label.map(|memory| memory.label.clone()).unwrap_or_default();
    let deleted = plan.command.memories.clone();
    let before = call.read(move |_, rows| Ok((texts_of(rows, &memories, &turns), replaced_by(rows, &deleted))));
    let (texts, replaced) = before.await?;
    let deletes = plan.command.deletes();
    let mut written = Ok(());
    if deletes || !plan.command.hidden.is_empty() {
        let writer = if is_retry { call.without_request() } else { call.clone() };
        written = writer
            .propose_always(TenantCommand::Forget(Box::new(plan.command.clone())))
            .await
            .map(drop);
    }
    // A deletion that waits for approval, or whose outcome is unknown, may still happen. Its spans act once the item is gone.
    let may_happen = |error: &CallError| error.is_transient() || error.is_pending_approval();
    if let Some(watch) = watch.filter(|_| written.as_ref().is_err_and(|error| !may_happen(error))) {
        call.engine.watches.remove(&call.tenant, &watch);
    }
    written?;

    let named = plan.command.turns.iter().copied().map(ErasedId::from);
    let named = Vec::from_iter(named.chain(plan.command.memories.iter().copied().map(ErasedId::from)));
    let others = named.iter().filter(|id| **id != first.into());
    let also_deleted = Vec::from_iter(others.map(|id| id.bytes().to_vec()));
    let all = call.with_access(ReadAccess::WholeTenant);
    let batch = all.read(move |_, rows| {
        let entries: Option<Vec<_>> = named.iter().map(|id| rows.trash_entry(*id)).collect();
        Ok(entries.and_then(|entries| Some(entries.first()?.batch)))
    });
    let batch = batch.await?;
    let access = WriteAccess::of(call).await?;
    call.read(move |engine, rows| {
        let now = engine.now(rows);
        let view = |memory: Memory| lines::view(rows, &memory, now);
        let reopened = replaced.iter().filter_map(|id| rows.memory(*id));
        let reopened = reopened.filter(|memory| memory.state_at(now) == State::Current);
        let kept = plan.kept.iter().filter_map(|id| rows.memory(*id));
        let kept_turns = plan.kept_turns.iter().filter_map(|id| turns::read(rows, *id));
        let kept_turns = kept_turns.filter(|turn| access.require(&turn.scope.project).is_ok());
        let finder = PassageFinder::new(&texts.join(" "));
        let forgotten = Forgotten {
            batch,
            memories: count(plan.command.memories.len()),
            turns: count(plan.command.turns.len()),
            blanked_turns: count(plan.blanked_turns()),
            kept: kept.filter(|memory| may_delete(&access, memory)).map(view).collect(),
            kept_turns: kept_turns.map(|turn| turn_view(turn, &finder)).collect(),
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
            forgotten: (!plan.is_plain).then_some(forgotten),
            also_deleted,
            batch,
        })
    })
    .await
}

/// An agent cannot delete a pinned line.
fn may_delete(access: &WriteAccess, memory: &Memory) -> bool {
    access.require(&memory.scope.project).is_ok() && memory.attributes.placement() != Placement::Pinned
}

/// Leaves only the hits that an agent of this caller could delete.
pub(super) fn keep_deletable(rows: TenantRows<'_>, access: &WriteAccess, reply: &mut wire::QueryReply) {
    reply.nodes.retain(|hit| {
        let id = hit
            .memory
            .as_ref()
            .and_then(|memory| wire::memory_id("id", &memory.id).ok());
        id.and_then(|id| rows.memory(id))
            .is_some_and(|memory| may_delete(access, &memory))
    });
    reply.turns.retain(|hit| {
        let id = hit.turn_id.as_slice().try_into().map(TurnId::from_bytes);
        let turn = id.ok().and_then(|id| rows.turn_row(id));
        turn.is_some_and(|turn| access.require(&turn.scope.project).is_ok())
    });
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

fn turn_view(turn: Turn, finder: &PassageFinder) -> wire::TurnHit {
    wire::TurnHit {
        turn_id: turn.id.bytes().to_vec(),
        scope: Some(wire::scope(&turn.scope)),
        turn_index: turn.turn_index,
        role: u32::from(turn.role.number()),
        text: finder.excerpt(turn.text.trim(), EXCERPT_BYTES),
        observed_at: turn.observed_at.0,
        author: turn.author.0,
        ..Default::default()
    }
}
