//! Measures a model that is not the built-in one: how similar unrelated texts are, and whether it works at all.

use std::time::Duration;

use waggle_config::checked::embedding::EmbeddingConfig;
use waggle_recall::rank::Tuning;
use waggle_recall::rank::durability::cosine;

use super::{Embedder, prefixed};
use crate::engine::EngineOptions;

/// Each question is answered by its own text, and unrelated to the others.
const SAMPLES: [(&str, &str); 4] = [
    (
        "Where should visitors leave their cars?",
        "Guest parking lies behind the north gate.",
    ),
    ("Which pet needs medicine?", "Our elderly cat takes thyroid tablets."),
    (
        "How do we undo a bad release?",
        "Rolling back means redeploying yesterday's image.",
    ),
    (
        "Who performs music at weekends?",
        "A jazz trio plays every Saturday night.",
    ),
];
const TIMEOUT: Duration = Duration::from_secs(3);
/// A model that finds everything alike still gets a floor that a text can pass.
const BASELINE_MAX: f32 = 0.9;

impl Embedder {
    /// The mean cosines of related and of unrelated texts.
    async fn measure(&self) -> Option<(f32, f32)> {
        let pairs = SAMPLES.map(|(question, text)| {
            [
                prefixed(&self.query_prefix, question),
                prefixed(&self.passage_prefix, text),
            ]
        });
        let vectors: Vec<_> = self
            .embed_when_idle(pairs.concat())
            .await?
            .into_iter()
            .collect::<Option<_>>()?;
        let mean = |shift: usize| {
            let cosines =
                (0..SAMPLES.len()).map(|at| cosine(&vectors[2 * at], &vectors[2 * ((at + shift) % SAMPLES.len()) + 1]));
            cosines.sum::<f32>() / SAMPLES.len() as f32
        };
        Some((
            mean(0),
            (1..SAMPLES.len()).map(mean).sum::<f32>() / (SAMPLES.len() - 1) as f32,
        ))
    }

    /// `tuning` with its floor as far above this model's unrelated texts as it is above the built-in model's. The first
    /// call measures. `None` if the floor is configured or not known yet.
    pub(crate) async fn calibrated(&self, tuning: &Tuning) -> Option<Tuning> {
        let measure = async || {
            self.measure()
                .await
                .map(|(_, unrelated)| unrelated.clamp(0.0, BASELINE_MAX))
                .ok_or(())
        };
        let baseline = tokio::time::timeout(TIMEOUT, self.baseline.as_ref()?.get_or_try_init(measure))
            .await
            .ok()?
            .ok()?;
        let mut tuning = tuning.clone();
        tuning.meaning_floor += baseline * (1.0 - tuning.meaning_floor);
        Some(tuning)
    }
}

/// Tries a model as a node would use it. Each result is a name, and what was seen or what will not work.
pub async fn check_embeddings(config: EmbeddingConfig) -> Vec<(&'static str, Result<String, String>)> {
    let options = EngineOptions {
        embedding: config,
        ..EngineOptions::default()
    };
    let embedder = match Embedder::try_load(&options) {
        Ok(embedder) => embedder,
        Err(cause) => return vec![("model", Err(cause))],
    };
    if let Some(endpoint) = &embedder.endpoint
        && let Err(cause) = endpoint.probe().await
    {
        return vec![("short text", Err(cause))];
    }
    let failure = || {
        embedder
            .failure()
            .unwrap_or_else(|| "it is refused, and would be found by keyword only".to_owned())
    };
    let short = embedder
        .measure()
        .await
        .ok_or_else(failure)
        .and_then(|(related, unrelated)| {
            let seen = format!("related texts have a cosine of {related:.2}, and unrelated ones {unrelated:.2}");
            if related > unrelated {
                Ok(seen)
            } else {
                Err(format!("{seen}; is this an embedding model?"))
            }
        });
    let trace: String = (0..120)
        .map(|line| format!("at 0x{:x}(m.c:{line}) ", line * 40_503))
        .collect();
    let long = embedder
        .late(vec![trace])
        .await
        .and_then(|mut vectors| vectors.pop()?)
        .ok_or_else(failure);
    embedder.shutdown();
    vec![
        ("model", Ok(embedder.model.clone())),
        ("short text", short),
        ("long text", long.map(|_| "embedded".to_owned())),
    ]
}
