//! Checks a curator's operations against the stored turns. One that fails is skipped; the others become one command.

use std::cell::Cell;

use waggle_domain::base::id::MemoryId;
use waggle_domain::base::kind::{Origin, Relationship};
use waggle_domain::base::scope::{Scope, namespace_of};
use waggle_domain::base::time::Millis;
use waggle_domain::graph::memory::Memory;
use waggle_domain::graph::transcript::Turn;
use waggle_domain::state::command::{Remember, TenantCommand};
use waggle_domain::state::curation::{
    Curate, CurateNotes, CuratedLink, NoteChange, OPERATIONS_MAX, is_curated, is_extracted,
};
use waggle_domain::state::outcome::Outcome;
use waggle_domain::state::tables::typed::TenantRows;
use waggle_proto::wire::curation_reply::Skipped;
use waggle_proto::wire::curation_request::{Apply, End};
use waggle_proto::wire::{self, CurationReply};
use waggle_recall::briefing::Page;

use super::evidence::Sources;
use super::notes::{
    KEEPS_TYPED, NOT_A_NOTE, check_not_retired, check_removal, confirmation, demotion, new_memory, relationship_to,
    retirement, was_corrected,
};
use super::{POSITIONS_MAX, header_at, session_of};
use crate::call::Call;
use crate::error::CallError;
use crate::guards::redaction::policies;
use crate::plan;

const UNKNOWN: &str = "it names no memory of this project";
const UNREPLACED: &str = "an addition was refused, and it may have been the replacement";

pub(super) async fn apply(call: &Call, request: Apply) -> Result<CurationReply, CallError> {
    let (scope, (from, to), dry_run) = (
        wire::scope_of(request.scope.clone())?,
        (request.from, request.to),
        request.dry_run,
    );
    let place = scope.clone();
    let session = call.read_few(move |_, rows| session_of(rows, &place)).await?;
    if to < from || to > session.turn_count || to - from > POSITIONS_MAX {
        return Err(CallError::invalid(
            "to",
            format!("must be in the session, and at most {POSITIONS_MAX} after `from`"),
        ));
    }
    let mut reply = CurationReply::default();
    if from != session.curated_turns && !dry_run {
        reply.already_curated = true;
        return Ok(reply);
    }
    let reader = call.for_deletion_check(&scope.project).await?;
    let shard = call.shard;
    call.warm(&scope.project_key()).await?;
    let (mut command, skipped) = reader
        .read(move |engine, rows| {
            if request.erasures.is_some_and(|read| read != rows.retention().erasures) {
                return Err(CallError::invalid(
                    "erasures",
                    "has changed: something was erased while the model worked, so curate this conversation again",
                ));
            }
            let page = super::read::page_of(engine, rows, shard, &scope)?;
            Ok(check(rows, scope, &request, &page, engine.now(rows)))
        })
        .await?;
    reply.skipped = skipped;
    if dry_run {
        return Ok(reply);
    }
    let memories = &mut command.curate.remember.memories;
    if !memories.is_empty() {
        let texts = memories
            .iter()
            .map(|new| plan::meaning_of(&new.label, &new.content))
            .collect();
        for (vector, new) in call
            .engine
            .embedder
            .for_write(call.cache_scope(), texts)
            .await
            .into_iter()
            .zip(memories)
        {
            new.vector = vector;
        }
    }
    let outcome = if policies(call)
        .await?
        .held_as(&command.curate.remember.scope.project)
        .is_some()
        && !command.is_empty()
    {
        hold(call, command).await?
    } else {
        call.propose(TenantCommand::CurateNotes(Box::new(command)))
            .await?
            .outcome
    };
    match outcome {
        Outcome::Remembered(done) => {
            let created = done.memories.iter().filter(|stored| stored.merged.is_none());
            reply.created = created.map(|stored| stored.id.bytes().to_vec()).collect();
            reply.conflicts = u32::try_from(done.conflicts.len()).unwrap_or(u32::MAX);
        }
        Outcome::AlreadyExtracted => reply.already_curated = true,
        _ => return Err(CallError::halted("curate", &"the outcome is of another command")),
    }
    Ok(reply)
}

/// The turns count as curated once their operations wait for approval, or each run would send them to the model again.
async fn hold(call: &Call, mut command: CurateNotes) -> Result<Outcome, CallError> {
    let mut progress = Curate {
        links: Vec::new(),
        retired: Vec::new(),
        ..command.curate.clone()
    };
    progress.remember.memories.clear();
    // Only the curator that advances the session asks for approval.
    let unrequested = call.without_request();
    let advanced = unrequested
        .propose(TenantCommand::Curate(Box::new(progress.clone())))
        .await?;
    if matches!(advanced.outcome, Outcome::AlreadyExtracted) {
        return Ok(advanced.outcome);
    }
    progress.progress = command.curate.progress.take().map(|(from, to)| (to, from));
    let held = call.propose(TenantCommand::CurateNotes(Box::new(command))).await;
    if held.as_ref().is_err_and(|error| !error.is_pending_approval()) {
        unrequested.propose(TenantCommand::Curate(Box::new(progress))).await?;
    }
    Ok(held?.outcome)
}

fn check(rows: TenantRows<'_>, scope: Scope, request: &Apply, page: &Page, now: Millis) -> (CurateNotes, Vec<Skipped>) {
    let turns: Vec<Turn> = (request.from..request.to)
        .filter_map(|index| header_at(rows, &scope, index))
        .collect();
    let sources = Sources::new(rows, turns);
    let turns = &sources.turns;
    let stored = |id: &[u8]| -> Option<Memory> {
        let memory = rows.resolved(MemoryId::from_bytes(id.try_into().ok()?))?;
        (memory.scope.project_key() == scope.project_key()).then_some(memory)
    };
    let link = |source, target, relationship| CuratedLink {
        id: plan::new_link_id(),
        source,
        target,
        relationship,
    };
    let mut skipped = Vec::new();
    let mut skip = |list: &str, position: u32, reason: &str| {
        let (list, reason) = (list.to_owned(), reason.to_owned());
        skipped.push(Skipped { list, position, reason });
    };
    let (mut memories, mut links, mut retired, mut added) = (Vec::new(), Vec::new(), Vec::new(), Vec::new());
    let (mut reworded, mut changes) = (Vec::new(), Vec::new());
    for (position, add) in (0..).zip(&request.add) {
        let replaced: Option<Vec<Memory>> = add.supersedes.iter().map(|id| stored(id)).collect();
        let checked = replaced
            .ok_or(UNKNOWN)
            .and_then(|replaced| {
                if was_corrected(page, &add.content) {
                    Err(NOT_A_NOTE)
                } else {
                    Ok(replaced)
                }
            })
            .and_then(|mut replaced| Ok((new_memory(&sources, add, &mut replaced)?, replaced)))
            .and_then(|checked| check_not_retired(&sources, &checked.0, now).map(|()| checked));
        added.push(checked.as_ref().ok().map(|(new, _)| new.id));
        match checked {
            Ok((new, replaced)) => {
                if replaced.len() < add.supersedes.len() {
                    skip("supersedes", position, KEEPS_TYPED);
                }
                for old in &replaced {
                    let link = link(new.id, old.id, relationship_to(&sources, add, old));
                    reworded.extend(super::notes::rewords(&new.content, &old.content).then_some(link.id));
                    links.push(link);
                }
                memories.push(new);
            }
            Err(reason) => skip("add", position, reason),
        }
    }
    let end = |end: &Option<End>| match end.as_ref()? {
        end if end.id.is_empty() => *added.get(end.position as usize)?,
        end => Some(stored(&end.id)?.id),
    };
    for (position, given) in (0..).zip(&request.links) {
        let relationship = u8::try_from(given.relationship)
            .ok()
            .and_then(Relationship::from_number);
        match (
            end(&given.source).zip(end(&given.target)),
            relationship.filter(|kind| !kind.is_conflict()),
        ) {
            _ if links.len() >= OPERATIONS_MAX => skip("links", position, "there are too many links"),
            (Some((source, target)), Some(relationship)) if source != target => {
                links.push(link(source, target, relationship))
            }
            _ => skip("links", position, "it does not join two memories of this project"),
        }
    }
    let may_remove = if added.contains(&None) { Err(UNREPLACED) } else { Ok(()) };
    let mut change =
        |list: &str, position: u32, id: &[u8], check: &dyn Fn(&Memory) -> Result<NoteChange, &'static str>| {
            match stored(id).ok_or(UNKNOWN).and_then(|note| Ok((note.id, check(&note)?))) {
                Ok(change) => changes.push(change),
                Err(reason) => skip(list, position, reason),
            }
        };
    for (position, given) in (0..).zip(&request.confirm) {
        change("confirm", position, &given.id, &|note| {
            confirmation(&sources, note, given).map(NoteChange::Confirm)
        });
    }
    let room = Cell::new(page.bytes_left);
    for (position, id) in (0..).zip(&request.demote) {
        change("demote", position, id, &|note| {
            may_remove
                .and(check_removal(&sources, note))
                .and_then(|()| demotion(note, &room))
        });
    }
    for (position, given) in (0..).zip(&request.retire_notes) {
        change("retire_notes", position, &given.id, &|note| {
            may_remove
                .and(check_removal(&sources, note))
                .and(retirement(&sources, note, given))
                .map(|evidence| {
                    let turn = evidence.span.and_then(|span| turns.get(span.turn as usize));
                    turn.map_or(NoteChange::Retire, |turn| NoteChange::RetireBy(turn.id))
                })
        });
    }
    for (position, id) in (0..).zip(&request.retire) {
        let is_of_turns = |memory: &Memory| turns.iter().any(|turn| turn.memories.contains(&memory.id));
        match stored(id) {
            Some(memory) if is_extracted(&memory) && !is_curated(&memory) && is_of_turns(&memory) => match may_remove {
                Ok(()) => retired.push(memory.id),
                Err(reason) => skip("retire", position, reason),
            },
            _ => skip("retire", position, "it was not extracted from these turns"),
        }
    }
    let curate = Curate {
        turns: turns.iter().map(|turn| turn.id).collect(),
        progress: Some((request.from, request.to)),
        links,
        retired,
        remember: Remember {
            tenant: rows.tenant().clone(),
            namespace: namespace_of(&scope.project),
            scope,
            origin: Origin::Observe,
            pair: plan::new_pair_id(),
            turns: Vec::new(),
            memories,
            links: Vec::new(),
        },
    };
    (
        CurateNotes {
            curate,
            reworded,
            changes,
        },
        skipped,
    )
}
