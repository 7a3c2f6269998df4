//! A briefing, a project page, a profile and a user's messages. They arrive in one message, and fetch alike.

mod briefing;
mod page;
mod profile;

use std::sync::Arc;

use waggle_config::limits::NODES_MAX;
use waggle_domain::base::kind::Role;
use waggle_domain::state::tables::typed::TenantRows;
use waggle_proto::wire::{self, PrimeItem, PrimeReply, PrimeRequest, QueryRequest};
use waggle_recall::briefing::{Budget, Line, Precedence, Subject};

use super::query;
use crate::call::Call;
use crate::engine::Engine;
use crate::engine::indexes::Reach;
use crate::error::CallError;
use briefing::BriefingRequest;
use page::PageRequest;

/// Memories, and turns, that a briefing's query finds for the default budget. A larger one gets more.
const HITS_MIN: usize = 20;

/// What the message's flags ask for.
enum Asked {
    Briefing(BriefingRequest),
    Page(PageRequest),
    Profile { budget_bytes: usize },
    Messages,
}

impl Asked {
    fn of(message: &PrimeRequest, budget: Budget) -> Self {
        if message.profile && message.lists_messages {
            Self::Messages
        } else if message.profile {
            Self::Profile {
                budget_bytes: budget.bytes,
            }
        } else if message.page {
            Self::Page(PageRequest {
                folder: message.folder.clone(),
                lists_others: !message.omits_others,
                lists_failures: !message.omits_failures,
            })
        } else {
            Self::Briefing(BriefingRequest {
                budget,
                includes_evidence: message.include_evidence,
            })
        }
    }
}

pub(super) async fn handle(engine: &Arc<Engine>, message: PrimeRequest) -> Result<PrimeReply, CallError> {
    let call = Call::new(engine, message.context.clone())?;
    let mut budget = Budget::default();
    if let Some(given) = message.budget {
        budget.bytes = given.bytes as usize;
        budget.line_overhead = given.line_overhead as usize;
        budget.lines_shown = given.lines_shown as usize;
    }
    let asked = Asked::of(&message, budget);
    let hits = (HITS_MIN * budget.bytes / Budget::default().bytes).clamp(HITS_MIN, NODES_MAX);
    let question = QueryRequest {
        scope: message.scope,
        query: message.query,
        max_nodes: hits as u32,
        excerpt_bytes: message.excerpt_bytes,
        shows_warnings: message.shows_warnings,
        bounded: message.bounded,
        read_after_index: message.read_after_index,
        ..QueryRequest::default()
    };
    let (mut request, fetched) = query::fetch(&call, &question).await?;
    request.reader = message.personal.then(|| Arc::clone(&call.rights.viewer));
    if message.personal && fetched.cover.is_one_project() {
        request.preferences = Box::pin(preferences(&call)).await?;
    }
    match asked {
        Asked::Briefing(asked) => briefing::handle(&call, request, fetched, asked).await,
        Asked::Page(asked) => page::handle(&call, request, fetched, asked).await,
        Asked::Profile { budget_bytes } => profile::handle(&call, request, fetched, budget_bytes).await,
        Asked::Messages => profile::messages(&call, request, fetched).await,
    }
}

/// The caller's preferences in all projects.
async fn preferences(call: &Call) -> Result<Option<Vec<waggle_domain::base::id::Item>>, CallError> {
    let Some(person) = &call.rights.viewer.person else {
        return Ok(None);
    };
    let (personal, reader) = (person.project(), Arc::clone(&call.rights.viewer));
    let cover = call.warm_for(Reach::Preferences).await?;
    call.read(move |engine, _| {
        let index = engine.index(&cover)?;
        Ok(Some(index.read().preferences_of(&reader.authors, &personal)))
    })
    .await
}

fn item(line: &Line, precedence: Precedence) -> PrimeItem {
    let (memory_id, turn_id) = match &line.subject {
        Subject::Memory(id) => (id.bytes().to_vec(), Vec::new()),
        Subject::Quote(quote) => (Vec::new(), quote.turn.bytes().to_vec()),
    };
    PrimeItem {
        memory_id,
        turn_id,
        is_last: precedence.is_last,
        text: line.text.clone(),
        is_further: precedence.is_further,
        is_background: precedence.is_background,
    }
}

fn quote(rows: TenantRows<'_>, line: &Line) -> Option<wire::TurnHit> {
    let Subject::Quote(quote) = &line.subject else {
        return None;
    };
    Some(wire::TurnHit {
        turn_id: quote.turn.bytes().to_vec(),
        scope: rows.turn_row(quote.turn).map(|turn| wire::scope(&turn.scope)),
        role: u32::from(Role::User.number()),
        text: line.text.clone(),
        observed_at: quote.at.0,
        author: quote.author.to_string(),
        ..wire::TurnHit::default()
    })
}
