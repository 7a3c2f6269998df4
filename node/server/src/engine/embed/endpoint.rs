//! A client for an OpenAI-compatible embeddings API.
//!
//! Callers of any tenant see its failures, and a response may repeat a text or part of a key. So a failure quotes only the
//! response to a fixed text, and never one about credentials.

use std::error::Error;
use std::sync::OnceLock;
use std::time::{Duration, Instant};

use parking_lot::Mutex;
use reqwest::Url;
use serde::Deserialize;
use serde_json::json;
use tokio::sync::Semaphore;
use waggle_config::checked::embedding::EmbeddingConfig;
use waggle_config::identity;
use waggle_config::runtime::clock::{Clock as _, System};
use waggle_domain::base::order::Order as _;
use waggle_encoder::{DIMENSIONS, Vector};
use waggle_formats::model_api::{ApiError, ErrorKind};

use super::projection::project;

const TEXTS_PER_REQUEST: usize = 32;
/// The vector of a longer text stands for its beginning, as with a local model.
const TEXT_BYTES_MAX: usize = 2_048;
const RESPONSE_BYTES_MAX: usize = 8 << 20;
const CONCURRENT_REQUESTS_MAX: usize = 16;
/// A node without calls never learns that a failure is over.
const REPORTED_FOR: Duration = Duration::from_secs(600);
/// After a failure, calls fail at once for this long, or as long as `Retry-After` says.
const BACKOFF: Duration = Duration::from_secs(2);
/// A shorter text that fails is not split further.
const SPLIT_BYTES_MIN: usize = 256;
const QUERY_TIMEOUT: Duration = Duration::from_secs(3);
/// A text that any working endpoint accepts.
pub(super) const PROBE: &str = "ok";

pub(super) struct Endpoint {
    http: reqwest::Client,
    url: Url,
    model: String,
    api_key: Option<String>,
    requests: Semaphore,
    /// Whether the server takes `dimensions`. Decided once, because shortened and projected vectors do not compare.
    send_dimensions: OnceLock<bool>,
    /// When to try again and the last failure, until a call succeeds.
    failure: Mutex<Option<(Instant, String)>>,
    /// How long the last call took.
    latency: Mutex<Duration>,
}

enum RequestError {
    Api(ApiError),
    Failed(String),
}

#[derive(Deserialize)]
struct Response {
    data: Vec<Entry>,
}

#[derive(Deserialize)]
struct Entry {
    #[serde(default)]
    index: usize,
    embedding: Vec<f32>,
}

impl Endpoint {
    /// Reads the key file; sends nothing.
    pub(super) fn new(config: &EmbeddingConfig) -> Result<Self, String> {
        let mut url = Url::parse(&config.url).map_err(|error| format!("embedding.url is invalid: {error}"))?;
        let base = url.path().trim_end_matches('/').trim_end_matches("/embeddings");
        let path = format!("{base}/embeddings");
        url.set_path(&path);
        let api_key = config.api_key_file.as_deref().map(identity::read_key).transpose();
        let api_key = api_key.map_err(|error| format!("embedding.api_key_file cannot be used: {error}"))?;
        let mut builder = reqwest::Client::builder()
            .redirect(reqwest::redirect::Policy::none())
            .timeout(config.timeout);
        if matches!(url.host_str(), Some("localhost" | "127.0.0.1" | "[::1]")) {
            builder = builder.no_proxy();
        }
        Ok(Self {
            http: builder
                .build()
                .map_err(|error| format!("set up HTTP: {}", root_cause(error)))?,
            url,
            model: config.model.clone(),
            api_key,
            requests: Semaphore::new(CONCURRENT_REQUESTS_MAX),
            send_dimensions: OnceLock::new(),
            failure: Mutex::default(),
            latency: Mutex::default(),
        })
    }

    pub(super) fn failure(&self) -> Option<String> {
        self.failure.lock().as_ref().map(|(_, cause)| cause.clone())
    }

    /// Vectors that arrive within `budget`. An endpoint that is usually slower is not asked, to avoid paying twice.
    pub(super) async fn embed_within(&self, texts: &[String], budget: Duration) -> Option<Vec<Option<Vector>>> {
        if *self.latency.lock() >= budget {
            return None;
        }
        let result = tokio::time::timeout(budget, self.embed(texts)).await;
        if result.is_err() {
            *self.latency.lock() = budget;
        }
        result.ok().flatten()
    }

    pub(super) async fn embed_query(&self, text: String) -> Option<Vector> {
        let texts = [text];
        let Ok(vectors) = tokio::time::timeout(QUERY_TIMEOUT, self.embed(&texts)).await else {
            self.fail(format!("did not respond within {} s", QUERY_TIMEOUT.as_secs()), BACKOFF);
            return None;
        };
        vectors?.pop().flatten()
    }

    /// One entry per text, empty for a text that is blank or refused. None if the endpoint fails.
    pub(super) async fn embed(&self, texts: &[String]) -> Option<Vec<Option<Vector>>> {
        let retry_at = self.failure.lock().as_ref().map(|(at, _)| *at);
        if retry_at.is_some_and(|at| Instant::now() < at) {
            return None;
        }
        let inputs: Vec<&str> = texts.iter().map(String::as_str).filter_map(input_of).collect();
        let started = Instant::now();
        let mut vectors = Vec::with_capacity(inputs.len());
        for batch in inputs.chunks(TEXTS_PER_REQUEST) {
            match Box::pin(self.embed_batch(batch)).await {
                Ok(more) => vectors.extend(more),
                Err(error) => {
                    let (cause, wait) = match error {
                        RequestError::Api(error) => (format!("returned {}", error.status), error.retry_after),
                        RequestError::Failed(cause) => (cause, None),
                    };
                    self.fail(cause, wait.unwrap_or(BACKOFF));
                    return None;
                }
            }
            // A request that was already under way does not end another's wait.
            self.failure.lock().take_if(|(retry_at, _)| *retry_at <= Instant::now());
            *self.latency.lock() = started.elapsed();
        }
        let mut vectors = vectors.into_iter();
        let vector_of = |text: &String| input_of(text).and_then(|_| vectors.next().flatten());
        Some(texts.iter().map(vector_of).collect())
    }

    pub(super) fn recent_failure(&self) -> Option<String> {
        let (retry_at, cause) = self.failure.lock().clone()?;
        (retry_at.elapsed() < REPORTED_FOR).then_some(cause)
    }

    fn fail(&self, cause: String, wait: Duration) {
        let cause = format!("the embeddings endpoint {cause}");
        metrics::counter!("waggle_embedding_failures_total", "reason" => "endpoint").increment(1);
        let before = self.failure.lock().replace((Instant::now() + wait, cause.clone()));
        if before.is_none_or(|(_, earlier)| earlier != cause) {
            tracing::error!(
                cause,
                "embedding failed: new text is found by keyword until the endpoint recovers"
            );
        }
    }

    /// For an operator, who may see any message.
    pub(super) async fn probe(&self) -> Result<(), String> {
        self.request(&[PROBE]).await.map(drop).map_err(|error| match error {
            RequestError::Api(error) => error.to_string(),
            RequestError::Failed(cause) => format!("the endpoint {cause}"),
        })
    }

    /// If a fixed text works where the batch did not, one of its texts is the cause, and must not hold up the others.
    async fn embed_batch(&self, texts: &[&str]) -> Result<Vec<Option<Vector>>, RequestError> {
        match self.request(texts).await {
            Ok(vectors) if vectors.iter().all(Option::is_none) => {}
            Err(RequestError::Api(error)) if may_be_the_input(&error) || matches!(error.status, 404 | 501) => {}
            other => return other,
        }
        let probed = self.request(&[PROBE]).await.map_err(|error| match error {
            RequestError::Api(error) if error.retry_after.is_none() && !matches!(error.status, 401 | 403) => {
                RequestError::Failed(format!("returned {}: {}", error.status, error.message))
            }
            other => other,
        })?;
        if probed.iter().all(Option::is_none) {
            return Err(RequestError::Failed(
                "returned a vector that is zero or not finite".to_owned(),
            ));
        }
        let mut vectors = Vec::with_capacity(texts.len());
        for text in texts {
            vectors.push(Box::pin(self.embed_alone(text)).await?);
        }
        Ok(vectors)
    }

    /// A text that is too long gets the mean of its parts.
    async fn embed_alone(&self, text: &str) -> Result<Option<Vector>, RequestError> {
        let (mut parts, mut sum) = (vec![text], vec![0.0; DIMENSIONS]);
        while let Some(part) = parts.pop() {
            match self.request(&[part]).await {
                Ok(vectors) => {
                    for vector in vectors.iter().flatten() {
                        sum.iter_mut()
                            .zip(&vector.components)
                            .for_each(|(sum, value)| *sum += f32::from(*value) * vector.scale);
                    }
                }
                Err(RequestError::Api(error)) if may_be_the_input(&error) => {
                    if error.kind != ErrorKind::Refused && part.len() > SPLIT_BYTES_MIN {
                        parts.extend(<[&str; 2]>::from(
                            part.split_at(part.floor_char_boundary(part.len() / 2)),
                        ));
                        continue;
                    }
                    if error.kind == ErrorKind::Outage {
                        self.request(&[PROBE]).await?;
                    }
                    metrics::counter!("waggle_embedding_failures_total", "reason" => "text_refused").increment(1);
                    tracing::warn!(status = error.status, kind = ?error.kind, "the embeddings endpoint refused a text, which is found by keyword only");
                    return Ok(None);
                }
                Err(error) => return Err(error),
            }
        }
        Ok(Vector::from_floats(&sum))
    }

    async fn request(&self, texts: &[&str]) -> Result<Vec<Option<Vector>>, RequestError> {
        let _permit = self.requests.acquire().await;
        let is_refusal =
            |error: &RequestError| matches!(error, RequestError::Api(error) if matches!(error.status, 400 | 422));
        if self.send_dimensions.get().is_none() {
            let takes_it = match Box::pin(self.post(texts, true)).await {
                Ok(vectors) if *self.send_dimensions.get_or_init(|| true) => return Ok(vectors),
                Err(error) if !is_refusal(&error) => return Err(error),
                _ => match Box::pin(self.post(&[PROBE], true)).await {
                    Err(error) if is_refusal(&error) => Box::pin(self.post(&[PROBE], false)).await.map(|_| false)?,
                    probed => probed.map(|_| true)?,
                },
            };
            self.send_dimensions.get_or_init(|| takes_it);
        }
        Box::pin(self.post(texts, self.send_dimensions.get() == Some(&true))).await
    }

    async fn post(&self, texts: &[&str], with_dimensions: bool) -> Result<Vec<Option<Vector>>, RequestError> {
        let mut body = json!({"model": self.model, "input": texts, "encoding_format": "float"});
        if with_dimensions {
            body["dimensions"] = json!(DIMENSIONS);
        }
        let mut request = self.http.post(self.url.clone()).json(&body);
        if let Some(key) = &self.api_key {
            request = request.bearer_auth(key);
            if self.url.query_pairs().any(|(name, _)| name == "api-version") {
                request = request.header("api-key", key);
            }
        }
        let transport = |error: reqwest::Error| RequestError::Failed(format!("failed: {}", root_cause(error)));
        let mut response = request.send().await.map_err(transport)?;
        let mut bytes = Vec::new();
        while let Some(chunk) = response.chunk().await.map_err(transport)? {
            bytes.extend_from_slice(&chunk);
            if bytes.len() > RESPONSE_BYTES_MAX {
                return Err(RequestError::Failed(format!(
                    "returned more than {RESPONSE_BYTES_MAX} bytes"
                )));
            }
        }
        if !response.status().is_success() {
            let wait = response
                .headers()
                .get("retry-after")
                .and_then(|value| value.to_str().ok());
            let error = ApiError::new(
                response.status().as_u16(),
                &String::from_utf8_lossy(&bytes),
                self.api_key.as_deref(),
            );
            return Err(RequestError::Api(error.with_retry_after(wait, System::new().wall())));
        }
        parse(&bytes, texts.len()).map_err(RequestError::Failed)
    }
}

/// Servers also answer 500 to a text that they cannot take.
fn may_be_the_input(error: &ApiError) -> bool {
    matches!(error.kind, ErrorKind::TooLong | ErrorKind::Refused)
        || (matches!(error.status, 400 | 403 | 422 | 500) && error.retry_after.is_none())
}

/// What is sent for a text; None for a blank one.
fn input_of(text: &str) -> Option<&str> {
    let text = text.trim();
    (!text.is_empty()).then(|| &text[..text.floor_char_boundary(TEXT_BYTES_MAX)])
}

fn parse(body: &[u8], count: usize) -> Result<Vec<Option<Vector>>, String> {
    let Ok(Response { mut data }) = serde_json::from_slice::<Response>(body) else {
        return Err("returned something other than a JSON list of embeddings".to_owned());
    };
    if data.len() != count {
        return Err(format!("returned {} embeddings for {count} texts", data.len()));
    }
    data.order_by_key(|entry| entry.index);
    // A vector that is zero or not finite concerns its own text alone.
    Ok(data
        .iter()
        .map(|entry| Vector::from_floats(&project(&entry.embedding)))
        .collect())
}

fn root_cause(error: reqwest::Error) -> String {
    let error = error.without_url();
    let mut cause: &dyn Error = &error;
    while let Some(source) = cause.source() {
        cause = source;
    }
    cause.to_string()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn body(entries: &[(usize, Vec<f32>)]) -> Vec<u8> {
        let data: Vec<_> = entries
            .iter()
            .map(|(index, embedding)| json!({"index": index, "embedding": embedding}))
            .collect();
        json!({"data": data}).to_string().into_bytes()
    }

    #[test]
    fn embeddings_are_ordered_by_index_and_normalised() {
        let response = body(&[(1, vec![-5.0; DIMENSIONS]), (0, vec![5.0; DIMENSIONS])]);
        let vectors: Vec<Vector> = parse(&response, 2).unwrap().into_iter().flatten().collect();
        assert_eq!((vectors[0].components[0], vectors[1].components[0]), (127, -127));
        assert_eq!(vectors[0].check(), Ok(()));
    }

    #[test]
    fn a_bad_response_is_named() {
        for (response, expected) in [
            (b"<html>".to_vec(), "JSON list"),
            (body(&[]), "0 embeddings for 1 texts"),
        ] {
            let cause = parse(&response, 1).unwrap_err();
            assert!(cause.contains(expected), "{cause}");
        }
    }
}
