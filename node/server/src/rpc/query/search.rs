//! A search that somebody has asked for.

use std::collections::BTreeMap;
use std::sync::Arc;

use waggle_domain::base::id::{Principal, TurnId};
use waggle_proto::wire::{QueryReply, QueryRequest};
use waggle_recall::index::TenantIndex;
use waggle_recall::pipeline::narrowing::{Narrowing, Writer};
use waggle_recall::pipeline::phrases::{self, Phrases};
use waggle_recall::pipeline::{self, Purpose, Request};

use super::Fetched;
use super::rerank::{self, Reranking};
use crate::call::Call;
use crate::error::CallError;
use crate::guards::access::WriteAccess;
use crate::rpc::{filters, forget, hits, views};

const PHRASE_MISSING: &str = "phrase_not_found: no line has the quoted words exactly, so this is an ordinary search";
const PHRASE_TOO_COMMON: &str =
    "phrase_too_common: too many lines may have the quoted words, so this is an ordinary search";

const ONLY_LISTED: &str =
    "queries_not_shown: this list answers query alone; ask a different question in a call of its own";

pub(super) async fn handle(call: &Call, message: QueryRequest, reranking: Reranking) -> Result<QueryReply, CallError> {
    super::refuse_blank(&message)?;
    let metadata = message.metadata.clone();
    let lists_news = message.lists_news;
    let parses_query = message.parses_query;
    let place = message.place.clone();
    let others = message.queries.clone();
    let writer = message.writer.clone().map(|writer| Writer {
        authors: writer.authors.into_iter().map(Principal).collect(),
        name: writer.name,
    });
    let mut deleter = None;
    if message.only_deletable {
        deleter = Some(WriteAccess::of(call).await?);
    }
    let wordings = super::wordings_of(&message, call.engine.clock.wall())?;
    let mut question = wordings[0].clone();
    let mut fetched = Fetched::of(call, &message, &question, Purpose::Search).await?;
    let mut queries = fetched.embed(call, wordings, parses_query, Purpose::Search).await?;
    call.read(move |engine, rows| {
        question.now = engine.now(rows);
        let index = fetched.index(engine)?;
        filters::check_equality(&index.read(), rows, &question.scope, &metadata, question.now)?;
        let source = fetched.source(rows, &index);

        // Limit each query to a place, a writer or a quoted phrase.
        let narrowing = Narrowing::of(source, &question, &place, writer).map(Arc::new);
        let mut phrases = Vec::new();
        for query in &mut queries {
            query.now = question.now;
            query.narrowing.clone_from(&narrowing);
            if parses_query {
                phrases.push(phrases::narrow(source, query));
            }
        }
        // A question that quotes a phrase wants the lines with that phrase, and its other wordings would add all sorts.
        if queries[0].is_exact() {
            queries.retain(Request::is_exact);
            phrases.clear();
        }
        question.narrowing.clone_from(&queries[0].narrowing);
        let request = question;

        let mut list = None;
        let mut unknown_names = Vec::new();
        if lists_news {
            list = pipeline::news::without_search(source, &request);
        }
        let (mut found, mut of_reranking) = Default::default();
        if list.is_none() {
            (found, of_reranking) = rerank::with_model(engine, source, &queries, reranking, |source| {
                pipeline::search(source, &queries)
            });
            if lists_news {
                list = pipeline::news::instead_of(source, &request, &found.recall);
            }
            if parses_query {
                unknown_names = pipeline::names::unknown(source, &request, &others);
            }
        }
        if let Some(list) = list {
            let mut warnings = fetched.warnings(&request, &list.recall);
            if queries.len() > 1 {
                warnings.push(ONLY_LISTED.to_owned());
            }
            unknown_names.retain(|_| list.is_unanswered);
            let mut listed = hits::of_list(engine, fetched.shard, rows, &request, list, warnings)?;
            listed.unknown_names = unknown_names;
            name_groups(&index.read(), &mut listed);
            return Ok(listed);
        }

        let mut warnings = fetched.warnings(&request, &found.recall);
        warnings.extend(of_reranking);
        warnings.extend(phrases.contains(&Phrases::Missing).then(|| PHRASE_MISSING.to_owned()));
        warnings.extend(
            phrases
                .contains(&Phrases::TooCommon)
                .then(|| PHRASE_TOO_COMMON.to_owned()),
        );
        let mut reply = hits::reply(engine, fetched.shard, rows, &request, found.recall, warnings)?;
        reply.unknown_names = unknown_names;
        if let Some(access) = &deleter {
            forget::keep_deletable(rows, access, &mut reply);
        }
        let view = hits::View {
            rows,
            request: &request,
        };
        reply.threads = found.threads.iter().map(|thread| view.thread(thread)).collect();
        if request.compact {
            name_groups(&index.read(), &mut reply);
        }
        if request.later_first {
            for hit in &mut reply.nodes {
                views::add_metadata(rows, hit);
            }
        }
        Ok(reply)
    })
    .await
}

/// Chats about two products look alike, so each hit in a channel or a meeting says which one that is.
fn name_groups(index: &TenantIndex, reply: &mut QueryReply) {
    let mut known = BTreeMap::new();
    let hits = reply.turns.iter_mut().filter(|turn| !turn.context);
    for turn in hits.chain(reply.threads.iter_mut().filter_map(|thread| thread.turns.first_mut())) {
        let scope = turn.scope.clone().unwrap_or_default();
        let id = turn.turn_id.as_slice().try_into().map(TurnId::from_bytes);
        let is_group = || id.is_ok_and(|id| pipeline::is_in_group(index, id));
        turn.names_group = *known.entry((scope.project, scope.session_id)).or_insert_with(is_group);
    }
}
