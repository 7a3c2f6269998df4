//! A project's page, and what is off it.

use std::sync::Arc;

use waggle_domain::governance::repositories::ALL;
use waggle_domain::graph::memory::Memory;
use waggle_language::passage::PassageFinder;
use waggle_proto::wire::{self, NodeHit, PrimeReply};
use waggle_recall::briefing::{self, Page, RecurringFailure};
use waggle_recall::pipeline::{Request, Source};

use crate::call::Call;
use crate::error::CallError;
use crate::rpc::query::Fetched;
use crate::rpc::{lines, views};

const OTHERS_CUT: &str =
    "others_cut: more is off the page than is listed here; a search or the list of memories has the rest";

pub(super) struct PageRequest {
    /// Where the agent works, from the repository's root.
    pub(super) folder: String,
    /// Also the lines that are off the page, the suggestions and what was retired lately.
    pub(super) lists_others: bool,
    pub(super) lists_failures: bool,
}

pub(super) async fn handle(
    call: &Call,
    mut request: Request,
    fetched: Arc<Fetched>,
    asked: PageRequest,
) -> Result<PrimeReply, CallError> {
    // A read without a project covers them all, but the team's page has only what applies in every one.
    if call.is_for_team {
        ALL.clone_into(&mut request.scope.project);
    }
    call.read(move |engine, rows| {
        request.now = engine.now(rows);
        // Its lines are memories, which an index has also if its oldest turns do not fit.
        let index = engine.index(&fetched.cover)?;
        let source = fetched.source(rows, &index);
        let mut page = page(source, &request, &asked);
        if asked.lists_failures {
            page.failures = briefing::recurring_failures(source, &request)
                .into_iter()
                .map(failure)
                .collect();
        }
        page.warnings.extend(fetched.earlier_work.clone());
        Ok(page)
    })
    .await
}

fn page(source: Source<'_>, request: &Request, asked: &PageRequest) -> PrimeReply {
    let mut page = briefing::page(source, request, &asked.folder, asked.lists_others);
    let mut is_cut = false;
    let mut retired = Vec::new();
    if asked.lists_others {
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
    let is_unknown = request.scope.project != ALL && source.rows.project(&request.scope.project).is_none();
    let warnings = [(is_unknown, "scope_unknown"), (is_cut, OTHERS_CUT)];
    PrimeReply {
        nodes: page.lines.iter().chain(&page.others).map(node).collect(),
        retired: retired
            .iter()
            .map(|line| lines::view(source.rows, line, request.now))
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
