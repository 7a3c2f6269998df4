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

#[derive(Clone, Copy)]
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
    let (reply, quotable) = compose(call, &request, &fetched, asked, Vec::new()).await?;
    if quotable.is_empty() {
        return Ok(reply);
    }
    let embed = async |quote: Quote| {
        let vector = call.engine.embedder.for_quote(call.cache_scope(), &quote.text).await;
        Some((quote, vector?))
    };
    let embedded = futures::future::join_all(quotable.into_iter().map(embed)).await;
    let quotes = embedded.into_iter().flatten().collect();
    Ok(compose(call, &request, &fetched, asked, quotes).await?.0)
}

/// Without `quotes`, also returns the sentences that the briefing has room to quote. Embedding those is most of a briefing's cost.
async fn compose(
    call: &Call,
    request: &Request,
    fetched: &Arc<Fetched>,
    asked: BriefingRequest,
    quotes: Vec<(Quote, Vector)>,
) -> Result<(PrimeReply, Vec<Quote>), CallError> {
    let mut request = request.clone();
    let fetched = Arc::clone(fetched);
    call.read(move |engine, rows| {
        request.now = engine.now(rows);
        let index = fetched.index(engine)?;
        let source = fetched.source(rows, &index);
        let mut composed = briefing::compose(source, &request, &quotes, asked.budget);
        let has_query = !request.query.trim().is_empty();
        let mut quotable = Vec::new();
        // Only the built-in model can rate them.
        if quotes.is_empty() && composed.has_room_for_quotes && !has_query && engine.embedder.model().starts_with(MODEL)
        {
            quotable = briefing::quotable(source, &request);
        }
        let briefing = &mut composed.briefing;
        let mut warnings = fetched.warnings(&request, &briefing.recall);
        // Without a query nothing is sought by meaning, and texts without vectors are found like any other.
        if !has_query {
            warnings = Vec::from_iter(fetched.earlier_work.clone());
        }
        if composed.has_more_conflicts {
            warnings.push(CONFLICTS_CUT.to_owned());
        }
        if !asked.includes_evidence {
            briefing.recall.entries.clear();
        }
        let reply = PrimeReply {
            read_at: Some(ReadPoint {
                shard: fetched.shard.0,
                applied_index: engine.applied_index(fetched.shard)?,
                stamp: request.now.0,
            }),
            ..reply(rows, &request, composed, warnings)
        };
        Ok((reply, quotable))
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
