//! The vectors of a long memory and its passages. A local model makes them in one pass, and an endpoint gets each text alone.

use waggle_domain::graph::memory::{Vector, VectorDraft};
use waggle_encoder::{Divided, Priority};

use super::{CacheScope, Embedder, Flow, cache_key, flow_of};
use crate::timings::{self, Phase};

impl Embedder {
    /// As [`Self::for_write`], with a draft for each row.
    pub(super) async fn divided_for_write(&self, scope: CacheScope<'_>, text: &Divided) -> Vec<VectorDraft> {
        if text.passages.is_empty() || self.pool.is_none() {
            return self.for_write(scope, text.apart()).await;
        }
        let keys = row_keys(scope, text);
        let known: Option<Vec<Vector>> = keys.iter().map(|key| self.cache.get(key)).collect();
        if let Some(rows) = known {
            return rows.into_iter().map(VectorDraft::Ready).collect();
        }
        let _timer = timings::time(Phase::Embed);
        let drafts = self.embed_in_time(&flow_of(scope), vec![self.with_prefix(text)]).await;
        for (key, draft) in keys.into_iter().zip(&drafts) {
            if let VectorDraft::Ready(vector) = draft {
                self.remember(key, vector);
            }
        }
        drafts
    }

    /// As [`Self::late`], with the rows of each text in turn.
    pub(crate) async fn divided_late(&self, texts: &[&Divided]) -> Option<Vec<Option<Vector>>> {
        if texts.is_empty() {
            return Some(Vec::new());
        }
        if self.pool.is_none() {
            return self.late(texts.iter().flat_map(|text| text.apart()).collect()).await;
        }
        let own = Flow::default();
        let encode = |text: &&Divided| self.encode_anywhere(&own, Priority::Late, vec![self.with_prefix(text)]);
        let mut rows = Vec::new();
        for encoded in futures::future::join_all(texts.iter().map(encode)).await {
            rows.extend(encoded?.into_iter().map(|vector| self.vector(vector)));
        }
        Some(rows)
    }

    fn with_prefix(&self, text: &Divided) -> Divided {
        match self.passage_prefix.trim_end() {
            "" => text.clone(),
            prefix => text.after(&format!("{prefix} ")),
        }
    }
}

/// A passage's vector depends on the text around it, so its key does too.
fn row_keys(scope: CacheScope<'_>, text: &Divided) -> Vec<blake3::Hash> {
    let whole = cache_key(scope, &text.text);
    let mut keys = vec![whole];
    for range in &text.passages {
        let bounds = [range.start, range.end].map(usize::to_be_bytes);
        keys.push(blake3::keyed_hash(whole.as_bytes(), bounds.as_flattened()));
    }
    keys
}
