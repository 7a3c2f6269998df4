//! Checks a curator's operations against the stored turns. One that fails is skipped; the others become one command.

use waggle_domain::base::id::MemoryId;
use waggle_domain::base::kind::{Confidence, Origin, Relationship, Role};
use waggle_domain::base::scope::{Scope, namespace_of};
use waggle_domain::graph::memory::{Memory, VectorDraft};
use waggle_domain::graph::transcript::Turn;
use waggle_domain::state::command::{Command, NewMemory, NewSpan, Remember};
use waggle_domain::state::curation::{Curate, CuratedLink, OPERATIONS_MAX, TAG, is_curated, is_extracted};
use waggle_domain::state::outcome::Outcome;
use waggle_domain::state::tables::typed::TenantRows;
use waggle_language::deleted::{deleted_spans, is_deleted};
use waggle_language::extract::first_words;
use waggle_language::extract::secrets::find_secrets;
use waggle_proto::wire::curation_reply::Skipped;
use waggle_proto::wire::curation_request::{Add, Apply, End};
use waggle_proto::wire::{self, CurationReply};

use super::{POSITIONS_MAX, header_at, session_of};
use crate::call::Call;
use crate::error::CallError;
use crate::guards::approvals::holds;
use crate::guards::redaction::policies;
use crate::plan;
use crate::rpc::store_memory::kind_of;

const CONTENT_BYTES_MAX: usize = 1_000;
/// A shorter quote proves nothing, unless it is a whole line.
const QUOTE_BYTES_MIN: usize = 8;
const UNKNOWN: &str = "it names no memory of this project";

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
    let reader = call.for_deletion_check(&scope.project);
    let (mut command, skipped) = reader.read(move |_, rows| Ok(check(rows, scope, &request))).await?;
    reply.skipped = skipped;
    if dry_run {
        return Ok(reply);
    }
    let memories = &mut command.remember.memories;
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
    let outcome = if holds(&policies(call).await?, &command.remember.namespace) && !command.is_empty() {
        hold(call, command).await?
    } else {
        call.propose(Command::Curate(Box::new(command))).await?.outcome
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
async fn hold(call: &Call, mut command: Curate) -> Result<Outcome, CallError> {
    let mut progress = Curate {
        links: Vec::new(),
        retired: Vec::new(),
        ..command.clone()
    };
    progress.remember.memories.clear();
    // Only the curator that advances the session asks for approval.
    let unrequested = call.without_request();
    let advanced = unrequested.propose(Command::Curate(Box::new(progress.clone()))).await?;
    if matches!(advanced.outcome, Outcome::AlreadyExtracted) {
        return Ok(advanced.outcome);
    }
    progress.progress = command.progress.take().map(|(from, to)| (to, from));
    let held = call.propose(Command::Curate(Box::new(command))).await;
    if held.as_ref().is_err_and(|error| !error.is_pending_approval()) {
        unrequested.propose(Command::Curate(Box::new(progress))).await?;
    }
    Ok(held?.outcome)
}

fn check(rows: TenantRows<'_>, scope: Scope, request: &Apply) -> (Curate, Vec<Skipped>) {
    let turns: Vec<Turn> = (request.from..request.to)
        .filter_map(|index| header_at(rows, &scope, index))
        .collect();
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
    for (position, add) in (0..).zip(&request.add) {
        let replaced: Option<Vec<Memory>> = add.supersedes.iter().map(|id| stored(id)).collect();
        let checked = replaced
            .ok_or(UNKNOWN)
            .and_then(|replaced| Ok((new_memory(rows, &turns, add)?, replaced)));
        added.push(checked.as_ref().ok().map(|(new, _)| new.id));
        match checked {
            Ok((new, replaced)) => {
                links.extend(replaced.iter().map(|old| link(new.id, old.id, Relationship::Updates)));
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
    for (position, id) in (0..).zip(&request.retire) {
        let is_of_turns = |memory: &Memory| turns.iter().any(|turn| turn.memories.contains(&memory.id));
        match stored(id) {
            Some(memory) if is_extracted(&memory) && !is_curated(&memory) && is_of_turns(&memory) => {
                retired.push(memory.id)
            }
            _ => skip("retire", position, "it was not extracted from these turns"),
        }
    }
    let command = Curate {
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
    (command, skipped)
}

fn new_memory(rows: TenantRows<'_>, turns: &[Turn], add: &Add) -> Result<NewMemory, &'static str> {
    let (content, quote) = (add.content.trim(), add.quote.trim());
    if content.is_empty() {
        return Err("its content is empty, or a redaction rule refuses it");
    }
    if content.len() > CONTENT_BYTES_MAX || content.contains(char::is_control) {
        return Err("its content is not one line of 1 to 1,000 bytes");
    }
    let position = turns.iter().position(|turn| turn.turn_index == add.turn_index);
    let turn = position
        .and_then(|at| rows.turn(turns[at].id))
        .ok_or("it names none of these turns")?;
    let start = turn.text.find(quote).ok_or("its quote is not in that turn")?;
    let end = start + quote.len();
    if quote.is_empty() || (quote.len() < QUOTE_BYTES_MIN && turn.text.lines().all(|line| line.trim() != quote)) {
        return Err("its quote is too short");
    }
    let overlaps = |(from, to): (usize, usize)| from < end && start < to;
    let quotes_secret = find_secrets(&turn.text)
        .iter()
        .any(|secret| overlaps((secret.start, secret.end)));
    if quotes_secret || !find_secrets(content).is_empty() {
        return Err("it contains a secret");
    }
    let speaker = if turn.role == Role::User {
        "speaker:user"
    } else {
        "speaker:assistant"
    };
    let given = plan::Given {
        label: Some(first_words(content))
            .filter(|label| !label.trim().is_empty())
            .ok_or("it has no words")?,
        content: content.to_owned(),
        kind: kind_of(add.kind).map_err(|_| "its kind is unknown")?,
        tags: [TAG, speaker]
            .into_iter()
            .chain(["constraint", "todo"].into_iter().filter(|tag| *tag == add.tag))
            .map(str::to_owned)
            .collect(),
        source_prompt: String::new(),
        metadata: String::new(),
        valid_from: None,
        valid_to: None,
    };
    let mut new = plan::given(given, &turn.author.0, turn.observed_at, VectorDraft::Pending);
    if is_deleted(rows, &turn.scope.project_key(), &new.statement)
        || deleted_spans(rows, &turn).into_iter().any(overlaps)
    {
        return Err("it was deleted");
    }
    // The rules would close an explicit memory whose end the text states.
    new.statement.ends.clear();
    let number = |offset: usize| u32::try_from(offset).unwrap_or(u32::MAX);
    new.evidence.span = position.map(|at| NewSpan {
        turn: number(at),
        start: number(start),
        end: number(end),
    });
    (new.evidence.text, new.evidence.observed_at) = (quote.to_owned(), Some(turn.observed_at));
    (new.confidence, new.default_valid_from) = (Confidence::Inferred, Some(turn.observed_at));
    Ok(new)
}
