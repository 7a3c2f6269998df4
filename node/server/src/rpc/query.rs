//! A search and a prompt's recall, and how both fetch what [`waggle_recall::pipeline`] reads.

mod prompt;
mod rerank;
mod search;

use std::sync::Arc;

use parking_lot::{Mutex, RwLock};
use waggle_config::limits::{DEPTH_MAX, EXPAND_DEPTH_MAX, NODES_MAX, QUERIES_MAX, QUERY_BYTES_MAX};
use waggle_domain::base::id::{Item, TurnId};
use waggle_domain::base::owner::{PersonId, is_end_user, person_of};
use waggle_domain::base::time::Millis;
use waggle_domain::cluster::meta::ShardId;
use waggle_domain::governance::repositories::personal_project;
use waggle_domain::state::tables::typed::TenantRows;
use waggle_proto::wire::query_request::Mode;
use waggle_proto::wire::{self, QueryReply, QueryRequest};
use waggle_recall::index::{Categories, Items, TenantIndex};
use waggle_recall::pipeline::phrases;
use waggle_recall::pipeline::{self, Purpose, Recall, Request, Source};
use waggle_recall::rank::Tuning;

use crate::call::Call;
use crate::engine::Engine;
use crate::engine::indexes::{Cover, Reach};
use crate::engine::qdrant::{self, mirror::Mirror};
use crate::error::CallError;
use rerank::Reranking;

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
        && !message.rules
        && !message.traps
        && !message.lists_news
        && message.since.is_none()
        && message.place.trim().is_empty()
        && message.writer.is_none()
        && message.mode() != Mode::Replay
    {
        return Err(CallError::invalid("query", "may be blank only with node_types or tags"));
    }
    Ok(())
}

const OWN_PROJECTS: &str = "own_projects: only the projects that this key's rules name were searched";

/// What recall needs from outside the tenant's rows.
#[derive(Clone)]
pub(super) struct Fetched {
    pub(super) shard: ShardId,
    pub(super) cover: Cover,
    /// For the tenant's size, and for a model with its own floor.
    tuning: Tuning,
    /// On a follower, what Qdrant may lack.
    mirror: Option<Arc<Mutex<Mirror>>>,
    warnings: Vec<String>,
    /// Says where the caller's own earlier work is.
    pub(super) earlier_work: Option<String>,
}

/// Checks a request with one wording, waits for its read point and the index, and embeds the query.
pub(super) async fn fetch(call: &Call, message: &QueryRequest) -> Result<(Request, Arc<Fetched>), CallError> {
    let request = checked(message, &message.query, call.engine.clock.wall())?;
    let mut fetched = Fetched::of(call, message, &request, Purpose::Search).await?;
    let mut queries = fetched
        .embed(call, vec![request], message.parses_query, Purpose::Search)
        .await?;
    Ok((queries.remove(0), Arc::new(fetched)))
}

/// The request once for each of its wordings.
fn wordings_of(message: &QueryRequest, now: Millis) -> Result<Vec<Request>, CallError> {
    if message.queries.len() >= QUERIES_MAX {
        return Err(CallError::invalid(
            "queries",
            format!("at most {QUERIES_MAX} with the query"),
        ));
    }
    let texts = std::iter::once(&message.query).chain(&message.queries);
    texts.map(|text| checked(message, text, now)).collect()
}

impl Fetched {
    /// Waits for a request's read point and its index.
    async fn of(call: &Call, message: &QueryRequest, request: &Request, purpose: Purpose) -> Result<Self, CallError> {
        let engine = &call.engine;
        let project_key = request.scope.project_key();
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
        let mut cover = call.cover(Reach::of_search(&project_key)).await?;
        let mut warmed = engine.warm_in_time(&cover).await;
        // A key for one small project must not be refused for the size of the others.
        if cover.foreign > 0 && (warmed.as_ref().is_err_and(CallError::is_over_limit) || engine.has_cut_index(&cover)) {
            cover.parts.truncate(cover.parts.len() - cover.foreign);
            warnings.push(OWN_PROJECTS.to_owned());
            warmed = engine.warm_in_time(&cover).await;
        }
        warmed?;
        let earlier_work = match &call.rights.viewer.person {
            Some(person) if message.shows_warnings && purpose == Purpose::Search => {
                let (person, key) = (person.clone(), request.scope.project_key());
                Box::pin(call.read_few(move |_, rows| Ok(earlier_work(rows, &person, &key)))).await?
            }
            _ => None,
        };
        let mut tuning = Tuning {
            exact_scan_max: cover.exact_scan_max,
            ..engine.tuning.clone()
        };
        if message.search && call.rights.viewer.end_user.is_some() {
            tuning.meaning_floor = tuning.nearest_floor;
        }
        Ok(Self {
            shard: call.shard,
            cover,
            tuning,
            mirror,
            warnings,
            earlier_work,
        })
    }

    /// Embeds the wordings, and returns the queries that they make, each with what Qdrant proposes for it.
    async fn embed(
        &mut self,
        call: &Call,
        mut wordings: Vec<Request>,
        finds_speakers: bool,
        purpose: Purpose,
    ) -> Result<Vec<Request>, CallError> {
        let engine = &call.engine;
        let mut texts = Vec::from_iter(wordings.iter().map(|wording| wording.query.trim().to_owned()));
        if finds_speakers {
            let named = Box::pin(named_speakers(call, &self.cover, wordings.clone())).await?;
            for ((wording, text), named) in wordings.iter_mut().zip(&mut texts).zip(named) {
                if let Some((speaker, rest)) = named {
                    wording.speaker = Some(speaker);
                    *text = rest;
                }
            }
        }
        let vectors = engine.embedder.for_queries(call.cache_scope(), texts).await;
        let mut failure = None;
        for (wording, vector) in wordings.iter_mut().zip(vectors) {
            match vector {
                None => failure = engine.embedder.failure(),
                // A prompt has its own rule for what the model cannot read.
                Some(vector)
                    if purpose == Purpose::Search && pipeline::is_unknown_script(&vector.model, &wording.query) => {}
                vector => wording.vector = vector,
            }
        }
        if failure.is_some() && call.any_replica && !engine.shard(call.shard)?.leads() {
            return Err(CallError::not_leader(0));
        }
        self.warnings
            .extend(failure.map(|cause| format!("embedding_failed: {cause}")));
        let mut queries = pipeline::wordings::join(wordings);
        for query in &mut queries {
            let asked = qdrant::candidates(
                engine,
                call.shard,
                &call.tenant,
                query.vector.as_ref(),
                self.mirror.as_deref(),
            );
            let (candidates, fallback) = asked.await?;
            query.candidates = candidates.map(Arc::new);
            if let Some(warning) = fallback.filter(|warning| !self.warnings.contains(warning)) {
                self.warnings.insert(0, warning);
            }
        }
        if queries.iter().any(|query| query.vector.is_some())
            && let Some(calibrated) = Box::pin(engine.embedder.calibrated(&self.tuning)).await
        {
            self.tuning = calibrated;
        }
        Ok(queries)
    }
}

/// For each wording, the speaker whom it names, and its text without that name.
async fn named_speakers(
    call: &Call,
    cover: &Cover,
    wordings: Vec<Request>,
) -> Result<Vec<Option<(String, String)>>, CallError> {
    let cover = cover.clone();
    call.read(move |engine, rows| {
        let index = engine.index(&cover)?;
        let source = Source {
            rows,
            index: &index,
            reranker: None,
            tuning: &engine.tuning,
        };
        Ok(wordings
            .iter()
            .map(|wording| phrases::speaker(source, wording))
            .collect())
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
        engine.whole_index(&self.cover)
    }

    pub(super) fn source<'a>(&'a self, rows: TenantRows<'a>, index: &'a RwLock<TenantIndex>) -> Source<'a> {
        Source {
            rows,
            index,

            reranker: None,
            tuning: &self.tuning,
        }
    }

    pub(super) fn warnings(&self, request: &Request, recall: &Recall) -> Vec<String> {
        let mut warnings = Vec::new();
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

fn checked(message: &QueryRequest, query: &str, now: Millis) -> Result<Request, CallError> {
    let scope = wire::scope_of(message.scope.clone())?;
    let (bytes, limit) = (query.len(), message.max_nodes as usize);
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
    let mut request = Request::new(query, now);
    request.scope = scope;
    request.strict_scope = message.strict_scope;
    request.items = match message.mode() {
        Mode::Fusion => Items::Both,
        Mode::Graph => Items::Memories,
        Mode::Replay => Items::Turns,
    };
    request.kinds = kinds.collect::<Result<_, _>>()?;
    request.categories = Categories {
        rules: message.rules,
        traps: message.traps,
    };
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
    if message.line_bytes_max > 0 {
        request.line_bytes_max = message.line_bytes_max as usize;
    }
    if message.since.or(message.until).is_some() {
        let end = message.until.map_or(i64::MAX, |until| until.saturating_add(1));
        request.bounds = Some((Millis(message.since.unwrap_or(i64::MIN)), Millis(end)));
    }
    request.thread_of = message.thread_of.as_slice().try_into().ok().map(TurnId::from_bytes);
    if message.json_bytes_max > 0 {
        request.json_bytes_max = message.json_bytes_max as usize;
    }
    request.folds_repeats = message.folds_repeats;
    request.follows_replacements = message.parses_query;
    request.states_total = message.lists_news;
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
