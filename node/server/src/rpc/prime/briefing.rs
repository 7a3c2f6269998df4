//! What an agent should know at the start of a conversation.

use std::sync::Arc;

use waggle_domain::governance::repositories::ALL;
use waggle_domain::graph::memory::Vector;
use waggle_domain::state::tables::typed::TenantRows;
use waggle_proto::wire::{self, NodeHit, PrimeReply, PrimeSection, ReadPoint};
use waggle_recall::briefing::{self, Budget, Composed, Quote};
use waggle_recall::pipeline::Request;
use waggle_recall::rank::durability::MODEL;

use super::{item, quote};
use crate::call::Call;
use crate::error::CallError;
use crate::rpc::hits::View;
use crate::rpc::query::Fetched;
use crate::rpc::views;

/// The projects of one person's memory that a first briefing draws on.
const PERSONAL_PROJECTS_MAX: usize = 100;
const CONFLICTS_CUT: &str = "conflicts_cut: there are more open conflicts; list_conflicts has them";

pub(super) struct BriefingRequest {
    pub(super) budget: Budget,
    pub(super) includes_evidence: bool,
}

pub(super) async fn handle(
    call: &Call,
    mut request: Request,
    fetched: Arc<Fetched>,
    asked: BriefingRequest,
) -> Result<PrimeReply, CallError> {
    if request.query.trim().is_empty() && request.scope.project.is_empty() && !call.is_for_team {
        request.personal_projects = Box::pin(personal_projects(call)).await?;
    }
    let quotes = quotes(call, &request, &fetched).await?;
    call.read(move |engine, rows| {
        request.now = engine.now(rows);
        let index = fetched.index(engine)?;
        let mut composed = briefing::compose(fetched.source(rows, &index), &request, &quotes, asked.budget);
        let briefing = &mut composed.briefing;
        let mut warnings = fetched.warnings(&request, &briefing.recall);
        // Without a query nothing is sought by meaning, and texts without vectors are found like any other.
        if request.query.trim().is_empty() {
            warnings = Vec::from_iter(fetched.earlier_work.clone());
        }
        if composed.has_more_conflicts {
            warnings.push(CONFLICTS_CUT.to_owned());
        }
        if !asked.includes_evidence {
            briefing.recall.entries.clear();
        }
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

/// The sentences that a briefing without a query may quote, embedded. Only the built-in model can rate them.
async fn quotes(call: &Call, request: &Request, fetched: &Arc<Fetched>) -> Result<Vec<(Quote, Vector)>, CallError> {
    let embedder = &call.engine.embedder;
    if !request.query.trim().is_empty() || !embedder.model().starts_with(MODEL) {
        return Ok(Vec::new());
    }
    let (request, fetched) = (request.clone(), Arc::clone(fetched));
    let quotable = call.read(move |engine, rows| {
        let index = fetched.index(engine)?;
        Ok(briefing::quotable(fetched.source(rows, &index), &request))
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
