//! Loads the reranking model before a node starts, so that a wrong setting fails the start.

use std::path::Path;
use std::time::Duration;

use anyhow::{Context as _, Result};
use waggle_node::Reranker;

/// The model of `waggle dev --rerank`.
pub(super) const MODEL: &str = "cross-encoder/ms-marco-MiniLM-L6-v2";

/// An empty name means no reranking.
pub(super) fn load(models_dir: Option<&Path>, name: &str, time_max: Duration) -> Result<Option<Reranker>> {
    if name.is_empty() {
        return Ok(None);
    }
    let reranker = Reranker::load(models_dir, name).with_context(|| format!("load the reranking model {name}"))?;
    tracing::info!(model = name, "reranker ready");
    Ok(Some(reranker.with_time_max(time_max)))
}
