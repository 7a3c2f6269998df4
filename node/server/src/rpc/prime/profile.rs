//! What is known about one user, and the messages that it can quote.

use std::sync::Arc;

use waggle_domain::graph::transcript::Turn;
use waggle_language::passage::PassageFinder;
use waggle_proto::wire::{self, NodeHit, PrimeReply, PrimeSection};
use waggle_recall::briefing::{self, Line, Page, Precedence, ProfileLine, Subject};
use waggle_recall::pipeline::{Request, Source};

use super::{item, quote};
use crate::call::Call;
use crate::error::CallError;
use crate::rpc::query::Fetched;
use crate::rpc::views;

pub(super) async fn handle(
    call: &Call,
    mut request: Request,
    fetched: Arc<Fetched>,
    budget_bytes: usize,
) -> Result<PrimeReply, CallError> {
    call.read(move |engine, rows| {
        request.now = engine.now(rows);
        let index = fetched.index(engine)?;
        Ok(profile(fetched.source(rows, &index), &request, budget_bytes))
    })
    .await
}

pub(super) async fn messages(
    call: &Call,
    mut request: Request,
    fetched: Arc<Fetched>,
) -> Result<PrimeReply, CallError> {
    call.read(move |engine, rows| {
        request.now = engine.now(rows);
        let index = fetched.index(engine)?;
        let (turns, omitted) = briefing::quotable_messages(fetched.source(rows, &index), &request);
        Ok(PrimeReply {
            messages: turns.into_iter().map(message_of).collect(),
            lines_omitted: omitted as u32,
            ..PrimeReply::default()
        })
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
