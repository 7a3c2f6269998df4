//! Embedding on the write path: in time, or later.

pub(crate) mod calibration;
mod divided;
mod endpoint;
mod offload;
pub(crate) mod passages;
mod projection;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::atomic::{AtomicU64, AtomicUsize, Ordering};
use std::sync::{Arc, OnceLock};
use std::time::Duration;

use parking_lot::Mutex;
use waggle_cache::{Cache, Expiry};
use waggle_config::limits::ENCODER_QUEUE_MAX;
use waggle_config::runtime::fair_queue::Flow;
use waggle_domain::base::id::{Principal, TenantId};
use waggle_domain::cluster::meta::NodeId;
use waggle_domain::graph::memory::{Vector, VectorDraft};
use waggle_encoder::folder::ModelFolder;
use waggle_encoder::{self as encoder, DIMENSIONS, Divided, Encoder, EncoderPool, KernelChoice, Priority};
use waggle_proto::wire::{EmbedReply, EmbedRequest};
use waggle_recall::cache::Home;

use crate::engine::EngineOptions;
use crate::engine::peers::Peers;
use crate::engine::placement_cache::PlacementCache;
use crate::error::CallError;
use crate::timings::{self, Phase};
use endpoint::Endpoint;
use offload::Offload;

/// Vectors of recent texts, and for how long they are kept. A prompt is embedded for recall and as a turn.
const CACHED_MAX: u64 = 8_192;
const CACHED_FOR: Duration = Duration::from_secs(600);
/// Every briefing needs the same quotes, so theirs stay for this long after their last use.
const QUOTES_CACHED_FOR: Duration = Duration::from_secs(7 * 24 * 3_600);
/// Texts of the background work that go to one node at a time.
const BACKGROUND_PART: usize = 12;

/// Callers share no cached vectors, so that response times reveal nothing about another's text.
pub(crate) type CacheScope<'a> = (&'a TenantId, &'a Principal);
type Encoded = Vec<Option<encoder::Vector>>;

/// The encoder as calls see it. Without a usable model everything goes on by words alone, and says so.
#[derive(Clone)]
pub(crate) struct Embedder {
    pool: Option<EncoderPool>,
    /// Set instead of the pool when an API computes the vectors.
    endpoint: Option<Arc<Endpoint>>,
    /// Why there is neither.
    load_error: Option<String>,
    model: String,
    kernel: String,
    query_prefix: String,
    passage_prefix: String,
    /// The cosine of unrelated texts, for a model whose floor is measured.
    baseline: Option<Arc<tokio::sync::OnceCell<f32>>>,
    wait_max: Duration,
    /// Stored texts that wait for their vectors, as last counted.
    awaiting: Arc<AtomicU64>,
    /// Tenants with turns that lack their sentence vectors, as loading an index found them.
    pub(crate) without_sentences: Arc<Mutex<BTreeSet<Home>>>,
    cache: Cache<blake3::Hash, Vector>,
    quotes: Cache<blake3::Hash, Vector>,
    offload: Arc<OnceLock<Offload>>,
    /// Texts that wait for the local encoder or are in it.
    in_flight: Arc<AtomicUsize>,
}

impl Embedder {
    /// Loads the configured model; blocks. A model that cannot be used is never replaced by another one.
    pub(crate) fn load(options: &EngineOptions) -> Self {
        match Self::try_load(options) {
            Ok(embedder) => {
                let (model, kernel, threads) = (embedder.model(), embedder.kernel(), options.encoder_threads);
                tracing::info!(model, kernel, threads, "encoder ready");
                embedder
            }
            Err(error) => Self::lexical_only(error),
        }
    }

    fn try_load(options: &EngineOptions) -> Result<Self, String> {
        let config = &options.embedding;
        let mut embedder = Self::empty(options.embed_wait_max);
        (embedder.query_prefix, embedder.passage_prefix) = (config.query_prefix.clone(), config.passage_prefix.clone());
        embedder.baseline = (!config.is_builtin() && config.min_similarity_percent.is_none()).then(Arc::default);
        let variant = match config.passage_prefix.trim_end() {
            "" => String::new(),
            prefix => format!("+{}", &blake3::hash(prefix.as_bytes()).to_hex()[..8]),
        };
        if !config.url.is_empty() {
            embedder.endpoint = Some(Arc::new(Endpoint::new(config)?));
            embedder.model = format!("endpoint/{}/{DIMENSIONS}{variant}", config.model);
            embedder.kernel = "endpoint".to_owned();
            return Ok(embedder);
        }
        let encoder = if config.is_builtin() {
            Encoder::embedded().map_err(|error| error.to_string())?
        } else {
            let name = &config.model;
            let bytes = ModelFolder::locate(config.models_dir.as_deref())
                .and_then(|folder| folder.read(name))
                .map_err(|error| error.to_string())?;
            Encoder::from_packed(bytes.into(), KernelChoice::Detect)
                .map_err(|error| format!("the model {name} needs another `waggle model pull`: {error}"))?
        };
        embedder.model = format!("{}{variant}", encoder.model_id());
        embedder.kernel = encoder.kernel().to_string();
        embedder.pool = Some(EncoderPool::start(
            Arc::new(encoder),
            options.encoder_threads,
            ENCODER_QUEUE_MAX,
        ));
        Ok(embedder)
    }

    pub(crate) fn lexical_only(error: String) -> Self {
        tracing::error!(%error, "no embedding model: recall uses keyword search only");
        Self {
            load_error: Some(error),
            ..Self::empty(Duration::ZERO)
        }
    }

    fn empty(wait_max: Duration) -> Self {
        Self {
            pool: None,
            endpoint: None,
            load_error: None,
            model: String::new(),
            kernel: String::new(),
            query_prefix: String::new(),
            passage_prefix: String::new(),
            baseline: None,
            wait_max,
            awaiting: Arc::default(),
            without_sentences: Arc::default(),
            cache: Cache::new(CACHED_MAX, Expiry::Live(CACHED_FOR)),
            quotes: Cache::new(CACHED_MAX, Expiry::Idle(QUOTES_CACHED_FOR)),
            offload: Arc::default(),
            in_flight: Arc::default(),
        }
    }

    /// From now on, other nodes may take texts.
    pub(crate) fn use_peers(&self, this: NodeId, peers: &Peers, placement: Arc<PlacementCache>) {
        self.offload.get_or_init(|| Offload::new(this, peers, placement));
    }

    /// Why the model did not load, or why the last call to the endpoint failed.
    pub(crate) fn failure(&self) -> Option<String> {
        match &self.endpoint {
            Some(endpoint) => endpoint.failure(),
            None => self.load_error.clone(),
        }
    }

    /// The endpoint's failure, if that is recent enough to report.
    pub(crate) fn recent_failure(&self) -> Option<String> {
        self.endpoint.as_ref()?.recent_failure()
    }

    /// Whether a text can be embedded right now.
    pub(crate) async fn works(&self) -> bool {
        self.late(vec![endpoint::PROBE.to_owned()]).await.is_some()
    }

    /// Id of the model; empty without one.
    pub(crate) fn model(&self) -> &str {
        &self.model
    }

    pub(crate) fn kernel(&self) -> &str {
        &self.kernel
    }

    pub(crate) fn is_available(&self) -> bool {
        self.pool.is_some() || self.endpoint.is_some()
    }

    pub(crate) fn queue_length(&self) -> usize {
        self.pool.as_ref().map_or(0, EncoderPool::queue_length)
    }

    /// Stored texts that wait for their vectors, of all tenants that this node knows of.
    pub(crate) fn awaiting_vectors(&self) -> u64 {
        self.awaiting.load(Ordering::Relaxed)
    }

    pub(crate) fn set_awaiting_vectors(&self, count: u64) {
        self.awaiting.store(count, Ordering::Relaxed);
    }

    /// Vectors for texts about to be stored. When the encoder is so far behind that they would wait too long, none is
    /// made: the text is committed at once, and the vectors follow.
    pub(crate) async fn for_write(&self, scope: CacheScope<'_>, texts: Vec<String>) -> Vec<VectorDraft> {
        let _timer = timings::time(Phase::Embed);
        let (texts, positions) = distinct(texts);
        let known: Vec<_> = texts.iter().map(|text| self.cached(scope, text)).collect();
        let missing = texts.iter().zip(&known).filter(|(_, known)| known.is_none());
        let mut embedded = self
            .embed_in_time(
                &flow_of(scope),
                missing
                    .map(|(text, _)| prefixed(&self.passage_prefix, text).into())
                    .collect(),
            )
            .await
            .into_iter();
        let complete = |(text, known): (&String, Option<Vector>)| {
            if let Some(vector) = known {
                return VectorDraft::Ready(vector);
            }
            let draft = embedded.next();
            if let Some(VectorDraft::Ready(vector)) = &draft {
                self.remember(cache_key(scope, text), vector);
            }
            draft.unwrap_or(VectorDraft::Pending)
        };
        let drafts: Vec<VectorDraft> = texts.iter().zip(known).map(complete).collect();
        positions.into_iter().map(|at| drafts[at].clone()).collect()
    }

    /// A memory is often a sentence without its full stop.
    pub(crate) fn cached(&self, scope: CacheScope<'_>, text: &str) -> Option<Vector> {
        let exact = self.cache.get(&cache_key(scope, text));
        exact.or_else(|| self.cache.get(&cache_key(scope, &format!("{text}."))))
    }

    /// An endpoint may embed a query and a document differently, so its vectors are not kept.
    fn remember(&self, key: blake3::Hash, vector: &Vector) {
        if self.pool.is_some() && self.query_prefix.is_empty() && self.passage_prefix.is_empty() {
            self.cache.insert(key, vector.clone());
        }
    }

    async fn embed_in_time(&self, flow: &Flow, texts: Vec<Divided>) -> Vec<VectorDraft> {
        let count = texts.iter().map(Divided::rows).sum();
        if let Some(endpoint) = &self.endpoint {
            let texts = Vec::from_iter(texts.iter().flat_map(Divided::apart));
            return match Box::pin(endpoint.embed_within(&texts, self.wait_max)).await {
                Some(vectors) => vectors.into_iter().map(|vector| self.draft(vector)).collect(),
                None => vec![VectorDraft::Pending; count],
            };
        }
        if self.pool.is_none() || texts.is_empty() {
            return vec![VectorDraft::None; count];
        }
        match self.encode_anywhere(flow, Priority::Write, texts).await {
            Some(vectors) => vectors.into_iter().map(|vector| self.draft(vector)).collect(),
            None => vec![VectorDraft::Pending; count],
        }
    }

    /// An idle encoder takes the texts itself. A busy one prefers a peer, because a leader has other work too.
    async fn encode_anywhere(&self, flow: &Flow, priority: Priority, texts: Vec<Divided>) -> Option<Encoded> {
        let wait_max = match priority {
            Priority::Late => offload::BACKGROUND_WAIT_MAX,
            _ => self.wait_max.saturating_mul(2).min(offload::WRITE_WAIT_MAX),
        };
        let below = if wait_max.is_zero() {
            0
        } else {
            2 * self.in_flight.load(Ordering::Relaxed)
        };
        if let Some(assignment) = self.offload.get().and_then(|offload| offload.assign(&texts, below)) {
            let request = offload::request(&self.model, &texts, priority == Priority::Late);
            if let Some(vectors) = Box::pin(assignment.send(request, wait_max)).await {
                return Some(vectors);
            }
        }
        self.encode_here(flow, priority, texts).await
    }

    /// `None` if the queue is full, or a write would wait too long.
    async fn encode_here(&self, flow: &Flow, priority: Priority, texts: Vec<Divided>) -> Option<Encoded> {
        let pool = self.pool.as_ref()?;
        let tokens: usize = texts.iter().map(|text| pool.estimated_tokens_of(text)).sum();
        if priority == Priority::Write && pool.estimated_wait(flow, tokens) > self.wait_max {
            return None;
        }
        let _counted = InFlight::add(&self.in_flight, texts.iter().map(Divided::rows).sum());
        let embeddings = pool.submit(flow, priority, texts).ok()?.wait().await.ok()?;
        let tokens: usize = embeddings.iter().map(|embedding| embedding.tokens).sum();
        metrics::counter!("waggle_embedding_tokens_total").increment(tokens as u64);
        Some(embeddings.into_iter().map(|embedding| embedding.vector).collect())
    }

    /// Embeds the texts of another node, and never hands them on.
    pub(crate) async fn for_peer(&self, request: EmbedRequest) -> Result<EmbedReply, CallError> {
        if self.pool.is_none() || request.model != self.model {
            return Err(CallError::invalid("model", format!("this node has '{}'", self.model)));
        }
        if request.texts.len() > offload::TEXTS_MAX {
            return Err(CallError::invalid("texts", format!("at most {}", offload::TEXTS_MAX)));
        }
        let priority = if request.background {
            Priority::Late
        } else {
            Priority::Write
        };
        Ok(offload::reply(
            self.encode_here(&Flow::default(), priority, offload::texts_of(request))
                .await,
        ))
    }

    /// Vectors for texts that were stored before; waits as long as it takes, and lets everybody else go first.
    pub(crate) async fn late(&self, texts: Vec<String>) -> Option<Vec<Option<Vector>>> {
        let _timer = timings::time(Phase::Embed);
        let (texts, positions) = distinct(texts);
        let texts = texts.iter().map(|text| prefixed(&self.passage_prefix, text)).collect();
        let vectors = self.embed_when_idle(texts).await?;
        Some(positions.into_iter().map(|at| vectors[at].clone()).collect())
    }

    async fn embed_when_idle(&self, texts: Vec<String>) -> Option<Vec<Option<Vector>>> {
        if let Some(endpoint) = &self.endpoint {
            let vectors = Box::pin(endpoint.embed(&texts)).await?;
            return Some(vectors.into_iter().map(|vector| self.vector(vector)).collect());
        }
        let own = Flow::default();
        let parts = texts
            .chunks(BACKGROUND_PART)
            .map(|part| self.encode_anywhere(&own, Priority::Late, part.iter().cloned().map(Divided::from).collect()));
        let parts: Option<Vec<Encoded>> = futures::future::join_all(parts).await.into_iter().collect();
        Some(parts?.into_iter().flatten().map(|vector| self.vector(vector)).collect())
    }

    /// The vector of a query; None without a model, for a text it has nothing to say about, or when the encoder cannot
    /// take more: words carry the answer then.
    pub(crate) async fn for_query(&self, scope: CacheScope<'_>, text: String) -> Option<Vector> {
        self.for_queries(scope, vec![text]).await.pop()?
    }

    /// The same for each text, in one job of the encoder. A blank text has none.
    pub(crate) async fn for_queries(&self, scope: CacheScope<'_>, texts: Vec<String>) -> Vec<Option<Vector>> {
        let _timer = timings::time(Phase::Embed);
        let mut vectors = vec![None; texts.len()];
        let mut missing = Vec::new();
        for (at, text) in texts.iter().enumerate().filter(|(_, text)| !text.is_empty()) {
            let text = prefixed(&self.query_prefix, text);
            let key = cache_key(scope, &text);
            match &self.endpoint {
                None => vectors[at] = self.cache.get(&key),
                Some(endpoint) => vectors[at] = self.vector(Box::pin(endpoint.embed_query(text.clone())).await),
            }
            if vectors[at].is_none() && self.endpoint.is_none() {
                missing.push((at, key, text));
            }
        }
        if missing.is_empty() {
            return vectors;
        }
        let texts = Vec::from_iter(missing.iter().map(|(.., text)| text.clone().into()));
        let encoded = self.encode_here(&flow_of(scope), Priority::Query, texts).await;
        for ((at, key, _), vector) in missing.into_iter().zip(encoded.into_iter().flatten()) {
            vectors[at] = self.vector(vector);
            if let Some(vector) = &vectors[at] {
                self.remember(key, vector);
            }
        }
        vectors
    }

    /// Quotes are stored text that the caller may read, so the whole tenant shares their vectors.
    pub(crate) async fn for_quote(&self, scope: CacheScope<'_>, text: &str) -> Option<Vector> {
        let key = cache_key((scope.0, &Principal(String::new())), text);
        if let Some(vector) = self.quotes.get(&key) {
            return Some(vector);
        }
        let vector = self.for_query(scope, text.to_owned()).await?;
        self.quotes.insert(key, vector.clone());
        Some(vector)
    }

    pub(crate) fn forget_quotes(&self) {
        self.quotes.invalidate_all();
        self.quotes.free_invalidated();
    }

    fn draft(&self, vector: Option<encoder::Vector>) -> VectorDraft {
        self.vector(vector).map_or(VectorDraft::None, VectorDraft::Ready)
    }

    /// A vector that passes the checks of the write path: nothing else gets into the log.
    fn vector(&self, vector: Option<encoder::Vector>) -> Option<Vector> {
        let vector = vector?;
        if let Err(bad) = vector.check() {
            metrics::counter!("waggle_embedding_failures_total", "reason" => "bad_vector").increment(1);
            tracing::warn!(%bad, "the encoder produced an invalid vector");
            return None;
        }
        Some(Vector {
            model: self.model.clone(),
            scale_bits: vector.scale.to_bits(),
            components: vector.components.into_vec(),
        })
    }

    pub(crate) fn shutdown(&self) {
        if let Some(pool) = &self.pool {
            pool.shutdown();
        }
    }
}

struct InFlight<'a>(&'a AtomicUsize, usize);

impl<'a> InFlight<'a> {
    fn add(counter: &'a AtomicUsize, texts: usize) -> Self {
        counter.fetch_add(texts, Ordering::Relaxed);
        Self(counter, texts)
    }
}

impl Drop for InFlight<'_> {
    fn drop(&mut self) {
        self.0.fetch_sub(self.1, Ordering::Relaxed);
    }
}

fn prefixed(prefix: &str, text: &str) -> String {
    match prefix.trim_end() {
        prefix if prefix.is_empty() || text.trim().is_empty() => text.to_owned(),
        prefix => format!("{prefix} {text}"),
    }
}

fn flow_of((tenant, principal): CacheScope<'_>) -> Flow {
    Flow::new(tenant.as_str(), &principal.0)
}

fn cache_key((tenant, principal): CacheScope<'_>, text: &str) -> blake3::Hash {
    let mut hasher = blake3::Hasher::new();
    for part in [tenant.as_str(), &principal.0, text.trim()] {
        hasher.update(&part.len().to_be_bytes()).update(part.as_bytes());
    }
    hasher.finalize()
}

/// Each text once, and the position of every given text among those. A final full stop makes no difference: a memory is
/// often its turn without one.
fn distinct(texts: Vec<String>) -> (Vec<String>, Vec<usize>) {
    let (mut kept, mut positions) = (Vec::new(), Vec::with_capacity(texts.len()));
    let mut seen: BTreeMap<[u8; 32], usize> = BTreeMap::new();
    for text in texts {
        let key = blake3::hash(text.trim().trim_end_matches('.').as_bytes()).into();
        positions.push(*seen.entry(key).or_insert_with(|| {
            kept.push(text);
            kept.len() - 1
        }));
    }
    (kept, positions)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn a_recent_text_is_embedded_once_for_its_caller_alone() {
        let embedder = Embedder::load(&EngineOptions::default());
        let (tenant, [own, other]) = (
            "acme".parse().unwrap(),
            ["a", "b"].map(|name| Principal(name.to_owned())),
        );
        let asked = embedder
            .for_query((&tenant, &own), "We use Vite.".to_owned())
            .await
            .unwrap();
        embedder.shutdown();
        let texts = vec!["We use Vite".to_owned(), "Noted".to_owned()];
        let drafts = embedder.for_write((&tenant, &own), texts.clone()).await;
        assert_eq!(drafts, [VectorDraft::Ready(asked), VectorDraft::Pending]);
        assert_eq!(
            embedder.for_write((&tenant, &other), texts).await[0],
            VectorDraft::Pending
        );
    }

    #[test]
    fn equal_texts_are_embedded_once() {
        let texts = ["We use Vite.\n", "Noted.", "We use Vite", "We use Vite?"];
        let (kept, positions) = distinct(texts.map(str::to_owned).into());
        assert_eq!(kept, ["We use Vite.\n", "Noted.", "We use Vite?"]);
        assert_eq!(positions, [0, 1, 0, 2]);
    }
}
