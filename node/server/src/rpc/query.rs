//! A search and a prompt's recall, and how both fetch what [`waggle_recall::pipeline`] reads.

mod prompt;
mod rerank;
mod search;

use std::sync::Arc;

use parking_lot::RwLock;
use waggle_config::limits::{DEPTH_MAX, EXPAND_DEPTH_MAX, NODES_MAX, QUERY_BYTES_MAX};
use waggle_domain::base::id::{Item, TurnId};
use waggle_domain::base::owner::{PersonId, is_end_user, person_of};
use waggle_domain::base::time::Millis;
use waggle_domain::cluster::meta::ShardId;
use waggle_domain::governance::repositories::personal_project;
use waggle_domain::state::tables::typed::TenantRows;
use waggle_proto::wire::query_request::Mode;
use waggle_proto::wire::{self, QueryReply, QueryRequest};
use waggle_recall::index::{Candidates, Items, TenantIndex};
use waggle_recall::pipeline::phrases;
use waggle_recall::pipeline::{self, Purpose, Recall, Request, Source};
use waggle_recall::rank::Tuning;

use crate::call::Call;
use crate::engine::Engine;
use crate::engine::indexes::{Cover, Reach};
use crate::error::CallError;
use rerank::Reranking;

pub(super) const INDEX_WARMING: &str =
    "index_warming: the recall index is still loading, so results are incomplete; retry shortly";
pub(super) const INDEX_INCOMPLETE: &str = "index_incomplete: some projects or older conversations were not searched, \
     because their indexes do not fit; name a project, or ask the operator to raise recall.index_bytes_max";
const PERIOD_ONLY: &str = "period_only: nothing matches the query's words, so the hits are everything from its period";
const TURNS_CUT: &str =
    "list_cut: only the latest conversations were compared with the writer; name a project or use `in`";
const THREAD_BYTES_MAX: usize = 64 * 1024;

/// A search and a prompt's recall arrive in the same message, and are told apart only here.
pub(super) async fn handle(engine: &Arc<Engine>, message: QueryRequest) -> Result<QueryReply, CallError> {
    let call = Call::new(engine, message.context.clone())?;
    match message.first_prompt {
        None => search::handle(&call, message, Reranking::Wanted).await,
        Some(true) => prompt::handle(&call, message, Purpose::FirstPrompt).await,
        Some(false) => prompt::handle(&call, message, Purpose::LaterPrompt).await,
    }
}

/// A search for callers that order the hits by their own rules.
pub(super) async fn without_reranking(engine: &Arc<Engine>, message: QueryRequest) -> Result<QueryReply, CallError> {
    let call = Call::new(engine, message.context.clone())?;
    search::handle(&call, message, Reranking::Unwanted).await
}

fn refuse_blank(message: &QueryRequest) -> Result<(), CallError> {
    if message.query.trim().is_empty()
        && message.kinds.is_empty()
        && message.tags.is_empty()
        && message.metadata.is_empty()
        && message.conditions.is_empty()
        && message.since.is_none()
        && message.place.trim().is_empty()
        && message.writer.is_none()
        && message.mode() != Mode::Replay
    {
        return Err(CallError::invalid("query", "may be blank only with node_types or tags"));
    }
    Ok(())
}

/// What recall needs from outside the tenant's rows.
pub(super) struct Fetched {
    pub(super) shard: ShardId,
    pub(super) cover: Cover,
    /// Set while the tenant's index loads.
    partial_index: Option<Arc<RwLock<TenantIndex>>>,
    candidates: Option<Candidates>,
    /// Replaces the node's, for a model with its own floor.
    tuning: Option<Tuning>,
    warnings: Vec<String>,
    /// Says where the caller's own earlier work is.
    pub(super) earlier_work: Option<String>,
}

/// Checks a request, waits for its read point and the index, embeds the query and asks Qdrant.
pub(super) async fn fetch(
    call: &Call,
    message: QueryRequest,
    purpose: Purpose,
) -> Result<(Request, Arc<Fetched>), CallError> {
    let (engine, shard) = (&call.engine, call.shard);
    let mut request = checked(&message, engine.clock.wall())?;
    // An explanation counts what the scope leaves out.
    let project_key = if request.explain {
        String::new()
    } else {
        request.scope.project_key()
    };
    let mut mirror = None;
    if message.bounded {
        call.at_least(message.read_after_index).await?;
    } else if call.any_replica {
        mirror = Box::pin(super::follower_read::prepare(call, &project_key)).await?;
    } else {
        call.linearize().await?;
    }
    let mut warnings = Vec::new();
    if !engine.embedder.is_available() {
        warnings.push("lexical_only: no embedding model is loaded, words alone decide".to_owned());
    }
    let cover = call.cover(Reach::of_search(&project_key)).await?;
    let partial_index = if message.shows_warnings {
        engine.warm_or_partial(&cover).await?
    } else {
        engine.warm(&cover).await?;
        None
    };
    let mut meaning = request.query.trim().to_owned();
    if message.parses_query
        && partial_index.is_none()
        && let Some((speaker, rest)) = Box::pin(named_speaker(call, &cover, &request)).await?
    {
        request.speaker = Some(speaker);
        meaning = rest;
    }
    if !meaning.is_empty() {
        request.vector = engine.embedder.for_query(call.cache_scope(), meaning).await;
    }
    let failure = engine.embedder.failure().filter(|_| request.vector.is_none());
    // A prompt has its own rule for what the model cannot read.
    if purpose == Purpose::Search {
        request
            .vector
            .take_if(|vector| pipeline::is_unknown_script(&vector.model, &request.query));
    }
    if failure.is_some() && call.any_replica && !engine.shard(shard)?.leads() {
        return Err(CallError::not_leader(0));
    }
    warnings.extend(failure.map(|cause| format!("embedding_failed: {cause}")));
    let (candidates, fallback) = match partial_index {
        Some(_) => (None, Some(INDEX_WARMING.to_owned())),
        None => {
            crate::engine::qdrant::candidates(engine, shard, &call.tenant, request.vector.as_ref(), mirror.as_deref())
                .await?
        }
    };
    let tuning = match request.vector {
        Some(_) => Box::pin(engine.embedder.calibrated(&engine.tuning)).await,
        None => None,
    };
    let earlier_work = match &call.rights.viewer.person {
        Some(person) if message.shows_warnings && purpose == Purpose::Search => {
            let (person, key) = (person.clone(), request.scope.project_key());
            Box::pin(call.read_few(move |_, rows| Ok(earlier_work(rows, &person, &key)))).await?
        }
        _ => None,
    };
    let fetched = Fetched {
        earlier_work,
        tuning,
        shard,
        cover,
        partial_index,
        candidates,
        warnings: fallback.into_iter().chain(warnings).collect(),
    };
    Ok((request, Arc::new(fetched)))
}

async fn named_speaker(call: &Call, cover: &Cover, request: &Request) -> Result<Option<(String, String)>, CallError> {
    let (cover, request) = (cover.clone(), request.clone());
    call.read(move |engine, rows| {
        let index = engine.index(&cover)?;
        let source = Source {
            rows,
            index: &index,
            is_partial: false,
            candidates: None,
            reranker: None,
            tuning: &engine.tuning,
        };
        Ok(phrases::speaker(source, &request))
    })
    .await
}

/// A repository's work is personal until it is listed or has a remote, and is not moved then.
fn earlier_work(rows: TenantRows<'_>, person: &PersonId, key: &str) -> Option<String> {
    if key.is_empty() || person_of(key).is_some() || is_end_user(key) {
        return None;
    }
    let names = [vec![key.to_owned()], rows.project_settings().list().names_of(key)].concat();
    let spellings = names
        .iter()
        .flat_map(|name| [name, name.rsplit('/').next().unwrap_or(name)]);
    let mut stored = spellings.filter_map(|name| rows.project(&personal_project(person, name)));
    let own = stored.find(|project| project.counters.memories() + project.counters.turns > 0)?;
    Some(format!(
        "earlier_work: the user also has work on this in their personal project {:?}; search that for it",
        own.name
    ))
}

impl Fetched {
    pub(super) fn index(&self, engine: &Engine) -> Result<Arc<RwLock<TenantIndex>>, CallError> {
        match &self.partial_index {
            Some(index) => Ok(Arc::clone(index)),
            None => engine.index(&self.cover),
        }
    }

    pub(super) fn source<'a>(
        &'a self,
        engine: &'a Engine,
        rows: TenantRows<'a>,
        index: &'a RwLock<TenantIndex>,
    ) -> Source<'a> {
        Source {
            rows,
            index,
            is_partial: self.partial_index.is_some(),
            candidates: self.candidates.as_ref(),
            reranker: None,
            tuning: self.tuning.as_ref().unwrap_or(&engine.tuning),
        }
    }

    pub(super) fn warnings(&self, request: &Request, recall: &Recall, index: &RwLock<TenantIndex>) -> Vec<String> {
        let mut warnings = Vec::from_iter(index.read().is_cut().then(|| INDEX_INCOMPLETE.to_owned()));
        if request.as_of.is_some() && request.include_invalidated {
            warnings.push("as_of_overrides_include_invalidated".to_owned());
        }
        let awaiting = recall.search.awaiting_vectors;
        if awaiting > 0 {
            warnings.push(format!(
                "embedding_behind: {awaiting} items in scope are found by words only so far"
            ));
        }
        let is_cut = request.narrowing.as_ref().is_some_and(|narrowing| narrowing.is_cut);
        warnings.extend(is_cut.then(|| TURNS_CUT.to_owned()));
        warnings.extend(recall.period_only.then(|| PERIOD_ONLY.to_owned()));
        warnings.extend(self.warnings.iter().chain(&self.earlier_work).cloned());
        warnings
    }
}

fn checked(message: &QueryRequest, now: Millis) -> Result<Request, CallError> {
    let scope = wire::scope_of(message.scope.clone())?;
    let (bytes, limit) = (message.query.len(), message.max_nodes as usize);
    if bytes > QUERY_BYTES_MAX {
        return Err(CallError::invalid(
            "query",
            format!("{bytes} bytes; at most {QUERY_BYTES_MAX}"),
        ));
    }
    if !(1..=NODES_MAX).contains(&limit) {
        return Err(CallError::invalid("max_nodes", format!("{limit}; 1 to {NODES_MAX}")));
    }
    let kinds = message.kinds.iter().map(|kind| super::store_memory::kind_of(*kind));
    let mut request = Request::new(&message.query, now);
    request.scope = scope;
    request.strict_scope = message.strict_scope;
    request.items = match message.mode() {
        Mode::Fusion => Items::Both,
        Mode::Graph => Items::Memories,
        Mode::Replay => Items::Turns,
    };
    request.kinds = kinds.collect::<Result<_, _>>()?;
    request.tags = super::filters::as_tags(&message.tags, &message.metadata);
    request.condition = super::filters::condition_of(&message.conditions)?;
    (request.compact, request.later_first) = (message.compact, message.search);
    request.include_invalidated = message.include_invalidated;
    request.as_of = message.as_of.map(Millis).or(request.as_of);
    request.known_at = message.known_at.map(Millis);
    request.limit = limit;
    request.depth = message.max_depth.min(DEPTH_MAX as u32);
    request.expand_depth = message.expand_depth.min(EXPAND_DEPTH_MAX as u32);
    request.excerpt_bytes = message.excerpt_bytes.map(|bytes| bytes as usize);
    request.thread_bytes = (message.thread_bytes as usize).min(THREAD_BYTES_MAX);
    request.reply_bytes = (message.reply_bytes as usize).min(THREAD_BYTES_MAX);
    if let Some(since) = message.since {
        request.intent.period = Some((Millis(since), Millis(i64::MAX)));
    }
    request.thread_of = message.thread_of.as_slice().try_into().ok().map(TurnId::from_bytes);
    if message.json_bytes_max > 0 {
        request.json_bytes_max = message.json_bytes_max as usize;
    }
    request.folds_repeats = message.folds_repeats;
    request.explain = message.explain;
    request.may_list_period = message.shows_warnings;
    request.recorded_until = message.recorded_until.map(Millis);
    request.shown = message.shown.iter().copied().collect();
    request.shown_key = |item| match item {
        Item::Memory(id) => wire::short_hash(false, &id.bytes()),
        Item::Turn(id) => wire::short_hash(true, &id.bytes()),
    };
    Ok(request)
}
