//! Single turns: put, list, stats, sweep and delete.

use std::sync::Arc;
use std::time::Duration;

use waggle_config::limits::{LINKS_PER_CALL_MAX, MESSAGE_BYTES_MAX, TRANSCRIPT_BATCH_BYTES_MAX};
use waggle_domain::base::id::{MemoryId, TurnId};
use waggle_domain::base::kind::{Origin, Role};
use waggle_domain::base::scope::namespace_of;
use waggle_domain::base::time::Millis;
use waggle_domain::governance::policy::Pattern;
use waggle_domain::graph::memory::VectorDraft;
use waggle_domain::graph::transcript::storage::{Codec, TurnChange, TurnInfo, TurnLink};
use waggle_domain::graph::transcript::{Turn, settings, span_of};
use waggle_domain::state::command::{NewMemory, NewSpan, NewTurn, Remember, RememberLinked, TenantCommand};
use waggle_domain::state::outcome::{Outcome, Rejection};
use waggle_domain::state::tables::typed::TenantRows;
use waggle_proto::wire::transcript_stats::Namespace;
use waggle_proto::wire::transcripts_request::{Action, List, Put};
use waggle_proto::wire::{self, SweepReport, TranscriptInfo, TranscriptStats, TranscriptsReply, TranscriptsRequest};

use super::store_memory::check_text;
use crate::call::{Call, ReadAccess};
use crate::engine::Engine;
use crate::error::CallError;
use crate::guards::cap::decode_frame;
use crate::jobs::sweep::{DUE_COUNT_MAX, command, count_due, sweep};
use crate::plan;

const PUT_TURNS_MAX: usize = 1_000;
const LIST_MAX: u32 = 1_000;
/// Turns that one page of a list examines, and how many it reads at once.
const LIST_EXAMINED_MAX: usize = 10_240;
const LIST_STEP: usize = 64;
/// Well below the timeout of a call.
const SWEEP_TIME_MAX: Duration = Duration::from_secs(10);

pub(super) async fn handle(engine: &Arc<Engine>, request: TranscriptsRequest) -> Result<TranscriptsReply, CallError> {
    let call = Call::new(engine, request.context)?;
    let action = request
        .action
        .ok_or_else(|| CallError::invalid("action", "is missing"))?;
    call.linearize().await?;
    let mut reply = TranscriptsReply::default();
    match action {
        Action::Put(turns) => {
            reply.transcripts = Box::pin(put(&call.with_access(ReadAccess::WritableTranscripts), turns)).await?
        }
        Action::Decode(decode) => reply.text = decode_frame(&call, &decode.project, decode.frame).await?,
        Action::List(filter) => reply = call.read(move |_, rows| list(rows, &filter)).await?,
        Action::Stats(of) => reply.stats = Some(call.read(move |_, rows| Ok(stats(rows, &of.project))).await?),
        Action::Sweep(options) if options.dry_run => {
            let due = call.read(|engine, rows| {
                let (mut budget, mut report) = (DUE_COUNT_MAX, SweepReport::default());
                count_due(rows, &rows.settings(), engine.now(rows), &mut budget, &mut report);
                Ok(report)
            });
            reply.sweep = Some(due.await?);
        }
        Action::Sweep(_) => {
            reply.sweep = Some(sweep(&call, SWEEP_TIME_MAX).await?);
        }
        Action::Scan(scan) => reply.matches = super::hidden_matches::count(&call, scan).await?,
        Action::Delete(delete) => {
            let id = turn_id("transcript_id", &delete.transcript_id)?;
            reply.transcripts = described(&call, vec![id]).await?;
            if !reply.transcripts.is_empty() {
                reply.also_deleted = Box::pin(delete_turn(&call, id, delete.alone)).await?;
            }
        }
    }
    Ok(reply)
}

/// Returns the IDs of what went with the turn.
async fn delete_turn(call: &Call, id: TurnId, is_alone: bool) -> Result<Vec<Vec<u8>>, CallError> {
    let is_damaged = match call.read(move |_, rows| Ok(waggle_recall::turns::read(rows, id))).await {
        Ok(_) => false,
        Err(error) if error.is_transient() => return Err(error),
        // Its exchange cannot be told without its text, and it must be deletable all the same.
        Err(_) => true,
    };
    if is_alone || is_damaged {
        call.propose_always(command(call, TurnChange::Delete(vec![id]))).await?;
        return Ok(Vec::new());
    }
    let named = vec![MemoryId::from_bytes(id.bytes())];
    let deleted = super::forget::handle(call, named, super::forget::Reason::Unstated).await?;
    Ok(deleted.also_deleted)
}

pub(super) fn turn_id(field: &str, bytes: &[u8]) -> Result<TurnId, CallError> {
    let bytes = <[u8; 16]>::try_from(bytes).map_err(|_| CallError::invalid(field, "is not a transcript id"))?;
    Ok(TurnId::from_bytes(bytes))
}

/// A checked byte range. An absent offset is the start or the end of the text.
fn checked_span(field: &str, text: &str, (start, end): (Option<u32>, Option<u32>)) -> Result<(u32, u32), CallError> {
    let whole = u32::try_from(text.len()).unwrap_or(u32::MAX);
    let (start, end) = (start.unwrap_or(0), end.unwrap_or(whole));
    span_of(text, start, end).map_err(|why| CallError::invalid(field, why))?;
    Ok((start, end))
}

fn new_turn(role: Role, text: String, observed_at: Millis) -> NewTurn {
    NewTurn {
        id: plan::new_turn_id(),
        role,
        text,
        observed_at,
        vector: VectorDraft::Pending,
    }
}

/// For store_node: the turn to store with a memory, if one was given. The memory's evidence becomes a span of it.
pub(super) fn attach(
    memory: &mut NewMemory,
    transcript: Option<String>,
    span: (Option<u32>, Option<u32>),
    now: Millis,
) -> Result<Vec<NewTurn>, CallError> {
    let Some(text) = transcript else {
        return match span {
            (None, None) => Ok(Vec::new()),
            _ => Err(CallError::invalid(
                "transcript",
                "is required with span_start or span_end",
            )),
        };
    };
    check_text("transcript", &text, MESSAGE_BYTES_MAX)?;
    let (start, end) = checked_span("span_start", &text, span)?;
    memory.evidence.span = Some(NewSpan { turn: 0, start, end });
    memory.evidence.text = span_of(&text, start, end).unwrap_or_default().to_owned();
    Ok(vec![new_turn(Role::User, text, now)])
}

/// Checks everything, then stores the turns with their links.
async fn put(call: &Call, request: Put) -> Result<Vec<TranscriptInfo>, CallError> {
    let scope = wire::scope_of(request.scope)?;
    let bytes: usize = request.turns.iter().map(|turn| turn.text.len()).sum();
    let link_count: usize = request.turns.iter().map(|turn| turn.links.len()).sum();
    if !(1..=PUT_TURNS_MAX).contains(&request.turns.len())
        || bytes > TRANSCRIPT_BATCH_BYTES_MAX
        || link_count > LINKS_PER_CALL_MAX
    {
        let why = format!(
            "must be 1 to {PUT_TURNS_MAX} turns with at most {TRANSCRIPT_BATCH_BYTES_MAX} bytes and {LINKS_PER_CALL_MAX} links"
        );
        return Err(CallError::invalid("turns", why));
    }
    let now = call.engine.clock.wall();
    let (mut turns, mut links) = (Vec::new(), Vec::new());
    for (position, turn) in request.turns.into_iter().enumerate() {
        let field = |name: &str| format!("turns[{position}].{name}");
        check_text(&field("text"), &turn.text, MESSAGE_BYTES_MAX)?;
        let role = u8::try_from(turn.role).ok().and_then(Role::from_number);
        let role = role.ok_or_else(|| CallError::invalid(&field("role"), "is not a role"))?;
        if turn.links.len() > Turn::MEMORIES_MAX {
            return Err(CallError::invalid(
                &field("links"),
                format!("at most {}", Turn::MEMORIES_MAX),
            ));
        }
        for link in &turn.links {
            let memory = wire::memory_id("memory_id", &link.memory_id)?;
            let span = checked_span(&field("links"), &turn.text, (link.start, link.end))?;
            links.push((position, memory, span));
        }
        turns.push(new_turn(role, turn.text, turn.observed_at.map_or(now, Millis)));
    }
    let (memories, project): (Vec<_>, _) = (links.iter().map(|link| link.1).collect(), scope.project_key());
    call.read(move |_, rows| {
        for id in memories {
            if rows
                .resolved(id)
                .is_none_or(|memory| memory.scope.project_key() != project)
            {
                let (what, id) = ("memory", format!("{id} in this project"));
                return Err(Rejection::NotFound { what, id }.into());
            }
        }
        Ok(())
    })
    .await?;
    let remember = Remember {
        tenant: call.tenant.clone(),
        namespace: namespace_of(&scope.project),
        scope,
        origin: Origin::Manual,
        pair: plan::new_pair_id(),
        turns,
        memories: Vec::new(),
        links: Vec::new(),
    };
    let links_of = |ids: &[TurnId]| -> Vec<TurnLink> {
        let link = |&(position, memory, (start, end)): &(usize, MemoryId, (u32, u32))| {
            Some(TurnLink {
                evidence: plan::new_evidence_id(),
                memory,
                turn: *ids.get(position)?,
                start,
                end,
            })
        };
        links.iter().filter_map(link).collect()
    };
    let write = if links.is_empty() {
        TenantCommand::Remember(Box::new(remember))
    } else {
        let ids: Vec<TurnId> = remember.turns.iter().map(|turn| turn.id).collect();
        TenantCommand::RememberLinked(Box::new(RememberLinked {
            remember,
            supersedes: Vec::new(),
            turn_links: links_of(&ids),
        }))
    };
    let Outcome::Remembered(remembered) = call.propose(write).await?.outcome else {
        return Err(CallError::halted("store turns", &"the outcome is of another command"));
    };
    // The ids come from the outcome: a repeated request gets those of the first.
    described(call, remembered.turns).await.map_err(CallError::after_a_part)
}

async fn described(call: &Call, ids: Vec<TurnId>) -> Result<Vec<TranscriptInfo>, CallError> {
    call.read(move |_, rows| {
        let found = ids.into_iter().filter_map(|id| rows.turn_without_body(id));
        Ok(found.map(|(turn, info)| describe(&turn, info)).collect())
    })
    .await
}

fn describe(turn: &Turn, info: TurnInfo) -> TranscriptInfo {
    TranscriptInfo {
        id: turn.id.bytes().to_vec(),
        scope: Some(wire::scope(&turn.scope)),
        role: u32::from(turn.role.number()),
        turn_index: turn.turn_index,
        created_at: turn.recorded_at.0,
        archived_at: info.archived_at.map(|at| at.0),
        original_size: info.original_size,
        compressed_size: info.compressed_size,
        codec: if info.codec == Codec::Zstd { "zstd" } else { "raw" }.to_owned(),
        memory_ids: turn.memories.iter().map(|id| id.bytes().to_vec()).collect(),
        namespace: info.namespace,
    }
}

fn list(rows: TenantRows<'_>, filter: &List) -> Result<TranscriptsReply, CallError> {
    if !(1..=LIST_MAX).contains(&filter.limit) {
        return Err(CallError::invalid("limit", format!("must be between 1 and {LIST_MAX}")));
    }
    let pattern = if filter.namespace.is_empty() {
        "*"
    } else {
        filter.namespace.as_str()
    };
    let pattern = pattern
        .parse::<Pattern>()
        .map_err(|why| CallError::invalid("namespace", why))?;
    let mut after = match filter.after.as_slice() {
        [] => None,
        bytes => Some(turn_id("cursor", bytes)?),
    };
    let mut reply = TranscriptsReply::default();
    'pages: for _ in 0..LIST_EXAMINED_MAX / LIST_STEP {
        let page = rows.turns_without_body(after, LIST_STEP);
        if page.is_empty() {
            return Ok(reply);
        }
        for (turn, info) in page {
            if reply.transcripts.len() == filter.limit as usize {
                break 'pages;
            }
            after = Some(turn.id);
            let info = info.unwrap_or_else(|| TurnInfo::of(&turn));
            if info.original_size >= filter.min_original_size
                && filter
                    .archived
                    .is_none_or(|archived| archived == info.archived_at.is_some())
                && filter.linked.is_none_or(|linked| linked == info.linked)
                && Pattern::covering(&info.namespace).any(|covering| covering == pattern)
            {
                reply.transcripts.push(describe(&turn, info));
            }
        }
    }
    reply.next = after.map(|id| id.bytes().to_vec()).unwrap_or_default();
    Ok(reply)
}

fn stats(rows: TenantRows<'_>, project: &str) -> TranscriptStats {
    let (policies, namespace) = (rows.settings(), namespace_of(project));
    let namespaces = rows
        .transcript_totals()
        .into_iter()
        .map(|(namespace, totals)| Namespace {
            namespace,
            rows: totals.rows,
            archived: totals.archived,
            linked: totals.linked,
            original_bytes: totals.original_bytes,
            compressed_bytes: totals.compressed_bytes,
        });
    TranscriptStats {
        namespaces: namespaces.collect(),
        unindexed: rows.unindexed_turns(),
        ageing: settings::ages(&policies, &namespace) || (project.is_empty() && settings::any_ages(&policies)),
        default_ttl_secs: settings::TTL.get(&policies, &namespace),
        archive_grace_secs: settings::GRACE.get(&policies, &namespace),
        max_decompressed_bytes: settings::CAP.get(&policies, &namespace),
        max_reflection_depth: settings::REFLECTION_DEPTH.get(&policies, &namespace),
        sweep_interval_secs: settings::SWEEP_INTERVAL.get(&policies, &namespace),
        policy_version: policies.tenant.version + policies.cluster.version,
        namespace,
    }
}
