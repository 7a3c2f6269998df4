//! observe_conversation: the verbatim turns first, then what the rules extract, in one command.

use std::sync::Arc;

use waggle_config::limits::MESSAGE_BYTES_MAX;
use waggle_domain::base::id::TurnId;
use waggle_domain::base::kind::{Origin, Role};
use waggle_domain::base::time::Millis;
use waggle_domain::graph::memory::{PASTED, VectorDraft};
use waggle_domain::graph::speaker;
use waggle_domain::state::command::{NewLink, NewTurn, Remember, TenantCommand};
use waggle_domain::state::outcome::{Outcome, Remembered};
use waggle_language::extract::secrets::find_secrets;
use waggle_language::extract::{ExtractInput, Extraction, extract};
use waggle_language::quotation::{is_mostly_kept, unquoted};
use waggle_proto::wire::{self, ObserveReply, ObserveRequest};

use super::forget::Message;
use super::views;
use crate::call::{Call, ReadAccess};
use crate::engine::Engine;
use crate::engine::embed::passages;
use crate::error::CallError;
use crate::plan;

/// How far `observed_at` may lie ahead.
const AHEAD_MAX: i64 = 5 * 60 * Millis::SECOND;

pub(super) async fn handle(engine: &Arc<Engine>, request: ObserveRequest) -> Result<ObserveReply, CallError> {
    let call = Call::new(engine, request.context)?.with_access(ReadAccess::WritableTranscripts);
    call.check_leads()?;
    let scope = wire::scope_of(request.scope)?;
    let now = engine.clock.wall();
    let observed_at = checked_moment(request.observed_at, now)?;
    let messages = [
        (Role::User, "user_message", request.user_message),
        (Role::Assistant, "assistant_response", request.assistant_response),
    ];
    for (_, field, text) in &messages {
        if text.len() > MESSAGE_BYTES_MAX {
            return Err(CallError::invalid(
                field,
                format!("{} bytes; at most {MESSAGE_BYTES_MAX}", text.len()),
            ));
        }
    }
    let said: Vec<_> = messages
        .into_iter()
        .filter(|(_, _, text)| !text.trim().is_empty())
        .collect();
    if said.is_empty() {
        return Err(CallError::invalid(
            "user_message",
            "user_message and assistant_response are both blank",
        ));
    }
    let ids = Vec::from_iter(
        said.iter()
            .map(|_| plan::new_turn_id().with_utc_offset(request.utc_offset_minutes)),
    );
    let mut messages = Vec::new();
    for ((role, _, text), id) in said.iter().zip(&ids) {
        messages.push(Message {
            id: *id,
            role: *role,
            text: text.clone(),
        });
    }
    let mut screened = Box::pin(super::forget::before_chat(&call, &scope.project, messages)).await?;
    // Nothing is extracted from hidden words.
    let mut message = String::new();
    let mut answer_text = String::new();
    for ((role, _, text), id) in said.iter().zip(&ids) {
        let shown = if *role == Role::User {
            &mut message
        } else {
            &mut answer_text
        };
        *shown = screened.blanked(*id, text);
    }
    let extraction = extracted(&call, &message, answer_text, ids[0], observed_at).await?;

    // One request, so that a sentence and the memory extracted from it share their vector.
    let of_turn = |(role, _, text): &(Role, &str, String)| passages::turn_texts(*role, text);
    let turn_texts: Vec<Vec<String>> = said.iter().map(of_turn).collect();
    let mut texts = turn_texts.concat();
    texts.extend(
        extraction
            .drafts
            .iter()
            .map(|draft| plan::meaning_of(&draft.label, &draft.content)),
    );
    let mut vectors = engine.embedder.for_write(call.cache_scope(), texts).await.into_iter();

    let turns: Vec<NewTurn> = said
        .iter()
        .zip(&turn_texts)
        .zip(ids)
        .map(|(((role, _, text), texts), id)| NewTurn {
            id,
            role: *role,
            text: text.clone(),
            observed_at,
            vector: passages::join_drafts(vectors.by_ref().take(texts.len())),
        })
        .collect();
    let over_limit = extraction.over_limit;
    let secrets_left_out = extraction.redactions;
    let drafted = extraction.drafts.into_iter().map(|draft| {
        let vector = vectors.next().unwrap_or(VectorDraft::Pending);
        // The user's message is the first turn.
        plan::drafted(draft, Some(0), &message, observed_at, vector)
    });
    let found = (drafted.collect(), extraction.links);
    let (memories, links) = super::extracted::select(&call, &scope, found, observed_at).await?;

    let pair = plan::new_pair_id();
    let command = Remember {
        tenant: call.tenant.clone(),
        namespace: super::store_memory::namespace_of(&scope.project),
        scope,
        origin: Origin::Observe,
        pair,
        turns,
        memories,
        links,
    };
    let written = match call.propose(TenantCommand::Remember(Box::new(command))).await {
        // An approver would see only hidden words, so the caller must learn that the exchange is not kept.
        Err(error) if screened.is_refused() && error.is_pending_approval() => {
            Box::pin(screened.confirm(&call)).await;
            return Ok(ObserveReply {
                is_forgotten: true,
                ..ObserveReply::default()
            });
        }
        written => written?,
    };
    let Outcome::Remembered(remembered) = written.outcome else {
        return Err(CallError::halted("observe", &"the outcome is of another command"));
    };
    let compared = Box::pin(super::forget::after_chat(&call, &mut screened, &remembered.turns)).await;
    compared.map_err(CallError::after_a_part)?;
    let mut reply = answer(&call, *remembered).await?;
    reply.has_hidden_words = !screened.hidden.is_empty();
    reply.may_be_request = screened.may_be_request;
    reply.is_forgotten = screened.is_refused();
    Box::pin(screened.confirm(&call)).await;
    if over_limit {
        reply.extraction_errors.push("extraction_limit".to_owned());
    }
    reply.secrets_left_out = secrets_left_out;
    Ok(reply)
}

/// Reads the optional moment of a message.
pub(super) fn checked_moment(given: Option<i64>, now: Millis) -> Result<Millis, CallError> {
    let at = given.map_or(now, Millis);
    if at > now.plus(AHEAD_MAX) {
        return Err(CallError::invalid(
            "observed_at",
            format!("{at} lies in the future; at most 5 minutes ahead"),
        ));
    }
    Ok(at)
}

/// Extraction takes up to 50 ms for the longest texts, so it runs beside the async threads. "Tomorrow" counts from the day of the
/// speaker, whose time zone is that of the turn `first`. Of the answer, only the secrets are counted.
pub(super) async fn extracted(
    call: &Call,
    user: &str,
    answer: String,
    first: TurnId,
    observed_at: Millis,
) -> Result<Extraction, CallError> {
    let local_time = first.local_time(observed_at);
    let user = user.to_owned();
    let author = call.principal.0.clone();
    call.engine
        .with_text(&call.flow, user.len() + answer.len(), move |_| {
            let input = ExtractInput {
                message: &user,
                author: &author,
                observed_at: local_time,
            };
            let mut extraction = extract(&input);
            let secrets_in_answer = u32::try_from(find_secrets(&answer).len()).unwrap_or(u32::MAX);
            extraction.redactions = extraction.redactions.saturating_add(secrets_in_answer);
            extraction.shift_moments(observed_at.0 - local_time.0);
            // A speaker's name does not introduce a quotation.
            let (_, words) = speaker::split(&user);
            let own = " ".repeat(user.len() - words.len()) + &unquoted(words);
            for draft in &mut extraction.drafts {
                let is_pasted = draft.span.0 < draft.span.1 && !is_mostly_kept(&own, draft.span.0..draft.span.1);
                draft.tags.extend(is_pasted.then(|| PASTED.to_owned()));
            }
            Ok(extraction)
        })
        .await
}

/// The command form of a link between drafts.
pub(super) fn new_link(link: &waggle_language::extract::DraftLink) -> Option<NewLink> {
    Some(NewLink {
        id: plan::new_link_id(),
        source: u32::try_from(link.source).ok()?,
        target: u32::try_from(link.target).ok()?,
        relationship: link.relationship,
        confidence: link.confidence,
        weight_thousandths: 1_000,
        reason: link.reason.clone(),
        shared_terms: link.shared_terms.clone(),
    })
}

async fn answer(call: &Call, remembered: Remembered) -> Result<ObserveReply, CallError> {
    let possibly_outdated = super::store_memory::supersede::possibly_outdated(call, &remembered.memories, None).await;
    call.read(move |engine, rows| {
        let now = engine.now(rows);
        let first = remembered.turns.first().and_then(|id| rows.turn_row(*id));
        let scope_note = match &first {
            Some(turn) if remembered.first_use_of_project => views::scope_note(rows, &turn.scope.project),
            _ => String::new(),
        };
        Ok(ObserveReply {
            pair_id: first.map(|turn| turn.pair.bytes().to_vec()).unwrap_or_default(),
            transcript_ids: remembered.turns.iter().map(|id| id.bytes().to_vec()).collect(),
            stored: remembered
                .memories
                .iter()
                .filter_map(|stored| super::store_memory::stored_view(rows, stored, now))
                .collect(),
            links: views::links(rows, &remembered.links),
            conflicts: views::links(rows, &remembered.conflicts),
            extraction_errors: Vec::new(),
            redactions: 0,
            secrets_left_out: 0,
            possibly_outdated,
            scope_note,
            ..ObserveReply::default()
        })
    })
    .await
}
