//! prime_context: fetches what [`waggle_recall::briefing`] reads, and calls it.

use std::sync::Arc;

use waggle_config::limits::NODES_MAX;
use waggle_domain::base::kind::Role;
use waggle_domain::governance::repositories::ALL;
use waggle_domain::graph::memory::{Memory, Vector};
use waggle_domain::graph::transcript::Turn;
use waggle_domain::state::tables::typed::TenantRows;
use waggle_language::passage::PassageFinder;
use waggle_proto::wire::{self, NodeHit, PrimeItem, PrimeReply, PrimeRequest, PrimeSection, QueryRequest, ReadPoint};
use waggle_recall::briefing::{
    self, Budget, Composed, Line, Page, Precedence, ProfileLine, Quote, RecurringFailure, Subject,
};
use waggle_recall::pipeline::{Request, Source};
use waggle_recall::rank::durability::MODEL;

use super::hits::View;
use super::query::{self, Fetched};
use super::views;
use crate::call::Call;
use crate::engine::Engine;
use crate::engine::indexes::Reach;
use crate::error::CallError;

/// Memories, and turns, that a briefing's query finds for the default budget. A larger one gets more.
const HITS_MIN: usize = 20;
/// The projects of one person's memory that a first briefing draws on.
const PERSONAL_PROJECTS_MAX: usize = 100;
const CONFLICTS_CUT: &str = "conflicts_cut: there are more open conflicts; list_conflicts has them";
const OTHERS_CUT: &str =
    "others_cut: more is off the page than is listed here; a search or the list of memories has the rest";

pub(super) async fn handle(engine: &Arc<Engine>, message: PrimeRequest) -> Result<PrimeReply, CallError> {
    let call = Call::new(engine, message.context)?;
    let mut budget = Budget::default();
    if let Some(given) = message.budget {
        budget.bytes = given.bytes as usize;
        budget.line_overhead = given.line_overhead as usize;
        budget.lines_shown = given.lines_shown as usize;
    }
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
    let (mut request, fetched) = query::fetch(&call, question).await?;
    request.reader = message.personal.then(|| Arc::clone(&call.rights.viewer));
    if message.personal && fetched.cover.is_one_project() {
        request.preferences = Box::pin(preferences(&call)).await?;
    }
    let names_nothing = request.query.trim().is_empty() && request.scope.project.is_empty() && !call.is_for_team;
    if names_nothing && !message.page && !message.profile {
        request.personal_projects = Box::pin(personal_projects(&call)).await?;
    }
    let quotes = if message.page || message.profile {
        Vec::new()
    } else {
        quotes(&call, &request, &fetched).await?
    };
    call.read(move |engine, rows| {
        request.now = engine.now(rows);
        let index = fetched.index(engine)?;
        if message.profile && message.lists_messages {
            let (turns, omitted) = briefing::quotable_messages(fetched.source(engine, rows, &index), &request);
            return Ok(PrimeReply {
                messages: turns.into_iter().map(message_of).collect(),
                lines_omitted: omitted as u32,
                ..PrimeReply::default()
            });
        }
        if message.profile {
            return Ok(profile(fetched.source(engine, rows, &index), &request, budget.bytes));
        }
        if message.page {
            let source = fetched.source(engine, rows, &index);
            let mut page = page(source, &request, &message.folder, message.omits_others);
            if !message.omits_failures {
                page.failures = briefing::recurring_failures(source, &request)
                    .into_iter()
                    .map(failure)
                    .collect();
            }
            page.warnings.extend(fetched.earlier_work.clone());
            return Ok(page);
        }
        let mut composed = briefing::compose(fetched.source(engine, rows, &index), &request, &quotes, budget);
        let briefing = &mut composed.briefing;
        let mut warnings = fetched.warnings(&request, &briefing.recall, &index);
        // Without a query nothing is sought by meaning, and texts without vectors are found like any other.
        if request.query.trim().is_empty() {
            warnings.retain(|warning| [query::INDEX_WARMING, query::INDEX_INCOMPLETE].contains(&warning.as_str()));
            warnings.extend(fetched.earlier_work.clone());
        }
        if composed.has_more_conflicts {
            warnings.push(CONFLICTS_CUT.to_owned());
        }
        briefing.recall.entries.retain(|_| message.include_evidence);
        Ok(PrimeReply {
            read_at: Some(ReadPoint {
                shard: fetched.shard.0,
                applied_index: engine.applied_index(fetched.shard)?,
                stamp: request.now.0,
            }),
            ..reply(rows, &request, composed, warnings)
        })
    })
    .await
}

/// A chat starts with a briefing that names nothing. In a company with many projects, a sample of them all would crowd out what is
/// known about the person. `None` for a service.
async fn personal_projects(call: &Call) -> Result<Option<Vec<String>>, CallError> {
    let Some(person) = &call.rights.viewer.person else {
        return Ok(None);
    };
    let own = person.project();
    call.read_few(move |_, rows| {
        let mut keys = rows.project_keys(&own, PERSONAL_PROJECTS_MAX);
        keys.retain(|key| key.starts_with(&own));
        keys.push(ALL.to_owned());
        Ok(Some(keys))
    })
    .await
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

fn profile(source: Source<'_>, request: &Request, budget_bytes: usize) -> PrimeReply {
    let (mut reply, mut section) = (PrimeReply::default(), PrimeSection::default());
    let (lines, omitted) = briefing::profile(source, request, budget_bytes);
    reply.lines_omitted = omitted as u32;
    for line in lines {
        let line = match line {
            ProfileLine::Quote(quote) => Line {
                text: quote.text.clone(),
                subject: Subject::Quote(quote),
            },
            ProfileLine::Memory(memory) => {
                reply.nodes.push(NodeHit {
                    memory: Some(views::brief(source.rows, &memory, request.now).0),
                    ..NodeHit::default()
                });
                Line {
                    text: PassageFinder::default().excerpt(&memory.content, Page::LINE_BYTES_MAX),
                    subject: Subject::Memory(memory.id),
                }
            }
        };
        section.items.push(item(&line, Precedence::default()));
        reply.quotes.extend(quote(source.rows, &line));
    }
    reply.sections.push(section);
    reply.messages = briefing::newest_messages(source, request)
        .into_iter()
        .map(message_of)
        .collect();
    reply
}

fn message_of(turn: Turn) -> wire::TurnHit {
    wire::TurnHit {
        turn_id: turn.id.bytes().to_vec(),
        scope: Some(wire::scope(&turn.scope)),
        role: u32::from(turn.role.number()),
        text: turn.text,
        observed_at: turn.observed_at.0,
        author: turn.author.0,
        ..wire::TurnHit::default()
    }
}

fn page(source: Source<'_>, request: &Request, folder: &str, omits_others: bool) -> PrimeReply {
    let mut page = briefing::page(source, request, folder, !omits_others);
    let mut is_cut = false;
    let mut retired = Vec::new();
    if !omits_others {
        retired = briefing::recently_retired(source, request);
        let (suggestions, has_more) = page.suggestions(source, request);
        is_cut = has_more || page.has_more_others;
        page.others.extend(suggestions);
    }
    let node = |line: &Memory| NodeHit {
        memory: Some(wire::Memory {
            content: PassageFinder::default().excerpt(&line.content, Page::LINE_BYTES_MAX),
            metadata: line.metadata.clone(),
            ..views::brief_with(source.rows, line, request.now, &Page::conflicts(source, line))
        }),
        ..NodeHit::default()
    };
    let is_unknown = source.rows.project(&request.scope.project).is_none();
    let warnings = [
        (source.is_partial, query::INDEX_WARMING),
        (is_unknown, "scope_unknown"),
        (is_cut, OTHERS_CUT),
    ];
    PrimeReply {
        nodes: page.lines.iter().chain(&page.others).map(node).collect(),
        retired: retired
            .iter()
            .map(|line| super::lines::view(source.rows, line, request.now))
            .collect(),
        page_length: Some(page.lines.len() as u32),
        lines_omitted: page.omitted as u32,
        warnings: warnings
            .iter()
            .filter(|(holds, _)| *holds)
            .map(|(_, text)| (*text).to_owned())
            .collect(),
        ..PrimeReply::default()
    }
}

fn failure(failure: RecurringFailure) -> wire::RecurringFailure {
    wire::RecurringFailure {
        id: failure.id,
        turn_id: failure.turn.bytes().to_vec(),
        command: failure.command,
        error: failure.error,
        explanation: failure.explanation,
        conversations: failure.conversations as u32,
        last_seen_at: failure.at.0,
        hidden_by: failure.hidden_by.map(|id| id.bytes().to_vec()).unwrap_or_default(),
    }
}

/// The sentences that a briefing without a query may quote, embedded. Only the built-in model can rate them.
async fn quotes(call: &Call, request: &Request, fetched: &Arc<Fetched>) -> Result<Vec<(Quote, Vector)>, CallError> {
    let embedder = &call.engine.embedder;
    if !request.query.trim().is_empty() || !embedder.model().starts_with(MODEL) {
        return Ok(Vec::new());
    }
    let (request, fetched) = (request.clone(), Arc::clone(fetched));
    let quotable = call.read(move |engine, rows| {
        let index = fetched.index(engine)?;
        Ok(briefing::quotable(fetched.source(engine, rows, &index), &request))
    });
    let embed = async |quote: Quote| {
        let vector = embedder.for_quote(call.cache_scope(), &quote.text).await;
        Some((quote, vector?))
    };
    let embedded = futures::future::join_all(quotable.await?.into_iter().map(embed)).await;
    Ok(embedded.into_iter().flatten().collect())
}

fn reply(rows: TenantRows<'_>, request: &Request, composed: Composed, warnings: Vec<String>) -> PrimeReply {
    let view = View { rows, request };
    let briefing = composed.briefing;
    let mut sections = Vec::new();
    for ((title, lines), precedence) in briefing.sections.iter().zip(composed.precedence) {
        sections.push(PrimeSection {
            title: (*title).to_owned(),
            items: lines
                .iter()
                .zip(precedence)
                .map(|(line, own)| item(line, own))
                .collect(),
        });
    }
    let nodes = briefing.memories.iter().map(|memory| NodeHit {
        memory: Some(views::brief(rows, memory, request.now).0),
        ..NodeHit::default()
    });
    let mut reply = PrimeReply {
        project: request.scope.project.clone(),
        nodes: nodes.collect(),
        sections,
        lines_omitted: composed.omitted as u32,
        quotes: briefing
            .sections
            .iter()
            .flat_map(|(_, lines)| lines)
            .filter_map(|line| quote(rows, line))
            .collect(),
        links: views::links_among(rows, &briefing.memories),
        conflicts: briefing.conflicts.iter().map(wire::link).collect(),
        turns: briefing
            .recall
            .entries
            .iter()
            .flat_map(|entry| view.exchange(entry))
            .collect(),
        total_in_scope: briefing.recall.total_in_scope,
        warnings,
        ..PrimeReply::default()
    };
    match (
        reply.sections.is_empty() && reply.turns.is_empty(),
        briefing.unknown_project,
    ) {
        (false, None) => {}
        // Tenant-wide memories are shown, but a misspelt name must not go unnoticed.
        (false, Some(hint)) => {
            reply.warnings.push("scope_unknown".to_owned());
            reply.hint = hint;
        }
        (true, Some(hint)) => (reply.empty_reason, reply.hint) = ("scope_unknown".to_owned(), hint),
        (true, None) => (reply.empty_reason, reply.hint) = (briefing.empty.reason.to_owned(), briefing.empty.hint),
    }
    reply
}

fn item(line: &Line, precedence: Precedence) -> PrimeItem {
    let memory_id = match line.subject {
        Subject::Memory(id) => id.bytes().to_vec(),
        Subject::Quote(_) => Vec::new(),
    };
    PrimeItem {
        memory_id,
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
