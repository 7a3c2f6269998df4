//! Embedding on the write path: in time, or later.

mod endpoint;
pub(crate) mod passages;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use parking_lot::Mutex;
use waggle_config::limits::ENCODER_QUEUE_MAX;
use waggle_memory::id::TenantId;
use waggle_memory::memory::{Vector, VectorDraft};
use waggle_recall::cache::Home;
use waggle_recall::encoder::folder::ModelFolder;
use waggle_recall::encoder::{self, DIMENSIONS, Encoder, EncoderPool, KernelChoice, Priority};

use crate::engine::EngineOptions;
use endpoint::Endpoint;

/// Sentence vectors kept for briefings, and for how long.
const QUOTES_MAX: u64 = 8_192;
const QUOTES_TTL: Duration = Duration::from_secs(600);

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
    wait_max: Duration,
    /// Stored texts that wait for their vectors, as last counted.
    awaiting: Arc<AtomicU64>,
    /// Tenants with turns that lack their sentence vectors, as loading an index found them.
    pub(crate) without_sentences: Arc<Mutex<BTreeSet<Home>>>,
    /// Keyed by tenant, so that response times reveal nothing about another tenant's text.
    quotes: moka::sync::Cache<(TenantId, blake3::Hash), Vector>,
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
        if !config.url.is_empty() {
            embedder.endpoint = Some(Arc::new(Endpoint::new(config)?));
            embedder.model = format!("endpoint/{}/{DIMENSIONS}", config.model);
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
        embedder.model = encoder.model_id().to_owned();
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
            wait_max,
            awaiting: Arc::default(),
            without_sentences: Arc::default(),
            quotes: moka::sync::Cache::builder()
                .max_capacity(QUOTES_MAX)
                .time_to_live(QUOTES_TTL)
                .build(),
        }
    }

    /// Why the model did not load, or why the last call to the endpoint failed.
    pub(crate) fn failure(&self) -> Option<String> {
        match &self.endpoint {
            Some(endpoint) => endpoint.failure(),
            None => self.load_error.clone(),
        }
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
    pub(crate) async fn for_write(&self, texts: Vec<String>) -> Vec<VectorDraft> {
        let (texts, positions) = distinct(texts);
        let drafts = self.embed_in_time(texts).await;
        positions.into_iter().map(|at| drafts[at].clone()).collect()
    }

    async fn embed_in_time(&self, texts: Vec<String>) -> Vec<VectorDraft> {
        let count = texts.len();
        if let Some(endpoint) = &self.endpoint {
            return match Box::pin(endpoint.embed_within(&texts, self.wait_max)).await {
                Some(vectors) => vectors.into_iter().map(|vector| self.draft(vector)).collect(),
                None => vec![VectorDraft::Pending; count],
            };
        }
        let Some(pool) = &self.pool else {
            return vec![VectorDraft::None; count];
        };
        let tokens: usize = texts.iter().map(|text| pool.estimated_tokens(text)).sum();
        if pool.estimated_wait(tokens) > self.wait_max {
            return vec![VectorDraft::Pending; count];
        }
        let Ok(receiver) = pool.submit(Priority::Write, texts) else {
            return vec![VectorDraft::Pending; count];
        };
        match receiver.wait().await {
            Ok(embeddings) => embeddings
                .into_iter()
                .map(|embedding| self.draft(embedding.vector))
                .collect(),
            Err(_) => vec![VectorDraft::Pending; count],
        }
    }

    /// Vectors for texts that were stored before; waits as long as it takes, and lets everybody else go first.
    pub(crate) async fn late(&self, texts: Vec<String>) -> Option<Vec<Option<Vector>>> {
        let (texts, positions) = distinct(texts);
        let vectors = self.embed_when_idle(texts).await?;
        Some(positions.into_iter().map(|at| vectors[at].clone()).collect())
    }

    async fn embed_when_idle(&self, texts: Vec<String>) -> Option<Vec<Option<Vector>>> {
        if let Some(endpoint) = &self.endpoint {
            let vectors = Box::pin(endpoint.embed(&texts)).await?;
            return Some(vectors.into_iter().map(|vector| self.vector(vector)).collect());
        }
        let receiver = self.pool.as_ref()?.submit(Priority::Late, texts).ok()?;
        let embeddings = receiver.wait().await.ok()?;
        Some(
            embeddings
                .into_iter()
                .map(|embedding| self.vector(embedding.vector))
                .collect(),
        )
    }

    /// The vector of a query; None without a model, for a text it has nothing to say about, or when the encoder cannot
    /// take more: words carry the answer then.
    pub(crate) async fn for_query(&self, text: String) -> Option<Vector> {
        if let Some(endpoint) = &self.endpoint {
            return self.vector(Box::pin(endpoint.embed_query(text)).await);
        }
        let receiver = self.pool.as_ref()?.submit(Priority::Query, vec![text]).ok()?;
        let embedding = receiver.wait().await.ok()?.into_iter().next()?;
        self.vector(embedding.vector)
    }

    /// As [`Self::for_query`], for a sentence that the next briefing will probably quote again.
    pub(crate) async fn for_quote(&self, tenant: &TenantId, text: &str) -> Option<Vector> {
        let key = (tenant.clone(), blake3::hash(text.as_bytes()));
        if let Some(vector) = self.quotes.get(&key) {
            return Some(vector);
        }
        let vector = self.for_query(text.to_owned()).await?;
        self.quotes.insert(key, vector.clone());
        Some(vector)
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

    #[test]
    fn equal_texts_are_embedded_once() {
        let texts = ["We use Vite.\n", "Noted.", "We use Vite", "We use Vite?"];
        let (kept, positions) = distinct(texts.map(str::to_owned).into());
        assert_eq!(kept, ["We use Vite.\n", "Noted.", "We use Vite?"]);
        assert_eq!(positions, [0, 1, 0, 2]);
    }
}
